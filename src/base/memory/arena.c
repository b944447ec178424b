/* Implements the arena allocator of base/memory/arena.h. An arena is a list of blocks, the newest first. Allocations
 * are taken in sequence from the newest block, and a new block is added when one does not fit. */
#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include <stdarg.h>
#include <stdio.h>

/* Block sizes. The first block shares one allocation with the arena, of a size that malloc() caches for each thread. */
#define FIRST_BLOCK_BYTES 960
#define SECOND_BLOCK_BYTES 880
#define SMALL_BLOCK_BYTES 176
#define LARGEST_BLOCK_BYTES (256 * 1024)
#define ALIGN 16

struct block {
    /* The next older block, or NULL for the first block. */
    struct block *next;
    /* Capacity of `bytes`. */
    size_t size;
    char bytes[] __attribute__((aligned(ALIGN)));
};

struct kap_arena {
    /* The newest block, from which allocations are taken. */
    struct block *head;
    /* Bytes in use in `head`. */
    size_t used;
    /* Total capacity of all blocks, and the smallest capacity of the next new block. */
    size_t bytes, next_size;
    /* The oldest block. Its bytes directly follow this struct. */
    struct block first;
};

static struct kap_arena *new_arena(size_t first_bytes, size_t next_bytes)
{
    struct kap_arena *a = kap_alloc(sizeof *a + first_bytes);
    a->first.next = NULL;
    a->first.size = first_bytes;
    a->head = &a->first;
    a->used = 0;
    a->bytes = first_bytes;
    a->next_size = next_bytes;
    return a;
}

struct kap_arena *kap_arena_new(void)
{
    return new_arena(FIRST_BLOCK_BYTES, SECOND_BLOCK_BYTES);
}

struct kap_arena *kap_arena_new_small(void)
{
    return new_arena(SMALL_BLOCK_BYTES, SMALL_BLOCK_BYTES);
}

struct kap_arena *kap_arena_new_for(size_t bytes)
{
    return new_arena((bytes + ALIGN - 1) & ~(size_t)(ALIGN - 1), SMALL_BLOCK_BYTES);
}

/* Frees `b` and all older blocks except the first one, which is part of the arena's own allocation. */
static void free_blocks(struct block *b)
{
    while (b->next) {
        struct block *next = b->next;
        kap_free(b);
        b = next;
    }
}

void kap_arena_free(struct kap_arena *a)
{
    if (!a)
        return;
    free_blocks(a->head);
    kap_free(a);
}

/* Keeps the newest block, unless it is so large that one huge message would tie up its memory forever. If several
 * blocks had been added, the next new block is made as large as all of them together. */
void kap_arena_reset(struct kap_arena *a)
{
    if (a->used == 0) /* Reading the block of an arena that was not used would often miss the processor's caches. */
        return;
    struct block *keep = a->head;
    if (keep->next) {
        if (keep->next != &a->first)
            a->next_size = KAP_MIN(a->bytes, (size_t)LARGEST_BLOCK_BYTES);
        free_blocks(keep->next);
        keep->next = &a->first;
    }
    if (keep->size > LARGEST_BLOCK_BYTES) {
        kap_free(keep);
        keep = &a->first;
        a->next_size = SECOND_BLOCK_BYTES;
    }
    a->head = keep;
    a->used = 0;
    a->bytes = a->first.size + (keep->next ? keep->size : 0);
}

/* Adds a block of at least `size` bytes, and allocates `size` bytes at its beginning. */
static void *alloc_in_new_block(struct kap_arena *a, size_t size)
{
    const size_t block_size = KAP_MAX(size, a->next_size);
    struct block *b = kap_alloc(sizeof *b + block_size);
    b->size = block_size;
    b->next = a->head;
    a->head = b;
    a->used = size;
    a->bytes += block_size;
    /* Blocks grow slowly, so that a long-lived arena wastes at most an eighth of its memory. */
    if (a->bytes > 8 * a->next_size && a->next_size < LARGEST_BLOCK_BYTES)
        a->next_size *= 2;
    return b->bytes;
}

/* Allocates `size` uninitialized bytes. `align` must be a power of two. */
static inline void *alloc_aligned(struct kap_arena *a, size_t size, size_t align)
{
    const size_t at = (a->used + align - 1) & ~(align - 1);
    if (a->head->size < at || a->head->size - at < size)
        return alloc_in_new_block(a, size);
    a->used = at + size;
    return a->head->bytes + at;
}

void *kap_arena_raw(struct kap_arena *a, size_t size)
{
    return alloc_aligned(a, size, ALIGN);
}

void *kap_arena_alloc(struct kap_arena *a, size_t size)
{
    return memset(kap_arena_raw(a, size), 0, size);
}

void *kap_arena_grow(struct kap_arena *a, void *v, size_t n, size_t size)
{
    if (n > 0 && (n < 4 || (n & (n - 1)) != 0))
        return v;
    void *larger = kap_arena_alloc(a, (n ? 2 * n : 4) * size);
    return n ? memcpy(larger, v, n * size) : larger;
}

struct kap_str kap_arena_str(struct kap_arena *a, struct kap_str s)
{
    char *copy = alloc_aligned(a, s.n + 1, 1);
    if (s.n)
        memcpy(copy, s.p, s.n);
    copy[s.n] = '\0';
    return (struct kap_str){ copy, s.n };
}

char *kap_arena_strdup(struct kap_arena *a, const char *s)
{
    const size_t n = strlen(s);
    return memcpy(alloc_aligned(a, n + 1, 1), s, n + 1);
}

char *kap_arena_printf(struct kap_arena *a, const char *fmt, ...)
{
    char local[256];
    va_list ap, again;
    va_start(ap, fmt);
    va_copy(again, ap);
    const int n = vsnprintf(local, sizeof local, fmt, ap);
    va_end(ap);
    char *text = alloc_aligned(a, n < 0 ? 1 : (size_t)n + 1, 1);
    if (n < 0)
        text[0] = '\0';
    else if ((size_t)n < sizeof local)
        memcpy(text, local, (size_t)n + 1);
    else
        vsnprintf(text, (size_t)n + 1, fmt, again);
    va_end(again);
    return text;
}

size_t kap_arena_bytes(const struct kap_arena *a)
{
    return a->bytes;
}

void kap_cleanup_arena(struct kap_arena **a)
{
    kap_arena_free(*a);
}
