/* A *storm* is the alerts of one task in the incident of a location. A contact whose service has incidents, such as PagerDuty,
 * gets one page for it: that of the first row that is due. That row *holds* the page. The other rows are not sent to the contact,
 * and the holder's end waits until they are over. If the page is closed, is refused or gets a lower level, the next row is sent.
 * So a mistake about a storm, whose alerts the driver may group anew at any time, costs a further page and never a missing one. */
#include "alerts/state/table_internal.h"

#include "alerts/notify/destination.h"
#include "base/duration.h"

#define POLL_NS KAP_S /* the driver does not report the end of a storm */

static bool has_incidents(const struct kap_handler *h)
{
    return kap_is_contact(h->id) && h->type->deliver == KAP_DELIVER_INCIDENT;
}

bool kap_storm_applies(const struct kap_topics *ts, const struct kap_handler *h)
{
    return ts->opts.driver.storm && has_incidents(h);
}

const struct kap_nflog_entry *kap_storm_page(const struct kap_reconcile *v, const struct kap_handler *h)
{
    const struct kap_nflog_entry *r = kap_nflog_find(v->o, h->name, h->destination.address);
    const struct kap_active_alert *holder;
    if (!v->storm.key || !has_incidents(h) || (r && r->is_open))
        return NULL;
    for (size_t at = 0; (holder = kap_table_match(&v->ts->table.holders, v->storm.key, &at));) {
        r = holder->storm == v->storm.key ? kap_nflog_find(holder, h->name, h->destination.address) : NULL;
        if (r && r->is_open && r->level >= v->o->level && r->result != KAP_RESULT_REFUSED)
            return r;
    }
    return NULL;
}

bool kap_storm_keeps_page(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    const bool keeps = v->o->storm && v->storm.has_others && r->is_open && has_incidents(h);
    if (keeps)
        kap_reconcile_again(v, v->now_ns + POLL_NS);
    return keeps;
}

static bool holds_page(const struct kap_reconcile *v)
{
    bool holds = false;
    for (size_t i = 0; i < v->o->nflog_count && !holds; i++) {
        const struct kap_nflog_entry *r = &v->o->nflog[i];
        const struct kap_str id = kap_sym_str(r->handler);
        struct kap_handler *h = r->is_open && kap_is_contact(id) ? kap_topics_contact(v->ts, id) : NULL;
        holds = h && has_incidents(h);
        kap_handler_unref(h);
    }
    return holds;
}

void kap_storm_reconcile(struct kap_reconcile *v, bool has_changed)
{
    const uint32_t key = v->storm.key && holds_page(v) ? v->storm.key : 0;
    if (v->o->storm && (has_changed || key != v->o->storm))
        kap_topic_changed(v->ts, v->o->topic); /* rows that relied on its page are reviewed */
    v->o->storm = key;
}

void kap_storm_index(struct kap_topics *ts, struct kap_active_alert *o, uint32_t key)
{
    if (o->held_storm == key)
        return;
    if (o->held_storm)
        kap_table_remove(&ts->table.holders, o->held_storm, o);
    o->held_storm = key;
    o->is_storm_answered = false;
    if (key)
        kap_table_add(&ts->table.holders, key, o);
}
