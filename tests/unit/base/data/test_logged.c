/* The blocks of the input log: each can be read alone and gives back exactly its points, in few bytes. */
#include "seeded.h"

#include "base/data/cell.h"
#include "base/data/logged.h"
#include "base/data/logged_change.h"
#include "base/data/name_limit.h"
#include "base/memory/mem.h"
#include "inputs/log/own_series.h"

struct codec {
    struct kap_own_series series;
    const struct kap_source *source;
    struct kap_line_parser *parser;
    struct kap_line_batch batch;
    struct kap_logged_writer *writer;
    struct kap_logged_names names;
};

static void open_codec(struct codec *c, uint32_t baseline_bytes)
{
    *c = (struct codec){ .parser = kap_line_parser_new(), .writer = kap_logged_writer_new(baseline_bytes) };
    kap_own_series_init(&c->series);
    c->source = kap_own_series_source(&c->series, KAP_STR("d"), KAP_STR("r"));
    c->names.cache = c->series.cache;
}

static void close_codec(struct codec *c)
{
    kap_logged_names_done(&c->names);
    kap_logged_writer_free(c->writer);
    kap_line_batch_done(&c->batch);
    kap_line_parser_free(c->parser);
    kap_own_series_done(&c->series);
}

static struct kap_logged_blocks encode_lines(struct codec *c, const char *lines)
{
    struct kap_error err;
    OK(kap_line_parse(c->parser, c->series.cache, c->source, kap_str(lines), &(struct kap_line_options){ .unit_ns = 1 },
                      &c->batch, &err),
       &err);
    const struct kap_logged_blocks blocks = kap_logged_write(c->writer, &c->batch);
    assert_true(kap_logged_read_names(&c->names, blocks.names));
    return blocks;
}

/* Numbers are shown by their bits. */
static void describe_points(const struct kap_line_batch *b, const char *skipped_measurement, struct kap_buf *out)
{
    for (size_t i = 0; i < b->n; i++) {
        const struct kap_line_point *p = &b->points[i];
        if (kap_str_is(kap_sym_str(p->series->family->name), skipped_measurement))
            continue;
        kap_buf_addc(out, '\n');
        kap_series_write_key(p->series, out);
        kap_buf_addf(out, " %lld", (long long)p->time_ns);
        for (uint32_t k = 0; k < p->shape->n; k++) {
            const struct kap_field *f = &p->shape->fields[k];
            kap_buf_addf(out, " %.*s:%d=", KAP_STR_ARG(kap_sym_str(f->key)), (int)f->v.type);
            if (f->v.type == KAP_STRING)
                kap_buf_add(out, *kap_line_cell(b, p, k).s);
            else
                kap_buf_addf(out, "%llx", (unsigned long long)kap_line_cell(b, p, k).i);
        }
    }
}

/* Series, shapes and values are few, so that most points meet a baseline, and equal it in some fields. */
static void add_random_line(struct kap_random *r, struct kap_buf *out)
{
    static const int widths[] = { 1, 3, 4, 8, 9, 64, 65 }, lengths[] = { 1, 2, 256, 257 };
    const int n = widths[kap_random_below(r, KAP_COUNT(widths))], types = kap_random_below(r, 2) ? 2 : 5;
    kap_buf_adds(out, ONE_OF(r, "a", "a,h=1", "a,h=2", "b,h=1"));
    for (int k = 0; k < n; k++) {
        kap_buf_addf(out, "%cf%d=", k ? ',' : ' ', k);
        switch (k % types) {
        case 0:
            kap_buf_adds(out, ONE_OF(r, "0i", "-1i", "300i", "-4096i", "8192i", "4611686018427387905i",
                                     "-9223372036854775808i", "9223372036854775807i"));
            break;
        case 1:
            kap_buf_adds(out, ONE_OF(r, "0", "-0", "7", "0.1", "-0.1", "127.9", "1e-300", "-1e300", "68719476737"));
            break;
        case 2: kap_buf_adds(out, ONE_OF(r, "\"\"", "\"x\"", "\"y\"")); break;
        case 3: kap_buf_adds(out, ONE_OF(r, "t", "f")); break;
        default: kap_buf_addf(out, "\"%0*d\"", lengths[kap_random_below(r, KAP_COUNT(lengths))], 0);
        }
    }
    kap_buf_addf(out, " %s\n", ONE_OF(r, "0", "5", "5", "-9223372036854775806", "9223372036854775806"));
}

/* Reads the block again without its fields, and compares the series and times with those in `c->batch`. */
static void check_points_without_fields(struct codec *c, struct kap_str block)
{
    struct kap_line_batch bare = { 0 };
    c->names.skips_fields = true;
    assert_true(kap_logged_read_points(&c->names, block, &bare));
    c->names.skips_fields = false;
    assert_int_equal(bare.n, c->batch.n);
    for (size_t i = 0; i < bare.n; i++) {
        assert_ptr_equal(bare.points[i].series, c->batch.points[i].series);
        assert_int_equal(bare.points[i].series_id, bare.points[i].series->id);
        assert_int_equal(bare.points[i].time_ns, c->batch.points[i].time_ns);
        assert_int_equal(bare.points[i].shape->n, 0);
    }
    kap_line_batch_done(&bare);
}

static void check_blocks(struct kap_random *r)
{
    enum { BLOCKS = 8 };
    static const uint32_t limits[] = { 0, 3000, UINT32_MAX };
    const char *skipped = ONE_OF(r, "", "a", "b");
    struct kap_buf blocks[BLOCKS] = { 0 }, wanted[BLOCKS] = { 0 };
    struct codec c;
    open_codec(&c, limits[kap_random_below(r, KAP_COUNT(limits))]);
    for (size_t i = 0; i < BLOCKS; i++) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 };
        for (uint64_t n = 1 + kap_random_below(r, 60); n > 0; n--)
            add_random_line(r, &lines);
        const struct kap_logged_blocks encoded = encode_lines(&c, lines.p);
        kap_buf_add(&blocks[i], encoded.spans);
        kap_buf_add(&blocks[i], encoded.points);
        describe_points(&c.batch, skipped, &wanted[i]);
    }
    for (size_t i = 0; i < c.names.nfamilies; i++)
        c.names.families[i].source = kap_str_is(c.names.families[i].name, skipped) ? NULL : c.source;
    for (size_t i = BLOCKS; i-- > 0;) {
        KAP_AUTO_BUF struct kap_buf got = { 0 };
        assert_true(kap_logged_read_points(&c.names, kap_buf_str(&blocks[i]), &c.batch));
        check_points_without_fields(&c, kap_buf_str(&blocks[i]));
        describe_points(&c.batch, "", &got);
        assert_string_equal(kap_buf_str(&got).p, kap_buf_str(&wanted[i]).p);
        /* Damage to this block must not affect those that are read after it. */
        blocks[i].p[kap_random_below(r, blocks[i].n)] ^= 0x55;
        assert_true(kap_logged_read_points(&c.names, kap_buf_str(&blocks[i]), &c.batch) || c.batch.n == 0);
        kap_buf_done(&blocks[i]);
        kap_buf_done(&wanted[i]);
    }
    close_codec(&c);
}

TEST(random_blocks_are_read_in_reverse_order)
{
    for_seeds(100, check_blocks);
}

TEST(integers_of_every_length_are_read_back)
{
    struct codec c;
    open_codec(&c, 0);
    for (unsigned bits = 0; bits < 63; bits++) {
        const long long value = (long long)(UINT64_C(0x5a3c96e1d2b4f087) >> (62 - bits));
        KAP_AUTO_FREE char *line = kap_asprintf("m a=%lldi,b=%lldi,c=0.1 0", value, -value);
        KAP_AUTO_BUF struct kap_buf block = { 0 };
        const struct kap_logged_blocks encoded = encode_lines(&c, line);
        kap_buf_add(&block, encoded.spans);
        kap_buf_add(&block, encoded.points);
        c.names.families[0].source = c.source;
        assert_true(kap_logged_read_points(&c.names, kap_buf_str(&block), &c.batch));
        assert_int_equal(c.batch.cells[0].i, value);
        assert_int_equal(c.batch.cells[1].i, -value);
    }
    close_codec(&c);
}

static const struct kap_source *select_family_a(void *codec, const struct kap_logged_family *f)
{
    return kap_str_is(f->name, "a") ? ((const struct codec *)codec)->source : NULL;
}

TEST(a_dictionary_that_selects_its_families_copies_only_the_keys_that_it_will_look_up)
{
    enum { HOSTS = 100 };
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, names = { 0 }, block = { 0 }, wanted = { 0 }, got = { 0 };
    struct codec writing, reading;
    open_codec(&writing, UINT32_MAX);
    open_codec(&reading, UINT32_MAX);
    for (int i = 0; i < HOSTS; i++) {
        char line[32];
        snprintf(line, sizeof line, "a,h=%d v=0i 0", i);
        if (i % 2) /* The reader's cache has every other series already. */
            (void)encode_lines(&reading, line);
        kap_buf_addf(&lines, "a,h=%d v=%di 5\nb,h=%d v=1i 5\n", i, i, i);
    }
    const struct kap_logged_blocks encoded = encode_lines(&writing, lines.p);
    describe_points(&writing.batch, "b", &wanted);
    kap_buf_add(&names, encoded.names);
    kap_buf_add(&block, encoded.spans);
    kap_buf_add(&block, encoded.points);
    struct kap_logged_names selecting = { .cache = reading.series.cache,
                                          .source_of = select_family_a,
                                          .ctx = &reading };
    assert_true(kap_logged_read_names(&selecting, kap_buf_str(&names)));
    memset(names.p, 'x', names.n);
    size_t copies = 0;
    for (size_t i = 0; i < selecting.nseries; i++)
        copies += selecting.series[i].key.n > 0;
    assert_int_equal(copies, HOSTS / 2);
    assert_true(kap_logged_read_points(&selecting, kap_buf_str(&block), &reading.batch));
    describe_points(&reading.batch, "", &got);
    assert_string_equal(got.p, wanted.p);
    assert_int_equal(kap_series_cache_len(reading.series.cache), HOSTS);
    kap_logged_names_done(&selecting);
    close_codec(&reading);
    close_codec(&writing);
}

TEST(beyond_the_limit_of_names_points_keep_their_known_fields)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 }, block = { 0 }, wanted = { 0 }, got = { 0 };
    struct codec writing, reading;
    open_codec(&writing, UINT32_MAX);
    open_codec(&reading, UINT32_MAX);
    const struct kap_logged_blocks encoded = encode_lines(
        &writing, "a other=1,s=\"x\",v=2i 1\na other=3 2\na other=4,s=\"y\",v=5i 3\na v=6i 4\n");
    kap_buf_add(&names, encoded.names);
    kap_buf_add(&block, encoded.spans);
    kap_buf_add(&block, encoded.points);
    for (char *name; (name = memmem(names.p, names.n, "other", 5));)
        name[0] = 'O'; /* This process has never seen that name. */
    (void)encode_lines(&reading, "a s=\"x\",v=2i 1\na s=\"y\",v=5i 3\na v=6i 4\n");
    describe_points(&reading.batch, "", &wanted);
    struct kap_logged_names limited = { .cache = reading.series.cache, .source_of = select_family_a, .ctx = &reading };
    kap_limit_logged_names(1);
    (void)kap_intern_logged_name(KAP_STR("the last new name"));
    assert_true(kap_logged_read_names(&limited, kap_buf_str(&names)));
    kap_limit_logged_names(0);
    assert_true(kap_logged_read_points(&limited, kap_buf_str(&block), &reading.batch));
    describe_points(&reading.batch, "", &got);
    assert_string_equal(got.p, wanted.p);
    kap_logged_names_done(&limited);
    close_codec(&reading);
    close_codec(&writing);
}

TEST(only_changes_are_stored_for_the_series_within_the_limit)
{
    struct codec c;
    open_codec(&c, 1);
    (void)encode_lines(&c, "m,h=a id=\"0123456789\",load=0.1,up=t,rx=100000000000i 0");
    const struct kap_logged_blocks next = encode_lines(&c, "m,h=a id=\"0123456789\",load=0.1,up=t,rx=100000000003i 0");
    assert_int_equal(next.names.n, 0);
    STR_EQ(next.points, "\x04\x08\x06"); /* These are the head, the mask and the difference. */
    (void)encode_lines(&c, "m,h=b id=\"0123456789\",load=0.1,up=t,rx=100000000003i 0");
    assert_int_equal(c.names.nbaselines, 1);
    close_codec(&c);
}

TEST(changed_floats_of_every_sign_and_exponent_are_read_back)
{
    static const uint64_t fractions[] = { 0, 1, 1 << 16, UINT64_C(0x5a3c96e1d2b4f), (UINT64_C(1) << 52) - 1 };
    for (uint64_t high = 0; high < 1 << 12; high++)
        for (size_t i = 0; i < KAP_COUNT(fractions); i++) {
            char bytes[16];
            const uint64_t bits = high << 52 | fractions[i];
            const size_t n = (size_t)(kap_logged_put_changed_float(bytes, bits) - bytes);
            struct kap_reader in = { .in = kap_strn(bytes, n) };
            assert_int_equal(kap_logged_get_changed_float(&in), bits);
            assert_true(!in.bad && in.in.n == 0);
        }
}

TEST(percentages_pages_and_repeated_masks_and_times_take_few_bytes)
{
    struct codec c;
    open_codec(&c, UINT32_MAX);
    (void)encode_lines(&c, "m,h=a load=0.1,used=4096i,x=0,y=0 0\nm,h=b load=0.1,used=4096i,x=0,y=0 0");
    const struct kap_logged_blocks next = encode_lines(
        &c, "m,h=a load=99.9,used=65536i,x=0,y=0 0\nm,h=b load=0.3,used=0i,x=0,y=0 0");
    assert_int_equal(next.points.n, 1 + 2 * (1 + 7 + 1)); /* One mask, and each point's head, float and pages. */
    assert_int_equal(next.spans.n, 3 + 2);
    close_codec(&c);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
