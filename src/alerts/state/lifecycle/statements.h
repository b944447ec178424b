/* Decides whose version of a posted alert counts when the two sides of a partition meet. absence.h has the rule, and
 * defines statements and conclusions.
 *
 * Each side may have received other posts, so neither can compute the other's events, as it can for a task. The version
 * with the later statement wins, whichever side wins the partition. For example, serverC is unplugged for two hours and
 * lets an alert expire, while the others keep receiving it. Its recovery is the latest event, but rests on a post that
 * is two hours old. So it loses.
 *
 * Threads: the driver's thread, without the lock of the topics. */
#ifndef KAP_ALERTS_STATE_STATEMENTS_H
#define KAP_ALERTS_STATE_STATEMENTS_H

#include "alerts/state/table/table.h"

/* Returns whether the event is a conclusion: an expiry, or the alert of an overdue heartbeat. */
bool kap_event_is_conclusion(const struct kap_event *ev);
/* Compares the packed row of the other side with this side's row. Returns a positive number if theirs counts, and a
 * negative one if ours does. Returns 0 if they rest on the same statement, or are not both posted alerts. */
int kap_statements_compare_rows(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed);
/* Returns whether an undelivered event of the other side must be dropped, because this side has a later statement. */
bool kap_statements_supersede(struct kap_topics *ts, const struct kap_event *theirs);
/* Returns whether an undelivered event of this side is a conclusion that the merged rows show to be false. */
bool kap_statements_refute(struct kap_topics *ts, const struct kap_event *ours);

#endif
