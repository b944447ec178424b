/* Inhibition by labels, like the `inhibit_rules` of Alertmanager. While an alert that matches `source` is open, it
 * mutes the alerts that match `target` and have the same values of the labels in `equal`. For example, a site's outage
 * can mute the alerts of its hosts.
 *
 * Inhibitions are definitions, which their owner passes to the registry of topics with these functions. (inhibitors.c
 * implements the other kind of inhibition, by categories in TICKscript.) Threads: any. */
#ifndef KAP_ALERTS_STATE_INHIBITIONS_H
#define KAP_ALERTS_STATE_INHIBITIONS_H

#include "alerts/silences/matcher_list.h"

struct kap_topics;

struct kap_inhibition {
    /* Owns this struct and all its parts. */
    struct kap_arena *arena;
    struct kap_matcher_list source, target;
    /* Names of the labels that must have equal values in both alerts. */
    struct kap_str *equal;
    size_t nequal;
};

void kap_inhibition_free(struct kap_inhibition *in); /* Accepts NULL. */
/* Adds or replaces the inhibition with this ID, and applies it to the open alerts. The registry takes ownership of
 * `in`. Passing NULL removes the inhibition. */
void kap_topics_set_inhibition(struct kap_topics *ts, struct kap_str id, struct kap_inhibition *in);
/* Returns the event of an alert that inhibits `ev` by its labels, or NULL if there is none. The caller owns the
 * result. */
struct kap_event *kap_topics_find_inhibitor(struct kap_topics *ts, const struct kap_event *ev);

#endif
