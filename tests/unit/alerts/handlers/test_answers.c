/* What handlers make of the answers that services give, and what they send them: against a server on loopback that answers
 * as the vendors document. */
#include "made.h"
#include "vendor.h"

#include "alerts/notify/content/event_template.h"
#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/notify/content/rule_facts.h"
#include "base/network/blocked_addresses.h"
#include "alerts/handlers/mail/mail.h"
#include "alerts/handlers/formatting/markup.h"

#define CASE(t, ...) \
    { \
        .type = &kap_handler_##t, __VA_ARGS__ \
    }

static const struct answer_case {
    const struct kap_handler_type *type;
    const char *config[8]; /* key, value, ..; URLs are set by the test */
    const char *answers[4];
    enum kap_verdict verdict;
    int pause_s;
    size_t requests;    /* 0: one */
    const char *reason; /* part of the message */
} answers[] = {
    CASE(slack, { 0 }, { "200\nok" }, KAP_SENT),
    CASE(slack, { "token", "xoxb" }, { "200\n{\"ok\":true}" }, KAP_SENT),
    CASE(slack, { "token", "xoxb" }, { "200\n{ \"ok\" : false, \"error\":\"channel_not_found\"}" }, KAP_GIVE_UP,
         .reason = "channel_not_found"),
    CASE(slack, { "token", "xoxb" }, { "200 Retry-After: 30\r\n\n{\"ok\":false,\"error\":\"ratelimited\"}" }, KAP_RETRY,
         30),
    CASE(slack, { "token", "xoxb" }, { "200\n{\"ok\":false,\"error\":\"internal_error\"}" }, KAP_RETRY),
    CASE(slack, { 0 }, { "404\nno_service" }, KAP_GIVE_UP, .reason = "no_service"),
    CASE(slack, { 0 }, { "429 Retry-After: 7\r\n\nslow down" }, KAP_RETRY, 7),
    CASE(slack, { 0 }, { "503\n" }, KAP_RETRY),
    CASE(slack, { 0 }, { "407\n" }, KAP_RETRY),
    CASE(slack, { 0 }, { "502\n<html>\r\n<head><title>502 Bad Gateway</title></head>" }, KAP_RETRY,
         .reason = "answered 502: 502 Bad Gateway"),
    CASE(discord, { 0 }, { "204\n" }, KAP_SENT),
    CASE(discord, { 0 }, { "429\n{\"message\":\"You are being rate limited.\",\"retry_after\":2.0,\"global\":false}" },
         KAP_RETRY, 2, .reason = "rate limited"),
    CASE(discord, { 0 }, { "400\n{\"message\":\"Invalid Form Body\",\"errors\":{\"username\":1}}" }, KAP_GIVE_UP,
         .reason = "Invalid Form Body: {\"username\":1}"),
    CASE(telegram, { "token", "t" }, { "200\n{\"ok\":true}" }, KAP_SENT),
    CASE(telegram, { "token", "t" },
         { "429\n{\"ok\":false,\"description\":\"Too Many Requests\",\"parameters\":{\"retry_after\":34}}" }, KAP_RETRY,
         34),
    CASE(telegram, { "token", "t", "parse-mode", "Markdown" },
         { "400\n{\"ok\":false,\"description\":\"Bad Request: can't parse entities: byte 4\"}", "200\n{\"ok\":true}" },
         KAP_SENT, .requests = 2),
    CASE(telegram, { "token", "t" },
         { "400\n{\"ok\":false,\"description\":\"group chat was "
           "upgraded\",\"parameters\":{\"migrate_to_chat_id\":-100123}}",
           "200\n{\"ok\":true}" },
         KAP_SENT, .requests = 2),
    CASE(telegram, { "token", "t" }, { "400\n{\"ok\":false,\"description\":\"chat not found\"}" }, KAP_GIVE_UP),
    CASE(pagerduty, { 0 }, { "403\nrate limit" }, KAP_RETRY, 10),
    CASE(pagerduty2, { 0 }, { "202\n{\"status\":\"success\"}" }, KAP_SENT),
    CASE(pagerduty2, { 0 },
         { "400\n{\"message\":\"Event object is invalid\",\"errors\":[\"summary is too long\",\"x\"]}" }, KAP_GIVE_UP,
         .reason = "Event object is invalid: summary is too long, x"),
    CASE(pushover, { "token", "t", "user-key", "u" }, { "429\n" }, KAP_GIVE_UP),
    CASE(pushover, { "token", "t", "user-key", "u" }, { "500\n" }, KAP_RETRY, 5),
    CASE(pushover, { "token", "t", "user-key", "u" }, { "400\n{\"errors\":[\"user is invalid\"]}" }, KAP_GIVE_UP,
         .reason = "user is invalid"),
    CASE(teams, { 0 }, { "202\n" }, KAP_SENT),
    CASE(teams, { 0 }, { "200\n1" }, KAP_SENT),
    CASE(teams, { 0 },
         { "200\nWebhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429" },
         KAP_RETRY, 5),
    CASE(teams, { 0 },
         { "200\nWebhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413" },
         KAP_GIVE_UP),
    CASE(zenoss, { 0 }, { "200\n{\"result\":{\"success\":true}}" }, KAP_SENT),
    CASE(zenoss, { 0 }, { "200\n{\"result\":{\"success\":false,\"msg\":\"no device\"}}" }, KAP_GIVE_UP,
         .reason = "no device"),
    CASE(servicenow, { 0 }, { "401\n{\"error\":{\"message\":\"User Not Authenticated\",\"detail\":\"d\"}}" },
         KAP_GIVE_UP, .reason = "User Not Authenticated: d"),
    CASE(opsgenie2, { "api-key", "k" }, { "422\n{\"message\":\"Request body is not processable\"}" }, KAP_GIVE_UP),
    CASE(jsm, { "api-key", "k" }, { "202\n{\"result\":\"Request will be processed\"}" }, KAP_SENT),
    CASE(alerta, { "token", "k" }, { "500\n{\"message\":\"boom\"}" }, KAP_RETRY, .reason = "boom"),
    CASE(alertmanager, { 0 }, { "200\n" }, KAP_SENT),
    CASE(alertmanager, { 0 }, { "400\n\"invalid label set\"" }, KAP_GIVE_UP, .reason = "invalid label set"),
    CASE(googlechat, { 0 }, { "429\n{\"error\":{\"message\":\"Resource has been exhausted\"}}" }, KAP_RETRY, 1),
    CASE(ntfy, { "topic", "t" }, { "429\n{\"code\":42908,\"error\":\"daily message quota reached\"}" }, KAP_RETRY, 900),
    CASE(ntfy, { "topic", "t" }, { "403\n{\"error\":\"forbidden\"}" }, KAP_GIVE_UP, .reason = "forbidden"),
    CASE(mattermost, { 0 }, { "200\nok" }, KAP_SENT),
    CASE(mattermost, { 0 }, { "400\n{\"message\":\"Couldn't find the channel\"}" }, KAP_GIVE_UP,
         .reason = "the channel"),
    CASE(rocketchat, { 0 }, { "200\n{\"success\":true}" }, KAP_SENT),
    CASE(rocketchat, { 0 }, { "200\n{\"success\":false,\"error\":\"invalid-channel\"}" }, KAP_GIVE_UP,
         .reason = "invalid-channel"),
    CASE(victorops, { "api-key", "k" }, { "307 Location: /moved\r\n\n", "200\n{\"result\":\"success\"}" }, KAP_SENT,
         .requests = 2),
    CASE(slack, { 0 }, { "301 Location: /moved\r\n\n", "200\nok" }, KAP_SENT, .requests = 2),
    CASE(slack, { 0 }, { "303 Location: /more\r\n\n", "404\n" }, KAP_SENT),
    CASE(slack, { 0 }, { "302 Location: /\r\n\n" }, KAP_GIVE_UP, .requests = 11, .reason = "302"),
    CASE(slack, { 0 }, { "421\n", "200\nok" }, KAP_SENT, .requests = 2),
    CASE(slack, { 0 }, { "421\n" }, KAP_GIVE_UP, .requests = 2),
    CASE(slack, { 0 }, { "413 Retry-After: 3\r\n\n" }, KAP_RETRY, 3),
    CASE(slack, { 0 }, { "413\n" }, KAP_GIVE_UP),
    CASE(slack, { 0 }, { "503 Retry-After: Fri, 31 Dec 1999 23:59:59 GMT\r\n\n" }, KAP_RETRY),
    CASE(slack, { 0 }, { "HTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\nHTTP/1.1 200 OK\r\n\r\nok" }, KAP_SENT),
    /* what breaks off behind the headers was decided before */
    CASE(slack, { 0 }, { "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok" }, KAP_SENT),
    CASE(slack, { 0 }, { "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nok" }, KAP_SENT),
    CASE(slack, { 0 }, { "HTTP/1.1 404 X\r\nContent-Length: 99\r\n\r\nno_service" }, KAP_GIVE_UP,
         .reason = "no_service"),
    CASE(slack, { 0 }, { "HTTP/1.1 200 OK\r\nContent-Le" }, KAP_RETRY),
    CASE(discord, { "username", "discord bot" },
         { "400\n{\"errors\":{\"username\":{\"_errors\":[]}},\"message\":\"Invalid Form Body\"}", "204\n" }, KAP_SENT,
         .requests = 2),
    CASE(pushover, { "token", "t", "user-key", "u" }, { "200\n{\"status\":0,\"errors\":[\"no\"]}" }, KAP_GIVE_UP),
    CASE(mattermost, { 0 }, { "302 Location: /login\r\n\n", "200\n\n<html><body>Sign in" }, KAP_GIVE_UP, .requests = 2,
         .reason = "Sign in"),
    CASE(zenoss, { 0 }, { "200\n<!DOCTYPE html><html><form action=\"login\">" }, KAP_GIVE_UP),
    CASE(telegram, { "token", "t", "message-thread-id", "5" },
         { "400\n{\"ok\":false,\"description\":\"Bad Request: message thread not found\"}", "200\n{\"ok\":true}" },
         KAP_SENT, .requests = 2),
};

/* A handler whose service is the given server. */
static struct made at_vendor(const struct kap_handler_type *t, const char *options, const char *const *config, int port)
{
    struct made m = make_unchecked(t, options, NULL);
    const char *url = kap_arena_printf(m.arena, "http://127.0.0.1:%d/", port);
    set_config(t, &m, "enabled", "true");
    set_config(t, &m, strcmp(t->kind, "teams") == 0 ? "channel-url" : "url", url);
    for (; config && config[0]; config += 2)
        set_config(t, &m, config[0], config[1]);
    return m;
}

/* As kap_handler_attempt(), with the pause. */
static enum kap_verdict try_once(struct made *m, const struct kap_handler_type *t, const struct kap_event *ev,
                                 int64_t *pause_ns, struct kap_error *err)
{
    struct kap_http_send *s;
    if (kap_http_send_new(t, m->options, &m->env, ev, NULL, &s, err) != KAP_OK)
        return KAP_GIVE_UP;
    CURLcode code = curl_easy_perform(s->easy);
    while (kap_http_send_again(s, t, code))
        code = curl_easy_perform(s->easy);
    const enum kap_verdict verdict = kap_http_send_evaluate(s, t, code, err);
    *pause_ns = s->pause_ns;
    kap_http_send_free(s);
    return verdict;
}

TEST(answers_are_understood)
{
    for (size_t i = 0; i < KAP_COUNT(answers); i++) {
        const struct answer_case *c = &answers[i];
        struct vendor *v = vendor_open(c->answers);
        struct made m = at_vendor(c->type, "{}", c->config, v->port);
        struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
        struct kap_error err = { 0 };
        int64_t pause_ns = 0;
        const enum kap_verdict verdict = try_once(&m, c->type, ev, &pause_ns, &err);
        vendor_close(v);
        if (verdict != c->verdict || pause_ns != c->pause_s * KAP_S || v->n != (c->requests ? c->requests : 1) ||
            (c->reason && !strstr(err.msg, c->reason)))
            fail_msg("%s, answer %s: verdict %d after %zu requests, pause %lld, %s", c->type->kind, c->answers[0],
                     (int)verdict, v->n, (long long)pause_ns, err.msg);
        for (size_t k = 1; k < v->n; k++) /* what is sent again is whole */
            assert_true(strlen(v->bodies[k]) > 10);
        vendor_free(v);
        kap_event_unref(ev);
        kap_arena_free(m.arena);
    }
}

static enum kap_verdict try_addresses(const char *addresses, int port, struct kap_error *err)
{
    struct made m = at_vendor(&kap_handler_slack, "{}", NULL, port);
    set_config(&kap_handler_slack, &m, "url", kap_arena_printf(m.arena, "http://pager.test:%d/", port));
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    struct curl_slist *known = curl_slist_append(NULL, kap_arena_printf(m.arena, "pager.test:%d:%s", port, addresses));
    struct kap_http_send *s;
    assert_int_equal(kap_http_send_new(&kap_handler_slack, m.options, &m.env, ev, NULL, &s, err), KAP_OK);
    curl_easy_setopt(s->easy, CURLOPT_RESOLVE, known);
    const enum kap_verdict verdict = kap_http_send_evaluate(s, &kap_handler_slack, curl_easy_perform(s->easy), err);
    kap_http_send_free(s);
    curl_slist_free_all(known);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
    return verdict;
}

/* The allowed address of a host may accept connections again soon, whatever other addresses it has. */
TEST(one_address_is_blocked)
{
    const struct kap_str cidr = KAP_STR("127.0.0.2/32");
    struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof a;
    struct kap_error err = { 0 };
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0); /* does not listen: connections are refused */
    assert_int_equal(bind(fd, (struct sockaddr *)&a, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &size), 0);
    assert_int_equal(kap_blocked_set(&cidr, 1, &err), KAP_OK);
    assert_int_equal(try_addresses("127.0.0.2,127.0.0.1", ntohs(a.sin_port), &err), KAP_RETRY);
    assert_int_equal(try_addresses("127.0.0.1,127.0.0.2", ntohs(a.sin_port), &err), KAP_RETRY);
    assert_int_equal(try_addresses("127.0.0.2", ntohs(a.sin_port), &err), KAP_GIVE_UP);
    assert_non_null(strstr(err.msg, "ip '127.0.0.2' is blacklisted"));
    assert_int_equal(kap_blocked_set(NULL, 0, &err), KAP_OK);
    close(fd);
}

/* Without markup, and to where the group is now. */
TEST(telegram_amends)
{
    static const char *const said[] = {
        "400\n{\"description\":\"Bad Request: can't parse entities\"}",
        "400\n{\"description\":\"moved\",\"parameters\":{\"migrate_to_chat_id\":-1001234567890}}", "200\n{}", NULL
    };
    struct vendor *v = vendor_open(said);
    struct made m = at_vendor(&kap_handler_telegram, "{\"chat-id\":\"-5\"}",
                              (const char *const[]){ "token", "t", "parse-mode", "Markdown", NULL }, v->port);
    struct kap_event *ev = event("web_1", KAP_LEVEL_CRITICAL, 2);
    struct kap_error err;
    assert_int_equal(kap_handler_attempt(&kap_handler_telegram, m.options, &m.env, ev, &err), KAP_SENT);
    vendor_close(v);
    assert_int_equal(v->n, 3);
    assert_non_null(strstr(v->bodies[0], "\"parse_mode\":\"Markdown\""));
    assert_null(strstr(v->bodies[1], "parse_mode"));
    assert_string_equal(v->bodies[2], "{\"chat_id\":\"-1001234567890\",\"text\":\"web_1 CRITICAL\"}");
    vendor_free(v);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

/* The first API of PagerDuty has no place for INFO: that is no failure, and nothing is sent. */
TEST(events_that_a_service_does_not_know)
{
    struct made m = at_vendor(&kap_handler_pagerduty, "{}", NULL, 1);
    struct kap_event *ev = event("ID", KAP_LEVEL_INFO, 2);
    struct kap_error err;
    assert_int_equal(kap_handler_attempt(&kap_handler_pagerduty, m.options, &m.env, ev, &err), KAP_SENT);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

/* It is not known whether it arrived, unlike with a server that refuses connections. */
TEST(late_answers)
{
    static const char *const never[] = { "", NULL };
    struct vendor *v = vendor_open(never);
    struct made m = make_unchecked(&kap_handler_post, "{\"timeout\":50000000}", NULL);
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    struct kap_error err;
    json_t *url = json_pack("{s:s}", "url", kap_arena_printf(m.arena, "http://127.0.0.1:%d/", v->port));
    assert_int_equal(kap_handler_options_read(&kap_handler_post, url, m.options, m.arena, &err), KAP_OK);
    json_decref(url);
    assert_int_equal(kap_handler_attempt(&kap_handler_post, m.options, &m.env, ev, &err), KAP_UNSURE);
    vendor_free(v);
    assert_int_equal(kap_handler_attempt(&kap_handler_post, m.options, &m.env, ev, &err), KAP_RETRY);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

/* --- what is sent --- */

static size_t characters(const char *s)
{
    size_t n = 0;
    for (uint32_t rune; *s; n += rune > 0xffff ? 2 : 1) {
        const size_t k = kap_utf8_decode(s, strlen(s), &rune);
        assert_true(k > 0); /* nothing is cut in the middle of a character */
        s += k;
    }
    return n;
}

static const char *text_at(const json_t *v, const char *path)
{
    char key[64];
    while (v && *path) {
        const size_t n = strcspn(path, ".");
        snprintf(key, sizeof key, "%.*s", (int)n, path);
        v = json_is_array(v) ? json_array_get(v, (size_t)(key[0] - '0')) : json_object_get(v, key);
        path += n + (path[n] == '.');
    }
    return json_string_value(v);
}

static void find_message_template(void *source, const struct kap_event *ev, struct kap_arena *arena,
                                  struct kap_rule_facts *ret)
{
    ret->has_message = true;
    ret->message_template = kap_str(source);
}

/* `source` is the template of the event's message in its task's script, or NULL if there is no task. */
static json_t *build_body(const struct kap_handler_type *t, const char *options, struct kap_event *ev, char *source)
{
    struct made m = at_vendor(t, options, NULL, 1);
    m.env.ctx = m.env.attempt = source;
    m.env.find_rule_facts = source ? find_message_template : NULL;
    struct kap_http_out out = { 0 };
    struct kap_error err;
    const void *rendered;
    assert_int_equal(kap_options_render(t, m.options, ev, &m.env, m.arena, &rendered, &err), KAP_OK);
    if (t->build(rendered, &m.env, ev, m.arena, &out, &err) != KAP_OK)
        fail_msg("%s: %s", t->kind, err.msg);
    json_t *tree = json_loadb(out.body.p, out.body.n, 0, NULL);
    assert_non_null(tree);
    kap_arena_free(m.arena);
    return tree;
}

static json_t *body_of(const struct kap_handler_type *t, const char *options, struct kap_event *ev)
{
    return build_body(t, options, ev, NULL);
}

/* Long texts of wide characters fit, and one sees that they were cut. Keys stay different, and the same for a recovery. */
TEST(limits_are_kept)
{
    static const struct {
        const struct kap_handler_type *type;
        const char *options, *text, *key;
        size_t most, key_most;
    } limits[] = {
        { &kap_handler_discord, "{}", "embeds.0.description", NULL, 4096 },
        { &kap_handler_telegram, "{}", "text", NULL, 4096 },
        { &kap_handler_pagerduty, "{}", "description", "incident_key", 1024, 255 },
        { &kap_handler_pagerduty2, "{}", "payload.summary", "dedup_key", 1024, 255 },
        { &kap_handler_opsgenie2, "{}", "message", "alias", 130, 512 },
        { &kap_handler_jsm, "{}", "message", "alias", 130, 512 },
        { &kap_handler_servicenow, "{}", "description", "message_key", 4000, 1024 },
        { &kap_handler_zenoss, "{}", "data.0.summary", NULL, 256 },
        { &kap_handler_googlechat, "{}", "text", "thread.threadKey", 4096, 128 },
        { &kap_handler_mattermost, "{}", "text", NULL, 16383 },
        { &kap_handler_ntfy, "{\"topic\":\"t\"}", "message", NULL, 4096 },
        /* These two limits are in bytes, and the text has 7 of them for every 4 units of UTF-16. */
        { &kap_handler_teams, "{}", "text", NULL, 20000 * 4 / 7 },
        { &kap_handler_slack, "{}", "attachments.0.text", NULL, 8000 * 4 / 7 },
    };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (int i = 0; i < 20000; i++)
        kap_buf_adds(&text, "\xf0\x9f\x94\xa5\xc3\xbc\"");
    for (size_t i = 0; i < KAP_COUNT(limits); i++) {
        const struct kap_handler_type *t = limits[i].type;
        struct kap_event *ev = event(text.p, KAP_LEVEL_CRITICAL, 2);
        json_t *body = body_of(t, limits[i].options, ev);
        const char *got = text_at(body, limits[i].text);
        assert_non_null(got);
        if (characters(got) > limits[i].most || strcmp(got + strlen(got) - 3, "\xe2\x80\xa6") != 0)
            fail_msg("%s sends %zu characters", t->kind, characters(got));
        if (limits[i].key) {
            ev->id = kap_str(kap_arena_printf(ev->arena, "%sx", text.p));
            json_t *other = body_of(t, limits[i].options, ev);
            assert_true(characters(text_at(body, limits[i].key)) <= limits[i].key_most);
            assert_string_not_equal(text_at(body, limits[i].key), text_at(other, limits[i].key));
            json_decref(other);
        }
        json_decref(body);
        kap_event_unref(ev);
    }
}

static void set_needs(const struct kap_handler_type *t, struct made *m)
{
    static const char *const needs[] = { "token",   "api-key", "app-key",  "service-key", "routing-key",
                                         "chat-id", "topic",   "user-key", "room" };
    for (size_t i = 0; i < KAP_COUNT(needs); i++)
        for (const struct kap_prop *p = t->config_props; p->kind != KAP_PROP_END; p++)
            if (p->option && strcmp(p->option, needs[i]) == 0)
                set_config(t, m, needs[i], "x");
}

/* Services and chats refuse a message without text, so the alert would be lost. */
TEST(blank_messages)
{
    static const char *const said[] = { "200\n{\"ok\":true,\"success\":true,\"result\":{\"success\":true}}", NULL };
    size_t types = 0;
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        if (!(*t)->requires_message)
            continue;
        types++;
        struct vendor *v = vendor_open(said);
        struct made m = at_vendor(*t, "{}", NULL, v->port);
        struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
        struct kap_error err = { 0 };
        int64_t pause_ns;
        set_needs(*t, &m);
        ev->message = KAP_STR(" \n");
        assert_int_equal(try_once(&m, *t, ev, &pause_ns, &err), KAP_SENT);
        vendor_close(v);
        if (!strstr(v->bodies[0], "ID is CRITICAL") && !strstr(v->bodies[0], "ID+is+CRITICAL"))
            fail_msg("%s: %s", (*t)->kind, v->bodies[0]);
        vendor_free(v);
        kap_event_unref(ev);
        kap_arena_free(m.arena);
    }
    assert_true(types >= 12);
}

TEST(markup_stays_whole)
{
    static const struct {
        const char *text, *want;
        enum kap_markup markup;
    } cases[] = {
        { "123456789 &amp; more", "123456789 \xe2\x80\xa6" },
        { "1234 R&D is here", "1234 R&D is\xe2\x80\xa6" },
        { "a <http://x.org|link> b", "a \xe2\x80\xa6" },
        { "a [link](http://x.org) b", "a \xe2\x80\xa6" },
        { "a < 5 and b > 6", "a < 5 and b\xe2\x80\xa6" },
        { "```a\nb\nc\nd\ne\nf\ng```", "```a\nb\n\xe2\x80\xa6\n```" },
        { "<b>12345678901</b>", "<b>1234\xe2\x80\xa6</b>", KAP_HTML },
        { "<i>a</i>12345678", "<i>a</i>123\xe2\x80\xa6", KAP_HTML },
    };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_str got = kap_cut_markup(kap_str(cases[i].text), 12, cases[i].markup, arena);
        assert_string_equal(got.p, cases[i].want);
        assert_ptr_equal(kap_cut_markup(kap_str(cases[i].text), 99, cases[i].markup, arena).p, cases[i].text);
    }
}

/* A proxy in front of a service may take less than the service. */
TEST(what_is_refused_as_too_large_goes_without_data)
{
    static const char *const said[] = { "413\n<html>Request Entity Too Large", "200\n{}", NULL };
    struct vendor *v = vendor_open(said);
    struct made m = at_vendor(&kap_handler_alerta, "{}", (const char *const[]){ "token", "t", NULL }, v->port);
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    char *long_text = kap_arena_alloc(ev->arena, 200001);
    struct kap_error err;
    memset(long_text, 'x', 200000);
    ev->rows[0]->values[1] = kap_value_s(kap_str(long_text));
    assert_int_equal(kap_handler_attempt(&kap_handler_alerta, m.options, &m.env, ev, &err), KAP_SENT);
    vendor_close(v);
    assert_int_equal(v->n, 2);
    assert_true(strlen(v->bodies[0]) > 200000 && strlen(v->bodies[1]) < 1000);
    assert_non_null(strstr(v->bodies[1], "\"text\":\"ID CRITICAL\""));
    vendor_free(v);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

/* The token goes along to another port or path of the host, not to another host. */
TEST(redirects_and_tokens)
{
    for (int other = 0; other < 2; other++) {
        static const char *const ok[] = { "200\n{\"ok\":true}", NULL };
        struct vendor *to = vendor_open(ok);
        char moved[100];
        snprintf(moved, sizeof moved, "308 Location: http://%s:%d/x\r\n\n", other ? "localhost" : "127.0.0.1",
                 to->port);
        const char *const said[] = { moved, NULL };
        struct vendor *from = vendor_open(said);
        struct made m = at_vendor(&kap_handler_slack, "{}", (const char *const[]){ "token", "xoxb", NULL }, from->port);
        struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
        struct kap_error err;
        assert_int_equal(kap_handler_attempt(&kap_handler_slack, m.options, &m.env, ev, &err), KAP_SENT);
        vendor_close(from);
        vendor_close(to);
        assert_non_null(strstr(from->heads[0], "Authorization: Bearer xoxb"));
        assert_true((strstr(to->heads[0], "Authorization:") == NULL) == other);
        assert_string_equal(from->bodies[0], to->bodies[0]);
        vendor_free(from);
        vendor_free(to);
        kap_event_unref(ev);
        kap_arena_free(m.arena);
    }
}

/* Without a version Discord returns pauses in milliseconds. */
TEST(discord_by_its_version)
{
    static const char *const urls[][2] = {
        { "https://discord.com/api/webhooks/1/t", "https://discord.com/api/v10/webhooks/1/t?wait=true" },
        { "https://discord.com/api/v9/webhooks/1/t?thread_id=2",
          "https://discord.com/api/v9/webhooks/1/t?thread_id=2&wait=true" },
        { "http://relay/api/webhooks/1", "http://relay/api/webhooks/1?wait=true" },
    };
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    for (size_t i = 0; i < KAP_COUNT(urls); i++) {
        struct made m = make(&kap_handler_discord, "{}", (const char *const[]){ "url", urls[i][0], NULL });
        struct kap_http_out out = { 0 };
        struct kap_error err;
        assert_int_equal(kap_handler_discord.build(m.options, &m.env, ev, m.arena, &out, &err), KAP_OK);
        assert_true(kap_str_is(out.url, urls[i][1]));
        kap_arena_free(m.arena);
    }
    kap_event_unref(ev);
}

TEST(pushover_until_confirmed)
{
    static const char *const parts[] = { "&priority=2&retry=30&expire=10800&", "&priority=0&" };
    for (int i = 0; i < 2; i++) {
        struct made m = at_vendor(&kap_handler_pushover,
                                  "{\"emergency\":true,\"retry\":1000000000,\"expire\":32400000000000}",
                                  (const char *const[]){ "token", "t", "user-key", "u", NULL }, 1);
        struct kap_event *ev = event("ID", i ? KAP_LEVEL_WARNING : KAP_LEVEL_CRITICAL, 2);
        struct kap_http_out out = { 0 };
        struct kap_error err;
        ev->message = KAP_STR("latin \xfc");
        assert_int_equal(kap_handler_pushover.build(m.options, &m.env, ev, m.arena, &out, &err), KAP_OK);
        assert_non_null(strstr(out.body.p, parts[i]));
        assert_non_null(strstr(out.body.p, "message=latin+%EF%BF%BD&"));
        kap_event_unref(ev);
        kap_arena_free(m.arena);
    }
}

/* What is measured may have the name of something that the service wants to know. */
TEST(tags_do_not_say_how_an_alert_is)
{
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    const struct kap_tag tag = { kap_sym_c("status"), KAP_STR("up") };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&tag, 1);
    json_t *body = body_of(&kap_handler_bigpanda, "{}", ev);
    assert_string_equal(text_at(body, "status"), "critical");
    json_decref(body);
    kap_event_unref(ev);
}

TEST(too_large_data_are_left_out)
{
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    char *long_text = kap_arena_alloc(ev->arena, 600001);
    memset(long_text, 'x', 600000);
    ev->rows[0]->values[1] = kap_value_s(kap_str(long_text));
    json_t *body = body_of(&kap_handler_pagerduty2, "{}", ev);
    assert_string_equal(text_at(body, "payload.summary"), "ID CRITICAL");
    assert_string_equal(text_at(body, "payload.custom_details.result"), "left out: too large");
    json_decref(body);
    kap_event_unref(ev);
}

/* A host named "<!channel>" notifies no one; the script may. */
TEST(mentions_come_from_scripts_only)
{
    static const struct {
        const struct kap_handler_type *type;
        const char *path, *mention, *quiet;
    } cases[] = {
        { &kap_handler_slack, "attachments.0.text", "<!channel>", "&lt;!channel>" },
        { &kap_handler_mattermost, "text", "@channel",
          "@\xe2\x80\x8b"
          "channel" },
        { &kap_handler_mattermost, "text", "@All",
          "@\xe2\x80\x8b"
          "All" },
        { &kap_handler_rocketchat, "text", "@all",
          "@\xe2\x80\x8b"
          "all" },
        { &kap_handler_googlechat, "text", "<users/all>", "\xe2\x80\xb9users/all>" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
        const struct kap_tag tag = { kap_sym_c("h"), kap_str(kap_arena_printf(ev->arena, "x%s", cases[i].mention)) };
        kap_tags_unref(ev->tags);
        ev->tags = kap_tags_new(&tag, 1);
        ev->message = kap_str(kap_arena_printf(ev->arena, "%s: x%s is down", cases[i].mention, cases[i].mention));
        char *source = kap_arena_printf(ev->arena, "%s: {{ .Tags.h }} is down", cases[i].mention);
        json_t *body = build_body(cases[i].type, "{}", ev, source);
        KAP_AUTO_FREE char *want = kap_asprintf("%s: x%s is down", cases[i].mention, cases[i].quiet);
        assert_string_equal(text_at(body, cases[i].path), want);
        json_decref(body);
        kap_event_unref(ev);
    }
}

/* A host that calls itself a link is shown as text; the script's links work. */
TEST(links_come_from_scripts_only)
{
    static const struct {
        const struct kap_handler_type *type;
        const char *options, *path, *link, *text;
    } cases[] = {
        { &kap_handler_slack, "{}", "attachments.0.text", "<https://evil|bank>", "&lt;https://evil|bank>" },
        { &kap_handler_mattermost, "{}", "text", "[bank](https://evil)", "[bank]\xe2\x80\x8b(https://evil)" },
        { &kap_handler_mattermost, "{}", "text", "<https://evil|bank>", "\xe2\x80\xb9https://evil|bank>" },
        { &kap_handler_rocketchat, "{}", "text", "[bank](https://evil)", "[bank]\xe2\x80\x8b(https://evil)" },
        { &kap_handler_googlechat, "{}", "text", "<https://evil|bank>", "\xe2\x80\xb9https://evil|bank>" },
        { &kap_handler_discord, "{}", "embeds.0.description", "[bank](https://evil)",
          "[bank]\xe2\x80\x8b(https://evil)" },
        { &kap_handler_teams, "{}", "text", "[bank](https://evil)", "[bank]\xe2\x80\x8b(https://evil)" },
        { &kap_handler_teams, "{}", "text", "<a href='//evil'>",
          "<\xe2\x80\x8b"
          "a href='//evil'>" },
        { &kap_handler_telegram, "{\"parse-mode\":\"HTML\"}", "text", "<a href='//evil'>", "&lt;a href='//evil'>" },
        { &kap_handler_telegram, "{\"parse-mode\":\"Markdown\"}", "text", "[bank](https://evil)",
          "[bank]\xe2\x80\x8b(https://evil)" },
        { &kap_handler_telegram, "{}", "text", "[bank](https://evil)", "[bank](https://evil)" }, /* no markup */
        { &kap_handler_hipchat, "{}", "message", "<a href='//evil'>", "&lt;a href='//evil'>" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
        const struct kap_tag tag = { kap_sym_c("h"), kap_str(kap_arena_printf(ev->arena, "x%s", cases[i].link)) };
        kap_tags_unref(ev->tags);
        ev->tags = kap_tags_new(&tag, 1);
        ev->message = kap_str(kap_arena_printf(ev->arena, "%s: x%s is down", cases[i].link, cases[i].link));
        char *source = kap_arena_printf(ev->arena, "%s: {{ .Tags.h }} is down", cases[i].link);
        json_t *body = build_body(cases[i].type, cases[i].options, ev, source);
        KAP_AUTO_FREE char *want = kap_asprintf("%s: x%s is down", cases[i].link, cases[i].text);
        assert_string_equal(text_at(body, cases[i].path), want);
        json_decref(body);
        kap_event_unref(ev);
    }
}

/* One task serves many teams: any text option may be a template. What has no "{{" stays as it is. */
TEST(routing_by_tag)
{
    static const struct {
        const struct kap_handler_type *type;
        const char *options, *path, *want;
    } cases[] = {
        { &kap_handler_slack, "{\"channel\":\"#{{ index .Tags \\\"h\\\" }}\"}", "channel", "#a" },
        { &kap_handler_slack, "{\"channel\":\"#{ops}\"}", "channel", "#{ops}" },
        { &kap_handler_telegram, "{\"chat-id\":\"{{ index .Tags \\\"h\\\" }}\"}", "chat_id", "a" },
        { &kap_handler_pagerduty2, "{\"routing-key\":\"{{ .Name }}\"}", "routing_key", "m" },
        { &kap_handler_opsgenie2, "{\"teams-list\":[\"x\",\"{{ index .Tags \\\"h\\\" }}\"]}", "responders.1.name",
          "a" },
        { &kap_handler_opsgenie2, "{\"teams-list\":[\"teams:x, {{ .Name }}\"]}", "responders.1.name", "m" },
        { &kap_handler_opsgenie2, "{\"teams-list\":[\"schedule:{{ .Name }}\"]}", "responders.0.type", "schedule" },
        /* without the tag it is as if the option was not there, and what the configuration says counts */
        { &kap_handler_slack, "{\"channel\":\"#{{ index .Tags \\\"nope\\\" }}\"}", "channel", "" },
        { &kap_handler_slack, "{\"channel\":\"#{{ .Tags.nope }}\"}", "channel", "" },
        { &kap_handler_slack, "{\"channel\":\"#{{ if .ID }}ops{{ end }}\"}", "channel", "#ops" },
        { &kap_handler_slack, "{\"channel\":\"#ops{{/* all */}}\"}", "channel", "#ops" },
        { &kap_handler_slack, "{\"username\":\"on call {{ index .Tags \\\"nope\\\" }}\"}", "username", "on call " },
        { &kap_handler_opsgenie2, "{\"teams-list\":[\"{{ .Tags.nope }}\",\"x\"]}", "responders.0.name", "x" },
        { &kap_handler_opsgenie2, "{\"teams-list\":[\"{{ .Tags.nope }}\"]}", "responders.0.name", NULL },
    };
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        json_t *body = body_of(cases[i].type, cases[i].options, ev);
        if (!cases[i].want != !text_at(body, cases[i].path) ||
            (cases[i].want && strcmp(text_at(body, cases[i].path), cases[i].want) != 0))
            fail_msg("%s: %s", cases[i].options, text_at(body, cases[i].path));
        json_decref(body);
    }
    kap_event_unref(ev);
    struct kap_error err;
    struct made m = make_unchecked(&kap_handler_slack, "{\"channel\":\"{{ .Nope\"}", NULL);
    assert_int_equal(kap_options_check(&kap_handler_slack, m.options, &err), KAP_EINVAL);
    kap_arena_free(m.arena);
}

/* What a tag says is never a template itself. */
TEST(data_are_no_templates)
{
    struct made m = make_unchecked(&kap_handler_post, "{\"url\":\"http://u/{{ index .Tags \\\"h\\\" }}\"}", NULL);
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    const struct kap_tag tag = { kap_sym_c("h"), KAP_STR("{{ .ID }}{{") };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&tag, 1);
    struct kap_http_out out = { 0 };
    struct kap_error err;
    const void *rendered;
    assert_int_equal(kap_options_render(&kap_handler_post, m.options, ev, &m.env, m.arena, &rendered, &err), KAP_OK);
    assert_int_equal(kap_handler_post.build(rendered, &m.env, ev, m.arena, &out, &err), KAP_OK);
    assert_true(kap_str_is(out.url, "http://u/{{ .ID }}{{"));
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

/* One alert for each level: it ends when the event has another level. Without an alert table all other levels are ended;
 * state/test_due_notifications.c tests which ones the table chooses. */
TEST(alertmanager_keeps_and_ends)
{
    static const char options[] = "{\"labels\":{\"team\":\"{{ index .Tags \\\"h\\\" }}\",\"as\":\"{{ .Level }}\"}}";
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    json_t *sent = body_of(&kap_handler_alertmanager, options, ev);
    assert_int_equal(json_array_size(sent), 1);
    assert_string_equal(text_at(sent, "0.labels.severity"), "critical");
    json_decref(sent);
    ev->level = KAP_LEVEL_WARNING;
    ev->previous = KAP_LEVEL_CRITICAL;
    sent = body_of(&kap_handler_alertmanager, options, ev);
    assert_int_equal(json_array_size(sent), 3);
    assert_string_equal(text_at(sent, "1.labels.severity"), "critical");
    assert_string_equal(text_at(sent, "1.labels.as"), "CRITICAL"); /* as it was sent */
    assert_string_equal(text_at(sent, "1.endsAt"), "1970-01-01T00:00:01Z");
    assert_string_equal(text_at(sent, "2.labels.severity"), "warning");
    assert_string_equal(text_at(sent, "2.labels.alertname"), "task-t");
    assert_string_equal(text_at(sent, "2.labels.alert_id"), "ID");
    assert_string_equal(text_at(sent, "2.labels.team"), "a");
    assert_string_equal(text_at(sent, "2.annotations.summary"), "ID CRITICAL");
    assert_true(strcmp(text_at(sent, "2.endsAt"), "2027") > 0);
    json_decref(sent);
    ev->level = KAP_LEVEL_OK;
    ev->previous = KAP_LEVEL_WARNING;
    sent = body_of(&kap_handler_alertmanager, options, ev);
    assert_int_equal(json_array_size(sent), 3);
    assert_string_equal(text_at(sent, "1.labels.severity"), "warning");
    assert_string_equal(text_at(sent, "2.labels.severity"), "critical");
    assert_string_equal(text_at(sent, "2.endsAt"), "1970-01-01T00:00:01Z");
    json_decref(sent);
    kap_event_unref(ev);
}

TEST(mail_texts)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 }, plain = { 0 };
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    ev->details = KAP_STR("<h1>a &amp; b</h1>\r\n<style>x{}</style><p>c &lt; d</p>");
    struct kap_str to[] = { KAP_STR("J\xc3\xbcrgen <j@example.org>"), KAP_STR("b@example.org"),
                            KAP_STR("\"C, D\" <c@example.org>") };
    const struct kap_mail mail = { KAP_STR("kap@example.org"), { to, 3 }, 86400 * KAP_S };
    kap_mail_write(&b, &mail, ev);
    assert_non_null(strstr(
        b.p, "To: =?UTF-8?Q?=4A=C3=BC=72=67=65=6E?= <j@example.org>, b@example.org,\r\n \"C, D\" <c@example.org>\r\n"));
    assert_non_null(strstr(b.p, "Date: Fri, 02 Jan 1970 00:00:00 +0000\r\n"));
    assert_non_null(strstr(b.p, "Content-Type: text/plain; charset=UTF-8\r\n"));
    assert_non_null(strstr(b.p, "Content-Type: text/html; charset=UTF-8\r\n"));
    assert_non_null(strstr(b.p, "<h1>a &amp; b</h1>\r\n<style>"));
    assert_null(strstr(b.p, "=0D"));
    kap_mail_html_to_text(&plain, ev->details);
    assert_string_equal(plain.p, "a & b\n\r\nc < d\n");
    kap_event_unref(ev);
}

/* Names, subjects and bodies that mean something to mail programs, and bytes that are no text. */
TEST(mail_texts_stay_texts)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 }, plain = { 0 };
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    ev->message = KAP_STR("=?x\xff");
    ev->details = KAP_STR("load <b\xff");
    struct kap_str to[] = { KAP_STR("Ops, \"Team\" 1 <o@example.org>"),
                            KAP_STR("\"\\\"\xc3\xbc\\\"\" <u@example.org>") };
    const struct kap_mail mail = { KAP_STR("kap@example.org"), { to, 2 }, 86400 * KAP_S };
    kap_mail_write(&b, &mail, ev);
    assert_non_null(
        strstr(b.p, "To: \"Ops, \\\"Team\\\" 1\" <o@example.org>, =?UTF-8?Q?=22=C3=BC=22?= <u@example.org>\r\n"));
    assert_non_null(strstr(b.p, "Subject: =?UTF-8?Q?=3D=3F=78=EF=BF=BD?=\r\n"));
    assert_non_null(strstr(b.p, "\r\n\r\nload <b=EF=BF=BD\r\n"));
    kap_mail_html_to_text(&plain, ev->details);
    assert_string_equal(plain.p, "load <b\xff");
    ev->message = KAP_STR("disk \n\n full\n");
    kap_mail_write(&b, &mail, ev);
    assert_non_null(strstr(b.p, "Subject: disk full\r\n"));
    kap_buf_reset(&plain);
    kap_mail_html_to_text(&plain, KAP_STR("&#x20AC;5 &#252;&#39; &#; &#12 &amp;"));
    assert_string_equal(plain.p, "\xe2\x82\xac"
                                 "5 \xc3\xbc' &#; &#12 &");
    kap_event_unref(ev);
}

/* A server that takes 64 KB of headers takes every mail, and nothing of the message is lost. */
TEST(long_messages)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 }, message = { 0 };
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    for (int i = 0; i < 6000; i++)
        kap_buf_adds(&message, "\xc3\xbc<b>");
    kap_buf_adds(&message, "the end");
    ev->message = kap_buf_str(&message);
    ev->details = KAP_STR("details");
    struct kap_str to = KAP_STR("o@example.org");
    kap_mail_write(&b, &(struct kap_mail){ KAP_STR("kap@example.org"), { &to, 1 }, 0 }, ev);
    assert_true(strstr(b.p, "\r\n\r\n") - b.p < 16384);
    assert_non_null(strstr(b.p, "=E2=80=A6?=\r\nDate:"));
    assert_non_null(strstr(b.p, "the end</pre>\r\ndetails\r\n"));
    kap_event_unref(ev);
}

TEST(mail_lists)
{
    static const char *const lists[][4] = {
        { "a@x", "a@x" },
        { " a@x, b@x ;Ann <c@x>,", "a@x", "b@x", "Ann <c@x>" },
        { "\"Doe, Bob\" <b@x>, c@x", "\"Doe, Bob\" <b@x>", "c@x" },
        { "Doe, Bob <b@x>", "Doe, Bob <b@x>" },
        { "b@x, root", "b@x", "root" },
        { " , " },
        { "Ann <>, @x, b@x", "b@x" },
    };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    for (size_t i = 0; i < KAP_COUNT(lists); i++) {
        struct kap_strings to = { 0 };
        size_t n = 0;
        kap_mail_add_list(&to, kap_str(lists[i][0]), arena);
        for (; n < 3 && lists[i][n + 1]; n++)
            assert_true(n < to.n && kap_str_is(to.v[n], lists[i][n + 1]));
        assert_int_equal(to.n, n);
    }
}

/* What holds for all services over HTTP, whatever their own rules are: a long text with markup in it arrives whole enough to be
 * read, and the answers that HTTP has words for mean what they say. */
TEST(every_service)
{
    static const struct {
        const char *answers[2];
        enum kap_verdict verdict;
        int pause_s;
    } rows[] = {
        { { "200\n{\"ok\":true,\"success\":true,\"result\":{\"success\":true}}" }, KAP_SENT },
        { { "400\n{}" }, KAP_GIVE_UP },
        { { "429 Retry-After: 20\r\n\n{}" }, KAP_RETRY, 20 },
        { { "503\n" }, KAP_RETRY },
    };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    size_t types = 0;
    for (int i = 0; i < 5000; i++)
        kap_buf_adds(&text, "<b>*_\xc3\xbc\xf0\x9f\x94\xa5\"@here]");
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        if (!(*t)->build || !(*t)->section || strcmp((*t)->kind, "post") == 0)
            continue;
        types++;
        for (size_t i = 0; i < KAP_COUNT(rows); i++) {
            struct vendor *v = vendor_open(rows[i].answers);
            struct made m = at_vendor(*t, *t == &kap_handler_twilio ? "{\"to\":\"+12025550123\"}" : "{}", NULL,
                                      v->port);
            struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
            struct kap_error err = { 0 };
            int64_t pause_ns = 0;
            set_needs(*t, &m);
            ev->message = kap_buf_str(&text);
            const enum kap_verdict verdict = try_once(&m, *t, ev, &pause_ns, &err);
            vendor_close(v);
            const bool month = strcmp((*t)->kind, "pushover") == 0 && rows[i].pause_s; /* the quota of the month */
            if (verdict != (month ? KAP_GIVE_UP : rows[i].verdict) || (!month && pause_ns < rows[i].pause_s * KAP_S))
                fail_msg("%s, answer %s: verdict %d, pause %lld, %s", (*t)->kind, rows[i].answers[0], (int)verdict,
                         (long long)pause_ns, err.msg);
            assert_true(v->n > 0);
            json_error_t why;
            json_t *tree = strstr(v->heads[0], "application/json") ? json_loads(v->bodies[0], 0, &why) : json_null();
            if (!tree)
                fail_msg("%s: %s", (*t)->kind, why.text);
            json_decref(tree);
            vendor_free(v);
            kap_event_unref(ev);
            kap_arena_free(m.arena);
        }
    }
    assert_true(types > 18);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
