/* Implements clock_steps.h. */
#include "alerts/state/table/clock_steps.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <stdlib.h>

/* Smaller changes are ignored, as the median of the members' clocks moves with the delays of messages. */
#define STEP_MIN_NS (2 * KAP_S)

/* --- The times of one row --- */

/* Adds `by_ns` to the time unless it is unset, and returns the result. */
static int64_t move_time(int64_t *time_ns, int64_t by_ns)
{
    if (*time_ns)
        *time_ns = KAP_MAX(*time_ns + by_ns, 1);
    return *time_ns;
}

/* Moves each time in the row's notification log and escalations that is compared with the clock or with another of
 * these times. Returns the latest of them, or 0 if there is none. */
static int64_t move_row_times(struct kap_active_alert *o, int64_t by_ns)
{
    int64_t latest_ns = 0;
    for (size_t i = 0; i < o->nflog_count; i++) {
        const int64_t queued_ns = move_time(&o->nflog[i].queued_ns, by_ns);
        latest_ns = KAP_MAX(latest_ns, queued_ns);
    }
    for (size_t i = 0; i < o->nescalations; i++) {
        struct kap_escalation *e = &o->escalations[i];
        int64_t *const times[] = { &e->round_ns, &e->shift_ns, &e->acknowledged_ns, &e->ack_copied_ns };
        for (size_t k = 0; k < KAP_COUNT(times); k++) {
            const int64_t time_ns = move_time(times[k], by_ns);
            latest_ns = KAP_MAX(latest_ns, time_ns);
        }
    }
    return latest_ns;
}

static int64_t get_latest_row_time(struct kap_active_alert *o)
{
    return move_row_times(o, 0);
}

void kap_clock_steps_limit_row(struct kap_active_alert *o, int64_t now_ns)
{
    const int64_t latest_ns = get_latest_row_time(o);
    if (latest_ns >= now_ns)
        (void)move_row_times(o, now_ns - 1 - latest_ns);
}

/* An inherited time in the past was probably right all along, as when a machine boots with its clock ahead. Moving it
 * back with the correction would end its wait early. */
int64_t kap_clock_step_get_shift(const struct kap_clock_step *step, int64_t start_ns)
{
    if (step->by_ns < 0 && start_ns < KAP_MIN(step->inherited_until_ns, step->now_ns))
        return 0;
    return KAP_MIN(step->by_ns, step->now_ns - 1 - start_ns);
}

/* The end of an open firing is its sender's time, which may have been right before the step or may be right now. So a
 * step ahead only adds the time that the sender needs for its next post, and a step back only removes that addition.
 * The mark of a resolved firing is never lengthened. */
static void move_expiry(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_alert_source *s,
                        const struct kap_clock_step *step)
{
    const int64_t grace_end_ns = step->now_ns + KAP_REPOST_GRACE_NS;
    if (!s->expires_ns)
        return;
    if (s->level == KAP_LEVEL_OK) {
        (void)move_time(&s->expires_ns, KAP_MIN(step->by_ns, 0));
    } else if (step->by_ns > 0 && s->expires_ns < grace_end_ns) {
        s->expires_ns = KAP_MIN(s->expires_ns + step->by_ns, grace_end_ns);
    } else if (step->by_ns < 0 && s->expires_ns <= grace_end_ns - step->by_ns) {
        const int64_t stated_ns = kap_posted_read_stated_end(ts, o);
        s->expires_ns = KAP_MIN(s->expires_ns, KAP_MAX(stated_ns, grace_end_ns));
    }
}

/* The stated end is that of the latest post, so it says nothing about the firings of other senders. */
void kap_clock_steps_limit_expiry(struct kap_topics *ts, struct kap_active_alert *o, int64_t now_ns)
{
    struct kap_alert_source *only = NULL;
    size_t nopen = 0;
    for (struct kap_alert_source *s = o->sources; s && s < o->sources + o->nsources; s++)
        if (s->level != KAP_LEVEL_OK && nopen++ == 0)
            only = s;
    if (nopen != 1 || o->is_published || only->expires_ns <= now_ns + KAP_POSTED_LIFETIME_NS ||
        !kap_str_is(kap_rule_read(o->rule).run, KAP_POSTED_RUN))
        return;
    const int64_t stated_ns = kap_posted_read_stated_end(ts, o);
    only->expires_ns = KAP_MIN(only->expires_ns, KAP_MAX(stated_ns, now_ns + KAP_REPOST_GRACE_NS));
}

/* --- The table --- */

static void move_rows(struct kap_topics *ts, const struct kap_clock_step *step, struct kap_effects *effects)
{
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_next(&ts->table.by_alert, &at));) {
        (void)move_row_times(o, kap_clock_step_get_shift(step, get_latest_row_time(o)));
        for (size_t i = 0; i < o->nsources; i++)
            move_expiry(ts, o, &o->sources[i], step);
        kap_effects_add_change(ts, effects, o);
        kap_row_set_timer(ts, o, 0);
    }
}

/* Moves the times that are neither replicated nor stored, and so all stem from this member's clock. */
static void move_local_times(struct kap_alert_table *table, int64_t by_ns)
{
    void *closed_ns;
    (void)move_time(&table->inherited_until_ns, by_ns);
    (void)move_time(&table->keeps_ended_until_ns, by_ns);
    (void)move_time(&table->absence.started_ns, by_ns);
    (void)move_time(&table->absence.resumed_ns, by_ns);
    (void)move_time(&table->absence.from_ns, by_ns);
    if (!kap_absence_lasts(&table->absence))
        (void)move_time(&table->absence.until_ns, by_ns);
    for (size_t i = 0; table->closes && kap_map_next(table->closes, &i, NULL, &closed_ns);)
        (void)move_time(closed_ns, by_ns);
}

/* Only this thread changes the offset and `is_leader`, so reading them needs no lock. A pause of the thread between the
 * readings would look like a step, so such readings are skipped. A leader that may not decide leaves the step to a
 * later call. */
static int64_t follow_step(struct kap_topics *ts, bool decides)
{
    struct kap_alert_table *table = &ts->table;
    const int64_t mono_ns = kap_clock_mono(ts->opts.clock), wall_ns = kap_clock_wall(ts->opts.clock);
    const int64_t by_ns = table->has_clock_offset ? wall_ns - mono_ns - table->clock_offset_ns : 0;
    const bool has_stepped = llabs(by_ns) >= STEP_MIN_NS;
    if (has_stepped && ((table->is_leader && !decides) || kap_clock_mono(ts->opts.clock) - mono_ns > STEP_MIN_NS / 2))
        return wall_ns;
    table->clock_offset_ns = wall_ns - mono_ns;
    table->has_clock_offset = true;
    if (!has_stepped)
        return wall_ns;
    struct kap_effects effects = { 0 };
    kap_lock(&ts->lock);
    if (table->is_leader) {
        const struct kap_clock_step step = { by_ns, wall_ns, table->inherited_until_ns };
        move_rows(ts, &step, &effects);
        kap_heartbeats_follow_step(ts, &step, &effects);
    }
    move_local_times(table, by_ns);
    if (by_ns > 0)
        table->keeps_ended_until_ns = wall_ns + KAP_MIN(by_ns, KAP_LISTED_ENDED_S * KAP_S);
    kap_unlock(&ts->lock);
    kap_effects_run(ts, &effects);
    return wall_ns;
}

/* Pauses come second, so that one which precedes the returned time is not missed. */
int64_t kap_clock_steps_follow(struct kap_topics *ts, bool decides)
{
    const int64_t wall_ns = follow_step(ts, decides);
    kap_absence_follow_pauses(ts);
    return wall_ns;
}
