/* Maintains this server's subscriptions at the configured InfluxDB servers. A subscription makes InfluxDB forward every
 * write for one database and retention policy to Kapacitor. A sync compares the existing subscriptions with the
 * required ones, and creates or drops the difference. It runs at startup, at every subscriptions-sync-interval (to find
 * new databases and policies), after a change of the configuration or of the cluster's members, and on request. If an
 * InfluxDB does not respond, the sync is retried indefinitely with growing pauses.
 *
 * Each server has its own subscriptions, named kapacitor-SERVER-ID. The option subscription-mode says who maintains
 * them:
 * - With "server", each server maintains its own.
 * - With "cluster" and several members, the living member with the smallest ID maintains those of all members, using
 *   their API addresses. This does not apply to UDP, where only the server itself knows its ports.
 * - With "cluster" and a single server, the name is kapacitor-CLUSTER-ID instead.
 *
 * The subscriptions of a server that was removed from the cluster are dropped. If it is still running, it creates new
 * ones as a single server.
 *
 * The options are borrowed until kap_subscriptions_free(). All functions are thread-safe, and the periodic syncs run on
 * a timer. */
#ifndef KAP_INPUTS_LISTENERS_SUBSCRIPTIONS_H
#define KAP_INPUTS_LISTENERS_SUBSCRIPTIONS_H

#include "base/memory/arena.h"
#include "base/numbers/uuid.h"
#include "config/config.h"
#include "inputs/listeners/udp.h"

struct kap_influxdb;
struct kap_subscriptions;

/* A member of the Kapacitor cluster. */
struct kap_subscriptions_member {
    struct kap_str id, api_address;
    bool alive;
};

/* Callbacks that manage the tokens in the URLs of subscriptions, with which InfluxDB authenticates. A token that one
 * member has granted is valid at every member. */
struct kap_subscription_tokens {
    void *ctx;
    enum kap_status (*grant)(void *ctx, struct kap_str token, struct kap_str db, struct kap_str rp,
                             struct kap_error *err);
    enum kap_status (*revoke)(void *ctx, struct kap_str token, struct kap_error *err);
    /* Returns whether the token is valid for the database. */
    bool (*is_valid)(void *ctx, struct kap_str token, struct kap_str db);
    /* Returns all tokens, allocated in `arena`. */
    void (*list)(void *ctx, struct kap_arena *arena, struct kap_str **ret, size_t *ret_n);
};

struct kap_subscriptions_options {
    void *ctx;
    /* Returns the current configuration. Each result must stay valid until kap_subscriptions_free(). */
    const struct kap_config *(*config)(void *ctx);
    /* These create a client for the enabled [[influxdb]] sections of a configuration, and update it for a new
     * configuration. */
    struct kap_influxdb *(*client_new)(void *ctx, const struct kap_config *config);
    void (*client_change)(void *ctx, struct kap_influxdb *db, const struct kap_config *config);
    /* Returns the IDs of the cluster and of this server. */
    void (*ids)(void *ctx, kap_uuid cluster_id, kap_uuid server_id);
    /* Calls `fn` for each member of the cluster, beginning with this one. */
    void (*members)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_subscriptions_member *m), void *fn_ctx);
    /* Returns whether the server with that ID was a member of this cluster and has been removed. */
    bool (*is_removed)(void *ctx, struct kap_str id);
    /* This server's host name and HTTP port, used if it has no other address to give to InfluxDB. */
    struct kap_str hostname;
    int http_port;
    /* Opens the sockets for subscriptions over UDP. */
    struct kap_udp *udp;
    /* This is NULL if no authentication is needed. */
    const struct kap_subscription_tokens *tokens;
};

/* Creates the object with a copy of `options`, and starts the timer that syncs the subscriptions. Always returns
 * KAP_OK. */
enum kap_status kap_subscriptions_new(const struct kap_subscriptions_options *options, struct kap_subscriptions **ret,
                                      struct kap_error *err);
/* Stops syncing and cancels a sync in progress. The subscriptions remain, so that InfluxDB resumes sending as soon as
 * the server is back. Only a server in shadow mode (which runs beside a production server, without side effects) drops
 * its own. */
void kap_subscriptions_stop(struct kap_subscriptions *s);
/* Stops and frees the object. Accepts NULL. */
void kap_subscriptions_free(struct kap_subscriptions *s);
/* Schedules a sync because something has changed. Does not wait for it. */
void kap_subscriptions_sync_soon(struct kap_subscriptions *s);
/* Syncs on the calling thread. An error message has the form "linking cluster NAME: ..". */
enum kap_status kap_subscriptions_sync(struct kap_subscriptions *s, struct kap_error *err);
/* Returns the number of subscriptions that send to this server, as of the latest sync. */
size_t kap_subscriptions_count(struct kap_subscriptions *s);

#endif
