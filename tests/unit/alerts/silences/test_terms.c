/* A silence is shown with the terms from which it was made. */
#include "test.h"

#include "alerts/silences/terms.h"
#include "alerts/state/listing/filter.h"
#include "base/memory/mem.h"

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

int main(void)
{
    return run_all_tests(NULL, NULL);
}
