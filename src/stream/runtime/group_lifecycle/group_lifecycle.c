/* Implements group_lifecycle.h, which deletes the groups of a task that are gone. */
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "stream/runtime/group_lifecycle/group_records.h"
#include "stream/runtime/plan.h"

/* Silent groups are reported only if there are REPORTED_MIN of them, because fewer cost too little. The task must also
 * have gained GROWTH_MIN groups since the first count, which excludes tasks whose groups just return after long
 * pauses. */
enum { REPORTED_MIN = 1000, GROWTH_MIN = 100 };
/* The number of checks within the time of forget-groups-after. */
enum { FORGET_CHECKS = 8 };

/* --- Facts about a group --- */

struct kap_str kap_lifecycle_get_host(const struct kap_group *g)
{
    for (uint32_t i = 0; i < g->tags->n; i++)
        if (kap_str_is(kap_sym_str(g->tags->v[i].key), KAP_HOST_TAG))
            return g->tags->v[i].val;
    return KAP_STR("");
}

int64_t kap_lifecycle_get_arrival(const struct kap_instance *s, const struct kap_group *g)
{
    uint32_t latest_s = 0;
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        if (kap_node_has_group(&s->nodes[i], g))
            latest_s = KAP_MAX(latest_s, s->nodes[i].arrivals_s[g->index]);
    return latest_s * KAP_S;
}

struct kap_found_groups kap_lifecycle_find_groups(struct kap_instance *s, const struct kap_tags *tags)
{
    struct kap_found_groups found = { 0 };
    struct kap_group *g;
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++) {
        size_t count = 0;
        for (uint32_t at = 0; kap_node_next_group(&s->nodes[i], &at, &g, NULL);) {
            if (!kap_retirement_has_all_tags(g->tags, tags))
                continue;
            count++;
            found.arrival_ns = KAP_MAX(found.arrival_ns, s->nodes[i].arrivals_s[g->index] * KAP_S);
        }
        found.count = KAP_MAX(found.count, count);
    }
    return found;
}

bool kap_lifecycle_has_open_alert(const struct kap_instance *s, struct kap_group *g)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node *n = &s->nodes[i];
        if (n->run->has_open_alert && kap_node_has_group(n, g) &&
            n->run->has_open_alert(n->state, kap_node_find_state(n, g), g))
            return true;
    }
    return false;
}

/* Returns whether the node gets its input from a `stats` node, as the alert node of a deadman does. */
static bool is_below_stats(const struct kap_graph_node *node)
{
    while (node->nparents > 0)
        node = node->parents[0];
    return node->watched != NULL;
}

/* Returns whether the new cell does not read the group's points back, or a deadman has reported it. That cell may never
 * learn of such a group, so it stays here with its alerts and its watch (server/kafka/moved_alerts.h). */
static bool stays_after_move(const struct kap_instance *s, const struct kap_group *g, int64_t moved_since_ns)
{
    const struct record *r = find_record(s->tracker, g); /* An old message may have arrived late, in a backlog. */
    if (kap_lifecycle_get_arrival(s, g) < moved_since_ns || (r && r->last_ns < moved_since_ns))
        return true;
    for (const struct kap_node *n = s->nodes; n < s->nodes + s->n; n++)
        if (n->run->has_open_alert && kap_node_has_group(n, g) && is_below_stats(n->gn) &&
            n->run->has_open_alert(n->state, kap_node_find_state(n, g), (struct kap_group *)(uintptr_t)g))
            return true;
    return false;
}

/* Finds the retirement that covers all data of the group. Prometheus rules are exempt: their query says what exists. */
static bool find_retirement(const struct kap_instance *s, const struct kap_group *g, struct kap_retirement_terms *ret)
{
    if (!kap_retirements_find(s->services->retirements, s->task, s->sole_database, g->tags, ret))
        return false;
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->type->survives_edits)
            return false;
    const int64_t arrival_ns = kap_lifecycle_get_arrival(s, g);
    return arrival_ns && arrival_ns <= ret->until_ns &&
           !(ret->moved_since_ns && stays_after_move(s, g, ret->moved_since_ns));
}

bool kap_lifecycle_is_retired(const struct kap_instance *s, const struct kap_group *g)
{
    struct kap_retirement_terms terms;
    return find_retirement(s, g, &terms);
}

void kap_lifecycle_backdate_old_rows(struct kap_node *query, const struct kap_batch *b)
{
    struct kap_instance *s = query->instance;
    const struct kap_node_run *run = query->gn->type->run;
    struct kap_retirement_terms terms;
    if (!run->query_range ||
        !kap_retirements_find(s->services->retirements, s->task, s->sole_database, b->begin.group->tags, &terms) ||
        !terms.covers_old_rows || kap_lifecycle_get_arrival(s, b->begin.group) > terms.until_ns)
        return;
    const struct kap_query_range range = run->query_range(query->gn);
    const int64_t reach_ns = clamp_time(range.period_ns, GAP_MAX_NS) + clamp_time(range.offset_ns, GAP_MAX_NS);
    bool is_newer = kap_node_input_time(query) - reach_ns > terms.until_ns;
    for (size_t i = 0; range.has_point_times && i < b->n; i++)
        is_newer |= b->points[i]->time_ns > terms.until_ns;
    if (is_newer)
        return;
    s->arrival_s = KAP_MIN(s->arrival_s, kap_lifecycle_to_seconds(terms.until_ns));
    kap_lifecycle_schedule_check(s);
}

/* Returns whether the group has had no data since this time, and no node exists to report that, as a deadman or a
 * barrier without delete() does. With `includes_watched`, a deadman keeps only a group without tags. */
static bool is_abandoned(const struct kap_instance *s, const struct kap_group *g, int64_t since_ns,
                         bool includes_watched)
{
    const int64_t arrival_ns = kap_lifecycle_get_arrival(s, g);
    if (!arrival_ns || arrival_ns + KAP_S > since_ns)
        return false;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node *n = &s->nodes[i];
        if (!n->run->emits_without_data || !kap_node_has_group(n, g))
            continue;
        if (n->gn->watched ? !includes_watched || g->tags->n == 0 : !kap_plan(n->gn)->ends_groups)
            return false;
    }
    return true;
}

int64_t kap_lifecycle_find_longest_period(const struct kap_graph *g)
{
    int64_t longest_ns = 0;
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_node_run *run = g->nodes[i]->type->run;
        struct kap_node_lookback lookback = { 0 };
        if (!run->interval_ns)
            continue;
        if (run->lookback)
            run->lookback(g->nodes[i], &lookback);
        const int64_t interval_ns = run->interval_ns(g->nodes[i]);
        longest_ns = KAP_MAX(longest_ns, KAP_MAX(lookback.ns, interval_ns));
    }
    return longest_ns;
}

/* References to all groups that have state in a task. */
struct group_list {
    struct kap_group **v;
    size_t n;
};

/* Lists each group once, in an order that is the same on all replicas. */
static struct group_list list_groups(struct kap_instance *s)
{
    KAP_AUTO_FREE bool *is_listed = KAP_ARRAY(bool, kap_groups_limit(s->groups) + 1);
    struct group_list list = { KAP_ARRAY(struct kap_group *, kap_groups_limit(s->groups) + 1), 0 };
    struct kap_group *g;
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        for (uint32_t at = 0; kap_node_next_group(&s->nodes[i], &at, &g, NULL);) {
            if (!is_listed[g->index])
                list.v[list.n++] = kap_group_ref(g);
            is_listed[g->index] = true;
        }
    return list;
}

static void free_group_list(struct kap_instance *s, struct group_list list)
{
    for (size_t i = 0; i < list.n; i++)
        kap_group_unref(s->groups, list.v[i]);
    kap_free((void *)list.v);
}

/* --- Deleting a group --- */

void kap_lifecycle_end_below(struct kap_node *n, struct kap_group *g, const char *reason)
{
    struct kap_instance *s = n->instance;
    kap_counter_add(&s->activity_count, 1);
    s->gone_reason = reason;
    if (kap_node_has_group(n, g))
        kap_node_end_group(n, g);
    else if (reason && *reason &&
             n->gn->type->has_handlers) /* An edit may have cost the node its state of an open alert. */
        (void)n->run->delete_group(n, n->state, NULL, g, 0);
    s->gone_reason = NULL;
}

void kap_lifecycle_end_group(struct kap_instance *s, struct kap_group *g, const char *reason)
{
    kap_group_ref(g);
    for (size_t i = 0; i < s->n; i++) /* Parents come before their children. */
        if (s->nodes[i].gn->type->has_handlers ||
            (kap_node_has_group(&s->nodes[i], g) && kap_serves_only_alerts(s->nodes[i].gn)))
            kap_lifecycle_end_below(&s->nodes[i], g, reason);
    if (s->tracker)
        kap_node_forget_group(s->tracker, g);
    kap_group_unref(s->groups, g);
}

char *kap_lifecycle_describe_silence(int64_t since_ns)
{
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    kap_time_rfc3339nano(&time, since_ns / KAP_S * KAP_S);
    return kap_asprintf("no data since %s", time.p);
}

/* Deletes a silent group in all nodes. */
static void forget_group(struct kap_instance *s, struct kap_group *g)
{
    if (s->graph->defaults.follow_hosts) {
        KAP_AUTO_FREE char *reason = kap_lifecycle_describe_silence(kap_lifecycle_get_arrival(s, g));
        kap_lifecycle_end_group(s, g, reason);
    }
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        kap_lifecycle_end_below(&s->nodes[i], g, NULL);
    kap_arena_reset(s->scratch);
}

static void retire_group(struct kap_instance *s, struct kap_group *g, struct kap_retirement_terms terms)
{
    KAP_AUTO_FREE char *reason = kap_asprintf("retired by %s", terms.by->n ? terms.by->s : "a user");
    kap_lifecycle_end_group(s, g, terms.moved_since_ns ? KAP_MOVED_REASON : reason);
    kap_arena_reset(s->scratch);
}

/* Applies the rules for silent groups to one group, at a full minute. Returns when they must be applied again. */
static int64_t follow_group(struct kap_instance *s, struct kap_group *g, int64_t now_ns)
{
    if (now_ns < s->resumed_ns + SILENCE_MIN_NS)
        return s->resumed_ns + SILENCE_MIN_NS;
    const int64_t next_ns = kap_tracker_check_silence(s->tracker, g, now_ns);
    const int64_t kept_ns = kap_tracker_get_retention(s->tracker, g);
    const int64_t expires_ns = kap_lifecycle_get_arrival(s, g) + KAP_S + kept_ns;
    if (expires_ns <= now_ns && is_abandoned(s, g, now_ns - kept_ns, false) &&
        !kap_tracker_has_open_alert(s->tracker, g))
        kap_lifecycle_end_group(s, g, KAP_KEEP_ALERTS);
    kap_arena_reset(s->scratch);
    return expires_ns > now_ns ? KAP_MIN(next_ns, expires_ns) : next_ns;
}

/* --- Checks on the task's timer --- */

/* Returns the time between two checks for groups to forget, or 0 if the task forgets none. */
static int64_t get_forget_interval(const struct kap_instance *s)
{
    const int64_t forget_ns = s->graph->defaults.forget_groups_ns;
    return forget_ns > 0 ? KAP_MAX(forget_ns / FORGET_CHECKS, 100 * KAP_MS) : 0;
}

/* Sets the timer to the next time at which groups may be gone, but no later than `latest_ns`. */
static void set_check_timer(struct kap_instance *s, int64_t now_ns, int64_t latest_ns)
{
    const int64_t interval_ns = get_forget_interval(s);
    const int64_t forget_ns = interval_ns ? kap_time_truncate(now_ns, interval_ns) + interval_ns : INT64_MAX;
    const int64_t retire_ns = kap_retirements_find_next_time(s->services->retirements, now_ns);
    const int64_t at_ns = KAP_MIN(latest_ns, KAP_MIN(forget_ns, retire_ns));
    if (at_ns == INT64_MAX || (s->next_check_ns && s->next_check_ns <= at_ns))
        return;
    s->next_check_ns = at_ns;
    kap_node_set_timer(s->nodes, KAP_LIFECYCLE_TIMER, at_ns);
}

void kap_lifecycle_schedule_check_in(struct kap_instance *s, int64_t delay_ns)
{
    const int64_t now_ns = kap_node_now(s->nodes);
    const int64_t at_ns = round_up_to_minute(clamp_time(now_ns, TIME_MAX_NS) + delay_ns);
    if (!s->is_backfilling && at_ns > now_ns && (!s->next_check_ns || at_ns < s->next_check_ns))
        set_check_timer(s, now_ns, at_ns);
}

void kap_lifecycle_schedule_check(struct kap_instance *s)
{
    if (s->tracker && kap_groups_limit(s->groups) > 0)
        kap_lifecycle_schedule_check_in(s, 1);
    const bool has_retirements = !kap_retirements_is_empty(s->services->retirements);
    if (s->is_backfilling || (!has_retirements && !get_forget_interval(s)) || kap_groups_limit(s->groups) == 0)
        return;
    /* A retirement may have started already, if the task was stopped or this member was cut off. */
    const int64_t now_ns = kap_node_now(s->nodes);
    set_check_timer(s, now_ns, has_retirements ? kap_retirement_choose_start(now_ns) : INT64_MAX);
}

void kap_lifecycle_note_pause(struct kap_instance *s, int64_t since_ns)
{
    const int64_t now_ns = kap_node_now(s->nodes), interval_ns = get_forget_interval(s);
    if (now_ns - since_ns > 2 * interval_ns)
        s->forget_from_ns = now_ns + 2 * interval_ns;
    if (now_ns - since_ns > KAP_MINUTE || now_ns < s->resumed_ns)
        s->resumed_ns = clamp_time(now_ns, TIME_MAX_NS);
}

void kap_lifecycle_check(struct kap_instance *s, int64_t now_ns)
{
    const struct kap_node_defaults *options = &s->graph->defaults;
    const int64_t interval_ns = get_forget_interval(s);
    kap_lifecycle_note_pause(s, s->next_check_ns);
    s->next_check_ns = 0;
    s->arrival_s = 0;
    int64_t next_ns = INT64_MAX;
    const bool forgets = interval_ns && now_ns >= s->forget_from_ns;
    /* The rounding makes an additional check on one replica find no further groups. */
    const int64_t silent_ns = forgets ? kap_time_truncate(now_ns, interval_ns) - options->forget_groups_ns : 0;
    const struct group_list list = list_groups(s);
    for (size_t i = 0; i < list.n; i++) {
        struct kap_retirement_terms terms;
        if (find_retirement(s, list.v[i], &terms) && terms.start_ns <= now_ns)
            retire_group(s, list.v[i], terms);
        if (forgets && is_abandoned(s, list.v[i], silent_ns, options->follow_hosts))
            forget_group(s, list.v[i]);
        const int64_t due_ns = s->tracker && now_ns < TIME_MAX_NS
                                   ? follow_group(s, list.v[i], kap_time_truncate(now_ns, KAP_MINUTE))
                                   : INT64_MAX;
        next_ns = KAP_MIN(next_ns, due_ns);
    }
    if (list.n)
        set_check_timer(s, now_ns, next_ns == INT64_MAX ? next_ns : round_up_to_minute(next_ns));
    free_group_list(s, list);
}

/* --- Memory --- */

void kap_lifecycle_count_silent(struct kap_instance *s, int64_t since_ns)
{
    const struct group_list list = list_groups(s);
    const uint32_t all = (uint32_t)list.n;
    uint32_t silent = 0;
    for (size_t i = 0; i < list.n; i++)
        silent += is_abandoned(s, list.v[i], since_ns, false);
    free_group_list(s, list);
    if (s->initial_groups == 0)
        s->initial_groups = all;
    const bool only_grows = silent >= REPORTED_MIN && silent > all - silent && all >= s->initial_groups + GROWTH_MIN;
    atomic_store(&s->silent_groups, only_grows ? silent : 0);
}

/* Returns whether the group has a value for `tag`, or is grouped by measurement if `tag` is NULL. */
static bool is_grouped_by(const struct kap_group *g, const struct kap_sym *tag)
{
    const struct kap_str *value = tag ? kap_tags_get(g->tags, tag) : NULL;
    return tag ? value && value->n > 0 : g->dims->by_name;
}

void kap_lifecycle_sweep(struct kap_instance *s, const struct kap_sym *tag, int64_t since_ns)
{
    const struct group_list list = list_groups(s);
    for (size_t i = 0; i < list.n; i++)
        if (is_grouped_by(list.v[i], tag) && is_abandoned(s, list.v[i], since_ns, false) &&
            !kap_lifecycle_has_open_alert(s, list.v[i]) &&
            !(s->tracker && kap_tracker_has_open_alert(s->tracker, list.v[i])))
            forget_group(s, list.v[i]);
    free_group_list(s, list);
}
