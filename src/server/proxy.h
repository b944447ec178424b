/* Requests of clients that another member answers: carried over RPC, with their answers and endless answers in pieces.
 * Threads: as said. Ownership: owned by the daemon. Limits: streams that are given or followed at a time. */
#ifndef KAP_SERVER_PROXY_H
#define KAP_SERVER_PROXY_H

#include "api/v1/api.h"
#include "cluster/transfer/handover.h"

struct kap_proxy;

struct kap_proxy *kap_proxy_new(struct kap_peers *peers, struct kap_handover *handover);
/* Before the server and the cluster start. */
void kap_proxy_attach(struct kap_proxy *p, struct kap_httpd *httpd, struct kap_tasks *tasks);
/* Ends all streams; no call is answered any more. Any thread but the loop's, while the loop runs. */
void kap_proxy_stop(struct kap_proxy *p);
void kap_proxy_free(struct kap_proxy *p);            /* NULL is fine */
void kap_proxy_members_changed(struct kap_proxy *p); /* any thread: those gone end their streams */
void kap_proxy_api(struct kap_proxy *p, struct kap_api_peers *ret);

#endif
