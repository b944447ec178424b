/* Prefetches memory that is read or written soon, and that another processor has used last. */
#ifndef KAP_BASE_PREFETCH_H
#define KAP_BASE_PREFETCH_H

static inline void kap_prefetch(const void *p)
{
    __builtin_prefetch(p);
}

static inline void kap_prefetch_for_write(const void *p)
{
#ifdef __x86_64__ /* without -mprfchw compilers prefetch for reading only */
    __asm__ volatile("prefetchw %0" : : "m"(*(const char *)p));
#else
    __builtin_prefetch(p, 1);
#endif
}

#endif
