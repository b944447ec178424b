#include "test.h"

#include "base/memory/mem.h"
#include "base/text/text.h"
#include "lang/lambda/regex.h"
#include "seeded.h"
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static struct kap_regex *compile(const char *pattern)
{
    struct kap_error err;
    struct kap_regex *re;
    if (kap_regex_new(kap_str(pattern), &re, &err) != KAP_OK)
        fail_msg("%s: %s", pattern, err.msg);
    return re;
}

TEST(test_match)
{
    static const struct {
        const char *pattern, *text;
        bool match;
    } cases[] = {
        { "^web", "web-01", true },
        { "org$", "x.org\n", false },
        { "(?m)org$", "x.org\ny", true },
        { "(?m)^y", "x\ny", true },
        { "^y", "x\ny", false },
        { "(?m)^$", "a\n", true },
        { "a.b", "a\nb", false },
        { "(?s)a.b", "a\nb", true },
        { "(?i)WEB", "web", true },
        { "(?i:A)B", "aB", true },
        { "(?i:A)B", "ab", false },
        { "\\d", "\xd9\xa3", false },
        { "\\s", "\v", false },
        { "[[:space:]]", "\v", true },
        { "[^\\S]", "x", false },
        { "[\\S]", " ", false },
        { "\\p{L}{6}", "zażółć", true },
        { "\\p{Greek}", "a", false },
        { "\\p{Greek}", "\xce\xb1", true },
        { "\\PL", "1", true },
        { "\\pL", "1", false },
        { "[\\p{^L}]", "1", true },
        { "\\bexample\\b", "an example.", true },
        { "\\Qa.b\\E+", "a.bbb", true },
        { "\\Qa.b\\E", "axb", false },
        { "\\x41\\x{42}\\103", "ABC", true },
        { "a{,2}", "a{,2}", true },
        { "a{2,3}$", "aaa", true },
        { "x{2}{", "xx{", true },
        { "[]a]", "]", true },
        { "[^]a]", "]", false },
        { "[a-]", "-", true },
        { "[[:^alpha:]]", "1", true },
        { "(?P<n>a)(b)?", "a", true },
        { "^*x", "x", true },
        { "(|a)*b", "aab", true },
        { "(?U)a+", "aa", true },
        { "\\z", "", true },
        { "\\B", "aéb", false },
        { "\\v", "\n", false },
        { "\\Q\\C(?<\\E\\\\C", "\\C(?<\\C", true },
        { "[][:digit:](?<]", "P", false },
        { "^\\p{Grek}[\\P{Grek}]\\p{^Cn}\\p{Lc}$", "αa1b", true },
        { "\\P{^Grek}|\\p{Cn}", "a1", false },
        { "\\p{greek}[\\p{LU}]\\pl", "αAb", true },
        { "^\\pL{1,100}$", "zażółć", true }, /* more than the first budget of memory */
        { "(ab|a)c*b", "ab", true },
        { "(?i)\\W", "ks", false },
        { "a|", "", true },
        { "()", "", true },
        { "\\/", "/", true },
        { "\xff?", "x", false },
        { "\\.\\-\\_", ".-_", true },
        { "^M.nchen$", "M\xfcnchen", true }, /* Latin-1: each such byte is a character */
        { "(?P<a>x)|(?P<a>y)", "y", true },
        { "(?i)stra\xc3\x9f"
          "e",
          "STRA\xe1\xba\x9e"
          "E",
          true },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_error err;
        struct kap_regex *re;
        bool match = false;
        if (strcmp(cases[i].pattern, "\xff?") == 0) {
            FAILS(kap_regex_new(kap_str("\xff?"), &re, &err), &err, "error parsing regexp: invalid UTF-8: `\xff?`");
            continue;
        }
        re = compile(cases[i].pattern);
        OK(kap_regex_match(re, kap_str(cases[i].text), &match, &err), &err);
        if (match != cases[i].match)
            fail_msg("/%s/ on \"%s\": %d", cases[i].pattern, cases[i].text, match);
        kap_regex_unref(re);
    }
}

TEST(test_errors)
{
    static const char *const cases[][2] = {
        { "ab(", "missing closing ): `ab(`" },
        { "a(b))", "unexpected ): `a(b))`" },
        { "[a", "missing closing ]: `[a`" },
        { "[b-a]", "invalid character class range: `b-a`" },
        { "[[:foo:]]", "invalid character class range: `[:foo:]`" },
        { "*a", "missing argument to repetition operator: `*`" },
        { "a|+?", "missing argument to repetition operator: `+?`" },
        { "|{2,1}", "invalid repeat count: `{2,1}`" },
        { "a**", "invalid nested repetition operator: `**`" },
        { "a{2}{3}", "invalid nested repetition operator: `{2}{3}`" },
        { "a++", "invalid nested repetition operator: `++`" },
        { "a{1001}", "invalid repeat count: `{1001}`" },
        { "a{3,2}", "invalid repeat count: `{3,2}`" },
        { "(a{500}){3}", "invalid repeat count: `{3}`" },
        { "(?=a)", "invalid or unsupported Perl syntax: `(?=`" },
        { "(?<=a)", "invalid or unsupported Perl syntax: `(?<`" },
        { "(?i\xc3\xa9)", "invalid or unsupported Perl syntax: `(?i\xc3\xa9`" },
        { "(?x)", "invalid or unsupported Perl syntax: `(?x`" },
        { "(a)\\1", "invalid escape sequence: `\\1`" },
        { "\\Z", "invalid escape sequence: `\\Z`" },
        { "\\p{Nope}", "invalid character class range: `\\p{Nope}`" },
        { "\\x{110000}", "invalid escape sequence: `\\x{110000`" },
        { "a\\C", "invalid escape sequence: `\\C`" },
        { "(?<n>a", "missing closing ): `(?<n>a`" },
        { "(?P<n", "invalid named capture: `(?P<n`" },
        { "(?P<a b>x)", "invalid named capture: `(?P<a b>`" },
        { "a\\", "trailing backslash at end of expression: ``" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_error err;
        struct kap_regex *re;
        KAP_AUTO_FREE char *want = kap_asprintf("error parsing regexp: %s", cases[i][1]);
        if (kap_regex_new(kap_str(cases[i][0]), &re, &err) == KAP_OK)
            fail_msg("%s was accepted", cases[i][0]);
        assert_string_equal(err.msg, want);
    }
}

TEST(test_replace)
{
    static const char *const cases[][4] = {
        { "[aeiou]", "Hello, World", "*", "H*ll*, W*rld" },
        { "(\\w+), (\\w+)", "Hello, World", "$2 $1", "World Hello" },
        { "(?P<w>b)", "abc", "<${w}>", "a<b>c" },
        { "x*", "xxabcxx", "-", "-a-b-c-" },
        { "a", "banana", "$$", "b$n$n$" },
        { "(a)", "banana", "$1x", "bnn" },
        { "(a)", "banana", "${1}x", "baxnaxnax" },
        { "(a)|n", "ban", "[$1$9]", "b[a][]" },
        { "a", "a", "$", "$" },
        { "a", "a", "${", "${" },
        { "", "\xc5\xbc", ".", ".\xc5\xbc." },
        { "(?<n>x)|(?<n>\\pL)", "xy", "<$n>", "<x><y>" },
        { "^", "ab", "x", "xab" },
        { "[^a-z](.)",
          "a\xfc\xfd"
          "b",
          "<$0|$1>", "a<\xfc\xfd|\xfd>b" },
        { "(?P<n>x)|(?P<n>y)", "xy", "<$n>", "<x><y>" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_error err;
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_regex *re = compile(cases[i][0]);
        OK(kap_regex_replace(re, kap_str(cases[i][1]), kap_str(cases[i][2]), &out, &err), &err);
        STR_EQ(kap_buf_str(&out), cases[i][3]);
        kap_regex_unref(re);
    }
}

/* RE2 needs hundreds of thousands of instructions for each of these patterns. */
static const char *const large_patterns[] = { "^[\\pL\\pN_-]{1,255}$", "(?i)^[\\pL\\pN_-]{1,1000}$",
                                              "^\\PN{1,500}\\p{Greek}{0,500}$", "^(\\pL{1,500})\\Q" };

static long get_peak_kib(void)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_maxrss;
}

/* Memory is the measure, as it does not depend on the machine's speed. A child process has a peak of its own, and
 * reports its growth in MiB as its exit code. */
TEST(test_large_patterns_are_cheap_to_define)
{
    const pid_t child = fork();
    if (child == 0) {
        kap_regex_unref(compile("(?i)\\pL"));
        const long before_kib = get_peak_kib();
        for (size_t i = 0; i < KAP_COUNT(large_patterns); i++)
            kap_regex_unref(compile(large_patterns[i]));
        _exit((int)KAP_MIN((get_peak_kib() - before_kib) / 1024, 255L));
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_in_range(WEXITSTATUS(status), 0, 16);
}

TEST(test_large_patterns_match_and_have_their_groups)
{
    static const char *const patterns[] = { "^(?<user>[\\pL\\pN_-]{1,255})@(.)", "(?i)^(?<user>\\pL{1,20})@(.)",
                                            "^(?<user>\\pL{1,20})@(.)\\Q" };
    for (size_t i = 0; i < KAP_COUNT(patterns); i++) {
        struct kap_error err;
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_regex *re = compile(patterns[i]);
        OK(kap_regex_replace(re, KAP_STR("zoë@a"), KAP_STR("$2:$user"), &out, &err), &err);
        STR_EQ(kap_buf_str(&out), "a:zoë");
        kap_regex_unref(re);
    }
}

TEST(test_a_pattern_beyond_the_budget_fails_each_match)
{
    KAP_AUTO_BUF struct kap_buf pattern = { 0 };
    for (int i = 0; i < 20; i++)
        kap_buf_adds(&pattern, "\\PL{1000}");
    struct kap_regex *re = compile(pattern.p);
    for (int i = 0; i < 2; i++) {
        struct kap_error err;
        bool match;
        assert_int_equal(kap_regex_match(re, KAP_STR("1"), &match, &err), KAP_EINVAL);
        assert_non_null(strstr(err.msg, "expression too large"));
    }
    kap_regex_unref(re);
}

static double seconds(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

/* Patterns that take a backtracking matcher ages: each answers soon, and as Go does. */
TEST(test_catastrophic)
{
    static const char *const patterns[] = {
        "(a+)+$",         "(a|aa)+$", "(a|a?)+b",     "(.*)*(.*)*(.*)*x$",
        "([a-z]+)*=",     "(x+x+)+y", "(((a*)*)*)*b", "^(([a-z])+.)+[A-Z]([a-z])+$",
        "(a?){60}a{60}$",
    };
    char text[60001];
    memset(text, 'a', sizeof text - 1);
    text[sizeof text - 1] = 0;
    text[50] = '!';
    for (size_t i = 0; i < KAP_COUNT(patterns); i++) {
        struct kap_error err;
        bool match = true;
        struct kap_regex *re = compile(patterns[i]);
        const double start = seconds();
        OK(kap_regex_match(re, kap_strn(text, 51), &match, &err), &err);
        assert_false(match);
        OK(kap_regex_match(re, kap_strn(text, 60000), &match, &err), &err);
        assert_int_equal(match, strchr(patterns[i], '$') && patterns[i][0] == '(' && patterns[i][1] == 'a');
        if (seconds() - start > 10)
            fail_msg("%s took %.1f s", patterns[i], seconds() - start);
        kap_regex_unref(re);
    }
}

/* A thousand matches of a hard pattern with 1,000 bytes each are fast too. */
TEST(test_linear_again_and_again)
{
    char text[1001];
    memset(text, 'a', sizeof text - 1);
    text[sizeof text - 1] = '!';
    struct kap_regex *re = compile("(a+)+$");
    const double start = seconds();
    for (int i = 0; i < 1000; i++) {
        struct kap_error err;
        bool match = true;
        OK(kap_regex_match(re, kap_strn(text, sizeof text), &match, &err), &err);
        assert_false(match);
    }
    if (seconds() - start > 10)
        fail_msg("1,000 matches took %.1f s", seconds() - start);
    kap_regex_unref(re);
}

/* A hard pattern replaces the same groups and invalid bytes in a long text as in a short one. */
TEST(test_replace_without_backtracking)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, once = { 0 }, out = { 0 };
    struct kap_error err;
    bool match;
    struct kap_regex *re = compile("(?P<n>(a+)+)(x)?b");
    for (int i = 0; i < 5000; i++)
        kap_buf_addc(&text, 'a');
    kap_buf_adds(&text, "c-\xff-aab \xc3\xbc aaxb");
    OK(kap_regex_replace(re, KAP_STR("c-\xff-aab \xc3\xbc aaxb"), KAP_STR("<$n|$3>"), &once, &err), &err);
    STR_EQ(kap_buf_str(&once), "c-\xff-<aa|> \xc3\xbc <aa|x>");
    OK(kap_regex_match(re, kap_strn(text.p, 5001), &match, &err), &err);
    assert_false(match);
    OK(kap_regex_replace(re, kap_buf_str(&text), KAP_STR("<$n|$3>"), &out, &err), &err);
    STR_EQ(kap_strn(out.p + 5000, out.n - 5000), once.p);
    kap_regex_unref(re);
}

static void add_random_pattern(struct kap_random *r, int depth, struct kap_buf *out)
{
    for (uint64_t n = 1 + kap_random_below(r, 3); n > 0; n--) {
        const uint64_t kind = kap_random_below(r, 8);
        if (kind < 2 && depth > 0) {
            kap_buf_adds(out, ONE_OF(r, "(", "(", "(?:", "(?i:", "(?<n>", "(?P<n>", "(?sm:", "(?-i:", "(|"));
            add_random_pattern(r, depth - 1, out);
            kap_buf_addc(out, ')');
        } else if (kind == 2) {
            kap_buf_adds(out, ONE_OF(r, "[", "[^"));
            for (uint64_t items = 1 + kap_random_below(r, 3); items > 0; items--)
                kap_buf_adds(out, ONE_OF(r, "a", "b-k", "-", "]", "[", ":", ".", "é", "\\s", "\\S", "\\w", "\\W", "\\d",
                                         "[:upper:]", "[:space:]", "\\pZ", "\\p{Pd}"));
            kap_buf_addc(out, ']');
        } else if (kind == 3) {
            kap_buf_adds(out, ONE_OF(r, "^", "$", "\\b", "\\B", "\\A", "\\z", "(?i)", "(?m)", "(?U)", "\\v", "\\12",
                                     "a{,2}", "a{01}"));
        } else {
            kap_buf_adds(out, ONE_OF(r, "a", "a", "b", "k", "é", ".", "\\d", "\\D", "\\s", "\\S", "\\w", "\\W", "\\n",
                                     "\\-", "\\x41", "\\pZ", "\\p{Pc}", "\\p{Zs}"));
        }
        if (kap_random_below(r, 3) == 0)
            kap_buf_adds(out, ONE_OF(r, "*", "+", "?", "*?", "+?", "??", "{2}", "{0,2}", "{1,}", "{1,2}?"));
        if (kap_random_below(r, 6) == 0)
            kap_buf_addc(out, '|');
    }
}

static void add_random_text(struct kap_random *r, struct kap_buf *out)
{
    for (uint64_t n = kap_random_below(r, 8); n > 0; n--)
        kap_buf_adds(out, ONE_OF(r, "a", "a", "b", "A", "k", "1", " ", "-", "]", "\n", "\r", "\v", "é", "É", "\u212a",
                                 "\xff", "\xe2\x84"));
}

static char *replace_all(const struct kap_regex *re, struct kap_str text, const char *with)
{
    struct kap_error err;
    struct kap_buf out = { 0 };
    OK(kap_regex_replace(re, text, kap_str(with), &out, &err), &err);
    return kap_buf_take(&out);
}

/* A match, a replacement without groups and one with groups each take their own way through RE2. */
static void check_ways_agree(const struct kap_regex *re, struct kap_str text)
{
    struct kap_error err;
    bool match;
    OK(kap_regex_match(re, text, &match, &err), &err);
    KAP_AUTO_FREE char *without_groups = replace_all(re, text, "<>");
    KAP_AUTO_FREE char *with_groups = replace_all(re, text, "<$missing>");
    assert_string_equal(without_groups, with_groups);
    assert_int_equal(match, strchr(with_groups, '<') != NULL);
}

/* Each invalid byte matches like U+FFFD, but is copied as it is. */
static void check_invalid_bytes(const struct kap_regex *re, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf repaired_text = { 0 }, repaired_result = { 0 };
    KAP_AUTO_FREE char *unchanged = replace_all(re, text, "$0");
    STR_EQ(text, unchanged);
    kap_text_add_valid(&repaired_text, text);
    KAP_AUTO_FREE char *got = replace_all(re, text, "<$0|$1|$2|$n>");
    KAP_AUTO_FREE char *want = replace_all(re, kap_buf_str(&repaired_text), "<$0|$1|$2|$n>");
    kap_text_add_valid(&repaired_result, kap_str(got));
    STR_EQ(kap_buf_str(&repaired_result), want);
}

static void check_random_pattern(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf pattern = { 0 };
    struct kap_regex *re;
    do {
        kap_buf_reset(&pattern);
        add_random_pattern(r, 2, &pattern);
    } while (kap_regex_new(kap_buf_str(&pattern), &re, NULL) != KAP_OK);
    for (int i = 0; i < 10; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        add_random_text(r, &text);
        check_ways_agree(re, kap_buf_str(&text));
        check_invalid_bytes(re, kap_buf_str(&text));
    }
    kap_regex_unref(re);
}

TEST(test_random_patterns_match_and_replace_consistently)
{
    for_seeds(2000, check_random_pattern);
}

TEST(test_a_pattern_with_a_unicode_class_is_compiled_once)
{
    static const char *const patterns[] = { "^\\pL{1,9}$", "^\\PN{1,9}$" };
    for (size_t i = 0; i < KAP_COUNT(patterns); i++) {
        struct kap_regex *first = compile(patterns[i]), *second = compile(patterns[i]);
        assert_ptr_equal(first, second);
        kap_regex_unref(first);
        kap_regex_unref(second);
    }
}

TEST(test_shared)
{
    struct kap_regex *re = compile("a/b");
    struct kap_regex *again = kap_regex_ref(re);
    kap_regex_unref(re);
    STR_EQ(kap_regex_pattern(again), "a/b");
    kap_regex_unref(again);
    kap_regex_unref(NULL);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
