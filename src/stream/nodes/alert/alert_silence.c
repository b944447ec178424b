/* Notices when the data of an open alert stop and return. alert_impl.h explains the
 * node, and stream/runtime/group_lifecycle/group_lifecycle.h the terms.
 *
 * A message is *usable* if the node can determine its level. An alert is silent if its group is, or if the group's
 * points go on but no usable one reaches this node, as below a join or a filter. The node then marks the alert in the
 * alert table (alerts/state/lifecycle/no_data.h), and unmarks it when data return.
 *
 * A bad state after an outage is a new problem, so the node *renews* the alert: it raises an event with the duration 0.
 * The group tracker reports the outages of whole groups, and this file finds those in the usable messages.
 *
 * In a *pause*, the node gets whole reports of the group, but only unusable ones. That ends no alert. But a field such
 * as "errors" may exist only during a failure, so a bad state after a pause can be a new problem too. */
#include "stream/nodes/alert/alert_impl.h"

#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
#include "stream/runtime/group_lifecycle/time_limits.h"
#include "stream/runtime/plan.h"

#include <stdlib.h>

/* Shorter intervals than this do not change any limit. */
#define ROUTINE_GAP_NS (SILENCE_MIN_NS / MISSED_REPORTS)
/* The interval of a nightly job. */
#define NIGHTLY_NS (24 * KAP_HOUR)
/* Two pauses count as equally long if they differ by at most a quarter. */
enum { PAUSE_TOLERANCE_DIVISOR = 4 };

/* Returns the data of the state's alert, or NULL if it is not open. */
static struct usable_data *get_open_data(const struct group *state)
{
    return state->kind == ALERTED && state->event_level != KAP_LEVEL_OK ? &state->alerted->data : NULL;
}

/* Returns the nearest node above that drops repetitions, such as changeDetect, or NULL. The points that reach it show
 * that the alert has data. */
static struct kap_node *find_witness(const struct kap_node *n)
{
    for (const struct kap_graph_node *node = n->gn; node->nparents > 0;) {
        node = node->parents[0];
        if (node->type->run->drops_repetitions)
            return &n->instance->nodes[node->index];
    }
    return NULL;
}

/* Returns for how long the alert may lack usable messages. `d` is NULL if the node has no state of the alert. */
static int64_t get_longest_pause(const struct kap_node *n, const struct kap_group *kg, const struct usable_data *d)
{
    const struct kap_node *tracker = n->instance->tracker;
    const int64_t planned_ns = kap_plan(n->gn)->interval_ns; /* A cron schedule gives INT64_MAX. */
    const int64_t learned_ns = d ? KAP_MAX(d->interval_ns, d->outage_ns) : 0;
    const int64_t interval_ns = KAP_MAX(learned_ns, planned_ns < GAP_MAX_NS ? planned_ns : 0);
    const int64_t usual_ns = kap_tracker_get_usual_pause(tracker, kg);
    const int64_t pause_ns = KAP_MAX(usual_ns, MISSED_REPORTS * interval_ns);
    if (learned_ns)
        return pause_ns;
    const int64_t counting_ns = kap_tracker_get_counting_time(tracker, kg);
    return KAP_MAX(KAP_MAX(pause_ns, MISSED_REPORTS * counting_ns), d ? OUTAGE_MIN_NS : 0);
}

static void send_command(struct kap_node *n, struct state *s, const struct kap_group *kg, struct kap_str id,
                         int64_t last_ns, uint32_t time_s, bool has_data)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    const struct kap_services *sv = kap_node_services(n);
    if (!sv->alert_command)
        return;
    if (!s->compiled)
        alert_compile(n, s);
    const struct kap_alert_lookup who = alert_make_lookup(n, s, kg, id);
    if (has_data)
        kap_command_has_data(&who, time_s, &command);
    else
        kap_command_no_data(&who, last_ns, time_s, &command);
    sv->alert_command(sv->ctx, kap_buf_str(&command));
}

/* --- Messages --- */

/* Returns the gap before a usable message, or 0 if this node cannot judge it. */
static int64_t measure_gap(const struct kap_node *n, const struct usable_data *d, int64_t time_ns, uint32_t arrival_s)
{
    const bool has_witness = find_witness(n) != NULL;
    if (kap_lifecycle_is_below_stats(n->gn)) /* A deadman evaluates its groups whether they have data or not. */
        return 0;
    if (d->time_ns)
        return has_witness ? 0 : clamp_time(time_ns - clamp_time(d->time_ns, TIME_MAX_NS), GAP_MAX_NS);
    /* The previous timestamp is unknown, as after an edit, so the clock has to stand in for it. */
    const uint32_t since_s = d->silent_since_s ? d->silent_since_s : has_witness ? 0 : d->arrival_s;
    return since_s ? clamp_time(((int64_t)arrival_s - since_s) * KAP_S, GAP_MAX_NS) : 0;
}

/* Returns how much of an outage still counts as the interval after a further gap. An outage must not hide a later one,
 * so usually nothing does. But the day before a nightly job has to outlast its retries, for up to an hour. */
static int64_t fade_outage(int64_t outage_ns, int64_t gap_ns)
{
    const int64_t least_ns = NIGHTLY_NS / 2;
    const int64_t rest_ns = KAP_MIN(outage_ns, NIGHTLY_NS) - gap_ns * (least_ns / KAP_HOUR);
    return rest_ns > least_ns ? rest_ns : 0;
}

/* Learns the alert's interval from a gap. Returns whether the gap was an outage. */
static bool learn_gap(const struct kap_node *n, const struct kap_group *kg, struct usable_data *d, int64_t gap_ns)
{
    if (gap_ns < REPORT_NS)
        return false;
    const bool is_outage = gap_ns >= OUTAGE_MIN_NS && gap_ns >= get_longest_pause(n, kg, d);
    d->outage_ns = is_outage ? gap_ns : fade_outage(d->outage_ns, gap_ns);
    if (!is_outage)
        d->interval_ns = learn_interval(d->interval_ns, gap_ns);
    return is_outage;
}

/* Learns the interval from the latest arrival at the witness, since most of its points do not reach this node. Returns
 * false if there is nothing to compare. It renews no alert, because late points also leave a gap in the arrivals. */
static bool learn_from_witness(const struct kap_node *n, const struct kap_group *kg, struct usable_data *d)
{
    const struct kap_node *witness = find_witness(n);
    const uint32_t arrival_s = witness && kap_node_has_group(witness, kg) ? witness->arrivals_s[kg->index] : 0;
    if (!arrival_s || !d->time_ns || !d->arrival_s || kap_lifecycle_is_below_stats(n->gn))
        return false;
    (void)learn_gap(n, kg, d, clamp_time(((int64_t)arrival_s - d->arrival_s) * KAP_S, GAP_MAX_NS));
    d->arrival_s = arrival_s;
    return true;
}

/* Returns the first node above whose results have the times of chosen points, or NULL. Such a time stands still while
 * the same point is chosen, and then jumps, so it shows no gaps. */
static const struct kap_node *find_selector(const struct kap_node *n)
{
    const struct kap_node *first = NULL;
    for (const struct kap_graph_node *node = n->gn; node->nparents > 0; node = node->parents[0])
        if (kap_reduce_replaces_batch_time(node))
            first = &n->instance->nodes[node->index];
    return first;
}

/* Makes the witness pass one more message, which is then the new problem. A window above it first emits what it had
 * before the outage, and the witness would drop the same value after that. */
static void repeat_return_at_witness(const struct kap_node *n, const struct kap_group *kg, struct usable_data *d)
{
    struct kap_node *witness = find_witness(n);
    if (!witness || !kap_node_has_group(witness, kg))
        return;
    const struct kap_group_gap gap = { .returned_ns = 1 };
    witness->run->note_gap(witness, witness->state, witness->by_index[kg->index]->group, gap);
    d->returned_ns = gap.returned_ns;
}

/* Returns the data time by which the gaps between messages are measured. A selector above knows the time of its batch.
 */
static int64_t get_data_time(const struct kap_reduce_group *selected, int64_t time_ns)
{
    return KAP_MAX(clamp_time(selected ? selected->time_ns : time_ns, TIME_MAX_NS), 1);
}

void alert_note_unusable(struct kap_node *n, struct group *g, const struct kap_group *kg, int64_t time_ns)
{
    struct usable_data *d = get_open_data(g);
    if (!d)
        return;
    const struct kap_node *selector = find_selector(n);
    time_ns = get_data_time(selector ? kap_node_find_state(selector, kg) : NULL, time_ns);
    if (time_ns - d->time_ns < REPORT_NS) /* Telegraf writes the fields of one report in several lines. */
        return;
    d->unusable_ns = d->unusable_ns ? KAP_MIN(d->unusable_ns, time_ns) : time_ns;
    d->routine_gap_ns = 0;
}

static bool equals_previous_pause(const struct usable_data *d, int64_t pause_ns)
{
    return llabs(pause_ns - d->pause_ns) <= d->pause_ns / PAUSE_TOLERANCE_DIVISOR;
}

/* Returns whether a pause of this length separates two failures. It does not if it is as long as the one before, which
 * shows a field that is just rarer than the others. But a job may also fail every night, so long pauses show that only
 * if the field was OK at the same rhythm. A field that was there while all was well may be missing by accident, so its
 * pause must be long enough to make the alert silent. */
static bool separates_failures(const struct kap_node *n, const struct kap_group *kg, const struct usable_data *d,
                               int64_t pause_ns)
{
    if (equals_previous_pause(d, pause_ns) && (pause_ns < OUTAGE_MIN_NS || d->keeps_rhythm_of_ok))
        return false;
    const int64_t usual_ns = kap_tracker_get_usual_pause(n->instance->tracker, kg);
    return d->began_without_ok || pause_ns >= KAP_MAX(usual_ns, MISSED_REPORTS * d->interval_ns);
}

/* Ends the pause, if there is one, at a usable message. Returns whether a bad state is then a new problem. */
static bool end_pause(const struct kap_node *n, const struct kap_group *kg, struct usable_data *d, int64_t time_ns)
{
    const int64_t since_ns = d->time_ns ? d->time_ns : d->unusable_ns; /* An edit may have lost the former. */
    const int64_t gap_ns = clamp_time(time_ns - since_ns, GAP_MAX_NS);
    if (gap_ns < REPORT_NS)
        return false;
    const bool is_pause = d->unusable_ns && time_ns - d->unusable_ns >= REPORT_NS;
    const bool is_new_problem = is_pause && separates_failures(n, kg, d, gap_ns);
    d->keeps_rhythm_of_ok &= equals_previous_pause(d, gap_ns);
    d->pause_ns = is_pause ? gap_ns : 0;
    d->unusable_ns = 0;
    return is_new_problem;
}

/* Returns the data of an alert that begins with this message. */
static struct usable_data begin_data(const struct kap_node *n, const struct group *g, const struct kap_group *kg,
                                     int64_t time_ns, uint32_t arrival_s)
{
    /* If a user has ended the previous alert, the latest certain point may be one of its own. */
    const int64_t ok_ns = g->alerted->was_ended ? 0 : clamp_time(g->certain_ns, TIME_MAX_NS);
    const int64_t gap_ns = ok_ns ? clamp_time(time_ns - ok_ns, GAP_MAX_NS) : 0;
    return (struct usable_data){
        .time_ns = time_ns,
        .pause_ns = gap_ns,
        .arrival_s = arrival_s,
        .began_without_ok = !ok_ns || gap_ns >= kap_tracker_get_usual_pause(n->instance->tracker, kg),
        .keeps_rhythm_of_ok = ok_ns != 0,
    };
}

void alert_note_data(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg, int64_t time_ns,
                     enum kap_level level)
{
    struct kap_instance *instance = n->instance;
    struct usable_data *d = &g->alerted->data;
    if (!instance->tracker) {
        d->routine_gap_ns = UINT64_MAX;
        return;
    }
    /* A message that a timer has caused, as that of a barrier, does not show that the group has returned. */
    const bool is_from_data = instance->arrival_s != 0;
    const uint32_t arrival_s = is_from_data ? instance->arrival_s : kap_lifecycle_to_seconds(kap_node_now(n));
    const struct kap_node *selector = find_selector(n);
    /* If the results of the selector are grouped anew, only the tracker judges their gaps. */
    const struct kap_reduce_group *batch = selector ? kap_node_find_state(selector, kg) : NULL;
    time_ns = get_data_time(batch, time_ns);
    if (g->event_level == KAP_LEVEL_OK) {
        *d = begin_data(n, g, kg, time_ns, arrival_s);
        kap_lifecycle_check_group_in(instance, kg, SILENCE_MIN_NS);
        return;
    }
    d->is_renewal_due |= end_pause(n, kg, d, time_ns);
    if (!learn_from_witness(n, kg, d)) {
        d->is_renewal_due |= learn_gap(n, kg, d, selector && !batch ? 0 : measure_gap(n, d, time_ns, arrival_s));
        d->arrival_s = arrival_s;
    }
    if (is_from_data)
        d->is_renewal_due |= (d->returned_ns && time_ns >= d->returned_ns) ||
                             (d->silent_since_s && level > g->event_level);
    if (is_from_data && !d->is_renewal_due && time_ns < d->returned_ns)
        repeat_return_at_witness(n, kg, d);
    if (time_ns > d->time_ns || kap_was_far_ahead(n, d->time_ns, time_ns))
        d->time_ns = time_ns;
    if (is_from_data && d->silent_since_s && !d->is_renewal_due) {
        send_command(n, s, kg, KAP_STR(""), INT64_MAX, arrival_s, true);
        d->silent_since_s = 0;
        kap_lifecycle_check_group_in(instance, kg, SILENCE_MIN_NS);
    }
    const bool is_regular = d->interval_ns && d->interval_ns < ROUTINE_GAP_NS && !d->outage_ns;
    const bool is_waiting = d->silent_since_s || d->returned_ns || d->is_renewal_due || d->unusable_ns || d->pause_ns;
    d->routine_gap_ns = is_regular && !is_waiting && !selector ? ROUTINE_GAP_NS : 0;
}

/* The table renews only a silent alert. In a backlog the outage has passed too quickly for a check to mark it. */
void alert_announce_renewal(struct kap_node *n, struct state *s, struct alerted *a, const struct kap_group *kg)
{
    struct usable_data *d = &a->data;
    send_command(n, s, kg, kap_str(a->id_text ? a->id_text : ""), a->last_ns, d->arrival_s, false);
    d->is_renewal_due = false;
    d->returned_ns = d->silent_since_s = 0;
    kap_lifecycle_check_group_in(n->instance, kg, 0);
}

/* Calls `fn` for the state of each event ID of the group, which may change it. */
static void change_states(struct kap_node *n, const struct kap_group *kg,
                          void (*fn)(void *ctx, const struct group *state), void *ctx)
{
    const struct group *g = kap_node_find_state(n, kg);
    if (!g)
        return;
    kap_node_prepare_change(n, kg);
    fn(ctx, g);
    alert_ids_each(n->state, g, kg, fn, ctx);
}

static void note_gap_of_id(void *ctx, const struct group *state)
{
    const struct kap_group_gap *gap = ctx;
    struct usable_data *d = get_open_data(state);
    if (!d)
        return;
    const int64_t excused_ns = clamp_time(gap->excused_ns, GAP_MAX_NS);
    d->routine_gap_ns = 0;
    if (gap->returned_ns)
        d->returned_ns = gap->returned_ns;
    if (d->time_ns)
        d->time_ns = clamp_time(d->time_ns, TIME_MAX_NS - excused_ns) + excused_ns;
    if (d->arrival_s)
        d->arrival_s = kap_lifecycle_to_seconds(d->arrival_s * KAP_S + excused_ns);
}

void alert_note_gap(struct kap_node *n, void *state, struct kap_group *kg, struct kap_group_gap gap)
{
    if (!kap_lifecycle_is_below_stats(n->gn))
        change_states(n, kg, note_gap_of_id, &gap);
}

/* --- Checks --- */

/* Stores the data of the open alert that had the latest message in the pointer at `ctx`. */
static void find_latest_data(void *ctx, const struct group *state)
{
    const struct usable_data **latest = ctx, *d = get_open_data(state);
    if (d && (!*latest || d->arrival_s > (*latest)->arrival_s))
        *latest = d;
}

static void mark_id(void *since_s, const struct group *state)
{
    struct usable_data *d = get_open_data(state);
    if (!d)
        return;
    d->silent_since_s = *(const uint32_t *)since_s;
    if (d->silent_since_s)
        d->routine_gap_ns = 0;
}

/* The context of learn_for_id(). */
struct checked_group {
    const struct kap_node *node;
    const struct kap_group *group;
};

static void learn_for_id(void *ctx, const struct group *state)
{
    const struct checked_group *checked = ctx;
    struct usable_data *d = get_open_data(state);
    if (d)
        (void)learn_from_witness(checked->node, checked->group, d);
}

/* Returns when the latest usable message for the group's alerts arrived. `d` is NULL if the node knows no open alert.
 */
static int64_t get_usable_arrival(const struct kap_node *n, const struct kap_group *kg, const struct usable_data *d)
{
    const struct kap_node *witness = find_witness(n);
    if (witness && kap_node_has_group(witness, kg))
        return witness->arrivals_s[kg->index] * KAP_S;
    if (d && !d->time_ns && d->silent_since_s)
        return d->silent_since_s * KAP_S;
    return d && d->arrival_s ? d->arrival_s * KAP_S : kap_tracker_get_start(n->instance->tracker);
}

/* Makes the next message through the witness, if there is one, a new problem. Only that node and this one learn of the
 * outage, because the task's other branches may still get data of the group. */
static void note_outage_at_witness(struct kap_node *n, struct kap_group *kg)
{
    const struct kap_group_gap gap = { .returned_ns = 1 };
    struct kap_node *witness = find_witness(n);
    if (!witness)
        return;
    witness->run->note_gap(witness, witness->state, kg, gap);
    alert_note_gap(n, n->state, kg, gap);
}

int64_t alert_check_silence(struct kap_node *n, void *state, struct kap_group *kg, int64_t arrival_ns, bool is_silent)
{
    struct state *s = state;
    struct group *g = kap_node_find_state(n, kg);
    const struct usable_data *d = NULL;
    if (g && is_silent)
        alert_release_held(n, s, g, kg);
    if (g) {
        find_latest_data((void *)&d, g);
        alert_ids_each(s, g, kg, find_latest_data, (void *)&d);
    }
    /* After an edit or a restart, the table may have an alert or an event that the node does not know. */
    const bool is_synced = g && g->subject_hash;
    if (!d && (is_synced || (!is_silent && kap_lifecycle_has_open_alert(n->instance, kg))))
        return INT64_MAX;
    const struct kap_group_alerts alerts = kap_tracker_find_alerts(n->instance, kg);
    if (!d && alerts.last_ns == INT64_MIN)
        return INT64_MAX;
    if (d && find_witness(n))
        change_states(n, kg, learn_for_id, &(struct checked_group){ n, kg });
    const int64_t usable_ns = kap_lifecycle_is_below_stats(n->gn) ? arrival_ns : get_usable_arrival(n, kg, d);
    const int64_t due_ns = usable_ns + get_longest_pause(n, kg, d);
    const bool is_cut_off = arrival_ns >= due_ns;
    if (is_cut_off && arrival_ns - usable_ns >= OUTAGE_MIN_NS)
        note_outage_at_witness(n, kg);
    if (is_cut_off || is_silent) {
        uint32_t since_s = kap_lifecycle_to_seconds(is_cut_off ? usable_ns : arrival_ns);
        const int64_t own_ns = d ? alert_find_last_open(s, g, kg) : INT64_MIN;
        if (alerts.has_reporting)
            send_command(n, s, kg, KAP_STR(""), is_synced ? own_ns : KAP_MAX(own_ns, alerts.last_ns), since_s, false);
        change_states(n, kg, mark_id, &since_s);
        return INT64_MAX;
    }
    /* No message need follow a return, and the table may have missed a command, as in a crash or a partition. */
    if (d && (d->time_ns || !d->silent_since_s)) {
        if (alerts.has_silent)
            send_command(n, s, kg, KAP_STR(""), INT64_MAX, kap_lifecycle_to_seconds(arrival_ns), true);
        change_states(n, kg, mark_id, &(uint32_t){ 0 });
    }
    return due_ns;
}
