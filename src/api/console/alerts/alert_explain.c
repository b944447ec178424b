/* GET /alerts/why/TOPIC/EVENT: shows for each *receiver* (handler or contact) of an alert when it was notified of the
 * alert's current level, or why it was not. With the parameter "at", alert_explain_history.c explains a past state
 * instead. alert_explain.h declares what the two files share. */
#include "api/console/alerts/alert_explain.h"

#include "api/v1/health/problem_checks.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/forwarding/proxy.h"
#include "api/v1/resource.h"
#include "api/v1/path_segments.h"
#include "base/containers/map.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "api/console/alerts/alert_texts.h"
#include "api/console/routes.h"
#include "config/definitions/silences.h"
#include "stream/engine/engine.h"
#include "stream/nodes/prometheus_rule/rule.h"
#include "stream/runtime/instance.h"

/* The state while the response is written. */
struct response {
    const struct kap_api *api;
    const struct kap_listed_alert *alert;
    /* The topic whose receivers are being written. */
    const struct kap_sym *topic;
    /* The alert's level in that topic. */
    enum kap_level topic_level;
    /* Description of the silences that match the alert; empty if there are none. */
    const struct kap_buf *silences;
    struct kap_json j;
};

struct silence_list {
    struct kap_buf *text;
    /* The IDs of the silences in the text. One silence may match several topics of an alert. */
    struct kap_map *seen;
};

/* Appends the kind, ID, author and comment of a silence to a comma-separated text. */
static void add_silence(void *ctx, const struct kap_silence *s)
{
    const struct silence_list *list = ctx;
    struct kap_buf *text = list->text;
    if (kap_map_put(list->seen, s->id, text))
        return;
    kap_buf_addf(text, "%s%s %.*s", text->n ? ", " : "", s->is_acknowledgement ? "acknowledgement" : "silence",
                 KAP_STR_ARG(s->id));
    if (s->author.n)
        kap_buf_addf(text, " of %.*s", KAP_STR_ARG(s->author));
    if (s->comment.n)
        kap_buf_addf(text, " (%.*s)", KAP_STR_ARG(s->comment));
}

void kap_alert_explain_silences(const struct kap_api *api, const struct kap_listed_alert *a, int64_t wall_ns,
                                struct kap_buf *ret)
{
    struct silence_list list = { ret, kap_map_new() };
    for (size_t i = 0; api->silences && i < a->ntopics; i++) {
        const struct kap_event ev = alert_as_event(a, a->topics[i]);
        kap_silences_each_matching(kap_stored_silences_registry(api->silences), &ev,
                                   a->timestamps.began_ns ? &a->timestamps : NULL, wall_ns, add_silence, &list);
    }
    kap_map_free(list.seen);
}

/* Returns the result of the notification to this handler of the current topic, or NULL if there was none. */
static const struct kap_listed_result *find_result(const struct response *a, struct kap_str handler)
{
    for (size_t i = 0; i < a->alert->nresults; i++)
        if (a->alert->results[i].topic == a->topic && kap_str_eq(kap_sym_str(a->alert->results[i].handler), handler))
            return &a->alert->results[i];
    return NULL;
}

/* Appends why the receiver was not notified. Matching silences take precedence over the two least specific reasons. */
static void add_reason(const struct kap_topic_receiver *r, struct kap_str silences, struct kap_buf *ret)
{
    static const char *const reasons[] = {
        [KAP_UNSENT_NO_REASON] = "nothing was sent since the level changed: the handler knows this state",
        [KAP_UNSENT_DISABLED] = "disable-handlers contains its kind",
        [KAP_UNSENT_HOURS] = "outside the hours of the handler",
        [KAP_UNSENT_TURN] = "it is not this contact's turn",
        [KAP_UNSENT_STOPPED] = "its task is disabled or deleted",
        [KAP_UNSENT_REFUSED] = "the endpoint has refused it: see the dead letters",
    };
    if (r->reason == KAP_UNSENT_MATCH || r->reason == KAP_UNSENT_INHIBITED || r->reason == KAP_UNSENT_PASSED_ON)
        kap_buf_adds(ret, r->mismatch);
    else if ((r->reason == KAP_UNSENT_NO_REASON || r->reason == KAP_UNSENT_TURN) && silences.n)
        kap_buf_add(ret, silences);
    else
        kap_buf_adds(ret, reasons[r->reason]);
}

void kap_alert_explain_receiver(struct kap_json *j, struct kap_str topic, const struct kap_topic_receiver *r,
                                const struct kap_alert_notified *notified, struct kap_str silences)
{
    KAP_AUTO_BUF struct kap_buf reason = { 0 };
    kap_json_object(j);
    kap_json_member_str(j, "topic", topic);
    kap_json_member_str(j, "handler", r->id);
    kap_json_member_str(j, "kind", kap_str(r->kind));
    kap_json_member_str(j, "result",
                        notified ? notified->result : kap_str(r->reason == KAP_UNSENT_PASSED_ON ? "sent" : "not sent"));
    if (notified) {
        kap_json_member_str(j, "time", notified->time);
    } else {
        add_reason(r, silences, &reason);
        kap_json_member_str(j, "reason", kap_buf_str(&reason));
    }
    kap_json_object_end(j);
}

/* Appends why the escalation of an ended alert has not reached a contact. */
static void explain_missed_turn(const struct kap_listed_alert *alert, struct kap_buf *out)
{
    if (alert->by_ns)
        kap_buf_addf(out, "%.*s acknowledged the alert before this contact's turn",
                     KAP_STR_ARG(alert->by.n ? alert->by : KAP_STR("somebody")));
    else
        kap_buf_adds(out, "the alert ended before this contact's turn");
}

static void write_receiver(void *ctx, const struct kap_topic_receiver *r)
{
    static const char *const results[] = {
        [KAP_RESULT_SENT] = "sent", [KAP_RESULT_RETRYING] = "retrying", [KAP_RESULT_REFUSED] = "refused"
    };
    struct response *a = ctx;
    const struct kap_listed_result *result = find_result(a, r->id);
    KAP_AUTO_BUF struct kap_buf time = { 0 }, reason = { 0 };
    struct kap_topic_receiver receiver = *r;
    if (r->reason == KAP_UNSENT_NO_REASON && a->topic_level < a->alert->level) {
        kap_buf_addf(&reason, "in this topic the alert is only %s", kap_level_name(a->topic_level));
        receiver.reason = KAP_UNSENT_MATCH;
        receiver.mismatch = reason.p;
    }
    if (r->reason == KAP_UNSENT_TURN && a->alert->level == KAP_LEVEL_OK && (a->alert->by_ns || !a->silences->n)) {
        explain_missed_turn(a->alert, &reason);
        receiver.reason = KAP_UNSENT_MATCH;
        receiver.mismatch = reason.p;
    }
    if (result)
        kap_time_rfc3339nano(&time, result->time_ns);
    const char *word = !result ? "" : result->is_unanswered ? "not reached" : results[result->result];
    const struct kap_alert_notified notified = { kap_str(word), kap_buf_str(&time) };
    kap_alert_explain_receiver(&a->j, kap_sym_str(a->topic), &receiver, result ? &notified : NULL,
                               kap_buf_str(a->silences));
}

/* The question to a task why its alert does not end, and the text that it appends. */
struct delayed_end {
    const struct kap_listed_alert *alert;
    struct kap_buf *reason;
};

static bool is_rule_of(const struct kap_graph_node *node, const struct kap_listed_alert *alert)
{
    return node->type == &kap_node_rule &&
           kap_str_eq(((const struct kap_rule_config *)node->config)->name, alert->name);
}

/* Returns whether the alert comes from a Prometheus rule that runs on this member. Does not wait for the task. */
static bool has_running_rule(const struct kap_api *api, const struct kap_listed_alert *alert)
{
    struct kap_task_stats stats;
    struct kap_graph *graph;
    bool has_rule = false;
    if (!api->engine || kap_engine_task_stats(api->engine, alert->task, &stats, &graph, NULL) != KAP_OK)
        return false;
    for (size_t i = 0; i < graph->n; i++)
        has_rule |= is_rule_of(graph->nodes[i], alert);
    kap_task_stats_done(&stats);
    kap_graph_unref(graph);
    return has_rule;
}

static void ask_rule(struct kap_instance *s, void *ctx)
{
    const struct delayed_end *d = ctx;
    for (size_t i = 0; i < s->n; i++)
        if (is_rule_of(s->nodes[i].gn, d->alert))
            kap_rule_explain_delayed_end(&s->nodes[i], d->alert->tags, d->reason);
}

/* Writes the member "end-held-by" if a Prometheus rule keeps the alert open without seeing its series. */
static void write_delayed_end(struct response *a)
{
    KAP_AUTO_BUF struct kap_buf reason = { 0 };
    if (a->alert->level == KAP_LEVEL_OK || !has_running_rule(a->api, a->alert))
        return;
    (void)kap_engine_with_task(a->api->engine, a->alert->task, ask_rule, &(struct delayed_end){ a->alert, &reason },
                               NULL);
    if (reason.n || kap_problems_get_task_error(a->alert->task, &reason))
        kap_json_member_str(&a->j, "end-held-by", kap_buf_str(&reason));
}

/* Responds with the explanation of a listed alert. Only a member that runs the task knows why an open one does not
 * end. */
static void reply_explanation(struct kap_request *rq, const struct kap_api *api, const struct kap_listed_alert *alert,
                              int64_t now_ns)
{
    if (alert->level != KAP_LEVEL_OK && kap_proxy_for_task(api, rq, alert->task))
        return;
    KAP_AUTO_BUF struct kap_buf silences = { 0 };
    struct response a = { .api = api, .alert = alert, .silences = &silences };
    kap_alert_explain_silences(api, alert, now_ns, &silences);
    struct kap_json_tree tree;
    kap_json_tree_init(&a.j, &tree);
    kap_json_object(&a.j);
    kap_json_member_str(&a.j, "id", alert->id);
    kap_json_member_cstr(&a.j, "level", kap_level_name(alert->level));
    kap_json_member_time(&a.j, "level-since", alert->level_ns);
    if (alert->no_data_ns)
        kap_json_member_time(&a.j, "no-data-since", alert->no_data_ns);
    if (alert->has_expired)
        kap_json_member_bool(&a.j, "expired", true);
    kap_json_member_str(&a.j, "message", alert->message);
    if (silences.n)
        kap_json_member_str(&a.j, "held-by", kap_buf_str(&silences));
    write_delayed_end(&a);
    kap_json_member_array(&a.j, "receivers");
    for (size_t i = 0; i < alert->ntopics; i++) {
        a.topic = alert->topics[i];
        a.topic_level = alert->topic_levels[i];
        kap_topics_each_receiver(api->topics, kap_sym_str(a.topic), alert->id, write_receiver, &a);
    }
    kap_json_array_end(&a.j);
    kap_json_object_end(&a.j);
    json_auto_t *response = kap_json_tree_done(&a.j);
    alert_add_names(api, json_object_get(response, "receivers"));
    alert_name_inhibitor(api, alert, json_object_get(response, "receivers"));
    kap_reply_tree(rq, response);
}

/* Handles GET /alerts/why/TOPIC/EVENT. */
static void explain_alert(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_str raw = kap_path_get_raw_tail(rq);
    const struct kap_str topic = kap_path_cut_segment(rq, &raw, NULL), id = kap_path_unescape(rq, raw);
    const struct kap_str at = kap_request_query(rq, "at");
    struct alert_selection s;
    struct kap_error err;
    int64_t at_ns;
    if (at.n) {
        if (kap_time_parse_rfc3339(at, &at_ns, &err) == KAP_OK)
            kap_alert_explain_past(api, rq, topic, id, at_ns);
        else
            kap_reply_error(rq, 400, "at: %s", err.msg);
        return;
    }
    if (alert_select(api, NULL, kap_request_arena(rq), &s, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    const struct kap_listed_alert *a = kap_listing_find(s.listing, topic, id);
    if (a)
        reply_explanation(rq, api, a, s.now_ns);
    else
        kap_reply_error(rq, 404,
                        "no alert \"%.*s\" in topic \"%.*s\" is open or ended within the last hour: "
                        "add the time, as with -at",
                        KAP_STR_ARG(id), KAP_STR_ARG(topic));
    alert_select_done(&s);
}

const struct kap_route kap_routes_alert_explain[] = {
    { "GET", "/alerts/why/", explain_alert, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "at limit" },
    { 0 },
};
