/* The way into the engine for every route that takes data. */
#ifndef KAP_API_V1_WRITE_H
#define KAP_API_V1_WRITE_H

#include "api/v1/resource.h"
#include "base/data/line.h"
#include "stream/engine/engine.h"

/* Answers in the words of the route's clients. */
struct kap_write_responses {
    void (*on_refused)(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                       const char *why);
    void (*on_accepted)(struct kap_request *rq, void *ctx); /* NULL: 204 */
    /* Bad lines were left out, which `why` names: "unable to parse 'LINE': REASON", one a line. */
    void (*on_partly_accepted)(struct kap_request *rq, void *ctx, const char *why);
    void *ctx; /* lives as long as the request */
};

/* The policy of clients that name none: the server's, else the one that InfluxDB makes with each database. */
static inline struct kap_str kap_write_policy(const struct kap_api *api, struct kap_str given)
{
    return given.n ? given : api->default_rp.n ? api->default_rp : KAP_STR("autogen");
}

/* The unit that a client's `precision` means, in the words of struct kap_write; no text: none. */
static inline struct kap_str kap_write_precision(struct kap_str given)
{
    const int64_t unit_ns = kap_line_precision(given);
    return unit_ns ? kap_str(kap_line_precision_name(unit_ns)) : KAP_STR("");
}

/* Answers once the engine has the points, and all members that need them where the database is forwarded. Without a
 * policy the default one is meant. Called on the connection's thread, which does not wait. */
void kap_api_write(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w,
                   const struct kap_write_responses *responses);

/* For kap_httpd_on_overload(), with a struct kap_api: tells the tasks and the operator. */
void kap_write_report_overload(void *api, struct kap_str database);

/* Line protocol is parsed while it is received: for the members of a route's struct kap_intake. `w` is that which the route will
 * call kap_api_write() with, but for its body. NULL: the text is needed whole. */
void *kap_write_intake_begin(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w);
void kap_write_intake_piece(void *intake, struct kap_str text);
size_t kap_write_intake_bytes(void *intake);
void kap_write_intake_done(void *intake);

#endif
