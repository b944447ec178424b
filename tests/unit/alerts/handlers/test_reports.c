/* Each chat and push service is sent the report of a posted alert, in which labels are text. */
#include "made.h"
#include "test.h"

#include "base/encoding/percent.h"

#define NO_WIDTH "\xe2\x80\x8b"
#define ANGLE "\xe2\x80\xb9"
#define LABEL "*a* b_c <!d> [e](f) @all"
#define ENTITIES "*a* b_c &lt;!d&gt; [e](f) @all"
#define MARKDOWN "\\\\*a\\\\* b_c " ANGLE "!d> [e]" NO_WIDTH "(f) @" NO_WIDTH "all"
#define BOOK "http://u/_%28x%29%7C%3E"

static const struct service {
    const struct kap_handler_type *type;
    const char *options, *label, *link, *absent;
} services[] = {
    { &kap_handler_discord, "{}", MARKDOWN, "[Runbook](" BOOK ")" },
    { &kap_handler_googlechat, "{}", NO_WIDTH "*a" NO_WIDTH "* b_c " ANGLE "!d>", "<" BOOK "|Runbook>" },
    { &kap_handler_hipchat, "{}", ENTITIES, BOOK "\\\">Runbook</a><br>" },
    { &kap_handler_mattermost, "{\"url\":\"http://u\"}", MARKDOWN, "[Runbook](" BOOK ")" },
    { &kap_handler_ntfy, "{\"topic\":\"t\"}", LABEL, "Runbook: " BOOK },
    { &kap_handler_ntfy, "{\"topic\":\"t\",\"title\":\"own\"}", LABEL, "\"title\":\"own\"" },
    { &kap_handler_pushover, "{}", LABEL, "Runbook: " BOOK },
    { &kap_handler_rocketchat, "{}", MARKDOWN, "[Runbook](" BOOK ")" },
    { &kap_handler_slack, "{}", ENTITIES, "<" BOOK "|Runbook>", "[\"text\"]" },
    { &kap_handler_talk, "{}", LABEL, "Runbook: " BOOK },
    { &kap_handler_teams, "{}", MARKDOWN, "\\n\\n[Runbook](" BOOK ")" },
    { &kap_handler_telegram, "{\"parse-mode\":\"MarkdownV2\"}", LABEL, "Runbook: " BOOK, "parse_mode" },
};

/* Its description is longer than any service's limit. */
static struct kap_event *make_posted(enum kap_level level)
{
    struct kap_event *ev = event("ID", level, 2);
    const struct kap_tag tag = { kap_sym_c("owner"), KAP_STR(LABEL) };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&tag, 1);
    ev->node = KAP_STR(KAP_POSTED_RUN);
    ev->message = KAP_STR("Disk is full");
    ev->details = kap_str(kap_arena_printf(ev->arena, "%050000d", 0));
    ev->fields[0] = (struct kap_field){ kap_sym_c("runbook_url"), kap_value_s(KAP_STR(" http://u/_(x)|>\n")) };
    return ev;
}

/* Without the escapes of a form, or those of JSON for HTML. */
static const char *decode_body(struct kap_str body, struct kap_arena *arena)
{
    json_t *tree = json_loadb(body.p, body.n, 0, NULL);
    if (!tree)
        return kap_percent_decode(arena, body, KAP_PERCENT_FORM).p;
    char *text = json_dumps(tree, JSON_COMPACT);
    const char *copy = kap_arena_strdup(arena, text);
    free(text);
    json_decref(tree);
    return copy;
}

static void check_service(const struct service *s, enum kap_level level, const char *title)
{
    const char *const config[] = { s->type == &kap_handler_teams ? "channel-url" : "url", "http://u", NULL };
    const char *const wanted[] = { title, s->label, s->link };
    struct made m = make(s->type, s->options, config);
    struct kap_event *ev = make_posted(level);
    struct kap_http_out out = { 0 };
    struct kap_error err;
    OK(s->type->build(m.options, &m.env, ev, m.arena, &out, &err), &err);
    const char *body = decode_body(out.body, m.arena);
    for (size_t i = 0; i < KAP_COUNT(wanted); i++)
        if (!strstr(body, wanted[i]))
            fail_msg("%s lacks %s", s->type->kind, wanted[i]);
    assert_true(!s->absent || !strstr(body, s->absent));
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

TEST(each_service_gets_the_state_the_runbook_and_escaped_labels)
{
    for (size_t i = 0; i < KAP_COUNT(services); i++) {
        check_service(&services[i], KAP_LEVEL_WARNING, "WARNING: Disk is full");
        check_service(&services[i], KAP_LEVEL_OK, "Resolved: Disk is full");
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
