/* OpenTSDB's lines and requests as points. */
#include "inputs/listeners/opentsdb.h"

#include "base/memory/mem.h"
#include "base/encoding/gzip.h"
#include "test.h"

static void check(struct kap_str in, size_t used, const char *lines, const char *reply, size_t wrong)
{
    struct kap_parsed_input taken = { 0 };
    assert_int_equal(kap_opentsdb_parse(NULL, in, 1, &taken), used);
    STR_EQ(kap_buf_str(&taken.lines), lines);
    STR_EQ(kap_buf_str(&taken.response), reply);
    assert_int_equal(taken.invalid, wrong);
    kap_buf_done(&taken.lines);
    kap_buf_done(&taken.response);
}

#define NO_CONTENT "HTTP/1.1 204 No Content\r\nContent-Length: 0\r\n\r\n"

TEST(lines_are_taken_one_by_one)
{
    const struct kap_str in = KAP_STR("put sys.cpu 1500000000 1.5 host=a cpu=0\r\n"
                                      "put sys.cpu 1500000000123 2 host=a host=b\n"
                                      "put sys.cpu 1500000000 2 host\1=a host\2=b\n"
                                      "put sys.cpu 15 2 host=a\n"
                                      "put sys.cpu 9500000000 2 host=a\n"
                                      "put sys.cpu 1500000000 x host=a\n"
                                      "put sys.cpu 1500000000 1 host dc= a=b\n"
                                      "get\n\nversion\nput sys");
    check(in, in.n - 7,
          "sys.cpu,host=a,cpu=0 value=1.5 1500000000000000000\nsys.cpu,host=b value=2 1500000000123000000\n"
          "sys.cpu,host\1=a,host\2=b value=2 1500000000000000000\n"
          "sys.cpu,a=b value=1 1500000000000000000\n",
          "Kapacitor TSDB proxy\n", 4);
}

static void check_request(const char *head, struct kap_str body, const char *lines, const char *reply, size_t wrong)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "%sContent-Length: %zu\r\n\r\n", head, body.n);
    check(kap_buf_str(&b), body.n ? 0 : b.n, body.n ? "" : lines, body.n ? "" : reply, body.n ? 0 : wrong);
    kap_buf_add(&b, body);
    check(kap_buf_str(&b), b.n, lines, reply, wrong);
}

#define JSON(n) "HTTP/1.1 200 OK\r\nContent-Type: application/json; charset=UTF-8\r\nContent-Length: " #n "\r\n\r\n"

/* With the reason. */
static void refused(struct kap_str body)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_parsed_input taken = { 0 };
    kap_buf_addf(&b, "POST /api/put HTTP/1.1\r\nContent-Length: %zu\r\n\r\n%.*s", body.n, KAP_STR_ARG(body));
    assert_int_equal(kap_opentsdb_parse(NULL, kap_buf_str(&b), 1, &taken), b.n);
    assert_int_equal(taken.lines.n, 0);
    assert_int_equal(taken.invalid, 1);
    assert_non_null(strstr(taken.response.p, "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json"));
    assert_non_null(strstr(taken.response.p, "{\"error\":{\"code\":400,\"message\":\""));
    assert_non_null(strstr(taken.response.p, taken.first_error.msg));
    kap_buf_done(&taken.lines);
    kap_buf_done(&taken.response);
}

TEST(requests_hold_a_point_or_a_list)
{
    static const char put[] = "POST /api/put HTTP/1.1\r\nHost: x\r\n";
    check_request(put, KAP_STR("{\"metric\":\"m\",\"timestamp\":1500000000,\"value\":3,\"tags\":{\"host\":\"a b\"}}"),
                  "m,host=a\\ b value=3 1500000000000000000\n", NO_CONTENT, 0);
    check_request(
        put,
        KAP_STR("[{\"metric\":\"m\",\"timestamp\":1500000000123,\"value\":\"4.5\"},{\"timestamp\":1,\"value\":1}]"),
        "m value=4.5 1500000000123000000\n", NO_CONTENT, 1);
    /* a counter of 64 bits without a sign */
    check_request(put, KAP_STR("{\"metric\":\"m\",\"timestamp\":1500000000,\"value\":18446744073709551615}"),
                  "m value=1.8446744073709552e+19 1500000000000000000\n", NO_CONTENT, 0);
    /* Times as clients write them; without one there is no point of 1970. */
    static const char *const times[][2] = {
        { "\"1500000000\"", "1500000000000000000" },
        { "1500000000.5", "1500000000500000000" },
        { "\"1500000000.123\"", "1500000000123000000" },
        { "1500000000123", "1500000000123000000" },
    };
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 };
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        kap_buf_addf(&body, "{\"metric\":\"m\",\"timestamp\":%s,\"value\":3}", times[i][0]);
        kap_buf_addf(&line, "m value=3 %s\n", times[i][1]);
        check_request(put, kap_buf_str(&body), line.p, NO_CONTENT, 0);
    }
    static const char *const wrong[] = { "\"now\"", "null", "true", "\"15.x\"", "-1", "\"\"", "\".5\"" };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 };
        kap_buf_addf(&body, "{\"metric\":\"m\",\"timestamp\":%s,\"value\":3}", wrong[i]);
        kap_buf_addc(&body, '\n');
        refused(kap_buf_str(&body));
    }
    refused(KAP_STR("oh"));
    /* how each point went, for clients that ask */
    check_request(
        "POST /api/put?details HTTP/1.1\r\n",
        KAP_STR("[{\"metric\":\"m\",\"timestamp\":1500000000,\"value\":3,\"tags\":{\"port\":80}},{\"value\":1}]"),
        "m,port=80 value=3 1500000000000000000\n",
        JSON(99) "{\"success\":1,\"failed\":1,\"errors\":[{\"datapoint\":{\"value\":1},\"error\":\"a point without a "
                 "timestamp\"}]}",
        1);
    check_request("POST /api/put?summary HTTP/1.1\r\n", KAP_STR("[]"), "", JSON(24) "{\"success\":0,\"failed\":0}", 0);
    check_request("GET /api/version HTTP/1.1\r\n", KAP_STR(""), "",
                  "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", 0);
}

/* The JSON parser's error text ends in the first byte of the character after the backslash. */
TEST(an_error_text_that_is_not_utf8_is_repaired)
{
    const struct kap_str body = KAP_STR("{\"metric\":\"\\\xC3\xA9\"");
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    struct kap_parsed_input parsed = { 0 };
    kap_buf_addf(&request, "POST /api/put HTTP/1.1\r\nContent-Length: %zu\r\n\r\n%s", body.n, body.p);
    assert_int_equal(kap_opentsdb_parse(NULL, kap_buf_str(&request), 1, &parsed), request.n);
    assert_int_equal(parsed.invalid, 1);
    assert_non_null(strstr(parsed.response.p, "HTTP/1.1 400 Bad Request\r\n"));
    assert_non_null(strstr(parsed.response.p, "invalid escape near '\\\"\\\\\xEF\xBF\xBD'"));
    kap_buf_done(&parsed.lines);
    kap_buf_done(&parsed.response);
}

TEST(a_tag_that_is_not_utf8_costs_no_point)
{
    check_request("POST /api/put HTTP/1.1\r\n",
                  KAP_STR("[{\"metric\":\"m\",\"timestamp\":1500000000,\"value\":3,\"tags\":{\"at\":\"K\xf6ln\"}},"
                          "{\"metric\":\"m\",\"timestamp\":1500000000,\"value\":4}]"),
                  "m,at=Köln value=3 1500000000000000000\nm value=4 1500000000000000000\n", NO_CONTENT, 0);
}

TEST(bodies_may_come_in_pieces)
{
#define HEAD "POST /api/put HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
#define BODY "9\r\n{\"metric\"\r\n19;x=y\r\n:\"m\",\"timestamp\":15000000\r\n0d\r\n00,\"value\":3}\r\n0\r\n\r\n"
    const struct kap_str whole = KAP_STR(HEAD BODY "put x");
    for (size_t n = 0; n < whole.n - 5; n++)
        check(kap_strn(whole.p, n), 0, "", "", 0);
    check(whole, whole.n - 5, "m value=3 1500000000000000000\n", NO_CONTENT, 0);
    check(KAP_STR(HEAD "oh\r\n"), strlen(HEAD) + 4, "", "HTTP/1.1 413 Payload Too Large\r\nContent-Length: 0\r\n\r\n",
          0);
    check(KAP_STR("POST /api/put HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"), 0, "",
          "HTTP/1.1 100 Continue\r\n\r\n", 0);
}

#define GZIP_HEAD "POST /api/put?sync HTTP/1.1\r\ncontent-encoding: gzip\r\n"

TEST(a_gzip_body_may_have_several_members)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    kap_gzip(KAP_STR("{\"metric\":\"m\",\"timestamp\":1500000000,"), &packed);
    kap_gzip(KAP_STR("\"value\":3}"), &packed);
    check_request(GZIP_HEAD, kap_buf_str(&packed), "m value=3 1500000000000000000\n", NO_CONTENT, 0);
}

TEST(a_gzip_body_of_more_than_32_mib_is_refused)
{
    KAP_AUTO_BUF struct kap_buf spaces = { 0 }, packed = { 0 };
    kap_buf_addf(&spaces, "%*s", 1 << 20, "");
    for (int i = 0; i < 32; i++)
        kap_gzip(kap_buf_str(&spaces), &packed);
    kap_gzip(KAP_STR("[]"), &packed);
    check_request(GZIP_HEAD, kap_buf_str(&packed), "", "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
