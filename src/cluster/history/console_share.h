/* Sends the other members data of alerts that only this one has: the results of notifications, the places of hosts and,
 * if `[alert] redundancy` is set, the alerts themselves. Changes are sent in batches after a short delay. A new member gets all
 * data. So each member can answer queries for the whole cluster.
 * Ownership: owned by the daemon. Threads: as documented for each function. */
#ifndef KAP_CLUSTER_HISTORY_CONSOLE_SHARE_H
#define KAP_CLUSTER_HISTORY_CONSOLE_SHARE_H

#include "alerts/state/board.h"
#include "alerts/state/topics.h"
#include "config/config.h"
#include "cluster/membership/peers.h"

struct kap_console_share;
struct kap_incidents; /* alerts/incidents/incidents.h */

struct kap_console_share *kap_console_share_new(struct kap_loop *loop, const struct kap_config *config,
                                                struct kap_board *board, struct kap_topics *topics,
                                                struct kap_peers *peers);
/* Called by the board, on any thread. */
void kap_console_share_changed(struct kap_console_share *s, const struct kap_board_alert *a);
void kap_console_share_notified(struct kap_console_share *s, const struct kap_board_alert *a,
                                const struct kap_board_told *t);
/* Problems of other members go there; a new member gets all of them. */
void kap_console_share_incidents(struct kap_console_share *s, struct kap_incidents *incidents);
/* A problem as kap_problem_pack() writes it; any thread. */
void kap_console_share_problem(struct kap_console_share *s, struct kap_str packed);
/* The loop's thread. */
void kap_console_share_members(struct kap_console_share *s);
void kap_console_share_close(struct kap_console_share *s); /* NULL is fine */
void kap_console_share_free(struct kap_console_share *s);  /* after the loop has drained; NULL is fine */

#endif
