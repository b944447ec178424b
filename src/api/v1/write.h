/* The common entry point for all routes that accept points: /write, and the write APIs of InfluxDB and Prometheus. It
 * parses a write, passes it to the engine (which runs the tasks) or to the cluster, and responds when the points are
 * accepted or refused.
 *
 * Such routes run on the thread of the connection, which never blocks: a request that has to wait is suspended. */
#ifndef KAP_API_V1_WRITE_H
#define KAP_API_V1_WRITE_H

#include "api/v1/resource.h"
#include "base/data/line.h"
#include "stream/engine/engine.h"

/* Callbacks that respond to a write in the format that the route's clients expect. One of them is called for each
 * write, possibly on another thread after kap_api_write() has returned. */
struct kap_write_responses {
    /* Responds that the write is refused, with an HTTP status and the reason. */
    void (*on_refused)(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                       const char *why);
    /* Responds that all points are accepted. If it is NULL, the response is 204. */
    void (*on_accepted)(struct kap_request *rq, void *ctx);
    /* Responds that the points are accepted except for invalid lines. `why` has one line "unable to parse 'LINE':
     * REASON" for each of them. */
    void (*on_partly_accepted)(struct kap_request *rq, void *ctx, const char *why);
    /* The argument for the two callbacks above. It must live as long as the request. */
    void *ctx;
};

/* Returns the retention policy for a write: `given`, or else the server's default, or else "autogen", which InfluxDB
 * creates with each database. */
static inline struct kap_str kap_write_policy(const struct kap_api *api, struct kap_str given)
{
    return given.n ? given : api->default_rp.n ? api->default_rp : KAP_STR("autogen");
}

/* Converts a client's `precision` parameter to the name that struct kap_write uses for that unit of time. An empty
 * parameter means nanoseconds. Returns an empty string if the unit is unknown. */
static inline struct kap_str kap_write_precision(struct kap_str given)
{
    const int64_t unit_ns = kap_line_precision(given);
    return unit_ns ? kap_str(kap_line_precision_name(unit_ns)) : KAP_STR("");
}

/* Returns true if the request comes from a replication of InfluxDB 2. */
bool kap_write_is_replication(const struct kap_request *rq);

/* Processes the write `w`, and responds through `responses`. The write is acknowledged once the engine has the points;
 * in a cluster, they must also be committed to the replicated log. An empty retention policy means the server's
 * default. Call it on the connection's thread; it does not block. */
void kap_api_write(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w,
                   const struct kap_write_responses *responses);

/* Reports that a write to `database` was refused because of overload: to the tasks, in the server's log, and as a
 * problem of the server. If the connection thread is behind, it also slows the workers. This is the callback for
 * kap_httpd_on_overload(), and `api` is the struct kap_api. */
void kap_write_report_overload(void *api, struct kap_str database, int64_t lag_ns);

/* These four functions implement a route's struct kap_intake, which parses line protocol while the body is still being
 * received. kap_api_write() then uses the parsed points.
 *
 * kap_write_intake_begin() takes the same `w` that the route will pass to kap_api_write(), but ignores its body. It
 * returns the state for the other three, or NULL if the body has to be collected whole instead. */
void *kap_write_intake_begin(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w);
/* Parses the next piece of the body. */
void kap_write_intake_piece(void *intake, struct kap_str text);
/* Returns the number of bytes of memory that the parsed points take so far. */
size_t kap_write_intake_bytes(void *intake);
void kap_write_intake_done(void *intake);

#endif
