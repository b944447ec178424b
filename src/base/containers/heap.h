/* A binary min-heap (priority queue) of pointers, ordered by the caller's comparison function. An item can also be
 * removed from the middle if it tracks its own index through the `moved` callback. The heap does not own the items.
 * Only one thread at a time may use it. */
#ifndef KAP_BASE_HEAP_H
#define KAP_BASE_HEAP_H

#include <stddef.h>

typedef int (*kap_heap_cmp_fn)(const void *a, const void *b); /* Returns a negative number if `a` comes before `b`. */
typedef void (*kap_heap_moved_fn)(void *item, size_t index);  /* Called whenever an item is stored at a new index. */

struct kap_heap {
    /* Array of `n` items with the capacity `cap`. The smallest item is at index 0. */
    void **items;
    size_t n, cap;
    kap_heap_cmp_fn cmp;
    kap_heap_moved_fn moved;
};

/* Initializes an empty heap. `moved` may be NULL. */
void kap_heap_init(struct kap_heap *h, kap_heap_cmp_fn cmp, kap_heap_moved_fn moved);
/* Frees the array, but not the items. */
void kap_heap_done(struct kap_heap *h);
/* Inserts an item, and grows the array if necessary. */
void kap_heap_push(struct kap_heap *h, void *item);
void *kap_heap_peek(const struct kap_heap *h); /* Returns the smallest item, or NULL if the heap is empty. */
/* Removes and returns the smallest item, or returns NULL if the heap is empty. */
void *kap_heap_pop(struct kap_heap *h);
/* Removes and returns the item at `index`, which is the last index that `moved` has reported for it. */
void *kap_heap_remove(struct kap_heap *h, size_t index);

#endif
