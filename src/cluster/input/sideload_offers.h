/* Gives all replicas of a sideload node the same values, although each member has its own copy of the folder. A member
 * with missing or old files would otherwise raise and end alerts by other limits.
 *
 * When the node starts, each member makes an *offer*: the values that its tasks use, or else those of its files. If the
 * files of all members are equal, they apply. Otherwise the values that are in use stay. If there are none, the files
 * that most members have apply, and in a tie those of the leader. sideloads.c keeps the values equal at a reload. */
#ifndef KAP_CLUSTER_INPUT_SIDELOAD_OFFERS_H
#define KAP_CLUSTER_INPUT_SIDELOAD_OFFERS_H

#include "stream/nodes/sideload/sideload_source.h"

struct kap_cluster_input;

/* Makes this member respond to requests for offers. Call it before the cluster starts. */
void kap_cluster_input_serve_sideload_offers(struct kap_cluster_input *input);
/* Implements kap_services.choose_sideload, on any thread but the control loop. `leader` is the ID of the leader, or
 * empty. Returns true if the cluster needs a reload, because all members have new files that the running replicas of
 * the task do not use yet. */
bool kap_cluster_input_choose_sideload(struct kap_cluster_input *input, const char *leader, struct kap_str task,
                                       struct kap_str location, struct kap_sideload_source **source);

#endif
