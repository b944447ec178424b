#include "net/influxdb/query.h"
#include "base/time/gotime.h"
#include "base/data/line.h"
#include "base/data/msgpack.h"
#include "test.h"

/* Blocks as text: "NAME TIME|by\n" and their points as lines. */
static enum kap_status show(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct kap_buf *out = ctx;
    kap_buf_addf(out, "%s %lld%s\n", b->name->s, b->has_time ? (long long)b->time_ns / 1000000000 : -1LL,
                 b->by_name ? " by name" : "");
    for (size_t i = 0; i < b->n; i++)
        kap_line_write(out, &b->points[i], 1000000000);
    kap_block_free(b);
    return KAP_OK;
}

static enum kap_status read_in(const char *text, size_t piece, struct kap_buf *out, struct kap_error *err)
{
    struct kap_result *r = kap_result_new(false, show, out);
    enum kap_status st = KAP_OK;
    for (size_t at = 0; st == KAP_OK && at < strlen(text); at += piece)
        st = kap_result_feed(r, kap_strn(text + at, strlen(text) - at < piece ? strlen(text) - at : piece), err);
    if (st == KAP_OK)
        st = kap_result_end(r, err);
    kap_result_free(r);
    return st;
}

static const char answer[] =
    "{\"results\":[{\"statement_id\":0,\"series\":[{\"name\":\"m\",\"tags\":{\"h\":\"a\",\"e\":\"\"},"
    "\"columns\":[\"time\",\"v\",\"s\",\"b\"],\"values\":[[\"1970-01-01T00:00:01Z\",1,\"x \\\"]}\",true],"
    "[\"1970-01-01T00:00:02Z\",null,null,null],[\"1970-01-01T00:00:03Z\",-2.5e1,null,false]],\"partial\":"
    "true}],"
    "\"partial\":true}]}\n"
    "{\"results\":[{\"series\":[{\"name\":\"m\",\"tags\":{\"e\":\"\",\"h\":\"a\"},\"columns\":[\"time\","
    "\"v\",\"s\",\"b\"],"
    "\"values\":[[\"1970-01-01T00:00:04Z\",12345678901234567890,null,null]]},"
    "{\"name\":\"n\",\"columns\":[\"time\",\"v\"],\"values\":[[\"1970-01-01T00:00:09Z\",null]]}]}]}\n";

TEST(series_are_put_together_wherever_the_pieces_end)
{
    static const size_t pieces[] = { 1, 2, 7, 64, 100000 };
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct kap_buf out = { 0 };
        struct kap_error err;
        OK(read_in(answer, pieces[i], &out, &err), &err);
        STR_EQ(kap_buf_str(&out), "m 4\n"
                                  "m,h=a v=1,s=\"x \\\"]}\",b=true 1\n"
                                  "m,h=a v=-25,b=false 3\n"
                                  "m,h=a v=12345678901234567000 4\n"
                                  "n -1\n");
        kap_buf_done(&out);
    }
}

TEST(a_tag_that_is_not_utf8_costs_no_series)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(read_in("{\"results\":[{\"series\":[{\"name\":\"m\",\"tags\":{\"at\":\"K\xf6ln\"},\"columns\":[\"time\",\"v\"],"
               "\"values\":[[\"1970-01-01T00:00:01Z\",1]]}]}]}\n",
               7, &out, &err),
       &err);
    STR_EQ(kap_buf_str(&out), "m 1\nm,at=Köln v=1 1\n");
}

/* InfluxDB 3 does not mark a series that continues in the next chunk. */
TEST(a_series_ends_where_another_one_begins)
{
#define CHUNK(statement, tags, second) \
    "{\"results\":[{\"statement_id\":" statement ",\"series\":[{\"name\":\"m\"," tags "\"columns\":[\"time\",\"v\"]," \
    "\"values\":[[\"1970-01-01T00:00:0" second "Z\"," second "]]}]}]}\n"
    struct kap_buf out = { 0 };
    struct kap_error err;
    OK(read_in(CHUNK("0", "", "1") CHUNK("0", "", "2") CHUNK("0", "\"tags\":{\"h\":\"a\"},", "3")
                   CHUNK("0", "\"tags\":{\"h\":\"a\"},", "4") CHUNK("1", "\"tags\":{\"h\":\"a\"},", "5"),
               64, &out, &err),
       &err);
    STR_EQ(kap_buf_str(&out), "m 2\nm v=1 1\nm v=2 2\n"
                              "m 4\nm,h=a v=3 3\nm,h=a v=4 4\n"
                              "m 5\nm,h=a v=5 5\n");
    kap_buf_done(&out);
#undef CHUNK
}

static void refused(const char *text, const char *message)
{
    struct kap_buf out = { 0 };
    struct kap_error err;
    FAILS(read_in(text, 5, &out, &err), &err, message);
    kap_buf_done(&out);
}

TEST(errors_are_influxdbs_own)
{
    refused("{\"error\":\"parse went wrong\"}", "parse went wrong");
    refused("{\"results\":[{\"error\":\"shard is gone\"}]}", "shard is gone");
    struct kap_error err;
    FAILS(kap_result_read_error(401, KAP_STR("{\"error\":\"no access\"}"), &err), &err, "no access");
    FAILS(kap_result_read_error(502, KAP_STR("<html>"), &err), &err, "invalid response: code 502");
    FAILS(kap_result_read_error(403,
                                KAP_STR("\x81\xa5"
                                        "error\xa9no access"),
                                &err),
          &err, "no access");
    FAILS(kap_result_read_error(500, KAP_STR("over the file limit\n\nUpgrade"), &err), &err,
          "invalid response: code 500: over the file limit");
    FAILS(kap_result_read_error(500, KAP_STR("\x1f\x8b\x08"), &err), &err, "invalid response: code 500");
}

TEST(damage_is_reported)
{
    refused("{\"results\":[{\"series\":[", "failed to decode JSON: unexpected end of JSON input");
    refused("[]", "failed to decode JSON: the response is no object");
    refused("{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"v\"],\"values\":[[\"x\",1]]}]}]}",
            "unexpected time format: 'x' is not a time of the form 2006-01-02T15:04:05Z");
    refused("{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"v\"],\"values\":[[5,1]]}]}]}",
            "unexpected time value: 5.0");
    refused("{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"v\"],\"values\":[[1]]}]}]}",
            "a row of series m has 1 values for 2 columns");
}

static void put_float(struct kap_buf *b, double f)
{
    uint64_t bits;
    memcpy(&bits, &f, sizeof bits);
    bits = __builtin_bswap64(bits);
    kap_buf_addc(b, (char)0xcb);
    kap_buf_addn(b, &bits, sizeof bits);
}

/* As InfluxDB 1.6 writes it: a time, the float 5.0, the integer, a text or null. */
static void put_row(struct kap_buf *b, uint64_t time_ns, uint64_t n, const char *text)
{
    kap_msgpack_put_array(b, 4);
    kap_msgpack_put_uint(b, time_ns);
    put_float(b, 5.0);
    kap_msgpack_put_uint(b, n);
    if (text)
        kap_msgpack_put_cstr(b, text);
    else
        kap_msgpack_put_nil(b);
}

static void put_document(struct kap_buf *b, const char *host, uint64_t first_s)
{
    static const char *const columns[] = { "time", "f", "n", "s" };
    kap_msgpack_put_map(b, 1);
    kap_msgpack_put_cstr(b, "results");
    kap_msgpack_put_array(b, 1);
    kap_msgpack_put_map(b, 2);
    kap_msgpack_put_cstr(b, "statement_id");
    kap_msgpack_put_uint(b, 0);
    kap_msgpack_put_cstr(b, "series");
    kap_msgpack_put_array(b, 1);
    kap_msgpack_put_map(b, 5);
    kap_msgpack_put_cstr(b, "name");
    kap_msgpack_put_cstr(b, "m");
    kap_msgpack_put_cstr(b, "tags");
    kap_msgpack_put_map(b, 1);
    kap_msgpack_put_cstr(b, "host");
    kap_msgpack_put_cstr(b, host);
    kap_msgpack_put_cstr(b, "columns");
    kap_msgpack_put_array(b, 4);
    for (size_t i = 0; i < 4; i++)
        kap_msgpack_put_cstr(b, columns[i]);
    kap_msgpack_put_cstr(b, "values");
    kap_msgpack_put_array(b, 2);
    put_row(b, first_s * 1000000000, 9007199254740993, "x");
    put_row(b, (first_s + 1) * 1000000000, 7, NULL);
    kap_msgpack_put_cstr(b, "partial");
    kap_msgpack_put_bool(b, true);
}

static enum kap_status read_typed(struct kap_str text, size_t piece, struct kap_buf *out, struct kap_error *err)
{
    struct kap_result *r = kap_result_new(false, show, out);
    enum kap_status st = KAP_OK;
    kap_result_keep_types(r, true);
    for (size_t at = 0; st == KAP_OK && at < text.n; at += piece)
        st = kap_result_feed(r, kap_strn(text.p + at, text.n - at < piece ? text.n - at : piece), err);
    if (st == KAP_OK)
        st = kap_result_end(r, err);
    kap_result_free(r);
    return st;
}

TEST(integers_stay_integers_in_messagepack)
{
    static const size_t pieces[] = { 1, 7, 100, 100000 };
    struct kap_buf text = { 0 };
    put_document(&text, "a", 1);
    put_document(&text, "a", 3);
    put_document(&text, "b", 1);
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct kap_buf out = { 0 };
        struct kap_error err;
        OK(read_typed(kap_buf_str(&text), pieces[i], &out, &err), &err);
        STR_EQ(kap_buf_str(&out), "m 4\n"
                                  "m,host=a f=5,n=9007199254740993i,s=\"x\" 1\nm,host=a f=5,n=7i 2\n"
                                  "m,host=a f=5,n=9007199254740993i,s=\"x\" 3\nm,host=a f=5,n=7i 4\n"
                                  "m 2\n"
                                  "m,host=b f=5,n=9007199254740993i,s=\"x\" 1\nm,host=b f=5,n=7i 2\n");
        kap_buf_done(&out);
    }
    struct kap_buf out = { 0 };
    struct kap_error err;
    FAILS(read_typed(kap_strn(text.p, text.n - 3), 10, &out, &err), &err,
          "failed to decode MessagePack: the response is cut short");
    struct kap_buf refusal = { 0 };
    kap_msgpack_put_map(&refusal, 1);
    kap_msgpack_put_cstr(&refusal, "error");
    kap_msgpack_put_cstr(&refusal, "parse went wrong");
    FAILS(read_typed(kap_buf_str(&refusal), 10, &out, &err), &err, "parse went wrong");
    kap_buf_done(&refusal);
    text.p[0] = (char)0xc1;
    FAILS(read_typed(kap_buf_str(&text), 10, &out, &err), &err,
          "failed to decode MessagePack: the response is damaged");
    kap_buf_done(&out);
    kap_buf_done(&text);
}

TEST(integers_stay_integers_in_json)
{
    static const char text[] = "{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"f\",\"n\"],"
                               "\"values\":[[1000000000,5.0,9007199254740993]]}]}]}";
    struct kap_buf out = { 0 };
    struct kap_error err;
    OK(read_typed(kap_str(text), 10, &out, &err), &err);
    STR_EQ(kap_buf_str(&out), "m 1\nm f=5,n=9007199254740993i 1\n");
    kap_buf_done(&out);
}

static enum kap_status refuse(void *ctx, struct kap_block *b, struct kap_error *err)
{
    kap_block_free(b);
    return kap_fail(err, KAP_ESTATE, "enough");
}

TEST(who_takes_the_series_can_end_it)
{
    struct kap_error err;
    struct kap_result *r = kap_result_new(true, refuse, NULL);
    FAILS(kap_result_feed(r, kap_str(answer), &err), &err, "enough");
    kap_result_free(r);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
