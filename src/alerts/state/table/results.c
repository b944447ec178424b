/* Records the results of deliveries in the notification log, and answers the questions of the dispatcher about what a
 * destination is known to have. table.h and table_internal.h describe the functions. */
#include "alerts/state/table/table_internal.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/contacts.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/incident_keys.h"
#include "base/memory/mem.h"

uint32_t kap_notification_tag(int64_t time_ns, enum kap_level level, uint32_t nth)
{
    if (nth == KAP_NTH_ACKNOWLEDGEMENT)
        return KAP_TAG_ACKNOWLEDGEMENT;
    return (uint32_t)(mix_hash(mix_hash(mix_hash((uint64_t)time_ns, level), nth), 0) >> 32);
}

/* The handler ID under which a former destination gets its recovery: "HANDLER@ADDRESS". */
#define FORMER_FORMAT "%.*s@%016llx"

void kap_alert_table_add_former(struct kap_topics *ts, const struct kap_nflog_entry *r, struct kap_buf *name)
{
    KAP_AUTO_BUF struct kap_buf own = { 0 };
    name = name ? name : &own;
    kap_buf_addf(name, FORMER_FORMAT, KAP_STR_ARG(kap_sym_str(r->handler)), (unsigned long long)r->destination.address);
    if (!r->destination.options || kap_map_get(ts->table.former_destinations, kap_buf_str(name)))
        return;
    struct kap_former_destination *f = KAP_NEW(struct kap_former_destination);
    f->options = r->destination.options;
    (void)kap_map_put(ts->table.former_destinations, kap_buf_str(name), f);
}

/* Returns the entry that a result belongs to, or NULL. A handler may have several entries. The one with this pending
 * notification is preferred, since the entry of a former address may have had the same tag. If a later notification has
 * replaced it, the newest entry counts. The result of a grouped message applies only to its own group. */
static struct kap_nflog_entry *find_for_result(const struct kap_active_alert *o,
                                               const struct kap_notification_result *n)
{
    struct kap_nflog_entry *found = NULL;
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        if (n->group && n->group != r->destination.address)
            continue;
        if (r->cause == KAP_CAUSE_FORMER_DESTINATION)
            kap_buf_addf(&name, FORMER_FORMAT, KAP_STR_ARG(kap_sym_str(r->handler)),
                         (unsigned long long)r->destination.address);
        if (!kap_str_eq(name.n ? kap_buf_str(&name) : kap_sym_str(r->handler), n->handler))
            continue;
        if (r->tag == n->tag && kap_nflog_is_pending(r))
            return r;
        found = found && found->queued_ns > r->queued_ns ? found : r;
    }
    return found;
}

struct kap_nflog_entry *kap_nflog_find_for_event(const struct kap_active_alert *o, const struct kap_event *ev,
                                                 struct kap_str handler)
{
    const uint32_t tag = kap_notification_tag(ev->time_ns, ev->level, ev->nth);
    return o ? find_for_result(o, &(struct kap_notification_result){ .handler = handler, .tag = tag }) : NULL;
}

/* Returns whether the row has a pending notification from before or during the latest change of the leader or merge.
 * The driver knows only whether the row has any deliveries, so the loss of one shows when all others have ended. */
static bool may_have_lost_delivery(const struct kap_topics *ts, const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nflog_count; i++)
        if (kap_nflog_is_pending(&o->nflog[i]) && o->nflog[i].queued_ns <= ts->table.inherited_until_ns)
            return true;
    return false;
}

/* A message may arrive after its row has begun a new episode, or was rebuilt from its event, without the entry of a
 * contact or a group. These are owed the recovery, for which a contact's address is looked up. Returns NULL for other
 * handlers. */
static struct kap_nflog_entry *add_entry_for_result(struct kap_active_alert *o, const struct kap_notification_result *n)
{
    const struct kap_sym *id = kap_sym(n->handler);
    const struct kap_handler *h = n->group ? kap_topic_find_handler(o->topic, id) : NULL;
    if (h && kap_handler_has_groups(h))
        return kap_nflog_add(o, id, (struct kap_destination){ n->group, h->destination.options });
    return kap_is_contact(n->handler) ? kap_nflog_add(o, id, (struct kap_destination){ 0 }) : NULL;
}

bool kap_topics_record_result(struct kap_topics *ts, const struct kap_notification_result *n)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, n->row.topic);
    const struct kap_state *st = t ? kap_state_find(t, n->row.id) : NULL;
    struct kap_active_alert *o = st ? st->active_alert : NULL;
    struct kap_nflog_entry *r = o ? find_for_result(o, n) : NULL;
    if (o && !r && n->result == KAP_RESULT_SENT && n->level != KAP_LEVEL_OK && n->tag != KAP_TAG_ACKNOWLEDGEMENT)
        r = add_entry_for_result(o, n);
    const bool is_list_changed = r && kap_nflog_note_listed_result(r, n, o->level);
    if (t && kap_is_contact(n->handler))
        kap_contacts_note_attempt(ts, t, n);
    /* Followers learn of a failed attempt only if the listed result changes and the row is logged. Otherwise the
     * attempt must not change the row. */
    if (r && (is_list_changed || n->result != KAP_RESULT_RETRYING)) {
        kap_nflog_note_result(r, n);
        if (!kap_row_is_at_rest(o))
            kap_row_set_timer(ts, o, 0);
        kap_row_note_change(ts, o);
        if (r->destination.options && n->result != KAP_RESULT_RETRYING && !kap_nflog_is_grouped(o, r))
            kap_incident_note_result(ts, o, r, n);
        if (r->destination.options && n->result == KAP_RESULT_SENT && n->level == KAP_LEVEL_OK)
            kap_incident_key_note_recovery(ts, o, r);
    }
    if (o && may_have_lost_delivery(ts, o))
        kap_row_set_timer(ts, o, 0);
    kap_unlock(&ts->lock);
    return is_list_changed;
}

bool kap_topics_may_be_open_at_handler(struct kap_topics *ts, struct kap_row_name row, struct kap_str handler)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    const struct kap_nflog_entry *latest = o ? kap_nflog_find_latest(o, handler) : NULL;
    /* The outcome of the earlier attempts is unknown if the row was rebuilt from its event, or if another leader has
     * made them. */
    bool may_be_open = handler.n && (!latest || o->is_nflog_assumed || !kap_nflog_is_pending(latest) ||
                                     !ts->table.is_leader || latest->queued_ns < ts->table.inherited_until_ns);
    for (size_t i = 0; o && i < o->nflog_count; i++)
        may_be_open |= kap_nflog_get_open_levels(&o->nflog[i]) &&
                       (handler.n == 0 || kap_str_eq(kap_sym_str(o->nflog[i].handler), handler));
    kap_unlock(&ts->lock);
    return may_be_open;
}

bool kap_topics_is_queued_again(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    const uint32_t tag = kap_notification_tag(ev->time_ns, ev->level, ev->nth);
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    const struct kap_nflog_entry *own = kap_nflog_find_for_event(o, ev, handler);
    const struct kap_nflog_entry *latest = own && own->tag == tag && kap_nflog_is_pending(own)
                                               ? kap_nflog_find_latest(o, handler)
                                               : NULL;
    const bool ret = latest && latest->tag != tag && latest->requested_level == ev->level &&
                     kap_nflog_is_pending(latest) && latest->cause == KAP_CAUSE_RECONCILE;
    kap_unlock(&ts->lock);
    return ret;
}

/* Returns the bits (1 << level) of the levels at which other rows with the same task and event ID are open at the
 * destination. */
static unsigned find_shared_levels(const struct kap_topics *ts, const struct kap_active_alert *o,
                                   struct kap_destination to)
{
    unsigned levels = 0;
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.by_alert, o->alert_hash, &at));)
        for (size_t i = 0; other != o && other->alert_hash == o->alert_hash && i < other->nflog_count; i++)
            if (other->nflog[i].destination.options == to.options && other->nflog[i].confirmed_level == other->level)
                levels |= 1U << other->level;
    return levels;
}

unsigned kap_topics_find_levels_to_end(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    const unsigned others = 0xeU & ~(1U << ev->level);
    unsigned levels = ev->previous == KAP_LEVEL_OK ? 0 : others;
    if (!ts)
        return levels;
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    const struct kap_nflog_entry *r = kap_nflog_find_for_event(o, ev, handler);
    if (r && (kap_nflog_get_open_levels(r) || ev->level != KAP_LEVEL_OK))
        levels = kap_nflog_get_open_levels(r) & others & ~find_shared_levels(ts, o, r->destination);
    kap_unlock(&ts->lock);
    return levels;
}
