#include "alerts/state/event_pool.h"

#include "base/prefetch.h"
#include "base/lock.h"
#include "base/mem.h"

/* Events are passed between threads in packs. Each thread has one pack in use and one full pack. */
enum {
    BATCH_EVENTS = 16,
    POOL_BATCHES_MAX = 256,
    EVENT_BYTES = 1536, /* enough for an event with a few tags and fields */
    REUSED_BYTES_MAX = 8192,
    LINE_BYTES = 64,
    PREFETCH_BYTES = 960 /* of these, in typical use */
};
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool is_pool_enabled = false; /* so that sanitizers detect use after free */
#else
static const bool is_pool_enabled = true;
#endif

struct batch {
    struct kap_event *first; /* linked by `next` */
    size_t n;
};

static struct {
    kap_mutex lock;
    struct kap_event *first; /* of the first pack; packs are linked by `origin` */
    size_t n, fewest;        /* number of packs; its minimum since the last trim */
} pool = { .lock = KAP_MUTEX("state/event_pool") };

static _Thread_local struct {
    struct batch open, full;
    bool is_known; /* to the thread-specific key, which returns the events when the thread ends */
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
    kap_arena_reset(arena); /* this frees the event as well */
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
