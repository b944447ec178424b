/* The routes for incidents. An incident is a named group of alerts that probably have one cause
 * (alerts/incidents/incidents.h).
 *
 * - GET /alerts/incidents lists the open incidents, and those that ended within the duration "last".
 * - GET /alerts/incidents/ID shows one, with its timeline and its notifications.
 * - GET /alerts/report summarizes the last hours, for a user who comes on duty.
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
#include "config/definitions/silences.h"

/* The default number of incidents on a page, and the most entries in "sent". */
enum { DEFAULT_LIMIT = 100, SENT_MAX = 100000 };

/* The period of a report without the parameter "last". */
#define DEFAULT_LAST_NS (12 * KAP_HOUR)
#define LAST_MAX_NS (7 * 24 * KAP_HOUR)

/* --- Parameters --- */

/* Reads the duration "last", or uses `default_ns` if it is absent. Responds with 400 and returns false if it is invalid
 * or too long. */
static bool read_last(struct kap_request *rq, int64_t default_ns, int64_t *ret)
{
    const struct kap_str last = kap_request_query(rq, "last");
    struct kap_error err;
    *ret = default_ns;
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
    if (!read_last(rq, 0, &last_ns) || !kap_query_page(rq, INT64_MAX, KAP_PAGE_ROWS, &offset, &limit))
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

/* --- Notifications of all members --- */

static void add_number(json_t *object, const char *key, json_int_t n)
{
    json_object_set_new(object, key, json_integer(kap_json_get_int(object, key) + n));
}

/* Responds to a request from another member with only this member's notifications. An empty `incident_id` stands for
 * all incidents. */
static void reply_local_sent(const struct kap_api *api, struct kap_request *rq, int64_t from_ns,
                             struct kap_str incident_id)
{
    json_auto_t *response = json_object();
    json_object_set_new(response, "sent", kap_incident_count_sent(api, rq, from_ns, incident_id));
    kap_reply_tree(rq, response);
}

/* Adds the member "sent" to the response: the counts of notifications by incident and handler, from all members. */
static void gather_sent(const struct kap_api *api, struct kap_request *rq, int64_t from_ns, struct kap_str incident_id,
                        json_t *response)
{
    const struct kap_merged_list merge = {
        .list_key = "sent", .time_key = "last", .limit = SENT_MAX, .may_be_unknown = incident_id.n > 0
    };
    json_t *sent = kap_incident_count_sent(api, rq, from_ns, incident_id);
    json_object_set_new(response, "total", json_integer((json_int_t)json_array_size(sent)));
    json_object_set_new(response, "sent", sent);
    kap_merged_list_merge_page(api, rq, &merge, response);
    json_object_del(response, "total");
}

/* Adds one entry of "sent" to the counters of `totals`: "messages" (to people), "pages" (to on-call services) and
 * "failed". */
static void count_sent(json_t *totals, const json_t *entry)
{
    const char *receiver = json_string_value(json_object_get(entry, "to"));
    if (receiver && strcmp(receiver, "people") == 0)
        add_number(totals, "messages", kap_json_get_int(entry, "messages"));
    if (receiver && strcmp(receiver, "on-call") == 0)
        add_number(totals, "pages", kap_json_get_int(entry, "messages"));
    add_number(totals, "failed", kap_json_get_int(entry, "failed"));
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
    if (kap_request_is_from_member(rq)) {
        json_decref(response);
        reply_local_sent(api, rq, begun_ns, id);
        return;
    }
    gather_sent(api, rq, begun_ns, id, response);
    json_array_foreach(json_object_get(response, "sent"), i, entry) count_sent(response, entry);
    kap_reply_tree(rq, response);
    json_decref(response);
}

/* --- The report --- */

/* A count of the silences that expire after `now_ns` and by `until_ns`. Acknowledgements do not count. */
struct expiring_silences {
    int64_t now_ns, until_ns;
    size_t n;
};

static void count_expiring(void *ctx, const struct kap_silence *s)
{
    struct expiring_silences *e = ctx;
    e->n += !s->is_acknowledgement && s->expires_ns > e->now_ns && s->expires_ns <= e->until_ns;
}

/* Adds the arrays "open" and "ended" (since `from_ns`) to the response. Returns an object that maps the IDs to the same
 * JSON objects, so that the counts of notifications can be added to them. The caller owns it. */
static json_t *write_incidents(const struct kap_api *api, struct kap_request *rq, int64_t from_ns, json_t *response)
{
    struct incident_view v;
    json_t *open = json_array(), *ended = json_array(), *by_id = json_object();
    incident_view_init(api, kap_request_arena(rq), &v);
    for (size_t i = v.nincidents; i-- > 0;) {
        const struct kap_incident *in = v.incidents[i];
        const bool is_open = incident_is_open(&v, in);
        struct kap_json_tree tree;
        struct kap_json j;
        if (!is_open && in->ended_ns < from_ns)
            continue;
        kap_json_tree_init(&j, &tree);
        incident_write_summary(&v, in, &j);
        kap_json_object_end(&j);
        json_t *object = kap_json_tree_done(&j);
        json_object_set(by_id, in->id, object);
        json_array_append_new(is_open ? open : ended, object);
    }
    incident_view_done(&v);
    json_object_set_new(response, "open", open);
    json_object_set_new(response, "ended", ended);
    return by_id;
}

/* Returns the object in `by_id` that an entry of "sent" belongs to, or NULL. The member that reported the entry may
 * know the incident by an ID that it had before it was merged into another one. */
static json_t *find_incident_object(const struct kap_api *api, const json_t *by_id, const json_t *entry)
{
    const char *id = json_string_value(json_object_get(entry, "incident"));
    json_t *object = id ? json_object_get(by_id, id) : NULL;
    if (object || !id)
        return object;
    kap_incidents_lock(api->incidents);
    const struct kap_incident *in = kap_incidents_find(api->incidents, kap_str(id));
    object = in ? json_object_get(by_id, in->id) : NULL;
    kap_incidents_unlock(api->incidents);
    return object;
}

/* Handles GET /alerts/report: the incidents and notifications of the period "last", and the number of silences that
 * expire within an equally long time from now. */
static void show_report(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    int64_t last_ns;
    if (!read_last(rq, DEFAULT_LAST_NS, &last_ns))
        return;
    struct expiring_silences expiring = { .now_ns = kap_clock_wall(api->clock) };
    const int64_t from_ns = expiring.now_ns - last_ns;
    expiring.until_ns = expiring.now_ns + last_ns;
    if (kap_request_is_from_member(rq)) {
        reply_local_sent(api, rq, from_ns, KAP_STR(""));
        return;
    }
    struct kap_json_tree tree;
    struct kap_json j;
    size_t i;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_json_member_time(&j, "from", from_ns);
    kap_json_member_time(&j, "to", expiring.now_ns);
    kap_json_object_end(&j);
    json_t *response = kap_json_tree_done(&j), *entry;
    json_auto_t *by_id = write_incidents(api, rq, from_ns, response);
    gather_sent(api, rq, from_ns, KAP_STR(""), response);
    json_array_foreach(json_object_get(response, "sent"), i, entry)
    {
        json_t *incident = find_incident_object(api, by_id, entry);
        if (incident)
            count_sent(incident, entry);
        count_sent(response, entry);
    }
    json_object_del(response, "sent");
    if (api->silences)
        kap_silences_each(kap_stored_silences_registry(api->silences), count_expiring, &expiring);
    json_object_set_new(response, "silences-ending", json_integer((json_int_t)expiring.n));
    kap_reply_tree(rq, response);
    json_decref(response);
}

const struct kap_route kap_routes_incidents[] = {
    { "GET", "/alerts/incidents", list_incidents, KAP_FOR_API, 0, "last offset limit" },
    { "GET", "/alerts/incidents/", show_incident, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "limit" },
    { "GET", "/alerts/report", show_report, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "last limit" },
    { 0 },
};
