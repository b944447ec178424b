/* Keeps the level of each event ID of an alert node, and decides when an event is raised. alert.c gives the rules for
 * choosing a level, and alert_impl.h explains the node and its terms.
 *
 * Much of this file keeps the node in agreement with the topic, which stores the latest event of each ID. The two
 * differ when the task starts without state or from an old snapshot, when it replays points after a crash, when a
 * replica on another member is ahead, and when a user ends an alert. The aim is that no event is lost and none is sent
 * twice. */
#include "stream/nodes/alert/alert_impl.h"
#include "stream/runtime/waited_points.h"

#include "base/memory/mem.h"
#include "lang/lambda/input_types.h"
#include "stream/nodes/alert/alert_lambda_states.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/services.h"
#include "stream/runtime/successes.h"

/* For flapping, changes in the history are weighted from MIN_WEIGHT for the oldest to MAX_WEIGHT for the newest. */
#define MIN_WEIGHT 0.8
#define MAX_WEIGHT 1.2

/* Size of the cache of sent events. It exceeds the number of events that groups with common IDs have in transit at a
 * time. */
enum { LATEST_SLOTS = 256 };

/* --- Evaluating the conditions --- */

/* The evaluation of the conditions for one point. */
struct evaluation {
    struct kap_node *node;
    const struct compiled *compiled;
    const struct kap_point *point;
    const struct group *group;
    bool has_result, has_failure; /* At least one expression has given a result; at least one has failed. */
    /* Has a bit for each level whose condition has failed. That of the present level is cleared if its reset expression
     * is true. */
    unsigned failed_levels;
};

static uint32_t hash_input_types(struct kap_lambda *l, const struct kap_point *p)
{
    const struct kap_lambda_env env = kap_lambda_env_point(p);
    return kap_lambda_hash_input_types(l, &env);
}

/* Returns true if `l` is the condition of the present level, and has failed only for an operand that the point which
 * set the level lacked too. The operands that made the condition true are then false. Without this rule, an alert on
 * "a" > 90 OR "b" > 90 would never end for a host without "b", and its acknowledgement would hide the next outage. */
static bool has_cause_ended(const struct evaluation *e, struct kap_lambda *l)
{
    return e->group->kind == ALERTED && l == e->compiled->levels[alert_current_level(e->group)] &&
           kap_lambda_has_failed_by_types(l) && hash_input_types(l, e->point) == e->group->alerted->cause_types;
}

/* Evaluates one expression into *ret. If that fails, it reports a node error that names `what` and `level`, and returns
 * false.
 *
 * A point of a host counts as one error at most, because the health check takes more errors than points for a failing
 * task. Telegraf writes `system` as three lines with different fields, and failing_hosts.h finds the hosts that really
 * fail. */
static bool evaluate_condition(struct evaluation *e, struct kap_lambda *l, struct kap_lambda_state *ls,
                               enum kap_level level, const char *what, bool *ret)
{
    struct kap_error err;
    if (kap_node_predicate(e->node, l, ls, e->point, ret, &err) == KAP_OK) {
        e->has_result = true;
        return true;
    }
    if (has_cause_ended(e, l)) {
        e->has_result = true;
        *ret = false;
        return true;
    }
    if (!e->has_failure || !e->point->group || kap_lifecycle_get_host(e->point->group).n == 0)
        kap_node_error(e->node, e->point->group, "error evaluating %s for level %s: %s", what, kap_level_name(level),
                       err.msg);
    e->has_failure = true;
    return false;
}

/* Returns the state of the expression at `place` for the point's group, or NULL if `ungrouped`, its state for ungrouped
 * data, shows that it needs none. */
static struct kap_lambda_state *get_state(const struct evaluation *e, const struct kap_lambda_state *ungrouped,
                                          int place)
{
    return ungrouped ? alert_get_lambda_state(e->node, e->node->state, e->point->group, place) : NULL;
}

/* Returns the highest level whose condition is true, searching from `from` down to the level above `to`. Returns OK if
 * there is none. */
static enum kap_level find_matching_level(struct evaluation *e, int from, int to)
{
    const struct compiled *c = e->compiled;
    for (int l = from; l > KAP_MAX(to, (int)KAP_LEVEL_OK); l--) {
        bool match;
        if (!c->levels[l])
            continue;
        if (!evaluate_condition(e, c->levels[l], get_state(e, c->level_states[l], CONDITION_STATES + l),
                                (enum kap_level)l, "expression", &match))
            e->failed_levels |= 1U << l;
        else if (match)
            return (enum kap_level)l;
    }
    return KAP_LEVEL_OK;
}

/* Returns the level that follows `current`. A lower level is possible only if the reset expression is not false. */
static enum kap_level compute_next_level(struct evaluation *e, enum kap_level current)
{
    const struct compiled *c = e->compiled;
    const enum kap_level higher = find_matching_level(e, KAP_LEVEL_CRITICAL, (int)current - 1);
    if (higher != KAP_LEVEL_OK)
        return higher;
    bool reset;
    const bool has_reset = c->resets[current] &&
                           evaluate_condition(e, c->resets[current],
                                              get_state(e, c->reset_states[current], RESET_STATES + (int)current),
                                              current, "reset expression", &reset);
    if (has_reset && !reset)
        return current;
    const enum kap_level lower = find_matching_level(e, current, KAP_LEVEL_OK);
    if (has_reset)
        e->failed_levels &= ~(1U << current);
    return lower;
}

enum level_certainty alert_evaluate_level(struct kap_node *n, struct state *s, const struct kap_point *p,
                                          const struct group *g, enum kap_level *ret)
{
    const enum kap_level current = alert_current_level(g);
    struct evaluation e = { n, s->compiled, p, g };
    *ret = s->cfg->from_labels ? alert_read_rule_point(s, p) : compute_next_level(&e, current);
    if (e.has_result && !e.has_failure)
        kap_node_note_success_after_failure(n);
    if (!s->cfg->recovers_on_error && *ret < current && (e.failed_levels & 1U << current))
        return LEVEL_UNKNOWN;
    return !e.has_failure ? LEVEL_CERTAIN : e.has_result ? LEVEL_PARTIAL : LEVEL_UNKNOWN;
}

bool alert_decide_for_point(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                            struct kap_alert_verdict *v, const struct kap_point *cause)
{
    const enum kap_level former = alert_current_level(g);
    const bool is_due = alert_decide_event(n, s, g, kg, v, kap_node_graph(n)->edge == KAP_EDGE_BATCH);
    const enum kap_level level = alert_current_level(g);
    if (level != KAP_LEVEL_OK && s->compiled->levels[level] && (level != former || !g->alerted->cause_types))
        g->alerted->cause_types = hash_input_types(s->compiled->levels[level], cause);
    return is_due;
}

/* --- The state of an event ID --- */

/* Returns the weighted share of level changes in the history, which the flapping thresholds are compared with. */
static double compute_change_share(const struct state *s, const struct alerted *a)
{
    const size_t n = s->history_len;
    double changes = 0, weight = MIN_WEIGHT;
    const double step = (MAX_WEIGHT - weight) / (double)(n - 1);
    for (size_t i = 0; i < n - 1; i++) {
        const size_t c = (i + a->newest) % n, p = (c + n - 1) % n;
        if (a->history[c] != a->history[p])
            changes += weight;
        weight += step;
    }
    return changes / (double)(n - 1);
}

/* Appends a level to the history, and updates the flapping state. */
static void add_level(const struct state *s, struct alerted *a, enum kap_level level)
{
    const struct config *c = s->cfg;
    a->newest = (a->newest + 1) % s->history_len;
    a->history[a->newest] = (uint8_t)level;
    if (c->use_flapping) {
        const double share = compute_change_share(s, a);
        if (a->is_flapping ? share < c->flap_low : share > c->flap_high)
            a->is_flapping = !a->is_flapping;
    }
}

/* Returns true if an event with an unchanged level has to be repeated, because the interval of stateChangesOnly() has
 * passed or the latest event was dated far in the future. With fromLabels() the annotations must have changed as
 * well. */
static bool is_repeat_due(const struct kap_node *n, const struct state *s, const struct alerted *a, int64_t time_ns)
{
    const struct config *c = s->cfg;
    return c->repeat_interval_ns != 0 && (!c->from_labels || s->updated_ns > a->last_ns) &&
           (time_ns - a->last_ns >= c->repeat_interval_ns || kap_was_far_ahead(n, a->last_ns, time_ns));
}

/* Records that there is an event at this data time. If it is the first one of the alert, the alert begins then. */
static void note_event_time(const struct state *s, struct alerted *a, int64_t time_ns)
{
    a->last_ns = time_ns;
    /* The previous level alone does not show a first event, as flapping may have suppressed the event at which the
     * level left OK. */
    if (!a->has_event || a->history[(a->newest + s->history_len - 1) % s->history_len] == KAP_LEVEL_OK ||
        time_ns < a->first_ns)
        a->first_ns = time_ns;
    a->has_event = true;
}

static size_t alerted_bytes(const struct state *s)
{
    return sizeof(struct alerted) + s->history_len;
}

struct alerted *alert_new_alerted(const struct state *s, const struct group *g)
{
    struct alerted *a = kap_calloc(1, alerted_bytes(s));
    a->seen_ends = s->table_ends ? *s->table_ends : 0;
    if (g->kind == RECOVERED) {
        a->has_event = true;
        a->first_ns = a->last_ns = g->last_ns;
    }
    return a;
}

void alert_set_id(const struct state *s, struct alerted *a, struct kap_str id)
{
    a->id = kap_str_hash(id);
    if (s->id_has_tags && !s->has_constant_id && !a->id_text)
        a->id_text = kap_strndup(id.p, id.n);
}

struct alerted *alert_ensure_alerted(struct kap_node *n, const struct state *s, struct group *g)
{
    if (g->kind != ALERTED) {
        g->alerted = alert_new_alerted(s, g);
        g->kind = ALERTED;
        g->alerted->data.arrival_s = n->instance->arrival_s;
        kap_node_charge(n, (int64_t)alerted_bytes(s));
    }
    return g->alerted;
}

void alert_shrink_if_recovered(struct kap_node *n, const struct state *s, struct group *g)
{
    if (g->kind != ALERTED || s->cfg->use_flapping || alert_current_level(g) != KAP_LEVEL_OK ||
        g->event_level != KAP_LEVEL_OK || g->alerted->is_adopted)
        return;
    struct alerted *a = g->alerted;
    g->last_ns = a->last_ns;
    g->kind = RECOVERED;
    kap_free(a->id_text);
    kap_free(a);
    kap_node_charge(n, -(int64_t)alerted_bytes(s));
}

void alert_state_open(struct kap_node *n, const struct state *s, struct group *g)
{
    if (s->cfg->use_flapping)
        (void)alert_ensure_alerted(n, s, g);
}

void alert_state_close(struct kap_node *n, const struct state *s, struct group *g)
{
    if (g->kind != ALERTED)
        return;
    struct alerted *a = g->alerted;
    kap_free(a->id_text);
    kap_free(a);
    kap_node_charge(n, -(int64_t)alerted_bytes(s));
    g->kind = ALWAYS_OK;
}

void alert_group_open(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    alert_state_open(n, state, gs);
}

void alert_forget_adopted_id(struct state *s, struct group *g, struct kap_str group)
{
    KAP_AUTO_FREE char *id = s->adopted_ids ? kap_map_del(s->adopted_ids, group) : NULL;
    if (id)
        g->subject_hash = g->id = 0;
}

void alert_group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct state *s = state;
    kap_eval_samples_forget(&s->samples, kg);
    alert_set_held(n, s, kg, NULL);
    alert_forget_lambda_states(n, s, kg);
    alert_forget_adopted_id(s, gs, kap_group_id(kg));
    struct id_cache_slot *slot = s->id_cache_size ? &s->id_cache[kg->index & (s->id_cache_size - 1)] : NULL;
    if (slot && slot->group == kg)
        kap_alert_id_forget(n, &slot->id);
    alert_ids_close(n, s, gs, kg);
    alert_state_close(n, s, gs);
}

/* Returns the nonzero key of an event ID and group in the cache of sent events. */
static uint64_t make_event_key(uint64_t id_hash, struct kap_str group)
{
    return (id_hash ^ kap_str_hash(group) << 1) | 1;
}

void alert_note_latest(struct kap_node *n, struct state *s, const struct kap_event *ev)
{
    if (!s->latest) {
        s->latest = KAP_ARRAY(struct latest_event, LATEST_SLOTS);
        kap_node_charge(n, LATEST_SLOTS * (int64_t)sizeof *s->latest);
    }
    const uint64_t key = make_event_key(kap_str_hash(ev->id), ev->group);
    s->latest[(key >> 32) % LATEST_SLOTS] = (struct latest_event){ key, ev->time_ns, ev->duration_ns, ev->level, true };
}

struct kap_alert_lookup alert_make_lookup(struct kap_node *n, const struct state *s, const struct kap_group *kg,
                                          struct kap_str event_id)
{
    return (struct kap_alert_lookup){ .anonymous = kap_str(s->anonymous_topic ? s->anonymous_topic : ""),
                                      .named = s->cfg->topic,
                                      .task = kap_node_task(n),
                                      .run = kap_node_task_run(n),
                                      .group = kg ? kap_group_id(kg) : KAP_STR(""),
                                      .id = event_id,
                                      .rule = s->compiled->rule,
                                      .graph = n->gn->graph };
}

/* Returns the topic's latest event of the ID. If there is none, the result has the level OK and the time INT64_MIN. */
static struct latest_event find_topic_event(struct kap_node *n, const struct state *s, const struct kap_group *kg,
                                            struct kap_str event_id)
{
    const struct kap_services *sv = kap_node_services(n);
    const struct kap_alert_lookup who = alert_make_lookup(n, s, kg, event_id);
    struct kap_event_state st;
    if (!sv->alert_restore || !sv->alert_restore(sv->ctx, &who, &st))
        return (struct latest_event){ .time_ns = INT64_MIN };
    return (struct latest_event){
        0, st.time_ns, st.duration_ns, st.level, st.is_of_run, st.end_count, st.raised_ns, st.silent_since_s
    };
}

/* Returns the latest event of the ID: that of the topic, or a later one that this node has sent and the topic does not
 * have yet. */
static struct latest_event find_latest_event(struct kap_node *n, const struct state *s, const struct kap_group *kg,
                                             struct kap_str event_id)
{
    const uint64_t key = make_event_key(kap_str_hash(event_id), kap_group_id(kg));
    const struct latest_event stored = find_topic_event(n, s, kg, event_id);
    const struct latest_event *latest = s->latest ? &s->latest[(key >> 32) % LATEST_SLOTS] : NULL;
    return latest && latest->key == key && latest->time_ns >= stored.time_ns ? *latest : stored;
}

/* Returns true if another replica has raised the event for the present entry of the replicated log or the present
 * query, or for a later one. */
static bool is_raised_since(const struct kap_node *n, const struct latest_event *known)
{
    return kap_node_has_replicas(n) && known->raised_ns >= kap_node_input_time(n);
}

bool alert_is_recorded(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, int64_t time_ns)
{
    struct kap_str id;
    if (!alert_event_id(n, s, sub, &id))
        return false;
    const struct latest_event known = find_latest_event(n, s, sub->group, id);
    return !known.is_of_run && time_ns <= known.time_ns && is_raised_since(n, &known);
}

bool alert_is_replaying(const struct kap_node *n)
{
    return n->instance->recovery != KAP_RECOVERY_NONE;
}

/* Requests are made again only after the task has moved, while other members know which of them already have a
 * response. */
bool alert_lacks_response(const struct kap_node *n, const struct state *s)
{
    return s->compiled->reads_response && n->instance->recovery != KAP_RECOVERY_MOVED;
}

/* Returns true if the event of a replayed message was certainly not sent. The topic has only its latest event, `known`.
 * It lacks the event that directly follows that one, and any with a later time. But a later time proves nothing if a
 * late point follows in the replay, as that point may have caused the topic's event. */
static bool is_unsent(const struct kap_node *n, const struct kap_alert_verdict *v, const struct latest_event *known)
{
    const bool follows = v->after_ns == known->time_ns && v->previous == known->level;
    const bool is_same = v->time_ns == known->time_ns && v->level == known->level;
    return known->time_ns == INT64_MIN || (follows && !is_same) ||
           (v->time_ns > known->time_ns && !n->instance->is_overtaken);
}

/* Whether the event of a replayed message was sent before: that is unknown, it was, or it was not. */
enum replay_order { MAY_BE_SENT, WAS_SENT, IS_NEW };

/* Returns true if the node's events have the time of their entry in the replicated log. That time orders a replayed
 * event and the topic's event, whatever the times of their points are. It cannot be used below a node that emits on a
 * timer or response, because in a replay such a node may emit at another entry. */
static bool has_entry_times(const struct kap_node *n)
{
    return kap_node_has_replicas(n) && !kap_plan(kap_node_graph(n))->emits_async;
}

/* Compares the position of the replayed point with the entry at which the topic's event was raised. */
static enum replay_order compare_entries(const struct kap_instance *instance, struct latest_event stored)
{
    if (!stored.is_of_run || !stored.raised_ns)
        return MAY_BE_SENT;
    if (instance->replay.position_ns < stored.raised_ns)
        return WAS_SENT;
    return instance->replay.is_entry_time && instance->replay.position_ns > stored.raised_ns ? IS_NEW : MAY_BE_SENT;
}

bool alert_replay_event(struct kap_node *n, const struct state *s, struct group *g, const struct kap_group *kg,
                        const struct kap_alert_verdict *v, struct kap_event *ev)
{
    const struct latest_event known = find_latest_event(n, s, kg, ev->id);
    const bool are_stored = kap_node_services(n)->alerts_are_stored;
    enum replay_order order = MAY_BE_SENT;
    if (has_entry_times(n)) {
        order = compare_entries(n->instance, find_topic_event(n, s, kg, ev->id));
        ev->sequence = (uint64_t)n->instance->replay.position_ns;
        /* Without this flag the replicated log would drop the event, as the output IDs of a new replica are too low. */
        ev->is_of_entry = order == IS_NEW;
    }
    if (n->instance->recovery >= (are_stored ? KAP_RECOVERY_EARLIER : KAP_RECOVERY_RECENT))
        g->is_ahead_of_topic |= order == IS_NEW || (order == MAY_BE_SENT && is_unsent(n, v, &known));
    if (g->is_ahead_of_topic)
        return false;
    /* An old event that the topic lacks was lost. Taking the topic's level lets the next live message make up for
     * it. */
    if (v->time_ns > known.time_ns && !(g->is_restored && n->instance->is_overtaken))
        g->event_level = known.level & 3U;
    if (g->kind != ALERTED)
        return true;
    alert_set_id(s, g->alerted, ev->id);
    if (v->time_ns == known.time_ns && known.duration_ns > 0 && known.time_ns > INT64_MIN + known.duration_ns)
        /* The alert may have begun before the oldest point of the input log. */
        g->alerted->first_ns = known.time_ns - known.duration_ns;
    alert_shrink_if_recovered(n, s, g);
    return true;
}

/* Returns true if the alert of the event `known` was already open before the present message. A query has one batch for
 * each group, and the event of a batch may have an earlier time than the batch. So an event of the same query is tested
 * by its duration. */
static bool began_before(const struct kap_node *n, const struct state *s, const struct latest_event *known,
                         int64_t time_ns)
{
    if (s->batch.n && known->raised_ns == n->instance->tick_ns)
        return known->duration_ns > 0;
    return known->time_ns >= time_ns && (uint64_t)known->duration_ns > (uint64_t)known->time_ns - (uint64_t)time_ns;
}

/* Returns true if the topic's event is from a replica that is ahead, and this replica will compute the same event
 * itself. Its level must then not be adopted: an earlier message would look like a recovery, and the history would
 * count the level twice. */
static bool is_other_replica_ahead(const struct kap_node *n, const struct state *s, const struct group *g,
                                   const struct latest_event *known, int64_t time_ns)
{
    /* The other replica has taken the beginning of this alert from the topic, as after the task was enabled, so this
     * replica cannot compute it. The event of a window may have the time of any point in it. */
    const int64_t first_ns = s->batch.n ? KAP_MIN(time_ns, s->batch.points[0]->time_ns) : time_ns;
    if (!g->is_restored && began_before(n, s, known, first_ns))
        return false;
    /* The other side of a partition has evaluated this window already. Its event may have the time of any point in
     * it. */
    const bool is_evaluated = kap_points_are_resubmitted() && s->batch.n &&
                              s->batch.points[0]->time_ns <= known->time_ns;
    if ((time_ns <= known->time_ns || is_evaluated) &&
        (kap_node_continues_replica(n) || (s->cfg->use_flapping && kap_node_has_replicas(n))))
        return true;
    return known->is_of_run && is_raised_since(n, known) && !began_before(n, s, known, time_ns);
}

/* Returns true if the state is restored, and the topic has another level than the state's latest event. */
static bool differs_from_topic(const struct group *g, const struct latest_event *known)
{
    return g->is_restored && known->time_ns != INT64_MIN && known->level != g->event_level;
}

/* Returns true if the state has to adopt the topic's event. A new state adopts any open alert. A snapshot has more data
 * than the topic, unless the topic has a later event. That event may have the same time, because the recovery of a
 * batch is dated at the beginning of the next batch. */
static bool is_behind_topic(const struct group *g, const struct latest_event *known)
{
    const int64_t last_ns = g->kind == ALERTED ? g->alerted->last_ns : g->last_ns;
    if (!g->is_restored)
        return known->level != KAP_LEVEL_OK;
    return known->time_ns > last_ns || (known->time_ns == last_ns && differs_from_topic(g, known));
}

/* Returns true if the topic has the same alert as the state, which the other side of a partition raised at another
 * time. The replica from which the state came has had points since, and keeps its own times. If this replica took the
 * topic's times, both would send reminders. */
static bool has_same_alert(const struct kap_node *n, const struct group *g, const struct latest_event *known)
{
    return kap_node_continues_replica(n) && g->is_restored && g->kind == ALERTED && known->level == g->event_level &&
           g->alerted->seen_ns >= known->time_ns;
}

/* Returns true if the topic's event is that of a deleted group, whose alert the table has not ended yet. A group that
 * returns meanwhile must not continue that alert, or it would end although the problem is back. */
static bool is_about_to_end(const struct state *s, const struct latest_event *known)
{
    return known->is_of_run && known->level != KAP_LEVEL_OK && s->ending_until_ns &&
           known->time_ns <= s->ending_until_ns;
}

/* Returns the data time at which the alert of the event began, or INT64_MIN if it is unknown. */
static int64_t get_alert_begin(const struct latest_event *known)
{
    const bool has_duration = known->duration_ns >= 0 && known->time_ns > INT64_MIN + known->duration_ns;
    return has_duration ? known->time_ns - known->duration_ns : INT64_MIN;
}

/* Updates the state of an ID that is ALERTED as if the node had raised the event `known` itself. */
static void adopt_event(const struct state *s, struct group *g, const struct latest_event *known)
{
    struct alerted *a = g->alerted;
    a->seen_ns = known->time_ns;
    if (a->data.time_ns)
        a->data.time_ns = KAP_MAX(a->data.time_ns, known->time_ns);
    add_level(s, a, known->level);
    note_event_time(s, a, known->time_ns);
    /* The alert continues, and so does its duration. If that is 0, the alert has ended and begun again since the
     * snapshot. */
    if (get_alert_begin(known) != INT64_MIN)
        a->first_ns = get_alert_begin(known);
    a->is_adopted = true;
    a->is_from_replica = false;
    g->peak_level = g->event_level = known->level & 3U;
}

void alert_inherit_event(struct kap_node *n, const struct state *s, struct group *g, const struct kap_event *ev)
{
    struct alerted *a = alert_ensure_alerted(n, s, g);
    alert_set_id(s, a, ev->id);
    g->id = a->id & ID_BITS;
    adopt_event(s, g,
                &(struct latest_event){ .time_ns = ev->time_ns, .duration_ns = ev->duration_ns, .level = ev->level });
    a->is_inherited = true;
}

/* Returns whether the data of the present message had arrived before the alert table made this recovery. The recovery's
 * time is that of the clock, unless the alert's latest event was dated later. */
static bool precedes_end(const struct kap_node *n, const struct alerted *a, const struct latest_event *end)
{
    const int64_t arrival_s = n->instance->arrival_s;
    return arrival_s && end->time_ns - 1 > a->last_ns && (arrival_s + 1) * KAP_S <= end->time_ns &&
           end->time_ns <= kap_node_now(n);
}

/* Returns true if the restored state has an open alert, which the table has ended after the data of the present message
 * had arrived. A window may still hold such data. */
static bool awaits_end(const struct kap_node *n, const struct state *s, const struct group *g,
                       const struct latest_event *known)
{
    return g->is_restored && g->kind == ALERTED && g->event_level != KAP_LEVEL_OK && s->table_ends &&
           known->level == KAP_LEVEL_OK && known->time_ns != INT64_MIN && precedes_end(n, g->alerted, known);
}

bool alert_sync_with_topic(struct kap_node *n, const struct state *s, struct group *g, const struct kap_group *kg,
                           struct kap_str id, int64_t time_ns)
{
    const struct latest_event known = find_latest_event(n, s, kg, id);
    if (known.silent_since_s && n->instance->tracker) {
        struct usable_data *data = &alert_ensure_alerted(n, s, g)->data;
        data->silent_since_s = known.silent_since_s;
        data->routine_gap_ns = 0;
    }
    if (g->is_ahead_of_topic)
        return true;
    if (alert_is_replaying(n) && (time_ns <= known.time_ns || (g->is_restored && n->instance->is_overtaken)))
        return false;
    if (is_other_replica_ahead(n, s, g, &known, time_ns) || has_same_alert(n, g, &known))
        return true;
    if (!g->is_restored && is_about_to_end(s, &known)) {
        alert_ensure_alerted(n, s, g)->was_ended = true;
        return true;
    }
    if (awaits_end(n, s, g, &known)) {
        g->alerted->seen_ends = *s->table_ends - 1; /* So alert_follow_table_end() handles it, as without a restart. */
        return true;
    }
    if (!is_behind_topic(g, &known)) {
        /* Events were lost. With the topic's level here, the next message raises an event that makes up for them. */
        if (differs_from_topic(g, &known)) {
            (void)alert_ensure_alerted(n, s, g);
            g->event_level = known.level & 3U;
        }
        return true;
    }
    struct alerted *a = alert_ensure_alerted(n, s, g);
    alert_set_id(s, a, id);
    adopt_event(s, g, &known);
    a->is_inherited = true;
    a->is_from_replica = g->is_restored && known.is_of_run && kap_node_has_replicas(n);
    alert_shrink_if_recovered(n, s, g);
    return true;
}

void alert_note_level(const struct state *s, struct alerted *a, enum kap_level level, int64_t time_ns)
{
    /* An old point that has waited must not make the next point of its write look recent. */
    if (time_ns > a->seen_ns || !a->seen_ns || !kap_points_have_waited())
        a->seen_ns = time_ns;
    a->is_inherited = a->is_from_replica = false;
    add_level(s, a, level);
}

bool alert_stays_silent(const struct kap_node *n, const struct state *s, const struct group *g, int64_t time_ns)
{
    const struct alerted *a = g->alerted;
    const bool may_be_ended = s->table_ends && a->seen_ends != *s->table_ends;
    return s->changes_only && !s->cfg->use_flapping && !s->period_warmup.span_ns && !g->has_other_ids &&
           g->event_level == alert_current_level(g) && g->event_level != KAP_LEVEL_OK && !may_be_ended &&
           alert_is_routine_data(&a->data, time_ns) && !is_repeat_due(n, s, a, time_ns) && !kap_node_is_recovering(n);
}

/* The level is compared with that of the latest event, and not of the previous point. They may differ, as there are no
 * events during flapping. */
bool alert_decide_event(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                        struct kap_alert_verdict *v, bool is_batch)
{
    if (g->kind != ALERTED && v->level == KAP_LEVEL_OK)
        return false;
    struct alerted *a = alert_ensure_alerted(n, s, g);
    v->previous = (enum kap_level)g->event_level;
    alert_note_level(s, a, v->level, v->time_ns);
    const bool is_changed = v->level != g->event_level, is_ok = v->level == KAP_LEVEL_OK;
    const int64_t data_ns = is_batch ? s->batch.begin.time_ns : v->time_ns;
    if (!is_changed && n->instance->arrival_s && alert_is_routine_data(&a->data, data_ns))
        alert_note_routine_data(&a->data, data_ns, n->instance->arrival_s);
    else if (!is_ok)
        alert_note_data(n, s, g, kg, data_ns, v->level);
    const bool has_returned = a->data.is_renewal_due && !is_ok;
    if (!is_changed && (is_ok || (s->changes_only && !has_returned && !is_repeat_due(n, s, a, v->time_ns))))
        return false;
    /* Flapping suppresses the event, except for the recovery of a batch, which is always sent. */
    if (s->cfg->use_flapping && a->is_flapping && !(is_batch && is_ok))
        return false;
    v->after_ns = a->has_event && !a->is_adopted ? a->last_ns : 0;
    a->is_adopted = false;
    if (has_returned)
        alert_announce_renewal(n, s, a, kg);
    note_event_time(s, a, v->time_ns);
    if (has_returned) /* The alert table recognizes a renewal by the duration of 0. */
        a->first_ns = a->last_ns;
    v->duration_ns = a->last_ns - a->first_ns;
    if (g->event_level == KAP_LEVEL_OK || v->level > g->peak_level)
        g->peak_level = v->level & 3U;
    g->event_level = v->level & 3U;
    return true;
}

/* --- Alerts that end without an event of the node --- */

bool alert_follow_table_end(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                            int64_t time_ns)
{
    struct kap_str id;
    if (g->kind != ALERTED || g->event_level == KAP_LEVEL_OK || !s->table_ends ||
        g->alerted->seen_ends == *s->table_ends)
        return false;
    struct alerted *a = g->alerted;
    const uint32_t ends = *s->table_ends;
    const struct latest_event known = alert_event_id(n, s, sub, &id) ? find_latest_event(n, s, sub->group, id)
                                                                     : (struct latest_event){ .time_ns = INT64_MIN };
    const bool is_among_ends = (uint16_t)(known.end_count - a->seen_ends - 1) < ends - a->seen_ends;
    /* Another replica has followed the end first, and has opened the alert again. If that replica is ahead, a later
     * message checks again. A later beginning alone does not show this case, as the other side of a partition may have
     * missed the first points. */
    const bool is_reopened = is_among_ends && kap_node_has_replicas(n) && known.level != KAP_LEVEL_OK &&
                             get_alert_begin(&known) > a->first_ns;
    if (is_reopened && known.time_ns > time_ns)
        return false;
    const bool is_ended = known.level == KAP_LEVEL_OK && known.time_ns > a->last_ns && !is_raised_since(n, &known);
    if (is_ended && precedes_end(n, a, &known))
        return true;
    a->seen_ends = ends;
    if (is_reopened)
        adopt_event(s, g, &known);
    if (is_ended) {
        add_level(s, a, KAP_LEVEL_OK);
        g->event_level = KAP_LEVEL_OK;
        a->was_ended = true;
    }
    return false;
}

/* Raises the time in `ctx` to that of the state's latest event, if its alert is open. */
static void note_open(void *ctx, const struct group *state)
{
    int64_t *last_ns = ctx;
    if (state->kind == ALERTED && state->event_level != KAP_LEVEL_OK)
        *last_ns = KAP_MAX(*last_ns, state->alerted->last_ns);
}

int64_t alert_find_last_open(struct state *s, struct group *g, struct kap_group *kg)
{
    int64_t last_ns = INT64_MIN;
    note_open(&last_ns, g);
    alert_ids_each(s, g, kg, note_open, &last_ns);
    return last_ns;
}

bool alert_has_open(void *state, void *gs, struct kap_group *kg)
{
    return alert_find_last_open(state, gs, kg) != INT64_MIN;
}

bool alert_has_ended_in_topic(struct kap_node *n, struct state *s, const struct group *g, struct kap_group *kg)
{
    const struct kap_alert_subject sub = { kap_sym_empty, kg, kg->tags, NULL, 0 };
    struct kap_str id;
    if (g->alerted->id_text)
        id = kap_str(g->alerted->id_text);
    else if (!alert_event_id(n, s, &sub, &id))
        return false;
    const struct latest_event known = find_topic_event(n, s, kg, id);
    return known.level == KAP_LEVEL_OK && known.time_ns > g->alerted->last_ns;
}

/* The context of forget_sent_event(). */
struct gone_group {
    struct latest_event *cache;
    struct kap_str id;
};

static void forget_sent_event(void *ctx, const struct group *state)
{
    const struct gone_group *gone = ctx;
    if (!gone->cache || state->kind != ALERTED)
        return;
    const uint64_t key = make_event_key(state->alerted->id, gone->id);
    struct latest_event *slot = &gone->cache[(key >> 32) % LATEST_SLOTS];
    if (slot->key == key)
        slot->key = 0;
}

void alert_forget_latest(struct state *s, const struct group *g, const struct kap_group *kg)
{
    struct gone_group gone = { s->latest, kap_group_id(kg) };
    forget_sent_event(&gone, g);
    alert_ids_each(s, g, kg, forget_sent_event, &gone);
}

bool alert_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int in)
{
    struct state *s = state;
    const struct kap_services *sv = kap_node_services(n);
    const struct kap_group_deletion deletion = n->instance->deletion;
    if (gs)
        alert_release_held(n, s, gs, kg);
    const int64_t last_ns = gs ? alert_find_last_open(s, gs, kg) : INT64_MIN;
    /* A rule node ends its alerts itself, by emitting points. */
    if (sv->alert_end_group && !s->cfg->from_labels && !deletion.keeps_alerts) {
        if (!s->compiled)
            alert_compile(n, s);
        const struct kap_alert_lookup who = alert_make_lookup(n, s, kg, KAP_STR(""));
        sv->alert_end_group(sv->ctx, &who, last_ns, deletion.reason);
        s->ending_until_ns = KAP_MAX(s->ending_until_ns, last_ns);
    }
    /* Without a stored topic, as in a backtest, nothing else would show that the alert has ended. */
    if (gs && (deletion.reason || deletion.keeps_alerts || (sv->alert_end_group && sv->is_fast_forward)))
        alert_forget_latest(s, gs, kg);
    kap_emit_delete_group(n, kg);
    return true;
}
