/* Finds or creates the notification log entry of a handler. due_notifications.h and table_internal.h describe the
 * functions.
 *
 * An entry is identified by a handler ID and an address, and users may change both while an alert is open. The entry
 * that remains is an *orphan*. So that nobody is sent the alert twice or misses its recovery, four changes keep what
 * was sent:
 * - The handler is renamed, and takes the orphan over: adopt_orphan().
 * - It is renamed while the row is muted, so its new ID has an empty entry already: copy_from_orphan().
 * - It gets every event and has a new address, so its entry follows it: readdress_entry().
 * - A second handler sends to the same pinned address: kap_due_inherit_entry(). */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"

struct kap_destination kap_due_get_destination(struct kap_topics *ts, const struct kap_handler *h,
                                               const struct kap_event *ev)
{
    struct kap_handler_env env;
    if (!h->has_option_templates || !kap_handler_is_pinned(h))
        return h->destination;
    kap_topics_get_env(ts, h->type, &env);
    return kap_destination_of(h, ev, &env);
}

bool kap_nflog_is_orphan(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    const struct kap_handler *h = kap_topic_find_handler(o->topic, r->handler);
    if (h && kap_handler_has_groups(h))
        return false;
    return !h ||
           (!(h->has_option_templates && kap_handler_is_pinned(h)) && h->destination.address != r->destination.address);
}

/* Finds the orphaned entry that this address has under another handler ID, and assigns it to `h`. Such an entry remains
 * when a handler is renamed or gets another position in its script. Returns NULL if there is none. */
static struct kap_nflog_entry *adopt_orphan(const struct kap_active_alert *o, const struct kap_handler *h,
                                            uint64_t address)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->destination.address == address && !kap_is_contact(kap_sym_str(r->handler)) &&
            kap_nflog_is_orphan(o, r)) {
            r->handler = h->name;
            /* A notification that is pending under the former ID will not be sent, as that handler no longer exists. */
            if (kap_nflog_is_pending(r) && !kap_handler_gets_every_event(h))
                kap_nflog_note_unknown_level(r);
            return r;
        }
    }
    return NULL;
}

/* Copies what was sent from an orphaned entry with the same address into the unused entry `r`. A renamed handler exists
 * under both IDs for a moment. If the row is muted then, the new ID gets an empty entry, and would otherwise be sent
 * the alert again. */
static void copy_from_orphan(const struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count && r->is_out_of_date && !r->queued_ns && !r->destination.options; i++) {
        struct kap_nflog_entry *old = &o->nflog[i];
        if (old == r || old->destination.address != r->destination.address || !old->queued_ns ||
            kap_is_contact(kap_sym_str(old->handler)) || !kap_nflog_is_orphan(o, old))
            continue;
        kap_nflog_assume_sent(r, old->level, old->is_open, old->queued_ns);
    }
}

/* Finds an entry of the handler that may follow it to a new address, and sets that address. This applies to a handler
 * that gets every event, and to a converted contact, which has no address yet. Returns NULL if there is none. */
static struct kap_nflog_entry *readdress_entry(const struct kap_active_alert *o, const struct kap_handler *h,
                                               struct kap_destination to)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->handler == h->name &&
            (r->destination.address == 0 || (kap_handler_gets_every_event(h) && !r->destination.options))) {
            r->destination = to;
            return r;
        }
    }
    return NULL;
}

static bool has_orphans(const struct kap_active_alert *o, struct kap_nflog_pass *pass)
{
    if (pass->orphans == KAP_ORPHANS_UNKNOWN) {
        size_t i = 0;
        while (i < o->nflog_count &&
               (kap_is_contact(kap_sym_str(o->nflog[i].handler)) || !kap_nflog_is_orphan(o, &o->nflog[i])))
            i++;
        pass->orphans = i < o->nflog_count ? KAP_ORPHANS_SOME : KAP_ORPHANS_NONE;
    }
    return pass->orphans == KAP_ORPHANS_SOME;
}

/* Does what kap_nflog_find() does, but usually finds the entry at the first try. */
static struct kap_nflog_entry *find_in_pass(const struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                            const struct kap_sym *handler, uint64_t address)
{
    const size_t n = o->nflog_count - KAP_MIN(pass->nadded, (size_t)o->nflog_count);
    for (size_t tried = 0; tried < n; tried++) {
        struct kap_nflog_entry *r = &o->nflog[pass->next++ % n];
        if (r->handler == handler && r->destination.address == address)
            return r;
    }
    return NULL;
}

/* Returns whether the entry is that of an SMS and the contact makes calls, or the other way round. Both have the same
 * address, and a contact gets the ID of the one before it when that is deleted. */
static bool is_of_other_medium(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    struct kap_handler *former;
    struct kap_error ignored;
    if (!kap_handler_uses_phone(h) || !r->destination.options || r->destination.options == h->destination.options ||
        kap_destination_open(r->destination.options, h->type, h->id, NULL, &former, &ignored) != KAP_OK)
        return false;
    const bool differs = kap_handler_makes_calls(former) != kap_handler_makes_calls(h);
    kap_handler_unref(former);
    return differs;
}

struct kap_nflog_entry *kap_due_find_entry(const struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                           const struct kap_handler *h, struct kap_destination to)
{
    struct kap_nflog_entry *r = find_in_pass(o, pass, h->name, to.address);
    const bool may_use_orphan = !kap_is_contact(h->id) && (!r || r->is_out_of_date) && has_orphans(o, pass);
    if (r && may_use_orphan)
        copy_from_orphan(o, r);
    if (!r && may_use_orphan)
        r = adopt_orphan(o, h, to.address);
    if (!r && (may_use_orphan || kap_is_contact(h->id)))
        r = readdress_entry(o, h, to);
    if (r && is_of_other_medium(r, h))
        kap_nflog_init(r, h->name, to);
    if (r)
        r->destination = to;
    return r;
}

struct kap_nflog_entry *kap_due_ensure_entry(struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                             const struct kap_handler *h, struct kap_destination to, bool was_open)
{
    struct kap_nflog_entry *r = kap_due_find_entry(o, pass, h, to);
    if (r)
        return r;
    r = kap_nflog_add(o, h->name, to);
    pass->nadded++;
    if (was_open && !kap_handler_gets_every_event(h))
        kap_nflog_note_missed_event(r);
    return r;
}

bool kap_due_can_omit_entry(const struct kap_active_alert *o, const struct kap_handler *h, const struct kap_event *ev,
                            bool is_muted)
{
    const bool is_entry_useless = kap_handler_gets_every_event(h) && !h->rules.repeat_ns && !is_muted;
    return o->nflog_count && (is_entry_useless || o->topic->ndefined > KAP_NFLOG_MAX) &&
           kap_match_excludes_tags(h->match, ev);
}

void kap_due_inherit_entry(struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count && r->is_out_of_date && !r->queued_ns && r->destination.options; i++) {
        const struct kap_nflog_entry *other = &o->nflog[i];
        if (other->destination.address != r->destination.address || !other->is_open || other->level != o->level ||
            other->result == KAP_RESULT_REFUSED ||
            !kap_destinations_have_same_api_key(other->destination.options, r->destination.options))
            continue;
        kap_nflog_inherit_incident(r, other);
    }
}

struct kap_destination kap_due_get_present_destination(struct kap_reconcile *v, const struct kap_handler *h)
{
    return h->has_option_templates && kap_handler_is_pinned(h)
               ? kap_due_get_destination(v->ts, h, kap_reconcile_get_representative(v))
               : h->destination;
}

bool kap_due_has_destination(struct kap_reconcile *v, const struct kap_handler *h, const struct kap_nflog_entry *r)
{
    return kap_due_get_present_destination(v, h).address == r->destination.address;
}

struct kap_nflog_entry *kap_due_ensure_nflog_entry(struct kap_reconcile *v, const struct kap_handler *h)
{
    return kap_due_ensure_entry(v->alert, &(struct kap_nflog_pass){ 0 }, h, kap_due_get_present_destination(v, h),
                                !kap_is_contact(h->id));
}
