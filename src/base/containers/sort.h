/* kap_sort() replaces qsort() for arrays that are usually short, such as the fields of a point, and takes the same
 * arguments. Arrays of up to 16 elements of up to 64 bytes each get an insertion sort, into which the compiler can
 * inline the comparison. All other arrays are passed to qsort(), so do not rely on the order of equal elements. The
 * function only touches its arguments. */
#ifndef KAP_BASE_SORT_H
#define KAP_BASE_SORT_H

#include <stdlib.h>
#include <string.h>

/* Sorts the `n` elements of `size` bytes at `v` in the ascending order that `cmp` defines. */
static inline void kap_sort(void *v, size_t n, size_t size, int (*cmp)(const void *, const void *))
{
    enum { INSERTION_MAX_COUNT = 16, INSERTION_MAX_SIZE = 64 };
    char *elements = v, moved[INSERTION_MAX_SIZE];
    if (n > INSERTION_MAX_COUNT || size > INSERTION_MAX_SIZE) {
        qsort(v, n, size, cmp);
        return;
    }
    for (size_t i = 1; i < n; i++) {
        size_t to = i;
        while (to > 0 && cmp(elements + (to - 1) * size, elements + i * size) > 0)
            to--;
        memcpy(moved, elements + i * size, size);
        memmove(elements + (to + 1) * size, elements + to * size, (i - to) * size);
        memcpy(elements + to * size, moved, size);
    }
}

#endif
