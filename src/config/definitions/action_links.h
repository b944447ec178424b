/* The stored state behind action links. An action link is a signed URL in a notification, which acknowledges or
 * silences its alerts without a login; alerts/notify/content/action_link.h has the format of its token. This module
 * keeps the signing keys, and counts how often the links of each alert were used, so that a repeated request can be
 * recognised and ignored. Both are stored as entries of struct kap_users, so every member has them and they survive a
 * restart.
 *
 * A key signs links for 30 days, and verifies them for 7 more. A new key is created by the first notification that
 * needs one. All functions are thread-safe. Those with an `err` parameter block until the store has the change. */
#ifndef KAP_CONFIG_DEFINITIONS_ACTION_LINKS_H
#define KAP_CONFIG_DEFINITIONS_ACTION_LINKS_H

#include "alerts/notify/content/action_link.h"
#include "alerts/state/table/table.h"
#include "config/definitions/users.h"

#define KAP_ACTION_LINK_VALID_S INT64_C(604800) /* A link is valid for 7 days. */

/* Sets the key number and expiry of `a`, and writes its signed token to `ret`. Creates a key if there is no current
 * one. Returns false if the key is not stored yet; the token is usable, but the caller has to arrange a call of
 * kap_action_link_keys_store(). */
bool kap_action_link_sign(struct kap_users *u, struct kap_action_link *a, int64_t now_s,
                          char ret[KAP_ACTION_LINK_TOKEN_MAX + 1]);
/* Verifies a token, and decodes it into *ret. Returns false if it was not signed by a key of this cluster, was altered,
 * or has expired. */
bool kap_action_link_check(struct kap_users *u, struct kap_str token, int64_t now_s, struct kap_action_link *ret);
/* Stores the keys that exist only in memory, and deletes expired keys and use counts. */
enum kap_status kap_action_link_keys_store(struct kap_users *u, int64_t now_s, struct kap_error *err);
/* Deletes all keys, which invalidates all links that have been sent. */
enum kap_status kap_action_link_keys_drop(struct kap_users *u, struct kap_error *err);

/* Returns a fingerprint of the alert's acknowledgement and of the uses of its links. A link contains the fingerprint at
 * the time of its notification, so a different one shows that the alert was acknowledged, released or silenced
 * since. */
struct kap_action_link_state kap_action_link_get_state(struct kap_users *u, struct kap_silences *silences,
                                                       struct kap_topics *topics, struct kap_str topic,
                                                       struct kap_str event, int64_t now_ns);
/* Returns the fingerprint of a link with KAP_LINK_MESSAGE, which consists of the counts of its uses. */
struct kap_action_link_state kap_action_link_get_uses(struct kap_users *u, const struct kap_action_link *a);
/* Counts one use of a link, which has silenced the alert if `silenced` is true, and has changed its acknowledgement
 * otherwise. `alert` is the result of kap_action_link_get_subject(). */
enum kap_status kap_action_link_count_use(struct kap_users *u, uint64_t alert, bool silenced, int64_t now_s,
                                          struct kap_error *err);

#endif
