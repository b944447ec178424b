/* Discards the events that `aggregate` handlers have collected, when this member leaves its cluster. Every member
 * collects the same events for the handler's next summary. topics.h declares the functions that copy them to a joining
 * member. Threads: only the control loop. */
#ifndef KAP_ALERTS_STATE_TOPICS_COLLECTED_H
#define KAP_ALERTS_STATE_TOPICS_COLLECTED_H

struct kap_topics;

/* Discards the collected events of all handlers. The remaining members have the same events and publish their summary,
 * so this member must not publish it too. */
void kap_topics_drop_collected(struct kap_topics *ts);

#endif
