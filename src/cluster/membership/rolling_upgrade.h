/* Keeps definitions with new features out of the catalog while a member runs the previous release. Such a member cannot
 * read them. It would not watch a heartbeat while it leads, or would keep applying the former version of a silence.
 * Snapshots of tasks stay readable for it too.
 *
 * Threads: any but the control loop, unless a comment says otherwise. */
#ifndef KAP_CLUSTER_MEMBERSHIP_ROLLING_UPGRADE_H
#define KAP_CLUSTER_MEMBERSHIP_ROLLING_UPGRADE_H

#include "config/definitions/definitions.h"

struct kap_cluster;

/* Returns KAP_ESTATE if the definition, in its stored form, uses a feature that a member is known to lack. Just after a
 * start it may wait for the other members to connect. A member that this process has never reached does not count. */
enum kap_status kap_cluster_check_members_can_read(struct kap_cluster *cluster, enum kap_definition_kind kind,
                                                   struct kap_str json, struct kap_error *err);
/* Tells the tasks whether a member of the previous release may get their snapshots. The control loop calls this when a
 * link comes up, which is before that member can request a state, and when the member list changes. */
void kap_cluster_update_snapshot_format(const struct kap_cluster *cluster);

#endif
