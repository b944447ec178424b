/* A database that gets changes some seconds late: they are durable in a log meanwhile (redo.h), and what is replaced or taken
 * back within that time never costs the database anything. Most alert events live for a few milliseconds.
 *
 * An operation waits a little for others, is written to the log with them, and answered. What was
 * answered survives SIGKILL at any instant; a power cut costs at most the last 10 ms. When nothing can be written (the disk is
 * full), operations that want an answer are answered so, all others wait until it works again.
 * After a crash operations may be done a second time, one after the other as before: they must lead to the same then.
 * Ownership: what pointers lead to is copied. Threads: all functions from any thread; callbacks come on the log's thread and
 * must not block. */
#ifndef KAP_STORAGE_WRITE_BEHIND_H
#define KAP_STORAGE_WRITE_BEHIND_H

#include "storage/db.h"

struct kap_write_behind;

struct kap_write_behind_times {
    int64_t linger_ns; /* how long an operation may wait for others before its group is written */
    int64_t apply_ns; /* how long it is in the log alone, at least, and twice that at most; less when a burst is over */
};
/* Brings the database up to date first, when the last life had no time to. While the disk has no room for that, a copy in memory
 * stands for the database. */
enum kap_status kap_write_behind_open(const char *path, const struct kap_db_schema *schema,
                                      struct kap_write_behind_times times, struct kap_write_behind **ret,
                                      struct kap_error *err);
/* Does what is queued, then closes. NULL is fine. */
void kap_write_behind_close(struct kap_write_behind *b);

/* Queues an operation; one of the same name that the database does not have yet is replaced: true. Waits while the queue is
 * over its limit (256 MiB). */
bool kap_write_behind_run(struct kap_write_behind *b, const struct kap_db_operation *op);
/* Undoes the operation of that name: the database never sees it. False: it has it already, or there is none. */
bool kap_write_behind_cancel(struct kap_write_behind *b, struct kap_str name);

/* Waits until everything queued so far is durable. KAP_EIO: nothing can be written at present. */
enum kap_status kap_write_behind_flush(struct kap_write_behind *b, struct kap_error *err);
/* The same, and the database has it: for reading there. */
enum kap_status kap_write_behind_apply_all(struct kap_write_behind *b, struct kap_error *err);
struct kap_db *kap_write_behind_db(struct kap_write_behind *b);
bool kap_write_behind_has_queued(struct kap_write_behind *b);       /* a kill would lose an operation */
bool kap_write_behind_is_failing(const struct kap_write_behind *b); /* nothing can be written at present; cheap */
/* How much of its room is taken, from 0 on; at 1 kap_write_behind_run() waits. Cheap. */
double kap_write_behind_queue_usage(const struct kap_write_behind *b);

#endif
