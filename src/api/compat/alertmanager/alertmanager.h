/* Helpers for the routes that imitate the APIs of Alertmanager and Prometheus, so that amtool, Grafana and Prometheus
 * can list and post alerts here.
 *
 * In these APIs an "alert" is an event ID whose level is not OK. A "posted" alert is one that another program has sent
 * to POST /api/v2/alerts, instead of a task raising it. The functions run on the threads that serve API requests, and
 * the server's monitor uses the two kap_api_ functions too. */
#ifndef KAP_API_COMPAT_ALERTMANAGER_H
#define KAP_API_COMPAT_ALERTMANAGER_H

#include "alerts/silences/matcher.h"
#include "alerts/state/topics/topics.h"
#include "api/v1/resource.h"

#include <jansson.h>

/* Responds with an error as Alertmanager's own handlers do, and as amtool expects it: the body is a JSON string. */
void kap_alertmanager_refuse(struct kap_request *rq, int status, const char *why);
/* Responds with an error as the framework does that validates requests against Alertmanager's OpenAPI document:
 * {"code": .., "message": ".."}. For an unparsable body, status and code are 400. For a missing member they are 422 and
 * 602. */
void kap_alertmanager_refuse_invalid(struct kap_request *rq, int status, int code, const char *why);

/* Reads a boolean parameter as Alertmanager does: it is true if it is absent or a word for yes, and false for anything
 * else. */
bool kap_alertmanager_read_bool(struct kap_request *rq, const char *parameter);

/* Writes a JSON member with a time in Alertmanager's format, RFC 3339 with milliseconds. */
void kap_alertmanager_write_time(struct kap_json *j, const char *key, int64_t time_ns);

/* Rewrites the member `key` in RFC 3339 if it is a time in one of the other forms that Alertmanager accepts. These may
 * lack the zone, the seconds or the whole time of day, and the colon in the zone. A time without a zone is UTC. */
void kap_alertmanager_complete_time(json_t *object, const char *key);

/* Alertmanager's clients expect an end time, which an open alert does not have. It is therefore shown as this far in
 * the future. */
#define ALERT_ENDS_AHEAD_NS INT64_C(300000000000)

/* Submits a JSON array of alerts to the leader, as POST /api/v2/alerts does, but does not wait for its confirmation.
 * Invalid alerts are skipped. */
void kap_api_post_alerts(const struct kap_api *api, json_t *alerts);
/* Returns true if the alert with these labels is open in the topic that their label "topic" names. */
bool kap_api_is_alert_open(const struct kap_api *api, json_t *labels);

/* Calls `fn` with the latest event of each ID whose level is not OK, sorted by topic and ID. No lock is held during the
 * call. */
void kap_each_alert(const struct kap_api *api, void (*fn)(void *ctx, const struct kap_event *ev), void *ctx);

struct kap_filter { /* The label matchers of a request's `filter` parameters, all of which must match. */
    struct kap_matcher *v;
    size_t n;
};

/* Parses the `filter` parameters. Returns false after responding with an error if one is invalid. Otherwise the caller
 * frees `ret` with kap_filter_done(). */
bool kap_filter_read(struct kap_request *rq, struct kap_filter *ret);
void kap_filter_done(struct kap_filter *f);

/* Writes an alert that has its own labels (kap_event_has_labels()) as its sender gave it. It adds the members
 * annotations, endsAt, updatedAt, generatorURL, labels and fingerprint to the open JSON object. */
void kap_posted_alert_json(const struct kap_event *ev, int64_t now_ns, struct kap_json *j);

#endif
