/* Every service that can carry a link is sent one to the alert, if [http] console-url is set. */
#include "made.h"
#include "test.h"

#include "alerts/notify/content/action_link.h"
#include "alerts/notify/content/link.h"
#include "alerts/handlers/formatting/limits.h"
#include "alerts/handlers/mail/mail.h"

#define PAGE "http://kap-a:9092/alerts/t/ID"
#define TOKEN "TTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTTT"

static const struct service {
    const struct kap_handler_type *type;
    const char *config[5]; /* key, value, .. */
    bool has_answers, has_one_link;
} services[] = {
    { &kap_handler_alerta, { "url", "http://u" } },
    { &kap_handler_alertmanager, { "url", "http://u" } },
    { &kap_handler_bigpanda, { "url", "http://u" } },
    { &kap_handler_discord, { "url", "http://u" }, true },
    { &kap_handler_googlechat, { "url", "http://u" }, true },
    { &kap_handler_hipchat, { "url", "http://u" }, true },
    { &kap_handler_jsm, { "url", "http://u" } },
    { &kap_handler_mattermost, { "url", "http://u" }, true },
    { &kap_handler_ntfy, { "url", "http://u", "topic", "t" }, true },
    { &kap_handler_opsgenie, { "url", "http://u" } },
    { &kap_handler_opsgenie2, { "url", "http://u" } },
    { &kap_handler_pagerduty, { "url", "http://u" } },
    { &kap_handler_pagerduty2, { "url", "http://u" } },
    { &kap_handler_pushover, { "url", "http://u" }, true, true },
    { &kap_handler_rocketchat, { "url", "http://u" }, true },
    { &kap_handler_servicenow, { "url", "http://u" } },
    { &kap_handler_slack, { "url", "http://u" }, true },
    { &kap_handler_talk, { "url", "http://u" }, true, true },
    { &kap_handler_teams, { "channel-url", "http://u" }, true },
    { &kap_handler_teams, { "channel-url", "http://u", "adaptive-card", "true" }, true },
    { &kap_handler_telegram, { "url", "http://u" }, true },
    { &kap_handler_victorops, { "url", "http://u" } },
    { &kap_handler_zenoss, { "url", "http://u" } },
};

static bool make_token(void *ctx, const struct kap_link_env *links, const struct kap_event *ev, char *ret)
{
    memcpy(ret, TOKEN, sizeof TOKEN);
    return true;
}

/* The body, without the escapes of a form. */
static const char *body_of(const struct service *s, const char *consoles, enum kap_level level, struct made *m)
{
    struct kap_event *ev = event("ID", level, 2);
    struct kap_http_out out = { 0 };
    struct kap_error err;
    *m = make(s->type, "{}", s->config);
    m->env.links.consoles = kap_console_urls(kap_str(consoles), m->arena);
    m->env.links.token = s->type->deliver == KAP_DELIVER_NEWEST ? make_token : NULL;
    if (s->type->build(m->options, &m->env, ev, m->arena, &out, &err) != KAP_OK)
        fail_msg("%s: %s", s->type->kind, err.msg);
    kap_event_unref(ev);
    char *text = kap_arena_strdup(m->arena, kap_arena_str(m->arena, out.body).p), *to = text;
    for (const char *from = text; *from; from++) {
        int code;
        if (*from == '%' && sscanf(from, "%%%2x", (unsigned *)&code) == 1 && strchr(":/?=", code)) {
            *to++ = (char)code;
            from += 2;
        } else {
            *to++ = *from;
        }
    }
    *to = '\0';
    return text;
}

static void contains(const struct service *s, const char *body, const char *text, bool wanted)
{
    if ((strstr(body, text) != NULL) != wanted)
        fail_msg("%s: %s \"%s\": %s", s->type->kind, wanted ? "lacks" : "has", text, body);
}

TEST(each_service_is_sent_links)
{
    struct made m;
    for (size_t i = 0; i < KAP_COUNT(services); i++) {
        const struct service *s = &services[i];
        const char *body = body_of(s, "http://kap-a:9092/,http://kap-b:9092", KAP_LEVEL_CRITICAL, &m);
        contains(s, body, s->has_one_link ? "http://kap-a:9092/a/" TOKEN : PAGE, true);
        contains(s, body, "/a/" TOKEN "?do=take", s->has_answers && !s->has_one_link);
        contains(s, body, "/a/" TOKEN "?do=silence", s->has_answers && !s->has_one_link);
        kap_arena_free(m.arena);
    }
}

TEST(without_console_url_there_are_none)
{
    struct made m;
    for (size_t i = 0; i < KAP_COUNT(services); i++) {
        const char *body = body_of(&services[i], "", KAP_LEVEL_CRITICAL, &m);
        contains(&services[i], body, "/alerts/t/", false);
        contains(&services[i], body, KAP_ACTION_LINK_PATH, false);
        kap_arena_free(m.arena);
    }
}

TEST(a_recovery_needs_no_answer)
{
    struct made m;
    for (size_t i = 0; i < KAP_COUNT(services); i++) {
        const char *body = body_of(&services[i], "http://kap-a:9092", KAP_LEVEL_OK, &m);
        contains(&services[i], body, KAP_ACTION_LINK_PATH, false);
        kap_arena_free(m.arena);
    }
}

/* A host without a dot: the alert arrives all the same. */
TEST(telegram_refuses_a_button)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_http_out out = { .body = KAP_STR("{\"text\":\"ID\",\"reply_markup\":{\"inline_keyboard\":[[{\"text\":"
                                                "\"Open\",\"url\":\"" PAGE "\"}]]}}") };
    const struct kap_str answer = KAP_STR("{\"ok\":false,\"description\":\"Bad Request: BUTTON_URL_INVALID\"}");
    assert_true(kap_handler_telegram.amend(&out, 400, answer, arena));
    assert_string_equal(kap_arena_str(arena, out.body).p, "{\"text\":\"ID\\n" PAGE "\"}");
}

static json_t *request_of(const struct kap_handler_type *t, const char *options, const char *id, struct kap_str message,
                          struct made *m, struct kap_http_out *out)
{
    static const char *const config[] = { "url", "http://u", NULL };
    struct kap_event *ev = event(id, KAP_LEVEL_CRITICAL, 2);
    struct kap_error err;
    *m = make(t, options, config);
    *out = (struct kap_http_out){ 0 };
    m->env.links.consoles = kap_console_urls(KAP_STR("http://kap_a:9092,http://kap-b:9092"), m->arena);
    m->env.links.token = make_token;
    ev->message = message;
    assert_int_equal(t->build(m->options, &m->env, ev, m->arena, out, &err), KAP_OK);
    kap_event_unref(ev);
    return json_loadb(out->body.p, out->body.n, 0, NULL);
}

TEST(telegram_has_the_link_that_answers_in_each_mode)
{
#define ANSWER "http://kap_a:9092/a/" TOKEN
    static const char *const modes[][2] = { { "", "\n" ANSWER },
                                            { "HTML", "\n" ANSWER },
                                            { "Markdown", "\n`" ANSWER "`" },
                                            { "MarkdownV2", "\n`" ANSWER "`" } };
    KAP_AUTO_FREE char *longest = kap_asprintf("%05000d", 0);
    for (size_t i = 0; i < 2 * KAP_COUNT(modes); i++) {
        struct made m;
        struct kap_http_out out;
        KAP_AUTO_FREE char *options = kap_asprintf("{\"parse-mode\":\"%s\"}", modes[i / 2][0]);
        json_decref(request_of(&kap_handler_telegram, options, "ID", kap_str(i % 2 ? longest : "full"), &m, &out));
        assert_true(
            kap_handler_telegram.amend(&out, 400, KAP_STR("{\"description\":\"BUTTON_URL_INVALID\"}"), m.arena));
        json_t *body = json_loadb(out.body.p, out.body.n, 0, NULL);
        const struct kap_str text = kap_str(json_string_value(json_object_get(body, "text")));
        assert_null(json_object_get(body, "reply_markup"));
        assert_true(kap_str_has_suffix(text, kap_str(modes[i / 2][1])));
        assert_int_equal(kap_prefix_length(text, 4096), text.n);
        json_decref(body);
        kap_arena_free(m.arena);
    }
}

/* ntfy 2.13.0 takes a message of less than 4,096 bytes in a request of less than 8,192. Nothing is cut that fits. */
TEST(ntfy_takes_every_message)
{
    static const char *const pieces[] = { "x",    "<",    "\"",        "\n", "\xc3\xbc", "\xf0\x9f\x94\xa5",
                                          "\xff", "\x01", "<td>1</td>" };
    static const size_t lengths[] = { 10, 1300, 4095, 4096, 20000 };
    KAP_AUTO_FREE char *long_id = kap_asprintf("%9000s", "ID");
    for (size_t i = 0; i < 2 * KAP_COUNT(pieces) * KAP_COUNT(lengths); i++) {
        const char *piece = pieces[i / 2 % KAP_COUNT(pieces)];
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct made m;
        struct kap_http_out out;
        while (text.n < lengths[i / 2 / KAP_COUNT(pieces)])
            kap_buf_adds(&text, piece);
        json_t *body = request_of(&kap_handler_ntfy, "{\"topic\":\"t\"}", i % 2 ? long_id : "ID", kap_buf_str(&text),
                                  &m, &out);
        const size_t sent = json_string_length(json_object_get(body, "message"));
        assert_in_range(out.body.n, 1, 8191);
        assert_in_range(sent, 1, 4095);
        assert_true(sent >= text.n || sent > 4090 || out.body.n > 8170);
        assert_true(i % 2 || json_array_size(json_object_get(body, "actions")) == 3);
        json_decref(body);
        kap_arena_free(m.arena);
    }
}

TEST(a_mail_has_them_in_both_parts)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_str to = KAP_STR("ann@example.org");
    const struct kap_mail mail = { .from = KAP_STR("kap@example.org"),
                                   .to = { &to, 1 },
                                   .html_links = KAP_STR("<a href=\"x\">Open</a>"),
                                   .plain_links = KAP_STR("\nOpen: x") };
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    ev->details = KAP_STR("<html><body>full</body></html>");
    kap_mail_write(&out, &mail, ev);
    assert_non_null(strstr(out.p, "full\r\n\r\nOpen: x\r\n"));
    assert_non_null(strstr(out.p, "full<a href=3D\"x\">Open</a></body></html>"));
    kap_event_unref(ev);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
