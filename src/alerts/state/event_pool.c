#include "alerts/state/event_pool.h"

#include "base/prefetch.h"
#include "base/lock.h"
#include "base/mem.h"

/* Events are passed between threads in packs. Each thread has one pack in use and one full pack. */
enum {
    PACK = 16,
    PACKS = 256,
    EVENT_BYTES = 1536, /* enough for an event with a few tags and fields */
    LARGEST_BYTES = 8192,
    LINE_BYTES = 64,
    USUAL_BYTES = 960 /* of these, in typical use */
};
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool pooled = false; /* so that sanitizers detect use after free */
#else
static const bool pooled = true;
#endif

struct pack {
    struct kap_event *first; /* linked by `next` */
    size_t n;
};

static struct {
    kap_mutex lock;
    struct kap_event *first; /* of the first pack; packs are linked by `origin` */
    size_t n, fewest;        /* number of packs; its minimum since the last trim */
} pool = { .lock = KAP_MUTEX("state/event_pool") };

static _Thread_local struct {
    struct pack open, full;
    bool is_known; /* to the thread-specific key, which returns the events when the thread ends */
} own;
static pthread_key_t key;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void free_pack(struct kap_event *first)
{
    for (struct kap_event *ev = first, *next; ev; ev = next) {
        next = ev->next;
        kap_arena_free(ev->arena);
    }
}

static void free_own(void *arg)
{
    free_pack(own.open.first);
    free_pack(own.full.first);
    own.open = own.full = (struct pack){ 0 };
}

static void make_key(void)
{
    pthread_key_create(&key, free_own);
}

static void be_known(void)
{
    pthread_once(&once, make_key);
    own.is_known = pthread_setspecific(key, &own) == 0;
}

static struct pack take_pack(void)
{
    kap_lock(&pool.lock);
    struct kap_event *first = pool.first;
    if (first) {
        pool.first = first->origin;
        pool.n--;
        pool.fewest = KAP_MIN(pool.fewest, pool.n);
    }
    kap_unlock(&pool.lock);
    return (struct pack){ first, first ? PACK : 0 };
}

static void give_pack(struct pack p)
{
    kap_lock(&pool.lock);
    const bool has_room = pool.n < PACKS;
    if (has_room) {
        p.first->origin = pool.first;
        pool.first = p.first;
        pool.n++;
    }
    kap_unlock(&pool.lock);
    if (!has_room)
        free_pack(p.first);
}

void kap_event_expect(const struct kap_event *ev)
{
    for (size_t i = 0; i < USUAL_BYTES; i += LINE_BYTES)
        kap_prefetch((const char *)ev + i);
}

static void expect_change(const struct kap_event *ev)
{
    for (size_t i = 0; i < USUAL_BYTES; i += LINE_BYTES)
        kap_prefetch_for_write((const char *)ev + i);
}

struct kap_arena *event_pool_take(void)
{
    if (own.open.n == 0) {
        if (!own.is_known)
            be_known();
        own.open = own.full.n ? own.full : take_pack();
        own.full = (struct pack){ 0 };
    }
    const struct kap_event *ev = own.open.first;
    if (!ev)
        return kap_arena_new_for(EVENT_BYTES);
    struct kap_arena *arena = ev->arena;
    own.open.first = ev->next;
    own.open.n--;
    if (ev->next)
        expect_change(ev->next);
    kap_arena_reset(arena); /* this frees the event as well */
    return arena;
}

void event_pool_give(struct kap_event *ev)
{
    if (!own.is_known)
        be_known();
    if (!pooled || !own.is_known || kap_arena_bytes(ev->arena) > LARGEST_BYTES) {
        kap_arena_free(ev->arena);
        return;
    }
    if (own.open.n == PACK) {
        if (own.full.n)
            give_pack(own.full);
        own.full = own.open;
        own.open = (struct pack){ 0 };
    }
    ev->next = own.open.first;
    own.open.first = ev;
    own.open.n++;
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
        free_pack(surplus);
    }
}
