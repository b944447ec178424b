/* The file format of journals (storage/journal.h), and the repair of their files when a journal is opened. Each file is
 * a segment of a segmented log (storage/seglog.h). It begins with the line "kapacitor journal 1", which is followed by
 * records:
 *
 *    length of the body (4 bytes), checksum of the body and time (4), time in nanoseconds (8), body
 *
 * One thread at a time may work on a log. */
#ifndef KAP_STORAGE_JOURNAL_FILE_H
#define KAP_STORAGE_JOURNAL_FILE_H

#include "storage/seglog.h"

/* The size of a record's header, and the largest size of its body. */
enum { JOURNAL_HEAD_BYTES = 16, JOURNAL_RECORD_MAX = 1 << 20 };

extern const struct kap_segment_format kap_journal_format;

/* Appends a record with the body `bytes` to `out`. */
void journal_file_add(struct kap_buf *out, int64_t time_ns, struct kap_str bytes);
/* Scans the segments that kap_seglog_list() has found, and reopens the last one for appending. Damage is reported, and
 * removed from the file if the disk allows. With `reports_end`, a truncated last record is reported too, unless a kill
 * can have caused it. A file of another format version is ignored and left unchanged. */
void journal_files_load(struct kap_seglog *log, bool reports_end);

#endif
