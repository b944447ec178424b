/* Runs the password checks of the HTTP server, which are slow by design, on threads of their own, and throttles
 * password guessing.
 *
 * A client is one user name at one address. The response to a wrong password is delayed, and longer with each further
 * one from the same client. A right password gets its response at once, and resets the delay. While several responses
 * to a client are delayed, its further checks wait. The newest of them runs first, so that the real user can log in
 * while somebody else is guessing. Waiting occupies no thread.
 *
 * All functions are thread-safe. */
#ifndef KAP_API_HTTP_PASSWORD_CHECKS_H
#define KAP_API_HTTP_PASSWORD_CHECKS_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>

struct kap_password_checks;

enum kap_password_check_result {
    KAP_PASSWORD_CHECK_RIGHT,
    KAP_PASSWORD_CHECK_WRONG,
    /* The check was not run, because it waited too long behind others or the server is stopping. */
    KAP_PASSWORD_CHECK_REFUSED
};

/* One check. The caller owns it, sets the first three fields, and keeps it alive until done() is called. */
struct kap_password_check {
    /* Identifies the client by address and user name. */
    const char *client_key;
    /* Returns whether the password is right. It runs on a password thread. */
    bool (*check)(struct kap_password_check *g);
    /* Receives the result, exactly once and on any thread. */
    void (*done)(struct kap_password_check *g, enum kap_password_check_result result);
    /* The remaining fields are private to password_checks.c. A check is queued, then running, and after a wrong
     * password its result is delayed. */
    enum { KAP_PASSWORD_CHECK_QUEUED, KAP_PASSWORD_CHECK_RUNNING, KAP_PASSWORD_CHECK_DELAYED } state;
    /* When a queued check is refused, or a delayed result is reported, by the monotonic clock. */
    int64_t until_ns;
    struct kap_password_check *next;
    struct kap_password_client *client;
};

/* Returns the delay of the response to the n-th consecutive wrong password. */
int64_t kap_password_check_pause_ns(unsigned n);

/* Starts `threads` password threads, at most 8. The caller frees the result. */
enum kap_status kap_password_checks_new(unsigned threads, struct kap_password_checks **ret, struct kap_error *err);
/* Queues a check. */
void kap_password_checks_add(struct kap_password_checks *all, struct kap_password_check *g);
/* Begins the shutdown: delayed results are reported at once, and checks that have not started are refused. */
void kap_password_checks_end(struct kap_password_checks *all);
/* Stops the threads and frees `all`, which may be NULL. Call it after kap_password_checks_end(), when all checks are
 * done. */
void kap_password_checks_free(struct kap_password_checks *all);

#endif
