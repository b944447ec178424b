/* Compares two sets of users, tokens, logins and keys of action links, and describes who gains or loses access.
 * `kapacitord restore` uses it to compare the present catalog with a backup.
 *
 * No other thread may use the two objects meanwhile. */
#ifndef KAP_CONFIG_DEFINITIONS_ACCESS_CHANGES_H
#define KAP_CONFIG_DEFINITIONS_ACCESS_CHANGES_H

#include "base/containers/buf.h"
#include "config/definitions/users.h"

/* Appends one line for each difference in sorted order, such as "lets in the user ben (admin)". The lines contain no
 * secrets. Whatever has expired at `now_ns` counts as absent. */
void kap_access_describe_changes(const struct kap_users *before, const struct kap_users *after, int64_t now_ns,
                                 struct kap_buf *out);

#endif
