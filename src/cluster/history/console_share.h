/* Sends the other members the problems whose places this one has found, so that all have the same incidents. They are sent in
 * batches after a short delay. A new member gets all.
 * Ownership: owned by the daemon. Threads: as documented for each function. */
#ifndef KAP_CLUSTER_HISTORY_CONSOLE_SHARE_H
#define KAP_CLUSTER_HISTORY_CONSOLE_SHARE_H

#include "cluster/membership/peers.h"

struct kap_console_share;
struct kap_incidents; /* alerts/incidents/incidents.h */

struct kap_console_share *kap_console_share_new(struct kap_loop *loop, struct kap_peers *peers);
/* Problems of other members go there; a new member gets all of them. */
void kap_console_share_incidents(struct kap_console_share *s, struct kap_incidents *incidents);
/* A problem as kap_problem_pack() writes it; any thread. */
void kap_console_share_problem(struct kap_console_share *s, struct kap_str packed);
/* The loop's thread. */
void kap_console_share_members(struct kap_console_share *s);
void kap_console_share_close(struct kap_console_share *s); /* NULL is fine */
void kap_console_share_free(struct kap_console_share *s);  /* after the loop has drained; NULL is fine */

#endif
