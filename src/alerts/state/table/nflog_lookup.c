/* Finds or creates the notification log entry of a handler. due_notifications.h and table_internal.h describe the
 * functions.
 *
 * An entry is identified by a handler ID and an address, and users may change both while an alert is open. The entry
 * that remains is an *orphan*. So that nobody is sent the alert twice or misses its recovery, a handler that has no
 * record of its own continues the one that its destination has. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"

struct kap_destination kap_due_get_destination(struct kap_reconcile *v, const struct kap_handler *h)
{
    struct kap_handler_env env;
    if (!h->has_option_templates || !kap_handler_is_pinned(h))
        return h->destination;
    kap_topics_get_env(v->ts, h->type, &env);
    return kap_destination_of(h, v->event ? v->event : kap_reconcile_get_representative(v), &env);
}

bool kap_due_has_destination(struct kap_reconcile *v, const struct kap_handler *h, const struct kap_nflog_entry *r)
{
    return kap_due_get_destination(v, h).address == r->destination.address;
}

bool kap_nflog_is_orphan(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    const struct kap_handler *h = kap_topic_find_handler(o->topic, r->handler);
    if (kap_nflog_is_contact(r) || (h && kap_handler_has_groups(h)))
        return false;
    return !h ||
           (!(h->has_option_templates && kap_handler_is_pinned(h)) && h->destination.address != r->destination.address);
}

static bool has_orphans(const struct kap_active_alert *o, struct kap_nflog_pass *pass)
{
    for (size_t i = 0; pass->orphans == KAP_ORPHANS_UNKNOWN; i++)
        if (i == o->nflog_count || kap_nflog_is_orphan(o, &o->nflog[i]))
            pass->orphans = i == o->nflog_count ? KAP_ORPHANS_NONE : KAP_ORPHANS_SOME;
    return pass->orphans == KAP_ORPHANS_SOME;
}

/* Returns the entry that the handler takes over, or NULL. That is the orphan which its address has from before a
 * rename. A handler that gets every event also keeps its entry at a new address, and a converted contact has no address
 * yet. */
static struct kap_nflog_entry *find_former_entry(const struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                                 const struct kap_handler *h, uint64_t address)
{
    const bool is_contact = kap_is_contact(h->id);
    for (size_t i = 0; i < o->nflog_count && (is_contact || has_orphans(o, pass)); i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->destination.address == address
                ? !is_contact && kap_nflog_is_orphan(o, r)
                : r->handler == h->name &&
                      (r->destination.address == 0 || (kap_handler_gets_every_event(h) && !r->destination.options)))
            return r;
    }
    return NULL;
}

/* Returns the entry of another handler whose incident at this pinned address has the row's level, or NULL. */
static const struct kap_nflog_entry *find_shared_entry(const struct kap_active_alert *o, struct kap_destination to)
{
    for (const struct kap_nflog_entry *r = o->nflog; to.options && r < o->nflog + o->nflog_count; r++)
        if (r->destination.address == to.address && r->result == KAP_RESULT_SENT && kap_nflog_is_open(r) &&
            kap_nflog_get_handled_level(r) == o->level &&
            kap_destinations_have_same_api_key(r->destination.options, to.options))
            return r;
    return NULL;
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

/* Gives a former entry to the handler. A request that is pending under another ID is sent only by a handler that gets
 * every event. A new address of such a handler gets the alert after a silence, during which it may have missed events.
 */
static void take_over_entry(struct kap_reconcile *v, struct kap_nflog_entry *r, const struct kap_handler *h)
{
    if (r->handler != h->name ? kap_nflog_is_pending(r) && !kap_handler_gets_every_event(h)
                              : r->destination.address && kap_nflog_is_open(r) && kap_reconcile_get_mutes(v))
        kap_nflog_make_due_again(r);
    if (r->handler == h->name && r->destination.address && kap_nflog_is_open(r))
        kap_nflog_forget_listed_result(r); /* The listed result belongs to the former address. */
    r->handler = h->name;
}

struct kap_nflog_entry *kap_due_get_entry(struct kap_reconcile *v, struct kap_nflog_pass *pass,
                                          const struct kap_handler *h, bool creates)
{
    const struct kap_destination to = kap_due_get_destination(v, h);
    struct kap_nflog_entry *r = find_in_pass(v->alert, pass, h->name, to.address);
    const bool is_unused = !r || (!r->queued_ns && !r->is_skipped && !kap_nflog_may_be_open(r));
    struct kap_nflog_entry *former = is_unused ? find_former_entry(v->alert, pass, h, to.address) : NULL;
    if (former && r) { /* A renamed handler exists under both IDs for a moment. Its unused entry becomes the orphan. */
        r->handler = former->handler;
        r->destination = former->destination;
    }
    if (former) {
        take_over_entry(v, r = former, h);
    } else if (!r && creates) {
        r = kap_nflog_add(v->alert, h->name, to);
        pass->nadded++;
    }
    if (!r)
        return NULL;
    const struct kap_nflog_entry *shared = is_unused && !former && !v->event && !kap_is_contact(h->id)
                                               ? find_shared_entry(v->alert, to)
                                               : NULL;
    if (shared || is_of_other_medium(r, h))
        kap_nflog_copy(r, shared ? shared : &(struct kap_nflog_entry){ 0 });
    r->destination = to;
    return r;
}

/* An entry matters if the handler is changed so that it matches. Without one, a handler that gets only the latest state
 * would count as new. So such handlers keep their entries while the log has space for all. Beyond that, their entries
 * would displace those of the handlers that were sent the alert. The first entry shows that the topic had handlers. */
bool kap_due_can_omit_entry(const struct kap_active_alert *o, const struct kap_handler *h, const struct kap_event *ev,
                            bool is_muted)
{
    const bool is_entry_useless = kap_handler_gets_every_event(h) && !h->rules.repeat_ns && !is_muted;
    return o->nflog_count && (is_entry_useless || o->topic->ndefined > KAP_NFLOG_MAX) &&
           kap_match_excludes_tags(h->match, ev);
}
