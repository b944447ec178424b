/* An arena allocator: many allocations are freed together. Use one arena for each lifetime, such as a compilation, a
 * task, a batch or a request. The arena owns all memory that it returns, until kap_arena_reset() or kap_arena_free().
 *
 * Only one thread at a time may use an arena. Allocations never fail, because running out of memory aborts the process
 * (base/memory/mem.h), so callers must limit the size of their input. */
#ifndef KAP_BASE_ARENA_H
#define KAP_BASE_ARENA_H

#include "base/text/str.h"

struct kap_arena;

/* Creates an empty arena, which the caller frees with kap_arena_free(). */
struct kap_arena *kap_arena_new(void);
/* Creates an arena that starts smaller than usual, for a few long-lived objects. */
struct kap_arena *kap_arena_new_small(void);
/* Creates an arena whose first `bytes` bytes are in the same allocation as the arena itself. */
struct kap_arena *kap_arena_new_for(size_t bytes);
void kap_arena_free(struct kap_arena *a);  /* Frees the arena and all its memory. Accepts NULL. */
void kap_arena_reset(struct kap_arena *a); /* Invalidates all allocations, but keeps some memory for reuse. */
void *kap_arena_alloc(struct kap_arena *a, size_t size); /* Returns zeroed memory, aligned to 16 bytes. */
void *kap_arena_raw(struct kap_arena *a, size_t size);   /* Returns uninitialized memory, aligned to 16 bytes. */
/* These three functions return a NUL-terminated text in the arena: a copy of a C string, a copy of a slice, or
 * formatted text. Texts are not aligned. */
char *kap_arena_strdup(struct kap_arena *a, const char *s);
struct kap_str kap_arena_str(struct kap_arena *a, struct kap_str s);
char *kap_arena_printf(struct kap_arena *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns the number of bytes that the arena has taken from the heap, used or not. */
size_t kap_arena_bytes(const struct kap_arena *a);
/* Makes space for one more element in the array `v`, which has `n` elements of `size` bytes. Returns `v` or a larger
 * copy of it. The capacity doubles and is derived from `n`, so the array must have been built by calling this function
 * before each append:
 *     v = KAP_ARENA_GROW(a, v, n);
 *     v[n++] = x; */
void *kap_arena_grow(struct kap_arena *a, void *v, size_t n, size_t size);
#define KAP_ARENA_GROW(a, v, n) ((__typeof__(v))kap_arena_grow((a), (v), (n), sizeof *(v)))
/* Allocate one zeroed object, or a zeroed array of `n` objects. */
#define KAP_ARENA_NEW(a, type) ((type *)kap_arena_alloc((a), sizeof(type)))
#define KAP_ARENA_ARRAY(a, type, n) ((type *)kap_arena_alloc((a), (n) * sizeof(type)))
/* An arena variable that is declared with KAP_AUTO_ARENA is freed at the end of its scope, by this function. */
void kap_cleanup_arena(struct kap_arena **a);
#define KAP_AUTO_ARENA __attribute__((cleanup(kap_cleanup_arena)))

#endif
