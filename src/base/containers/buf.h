/* A growable byte buffer with an optional size limit. A zeroed struct is an empty buffer without a limit, and
 * kap_buf_done() frees its memory. Only one thread at a time may use a buffer.
 *
 * An append that would exceed the limit sets `failed`, and that append and all later ones are ignored. So a caller can
 * append many times and check only once at the end. */
#ifndef KAP_BASE_BUF_H
#define KAP_BASE_BUF_H

#include "base/error.h"
#include "base/text/str.h"
#include <stdarg.h>

struct kap_buf {
    /* The bytes, or NULL before the first append. Every append leaves them NUL-terminated, but kap_buf_reset() does
     * not. */
    char *p;
    /* Bytes in use, bytes allocated, and the limit for `n`. A `max` of 0 means no limit. */
    size_t n, cap, max;
    /* An append has exceeded `max`, so the contents are incomplete. */
    bool failed;
};

void kap_buf_done(struct kap_buf *b); /* Frees the bytes. The buffer is then empty and may be used again. */
/* Empties the buffer and clears `failed`, but keeps the memory. */
static inline void kap_buf_reset(struct kap_buf *b)
{
    b->n = 0;
    b->failed = false;
}

/* The slow path of kap_buf_reserve(), which checks the limit and reallocates. */
char *kap_buf_grow(struct kap_buf *b, size_t n);
/* Makes space for `n` more bytes and a NUL, and returns where to write them. The caller then increases `b->n`, and
 * writes the NUL if it is needed. Returns NULL and sets `failed` if the limit would be exceeded. */
static inline char *kap_buf_reserve(struct kap_buf *b, size_t n)
{
    return b->n + n < b->cap && !b->max ? b->p + b->n : kap_buf_grow(b, n);
}

/* Appends `n` bytes. The functions below append a slice (add), a C string (adds), a character (addc) or formatted text
 * (addf). */
static inline void kap_buf_addn(struct kap_buf *b, const void *p, size_t n)
{
    char *to = kap_buf_reserve(b, n);
    if (!to)
        return;
    if (n)
        memcpy(to, p, n);
    to[n] = '\0';
    b->n += n;
}
static inline void kap_buf_add(struct kap_buf *b, struct kap_str s)
{
    kap_buf_addn(b, s.p, s.n);
}
void kap_buf_adds(struct kap_buf *b, const char *s);
static inline void kap_buf_addc(struct kap_buf *b, char c)
{
    kap_buf_addn(b, &c, 1);
}
void kap_buf_addf(struct kap_buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Like kap_buf_addf(), but takes a va_list. */
void kap_buf_vaddf(struct kap_buf *b, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));
void kap_buf_addq(struct kap_buf *b, struct kap_str s); /* Appends `s` in double quotes, escaped as by Go's %q. */
/* Returns the contents as a slice, which is valid until the buffer changes. Its pointer is never NULL. */
static inline struct kap_str kap_buf_str(const struct kap_buf *b)
{
    return (struct kap_str){ b->p ? b->p : "", b->n };
}

/* Returns the contents as a NUL-terminated string, never NULL, which the caller frees. The buffer is empty
 * afterwards. */
char *kap_buf_take(struct kap_buf *b);
/* A buffer variable that is declared with this attribute is freed at the end of its scope. */
#define KAP_AUTO_BUF __attribute__((cleanup(kap_buf_done)))

#endif
