/* Implements base/memory/small_alloc.h, a slab allocator for small objects. It reserves one large region of address
 * space, and divides it into pages of 16 KiB. A page has a header, followed by slots of one size. Each size class has a
 * lock and a list of its pages with free slots. Pages are aligned, so the page of an object is found by masking its
 * address. */
#include "base/memory/small_alloc.h"

#include "base/memory/prefetch.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

#define PAGE_BYTES ((size_t)16384)
/* The distance between size classes, and the largest size that is served from pages. */
#define STEP_BYTES ((size_t)8)
#define LARGEST_BYTES ((size_t)512)
/* Size of the reserved address space, which costs no memory. When it is full, objects come from malloc(). */
#define REGION_BYTES (STEP_BYTES << 31)
#define SUPPLY_BYTES ((size_t)1 << 20) /* How much of the region is made accessible at a time. */
enum { SIZE_CLASSES = LARGEST_BYTES / STEP_BYTES };
/* The most empty pages that keep their memory. Returning a page to the system and touching it again costs as much as a
 * thousand allocations. */
enum { KEPT_MAX = 64 };

/* A free slot, which is linked into the free list of its page. */
struct free_slot {
    struct free_slot *next;
};

/* The header of a page. The slots follow it. */
struct page {
    /* Links in the size class's list of pages with free slots. */
    struct page *next, *prev;
    /* The slots that were used and freed again. */
    struct free_slot *free;
    /* The size of a slot in bytes, the number of slots in use, and the index of the first slot that was never used. */
    uint32_t size, used, first_unused;
};

/* Bytes of a page that are available for slots. */
#define PAGE_CAPACITY (PAGE_BYTES - sizeof(struct page))

/* A size class. Its lock also protects the headers of its pages. */
struct size_class {
    kap_mutex lock;
    struct page *first; /* List of the pages with free slots. */
};

static struct size_class size_classes[SIZE_CLASSES];
static pthread_once_t once = PTHREAD_ONCE_INIT;
static char *region; /* Start of the reserved region, or NULL if reserving it failed. */
/* Protects the variables from `usable` to `nkept`. */
static kap_mutex supply_lock = KAP_MUTEX("base/small:supply");
/* Bytes at the start of the region that are accessible, and that have been divided into pages. */
static size_t usable, handed_out;
static struct page **released; /* Empty pages whose memory was returned to the system. */
static size_t nreleased, released_cap;
/* Empty pages that still have their memory. */
static struct page *kept[KEPT_MAX];
static size_t nkept;
/* Number of pages that belong to a size class. */
static _Atomic size_t pages_in_use;

/* With a sanitizer, objects come from malloc(), so that it detects use after free. They are offset by SANITIZER_OFFSET,
 * so that it also detects an object that is passed to the wrong free function. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool has_own_pages = false;
#else
static const bool has_own_pages = true;
#endif
enum { SANITIZER_OFFSET = 16 };

/* Initializes the locks and reserves the region. It runs once, before the first allocation. */
static void reserve_region(void)
{
    for (size_t i = 0; i < SIZE_CLASSES; i++)
        kap_mutex_init(&size_classes[i].lock, "base/small");
    char *p = mmap(NULL, REGION_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (p == MAP_FAILED)
        return;
    const size_t over = (uintptr_t)p % PAGE_BYTES;
    region = over ? p + PAGE_BYTES - over : p;
}

static bool is_in_region(const void *p)
{
    return region && (uintptr_t)p - (uintptr_t)region < REGION_BYTES - SUPPLY_BYTES;
}

/* Returns an empty page for slots of `size` bytes, reusing one if possible. Returns NULL if the region is full or the
 * system has no more memory. */
static struct page *new_page(size_t size)
{
    struct page *p = NULL;
    kap_lock(&supply_lock);
    if (nkept > 0) {
        p = kept[--nkept];
    } else if (nreleased > 0) {
        p = released[--nreleased];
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
    pages_in_use++;
    return p;
}

/* Returns the memory of an empty page to the system, and remembers its address for reuse. */
static void release_page(struct page *p)
{
    madvise(p, PAGE_BYTES, MADV_DONTNEED);
    kap_lock(&supply_lock);
    KAP_GROW(released, released_cap, nreleased + 1);
    released[nreleased++] = p;
    kap_unlock(&supply_lock);
}

/* Takes back a page that has become empty. It keeps its memory unless KEPT_MAX pages already do. */
static void retire_page(struct page *p)
{
    pages_in_use--;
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

static void link_page(struct size_class *k, struct page *p)
{
    p->prev = NULL;
    p->next = k->first;
    if (k->first)
        k->first->prev = p;
    k->first = p;
}

static void unlink_page(struct size_class *k, struct page *p)
{
    *(p->prev ? &p->prev->next : &k->first) = p->next;
    if (p->next)
        p->next->prev = p->prev;
}

static bool is_full(const struct page *p)
{
    return !p->free && (p->first_unused + 1) * (size_t)p->size > PAGE_CAPACITY;
}

/* Allocates a slot in a page that is not full, preferring one that was freed. */
static void *take_slot(struct page *p)
{
    struct free_slot *s = p->free;
    if (s)
        p->free = s->next;
    else
        s = (struct free_slot *)(void *)((char *)(p + 1) + (size_t)p->first_unused++ * p->size);
    if (p->free)
        kap_prefetch_for_write(p->free);
    p->used++;
    return s;
}

void *kap_small_alloc_paged(size_t size)
{
    pthread_once(&once, reserve_region);
    if (size > LARGEST_BYTES)
        return kap_alloc(size);
    const size_t steps = size ? (size + STEP_BYTES - 1) / STEP_BYTES : 1;
    struct size_class *k = &size_classes[steps - 1];
    void *object = NULL;
    kap_lock(&k->lock);
    if (!k->first) {
        struct page *p = new_page(steps * STEP_BYTES);
        if (p)
            link_page(k, p);
    }
    if (k->first) {
        struct page *p = k->first;
        object = take_slot(p);
        if (is_full(p))
            unlink_page(k, p);
    }
    kap_unlock(&k->lock);
    return object ? object : kap_alloc(size);
}

void kap_small_free_paged(void *object)
{
    if (!is_in_region(object)) {
        kap_free(object);
        return;
    }
    struct page *p = (struct page *)((uintptr_t)object & ~(PAGE_BYTES - 1));
    struct size_class *k = &size_classes[p->size / STEP_BYTES - 1];
    struct free_slot *s = object;
    kap_lock(&k->lock);
    if (is_full(p))
        link_page(k, p);
    s->next = p->free;
    p->free = s;
    /* An empty page stays in its size class if no other page there has free slots. */
    const bool is_empty = --p->used == 0 && (p->next || p->prev);
    if (is_empty)
        unlink_page(k, p);
    kap_unlock(&k->lock);
    if (is_empty)
        retire_page(p);
}

size_t kap_small_bytes(void)
{
    return pages_in_use * PAGE_BYTES;
}

uint32_t kap_small_number(const void *p)
{
    return is_in_region(p) ? (uint32_t)((size_t)((const char *)p - region) / STEP_BYTES) : 0;
}

void *kap_small_at(uint32_t number)
{
    return region + number * STEP_BYTES;
}

void *kap_small_alloc(size_t size)
{
    return has_own_pages ? kap_small_alloc_paged(size) : (char *)kap_alloc(SANITIZER_OFFSET + size) + SANITIZER_OFFSET;
}

void *kap_small_calloc(size_t size)
{
    return memset(kap_small_alloc(size), 0, size);
}

void *kap_small_realloc(void *p, size_t old_size, size_t size)
{
    void *moved = memcpy(kap_small_alloc(size), p, KAP_MIN(old_size, size));
    kap_small_free(p);
    return moved;
}

void kap_small_free(void *p)
{
    if (has_own_pages)
        kap_small_free_paged(p);
    else if (p)
        kap_free((char *)p - SANITIZER_OFFSET);
}
