/* The blocking HTTP client: its size limit, its pool and its back-off. */
#include "net/http/client.h"
#include "test.h"
#include "net/influxdb/server.h"

static bool run_call(int status, struct kap_http_call *call)
{
    const struct server_answer answer = { status, "abcdef" };
    static struct server server;
    server_start(&server, &answer, 1);
    CURL *h = kap_http_take_handle(NULL);
    kap_http_url(h, kap_str(server.url));
    kap_buf_reset(call->body);
    const bool has_response = kap_http_run_call(h, call);
    kap_http_release_handle(NULL, h);
    server_stop(&server);
    assert_int_equal(call->status, status);
    return has_response;
}

TEST(a_body_beyond_the_limit_fails_or_is_cut)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_http_call strict = { .body = &body, .max_bytes = 5 };
    assert_true(run_call(200, &(struct kap_http_call){ .body = &body, .max_bytes = 6 }));
    assert_false(run_call(200, &strict));
    assert_true(strict.is_too_large && strict.error[0]);
    assert_true(run_call(200, &(struct kap_http_call){ .body = &body, .max_bytes = 2, .truncates = true }));
    STR_EQ(kap_buf_str(&body), "ab");
}

static bool collect_piece(void *out, struct kap_str piece)
{
    kap_buf_add(out, piece);
    return true;
}

TEST(only_a_successful_body_is_streamed)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, streamed = { 0 };
    for (int status = 200; status <= 500; status += 300) {
        struct kap_http_call call = {
            .body = &body, .max_bytes = 2, .truncates = true, .on_data = collect_piece, .ctx = &streamed
        };
        assert_true(run_call(status, &call));
        STR_EQ(kap_buf_str(&streamed), "abcdef");
        assert_int_equal(body.n, status == 200 ? 0 : 2);
    }
}

TEST(a_pool_never_runs_out_and_keeps_a_limited_number)
{
    struct kap_http_pool pool = { 0 };
    CURL *busy[KAP_HTTP_IDLE_HANDLES + 1];
    for (size_t i = 0; i < KAP_COUNT(busy); i++) {
        busy[i] = kap_http_take_handle(&pool);
        assert_non_null(busy[i]);
    }
    for (size_t i = 0; i < KAP_COUNT(busy); i++)
        kap_http_release_handle(&pool, busy[i]);
    CURL *again = kap_http_take_handle(&pool);
    assert_ptr_equal(again, busy[KAP_HTTP_IDLE_HANDLES - 1]);
    kap_http_release_handle(&pool, again);
    kap_http_pool_done(&pool);
}

TEST(the_back_off_doubles_up_to_its_limit)
{
    assert_int_equal(kap_http_get_backoff(1, 3, 20), 3);
    assert_int_equal(kap_http_get_backoff(3, 3, 20), 12);
    assert_int_equal(kap_http_get_backoff(UINT32_MAX, 3, 20), 20);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
