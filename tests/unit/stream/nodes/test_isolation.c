/* Groups are independent. One group has missing fields, changing types, NaN, times that repeat or go backwards, and
 * many points. The output of another group is the same as without it. */
#include "stream/nodes/script.h"

static const char *const tails[] = {
    "log()",
    "where(lambda: \"v\" > 3.0)",
    "eval(lambda: sqrt(\"v\"), lambda: count()).as('r', 'n').keep()",
    "eval(lambda: string(\"v\")).as('t').tags('t')",
    "default().field('w', 1.0).tag('h', 'none')",
    "delete().field('w').tag('h')",
    "derivative('v').unit(1u).nonNegative()",
    "changeDetect('v', 's')",
    "sample(3)",
    "sample(2u)",
    "shift(5u)",
    "stateDuration(lambda: \"v\" > 3.0).unit(1u)",
    "stateCount(lambda: \"v\" > 3.0)",
    "flatten().on('h').tolerance(2u)",
    "combine(lambda: \"v\" > 3.0, lambda: TRUE).as('l', 'r').tolerance(2u).max(50)",
    "count('v')",
    "sum('v')",
    "mean('v')",
    "median('v')",
    "mode('v')",
    "spread('v')",
    "stddev('v')",
    "min('v')",
    "max('v').usePointTimes()",
    "first('v')",
    "last('s')",
    "percentile('v', 50.0)",
    "top(2, 'v', 'h')",
    "bottom(2, 'v')",
    "distinct('v')",
    "difference('v')",
    "elapsed('v', 1u)",
    "movingAverage('v', 3)",
    "cumulativeSum('v')",
    "holtWinters('v', 2, 0, 1u)",
    "httpOut('x')",
    "barrier().idle(1h)",
};

/* Before each of them: points, and batches with and without points. */
static const char *const heads[] = {
    "",
    "|window().period(6u).every(3u).align()",
    "|window().periodCount(4).everyCount(2)",
    "|window().periodCount(4).everyCount(2)|where(lambda: \"v\" > 4.0)",
};

enum { LINES = 120, LARGE = 3000 };

static void good_line(int i, struct kap_buf *b)
{
    kap_buf_addf(b, "m,g=b,h=%c v=%d.5,s=\"%c\",w=1 %d\n", 'x' + i % 2, i * 7 % 9, 'p' + i % 3, 10000 + i * 700);
}

static void odd_line(struct kap_random *r, int64_t *t_ns, struct kap_buf *b)
{
    static const char *const values[] = { "v=1.5",   "v=2i",   "v=\"text\"", "v=t",     "z=1",    "v=-4",
                                          "v=1e308", "v=-0.0", "s=5i",       "v=9,s=t", "w=\"w\"" };
    *t_ns += kap_random_below(r, 3) ? (int64_t)kap_random_below(r, 2000) : -(int64_t)kap_random_below(r, 5000);
    kap_buf_addf(b, "m,g=a%s %s %lld\n", kap_random_below(r, 2) ? ",h=x" : "",
                 values[kap_random_below(r, KAP_COUNT(values))], (long long)*t_ns);
}

/* The messages of group b; the ends of batches say nothing. */
static void only_b(const struct kap_buf *all, struct kap_buf *ret)
{
    for (const char *p = all->p, *end; p && *p; p = end) {
        const char *eol = strchr(p, '\n');
        end = eol ? eol + 1 : p + strlen(p);
        const struct kap_str line = kap_strn(p, (size_t)(end - p));
        if (memmem(line.p, line.n, " g=b ", 5))
            kap_buf_add(ret, line);
    }
}

static void run(const char *head, const char *tail, bool beside, int large, struct kap_buf *ret)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 }, all = { 0 };
    KAP_AUTO_FREE char *script = kap_asprintf("stream|from().measurement('m').groupBy('g')%s|%s", head, tail);
    struct kap_runner *rig = script_rig(script);
    struct kap_task_stats st;
    struct kap_random r;
    int64_t t_ns = 10000;
    kap_runner_stats(rig, &st);
    kap_runner_collect(rig, st.nodes[st.n - 1].node->name, &all);
    kap_task_stats_done(&st);
    kap_random_seed(&r, 1);
    for (int i = 0; i < LINES; i++) {
        kap_buf_reset(&b);
        for (int k = 0; beside && k < (i == LINES / 2 ? large : 3); k++)
            odd_line(&r, &t_ns, &b);
        good_line(i, &b);
        script_write(rig, b.p);
    }
    kap_runner_finish(rig);
    only_b(&all, ret);
    kap_runner_free(rig);
}

TEST(groups_do_not_disturb_each_other)
{
    size_t said = 0;
    for (size_t h = 0; h < KAP_COUNT(heads); h++)
        for (size_t t = 0; t < KAP_COUNT(tails); t++) {
            KAP_AUTO_BUF struct kap_buf alone = { 0 }, beside = { 0 };
            run(heads[h], tails[t], false, 0, &alone);
            run(heads[h], tails[t], true, h < 2 ? LARGE : 3, &beside);
            if (!kap_str_eq(kap_buf_str(&alone), kap_buf_str(&beside)))
                fail_msg("%s|%s: got\n%s\nwant\n%s", heads[h], tails[t], beside.p ? beside.p : "",
                         alone.p ? alone.p : "");
            said += alone.n > 0;
        }
    assert_true(said > KAP_COUNT(heads) * KAP_COUNT(tails) * 8 / 10);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
