/* Inhibition by labels: an open alert that matches `source` holds back the alerts that match `target` and have the same values
 * of the labels in `equal`. Threads: all. */
#ifndef KAP_ALERTS_STATE_INHIBITIONS_H
#define KAP_ALERTS_STATE_INHIBITIONS_H

#include "alerts/silences/matcher_list.h"

struct kap_topics;

struct kap_inhibition {
    struct kap_arena *arena; /* of all its parts, and of itself */
    struct kap_matcher_list source, target;
    struct kap_str *equal;
    size_t nequal;
};

void kap_inhibition_free(struct kap_inhibition *in); /* NULL is fine */
/* Takes the inhibition, and applies it to the alerts that are open. NULL removes the one with this ID. */
void kap_topics_set_inhibition(struct kap_topics *ts, struct kap_str id, struct kap_inhibition *in);
/* The event of an alert that inhibits this one by its labels. Owned; NULL: there is none. */
struct kap_event *kap_topics_find_inhibitor(struct kap_topics *ts, const struct kap_event *ev);

#endif
