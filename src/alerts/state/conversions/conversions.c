/* Implements conversions.h. An imported contact has the address 0 until its handler is first looked up. */
#include "alerts/state/conversions/conversions.h"

#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

bool kap_topics_convert_contact(struct kap_topics *ts, struct kap_row_name row, struct kap_str contact,
                                enum kap_level level, int64_t wall_ns)
{
    kap_lock(&ts->lock);
    struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    if (o) {
        struct kap_nflog_entry *r = NULL;
        for (size_t i = 0; i < o->nflog_count; i++)
            r = kap_str_eq(kap_sym_str(o->nflog[i].handler), contact) ? &o->nflog[i] : r;
        if (!r)
            r = kap_nflog_add(o, kap_sym(contact), (struct kap_destination){ .options = kap_sym_c("{}") });
        const struct kap_notification_result n = { .level = level, .result = KAP_RESULT_SENT, .wall_ns = wall_ns };
        kap_nflog_forget_listed_result(r); /* An earlier record of the contact may have had the row's level. */
        (void)kap_nflog_note_listed_result(r, &n, o->level);
        kap_nflog_note_arrival(r, level);
        r->queued_ns = wall_ns;
        o->assumed_level = o->is_nflog_assumed ? o->assumed_level : o->state->sent_level;
        o->is_nflog_assumed = true;
        kap_row_note_change(ts, o);
    }
    kap_unlock(&ts->lock);
    return o;
}

bool kap_topics_convert_expiry(struct kap_topics *ts, struct kap_row_name row, int64_t ends_ns)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    const bool converts = o && o->is_nflog_assumed && o->nsources == 1 && o->sources[0].expires_ns && ends_ns > 0;
    if (converts) {
        o->sources[0].expires_ns = ends_ns;
        kap_alert_source_extend_if_expired(&o->sources[0], kap_clock_wall(ts->opts.clock));
    }
    kap_unlock(&ts->lock);
    return converts;
}

/* Returns when the step's first contact was notified, or 0 if none was. Contacts that an earlier step names do not
 * count, because their entries got an address when that step was converted. */
static int64_t find_converted_step_start(struct kap_reconcile *v, const struct kap_step_people *step)
{
    int64_t start_ns = 0;
    for (size_t k = 0; k < step->n; k++)
        for (size_t c = 0; c < step->v[k].n; c++) {
            const struct kap_handler *h = step->v[k].contacts[c].handler;
            const struct kap_nflog_entry *r = kap_nflog_find(v->alert, h->name, 0)
                                                  ? kap_due_get_entry(v, &(struct kap_nflog_pass){ 0 }, h, true)
                                                  : NULL;
            if (r && (!start_ns || r->queued_ns < start_ns))
                start_ns = r->queued_ns;
        }
    return start_ns;
}

void kap_convert_escalations(struct kap_reconcile *v)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(v->alert->topic, i)) && v->alert->level != KAP_LEVEL_OK; i++) {
        const struct kap_str schedule = kap_handler_get_schedule(h);
        const struct kap_steps *steps = schedule.n ? kap_escalation_get_steps(v->ts, schedule, v->now_ns) : NULL;
        struct kap_escalation e = { .round = 1, .level = v->alert->level, .round_ns = INT64_MAX };
        int64_t starts_ns[KAP_SCHEDULE_STEPS] = { 0 };
        for (size_t k = 0; steps && k < steps->n; k++) {
            starts_ns[k] = find_converted_step_start(v, &steps->v[k]);
            e.round_ns = starts_ns[k] ? KAP_MIN(e.round_ns, starts_ns[k]) : e.round_ns;
            e.step = starts_ns[k] ? (uint8_t)k : e.step;
        }
        struct kap_escalation *to = e.round_ns < INT64_MAX && !kap_escalation_find(v->alert, schedule)
                                        ? kap_escalation_add(v->alert, kap_sym(schedule))
                                        : NULL;
        if (!to)
            continue;
        e.schedule = to->schedule;
        for (size_t k = 1; k <= e.step; k++)
            e.steps_ms[k] = (uint32_t)KAP_MIN(KAP_MAX(starts_ns[k] - e.round_ns, 0) / KAP_MS, (int64_t)UINT32_MAX);
        *to = e;
    }
}
