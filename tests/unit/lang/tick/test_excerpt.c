#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/tick/tick.h"
#include "test.h"

#include <stdio.h>

#include <stdarg.h>

TEST(the_caret_stands_below_the_place)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    assert_true(kap_tick_error_excerpt(&b, KAP_STR("stream\n\t|frm()\n"),
                                       "invalid TICKscript: line 2 char 3: no method", NULL));
    assert_string_equal(b.p, "    2 | \t|frm()\n      | \t ^\n");
    kap_buf_reset(&b);
    assert_true(kap_tick_error_excerpt(&b, KAP_STR("\xC3\xA9 $"), "unexpected '$' line 1 char 4 in", NULL));
    assert_string_equal(b.p, "    1 | \xC3\xA9 $\n      |   ^\n");
    kap_buf_reset(&b);
    assert_true(kap_tick_error_excerpt(&b, KAP_STR("a\n"), "unexpected EOF line 2 char 1 in", NULL));
    assert_string_equal(b.p, "    2 | \n      | ^\n");
}

TEST(what_other_languages_write_is_reported)
{
    static const char *const cases[][3] = {
        { "a && b", "3", "did you mean AND?" },
        { "a or b", "3", "did you mean OR?" },
        { "a <> b", "4", "did you mean !=?" },
        { "a = b", "3", "did you mean ==?" },
        { "# a", "1", "did you mean //?" },
        { "1e3", "2", "numbers are written in full: 1000.0" },
        { "a order b", "3", "^\n" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char message[80];
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        (void)snprintf(message, sizeof message, "parser: unexpected x line 1 char %s in", cases[i][1]);
        assert_true(kap_tick_error_excerpt(&b, kap_str(cases[i][0]), message, NULL));
        assert_non_null(strstr(b.p, cases[i][2]));
        assert_int_equal(strstr(b.p, "did you") != NULL, cases[i][2][0] == 'd');
    }
}

TEST(long_lines_are_cut)
{
    char text[2001];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = 0;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    assert_true(kap_tick_error_excerpt(&b, kap_str(text), "line 1 char 1900", NULL));
    assert_true(b.n < 400);
    const char *second = strchr(b.p, '\n') + 1;
    assert_int_equal(strchr(second, '^') - second, 8 + 80);
}

TEST(messages_without_a_place_get_none)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    assert_false(kap_tick_error_excerpt(&b, KAP_STR("x"), "task does nothing", NULL));
    assert_false(kap_tick_error_excerpt(&b, KAP_STR("x"), "line 7 char 1: beyond the end", NULL));
    assert_false(kap_tick_error_excerpt(&b, KAP_STR("x"), "line 1 char 99: beyond the end", NULL));
    assert_false(kap_tick_error_excerpt(&b, KAP_STR("x"), "line of reasoning, line 0 char 0", NULL));
    assert_int_equal(b.n, 0);
}

TEST(a_hint_reports_the_place_that_the_message_does_not)
{
    const struct kap_tick_hint hint = { .line = 2, .character = 3 };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    assert_true(
        kap_tick_error_excerpt(&b, KAP_STR("stream\n\t|window()\n"), "window must have either every or period", &hint));
    assert_string_equal(b.p, "    2 | \t|window()\n      | \t ^\n");
    kap_buf_reset(&b);
    assert_true(kap_tick_error_excerpt(&b, KAP_STR("stream\n\t|window()\n"), "line 1 char 1: no", &hint));
    assert_string_equal(b.p, "    1 | stream\n      | ^\n");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
