/* Remembers the tokens and passwords with which programs have sent points, alerts or pings to this member, to notice
 * when such a *sender* is locked out. Credentials that have never worked are not remembered, so a stranger's guesses
 * cause nothing. The records are only in memory, in struct kap_users, and contain no secrets. Thread-safe. */
#ifndef KAP_CONFIG_DEFINITIONS_SENDER_LOGINS_H
#define KAP_CONFIG_DEFINITIONS_SENDER_LOGINS_H

#include "config/definitions/users.h"

/* Describes a request that has presented a named token or a password. The strings are borrowed. */
struct kap_login_attempt {
    /* `secret` is a named token if `is_token` is set, and otherwise the password of `user`. For a token that is
     * refused, `user` may be empty. */
    struct kap_str user, secret;
    bool is_token;
    /* This is KAP_PERMIT_WRITE if the request sends points, KAP_PERMIT_POST if it sends alerts or pings, and otherwise
     * KAP_PERMIT_NONE. A request of the last kind is recorded only if its token has expired. */
    enum kap_permissions purpose;
    /* The request was accepted, or has got 401 or 403. */
    enum kap_login_result {
        KAP_LOGIN_RESULT_ACCEPTED,
        KAP_LOGIN_RESULT_UNAUTHENTICATED,
        KAP_LOGIN_RESULT_FORBIDDEN
    } result;
    int64_t wall_ns;
};

/* Records the attempt. Returns false if it is ignored, as it is if its secret is not known to have worked. */
bool kap_sender_logins_record(struct kap_users *u, const struct kap_login_attempt *attempt);

/* A sender whose latest request was refused. Its strings are NUL-terminated. */
struct kap_locked_out_sender {
    /* `token` is the name of its token, and is empty if it sends a password. */
    struct kap_str user, token;
    /* Completes the sentence "Its requests are refused, because ..". */
    const char *reason;
    /* The time from the first refusal to the latest one. */
    int64_t refused_for_ns;
};

/* Sets `*ret` to the senders that still try and would still be refused, and returns their number. The result is in the
 * arena. */
size_t kap_sender_logins_list_locked_out(struct kap_users *u, int64_t wall_ns, struct kap_arena *arena,
                                         struct kap_locked_out_sender **ret);

#endif
