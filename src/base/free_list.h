/* Pieces of memory that come and go quickly, many at a time, and differ a little in size: malloc takes such ones apart and joins them again
 * each time. What was given is taken again first.
 * Ownership: embedded by value, zero is an empty one; the pieces are the caller's. Threads: one at a time. Failure: none (see mem.h). */
#ifndef KAP_BASE_FREE_LIST_H
#define KAP_BASE_FREE_LIST_H

#include <stddef.h>

enum { KAP_FREE_LIST_CLASSES = 8 }; /* of 256, 512.. bytes; larger pieces are malloc's */

struct kap_free_list {
    void *first[KAP_FREE_LIST_CLASSES];
    size_t n;
};

void *kap_free_list_take(struct kap_free_list *s, size_t bytes) __attribute__((returns_nonnull)); /* not zeroed */
void kap_free_list_give(struct kap_free_list *s, void *piece, size_t bytes); /* as they were taken */
void kap_free_list_free(struct kap_free_list *s);                            /* all that were given */

#endif
