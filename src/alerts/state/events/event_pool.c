/* Implements the pool of freed events of event_pool.h. Each thread has a private cache with one partly filled *batch*
 * of events and one full batch. Threads exchange only full batches through the shared pool, so they rarely take its
 * lock. */
#include "alerts/state/events/event_pool.h"

#include "base/memory/prefetch.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"

enum {
    /* Number of events in a full batch. */
    BATCH_EVENTS = 16,
    /* Maximum number of batches in the shared pool. */
    POOL_BATCHES_MAX = 256,
    /* Initial size of an arena, which is enough for an event with a few tags and fields. */
    EVENT_BYTES = 1536,
    /* A larger arena is freed instead of being reused. */
    REUSED_BYTES_MAX = 8192,
    /* Size of a cache line. */
    LINE_BYTES = 64,
    /* Bytes of its arena that a typical event uses, and that are prefetched. */
    PREFETCH_BYTES = 960
};
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool is_pool_enabled = false; /* Events are not reused, so that sanitizers detect a use after free. */
#else
static const bool is_pool_enabled = true;
#endif

struct batch {
    struct kap_event *first; /* The events are linked by `next`. */
    size_t n;
};

static struct {
    kap_mutex lock;
    /* First event of the first batch. The first events of the batches are linked by `origin`. */
    struct kap_event *first;
    /* Number of batches, and its minimum since the last kap_events_trim(). */
    size_t n, fewest;
} pool = { .lock = KAP_MUTEX("state/event_pool") };

static _Thread_local struct {
    struct batch open, full;
    bool is_known; /* The thread is registered with `key`, whose destructor frees this cache when the thread ends. */
} cache;
static pthread_key_t key;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void free_batch(struct kap_event *first)
{
    for (struct kap_event *ev = first, *next; ev; ev = next) {
        next = ev->next;
        kap_arena_free(ev->arena);
    }
}

/* Frees the events in the cache of a thread that ends. */
static void free_cache(void *arg)
{
    free_batch(cache.open.first);
    free_batch(cache.full.first);
    cache.open = cache.full = (struct batch){ 0 };
}

static void make_key(void)
{
    pthread_key_create(&key, free_cache);
}

static void register_thread(void)
{
    pthread_once(&once, make_key);
    cache.is_known = pthread_setspecific(key, &cache) == 0;
}

/* Takes a full batch from the shared pool. The result is empty if the pool has none. */
static struct batch take_batch(void)
{
    kap_lock(&pool.lock);
    struct kap_event *first = pool.first;
    if (first) {
        pool.first = first->origin;
        pool.n--;
        pool.fewest = KAP_MIN(pool.fewest, pool.n);
    }
    kap_unlock(&pool.lock);
    return (struct batch){ first, first ? BATCH_EVENTS : 0 };
}

/* Adds a full batch to the shared pool, or frees it if the pool is full. */
static void return_batch(struct batch p)
{
    kap_lock(&pool.lock);
    const bool has_space = pool.n < POOL_BATCHES_MAX;
    if (has_space) {
        p.first->origin = pool.first;
        pool.first = p.first;
        pool.n++;
    }
    kap_unlock(&pool.lock);
    if (!has_space)
        free_batch(p.first);
}

void kap_event_prefetch(const struct kap_event *ev)
{
    for (size_t i = 0; i < PREFETCH_BYTES; i += LINE_BYTES)
        kap_prefetch((const char *)ev + i);
}

static void prefetch_for_reuse(const struct kap_event *ev)
{
    for (size_t i = 0; i < PREFETCH_BYTES; i += LINE_BYTES)
        kap_prefetch_for_write((const char *)ev + i);
}

struct kap_arena *event_pool_get(void)
{
    if (cache.open.n == 0) {
        if (!cache.is_known)
            register_thread();
        cache.open = cache.full.n ? cache.full : take_batch();
        cache.full = (struct batch){ 0 };
    }
    const struct kap_event *ev = cache.open.first;
    if (!ev)
        return kap_arena_new_for(EVENT_BYTES);
    struct kap_arena *arena = ev->arena;
    cache.open.first = ev->next;
    cache.open.n--;
    if (ev->next)
        prefetch_for_reuse(ev->next);
    kap_arena_reset(arena); /* This also invalidates `ev`, which lives in the arena. */
    return arena;
}

void event_pool_put(struct kap_event *ev)
{
    if (!cache.is_known)
        register_thread();
    if (!is_pool_enabled || !cache.is_known || kap_arena_bytes(ev->arena) > REUSED_BYTES_MAX) {
        kap_arena_free(ev->arena);
        return;
    }
    if (cache.open.n == BATCH_EVENTS) {
        if (cache.full.n)
            return_batch(cache.full);
        cache.full = cache.open;
        cache.open = (struct batch){ 0 };
    }
    ev->next = cache.open.first;
    cache.open.first = ev;
    cache.open.n++;
}

void kap_events_trim(void)
{
    kap_lock(&pool.lock);
    struct kap_event *surplus = NULL;
    for (; pool.fewest > 0; pool.fewest--) {
        struct kap_event *first = pool.first;
        pool.first = first->origin;
        pool.n--;
        first->origin = surplus;
        surplus = first;
    }
    pool.fewest = pool.n;
    kap_unlock(&pool.lock);
    for (struct kap_event *next; surplus; surplus = next) {
        next = surplus->origin;
        free_batch(surplus);
    }
}
