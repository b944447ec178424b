#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/text/diff.h"

/* One character for each line: "-" and it, "+" and it, " " and it, "@" for what is left out. */
static void differ(const char *a, const char *b, size_t around, const char *want)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_lines before = kap_lines_of(kap_str(a)), after = kap_lines_of(kap_str(b));
    struct kap_diff d = kap_diff(&before, &after, around);
    for (size_t i = 0; i < d.n; i++)
        kap_buf_addf(&out, "%c%.*s", d.v[i].sign, KAP_STR_ARG(d.v[i].text));
    assert_string_equal(kap_buf_str(&out).p, want);
    kap_free(d.v);
    kap_free(before.v);
    kap_free(after.v);
}

TEST(it_shows_what_goes_and_comes_with_its_surroundings)
{
    differ("", "", 2, "");
    differ("a\nb\n", "a\nb\n", 2, "");
    differ("", "a\n", 2, "+a");
    differ("a\n", "", 2, "-a");
    differ("a\nb\nc\n", "a\nx\nc\n", 2, " a-b+x c");
    differ("1\n2\n3\n4\n5\n6\n7\n8\n9\n", "1\nX\n3\n4\n5\n6\n7\n9\n", 2, " 1-2+X 3 4@ 6 7-8 9");
    differ("1\n2\n3\n4\n5\n", "1\n2\n3\nX\n5\n", 1, "@ 3-4+X 5");
    differ("1\n2\n3\n4\n5\n", "1\n2\n3\nX\n5\n", 0, "@-4+X@");
    differ("a\nb\nc\nd\n", "b\nc\nd\ne\n", 3, "-a b c d+e");
    differ("a\nb\n", "x\ny\n", 3, "-a-b+x+y");
    differ("a", "a\n\n", 3, " a+");
}

/* ---- the fewest lines ---- */

enum { MOST = 60 };

static size_t longest_common(const struct kap_lines *a, const struct kap_lines *b)
{
    size_t t[MOST + 1][MOST + 1] = { 0 };
    for (size_t i = a->n; i-- > 0;)
        for (size_t k = b->n; k-- > 0;)
            t[i][k] = kap_str_eq(a->v[i], b->v[k]) ? t[i + 1][k + 1] + 1 : KAP_MAX(t[i + 1][k], t[i][k + 1]);
    return t[0][0];
}

static void write_lines(struct kap_random *r, size_t n, uint32_t letters, struct kap_buf *out)
{
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(out, "%c\n", (char)('a' + kap_random_below(r, letters)));
}

/* Both texts can be read from it; the number of lines that stay is returned. */
static size_t check_texts(struct kap_str a, struct kap_str b, const struct kap_diff *d)
{
    KAP_AUTO_BUF struct kap_buf left = { 0 };
    KAP_AUTO_BUF struct kap_buf right = { 0 };
    size_t same = 0;
    for (size_t i = 0; i < d->n; i++) {
        if (d->v[i].sign != '+')
            kap_buf_addf(&left, "%.*s\n", KAP_STR_ARG(d->v[i].text));
        if (d->v[i].sign != '-')
            kap_buf_addf(&right, "%.*s\n", KAP_STR_ARG(d->v[i].text));
        same += d->v[i].sign == ' ';
    }
    if (d->n) { /* nothing is said of equal ones */
        STR_EQ(kap_buf_str(&left), a.p);
        STR_EQ(kap_buf_str(&right), b.p);
    }
    return same;
}

static void compare_random(struct kap_random *r, size_t most, uint32_t letters, bool fewest)
{
    KAP_AUTO_BUF struct kap_buf a = { 0 };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    write_lines(r, kap_random_below(r, (uint32_t)most + 1), letters, &a);
    write_lines(r, kap_random_below(r, (uint32_t)most + 1), letters, &b);
    struct kap_lines before = kap_lines_of(kap_buf_str(&a)), after = kap_lines_of(kap_buf_str(&b));
    struct kap_diff d = kap_diff(&before, &after, SIZE_MAX);
    const size_t same = check_texts(kap_buf_str(&a), kap_buf_str(&b), &d);
    if (fewest && d.n)
        assert_int_equal(same, longest_common(&before, &after));
    kap_free(d.v);
    kap_free(before.v);
    kap_free(after.v);
}

TEST(it_holds_both_texts_and_as_many_equal_lines_as_can_be)
{
    struct kap_random r;
    kap_random_seed(&r, 7);
    for (uint32_t round = 0; round < 3000; round++)
        compare_random(&r, round % MOST, 1 + round % 9, true);
}

/* So long and unlike each other that not every way is tried. */
TEST(it_holds_both_long_texts)
{
    struct kap_random r;
    kap_random_seed(&r, 8);
    for (uint32_t round = 0; round < 6; round++)
        compare_random(&r, 6000, 2 + 4 * round, false);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
