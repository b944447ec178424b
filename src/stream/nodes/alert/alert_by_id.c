/* Implements alert_by_id.h by searching the groups of all alert nodes. alert_impl.h explains the node and its terms. */
#include "stream/nodes/alert/alert_by_id.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"
#include "stream/nodes/alert/alert_impl.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

/* Returns whether none of the group's tags has another value in `tags`. */
static bool agrees_with_group(const struct kap_tags *tags, const struct kap_group *kg)
{
    for (uint32_t i = 0; i < kg->tags->n; i++) {
        const struct kap_str *value = kap_tags_get(tags, kg->tags->v[i].key);
        if (value && !kap_str_eq(*value, kg->tags->v[i].val))
            return false;
    }
    return true;
}

/* Returns whether the event ID depends on tags that are not the group's, so that the group may have other IDs too. */
static bool is_one_of_several_ids(struct kap_node *n, struct kap_group *kg, struct kap_str id)
{
    struct state *s = n->state;
    return s->id_has_tags && alert_hash_event_id(n, s, kg) != kap_str_hash(id);
}

/* --- Adopting the alert of a host that has moved --- */

/* Returns the time of the state's latest event, or INT64_MIN if it has had none. */
static int64_t get_last_event_time(const struct group *g)
{
    if (g->kind == ALERTED && g->alerted->has_event)
        return g->alerted->last_ns;
    return g->kind == RECOVERED ? g->last_ns : INT64_MIN;
}

/* Raises the alert for the group of `sub`, whose current state must be that of the alert's ID. The event is dated
 * before the group's next message, which would otherwise count as an older one. Its start also differs from that in the
 * old cell, so the top can tell the two apart. */
static void raise_moved_alert(struct kap_node *n, struct group *g, struct kap_group *kg,
                              const struct kap_alert_subject *sub, const struct kap_moved_alert *alert)
{
    struct state *s = n->state;
    const int64_t last_ns = KAP_MIN(get_last_event_time(g), INT64_MAX - 1);
    const struct kap_alert_verdict v = { .level = alert->level,
                                         .previous = (enum kap_level)g->event_level,
                                         .time_ns = KAP_MAX(alert->since_ns, last_ns + 1),
                                         .message = &alert->message };
    const struct kap_point p = { .time_ns = v.time_ns,
                                 .db = kap_sym_empty,
                                 .rp = kap_sym_empty,
                                 .name = sub->name,
                                 .tags = sub->tags,
                                 .group = kg };
    struct kap_event *ev = alert_make_event(n, s, sub, &v, alert->id, &p);
    ev->reports_all_changes = false;
    alert_inherit_event(n, s, g, ev);
    /* Without an earlier message, every duration counts as a lower bound (alert_warmup.c). But one of several IDs needs
     * a recent message, or the next OK message of another ID would supersede it (alert_ids.c). */
    g->alerted->seen_ns = is_one_of_several_ids(n, kg, alert->id) ? kap_node_now(n) : 0;
    alert_collect(n, s, g, ev);
    kap_event_unref(ev);
}

/* Adopts the alert if the group has its event ID. The ID of the latest message is compared first, because rendering
 * lacks the name of the measurement. */
static void adopt_into_group(struct kap_node *n, struct group *g, struct kap_group *kg,
                             const struct kap_moved_alert *alert)
{
    struct state *s = n->state;
    struct kap_str id;
    if (!s->compiled)
        alert_compile(n, s);
    kap_tag_buf_copy(&s->tags, alert->tags);
    for (uint32_t i = 0; i < kg->tags->n; i++)
        kap_tag_buf_set(&s->tags, kg->tags->v[i].key, kg->tags->v[i].val);
    const struct kap_alert_subject sub = { kg->dims->name ? kg->dims->name : kap_sym_empty, kg,
                                           kap_tag_buf_tags(&s->tags), NULL, 0 };
    if (g->id == (kap_str_hash(alert->id) & ID_BITS) ||
        (alert_render_id(n, s, &sub, &id) && kap_str_eq(id, alert->id))) {
        kap_node_prepare_change(n, kg);
        kap_counter_add(&n->instance->activity_count, 1);
        alert_switch_to_id(n, s, g, kg, alert->id, alert->since_ns);
        if (g->event_level < alert->level)
            raise_moved_alert(n, g, kg, &sub, alert);
    }
    kap_tags_unref(sub.tags);
}

void kap_alert_adopt_moved(struct kap_instance *s, const struct kap_moved_alert *alert)
{
    const struct kap_str *host = kap_tags_get(alert->tags, kap_sym_c(KAP_HOST_TAG));
    struct kap_group *kg;
    void *gs;
    for (struct kap_node *n = s->nodes; host && n < s->nodes + s->n; n++) {
        if (n->run != &alert_run || !((const struct state *)n->state)->cfg->levels[alert->level])
            continue;
        /* A group that is retired, or has had no data in the move, belongs to a host that another cell reads. */
        for (uint32_t at = 0; kap_node_next_group(n, &at, &kg, &gs);)
            if (kap_str_eq(kap_lifecycle_get_host(kg), *host) && agrees_with_group(alert->tags, kg) &&
                kap_lifecycle_get_arrival(s, kg) >= alert->since_ns && !kap_lifecycle_is_retired(s, kg))
                adopt_into_group(n, gs, kg, alert);
    }
    kap_arena_reset(s->scratch);
}

/* --- Finding the group of an open alert --- */

/* The search for an open alert among the states of one group. */
struct id_search {
    uint64_t id_hash;
    const struct kap_tags *tags;
    const struct kap_group *group;
    bool is_found;
};

/* A state from a snapshot lacks its ID if that depends on no tags, and is then recognized by its group. */
static void compare_state(void *ctx, const struct group *g)
{
    struct id_search *search = ctx;
    if (g->kind == ALERTED && g->event_level != KAP_LEVEL_OK)
        search->is_found |= g->alerted->id ? g->alerted->id == search->id_hash
                                           : agrees_with_group(search->tags, search->group);
}

bool kap_alert_is_open_outside(struct kap_instance *s, struct kap_str id, const struct kap_tags *tags,
                               const struct kap_tags *excluded)
{
    const uint64_t id_hash = kap_str_hash(id);
    struct kap_group *kg;
    void *gs;
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++) {
        for (uint32_t at = 0; n->run == &alert_run && kap_node_next_group(n, &at, &kg, &gs);) {
            struct id_search search = { id_hash, tags, kg };
            compare_state(&search, gs);
            alert_ids_each(n->state, gs, kg, compare_state, &search);
            if (search.is_found && !kap_retirement_has_all_tags(kg->tags, excluded) &&
                !(agrees_with_group(excluded, kg) && is_one_of_several_ids(n, kg, id)))
                return true;
        }
    }
    return false;
}
