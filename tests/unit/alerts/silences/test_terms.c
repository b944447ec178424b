/* Terms select the same alerts in a list, a silence and a match, and a silence is shown with the terms that made it. */
#include "test.h"
#include "seeded.h"

#include "alerts/notify/match_terms.h"
#include "alerts/silences/silences.h"
#include "alerts/silences/terms.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/listing/listed_event.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

static void add_term(void *ctx, struct kap_str term)
{
    struct kap_buf *text = ctx;
    kap_buf_addf(text, "%s%.*s", text->n ? " " : "", KAP_STR_ARG(term));
}

/* Checks the terms of the silence that `json` defines, and releases `json`. */
static void check_terms(json_t *json, const char *expected)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_silence s;
    struct kap_error err;
    json_object_set_new(json, "duration", json_string("1h"));
    OK(kap_alert_filter_expand_in_silence(json, &err), &err);
    OK(kap_silence_read(json, 1, &s, &err), &err);
    kap_silence_each_term(&s, add_term, &text);
    assert_string_equal(text.p, expected);
    kap_silence_done(&s);
    json_decref(json);
}

TEST(a_filter_is_shown_as_it_was_typed)
{
    static const char *const filters[] = {
        "host=db-06",
        "host=db-?.example.* team!=shop",
        "host=~db-0[1-7] dc!~ams|fra",
        "task=disk event=a(1)",
        "topic=ops topic!=ops-test",
        "level=CRITICAL",
        "level>=warning",
        "tag.level=3 tag.topic=x",
        "path=C:\\ team=\"\" host=a",
        "unit=\"a \\\"b\\\"\"",
        "host=~db\\d+",
    };
    for (size_t i = 0; i < KAP_COUNT(filters); i++)
        check_terms(json_pack("{s:s}", "filter", filters[i]), filters[i]);
}

TEST(patterns_and_matchers_are_shown_as_terms)
{
    check_terms(json_pack("{s:s, s:s, s:{s:s, s:s, s:s}}", "topic", "cpu", "event", "a b", "tags", "host", "web*",
                          "level", "3", "topic", "x"),
                "topic=cpu event=\"a b\" host=web* tag.level=3 tag.topic=x");
    check_terms(json_pack("{s:[{s:s, s:s, s:b}, {s:s, s:s, s:b}]}", "matchers", "name", "host", "value", "db.*",
                          "isRegex", true, "name", "task", "value", "x", "isEqual", false),
                "host=~db.* tag.task!=x");
}

TEST(invalid_text_gets_a_message)
{
    static const char *const cases[][2] = { { "host=a OR host=b", "no OR" },    { "host==a", "not a term" },
                                            { "{host=a", "not a term" },        { "host=\"a", "closing quote" },
                                            { "\"disk full", "closing quote" }, { "level=critcal", "the level is" },
                                            { "used>=90", "only level" },       { "host=~/db.*/", "no slashes" } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_alert_filter *f;
        struct kap_error err;
        assert_int_equal(kap_alert_filter_new(kap_str(cases[i][0]), &f, &err), KAP_EINVAL);
        if (!strstr(err.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], err.msg);
    }
}

static bool is_listed(const char *text, const struct kap_listed_alert *a)
{
    struct kap_alert_filter *f;
    struct kap_error err;
    OK(kap_alert_filter_new(kap_str(text), &f, &err), &err);
    const bool matches = kap_alert_filter_matches(f, a);
    kap_alert_filter_free(f);
    return matches;
}

static void count_silence(void *ctx, const struct kap_silence *s)
{
    ++*(int *)ctx;
}

/* Stores the silence as the API would, and asks the registry. Releases `json`. */
static bool is_silenced(json_t *json, const struct kap_listed_alert *a)
{
    struct kap_silences *all = kap_silences_new();
    const struct kap_event ev = kap_listed_alert_as_event(a);
    struct kap_silence s;
    struct kap_error err;
    int n = 0;
    json_object_set_new(json, "duration", json_string("1h"));
    json_object_set_new(json, "levels", json_pack("[s, s, s]", "INFO", "WARNING", "CRITICAL"));
    OK(kap_alert_filter_expand_in_silence(json, &err), &err);
    OK(kap_silence_read(json, 1, &s, &err), &err);
    kap_silences_put(all, &s);
    kap_silences_each_matching(all, &ev, NULL, 2, count_silence, &n);
    kap_silences_free(all);
    json_decref(json);
    return n > 0;
}

static bool is_matched(const char *text, const struct kap_listed_alert *a)
{
    const struct kap_event ev = kap_listed_alert_as_event(a);
    struct kap_alert_filter *f;
    struct kap_error err;
    OK(kap_match_parse_terms(kap_str(text), &f, &err), &err);
    const bool matches = kap_alert_filter_matches_event(f, &ev, false);
    kap_alert_filter_free(f);
    return matches;
}

TEST(a_team_has_the_alerts_that_are_addressed_to_it)
{
    const struct kap_sym *topic = kap_sym_c("schedule:db");
    struct kap_listed_alert a = { .task = KAP_STR("Opsgenie"),
                                  .node = KAP_STR(KAP_POSTED_RUN),
                                  .id = KAP_STR("cpu:a=b,c=d"),
                                  .origin = KAP_ORIGIN_OPSGENIE,
                                  .level = KAP_LEVEL_CRITICAL,
                                  .topics = &topic,
                                  .ntopics = 1,
                                  .tags = kap_tags_new(NULL, 0) };
    assert_true(is_listed("team=db event=cpu:a=b,c=d", &a) && !is_listed("team!=db", &a) && !is_listed("team=web", &a));
    assert_true(is_silenced(json_pack("{s:s}", "filter", "team=db"), &a));
    /* A stored silence and a handler's match mean the tag alone. */
    assert_false(is_silenced(
        json_pack("{s:[{s:s, s:s, s:b}]}", "matchers", "name", "team", "value", "(?i)db", "isRegex", true), &a));
    assert_true(is_matched("team!=db", &a));
    kap_tags_unref(a.tags);
}

#define CHOOSE(r, ...) \
    ((const char *const[]){ \
        __VA_ARGS__ })[kap_random_below(r, sizeof((const char *const[]){ __VA_ARGS__ }) / sizeof(char *))]

/* Appends a random term to both texts: in the plain style to the first, and in any style to the second. */
static void add_random_term(struct kap_random *r, struct kap_buf *plain, struct kap_buf *styled)
{
    const char *name = CHOOSE(r, "host", "team", "task", "topic", "event", "alertname", "tag.topic", "level");
    const char *op = CHOOSE(r, "=", "=", "!=", "=~", "!~"), *space = CHOOSE(r, "", " "),
               *quote = CHOOSE(r, "", "'", "\"");
    const char *value = op[1] == '~' ? CHOOSE(r, "db|web", "D.*", ".*b", "db-[0-9]/.+", "crit.*")
                                     : CHOOSE(r, "db", "DB", "web", "d*", "*b*", "?*", "db-?/*");
    if (strcmp(name, "level") == 0 && op[1] != '~') {
        op = CHOOSE(r, "=", "!=", ">=");
        value = CHOOSE(r, "warning", "CRITICAL");
    }
    const char *separator = styled->n ? CHOOSE(r, " ", ",", ", ", " AND ") : "";
    kap_buf_addf(plain, "%s%s%s ", name, op, value);
    kap_buf_addf(styled, "%s%s%s%s%s%s%s%s", separator, name, space, op, space, quote, value, quote);
}

/* Returns the alert of a script, of a rule file or of Opsgenie's API. The caller releases its tags. */
static struct kap_listed_alert make_random_alert(struct kap_random *r, const struct kap_sym **topic)
{
    static const char *const keys[] = { "host", "team", "topic" };
    struct kap_tag tags[KAP_COUNT(keys)];
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(keys); i++)
        if (kap_random_below(r, 3))
            tags[n++] = (struct kap_tag){ kap_sym_c(keys[i]), kap_str(CHOOSE(r, "db", "Db", "web", "db-1/in")) };
    const uint64_t source = kap_random_below(r, 3);
    *topic = kap_sym_c(CHOOSE(r, "db", "web", "schedule:db", KAP_POSTED_TOPIC));
    struct kap_listed_alert a = { .node = kap_str(source == 2 ? KAP_POSTED_RUN : "alert2"),
                                  .from_labels = source == 1,
                                  .origin = source == 2 ? KAP_ORIGIN_OPSGENIE : NULL,
                                  .topics = topic,
                                  .ntopics = 1,
                                  .tags = kap_tags_new(tags, n) };
    a.task = kap_str(CHOOSE(r, "db", "web"));
    a.name = kap_str(CHOOSE(r, "db", "web"));
    a.id = kap_str(CHOOSE(r, "db", "db-1/in"));
    a.level = (enum kap_level)(KAP_LEVEL_INFO + kap_random_below(r, 3));
    return a;
}

static void compare_users_of_terms(struct kap_random *r)
{
    for (int i = 0; i < 50; i++) {
        KAP_AUTO_BUF struct kap_buf plain = { 0 }, styled = { 0 }, text = { 0 };
        for (uint64_t n = 1 + kap_random_below(r, 2); n > 0; n--)
            add_random_term(r, &plain, &styled);
        const bool has_braces = kap_random_below(r, 2);
        kap_buf_addf(&text, "%s%s%s", has_braces ? "{" : "", styled.p, has_braces ? "}" : "");
        const struct kap_sym *topic;
        const struct kap_listed_alert a = make_random_alert(r, &topic);
        const bool expected = is_listed(plain.p, &a);
        if (is_listed(text.p, &a) != expected)
            fail_msg("in a list, %s differs from %s", text.p, plain.p);
        if (is_silenced(json_pack("{s:s}", "filter", text.p), &a) != expected)
            fail_msg("the silence %s differs from the list", text.p);
        /* A match has no second value for the team or the task. */
        const bool has_second_value = (a.origin && strstr(text.p, "team")) || (a.from_labels && strstr(text.p, "task"));
        if (!has_second_value && is_matched(text.p, &a) != expected)
            fail_msg("the match %s differs from the list", text.p);
        kap_tags_unref(a.tags);
    }
}

TEST(a_list_a_silence_and_a_match_select_the_same_alerts)
{
    for_seeds(100, compare_users_of_terms);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
