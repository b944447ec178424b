/* GET /alerts/report: the incidents, notifications and pages of a range of time, for a user who comes on duty or
 * reviews a shift. An incident is a group of alerts that probably have one cause.
 *
 * The server keeps the incidents of the last week in memory. For another range they are computed again from the
 * history. Each member knows only the notifications that it delivered, so their counts are collected from all members
 * (incident_sent.h, page_counts.h).
 *
 * GET /alerts/report/figures has the same parameters, and adds the range up by team, rule, person and week (figures.h).
 * Both routes run in the `http call` pool. */
#include "api/console/incidents/figures.h"
#include "api/console/incidents/figures_csv.h"
#include "api/console/incidents/incident_json.h"
#include "api/console/incidents/page_counts.h"
#include "api/console/routes.h"
#include "api/v1/forwarding/merged_list.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/definitions/silences.h"
#include "history/history.h"

enum { RANGE_DAYS = 1000, ZONE_BYTES = 64 }; /* The longest range, and the longest name of a zone. */
enum { FEWEST_KEPT_ALERTS = 17500 };         /* The incidents keep this many ended alerts when they drop the oldest. */
#define DAY_NS (24 * KAP_HOUR)
#define DEFAULT_LAST_NS (12 * KAP_HOUR)
#define IN_MEMORY_NS (7 * DAY_NS) /* The server's own incidents reach back this far, even after a restart. */

struct report {
    /* The server's parts. Its `incidents` may be replaced by those that were computed for this report. */
    struct kap_api api;
    struct kap_request *rq;
    /* `query.to_ns` is INT64_MAX if the range ends now, so that alerts whose data are ahead of the clock count. */
    struct sent_query query;
    int64_t now_ns;
    /* The zone of days and nights. */
    struct kap_tz *zone;
    /* The parameter "filter", or NULL. */
    struct kap_alert_filter *filter;
    /* The oldest alerts of the range are missing, because there are too many. */
    bool is_incomplete;
};

static int64_t get_end(const struct report *r)
{
    return KAP_MIN(r->query.to_ns, r->now_ns);
}

/* --- Parameters --- */

/* Reads "last", "from" and "to". Responds with 400 and returns false if they are invalid. */
static bool read_range(struct report *r)
{
    const struct kap_str last = kap_request_query(r->rq, "last");
    int64_t last_ns = DEFAULT_LAST_NS, to_ns = INT64_MAX;
    struct kap_error err;
    if (last.n && kap_duration_parse_influx(last, &last_ns, &err) != KAP_OK) {
        kap_reply_error(r->rq, 400, "last: %s", err.msg);
        return false;
    }
    if (!kap_query_time(r->rq, "to", &to_ns))
        return false;
    r->query.to_ns = to_ns < r->now_ns ? KAP_MAX(to_ns, 0) : INT64_MAX;
    r->query.from_ns = get_end(r) - KAP_MAX(last_ns, 0);
    if (!kap_query_time(r->rq, "from", &r->query.from_ns))
        return false;
    if (last.n && kap_request_query(r->rq, "from").n)
        kap_reply_error(r->rq, 400, "only one of last and from can be given");
    else if (last_ns < 0 || r->query.from_ns > get_end(r))
        kap_reply_error(r->rq, 400, "the range must begin in the past, and before its end");
    else if (r->query.from_ns < get_end(r) - RANGE_DAYS * DAY_NS)
        kap_reply_error(r->rq, 400, "the range may have at most %d days", RANGE_DAYS);
    else
        return true;
    return false;
}

/* Reads "zone". Responds with 400 and returns false if it is unknown. */
static bool read_zone(struct report *r)
{
    const struct kap_str name = kap_request_query(r->rq, "zone");
    struct kap_error err;
    if (name.n <= ZONE_BYTES && kap_tz_new(name, &r->zone, &err) == KAP_OK)
        return true;
    kap_reply_error(r->rq, 400, "zone must be the name of a time zone, like Europe/Berlin");
    return false;
}

/* Reads the parameters that both routes have. Responds with an error and returns false if one is invalid. In either
 * case the caller calls free_parameters(). */
static bool read_parameters(struct report *r)
{
    const struct kap_str filter = kap_str_trim(kap_request_query(r->rq, "filter"));
    struct kap_error err;
    if (!read_range(r) || !read_zone(r))
        return false;
    if (filter.n && kap_alert_filter_new(filter, &r->filter, &err) != KAP_OK) {
        kap_reply_failure(r->rq, err.status, &err);
        return false;
    }
    return true;
}

static void free_parameters(struct report *r)
{
    kap_alert_filter_free(r->filter);
    kap_tz_free(r->zone);
}

/* Returns a new response that has the range, the present time and the beginning of the history. */
static json_t *begin_response(const struct report *r)
{
    const int64_t since_ns = kap_history_get_oldest_time(r->api.history);
    json_t *response = json_object();
    kap_json_set_time(response, "from", r->query.from_ns);
    kap_json_set_time(response, "to", get_end(r));
    kap_json_set_time(response, "time", r->now_ns);
    if (since_ns)
        kap_json_set_time(response, "known-since", since_ns);
    return response;
}

/* --- Incidents --- */

static bool is_in_range(const struct report *r, int64_t begun_ns, int64_t ended_ns)
{
    return begun_ns < r->query.to_ns && (ended_ns == 0 || ended_ns >= r->query.from_ns);
}

/* Copies the server's incidents that touch the range. They have alerts without a change in the history since then, and
 * the ends of alerts that disappeared without a recovery. */
static void copy_incidents(const struct report *r, struct kap_incidents *to)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf one = { 0 };
    struct kap_str *packed = NULL;
    struct incident_view v;
    size_t n = 0;
    incident_view_init(&r->api, arena, &v);
    for (size_t i = 0; i < v.nincidents; i++) {
        if (!is_in_range(r, v.incidents[i]->begun_ns, v.incidents[i]->ended_ns))
            continue;
        for (const struct kap_incident_alert *p = v.incidents[i]->first; p; p = p->next) {
            kap_buf_reset(&one);
            kap_incident_alert_pack(p, &one);
            packed = KAP_ARENA_GROW(arena, packed, n);
            packed[n++] = kap_arena_str(arena, kap_buf_str(&one));
        }
    }
    incident_view_done(&v);
    (void)kap_incidents_unpack(to, packed, n);
}

/* Computes the incidents of the range, and makes them those of the report. Returns them for the caller to free, or NULL
 * if the server's own incidents are enough. */
static struct kap_incidents *load_past_incidents(struct report *r)
{
    if (r->query.from_ns >= r->now_ns - IN_MEMORY_NS && r->query.to_ns == INT64_MAX)
        return NULL;
    struct kap_incidents *past = kap_incidents_new();
    r->is_incomplete |= !kap_history_load_incidents(r->api.history, r->query.from_ns, r->query.to_ns, past);
    copy_incidents(r, past);
    r->api.incidents = past;
    return past;
}

/* Returns whether the incidents in memory are so many that some of the range have probably been dropped. */
static bool lacks_oldest(const struct report *r, const struct incident_view *v)
{
    size_t nended = 0;
    for (size_t i = 0; i < v->nincidents; i++) {
        if (v->incidents[i]->ended_ns && v->incidents[i]->ended_ns < r->query.from_ns)
            return false;
        nended += v->incidents[i]->nepisodes - v->incidents[i]->nopen;
    }
    return nended >= FEWEST_KEPT_ALERTS;
}

/* Returns whether an alert of the incident matches the filter. */
static bool matches_filter(const struct report *r, const struct kap_incident *in)
{
    for (const struct kap_incident_alert *p = in->first; p; p = p->next)
        if (past_filter_matches(r->query.filter, p->topic, p->id, p->begun_ns))
            return true;
    return false;
}

/* Adds the arrays "open" and "ended" to the response. Returns an object that maps the IDs to the same JSON objects, so
 * that the counts of notifications can be added to them. The caller owns it. */
static json_t *write_incidents(struct report *r, json_t *response)
{
    struct incident_view v;
    json_t *open = json_array(), *ended = json_array(), *by_id = json_object();
    incident_view_init(&r->api, kap_request_arena(r->rq), &v);
    r->is_incomplete |= lacks_oldest(r, &v);
    for (size_t i = v.nincidents; i-- > 0;) {
        const struct kap_incident *in = v.incidents[i];
        const bool is_open = incident_is_open(&v, in);
        struct kap_json_tree tree;
        struct kap_json j;
        if (!is_in_range(r, in->begun_ns, is_open ? 0 : KAP_MAX(in->ended_ns, 1)) || !matches_filter(r, in))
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

/* --- Notifications --- */

/* Returns the object in `by_id` that an entry of "sent" belongs to, or NULL. The member that reported the entry may
 * know the incident by an ID that it had before it was merged into another one. */
static json_t *find_incident_object(struct kap_incidents *incidents, const json_t *by_id, const json_t *entry)
{
    const char *id = json_string_value(json_object_get(entry, "incident"));
    json_t *object = id ? json_object_get(by_id, id) : NULL;
    if (object || !id)
        return object;
    kap_incidents_lock(incidents);
    const struct kap_incident *in = kap_incidents_find(incidents, kap_str(id));
    object = in ? json_object_get(by_id, in->id) : NULL;
    kap_incidents_unlock(incidents);
    return object;
}

/* Returns a new array with this member's counts, both by incident and by day. */
static json_t *count_own_sent(const struct report *r)
{
    json_t *sent = kap_incident_count_sent(&r->api, r->rq, &r->query);
    kap_pages_count(&r->api, r->rq, &r->query, r->zone, sent);
    return sent;
}

/* Adds the counts of all members to the response and to the incidents in `by_id`. */
static void write_counts(struct report *r, const json_t *by_id, json_t *response)
{
    json_t *entry;
    size_t i;
    kap_incident_gather_sent(&r->api, r->rq, &r->query, count_own_sent(r), response);
    json_array_foreach(json_object_get(response, "sent"), i, entry)
    {
        json_t *incident = find_incident_object(r->api.incidents, by_id, entry);
        if (incident)
            kap_incident_add_sent(incident, entry);
        kap_incident_add_sent(response, entry);
        r->is_incomplete |= json_is_true(json_object_get(entry, "is-incomplete"));
    }
    kap_pages_summarize(json_object_get(response, "sent"), r->query.from_ns, get_end(r), r->zone, response);
    json_object_del(response, "sent");
}

/* --- The whole report --- */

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

/* Responds with the report. It also counts the silences that expire within an equally long time from now. */
static void reply_report(struct report *r)
{
    struct expiring_silences expiring = { r->now_ns, r->now_ns + (get_end(r) - r->query.from_ns), 0 };
    json_auto_t *response = begin_response(r);
    json_auto_t *by_id = write_incidents(r, response);
    write_counts(r, by_id, response);
    if (r->api.silences)
        kap_silences_each(kap_stored_silences_registry(r->api.silences), count_expiring, &expiring);
    json_object_set_new(response, "silences-ending", json_integer((json_int_t)expiring.n));
    if (r->is_incomplete)
        json_object_set_new(response, "is-incomplete", json_true());
    kap_reply_tree(r->rq, response);
}

/* Handles GET /alerts/report. Another member gets only this member's counts. */
static void show_report(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO(free_parameters)
    struct report r = { .api = *api, .rq = rq, .query.incident_id = KAP_STR(""), .now_ns = kap_clock_wall(api->clock) };
    if (!read_parameters(&r))
        return;
    struct past_filter *matches = r.filter ? past_filter_new(api, r.filter, r.query.from_ns, r.query.to_ns) : NULL;
    r.query.filter = matches;
    r.is_incomplete = !past_filter_is_complete(matches);
    struct kap_incidents *past = load_past_incidents(&r);
    if (kap_request_is_from_member(rq))
        kap_incident_reply_sent(rq, count_own_sent(&r));
    else
        reply_report(&r);
    kap_incidents_free(past);
    past_filter_free(matches);
}

/* --- Figures --- */

/* The values of the parameter "csv", and the members of the response that they select. */
static const struct csv_table {
    const char *by, *key;
} csv_tables[] = { { "team", "teams" }, { "rule", "rules" }, { "person", "people" }, { "week", "weeks" } };

static const struct csv_table *find_csv_table(struct kap_str by)
{
    for (size_t i = 0; i < KAP_COUNT(csv_tables); i++)
        if (kap_str_is(by, csv_tables[i].by))
            return &csv_tables[i];
    return NULL;
}

/* A table has no place for a remark, so incomplete figures are refused. */
static void reply_csv(struct kap_request *rq, const struct csv_table *table, const json_t *response)
{
    KAP_AUTO_FREE char *disposition = kap_asprintf("attachment; filename=\"%s.csv\"", table->key);
    if (json_object_get(response, "is-incomplete")) {
        kap_reply_error(rq, 400, "this range has too many alerts or entries of calendars: choose a shorter one");
        return;
    }
    figures_write_csv(table->by, json_object_get(response, table->key), kap_request_out(rq));
    kap_reply_header(rq, "Content-Disposition", disposition);
    kap_reply_body(rq, 200, "text/csv; charset=utf-8");
}

/* Handles GET /alerts/report/figures. */
static void show_figures(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str csv = kap_request_query(rq, "csv");
    const struct csv_table *table = find_csv_table(csv);
    KAP_AUTO(free_parameters) struct report r = { .api = *api, .rq = rq, .now_ns = kap_clock_wall(api->clock) };
    if (csv.n && !table) {
        kap_reply_error(rq, 400, "csv must be team, rule, person or week");
        return;
    }
    if (!read_parameters(&r))
        return;
    json_auto_t *response = begin_response(&r);
    if (!figures_compute(api, &(struct figures_query){ r.query.from_ns, get_end(&r), r.filter, r.zone }, response))
        json_object_set_new(response, "is-incomplete", json_true());
    if (table)
        reply_csv(rq, table, response);
    else
        kap_reply_tree(rq, response);
}

const struct kap_route kap_routes_report[] = {
    { "GET", "/alerts/report", show_report, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "last from to filter zone limit" },
    { "GET", "/alerts/report/figures", show_figures, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "last from to filter zone csv" },
    { 0 },
};
