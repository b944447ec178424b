/* Subscriptions make InfluxDB 1.x forward the writes of a database and retention policy to us. This module reads the
 * existing subscriptions, and computes a plan, which lists those to keep, drop and create. Only the reading uses the
 * network; inputs/listeners/subscriptions/subscriptions.c carries out the plan.
 *
 * A "receiver" is a server that is to get the writes. Each has its own subscriptions, under its own name and with one
 * destination. InfluxDB serves all destinations of a subscription with the same writers, so one that does not respond
 * would delay the others. A "token" is the password in a destination URL, with which InfluxDB authenticates its writes.
 *
 * Subscriptions with other names are left alone, except for those that the caller lists as obsolete, and for leftovers.
 * A "leftover" is named as Kapacitor does it (kapacitor-UUID, or "kapacitor" or UUID from old servers) and sends only
 * to one of our receivers, other than "localhost". It stems from an earlier identity of that server, and is dropped.
 *
 * All strings are in the caller's arena, or are borrowed from the options. One thread at a time may use the same
 * data. */
#ifndef KAP_NET_INFLUXDB_SUBSCRIBE_H
#define KAP_NET_INFLUXDB_SUBSCRIBE_H

#include "base/memory/arena.h"
#include "net/influxdb/influxdb.h"

struct kap_subscription {
    struct kap_str db, rp, name, mode; /* `rp` is the retention policy, and `mode` is "ANY" or "ALL". */
    struct kap_str *destinations;      /* The URLs to which InfluxDB sends. */
    size_t ndestinations;
};

/* What one InfluxDB has. */
struct kap_subscribed {
    struct kap_subscription *v; /* All its subscriptions. */
    size_t n;
    struct kap_subscription *policies; /* All its retention policies. Only `db` and `rp` are set. */
    size_t npolicies;
};
/* Queries the databases, retention policies and subscriptions of the InfluxDB named `cluster`, and waits for the
 * responses. */
enum kap_status kap_subscribe_read(struct kap_influxdb *db, struct kap_str cluster, struct kap_arena *arena,
                                   struct kap_subscribed *ret, struct kap_error *err);

struct kap_subscribe_receiver {
    struct kap_str name; /* The name that its subscriptions have. */
    struct kap_str host; /* Its address, as "host:port". */
};

struct kap_subscribe_options {
    /* The receivers whose subscriptions we manage. This server is the first. */
    const struct kap_subscribe_receiver *receivers;
    size_t nreceivers;
    /* One of "http", "https" and "udp". */
    struct kap_str protocol;
    /* The path of the destination URLs. */
    struct kap_str path;
    /* The host name of this server, without a port. With UDP, a subscription is kept if its only destination is this
     * host, at any port. */
    struct kap_str host;
    /* The name of the InfluxDB, with which tokens begin. If `token_prefix.p` is NULL, the URLs have no token. */
    struct kap_str token_prefix;
    /* Names of subscriptions that are no longer needed, and are to be dropped. */
    const struct kap_str *obsolete;
    size_t nobsolete;
    /* Returns true if a database and retention policy should be subscribed to. */
    bool (*is_wanted)(void *ctx, struct kap_str db, struct kap_str rp);
    void *ctx;
};

enum kap_subscribe_kind { KAP_SUBSCRIBE_KEEP, KAP_SUBSCRIBE_DROP, KAP_SUBSCRIBE_CREATE };

/* One step of a plan. */
struct kap_subscribe_action {
    enum kap_subscribe_kind kind;
    /* For KAP_SUBSCRIBE_CREATE it has no destinations yet, and the caller supplies them. */
    const struct kap_subscription *subscription;
    /* NULL for KAP_SUBSCRIBE_DROP. */
    const struct kap_subscribe_receiver *receiver;
};
/* Computes the actions that lead from the `existing` subscriptions to the wanted ones. They are sorted by database and
 * retention policy, and within those the drops come first. `*ret` is in `arena`, and points into `existing` and `o`. */
void kap_subscribe_plan(const struct kap_subscribed *existing, const struct kap_subscribe_options *o,
                        struct kap_arena *arena, struct kap_subscribe_action **ret, size_t *ret_n);

/* Returns true if `name` has the form kapacitor-UUID, which servers and clusters give their subscriptions. `*ret_id` is
 * then the UUID. */
bool kap_subscribe_parse_name(struct kap_str name, struct kap_str *ret_id);
/* Appends the destination URL for `host`. It includes `token` as the password, unless that is empty. */
void kap_subscribe_add_url(const struct kap_subscribe_options *o, struct kap_str host, struct kap_str token,
                           struct kap_buf *out);
/* Returns the port of a udp:// destination, or 0 for any other URL. */
int kap_subscribe_udp_port(struct kap_str url);
/* Returns the token in a destination URL, or "" if it has none. */
struct kap_str kap_subscribe_find_token(struct kap_str url);
/* These append the statements CREATE SUBSCRIPTION "NAME" ON "DB"."RP" DESTINATIONS MODE 'URL', 'URL' and DROP
 * SUBSCRIPTION. MODE is the subscription's `mode`. */
void kap_subscribe_add_create(const struct kap_subscription *s, struct kap_buf *out);
void kap_subscribe_add_drop(const struct kap_subscription *s, struct kap_buf *out);

/* Appends a new token, with which InfluxDB authenticates its writes. As in Kapacitor 1.5.7, it is the base64url of
 * "CLUSTER;" and 64 random bytes. */
void kap_subscribe_new_token(struct kap_str cluster, struct kap_buf *out);
/* Returns true if the token was made for the InfluxDB named `cluster`. */
bool kap_subscribe_is_token_for(struct kap_str token, struct kap_str cluster);

#endif
