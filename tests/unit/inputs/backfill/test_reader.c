#include "base/data/line.h"
#include "inputs/backfill/kept.h"
#include "test.h"
#include "influxdb/server.h"

#define HOUR (3600 * INT64_C(1000000000))
#define FIRST (438290 * HOUR) /* 2020-01-01T02:00:00Z */

/* Points of m at minutes after FIRST, as InfluxDB 3 answers. */
#define ANSWER(rows) \
    { \
        .status = 200, \
        .body = "{\"results\":[{\"series\":[{\"name\":\"m\",\"tags\":{\"h\":\"a\"},\"columns\":[\"time\"," \
                "\"v\"],\"values\":[" rows "]}]}]}\n" \
    }
#define ROW(minute, v) "[15778440" minute "000000000," v "]"
#define NOTHING \
    { \
        .status = 200, .body = "{\"results\":[{\"statement_id\":0}]}\n" \
    }
static const struct server_answer no_messagepack = { .status = 400, .body = "invalid mime type" };

static enum kap_status show(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    kap_line_write(ctx, p, 1000000000);
    return KAP_OK;
}

struct reading {
    struct server server;
    struct kap_past_source source;
    struct kap_past_query query;
    struct kap_buf out;
    struct kap_error err;
};

static void begin(struct reading *r, const struct server_answer *answers, size_t n)
{
    static const struct kap_sym *field;
    field = kap_sym_c("v\"1");
    *r = (struct reading){ .source = { .db = KAP_STR("d b"),
                                       .rp = KAP_STR("autogen"),
                                       .measurement = KAP_STR("m"),
                                       .fields = &field,
                                       .nfields = 1 } };
    server_start(&r->server, answers, n);
    const struct kap_str url = kap_str(r->server.url);
    const struct kap_influxdb_cluster c = { .is_default = true, .name = KAP_STR("one"), .urls = &url, .nurls = 1 };
    r->query = (struct kap_past_query){ .influxdb = kap_influxdb_new(&c, 1),
                                        .sources = &r->source,
                                        .nsources = 1,
                                        .from_ns = FIRST + HOUR / 2,
                                        .to_ns = FIRST + 2 * HOUR + HOUR / 2,
                                        .now_ns = FIRST + 100 * HOUR };
}

static void end(struct reading *r)
{
    kap_influxdb_free(r->query.influxdb);
    server_stop(&r->server);
    kap_buf_done(&r->out);
}

static void asked(struct reading *r, size_t i, const char *part)
{
    const char *request = server_request(&r->server, i);
    if (!strstr(request, part))
        fail_msg("no '%s' in request %zu:\n%s", part, i, request);
}

TEST(an_hour_is_asked_for_then_more_at_a_time)
{
    const struct server_answer answers[] = { no_messagepack, ANSWER(ROW("10", "1") "," ROW("05", "2.0")),
                                             ANSWER(ROW("90", "3")) };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers));
    r.query.from_ns = FIRST - HOUR;
    OK(kap_past_read(&r.query, show, &r.out, &r.err), &r.err);
    asked(&r, 0, "x-msgpack");
    asked(&r, 1,
          "SELECT%20%22v%5C%221%22%3A%3Afield%20FROM%20%22d%20b%22.%22autogen%22.%22m%22%20WHERE%20time%20%3E%3D%"
          "201577840400000000000%20"
          "AND%20time%20%3C%201577844000000000000%20GROUP%20BY%20%2A");
    asked(&r, 2, "1577844000000000000%20AND%20time%20%3C%201577851200000000000");
    asked(&r, 3, "1577851200000000000%20AND%20time%20%3C%201577853000000000000");
    assert_int_equal(server_requests(&r.server), 4);
    end(&r);
}

TEST(what_was_read_is_kept)
{
    const struct server_answer answers[] = { no_messagepack, ANSWER(ROW("10", "1") "," ROW("05", "2.0")), NOTHING };
    char folder[] = "/tmp/kap-past-XXXXXX";
    struct kap_buf again = { 0 };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers));
    assert_non_null(mkdtemp(folder));
    r.query.folder = folder;
    r.query.from_ns = FIRST;
    OK(kap_past_read(&r.query, show, &r.out, &r.err), &r.err);
    STR_EQ(kap_buf_str(&r.out), "m,h=a v=2 1577844005\nm,h=a v=1i 1577844010\n");
    const size_t requests = server_requests(&r.server);
    OK(kap_past_read(&r.query, show, &again, &r.err), &r.err);
    STR_EQ(kap_buf_str(&again), r.out.p);
    assert_int_equal(server_requests(&r.server), requests);

    kap_kept_limit(folder, 0); /* all files, then their folder */
    kap_kept_limit(folder, 0);
    assert_int_equal(rmdir(folder), 0);
    kap_buf_done(&again);
    end(&r);
}

TEST(where_influxdb_refuses_so_much_less_is_asked_for)
{
    const struct server_answer answers[] = { no_messagepack,
                                             { .status = 500, .body = "{\"error\":\"exceeding the file limit\"}" },
                                             ANSWER(ROW("10", "1")),
                                             NOTHING };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers));
    r.query.from_ns = FIRST;
    r.query.to_ns = FIRST + HOUR;
    OK(kap_past_read(&r.query, show, &r.out, &r.err), &r.err);
    STR_EQ(kap_buf_str(&r.out), "m,h=a v=1i 1577844010\n");
    end(&r);
}

TEST(too_many_points_are_reported_after_the_first_hour)
{
    const struct server_answer answers[] = { no_messagepack, ANSWER(ROW("05", "1") "," ROW("10", "1")) };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers));
    r.query.from_ns = FIRST;
    r.query.to_ns = FIRST + 100 * HOUR;
    r.query.max_points = 50;
    FAILS(kap_past_read(&r.query, show, &r.out, &r.err), &r.err,
          "the range has about 0 million points, and 0 million are the limit: choose a shorter one");
    assert_int_equal(r.out.n, 0);
    end(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_hour_is_asked_for_then_more_at_a_time),
        cmocka_unit_test(what_was_read_is_kept),
        cmocka_unit_test(where_influxdb_refuses_so_much_less_is_asked_for),
        cmocka_unit_test(too_many_points_are_reported_after_the_first_hour),
    };
    return RUN_TESTS(tests);
}
