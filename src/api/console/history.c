/* GET /alerts/history: lists the past level changes of alerts, newest first, with filters and paging. This member's
 * changes come from its history on disk (history/history.h). They are merged with those of the other members, and a
 * change that several members have is listed once. For one alert, the response also lists what people have done. The
 * route runs in the `http call` pool and may wait. */
#include "api/v1/forwarding/merged_list.h"
#include "api/console/alerts/alert_select.h"
#include "api/v1/resource.h"

#include "alerts/state/listing/filter.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "api/console/routes.h"
#include "history/history.h"

/* This member's list of changes while it is written. */
struct listing {
    struct kap_json j;
    const struct kap_alert_filter *filter;
    /* Number of matching changes so far, and the most to write. */
    size_t n, limit;
};

/* Writes what only a recovery has: how long the alert was open, its highest level, and who had acknowledged it. */
static void write_recovery(struct kap_json *j, const struct kap_listed_alert *a)
{
    KAP_AUTO_BUF struct kap_buf open_for = { 0 };
    kap_duration_format_go(&open_for, KAP_MAX(a->time_ns - a->open_ns, 0));
    kap_json_member_str(j, "open-for", kap_buf_str(&open_for));
    kap_json_member_str(j, "was", kap_str(kap_level_name(a->worst)));
    if (a->by_ns == 0)
        return;
    kap_json_member_object(j, "by");
    kap_json_member_str(j, "name", a->by);
    if (a->note.n)
        kap_json_member_str(j, "note", a->note);
    kap_json_object_end(j);
}

static void write_change(struct kap_json *j, const struct kap_recorded_change *c)
{
    const struct kap_listed_alert *a = &c->alert;
    kap_json_object(j);
    kap_json_member_time(j, "time", a->time_ns);
    kap_json_member_str(j, "topic", kap_sym_str(a->topics[0]));
    kap_json_member_str(j, "id", a->id);
    kap_json_member_str(j, "task", a->task);
    kap_json_member_str(j, "level", kap_str(kap_level_name(a->level)));
    kap_json_member_str(j, "previous", kap_str(kap_level_name(a->previous)));
    kap_json_member_str(j, "message", a->message);
    kap_alert_write_data(a, j);
    kap_json_member_bool(j, "silenced", c->silenced);
    if (a->level == KAP_LEVEL_OK)
        write_recovery(j, a);
    kap_json_object_end(j);
}

/* Counts a change that matches the filter, and writes it unless the limit is reached. */
static bool add_change(void *ctx, const struct kap_recorded_change *c)
{
    struct listing *l = ctx;
    if (kap_alert_filter_matches(l->filter, &c->alert) && l->n++ < l->limit)
        write_change(&l->j, c);
    return true;
}

static void write_response(void *j, const struct kap_recorded_response *r)
{
    kap_json_object(j);
    kap_json_member_time(j, "time", r->at_ns);
    kap_json_member_cstr(j, "what", r->is_escalation ? "escalated" : r->to.n ? "handed-over" : "acknowledged");
    kap_json_member_str(j, "by", r->by);
    if (r->to.n)
        kap_json_member_str(j, "to", r->to);
    if (r->note.n)
        kap_json_member_str(j, "note", r->note);
    kap_json_object_end(j);
}

/* Handles GET /alerts/history. */
static void list_changes(void *ctx, struct kap_request *rq)
{
    static const char *const identity_fields[] = { "topic", "id", "level", NULL };
    const struct kap_api *api = ctx;
    struct kap_history_query q = { .event = kap_request_query(rq, "event"),
                                   .topic = kap_request_query(rq, "topic"),
                                   .task = kap_request_query(rq, "task") };
    struct kap_merged_list merge = { .list_key = "changes", .time_key = "time", .identity_keys = identity_fields };
    struct kap_alert_filter *filter;
    struct kap_error err;
    if (!kap_query_range(api, rq, &q.from_ns, &q.to_ns) || !kap_merged_list_read_page(rq, KAP_HISTORY_PAGE, &merge))
        return;
    if (kap_alert_filter_new(kap_request_query(rq, "filter"), &filter, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    struct kap_json_tree tree;
    struct listing l = { .filter = filter, .limit = merge.offset + merge.limit };
    kap_json_tree_init(&l.j, &tree);
    kap_json_object(&l.j);
    kap_json_member_time(&l.j, "from", q.from_ns);
    if (q.to_ns != INT64_MAX)
        kap_json_member_time(&l.j, "to", q.to_ns);
    const int64_t since_ns = kap_history_get_oldest_time(api->history);
    if (since_ns)
        kap_json_member_time(&l.j, "known-since", since_ns);
    kap_json_member_array(&l.j, "changes");
    kap_history_read(api->history, &q, &l, add_change, NULL);
    kap_json_array_end(&l.j);
    kap_json_member_u64(&l.j, "total", l.n);
    if (q.event.n) {
        kap_json_member_array(&l.j, "responses");
        kap_history_read_responses(api->history, &q, write_response, &l.j);
        kap_json_array_end(&l.j);
    }
    kap_json_object_end(&l.j);
    kap_alert_filter_free(filter);
    json_auto_t *response = kap_json_tree_done(&l.j);
    kap_merged_list_merge_page(api, rq, &merge, response);
    kap_reply_tree(rq, response);
}

const struct kap_route kap_routes_history[] = {
    { "GET", "/alerts/history", list_changes, KAP_FOR_API | KAP_ROUTE_WAITS, 0,
      "event topic task filter from to offset limit" },
    { 0 },
};
