/* Warns while other machines can take this server over through its RPC port without credentials. The HTTP server raises
 * the same kind of problem, APIIsOpen, for its own port. */
#ifndef KAP_CLUSTER_MEMBERSHIP_OPEN_PORT_H
#define KAP_CLUSTER_MEMBERSHIP_OPEN_PORT_H

struct kap_cluster;

/* Raises or ends the problem. It may wait for the control loop, so call it on another thread. */
void kap_cluster_check_open_port(struct kap_cluster *c);

#endif
