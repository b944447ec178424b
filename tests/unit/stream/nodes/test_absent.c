/* fillAbsent() and its default: series that a successful query no longer returns. */
#include "stream/nodes/script.h"

#include "base/time/duration.h"

#define QUERY(columns) "batch|query('SELECT " columns " FROM d.r.m').period(10s).every(10s)"
#define RULE "|alert().crit(lambda: \"count\" > 2)"

/* A response with one series by "h", or with none; `added` is what the node adds to it. */
static void answer(struct kap_runner *rig, const char *node, int64_t stop_s, const char *lines, const char *added)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    kap_runner_collect(rig, node, &out);
    if (lines)
        assert_int_equal(kap_runner_write_batch(rig, "query1", "m", stop_s * KAP_S, "h", lines, &err), KAP_OK);
    const size_t before = out.n;
    kap_runner_end_response(rig, "query1", stop_s * KAP_S);
    assert_string_equal(out.n ? out.p + before : "", added);
}

TEST(an_absent_series_gets_the_value_in_its_own_types)
{
    struct kap_runner *rig = script_rig(QUERY("*") ".groupBy('h').fillAbsent(0)|log()");
    answer(rig, "query1", 10, NULL, "");
    answer(rig, "query1", 20, "m,h=a n=3i,x=1.5,s=\"t\" 10000000000", "");
    answer(rig, "query1", 30, "m,h=b n=1i 20000000000",
           "begin m h=a 30000000000\n  point m h=a {h=a} {n=0i,x=0} 20000000000\nend\n");
    answer(rig, "query1", 40, "m,h=a n=1i 30000000000",
           "begin m h=b 40000000000\n  point m h=b {h=b} {n=0i} 30000000000\nend\n");
    kap_runner_free(rig);
}

TEST(a_query_without_tags_needs_no_earlier_response)
{
    struct kap_runner *rig = script_rig(QUERY("count(a), COUNT(b), sum(a) AS s") ".fillAbsent(0.0)|log()");
    answer(rig, "query1", 20, NULL,
           "begin m nil 20000000000\n  point m nil {} {count=0i,count_1=0i,s=0} 10000000000\nend\n");
    kap_runner_free(rig);
    rig = script_rig(QUERY("count(a)") ".groupBy(time(6s, 1s)).fillAbsent(0)|log()");
    answer(rig, "query1", 20, NULL,
           "begin m nil 19000000000\n  point m nil {} {count=0i} 7000000000\n  point m nil {} {count=0i} 13000000000\n"
           "  point m nil {} {count=0i} 19000000000\nend\n");
    kap_runner_free(rig);
}

TEST(a_series_survives_a_restart_and_is_forgotten_after_a_day)
{
    static const char script[] = QUERY("v") ".groupBy('h').fillAbsent('empty')|log()";
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(script);
    answer(rig, "query1", 10, "m,h=a v=1 1", "");
    answer(rig, "query1", 20, NULL, "begin m h=a 20000000000\nend\n");
    kap_runner_save(rig, &saved);
    kap_runner_free(rig);
    rig = script_rig(script);
    assert_int_equal(kap_runner_load(rig, kap_buf_str(&saved), &err), KAP_OK);
    answer(rig, "query1", 86420, NULL, "begin m h=a 86420000000000\nend\n");
    answer(rig, "query1", 86430, NULL, "");
    kap_runner_free(rig);
    rig = script_rig(QUERY("v") ".groupBy('h')|log()"); /* the option was turned off */
    assert_int_equal(kap_runner_load(rig, kap_buf_str(&saved), &err), KAP_OK);
    answer(rig, "query1", 30, NULL, "");
    kap_runner_free(rig);
}

TEST(the_default_applies_to_counts_for_alerts)
{
    static const char *const others[] = {
        QUERY("mean(v)") RULE,
        QUERY("count(v), mean(v)") RULE,
        QUERY("count(v)") ".fillAbsent('none')" RULE,
        QUERY("count(v)") ".fill('none')" RULE,
        QUERY("count(v)") "|deadman(0.0, 1m)",
        "var q = " QUERY("count(v)") "\nq" RULE "\nq|influxDBOut().database('d')",
    };
    struct kap_runner *rig = script_rig(QUERY("count(v)") RULE);
    answer(rig, "query1", 20, NULL, "begin m nil 20000000000\n  point m nil {} {count=0i} 10000000000\nend\n");
    kap_runner_free(rig);
    rig = script_rig(QUERY("v") "|count('v')" RULE);
    answer(rig, "count2", 20, NULL, "point m nil {} {count=0i} 20000000000\n");
    kap_runner_free(rig);
    for (size_t i = 0; i < KAP_COUNT(others); i++) {
        rig = script_rig(others[i]);
        answer(rig, "query1", 20, NULL, "");
        kap_runner_free(rig);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
