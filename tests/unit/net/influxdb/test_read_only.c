/* Queries that write are recognised, and others are not taken for them. */
#include "test.h"

#include "net/influxdb/read_only.h"

static bool reads(enum kap_status (*check)(struct kap_str, struct kap_error *), const char *text)
{
    struct kap_error err;
    return check(kap_str(text), &err) == KAP_OK;
}

TEST(influxql)
{
    assert_true(reads(kap_influxql_check_read_only, "SELECT mean(v) FROM d.autogen.cpu WHERE \"into\" = 'INTO'"));
    assert_false(reads(kap_influxql_check_read_only, "SELECT v INTO x FROM (SELECT v FROM cpu)"));
    assert_false(reads(kap_influxql_check_read_only, "SELECT v FROM cpu; SELECT v INTO x FROM cpu"));
    assert_false(reads(kap_influxql_check_read_only, "SHOW DATABASES; DROP DATABASE d"));
    assert_false(reads(kap_influxql_check_read_only, "DELETE FROM cpu"));
    assert_true(reads(kap_influxql_check_read_only, "SHOW FIELD KEYS ON \"d\""));
    assert_false(reads(kap_influxql_check_read_only, "SELECT mean(v) INTO d.autogen.m FROM d.autogen.cpu"));
    assert_false(
        reads(kap_influxql_check_read_only, "select v into \"x\" from \"d\".\"autogen\".\"cpu\" where time > 0"));
}

TEST(flux)
{
    static const char *const good[] = {
        "from(bucket: \"d\") |> range(start: -1h) |> filter(fn: (r) => r._value > 5)",
        "import \"date\"\nimport m \"math\"\nfrom(bucket: \"d\") |> map(fn: (r) => ({r with v: m.round(x: r.to)}))",
        "// |> to(bucket: \"x\")\nfrom(bucket: \"to(\")",
        "from(bucket: \"d\") |> filter(fn: (r) => r.host =~ /\\/to(\"/) |> limit(n: 1)",
        "tomorrow(x: 1) |> auto(y: 2)",
        "import \"experimental\"\nrange(start: experimental.subDuration(d: 1h, from: now()), to: 1)",
        "map(fn: (r) => ({r with to: \"${r.a} to ${string(v: {b: 1}.b)}\", v: r.v / 2.0 / r.w}))",
    };
    static const char *const bad[] = {
        "from(bucket: \"d\") |> range(start: -1h) |> to(bucket: \"x\")",
        "import \"experimental\"\nfrom(bucket: \"d\") |> experimental.to (bucket: \"x\")",
        "import \"influxdata/influxdb\"\nfrom(bucket: \"d\") |> influxdb.wideTo(bucket: \"x\")",
        "import \"http\"\nhttp.post(url: \"http://x\")",
        "import s \"slack\"",
        "save = to\nfrom(bucket: \"d\") |> save(bucket: \"x\")",
        "import e \"experimental\"\nsave = e.to",
        "import \"experimental\"\nsave = experimental[\"to\"]",
        "import \"influxdata/influxdb\"\np = influxdb\nsave = p.wideTo",
        "x = \"${from(bucket: \"d\") |> to(bucket: \"x\")}\"",
        "x = if true then /\"/ else /a/\nfrom(bucket: \"d\") |> to(bucket: \"x\")",
        "x = [/\"/]\nfrom(bucket: \"d\") |> to(bucket: \"x\")",
        "x = (4) / 2 |> to(bucket: \"x\") / 2",
        "x = 1to(bucket: \"x\")",
        "import // why\n \"contrib/sranka/teams\"",
    };
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        if (!reads(kap_flux_check_read_only, good[i]))
            fail_msg("refused: %s", good[i]);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (reads(kap_flux_check_read_only, bad[i]))
            fail_msg("not refused: %s", bad[i]);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
