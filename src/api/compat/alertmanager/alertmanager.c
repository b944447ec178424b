/* Lists our alerts in Alertmanager's format, for GET /api/v2/alerts and /api/v2/alerts/groups, and implements the
 * general helpers of alertmanager.h. An alert is an event ID whose level is not OK, and alerts/silences/matcher.h
 * defines its labels. Each topic is shown as one receiver and one group. */
#include "api/compat/alertmanager/alertmanager.h"

#include "alerts/state/inhibition/inhibitions.h"
#include "api/http/long_response.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "api/compat/routes.h"

void kap_alertmanager_refuse(struct kap_request *rq, int status, const char *why)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_cstr(&j, why);
    kap_reply_body(rq, status, NULL);
}

void kap_alertmanager_refuse_invalid(struct kap_request *rq, int status, int code, const char *why)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_i64(&j, "code", code);
    kap_json_member_cstr(&j, "message", why);
    kap_json_object_end(&j);
    kap_reply_body(rq, status, NULL);
}

/* A list has three times for each alert, so this avoids the slower kap_time_format(). */
void kap_alertmanager_write_time(struct kap_json *j, const char *key, int64_t time_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_time_rfc3339nano(&text, time_ns);
    text.n = strlen("2006-01-02T15:04:05");
    kap_buf_addf(&text, ".%03dZ", (int)((time_ns % KAP_S + KAP_S) % KAP_S / KAP_MS));
    kap_json_member_str(j, key, kap_buf_str(&text));
}

/* --- Selecting alerts --- */

void kap_filter_done(struct kap_filter *f)
{
    for (size_t i = 0; i < f->n; i++)
        kap_matcher_done(&f->v[i]);
}

/* The array has one extra slot, for the matcher of add_receiver(). */
bool kap_filter_read(struct kap_request *rq, struct kap_filter *ret)
{
    const struct kap_str *texts;
    const size_t n = kap_request_query_all(rq, "filter", &texts);
    struct kap_error err;
    *ret = (struct kap_filter){ .v = KAP_ARENA_ARRAY(kap_request_arena(rq), struct kap_matcher, n + 1) };
    for (size_t i = 0; i < n; i++) {
        if (kap_matcher_parse(texts[i], kap_request_arena(rq), &ret->v[ret->n++], &err) == KAP_OK)
            continue;
        kap_filter_done(ret);
        kap_alertmanager_refuse(rq, 400, err.msg);
        return false;
    }
    return true;
}

/* The parameters of a request for alerts. */
struct query {
    const struct kap_api *api;
    struct kap_filter filter;
    /* Which states of alerts the request includes. */
    bool active, silenced, inhibited;
    int64_t now_ns;
};

/* Adds the parameter `receiver` to the filter. It is a regular expression for the topic, since a topic is the receiver
 * of its alerts. */
static enum kap_status add_receiver(struct kap_request *rq, struct kap_filter *filter, struct kap_error *err)
{
    const struct kap_str receiver = kap_request_query(rq, "receiver");
    if (receiver.n == 0)
        return KAP_OK;
    if (kap_matcher_make(KAP_STR(KAP_TOPIC_LABEL), receiver, true, true, kap_request_arena(rq), &filter->v[filter->n++],
                         err))
        return kap_wrap(err, "failed to parse receiver param");
    return KAP_OK;
}

bool kap_alertmanager_read_bool(struct kap_request *rq, const char *parameter)
{
    static const char *const yes[] = { "", "true", "1", "yes", "ok", "y", "on", "selected", "checked", "t", "enabled" };
    for (size_t i = 0; i < KAP_COUNT(yes); i++)
        if (kap_str_is_nocase(kap_request_query(rq, parameter), yes[i]))
            return true;
    return false;
}

/* Parses the parameters of the request. Returns false after responding with an error. */
static bool read_query(const struct kap_api *api, struct kap_request *rq, struct query *q)
{
    struct kap_error err;
    *q = (struct query){ .api = api, .now_ns = kap_clock_wall(api->clock) };
    q->active = kap_alertmanager_read_bool(rq, "active");
    q->silenced = kap_alertmanager_read_bool(rq, "silenced");
    q->inhibited = kap_alertmanager_read_bool(rq, "inhibited");
    if (!kap_filter_read(rq, &q->filter))
        return false;
    if (add_receiver(rq, &q->filter, &err) == KAP_OK)
        return true;
    kap_filter_done(&q->filter);
    kap_alertmanager_refuse(rq, 400, err.msg);
    return false;
}

static bool matches_filter(const struct query *q, const struct kap_event *ev)
{
    for (size_t i = 0; i < q->filter.n; i++)
        if (!kap_matcher_matches(&q->filter.v[i], ev))
            return false;
    return true;
}

/* --- Writing one alert --- */

/* Collects the silences that mute an alert. */
struct silencers {
    struct kap_json *j; /* Receives their IDs. If it is NULL, they are only counted. */
    size_t n;
};

static void add_silencer(void *ctx, const struct kap_silence *s)
{
    struct silencers *found = ctx;
    found->n++;
    if (found->j)
        kap_json_str(found->j, s->id);
}

/* Returns the number of silences that mute an alert, and writes their IDs to `j` unless that is NULL. */
static size_t list_silencers(const struct query *q, const struct kap_event *ev, struct kap_json *j)
{
    struct silencers found = { .j = j };
    struct kap_alert_timestamps timestamps;
    (void)kap_topics_get_timestamps(q->api->topics, (struct kap_row_name){ ev->topic, ev->id }, &timestamps);
    kap_silences_each_matching(kap_stored_silences_registry(q->api->silences), ev, &timestamps, q->now_ns, add_silencer,
                               &found);
    return found.n;
}

static void write_label(void *ctx, struct kap_str name, struct kap_str value)
{
    kap_json_keyn(ctx, name);
    kap_json_str(ctx, value);
}

static void write_receivers(struct kap_json *j, struct kap_str topic)
{
    kap_json_member_array(j, "receivers");
    kap_json_object(j);
    kap_json_member_str(j, "name", topic);
    kap_json_object_end(j);
    kap_json_array_end(j);
}

/* Writes the members annotations, endsAt, fingerprint, generatorURL and labels for the alert of a task. */
static void write_task_alert(const struct query *q, const struct kap_event *ev, struct kap_json *j)
{
    char key[KAP_EVENT_KEY_LEN + 1];
    /* The fingerprint is computed from only the parts that stay the same while the alert is open. */
    struct kap_event stable = kap_event_borrow(ev);
    stable.time_ns = 0;
    stable.nth = 0;
    stable.level = KAP_LEVEL_OK;
    kap_event_format_key(&stable, key);
    kap_json_member_object(j, "annotations");
    /* This annotation is what amtool and Grafana show in their lists. */
    kap_json_member_str(j, "summary", ev->message);
    kap_json_object_end(j);
    kap_alertmanager_write_time(j, "endsAt", q->now_ns + ALERT_ENDS_AHEAD_NS);
    kap_json_member_str(j, "fingerprint", kap_strn(key, 16));
    kap_json_member_str(j, "generatorURL", KAP_STR(""));
    kap_json_member_object(j, "labels");
    kap_event_labels(ev, write_label, j);
    kap_json_object_end(j);
}

/* Writes the fingerprint of an alert that inhibits `ev`, if there is one. To get the same fingerprint as in the list,
 * it renders that alert. Alertmanager also names only one. */
static void write_inhibitor(const struct query *q, const struct kap_event *ev, struct kap_json *j)
{
    struct kap_event *source = kap_topics_find_inhibitor(q->api->topics, ev);
    struct kap_json_tree tree;
    struct kap_json listed;
    if (!source)
        return;
    kap_json_tree_init(&listed, &tree);
    kap_json_object(&listed);
    if (kap_event_has_labels(source))
        kap_posted_alert_json(source, q->now_ns, &listed);
    else
        write_task_alert(q, source, &listed);
    kap_json_object_end(&listed);
    json_t *alert = kap_json_tree_done(&listed);
    kap_json_str(j, kap_json_get_str(alert, "fingerprint"));
    json_decref(alert);
    kap_event_unref(source);
}

static void write_status(const struct query *q, const struct kap_event *ev, struct kap_json *j)
{
    kap_json_member_object(j, "status");
    kap_json_member_array(j, "inhibitedBy");
    write_inhibitor(q, ev, j);
    kap_json_array_end(j);
    kap_json_member_array(j, "mutedBy");
    kap_json_array_end(j);
    kap_json_member_array(j, "silencedBy");
    const bool is_suppressed = list_silencers(q, ev, j) || kap_topics_is_inhibited(q->api->topics, ev);
    kap_json_array_end(j);
    kap_json_member_str(j, "state", is_suppressed ? KAP_STR("suppressed") : KAP_STR("active"));
    kap_json_object_end(j);
}

static void write_alert(const struct query *q, const struct kap_event *ev, struct kap_json *j)
{
    kap_json_object(j);
    if (kap_event_has_labels(ev)) {
        kap_posted_alert_json(ev, q->now_ns, j);
    } else {
        kap_alertmanager_write_time(j, "updatedAt", ev->time_ns);
        write_task_alert(q, ev, j);
    }
    kap_alertmanager_write_time(j, "startsAt", ev->time_ns - ev->duration_ns);
    write_receivers(j, ev->topic);
    write_status(q, ev, j);
    kap_json_object_end(j);
}

/* --- Listing alerts --- */

/* Returns the latest event of an alert, which the caller releases, or NULL if the alert is no longer open. */
static struct kap_event *read_open_alert(const struct kap_api *api, struct kap_row_name name)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_event *ev;
    if (!kap_topics_get_encoded_event(api->topics, name.topic, name.id, &encoded) ||
        kap_event_decode(kap_buf_str(&encoded), &ev, NULL) != KAP_OK)
        return NULL;
    if (ev->level != KAP_LEVEL_OK)
        return ev;
    kap_event_unref(ev);
    return NULL;
}

void kap_each_alert(const struct kap_api *api, void (*fn)(void *ctx, const struct kap_event *ev), void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_FREE struct kap_row_name *names = NULL;
    const size_t n = kap_topics_list_open_names(api->topics, arena, &names);
    for (size_t i = 0; i < n; i++) {
        struct kap_event *ev = read_open_alert(api, names[i]);
        if (!ev)
            continue;
        fn(ctx, ev);
        kap_event_unref(ev);
    }
}

/* A response in progress. It lists the alerts that were open at its start, and still are when their turn comes. */
struct listing {
    struct query q;
    struct kap_json j;
    /* The `n` alerts, of which the first `nvisited` are done. Their strings are in the request's arena. */
    struct kap_row_name *names;
    size_t n, nvisited;
    /* The topic of the group that is being written. */
    struct kap_str group;
    /* Whether the alerts are grouped by topic, and whether a group has been opened. */
    bool is_grouped, has_open_group;
};

/* Ends the current group, if there is one, and begins that of the topic. */
static void open_group(struct listing *l, struct kap_str topic)
{
    if (l->has_open_group) {
        kap_json_array_end(&l->j);
        kap_json_object_end(&l->j);
    }
    l->has_open_group = true;
    l->group = topic;
    kap_json_object(&l->j);
    kap_json_member_object(&l->j, "labels");
    write_label(&l->j, KAP_STR("topic"), topic);
    kap_json_object_end(&l->j);
    kap_json_member_object(&l->j, "receiver");
    write_label(&l->j, KAP_STR("name"), topic);
    kap_json_object_end(&l->j);
    kap_json_member_array(&l->j, "alerts");
}

/* Returns true if the request includes the state of the alert. One that is both silenced and inhibited needs both
 * parameters. */
static bool has_wanted_state(const struct query *q, const struct kap_event *ev)
{
    if (q->active && q->silenced && q->inhibited)
        return true;
    const bool is_silenced = list_silencers(q, ev, NULL), is_inhibited = kap_topics_is_inhibited(q->api->topics, ev);
    return is_silenced || is_inhibited ? (q->silenced || !is_silenced) && (q->inhibited || !is_inhibited) : q->active;
}

static void list_alert(struct listing *l, struct kap_row_name name)
{
    struct kap_event *ev = read_open_alert(l->q.api, name);
    if (!ev)
        return;
    if (matches_filter(&l->q, ev) && has_wanted_state(&l->q, ev)) {
        if (l->is_grouped && (!l->has_open_group || !kap_str_eq(l->group, name.topic)))
            open_group(l, name.topic);
        write_alert(&l->q, ev, &l->j);
    }
    kap_event_unref(ev);
}

/* Appends the next alert, or the end of the list. */
static bool append_next_alert(void *listing, struct kap_buf *out)
{
    struct listing *l = listing;
    if (l->nvisited == 0) {
        kap_json_init(&l->j, out, true);
        kap_json_array(&l->j);
    }
    l->j.out = out;
    if (l->nvisited < l->n) {
        list_alert(l, l->names[l->nvisited++]);
        return true;
    }
    if (l->has_open_group) {
        kap_json_array_end(&l->j);
        kap_json_object_end(&l->j);
    }
    kap_json_array_end(&l->j);
    return false;
}

static void free_listing(void *listing)
{
    struct listing *l = listing;
    kap_filter_done(&l->q.filter);
    kap_free(l->names);
    kap_free(l);
}

static void list_alerts(const struct kap_api *api, struct kap_request *rq, bool grouped)
{
    struct query q;
    if (!read_query(api, rq, &q))
        return;
    struct listing *l = KAP_NEW(struct listing);
    l->q = q;
    l->is_grouped = grouped;
    l->n = kap_topics_list_open_names(api->topics, kap_request_arena(rq), &l->names);
    kap_reply_long_json(rq, &(struct kap_response_producer){ l, append_next_alert, free_listing });
}

static void show_alerts(void *ctx, struct kap_request *rq)
{
    list_alerts(ctx, rq, false);
}

static void show_groups(void *ctx, struct kap_request *rq)
{
    list_alerts(ctx, rq, true);
}

#define FILTERS "filter active silenced inhibited unprocessed receiver"

const struct kap_route kap_routes_alertmanager[] = {
    { "GET", "//api/v2/alerts", show_alerts, KAP_FOR_API, 0, FILTERS },
    { "GET", "//api/v2/alerts/groups", show_groups, KAP_FOR_API, 0, FILTERS },
    { 0 },
};
