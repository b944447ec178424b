/* The events that internal handlers have collected, when their member leaves its cluster. Threads: the control loop. */
#ifndef KAP_ALERTS_STATE_TOPICS_COLLECTED_H
#define KAP_ALERTS_STATE_TOPICS_COLLECTED_H

struct kap_topics;

/* The other members have the same events, and publish their result. */
void kap_topics_drop_collected(struct kap_topics *ts);

#endif
