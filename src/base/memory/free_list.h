/* A cache of freed memory blocks, for objects of slightly different sizes that are allocated and freed quickly and in
 * large numbers, such as queue entries. malloc() would split and merge such blocks each time. Here sizes are rounded up
 * to a few classes, and the block that was returned last is reused first.
 *
 * Only one thread at a time may use a list. Allocation never fails, because running out of memory aborts the process
 * (base/memory/mem.h). */
#ifndef KAP_BASE_FREE_LIST_H
#define KAP_BASE_FREE_LIST_H

#include <stddef.h>

/* Number of size classes, for 256, 512, 768... bytes. Larger blocks are not cached. */
enum { KAP_FREE_LIST_CLASSES = 8 };

/* A zeroed struct is an empty list. */
struct kap_free_list {
    /* For each size class, the head of a linked list of cached blocks. */
    void *first[KAP_FREE_LIST_CLASSES];
    /* Number of cached blocks in all classes. */
    size_t n;
};

/* Returns an uninitialized block of at least `bytes` bytes, which belongs to the caller until it is given back. */
void *kap_free_list_take(struct kap_free_list *s, size_t bytes) __attribute__((returns_nonnull));
/* Gives a block back. `bytes` must be the size that it was taken with. */
void kap_free_list_give(struct kap_free_list *s, void *piece, size_t bytes);
/* Frees all cached blocks. Blocks that are still taken are not affected. */
void kap_free_list_free(struct kap_free_list *s);

#endif
