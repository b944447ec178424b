/* The routes for incidents. An incident is a named group of alerts that probably have one cause
 * (alerts/incidents/incidents.h).
 *
 * - GET /alerts/incidents lists the open incidents, and those that ended within the duration "last".
 * - GET /alerts/incidents/ID shows one, with its timeline and its notifications.
 *
 * The incidents are read locally (incident_json.h). Each member knows only the notifications that it delivered, so
 * these are collected from all members (incident_sent.h). The routes run in the `http call` pool. */
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/resource.h"
#include "api/console/incidents/incident_json.h"
#include "api/console/incidents/incident_sent.h"
#include "api/console/routes.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

enum { DEFAULT_LIMIT = 100 }; /* The default number of incidents on a page. */

#define LAST_MAX_NS (7 * 24 * KAP_HOUR)

/* --- Parameters --- */

/* Reads the duration "last", which is 0 if it is absent. Responds with 400 and returns false if it is invalid or too
 * long. */
static bool read_last(struct kap_request *rq, int64_t *ret)
{
    const struct kap_str last = kap_request_query(rq, "last");
    struct kap_error err;
    *ret = 0;
    if (last.n && kap_duration_parse_influx(last, ret, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "last: %s", err.msg);
        return false;
    }
    if (*ret >= 0 && *ret <= LAST_MAX_NS)
        return true;
    kap_reply_error(rq, 400, "last must be a duration of at most 7d, such as 12h");
    return false;
}

/* --- The list --- */

/* Handles GET /alerts/incidents. The incident that began last comes first. */
static void list_incidents(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct incident_view v;
    struct kap_json j;
    int64_t last_ns;
    size_t offset = 0, limit = DEFAULT_LIMIT, total = 0;
    if (!read_last(rq, &last_ns) || !kap_query_page(rq, INT64_MAX, KAP_PAGE_ROWS, &offset, &limit))
        return;
    incident_view_init(api, kap_request_arena(rq), &v);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_time(&j, "time", v.alerts.now_ns);
    kap_json_member_array(&j, "incidents");
    for (size_t i = v.nincidents; i-- > 0;) {
        const struct kap_incident *in = v.incidents[i];
        const bool is_wanted = incident_is_open(&v, in) || (last_ns && in->ended_ns >= v.alerts.now_ns - last_ns);
        total += is_wanted;
        if (!is_wanted || total <= offset || total - offset > limit)
            continue;
        incident_write_summary(&v, in, &j);
        kap_json_object_end(&j);
    }
    kap_json_array_end(&j);
    kap_json_member_u64(&j, "total", total);
    kap_json_object_end(&j);
    incident_view_done(&v);
    kap_reply_body(rq, 200, NULL);
}

/* --- A single incident --- */

/* Sets `*ret` to the JSON object of the incident, which the caller owns, and `*begun_ns` to its beginning. Returns
 * false if no incident has this ID. */
static bool describe_incident(const struct kap_api *api, struct kap_request *rq, struct kap_str id, json_t **ret,
                              int64_t *begun_ns)
{
    struct incident_view v;
    struct kap_json_tree tree;
    struct kap_json j;
    incident_view_init(api, kap_request_arena(rq), &v);
    const struct kap_incident *in = kap_incidents_find(api->incidents, id);
    if (in) {
        KAP_AUTO_BUF struct kap_buf reason = { 0 };
        *begun_ns = in->begun_ns;
        kap_json_tree_init(&j, &tree);
        incident_write_summary(&v, in, &j);
        kap_incident_reason(api->incidents, in, &reason);
        if (reason.n)
            kap_json_member_str(&j, "reason", kap_buf_str(&reason));
        const struct alert_row *row = incident_find_row(&v, in);
        if (row)
            alert_write_escalations(&v.alerts, row, &j);
        incident_write_timeline(&v, in, &j);
        incident_write_curve(&v, in, &j);
        kap_json_object_end(&j);
        *ret = kap_json_tree_done(&j);
    }
    incident_view_done(&v);
    return in;
}

/* Handles GET /alerts/incidents/ID. */
static void show_incident(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str id = kap_request_tail(rq);
    json_t *response, *entry;
    int64_t begun_ns;
    size_t i;
    if (!describe_incident(api, rq, id, &response, &begun_ns)) {
        kap_reply_error(rq, 404, "there is no incident \"%.*s\"", KAP_STR_ARG(id));
        return;
    }
    const struct sent_query query = { .from_ns = begun_ns, .to_ns = INT64_MAX, .incident_id = id };
    json_t *sent = kap_incident_count_sent(api, rq, &query);
    if (kap_request_is_from_member(rq)) {
        json_decref(response);
        kap_incident_reply_sent(rq, sent);
        return;
    }
    kap_incident_gather_sent(api, rq, &query, sent, response);
    json_array_foreach(json_object_get(response, "sent"), i, entry) kap_incident_add_sent(response, entry);
    kap_reply_tree(rq, response);
    json_decref(response);
}

const struct kap_route kap_routes_incidents[] = {
    { "GET", "/alerts/incidents", list_incidents, KAP_FOR_API, 0, "last offset limit" },
    { "GET", "/alerts/incidents/", show_incident, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "limit" },
    { 0 },
};
