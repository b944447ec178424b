/* A *draft site* is a private registry of topics with copies of the server's handlers, people and schedules, either
 * before or after a set of changes (page_effects.h has their format). It sends nothing, and is only asked for the
 * routes of alerts.
 *
 * It leaves out what is temporary, so that a maintenance does not hide the effect of a change: overrides, short
 * silences, and the inhibitions that do not change. A change that the server would refuse is left out too.
 *
 * Threads: one thread uses a draft site, and that must not be the control loop. */
#ifndef KAP_API_V1_PLAN_DRAFT_SITE_H
#define KAP_API_V1_PLAN_DRAFT_SITE_H

#include "alerts/state/topics/topics.h"
#include "api/v1/api.h"

/* The two draft sites of a plan. */
enum kap_plan_side { KAP_PLAN_BEFORE, KAP_PLAN_AFTER, KAP_PLAN_SIDES };

struct kap_draft_site {
    /* The site borrows `api` and `changes`. */
    const struct kap_api *api;
    json_t *changes;
    enum kap_plan_side side;
    /* This is false before the changes, and after changes that only concern short silences. */
    bool is_changed;
    struct kap_topics *topics;
    struct kap_silences *silences;
    struct kap_oncall *oncall;
};

/* Creates the site for one side of the changes. The `nopen` events count as open alerts, which may inhibit
 * others. The caller frees the result. */
struct kap_draft_site *kap_draft_site_new(const struct kap_api *api, json_t *changes, enum kap_plan_side side,
                                          const struct kap_event *open, size_t nopen);
void kap_draft_site_free(struct kap_draft_site *site);
/* Returns the change of one definition, borrowed. It is JSON's null for a deletion, and NULL if there is none. */
static inline json_t *kap_plan_find_change(const json_t *changes, const char *kinds, struct kap_str id)
{
    return json_object_getn(json_object_get(changes, kinds), id.p, id.n);
}

#endif
