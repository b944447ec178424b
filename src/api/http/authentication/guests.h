/* The callers without credentials, here called *guests*. They may do the following:
 *
 * - While the site has no admin, its *owner* may do everything. That is a loopback connection of root, the server's
 *   account or its group (base/network/socket_owner.h).
 * - Until then, every other loopback connection may write points and post alerts, since Telegraf and Prometheus run
 *   under accounts of their own. A request with the headers of a proxy does not count as one from loopback.
 * - Everybody has the permissions of the user `anonymous`, if the site has one.
 *
 * The server remembers the addresses of guests in memory, so that it can say who still needs a token. The same
 * record has the senders of alerts and points, guests or not, whose requests are refused for other reasons.
 * Thread-safe. */
#ifndef KAP_API_HTTP_GUESTS_H
#define KAP_API_HTTP_GUESTS_H

#include "api/http/httpd.h"
#include "base/time/duration.h"
#include "config/definitions/users.h"

/* Refusals cause an alert only after this time, in which a sender may be getting its token. */
#define KAP_LASTING_REFUSALS_NS (30 * KAP_S)

struct kap_guests;

/* Creates the record of guests. `users` is borrowed. `has_sso_admins` says that single sign-on provides admins. */
struct kap_guests *kap_guests_new(struct kap_users *users, bool has_sso_admins);
void kap_guests_free(struct kap_guests *g); /* Accepts NULL. */

/* Returns whether the site has an admin, which ends the rights of loopback connections. */
bool kap_guests_site_has_admin(const struct kap_guests *g);
/* Returns whether the site has any user or API token, or admins by single sign-on. */
bool kap_guests_site_has_credentials(const struct kap_guests *g);
/* Returns whether the request writes points, posts alerts or pings a heartbeat. */
bool kap_request_is_sending(const struct kap_request *rq);
/* Returns what the caller may do as a guest. The result has no name, and is an admin if the caller is the owner. */
struct kap_user kap_guests_get_rights(const struct kap_guests *g, struct kap_request *rq);
/* Records that a guest's request was accepted or refused. */
void kap_guests_record(struct kap_guests *g, const struct kap_request *rq, bool is_accepted, int64_t wall_ns);
/* Records that a sender was refused with a token or a password that has never worked. It counts as a stranger. */
void kap_guests_record_stranger(struct kap_guests *g, const struct kap_request *rq);
/* If the request writes points, posts alerts or pings a heartbeat, arranges that its response is recorded. */
void kap_guests_watch_response(struct kap_guests *g, struct kap_request *rq);

enum kap_guest_kind {
    /* The sender has been accepted within a day. */
    KAP_GUEST_ACCEPTED,
    /* The sender has sent data from this machine within a day. */
    KAP_GUEST_LOCAL_SENDER,
    /* The sender's data are refused, although they used to be accepted or come from this machine. Or they are alerts,
     * and their refusals last. */
    KAP_GUEST_LOCKED_OUT,
    /* The sender's data keep being refused, and it has never been accepted. */
    KAP_GUEST_STRANGER,
};

/* Appends the addresses of such guests, as in "10.0.0.7, 10.0.0.8 and 3 more". Appends nothing if there is none.
 * Returns the longest time from a first refusal to the latest one among them. */
int64_t kap_guests_list(struct kap_guests *g, enum kap_guest_kind kind, int64_t wall_ns, struct kap_buf *out);

/* `sender` is "USER/TOKEN", a user or an address. `database` is NULL unless it writes points. `refusal` has the latest
 * request and its response. */
typedef void kap_refused_sender_fn(struct kap_str sender, const char *database, const char *refusal,
                                   int64_t refused_for_ns);
/* Calls `fn`, with the lock held, for each sender of alerts or pings that keeps being refused for another reason than
 * its credentials, and for each writer whose writes keep being too large. A sender that uses several routes or programs
 * may be named several times. */
void kap_guests_each_refused_sender(struct kap_guests *g, int64_t wall_ns, kap_refused_sender_fn *fn);

#endif
