/* Implements brief_alerts.h, which pages for alerts that end before their escalation has begun. */
#include "alerts/state/escalation/brief_alerts.h"

#include "base/memory/mem.h"

static bool has_escalating_handler(const struct kap_topic *t)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++)
        if (h->type->escalates)
            return true;
    return false;
}

void kap_brief_alerts_decide_pages(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                                   int64_t wall_ns)
{
    const bool awaits_reconciling = o->timer_slot && o->wake_ns == 0;
    if (ev->level != KAP_LEVEL_OK || ev->is_replayed || ev->is_forced || o->level == KAP_LEVEL_OK ||
        !awaits_reconciling || !has_escalating_handler(o->topic))
        return;
    if (!ts->table.brief_pages)
        ts->table.brief_pages = KAP_NEW(struct kap_effects);
    struct kap_effects *pages = ts->table.brief_pages;
    struct kap_reconcile v = {
        .ts = ts, .alert = o, .effects = pages, .now_ns = wall_ns, .wake_ns = INT64_MAX, .is_ending = true
    };
    const size_t first = pages->n;
    kap_escalation_reconcile(&v);
    kap_reconcile_done(&v);
    for (size_t i = first; i < pages->n; i++)
        pages->v[i].time_ns = o->state->time_ns;
}

/* The result of a delivery names it by the time of the row's latest event, which the recovery has changed. So the
 * page's entry needs another tag, which the followers learn from the page's note. */
static void update_tag(struct kap_topics *ts, struct kap_effect *page, struct kap_arena *arena)
{
    struct kap_active_alert *o = kap_row_find(ts, page->row.topic, page->row.id);
    if (!o)
        return;
    const uint32_t tag = kap_notification_tag(page->time_ns, page->ev->level, page->ev->nth);
    for (struct kap_nflog_entry *entry = o->nflog; entry && entry < o->nflog + o->nflog_count; entry++)
        if (entry->tag == tag && kap_str_eq(kap_sym_str(entry->handler), page->handler))
            entry->tag = kap_notification_tag(o->state->time_ns, page->ev->level, page->ev->nth);
    page->note = kap_alert_table_make_note(o, page, arena);
    kap_row_note_change(ts, o);
}

void kap_brief_alerts_send_pages(struct kap_topics *ts)
{
    KAP_AUTO_FREE struct kap_effects *pages = KAP_STEAL(ts->table.brief_pages);
    if (!pages)
        return;
    kap_lock(&ts->lock);
    for (size_t i = 0; i < pages->n; i++)
        update_tag(ts, &pages->v[i], pages->arena);
    kap_unlock(&ts->lock);
    kap_effects_run(ts, pages);
}

void kap_brief_alerts_drop_pages(struct kap_topics *ts)
{
    KAP_AUTO_FREE struct kap_effects *pages = KAP_STEAL(ts->table.brief_pages);
    if (pages)
        kap_effects_clear(pages);
}
