/* What the calls share that show our alerts in the ways of Alertmanager and Prometheus. */
#ifndef KAP_API_COMPAT_ALERTMANAGER_H
#define KAP_API_COMPAT_ALERTMANAGER_H

#include "alerts/silences/matcher.h"
#include "alerts/state/topics.h"
#include "api/v1/resource.h"

#include <jansson.h>

/* An error of the service itself, as amtool reads it: a text in JSON. */
void kap_alertmanager_refuse(struct kap_request *rq, int status, const char *why);
/* One of its framework, which checks requests against Alertmanager's OpenAPI document: {"code": .., "message": ".."}.
 * A text that cannot be parsed is status and code 400; a missing member 422 and 602. */
void kap_alertmanager_refuse_invalid(struct kap_request *rq, int status, int code, const char *why);

void kap_alertmanager_write_time(struct kap_json *j, const char *key, int64_t time_ns); /* in milliseconds */

/* Alerts have no end time before they end; until then it is always this far ahead. */
#define ALERT_ENDS_AHEAD_NS INT64_C(300000000000)

/* Takes a list of alerts here and at the other members, as POST /api/v2/alerts does. Waits for them. */
void kap_api_post_alerts(const struct kap_api *api, json_t *alerts);
/* Whether the alert with these labels is open in the topic that they name. */
bool kap_api_is_alert_open(const struct kap_api *api, json_t *labels);

/* Calls fn for the latest event of each ID that is not OK, by topic and ID. */
void kap_each_alert(const struct kap_api *api, void (*fn)(void *ctx, const struct kap_event *ev), void *ctx);

struct kap_filter { /* of a request's `filter` parameters: all must hold */
    struct kap_matcher *v;
    size_t n;
};

/* False: it has answered that one of them cannot be read. */
bool kap_filter_read(struct kap_request *rq, struct kap_filter *ret);
void kap_filter_done(struct kap_filter *f);

/* The members that an alert with labels (kap_event_has_labels()) keeps as its sender gave them: annotations, endsAt, fingerprint, generatorURL and
 * labels, in the object that is open. */
void kap_posted_alert_json(const struct kap_event *ev, int64_t now_ns, struct kap_json *j);

#endif
