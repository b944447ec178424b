/* Implements the group tracker (group_tracker.h): learns the intervals of groups, notices when they fall silent and
 * return, and saves their records (group_records.h). */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "base/memory/mem.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

static bool has_predecessor(const struct kap_node *n, const struct record *r)
{
    return r && r->has_links && kap_succession_get_links(n, r).predecessor;
}

/* --- Silence --- */

/* Returns for how long the group may pause according to its interval. `r` is NULL for a group that a node below the
 * sources has made, as by deleting a tag. */
static int64_t get_longest_pause(const struct tracker *t, const struct record *r)
{
    if (!r || !r->interval_ns)
        return KAP_MAX(KAP_HOUR, MISSED_REPORTS * t->period_ns);
    return KAP_MAX(SILENCE_MIN_NS, KAP_MIN(MISSED_REPORTS * r->interval_ns, r->interval_ns + KEPT_NS));
}

/* Returns after how long without data a group is silent. The interval of a group that reports regularly may stem from
 * an outage, which must not hide the next one. The same holds after a long wait for an old point: a window first
 * emits what it had before an outage, and only its next result shows the gap. The hour leaves room for agents that send
 * their points in bursts. */
static int64_t get_silence_limit(const struct tracker *t, const struct record *r)
{
    const int64_t pause_ns = get_longest_pause(t, r);
    const bool is_doubtful = r && (r->streak >= REGULAR_STREAK || r->is_after_long_wait);
    return is_doubtful ? KAP_MIN(pause_ns, KAP_MAX(KAP_HOUR, MISSED_REPORTS * r->gap_ns)) : pause_ns;
}

int64_t kap_tracker_get_retention(const struct kap_node *n, const struct kap_group *g)
{
    const struct tracker *t = n->state;
    const int64_t pause_ns = get_longest_pause(t, find_record(n, g));
    return KAP_MAX(KEPT_NS, KAP_MIN(t->lookback_ns, INT64_MAX / 4) + pause_ns);
}

int64_t kap_tracker_get_usual_pause(const struct kap_node *n, const struct kap_group *g)
{
    const struct record *r = find_record(n, g);
    return r && r->is_after_outage ? SILENCE_MIN_NS : get_silence_limit(n->state, r);
}

int64_t kap_tracker_get_counting_time(const struct kap_node *n, const struct kap_group *g)
{
    const struct record *r = find_record(n, g);
    struct kap_graph *graph = n->instance->graph;
    return clamp_time(kap_graph_lookback_all(graph, r ? r->gap_ns : 0).ns - kap_graph_lookback_all(graph, 0).ns,
                      GAP_MAX_NS);
}

int64_t kap_tracker_get_start(const struct kap_node *n)
{
    return ((const struct tracker *)n->state)->opened_ns;
}

struct kap_group_alerts kap_tracker_find_alerts(const struct kap_instance *s, const struct kap_group *g)
{
    const struct kap_services *sv = s->services;
    return sv->alert_find_group ? sv->alert_find_group(sv->ctx, s->task, kap_group_id(g))
                                : (struct kap_group_alerts){ .last_ns = INT64_MIN };
}

bool kap_tracker_has_open_alert(const struct kap_node *n, struct kap_group *g)
{
    const struct kap_instance *s = n->instance;
    return s->services->alert_find_group ? kap_tracker_find_alerts(s, g).last_ns != INT64_MIN
                                         : kap_lifecycle_has_open_alert(s, g);
}

int64_t kap_tracker_check_silence(struct kap_node *n, struct kap_group *g, int64_t now_ns)
{
    struct kap_instance *s = n->instance;
    struct record *r = find_record(n, g);
    const int64_t arrival_ns = r ? get_arrival(n, r) : kap_lifecycle_get_arrival(s, g);
    if (!arrival_ns)
        return INT64_MAX;
    int64_t next_ns = arrival_ns + get_silence_limit(n->state, r);
    const bool is_silent = next_ns <= now_ns;
    if (r && is_silent && !r->is_silent) {
        kap_node_prepare_change(n, g);
        r->is_silent = true;
    }
    for (struct kap_node *alert = s->nodes; alert < s->nodes + s->n; alert++)
        if (alert->run->check_silence) {
            const int64_t due_ns = alert->run->check_silence(alert, alert->state, g, arrival_ns, is_silent);
            next_ns = KAP_MIN(next_ns, due_ns);
        }
    if (has_predecessor(n, r))
        kap_succession_expire(n, r, now_ns);
    if (is_silent) /* The checks become rarer, so that a task without data is mostly idle. */
        return now_ns + KAP_MIN(now_ns - arrival_ns, GAP_MAX_NS);
    return KAP_MIN(next_ns, now_ns + (has_predecessor(n, r) ? KAP_MINUTE : SILENCE_MIN_NS));
}

/* --- Gaps --- */

void kap_tracker_note_query_result(struct kap_node *query, bool has_succeeded)
{
    const struct kap_instance *s = query->instance;
    struct tracker *t = s->tracker ? s->tracker->state : NULL;
    if (!t || (has_succeeded && !t->failures))
        return;
    if (!t->failures)
        t->failures = KAP_ARRAY(struct query_failure, s->n);
    struct query_failure *failure = &t->failures[query->gn->index];
    const int64_t now_ns = clamp_time(kap_node_input_time(query), TIME_MAX_NS);
    if (has_succeeded && failure->end_ns == INT64_MAX)
        failure->end_ns = now_ns;
    else if (!has_succeeded && failure->end_ns != INT64_MAX)
        *failure = (struct query_failure){ now_ns, INT64_MAX };
}

/* Returns for how long the queries that feed the group have failed since its previous data arrived. */
static int64_t get_failing_time(const struct kap_node *n, const struct record *r, int64_t arrival_ns)
{
    const struct tracker *t = n->state;
    const struct kap_graph_node *query = n->instance->nodes[r->source].gn;
    while (!query->type->run->query_range && query->nparents > 0)
        query = query->parents[0];
    if (!t->failures)
        return 0;
    const struct query_failure *failure = &t->failures[query->index];
    const int64_t end_ns = KAP_MIN(failure->end_ns, n->instance->arrival_s * KAP_S);
    return KAP_MAX(end_ns - KAP_MAX(failure->begin_ns, arrival_ns), 0);
}

static int64_t get_outage_limit(const struct tracker *t, const struct record *r)
{
    return KAP_MAX(OUTAGE_MIN_NS, get_silence_limit(t, r));
}

/* Returns whether the task could not get the group's data for so much of the gap that the rest is no outage. */
static bool is_gap_excused(const struct kap_node *n, const struct record *r, int64_t time_ns, int64_t arrival_ns)
{
    const int64_t failing_ns = get_failing_time(n, r, arrival_ns);
    return (!r->is_silent && is_gap_of_pause(n->instance, arrival_ns)) ||
           (failing_ns && time_ns - r->last_ns - failing_ns < get_outage_limit(n->state, r));
}

/* Calls kap_node_run.note_gap of all nodes. */
static void report_gap(struct kap_instance *s, struct kap_group *g, struct kap_group_gap gap)
{
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++)
        if (n->run->note_gap)
            n->run->note_gap(n, n->state, g, gap);
}

/* Decides whether the gap before a point was an outage of its group. The timestamps decide, because an agent may
 * deliver its points late. But a sender's clock may jump, so as much time must also have passed for the task: while it
 * waited for this point or a recent one, or in the timestamps of the other groups of a backlog. */
static void judge_gap(struct kap_node *n, struct record *r, int64_t time_ns, int64_t waited_ns)
{
    const struct tracker *t = n->state;
    const int64_t gap_ns = llabs(time_ns - r->last_ns), limit_ns = get_outage_limit(t, r);
    const bool is_forward = time_ns > r->last_ns;
    const int64_t passed_ns = is_forward ? KAP_MAX(KAP_MAX(waited_ns, r->interval_ns), t->elapsed_ns - r->seen_ns)
                                         : waited_ns;
    const bool is_outage = KAP_MIN(gap_ns, passed_ns) >= limit_ns;
    if (is_outage) {
        /* The rows of a response are older than their batch. */
        const int64_t returned_ns = n->instance->graph->type == KAP_TASK_BATCH ? 1 : KAP_MAX(time_ns, 1);
        report_gap(n->instance, get_group(r), (struct kap_group_gap){ .returned_ns = returned_ns });
    } else if (is_forward && gap_ns >= limit_ns) {
        report_gap(n->instance, get_group(r), (struct kap_group_gap){ .excused_ns = gap_ns });
    }
    if (is_outage || (is_forward && gap_ns >= OUTAGE_MIN_NS))
        r->is_after_outage = is_outage;
    if (is_outage || waited_ns >= OUTAGE_MIN_NS) {
        r->is_after_long_wait = false; /* An earlier wait would lower the limit in the next line. */
        r->is_after_long_wait = !is_outage && waited_ns >= get_outage_limit(t, r);
    }
}

/* --- Points --- */

/* Learns from a point that has arrived `waited_ns` after the previous one. */
static inline void note_time(const struct kap_node *n, struct record *r, int64_t time_ns, int64_t waited_ns)
{
    struct tracker *t = n->state;
    const int64_t gap_ns = time_ns - r->last_ns < REPORT_NS ? 0 : KAP_MIN(time_ns - r->last_ns, GAP_MAX_NS);
    if (gap_ns) {
        t->elapsed_ns = KAP_MAX(t->elapsed_ns, KAP_MIN(r->seen_ns + KAP_MIN(gap_ns, r->gap_ns), TIME_MAX_NS));
        const bool is_similar = r->gap_ns && are_gaps_similar(gap_ns, r->gap_ns);
        r->streak = is_similar ? KAP_MIN(r->streak + 1U, (unsigned)REGULAR_STREAK) & 0xf : 0;
        r->gap_ns = gap_ns;
        r->last_ns = time_ns;
    } else if (kap_was_far_ahead(n, r->last_ns, time_ns)) {
        r->first_ns = r->last_ns = time_ns;
    }
    r->seen_ns = t->elapsed_ns;
    const int64_t passed_ns = KAP_MAX(gap_ns, waited_ns > JITTER_NS ? KAP_MIN(waited_ns, GAP_MAX_NS) : 0);
    r->interval_ns = learn_interval(r->interval_ns, passed_ns);
}

/* Records a point that needs no decision. Returns false, and does nothing, for any other. */
static inline bool note_routine_point(struct kap_node *n, const struct kap_group *g, int64_t time_ns)
{
    struct record *r = kap_node_find_state(n, g);
    if (!r || r->has_links || r->is_silent || r->is_former)
        return false;
    const int64_t gap_ns = time_ns - r->last_ns;
    const int64_t waited_ns = ((int64_t)n->instance->arrival_s - n->arrivals_s[g->index]) * KAP_S;
    if (KAP_MAX(gap_ns, waited_ns) >= SILENCE_MIN_NS || (r->identity && has_skipped_report(r, time_ns)))
        return false;
    kap_node_prepare_change(n, g);
    kap_node_note_arrival(n, g);
    note_time(n, r, time_ns, waited_ns);
    return true;
}

static void index_record(struct kap_node *n, struct record *r)
{
    const struct tracker *t = n->state;
    r->seen_ns = t->elapsed_ns;
    kap_succession_add(n, r);
}

static void note_first_point(struct kap_node *n, const struct kap_node *source, struct kap_group *g, int64_t time_ns)
{
    struct record *r = kap_node_group_state(n, g);
    r->source = source->gn->index & SOURCE_MASK;
    r->first_ns = r->last_ns = time_ns;
    index_record(n, r);
    kap_succession_propose(n, r, time_ns);
}

static void note_later_point(struct kap_node *n, struct record *r, int64_t time_ns)
{
    struct kap_instance *s = n->instance;
    const int64_t arrival_ns = get_arrival(n, r);
    const bool has_skipped = has_skipped_report(r, time_ns);
    const bool is_excused = has_skipped && is_gap_excused(n, r, time_ns, arrival_ns);
    (void)kap_node_group_state(n, get_group(r));
    if (is_excused)
        report_gap(s, get_group(r), (struct kap_group_gap){ .excused_ns = time_ns - r->last_ns });
    else
        judge_gap(n, r, time_ns, s->arrival_s * KAP_S - arrival_ns);
    if (r->is_silent)
        kap_lifecycle_check_group_in(s, get_group(r), 0);
    r->is_silent = false;
    if (kap_succession_get_links(n, r).successor)
        kap_succession_cancel_if_alive(n, r, time_ns);
    if (has_skipped && !r->has_links)
        kap_succession_propose(n, r, time_ns);
    if (is_excused)
        r->last_ns = time_ns;
    note_time(n, r, time_ns, is_excused ? 0 : s->arrival_s * KAP_S - arrival_ns);
    if (has_predecessor(n, r) && !s->is_backfilling)
        kap_succession_advance(n, r);
}

void kap_tracker_note(struct kap_node *source, struct kap_group *g, int64_t time_ns)
{
    struct kap_instance *s = source->instance;
    time_ns = clamp_time(time_ns, TIME_MAX_NS);
    if (!s->arrival_s || note_routine_point(s->tracker, g, time_ns))
        return;
    if (s->next_check_ns) /* After a pause, a point may come before the overdue timer. */
        kap_lifecycle_note_pause(s, s->next_check_ns);
    struct record *r = find_record(s->tracker, g);
    if (r && r->is_former) {
        kap_node_prepare_change(s->tracker, g);
        r->is_former = false;
        r->source = source->gn->index & SOURCE_MASK;
        index_record(s->tracker, r);
    }
    if (r)
        note_later_point(s->tracker, r, time_ns);
    else
        note_first_point(s->tracker, source, g, time_ns);
}

uint32_t kap_tracker_note_rows(struct kap_node *source, const struct kap_rows *rows)
{
    uint32_t k = 0;
    while (k < rows->n && note_routine_point(source->instance->tracker, rows->points->groups[rows->at[k]],
                                             clamp_time(rows->points->time_ns[rows->at[k]], TIME_MAX_NS)))
        k++;
    return k;
}

void kap_tracker_note_substitute(struct kap_instance *s, const struct kap_group *g)
{
    struct record *r = find_record(s->tracker, g);
    if (r)
        r->streak = 0;
}

/* --- Snapshots --- */

/* A record of version 1 has OUTER_VERSION and the lineage of its source. Later ones have a lineage of 0 there, and then
 * their own version. */
enum { OUTER_VERSION = 1, RECORD_VERSION = 2 };
/* The byte of flags has the streak in its lower half. */
enum { IS_SILENT = 0x10, IS_CONFIRMED = 0x20, IS_AFTER_OUTAGE = 0x40, IS_AFTER_LONG_WAIT = 0x80 };

static void save_link(struct kap_snap *w, const struct kap_group *g)
{
    kap_snap_byte(w, g != NULL);
    if (g)
        kap_snap_group(w, g);
}

/* Reads a link of a succession, and sets `*link` to it unless that is set already. */
static void load_link(struct kap_node *n, struct kap_snap *in, struct kap_group **link)
{
    struct kap_group *g = kap_snap_get_byte(in) ? kap_snap_get_group(in, kap_node_groups(n)) : NULL;
    if (!*link)
        *link = g;
    else if (g)
        kap_group_unref(kap_node_groups(n), g);
}

static void save_record(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct record *r = gs;
    /* The format has two words that are not used. */
    const int64_t times[] = { r->first_ns, r->last_ns, 0, r->gap_ns, r->interval_ns, 0 };
    struct kap_snap w = kap_snap_writer(out, OUTER_VERSION);
    kap_snap_u64(&w, 0);
    kap_snap_byte(&w, RECORD_VERSION);
    kap_snap_u64(&w, n->instance->nodes[r->source].gn->lineage);
    kap_snap_words(&w, times, KAP_COUNT(times));
    kap_snap_byte(&w, (uint8_t)(r->streak | (r->is_silent ? IS_SILENT : 0) | (r->is_confirmed ? IS_CONFIRMED : 0) |
                                (r->is_after_outage ? IS_AFTER_OUTAGE : 0) |
                                (r->is_after_long_wait ? IS_AFTER_LONG_WAIT : 0)));
    const struct links links = kap_succession_get_links(n, r);
    save_link(&w, links.predecessor);
    save_link(&w, links.successor);
}

/* Reads all of a record but its links. The result is former if its source is no longer in the script. */
static void read_record(const struct kap_instance *s, struct kap_snap *in, struct record *r)
{
    uint64_t lineage = kap_snap_get_u64(in);
    const bool is_old = lineage != 0;
    if (!is_old) {
        const uint8_t version = kap_snap_get_byte(in);
        in->bad |= version != RECORD_VERSION;
        lineage = kap_snap_get_u64(in);
    }
    for (size_t i = 0; i < s->n && !r->source; i++)
        if (s->nodes[i].is_tracked && s->nodes[i].gn->lineage == lineage)
            r->source = i & SOURCE_MASK;
    r->first_ns = clamp_time(kap_snap_get_i64(in), TIME_MAX_NS);
    r->last_ns = clamp_time(kap_snap_get_i64(in), TIME_MAX_NS);
    (void)kap_snap_get_i64(in);
    r->gap_ns = clamp_time(kap_snap_get_i64(in), GAP_MAX_NS);
    r->interval_ns = clamp_time(kap_snap_get_i64(in), GAP_MAX_NS);
    if (!is_old)
        (void)kap_snap_get_i64(in);
    const uint8_t flags = kap_snap_get_byte(in);
    r->streak = is_old ? r->gap_ns != 0 : flags & 0xf;
    r->is_silent = flags & IS_SILENT;
    r->is_confirmed = flags & IS_CONFIRMED;
    r->is_after_outage = flags & IS_AFTER_OUTAGE;
    r->is_after_long_wait = flags & IS_AFTER_LONG_WAIT;
    r->is_former = !r->source;
}

/* Loads a record. A merged snapshot may have a second one for the group, from the backfill after an edit. That adds its
 * successions, because the backfill has also brought their predecessors back. */
static enum kap_status load_record(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                   struct kap_error *err)
{
    struct record *r = gs, saved = { .has_links = r->has_links };
    struct kap_snap in;
    const enum kap_status status = kap_snap_reader(&in, data, OUTER_VERSION, err);
    if (status == KAP_OK)
        read_record(n->instance, &in, &saved);
    if (!saved.source) {
        const bool is_valid = status == KAP_OK && !in.bad;
        if (!r->source && is_valid) /* The group's alerts may stay open after the edit, and need its interval. */
            *r = saved;
        else if (!r->source)
            kap_node_forget_group(n, g);
        return status;
    }
    if (!r->source) {
        saved.first_ns = r->is_former ? KAP_MIN(saved.first_ns, r->first_ns) : saved.first_ns;
        *r = saved;
        index_record(n, r);
    }
    struct links links = kap_succession_get_links(n, r);
    load_link(n, &in, &links.predecessor);
    load_link(n, &in, &links.successor);
    kap_succession_put_links(n, r, links);
    return kap_snap_end(&in, err);
}

/* --- Opening and closing --- */

static void close_record(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    kap_succession_remove(n, gs);
}

static void close_tracker(struct kap_node *n, void *state)
{
    struct tracker *t = state;
    kap_due_groups_done(&t->due);
    kap_free(t->failures);
    kap_map_free(t->links); /* Closing the records has emptied it. */
    kap_table_done(&t->by_identity);
}

bool kap_tracker_is_needed(const struct kap_graph *g)
{
    bool has_alert = false;
    for (size_t i = 0; i < g->n; i++) {
        if (g->nodes[i]->type->survives_edits) /* A Prometheus rule ends its alerts itself. */
            return false;
        has_alert |= g->nodes[i]->type->has_handlers;
    }
    return has_alert;
}

void kap_tracker_open(struct kap_instance *s)
{
    struct tracker *t = KAP_NEW(struct tracker);
    const struct kap_graph_lookback lookback = kap_graph_lookback_all(s->graph, 0);
    const int64_t period_ns = kap_lifecycle_find_longest_period(s->graph);
    t->period_ns = s->graph->type == KAP_TASK_BATCH && period_ns == INT64_MAX ? 0 : clamp_time(period_ns, GAP_MAX_NS);
    t->lookback_ns = lookback.unlimited_node ? INT64_MAX : lookback.ns;
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++) {
        const struct kap_node_run *run = n->gn->type->run;
        const int64_t range_ns = run->query_range ? clamp_time(run->query_range(n->gn).period_ns, GAP_MAX_NS) : 0;
        n->is_tracked = run->grouping || run->query_range;
        t->has_rare_data |= run->has_rare_data && run->has_rare_data(n->gn);
        t->overlap_ns = KAP_MAX(t->overlap_ns, range_ns ? range_ns + JITTER_NS : 0);
    }
    t->opened_ns = clamp_time(kap_clock_wall(s->services->clock), TIME_MAX_NS);
    kap_due_groups_init(&t->due);
    t->run = (struct kap_node_run){
        .group_size = sizeof(struct record),
        .close = close_tracker,
        .group_close = close_record,
        .save = save_record,
        .load = load_record,
    };
    s->tracker = &s->nodes[s->n];
    *s->tracker = (struct kap_node){
        .run = &t->run, .instance = s, .state = t, .gn = s->graph->nodes[0], .has_group_states = true, .is_open = true
    };
}
