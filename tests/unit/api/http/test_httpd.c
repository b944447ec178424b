#include "client.h"

#include "api/http/httpd.h"
#include "api/http/origin.h"
#include "api/http/sparse_buffers.h"
#include "api/v1/offline/backtest_process.h"
#include "base/logging/log.h"
#include "base/numbers/random.h"
#include "base/threads/pool.h"
#include "lang/pipeline/descriptor.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/prctl.h>
#include <zlib.h>

static void echo(void *ctx, struct kap_request *rq)
{
    struct kap_buf *out = kap_request_out(rq);
    kap_buf_addf(out, "%s|%.*s|%.*s|%.*s", kap_request_method(rq), KAP_STR_ARG(kap_request_tail(rq)),
                 KAP_STR_ARG(kap_request_query(rq, "q")), KAP_STR_ARG(kap_request_body(rq)));
    kap_reply_body(rq, 200, "text/plain");
}

/* A route that takes its body piece by piece. */
struct taken {
    struct kap_buf text;
    unsigned pieces;
};
static _Atomic unsigned intakes;

static void *begin_intake(void *ctx, struct kap_request *rq)
{
    if (kap_request_has_query(rq, "q")) /* it wants it whole this time */
        return NULL;
    intakes++;
    return kap_calloc(1, sizeof(struct taken));
}

static void take_piece(void *intake, struct kap_str text)
{
    struct taken *t = intake;
    t->pieces++;
    kap_buf_add(&t->text, text);
}

static void end_intake(void *intake)
{
    struct taken *t = intake;
    kap_buf_done(&t->text);
    kap_free(t);
    intakes--;
}

static const struct kap_intake intake = { begin_intake, take_piece, end_intake };

static void report_taken(void *ctx, struct kap_request *rq)
{
    const struct taken *t = kap_request_intake(rq);
    const struct kap_str text = t ? kap_buf_str(&t->text) : kap_request_body(rq);
    kap_buf_addf(kap_request_out(rq), "%s %zu %.*s",
                 !t              ? "whole"
                 : t->pieces > 1 ? "pieces"
                                 : "piece",
                 text.n, (int)KAP_MIN(text.n, 9u), text.p);
    kap_reply_body(rq, 200, "text/plain");
}

static void ping(void *ctx, struct kap_request *rq)
{
    kap_reply(rq, 204);
}

static void fails(void *ctx, struct kap_request *rq)
{
    kap_reply_error(rq, 400, "no \"%s\" <here>", "thing");
}

static void silent(void *ctx, struct kap_request *rq)
{
}

static void *answer_later(void *arg)
{
    struct kap_request *rq = arg;
    usleep(20000);
    kap_buf_adds(kap_request_out(rq), "later");
    kap_reply_body(rq, 200, NULL);
    kap_request_resume(rq);
    return NULL;
}

static void later(void *ctx, struct kap_request *rq)
{
    kap_request_suspend(rq);
    pthread_t t;
    pthread_create(&t, NULL, answer_later, rq);
    pthread_detach(t);
}

static sem_t held, go_on;

static void hold(void *ctx, struct kap_request *rq)
{
    sem_post(&held);
    sem_wait(&go_on);
    kap_reply(rq, 204);
}

static int64_t countdown(void *ctx, uint64_t offset, char *buf, size_t n)
{
    if (offset >= 3)
        return -1;
    buf[0] = (char)('3' - offset);
    return 1;
}

static void stream(void *ctx, struct kap_request *rq)
{
    kap_reply_stream(rq, 200, &(struct kap_stream){ .size = 3, .content_type = "text/plain", .read = countdown });
}

enum { PAGE_BYTES = 4096, BUFFER_PAGES = 10 };

/* Responds with the number of pages of the connection's buffer that take memory. The first header is in its first page. */
static void count_pages(void *ctx, struct kap_request *rq)
{
    const uint64_t mapped_exclusively = UINT64_C(1) << 56; /* The shared page of zeros lacks this flag. */
    const uintptr_t first_page = (uintptr_t)kap_request_header(rq, "Host") / PAGE_BYTES;
    uint64_t flags[BUFFER_PAGES] = { 0 };
    const int fd = open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
    (void)!pread(fd, flags, sizeof flags, (off_t)(first_page * sizeof *flags));
    close(fd);
    int pages = 0;
    for (size_t i = 0; i < BUFFER_PAGES; i++)
        pages += (flags[i] & mapped_exclusively) != 0;
    kap_reply_text(rq, 200, "%d", pages);
}

static const struct kap_route routes[] = {
    { "GET", "/ping", ping, KAP_ROUTE_INLINE, 0 },
    { "HEAD", "/ping", ping, KAP_ROUTE_INLINE, 0 },
    { "GET", "/things", fails, 0, 0 },
    { "GET", "/things/", echo, 0, 0, "q" },
    { "POST", "/things/", echo, 0, 0, "q" },
    { "POST", "/small", echo, 0, 16, "q" },
    { "POST", "//write", echo, KAP_ROUTE_INLINE | KAP_ROUTE_TEXT_ERRORS, 0, "q" },
    { "POST", "/pieces", report_taken, KAP_ROUTE_TEXT_ERRORS, 0, "q", NULL, &intake },
    { "GET", "/later", later, KAP_ROUTE_INLINE, 0 },
    { "GET", "/slow", hold, 0, 0 },
    { "GET", "/hold", hold, KAP_ROUTE_INLINE, 0 },
    { "GET", "/silent", silent, 0, 0 },
    { "GET", "/stream", stream, 0, 0 },
    { "GET", "/pages", count_pages, KAP_ROUTE_INLINE, 0 },
    { 0 },
};

static struct kap_origins *origins;
static struct kap_httpd *h;
static uint16_t port;

static int start(void **cmocka_state)
{
    static struct kap_str allowed[] = { { "http://o", 8 } };
    kap_log_set_level(KAP_LOG_OFF);
    origins = kap_origins_new(&(struct kap_origins_options){ .allowed = &(const struct kap_strings){ allowed, 1 } });
    h = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0"),
                                                   .version = "9.9",
                                                   .log_requests = true,
                                                   .max_body_bytes = 1000000,
                                                   .origins = origins });
    kap_httpd_add(h, routes, NULL);
    struct kap_error err;
    OK(kap_httpd_start(h, &err), &err);
    port = kap_httpd_port(h);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_httpd_free(h);
    kap_origins_free(origins);
    return 0;
}

TEST(finds_the_route_that_fits_best)
{
    CALLS(port, "GET", "/kapacitor/v1/things/a%20b/c?q=x%26y+z&q=2", NULL, NULL, 200, "GET|a b/c|x&y z|");
    CALLS(port, "POST", "/kapacitor/v1/things/", NULL, "hello", 200, "POST|||hello");
    CALLS(port, "GET", "/kapacitor/v1preview/things/1", NULL, NULL, 200, "GET|1||");
    CALLS(port, "POST", "/write?q=1", NULL, "b", 200, "POST||1|b");
}

TEST(errors_look_as_in_the_reference)
{
    CALLS(port, "GET", "/kapacitor/v1/things", NULL, NULL, 400,
          "{\n    \"error\": \"no \\\"thing\\\" \\u003chere\\u003e\"\n}");
    CALLS(port, "DELETE", "/kapacitor/v1/things/1", NULL, NULL, 404, "{\n    \"error\": \"Not Found\"\n}");
    CALLS(port, "PUT", "/nope", NULL, "body", 404, "{\n    \"error\": \"Not Found\"\n}");
    CALLS(port, "GET", "/kapacitor/v1/pings", NULL, NULL, 404, NULL);
    CALLS(port, "GET", "/kapacitor/v1/silent", NULL, NULL, 500, NULL);
    CALLS(port, "HEAD", "/write", NULL, NULL, 404, NULL);
}

TEST(every_answer_has_the_common_headers)
{
    struct answer a = client_call(port, "GET", "/kapacitor/v1/ping", "Origin: http://o\r\n", NULL);
    assert_int_equal(a.status, 204);
    assert_string_equal(client_header(&a, "content-type"), "application/json; charset=utf-8");
    assert_string_equal(client_header(&a, "X-KAPACITOR-Version"), "9.9");
    assert_int_equal(strlen(client_header(&a, "Request-Id")), 36);
    assert_string_equal(client_header(&a, "Access-Control-Allow-Origin"), "http://o");
    assert_string_equal(client_header(&a, "Access-Control-Allow-Methods"), "DELETE, GET, OPTIONS, POST, PATCH");
    assert_string_equal(client_header(&a, "X-Content-Type-Options"), "nosniff");
    assert_string_equal(client_header(&a, "Cache-Control"), "no-store");
    answer_done(&a);
    a = client_call(port, "HEAD", "/kapacitor/v1/ping", NULL, NULL);
    assert_int_equal(a.status, 204);
    assert_null(client_header(&a, "Access-Control-Allow-Origin"));
    answer_done(&a);
    a = client_call(port, "GET", "/kapacitor/v1/ping", "Origin: http://other\r\n", NULL);
    assert_int_equal(a.status, 204);
    assert_null(client_header(&a, "Access-Control-Allow-Origin"));
    answer_done(&a);
    CALLS(port, "OPTIONS", "/kapacitor/v1/things", "Origin: http://o\r\n", NULL, 200, "");
    CALLS(port, "OPTIONS", "/kapacitor/v1/things", "Origin: http://other\r\nAccess-Control-Request-Method: POST\r\n",
          NULL, 403, NULL);
    CALLS(port, "POST", "/write", "Origin: http://other\r\n", "b", 403, NULL);
    CALLS(port, "POST", "/write", "Origin: http://o\r\n", "b", 200, "POST|||b");
    CALLS(port, "OPTIONS", "/kapacitor/v1/nope", NULL, NULL, 200, "");
}

TEST(bodies_have_a_limit)
{
    CALLS(port, "POST", "/kapacitor/v1/small", NULL, "0123456789abcdef", 200, "POST|||0123456789abcdef");
    CALLS(port, "POST", "/kapacitor/v1/small", NULL, "0123456789abcdefg", 413,
          "{\n    \"error\": \"request body is too large, the limit is 16 bytes\"\n}");
    CALLS(port, "POST", "/kapacitor/v1/small", "Transfer-Encoding: chunked\r\n\r\n12\r\n0123456789abcdefgh\r\n0\r\n",
          NULL, 413, NULL);
}

static struct kap_buf gzip(const char *text, size_t n)
{
    struct kap_buf b = { 0 };
    z_stream z = { 0 };
    deflateInit2(&z, 6, Z_DEFLATED, 16 + MAX_WBITS, 8, 0);
    z.next_in = (Bytef *)(uintptr_t)text;
    z.avail_in = (uInt)n;
    z.next_out = (Bytef *)kap_buf_reserve(&b, n + 1000);
    z.avail_out = (uInt)n + 1000;
    deflate(&z, Z_FINISH);
    b.n = z.total_out;
    deflateEnd(&z);
    return b;
}

static struct answer post_packed(const char *path, struct kap_str body)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Encoding: gzip\r\nContent-Length: %zu\r\n\r\n", path,
                 body.n);
    kap_buf_add(&b, body);
    const int fd = client_connect(port);
    client_send(fd, kap_buf_str(&b));
    const struct answer a = client_read(fd, false);
    close(fd);
    return a;
}

TEST(bodies_may_be_packed)
{
    KAP_AUTO_BUF struct kap_buf packed = gzip("hello", 5);
    struct answer a = post_packed("/write", kap_buf_str(&packed));
    assert_string_equal(a.body, "POST|||hello");
    answer_done(&a);
    /* two members make one body */
    KAP_AUTO_BUF struct kap_buf twice = { 0 };
    kap_buf_add(&twice, kap_buf_str(&packed));
    kap_buf_add(&twice, kap_buf_str(&packed));
    a = post_packed("/write", kap_buf_str(&twice));
    assert_string_equal(a.body, "POST|||hellohello");
    answer_done(&a);
    a = post_packed("/write", KAP_STR("not gzip"));
    assert_int_equal(a.status, 400);
    assert_string_equal(a.body, "unexpected EOF\n");
    answer_done(&a);
    a = post_packed("/write", KAP_STR("certainly not gzip"));
    assert_string_equal(a.body, "gzip: invalid header\n");
    answer_done(&a);
    a = post_packed("/write", kap_strn(packed.p, packed.n - 3));
    assert_string_equal(a.body, "unexpected EOF\n");
    answer_done(&a);
}

TEST(a_packed_body_may_come_in_chunks_of_any_size)
{
    static char text[100001];
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (size_t i = 0; i + 1 < sizeof text; i++)
        text[i] = (char)('a' + kap_random_below(&r, 26));
    KAP_AUTO_BUF struct kap_buf packed = gzip(text, sizeof text - 1);
    const int fd = client_connect(port);
    for (size_t most = 8; most < packed.n; most *= 2) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_buf_adds(&b,
                     "POST /write HTTP/1.1\r\nHost: x\r\nContent-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n");
        for (size_t at = 0, n = 1; n; at += n) {
            n = 1 + kap_random_below(&r, most);
            n = KAP_MIN(n, packed.n - at);
            kap_buf_addf(&b, "%zx\r\n", n);
            kap_buf_addn(&b, packed.p + at, n);
            kap_buf_adds(&b, "\r\n");
        }
        client_send(fd, kap_buf_str(&b));
        struct answer a = client_read(fd, false);
        assert_string_equal(a.body + strlen("POST|||"), text);
        answer_done(&a);
    }
    close(fd);
}

TEST(a_packed_body_that_grows_past_the_limit_is_refused)
{
    char *zeros = kap_calloc(1, 50000000);
    KAP_AUTO_BUF struct kap_buf packed = gzip(zeros, 50000000);
    kap_free(zeros);
    assert_true(packed.n < 1000000);
    struct answer a = post_packed("/write", kap_buf_str(&packed));
    assert_int_equal(a.status, 413);
    assert_string_equal(a.body, "request body is too large, the limit is 1000000 bytes\n");
    answer_done(&a);
}

TEST(a_body_may_be_taken_in_pieces)
{
    enum { LONG = 300000 };
    char *text = kap_calloc(1, 50000000);
    memset(text, 'x', LONG);
    KAP_AUTO_BUF struct kap_buf packed = gzip(text, LONG);
    KAP_AUTO_BUF struct kap_buf too_large = gzip(text, 50000000);
    text[LONG] = '\0';
    CALLS(port, "POST", "/kapacitor/v1/pieces", NULL, "hello", 200, "piece 5 hello");
    CALLS(port, "POST", "/kapacitor/v1/pieces?q=1", NULL, "hello", 200, "whole 5 hello");
    CALLS(port, "POST", "/kapacitor/v1/pieces", NULL, text, 200, "pieces 300000 xxxxxxxxx");
    CALLS(port, "POST", "/kapacitor/v1/pieces", "Content-Encoding: br\r\n", "hello", 415, NULL);
    kap_free(text);
    struct answer a = post_packed("/kapacitor/v1/pieces", kap_buf_str(&packed));
    assert_string_equal(a.body, "pieces 300000 xxxxxxxxx");
    answer_done(&a);
    a = post_packed("/kapacitor/v1/pieces", kap_strn(packed.p, packed.n - 3));
    assert_string_equal(a.body, "unexpected EOF\n");
    answer_done(&a);
    a = post_packed("/kapacitor/v1/pieces", kap_buf_str(&too_large));
    assert_int_equal(a.status, 413);
    answer_done(&a);
    const int fd = client_connect(port); /* and leaves in the middle */
    client_send(fd, KAP_STR("POST /kapacitor/v1/pieces HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhel"));
    for (int i = 0; intakes == 0 && i < 20000; i++)
        usleep(1000);
    close(fd);
    for (int i = 0; intakes > 0 && i < 10000; i++)
        usleep(1000);
    assert_int_equal(intakes, 0);
}

TEST(answers_are_packed_for_those_who_take_it)
{
    struct answer a = client_call(port, "GET", "/kapacitor/v1/nope", "Accept-Encoding: deflate, gzip\r\n", NULL);
    assert_int_equal(a.status, 404);
    assert_string_equal(client_header(&a, "Content-Encoding"), "gzip");
    z_stream z = { .next_in = (Bytef *)a.body, .avail_in = (uInt)a.body_n };
    char text[100] = { 0 };
    z.next_out = (Bytef *)text;
    z.avail_out = sizeof text - 1;
    inflateInit2(&z, 16 + MAX_WBITS);
    assert_int_equal(inflate(&z, Z_FINISH), Z_STREAM_END);
    inflateEnd(&z);
    assert_string_equal(text, "{\n    \"error\": \"Not Found\"\n}");
    answer_done(&a);
}

TEST(other_threads_may_answer)
{
    CALLS(port, "GET", "/kapacitor/v1/later", NULL, NULL, 200, "later");
    CALLS(port, "GET", "/kapacitor/v1/stream", NULL, NULL, 200, "321");
}

TEST(a_connection_serves_many_requests_also_pipelined)
{
    const int fd = client_connect(port);
    client_send(fd, KAP_STR("GET /kapacitor/v1/later HTTP/1.1\r\nHost: x\r\n\r\n"
                            "GET /kapacitor/v1/things/2 HTTP/1.1\r\nHost: x\r\n\r\n"));
    char got[4096] = { 0 };
    size_t n = 0;
    while (strstr(got, "GET|2||") == NULL) {
        struct pollfd p = { .fd = fd, .events = POLLIN };
        assert_int_equal(poll(&p, 1, 10000), 1);
        const ssize_t r = recv(fd, got + n, sizeof got - 1 - n, 0);
        assert_true(r > 0);
        n += (size_t)r;
    }
    assert_non_null(strstr(got, "\r\n\r\nlater"));
    close(fd);
}

static void expect_status(int fd, int status)
{
    struct answer a = client_read(fd, false);
    assert_int_equal(a.status, status);
    answer_done(&a);
}

TEST(a_slow_call_holds_up_nobody)
{
    int fds[4];
    sem_init(&held, 0, 0);
    sem_init(&go_on, 0, 0);
    for (size_t i = 0; i < KAP_COUNT(fds); i++) {
        fds[i] = client_connect(port);
        client_send(fds[i], KAP_STR("GET /kapacitor/v1/slow HTTP/1.1\r\nHost: x\r\n\r\n"));
    }
    sem_wait(&held);
    for (int i = 0; i < 4; i++)
        CALLS(port, "GET", "/kapacitor/v1/ping", NULL, NULL, 204, "");
    for (size_t i = 0; i < KAP_COUNT(fds); i++)
        sem_post(&go_on);
    for (size_t i = 0; i < KAP_COUNT(fds); i++) {
        expect_status(fds[i], 204);
        close(fds[i]);
    }
}

/* libmicrohttpd takes 128 at a time from epoll. */
TEST(a_full_batch_of_requests_is_answered_at_once)
{
    const struct kap_str ask = KAP_STR("GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\n\r\n");
    struct kap_httpd *alone = kap_httpd_new(
        &(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0"), .threads = 1 });
    kap_httpd_add(alone, routes, NULL);
    struct kap_error err;
    OK(kap_httpd_start(alone, &err), &err);
    sem_init(&held, 0, 0);
    sem_init(&go_on, 0, 0);
    int fds[129];
    for (size_t i = 0; i < KAP_COUNT(fds); i++) {
        fds[i] = client_connect(kap_httpd_port(alone));
        client_send(fds[i], ask);
        expect_status(fds[i], 204);
    }
    client_send(fds[128], KAP_STR("GET /kapacitor/v1/hold HTTP/1.1\r\nHost: x\r\n\r\n"));
    sem_wait(&held);
    for (size_t i = 0; i < 128; i++)
        client_send(fds[i], ask);
    sem_post(&go_on);
    for (size_t i = 0; i < KAP_COUNT(fds); i++) {
        expect_status(fds[i], 204);
        close(fds[i]);
    }
    kap_httpd_free(alone);
}

TEST(headers_may_be_as_large_as_those_of_single_sign_on)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    kap_buf_addf(&request, "GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\nX-Token: %032000d\r\n\r\n", 0);
    const int fd = client_connect(port);
    client_send(fd, kap_buf_str(&request));
    expect_status(fd, 204);
    close(fd);
}

static long ask_for_pages(int fd, int header_bytes)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    kap_buf_addf(&request, "GET /kapacitor/v1/pages HTTP/1.1\r\nHost: x\r\nX-Token: %0*d\r\n\r\n", header_bytes, 0);
    client_send(fd, kap_buf_str(&request));
    struct answer a = client_read(fd, false);
    assert_int_equal(a.status, 200);
    const long pages = strtol(a.body, NULL, 10);
    answer_done(&a);
    return pages;
}

TEST(a_connection_keeps_only_the_pages_that_its_requests_use)
{
    if (getpagesize() != PAGE_BYTES)
        skip();
    /* Huge pages would make the buffer resident together with its neighbours. */
    assert_int_equal(prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0), 0);
    const int fd = client_connect(port);
    for (int i = 0; i < 3; i++)
        assert_in_range(ask_for_pages(fd, 100), 1, 2);
    assert_in_range(ask_for_pages(fd, 32000), BUFFER_PAGES - 1, BUFFER_PAGES);
    assert_in_range(ask_for_pages(fd, 100), BUFFER_PAGES - 1, BUFFER_PAGES);
    sleep(1); /* The first request after a pause returns the pages. */
    (void)ask_for_pages(fd, 100);
    assert_in_range(ask_for_pages(fd, 100), 1, 2);
    close(fd);
}

TEST(sparse_clearing_has_the_result_of_memset)
{
    enum { BYTES = 6 * PAGE_BYTES };
    char *got = kap_calloc(1, BYTES), *want = kap_calloc(1, BYTES);
    for (size_t round = 1; round < 3000; round++) {
        const size_t from = round * 7919 % BYTES, n = round * 104729 % (BYTES - from + 1);
        const int byte = round % 5 ? 0 : (int)(round % 256);
        for (size_t k = 1; k < 4; k++)
            got[round * k * 6007 % BYTES] = want[round * k * 6007 % BYTES] = 'x';
        kap_sparse_buffers_set_releasing(round % 3 == 0);
        assert_ptr_equal(kap_sparse_memset(got + from, byte, n), got + from);
        memset(want + from, byte, n);
        assert_int_equal(memcmp(got, want, BYTES), 0);
    }
    kap_free(got);
    kap_free(want);
}

TEST(a_client_that_goes_away_harms_nothing)
{
    for (int i = 0; i < 50; i++) {
        const int fd = client_connect(port);
        client_send(fd, i % 2
                            ? KAP_STR("GET /kapacitor/v1/later HTTP/1.1\r\nHost: x\r\n\r\n")
                            : KAP_STR("POST /kapacitor/v1/small HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n12"));
        close(fd);
    }
    CALLS(port, "GET", "/kapacitor/v1/ping", NULL, NULL, 204, "");
}

TEST(half_of_the_processors_receive)
{
    static const unsigned expected[][2] = { { 1, 1 }, { 2, 1 }, { 3, 2 }, { 4, 2 }, { 8, 4 }, { 32, 16 }, { 256, 16 } };
    for (size_t i = 0; i < KAP_COUNT(expected); i++)
        assert_int_equal(kap_httpd_choose_threads(expected[i][0]), expected[i][1]);
}

TEST(a_port_in_use_is_named)
{
    char address[32], want[128];
    snprintf(address, sizeof address, "127.0.0.1:%d", port);
    snprintf(want, sizeof want, "cannot listen on HTTP address %s: Address already in use", address);
    struct kap_httpd *other = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = kap_str(address) });
    struct kap_error err;
    FAILS(kap_httpd_start(other, &err), &err, want);
    kap_httpd_free(other);
    other = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("9092") });
    FAILS(kap_httpd_start(other, &err), &err,
          "HTTP bind-address \"9092\" has no port, write \"host:port\" or \":port\"");
    kap_httpd_free(other);
}

static void queue_backtest(void *ctx, struct kap_request *rq)
{
    kap_backtest_respond(rq, KAP_STR("{}"));
}

/* Replaces the function of the shared library, and behaves as if no thread could be started for a backtest. */
bool kap_run_in_background(const char *name, kap_job_fn fn, void *arg)
{
    bool (*original)(const char *name, kap_job_fn fn, void *arg);
    *(void **)&original = dlsym(RTLD_NEXT, "kap_run_in_background");
    return strcmp(name, "backtest") != 0 && original(name, fn, arg);
}

TEST(a_backtest_without_a_thread_leaves_the_queue)
{
    static const struct kap_route backtest_routes[] = { { "POST", "/backtest", queue_backtest, 0, 0 }, { 0 } };
    struct kap_error err;
    struct kap_httpd *alone = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0") });
    kap_httpd_add(alone, backtest_routes, NULL);
    OK(kap_httpd_start(alone, &err), &err);
    int refused = 0;
    for (int i = 0; i < 20; i++) {
        struct answer a = client_call(kap_httpd_port(alone), "POST", "/kapacitor/v1/backtest", NULL, "");
        refused += a.status != 200;
        answer_done(&a);
    }
    kap_httpd_free(alone);
    assert_int_equal(refused, 0);
}

int main(void)
{
    return run_all_tests(start, stop);
}
