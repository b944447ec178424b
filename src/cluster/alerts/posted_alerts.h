/* Alerts that other programs post (api/compat/alertmanager_alerts.c). Programs repeat them while they last. An alert that
 * is not repeated ends at the time that was given with it. The leader of the delivery ends it; all members store that
 * time.
 * Ownership: owned by the daemon. Threads: as documented for each function. */
#ifndef KAP_CLUSTER_ALERTS_POSTED_ALERTS_H
#define KAP_CLUSTER_ALERTS_POSTED_ALERTS_H

#include "api/v1/api.h"
#include "cluster/alerts/alerts.h"

struct kap_posted_alerts;

/* Loads the open ones. To be called before the loop runs. */
struct kap_posted_alerts *kap_posted_alerts_new(struct kap_loop *loop, const struct kap_clock *clock,
                                                struct kap_alerts *alerts, const char *data_dir);
struct kap_api_posted kap_posted_alerts_api(struct kap_posted_alerts *p);
void kap_posted_alerts_close(struct kap_posted_alerts *p); /* the loop's thread; NULL is fine */
void kap_posted_alerts_free(struct kap_posted_alerts *p);  /* NULL is fine */

#endif
