/* Decides which notifications are due to a handler, both for a new event and when the leader reconciles a row of the
 * alert table. Each decision is recorded in the row's *notification log*, which has an entry (`r`) for each
 * destination. A destination is *pinned* if it keeps incidents, like PagerDuty, or is a person's contact.
 * active_alert.h and table_internal.h define the other terms.
 *
 * The first of these rules that applies decides:
 * 1. A pinned destination that was sent the alert is sent the recovery, even if the row is muted or the handler was
 *    changed or removed. The recovery waits for other alerts with the same event ID that are open there.
 * 2. While the row is muted, or outside the handler's hours, the handler is sent nothing and becomes *out of date*.
 * 3. A handler is sent each new event that it matches, but not the recovery of an alert that it has missed.
 * 4. After its endpoint has refused a notification, a handler is sent nothing else until its definition or
 *    the configuration of its service changes.
 * 5. A handler that is out of date, and has or may have another level, is sent the present state.
 * 6. A handler with `repeat` is sent an open alert again after that time.
 *
 * Without muting and refusals, only rule 3 applies to handlers with `deliver: all`, which is how Kapacitor 1.5.7 treats
 * every handler. For a handler with `group`, groups.c and group_flush.c apply the rules to all alerts of a group
 * together. */
#include "alerts/state/table/table_internal.h"

#include "alerts/notify/destination.h"
#include "alerts/notify/service.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/evaluations.h"
#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* --- Muting and hours --- */

/* Adds the mute reason of a matching silence or acknowledgement to the bits at `ctx`. */
static void add_mute_reason(void *ctx, const struct kap_silence *s)
{
    *(unsigned *)ctx |= s->is_acknowledgement ? KAP_MUTED_ACKNOWLEDGED : KAP_MUTED_SILENCE;
}

/* Stores the topics whose silences apply to the row, and returns their number. They are the row's own topic, the other
 * topic of its alert node, and the topic that it was moved from. */
static size_t get_silence_topics(const struct kap_active_alert *o, const struct kap_sym *ret[3])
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
    const size_t n = o ? get_silence_topics(o, topics) : 1;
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
    const size_t n = ts->opts.silences && kap_silences_any(ts->opts.silences) ? get_silence_topics(o, topics) : 0;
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

/* --- Notification log entries --- */

static bool is_pinned(const struct kap_handler *h)
{
    return h->destination.options != NULL;
}

/* Returns whether the handler gets every event (`deliver: all`, or an internal handler), and not just the latest
 * state. */
static bool gets_every_event(const struct kap_handler *h)
{
    return h->type->internal || h->rules.deliver < KAP_DELIVER_NEWEST;
}

/* Returns where the handler sends this event. For a pinned handler with templates in its options, that depends on the
 * event. */
static struct kap_destination get_destination(struct kap_topics *ts, const struct kap_handler *h,
                                              const struct kap_event *ev)
{
    struct kap_handler_env env;
    if (!h->has_option_templates || !is_pinned(h))
        return h->destination;
    kap_topics_get_env(ts, h->type, &env);
    return kap_destination_of(h, ev, &env);
}

/* Returns whether the entry's handler was removed or has another address now. Entries of handlers with `group` are left
 * to groups.c. */
static bool is_orphan(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    const struct kap_handler *h = kap_topic_find_handler(o->topic, r->handler);
    if (h && kap_handler_has_groups(h))
        return false;
    return !h || (!(h->has_option_templates && is_pinned(h)) && h->destination.address != r->destination.address);
}

/* Finds the orphaned entry that this address has under another handler ID, and assigns it to `h`. Such an entry remains
 * when a handler is renamed or gets another position in its script. Returns NULL if there is none. */
static struct kap_nflog_entry *adopt_orphan(const struct kap_active_alert *o, const struct kap_handler *h,
                                            uint64_t address)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->destination.address == address && !kap_is_contact(kap_sym_str(r->handler)) && is_orphan(o, r)) {
            r->handler = h->name;
            /* A notification that is pending under the former ID will not be sent, as that handler no longer exists. */
            if (kap_nflog_is_pending(r) && !gets_every_event(h))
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
            kap_is_contact(kap_sym_str(old->handler)) || !is_orphan(o, old))
            continue;
        kap_nflog_assume_sent(r, old->level, old->is_open, old->queued_ns);
    }
}

/* Finds an entry of the handler that may follow it to a new address, and sets that address. This applies to a handler
 * that gets every event, and to a contact that release 0.2.0 stored without an address. Returns NULL if there is
 * none. */
static struct kap_nflog_entry *readdress_entry(const struct kap_active_alert *o, const struct kap_handler *h,
                                               struct kap_destination to)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->handler == h->name &&
            (r->destination.address == 0 || (gets_every_event(h) && !r->destination.options))) {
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
        while (i < o->nflog_count && (kap_is_contact(kap_sym_str(o->nflog[i].handler)) || !is_orphan(o, &o->nflog[i])))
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

/* Returns the existing entry for the handler and destination, even after a rename or a change of address, or NULL. */
static struct kap_nflog_entry *find_entry(const struct kap_active_alert *o, struct kap_nflog_pass *pass,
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

/* Returns the entry for the handler and destination, and creates it if necessary. A destination that is new to a row
 * that `was_open` has missed the start of the alert. So it is out of date, unless its handler gets every event. */
static struct kap_nflog_entry *ensure_entry(struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                            const struct kap_handler *h, struct kap_destination to, bool was_open)
{
    struct kap_nflog_entry *r = find_entry(o, pass, h, to);
    if (r)
        return r;
    r = kap_nflog_add(o, h->name, to);
    pass->nadded++;
    if (was_open && !gets_every_event(h))
        kap_nflog_note_missed_event(r);
    return r;
}

/* Returns whether the handler needs no new entry, because its `match` is for alerts with other tags. Otherwise each row
 * of a topic with a handler for each service would have an entry for all of them.
 *
 * An entry matters if the handler is changed so that it matches. Without one, a handler that gets only the latest state
 * would count as new. So such handlers keep their entries while the log has space for all. Beyond that, their entries
 * would displace those of the handlers that were sent the alert. The first entry shows that the topic had handlers. */
static bool can_omit_entry(const struct kap_active_alert *o, const struct kap_handler *h, const struct kap_event *ev,
                           bool is_muted)
{
    const bool is_entry_useless = gets_every_event(h) && !h->rules.repeat_ns && !is_muted;
    return o->nflog_count && (is_entry_useless || o->topic->ndefined > KAP_NFLOG_MAX) &&
           kap_match_excludes_tags(h->match, ev);
}

/* Does what ensure_entry() does, but returns NULL if the handler has no entry and needs none. */
static struct kap_nflog_entry *get_entry_for_event(struct kap_new_event *e, const struct kap_handler *h,
                                                   struct kap_destination to, bool is_muted, bool was_open)
{
    return can_omit_entry(e->alert, h, e->ev, is_muted) ? find_entry(e->alert, &e->pass, h, to)
                                                        : ensure_entry(e->alert, &e->pass, h, to, was_open);
}

uint32_t kap_notification_tag(int64_t time_ns, enum kap_level level, uint32_t nth)
{
    if (nth == KAP_NTH_ACKNOWLEDGEMENT)
        return KAP_TAG_ACKNOWLEDGEMENT;
    return (uint32_t)(mix_hash(mix_hash(mix_hash((uint64_t)time_ns, level), nth), 0) >> 32);
}

uint32_t kap_due_get_handler_version(const struct kap_handler *h)
{
    return h ? h->version ^ kap_service_get_version(h->type) : 0;
}

/* Describes the notification of the row's event `ev`, as if a new event had caused it. `h` is NULL for a former
 * destination. */
static struct kap_queued_notification describe_notification(const struct kap_handler *h,
                                                            const struct kap_active_alert *o,
                                                            const struct kap_event *ev, int64_t wall_ns)
{
    return (struct kap_queued_notification){ .level = ev->level,
                                             .cause = KAP_CAUSE_NEW_EVENT,
                                             .is_internal = h && h->type->internal,
                                             .queued_ns = wall_ns,
                                             .tag = kap_notification_tag(o->state->time_ns, ev->level, ev->nth),
                                             .handler_version = kap_due_get_handler_version(h) };
}

/* Records that the new event was queued for the handler. */
static void record_event(const struct kap_new_event *e, struct kap_nflog_entry *r, const struct kap_handler *h)
{
    const struct kap_queued_notification n = describe_notification(h, e->alert, e->ev, e->wall_ns);
    kap_nflog_note_queued(r, &n, e->alert->level);
}

void kap_due_note_missed_change(const struct kap_new_event *e, const struct kap_handler *h)
{
    for (size_t i = 0; i < e->alert->nflog_count && e->has_changed; i++)
        if (e->alert->nflog[i].handler == h->name)
            kap_nflog_note_missed_event(&e->alert->nflog[i]);
}

bool kap_due_is_refused(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return r->result == KAP_RESULT_REFUSED &&
           (!h || (kap_due_get_handler_version(h) == r->handler_version && h->replaces_ns <= r->queued_ns &&
                   kap_service_get_retry_time(h->type) <= r->queued_ns));
}

/* --- Recoveries at pinned destinations --- */

static bool is_of_same_alert(const struct kap_topics *ts, const struct kap_active_alert *o,
                             const struct kap_active_alert *x)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));)
        if (other == x)
            return true;
    return false;
}

/* Returns whether another alert with this event ID is open at the address. The service has one incident for an event
 * ID, whichever topics and tasks report it, so only the last row sends the recovery. `o` is NULL if the row has no
 * active alert. */
static bool is_open_elsewhere(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str id,
                              uint64_t address)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.pinned, kap_str_hash(id), &at));) {
        if (other->level == KAP_LEVEL_OK || !kap_str_eq(kap_state_id(other->state), id))
            continue;
        for (size_t i = 0; i < other->nflog_count; i++)
            if (other->nflog[i].is_open && other->nflog[i].destination.address == address &&
                !(o && is_of_same_alert(ts, o, other)))
                return true;
    }
    return false;
}

/* Returns whether the entry's service has one incident for each event ID, which other rows may share. `h` is NULL if
 * the handler no longer exists. */
static bool has_incidents(const struct kap_topics *ts, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    KAP_AUTO_ARENA struct kap_arena *arena = h ? NULL : kap_arena_new_small();
    if (!r->destination.options) /* Only a damaged entry lacks the options. */
        return true;
    const struct kap_handler_type *type = h ? h->type
                                            : kap_topics_find_type(ts,
                                                                   kap_destination_kind(r->destination.options, arena));
    /* The recovery of another row would not end this row's alert at such a service. */
    if (type && type->alert_per_level)
        return false;
    return !kap_is_contact(kap_sym_str(r->handler)) || (type && type->deliver == KAP_DELIVER_INCIDENT);
}

static bool is_phone_contact(const struct kap_handler *h)
{
    return h && kap_is_contact(h->id) && kap_handler_uses_phone(h);
}

/* Returns whether the recovery of this episode was queued for a repetition of the contact (destination.h). */
static bool is_recovery_queued_for(const struct kap_active_alert *o, const struct kap_handler *contact)
{
    const uint64_t key = kap_contact_make_key(contact->id, contact->destination);
    for (const struct kap_nflog_entry *r = o->nflog; r < o->nflog + o->nflog_count; r++)
        if (r->handler != contact->name && !r->is_open && r->queued_ns >= o->timestamps.reached_ns[KAP_LEVEL_OK] &&
            kap_nflog_is_of_contact(r, key))
            return true;
    return false;
}

/* Returns whether a pinned destination has to be sent the recovery `ev`. `h` is NULL if the handler no longer
 * exists. */
static bool needs_recovery(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                           struct kap_handler *h, const struct kap_event *ev)
{
    if ((!r->is_open && !r->is_uncertain) || (h && kap_handler_makes_calls(h)))
        return false;
    if (is_phone_contact(h) && (r->confirmed_level == KAP_LEVEL_OK || is_recovery_queued_for(o, h)))
        return false;
    if (h && !kap_is_contact(h->id) && h->rules.end != KAP_END_ALWAYS && !kap_topic_matches_event(o->topic, h, ev))
        return false;
    return !has_incidents(ts, r, h) || !is_open_elsewhere(ts, o, kap_state_id(o->state), r->destination.address);
}

/* --- New events --- */

/* Returns whether the handler can be sent this event directly. A handler that escalates normally notifies people
 * through escalation.c. A backtest has no schedules, so there it counts the events that it would escalate. */
static bool is_candidate(const struct kap_topics *ts, const struct kap_handler *h, const struct kap_event *ev)
{
    return !h->disabled && !(h->type->escalates && ts->schedules.steps) && (h->type->internal || !ev->is_internal_only);
}

/* Returns whether the event is muted for the handler, or falls outside its hours. */
static bool is_muted_or_off(const struct kap_new_event *e, const struct kap_handler *h)
{
    return kap_due_is_muted(h, e->mutes) || !kap_handler_is_in_hours(h, e->wall_ns);
}

/* Decides whether a pinned handler gets this recovery, and updates its entry. */
static bool decide_pinned_recovery(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_nflog_entry *r = e->alert->level == KAP_LEVEL_OK
                                    ? find_entry(e->alert, &e->pass, h, get_destination(ts, h, e->ev))
                                    : NULL;
    struct kap_event ev = kap_event_borrow(e->ev);
    /* The preceding event may have been the recovery of another group, so the row's previous level is used. */
    ev.level_before = e->alert->previous;
    const bool sends = r && needs_recovery(ts, e->alert, r, h, &ev);
    if (sends)
        record_event(e, r, h);
    else if (r)
        kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, e->alert->level);
    return sends;
}

/* Leaves a pinned handler's notification to reconciling, and returns false. This is for groups that share an event ID.
 * As in Kapacitor 1.5.7, the incident is sent the events of each group that are not OK. Reconciling sends it the
 * remaining level when one group recovers, and any change of the row's level that changed() in its `match` would
 * miss. */
static bool defer_to_reconcile(struct kap_new_event *e, const struct kap_handler *h)
{
    kap_due_note_missed_change(e, h);
    e->needs_reconcile |= e->has_changed;
    return false;
}

/* Returns whether a handler that gets only the newest state must not be sent the row's latest event, because that is
 * the recovery of one source and another one keeps the row open. A chat would end on "Resolved" otherwise. The recovery
 * stands if the handler's `match` excludes that other source at every level, as its end would not be sent. */
static bool skips_partial_recovery(struct kap_reconcile *v, struct kap_handler *h)
{
    if (v->alert->state->level != KAP_LEVEL_OK || v->alert->level == KAP_LEVEL_OK || gets_every_event(h))
        return false;
    if (!h->match)
        return true;
    struct kap_event remaining = kap_event_borrow(kap_reconcile_get_representative(v));
    remaining.previous = remaining.level_before = KAP_LEVEL_OK;
    for (int level = KAP_LEVEL_CRITICAL; level > KAP_LEVEL_OK; level--) {
        remaining.level = (enum kap_level)level;
        if (kap_topic_matches_event(v->alert->topic, h, &remaining))
            return true;
    }
    return false;
}

/* Leaves a recovery to reconciling if skips_partial_recovery() applies, and returns whether it does. Reconciling sends
 * the remaining level, unless the handler has that already. */
static bool defer_partial_recovery(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_reconcile v = { .ts = ts, .alert = e->alert };
    const bool defers = e->alert && skips_partial_recovery(&v, h);
    kap_reconcile_done(&v);
    struct kap_nflog_entry *r = defers ? find_entry(e->alert, &e->pass, h, h->destination) : NULL;
    if (r)
        kap_nflog_note_missed_event(r);
    e->needs_reconcile |= defers;
    return defers;
}

/* Returns whether the handler's `match` accepts the new event. A handler that has skipped the recoveries of other
 * sources must see the last one as a change. */
static bool matches_new_event(const struct kap_new_event *e, struct kap_handler *h)
{
    if (!h->match || e->alert->level != KAP_LEVEL_OK || gets_every_event(h))
        return kap_topic_matches_event(e->topic, h, e->ev);
    struct kap_event recovery = kap_event_borrow(e->ev);
    recovery.level_before = e->alert->previous;
    return kap_topic_matches_event(e->topic, h, &recovery);
}

/* Returns whether a handler gets a recovery, given whether its `match` accepts it. It gets none if it missed the alert.
 * With `always-end`, it gets one for each alert that it was sent. */
static bool should_send_recovery(const struct kap_nflog_entry *r, const struct kap_handler *h, bool matches)
{
    const bool has_missed_alert = r->level == KAP_LEVEL_OK && !r->is_uncertain &&
                                  (r->is_out_of_date || r->result == KAP_RESULT_REFUSED);
    return !has_missed_alert && (matches || (h->rules.end == KAP_END_ALWAYS && r->is_open));
}

bool kap_due_decide_event(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    const struct kap_event *ev = e->ev;
    const bool is_ok = ev->level == KAP_LEVEL_OK;
    e->needs_reconcile |= h->type->escalates && !is_ok && (e->has_changed || h->match);
    if (kap_handler_has_groups(h))
        kap_groups_note_event(e, h);
    if (!is_candidate(ts, h, ev) || kap_handler_has_groups(h))
        return false;
    /* Quiet recoveries, and OK events of a row that was not open, are not recorded in the notification log. */
    if (ev->is_quiet || (is_ok && !e->was_open))
        return (!ev->is_quiet || h->type->passes_states) && !is_muted_or_off(e, h) &&
               kap_topic_matches_event(e->topic, h, ev) &&
               !(is_pinned(h) && is_open_elsewhere(ts, e->alert, ev->id, get_destination(ts, h, ev).address));
    if (is_pinned(h) && e->alert->level != KAP_LEVEL_OK &&
        (is_ok || (e->has_changed && e->was_open && h->match &&
                   (e->alert->level != ev->level || ev->level_before == ev->level))))
        return defer_to_reconcile(e, h);
    if (is_ok && is_pinned(h))
        return decide_pinned_recovery(ts, e, h);
    if (is_ok && defer_partial_recovery(ts, e, h))
        return false;
    const bool is_muted = is_muted_or_off(e, h);
    struct kap_nflog_entry *r = get_entry_for_event(e, h, get_destination(ts, h, ev), is_muted, e->was_open);
    if (!r)
        return false;
    if (is_muted) {
        /* Reconciling a muted row sets no timer for the handler's hours, and this event may have ended the muting. */
        e->needs_reconcile |= h->rules.nhours && (!r->is_out_of_date || e->has_changed || !e->alert->timer_slot);
        kap_nflog_note_missed_event(r);
        if (r->result == KAP_RESULT_REFUSED && e->has_changed && !is_ok) /* The refusal concerned another level. */
            kap_nflog_forget_refusal(r);
        return false;
    }
    bool sends = matches_new_event(e, h);
    if (is_ok)
        sends = should_send_recovery(r, h, sends);
    if (sends)
        record_event(e, r, h);
    else if (!is_ok && (r->is_out_of_date || r->is_uncertain || r->result == KAP_RESULT_REFUSED))
        /* The level may have changed for this handler, which changed() in its `match` does not see in this event. */
        e->needs_reconcile = true;
    /* An incident follows the level of the row, and not that of a lower group. */
    else if (!is_pinned(h) || ev->level == e->alert->level)
        kap_nflog_note_up_to_date(r, ev->level, e->alert->level);
    /* The row may have no timer, or one that fires after the repetition is due. */
    e->needs_reconcile |= h->rules.repeat_ns && !is_ok &&
                          (!e->alert->timer_slot || e->alert->wake_ns - e->wall_ns > h->rules.repeat_ns);
    return sends;
}

/* Handles the entries whose handler no longer exists, and which therefore miss this event. A pinned one is marked as
 * out of date, so that it is updated if it gets a handler again. The others are removed. */
static void mark_orphans_out_of_date(struct kap_active_alert *o)
{
    for (size_t i = o->nflog_count; i-- > 0;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const enum kap_level level = r->destination.options ? o->level : o->state->level;
        if (r->level == level || kap_is_contact(kap_sym_str(r->handler)) || !is_orphan(o, r))
            continue;
        kap_nflog_note_missed_event(r);
        if (!r->destination.options)
            kap_nflog_remove(o, r);
    }
}

void kap_due_finish_event(struct kap_new_event *e)
{
    struct kap_active_alert *o = e->alert;
    if (o->level != KAP_LEVEL_OK) {
        mark_orphans_out_of_date(o);
        e->needs_reconcile |= e->has_changed && (o->nescalations || o->sources[0].expires_ns);
        return;
    }
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (e->ev->is_quiet) /* With noRecoveries(), the next alert counts as a new one for all destinations. */
            kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, o->level);
        e->needs_reconcile |= r->is_open && (r->destination.options || !r->is_out_of_date);
        /* Otherwise the orphaned entry would keep the active alert for ever. */
        e->needs_reconcile |= r->is_out_of_date && is_orphan(o, r);
    }
}

bool kap_due_decide_repetition(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    if (!is_candidate(ts, h, e->ev) || h->type->internal || (is_pinned(h) && e->alert) || e->ev->is_quiet ||
        kap_handler_has_groups(h))
        /* Pinned destinations need no repetition, because merging the rows has marked those that may differ. */
        return false;
    /* A skipped recovery is treated like a muted event: reconciling repeats the remaining level instead. */
    const bool is_muted = is_muted_or_off(e, h) || defer_partial_recovery(ts, e, h);
    struct kap_nflog_entry *r = e->alert ? get_entry_for_event(e, h, h->destination, is_muted, false) : NULL;
    const bool sends = !is_muted && kap_topic_matches_event(e->topic, h, e->ev);
    if (r && is_muted) {
        kap_nflog_note_unknown_level(r);
    } else if (r && sends && !kap_nflog_is_pending(r)) {
        /* The former result may be that of a lower level from the other side of a partition. Until the repetition
         * arrives, the alert would seem to have reached nobody. */
        record_event(e, r, h);
    } else if (r && sends) {
        kap_nflog_note_queued_again(r, e->ev->level, e->alert->level);
    } else if (r) {
        kap_nflog_note_up_to_date(r, e->ev->level, e->alert->level);
    }
    return sends;
}

/* --- Reconciling --- */

/* Returns whether the handler is sent the level of the row. The others are sent the latest event of any source, which
 * is what the topic shows. `h` is NULL for a former destination. */
static bool follows_row(struct kap_reconcile *v, struct kap_handler *h)
{
    return !h || is_pinned(h) || h->type->escalates || kap_handler_has_groups(h) || skips_partial_recovery(v, h);
}

static struct kap_event *get_event_to_send(struct kap_reconcile *v, struct kap_handler *h)
{
    return follows_row(v, h) ? kap_reconcile_get_representative(v) : kap_reconcile_get_latest(v);
}

/* Returns where the handler would send the row's alert now. */
static struct kap_destination get_present_destination(struct kap_reconcile *v, const struct kap_handler *h)
{
    return h->has_option_templates && is_pinned(h) ? get_destination(v->ts, h, kap_reconcile_get_representative(v))
                                                   : h->destination;
}

bool kap_due_has_destination(struct kap_reconcile *v, const struct kap_handler *h, const struct kap_nflog_entry *r)
{
    return get_present_destination(v, h).address == r->destination.address;
}

struct kap_nflog_entry *kap_due_ensure_nflog_entry(struct kap_reconcile *v, const struct kap_handler *h)
{
    return ensure_entry(v->alert, &(struct kap_nflog_pass){ 0 }, h, get_present_destination(v, h),
                        !kap_is_contact(h->id));
}

/* The function changed() in the expression compares the event's level with `previous`. */
bool kap_due_matches(struct kap_reconcile *v, struct kap_handler *h, enum kap_level previous)
{
    if (!h->match)
        return true;
    const struct kap_event *sent = get_event_to_send(v, h);
    if (kap_match_excludes_tags(h->match, sent))
        return false;
    struct kap_event ev = kap_event_borrow(sent);
    ev.previous = ev.level_before = previous;
    return kap_topic_matches_event(v->alert->topic, h, &ev);
}

/* Returns whether the entry's handler has a pending notification of this level that was queued for another address. */
static bool is_pending_for_other_address(const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                                         enum kap_level level)
{
    for (const struct kap_nflog_entry *other = o->nflog; other < o->nflog + o->nflog_count; other++)
        if (other != r && other->handler == r->handler && other->level == level && kap_nflog_is_pending(other) &&
            !other->is_to_former_address)
            return true;
    return false;
}

void kap_due_send(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, enum kap_level previous)
{
    struct kap_event *from = get_event_to_send(v, h), *ev = kap_event_derive(from, from->topic);
    ev->previous = ev->level_before = previous;
    /* A repetition needs an Idempotency-Key of its own, so its `nth` comes from the clock. A first notification keeps
     * the event's key, which is the same on both sides of a partition. One that replaces a pending notification
     * counts as a repetition, so that kap_topics_is_queued_again() can distinguish the two. */
    const bool is_repetition = (r->is_open && r->level == ev->level) ||
                               (h && is_pending_for_other_address(v->alert, r, ev->level));
    ev->nth = is_repetition ? (uint32_t)(v->now_ns / KAP_MS % KAP_NTH_ACKNOWLEDGEMENT) : from->nth;
    struct kap_queued_notification n = describe_notification(h, v->alert, ev, v->now_ns);
    n.cause = h ? KAP_CAUSE_RECONCILE : KAP_CAUSE_FORMER_DESTINATION;
    kap_nflog_note_queued(r, &n, v->alert->level);
    struct kap_effect *e = kap_effects_add(v->effects, KAP_EFFECT_NOTIFY, kap_row_get_name(v->alert));
    e->ev = ev;
    e->handler = kap_sym_str(r->handler);
    e->internal = h && h->type->internal ? kap_handler_ref(h) : NULL;
}

/* Returns whether another handler has already sent the recovery to the entry's address, as happens after a rename. */
static bool has_got_recovery(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *other = &o->nflog[i];
        if (other != r && other->destination.address == r->destination.address && other->result && !other->is_open &&
            other->queued_ns >= r->queued_ns && !kap_is_contact(kap_sym_str(r->handler)))
            return true;
    }
    return false;
}

/* Sends the recovery to a destination that its handler no longer has. This delivery uses a handler ID of its own, so it
 * could overtake a pending notification of the alert. It therefore waits until none is pending. */
static void send_former_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    if (kap_nflog_is_pending(r))
        return;
    kap_due_send(v, r, NULL, r->level);
    kap_alert_table_add_former(v->ts, r, &name);
    v->effects->v[v->effects->n - 1].handler = kap_arena_str(v->effects->arena, kap_buf_str(&name));
}

/* Sends the recovery that is due to a pinned destination, or records that it needs none. Nothing happens after a
 * refusal, or while the entry's page stands for an ongoing storm (storms.c). */
static void reconcile_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    const struct kap_str id = kap_sym_str(r->handler);
    struct kap_handler *h = kap_is_contact(id) ? kap_topics_find_contact(v->ts, id)
                                               : kap_topic_find_handler(v->alert->topic, r->handler);
    if (h && r->destination.address == 0)
        r->destination = get_present_destination(v, h);
    const bool is_present = h && kap_due_has_destination(v, h, r);
    /* A waiting call or SMS is dropped unless the alert comes back first. Its result shows whether a recovery is
     * due. */
    const bool waits = is_present &&
                       ((is_phone_contact(h) && kap_nflog_is_pending(r)) || kap_storm_keeps_page(v, r, h));
    if (!kap_due_is_refused(r, is_present ? h : NULL) && !waits) {
        struct kap_event ev = kap_event_borrow(kap_reconcile_get_representative(v));
        ev.previous = ev.level_before = r->level;
        if ((h && h->disabled) || !needs_recovery(v->ts, v->alert, r, is_present ? h : NULL, &ev) ||
            (!is_present && (has_got_recovery(v->alert, r) || r->destination.address == 0)))
            kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, v->alert->level);
        else if (is_present)
            kap_due_send(v, r, h, r->level);
        else
            send_former_recovery(v, r);
    }
    if (kap_is_contact(id))
        kap_handler_unref(h);
}

/* Copies the state of another entry that has already sent the present level to the same pinned address into the unused
 * entry `r`. So a new handler for that destination does not send the alert again. */
static void inherit_entry(struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count && r->is_out_of_date && !r->queued_ns && r->destination.options; i++) {
        const struct kap_nflog_entry *other = &o->nflog[i];
        if (other->destination.address != r->destination.address || !other->is_open || other->level != o->level ||
            other->result == KAP_RESULT_REFUSED)
            continue;
        kap_nflog_inherit_incident(r, other);
    }
}

/* Sends the present level to a handler that is out of date, if it has another level and matches the alert. */
static void update_handler(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h,
                           enum kap_level level)
{
    const enum kap_level previous = r->level != level ? r->level : level ? KAP_LEVEL_OK : v->alert->previous;
    /* A handler that gets every event keeps its entry when it gets another address, but that address was never sent the
     * alert. Entries of release 0.4.0 have the version of the definition alone. */
    const bool is_handler_changed = level != KAP_LEVEL_OK && gets_every_event(h) && r->handler_version &&
                                    r->handler_version != h->version &&
                                    r->handler_version != kap_due_get_handler_version(h);
    bool sends = (r->level != level || r->is_uncertain || is_handler_changed) && kap_due_matches(v, h, previous);
    if (level == KAP_LEVEL_OK)
        sends = should_send_recovery(r, h, sends);
    if (sends)
        kap_due_send(v, r, h, previous);
    else
        kap_nflog_note_up_to_date(r, level, v->alert->level);
}

/* Sends the open alert again if the handler's `repeat` time has passed, and sets the timer for the next repetition. */
static void repeat_if_due(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h)
{
    if (!r->queued_ns)
        r->queued_ns = v->now_ns;
    if (v->now_ns - r->queued_ns >= h->rules.repeat_ns) {
        if (kap_evaluations_have_expired(v->ts, v->alert, kap_reconcile_get_latest(v))) {
            /* The repetition stays due, so that a short outage does not cost a whole `repeat` time. */
            kap_reconcile_again(v, v->now_ns + KAP_MIN(h->rules.repeat_ns, 10 * KAP_S));
            return;
        }
        if (kap_due_matches(v, h, KAP_LEVEL_OK))
            kap_due_send(v, r, h, KAP_LEVEL_OK);
        r->queued_ns = v->now_ns;
    }
    kap_reconcile_again(v, r->queued_ns + h->rules.repeat_ns);
}

/* Applies rules 2 and 4 to 6 to one handler of the row's topic. */
static void reconcile_handler(struct kap_reconcile *v, struct kap_nflog_pass *pass, struct kap_handler *h)
{
    const enum kap_level level = follows_row(v, h) ? v->alert->level : v->alert->state->level;
    /* If the clock was set back, each refusal would seem older than the handler's replacement, and cause another
     * attempt. */
    h->replaces_ns = KAP_MIN(h->replaces_ns, v->now_ns);
    if (h->disabled || h->type->escalates || kap_handler_has_groups(h) || (is_pinned(h) && level == KAP_LEVEL_OK))
        return;
    const bool repeats = h->rules.repeat_ns && level != KAP_LEVEL_OK && !h->type->internal;
    const struct kap_destination to = get_present_destination(v, h);
    const bool needs_entry = level != KAP_LEVEL_OK && (!gets_every_event(h) || repeats) &&
                             !(h->match && can_omit_entry(v->alert, h, get_event_to_send(v, h), false));
    struct kap_nflog_entry *r = needs_entry ? ensure_entry(v->alert, pass, h, to, true)
                                            : find_entry(v->alert, pass, h, to);
    if (!r || kap_due_is_refused(r, h))
        return;
    inherit_entry(v->alert, r);
    /* The handler was replaced while its notification is pending, so a refusal will not be final. The row records that,
     * because only the members that have not restarted since know of the replacement. */
    if (kap_nflog_is_pending(r) && h->replaces_ns > r->queued_ns &&
        r->handler_version == kap_due_get_handler_version(h))
        r->handler_version = 0;
    /* The handler has changed since the refusal. That is recorded even while the row is muted, because a restart
     * forgets the replacement. */
    if (r->result == KAP_RESULT_REFUSED) {
        kap_nflog_forget_refusal(r);
        kap_nflog_note_missed_event(r);
        /* An equal level may have been confirmed by a former address, or before a renewal. */
        if (level != KAP_LEVEL_OK && r->level == level)
            kap_nflog_note_unknown_level(r);
    }
    /* The call was dropped because the row was muted meanwhile (pages.h), so it is due when that ends. */
    if (kap_handler_makes_calls(h) && r->is_open && r->tag && r->result == KAP_RESULT_NONE &&
        r->listed_result != KAP_RESULT_SENT)
        kap_nflog_note_unknown_level(r);
    const bool is_due = r->is_out_of_date || r->is_uncertain;
    if ((!is_due && !repeats) || !is_candidate(v->ts, h, kap_reconcile_get_latest(v)) ||
        kap_due_is_muted(h, kap_reconcile_get_mutes(v)) || !kap_due_check_hours(v, h) ||
        (level != KAP_LEVEL_OK && kap_rule_is_stopped(v->ts, v->alert->rule)))
        return;
    if (is_due)
        update_handler(v, r, h, level);
    if (repeats)
        repeat_if_due(v, r, h);
}

/* How often a new leader looks for lost notifications, and how far the former leader's clock may be ahead. */
#define LOST_DELIVERY_POLL_NS (5 * KAP_S)
#define CLOCK_MARGIN_NS KAP_S

/* Finds entries whose pending notification the driver no longer has, and records that its outcome is unknown. A
 * notification from reconciling is missing in the next leader's outbox if its log entry was lost, or was made on the
 * other side of a partition. It is then sent again. New events reach the next leader in any case. */
static void detect_lost_deliveries(struct kap_reconcile *v)
{
    const struct kap_alert_table_driver *driver = &v->ts->opts.driver;
    for (size_t i = 0; i < v->alert->nflog_count && driver->has_pending; i++) {
        struct kap_nflog_entry *r = &v->alert->nflog[i];
        struct kap_row_name sent_as = kap_row_get_name(v->alert);
        char group[KAP_GROUP_ID_BYTES];
        if (!kap_nflog_is_pending(r))
            continue;
        if (kap_nflog_is_grouped(v->alert, r))
            sent_as.id = kap_group_write_id(r->destination.address, group);
        if (driver->has_pending(driver->ctx, sent_as)) {
            /* The pending delivery may be another handler's, so a notification of a former leader is checked again. */
            if (r->is_from_reconcile && r->queued_ns < v->ts->table.leading_since_ns + CLOCK_MARGIN_NS)
                kap_reconcile_again(v, v->now_ns + LOST_DELIVERY_POLL_NS);
            continue;
        }
        kap_nflog_note_lost_delivery(r);
    }
}

void kap_due_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct kap_nflog_pass pass = { 0 };
    struct kap_handler *h;
    detect_lost_deliveries(v);
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++)
        reconcile_handler(v, &pass, h);
    kap_groups_reconcile_row(v);
    for (size_t i = o->nflog_count; i-- > 0 && o->level == KAP_LEVEL_OK;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const bool pinned = r->destination.options || kap_is_contact(kap_sym_str(r->handler));
        if (pinned && (r->is_open || r->is_uncertain) && !kap_nflog_is_grouped(o, r))
            reconcile_recovery(v, r);
        else if (!pinned && is_orphan(o, r))
            kap_nflog_remove(o, r);
    }
    /* The handlers are up to date now, so the next event gets this level as its previous one. */
    if (o->state->sent_level != o->state->level && (o->state->level || kap_reconcile_get_latest(v)->recoverable) &&
        !kap_reconcile_get_mutes(v))
        o->state->sent_level = o->state->level;
}

void kap_due_assume_nflog(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct kap_nflog_pass pass = { 0 };
    struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++) {
        if (h->type->escalates || kap_handler_has_groups(h))
            continue;
        struct kap_nflog_entry *r = ensure_entry(o, &pass, h, get_present_destination(v, h), false);
        const bool was_sent = o->assumed_level != o->level || h->rules.end == KAP_END_ALWAYS ||
                              kap_due_matches(v, h, KAP_LEVEL_OK);
        kap_nflog_assume_sent(r, o->assumed_level, o->assumed_level != KAP_LEVEL_OK && was_sent, v->now_ns - 1);
        kap_nflog_compare_level(r, o->state->level);
    }
    kap_escalation_convert(v);
    o->is_nflog_assumed = false;
}
