#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/data/line.h"
#include "inputs/backfill/points.h"
#include "test.h"

#include <math.h>

static enum kap_status show(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    kap_buf_addf(ctx, "%s.%s ", p->db->s, p->rp->s);
    kap_line_write(ctx, p, 1);
    return KAP_OK;
}

static struct kap_block *series(const char *host)
{
    const struct kap_tag tags[] = { { kap_sym_c("host"), kap_str(host) }, { kap_sym_c("dc"), KAP_STR("") } };
    const struct kap_tags *set = kap_tags_new(tags, 2);
    struct kap_block *b = kap_block_new(kap_sym_c("m"), set, false);
    kap_tags_unref(set);
    return b;
}

static void add(struct kap_past_points *p, struct kap_block *b)
{
    kap_past_points_add(p, kap_sym_c("d"), kap_sym_c("autogen"), b);
    kap_block_free(b);
}

TEST(points_of_all_series_come_in_the_order_of_time)
{
    struct kap_past_points *p = kap_past_points_new();
    struct kap_block *a = series("a"), *b = series("b");
    const struct kap_field five = { kap_sym_c("n"), kap_value_i(5) }, half = { kap_sym_c("v"), kap_value_f(0.5) };
    kap_block_add(a, 30, NULL, &five, 1); /* the newest first */
    kap_block_add(a, 20, NULL, &half, 1);
    kap_block_add(b, 10, NULL, &half, 1);
    kap_block_add(b, 30, NULL, &five, 1);
    add(p, a);
    add(p, b);
    add(p, series("empty"));
    struct kap_buf out = { 0 }, bytes = { 0 }, again = { 0 };
    struct kap_error err;
    OK(kap_past_points_each(p, show, &out, &err), &err);
    STR_EQ(kap_buf_str(&out), "d.autogen m,host=b v=0.5 10\n"
                              "d.autogen m,host=a v=0.5 20\n"
                              "d.autogen m,host=a n=5i 30\n"
                              "d.autogen m,host=b n=5i 30\n");
    kap_past_points_write(p, &bytes);
    kap_past_points_free(p);

    p = kap_past_points_new();
    OK(kap_past_points_read(p, kap_buf_str(&bytes), kap_sym_c("d"), kap_sym_c("autogen"), &err), &err);
    OK(kap_past_points_each(p, show, &again, &err), &err);
    STR_EQ(kap_buf_str(&again), out.p);
    assert_int_equal(kap_past_points_count(p), 4);
    FAILS(kap_past_points_read(p, kap_strn(bytes.p, bytes.n - 1), kap_sym_empty, kap_sym_empty, &err), &err,
          "the file is damaged");
    kap_past_points_free(p);
    kap_buf_done(&out);
    kap_buf_done(&again);
    kap_buf_done(&bytes);
}

static struct kap_value any_value(struct kap_random *r, size_t column)
{
    static const double floats[] = { 0.1, -0.0, 1e300, 5, 12.34, 3.000000001, NAN, -7.25, 1.0 / 3 };
    static const char *const texts[] = { "", "x", "x", "longer" };
    switch (column) {
    case 0: return kap_value_f(floats[kap_random_below(r, KAP_COUNT(floats))]);
    case 1: return kap_value_i(kap_random_below(r, 9) ? (int64_t)kap_random_below(r, 100) : INT64_MIN);
    case 2: return kap_value_s(kap_str(texts[kap_random_below(r, KAP_COUNT(texts))]));
    case 3: return kap_value_b(kap_random_below(r, 2));
    default: return (struct kap_value){ .type = KAP_MISSING };
    }
}

static bool same(const struct kap_value *a, const struct kap_value *b)
{
    return a->type == b->type && (a->type == KAP_STRING ? kap_str_eq(a->s, b->s)
                                  : a->type == KAP_BOOL ? a->b == b->b
                                                        : a->i == b->i); /* the bits of floats */
}

/* Whatever values, missing fields, types and times follow each other. */
TEST(what_was_packed_comes_back_bit_by_bit)
{
    enum { POINTS = 3000, COLUMNS = 5 };
    static struct kap_field all[POINTS][COLUMNS];
    static int64_t times[POINTS];
    static const char *const names[COLUMNS] = { "f", "i", "s", "b", "missing" };
    struct kap_random r;
    struct kap_pack p = { 0 };
    kap_random_seed(&r, 42);
    for (size_t i = 0; i < POINTS; i++) {
        times[i] = i % 50 == 49 ? (int64_t)kap_random_u64(&r) : (int64_t)(i ? (uint64_t)times[i - 1] + 10 : INT64_MAX);
        for (size_t k = 0; k < COLUMNS; k++) {
            const size_t kind = kap_random_below(&r, 20) ? k : kap_random_below(&r, COLUMNS);
            all[i][k] = (struct kap_field){ kap_sym_c(names[k]), any_value(&r, kind) };
        }
        kap_pack_add(&p, times[i], all[i], COLUMNS);
    }
    struct kap_pack_reader reader = { .bytes.in = kap_buf_str(&p.bytes) };
    for (size_t i = 0; i < POINTS; i++) {
        struct kap_point point;
        size_t n = 0;
        for (size_t k = 0; k < COLUMNS; k++)
            n += all[i][k].v.type != KAP_MISSING;
        if (n == 0)
            continue;
        assert_true(kap_pack_next(&reader, &point));
        assert_int_equal(point.time_ns, times[i]);
        assert_int_equal(point.nfields, n);
        for (size_t k = 0, at = 0; k < COLUMNS; k++)
            if (all[i][k].v.type != KAP_MISSING) {
                assert_ptr_equal(point.fields[at].key, all[i][k].key);
                assert_true(same(&point.fields[at++].v, &all[i][k].v));
            }
    }
    struct kap_point none;
    assert_true(!kap_pack_next(&reader, &none) && !reader.bytes.bad);
    kap_pack_reader_done(&reader);
    kap_pack_done(&p);
}

TEST(usual_values_take_few_bytes)
{
    enum { POINTS = 10000 };
    struct kap_pack p = { 0 };
    for (int64_t i = 0; i < POINTS; i++) {
        const struct kap_field f = { kap_sym_c("usage"), kap_value_f((double)(5000 + i * 37 % 100) / 100) };
        kap_pack_add(&p, i * 10000000000, &f, 1);
    }
    assert_true(p.bytes.n < 4 * POINTS);
    kap_pack_done(&p);
}

/* Files may be damaged: any byte of them. */
TEST(damage_ends_the_reading)
{
    struct kap_pack p = { 0 };
    const struct kap_field fields[] = { { kap_sym_c("v"), kap_value_f(0.5) },
                                        { kap_sym_c("s"), kap_value_s(KAP_STR("text")) } };
    for (int64_t i = 0; i < 20; i++)
        kap_pack_add(&p, i, fields, 2);
    for (size_t i = 0; i < p.bytes.n * 256; i++) {
        const char before = p.bytes.p[i / 256];
        struct kap_point point;
        p.bytes.p[i / 256] = (char)(i % 256);
        struct kap_pack_reader reader = { .bytes.in = kap_buf_str(&p.bytes) };
        size_t n = 0;
        while (kap_pack_next(&reader, &point))
            n++;
        assert_true(n <= p.bytes.n);
        kap_pack_reader_done(&reader);
        p.bytes.p[i / 256] = before;
    }
    kap_pack_done(&p);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
