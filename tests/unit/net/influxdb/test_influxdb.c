#include "net/influxdb/influxdb.h"
#include "net/influxdb/query.h"
#include "net/influxdb/write_queue/queues.h"
#include "base/time/duration.h"
#include "base/time/steady_clock.h"
#include "base/logging/log.h"
#include "base/numbers/uuid.h"
#include "test.h"
#include "server.h"
#include <zlib.h>

#define OPEN(...) open_db((struct kap_influxdb_cluster){ .is_default = true, .name = KAP_STR("one"), __VA_ARGS__ })

static struct kap_influxdb *open_db(struct kap_influxdb_cluster c)
{
    return kap_influxdb_new(&c, 1);
}

static void write_lines(struct kap_influxdb *db, const char *lines)
{
    struct kap_error err;
    const struct kap_influxdb_write w = { .db = KAP_STR("d b"),
                                          .rp = KAP_STR("r"),
                                          .consistency = KAP_STR("any"),
                                          .precision = KAP_STR("s"),
                                          .lines = kap_str(lines),
                                          .points = 1 };
    OK(kap_influxdb_write(db, &w, &err), &err);
}

static enum kap_status count_points(void *ctx, struct kap_block *b, struct kap_error *err)
{
    *(size_t *)ctx += b->n;
    kap_block_free(b);
    return KAP_OK;
}

static enum kap_status query(struct kap_influxdb *db, size_t *points, struct kap_error *err)
{
    const struct kap_influxdb_query q = { .text = KAP_STR("SELECT v FROM m") };
    *points = 0;
    return kap_influxdb_query(db, &q, count_points, points, err);
}

#define ROW \
    "{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"v\"],\"values\":[[\"2020-01-01T00:00:00Z\",1]" \
    "]}]}]}\n"

static void has(const char *text, const char *part)
{
    if (!strcasestr(text, part))
        fail_msg("no '%s' in:\n%s", part, text);
}

TEST(a_write_says_where_it_goes_and_who_writes)
{
    struct server s;
    const struct server_answer ok = { .status = 204 };
    server_start(&s, &ok, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .username = KAP_STR("u"), .password = KAP_STR("p"));
    write_lines(db, "m v=1 1\n");
    const char *request = server_request(&s, 0);
    has(request, "POST /write?consistency=any&db=d%20b&precision=s&rp=r HTTP");
    has(request, "Authorization: Basic dTpw\r\n");
    has(request, "\r\n\r\nm v=1 1\n");
    kap_influxdb_free(db);
    server_stop(&s);
}

/* As a proxy does that wants HTTPS. */
TEST(redirects_are_followed_with_the_body)
{
    struct server s;
    struct kap_error err;
    size_t points;
    const struct server_answer answers[] = { { .status = 301, .location = "/there/write?db=d" },
                                             { .status = 204 },
                                             { .status = 302, .body = "<html>", .location = "/there/query" },
                                             { .status = 200, .body = ROW } };
    server_start(&s, answers, KAP_COUNT(answers));
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .username = KAP_STR("u"), .password = KAP_STR("p"));
    write_lines(db, "m v=1 1\n");
    const char *request = server_request(&s, 1);
    has(request, "POST /there/write?db=d HTTP");
    has(request, "Authorization: Basic dTpw\r\n");
    has(request, "\r\n\r\nm v=1 1\n");
    OK(query(db, &points, &err), &err);
    assert_int_equal(points, 1);
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(packed_writes_are_gzip)
{
    struct server s;
    const struct server_answer ok = { .status = 204 };
    server_start(&s, &ok, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .gzip = true, .token = KAP_STR("tok"));
    write_lines(db, "m v=1 1\n");
    const char *request = server_request(&s, 0);
    has(request, "Content-Encoding: gzip\r\n");
    has(request, "Authorization: Token tok\r\n");
    char *body = (char *)(uintptr_t)strstr(request, "\r\n\r\n") + 4, plain[64];
    z_stream z = { .next_in = (Bytef *)body,
                   .avail_in = (uInt)(s.requests[0].n - (size_t)(body - request)),
                   .next_out = (Bytef *)plain,
                   .avail_out = sizeof plain };
    assert_int_equal(inflateInit2(&z, 15 + 16), Z_OK);
    assert_int_equal(inflate(&z, Z_FINISH), Z_STREAM_END);
    inflateEnd(&z);
    STR_EQ(kap_strn(plain, z.total_out), "m v=1 1\n");
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(a_shared_secret_signs_a_token)
{
    struct server s;
    const struct server_answer ok = { .status = 204 };
    server_start(&s, &ok, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .username = KAP_STR("u"),
                                   .shared_secret = KAP_STR("secret"));
    write_lines(db, "m v=1 1\n");
    has(server_request(&s, 0), "Authorization: Bearer eyJhbGciOiJIUzUxMiIsInR5cCI6IkpXVCJ9.eyJleHAiOj");
    kap_influxdb_free(db);
    server_stop(&s);
}

/* Batch tasks repeat a query that ends with KAP_ETIMEOUT. */
TEST(a_query_that_is_rate_limited_is_worth_repeating)
{
    struct server s;
    struct kap_error err;
    size_t points;
    const struct server_answer limited = { .status = 429, .body = "{\"error\":\"try again\"}" };
    server_start(&s, &limited, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1);
    assert_int_equal(query(db, &points, &err), KAP_ETIMEOUT);
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(what_the_server_cannot_take_now_is_repeated)
{
    struct server s;
    const struct server_answer answers[] = { { .status = 0 },
                                             { .status = 503, .body = "{\"error\":\"busy\"}" },
                                             { .status = 204 } };
    server_start(&s, answers, 3);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1);
    write_lines(db, "m v=1 1\n");
    has(server_request(&s, 2), "m v=1 1\n");
    kap_influxdb_free(db);
    assert_int_equal(server_requests(&s), 3);
    server_stop(&s);
}

TEST(what_the_server_refuses_is_given_up)
{
    struct server s;
    const struct server_answer answers[] = { { .status = 400, .body = "{\"error\":\"unable to parse 'm': x\"}" },
                                             { .status = 204 } };
    server_start(&s, answers, 2);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1);
    write_lines(db, "m v=1 1\n");
    write_lines(db, "m v=2 2\n");
    has(server_request(&s, 1), "m v=2 2\n");
    struct kap_influxdb_stats stats;
    do {
        stats = kap_influxdb_stats(db);
    } while (stats.written == 0);
    assert_int_equal(stats.refused, 1);
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(the_next_url_answers_when_one_is_down)
{
    struct server down, up;
    const struct server_answer no = { .status = 0 }, yes = { .status = 200, .body = ROW };
    server_start(&down, &no, 1);
    server_start(&up, &yes, 1);
    const struct kap_str urls[] = { kap_str(down.url), kap_str(up.url) };
    struct kap_influxdb *db = OPEN(.urls = urls, .nurls = 2);
    struct kap_error err;
    size_t points;
    OK(query(db, &points, &err), &err);
    assert_int_equal(points, 1);
    OK(query(db, &points, &err), &err);
    assert_int_equal(server_requests(&down), 1); /* the good one is asked first from now on */
    assert_int_equal(server_requests(&up), 2);
    kap_influxdb_free(db);
    server_stop(&down);
    server_stop(&up);
}

TEST(errors_are_the_servers_own_words)
{
    struct server s;
    const struct server_answer answers[] = {
        { .status = 401, .body = "{\"error\":\"authorization failed\"}" },
        { .status = 400, .body = "{\"error\":\"error parsing query: found END\"}" },
        { .status = 200, .body = "{\"results\":[{\"error\":\"database not found: d\"}]}\n" },
        { .status = 404, .body = "nothing here" },
        { .status = 200, .body = ROW ROW, .cut = 20 },
        { .status = 200, .body = "<html>" },
        { .status = 200, .body = ROW },
    };
    server_start(&s, answers, KAP_COUNT(answers));
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1);
    struct kap_error err;
    size_t points;
    FAILS(query(db, &points, &err), &err, "authorization failed");
    FAILS(query(db, &points, &err), &err, "error parsing query: found END");
    FAILS(query(db, &points, &err), &err, "database not found: d");
    FAILS(query(db, &points, &err), &err, "invalid response: code 404: nothing here");
    assert_int_not_equal(query(db, &points, &err), KAP_OK); /* cut short: curl's words */
    assert_int_equal(points, 0);                            /* it is not known whether the series was complete */
    assert_int_not_equal(query(db, &points, &err), KAP_OK);
    has(err.msg, "failed to decode JSON");
    OK(query(db, &points, &err), &err);
    assert_int_equal(points, 1);
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(a_timeout_ends_a_query)
{
    struct server s;
    const struct server_answer slow = { .status = 200, .body = ROW, .delay_ms = 400 };
    server_start(&s, &slow, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .timeout_ns = 100 * INT64_C(1000000));
    struct kap_error err;
    size_t points;
    assert_int_equal(query(db, &points, &err), KAP_ETIMEOUT);
    has(err.msg, "timed out");
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(new_settings_save_what_waits)
{
    struct server wrong, right;
    struct kap_error err;
    const struct server_answer no = { .status = 503 }, yes = { .status = 204 };
    server_start(&wrong, &no, 1);
    server_start(&right, &yes, 1);
    struct kap_str url = kap_str(wrong.url);
    struct kap_influxdb_cluster c = { .name = KAP_STR("one"), .is_default = true, .urls = &url, .nurls = 1 };
    struct kap_influxdb *db = kap_influxdb_new(&c, 1);
    write_lines(db, "m v=1 1\n");
    (void)server_request(&wrong, 0);
    url = kap_str(right.url);
    kap_influxdb_configure(db, &c, 1);
    has(server_request(&right, 0), "m v=1 1\n");
    kap_influxdb_configure(db, NULL, 0);
    FAILS(kap_influxdb_check_configured(db, KAP_STR("one"), &err), &err, "no such InfluxDB config one");
    kap_influxdb_configure(db, &c, 1);
    OK(kap_influxdb_check_configured(db, KAP_STR(""), &err), &err);
    kap_influxdb_free(db);
    server_stop(&wrong);
    server_stop(&right);
}

static void count_room(void *ctx)
{
    atomic_fetch_add((atomic_int *)ctx, 1);
}

/* What it cannot take at once waits with those who write, and is not lost. */
TEST(an_influxdb_that_works_brakes_those_who_write)
{
    struct server s;
    const struct server_answer ok = { .status = 204 };
    server_start(&s, &ok, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1);
    atomic_int rooms = 0;
    kap_influxdb_on_capacity(db, count_room, &rooms);
    write_lines(db, "m v=1 1\n");
    while (kap_influxdb_stats(db).points < 1)
        nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
    KAP_AUTO_FREE char *large = kap_alloc((2 << 20) + 1);
    memset(large, 'x', 2 << 20);
    large[2 << 20] = '\0';
    int written = 1;
    pthread_mutex_lock(&s.lock); /* the server answers nothing meanwhile */
    for (; atomic_load(kap_influxdb_backpressure(db)) == 0 && written < 30; written++)
        write_lines(db, large);
    pthread_mutex_unlock(&s.lock);
    assert_in_range(written, 17, 29);
    while (kap_influxdb_stats(db).points < written)
        nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
    for (int i = 0; i < 10000 && rooms == 0; i++) /* it is reported after the statistics */
        usleep(1000);
    assert_int_equal(atomic_load(kap_influxdb_backpressure(db)), 0);
    assert_int_equal(rooms, 1);
    assert_int_equal(kap_influxdb_stats(db).dropped, 0);
    kap_influxdb_on_capacity(db, NULL, NULL);
    kap_influxdb_free(db);
    server_stop(&s);
}

TEST(a_removed_cluster_is_unknown)
{
    struct kap_influxdb *db = kap_influxdb_new(NULL, 0);
    struct kap_error err;
    const struct kap_influxdb_write w = { .cluster = KAP_STR("x") };
    FAILS(kap_influxdb_write(db, &w, &err), &err, "no such InfluxDB config x");
    FAILS(kap_influxdb_ping(db, KAP_STR(""), &err), &err, "no default InfluxDB cluster is configured");
    kap_influxdb_free(db);
}

/* https://docs.influxdata.com/influxdb/v2/api/#operation/PostQuery: the request, exactly. */
TEST(flux_is_asked_as_the_api_wants_it)
{
    struct server s;
    const struct server_answer answers[] = {
        { .status = 200,
          .body = "#datatype,string,long,dateTime:RFC3339,double,string,string,string\r\n"
                  "#group,false,false,false,false,true,true,true\r\n"
                  "#default,_result,,,,,,\r\n"
                  ",result,table,_time,_value,_field,_measurement,host\r\n"
                  ",,0,2020-01-01T00:00:00Z,15.4,v,cpu,a\r\n"
                  ",,0,2020-01-01T00:00:01Z,15.5,v,cpu,a\r\n"
                  ",,1,2020-01-01T00:00:00Z,1,v,cpu,b\r\n\r\n" },
        { .status = 401, .body = "{\"code\":\"unauthorized\",\"message\":\"unauthorized access\"}" },
    };
    server_start(&s, answers, 2);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .token = KAP_STR("tok"));
    const struct kap_influxdb_flux q = { .text = KAP_STR("from(bucket: \"b\")\n|> range(start: -1m)"),
                                         .org = KAP_STR("my org"),
                                         .org_id = KAP_STR("0a"),
                                         .now_ns = INT64_C(1577836800) * 1000000000 };
    struct kap_error err;
    size_t points = 0;
    OK(kap_influxdb_query_flux(db, &q, count_points, &points, &err), &err);
    assert_int_equal(points, 3);
    const char *request = server_request(&s, 0);
    has(request, "POST /api/v2/query?org=my%20org&orgID=0a HTTP");
    has(request, "Authorization: Token tok\r\n");
    has(request, "Content-Type: application/json\r\n");
    has(request, "Accept-Encoding: gzip\r\n");
    has(request,
        "\r\n\r\n{\"type\":\"flux\",\"now\":\"2020-01-01T00:00:00Z\","
        "\"query\":\"from(bucket: \\\"b\\\")\\n|\\u003e range(start: -1m)\","
        "\"dialect\":{\"annotations\":[\"datatype\",\"default\",\"group\"],\"delimiter\":\",\",\"header\":true}}");
    FAILS(kap_influxdb_query_flux(db, &q, count_points, &points, &err), &err, "unauthorized access");
    kap_influxdb_free(db);
    server_stop(&s);
}

/* --- Dropping the points that were queued before a time --- */

static void copy_queue(void *ret, const struct kap_influxdb_queue *q)
{
    *(struct kap_influxdb_queue *)ret = *q;
}

/* Waits until the only queue has these numbers of queued and of rejected points. */
static void await_queue(struct kap_influxdb *db, int64_t points, int64_t rejected)
{
    struct kap_influxdb_queue q = { .points = -1 };
    for (int i = 0; i < 3000 && (q.points != points || q.rejected_on_disk != rejected); i++) {
        usleep(10000);
        kap_influxdb_each_queue(db, copy_queue, &q);
    }
    assert_int_equal(q.points, points);
    assert_int_equal(q.rejected_on_disk, rejected);
}

/* Drops the points from before the wall-clock time `offset_ns` from now, and returns their number. */
static int64_t drop_before(struct kap_influxdb *db, bool refused, int64_t offset_ns)
{
    struct kap_error err;
    int64_t points;
    const struct kap_influxdb_queue_filter all = { .cluster = KAP_STR("one") };
    OK(kap_influxdb_drop(db, &all, refused, kap_clock_wall(&kap_clock_system) + offset_ns, &points, &err), &err);
    return points;
}

static void remove_queue_dir(const char *dir)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -rf '%s'", dir);
    assert_int_equal(system(command), 0);
}

TEST(the_time_of_a_drop_is_that_of_the_wall_clock)
{
    struct server s;
    struct kap_error err;
    char dir[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(dir, "kap-queues-XXXXXX")));
    struct kap_steady steady = kap_steady_open(NULL, &kap_clock_system);
    steady.ahead_ns -= KAP_HOUR; /* The wall clock has been set forward by an hour. */
    assert_true(kap_steady_save(&steady, dir));
    server_start(&s, &(struct server_answer){ .status = 204 }, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .queue_options.on_disk = true);
    OK(kap_influxdb_open_queue_dir(db, dir, 0, &err), &err);
    write_lines(db, "m v=1 1\n");
    (void)server_request(&s, 0);
    await_queue(db, 0, 0);
    OK(kap_influxdb_pause(db, KAP_STR("one"), true, &err), &err);
    write_lines(db, "m v=2 2\n");
    await_queue(db, 1, 0);
    kap_influxdb_store_queues(db);
    const int64_t early = drop_before(db, false, -10 * KAP_MINUTE), late = drop_before(db, false, KAP_MINUTE);
    kap_influxdb_free(db);
    server_stop(&s);
    remove_queue_dir(dir);
    assert_int_equal(early, 0);
    assert_int_equal(late, 1);
}

TEST(a_drop_by_time_includes_points_in_memory)
{
    struct server s;
    struct kap_error err;
    server_start(&s, &(struct server_answer){ .status = 204 }, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1);
    write_lines(db, "m v=1 1\n");
    (void)server_request(&s, 0);
    await_queue(db, 0, 0);
    OK(kap_influxdb_pause(db, KAP_STR("one"), true, &err), &err);
    write_lines(db, "m v=2 2\n");
    await_queue(db, 1, 0);
    const int64_t early = drop_before(db, false, -10 * KAP_MINUTE), late = drop_before(db, false, KAP_MINUTE);
    kap_influxdb_free(db);
    server_stop(&s);
    assert_int_equal(early, 0);
    assert_int_equal(late, 1);
}

TEST(a_drop_by_time_keeps_later_rejected_points)
{
    struct server s;
    struct kap_error err;
    char dir[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(dir, "kap-queues-XXXXXX")));
    server_start(&s, &(struct server_answer){ .status = 422, .body = "{\"error\":\"refused\"}" }, 1);
    const struct kap_str url = kap_str(s.url);
    struct kap_influxdb *db = OPEN(.urls = &url, .nurls = 1, .queue_options.on_disk = true);
    OK(kap_influxdb_open_queue_dir(db, dir, 0, &err), &err);
    write_lines(db, "m v=1 1\n");
    await_queue(db, 0, 1);
    const int64_t early = drop_before(db, true, -10 * KAP_MINUTE), late = drop_before(db, true, KAP_MINUTE);
    await_queue(db, 0, 0);
    kap_influxdb_free(db);
    server_stop(&s);
    remove_queue_dir(dir);
    assert_int_equal(early, 0);
    assert_int_equal(late, 1);
}

int main(void)
{
    kap_log_set_level(KAP_LOG_OFF);
    return run_all_tests(NULL, NULL);
}
