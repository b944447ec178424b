/* The journal of this member's input, in data_dir/input (storage/journal.h). stream/engine/recovery.h says what it contains and
 * how tasks use it. A thread writes records as soon as they are added, and does not sync them: they survive a crash of
 * the process, and the kernel decides how many survive a power cut.
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_CLUSTER_TRANSFER_INPUT_JOURNAL_H
#define KAP_CLUSTER_TRANSFER_INPUT_JOURNAL_H

#include "stream/engine/recovery.h"

struct kap_input_journal;

/* The engine writes to the journal from now on. `checkpoint_interval_ns` determines how long records are kept.
 * NULL: it cannot be opened, which is logged. */
struct kap_input_journal *kap_input_journal_open(const char *data_dir, struct kap_engine *engine,
                                                 int64_t checkpoint_interval_ns);
void kap_input_journal_close(struct kap_input_journal *j); /* NULL is fine */
/* Before any input arrives: the points that the previous process wrote. NULL: there are none. */
struct kap_recovery *kap_input_journal_read(struct kap_input_journal *j);
/* At any time: the points that other members may not have received yet. NULL: there are none. */
struct kap_recovery *kap_input_journal_read_unshared(struct kap_input_journal *j);
int64_t kap_input_journal_latest(struct kap_input_journal *j); /* time of the newest record; 0: there is none */

#endif
