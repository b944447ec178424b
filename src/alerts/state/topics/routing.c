/* Evaluates which handlers of a topic match an alert, without sending anything or changing the state of their `match`
 * expressions. This serves *fallback* handlers, which get only what no other handler matches, the warning about open
 * alerts that no handler matches, and explanations for users. routing.h and topics_internal.h declare the functions. */
#include "alerts/state/topics/routing.h"

#include "alerts/state/table/table_internal.h"
#include "base/daemon/quarantine.h"
#include "base/memory/mem.h"

struct kap_str kap_topic_get_schedule(struct kap_str topic)
{
    const struct kap_str prefix = KAP_STR(KAP_SCHEDULE_TOPIC_PREFIX);
    return kap_str_has_prefix(topic, prefix) ? kap_strn(topic.p + prefix.n, topic.n - prefix.n) : KAP_STR("");
}

/* Returns whether the handler's `match` accepts the event. It is false while the handler is in quarantine. */
static bool would_match(const struct kap_handler *h, const struct kap_event *ev)
{
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    return !h->match || (!kap_is_quarantined(&work) && kap_match_try_event(h->match, ev));
}

/* Returns whether the handler would match the event as the start of a new alert. So a handler with changed() in its
 * `match` stays responsible for an alert while the level stays the same. */
static bool is_responsible(const struct kap_handler *h, const struct kap_event *ev)
{
    if (kap_match_excludes_tags(h->match, ev))
        return false;
    struct kap_event first = kap_event_borrow(ev);
    first.previous = first.level_before = KAP_LEVEL_OK;
    return !h->disabled && would_match(h, &first);
}

bool kap_handler_drops_alerts(const struct kap_handler *h)
{
    return strcmp(h->type->kind, "publish") == 0 && kap_handler_get_targets(h).n == 0;
}

/* --- Fallback handlers --- */

/* Returns the first handler of the topic that is responsible for the event and is not a fallback, or NULL. */
static const struct kap_handler *find_responsible(const struct kap_topic *t, const struct kap_event *ev)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++)
        if (!h->rules.is_fallback && is_responsible(h, ev))
            break;
    return h;
}

/* A fallback does not match a recovery, because the notification log decides who gets that. The exception is a quiet
 * recovery, which is not recorded there and only updates the state of other topics. */
bool kap_topic_needs_fallback(const struct kap_topic *t, const struct kap_event *ev)
{
    return ev->level == KAP_LEVEL_OK ? ev->is_quiet : !find_responsible(t, ev);
}

bool kap_topic_explain_mismatch(const struct kap_topic *t, const struct kap_handler *h, const char *match,
                                const struct kap_event *ev, struct kap_buf *out)
{
    const struct kap_handler *other = h->rules.is_fallback ? find_responsible(t, ev) : NULL;
    if (other) {
        kap_buf_addf(out, "it is a fallback, and %s matches", other->name->s);
        return true;
    }
    if (would_match(h, ev))
        return false;
    kap_buf_addf(out, "its match is %s", match);
    kap_match_write_values(h->match, ev, out);
    return true;
}

bool kap_contact_explain_exclusion(const struct kap_handler *contact, const struct kap_event *ev, int64_t wall_ns,
                                   struct kap_buf *out)
{
    const size_t before = out->n;
    if (contact->disabled) {
        kap_buf_adds(out, "disable-handlers contains its kind");
    } else if (!kap_handler_is_in_hours(contact, wall_ns)) {
        kap_buf_adds(out, "outside the hours of the contact");
    } else if (!is_responsible(contact, ev)) {
        kap_buf_adds(out, "the match of the contact excludes the alert");
        kap_match_write_values(contact->match, ev, out);
    }
    return out->n > before;
}

/* --- Alerts that no handler matches --- */

/* Returns whether any destination has accepted the open alert at its present level or a higher one. */
static bool was_sent(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nflog_count; i++)
        if (kap_nflog_is_open(&o->nflog[i]) && o->nflog[i].confirmed_level >= o->level)
            return true;
    return false;
}

bool kap_handler_has_missed_row(const struct kap_handler *h, const struct kap_active_alert *o)
{
    bool has_entry = false;
    if (o->state->level == KAP_LEVEL_OK || o->is_nflog_assumed || h->disabled || h->type->escalates ||
        kap_handler_drops_alerts(h))
        return false;
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *r = &o->nflog[i];
        if (r->handler != h->name)
            continue;
        const bool has_lower_level = r->result == KAP_RESULT_SENT && r->confirmed_level < o->state->level;
        if (!kap_nflog_has_level(r, o->state->level) || r->result == KAP_RESULT_REFUSED ||
            (kap_nflog_is_open(r) && !has_lower_level))
            return false;
        has_entry = true;
    }
    return has_entry || h->type->internal || h->rules.deliver < KAP_DELIVER_NEWEST;
}

/* Returns whether the handler has missed the alert, for example because it was defined later. A row with an empty
 * notification log was raised in a topic without handlers, which is not worth a warning, so there only a fallback
 * counts. */
static bool came_too_late(const struct kap_handler *h, const struct kap_active_alert *o)
{
    return (o->nflog_count || h->rules.is_fallback) && kap_handler_has_missed_row(h, o);
}

/* Returns whether the handler gets the alert now or may get it later. It may wait on purpose until the alert is
 * critical, or has lasted for some time. `publish` handlers count only with `counts_publish`. */
static bool is_receiver(const struct kap_handler *h, const struct kap_active_alert *o, const struct kap_event *ev,
                        bool counts_publish)
{
    if (kap_match_excludes_tags(h->match, ev) ||
        (!counts_publish && h->type->passes_states && !kap_handler_drops_alerts(h)))
        return false;
    if (is_responsible(h, ev))
        return ev->is_quiet || !came_too_late(h, o);
    struct kap_event later = kap_event_borrow(ev), worse = kap_event_borrow(ev);
    later.duration_ns = worse.duration_ns = INT64_MAX;
    worse.level = KAP_LEVEL_CRITICAL;
    return is_responsible(h, &later) || is_responsible(h, &worse);
}

/* Returns whether a handler of the row's topic is a receiver. The health check asks this for all alerts that wait for
 * their notification. So the handler for which the row waits is tried first, as the topic may have thousands. */
static bool has_receiver(const struct kap_active_alert *o, const struct kap_event *ev, bool counts_publish)
{
    const struct kap_handler *h;
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *r = &o->nflog[i];
        h = kap_nflog_is_open(r) || !r->is_skipped ? kap_topic_find_handler(o->topic, r->handler) : NULL;
        if (h && is_receiver(h, o, ev, counts_publish))
            return true;
    }
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++)
        if (is_receiver(h, o, ev, counts_publish))
            return true;
    return false;
}

/* An alert with labels counts only if it is critical. As a warning it can never become critical, because its severity
 * is one of the labels that identify it. */
bool kap_row_is_unmatched(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns)
{
    if (o->level < KAP_LEVEL_WARNING || !o->topic->ndefined || was_sent(o) || kap_rule_is_stopped(ts, o->rule))
        return false;
    for (size_t i = 0; i < o->topic->ndefined; i++)
        if (!o->topic->defined[i].handler->match && !came_too_late(o->topic->defined[i].handler, o))
            return false;
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
    const struct kap_active_alert *row;
    ev->level = o->level;
    bool is_unmatched = !ev->is_internal_only && (o->level == KAP_LEVEL_CRITICAL || !kap_event_has_labels(ev)) &&
                        !kap_due_get_mutes(ts, o, ev, wall_ns);
    for (size_t at = 0; is_unmatched && (row = kap_row_next_of_alert(ts, o, &at));)
        is_unmatched = row->level == KAP_LEVEL_OK ||
                       !(kap_topic_is_anonymous(kap_sym_str(row->topic->name)) || has_receiver(row, ev, row == o));
    kap_event_unref(ev);
    return is_unmatched;
}

/* Returns whether the handler's `match` can be evaluated for the event. It cannot while the handler is in
 * quarantine. */
static bool can_evaluate(const struct kap_handler *h, const struct kap_event *ev)
{
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    return !h->match || (!kap_is_quarantined(&work) && kap_match_can_evaluate(h->match, ev));
}

/* Returns whether all handlers of the row's topic leave the alert out on purpose. As in has_receiver(), a `match` is
 * also tried with the alert at its worst, because a condition on the level or the duration may hide a missing tag. A
 * `publish` handler that matches leaves the decision to the topics that it publishes to. */
static bool is_left_out_on_purpose(const struct kap_active_alert *o, const struct kap_event *ev)
{
    const struct kap_handler *h;
    struct kap_event worst = kap_event_borrow(ev);
    worst.previous = worst.level_before = KAP_LEVEL_OK;
    worst.level = KAP_LEVEL_CRITICAL;
    worst.duration_ns = INT64_MAX;
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++) {
        if (h->disabled)
            continue;
        if (is_responsible(h, ev) ? !h->type->passes_states || came_too_late(h, o)
                                  : !can_evaluate(h, ev) || !can_evaluate(h, &worst))
            return false;
    }
    return true;
}

bool kap_row_is_filtered(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
    const struct kap_active_alert *row;
    bool is_filtered = true;
    ev->level = o->level;
    for (size_t at = 0; is_filtered && (row = kap_row_next_of_alert(ts, o, &at));)
        is_filtered = row->level == KAP_LEVEL_OK || is_left_out_on_purpose(row, ev);
    kap_event_unref(ev);
    return is_filtered;
}

/* --- Listing handlers --- */

struct kap_strings kap_handler_get_targets(const struct kap_handler *h)
{
    if (strcmp(h->type->kind, "publish") != 0)
        return (struct kap_strings){ 0 };
    return *(const struct kap_strings *)((const char *)h->options + h->type->props[0].offset);
}

struct kap_listed_handler *kap_topics_list_handlers(struct kap_topics *ts, size_t *ret_n)
{
    struct kap_listed_handler *all = NULL;
    size_t n = 0, cap = 0;
    void *value;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &value);) {
        const struct kap_topic *t = value;
        KAP_GROW(all, cap, n + t->ndefined + t->ninlines);
        for (size_t k = 0; k < t->ndefined; k++)
            all[n++] = (struct kap_listed_handler){ t->name, kap_handler_ref(t->defined[k].handler) };
        for (size_t k = 0; k < t->ninlines && !t->is_closed && kap_topic_is_anonymous(kap_sym_str(t->name)); k++)
            all[n++] = (struct kap_listed_handler){ t->name, kap_handler_ref(t->inlines[k]) };
    }
    kap_unlock(&ts->lock);
    *ret_n = n;
    return all;
}

void kap_topics_each_spec(struct kap_topics *ts, struct kap_str topic,
                          void (*fn)(void *ctx, const struct kap_handler_spec *spec), void *ctx)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    for (size_t i = 0; t && i < t->ndefined; i++)
        fn(ctx, &t->defined[i].spec);
    kap_unlock(&ts->lock);
}
