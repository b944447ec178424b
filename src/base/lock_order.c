#include "base/lock_order.h"

#include "base/mem.h"

#include <stdio.h>
#include <string.h>

/* The order is not known yet. Until it is, each process appends the pairs of locks that it holds together to a file. */
static _Thread_local const struct kap_lock_rank *held[32];
static _Thread_local size_t nheld;
static _Thread_local struct {
    const char *outer, *inner;
} seen[512];

static void record(const char *outer, const char *inner)
{
    const size_t slot = ((uintptr_t)outer * 31 + (uintptr_t)inner) % KAP_COUNT(seen);
    if (seen[slot].outer == outer && seen[slot].inner == inner)
        return;
    seen[slot].outer = outer;
    seen[slot].inner = inner;
    FILE *f = fopen("/tmp/kapacitor-lock-pairs", "ae");
    if (f) {
        fprintf(f, "%s\t%s\n", outer ? outer : "?", inner ? inner : "?");
        fclose(f);
    }
}

void kap_lock_order_taking(struct kap_lock_rank *lock)
{
    for (size_t i = 0; i < nheld; i++)
        record(held[i]->name, lock->name);
    held[nheld++] = lock;
}

void kap_lock_order_releasing(const struct kap_lock_rank *lock)
{
    for (size_t i = nheld; i-- > 0;)
        if (held[i] == lock) {
            memmove(&held[i], &held[i + 1], (--nheld - i) * sizeof held[0]);
            return;
        }
}
