/* Subscriptions of InfluxDB 1.x: what there is, and what must change so that a server is sent what it wants. No
 * connection but the one that reads; the plan is a function of what was read.
 *
 * Each receiver has subscriptions of its own, under its own name and with one destination: InfluxDB serves all
 * destinations of a subscription with the same writers, so that one that does not answer would hold up the others.
 * Everything under another name is foreign and left alone, but for left-overs: a subscription in our scheme
 * (kapacitor-UUID, or "kapacitor" or UUID as old servers named it) that sends to a receiver alone is one of an earlier
 * identity, and goes.
 *
 * Ownership: all texts live in the caller's arena, or are borrowed from the options. Threads: one at a time. */
#ifndef KAP_NET_INFLUXDB_SUBSCRIBE_H
#define KAP_NET_INFLUXDB_SUBSCRIBE_H

#include "base/arena.h"
#include "net/influxdb/influxdb.h"

struct kap_subscription {
    struct kap_str db, rp, name, mode; /* mode: "ANY" or "ALL" */
    struct kap_str *destinations;      /* URLs */
    size_t ndestinations;
};

struct kap_subscribed {
    struct kap_subscription *v; /* what there is */
    size_t n;
    struct kap_subscription *policies; /* databases and retention policies; db and rp only */
    size_t npolicies;
};
/* Asks for databases, policies and subscriptions. */
enum kap_status kap_subscribe_read(struct kap_influxdb *db, struct kap_str cluster, struct kap_arena *arena,
                                   struct kap_subscribed *ret, struct kap_error *err);

struct kap_subscribe_receiver {
    struct kap_str name; /* of its subscriptions */
    struct kap_str host; /* "host:port" */
};

struct kap_subscribe_options {
    const struct kap_subscribe_receiver *receivers; /* whose subscriptions we keep; ours first */
    size_t nreceivers;
    struct kap_str protocol;        /* "http", "https" or "udp" */
    struct kap_str path;            /* of the URLs */
    struct kap_str host;            /* ours, without a port */
    struct kap_str token_prefix;    /* the cluster's name, with which tokens begin; p NULL: URLs have none */
    const struct kap_str *obsolete; /* names of subscriptions that are no longer needed */
    size_t nobsolete;
    /* Is a database and policy to be subscribed to? */
    bool (*is_wanted)(void *ctx, struct kap_str db, struct kap_str rp);
    void *ctx;
};

enum kap_subscribe_kind { KAP_SUBSCRIBE_KEEP, KAP_SUBSCRIBE_DROP, KAP_SUBSCRIBE_CREATE };
struct kap_subscribe_action {
    enum kap_subscribe_kind kind;
    const struct kap_subscription *subscription;   /* of CREATE: name, mode, db and rp; destinations are the caller's */
    const struct kap_subscribe_receiver *receiver; /* of KEEP and CREATE */
};
/* By database and policy. */
void kap_subscribe_plan(const struct kap_subscribed *existing, const struct kap_subscribe_options *o,
                        struct kap_arena *arena, struct kap_subscribe_action **ret, size_t *ret_n);

/* Is it the name of a server's or a cluster's subscriptions, kapacitor-UUID? */
bool kap_subscribe_parse_name(struct kap_str name, struct kap_str *ret_id);
/* The URL for a host; `token` "": none. */
void kap_subscribe_add_url(const struct kap_subscribe_options *o, struct kap_str host, struct kap_str token,
                           struct kap_buf *out);
/* The port of a udp:// destination; 0: it is none. */
int kap_subscribe_udp_port(struct kap_str url);
/* The token in a destination; "": none. */
struct kap_str kap_subscribe_find_token(struct kap_str url);
/* CREATE SUBSCRIPTION "NAME" ON "DB"."RP" DESTINATIONS ANY 'URL', 'URL'. */
void kap_subscribe_add_create(const struct kap_subscription *s, struct kap_buf *out);
void kap_subscribe_add_drop(const struct kap_subscription *s, struct kap_buf *out);

/* Tokens, as the reference makes them: base64url of "CLUSTER;" and 64 random bytes. */
void kap_subscribe_new_token(struct kap_str cluster, struct kap_buf *out);
bool kap_subscribe_is_token_for(struct kap_str token, struct kap_str cluster);

#endif
