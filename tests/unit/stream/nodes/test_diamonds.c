/* Graphs with very many paths: each node must be visited once. Code that follows every path would never end here. */
#include "test.h"
#include "script.h"

#include "stream/runtime/instance.h"
#include "stream/runtime/amplification.h"

/* `level` is there `n` times: '@' is the number of each, '#' that of the one before, in `last` the latest. */
static char *script(int n, const char *first, const char *level, const char *last)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, first);
    for (int i = 1; i <= n + 1; i++)
        for (const char *p = i <= n ? level : last; *p; p++)
            if (*p == '@' || *p == '#')
                kap_buf_addf(&b, "%d", *p == '@' ? i : i - 1);
            else
                kap_buf_addc(&b, *p);
    return kap_strndup(b.p, b.n);
}

TEST(each_node_is_looked_at_once)
{
    static const struct {
        const char *first, *level, *last;
    } cases[] = {
        { "var a0 = stream|from()\n", "var a@ = a#|union(a#|where(lambda: TRUE))\n", "a#|log()\n" },
        { "var a0 = stream|from()|barrier().idle(1s).delete(TRUE)\n",
          "var a@ = a#|union(a#|eval(lambda: 1).as('n').keep())\n", "a#|window().period(1s).every(1s)|sum('v')\n" },
        { "var a0 = stream|from()|window().period(1s).every(1s)\n",
          "var a@ = a#|where(lambda: TRUE)|union(a#|where(lambda: FALSE), a#)\n", "a#|trickle()|log()\n" },
        { "var a0 = stream|from()\n", "var a@ = a#|join(a#|shift(1s)).as('l', 'r')\n",
          "a#|alert().crit(lambda: TRUE)\n" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *text = script(60, cases[i].first, cases[i].level, cases[i].last);
        struct kap_runner *rig = script_rig(text);
        kap_runner_finish(rig);
        kap_runner_free(rig);
    }
}

/* A group ends below a union when nothing above has it any more, however many ways lead up. */
TEST(the_end_of_a_group_gets_through)
{
    KAP_AUTO_FREE char *text = script(10, "var a0 = stream|from().groupBy('h')|barrier().period(1s).delete(TRUE)\n",
                                      "var a@ = a#|where(lambda: \"v\" > 9)|union(a#|where(lambda: \"v\" > 9))\n",
                                      "a#|log()\n");
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(text);
    kap_runner_collect(rig, "log43", &out);
    script_write(rig, "m,h=a v=1 1000000000\n");
    kap_runner_advance(rig, INT64_C(10) * 1000000000);
    kap_runner_free(rig);
    assert_non_null(out.p);
    assert_non_null(strstr(out.p, "delete h=a"));
}

static size_t count(const char *text, const char *part)
{
    size_t n = 0;
    for (const char *p = text; p && (p = strstr(p, part)); p++)
        n++;
    return n;
}

/* The parents know the group by the name that it has there; two of them may be one below. */
TEST(a_renamed_group_ends_once_with_the_last_of_its_groups)
{
    const int64_t second = 1000000000;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(
        "var s = stream|from().groupBy('h').groupByMeasurement()|barrier().idle(5s).delete(TRUE)\n"
        "var b = s|where(lambda: \"v\" < 0)\n"
        "s|where(lambda: \"v\" > 0)|union(b).rename('u')|log()");
    kap_runner_collect(rig, "union6", &out);
    script_write(rig, "m,h=a v=1 1000000000\n");
    kap_runner_advance(rig, 4 * second);
    script_write(rig, "n,h=a v=1 4000000000\n");
    kap_runner_advance(rig, 8 * second);
    assert_int_equal(count(out.p, "delete"), 0);
    kap_runner_advance(rig, 12 * second);
    kap_runner_free(rig);
    assert_int_equal(count(out.p, "delete u\nh=a\n"), 1);
    assert_int_equal(count(out.p, "delete"), 1);
}

/* A point that becomes two at each union is no work that ends. */
TEST(what_becomes_too_much_ends_the_task)
{
    struct kap_runner *rig = script_rig("var a = stream|from()\na|union(a)|log()");
    struct kap_node *n = kap_runner_node(rig, "union3");
    struct kap_amplification s = { 0 };
    struct kap_error err = { 0 };
    assert_non_null(n);
    for (int i = 0; i < KAP_AMPLIFICATION_MAX; i++)
        if (!kap_amplification_check(n, &s, 5))
            fail_msg("it ended after %d", i);
    script_write(rig, "m v=1 1\n"); /* another message: counted anew */
    for (int i = 0; i < KAP_AMPLIFICATION_MAX + KAP_AMPLIFICATION_STEP; i++)
        if (!kap_amplification_check(n, &s, 5))
            fail_msg("it ended after %d", i);
    assert_false(kap_amplification_check(n, &s, 5));
    assert_true(kap_runner_has_failed(rig, &err));
    assert_non_null(strstr(err.msg, "merged with themselves"));
    kap_runner_free(rig);
}

static void write_hosts(struct kap_runner *rig, const char *name, int n)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (int i = 0; i < n; i++)
        kap_buf_addf(&lines, "%s,h=%d v=1 1\n", name, i);
    script_write(rig, lines.p);
}

/* The first point of b releases all that the first union has held back. */
TEST(many_points_of_one_time_are_no_loop)
{
    struct kap_error err = { 0 };
    struct kap_runner *rig = script_rig(
        "var a = stream|from().measurement('a')\nvar b = stream|from().measurement('b')\n"
        "var c = stream|from().measurement('c')\na|union(b)|union(c)|log()");
    write_hosts(rig, "c", 1);
    write_hosts(rig, "a", KAP_AMPLIFICATION_MAX + 10);
    write_hosts(rig, "b", 1);
    kap_runner_finish(rig);
    if (kap_runner_has_failed(rig, &err))
        fail_msg("%s", err.msg);
    kap_runner_free(rig);
}

TEST(many_points_of_one_batch_are_no_loop)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_error err = { 0 };
    struct kap_runner *rig = script_rig("var a = batch|query('SELECT v FROM d.r.a').period(1s).every(1s)|trickle()\n"
                                        "var b = batch|query('SELECT v FROM d.r.b').period(1s).every(1s)|trickle()\n"
                                        "a|union(b)|log()");
    for (int i = 0; i < KAP_AMPLIFICATION_MAX + 100; i++)
        kap_buf_adds(&lines, "m v=1 1\n");
    assert_int_equal(kap_runner_write_batch(rig, "query1", "m", 10, "", lines.p, &err), KAP_OK);
    kap_runner_finish(rig);
    if (kap_runner_has_failed(rig, &err))
        fail_msg("%s", err.msg);
    kap_runner_free(rig);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
