/* Memory for many small things that last: series, groups, states of event IDs. They lie close together, in steps of 8 bytes and
 * without a head each, and keep no page that malloc could give back after a burst. Larger ones come from malloc.
 * Ownership: the caller's. Threads: all. Failure: none (see mem.h). */
#ifndef KAP_BASE_SMALL_ALLOC_H
#define KAP_BASE_SMALL_ALLOC_H

#include <stddef.h>
#include <stdint.h>

/* Not zeroed; 8-byte aligned. */
void *kap_small_alloc(size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1)));
void *kap_small_calloc(size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1)));
void kap_small_free(void *p); /* of these two only; NULL is fine */

/* The same without the detour of builds with a sanitizer, which detects use after free. For tests. */
void *kap_small_alloc_paged(size_t size) __attribute__((returns_nonnull));
void kap_small_free_paged(void *p);
void kap_small_trim(void);    /* returns the memory of all empty pages */
size_t kap_small_bytes(void); /* in pages that hold something */

/* Memory of these functions has a number below 2^31, which needs half the space of its address. 0: it came from
 * malloc. */
uint32_t kap_small_number(const void *p);
void *kap_small_at(uint32_t number);

#endif
