/* Pieces of memory that come and go quickly, many at a time, and differ a little in size: malloc takes such ones apart and joins them again
 * each time. What was given is taken again first.
 * Ownership: embedded by value, zero is an empty one; the pieces are the caller's. Threads: one at a time. Failure: none (see mem.h). */
#ifndef KAP_BASE_SPARES_H
#define KAP_BASE_SPARES_H

#include <stddef.h>

enum { KAP_SPARES_CLASSES = 8 }; /* of 256, 512.. bytes; larger pieces are malloc's */

struct kap_spares {
    void *first[KAP_SPARES_CLASSES];
    size_t n;
};

void *kap_spares_take(struct kap_spares *s, size_t bytes) __attribute__((returns_nonnull)); /* not zeroed */
void kap_spares_give(struct kap_spares *s, void *piece, size_t bytes);                      /* as they were taken */
void kap_spares_free(struct kap_spares *s);                                                 /* all that were given */

#endif
