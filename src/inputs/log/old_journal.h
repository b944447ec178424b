/* The input journal that members of version 0.2.0 wrote into the folder of the input log (storage/journal.h). A record has the
 * database and the retention policy as strings of base/data/binary.h, and the points as base/data/packed.h has them.
 * Internal to src/inputs/log. */
#ifndef KAP_INPUTS_LOG_OLD_JOURNAL_H
#define KAP_INPUTS_LOG_OLD_JOURNAL_H

#include "base/data/line.h"

/* Calls fn for each record that is later than `after_ns`, the oldest first. False: the folder has no journal. */
bool kap_old_journal_read(const char *folder, int64_t after_ns,
                          void (*fn)(void *ctx, int64_t time_ns, const struct kap_line_batch *points), void *ctx);
void kap_old_journal_remove(const char *folder);

#endif
