/* Queries to a store with Prometheus' API, and the pages of past ticks. */
#include "net/prometheus/client.h"
#include "inputs/batch/prometheus_pages.h"
#include "seeded.h"
#include "net/influxdb/server.h"

#include <math.h>

#define RESPONSE(more, type, result) \
    "{\"status\":\"success\"," more "\"data\":{\"resultType\":\"" type "\",\"result\":" result "}}"
#define UP "[{\"metric\":{\"__name__\":\"up\",\"job\":\"a\",\"none\":\"\"},\"value\":[1.5,\"-Inf\"]}]"

static struct server server;
static struct kap_str urls[2];

/* The two URLs are paths of one server. */
static struct kap_prometheus_store start_store(const struct server_answer *answers, size_t n)
{
    static char texts[2][128];
    server_start(&server, answers, n);
    for (size_t i = 0; i < 2; i++) {
        snprintf(texts[i], sizeof texts[i], "%s/%s", server.url, i ? "b?dedup=true" : "a/");
        urls[i] = kap_str(texts[i]);
    }
    return (struct kap_prometheus_store){ .urls = { urls, 2 },
                                          .timeout_ns = KAP_MINUTE,
                                          .max_response_size = KAP_STR("200") };
}

static void assert_request(size_t i, const char *part)
{
    if (!strstr(server_request(&server, i), part))
        fail_msg("%s lacks %s", server_request(&server, i), part);
}

static enum kap_status run_query(struct kap_prometheus *p, struct kap_prometheus_result *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    return kap_prometheus_run_query(p, &(struct kap_prometheus_query){ KAP_STR("up + 1"), 1500 * KAP_MS }, &body, ret,
                                    err);
}

TEST(a_url_is_used_until_it_fails)
{
    const struct server_answer answers[] = { { 503, "Service Unavailable" }, { 200, RESPONSE("", "vector", UP) } };
    struct kap_str header[] = { KAP_STR("X-Scope-OrgID"), KAP_STR("team") };
    struct kap_prometheus_store store = start_store(answers, 2);
    struct kap_prometheus_result r;
    struct kap_error err;
    store.token = KAP_STR("abc");
    store.headers = (struct kap_strings){ header, 2 };
    struct kap_prometheus *p = kap_prometheus_new(&store);
    for (int i = 0; i < 2; i++) {
        OK(run_query(p, &r, &err), &err);
        assert_int_equal(r.n, 1);
        STR_EQ(kap_sym_str(r.series[0]->name), "up");
        assert_int_equal(r.series[0]->tags->n, 1);
        assert_true(isinf(r.series[0]->points[0].fields[0].v.f));
        kap_prometheus_result_done(&r);
    }
    assert_request(0, "POST /a/api/v1/query ");
    assert_request(0, "Authorization: Bearer abc\r\nX-Scope-OrgID: team\r\n");
    assert_request(0, "partial_response=false&deny_partial_response=1&query=up+%2B+1&time=1.500");
    assert_request(2, "POST /b/api/v1/query?dedup=true ");
    kap_prometheus_free(p);
    server_stop(&server);
}

/* VictoriaMetrics returns the bytes of a label as they were written. */
TEST(labels_that_are_not_utf8_are_read_and_stay_distinct)
{
#define AT(place) "{\"metric\":{\"at\":\"" place "\"},\"value\":[1,\"1\"]}"
    const struct server_answer answer = { 200, RESPONSE("", "vector", "[" AT("K\xf6ln") "," AT("K\xe4ln") "]") };
    const struct kap_prometheus_store store = start_store(&answer, 1);
    struct kap_prometheus *p = kap_prometheus_new(&store);
    struct kap_prometheus_result r;
    struct kap_error err;
    OK(run_query(p, &r, &err), &err);
    assert_int_equal(r.n, 2);
    STR_EQ(r.series[0]->tags->v[0].val, "Köln");
    STR_EQ(r.series[1]->tags->v[0].val, "Käln");
    kap_prometheus_result_done(&r);
    kap_prometheus_free(p);
    server_stop(&server);
}

TEST(a_failed_partial_or_large_response_has_no_series)
{
    static const struct {
        struct server_answer answer;
        enum kap_status status;
        const char *error;
    } cases[] = {
        { { 400, "{\"status\":\"error\",\"error\":\"parse error\"}" }, KAP_EINVAL, "HTTP status 400: parse error" },
        { { 401, "no org id\n" }, KAP_EIO, "HTTP status 401: no org id" },
        { { 200, "<html><title>Log in</title></html>" }, KAP_EIO, "a web page: Log in" },
        { { 200, "" }, KAP_EIO, "no JSON" },
        { { 200, RESPONSE("", "vector", UP), .cut = 2 }, KAP_EIO, "" },
        { { 200, RESPONSE("\"isPartial\":true,", "vector", UP) }, KAP_EIO, "partial" },
        { { 200, RESPONSE("\"warnings\":[\"remote_read: EOF\"],", "vector", UP) }, KAP_EIO, "partial: remote_read" },
        { { 200, RESPONSE("", "string", "[1,\"x\"]") }, KAP_EINVAL, "the type \"string\"" },
        { { 200, RESPONSE("", "vector", "[{\"value\":[1,\"1\"]},{}]") }, KAP_EINVAL, "series 2" },
        { { 200, RESPONSE("\"more\":" UP ",", "vector", UP) }, KAP_ELIMIT, "max-response-size" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_prometheus_store store = start_store(&cases[i].answer, 1);
        struct kap_prometheus *p = kap_prometheus_new(&store);
        struct kap_prometheus_result r;
        struct kap_error err;
        assert_int_equal(run_query(p, &r, &err), cases[i].status);
        if (!strstr(err.msg, cases[i].error))
            fail_msg("%s lacks %s", err.msg, cases[i].error);
        assert_int_equal(r.n, 0);
        assert_int_equal(server_requests(&server), cases[i].status == KAP_ELIMIT ? 1 : 2);
        kap_prometheus_free(p);
        server_stop(&server);
    }
}

TEST(the_best_response_of_all_urls_counts)
{
    const struct server_answer failed = { 422, "{\"status\":\"error\",\"errorType\":\"execution\",\"error\":\"x\"}" },
                               down = { 503, "" }, empty = { 200, RESPONSE("", "vector", "[]") },
                               whole = { 200, RESPONSE("", "vector", UP) },
                               partial = { 200, RESPONSE("\"warnings\":[\"remote_read: EOF\"],", "vector", UP) },
                               remarks = { 200, RESPONSE("\"warnings\":[\"2 more warning annotations omitted\"],",
                                                         "vector", UP) };
    /* The request after a status of 422 is the trivial query. */
    const struct {
        struct server_answer answers[4];
        size_t requests;
        enum kap_status status;
        bool is_partial;
    } cases[] = {
        { { failed, failed, whole }, 3, KAP_OK },
        { { failed, failed, failed, failed }, 4, KAP_EIO },
        { { failed, empty, failed, empty }, 4, KAP_EINVAL },
        { { failed, empty, down }, 3, KAP_EINVAL },
        { { partial, whole }, 2, KAP_OK },
        { { partial, down }, 2, KAP_OK, true },
        { { remarks }, 1, KAP_OK },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 };
        const struct kap_prometheus_store store = start_store(cases[i].answers, cases[i].requests);
        const struct kap_prometheus_query q = { KAP_STR("up"), KAP_S, .accepts_partial = true };
        struct kap_prometheus *p = kap_prometheus_new(&store);
        struct kap_prometheus_result r;
        struct kap_error err;
        assert_int_equal(kap_prometheus_run_query(p, &q, &body, &r, &err), cases[i].status);
        assert_int_equal(r.n, cases[i].status == KAP_OK);
        assert_int_equal(r.partial_reason != NULL, cases[i].is_partial);
        assert_int_equal(server_requests(&server), cases[i].requests);
        kap_prometheus_result_done(&r);
        kap_prometheus_free(p);
        server_stop(&server);
    }
}

static void check_random_sample(struct kap_random *random)
{
    const long long ms = (long long)kap_random_below(random, UINT64_C(4000000000000));
    const double value = ldexp(kap_random_f64(random) - 0.5, (int)kap_random_below(random, 200) - 100);
    KAP_AUTO_FREE char *text = kap_asprintf(
        RESPONSE("\"warnings\":[\"PromQL warning: x\"],", "scalar", "[%lld.%03lld,\"%.17g\"]"), ms / 1000, ms % 1000,
        value);
    struct kap_prometheus_result r;
    struct kap_error err;
    OK(kap_prometheus_read_result(kap_str(text), &r, &err), &err);
    assert_int_equal(r.series[0]->points[0].time_ns, ms * KAP_MS);
    assert_memory_equal(&r.series[0]->points[0].fields[0].v.f, &value, sizeof value);
    kap_prometheus_result_done(&r);
    assert_int_equal(kap_prometheus_read_result(kap_strn(text, kap_random_below(random, strlen(text))), &r, &err),
                     KAP_EIO);
}

TEST(samples_are_exact_and_no_beginning_of_a_response_is_read)
{
    for_seeds(200, check_random_sample);
}

TEST(a_page_that_is_refused_or_has_other_steps_is_made_smaller)
{
    const struct server_answer answers[] = {
        { 422, "too many samples" },
        { 200, RESPONSE("", "matrix", "[{\"values\":[[10,\"1\"]]}]") },
        { 200, RESPONSE("", "matrix", "[{\"values\":[[5,\"1\"],[25,\"1\"]]}]") },
    };
    struct kap_prometheus_store store = start_store(answers, KAP_COUNT(answers));
    store.urls.n = 1;
    struct kap_prometheus_pages *p = kap_prometheus_pages_new(&store);
    for (int64_t i = 0; i < 4; i++) {
        const struct kap_prometheus_query q = { KAP_STR("up"), (5 + 10 * i) * KAP_S, 24 * KAP_HOUR, 10 * KAP_S };
        struct kap_prometheus_result r;
        struct kap_error err;
        OK(kap_prometheus_pages_read_tick(p, &q, &r, &err), &err);
        assert_int_equal(r.n, i % 2 == 0);
        kap_prometheus_result_done(&r);
    }
    assert_int_equal(server_requests(&server), 3);
    assert_request(2, "&start=5.000&end=635.000&step=10.000");
    kap_prometheus_pages_free(p);
    server_stop(&server);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
