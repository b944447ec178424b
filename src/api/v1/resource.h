/* What the files of the resources share. Each file exports its routes; routes get the struct kap_api as
 * context. */
#ifndef KAP_API_V1_RESOURCE_H
#define KAP_API_V1_RESOURCE_H

#include "api/v1/api.h"
#include "base/json.h"

extern const struct kap_route kap_routes_basic[], kap_routes_write[], kap_routes_tasks[], kap_routes_templates[],
    kap_routes_topics[], kap_routes_dead_letters[], kap_routes_cluster[], kap_routes_records[],
    kap_routes_cluster_status[], kap_routes_vars[], kap_routes_logs[], kap_routes_recordings[], kap_routes_replays[],
    kap_routes_config[], kap_routes_service_tests[], kap_routes_storage[], kap_routes_subscriptions[],
    kap_routes_databases[], kap_routes_users[], kap_routes_metrics[], kap_routes_pprof[], kap_routes_backtests[],
    kap_routes_scripts[], kap_routes_data[];

enum { KAP_PAGE_ROWS = 1000 }; /* Most lists have at most so many rows in one answer. */

size_t kap_api_subscription_count(const struct kap_api *api);
/* 400, 404, 409 or 500. */
int kap_api_http_status(enum kap_status st);
void kap_reply_failure(struct kap_request *rq, enum kap_status st, const struct kap_error *err);
/* What Go's decoder says about a text that is no JSON: "invalid character 'b' looking for beginning of
 * value". */
void kap_json_describe_error(struct kap_str text, struct kap_buf *out);
/* Starts an indented JSON answer; finish with kap_reply_body(). */
void kap_reply_json(struct kap_request *rq, struct kap_json *j);
/* "link": {"rel": REL, "href": HREF} under `key`. */
void kap_json_link(struct kap_json *j, const char *key, const char *rel, const char *href);
/* The same for an object of a list, whose path ends with a slash. */
void kap_json_link_to(struct kap_json *j, const char *key, const char *list, struct kap_str name);
/* A parameter of the form that is the body; else of the query. */
struct kap_str kap_request_form(struct kap_request *rq, const char *name);
/* An integer parameter; answers 400 and returns false when it is none. */
bool kap_query_int(struct kap_request *rq, const char *name, int64_t *ret);
/* The next three also answer 400 and return false for a bad value. A parameter that is missing leaves its output as it is. */
bool kap_query_count(struct kap_request *rq, const char *name, size_t max, size_t *ret);
bool kap_query_time(struct kap_request *rq, const char *name, int64_t *ret_ns);
bool kap_query_page(struct kap_request *rq, size_t max_offset, size_t max_limit, size_t *offset, size_t *limit);
/* The parameters from and to. Without them the range is open, and begins 24 hours ago. */
bool kap_query_range(const struct kap_api *api, struct kap_request *rq, int64_t *from_ns, int64_t *to_ns);
/* A parameter that must be empty or one of two words; answers 400 and returns false when it is another. */
bool kap_query_word(struct kap_request *rq, const char *name, const char *usual, const char *other, bool *ret_other);

#endif
