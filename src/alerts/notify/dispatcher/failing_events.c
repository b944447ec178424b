/* Tracks the alert events whose delivery has failed and is not over yet, in a map by the event's key. failing_events.h
 * explains why. */
#include "alerts/notify/dispatcher/failing_events.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

enum { KEPT_MAX = 10000 }; /* Maximum number of entries. Further failing deliveries are not tracked. */
/* An entry without a new failure for this long is no longer counted. This is much longer than any pause between
 * retries. */
#define STALE_NS (3 * KAP_MINUTE)

/* The failing delivery of one event to one handler. */
struct entry {
    char *topic, *handler;
    /* When its first and its latest attempt failed. */
    int64_t since_ns, latest_ns;
    /* The entry of the same event for another handler. */
    struct entry *next;
};

struct kap_failing {
    kap_mutex lock;
    /* Maps the key of an event to its first struct entry. */
    struct kap_map *events;
    /* Number of all entries. */
    size_t n;
};

struct kap_failing *kap_failing_new(void)
{
    struct kap_failing *f = KAP_NEW(struct kap_failing);
    kap_mutex_init(&f->lock, "notify/failing");
    f->events = kap_map_new();
    return f;
}

static void free_entry(struct kap_failing *f, struct entry *e)
{
    f->n--;
    kap_free(e->topic);
    kap_free(e->handler);
    kap_free(e);
}

void kap_failing_free(struct kap_failing *f)
{
    if (!f)
        return;
    void *v;
    for (size_t i = 0; kap_map_next(f->events, &i, NULL, &v);)
        for (struct entry *e = v, *next; e; e = next) {
            next = e->next;
            free_entry(f, e);
        }
    kap_map_free(f->events);
    kap_mutex_destroy(&f->lock);
    kap_free(f);
}

static struct kap_str make_map_key(const uint64_t key[2])
{
    return kap_strn((const char *)key, 2 * sizeof *key);
}

void kap_failing_add(struct kap_failing *f, const struct kap_event *ev, struct kap_str handler, int64_t now_ns)
{
    kap_lock(&f->lock);
    struct entry *first = kap_map_get(f->events, make_map_key(ev->key)), *e = first;
    while (e && !kap_str_is(handler, e->handler))
        e = e->next;
    if (!e && f->n < KEPT_MAX) {
        e = KAP_NEW(struct entry);
        *e = (struct entry){ .topic = kap_strndup(ev->topic.p, ev->topic.n),
                             .handler = kap_strndup(handler.p, handler.n),
                             .since_ns = now_ns,
                             .next = first };
        kap_map_put(f->events, make_map_key(ev->key), e);
        f->n++;
    }
    if (e)
        e->latest_ns = now_ns;
    kap_unlock(&f->lock);
}

void kap_failing_end(struct kap_failing *f, const uint64_t key[2], struct kap_str handler)
{
    kap_lock(&f->lock);
    struct entry *first = f->n ? kap_map_get(f->events, make_map_key(key)) : NULL;
    if (first) {
        for (struct entry **at = &first; *at;) {
            struct entry *e = *at;
            if (handler.n && !kap_str_is(handler, e->handler)) {
                at = &e->next;
                continue;
            }
            *at = e->next;
            free_entry(f, e);
        }
        if (first)
            kap_map_put(f->events, make_map_key(key), first);
        else
            kap_map_del(f->events, make_map_key(key));
    }
    kap_unlock(&f->lock);
}

size_t kap_failing_count(struct kap_failing *f, struct kap_str topic, struct kap_str handler, int64_t now_ns,
                         int64_t *ret_since_ns)
{
    size_t n = 0;
    void *v;
    kap_lock(&f->lock);
    for (size_t i = 0; kap_map_next(f->events, &i, NULL, &v);)
        for (const struct entry *e = v; e; e = e->next)
            if (now_ns - e->latest_ns < STALE_NS && kap_str_is(topic, e->topic) && kap_str_is(handler, e->handler))
                *ret_since_ns = n++ ? KAP_MIN(*ret_since_ns, e->since_ns) : e->since_ns;
    kap_unlock(&f->lock);
    return n;
}
