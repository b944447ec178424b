/* The crashes that this server knows (server/crash/list.h): it stores them in DATA_DIR/crashes, exchanges them with the other
 * members, and publishes what follows from them (base/quarantine.h).
 *
 * They are not in the catalog, because a signal handler writes them, and because they decide whether the catalog's file is
 * opened at all. Ownership: the daemon's; options are borrowed. Threads: the main thread, unless a function says otherwise. */
#ifndef KAP_SERVER_CRASH_CRASHES_H
#define KAP_SERVER_CRASH_CRASHES_H

#include "api/http/httpd.h"
#include "cluster/membership/peers.h"

#include <jansson.h>

struct kap_crashes;

/* Before any other file of the data directory is read. */
struct kap_crashes *kap_crashes_new(const char *data_dir, const char *server_id, struct kap_str hostname);
bool kap_crashes_ended_previous_process(const struct kap_crashes *c);
/* Before the cluster starts. changed(ctx) is called on the loop when work enters or leaves the quarantine. */
void kap_crashes_connect(struct kap_crashes *c, struct kap_loop *loop, struct kap_peers *peers,
                         void (*changed)(void *ctx), void *ctx);
void kap_crashes_members_changed(struct kap_crashes *c);
void kap_crashes_close(struct kap_crashes *c); /* before the loop drains; NULL is fine */
void kap_crashes_free(struct kap_crashes *c);  /* afterwards; NULL is fine */

/* {"crashes": [..], "quarantined": [..]} as the API has it; the caller's. NULL: the server is stopping. Any thread. */
json_t *kap_crashes_json(struct kap_crashes *c);
/* Ends the quarantine of that work on all members. KAP_ENOTFOUND: it is not quarantined. Any thread. */
enum kap_status kap_crashes_retry(struct kap_crashes *c, const char *work, struct kap_error *err);

extern const struct kap_route kap_routes_crashes[]; /* their context is the struct kap_crashes */

#endif
