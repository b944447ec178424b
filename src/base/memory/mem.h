/* Memory allocation, and small general-purpose macros. All functions are thread-safe.
 *
 * The allocation functions work like their namesakes in the C library, but never return NULL. If memory runs out, they
 * abort the process with a clear message; durable data survive, and the supervisor restarts the server. Anything that
 * outside input can make large must therefore have a limit, and exceeding it is an ordinary error (KAP_ELIMIT).
 *
 * All headers describe ownership with these words:
 * - owned: the caller frees it.
 * - borrowed: it is valid until a stated moment.
 * - taken: the callee frees it, even on failure.
 * - shared: it is reference counted. */
#ifndef KAP_BASE_MEM_H
#define KAP_BASE_MEM_H

#include <stddef.h>
#include <stdlib.h>

void *kap_alloc(size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1))); /* The memory is not zeroed. */
void *kap_calloc(size_t n, size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1, 2)));
void *kap_realloc(void *p, size_t size) __attribute__((returns_nonnull, alloc_size(2)));
char *kap_strdup(const char *s) __attribute__((malloc, returns_nonnull));
/* Copies exactly `n` bytes, even if they include a NUL, and appends a NUL. */
char *kap_strndup(const char *s, size_t n) __attribute__((malloc, returns_nonnull));
/* Returns the formatted text as a new string, which the caller frees. */
char *kap_asprintf(const char *fmt, ...) __attribute__((format(printf, 1, 2), malloc, returns_nonnull));
#define kap_free free

/* Allocate one zeroed object, or a zeroed array of `n` objects. */
#define KAP_NEW(type) ((type *)kap_calloc(1, sizeof(type)))
#define KAP_ARRAY(type, n) ((type *)kap_calloc((n), sizeof(type)))
/* The number of elements of an array. */
#define KAP_COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define KAP_MIN(a, b) ((a) < (b) ? (a) : (b))
#define KAP_MAX(a, b) ((a) > (b) ? (a) : (b))

/* A variable that is declared as `KAP_AUTO_FREE char *s = ...;` is freed at the end of its scope, by this function.
 * With KAP_AUTO(fn), `fn` is called with the variable's address instead. */
void kap_cleanup_free(void *pp);
#define KAP_AUTO_FREE __attribute__((cleanup(kap_cleanup_free)))
#define KAP_AUTO(fn) __attribute__((cleanup(fn)))
/* Returns the pointer `p` and sets the variable to NULL, for example to keep it from being freed at the end of its
 * scope. */
#define KAP_STEAL(p) \
    ({ \
        __typeof__(p) kap_stolen = (p); \
        (p) = NULL; \
        kap_stolen; \
    })

/* Grows the heap array `ptr` to hold at least `need` elements, and updates its capacity `cap`. For example: KAP_GROW(v,
 * cap, n + 1). */
#define KAP_GROW(ptr, cap, need) \
    do { \
        if ((size_t)(need) > (size_t)(cap)) { \
            size_t kap_new_cap = (cap) ? (size_t)(cap)*2 : 8; \
            while (kap_new_cap < (size_t)(need)) \
                kap_new_cap *= 2; \
            (ptr) = kap_realloc((ptr), kap_new_cap * sizeof *(ptr)); \
            (cap) = (__typeof__(cap))kap_new_cap; \
        } \
    } while (0)

#endif
