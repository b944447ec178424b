/* Implements base/error.h, which formats error messages into the caller's struct kap_error. Nothing here allocates
 * memory. */
#include "base/error.h"

#include "base/text/str.h"

/* The header defines these names as macros for the static analyser, which would break the definitions below. */
#undef kap_fail
#undef kap_vfail
#undef kap_wrap
#undef kap_error_add_key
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
        err->field[0] = '\0';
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

enum kap_status kap_error_add_key(struct kap_error *err, const char *key)
{
    if (!err)
        return KAP_EINTERNAL;
    char path[sizeof err->field];
    if (!err->field[0])
        err->reason_bytes = (unsigned)strlen(err->msg);
    mark_truncated(path, sizeof path, snprintf(path, sizeof path, "/%s%s", key, err->field));
    memcpy(err->field, path, sizeof path);
    return err->status;
}

void kap_error_add_element(struct kap_error *err, const char *key, size_t index)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%zu", index);
    kap_error_add_key(err, digits);
    kap_error_add_key(err, key);
}

const char *kap_error_get_reason(const struct kap_error *err)
{
    /* Truncation keeps UTF-8 characters whole, so a message of nearly the full size may lack its end. */
    const size_t n = strlen(err->msg);
    const bool may_be_truncated = n + 4 >= sizeof err->msg;
    return may_be_truncated || err->reason_bytes > n ? err->msg : err->msg + n - err->reason_bytes;
}
