/* Implements the cache of freed memory blocks of base/memory/free_list.h. Each size class is a stack, linked through
 * the first bytes of its blocks. Taking a block prefetches the next one. */
#include "base/memory/free_list.h"

#include "base/memory/prefetch.h"
#include "base/memory/mem.h"

#include <stdbool.h>

/* The distance between size classes, the size of a CPU cache line, and the most blocks that a list caches. */
enum { STEP_BYTES = 256, CACHE_LINE_BYTES = 64, MAX_CACHED = 1024 };
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool is_caching_enabled = false; /* Free at once, so that the sanitizer detects use after free. */
#else
static const bool is_caching_enabled = true;
#endif

static size_t size_class_of(size_t bytes)
{
    return bytes ? (bytes - 1) / STEP_BYTES : 0;
}

void *kap_free_list_take(struct kap_free_list *s, size_t bytes)
{
    const size_t size_class = size_class_of(bytes);
    void *piece = size_class < KAP_FREE_LIST_CLASSES ? s->first[size_class] : NULL;
    if (!piece)
        return kap_alloc((size_class + 1) * STEP_BYTES);
    s->first[size_class] = *(void **)piece;
    s->n--;
    for (size_t i = 0; s->first[size_class] && i < (size_class + 1) * STEP_BYTES; i += CACHE_LINE_BYTES)
        kap_prefetch_for_write((char *)s->first[size_class] + i);
    return piece;
}

void kap_free_list_give(struct kap_free_list *s, void *piece, size_t bytes)
{
    const size_t size_class = size_class_of(bytes);
    if (!is_caching_enabled || size_class >= KAP_FREE_LIST_CLASSES || s->n >= MAX_CACHED) {
        kap_free(piece);
        return;
    }
    *(void **)piece = s->first[size_class];
    s->first[size_class] = piece;
    s->n++;
}

void kap_free_list_free(struct kap_free_list *s)
{
    for (size_t size_class = 0; size_class < KAP_FREE_LIST_CLASSES; size_class++)
        for (void *piece = KAP_STEAL(s->first[size_class]), *next; piece; piece = next) {
            next = *(void **)piece;
            kap_free(piece);
        }
    s->n = 0;
}
