/* Implements annotations.h. It replaces the stored event of each row, as the repetition of a posted alert does. */
#include "alerts/state/lifecycle/annotations.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/table/table_internal.h"

static void annotate_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_annotation *a,
                         struct kap_effects *effects)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    if (kap_event_is_open_ended(ev) && kap_posted_event_set_annotation(ev, a->name, a->text)) {
        (void)kap_state_set(ts, o->topic, ev, o->state->sent_level, kap_clock_mono(ts->opts.clock));
        kap_effects_add_change(ts, effects, o);
    }
    kap_event_unref(ev);
}

void kap_annotation_apply(struct kap_topics *ts, const struct kap_annotation *a, struct kap_effects *effects)
{
    void *topic;
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &topic);) {
        const struct kap_state *st = kap_state_find(topic, a->id);
        if (st && st->active_alert && st->active_alert->level != KAP_LEVEL_OK)
            annotate_row(ts, st->active_alert, a, effects);
    }
}
