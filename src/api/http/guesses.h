/* Checks of passwords, which take long by design: on threads of their own, and slower after wrong ones.
 *
 * The answer to a wrong password is delayed, and longer with each wrong one for the same user from the same
 * address. A right one is answered at once, and ends that. While answers are delayed, further passwords for that
 * user from that address wait; then the latest one is checked, so the right user can log in while others guess.
 * Waiting needs no thread.
 * Ownership: a guess is the caller's and must live until done() was called. Threads: all. */
#ifndef KAP_API_HTTP_GUESSES_H
#define KAP_API_HTTP_GUESSES_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>

struct kap_guesses;

enum kap_guess_result {
    KAP_GUESS_RIGHT,
    KAP_GUESS_WRONG,
    KAP_GUESS_REFUSED /* not looked at: too many others, or the end */
};

struct kap_guess {
    const char *who;                                                 /* user and address */
    bool (*check)(struct kap_guess *g);                              /* on a thread for it: is the password right? */
    void (*done)(struct kap_guess *g, enum kap_guess_result result); /* once, on any thread */
    /* the rest is for guesses.c */
    enum { KAP_GUESS_HELD, KAP_GUESS_CHECKED, KAP_GUESS_PAUSED } state;
    int64_t until_ns;
    struct kap_guess *next;
    struct kap_guesser *by;
};

/* How long the answer to the n-th wrong password in a row waits. */
int64_t kap_guess_pause_ns(unsigned n);

enum kap_status kap_guesses_new(unsigned threads, struct kap_guesses **ret, struct kap_error *err); /* owned */
void kap_guesses_add(struct kap_guesses *all, struct kap_guess *g);
/* No answer waits any more, and no password is looked at. */
void kap_guesses_end(struct kap_guesses *all);
void kap_guesses_free(struct kap_guesses *all); /* after kap_guesses_end(), when all are done; NULL is fine */

#endif
