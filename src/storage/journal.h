/* A journal: records in the files of a folder, within limits of size and age; the oldest file is deleted first. A
 * failure of the machine loses about the latest second: the data are a history, which the server does not need to
 * continue.
 *
 * A file begins with a line that names the format. A record has its length, a hash of its bytes, its time and the
 * bytes. Ownership: the caller's. Threads: all; readers do not delay writers. */
#ifndef KAP_STORAGE_JOURNAL_H
#define KAP_STORAGE_JOURNAL_H

#include "base/buf.h"
#include "base/error.h"

struct kap_journal;

struct kap_journal_options {
    const char *folder;  /* made if need be */
    uint64_t most_bytes; /* of all files; 0: nothing is kept */
    int64_t age_ns;      /* 0: any */
};

/* What a crash has left half written is cut off. */
enum kap_status kap_journal_open(const struct kap_journal_options *opts, struct kap_journal **ret,
                                 struct kap_error *err);
void kap_journal_close(struct kap_journal *j); /* NULL is fine */

/* Adds a record; it is in the file after kap_journal_flush(). `time_ns`: wall clock; one that is before that of
 * the record before becomes that. Returns the time that it has. */
int64_t kap_journal_add(struct kap_journal *j, int64_t time_ns, struct kap_str record);
/* KAP_EIO: the disk is full or fails. What was added waits in memory, up to 16 MiB, and is written by the first flush that
 * finds room; what comes beyond that is dropped. */
enum kap_status kap_journal_flush(struct kap_journal *j, struct kap_error *err);

/* Gives the records from `from_ns` on, the newest first, until fn returns false. They are borrowed for the call. */
void kap_journal_read(struct kap_journal *j, int64_t from_ns,
                      bool (*fn)(void *ctx, int64_t time_ns, struct kap_str record), void *ctx);
int64_t kap_journal_oldest(struct kap_journal *j); /* time of the first record; 0: there is none */
int64_t kap_journal_latest(struct kap_journal *j); /* of the last one */

#endif
