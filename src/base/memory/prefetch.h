/* Hints that make the CPU load a cache line before it is needed. Hot paths use them for memory that they will access
 * soon, and that has left the cache or was last used by another processor. They never change the behaviour of the
 * program, and any thread may call them. */
#ifndef KAP_BASE_PREFETCH_H
#define KAP_BASE_PREFETCH_H

/* Prefetches the cache line at `p` for reading. */
static inline void kap_prefetch(const void *p)
{
    __builtin_prefetch(p);
    /* Without this, GCC finds that a function which only prefetches has no effect, and removes its calls. */
    __asm__ volatile("");
}

/* Prefetches the cache line at `p` for exclusive access, because it is about to be written. */
static inline void kap_prefetch_for_write(const void *p)
{
/* On x86-64, __builtin_prefetch() only prefetches for reading unless the compiler is given -mprfchw. */
#ifdef __x86_64__
    __asm__ volatile("prefetchw %0" : : "m"(*(const char *)p));
#else
    __builtin_prefetch(p, 1);
#endif
}

#endif
