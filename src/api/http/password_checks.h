/* Checks of passwords, which take long by design: on threads of their own, and slower after wrong ones.
 *
 * The answer to a wrong password is delayed, and longer with each wrong one for the same user from the same
 * address. A right one is answered at once, and ends that. While answers are delayed, further passwords for that
 * user from that address wait; then the latest one is checked, so the right user can log in while others guess.
 * Waiting needs no thread.
 * Ownership: a guess is the caller's and must live until done() was called. Threads: all. */
#ifndef KAP_API_HTTP_PASSWORD_CHECKS_H
#define KAP_API_HTTP_PASSWORD_CHECKS_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>

struct kap_password_checks;

enum kap_password_check_result {
    KAP_PASSWORD_CHECK_RIGHT,
    KAP_PASSWORD_CHECK_WRONG,
    KAP_PASSWORD_CHECK_REFUSED /* not looked at: too many others, or the end */
};

struct kap_password_check {
    const char *client_key;                      /* user and address */
    bool (*check)(struct kap_password_check *g); /* on a thread for it: is the password right? */
    void (*done)(struct kap_password_check *g, enum kap_password_check_result result); /* once, on any thread */
    /* the rest is for password_checks.c */
    enum { KAP_PASSWORD_CHECK_QUEUED, KAP_PASSWORD_CHECK_RUNNING, KAP_PASSWORD_CHECK_DELAYED } state;
    int64_t until_ns;
    struct kap_password_check *next;
    struct kap_password_client *client;
};

/* How long the answer to the n-th wrong password in a row waits. */
int64_t kap_password_check_pause_ns(unsigned n);

enum kap_status kap_password_checks_new(unsigned threads, struct kap_password_checks **ret,
                                        struct kap_error *err); /* owned */
void kap_password_checks_add(struct kap_password_checks *all, struct kap_password_check *g);
/* No answer waits any more, and no password is looked at. */
void kap_password_checks_end(struct kap_password_checks *all);
void kap_password_checks_free(
    struct kap_password_checks *all); /* after kap_password_checks_end(), when all are done; NULL is fine */

#endif
