/* The queries of the reader, against given responses. tests/e2e/test_backtest.py runs it with the releases of InfluxDB. */
#include "base/data/line.h"
#include "inputs/backfill/hour_cache.h"
#include "inputs/backfill/sources.h"
#include "inputs/log/log.h"
#include "inputs/log/own_series.h"
#include "lang/tick/tick.h"
#include "net/influxdb/query.h"
#include "stream/nodes/nodes.h"
#include "test.h"
#include "storage/dir.h"
#include "net/influxdb/server.h"

#define SECOND INT64_C(1000000000)
#define HOUR (3600 * SECOND)
#define FIRST (438290 * HOUR) /* 2020-01-01T02:00:00Z */

#define SERIES(columns, rows) \
    { \
        .status = 200, \
        .body = "{\"results\":[{\"series\":[{\"name\":\"m\",\"tags\":{\"h\":\"a\"},\"columns\":[" columns \
                "],\"values\":[" rows "]}]}]}\n" \
    }
/* The float field v, and the integer field w. */
#define SCHEMA SERIES("\"fieldKey\",\"fieldType\"", "[\"v\",\"float\"],[\"w\",\"integer\"]")
#define ANSWER(rows) SERIES("\"time\",\"v\",\"w\"", rows)
#define COUNTS(v, w) SERIES("\"time\",\"count_v\",\"count_w\"", "[0," v "," w "]")
/* At seconds after FIRST, after an hour more, and after two. */
#define ROW(second, values) "[15778440" second "000000000," values "]"
#define ROW_1(second, values) "[15778476" second "000000000," values "]"
#define ROW_2(second, values) "[15778512" second "000000000," values "]"
#define NOTHING \
    { \
        .status = 200, .body = "{\"results\":[{\"statement_id\":0}]}\n" \
    }

static enum kap_status show(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    kap_line_write(ctx, p, SECOND);
    return KAP_OK;
}

struct reading {
    struct server server;
    struct kap_past_source source;
    struct kap_past_query query;
    struct kap_buf out, request;
    struct kap_error err;
};

static void begin(struct reading *r, const struct server_answer *answers, size_t n, int64_t hours)
{
    *r = (struct reading){ .source = { .db = KAP_STR("d b"), .rp = KAP_STR("year"), .measurement = KAP_STR("m") } };
    server_start(&r->server, answers, n);
    const struct kap_str url = kap_str(r->server.url);
    const struct kap_influxdb_cluster c = { .is_default = true, .name = KAP_STR("one"), .urls = &url, .nurls = 1 };
    r->query = (struct kap_past_query){ .influxdb = kap_influxdb_new(&c, 1),
                                        .sources = &r->source,
                                        .nsources = 1,
                                        .from_ns = FIRST,
                                        .to_ns = FIRST + hours * HOUR,
                                        .now_ns = FIRST + 100000 * HOUR,
                                        .cache_bytes = 1 << 20 };
}

static void end(struct reading *r)
{
    kap_influxdb_free(r->query.influxdb);
    server_stop(&r->server);
    kap_buf_done(&r->out);
    kap_buf_done(&r->request);
}

static void reads(struct reading *r, const char *lines)
{
    kap_buf_reset(&r->out);
    OK(kap_past_read(&r->query, show, &r->out, &r->err), &r->err);
    STR_EQ(kap_buf_str(&r->out), lines);
}

static void asked(struct reading *r, size_t i, const char *part)
{
    kap_buf_reset(&r->request);
    for (const char *p = server_request(&r->server, i); *p; p++) {
        const bool is_escaped = *p == '%';
        kap_buf_addc(&r->request, is_escaped ? (char)strtol((char[]){ p[1], p[2], '\0' }, NULL, 16) : *p);
        p += is_escaped ? 2 : 0;
    }
    if (!strstr(r->request.p, part))
        fail_msg("no '%s' in request %zu:\n%s", part, i, r->request.p);
}

TEST(an_hour_is_asked_for_then_more_at_a_time)
{
    const struct server_answer answers[] = { SCHEMA, ANSWER(ROW("10", "1,1") "," ROW("05", "2.5,null")),
                                             ANSWER(ROW_2("00", "null,3")), NOTHING };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 4);
    reads(&r, "m,h=a v=2.5 1577844005\nm,h=a v=1,w=1i 1577844010\nm,h=a w=3i 1577851200\n");
    asked(&r, 0, "SHOW FIELD KEYS ON \"d b\" FROM \"year\".\"m\"");
    asked(&r, 1, "x-msgpack");
    asked(&r, 1,
          "SELECT * FROM \"d b\".\"year\".\"m\" WHERE time >= 1577844000000000000 AND time < 1577847600000000000 "
          "GROUP BY *");
    asked(&r, 2, "1577847600000000000 AND time < 1577854800000000000");
    asked(&r, 3, "1577854800000000000 AND time < 1577858400000000000");
    assert_int_equal(server_requests(&r.server), 4);
    end(&r);
}

TEST(json_is_asked_for_where_messagepack_cannot_be_read)
{
    static const struct server_answer firsts[] = {
        { .status = 500, .body = "invalid mime type (application/x-msgpack)" },
        { .status = 200, .body = "\x91\x91\x91\x01" },
        { .status = 406 },
    };
    for (size_t i = 0; i < KAP_COUNT(firsts); i++) {
        const struct server_answer answers[] = { SCHEMA, firsts[i], ANSWER(ROW("10", "2,2")) };
        struct reading r;
        begin(&r, answers, KAP_COUNT(answers), 1);
        reads(&r, "m,h=a v=2,w=2i 1577844010\n");
        asked(&r, 2, "Accept: */*");
        assert_false(kap_influxdb_sends_types(r.query.influxdb, KAP_STR("")));
        end(&r);
    }
}

TEST(errors_name_the_server_and_the_range)
{
    const struct server_answer answers[] = { SCHEMA, { .status = 500, .body = "{\"error\":\"timeout\"}" } };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 5);
    FAILS(kap_past_read(&r.query, show, &r.out, &r.err), &r.err,
          "InfluxDB one: d b.year.m from 2020-01-01T02:00:00Z to 2020-01-01T03:00:00Z: timeout");
    assert_true(kap_influxdb_sends_types(r.query.influxdb, KAP_STR("")));
    end(&r);
}

/* The socket accepts the connection, and nobody reads from it. */
TEST(silence_has_a_limit)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(fd, 4), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    KAP_AUTO_FREE char *text = kap_asprintf("http://127.0.0.1:%d", ntohs(at.sin_port));
    const struct kap_str url = kap_str(text);
    struct kap_influxdb *db = kap_influxdb_new(
        &(struct kap_influxdb_cluster){ .is_default = true, .name = KAP_STR("one"), .urls = &url, .nurls = 1 }, 1);
    const struct kap_past_source source = { .db = KAP_STR("d"), .rp = KAP_STR("r"), .measurement = KAP_STR("m") };
    const struct kap_past_query q = { .influxdb = db, .sources = &source, .nsources = 1, .to_ns = HOUR };
    struct kap_error err;
    kap_influxdb_limit_silence(db, SECOND);
    FAILS(kap_past_read(&q, show, NULL, &err), &err,
          "InfluxDB one: d.r.m from 1970-01-01T00:00:00Z to 1970-01-01T01:00:00Z: no response for 1 s");
    kap_influxdb_free(db);
    close(fd);
}

TEST(hours_with_points_are_cached_for_their_server)
{
    const struct server_answer answers[] = {
        SCHEMA,
        ANSWER(ROW("10", "1,1")),
        NOTHING, /* the second hour is empty */
        SCHEMA,
        ANSWER(ROW_1("00", "2,2")), /* and is asked for again */
        SCHEMA,                     /* both are cached */
        SCHEMA,
        NOTHING,
        ANSWER(ROW_1("00", "3,3")),
    };
    const struct server_answer others[] = { SCHEMA, NOTHING };
    char folder[TEMP_PATH_BYTES];
    struct reading r, other;
    begin(&r, answers, KAP_COUNT(answers), 2);
    begin(&other, others, KAP_COUNT(others), 2);
    assert_non_null(mkdtemp(TEMP_PATH(folder, "kap-past-XXXXXX")));
    r.query.cache_folder = other.query.cache_folder = folder;
    reads(&r, "m,h=a v=1,w=1i 1577844010\n");
    reads(&r, "m,h=a v=1,w=1i 1577844010\nm,h=a v=2,w=2i 1577847600\n");
    reads(&r, "m,h=a v=1,w=1i 1577844010\nm,h=a v=2,w=2i 1577847600\n");
    assert_int_equal(server_requests(&r.server), 6);
    reads(&other, "");
    r.query.refresh = true;
    reads(&r, "m,h=a v=3,w=3i 1577847600\n");

    kap_hour_cache_limit(folder, 0); /* all files, then their folder */
    kap_hour_cache_limit(folder, 0);
    assert_int_equal(rmdir(folder), 0);
    end(&r);
    end(&other);
}

TEST(empty_ranges_are_skipped)
{
    const struct server_answer answers[] = { SCHEMA, NOTHING, ANSWER(ROW_2("10", "1,1")), ANSWER(ROW_2("10", "1,1")),
                                             NOTHING };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 50000);
    r.query.from_ns = 0;
    reads(&r, "m,h=a v=1,w=1i 1577851210\n");
    asked(&r, 2, "ORDER BY time ASC LIMIT 1");
    asked(&r, 3, "time >= 1577851200000000000 AND time < 1577854800000000000");
    assert_int_equal(server_requests(&r.server), 6);
    end(&r);
}

TEST(where_influxdb_refuses_so_much_less_is_asked_for)
{
    const struct server_answer answers[] = {
        SCHEMA, { .status = 500, .body = "exceeding the file limit" }, ANSWER(ROW("10", "1,1")), NOTHING
    };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 1);
    reads(&r, "m,h=a v=1,w=1i 1577844010\n");
    asked(&r, 3, "time >= 1577845800000000000 AND time < 1577847600000000000");
    end(&r);
}

TEST(a_range_with_too_many_points_gets_a_later_beginning)
{
    const struct server_answer answers[] = { SCHEMA, ANSWER(ROW("05", "1,1") "," ROW("10", "1,1")), NOTHING };
    int64_t fitting_ns = 0;
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 100);
    r.query.max_points = 40;
    r.query.fitting_from_ns = &fitting_ns;
    assert_int_equal(kap_past_read(&r.query, show, &r.out, &r.err), KAP_ELIMIT);
    assert_int_equal(r.out.n, 0);
    assert_int_equal(fitting_ns, FIRST + 82 * HOUR); /* 36 points */
    end(&r);
}

TEST(points_without_the_needed_fields_are_read_too)
{
    const struct server_answer answers[] = {
        SCHEMA,
        ANSWER(ROW("05", "1,1")), /* the sample */
        ANSWER(ROW_1("00", "2,null")),
        COUNTS("1", "1"),
        ANSWER("[1577854800000000000,3,null]"),
        COUNTS("1", "2"),
        ANSWER("[1577854800000000000,3,3],[1577854801000000000,null,4]"),
    };
    const struct kap_sym *fields[] = { kap_sym_c("h"), kap_sym_c("v") };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 4);
    r.source.fields = fields;
    r.source.nfields = KAP_COUNT(fields);
    r.query.sample_points = 1;
    reads(&r, "m,h=a v=1 1577844005\nm,h=a v=2 1577847600\nm,h=a v=3 1577854800\nm,h=a w=4i 1577854801\n");
    asked(&r, 1, "SELECT * FROM");
    asked(&r, 2, "SELECT \"v\"::field FROM");
    asked(&r, 3, "SELECT count(*) FROM");
    asked(&r, 6, "SELECT * FROM");
    end(&r);
}

/* `want`: what follows the times in the query. */
static void selects(const char *script, const char *want)
{
    static const struct kap_registry registry = { .nodes = kap_node_types };
    const struct server_answer answers[] = { SCHEMA, NOTHING };
    struct kap_tick_script *parsed;
    struct kap_graph *g;
    struct kap_past_sources sources = { 0 };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 1);
    OK(kap_tick_parse(kap_str(script), &parsed, &r.err), &r.err);
    const struct kap_tick_options options = { .registry = &registry, .type = KAP_TASK_STREAM };
    OK(kap_tick_eval(parsed, &options, &g, NULL, NULL, &r.err), &r.err);
    kap_past_sources_add(&sources, g, &(struct kap_dbrp){ KAP_STR("d"), KAP_STR("r") }, 1);
    assert_int_equal(sources.n, 1);
    r.query.sources = sources.v;
    kap_influxdb_set_read_only(r.query.influxdb); /* so the query has to be one that can be parsed */
    reads(&r, "");
    KAP_AUTO_FREE char *whole = kap_asprintf("time < 1577847600000000000 %s%sGROUP BY *", want, *want ? " " : "");
    asked(&r, 1, whole);
    kap_past_sources_done(&sources);
    kap_graph_unref(g);
    kap_tick_script_free(parsed);
    end(&r);
}

#define FROM(condition) "stream|from().measurement('m').where(lambda: " condition ")"
#define TAG(name, comparison) "(\"" name "\"::tag " comparison " OR \"" name "\"::tag = '')"
#define WINDOW "|window().period(1m).every(1m)|count('v')"

TEST(conditions_on_tags_are_part_of_the_query)
{
    selects(FROM("\"h\" == 'it\\'s'"), "AND " TAG("h", "= 'it\\'s'"));
    selects(FROM("'a' != \"h\" AND \"v\" > 1.0"), "AND " TAG("h", "!= 'a'"));
    selects(FROM("\"h\" =~ /^a\\/b\\./ OR \"k\" == 'c'"),
            "AND (" TAG("h", "=~ /^a\\/b\\./") " OR " TAG("k", "= 'c'") ")");
    selects(FROM("\"h\" == 'a'") "\n" FROM("\"h\" == 'b'"), "AND (" TAG("h", "= 'a'") " OR " TAG("h", "= 'b'") ")");
    selects(FROM("\"k\" != 'c' AND \"h\" == 'a' AND \"v\" > 1.0") WINDOW, "AND " TAG("h", "= 'a'"));
}

TEST(other_conditions_leave_out_no_series)
{
    selects(FROM("\"h\" == 'a' OR \"v\" > 1.0"), "");
    selects(FROM("\"v\" == 'a'"), "");
    selects(FROM("!(\"h\" == 'a')"), "");
    selects(FROM("\"h\" =~ /\\d/"), "");
    selects(FROM("count() > 3 AND \"h\" == 'a'"), "");
    selects(FROM("\"h\" != 'a' AND \"v\" > 1.0") WINDOW, "");
    selects(FROM("\"h\" == 'a'") "\nstream|from().measurement('m')", "");
    selects(FROM("\"h\" == 'a'") "\nstream|stats(1m)", "");
}

static void write_log(const char *lines)
{
    struct kap_input_log *log;
    struct kap_own_series series;
    struct kap_line_batch batch = { 0 };
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_error err;
    kap_own_series_init(&series);
    OK(kap_input_log_open(&(struct kap_input_log_options){ test_dir, 1 << 20, 0, &kap_clock_system }, &log, &err),
       &err);
    OK(kap_line_parse(parser, series.cache, kap_own_series_source(&series, KAP_STR("d b"), KAP_STR("year")),
                      kap_str(lines), &(struct kap_line_options){ .unit_ns = SECOND }, &batch, &err),
       &err);
    kap_input_log_add(log, kap_clock_wall(&kap_clock_system), &batch, true);
    kap_input_log_close(log);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_own_series_done(&series);
}

TEST_WITH(influxdb_adds_the_points_that_the_log_lacks, make_test_dir, drop_test_dir)
{
    const struct server_answer answers[] = { SCHEMA,
                                             ANSWER(ROW("01", "1,1") "," ROW("02", "2,2") "," ROW("03", "3,3")) };
    struct reading r;
    begin(&r, answers, KAP_COUNT(answers), 1);
    write_log("m,h=a v=4 1577844004\nm,h=a v=2 1577844002\nm,h=a w=2i 1577844002\nm,h=b v=5 1577844003\nother v=1 "
              "1577844001");
    r.query.log = test_dir;
    reads(&r, "m,h=a v=1,w=1i 1577844001\nm,h=a v=2 1577844002\nm,h=a w=2i 1577844002\nm,h=b v=5 1577844003\n"
              "m,h=a v=3,w=3i 1577844003\nm,h=a v=4 1577844004\n");
    end(&r);
}

TEST_WITH(the_log_alone_is_read_across_years_and_up_to_a_time_of_arrival, make_test_dir, drop_test_dir)
{
    struct reading r;
    int64_t interval_ns;
    begin(&r, NULL, 0, 1000000);
    write_log("m v=3 1877844000\nm v=1 1577844000\nm v=2 1877843990");
    struct kap_past_query q = r.query;
    q.influxdb = NULL;
    q.log = test_dir;
    q.log_until_ns = kap_clock_wall(&kap_clock_system);
    write_log("m v=4 1877844001");
    OK(kap_past_read(&q, show, &r.out, &r.err), &r.err);
    STR_EQ(kap_buf_str(&r.out), "m v=1 1577844000\nm v=2 1877843990\nm v=3 1877844000\n");
    OK(kap_past_interval(&q, &interval_ns, &r.err), &r.err);
    assert_int_equal(interval_ns, 10 * SECOND);
    end(&r);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
