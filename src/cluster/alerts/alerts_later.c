/* States that are sent to handlers later: when a silence ends, when the hours of a handler begin, after a handler was
 * changed, and as repetitions. */
#include "cluster/alerts/alerts_impl.h"

#include "base/duration.h"
#include "base/mem.h"

#define LOOK_NS (250 * KAP_MS) /* interval of checks whether silences have ended */

/* An alert node with inline handlers and a named topic sends each event to two topics. Returns the other one; empty:
 * there is none. */
static struct kap_str other_topic(struct kap_alerts *a, const struct kap_event *ev, struct kap_buf *name)
{
    if (kap_topic_is_anonymous(ev->topic)) {
        (void)alerts_recall_script(a, ev);
        return kap_topics_named(a->topics, ev->topic);
    }
    if (ev->task.n && ev->node.n && !kap_event_is_posted(ev))
        kap_buf_addf(name, "main:%.*s:%.*s", KAP_STR_ARG(ev->task), KAP_STR_ARG(ev->node));
    return kap_buf_str(name);
}

/* A silence of one topic of an alert applies in all its topics. */
bool alerts_is_silenced(struct kap_alerts *a, const struct kap_event *ev)
{
    const int64_t now_ns = kap_clock_wall(a->opts.clock);
    if (!kap_silences_any(a->silences))
        return false;
    if (kap_silences_match(a->silences, ev, now_ns))
        return true;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_event same = kap_event_borrow(ev);
    same.topic = other_topic(a, ev, &name);
    same.is_late = true; /* so that the end of an alert is noted for its own topic only */
    return same.topic.n && kap_silences_match(a->silences, &same, now_ns);
}

static void send_if_over(struct kap_alerts *a, struct kap_event *ev)
{
    ev->is_late = true;
    if (!alerts_is_silenced(a, ev))
        kap_delivery_send_latest(a->delivery, ev->topic, ev->id);
}

/* Sends states whose silence has ended. */
static void send_unsent(struct kap_alerts *a, bool leads)
{
    size_t n;
    const uint64_t revision = leads ? kap_silences_revision(a->silences, kap_clock_wall(a->opts.clock)) : 0;
    if (revision == a->seen_silences)
        return;
    a->seen_silences = revision;
    struct kap_event **events = kap_topics_unsent(a->topics, &n);
    for (size_t i = 0; i < n; i++) {
        if (revision)
            send_if_over(a, events[i]);
        kap_event_unref(events[i]);
    }
    kap_free((void *)events);
}

/* Sends states that are due for single handlers. */
static void send_due(struct kap_alerts *a, bool leads, int64_t now_ns)
{
    const uint32_t now_s = (uint32_t)(now_ns / KAP_S);
    if (now_s == a->looked_s)
        return;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    size_t n = 0;
    const struct kap_topic_due *due = leads ? kap_topics_due(a->topics, a->looked_s, now_s, arena, &n) : NULL;
    a->looked_s = leads ? now_s : 0;
    alerts_escalate(a, due, n);
    for (size_t i = 0; i < n; i++) {
        if (due[i].schedule.n)
            continue;
        a->only = due[i].handler;
        kap_delivery_send_latest(a->delivery, due[i].topic, due[i].id);
    }
    a->only = KAP_STR("");
}

int64_t alerts_send_later(struct kap_alerts *a, int64_t now_ns)
{
    const bool any_unsent = kap_topics_any_unsent(a->topics), may_be_due = kap_topics_may_be_due(a->topics);
    const bool leads = kap_delivery_stats(a->delivery).leads; /* only the leader sends */
    if (any_unsent)
        send_unsent(a, leads);
    if (may_be_due)
        send_due(a, leads, now_ns);
    const int64_t removed_at = alerts_end_removed(a, leads, now_ns);
    return KAP_MIN(removed_at, any_unsent ? now_ns + LOOK_NS : may_be_due ? now_ns + KAP_S : INT64_MAX);
}
