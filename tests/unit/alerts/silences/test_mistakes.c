/* Which matchers and silences get a warning, and which do not. */
#include "test.h"

#include "alerts/silences/matcher_list.h"
#include "alerts/silences/mistakes.h"
#include "alerts/state/listing/filter.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

/* Checks that the text ends with `expected`, or is empty if that is NULL. */
static void check_text(const char *input, const struct kap_buf *text, const char *expected)
{
    if (expected ? !kap_str_has_suffix(kap_buf_str(text), kap_str(expected)) : text->n != 0)
        fail_msg("%s: \"%s\"", input, kap_buf_str(text).p);
}

TEST(matchers_that_no_alert_fulfils_get_a_correction)
{
    static const char *const cases[][2] = {
        { "alertname==Watchdog", "write alertname=Watchdog" },
        { "alertname='Watchdog'", "write alertname=Watchdog" },
        { "team!='db'", "write team!=db" },
        { "host=~'db.*'", "write host=~db.*" },
        { "host=db1, team=a, host=db2.lan", "write 'host=~db1|db2\\.lan'" },
        { "host=db1, host=~web.*", "write 'host=~db1|web.*'" },
        { "host=db1, host!=db1", "all conditions on host" },
        { "alertname=\"Watchdog\", team=db", NULL },
        { "host=db1, host=~db.*, host!=db2", NULL },
        { "host=~a|b, host=~b|c", NULL },
        { "host=~ab?c, host=~ac.*", NULL },
        { "host=~(?i)db1, host=DB1", NULL },
        { "op==, note='a", NULL },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_matcher_list list = { 0 };
        struct kap_error err;
        OK(kap_matcher_list_parse(&list, kap_str(cases[i][0]), arena, &err), &err);
        assert_int_equal(kap_matchers_describe_mistake(list.v, list.n, &text), cases[i][1] != NULL);
        check_text(cases[i][0], &text, cases[i][1]);
        kap_matcher_list_done(&list);
    }
}

static struct kap_silence make_silence(const struct kap_alert_filter *filter)
{
    json_auto_t *json = json_pack("{s:s, s:[]}", "duration", "1h", "matchers");
    struct kap_silence s;
    struct kap_error err;
    OK(kap_alert_filter_add_matchers(filter, json_object_get(json, "matchers"), &err), &err);
    OK(kap_silence_read(json, 1, &s, &err), &err);
    return s;
}

TEST(a_filter_and_its_silence_get_the_same_warning)
{
    static const struct {
        const char *filter, *correction;
        bool matches_all;
    } cases[] = {
        { "host=db1 host=db2", "write 'host=~db1|db2'" },
        { "host=db* host=web?", "write 'host=~db.*|web.'" },
        { "topic=db topic=web", "write 'topic=~db|web'" },
        { "host=\"=db1\"", "write host=db1" },
        { "levle=critical", "a tag named levle; did you mean level?" },
        { "host=db1 leve=WARN", "did you mean level?" },
        { "Level=critical", "did you mean level?" },
        { "lever=in label=critical tag.level=info" },
        { "host=db* host=DB1 host=*1" },
        { "team!=db host=?*" },
        { "team!=db level=warning" },
        { "team!=db level!=critical" },
        { "team!=db topic=cpu" },
        { "team!=db", NULL, true },
        { "task=* level=critical", NULL, true },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf of_filter = { 0 }, of_silence = { 0 }, of_breadth = { 0 };
        struct kap_alert_filter *filter;
        struct kap_error err;
        OK(kap_alert_filter_new(kap_str(cases[i].filter), &filter, &err), &err);
        struct kap_silence s = make_silence(filter);
        (void)kap_alert_filter_describe_mistake(filter, &of_filter);
        (void)kap_silence_describe_no_match(&s, &of_silence);
        check_text(cases[i].filter, &of_filter, cases[i].correction);
        check_text(cases[i].filter, &of_silence, cases[i].correction);
        assert_int_equal(kap_silence_describe_match_all(&s, &of_breadth), cases[i].matches_all);
        kap_silence_done(&s);
        kap_alert_filter_free(filter);
    }
}

TEST(matchers_that_accept_a_common_value_never_contradict_each_other)
{
    static const char *const pieces[] = { "a", "A", "b", ".", ".*", "a?", "b*", "a+", "\\.", "|", "[ab]", "a{0}" };
    static const char *const values[] = { "", "a", "A", "b", ".", "aa", "ab", "Ab", "ba", "a.", "aab" };
    struct kap_random r;
    size_t nreported = 0;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 2000; i++) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_matcher m[2];
        struct kap_error err;
        for (size_t k = 0; k < KAP_COUNT(m); k++) {
            const char *flags = kap_random_below(&r, 4) ? "" : "(?i)";
            const char *first = pieces[kap_random_below(&r, KAP_COUNT(pieces))];
            const char *second = kap_random_below(&r, 2) ? "" : pieces[kap_random_below(&r, KAP_COUNT(pieces))];
            const bool is_regex = kap_random_below(&r, 4), is_equal = kap_random_below(&r, 4);
            const struct kap_str value = kap_str(kap_arena_printf(arena, "%s%s%s", flags, first, second));
            OK(kap_matcher_make(KAP_STR("host"), value, is_regex, is_equal, arena, &m[k], &err), &err);
        }
        const bool is_reported = kap_matchers_describe_mistake(m, KAP_COUNT(m), &text);
        for (size_t k = 0; k < KAP_COUNT(values) && is_reported; k++)
            if (kap_matcher_matches_value(&m[0], kap_str(values[k])) &&
                kap_matcher_matches_value(&m[1], kap_str(values[k])))
                fail_msg("%s and %s both accept \"%s\"", m[0].value.p, m[1].value.p, values[k]);
        nreported += is_reported;
        kap_matcher_done(&m[0]);
        kap_matcher_done(&m[1]);
    }
    assert_in_range(nreported, 200, 1800);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}

TEST(a_window_from_the_morning_to_an_earlier_hour_is_taken_for_one_of_the_12_hour_clock)
{
    static const struct {
        int from_minute, to_minute;
        const char *warning;
    } cases[] = {
        { 9 * 60, 5 * 60 + 30, "the window from 09:00 lasts until 05:30 of the next day: did you mean 17:30?" },
        { 12 * 60, 60, "the window from 12:00 lasts until 01:00 of the next day: did you mean 13:00?" },
        { 9 * 60, 17 * 60, "" },
        { 22 * 60, 6 * 60, "" },
        { 9 * 60, 0, "" },
        { 9 * 60, 9 * 60, "" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf warning = { 0 };
        struct kap_window window = { KAP_WINDOW_WEEKDAYS, cases[i].from_minute, cases[i].to_minute };
        const struct kap_silence s = { .windows = &window, .nwindows = 1 };
        assert_int_equal(kap_silence_describe_12_hour_window(&s, &warning), cases[i].warning[0] != '\0');
        assert_string_equal(warning.p ? warning.p : "", cases[i].warning);
    }
}
