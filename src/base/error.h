/* Error handling for the whole program: a status code for the caller, and a message that a user can act on.
 *
 * A function that can fail returns enum kap_status and takes `struct kap_error *err` as its last parameter. The caller
 * may pass NULL if it needs no message. After a failure, the other outputs must not be used unless the function's
 * comment says what they hold. The message is stored in the struct, so there is nothing to free.
 *
 * A caller adds context in front with kap_wrap(), so a message reads from the outside in: "task 'cpu': line 3 char 9:
 * unexpected '}'". The functions only touch their arguments. */
#ifndef KAP_BASE_ERROR_H
#define KAP_BASE_ERROR_H

#include <stdarg.h>
#include <stddef.h>

enum kap_status {
    KAP_OK = 0,
    KAP_EINVAL,    /* An argument or input is invalid. */
    KAP_ENOTFOUND, /* The requested object does not exist. */
    KAP_EEXIST,    /* The object already exists. */
    KAP_ELIMIT,    /* A limit would be exceeded. The message names it. */
    KAP_EIO,       /* A disk or network operation failed. */
    KAP_ETIMEOUT,  /* No response arrived in time. */
    KAP_ESTATE,    /* The operation is not possible in the current state. */
    KAP_EINTERNAL, /* The program itself has a fault. */
    KAP_EDENIED,   /* The requester lacks the permission. */
};

#define KAP_ERROR_BYTES 2040

struct kap_error {
    enum kap_status status;
    char msg[KAP_ERROR_BYTES]; /* Always NUL-terminated. A longer message is truncated and ends with "...". */
    /* The field of a definition that is invalid, as a JSON pointer such as "/rotations/1/hours", or "" if none is
     * known. */
    char field[64];
    /* If `field` is set, this many bytes at the end of `msg` are the reason, without the context that callers added. */
    unsigned reason_bytes;
};

/* Stores `status` and the formatted message in *err, and returns `status`. Use it as in `return kap_fail(err,
 * KAP_EINVAL, "...")`. */
enum kap_status kap_fail(struct kap_error *err, enum kap_status status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4), cold));
/* Like kap_fail(), but takes a va_list. */
enum kap_status kap_vfail(struct kap_error *err, enum kap_status status, const char *fmt, va_list ap)
    __attribute__((format(printf, 3, 0), cold));

/* Puts the formatted text and ": " in front of the message in *err. Returns the status in *err, or KAP_EINTERNAL if
 * `err` is NULL. */
enum kap_status kap_wrap(struct kap_error *err, const char *fmt, ...) __attribute__((format(printf, 2, 3), cold));

/* Records that the error in *err is about the member `key` of a JSON object. Callers add their own keys on the way out,
 * which builds the path in `field`. The message does not change. Returns what kap_wrap() does. */
enum kap_status kap_error_add_key(struct kap_error *err, const char *key);
/* Like kap_error_add_key(), but for the element `index` of the array in the member `key`. */
void kap_error_add_element(struct kap_error *err, const char *key, size_t index);
/* Returns the message of an error that has a field, as it was before callers added context. */
const char *kap_error_get_reason(const struct kap_error *err);
/* Fails with KAP_EINVAL and a formatted message about the member `key`. */
#define KAP_FAIL_AT_KEY(err, key, ...) (kap_fail((err), KAP_EINVAL, __VA_ARGS__), kap_error_add_key((err), (key)))
/* Adds `key` to the path of the field, and puts it in quotes in front of the message. */
#define KAP_WRAP_KEY(err, key) (kap_error_add_key((err), (key)), kap_wrap((err), "\"%s\"", (key)))

/* The static analyser examines one file at a time and needs this hint that these functions never return KAP_OK. */
#ifdef __clang_analyzer__
#define kap_fail(err, status, ...) (kap_fail((err), (status), __VA_ARGS__), (status))
#define kap_vfail(err, status, fmt, ap) (kap_vfail((err), (status), (fmt), (ap)), (status))
#define kap_error_add_key(err, key) (kap_error_add_key((err), (key)), KAP_EINTERNAL)
#define kap_wrap(err, ...) (kap_wrap((err), __VA_ARGS__), KAP_EINTERNAL)
#endif

/* Evaluates `call`, and returns its status from the enclosing function unless that is KAP_OK. */
#define KAP_TRY(call) \
    do { \
        const enum kap_status kap_try_status = (call); \
        if (kap_try_status != KAP_OK) \
            return kap_try_status; \
    } while (0)

#endif
