/* Implements id_search.h. It takes the lock of the topics, so any thread may call it. */
#include "alerts/state/listing/id_search.h"

#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

/* An alert with rows in several topics is found through each of them, and reported for its main topic. */
void kap_listing_each_with_id(struct kap_listing *l, struct kap_topics *ts, struct kap_str id,
                              void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_sym **topics = NULL;
    size_t n = 0;
    void *topic;
    kap_lock(&ts->lock);
    for (size_t at = 0; kap_map_next(ts->topics, &at, NULL, &topic);) {
        const struct kap_topic *t = topic;
        if (!kap_state_find(t, id))
            continue;
        topics = KAP_ARENA_GROW(arena, topics, n);
        topics[n++] = t->name;
    }
    kap_unlock(&ts->lock);
    for (size_t i = 0; i < n; i++) {
        const struct kap_listed_alert *a = kap_listing_find(l, kap_sym_str(topics[i]), id);
        if (a && a->topics[0] == topics[i])
            fn(ctx, a);
    }
}
