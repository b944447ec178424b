#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/tick/secrets.h"
#include "lang/tick/tick.h"
#include "test.h"

#include <stdarg.h>

static char *format(const char *text)
{
    struct kap_tick_script *s = NULL;
    struct kap_error err;
    struct kap_buf b = { 0 };
    if (kap_tick_parse(kap_str(text), &s, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    kap_tick_format(s, &b);
    kap_tick_script_free(s);
    return kap_buf_take(&b);
}

static void assert_formats_once(const char *text, const char *expected)
{
    KAP_AUTO_FREE char *once = format(text);
    assert_string_equal(once, expected);
}

static void assert_formats(const char *text, const char *expected)
{
    assert_formats_once(text, expected);
    KAP_AUTO_FREE char *once = format(text);
    KAP_AUTO_FREE char *twice = format(once);
    assert_string_equal(twice, once);
}

TEST(chains_are_laid_out)
{
    assert_formats("stream|from().measurement('m').groupBy('a','b')|window()@udf().x(1)",
                   "stream\n    |from()\n        .measurement('m')\n        .groupBy('a', 'b')\n    "
                   "|window()\n    @udf()\n"
                   "        .x(1)\n");
    assert_formats("a|join(b,c).as('x')\nvar d=a.period\n",
                   "a\n    |join(b, c)\n        .as('x')\n\nvar d = a\n        .period\n");
    assert_formats("", "");
}

TEST(literals_keep_their_spelling)
{
    assert_formats("var a=0.50", "var a = 0.5\n");
    assert_formats("var a=5.0", "var a = 5.0\n");
    assert_formats("var a=007", "var a = 07\n");
    assert_formats("var a=3600s", "var a = 3600s\n");
    assert_formats("var a=1h60m", "var a = 1h\n\n60m\n");
    assert_formats("var a=/a\\/b\\\\d/", "var a = /a\\/b\\\\d/\n");
    assert_formats("var a='it\\'s'", "var a = 'it\\'s'\n");
    assert_formats("var a='''it's\n'''", "var a = '''it's\n'''\n");
    assert_formats("var a=''''''", "var a = ''''''\n");
    assert_formats("var a='' ", "var a = ''\n");
    assert_formats("var a=[*,b,'c',]", "var a = [*, b, 'c']\n");
    assert_formats("var a int", "var a int\n");
    assert_formats("dbrp \"a\\\"\".\"b\"", "dbrp \"a\\\"\".\"b\"\n");
    assert_formats("var a = \xC3\xA9t\xC3\xA9", "var a = \xC3\xA9t\xC3\xA9\n");
}

TEST(operators_and_parentheses)
{
    assert_formats("var a=(1+2)*3", "var a = (1 + 2) * 3\n");
    assert_formats("var a=((1+2))*3", "var a = (1 + 2) * 3\n");
    assert_formats("var a=(5)", "var a = 5\n");
    assert_formats("var a=lambda:!(\"a\" AND-\"b\">=1)", "var a = lambda: !(\"a\" AND -\"b\" >= 1)\n");
    assert_formats("var a=lambda:\"a\"!~/x/", "var a = lambda: \"a\" !~ /x/\n");
    assert_formats("var a=lambda:\"a\" AND\n\"b\"", "var a = lambda: \"a\" AND\n\"b\"\n");
    assert_formats("var a=lambda:\"a\"\n+ \"b\"", "var a = lambda: \"a\" +\n\"b\"\n");
    /* Behind a regular expression or a star no operator is understood. */
    assert_formats("var a=(/x/)+f((/x/))", "var a = (/x/) + f(/x/)\n");
    assert_formats("var a=(-(*))-(b)*2", "var a = (-*) - b * 2\n");
    assert_formats("x|f(lambda:a,\nlambda:if(b,1,2))",
                   "x\n    |f(\n        lambda: a,\n        lambda: if(b, 1, 2)\n    )\n");
}

/* Statements have no end mark: without their parentheses these would run together. */
TEST(neighbours_stay_apart)
{
    assert_formats("5 (-3)", "5\n\n(-3)\n");
    assert_formats("var a int (*)", "var a int\n\n(*)\n");
    assert_formats("5 (/x/)", "5\n\n(/x/)\n");
    assert_formats("a@b -5", "a\n    @b\n\n-5\n");
    assert_formats("(a) (b + c)", "(a)\n\n(b + c)\n");
    assert_formats("var x = -(a) (b)", "var x = -a\n\nb\n");
}

/* Arguments have lines of their own when the last one began on another line; so what was on one line comes out
 * otherwise when it is formatted again, as with the reference. */
TEST(breaks_are_the_users)
{
    assert_formats_once("a|join(stream|from())", "a\n    |join(stream\n            |from())\n");
    assert_formats_once("a\n|join(\nstream\n|from())", "a\n    |join(\n        stream\n            |from()\n    )\n");
    assert_formats_once("a|join(stream|from(),\nb)",
                        "a\n    |join(\n        stream\n            |from(),\n        b\n    )\n");
    assert_formats_once("a|f(b.c, d)", "a\n    |f(b\n                .c, d)\n");
    assert_formats_once("var a = f(b.c) + 1 + 2", "var a = f(b\n            .c) + 1 + 2\n");
    assert_formats_once("var a = 'x\ny' + 'z'", "var a = 'x\ny' +\n'z'\n");
}

TEST(comments_stay)
{
    assert_formats(
        "// head\n//   indented\n//\n// two\n\n// apart\nstream // after\n|from() // from\n.m('m') // end\n",
        "// head\n//   indented\n//\n// two\n\n// apart\nstream\n    // after\n    |from()\n        // from\n"
        "        .m('m')\n\n// end\n\n");
    assert_formats("var x = 5 // five\nvar y = 6", "var x = 5\n\n// five\nvar y = 6\n");
    assert_formats("// only", "// only\n\n");
}

/* The reference drops some of these; here they stay. */
TEST(comments_in_odd_places_stay)
{
    static const char *const scripts[] = {
        "x|f( // a\n)",
        "x|f(1 // a\n, 2)",
        "x|f(\n// a\n1 + 2\n)",
        "x|f(-( // a\n5))",
        "x|f(a, -( // b\n5), c)",
        "var x = 1 // a\n+ 2",
        "var x = lambda: // a\n!// b\n\"c\"",
        "var // a\nx // b\nint",
        "var x = [ // a\n'b', // c\n'd' // e\n]",
        "dbrp // a\n\"b\" // c\n. // d\n\"e\" // f",
        "x // a\n| // b\nf // c\n( // d\n) // e",
        "var x = ( // a\n1 + 2) * 3",
        "var x = f( // a\n1) + 2",
        "var x = 1 + -( // a\n5)",
        "x|f(( // a\ny), z)",
        "x|f(lambda: a + // b\nc)",
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        KAP_AUTO_FREE char *once = format(scripts[i]);
        KAP_AUTO_FREE char *twice = format(once);
        for (const char *c = strstr(scripts[i], "// "); c; c = strstr(c + 1, "// ")) {
            const char comment[] = { '/', '/', ' ', c[3], '\n', 0 };
            assert_non_null(strstr(once, comment));
            assert_non_null(strstr(twice, comment));
        }
    }
}

TEST(secrets_are_hidden_after_a_byte_order_mark)
{
    static const struct kap_node_type *const no_nodes[] = { NULL };
    static const char *const cases[][2] = {
        { "\xEF\xBB\xBFvar token = 'hunter2'\nvar x = 'y'\n", "\xEF\xBB\xBFvar token = '***'\nvar x = 'y'\n" },
        { "\xEF\xBB\xBFvar x = 'hunter2' )", "\xEF\xBB\xBFvar x = '***' )" }, /* This script cannot be parsed. */
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_map *secret_vars = kap_map_new();
        (void)kap_map_put(secret_vars, KAP_STR("token"), secret_vars);
        kap_tick_hide_secrets(kap_str(cases[i][0]), &(struct kap_registry){ .nodes = no_nodes }, secret_vars, &out);
        kap_map_free(secret_vars);
        assert_string_equal(out.p, cases[i][1]);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
