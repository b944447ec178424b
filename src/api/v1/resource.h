/* What the files of the API's resources (/tasks, /config, ..) share: their tables of routes, and helpers that read
 * query parameters and write JSON responses. A route gets the struct kap_api as its context. Call the helpers on the
 * thread that runs the request. */
#ifndef KAP_API_V1_RESOURCE_H
#define KAP_API_V1_RESOURCE_H

#include "api/v1/api.h"
#include "base/encoding/json.h"

#include <jansson.h>

/* The tables of routes, which the daemon registers with the HTTP server. Each ends with a NULL method. */
extern const struct kap_route kap_routes_basic[], kap_routes_write[], kap_routes_tasks[], kap_routes_templates[],
    kap_routes_topics[], kap_routes_dead_letters[], kap_routes_cluster[], kap_routes_records[],
    kap_routes_cluster_status[], kap_routes_vars[], kap_routes_logs[], kap_routes_recordings[], kap_routes_replays[],
    kap_routes_config[], kap_routes_service_tests[], kap_routes_storage[], kap_routes_subscriptions[],
    kap_routes_databases[], kap_routes_users[], kap_routes_metrics[], kap_routes_pprof[], kap_routes_backtests[],
    kap_routes_scripts[], kap_routes_data[];

enum { KAP_PAGE_ROWS = 1000 }; /* The maximum number of rows in one response, for most lists. */

/* Returns the number of this server's subscriptions at InfluxDB, which is 0 while the inputs are not running. */
size_t kap_api_subscription_count(const struct kap_api *api);
/* Returns the HTTP status for a result: 200 for KAP_OK, 400, 403, 404 or 409 for a client's mistake, and 500
 * otherwise. */
int kap_api_http_status(enum kap_status st);
/* Responds with the HTTP status for `st`, and with the message of `err` as a JSON error. */
void kap_reply_failure(struct kap_request *rq, enum kap_status st, const struct kap_error *err);
/* Appends why `text` could not be decoded as JSON. It imitates Go's decoder, whose messages Kapacitor 1.5.7 returns:
 * "invalid character 'b' looking for beginning of value". */
void kap_json_describe_error(struct kap_str text, struct kap_buf *out);
/* Sets up `j` to write an indented JSON response. Finish the response with kap_reply_body(). */
void kap_reply_json(struct kap_request *rq, struct kap_json *j);
/* Responds with 200 and the tree as indented JSON. The caller keeps the tree. */
void kap_reply_indented_tree(struct kap_request *rq, const json_t *tree);
/* Returns a new JSON object with the "id" and the members of a stored definition. */
json_t *kap_api_read_definition(struct kap_str id, struct kap_str stored);
/* A callback for kap_definitions_each() that appends the result of kap_api_read_definition() to the JSON array
 * `list`. */
bool kap_api_append_definition(void *list, struct kap_str id, struct kap_str stored);
/* Writes {"rel": REL, "href": HREF} under `key` into the open JSON object. */
void kap_json_link(struct kap_json *j, const char *key, const char *rel, const char *href);
/* Writes a "self" link to the object `name` under `key`. `list` is the path of its collection and ends with a slash.
 * The name is escaped. */
void kap_json_link_to(struct kap_json *j, const char *key, const char *list, struct kap_str name);
/* Returns a decoded parameter from a form-encoded body, or else from the query. The result is empty if neither has it,
 * and lives as long as the request. */
struct kap_str kap_request_form(struct kap_request *rq, const char *name);
/* Reads an integer query parameter. A missing one leaves `ret` unchanged. Responds with 400 and returns false if the
 * value is not an integer. */
bool kap_query_int(struct kap_request *rq, const char *name, int64_t *ret);
/* These three read a count from 0 to a maximum, an RFC 3339 time, and the two counts `offset` and `limit`. A missing
 * query parameter leaves its output unchanged. They respond with 400 and return false for an invalid value. */
bool kap_query_count(struct kap_request *rq, const char *name, size_t max, size_t *ret);
bool kap_query_time(struct kap_request *rq, const char *name, int64_t *ret_ns);
bool kap_query_page(struct kap_request *rq, size_t max_offset, size_t max_limit, size_t *offset, size_t *limit);
/* Reads the times in the query parameters `from` and `to`. By default the range begins 24 hours ago and has no end.
 * Responds with 400 and returns false for an invalid time. */
bool kap_query_range(const struct kap_api *api, struct kap_request *rq, int64_t *from_ns, int64_t *to_ns);
/* Reads a query parameter that chooses between two words, of which `usual` is the default. Sets `ret_other` to whether
 * the value is `other`. Responds with 400 and returns false for any third word. */
bool kap_query_word(struct kap_request *rq, const char *name, const char *usual, const char *other, bool *ret_other);

#endif
