/* Which lines a refusal of InfluxDB 2 or 3 blames. */
#include "seeded.h"

#include "net/influxdb/write_queue/rejected_lines.h"
#include "net/influxdb/write_queue/verdict.h"

#define NUMBERED(number, why) \
    "{\"error\":\"line protocol parsing error\",\"data\":{\"line_number\":" number ",\"error_message\":\"" why "\"}}"
#define CONFLICT "invalid column type for column 'v'"

static void check_blame(const char *lines, const char *response, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf blamed = { 0 }, others = { 0 };
    assert_int_equal(kap_write_classify_response(400, 0, kap_str(response)).outcome, KAP_WRITE_REFUSED);
    kap_find_rejected_lines(kap_str(lines), kap_str(response), &blamed, &others);
    STR_EQ(kap_buf_str(&blamed), wanted);
    assert_int_equal(blamed.n + others.n, strlen(lines));
}

TEST(lines_are_found_by_number_quotation_or_encoding)
{
    check_blame("a v=\"\n\" 1\n#b v=1 2\nc v=1 3\nc v=1 4\n", NUMBERED("2", "partial write"), "c v=1 3\n");
    check_blame("a v=1 1\n", NUMBERED("2", CONFLICT), "");
    check_blame("a v=1 1\na v=1 12\nb v=1 1\nc v=\"partial write\" 1\n",
                "{\"message\":\"unable to parse 'a v=1 12': x\\nunable to parse 'c v=\\\"partial write\\\" 1': x\"}",
                "a v=1 12\nc v=\"partial write\" 1\n");
    check_blame("a,t=ö v=1 1\na,t=\xf6 v=1 1\n", "body content is not valid utf8: at 19", "a,t=\xf6 v=1 1\n");
    check_blame("a v=1 1\n", "<html>Bad Request", "");
}

static void check_conflicts(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, wanted = { 0 };
    for (int i = 0; i < 30; i++) {
        const char *name = i ? ONE_OF(r, "m=1", "m=2", "m=1\\ ") : "m=1";
        const char *value = i ? ONE_OF(r, "1i", "-25i", "1", "1.5", "1u", "true", "\"1i\"") : "7i";
        const char *tag = ONE_OF(r, "a", "\\ v\\=1i", "\"", "b\\,c"), *text = ONE_OF(r, "", " ,v=1i", "\\\"\n", "\\\\");
        const size_t at = lines.n;
        kap_buf_addf(&lines, "%s,t=%s s=\"%s\",v=%s %d\n", name, tag, text, value, i);
        if (strcmp(name, "m=1") == 0 && kap_str_has_suffix(kap_str(value), KAP_STR("i")))
            kap_buf_adds(&wanted, lines.p + at);
    }
    check_blame(lines.p, NUMBERED("1", CONFLICT), wanted.p);
}

TEST(a_conflict_blames_all_lines_with_that_schema_and_no_others)
{
    for_seeds(500, check_conflicts);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
