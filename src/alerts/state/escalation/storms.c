/* Pages a person only once for a *storm*, which is the alerts of one task in the incident of one location, such as all
 * hosts of a failed rack. This applies to contacts whose service has incidents, such as PagerDuty. The leader uses it
 * when it reconciles a row of the alert table, and table_internal.h describes the functions.
 *
 * The first row of the storm that is due sends the page, and becomes its *holder*. The other rows are not sent to the
 * contact, and the holder's recovery waits until they have ended. If the page is closed, is refused or gets a lower
 * level, the next row is sent. So is a row that begins after the holder has lost its data (no_data.h), and one
 * that begins a further round after the holder has ended, as that has no rounds any more. The table's
 * driver may regroup the alerts of a storm at any time, but with these rules a wrong grouping costs a further page, and
 * never a missing one. */
#include "alerts/state/table/table_internal.h"

#include "alerts/notify/destination.h"
#include "alerts/state/lifecycle/no_data.h"
#include "base/time/duration.h"

/* How often an ended holder checks whether its storm is over, which the driver does not report. */
#define POLL_NS KAP_S

/* Returns whether the handler is a person's contact at a service that keeps incidents. */
static bool is_incident_contact(const struct kap_handler *h)
{
    return kap_is_contact(h->id) && h->type->deliver == KAP_DELIVER_INCIDENT;
}

bool kap_storm_applies(const struct kap_topics *ts, const struct kap_handler *h)
{
    return ts->opts.driver.find_storm && is_incident_contact(h);
}

static bool is_past_first_round(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nescalations; i++)
        if (o->escalations[i].round > 1)
            return true;
    return false;
}

const struct kap_nflog_entry *kap_storm_find_page(const struct kap_reconcile *v, const struct kap_handler *h)
{
    const struct kap_nflog_entry *r = kap_nflog_find(v->alert, h->name, h->destination.address);
    const struct kap_active_alert *holder;
    if (!v->storm.key || !is_incident_contact(h) || (r && kap_nflog_is_open(r)))
        return NULL;
    for (size_t at = 0; (holder = kap_table_match(&v->ts->table.by_storm, v->storm.key, &at));) {
        r = holder->storm_key == v->storm.key ? kap_nflog_find(holder, h->name, h->destination.address) : NULL;
        if (r && kap_nflog_is_open(r) && kap_nflog_get_handled_level(r) >= v->alert->level &&
            r->result != KAP_RESULT_REFUSED && !kap_no_data_is_new_problem(v->alert, holder) &&
            (holder->level != KAP_LEVEL_OK || !is_past_first_round(v->alert)))
            return r;
    }
    return NULL;
}

bool kap_storm_keeps_page(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    const bool keeps = v->alert->storm_key && v->storm.has_others && kap_nflog_is_open(r) && is_incident_contact(h);
    if (keeps)
        kap_reconcile_again(v, v->now_ns + POLL_NS);
    return keeps;
}

/* Returns whether the row has an open page at such a contact. */
static bool has_open_page(const struct kap_reconcile *v)
{
    bool has_page = false;
    for (size_t i = 0; i < v->alert->nflog_count && !has_page; i++) {
        const struct kap_nflog_entry *r = &v->alert->nflog[i];
        const struct kap_str id = kap_sym_str(r->handler);
        struct kap_handler *h = kap_nflog_is_open(r) && kap_is_contact(id) ? kap_topics_find_contact(v->ts, id) : NULL;
        has_page = h && is_incident_contact(h);
        kap_handler_unref(h);
    }
    return has_page;
}

void kap_storm_reconcile(struct kap_reconcile *v, bool has_changed)
{
    const uint32_t key = v->storm.key && has_open_page(v) ? v->storm.key : 0;
    if (v->alert->storm_key && (has_changed || key != v->alert->storm_key))
        /* The rows that relied on this row's page have to be reconciled. */
        kap_topic_mark_changed(v->ts, v->alert->topic);
    v->alert->storm_key = key;
}

void kap_storm_index(struct kap_topics *ts, struct kap_active_alert *o, uint32_t key)
{
    if (o->indexed_storm_key == key)
        return;
    if (o->indexed_storm_key)
        kap_table_remove(&ts->table.by_storm, o->indexed_storm_key, o);
    o->indexed_storm_key = key;
    o->is_storm_acknowledged = false;
    if (key)
        kap_table_add(&ts->table.by_storm, key, o);
}
