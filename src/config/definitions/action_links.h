/* Answers to notifications by links (alerts/notify/action_link.h): the keys that sign the links, and how often each alert was answered, so
 * that a repeated request changes nothing. Both are entries beside the users: every member has them, and they survive a restart.
 *
 * A key signs for 30 days, and its links are valid for 7 more days. The first notification that needs a new key makes it.
 * Threads: all; functions with an error wait for the store. */
#ifndef KAP_CONFIG_DEFINITIONS_ACTION_LINKS_H
#define KAP_CONFIG_DEFINITIONS_ACTION_LINKS_H

#include "alerts/notify/action_link.h"
#include "alerts/state/table.h"
#include "config/definitions/users.h"

#define KAP_ACTION_LINK_VALID_S INT64_C(604800) /* a link is valid for 7 days */

/* Signs with the newest key. False: it was made for this, and kap_action_link_keys_store() has to be called. */
bool kap_action_link_sign(struct kap_users *u, struct kap_action_link *a, int64_t now_s,
                          char ret[KAP_ACTION_LINK_TOKEN_LEN + 1]);
/* False: the token was not signed here, was altered, or has ended. */
bool kap_action_link_check(struct kap_users *u, struct kap_str token, int64_t now_s, struct kap_action_link *ret);
/* Stores new keys, and removes those that have ended. */
enum kap_status kap_action_link_keys_store(struct kap_users *u, int64_t now_s, struct kap_error *err);
/* Ends all links that were sent. */
enum kap_status kap_action_link_keys_drop(struct kap_users *u, struct kap_error *err);

/* Whether the alert was acknowledged, released or silenced since: it has another state then. */
struct kap_action_link_state kap_action_link_get_state(struct kap_users *u, struct kap_silences *silences,
                                                       struct kap_topics *topics, struct kap_str topic,
                                                       struct kap_str event, int64_t now_ns);
/* A link was used to silence an alert, or to change who has acknowledged it. */
enum kap_status kap_action_link_count_use(struct kap_users *u, uint64_t alert, bool silenced, int64_t now_s,
                                          struct kap_error *err);

#endif
