/* Runs the checks of the life cycle of groups (group_lifecycle.h) on a timer of the task. A *scan* visits all groups,
 * to find those that are retired or forgotten. The rules for silence visit only the groups whose time for a check
 * has come (due_groups.c). These rules apply only to a task that has a *tracker*, which records when each of its groups
 * has reported (group_tracker.h). */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/time/gotime.h"

/* The number of scans within the time of forget-groups-after. */
enum { FORGET_SCANS = 8 };

/* --- Setting the timer --- */

/* Returns the time between two scans for groups to forget, or 0 if the task forgets none. */
static int64_t get_forget_interval(const struct kap_instance *s)
{
    const int64_t forget_ns = s->graph->defaults.forget_groups_ns;
    return forget_ns > 0 ? KAP_MAX(forget_ns / FORGET_SCANS, 100 * KAP_MS) : 0;
}

/* Makes the timer fire at this time at the latest. */
static void request_check(struct kap_instance *s, int64_t at_ns)
{
    if (at_ns == INT64_MAX || (s->next_check_ns && s->next_check_ns <= at_ns))
        return;
    s->next_check_ns = at_ns;
    kap_node_set_timer(s->nodes, KAP_LIFECYCLE_TIMER, at_ns);
}

/* Requests a scan for the next time at which groups may be gone, but no later than `latest_ns`. */
static void request_scan(struct kap_instance *s, int64_t now_ns, int64_t latest_ns)
{
    const int64_t interval_ns = get_forget_interval(s);
    const int64_t forget_ns = interval_ns ? kap_time_truncate(now_ns, interval_ns) + interval_ns : INT64_MAX;
    const int64_t retire_ns = kap_retirements_find_next_time(s->services->retirements, now_ns);
    const int64_t at_ns = KAP_MIN(latest_ns, KAP_MIN(forget_ns, retire_ns));
    s->next_scan_ns = s->next_scan_ns ? KAP_MIN(s->next_scan_ns, at_ns) : at_ns;
    request_check(s, at_ns);
}

void kap_lifecycle_check_group_in(struct kap_instance *s, const struct kap_group *g, int64_t delay_ns)
{
    if (!s->tracker || s->is_backfilling)
        return;
    struct tracker *t = s->tracker->state;
    const int64_t now_ns = kap_node_now(s->nodes);
    const int64_t at_ns = round_up_to_minute(clamp_time(now_ns, TIME_MAX_NS) + KAP_MAX(delay_ns, 1));
    if (at_ns <= now_ns)
        return;
    kap_due_groups_add(&t->due, g, at_ns);
    request_check(s, at_ns);
}

void kap_lifecycle_note_new_state(struct kap_node *n, const struct kap_group *g)
{
    struct kap_instance *s = n->instance;
    if (n->norder - n->holes == 1)
        kap_lifecycle_schedule_check(s);
    if (!s->tracker)
        return;
    ((struct tracker *)s->tracker->state)->review.has_new_groups |= n->gn->type->has_handlers;
    kap_lifecycle_check_group_in(s, g, 0);
}

void kap_lifecycle_schedule_check(struct kap_instance *s)
{
    if (s->is_backfilling)
        return;
    if (s->tracker)
        request_check(s, kap_former_alerts_get_review_time(s));
    const bool has_retirements = !kap_retirements_is_empty(s->services->retirements);
    if ((!has_retirements && !get_forget_interval(s)) || kap_groups_limit(s->groups) == 0)
        return;
    /* A retirement may have started already, if the task was stopped or this member was cut off. */
    const int64_t now_ns = kap_node_now(s->nodes);
    request_scan(s, now_ns, has_retirements ? kap_retirement_choose_start(now_ns) : INT64_MAX);
}

void kap_lifecycle_note_pause(struct kap_instance *s, int64_t since_ns)
{
    const int64_t now_ns = kap_node_now(s->nodes), interval_ns = get_forget_interval(s);
    if (now_ns - since_ns > 2 * interval_ns)
        s->forget_from_ns = now_ns + 2 * interval_ns;
    if (now_ns - since_ns > KAP_MINUTE || now_ns < s->resumed_ns)
        s->resumed_ns = clamp_time(now_ns, TIME_MAX_NS);
}

/* --- The checks --- */

/* Deletes the groups that are retired or forgotten. With `resets_due_times`, all others become due. */
static void scan_groups(struct kap_instance *s, int64_t now_ns, bool resets_due_times)
{
    const struct kap_node_defaults *options = &s->graph->defaults;
    const int64_t interval_ns = get_forget_interval(s);
    const bool forgets = interval_ns && now_ns >= s->forget_from_ns;
    /* The rounding makes an additional scan on one replica find no further groups. */
    const int64_t silent_ns = forgets ? kap_time_truncate(now_ns, interval_ns) - options->forget_groups_ns : 0;
    const struct group_list list = kap_lifecycle_list_groups(s);
    s->next_scan_ns = 0;
    for (size_t i = 0; i < list.n; i++) {
        kap_lifecycle_end_if_retired(s, list.v[i], now_ns);
        if (forgets && kap_lifecycle_is_abandoned(s, list.v[i], silent_ns, true))
            kap_lifecycle_forget_group(s, list.v[i]);
        if (resets_due_times)
            kap_lifecycle_check_group_in(s, list.v[i], 0);
    }
    if (list.n)
        request_scan(s, now_ns, INT64_MAX);
    kap_lifecycle_free_list(s, list);
}

/* Applies the rules for silence to one group, at a full minute. Returns when they must be applied again. */
static int64_t follow_group(struct kap_instance *s, struct kap_group *g, int64_t now_ns)
{
    if (now_ns < s->resumed_ns + SILENCE_MIN_NS)
        return s->resumed_ns + SILENCE_MIN_NS;
    const int64_t next_ns = kap_tracker_check_silence(s->tracker, g, now_ns);
    const int64_t kept_ns = kap_tracker_get_retention(s->tracker, g);
    const int64_t expires_ns = kap_lifecycle_get_arrival(s, g) + KAP_S + kept_ns;
    if (expires_ns <= now_ns && kap_lifecycle_is_abandoned(s, g, now_ns - kept_ns, false) &&
        !kap_tracker_has_open_alert(s->tracker, g))
        kap_lifecycle_drop_group(s, g);
    kap_arena_reset(s->scratch);
    return expires_ns > now_ns ? KAP_MIN(next_ns, expires_ns) : next_ns;
}

/* Prefetches a later group of the list, and the states of a nearer one, as a check mostly waits for memory. */
static void prefetch_later_groups(const struct kap_instance *s, struct group_list list, size_t at)
{
    enum { STATES_AHEAD = 8, GROUP_AHEAD = 16 };
    if (at + GROUP_AHEAD >= list.n)
        return;
    kap_prefetch(list.v[at + GROUP_AHEAD]);
    const uint32_t index = list.v[at + STATES_AHEAD]->index;
    for (const struct kap_node *n = s->nodes; n < s->nodes + kap_instance_count_nodes(s); n++)
        if (index < n->nby_index && (n == s->tracker || n->run->check_silence))
            kap_prefetch(n->by_index[index]);
}

static void follow_due_groups(struct kap_instance *s, int64_t now_ns)
{
    struct tracker *t = s->tracker->state;
    const struct group_list list = kap_due_groups_take(&t->due, s, now_ns);
    kap_former_alerts_review(s, list, now_ns);
    for (size_t i = 0; i < list.n; i++) {
        prefetch_later_groups(s, list, i);
        kap_lifecycle_end_if_retired(s, list.v[i], now_ns);
        const int64_t due_ns = follow_group(s, list.v[i], kap_time_truncate(now_ns, KAP_MINUTE));
        if (due_ns < TIME_MAX_NS)
            kap_due_groups_add(&t->due, list.v[i], round_up_to_minute(KAP_MAX(due_ns, now_ns + 1)));
    }
    kap_lifecycle_free_list(s, list);
    request_check(s, KAP_MIN(kap_due_groups_get_next_time(&t->due), kap_former_alerts_get_review_time(s)));
}

void kap_lifecycle_check(struct kap_instance *s, int64_t now_ns)
{
    const bool was_clock_set_back = now_ns < s->next_check_ns;
    kap_lifecycle_note_pause(s, s->next_check_ns);
    s->next_check_ns = 0;
    s->arrival_s = 0;
    if (was_clock_set_back || (s->next_scan_ns && s->next_scan_ns <= now_ns))
        scan_groups(s, now_ns, was_clock_set_back);
    else if (s->next_scan_ns)
        request_check(s, s->next_scan_ns);
    if (s->tracker && now_ns < TIME_MAX_NS)
        follow_due_groups(s, now_ns);
}
