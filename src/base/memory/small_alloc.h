/* An allocator for large numbers of small, long-lived objects, such as series, groups and the states of alerts. Objects
 * are packed into dedicated pages, in size steps of 8 bytes and without a header each. Because they are not scattered
 * over malloc()'s heap, they do not keep it from returning pages to the system after a burst. Objects of more than 512
 * bytes come from malloc().
 *
 * All functions are thread-safe. Allocation never fails, because running out of memory aborts the process
 * (base/memory/mem.h). */
#ifndef KAP_BASE_SMALL_ALLOC_H
#define KAP_BASE_SMALL_ALLOC_H

#include <stddef.h>
#include <stdint.h>

/* Allocate memory that is aligned to 8 bytes. Only kap_small_calloc() zeroes it. */
void *kap_small_alloc(size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1)));
void *kap_small_calloc(size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1)));
/* Moves an object of `old_size` bytes into one of `size` bytes, and returns that. */
void *kap_small_realloc(void *p, size_t old_size, size_t size) __attribute__((returns_nonnull, alloc_size(3)));
void kap_small_free(void *p); /* Frees memory from the functions above, and no other. Accepts NULL. */

/* Like kap_small_alloc() and kap_small_free(), but these also use the allocator's pages in sanitizer builds. The
 * ordinary functions use malloc() there, so that use after free is detected. These two are exported for tests. */
void *kap_small_alloc_paged(size_t size) __attribute__((returns_nonnull));
void kap_small_free_paged(void *p);
void kap_small_trim(void);    /* Returns the memory of all cached empty pages to the system. */
size_t kap_small_bytes(void); /* Returns the total size in bytes of the pages in use. */

/* Returns a number below 2^31 that identifies an object, and takes half the space of a pointer. Returns 0 if the object
 * is not in the allocator's pages. */
uint32_t kap_small_number(const void *p);
/* Returns the object for a nonzero result of kap_small_number(). */
void *kap_small_at(uint32_t number);

#endif
