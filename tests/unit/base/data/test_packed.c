/* Points in the binary form that members forward. */
#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/data/packed.h"

struct member {
    struct kap_source source;
    struct kap_series_cache *cache;
    struct kap_line_parser *parser;
    struct kap_line_batch batch;
};

static const struct kap_line_options options = { .unit_ns = 1 };

static struct member member_new(void)
{
    return (struct member){ .source = { kap_sym_c("db"), kap_sym_c("rp"), 0 },
                            .cache = kap_series_cache_new(100000, NULL),
                            .parser = kap_line_parser_new() };
}

static void member_done(struct member *m)
{
    kap_line_batch_done(&m->batch);
    kap_line_parser_free(m->parser);
    kap_series_cache_free(m->cache);
}

static void pack(struct member *m, struct kap_str lines, struct kap_buf *ret)
{
    struct kap_error err;
    OK(kap_line_parse(m->parser, m->cache, &m->source, lines, &options, &m->batch, &err), &err);
    kap_packed_write(&m->batch, ret);
}

static enum kap_status unpack(struct member *m, struct kap_str packed, struct kap_buf *lines)
{
    const enum kap_status st = kap_packed_parse(m->parser, m->cache, &m->source, packed, &options, &m->batch, NULL);
    for (size_t i = 0; i < m->batch.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&m->batch, i, &room, &p);
        kap_line_write(lines, &p, 1);
        const struct kap_line_point *at = &m->batch.points[i];
        assert_true(!at->shape->family || at->shape->family == at->series->family);
    }
    return st;
}

static void add_random_line(struct kap_random *r, struct kap_buf *b)
{
    static const char *const values[] = { "1.5",  "-0.25", "7i",   "-9223372036854775808i",
                                          "true", "false", "\"\"", "\"a \\\"b\\\"\"" };
    static const int64_t times[] = { 0, 1, 1600000000000000000, -9223372036854775806, 9223372036854775806 };
    const uint64_t kind = kap_random_below(r, 4),
                   nfields = kap_random_below(r, 20) ? kind + 1 : KAP_LINE_FIELDS + kind - 1;
    kap_buf_addf(b, "m%u,host=%s%u", (unsigned)kap_random_below(r, 3), kap_random_below(r, 10) ? "h" : "a\\ b",
                 (unsigned)kap_random_below(r, 200));
    for (uint64_t k = 0; k < nfields; k++)
        kap_buf_addf(b, "%cf%u=%s", k ? ',' : ' ', (unsigned)k,
                     values[(k + (kap_random_below(r, 4) ? kind : kap_random_u64(r) >> 1)) % KAP_COUNT(values)]);
    kap_buf_addf(b, " %lld\n", (long long)times[kap_random_below(r, KAP_COUNT(times))]);
}

TEST(another_member_gets_the_same_points)
{
    struct member here = member_new(), there = member_new();
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int run = 0; run < 50; run++) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 };
        KAP_AUTO_BUF struct kap_buf packed = { 0 };
        KAP_AUTO_BUF struct kap_buf received = { 0 };
        for (uint64_t n = 1 + kap_random_below(&r, 1000); n > 0; n--)
            add_random_line(&r, &lines);
        for (int i = 0; i < 900; i++) /* as an agent writes: the same series again and again */
            kap_buf_addf(&lines, "m%d,host=h%d f=%d.5,n=%di %d\n", i % 300 > 280, i % 300, i, i * i * 999, i / 300);
        pack(&here, kap_buf_str(&lines), &packed);
        assert_int_equal(unpack(&there, kap_buf_str(&packed), &received), KAP_OK);
        assert_string_equal(received.p, lines.p);
    }
    member_done(&here);
    member_done(&there);
}

TEST(a_body_of_several_batches_has_their_points_in_their_order)
{
    struct member here = member_new(), there = member_new();
    struct kap_random r;
    kap_random_seed(&r, 2);
    for (int run = 0; run < 50; run++) {
        KAP_AUTO_BUF struct kap_buf expected = { 0 };
        KAP_AUTO_BUF struct kap_buf joined = { 0 };
        KAP_AUTO_BUF struct kap_buf received = { 0 };
        struct kap_packed_body so_far = { 0 };
        for (int batch = 0; batch <= run % 3; batch++) {
            KAP_AUTO_BUF struct kap_buf lines = { 0 };
            KAP_AUTO_BUF struct kap_buf packed = { 0 };
            for (uint64_t n = 50 + kap_random_below(&r, 1000); n > 0; n--)
                add_random_line(&r, &lines);
            kap_buf_add(&expected, kap_buf_str(&lines));
            pack(&here, kap_buf_str(&lines), &packed);
            kap_packed_append(&so_far, &here.batch, &joined);
        }
        assert_int_equal(unpack(&there, kap_buf_str(&joined), &received), KAP_OK);
        assert_string_equal(received.p, expected.p);
    }
    member_done(&here);
    member_done(&there);
}

/* Members of later releases must read these bytes. */
TEST(the_format_is_fixed)
{
    struct member m = member_new();
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    static const char packed[] = "\x03\x05m,h=a\x00\x02\x01v\x01\x01n\x02\x14\0\0\0\0\0\0\xf8\x3f\x03"
                                 "\x00\x05m,h=b\0\0\0\0\0\0\0\x40\x04"
                                 "\x13\x00\x01\x01s\x03\x01\x02ok";
    assert_int_equal(unpack(&m, kap_strn(packed, sizeof packed - 1), &lines), KAP_OK);
    assert_string_equal(lines.p, "m,h=a v=1.5,n=-2i 10\nm,h=b v=2,n=2i 10\nm,h=a s=\"ok\" 9\n");
    member_done(&m);
}

TEST(nothing_of_a_damaged_body_counts)
{
    struct member m = member_new();
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    pack(&m, KAP_STR("m v=1 1\nm v=2 2\n"), &packed);
    assert_int_equal(unpack(&m, kap_strn(packed.p, packed.n - 1), &lines), KAP_EINVAL);
    assert_int_equal(lines.n, 0);
    member_done(&m);
}

TEST(a_damaged_number_is_found_among_usual_points)
{
    struct member m = member_new();
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (int i = 0; i < 200; i++)
        kap_buf_addf(&text, "m,h=%d n=-9223372036854775808i %d\n", i % 100, i / 100);
    pack(&m, kap_buf_str(&text), &packed);
    packed.p[packed.n - 1 - (size_t)50 * 11] = 2; /* the last of 10 bytes has one bit */
    assert_int_equal(unpack(&m, kap_buf_str(&packed), &lines), KAP_EINVAL);
    assert_int_equal(lines.n, 0);
    member_done(&m);
}

TEST(a_name_beyond_the_limit_costs_its_point_alone)
{
    struct member here = member_new(), there = member_new();
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    pack(&here, KAP_STR("m v=1 1\nm other=2 2\nm v=3 3\n"), &packed);
    char *name = memmem(packed.p, packed.n, "other", 5);
    memcpy(name, "fresh", 5); /* which this process has never seen */
    kap_series_limit_names(there.cache, 1);
    assert_non_null(kap_series_intern_name(there.cache, KAP_STR("the last new name")));
    assert_int_not_equal(unpack(&there, kap_buf_str(&packed), &lines), KAP_OK);
    assert_string_equal(lines.p, "m v=1 1\nm v=3 3\n");
    member_done(&here);
    member_done(&there);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
