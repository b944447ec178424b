/* Keeps alert handlers that are no longer defined until their pending events are delivered (see retired_handlers.h). A
 * periodic check counts how long each has been unused. */
#include "alerts/notify/retired_handlers.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <stdatomic.h>

#define CHECK_INTERVAL_NS (5 * KAP_S)
enum { UNUSED_CHECKS_MAX = 120 }; /* This many checks take longer than any pause between two attempts. */

struct entry {
    struct kap_handler *handler;
    unsigned unused_checks; /* Number of checks since the handler was last used. */
};

static void make_key(struct kap_buf *key, struct kap_str topic, struct kap_str id)
{
    kap_buf_add(key, topic);
    kap_buf_addc(key, '\0');
    kap_buf_add(key, id);
}

static void free_entry(struct entry *e)
{
    if (!e)
        return;
    kap_handler_unref(e->handler);
    kap_free(e);
}

void kap_retired_done(struct kap_retired *r)
{
    size_t i = 0;
    void *e;
    while (r->handlers && kap_map_next(r->handlers, &i, NULL, &e))
        free_entry(e);
    kap_map_free(r->handlers);
    *r = (struct kap_retired){ 0 };
}

void kap_retired_add(struct kap_retired *r, struct kap_str topic, struct kap_handler *h)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (!r->handlers)
        r->handlers = kap_map_new();
    struct entry *e = KAP_NEW(struct entry);
    *e = (struct entry){ .handler = h };
    atomic_store(&h->is_retired, true);
    make_key(&key, topic, h->id);
    free_entry(kap_map_put(r->handlers, kap_buf_str(&key), e));
}

struct kap_handler *kap_retired_get(struct kap_retired *r, struct kap_str topic, struct kap_str id)
{
    if (!r->handlers || kap_map_len(r->handlers) == 0)
        return NULL;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    make_key(&key, topic, id);
    struct entry *e = kap_map_get(r->handlers, kap_buf_str(&key));
    if (!e)
        return NULL;
    e->unused_checks = 0;
    return kap_handler_ref(e->handler);
}

int64_t kap_retired_next(const struct kap_retired *r)
{
    return r->handlers && kap_map_len(r->handlers) ? r->next_check_ns : INT64_MAX;
}

void kap_retired_tick(struct kap_retired *r, int64_t now_ns, bool all_delivered,
                      void (*on_removed)(void *ctx, struct kap_str topic, struct kap_str id), void *ctx)
{
    if (now_ns < kap_retired_next(r))
        return;
    r->next_check_ns = now_ns + CHECK_INTERVAL_NS;
    size_t i = 0;
    void *value;
    struct kap_str key;
    while (kap_map_next(r->handlers, &i, &key, &value)) {
        struct entry *e = value;
        if (++e->unused_checks <= (all_delivered ? 1 : UNUSED_CHECKS_MAX))
            continue;
        const size_t topic_n = strlen(key.p);
        on_removed(ctx, kap_strn(key.p, topic_n), kap_strn(key.p + topic_n + 1, key.n - topic_n - 1));
        kap_map_del(r->handlers, key);
        free_entry(e);
    }
    if (kap_map_len(r->handlers) == 0)
        r->next_check_ns = 0;
}
