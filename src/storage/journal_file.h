/* The format of the segments of a journal, and their repair. A file begins with a line that names the format. A record has
 * its length (4 bytes), a hash of its bytes and time (4), its time (8) and the bytes. Threads: one at a time. */
#ifndef KAP_STORAGE_JOURNAL_FILE_H
#define KAP_STORAGE_JOURNAL_FILE_H

#include "storage/seglog.h"

enum { JOURNAL_HEAD_BYTES = 16, JOURNAL_RECORD_MAX = 1 << 20 };

extern const struct kap_segment_format kap_journal_format;

void journal_file_add(struct kap_buf *out, int64_t time_ns, struct kap_str bytes);
/* Scans the segments that were listed, and continues the last one. Damage is reported and removed from a file, if the
 * disk allows. `reports_end`: an incomplete end is damage too, unless a kill may have left it. A file in the format of another
 * version stays as it is. */
void journal_files_load(struct kap_seglog *log, bool reports_end);

#endif
