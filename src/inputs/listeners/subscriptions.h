/* Keeps the subscriptions at the configured InfluxDB servers as they should be, so that what is written there
 * comes here: at start, at every subscriptions-sync-interval (new databases and policies), after a change of
 * the configuration or of the members, and when it is asked to.
 *
 * Each server has subscriptions of its own, kapacitor-SERVER-ID; one that is alone, with subscription-mode "cluster",
 * kapacitor-CLUSTER-ID. "cluster" with several members: the living member with the smallest ID keeps those of all, at
 * their API addresses. "server": each keeps its own. UDP ports are a server's own: with several members, "cluster" is
 * "server" there. A server that was removed from the cluster loses its subscriptions (being alive it makes them anew,
 * as a server of its own).
 *
 * An InfluxDB that does not answer is tried again with growing pauses, for as long as it takes. Ownership:
 * options are borrowed until kap_subscriptions_free(). Threads: all functions from any; the work is done on a
 * timer. */
#ifndef KAP_INPUTS_LISTENERS_SUBSCRIPTIONS_H
#define KAP_INPUTS_LISTENERS_SUBSCRIPTIONS_H

#include "base/arena.h"
#include "base/uuid.h"
#include "config/config.h"
#include "inputs/listeners/udp.h"

struct kap_influxdb;
struct kap_subscriptions;

struct kap_subscriptions_member {
    struct kap_str id, api_address;
    bool alive;
};

/* Tokens that stand in the URLs, when users must show who they are ([http] auth-enabled). A token that was granted
 * here is good at every member. */
struct kap_subscription_tokens {
    void *ctx;
    enum kap_status (*grant)(void *ctx, struct kap_str token, struct kap_str db, struct kap_str rp,
                             struct kap_error *err);
    enum kap_status (*revoke)(void *ctx, struct kap_str token, struct kap_error *err);
    bool (*is_valid)(void *ctx, struct kap_str token, struct kap_str db);
    void (*list)(void *ctx, struct kap_arena *arena, struct kap_str **ret, size_t *ret_n);
};

struct kap_subscriptions_options {
    void *ctx;
    /* The configuration in effect; valid until the end. */
    const struct kap_config *(*config)(void *ctx);
    /* A client for the enabled clusters of a configuration: makes, changes. */
    struct kap_influxdb *(*client_new)(void *ctx, const struct kap_config *config);
    void (*client_change)(void *ctx, struct kap_influxdb *db, const struct kap_config *config);
    void (*ids)(void *ctx, kap_uuid cluster_id, kap_uuid server_id);
    /* This member first. */
    void (*members)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_subscriptions_member *m), void *fn_ctx);
    /* Was a server a member of this cluster, and removed? */
    bool (*is_removed)(void *ctx, struct kap_str id);
    struct kap_str hostname;
    int http_port;
    struct kap_udp *udp;
    const struct kap_subscription_tokens *tokens; /* NULL: none are needed */
};

enum kap_status kap_subscriptions_new(const struct kap_subscriptions_options *options, struct kap_subscriptions **ret,
                                      struct kap_error *err);
/* Subscriptions stay: InfluxDB continues as soon as the server is back. A server in shadow mode drops its own. NULL is fine. */
void kap_subscriptions_stop(struct kap_subscriptions *s); /* looks no more, cuts off what is under way */
void kap_subscriptions_free(struct kap_subscriptions *s);
/* Something changed: look again soon. Does not wait. */
void kap_subscriptions_sync_soon(struct kap_subscriptions *s);
/* Looks again and waits for it. "linking cluster NAME: ..". */
enum kap_status kap_subscriptions_sync(struct kap_subscriptions *s, struct kap_error *err);
size_t kap_subscriptions_count(struct kap_subscriptions *s);

#endif
