/* POST /alerts/test/TOPIC/HANDLER: sends a test message through a handler as it is defined, so that a mistake shows
 * before an alert does (handler_test.h). The message is sent at once on the request's thread, without the dispatcher's
 * queues and retries. */
#include "api/console/handlers/handler_test.h"

#include "alerts/notify/content/group_texts.h"
#include "alerts/notify/destination.h"
#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/state/topics/topics.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "api/v1/path_segments.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "api/console/routes.h"
#include "history/history.h"

/* Returns a new critical event with the topic and ID "test", which belong to no alert. */
static struct kap_event *make_test_event(const struct kap_handler *h, int64_t time_ns)
{
    struct kap_event *ev = kap_event_new();
    ev->topic = KAP_STR("test");
    ev->task = ev->node = ev->run = ev->name = ev->group = ev->category = KAP_STR("");
    ev->id = KAP_STR("test");
    ev->message = kap_str(
        kap_arena_printf(ev->arena, "Test message of Kapacitor to the handler %.*s", KAP_STR_ARG(h->id)));
    ev->details = ev->message;
    ev->level = KAP_LEVEL_CRITICAL;
    ev->time_ns = time_ns;
    return ev;
}

/* Responds with 200 and {"success", "message"}, even if the test has failed. */
static void reply_result(struct kap_request *rq, enum kap_verdict verdict, const struct kap_error *err)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_bool(&j, "success", verdict == KAP_SENT);
    kap_json_member_cstr(&j, "message", verdict == KAP_SENT ? "" : err->msg);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Applies the handler's templates to the event, and makes one attempt to send it. */
static enum kap_verdict send_event(const struct kap_api *api, const struct kap_handler *h, struct kap_event *ev,
                                   struct kap_error *err)
{
    struct kap_handler_env env;
    kap_topics_get_env(api->topics, h->type, &env);
    env.links.is_summary = true; /* Leaves out the links to the alert, since there is none. */
    /* This makes a test ask for the receipt and the key. */
    if (kap_is_contact(h->id) && kap_handler_uses_phone(h) && kap_str_is(ev->topic, "test"))
        env.links.handler = h->id;
    struct kap_event *sent = kap_handler_apply_texts(h, kap_event_ref(ev), &ev, 1, &env);
    const enum kap_verdict verdict = kap_handler_attempt(h->type, h->options, &env, sent, err);
    kap_event_unref(sent);
    return verdict;
}

enum kap_verdict kap_handler_send_test(const struct kap_api *api, const struct kap_handler *h, int64_t time_ns,
                                       struct kap_error *err)
{
    struct kap_event *ev = make_test_event(h, time_ns);
    enum kap_verdict verdict = send_event(api, h, ev, err);
    if (verdict == KAP_SENT && h->type->deliver == KAP_DELIVER_INCIDENT) {
        ev->previous = ev->level;
        ev->level = KAP_LEVEL_OK;
        verdict = send_event(api, h, ev, err);
    }
    kap_event_unref(ev);
    return verdict;
}

enum kap_verdict kap_handler_send_notice(const struct kap_api *api, const struct kap_handler *h, struct kap_str text,
                                         int64_t time_ns, struct kap_error *err)
{
    struct kap_event *ev = make_test_event(h, time_ns);
    ev->topic = KAP_STR("oncall");
    ev->id = KAP_STR("shift-change");
    ev->message = ev->details = kap_arena_str(ev->arena, text);
    ev->level = KAP_LEVEL_INFO;
    const enum kap_verdict verdict = send_event(api, h, ev, err);
    kap_event_unref(ev);
    return verdict;
}

/* Handles POST /alerts/test/TOPIC/HANDLER. Handlers that only pass events on, to a schedule or a topic, cannot be
 * tested. */
static void test_handler(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_str raw = kap_path_get_raw_tail(rq);
    const struct kap_str topic = kap_path_cut_segment(rq, &raw, NULL), id = kap_path_unescape(rq, raw);
    struct kap_handler *h = kap_topics_find_handler(api->topics, topic, id);
    if (!h) {
        kap_reply_error(rq, 404, "topic \"%.*s\" has no handler \"%.*s\"", KAP_STR_ARG(topic), KAP_STR_ARG(id));
    } else if (h->type->escalates) {
        kap_reply_error(rq, 400, "test the people of the schedule instead: kapacitor oncall test PERSON");
    } else if (h->type->internal) {
        kap_reply_error(rq, 400,
                        "a handler of the kind %s sends nothing itself: test those of the topic it publishes to",
                        h->type->kind);
    } else {
        struct kap_error err = { 0 };
        const int64_t began_ns = kap_clock_mono(api->clock);
        const enum kap_verdict verdict = kap_handler_send_test(api, h, kap_api_get_arrival_ns(api, rq), &err);
        kap_history_add_test(api->history, topic, id, kap_clock_mono(api->clock) - began_ns,
                             verdict == KAP_SENT ? NULL : err.msg);
        reply_result(rq, verdict, &err);
    }
    kap_handler_unref(h);
}

const struct kap_route kap_routes_handler_test[] = {
    { "POST", "/alerts/test/", test_handler, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
