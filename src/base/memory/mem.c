/* Implements the allocation functions of base/memory/mem.h, which wrap those of the C library and abort when memory
 * runs out. */
#include "base/memory/mem.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Returns `p`, the result of allocating `size` bytes. If it is NULL, prints a message without allocating, and
 * aborts. */
static void *check_allocation(void *p, size_t size)
{
    if (p)
        return p;
    char text[96];
    const int n = snprintf(text, sizeof text, "out of memory: %zu bytes could not be had\n", size);
    if (n > 0 && write(STDERR_FILENO, text, (size_t)n) < 0) {
        /* A failed write is ignored, because the process aborts anyway. */
    }
    abort();
}

void *kap_alloc(size_t size)
{
    return check_allocation(malloc(size ? size : 1), size);
}

/* Small sizes use malloc() and are zeroed here, because glibc's calloc() bypasses the thread's cache of free chunks and
 * takes a lock. */
void *kap_calloc(size_t n, size_t size)
{
    enum { CACHED_MAX = 1024 };
    size_t bytes;
    if (__builtin_mul_overflow(n, size, &bytes) || bytes > CACHED_MAX)
        return check_allocation(calloc(n, size), n * size);
    void *p = kap_alloc(bytes);
    explicit_bzero(p, bytes); /* With memset(), the compiler would turn this back into calloc(). */
    return p;
}

void *kap_realloc(void *p, size_t size)
{
    return check_allocation(realloc(p, size ? size : 1), size);
}

char *kap_strdup(const char *s)
{
    return kap_strndup(s, strlen(s));
}

char *kap_strndup(const char *s, size_t n)
{
    char *copy = kap_alloc(n + 1);
    if (n)
        memcpy(copy, s, n);
    copy[n] = '\0';
    return copy;
}

char *kap_asprintf(const char *fmt, ...)
{
    char *text = NULL;
    va_list ap;
    va_start(ap, fmt);
    const int n = vasprintf(&text, fmt, ap);
    va_end(ap);
    return check_allocation(n < 0 ? NULL : text, 0);
}

void kap_cleanup_free(void *pp)
{
    free(*(void **)pp);
}
