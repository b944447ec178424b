/* Implements the binary min-heap of base/containers/heap.h in a growable array, in which the children of index i are at
 * 2i + 1 and 2i + 2. */
#include "base/containers/heap.h"
#include "base/memory/mem.h"

void kap_heap_init(struct kap_heap *h, kap_heap_cmp_fn cmp, kap_heap_moved_fn moved)
{
    *h = (struct kap_heap){ .cmp = cmp, .moved = moved };
}

void kap_heap_done(struct kap_heap *h)
{
    kap_free(h->items);
    h->items = NULL;
    h->n = h->cap = 0;
}

/* Stores an item at index `i`, and reports that index to the `moved` callback. */
static void store_item(struct kap_heap *h, size_t i, void *item)
{
    h->items[i] = item;
    if (h->moved)
        h->moved(item, i);
}

/* Fills the vacant index `i` with `item`, moving it toward the root while it is smaller than its parent. */
static void sift_up(struct kap_heap *h, size_t i, void *item)
{
    while (i > 0 && h->cmp(item, h->items[(i - 1) / 2]) < 0) {
        store_item(h, i, h->items[(i - 1) / 2]);
        i = (i - 1) / 2;
    }
    store_item(h, i, item);
}

/* Fills the vacant index `i` with `item`, moving it toward the leaves while a child is smaller. */
static void sift_down(struct kap_heap *h, size_t i, void *item)
{
    for (;;) {
        size_t child = 2 * i + 1;
        if (child >= h->n)
            break;
        if (child + 1 < h->n && h->cmp(h->items[child + 1], h->items[child]) < 0)
            child++;
        if (h->cmp(item, h->items[child]) <= 0)
            break;
        store_item(h, i, h->items[child]);
        i = child;
    }
    store_item(h, i, item);
}

void kap_heap_push(struct kap_heap *h, void *item)
{
    KAP_GROW(h->items, h->cap, h->n + 1);
    sift_up(h, h->n++, item);
}

void *kap_heap_peek(const struct kap_heap *h)
{
    return h->n ? h->items[0] : NULL;
}

void *kap_heap_pop(struct kap_heap *h)
{
    return h->n ? kap_heap_remove(h, 0) : NULL;
}

void *kap_heap_remove(struct kap_heap *h, size_t index)
{
    void *removed = h->items[index];
    void *last = h->items[--h->n];
    if (index == h->n)
        return removed;
    if (index > 0 && h->cmp(last, h->items[(index - 1) / 2]) < 0)
        sift_up(h, index, last);
    else
        sift_down(h, index, last);
    return removed;
}
