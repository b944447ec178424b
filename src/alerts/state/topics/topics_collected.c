/* Copies the events that `aggregate` handlers have collected to a member that joins, and discards them on a member that
 * leaves. Without the copy, the new member would lose a summary if the other members stopped before its interval ends.
 * topics.h and topics_collected.h declare the functions.
 *
 * Each event is sent as one *item*, which consists of:
 * - the topic and the handler's ID, as strings of base/data/binary.h;
 * - a byte that is 1 for the handler's first event, and 0 for the others;
 * - the nanoseconds since the event's interval began;
 * - the encoded event (alerts/state/events/event.h). */
#include "alerts/state/topics/topics_collected.h"
#include "alerts/state/topics/topics_internal.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"

/* The context of put_item(): the caller's callback, the present handler, and a buffer. */
struct items {
    void (*fn)(void *ctx, struct kap_str item);
    void *ctx;
    int64_t now_ns;
    struct kap_str topic, handler;
    bool is_first;
    struct kap_buf item;
};

/* Encodes one collected event as an item, and passes it to the callback. */
static void put_item(void *ctx, const struct kap_event *ev, int64_t began_ns)
{
    struct items *it = ctx;
    kap_buf_reset(&it->item);
    char *to = kap_buf_reserve(&it->item, it->topic.n + it->handler.n + (size_t)3 * KAP_U64_BYTES + 1);
    to = kap_put_str(kap_put_str(to, it->topic), it->handler);
    *to++ = (char)it->is_first;
    to = kap_put_u64(to, (uint64_t)KAP_MAX(it->now_ns - began_ns, 0));
    it->item.n = (size_t)(to - it->item.p);
    kap_event_encode(ev, &it->item);
    it->fn(it->ctx, kap_buf_str(&it->item));
    it->is_first = false;
}

void kap_topics_each_collected(struct kap_topics *ts, int64_t now_ns, void (*fn)(void *ctx, struct kap_str item),
                               void *ctx)
{
    struct items it = { .fn = fn, .ctx = ctx, .now_ns = now_ns };
    void *value;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, &it.topic, &value);) {
        const struct kap_topic *t = value;
        for (size_t k = 0; k < t->ndefined; k++) {
            const struct kap_handler *h = t->defined[k].handler;
            it.handler = h->id;
            it.is_first = true;
            if (h->type->each_collected)
                h->type->each_collected(h->options, h->state, put_item, &it);
        }
    }
    kap_unlock(&ts->lock);
    kap_buf_done(&it.item);
}

/* Discards the events that the handler has collected. */
static void clear_state(const struct kap_handler *h)
{
    h->type->state_close(h->state);
    memset(h->state, 0, h->type->state_size);
}

void kap_topics_drop_collected(struct kap_topics *ts)
{
    void *value;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &value);) {
        const struct kap_topic *t = value;
        for (size_t k = 0; k < t->ndefined; k++)
            if (t->defined[k].handler->type->each_collected)
                clear_state(t->defined[k].handler);
    }
    kap_unlock(&ts->lock);
}

bool kap_topics_load_collected(struct kap_topics *ts, struct kap_str item, int64_t now_ns)
{
    struct kap_reader r = { .in = item };
    const struct kap_str topic = kap_get_bytes(&r, "topic"), id = kap_get_bytes(&r, "handler");
    const bool is_first = kap_get_byte(&r, "first") != 0;
    const uint64_t age_ns = kap_get_u64(&r, "age");
    struct kap_event *ev;
    struct kap_error err;
    if (r.bad || age_ns > INT64_MAX || kap_event_decode(r.in, &ev, &err) != KAP_OK)
        return false;
    struct kap_handler *h = kap_topics_find_handler(ts, topic, id);
    if (h && h->type->each_collected) {
        if (is_first)
            clear_state(h);
        kap_topics_run_internal(ts, h, ev, now_ns - (int64_t)age_ns);
    }
    kap_handler_unref(h);
    kap_event_unref(ev);
    return true;
}
