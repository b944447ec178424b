/* Decides which handlers of a topic would match an event, and says why the others would not. Nothing is sent, and the
 * state of `match` expressions, such as that of count(), stays as it is.
 *
 * A handler is *responsible* for an alert if it would match the alert's start. A *fallback* is a handler that gets only
 * the alerts for which no other handler of its topic is responsible. routing.h and topics_internal.h declare the
 * functions. */
#include "alerts/state/topics/routing.h"

#include "alerts/state/table/table_internal.h"
#include "base/daemon/quarantine.h"

/* Returns whether the handler's `match` accepts the event. It is false while the handler is in quarantine. */
static bool would_match(const struct kap_handler *h, const struct kap_event *ev)
{
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    return !h->match || (!kap_is_quarantined(&work) && kap_match_try_event(h->match, ev));
}

bool kap_handler_can_evaluate(const struct kap_handler *h, const struct kap_event *ev)
{
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    return !h->match || (!kap_is_quarantined(&work) && kap_match_can_evaluate(h->match, ev));
}

bool kap_handler_is_responsible(const struct kap_handler *h, const struct kap_event *ev)
{
    if (kap_match_excludes_tags(h->match, ev))
        return false;
    struct kap_event first = kap_event_borrow(ev);
    first.previous = first.level_before = KAP_LEVEL_OK;
    return !h->disabled && would_match(h, &first);
}

/* --- Fallbacks --- */

/* Returns the first handler of the topic that is responsible for the event and is not a fallback, or NULL. */
static const struct kap_handler *find_responsible(const struct kap_topic *t, const struct kap_event *ev)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++)
        if (!h->rules.is_fallback && kap_handler_is_responsible(h, ev))
            break;
    return h;
}

/* A fallback does not match a recovery, because the notification log decides who gets that. The exception is a quiet
 * recovery, which is not recorded there and only updates the state of other topics. */
bool kap_topic_needs_fallback(const struct kap_topic *t, const struct kap_event *ev)
{
    return ev->level == KAP_LEVEL_OK ? ev->is_quiet : !find_responsible(t, ev);
}

/* --- Explanations --- */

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
    } else if (!kap_handler_is_responsible(contact, ev)) {
        kap_buf_adds(out, "the match of the contact excludes the alert");
        kap_match_write_values(contact->match, ev, out);
    }
    return out->n > before;
}
