/* Refuses the definitions that a member of an earlier release would misread during a rolling upgrade. The store of
 * definitions (definitions.h) checks each change, whether it comes from the API or from the load directory.
 *
 * Release 0.5.0 ignores an override that has "away", and reads hours such as "fri 18:00 - mon 08:00" as other ones.
 * Release 0.6.0 rejects a handler or script with the option "forward", and a handler or person whose `match` is written
 * as terms, and would then notify nobody. The terms of heartbeats and inhibitions are stored as matchers, which it
 * reads. */
#ifndef KAP_CLUSTER_MEMBERSHIP_ROLLING_UPGRADE_H
#define KAP_CLUSTER_MEMBERSHIP_ROLLING_UPGRADE_H

#include "cluster/membership/cluster.h"
#include "config/definitions/definitions.h"

#include <jansson.h>

/* Works like kap_cluster_has_older_member(). In the first seconds after this member's start, it waits until the others
 * have stated their versions. Any thread but the control loop may call it. */
bool kap_cluster_find_older_member(struct kap_cluster *cluster, uint32_t protocol);
/* Returns KAP_ESTATE if the JSON has such a definition of this kind, and a member runs such a release. `cluster` may be
 * NULL. Any thread but the control loop may call it. */
enum kap_status kap_cluster_check_members_support(struct kap_cluster *cluster, enum kap_definition_kind kind,
                                                  json_t *json, struct kap_error *err);
/* Does the same for the text of a definition. */
enum kap_status kap_cluster_check_members_support_text(struct kap_cluster *cluster, enum kap_definition_kind kind,
                                                       struct kap_str text, struct kap_error *err);

#endif
