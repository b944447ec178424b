/* The option `body` of the `post` handler: whatever a message contains, it arrives as that text in its own field. */
#include "made.h"
#include "seeded.h"

#include "alerts/notify/content/sent_content.h"
#include "base/encoding/percent.h"

/* Returns the request's Content-Type and body, or the error. `type` is the handler's own header, or NULL. */
static char *render(const char *body, const char *type, const char *message)
{
    json_t *tree = json_pack("{s:s, s:s, s:{s:s*}}", "url", "http://u", "body", body, "headers", "content-type", type);
    KAP_AUTO_FREE char *options = json_dumps(tree, 0);
    struct made m = make_unchecked(&kap_handler_post, options, NULL);
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    struct kap_http_out out = { 0 };
    struct kap_error err;
    ev->message = kap_str(message);
    const bool is_built = kap_handler_post.check(m.options, &m.env, &err) == KAP_OK &&
                          kap_handler_post.build(m.options, &m.env, ev, m.arena, &out, &err) == KAP_OK;
    char *ret = is_built ? kap_asprintf("%s %.*s", out.headers[1] + strlen("Content-Type: "), KAP_STR_ARG(out.body))
                         : kap_strdup(err.msg);
    json_decref(tree);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
    return ret;
}

TEST(the_type_decides_the_escapes)
{
    static const struct {
        const char *body, *type, *want;
    } rows[] = {
        { " {\"a\":{{ len .ID }},\"b\":{{ .Level }},\"c\":\"{{ .Tags.none }}\",\"d\":{{ .Fields.none }}}", NULL,
          "application/json  {\"a\":2,\"b\":\"CRITICAL\",\"c\":\"\",\"d\":null}" },
        { "{{ $m := .Message }}[\"{{ $m }}\"]", NULL, "application/json [\"<\\\"&\"]" },
        { "to=+1 2&t=%26{{ .Message }}\r\n", NULL, "application/x-www-form-urlencoded to=%2B1%202&t=%26%3C%22%26" },
        { "<a>{{ .Message }}{{ html .Message }}</a>", NULL, "application/xml <a>&lt;&quot;&amp;&lt;&#34;&amp;</a>" },
        { "[{{ .Level }}] {{ .Message }}", NULL, "text/plain; charset=utf-8 [CRITICAL] <\"&" },
        { "a={{ .Message }}", "text/csv", "text/csv a=<\"&" },
        { "{{ .ID }}", "Application/JSON; charset=utf-8", "Application/JSON; charset=utf-8 \"ID\"" },
        { "{\"a\":1,}", NULL, "the rendered body is not valid JSON at line 1 column 8" },
        { "{{ .ID", NULL, "template: body:1: unclosed action" },
    };
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        KAP_AUTO_FREE char *got = render(rows[i].body, rows[i].type, "<\"&");
        assert_string_equal(got, rows[i].want);
    }
}

static void check_random_message(struct kap_random *r)
{
    static const char *const parts[] = { "\"", "\\",  "\n", "\x01",     "&",  "=", "+",
                                         " ",  "%41", "%",  "\xc3\xbc", "{{", "}", "," };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf message = { 0 };
    for (uint64_t n = 1 + kap_random_below(r, 8); n; n--)
        kap_buf_adds(&message, parts[kap_random_below(r, KAP_COUNT(parts))]);
    KAP_AUTO_FREE char *json = render(
        "[\"\\\"\\\\\", \"{{ .Message }}\", {{ .Message }}, {{ .Message | json }}, \"{{ .Message }}\"]", NULL,
        message.p);
    json_t *tree = json_loads(strchr(json, ' '), 0, NULL);
    assert_int_equal(json_array_size(tree), 5);
    for (size_t i = 1; i < 5; i++)
        assert_string_equal(json_string_value(json_array_get(tree, i)), message.p);
    json_decref(tree);
    KAP_AUTO_FREE char *form = render(kap_random_below(r, 2) ? "t={{ .Message }}" : "t={{ urlquery .Message }}", NULL,
                                      message.p);
    assert_null(strchr(form, '&'));
    assert_string_equal(kap_percent_decode(arena, kap_str(strchr(form, '=') + 1), KAP_PERCENT_FORM).p, message.p);
}

TEST(any_message_arrives_unchanged)
{
    for_seeds(300, check_random_message);
}

TEST(a_body_without_quotes_is_explained)
{
    struct made m = make_unchecked(&kap_handler_post, "{}", NULL);
    json_auto_t *options = json_pack("{s:{s:s}}", "body", "text", "{{ .Message }}");
    struct kap_error err;
    assert_int_equal(kap_handler_options_read(&kap_handler_post, options, m.options, m.arena, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, "write the whole body in quotes"));
    kap_arena_free(m.arena);
}

static void check_random_key(struct kap_random *r)
{
    static const char alphabet[] = "aZ09+/=-_:.";
    /* The template before and after the key, and what the history shows. */
    static const char *const rows[][3] = {
        { "{\"t\": \"Alert: {{ .Message }}\", \"k\" : \"", "\", \"by\": \"sms\"}",
          "{\"t\": \"Alert: disk-full\", \"k\" : \"***\", \"by\": \"sms\"}" },
        { "k=", "&t={{ .Message }}", "k=***&t=disk-full" },
        { "t={{ .Message }}&k=", "\r\n", "t=disk-full&k=***" },
        { "<a><k>", "</k>{{ .Message }}</a>", "<a><k>***</k>disk-full</a>" },
        { "<a k='", "'>{{ .Message }}</a>", "<a k='***'>disk-full</a>" },
    };
    const char *const *row = rows[kap_random_below(r, KAP_COUNT(rows))];
    KAP_AUTO_BUF struct kap_buf key = { 0 }, shown = { 0 }, response = { 0 };
    for (uint64_t n = 6 + kap_random_below(r, 30); n; n--)
        kap_buf_addc(&key, alphabet[kap_random_below(r, sizeof alphabet - 1)]);
    KAP_AUTO_FREE char *body = kap_asprintf("%s%s%s", row[0], key.p, row[1]);
    KAP_AUTO_FREE char *request = render(body, NULL, "disk-full");
    json_auto_t *tree = json_pack("{s:s}", "body", body);
    KAP_AUTO_FREE char *options = json_dumps(tree, 0);
    struct made m = make_unchecked(&kap_handler_post, options, NULL);
    const struct kap_strings secrets = kap_sent_secrets(&kap_handler_post, m.options, &m.env, m.arena);
    kap_sent_text(&shown, kap_str(strchr(request, ' ') + 1), secrets);
    assert_string_equal(shown.p, row[2]);
    kap_buf_addf(&response, "(%s) is unknown", key.p);
    kap_sent_redact_error(&response, secrets);
    assert_string_equal(response.p, "(***) is unknown");
    kap_arena_free(m.arena);
}

TEST(a_key_in_the_body_is_hidden_in_the_history_and_in_errors)
{
    for_seeds(300, check_random_key);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
