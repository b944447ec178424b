/* The redo log of storage/write_behind.h. It makes database operations durable before the database has them. An
 * operation is a list of steps, each an SQL statement with its values (storage/db.h). One write makes a group of
 * operations survive SIGKILL, and a sync makes it survive a power failure. An operation that is cancelled before it
 * reaches the database costs only its entries in this log.
 *
 * The log alternates between the two files PATH0 and PATH1. A turn is the period during which one file is written,
 * starting at its beginning. A file is reused once the database has all its operations. Each block carries its turn
 * number and a checksum, so that blocks left from an earlier turn are ignored. A file also contains the SQL of its
 * statements, so that a release with other statements can replay it.
 *
 * Added operations are copied. One thread at a time may use a log. */
#ifndef KAP_STORAGE_REDO_H
#define KAP_STORAGE_REDO_H

#include "storage/db.h"

struct kap_redo;

/* Receives one SQL statement with its `n` values during a replay. If it returns an error, the replay stops. */
typedef enum kap_status (*kap_redo_fn)(void *ctx, struct kap_str sql, const struct kap_db_value *values, size_t n,
                                       struct kap_error *err);
/* Calls `fn` for each statement of the operations in the log, in order, except for cancelled ones. Missing files count
 * as empty, and damaged blocks are skipped and reported (storage/damage.h). A file that has lost its first block, which
 * has the SQL, uses the SQL of the other file, or `statements` if that has none either. Afterwards the caller must make
 * the database durable before it calls kap_redo_open(). */
enum kap_status kap_redo_replay(const char *path, const char *const *statements, size_t nstatements, kap_redo_fn fn,
                                void *ctx, struct kap_error *err);

/* Returns the size of the operations that the previous process has left in the log. It reads only the block headers. */
size_t kap_redo_leftover_bytes(const char *path);

/* Creates or durably empties both files, and opens the log for writing. `statements` must outlive the log. */
enum kap_status kap_redo_open(const char *path, const char *const *statements, size_t nstatements,
                              struct kap_redo **ret, struct kap_error *err);
/* Syncs and closes the log. Buffered entries are not written. `is_done` says that the database has all operations, and
 * the files are then deleted. `r` may be NULL. */
void kap_redo_close(struct kap_redo *r, bool is_done);

/* Buffers an operation of `n` steps for the next write. `number` identifies it for kap_redo_cancel(). */
void kap_redo_add(struct kap_redo *r, uint64_t number, const struct kap_db_step *steps, size_t n);
/* Buffers an entry that cancels an operation that was written earlier. */
void kap_redo_cancel(struct kap_redo *r, uint64_t number);
/* Writes the buffered entries as one block. After a failure they count as not written, and the caller must add them
 * again. */
enum kap_status kap_redo_write(struct kap_redo *r, struct kap_error *err);
/* Checks, after a failed write, whether the disk has space for `bytes` and a margin. Without the margin, a small write
 * that fits into the file's last page would make a full disk seem writable for a moment. */
enum kap_status kap_redo_check_space(const struct kap_redo *r, size_t bytes, struct kap_error *err);
/* Syncs what has been written. Returns false if that has failed and must be tried again. */
bool kap_redo_sync(struct kap_redo *r);
/* Returns the bytes written in the current turn. */
size_t kap_redo_bytes(const struct kap_redo *r);
/* Syncs the current file, and starts a new turn in the other one. The database must durably have all operations of that
 * other file. Buffered entries are discarded, and a failure of the sync is ignored. */
void kap_redo_switch_file(struct kap_redo *r);

#endif
