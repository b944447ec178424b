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

/* The static analyser examines one file at a time and needs this hint that these functions never return KAP_OK. */
#ifdef __clang_analyzer__
#define kap_fail(err, status, ...) (kap_fail((err), (status), __VA_ARGS__), (status))
#define kap_vfail(err, status, fmt, ap) (kap_vfail((err), (status), (fmt), (ap)), (status))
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
