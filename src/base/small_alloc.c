#include "base/small_alloc.h"

#include "base/prefetch.h"
#include "base/mem.h"
#include "base/lock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

#define PAGE_BYTES ((size_t)16384)
#define STEP_BYTES ((size_t)8)
#define LARGEST ((size_t)512)
#define REGION_BYTES (STEP_BYTES << 31) /* of addresses, which cost nothing; what is more comes from malloc */
#define SUPPLY_BYTES ((size_t)1 << 20)  /* made usable at a time */
enum { KINDS = LARGEST / STEP_BYTES };
/* Empty pages that keep their memory. To return a page and to touch it again costs as much as a thousand allocations. */
enum { KEPT_MAX = 64 };

struct spot { /* a free one */
    struct spot *next;
};

struct page {                 /* its head; things of one size stand behind it */
    struct page *next, *prev; /* with room, of the same size */
    struct spot *free;
    uint32_t size, used, fresh; /* fresh: from here on nothing was ever there */
};
#define ROOM (PAGE_BYTES - sizeof(struct page))

struct kind {
    kap_mutex lock;
    struct page *first; /* with room */
};

static struct kind kinds[KINDS];
static pthread_once_t once = PTHREAD_ONCE_INIT;
static char *region; /* NULL: there is none */
static kap_mutex supply_lock = KAP_MUTEX("base/small:supply");
static size_t usable, handed_out; /* bytes of the region */
static struct page **spare;       /* pages that hold nothing */
static size_t nspare, cap_spare;
static struct page *kept[KEPT_MAX];
static size_t nkept;
static _Atomic size_t pages;

/* With a sanitizer things come from malloc, behind a head: so it notices use after the end, and who frees them otherwise. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool has_own_pages = false;
#else
static const bool has_own_pages = true;
#endif
enum { HEAD = 16 };

static void open_region(void)
{
    for (size_t i = 0; i < KINDS; i++)
        kap_mutex_init(&kinds[i].lock, "base/small");
    char *p = mmap(NULL, REGION_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (p == MAP_FAILED)
        return;
    const size_t over = (uintptr_t)p % PAGE_BYTES;
    region = over ? p + PAGE_BYTES - over : p;
}

static bool is_of_region(const void *p)
{
    return region && (uintptr_t)p - (uintptr_t)region < REGION_BYTES - SUPPLY_BYTES;
}

/* NULL: the region is full, or the system gives no more. */
static struct page *new_page(size_t size)
{
    struct page *p = NULL;
    kap_lock(&supply_lock);
    if (nkept > 0) {
        p = kept[--nkept];
    } else if (nspare > 0) {
        p = spare[--nspare];
    } else if (region) {
        if (handed_out == usable && usable + SUPPLY_BYTES < REGION_BYTES &&
            mprotect(region + usable, SUPPLY_BYTES, PROT_READ | PROT_WRITE) == 0)
            usable += SUPPLY_BYTES;
        if (handed_out < usable) {
            p = (struct page *)(void *)(region + handed_out);
            handed_out += PAGE_BYTES;
        }
    }
    kap_unlock(&supply_lock);
    if (!p)
        return NULL;
    *p = (struct page){ .size = (uint32_t)size };
    pages++;
    return p;
}

static void release_page(struct page *p)
{
    madvise(p, PAGE_BYTES, MADV_DONTNEED);
    kap_lock(&supply_lock);
    KAP_GROW(spare, cap_spare, nspare + 1);
    spare[nspare++] = p;
    kap_unlock(&supply_lock);
}

static void give_page(struct page *p)
{
    pages--;
    kap_lock(&supply_lock);
    const bool is_kept = nkept < KEPT_MAX;
    if (is_kept)
        kept[nkept++] = p;
    kap_unlock(&supply_lock);
    if (!is_kept)
        release_page(p);
}

void kap_small_trim(void)
{
    struct page *all[KEPT_MAX];
    kap_lock(&supply_lock);
    const size_t n = nkept;
    memcpy((void *)all, (const void *)kept, sizeof all);
    nkept = 0;
    kap_unlock(&supply_lock);
    for (size_t i = 0; i < n; i++)
        release_page(all[i]);
}

static void link_page(struct kind *k, struct page *p)
{
    p->prev = NULL;
    p->next = k->first;
    if (k->first)
        k->first->prev = p;
    k->first = p;
}

static void unlink_page(struct kind *k, struct page *p)
{
    *(p->prev ? &p->prev->next : &k->first) = p->next;
    if (p->next)
        p->next->prev = p->prev;
}

static bool is_full(const struct page *p)
{
    return !p->free && (p->fresh + 1) * (size_t)p->size > ROOM;
}

static void *take_spot(struct page *p)
{
    struct spot *s = p->free;
    if (s)
        p->free = s->next;
    else
        s = (struct spot *)(void *)((char *)(p + 1) + (size_t)p->fresh++ * p->size);
    if (p->free)
        kap_prefetch_for_write(p->free);
    p->used++;
    return s;
}

void *kap_small_take(size_t size)
{
    pthread_once(&once, open_region);
    if (size > LARGEST)
        return kap_alloc(size);
    const size_t steps = size ? (size + STEP_BYTES - 1) / STEP_BYTES : 1;
    struct kind *k = &kinds[steps - 1];
    void *thing = NULL;
    kap_lock(&k->lock);
    if (!k->first) {
        struct page *p = new_page(steps * STEP_BYTES);
        if (p)
            link_page(k, p);
    }
    if (k->first) {
        struct page *p = k->first;
        thing = take_spot(p);
        if (is_full(p))
            unlink_page(k, p);
    }
    kap_unlock(&k->lock);
    return thing ? thing : kap_alloc(size);
}

void kap_small_give(void *thing)
{
    if (!is_of_region(thing)) {
        kap_free(thing);
        return;
    }
    struct page *p = (struct page *)((uintptr_t)thing & ~(PAGE_BYTES - 1));
    struct kind *k = &kinds[p->size / STEP_BYTES - 1];
    struct spot *s = thing;
    kap_lock(&k->lock);
    if (is_full(p))
        link_page(k, p);
    s->next = p->free;
    p->free = s;
    const bool is_empty = --p->used == 0 && (p->next || p->prev); /* the last one with room stays */
    if (is_empty)
        unlink_page(k, p);
    kap_unlock(&k->lock);
    if (is_empty)
        give_page(p);
}

size_t kap_small_bytes(void)
{
    return pages * PAGE_BYTES;
}

uint32_t kap_small_number(const void *p)
{
    return is_of_region(p) ? (uint32_t)((size_t)((const char *)p - region) / STEP_BYTES) : 0;
}

void *kap_small_at(uint32_t number)
{
    return region + number * STEP_BYTES;
}

void *kap_small_alloc(size_t size)
{
    return has_own_pages ? kap_small_take(size) : (char *)kap_alloc(HEAD + size) + HEAD;
}

void *kap_small_calloc(size_t size)
{
    return memset(kap_small_alloc(size), 0, size);
}

void kap_small_free(void *p)
{
    if (has_own_pages)
        kap_small_give(p);
    else if (p)
        kap_free((char *)p - HEAD);
}
