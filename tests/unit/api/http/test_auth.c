/* The gate over real sockets: subscriptions, routes of every kind behind a check that takes its time, and what the access
 * log says. All other ways to get in or not are in tests/e2e/test_auth.py. */
#include "client.h"

#include "api/http/authentication/auth.h"
#include "api/http/authentication/guests.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "config/definitions/sessions.h"
#include "api/http/authentication/cookie.h"
#include "api/http/request.h"

#include <openssl/evp.h>
#include <pthread.h>

static struct kap_definitions *definitions;
static struct kap_users *users;
static struct kap_auth *auth;
static struct kap_guests *guests;
static struct kap_httpd *h;
static uint16_t port;

static void inline_route(void *ctx, struct kap_request *rq)
{
    kap_buf_addf(kap_request_out(rq), "inline %s", kap_request_is_admin(rq) ? "admin" : "user");
    kap_reply_body(rq, 200, "text/plain");
}

static void *answer_later(void *arg)
{
    struct kap_request *rq = arg;
    kap_buf_adds(kap_request_out(rq), "later");
    kap_reply_body(rq, 200, "text/plain");
    kap_request_resume(rq);
    return NULL;
}

/* As /write does when the engine is full. */
static void suspending_route(void *ctx, struct kap_request *rq)
{
    pthread_t t;
    if (!kap_request_may_write(rq, kap_request_query(rq, "db"))) {
        kap_reply_text(rq, 401, "of another database");
        return;
    }
    kap_request_suspend(rq);
    pthread_create(&t, NULL, answer_later, rq);
    pthread_detach(t);
}

static void worker_route(void *ctx, struct kap_request *rq)
{
    kap_buf_addf(kap_request_out(rq), "worker %.*s", KAP_STR_ARG(kap_request_body(rq)));
    kap_reply_body(rq, 200, "text/plain");
}

/* All flags for permissions, and those that change how a route runs here. */
#define FOR_USERS \
    (KAP_FOR_API | KAP_FOR_CONFIG | KAP_FOR_WRITERS | KAP_FOR_ANYBODY | KAP_FOR_USERS | KAP_FOR_READERS | \
     KAP_FOR_LOGIN | KAP_FOR_LINKS | KAP_FOR_RESPONDERS | KAP_FOR_ACCOUNTS | KAP_FOR_SENDERS | KAP_ROUTE_INLINE | \
     KAP_ROUTE_STRICT)

static const struct kap_route routes[] = {
    { "GET", "/ping", inline_route, KAP_FOR_USERS | KAP_ROUTE_INLINE, 0 },
    { "GET", "//ping", inline_route, KAP_FOR_ANYBODY | KAP_ROUTE_INLINE, 0 },
    { "GET", "/inline", inline_route, KAP_FOR_API | KAP_ROUTE_INLINE, 0 },
    { "GET", "/config", worker_route, KAP_FOR_CONFIG, 0 },
    { "GET", "/storage/backup", worker_route, 0, 0 },
    { "POST", "/write", suspending_route, KAP_FOR_WRITERS | KAP_ROUTE_LARGE | KAP_ROUTE_INLINE | KAP_ROUTE_TEXT_ERRORS,
      0, "db" },
    { "POST", "//write", suspending_route, KAP_FOR_WRITERS | KAP_ROUTE_INLINE | KAP_ROUTE_TEXT_ERRORS, 0, "db" },
    { "POST", "/send", worker_route, KAP_FOR_SENDERS, 0 },
    { "POST", "/tasks", worker_route, KAP_FOR_API, 0 },
    { "POST", "/look", worker_route, KAP_FOR_API | KAP_FOR_READERS, 0 },
    { "GET", "/tasks", worker_route, KAP_FOR_API, 0 },
    { "POST", "/users", worker_route, 0, 0 },
    /* whatever else is said about a route, it opens none */
    { "POST", "/admins", worker_route, ~(unsigned)FOR_USERS, 0 },
    { "POST", "/tasks/", worker_route, KAP_FOR_API | ~(unsigned)FOR_USERS, 0 },
    { "POST", "/config", worker_route, KAP_FOR_CONFIG | ~(unsigned)FOR_USERS, 0 },
    { 0 },
};

static _Atomic int64_t skipped_ns;

static int64_t read_skipping_clock(void *ctx)
{
    return kap_clock_wall(&kap_clock_system) + skipped_ns;
}

static int start(void **cmocka_state)
{
    static const struct kap_clock clock = { read_skipping_clock, read_skipping_clock, NULL };
    struct kap_error err;
    kap_log_set_level(KAP_LOG_INFO);
    definitions = kap_definitions_memory_new();
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    OK(kap_users_create(users, &(struct kap_user){ .name = KAP_STR("root"), .admin = true }, KAP_STR("toor-toor"),
                        &err),
       &err);
    OK(kap_users_grant_subscription(users, KAP_STR("abc"), KAP_STR("telegraf"), &err), &err);
    guests = kap_guests_new(users, false);
    auth = kap_auth_new(users, guests, &(const struct kap_str){ "", 0 }, &clock);
    skipped_ns = 0;
    h = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0"), .log_requests = true });
    kap_httpd_add(h, routes, NULL);
    kap_auth_install(auth, h);
    OK(kap_httpd_start(h, &err), &err);
    port = kap_httpd_port(h);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_httpd_free(h);
    kap_auth_free(auth);
    kap_guests_free(guests);
    kap_users_free(users);
    kap_definitions_memory_free(definitions);
    return 0;
}

/* "Authorization: Basic .."; static. */
static const char *basic(const char *pair)
{
    static char header[256];
    unsigned char coded[128];
    EVP_EncodeBlock(coded, (const unsigned char *)pair, (int)strlen(pair));
    snprintf(header, sizeof header, "Authorization: Basic %s\r\n", (const char *)coded);
    return header;
}

#define ERROR(text) "{\n    \"error\": \"" text "\"\n}"

TEST_WITH(a_subscription_writes_to_its_database_only, start, stop)
{
    const char *token = basic("~subscriber:abc");
    CALLS(port, "POST", "/write?db=telegraf&rp=x", token, "m v=1", 200, "later");
    CALLS(port, "POST", "/kapacitor/v1/write?db=telegraf", token, "m v=1", 200, "later");
    CALLS(port, "POST", "/write?db=other", token, "m v=1", 401, "of another database\n");
    CALLS(port, "GET", "/kapacitor/v1/ping", token, NULL, 200, "inline user");
    CALLS(
        port, "GET", "/kapacitor/v1/tasks", token, NULL, 403,
        ERROR(
            "user ~subscriber does not have \\\"read\\\" privilege for API endpoint \\\"/kapacitor/v1/tasks\\\": this "
            "needs the permission read_api"));
    CALLS(port, "POST", "/kapacitor/v1/tasks", token, "{}", 403, NULL);
    CALLS(port, "POST", "/kapacitor/v1/tasks/t", token, "{}", 403, NULL);
    CALLS(port, "POST", "/kapacitor/v1/config", token, "{}", 403, NULL);
    CALLS(port, "POST", "/kapacitor/v1/admins", token, "{}", 403, NULL);
    CALLS(port, "GET", "/kapacitor/v1/storage/backup", token, NULL, 403, NULL);
    CALLS(port, "POST", "/write?db=telegraf", basic("~subscriber:abd"), "m v=1", 401,
          ERROR("invalid subscription token"));
    CALLS(port, "POST", "/write?db=telegraf", basic("~subscriber:a b"), "m v=1", 401,
          ERROR("token must be a valid username"));
    struct kap_error err;
    OK(kap_users_revoke_subscription(users, KAP_STR("abc"), &err), &err);
    CALLS(port, "POST", "/write?db=telegraf", basic("~subscriber:abc"), "m v=1", 401,
          ERROR("invalid subscription token"));
}

/* The first request of a user is checked on a worker thread, the second at once: both reach every kind of route. */
TEST_WITH(every_kind_of_route_stands_behind_the_gate, start, stop)
{
    static const struct {
        const char *method, *path, *body, *want;
    } calls[] = {
        { "GET", "/kapacitor/v1/inline", NULL, "inline admin" },
        { "POST", "/write?db=x", "m v=1", "later" },
        { "POST", "/kapacitor/v1/tasks", "body", "worker body" },
    };
    for (size_t i = 0; i < KAP_COUNT(calls); i++) {
        struct kap_error err;
        OK(kap_users_update(users, KAP_STR("root"), &(struct kap_user_change){ .password = KAP_STR("toor-toor") },
                            &err),
           &err);
        for (int again = 0; again < 2; again++)
            CALLS(port, calls[i].method, calls[i].path, basic("root:toor-toor"), calls[i].body, 200, calls[i].want);
        CALLS(port, calls[i].method, calls[i].path, basic("root:wrong"), calls[i].body, 401,
              ERROR("authorization failed"));
        CALLS(port, calls[i].method, calls[i].path, NULL, calls[i].body, 401,
              ERROR("unable to parse authentication credentials"));
    }
    CALLS(port, "GET", "/kapacitor/v1/nothing", basic("root:toor-toor"), NULL, 404, ERROR("Not Found"));
    CALLS(port, "OPTIONS", "/kapacitor/v1/tasks", NULL, NULL, 200, "");
}

TEST_WITH(a_route_is_for_whom_it_names_and_else_for_admins, start, stop)
{
    static const struct {
        const char *method, *path;
        int api, config, writer, none, nobody, reader;
    } calls[] = {
        { "GET", "/kapacitor/v1/tasks", 200, 403, 403, 403, 401, 200 },
        { "GET", "/kapacitor/v1/config", 403, 200, 403, 403, 401, 403 },
        { "POST", "/kapacitor/v1/write?db=x", 403, 403, 200, 403, 401, 403 },
        { "GET", "/kapacitor/v1/storage/backup", 403, 403, 403, 403, 401, 403 },
        { "GET", "/kapacitor/v1/nothing", 404, 403, 403, 403, 401, 404 },
        { "GET", "/kapacitor/v1/ping", 200, 200, 200, 403, 401, 200 },
        { "GET", "/ping", 200, 200, 200, 403, 200, 200 },
        { "POST", "/kapacitor/v1/tasks", 200, 403, 403, 403, 401, 403 },
        { "POST", "/kapacitor/v1/look", 200, 403, 403, 403, 401, 200 },
        { "POST", "/kapacitor/v1/admins", 403, 403, 403, 403, 401, 403 },
        { "POST", "/kapacitor/v1/tasks/t", 200, 403, 403, 403, 401, 403 },
        { "POST", "/kapacitor/v1/config", 403, 200, 403, 403, 401, 403 },
    };
    static const struct {
        const char *name, *credentials;
        unsigned permissions;
    } who[] = { { "api", "api:password", KAP_PERMIT_API },
                { "config", "config:password", KAP_PERMIT_CONFIG },
                { "writer", "writer:password", KAP_PERMIT_WRITE },
                { "none", "none:password", KAP_PERMIT_NONE },
                { "reader", "reader:password", KAP_PERMIT_READ } };
    struct kap_error err;
    for (size_t i = 0; i < KAP_COUNT(who); i++)
        OK(kap_users_create(users,
                            &(struct kap_user){ .name = kap_str(who[i].name), .permissions = who[i].permissions },
                            KAP_STR("password"), &err),
           &err);
    for (size_t i = 0; i < KAP_COUNT(calls); i++) {
        const int want[] = { calls[i].api, calls[i].config, calls[i].writer, calls[i].none, calls[i].reader };
        for (size_t k = 0; k < KAP_COUNT(who); k++)
            CALLS(port, calls[i].method, calls[i].path, basic(who[k].credentials), "", want[k], NULL);
        CALLS(port, calls[i].method, calls[i].path, NULL, "", calls[i].nobody, NULL);
    }
}

/* A proxy with users of its own sends their passwords along: they are no guesses, whose answers would wait for 15 s in all. */
TEST_WITH(a_session_counts_beside_the_credentials_of_a_proxy, start, stop)
{
    char token[KAP_SESSION_TOKEN + 1], headers[512];
    struct kap_error err;
    const int64_t now_s = kap_clock_wall(&kap_clock_system) / KAP_S, began = kap_clock_system.mono_ns(NULL);
    OK(kap_session_begin(users, KAP_STR("root"), now_s, (struct kap_session_terms){ now_s + 600 }, token, &err), &err);
    snprintf(headers, sizeof headers, "Cookie: " KAP_SESSION_COOKIE "=%s\r\n%s", token, basic("proxy:secret"));
    for (int i = 0; i < 10; i++)
        CALLS(port, "POST", "/kapacitor/v1/tasks", headers, "x", 200, "worker x");
    assert_true(kap_clock_system.mono_ns(NULL) - began < 10 * KAP_S);
}

/* Nothing of the memory for ordinary bodies is taken. */
static bool has_all_room(struct kap_bodies *bodies)
{
    enum { MOST = 48 };
    struct kap_body_share shares[MOST] = { 0 };
    size_t n = 0;
    while (n < MOST && kap_bodies_set_charge(bodies, &shares[n], (size_t)16 << 20))
        n++;
    for (size_t i = 0; i < n; i++)
        assert_true(kap_bodies_set_charge(bodies, &shares[i], 0));
    return n == MOST;
}

TEST_WITH(a_wrong_password_keeps_no_body_while_its_answer_waits, start, stop)
{
    enum { BYTES = 1 << 20, AT_ONCE = 5 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (int i = 0; i < AT_ONCE; i++)
        CALLS(port, "POST", "/kapacitor/v1/tasks", basic("root:guess"), "x", 401, NULL);
    kap_buf_addf(&text, "POST /kapacitor/v1/tasks HTTP/1.1\r\nHost: x\r\n%sContent-Length: %d\r\n\r\n",
                 basic("root:guess"), BYTES);
    memset(kap_buf_reserve(&text, BYTES), 'x', BYTES);
    text.n += BYTES;
    const int fd = client_connect(port);
    client_send(fd, kap_buf_str(&text));
    while (kap_httpd_stats(h)->auth_failed <= AT_ONCE || !has_all_room(kap_httpd_bodies(h))) {
        assert_int_equal(poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 1), 0); /* it comes after 2 s */
    }
    struct answer a = client_read(fd, false);
    assert_int_equal(a.status, 401);
    answer_done(&a);
    close(fd);
}

static void keep_user(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                      const struct kap_kv *kvs, struct kap_str line)
{
    struct kap_buf *out = ctx;
    for (; kvs && kvs->kind != KAP_KV_END; kvs++) {
        if (strcmp(kvs->key, "username") == 0 || strcmp(kvs->key, "uri") == 0 || strcmp(kvs->key, "referer") == 0)
            kap_buf_addf(out, "%.*s ", KAP_STR_ARG(kvs->s));
    }
}

/* tests/e2e/access/test_guests.py has the requests of other processes. */
TEST_WITH(without_an_admin_this_process_itself_may_only_send, start, stop)
{
    struct kap_error err;
    OK(kap_users_drop(users, KAP_STR("root"), &err), &err);
    CALLS(port, "POST", "/kapacitor/v1/users", NULL, "x", 401, NULL);
    CALLS(port, "POST", "/write?db=d", NULL, "m v=1", 200, "later");
    CALLS(port, "POST", "/write?db=d", "X-Forwarded-Proto: https\r\n", "m v=1", 401, NULL);
}

static void check_hourly_job(const char *path, enum kap_guest_kind kind)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    for (int run = 0; run < 3; run++) {
        skipped_ns += KAP_HOUR;
        (void)kap_guests_list(guests, kind, read_skipping_clock(NULL), &names);
        assert_int_equal(names.n, 0);
        CALLS(port, "POST", path, "X-Forwarded-For: 192.0.2.7\r\n", "x", 401, NULL);
    }
    assert_true(kap_guests_list(guests, kind, read_skipping_clock(NULL), &names) >= KAP_HOUR);
    assert_string_equal(names.p, "127.0.0.1");
}

TEST_WITH(a_refused_job_that_writes_every_hour_is_named, start, stop)
{
    check_hourly_job("/kapacitor/v1/write?db=d", KAP_GUEST_STRANGER);
}

TEST_WITH(a_refused_job_that_posts_alerts_every_hour_counts_as_locked_out, start, stop)
{
    check_hourly_job("/kapacitor/v1/send", KAP_GUEST_LOCKED_OUT);
}

TEST_WITH(the_access_log_names_the_user_and_no_password, start, stop)
{
    struct kap_buf said = { 0 };
    const int handle = kap_log_subscribe(keep_user, &said);
    assert_true(handle >= 0);
    CALLS(port, "GET", "/kapacitor/v1/tasks", basic("root:toor-toor"), NULL, 200, "worker ");
    CALLS(port, "GET", "/kapacitor/v1/tasks?u=root&p=toor-toor", NULL, NULL, 200, "worker ");
    CALLS(port, "GET", "/kapacitor/v1/tasks?%70=toor-toor&p=toor-toor&u=root&pp=1&p=toor-toor",
          "Referer: http://h/?p=toor-toor\r\n", NULL, 200, "worker ");
    CALLS(port, "GET", "/ping", NULL, NULL, 200, NULL);
    kap_httpd_stop(h, INT64_C(1000000000)); /* the log of a request is written behind its answer */
    kap_log_unsubscribe(handle);
    assert_non_null(strstr(said.p, "root /kapacitor/v1/tasks - "));
    assert_non_null(strstr(said.p, "root /kapacitor/v1/tasks?u=root&p=[REDACTED] "));
    assert_non_null(strstr(
        said.p,
        "root /kapacitor/v1/tasks?%70=[REDACTED]&p=[REDACTED]&u=root&pp=1&p=[REDACTED] http://h/?p=[REDACTED] "));
    assert_non_null(strstr(said.p, "- /ping "));
    assert_null(strstr(said.p, "toor-toor"));
    kap_buf_done(&said);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
