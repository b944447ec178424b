/* Requests to an Alertmanager, for the commands that help to move away from it. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_ALERTMANAGER_CLIENT_H
#define KAP_CMD_KAPACITOR_ALERTMANAGER_CLIENT_H

#include "client/http.h"

/* Returns a client that the caller frees. It does not send the token of the environment, which is Kapacitor's. */
enum kap_status alertmanager_connect(const char *url, struct kap_client **ret, struct kap_error *err);
/* Returns whether an Alertmanager responds at the URL. */
bool alertmanager_is_at(const char *url);
/* Fetches a list such as /api/v2/alerts, which Kapacitor has too. The caller owns the array. Errors name the server. */
enum kap_status alertmanager_fetch_list(struct kap_client *c, const char *path, json_t **ret, struct kap_error *err);

#endif
