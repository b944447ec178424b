/* The format of the files of a journal, and their repair. Internal to storage/journal.c. Threads: one at a time for a
 * file. */
#ifndef KAP_STORAGE_JOURNAL_FILE_H
#define KAP_STORAGE_JOURNAL_FILE_H

#include "base/buf.h"

#define JOURNAL_FORM "kapacitor journal 1\n"
enum {
    JOURNAL_FORM_BYTES = sizeof JOURNAL_FORM - 1,
    JOURNAL_HEAD_BYTES = 16, /* of a record: length, hash, time */
    JOURNAL_RECORD_MAX = 1 << 20,
};

struct journal_record {
    int64_t time_ns;
    struct kap_str bytes;
};

void journal_file_add(struct kap_buf *out, int64_t time_ns, struct kap_str bytes);
/* The first one of records that are known to be intact. */
struct journal_record journal_file_first(struct kap_str records);
/* Finds the next intact record from *at on, and moves *at behind it. False: there is none. */
bool journal_file_next(struct kap_str bytes, size_t *at, struct journal_record *ret);

bool journal_file_read(const char *path, uint64_t offset, uint64_t most, struct kap_buf *ret);
/* Reads a whole file. Damage is reported and removed from the file, if the disk allows. `reports_end`: an incomplete end
 * is damage too. False: the file is of no use; one in the format of another version stays as it is. */
bool journal_file_load(const char *path, bool reports_end, struct kap_buf *ret);

#endif
