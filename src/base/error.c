/* Implements base/error.h, which formats error messages into the caller's struct kap_error. Nothing here allocates
 * memory. */
#include "base/error.h"

#include "base/text/str.h"

/* The header defines these names as macros for the static analyser, which would break the definitions below. */
#undef kap_fail
#undef kap_vfail
#undef kap_wrap
#include <stdio.h>
#include <string.h>

/* Ends `msg` with "..." if its full length `wanted` did not fit into `size` bytes. No UTF-8 character is split. */
static void mark_truncated(char *msg, size_t size, int wanted)
{
    if (wanted >= 0 && (size_t)wanted >= size)
        memcpy(msg + kap_utf8_cut(kap_strn(msg, size - 1), size - 4).n, "...", 4);
}

enum kap_status kap_vfail(struct kap_error *err, enum kap_status status, const char *fmt, va_list ap)
{
    if (err) {
        err->status = status;
        mark_truncated(err->msg, sizeof err->msg, vsnprintf(err->msg, sizeof err->msg, fmt, ap));
    }
    return status;
}

enum kap_status kap_fail(struct kap_error *err, enum kap_status status, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    kap_vfail(err, status, fmt, ap);
    va_end(ap);
    return status;
}

enum kap_status kap_wrap(struct kap_error *err, const char *fmt, ...)
{
    if (!err)
        return KAP_EINTERNAL;
    char text[sizeof err->msg];
    va_list ap;
    va_start(ap, fmt);
    const int n = vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    if (n > 0 && (size_t)n < sizeof text)
        mark_truncated(text, sizeof text, n + snprintf(text + n, sizeof text - (size_t)n, ": %s", err->msg));
    memcpy(err->msg, text, sizeof text);
    return err->status;
}
