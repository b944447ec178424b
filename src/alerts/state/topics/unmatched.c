/* Finds the open alerts that reach nobody because of the handlers' conditions, for the server's health check.
 *
 * - An alert is *unmatched* if no handler of its topics gets it, now or when it becomes older or worse.
 * - An unmatched alert is *filtered* if each condition was evaluated and was false, so the user has probably meant it.
 * - A handler has *missed* an alert that it matches but was not sent, for example because it was defined later.
 *
 * An alert has one row in each of its topics. The caller holds the lock of the topics. routing.h and topics_internal.h
 * declare the functions. */
#include "alerts/state/topics/routing.h"

#include "alerts/state/table/table_internal.h"

/* --- What the notification log says --- */

/* Returns whether any destination has accepted the open alert at its present level or a higher one. */
static bool was_sent(const struct kap_active_alert *row)
{
    for (size_t i = 0; i < row->nflog_count; i++)
        if (kap_nflog_is_open(&row->nflog[i]) && row->nflog[i].confirmed_level >= row->level)
            return true;
    return false;
}

/* Returns whether the destination lacks this level, although nothing is due for it and it has refused nothing. */
static bool is_level_passed_over(const struct kap_nflog_entry *entry, enum kap_level level)
{
    const bool is_nothing_due = kap_nflog_has_level(entry, level);
    const bool has_lower_level = entry->result == KAP_RESULT_SENT && entry->confirmed_level < level;
    const bool lacks_level = !kap_nflog_is_open(entry) || has_lower_level;
    return lacks_level && is_nothing_due && entry->result != KAP_RESULT_REFUSED;
}

/* Returns whether the destination neither has the alert nor is going to be sent it. */
static bool is_left_out(const struct kap_nflog_entry *entry)
{
    return entry->is_skipped && !kap_nflog_is_open(entry);
}

/* --- Missed alerts --- */

/* Returns whether the leader sends the handler an open alert for which it has no entry in the notification log. */
static bool is_sent_open_alerts(const struct kap_handler *h)
{
    return !h->type->internal && h->rules.deliver >= KAP_DELIVER_NEWEST;
}

bool kap_handler_has_missed_row(const struct kap_handler *h, const struct kap_active_alert *row)
{
    if (row->state->level == KAP_LEVEL_OK || row->is_nflog_assumed || h->disabled || h->type->escalates ||
        kap_handler_drops_alerts(h))
        return false;
    bool has_entry = false;
    for (size_t i = 0; i < row->nflog_count; i++) {
        if (row->nflog[i].handler != h->name)
            continue;
        if (!is_level_passed_over(&row->nflog[i], row->state->level))
            return false;
        has_entry = true;
    }
    return has_entry || !is_sent_open_alerts(h);
}

/* Returns whether the handler has missed the alert, and that is worth a warning. A row with an empty notification log
 * was raised in a topic without handlers, so there only a fallback counts. */
static bool came_too_late(const struct kap_handler *h, const struct kap_active_alert *row)
{
    return (row->nflog_count || h->rules.is_fallback) && kap_handler_has_missed_row(h, row);
}

/* --- Unmatched alerts --- */

/* Returns whether the handler gets the alert now or may get it later. It may wait on purpose until the alert is
 * critical, or has lasted for some time. `publish` handlers count only with `counts_publish`. */
static bool is_receiver(const struct kap_handler *h, const struct kap_active_alert *row, const struct kap_event *ev,
                        bool counts_publish)
{
    if (kap_match_excludes_tags(h->match, ev))
        return false;
    if (!counts_publish && h->type->passes_states && !kap_handler_drops_alerts(h))
        return false;
    if (kap_handler_is_responsible(h, ev))
        return ev->is_quiet || !came_too_late(h, row);
    struct kap_event later = kap_event_borrow(ev), worse = kap_event_borrow(ev);
    later.duration_ns = worse.duration_ns = INT64_MAX;
    worse.level = KAP_LEVEL_CRITICAL;
    return kap_handler_is_responsible(h, &later) || kap_handler_is_responsible(h, &worse);
}

/* Returns whether a handler of the row's topic is a receiver. The health check asks this for all alerts that wait for
 * their notification. So the handlers in the notification log are tried first, as the topic may have thousands. */
static bool has_receiver(const struct kap_active_alert *row, const struct kap_event *ev, bool counts_publish)
{
    const struct kap_handler *h;
    for (size_t i = 0; i < row->nflog_count; i++) {
        h = is_left_out(&row->nflog[i]) ? NULL : kap_topic_find_handler(row->topic, row->nflog[i].handler);
        if (h && is_receiver(h, row, ev, counts_publish))
            return true;
    }
    for (size_t i = 0; (h = kap_topic_handler_at(row->topic, i)); i++)
        if (is_receiver(h, row, ev, counts_publish))
            return true;
    return false;
}

/* Returns whether a defined handler without a condition gets the row. This needs no decoding of the event. */
static bool has_unconditional_receiver(const struct kap_active_alert *row)
{
    for (size_t i = 0; i < row->topic->ndefined; i++) {
        const struct kap_handler *h = row->topic->defined[i].handler;
        if (!h->match && !came_too_late(h, row))
            return true;
    }
    return false;
}

/* Returns whether an open row of the alert is in the topic of a script's own handlers, or has a receiver. `publish`
 * handlers count only in the topic of `row`. */
static bool has_receiver_in_any_topic(struct kap_topics *ts, const struct kap_active_alert *row,
                                      const struct kap_event *ev)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, row, &at));) {
        if (other->level == KAP_LEVEL_OK)
            continue;
        if (kap_topic_is_anonymous(kap_sym_str(other->topic->name)) || has_receiver(other, ev, other == row))
            return true;
    }
    return false;
}

/* Returns the event that represents the row, at the row's level. The caller releases it. */
static struct kap_event *decode_open_event(struct kap_topics *ts, const struct kap_active_alert *row)
{
    struct kap_event *ev = kap_row_decode_event(row, kap_row_get_representative(ts, row));
    ev->level = row->level;
    return ev;
}

/* Returns whether somebody should be notified of the alert. One with labels counts only if it is critical. As a warning
 * it can never become critical, because its severity is one of the labels that identify it. */
static bool needs_attention(struct kap_topics *ts, const struct kap_active_alert *row, const struct kap_event *ev,
                            int64_t wall_ns)
{
    return !ev->is_internal_only && (row->level == KAP_LEVEL_CRITICAL || !kap_event_has_labels(ev)) &&
           !kap_due_get_mutes(ts, row, ev, wall_ns);
}

bool kap_row_is_unmatched(struct kap_topics *ts, const struct kap_active_alert *row, int64_t wall_ns)
{
    if (row->level < KAP_LEVEL_WARNING || !row->topic->ndefined || was_sent(row) ||
        kap_rule_is_stopped(ts, row->rule) || has_unconditional_receiver(row))
        return false;
    struct kap_event *ev = decode_open_event(ts, row);
    const bool is_unmatched = needs_attention(ts, row, ev, wall_ns) && !has_receiver_in_any_topic(ts, row, ev);
    kap_event_unref(ev);
    return is_unmatched;
}

/* --- Filtered alerts --- */

/* Returns whether the handler leaves the alert out on purpose. Its `match` is also tried with the alert at its worst,
 * because a condition on the level or the duration may hide a missing tag. A `publish` handler that matches leaves the
 * decision to the topics that it publishes to. */
static bool leaves_out_on_purpose(const struct kap_handler *h, const struct kap_active_alert *row,
                                  const struct kap_event *ev)
{
    if (kap_handler_is_responsible(h, ev))
        return h->type->passes_states && !came_too_late(h, row);
    struct kap_event worst = kap_event_borrow(ev);
    worst.previous = worst.level_before = KAP_LEVEL_OK;
    worst.level = KAP_LEVEL_CRITICAL;
    worst.duration_ns = INT64_MAX;
    return kap_handler_can_evaluate(h, ev) && kap_handler_can_evaluate(h, &worst);
}

static bool is_filtered_in_topic(const struct kap_active_alert *row, const struct kap_event *ev)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(row->topic, i)); i++)
        if (!h->disabled && !leaves_out_on_purpose(h, row, ev))
            return false;
    return true;
}

bool kap_row_is_filtered(struct kap_topics *ts, const struct kap_active_alert *row)
{
    struct kap_event *ev = decode_open_event(ts, row);
    const struct kap_active_alert *other;
    bool is_filtered = true;
    for (size_t at = 0; is_filtered && (other = kap_row_next_of_alert(ts, row, &at));)
        is_filtered = other->level == KAP_LEVEL_OK || is_filtered_in_topic(other, ev);
    kap_event_unref(ev);
    return is_filtered;
}
