/* A write-behind queue in front of a SQLite database (storage/db.h), used for alert.db. Operations reach the database
 * seconds or minutes late, and are durable in a redo log (storage/redo.h) meanwhile. An operation that is replaced or
 * cancelled within that time costs the database nothing. This matters because most alert events are delivered and
 * deleted within milliseconds.
 *
 * An operation waits briefly for others, and is written to the log together with them. Then its callback is called.
 * From then on it survives SIGKILL, and a power failure loses at most the last 10 ms. While nothing can be written, as
 * on a full disk, operations with a callback fail, and all others stay queued until writing works again.
 *
 * After a crash, operations may be executed a second time in the same order, and must then give the same result.
 * Queuing copies an operation. All functions are thread-safe. Callbacks run on the thread `store log`, and must not
 * block. */
#ifndef KAP_STORAGE_WRITE_BEHIND_H
#define KAP_STORAGE_WRITE_BEHIND_H

#include "storage/db.h"

struct kap_write_behind;

struct kap_write_behind_times {
    /* How long an operation may wait for others before its group is logged. */
    int64_t linger_ns;
    /* An operation stays only in the log for between this time and twice this time. It reaches the database earlier at
     * the end of a burst. */
    int64_t apply_ns;
    /* If it is longer, this replaces `apply_ns` while few operations are waiting. A commit writes each changed page
     * twice, so a trickle of small commits would write many times the size of its operations. */
    int64_t quiet_apply_ns;
};
/* Opens the database, after applying what the previous process has left in the log. If the disk is too full for that, a
 * copy of the database in memory is used until there is space. */
enum kap_status kap_write_behind_open(const char *path, const struct kap_db_schema *schema,
                                      struct kap_write_behind_times times, struct kap_write_behind **ret,
                                      struct kap_error *err);
/* Passes all remaining operations to the database, and closes it. Accepts NULL. */
void kap_write_behind_close(struct kap_write_behind *b);

/* Queues an operation. If one with the same name has not been passed to the database yet, that one is cancelled, and
 * the result is true. The call blocks while more than 256 MiB are queued, except on the control loop and while nothing
 * can be written. */
bool kap_write_behind_run(struct kap_write_behind *b, const struct kap_db_operation *op);
/* Cancels the operation with this name, so that it never reaches the database. Returns false if it has already been
 * passed on, or does not exist. */
bool kap_write_behind_cancel(struct kap_write_behind *b, struct kap_str name);

/* Waits until all queued operations are written to the log and synced. Returns KAP_EIO if nothing can be written at
 * present. */
enum kap_status kap_write_behind_flush(struct kap_write_behind *b, struct kap_error *err);
/* Waits until all queued operations are committed in the database, so that a read sees them. Fails like
 * kap_write_behind_flush(). */
enum kap_status kap_write_behind_apply_all(struct kap_write_behind *b, struct kap_error *err);
/* Returns the underlying database, for reading. */
struct kap_db *kap_write_behind_db(struct kap_write_behind *b);
/* Returns whether an operation has not been logged and synced yet, so that a power failure would lose it. */
bool kap_write_behind_has_queued(struct kap_write_behind *b);
/* Returns whether nothing can be written at present. It takes no lock. */
bool kap_write_behind_is_failing(const struct kap_write_behind *b);
/* Returns the used fraction of the memory for operations. Above 1, kap_write_behind_run() blocks. It takes no lock. */
double kap_write_behind_queue_usage(const struct kap_write_behind *b);

#endif
