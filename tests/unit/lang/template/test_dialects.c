/* The templates of Prometheus and Alertmanager. */
#include "seeded.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "lang/template/alertmanager.h"
#include "lang/template/prometheus.h"
#include <math.h>

#define TEXT(key, value) \
    { \
        KAP_STR(key), kap_t_str(kap_str(value)) \
    }

static void expect_rule(double value, const char *text, const char *want)
{
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const struct kap_tpair labels[] = { TEXT("job", "db"), TEXT("instance", "a.example.com:9100") };
    const struct kap_rule_data data = { kap_t_string_map(a, labels, 2),
                                        kap_t_string_map(a, labels, 1),
                                        KAP_STR("http://p/prom"),
                                        value,
                                        1500000000,
                                        KAP_STR("a{b=\"c/d\"} > 1"),
                                        300000000000,
                                        1000000000,
                                        7,
                                        8 };
    struct kap_template *t;
    assert_int_equal(kap_rule_template_new(KAP_STR("A"), kap_str(text), &t, NULL), KAP_OK);
    assert_int_equal(kap_rule_template_expand(t, &data, a, &out), !strstr(want, "<error"));
    assert_int_equal(kap_rule_template_has_query(t), strstr(text, "query ") != NULL);
    STR_EQ(kap_buf_str(&out), want);
    kap_template_free(t);
}

TEST(rules_have_variables_and_empty_missing_labels)
{
    expect_rule(2, "{{ $labels.job }}[{{ $labels.no }}]{{ $value }} {{ $externalLabels }} {{ $externalURL }}",
                "db[]2 map[job:db] http://p/prom");
    expect_rule(2, "{{ pathPrefix }} {{ now }} {{ with $labels.no }}a{{ else with .Value }}{{ . }}{{ end }}",
                "/prom 1.5 2");
    expect_rule(2, "{{ define \"x\" }}{{ .arg1 }}{{ end }}{{ template \"x\" (args 1 $value) }}", "2");
    expect_rule(2, "{{ $labels.instance | stripPort | title }} {{ stripDomain $labels.instance }}",
                "A.Example.Com a:9100");
    expect_rule(2, "{{ range query \"up\" }}x{{ end }}{{ query \"up\" | first | value }} left", "NaN left");
}

TEST(rules_have_the_variables_and_functions_of_vmalert)
{
    expect_rule(
        2,
        "{{ $expr }} {{ $for }} {{ $activeAt.UnixMilli }} {{ $alertID }} {{ .GroupID }} {{ $type }} {{ $isPartial }}",
        "a{b=\"c/d\"} > 1 5m0s 1000 7 8 prometheus false");
    expect_rule(2, "{{ $expr|queryEscape}} {{ $expr | pathEscape }}",
                "a%7Bb%3D%22c%2Fd%22%7D+%3E+1 a%7Bb=%22c%2Fd%22%7D%20%3E%201");
    expect_rule(2, "{{ $expr | quotesEscape }} {{ $expr | jsonEscape }} {{ $expr | htmlEscape }}",
                "a{b=\\\"c/d\\\"} > 1 \"a{b=\\\"c/d\\\"} > 1\" a{b=&#34;c/d&#34;} &gt; 1");
    expect_rule(2, "{{ crlfEscape \"a\\r\\nb\" }} {{ ($activeAt.Add (parseDurationTime \"1h\")).Unix }}",
                "a\\r\\nb 3601");
    expect_rule(2, "{{ $activeAt | formatTime \"15:04:05\" }} {{ now | formatTime \"2006\" }}", "00:00:01 1970");
    expect_rule(2, "{{ $expr := 3 }}{{ $expr }}", "3");
    struct kap_template *t;
    assert_int_equal(kap_rule_template_new(KAP_STR("A"), KAP_STR("{{ $expression }}"), &t, NULL), KAP_EINVAL);
}

TEST(numbers_are_humanized)
{
    const char *all = "{{ humanize $value }} {{ humanize1024 $value }} {{ humanizePercentage $value }} "
                      "{{ humanizeDuration $value }}";
    expect_rule(0, all, "0 0 0% 0s");
    expect_rule(0.01234, all, "12.34m 0.01234 1.234% 12.34ms");
    expect_rule(-1234567, all, "-1.235M -1.177Mi -1.235e+08% -14d 6h 56m 7s");
    expect_rule(INFINITY, all, "+Inf +Inf +Inf% +Inf");
    expect_rule(1.2345, "{{ humanizeTimestamp $value }}", "1970-01-01 00:00:01.234 +0000 UTC");
    expect_rule(0, "{{ parseDuration \"1d2m500ms\" | toDuration }}", "24h2m0.5s");
}

TEST(mistakes_read_as_in_prometheus)
{
    expect_rule(2, "{{ printf \"%d\" $value }}", "%!d(float64=2)");
    expect_rule(2, "x{{ $value | toUpper }}",
                "<error expanding template: error executing template __alert_A: template: __alert_A:1:125: "
                "executing \"__alert_A\" at <toUpper>: wrong type for value; expected string; got float64>");
}

static void expect_group(unsigned flags, const char *text, const char *want)
{
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const struct kap_tpair labels[] = { TEXT("job", "<b>d&b</b>"), TEXT("alertname", "Down"), TEXT("a", "1") };
    const struct kap_tpair statuses[] = { TEXT("Status", "firing"), TEXT("Status", "resolved") };
    const struct kap_tstruct firing = { "template.Alert", 1, statuses }, ended = { "template.Alert", 1, statuses + 1 };
    const struct kap_tvalue alerts[] = { kap_t_struct(&firing), kap_t_struct(&ended), kap_t_struct(&firing) };
    const struct kap_tpair fields[] = {
        { KAP_STR("Alerts"), kap_t_alerts(a, alerts, 3) },
        { KAP_STR("Labels"), kap_t_kv(a, labels, 3) },
        { KAP_STR("StartsAt"), kap_t_time(INT64_C(1600000000000000000)) },
        { KAP_STR("EndsAt"), kap_t_time(KAP_T_ZERO_TIME) },
    };
    struct kap_template *t;
    struct kap_error err;
    assert_int_equal(kap_template_new("text", kap_str(text), KAP_TEMPLATE_ALERTMANAGER | flags, &t, NULL), KAP_OK);
    if (kap_template_render(t, kap_t_map(a, fields, KAP_COUNT(fields)), a, &out, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    STR_EQ(kap_buf_str(&out), want);
    kap_template_free(t);
}

TEST(labels_and_alerts_have_methods)
{
    expect_group(0, "{{ .Alerts.Firing | len }} {{ .Alerts.Resolved }} [{{ .Labels.no }}]", "2 [{resolved}] []");
    expect_group(0, "{{ .Labels.SortedPairs.Names | join \",\" | toUpper }}", "ALERTNAME,A,JOB");
    expect_group(0, "{{ with .Labels.Remove (stringSlice \"job\") }}{{ .SortedPairs }} {{ .Values }}{{ end }}",
                 "[{alertname Down} {a 1}] [Down 1]");
    expect_group(0, "{{ title \" fooBar a_b a-b o'neil 1st a:b éa a..b \" | trimSpace }}",
                 "Foobar A_b A-B O'neil 1St A:b Éa A..B");
    expect_group(0, "{{ reReplaceAll \"(o)w\" \"$1\" .Labels.alertname }} {{ match \"^D\" \"aD\" }}", "Don false");
}

TEST(times_have_zones_and_a_zero)
{
    expect_group(0, "{{ .StartsAt | tz \"Europe/Berlin\" | date \"15:04 MST\" }} {{ (.StartsAt.Add 28800e9).Hour }}",
                 "14:26 CEST 20");
    expect_group(0, "{{ .EndsAt }} {{ .EndsAt.IsZero }} {{ .EndsAt.Unix }} {{ toJson (.EndsAt.Add 28800e9) }}",
                 "0001-01-01 00:00:00 +0000 UTC true -62135596800 \"0001-01-01T08:00:00Z\"");
    expect_group(0, "{{ .EndsAt.Sub .StartsAt }} {{ gt (since .StartsAt).Hours 1.0 }}",
                 "-2562047h47m16.854775808s true");
}

TEST(templates_build_lists_and_maps)
{
    expect_group(0,
                 "{{ $l := list }}{{ range .Alerts }}{{ $l = append $l (dict \"s\" .Status) }}{{ end }}{{ toJson $l }}",
                 "[{\"s\":\"firing\"},{\"s\":\"resolved\"},{\"s\":\"firing\"}]");
    expect_group(
        0, "{{ (dict \"a\" 1 \"a\" (list 2 \"b\")).a }} {{ dict }} {{ .Labels.Names.Join \"+\" }} {{ .Labels.String }}",
        "[2 b] map[] alertname+a+job alertname=Down, a=1, job=<b>d&b</b>");
    expect_group(0, "{{ base64encode \"???a\" }} {{ base64decode \"Pz8_YQ==\" }}", "Pz8_YQ== ???a");
}

TEST(wrong_arguments_and_endless_values_are_errors)
{
    static const char *const cases[][2] = {
        { "{{ dict 1 }}", "even number" },
        { "{{ dict 1 2 }}", "must be strings" },
        { "{{ append 1 2 }}", "wrong type" },
        { "{{ base64decode \"a\" }}", "illegal base64" },
        { "{{ mustToDate \"2006\" \"x\" }}", "cannot parse" },
        { "{{ define \"a\" }}{{ template \"a\" list . }}{{ end }}{{ template \"a\" 1 }}", "in 16 levels" },
        { "{{ define \"a\" }}{{ template \"a\" list . . . . . . }}{{ end }}{{ template \"a\" 1 }}", "10000 items" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_template *t;
        struct kap_error err;
        OK(kap_template_new("text", kap_str(cases[i][0]), KAP_TEMPLATE_ALERTMANAGER, &t, &err), &err);
        assert_int_not_equal(kap_template_render(t, kap_t_str(KAP_STR("")), a, &out, &err), KAP_OK);
        if (!strstr(err.msg, cases[i][1]))
            fail_msg("%s lacks %s", err.msg, cases[i][1]);
        kap_template_free(t);
    }
}

static void check_random_date(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_FREE char *layout = kap_asprintf(
        "%s %s%s %s", ONE_OF(r, "2006-01-02", "Mon Jan _2 06", "Monday, 2 January 2006", "2006 002", "1/2/06"),
        ONE_OF(r, "15:04:05", "PM 3:4:5", "pm 030405"), ONE_OF(r, ".000", ".999999", ",000000"),
        ONE_OF(r, "Z07:00", "-0700 MST", "-07:00:00"));
    const int64_t local_ns = (int64_t)kap_random_below(r, UINT64_C(3000000000000)) * KAP_MS;
    const struct kap_local_zone zone = { ((int)kap_random_below(r, 49) - 24) * 1800, "CEST" };
    int64_t time_ns = 0;
    int ahead_s = 0;
    kap_civil_format(&text, kap_civil(local_ns), kap_str(layout), &zone);
    assert_true(kap_time_parse_layout(kap_str(layout), kap_buf_str(&text), &time_ns, &ahead_s));
    assert_int_equal(time_ns, local_ns - zone.ahead_s * KAP_S);
    assert_int_equal(ahead_s, zone.ahead_s);
    assert_false(
        kap_time_parse_layout(kap_str(layout), kap_strn(text.p, kap_random_below(r, text.n - 1)), &time_ns, &ahead_s));
}

TEST(dates_are_parsed_by_their_layout)
{
    expect_group(
        0, "{{ $t := toDate \"2006-01-02T15:04:05Z07:00\" \"2024-02-29T10:00:01.5+05:30\" }}{{ $t }} {{ $t.UTC }}",
        "2024-02-29 10:00:01.5 +0530 +0530 2024-02-29 04:30:01.5 +0000 UTC");
    expect_group(0, "{{ (toDate \"2006-01-02\" \"2023-02-29\").IsZero }}", "true");
    for_seeds(500, check_random_date);
}

TEST(html_is_escaped_unless_declared_safe)
{
    expect_group(KAP_TEMPLATE_HTML,
                 "{{ with .Labels.job }}{{ . }} {{ safeHtml . }} <i title=\"{{ safeHtml . }}\">{{ end }}",
                 "&lt;b&gt;d&amp;b&lt;/b&gt; <b>d&b</b> <i title=\"d&b\">");
    expect_group(KAP_TEMPLATE_HTML, "<a href=\"{{ \"tel:1\" }}\"><a href=\"{{ safeUrl \"tel:1\" }}\">",
                 "<a href=\"#ZgotmplZ\"><a href=\"tel:1\">");
}

TEST(defines_are_listed_and_missing_ones_named)
{
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    const struct kap_str text = KAP_STR("{{- define \"a\" -}} {{ template \"title\" . }} {{- end -}}");
    struct kap_template *t;
    struct kap_str name;
    size_t n;
    assert_int_equal(kap_template_check("title", text, KAP_TEMPLATE_ALERTMANAGER, NULL), KAP_EINVAL);
    assert_int_equal(kap_template_new("title", text, KAP_TEMPLATE_ALERTMANAGER, &t, NULL), KAP_OK);
    assert_true(kap_template_has_undefined_call(t, &name));
    STR_EQ(name, "title");
    const struct kap_template_define *defines = kap_template_list_defines(t, a, &n);
    assert_int_equal(n, 1);
    STR_EQ(defines[0].source, "{{ define \"a\" -}} {{ template \"title\" . }} {{- end }}");
    kap_template_free(t);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
