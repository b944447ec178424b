/* Two files in turn that hold the operations which a database does not have yet: one write makes a group of them survive
 * SIGKILL, a sync makes it survive a power cut. What is undone before the database gets it is written once, here, and costs
 * no more.
 *
 * A file is written from its beginning again once the database has all that it held. Each block of a file carries the
 * number of the turn that it belongs to and a checksum, so old blocks behind the last one are none. A file says itself what
 * its statements are: a program with others can read it.
 * Ownership: what is added is copied. Threads: one at a time. */
#ifndef KAP_STORAGE_REDO_H
#define KAP_STORAGE_REDO_H

#include "storage/db.h"

struct kap_redo;

/* Calls fn for each statement of the operations that were left, in order, without those that were taken back; then the
 * caller makes the database durable and opens the log. No file: nothing is called. */
typedef enum kap_status (*kap_redo_fn)(void *ctx, struct kap_str sql, const struct kap_db_value *values, size_t n,
                                       struct kap_error *err);
/* Damaged blocks are skipped and reported (damage.h). `statements` stand in for those of a file whose first block is lost. */
enum kap_status kap_redo_replay(const char *path, const char *const *statements, size_t nstatements, kap_redo_fn fn,
                                void *ctx, struct kap_error *err);

/* Bytes of operations that the latest process left, by the heads of the blocks. */
size_t kap_redo_leftover_bytes(const char *path);

/* Files PATH0 and PATH1, emptied durably. */
enum kap_status kap_redo_open(const char *path, const char *const *statements, size_t nstatements,
                              struct kap_redo **ret, struct kap_error *err);
void kap_redo_close(struct kap_redo *r, bool is_done); /* is_done: the database has everything */

void kap_redo_add(struct kap_redo *r, uint64_t number, const struct kap_db_step *steps, size_t n);
void kap_redo_cancel(struct kap_redo *r, uint64_t number); /* of an operation that was written */
/* Writes what was added since. When it fails nothing of it counts as written. */
enum kap_status kap_redo_write(struct kap_redo *r, struct kap_error *err);
/* After a failed write: whether the disk has room for so many bytes, and some more: else a few bytes in a last page would end
 * a full disk for a moment. */
enum kap_status kap_redo_check_space(const struct kap_redo *r, size_t bytes, struct kap_error *err);
bool kap_redo_sync(struct kap_redo *r);          /* false: it has to be called again */
size_t kap_redo_bytes(const struct kap_redo *r); /* in the file that is being written */
/* The other file's turn: the database has all that is in that, durably. Syncs the present one. */
void kap_redo_switch_file(struct kap_redo *r);

#endif
