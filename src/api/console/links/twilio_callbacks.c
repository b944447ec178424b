/* POST /a/twilio/TOKEN, the callbacks of the `twilio` handler's calls and SMS (alerts/handlers/phone/twilio.c). With
 * "on=key", Twilio reports the key that a person has pressed, and the response says how the call goes on. With
 * "on=status", it reports what became of a call or an SMS.
 *
 * The token is that of an action link, so any member can find the alerts and the person (linked_alerts.h). A request
 * also needs Twilio's signature. The test of a contact has no token, and its callbacks are only recorded in the
 * history, where the client looks for them. The route runs in the `http call` pool. */
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/phone/twilio.h"
#include "alerts/handlers/phone/twilio_signature.h"
#include "alerts/handlers/phone/twiml.h"
#include "alerts/notify/content/link.h"
#include "api/console/links/linked_alerts.h"
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "cluster/alerts/alerts_api.h"
#include "config/definitions/action_links.h"
#include "history/history.h"

enum { FORM_BYTES = 16384 };

/* One callback whose signature is valid. */
struct callback {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The URL by which Twilio has reached this member. */
    struct kap_str url;
    /* The highest level that the person was told of. */
    enum kap_level level;
    /* The alerts of the token. There are none if it is no longer valid. */
    struct linked_alerts alerts;
};

/* Sets `url` to the URL that the request's signature is for, or returns false if there is none. A proxy may have
 * changed the scheme and the host, so they are taken from `console-url`, as they were for Twilio. */
static bool verify_request(struct callback *c)
{
    const char *signature = kap_request_header(c->rq, "X-Twilio-Signature");
    struct kap_handler_env env;
    kap_topics_get_env(c->api->topics, &kap_handler_twilio, &env);
    const struct kap_strings urls = kap_console_make_urls(&env.links, kap_request_target(c->rq),
                                                          kap_request_arena(c->rq));
    for (size_t i = 0; signature && i < urls.n; i++) {
        c->url = urls.v[i];
        if (kap_twilio_verify_signature(kap_twilio_get_auth_token(&env), c->url, kap_request_body(c->rq),
                                        kap_str(signature)))
            return true;
    }
    return false;
}

/* --- Pressed keys --- */

/* Acknowledges the alerts of the call, and returns what the person is told. An alert that has got worse since the call
 * began is left out, so that it still rings. One that somebody has acknowledged meanwhile stays theirs. */
static const char *acknowledge_alerts(const struct callback *c)
{
    struct kap_arena *arena = kap_request_arena(c->rq);
    const struct linked_alerts *all = &c->alerts;
    const struct kap_str by = all->person.n ? all->person : kap_request_form(c->rq, "To");
    const bool is_current = all->link.state.ack_hash == all->state.ack_hash;
    const bool are_acknowledged = all->nacknowledged == all->nopen;
    const struct kap_alert_choice which = linked_alerts_choose(all, c->level, are_acknowledged && is_current, arena);
    const char *note = kap_arena_printf(arena, "in a phone call to %.*s",
                                        KAP_STR_ARG(all->receiver.n ? all->receiver : by));
    struct kap_error err;
    if (all->nopen == 0)
        return all->n == 1 ? "The alert is OK again." : "The alerts are OK again.";
    if (which.n == 0 && are_acknowledged)
        return kap_arena_printf(arena, "Already acknowledged by %.*s.", KAP_STR_ARG(all->v[0].ack_by));
    if (which.n == 0)
        return "Nothing was acknowledged, because the alert has got worse since this call began.";
    if (kap_alert_acknowledge(c->api, c->rq, which, by, kap_str(note), &err) != KAP_OK)
        return kap_arena_printf(arena, "Nothing was acknowledged: %s.", err.msg);
    kap_log(KAP_LOG_INFO, "alert", "an alert was acknowledged in a phone call", kap_kv_n("topic", which.rows[0].topic),
            kap_kv_n("event", which.rows[0].id), kap_kv_n("by", by), kap_kv_n("handler", all->receiver));
    return which.n == 1 ? "Acknowledged." : kap_arena_printf(arena, "%zu alerts are acknowledged.", which.n);
}

/* Asks again after any key but 1. That includes none, which Twilio may send to the fallback URL. */
static void handle_key(const struct callback *c)
{
    struct kap_buf *out = kap_request_out(c->rq);
    if (c->alerts.n == 0)
        kap_twiml_write(out, KAP_STR("Nothing was acknowledged. Please use the console."), 1, KAP_STR(""));
    else if (kap_str_is(kap_request_form(c->rq, "Digits"), "1"))
        kap_twiml_write(out, kap_str(acknowledge_alerts(c)), 1, KAP_STR(""));
    else
        kap_twiml_write(out, KAP_STR(""), 1, c->url);
    kap_reply_body(c->rq, 200, "text/xml; charset=utf-8");
}

/* --- Outcomes --- */

/* The final states of calls and SMS. Twilio also reports others, such as "sent", which are ignored. */
static const struct outcome {
    const char *field, *status, *text;
    /* The call or SMS has arrived at the phone. */
    bool has_reached;
    /* Why the person may still not know of the alert. A voicemail also completes a call, so the leader is asked to
     * check whether the key was pressed. */
    enum kap_miss miss;
} outcomes[] = {
    { "CallStatus", "completed", "the call was answered", true, KAP_MISS_NO_KEY },
    { "CallStatus", "no-answer", "nobody answered the call", false, KAP_MISS_NO_ANSWER },
    { "CallStatus", "busy", "the line was busy", false, KAP_MISS_NO_ANSWER },
    { "CallStatus", "failed", "the call could not be connected", false, KAP_MISS_UNDELIVERABLE },
    { "CallStatus", "canceled", "the call was cancelled", false, KAP_MISS_NO_ANSWER },
    { "MessageStatus", "delivered", "the SMS was delivered", true },
    { "MessageStatus", "undelivered", "the SMS was not delivered", false, KAP_MISS_UNDELIVERABLE },
    { "MessageStatus", "failed", "the SMS could not be sent", false, KAP_MISS_UNDELIVERABLE },
};

static struct kap_str describe_outcome(const struct outcome *o, struct kap_request *rq)
{
    int64_t number;
    if (kap_str_to_i64(kap_request_form(rq, "ErrorCode"), &number))
        return kap_str(kap_arena_printf(kap_request_arena(rq), "%s (Twilio's error %lld)", o->text, (long long)number));
    if (o->has_reached && kap_str_to_i64(kap_request_form(rq, "CallDuration"), &number))
        return kap_str(kap_arena_printf(kap_request_arena(rq), "%s, and lasted %lld s", o->text, (long long)number));
    return kap_str(o->text);
}

/* Records the outcome for each alert in the history, and reports to the leader if the person may have missed it. */
static void record_outcome(const struct callback *c, const struct outcome *o)
{
    const struct linked_alerts *all = &c->alerts;
    const struct kap_str text = describe_outcome(o, c->rq);
    for (size_t i = 0; i < all->n; i++) {
        const struct linked_alert *a = &all->v[i];
        const struct kap_recorded_delivery receipt = {
            .topic = a->row.topic,
            .event = a->row.id,
            .handler = all->receiver,
            .kind = kap_str(kap_handler_twilio.kind),
            .message = a->message,
            .level = a->level == KAP_LEVEL_OK ? c->level : KAP_MIN(a->level, c->level),
            .time_ns = a->since_ns,
            .since_ns = all->now_ns,
            .sent = o->has_reached,
            .last = { .at_ns = all->now_ns,
                      .answer = o->has_reached ? text : KAP_STR(""),
                      .error = o->has_reached ? KAP_STR("") : text },
        };
        kap_history_add_receipt(c->api->history, &receipt);
        if ((o->has_reached && o->miss != KAP_MISS_NO_KEY) || all->receiver.n == 0)
            continue;
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        kap_command_unanswered(a->row, all->receiver, all->made_ns + KAP_S, o->miss, &command);
        kap_alerts_send_command(c->api->alerts, kap_buf_str(&command));
    }
    kap_alerts_wake_history(c->api->alerts);
}

/* Returns the final state that the request reports, or NULL. */
static const struct outcome *find_outcome(struct kap_request *rq)
{
    for (size_t i = 0; i < KAP_COUNT(outcomes); i++)
        if (kap_str_is(kap_request_form(rq, outcomes[i].field), outcomes[i].status))
            return &outcomes[i];
    return NULL;
}

static void handle_status(const struct callback *c)
{
    const struct outcome *o = find_outcome(c->rq);
    if (o)
        record_outcome(c, o);
    kap_reply(c->rq, 204);
}

/* --- The test of a contact --- */

static void record_test_receipt(const struct callback *c, bool has_reached, struct kap_str text)
{
    const int64_t now_ns = kap_clock_wall(c->api->clock);
    const struct kap_recorded_delivery receipt = {
        .topic = KAP_STR("test"),
        .event = kap_request_query(c->rq, "event"),
        .handler = kap_request_query(c->rq, "contact"),
        .kind = kap_str(kap_handler_twilio.kind),
        .message = KAP_STR("Test message"),
        .level = KAP_LEVEL_CRITICAL,
        .time_ns = now_ns,
        .since_ns = now_ns,
        .sent = has_reached,
        .last = { .at_ns = now_ns,
                  .answer = has_reached ? text : KAP_STR(""),
                  .error = has_reached ? KAP_STR("") : text },
    };
    kap_history_add_receipt(c->api->history, &receipt);
    kap_alerts_wake_history(c->api->alerts);
}

static void handle_test_key(const struct callback *c)
{
    if (kap_str_is(kap_request_form(c->rq, "Digits"), "1")) {
        record_test_receipt(c, true, KAP_STR("1 was pressed"));
        kap_twiml_write(kap_request_out(c->rq), KAP_STR("The test has succeeded."), 1, KAP_STR(""));
    } else {
        kap_twiml_write_test(kap_request_out(c->rq), KAP_STR("Please try again."), c->url);
    }
    kap_reply_body(c->rq, 200, "text/xml; charset=utf-8");
}

static void handle_test_status(const struct callback *c)
{
    const struct outcome *o = find_outcome(c->rq);
    if (o)
        record_test_receipt(c, o->has_reached, describe_outcome(o, c->rq));
    kap_reply(c->rq, 204);
}

static void handle_callback(void *ctx, struct kap_request *rq)
{
    struct callback c = { .api = ctx, .rq = rq };
    const bool is_test = kap_str_is(kap_request_tail(rq), KAP_TWILIO_TEST);
    const bool is_key = kap_str_is(kap_request_query(rq, "on"), "key");
    if (!is_test && !kap_action_link_read(kap_request_tail(rq), &c.alerts.link)) {
        kap_reply_error(rq, 404, "the path does not end with a token");
        return;
    }
    if (!verify_request(&c)) {
        kap_log_often(KAP_LOG_WARN, "alert", "refused a callback without Twilio's signature",
                      kap_kv_s("check", "[twilio] auth-token and [http] console-url"));
        kap_reply_error(rq, 403, "X-Twilio-Signature is missing or wrong");
        return;
    }
    if (is_test) {
        (is_key ? handle_test_key : handle_test_status)(&c);
        return;
    }
    (void)kap_level_parse(kap_request_query(rq, "level"), &c.level);
    (void)linked_alerts_load(c.api, kap_request_tail(rq), true, kap_request_arena(rq), &c.alerts);
    if (is_key)
        handle_key(&c);
    else
        handle_status(&c);
}

const struct kap_route kap_routes_twilio_callbacks[] = {
    { "POST", "/" KAP_TWILIO_PATH, handle_callback, KAP_FOR_LINKS, FORM_BYTES, "*" },
    { 0 },
};
