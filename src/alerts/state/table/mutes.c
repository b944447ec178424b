/* Finds out whether a row is muted by a silence, an acknowledgement or an inhibition, and whether a handler is within
 * its hours. table_internal.h describes the functions. */
#include "alerts/state/table/table_internal.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Adds the mute reason of a matching silence or acknowledgement to the bits at `ctx`. */
static void add_mute_reason(void *ctx, const struct kap_silence *s)
{
    *(unsigned *)ctx |= s->is_acknowledgement ? KAP_MUTED_ACKNOWLEDGED : KAP_MUTED_SILENCE;
}

size_t kap_due_get_silence_topics(const struct kap_active_alert *o, const struct kap_sym *ret[3])
{
    const struct kap_sym *const all[] = { o->topic->name, kap_row_get_other_topic(o), o->former_topic };
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        if (all[i])
            ret[n++] = all[i];
    return n;
}

unsigned kap_due_get_mutes(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_event *ev,
                           int64_t wall_ns)
{
    unsigned mutes = kap_inhibitors_mute_event(ts, ev) ? KAP_MUTED_INHIBITED : 0;
    if (!ts->opts.silences || !kap_silences_any(ts->opts.silences))
        return mutes;
    const struct kap_sym *topics[3] = { kap_sym(ev->topic) };
    const size_t n = o ? kap_due_get_silence_topics(o, topics) : 1;
    struct kap_event same = kap_event_borrow(ev);
    for (size_t i = 0; i < n; i++) {
        same.topic = kap_sym_str(topics[i]);
        kap_silences_each_matching(ts->opts.silences, &same, o ? &o->timestamps : NULL, wall_ns, add_mute_reason,
                                   &mutes);
    }
    return mutes;
}

bool kap_due_find_acknowledgement(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                                  void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                                  void *ctx)
{
    const struct kap_sym *topics[3];
    const size_t n = ts->opts.silences && kap_silences_any(ts->opts.silences) ? kap_due_get_silence_topics(o, topics)
                                                                              : 0;
    bool found = false;
    for (size_t i = 0; i < n && !found; i++)
        found = kap_silences_find_ack(ts->opts.silences, kap_sym_str(topics[i]), kap_state_id(o->state), &o->timestamps,
                                      wall_ns, fn, ctx);
    return found;
}

bool kap_due_is_muted(const struct kap_handler *h, unsigned mutes)
{
    return mutes & (h->rules.ignores_silences ? KAP_MUTED_INHIBITED : ~0U);
}

/* Hours begin and end at full minutes, so one check in each minute is enough. */
bool kap_due_check_hours(struct kap_reconcile *v, const struct kap_handler *h)
{
    const bool is_on = kap_handler_is_in_hours(h, v->now_ns);
    if (!is_on)
        kap_reconcile_again(v, v->now_ns - v->now_ns % KAP_MINUTE + KAP_MINUTE);
    return is_on;
}
