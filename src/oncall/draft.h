/* A *draft* is a private copy of the people and schedules. It can be changed to find out whom alerts would reach
 * afterwards. It stores nothing and fetches no calendar. It has no overrides or absences, because they last only for a
 * while.
 *
 * Threads: one thread uses a draft, and that must not be the control loop. */
#ifndef KAP_ONCALL_DRAFT_H
#define KAP_ONCALL_DRAFT_H

#include "oncall/oncall.h"

/* Returns a draft with the definitions of `live`, and connects it to `topics`. It is changed with kap_oncall_put() and
 * kap_oncall_drop(). The caller frees it with kap_oncall_draft_free(), before `topics`. */
struct kap_oncall *kap_oncall_draft_new(struct kap_oncall *live, struct kap_topics *topics);
void kap_oncall_draft_free(struct kap_oncall *draft);
/* Gives the draft's schedules the calendars that `live` has read. Call it after the last change. */
void kap_oncall_draft_copy_calendars(struct kap_oncall *draft, struct kap_oncall *live);
/* Returns whether the schedule has a calendar that has not been read, so that it is unknown who is on call. */
bool kap_oncall_draft_lacks_calendar(const struct kap_oncall *draft, struct kap_str schedule);

#endif
