/* The routes that show alerts. GET /alerts/events lists the alerts of all topics, with filters and paging (alert_list.h
 * does the work). GET /alerts/events/TOPIC/EVENT shows one alert with its details. Both run in the `http call` pool. */
#include "api/console/alerts/alert_select.h"
#include "api/v1/resource.h"

#include "alerts/state/topics/topics.h"
#include "api/v1/path_segments.h"
#include "base/memory/mem.h"
#include "api/console/routes.h"

/* Handles GET /alerts/events. */
static void list_events(void *ctx, struct kap_request *rq)
{
    struct kap_alert_query q = { .filter = kap_request_query(rq, "filter"),
                                 .state = kap_request_query(rq, "state"),
                                 .level = kap_request_query(rq, "level"),
                                 .task = kap_request_query(rq, "task"),
                                 .topic = kap_request_query(rq, "topic"),
                                 .fold = kap_request_query(rq, "fold"),
                                 .name = kap_request_query(rq, "name"),
                                 .incident = kap_request_query(rq, "incident") };
    struct kap_alert_list list;
    struct kap_error err;
    if (!kap_query_page(rq, INT32_MAX, KAP_ALERT_PAGE_ROWS, &q.offset, &q.limit))
        return;
    if (q.limit == 0 && kap_request_query(rq, "limit").n)
        kap_reply_header(rq, "X-Kapacitor-Warning",
                         "limit=0 means the default number of rows here, and no rows in other lists");
    if (kap_alert_list(ctx, &q, kap_request_arena(rq), &list, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    kap_buf_add(kap_request_out(rq), list.json);
    kap_reply_body(rq, 200, NULL);
}

/* --- A single alert --- */

/* Describes an alert by the latest event that its topic has. This is for alerts that are not listed, such as those that
 * ended more than an hour ago. The result borrows from `ev` and `topic`. */
static struct kap_listed_alert make_alert_from_event(const struct kap_event *ev, const struct kap_sym *const *topic)
{
    return (struct kap_listed_alert){ .task = ev->task,
                                      .node = ev->node,
                                      .id = ev->id,
                                      .level = ev->level,
                                      .previous = ev->previous,
                                      .worst = KAP_MAX(ev->level, ev->previous),
                                      .time_ns = ev->time_ns,
                                      .open_ns = ev->time_ns - ev->duration_ns,
                                      .level_ns = ev->time_ns,
                                      .ended_ns = ev->level == KAP_LEVEL_OK ? ev->time_ns : 0,
                                      .tags = ev->tags,
                                      .name = ev->name,
                                      .message = ev->message,
                                      .from_labels = ev->from_labels,
                                      .fields = ev->fields,
                                      .nfields = ev->nfields,
                                      .topics = topic,
                                      .ntopics = 1,
                                      .by = KAP_STR(""),
                                      .note = KAP_STR("") };
}

/* Handles GET /alerts/events/TOPIC/EVENT. */
static void show_event(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_str raw = kap_path_get_raw_tail(rq);
    const struct kap_str topic = kap_path_cut_segment(rq, &raw, NULL), id = kap_path_unescape(rq, raw);
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_event *ev;
    if (!kap_topics_get_encoded_event(api->topics, topic, id, &encoded) ||
        kap_event_decode(kap_buf_str(&encoded), &ev, NULL) != KAP_OK) {
        kap_reply_error(rq, 404, "unknown event \"%.*s\" in topic \"%.*s\"", KAP_STR_ARG(id), KAP_STR_ARG(topic));
        return;
    }
    struct alert_selection s;
    struct kap_error err;
    if (alert_select(api, NULL, kap_request_arena(rq), &s, &err) == KAP_OK) {
        const struct kap_sym *const own_topic = kap_sym(ev->topic);
        const struct kap_listed_alert unlisted = make_alert_from_event(ev, &own_topic);
        const struct kap_listed_alert *a = kap_listing_find(s.listing, topic, id);
        struct alert_item it = alert_make_item(&s, a ? a : &unlisted);
        struct kap_json j;
        kap_reply_json(rq, &j);
        const struct alert_row row = { .items = &it, .n = 1 };
        alert_write_row(&s, &row, ev, &j);
        alert_select_done(&s);
        kap_reply_body(rq, 200, NULL);
    } else {
        kap_reply_failure(rq, err.status, &err);
    }
    kap_event_unref(ev);
}

const struct kap_route kap_routes_alert_events[] = {
    { "GET", "/alerts/events", list_events, KAP_FOR_API, 0,
      "filter state level task topic fold name incident offset limit" },
    { "GET", "/alerts/events/", show_event, KAP_FOR_API, 0 },
    { 0 },
};
