/* A journal: a segmented log (storage/seglog.h) of records with times, within limits of size and age; the file with the
 * oldest records is deleted first. A failure of the machine loses about the latest second: the data are a history, which
 * the server does not need to continue. storage/journal_file.h has the format.
 * Ownership: the caller's. Threads: all; readers do not delay writers. */
#ifndef KAP_STORAGE_JOURNAL_H
#define KAP_STORAGE_JOURNAL_H

#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"

struct kap_journal;

struct kap_journal_options {
    const char *folder; /* made if need be */
    uint64_t max_bytes; /* of all files; 0: nothing is kept */
    int64_t age_ns;     /* 0: any */
    /* With a clock, records keep their times and may be added in any order, and kap_journal_expire() applies the age.
     * Without one, times never decrease and the age counts from the latest record. */
    const struct kap_clock *clock;
};

/* A damaged part of a file costs only its records, and is reported (storage/damage.h). So is an incomplete end of a file that
 * no kill can have left, except in a journal without a clock. */
enum kap_status kap_journal_open(const struct kap_journal_options *opts, struct kap_journal **ret,
                                 struct kap_error *err);
void kap_journal_close(struct kap_journal *j); /* NULL is fine */

/* Adds a record; it is in the file after kap_journal_flush(). `time_ns`: wall clock. Returns the time that it has. */
int64_t kap_journal_add(struct kap_journal *j, int64_t time_ns, struct kap_str record);
/* KAP_EIO: the disk is full or fails. What was added waits in memory, up to 16 MiB, and is written by the first flush that
 * finds room; what comes beyond that is dropped. */
enum kap_status kap_journal_flush(struct kap_journal *j, struct kap_error *err);
/* Deletes the files whose records are all too old. A file spans at most a sixteenth of the age. A wrong clock
 * deletes nothing: see struct kap_retention. */
void kap_journal_expire(struct kap_journal *j);

/* Gets a record, which is borrowed for the call. Returns false to stop. */
typedef bool (*kap_journal_fn)(void *ctx, int64_t time_ns, struct kap_str record);

/* Gives the records from `from_ns` on, the one that was added last first. Also those that are too old. */
void kap_journal_read(struct kap_journal *j, int64_t from_ns, kap_journal_fn fn, void *ctx);
/* Gives the records of `n` journals from `from_ns` on by time, the newest first, without those that are too old. */
void kap_journal_read_newest(struct kap_journal *const *journals, size_t n, int64_t from_ns, kap_journal_fn fn,
                             void *ctx);

struct kap_journal_position { /* valid while the journal is open; zero: its beginning */
    uint64_t file, offset;
};
struct kap_journal_position kap_journal_end(struct kap_journal *j);
/* Gives the records behind the position with times from `from_ns` to `to_ns`, in the order in which they were added,
 * and moves the position behind each. Returns true at the end of the journal, false if fn has stopped. */
bool kap_journal_read_after(struct kap_journal *j, struct kap_journal_position *position, int64_t from_ns,
                            int64_t to_ns, kap_journal_fn fn, void *ctx);

/* From when on it has records that are not too old; 0: it has none. */
int64_t kap_journal_oldest(struct kap_journal *j);
/* A record before this time is not worth adding: it is too old, or the journal is full of newer ones. */
int64_t kap_journal_horizon(struct kap_journal *j);

#endif
