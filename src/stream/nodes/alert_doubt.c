/* A stateDuration or stateCount node that begins without state, or from an old checkpoint, counts from the first point
 * that it sees, although its condition may have been true for long. Its field is then only a lower bound. An open alert
 * must not recover because of such a value, and be raised again when the count has caught up. So the alert node
 * ignores a point whose level would be as high as before with a higher value. This ends with the first point that
 * has a certain level: the condition is false, or the count has reached the threshold. */
#include "stream/nodes/alert_impl.h"

#include "stream/nodes/state_tracking.h"

#define VERY_LONG (INT64_C(1) << 40)

/* Whether the run of true conditions may be longer than the value says. A duration that reaches back to the latest
 * message of the alert is certain: the node has kept its state. */
static bool is_lower_bound(const struct kap_tracking_config *c, const struct kap_value *v, int64_t time_ns,
                           int64_t seen_ns)
{
    if (c->counts_points)
        return v->type == KAP_INT && v->i > 0;
    return v->type == KAP_FLOAT && v->f >= 0 &&
           v->f * (double)c->unit_ns * (1 + 1e-9) < (double)time_ns - (double)seen_ns;
}

/* Raises the lower bounds in `fields`. False: there is none. */
static bool raise_bounds(const struct kap_node *n, const struct kap_point *p, int64_t seen_ns,
                         struct kap_field_buf *fields)
{
    bool any = false;
    for (const struct kap_graph_node *up = kap_node_graph(n); up->nparents == 1;) {
        up = up->parents[0];
        if (up->type->run != &kap_tracking_run)
            continue;
        const struct kap_tracking_config *c = up->config;
        const struct kap_sym *key = kap_sym(c->as);
        const struct kap_value *v = kap_point_field(p, key);
        if (!v || !is_lower_bound(c, v, p->time_ns, seen_ns))
            continue;
        if (!any)
            kap_field_buf_copy(fields, p->fields, p->nfields);
        kap_field_buf_set(fields, key, c->counts_points ? kap_value_i(VERY_LONG) : kap_value_f((double)VERY_LONG));
        any = true;
    }
    return any;
}

/* An expression with a state, such as sigma(), must not see a point twice. */
static bool has_states(const struct compiled *c)
{
    bool any = false;
    for (int l = KAP_LEVEL_INFO; l < LEVELS; l++)
        any = any || c->level_states[l] || c->reset_states[l];
    return any;
}

bool alert_is_in_doubt(struct kap_node *n, struct state *s, const struct group *g, const struct kap_point *p,
                       enum kap_level level)
{
    const enum kap_level current = alert_current_level(g);
    if (level >= current || has_states(s->compiled) || !raise_bounds(n, p, g->alerted->seen_ns, &s->fields))
        return false;
    const struct kap_point longest = kap_point_with(p, &s->fields);
    return alert_level_of(n, s, &longest, current, &level) && level >= current;
}
