/* Implements action_records.h. */
#include "alerts/state/escalation/action_records.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/table/table_internal.h"

bool kap_action_is_recorded(struct kap_topics *ts, struct kap_str action)
{
    const struct kap_topic *t = action.n ? kap_topics_find(ts, KAP_STR(KAP_PINGS_TOPIC)) : NULL;
    return t && kap_state_find(t, action);
}

bool kap_topics_has_action(struct kap_topics *ts, struct kap_str action)
{
    kap_lock(&ts->lock);
    const bool is_recorded = kap_action_is_recorded(ts, action);
    kap_unlock(&ts->lock);
    return is_recorded;
}

void kap_action_record(struct kap_topics *ts, struct kap_str action, struct kap_effects *effects)
{
    if (action.n == 0)
        return;
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    const struct kap_open_ended_alert row = { .origin = KAP_ORIGIN_PERSON,
                                              .topic = KAP_STR(KAP_PINGS_TOPIC),
                                              .key = action,
                                              .name = KAP_STR("Action"),
                                              .level = KAP_LEVEL_OK,
                                              .time_ns = wall_ns,
                                              .since_ns = wall_ns,
                                              .summary = KAP_STR("done") };
    struct kap_event *ev = kap_open_ended_event_new(&row);
    ev->id = kap_arena_str(ev->arena, action);
    kap_effects_add(effects, KAP_EFFECT_RAISE, (struct kap_row_name){ ev->topic, ev->id })->ev = ev;
}
