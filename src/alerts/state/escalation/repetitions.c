/* Implements repetitions.h. */
#include "alerts/state/escalation/repetitions.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* An acknowledgement with an expiry lasts as long as its author has said. */
static void read_ack_time(void *ret_ns, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    *(int64_t *)ret_ns = s->expires_ns == INT64_MAX ? KAP_MAX(s->created_ns, a->confirmed_ns) : INT64_MAX;
}

/* Returns since when the row has been left alone, which is the time of its latest acknowledgement or of a last round
 * that nobody has answered. Returns INT64_MAX if it has neither. */
static int64_t get_rest_start(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns)
{
    int64_t since_ns = INT64_MAX;
    if (kap_due_find_acknowledgement(ts, o, wall_ns, read_ack_time, &since_ns))
        return since_ns;
    for (size_t i = 0; i < o->nescalations; i++)
        if (o->escalations[i].is_exhausted && !o->escalations[i].is_paused)
            since_ns = KAP_MIN(since_ns, o->escalations[i].round_ns);
    return since_ns;
}

void kap_repetitions_begin_new_outage(struct kap_topics *ts, struct kap_active_alert *o, struct kap_effects *effects)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    struct kap_active_alert *row;
    for (size_t at = 0; (row = kap_row_next_of_alert(ts, o, &at));) {
        if (row->level == KAP_LEVEL_OK)
            continue;
        kap_row_renew(ts, row, wall_ns);
        kap_effects_add_change(ts, effects, row);
    }
}

/* A silenced alert is not renewed, since that would end a silence that lasts until the alert is OK. */
void kap_repetitions_detect_new_outage(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                                       struct kap_effects *effects)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock), limit_ns = ts->opts.new_outage_after_ns;
    if (limit_ns > 0 && get_rest_start(ts, o, wall_ns) < wall_ns - limit_ns &&
        !(kap_due_get_mutes(ts, o, ev, wall_ns) & KAP_MUTED_SILENCE))
        kap_repetitions_begin_new_outage(ts, o, effects);
}
