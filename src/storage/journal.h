/* A journal is an append-only store of timestamped records with limits on size and age. The audit log and the alert
 * history are journals. The records are in the files of a segmented log (storage/seglog.h) in the format of
 * storage/journal_file.h, and the file with the oldest records is deleted first.
 *
 * Flushed records are synced in the background within two seconds, or at once by kap_journal_sync(). The caller owns
 * the journal. All functions are thread-safe, and readers do not delay kap_journal_add(). */
#ifndef KAP_STORAGE_JOURNAL_H
#define KAP_STORAGE_JOURNAL_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/time/clock.h"

struct kap_journal;

struct kap_journal_options {
    /* The folder is created if necessary. */
    const char *folder;
    /* Size limit for all files together. With 0, nothing is stored. */
    uint64_t max_bytes;
    /* Age after which records are deleted, or 0 for no limit. */
    int64_t age_ns;
    /* Optional. With a clock, records keep their times and may be added in any order, and kap_journal_expire() applies
     * the age limit. Without one, the time of a record is raised so that times never decrease, and the age is measured
     * from the latest record. */
    const struct kap_clock *clock;
};

/* Opens a journal and repairs its files. A damaged part of a file loses only the records in it, and is reported
 * (storage/damage.h). In a journal with a clock, a truncated file is reported too, unless a kill can have caused it. */
enum kap_status kap_journal_open(const struct kap_journal_options *opts, struct kap_journal **ret,
                                 struct kap_error *err);
void kap_journal_close(struct kap_journal *j); /* Flushes and frees the journal. Accepts NULL. */

/* Buffers a record with a wall-clock time, until kap_journal_flush() writes it. A record above 1 MiB is dropped.
 * Returns the time under which it is stored. */
int64_t kap_journal_add(struct kap_journal *j, int64_t time_ns, struct kap_str record);
/* Writes the buffered records. Returns KAP_EIO if the disk is full or fails. Up to 16 MiB of records then stay in
 * memory for a later flush, and further ones are dropped. */
enum kap_status kap_journal_flush(struct kap_journal *j, struct kap_error *err);
/* Waits until the flushed records will survive a power failure. Gives up if the sync fails or the disk stalls
 * (storage/stall.h). The control loop must not call it. */
void kap_journal_sync(struct kap_journal *j);
/* Deletes the files whose records are all too old. A file spans at most a sixteenth of the age limit. A wall clock that
 * jumps ahead does not delete records early, because struct kap_retention (base/time/steady_clock.h) distrusts it. */
void kap_journal_expire(struct kap_journal *j);

/* Receives a record, which is valid only during the call. Returns false to stop reading. */
typedef bool (*kap_journal_fn)(void *ctx, int64_t time_ns, struct kap_str record);

/* Calls `fn` for the records from `from_ns` on, in the reverse order of adding. This includes records that are too old
 * but not deleted yet. */
void kap_journal_read(struct kap_journal *j, int64_t from_ns, kap_journal_fn fn, void *ctx);
/* Calls `fn` for the records of `n` journals from `from_ns` on, merged by time with the newest first. Records that are
 * too old are left out, and so are all while the disk stalls (storage/stall.h). */
void kap_journal_read_newest(struct kap_journal *const *journals, size_t n, int64_t from_ns, kap_journal_fn fn,
                             void *ctx);

/* A position between two records. It is valid while the journal is open, and a zeroed one is the beginning. */
struct kap_journal_position {
    uint64_t file, offset;
};

/* Returns the position after the last record that has been flushed. */
struct kap_journal_position kap_journal_end(struct kap_journal *j);
/* Calls `fn` for the records after *position whose times are from `from_ns` to `to_ns`, in the order of adding, and
 * advances *position. Returns true at the end of the journal, and false if `fn` has stopped the reading. */
bool kap_journal_read_after(struct kap_journal *j, struct kap_journal_position *position, int64_t from_ns,
                            int64_t to_ns, kap_journal_fn fn, void *ctx);

/* Returns the time from which on the journal has records, but no time before the age limit. Returns 0 if it has no such
 * records, or the disk stalls. */
int64_t kap_journal_oldest(struct kap_journal *j);
/* Returns the time before which a record is not worth adding, because it is too old or the journal is full of newer
 * ones. */
int64_t kap_journal_horizon(struct kap_journal *j);

#endif
