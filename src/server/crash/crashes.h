/* Manages the crashes that this server knows of, its own and those of other members. It stores their list (list.h) in
 * DATA_DIR/crashes, exchanges it with the other members, and publishes which work is quarantined
 * (base/daemon/quarantine.h).
 *
 * Work is what a thread was processing, such as a task, a delivery or a file, and has a name like "task/cpu"
 * (base/threads/activity.h). Work on which two processes have crashed is quarantined: it is skipped until an operator
 * asks for a retry. Otherwise one fault could end every member at every start.
 *
 * Crashes are not kept in the catalog with the definitions, because a signal handler writes them, and because they
 * decide whether the catalog's file is opened at all. The daemon owns the object. Functions run on the main thread
 * unless they say otherwise. */
#ifndef KAP_SERVER_CRASH_CRASHES_H
#define KAP_SERVER_CRASH_CRASHES_H

#include "api/http/httpd.h"
#include "cluster/membership/peers.h"

#include <jansson.h>

struct kap_crashes;

/* Loads the list, moves quarantined files out of the way, and enables the recording of further crashes. Must be called
 * before any other file of the data directory is read. `data_dir` and `server_id` are borrowed until
 * kap_crashes_free(). */
struct kap_crashes *kap_crashes_new(const char *data_dir, const char *server_id, struct kap_str hostname);
/* Returns true if the previous process of this server ended with a recorded crash. */
bool kap_crashes_ended_previous_process(const struct kap_crashes *c);
/* Begins to exchange the list with other members. Must be called before the cluster starts. changed(ctx) is called on
 * the loop when work enters or leaves the quarantine. */
void kap_crashes_connect(struct kap_crashes *c, struct kap_loop *loop, struct kap_peers *peers,
                         void (*changed)(void *ctx), void *ctx);
/* Sends the list to all connected members again. */
void kap_crashes_members_changed(struct kap_crashes *c);
/* Closes the handles on the loop, which must then run once more. Accepts NULL. */
void kap_crashes_close(struct kap_crashes *c);
void kap_crashes_free(struct kap_crashes *c); /* Must be called after the loop has closed the handles. Accepts NULL. */

/* Returns {"crashes": [..], "quarantined": [..]} for the API, or NULL if the server is stopping. The caller owns the
 * result. Any thread. */
json_t *kap_crashes_json(struct kap_crashes *c);
/* Ends the quarantine of the named work on all members. Returns KAP_ENOTFOUND if it is not quarantined. Any thread. */
enum kap_status kap_crashes_retry(struct kap_crashes *c, const char *work, struct kap_error *err);

/* The routes at /crashes. Their context is the struct kap_crashes. */
extern const struct kap_route kap_routes_crashes[];

#endif
