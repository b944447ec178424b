/* The text format of Prometheus as points, and the URLs that the discovery of targets trusts with a token of AWS. */
#include "inputs/scraping/prometheus.h"

#include "inputs/scraping/aws.h"
#include "test.h"

TEST(metrics_become_points)
{
    const struct kap_reading_tag target[] = { { KAP_STR("instance"), KAP_STR("a:1") },
                                              { KAP_STR("dc"), KAP_STR("x") } };
    struct kap_parsed_input taken = { 0 };
    kap_prometheus_parse_metrics(KAP_STR("# HELP up 1\n"
                                         "up 1\n"
                                         "http_total{ code=\"200\", path = \"/a \\\"b\\\"\", } 1.5e3 1500000000123\r\n"
                                         "temp{dc=\"y\",job=\"j\",empty=\"\"}  -3\n"
                                         "nan NaN\ninf{le=\"+Inf\"} +Inf\n"
                                         "rest 7"),
                                 target, 2, 42, &taken);
    assert_int_equal(taken.invalid, 0);
    STR_EQ(kap_buf_str(&taken.lines),
           "up,__name__=up,instance=a:1,dc=x value=1 42\n"
           "http_total,__name__=http_total,instance=a:1,dc=x,code=200,path=/a\\ \"b\" value=1500 1500000000123000000\n"
           "temp,__name__=temp,instance=a:1,dc=x,exported_dc=y,exported_job=j value=-3 42\n"
           "rest,__name__=rest,instance=a:1,dc=x value=7 42\n");
    kap_buf_done(&taken.lines);
}

TEST(labels_keep_their_text)
{
    struct kap_parsed_input taken = { 0 };
    kap_prometheus_parse_metrics(
        KAP_STR("f{path=\"C:\\\\DIR\\\\X Y\",e=\"a\\nb\",last=\"C:\\\\\",none=\"\\\\\",tab=\"a\tb\"} 1\n"), NULL, 0, 42,
        &taken);
    assert_int_equal(taken.invalid, 0);
    STR_EQ(kap_buf_str(&taken.lines), "f,__name__=f,path=C:\\DIR\\X\\ Y,e=a\\nb,last=C:,tab=a\tb value=1 42\n");
    kap_buf_done(&taken.lines);
}

TEST(wrong_lines_are_counted_and_the_others_taken)
{
    static const char *const wrong[] = { "{a=\"b\"} 1",          "a{b} 1", "a{b=\"c} 1", "a{b=\"c\",b=\"d\"} 1",
                                         "a{b=\"c\" d=\"e\"} 1", "a",      "a x",        "a 1 y" };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct kap_parsed_input taken = { 0 };
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_buf_addf(&text, "%s\nb 1\n", wrong[i]);
        kap_prometheus_parse_metrics(kap_buf_str(&text), NULL, 0, 1, &taken);
        assert_int_equal(taken.invalid, 1);
        STR_EQ(kap_buf_str(&taken.lines), "b,__name__=b value=1 1\n");
        kap_buf_done(&taken.lines);
    }
}

/* The example of its specification, and times in each of the ways that it allows. */
TEST(openmetrics)
{
    struct kap_parsed_input taken = { 0 };
    kap_prometheus_parse_metrics(KAP_STR("# TYPE foo histogram\n"
                                         "foo_bucket{le=\"0.1\"} 8 # {} 0.054\n"
                                         "foo_bucket{le=\"1.0\"} 11 # {trace_id=\"KO O # 5\"} 0.67 1520879607.789\n"
                                         "foo_count 17 1520879607.789 # {a=\"b\"} 1\n"
                                         "foo_sum 324789.3 1520879607\n"
                                         "foo_created 1520430000.123 1.5208796e9\n"
                                         "early 1 -0.5\n"
                                         "# EOF\n"),
                                 NULL, 0, 42, &taken);
    assert_int_equal(taken.invalid, 0);
    STR_EQ(kap_buf_str(&taken.lines), "foo_bucket,__name__=foo_bucket,le=0.1 value=8 42\n"
                                      "foo_bucket,__name__=foo_bucket,le=1.0 value=11 42\n"
                                      "foo_count,__name__=foo_count value=17 1520879607789000000\n"
                                      "foo_sum,__name__=foo_sum value=324789.3 1520879607000000000\n"
                                      "foo_created,__name__=foo_created value=1.520430000123e+09 1520879600000000000\n"
                                      "early,__name__=early value=1 -500000000\n");
    kap_buf_done(&taken.lines);
}

/* The function only examines the text, so no request is sent. */
TEST(a_container_token_is_sent_without_tls_only_to_local_hosts)
{
    static const struct {
        const char *url;
        bool is_trusted;
    } cases[] = {
        { "https://example.com/", true },
        { "http://127.0.0.1:8080/a@b", true },
        { "http://127.1/", true },
        { "http://localhost/", true },
        { "http://localhost:8080/", true },
        { "http://[::1]:8080/", true },
        { "http://169.254.170.2/v2", true },
        { "http://169.254.170.23/v1", true },
        { "http://[fd00:ec2::23]/v1", true },
        { "http://example.com/", false },
        { "http://127.example.com/", false },
        { "http://127.0.0.1.example.com/", false },
        { "http://127.0.0.1.1/", false },
        { "http://127.0.0.1@example.com/", false },
        { "http://localhost:x@example.com/", false },
        { "http://[::1]@example.com/", false },
        { "http://[fd00:ec2::23]@example.com/", false },
        { "ftp://localhost/", false },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (kap_aws_is_trusted_url(kap_str(cases[i].url)) != cases[i].is_trusted)
            fail_msg("%s is %s", cases[i].url, cases[i].is_trusted ? "refused" : "trusted");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
