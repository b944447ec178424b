/* Implements alert_lambda_states.h, the states of an alert's expressions for each group. */
#include "stream/nodes/alert/alert_lambda_states.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "stream/runtime/supplements.h"

#include <assert.h>

/* The states of one group, in the array `lambda_states` of struct state. */
struct group_lambda_states {
    const struct kap_group *group;
    /* The state for each place, or NULL if there is no stateful expression. Owned. */
    struct kap_lambda_state *v[LAMBDA_STATES];
};

static const struct kap_lambda *get_lambda(const struct compiled *c, int place)
{
    return place == WHEN_STATE ? c->when : place >= RESET_STATES ? c->resets[place - RESET_STATES] : c->levels[place];
}

static struct kap_lambda_state *get_ungrouped_state(const struct compiled *c, int place)
{
    return place == WHEN_STATE     ? c->when_state
           : place >= RESET_STATES ? c->reset_states[place - RESET_STATES]
                                   : c->level_states[place];
}

static bool is_ungrouped(const struct kap_group *kg)
{
    return kg->dims->n == 0 && !kg->dims->by_name;
}

/* Returns NULL if the group has no states of its own. */
static struct group_lambda_states *find_states(const struct state *s, const struct kap_group *kg)
{
    struct group_lambda_states *states = kg->index < s->nlambda_states ? s->lambda_states[kg->index] : NULL;
    assert(!states || states->group == kg);
    return states;
}

static struct group_lambda_states *ensure_states(struct kap_node *n, struct state *s, const struct kap_group *kg)
{
    struct group_lambda_states *states = find_states(s, kg);
    if (states)
        return states;
    states = kap_small_calloc(sizeof *states);
    states->group = kg;
    for (int place = 0; place < LAMBDA_STATES; place++)
        if (get_lambda(s->compiled, place))
            states->v[place] = kap_lambda_state_new(get_lambda(s->compiled, place));
    KAP_GROW(s->lambda_states, s->lambda_states_cap, kg->index + 1);
    while (s->nlambda_states <= kg->index)
        s->lambda_states[s->nlambda_states++] = NULL;
    s->lambda_states[kg->index] = states;
    kap_node_charge(n, (int64_t)sizeof *states);
    return states;
}

struct kap_lambda_state *alert_get_lambda_state(struct kap_node *n, struct state *s, const struct kap_group *kg,
                                                int place)
{
    return is_ungrouped(kg) ? get_ungrouped_state(s->compiled, place) : ensure_states(n, s, kg)->v[place];
}

void alert_forget_lambda_states(struct kap_node *n, struct state *s, const struct kap_group *kg)
{
    for (int place = 0; s->compiled && is_ungrouped(kg) && place < LAMBDA_STATES; place++)
        kap_lambda_state_reset(get_ungrouped_state(s->compiled, place));
    struct group_lambda_states *states = find_states(s, kg);
    if (!states)
        return;
    s->lambda_states[kg->index] = NULL;
    for (int place = 0; place < LAMBDA_STATES; place++)
        kap_lambda_state_free(states->v[place]);
    kap_small_free(states);
    kap_node_charge(n, -(int64_t)sizeof *states);
}

void alert_save_lambda_states(struct kap_node *n, const struct state *s, const struct kap_group *kg)
{
    const struct group_lambda_states *states = find_states(s, kg);
    if (!states)
        return;
    struct kap_snap w = kap_snap_writer(kap_saving_get_supplement(n, KAP_SUPPLEMENT_THIRD), LAMBDA_STATES_VERSION);
    for (int place = 0; place < LAMBDA_STATES; place++)
        kap_snap_lambda(&w, states->v[place]);
}

enum kap_status alert_load_lambda_states(struct kap_node *n, struct state *s, const struct kap_group *kg,
                                         struct kap_snap *r, struct kap_error *err)
{
    if (!s->compiled)
        alert_compile(n, s);
    struct group_lambda_states *states = ensure_states(n, s, kg);
    for (int place = 0; place < LAMBDA_STATES; place++)
        KAP_TRY(kap_snap_get_lambda(r, states->v[place], err));
    return kap_snap_end(r, err);
}
