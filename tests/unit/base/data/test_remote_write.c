/* Remote write of Prometheus: points straight from the packed form are those of its line protocol, whatever labels say. */
#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/numbers/random.h"
#include "base/data/packed.h"
#include "base/data/remote_write.h"

#include <math.h>
#include <stdio.h>

static void add_number(struct kap_buf *b, uint64_t n)
{
    for (; n > 127; n >>= 7)
        kap_buf_addc(b, (char)(n | 128));
    kap_buf_addc(b, (char)n);
}

static void add_bytes(struct kap_buf *b, unsigned field, struct kap_str s)
{
    add_number(b, field << 3 | 2);
    add_number(b, s.n);
    kap_buf_add(b, s);
}

static void add_label(struct kap_buf *series, struct kap_str name, struct kap_str value)
{
    KAP_AUTO_BUF struct kap_buf label = { 0 };
    add_bytes(&label, 1, name);
    add_bytes(&label, 2, value);
    add_bytes(series, 1, kap_buf_str(&label));
}

static void add_sample(struct kap_buf *series, double value, int64_t time_ms)
{
    KAP_AUTO_BUF struct kap_buf sample = { 0 };
    add_number(&sample, 1 << 3 | 1);
    kap_buf_addn(&sample, &value, sizeof value);
    add_number(&sample, 2 << 3);
    add_number(&sample, (uint64_t)time_ms);
    add_bytes(series, 2, kap_buf_str(&sample));
}

/* The points of a batch as line protocol. */
static void show(const struct kap_line_batch *batch, struct kap_buf *out)
{
    for (size_t i = 0; i < batch->n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(batch, i, &room, &p);
        kap_line_write(out, &p, 1000000);
    }
}

static enum kap_status both_ways(struct kap_str body, struct kap_buf *direct, struct kap_buf *written)
{
    static const struct kap_source source = { .id = 0 };
    const struct kap_line_options opts = { .unit_ns = 1000000 };
    struct kap_series_cache *cache = kap_series_cache_new(1000, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_error err;
    enum kap_status st = KAP_OK;
    for (int i = 0; st == KAP_OK && i < 3; i++) /* series are expected in the order of last time */
        st = kap_remote_write_parse(parser, cache, &source, body, &opts, &batch, &err);
    show(&batch, direct);
    kap_packed_write(&batch, &packed);
    OK(kap_packed_parse(parser, cache, &source, kap_buf_str(&packed), &opts, &batch, &err), &err);
    show(&batch, &lines);
    if (kap_line_parse(parser, cache, &source, kap_buf_str(&lines), &opts, &batch, &err) == KAP_OK)
        show(&batch, written);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
    return st;
}

TEST(labels_are_tags)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, series = { 0 }, direct = { 0 }, written = { 0 };
    add_label(&series, KAP_STR("A"), KAP_STR("before the name"));
    add_label(&series, KAP_STR("__name__"), KAP_STR("up"));
    add_label(&series, KAP_STR("empty"), KAP_STR(""));
    add_label(&series, KAP_STR("path"), KAP_STR("C:\\x,=\ny\\"));
    add_sample(&series, 1.5, 1600000000123);
    add_sample(&series, NAN, 1600000000124);
    add_sample(&series, -3, -5);
    add_bytes(&body, 1, kap_buf_str(&series));
    add_bytes(&body, 3, KAP_STR("metadata"));
    kap_buf_reset(&series);
    add_label(&series, KAP_STR("job"), KAP_STR("without a name"));
    add_sample(&series, 1, 1);
    add_bytes(&body, 1, kap_buf_str(&series));
    assert_int_equal(both_ways(kap_buf_str(&body), &direct, &written), KAP_OK);
    assert_string_equal(direct.p, "up,A=before\\ the\\ name,path=C:\\x\\,\\=\\ny value=1.5 1600000000123\n"
                                  "up,A=before\\ the\\ name,path=C:\\x\\,\\=\\ny value=-3 -5\n");
    assert_string_equal(written.p, direct.p);
}

static struct kap_str random_text(struct kap_random *r, char *to)
{
    static const char letters[] = "ab,= \\\"\n#\xc3\xa4";
    const size_t n = kap_random_below(r, 6);
    for (size_t i = 0; i < n; i++)
        to[i] = letters[kap_random_below(r, sizeof letters - 1)];
    return kap_strn(to, n);
}

TEST(both_ways_agree)
{
    struct kap_random r;
    kap_random_seed(&r, 7);
    for (int round = 0; round < 2000; round++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 }, direct = { 0 }, written = { 0 };
        for (uint64_t s = kap_random_below(&r, 4); s; s--) {
            KAP_AUTO_BUF struct kap_buf series = { 0 };
            char text[8];
            add_label(&series, KAP_STR("__name__"), KAP_STR("m"));
            for (char name[] = "a"; name[0] < 'e'; name[0]++)
                add_label(&series, kap_str(name), random_text(&r, text));
            for (uint64_t k = kap_random_below(&r, 3); k; k--)
                add_sample(&series, (double)kap_random_below(&r, 1000) / 8, (int64_t)kap_random_below(&r, 1 << 30));
            add_bytes(&body, 1, kap_buf_str(&series));
        }
        const bool broken = body.n && kap_random_below(&r, 4) == 0;
        if (broken) { /* whatever comes of it, nothing is read behind its end */
            body.p[kap_random_below(&r, body.n)] = (char)kap_random_below(&r, 256);
            body.n -= kap_random_below(&r, body.n);
        }
        KAP_AUTO_FREE char *exact = kap_strndup(body.p ? body.p : "", body.n);
        const enum kap_status st = both_ways(kap_strn(exact, body.n), &direct, &written);
        assert_true(st == KAP_OK || broken);
        if (!broken)
            STR_EQ(kap_buf_str(&direct), written.p ? written.p : "");
    }
}

/* --- 2.0 --- */

static void add_refs(struct kap_buf *series, const unsigned *refs, size_t n)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    for (size_t i = 0; i < n; i++)
        add_number(&packed, refs[i]);
    add_bytes(series, 1, kap_buf_str(&packed));
}

static enum kap_status lines_of_2(const struct kap_buf *body, size_t max, struct kap_buf *lines,
                                  struct kap_remote_write_counts *counts)
{
    KAP_AUTO_BUF struct kap_buf old = { .max = max };
    struct kap_error err;
    const enum kap_status st = kap_remote_write_convert_v2(kap_buf_str(body), &old, counts, &err);
    KAP_AUTO_BUF struct kap_buf direct = { 0 };
    if (st == KAP_OK)
        assert_int_equal(both_ways(kap_buf_str(&old), &direct, lines), KAP_OK);
    return st;
}

TEST(version_2_has_a_table_of_texts)
{
    static const char *const symbols[] = { "", "__name__", "up", "job", "a b", "help text" };
    KAP_AUTO_BUF struct kap_buf body = { 0 }, series = { 0 }, lines = { 0 }, sample = { 0 };
    struct kap_remote_write_counts counts;
    for (size_t i = 0; i < KAP_COUNT(symbols); i++)
        add_bytes(&body, 4, kap_str(symbols[i]));
    add_refs(&series, (const unsigned[]){ 1, 2, 3, 4 }, 4);
    add_sample(&series, 2.5, 1600000000123);
    add_sample(&series, NAN, 1600000000124);
    add_bytes(&series, 3, KAP_STR("a histogram"));
    add_bytes(&series, 4, KAP_STR("an exemplar"));
    add_bytes(&series, 5, KAP_STR("\x08\x01\x18\x05")); /* metadata */
    add_bytes(&body, 5, kap_buf_str(&series));
    kap_buf_reset(&series);
    add_refs(&series, (const unsigned[]){ 1, 2 }, 2);
    add_number(&sample, 2 << 3); /* a value of 0 is left out, and a start of the counter may follow */
    add_number(&sample, 7);
    add_number(&sample, 3 << 3);
    add_number(&sample, 5);
    add_bytes(&series, 2, kap_buf_str(&sample));
    add_bytes(&body, 5, kap_buf_str(&series));
    assert_int_equal(lines_of_2(&body, 0, &lines, &counts), KAP_OK);
    assert_string_equal(lines.p, "up,job=a\\ b value=2.5 1600000000123\nup value=0 7\n");
    assert_int_equal(counts.samples, 3);
    assert_int_equal(counts.histograms, 1);
    assert_int_equal(counts.exemplars, 1);
}

TEST(version_2_is_refused_where_labels_lead_nowhere)
{
    static const unsigned bad[][2] = { { 1, 9 }, { 9, 1 } };
    struct kap_remote_write_counts counts;
    for (size_t i = 0; i < 3; i++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 }, series = { 0 }, lines = { 0 };
        add_bytes(&body, 4, KAP_STR(""));
        add_bytes(&body, 4, KAP_STR("__name__"));
        add_refs(&series, bad[i % 2], i < 2 ? 2 : 1); /* the last one has a name without a value */
        add_sample(&series, 1, 1);
        add_bytes(&body, 5, kap_buf_str(&series));
        assert_int_equal(lines_of_2(&body, 0, &lines, &counts), KAP_EINVAL);
    }
}

TEST(version_2_cannot_say_more_than_the_limit)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, series = { 0 }, lines = { 0 };
    KAP_AUTO_FREE char *text = kap_alloc(10000);
    struct kap_remote_write_counts counts;
    memset(text, 'x', 10000);
    add_bytes(&body, 4, kap_strn(text, 10000));
    for (int i = 0; i < 50; i++)
        add_refs(&series, (const unsigned[]){ 0, 0 }, 2);
    add_bytes(&body, 5, kap_buf_str(&series));
    assert_int_equal(lines_of_2(&body, 100000, &lines, &counts), KAP_ELIMIT);
    assert_int_equal(lines_of_2(&body, 2000000, &lines, &counts), KAP_OK);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
