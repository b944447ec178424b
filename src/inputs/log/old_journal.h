/* Reads the input journal that members of version 0.2.0 wrote into the folder of the input log, so that log.c can
 * convert it at the start. Internal to src/inputs/log.
 *
 * The files are a journal of storage/journal.h. Each record has the database and the retention policy as strings of
 * base/data/binary.h, followed by the points in the form of base/data/packed.h. */
#ifndef KAP_INPUTS_LOG_OLD_JOURNAL_H
#define KAP_INPUTS_LOG_OLD_JOURNAL_H

#include "base/data/line.h"

/* Calls `fn` with the points of each record that is later than `after_ns`, the oldest first. Returns false if the
 * folder has no journal, or if it cannot be opened. */
bool kap_old_journal_read(const char *folder, int64_t after_ns,
                          void (*fn)(void *ctx, int64_t time_ns, const struct kap_line_batch *points), void *ctx);
/* Deletes the journal's files. The segments of the input log stay. */
void kap_old_journal_remove(const char *folder);

#endif
