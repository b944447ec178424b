/* Implements handovers.h. */
#include "alerts/state/escalation/handovers.h"

bool kap_handover_find(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                       kap_silence_alert_fn fn, void *ctx)
{
    struct kap_silences *silences = ts->opts.silences;
    if (!silences || !kap_silences_any(silences))
        return false;
    const struct kap_sym *topics[3];
    const size_t n = kap_due_get_silence_topics(o, topics);
    for (size_t i = 0; i < n; i++)
        if (kap_silences_find_handover(silences, kap_sym_str(topics[i]), kap_state_id(o->state), &o->timestamps,
                                       wall_ns, fn, ctx))
            return true;
    return false;
}

enum kap_reach kap_handover_notify(struct kap_reconcile *v, struct kap_str id, int64_t since_ns)
{
    struct kap_steps *person = v->ts->schedules.person(v->ts->schedules.ctx, id);
    const struct kap_turn turn = { since_ns, since_ns, .is_acknowledged = true };
    const enum kap_reach reach = person->v[0].n ? kap_contacts_notify_person(v, &person->v[0].v[0], turn)
                                                : KAP_REACH_NONE;
    kap_steps_free(person);
    return reach;
}
