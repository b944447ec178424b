/* Implements absence.h. The times are local to this member, and are neither replicated nor stored. */
#include "alerts/state/lifecycle/absence.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/pauses.h"

/* The shortest grace after an absence, in which the returning member passes on the posts that have waited there. */
#define SHORTEST_GRACE_NS (10 * KAP_S)
/* How long a server that has started without the other members leaves its stored rows alone. It is shorter than the
 * 30 s within which the last member of a cluster has to send what is due. */
#define START_WAIT_NS (20 * KAP_S)
/* A pause is extended by this much at both ends. Its measured length may be too low, and after it the server still has
 * to read the requests that have waited. */
#define PAUSE_MARGIN_NS KAP_S

void kap_topics_note_start(struct kap_topics *ts)
{
    kap_lock(&ts->lock);
    ts->table.absence.started_ns = kap_clock_wall(ts->opts.clock);
    kap_unlock(&ts->lock);
}

void kap_topics_note_absence(struct kap_topics *ts, int64_t for_ns)
{
    struct kap_absence *a = &ts->table.absence;
    if (kap_absence_lasts(a)) /* Only this thread changes the times, so reading them needs no lock. */
        return;
    const int64_t from_ns = kap_clock_wall(ts->opts.clock) - for_ns;
    kap_lock(&ts->lock);
    /* Two absences in quick succession count as one, as statements of the first may still be on their way. */
    if (from_ns > a->until_ns + SHORTEST_GRACE_NS)
        a->from_ns = from_ns;
    a->until_ns = INT64_MAX;
    kap_posted_forget_closes(ts); /* Only those of the absence are repeated after it. */
    kap_unlock(&ts->lock);
}

void kap_topics_note_presence(struct kap_topics *ts)
{
    if (!kap_absence_lasts(&ts->table.absence))
        return;
    kap_lock(&ts->lock);
    ts->table.absence.until_ns = kap_clock_wall(ts->opts.clock);
    ts->table.heartbeats_check_ns = 0;
    kap_unlock(&ts->lock);
    kap_posted_repeat_closes(ts);
}

/* A pause only delays conclusions. The requests that have waited have their time of arrival, which gives their order.
 */
void kap_absence_note_pause(struct kap_topics *ts, int64_t from_ns, int64_t until_ns)
{
    kap_lock(&ts->lock);
    ts->table.absence.resumed_ns = until_ns;
    kap_heartbeats_note_pause(ts, from_ns, until_ns);
    kap_unlock(&ts->lock);
}

/* The table of a backtest or replay has no start, and its time does not pass during a pause. */
void kap_absence_follow_pauses(struct kap_topics *ts)
{
    struct kap_absence *a = &ts->table.absence;
    const struct kap_pause pause = a->started_ns ? kap_pauses_get_latest() : (struct kap_pause){ 0 };
    if (pause.resumed_ns <= a->resumed_mono_ns)
        return;
    a->resumed_mono_ns = pause.resumed_ns;
    const int64_t resumed_ns = kap_clock_wall(ts->opts.clock) - (kap_clock_mono(&kap_clock_system) - pause.resumed_ns);
    kap_absence_note_pause(ts, resumed_ns - pause.length_ns - PAUSE_MARGIN_NS, resumed_ns + PAUSE_MARGIN_NS);
}

bool kap_absence_has_delayed(const struct kap_topics *ts, int64_t time_ns)
{
    const struct kap_absence *a = &ts->table.absence;
    return !kap_absence_lasts(a) && time_ns > a->from_ns && time_ns <= a->until_ns;
}

/* Returns until when this member may have missed posts, which is at most the present time, or 0 if it has not. */
static int64_t get_latest_gap_end(const struct kap_topics *ts)
{
    const struct kap_absence *a = &ts->table.absence;
    return KAP_MIN(KAP_MAX(a->until_ns, a->resumed_ns), kap_clock_wall(ts->opts.clock));
}

/* The sender repeats its alert within the lifetime that it has given the last post. Each member reports its own
 * problems, so those of an absent member have to end in time. */
int64_t kap_absence_get_grace_end(const struct kap_topics *ts, const struct kap_active_alert *o,
                                  const struct kap_alert_source *firing)
{
    const int64_t until_ns = get_latest_gap_end(ts);
    int64_t lifetime_ns;
    if (until_ns == 0 || kap_str_is(kap_sym_str(o->topic->name), KAP_TASK_ALERTS_TOPIC))
        return 0;
    if (__builtin_sub_overflow(firing->expires_ns, o->state->time_ns, &lifetime_ns))
        lifetime_ns = INT64_MAX;
    return until_ns + KAP_MIN(KAP_MAX(lifetime_ns, SHORTEST_GRACE_NS), KAP_REPOST_GRACE_NS);
}

int64_t kap_absence_get_expiry(const struct kap_topics *ts, const struct kap_active_alert *o,
                               const struct kap_alert_source *firing)
{
    const int64_t until_ns = get_latest_gap_end(ts);
    return firing->expires_ns > until_ns ? firing->expires_ns
                                         : KAP_MAX(firing->expires_ns, kap_absence_get_grace_end(ts, o, firing));
}

bool kap_absence_defers_row(const struct kap_reconcile *v)
{
    const struct kap_absence *a = &v->ts->table.absence;
    return kap_absence_lasts(a) && v->now_ns >= a->started_ns && v->now_ns < a->started_ns + START_WAIT_NS &&
           kap_alert_timestamps_latest(&v->alert->timestamps) < a->started_ns;
}

bool kap_absence_awaits_outbox(struct kap_reconcile *v, int64_t queued_ns)
{
    const struct kap_alert_table_driver *driver = &v->ts->opts.driver;
    const int64_t started_ns = v->ts->table.absence.started_ns;
    if (queued_ns >= started_ns || v->now_ns < started_ns || v->now_ns >= started_ns + START_WAIT_NS ||
        !driver->has_peers || !driver->has_peers(driver->ctx))
        return false;
    kap_reconcile_again(v, started_ns + START_WAIT_NS);
    return true;
}
