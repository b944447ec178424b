/* The points that a cluster has had: copies are left out, and no point is taken for another one. */
#include "cluster/input/arrivals.h"

#include "base/memory/mem.h"
#include "cluster/input/newest_times.h"
#include "seeded.h"

#define NOW_NS (480000 * KAP_HOUR)
#define LATER_NS (NOW_NS + 2 * KAP_DEDUP_WINDOW_NS)
enum { PIECE = 4096 }; /* Hashes are forgotten about so many at a time. */

static struct kap_series_cache *cache;
static struct kap_line_parser *parser;
static struct kap_line_batch batch;
static struct kap_source source;
static struct kap_buf kept;

/* Times are in seconds after NOW_NS, and so they are in the lines that stay. */
static void parse(const char *lines)
{
    struct kap_error err;
    kap_line_batch_clear(&batch);
    OK(kap_line_parse(parser, cache, &source, kap_str(lines), &(struct kap_line_options){ .unit_ns = KAP_S }, &batch,
                      &err),
       &err);
    for (size_t i = 0; i < batch.n; i++)
        batch.points[i].time_ns += NOW_NS;
}

static const char *lines_that_stay(void)
{
    kap_buf_reset(&kept);
    for (size_t i = 0; i < batch.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&batch, i, &room, &p);
        p.time_ns -= NOW_NS;
        kap_line_write(&kept, &p, KAP_S);
    }
    kap_buf_addc(&kept, '\0');
    return kept.p;
}

static const char *add(struct kap_dedup_window *k, int64_t position_ns, const char *lines)
{
    parse(lines);
    kap_dedup_window_add(k, &batch, &(struct kap_dedup_window_entry){ position_ns });
    return lines_that_stay();
}

static const char *unknown(struct kap_dedup_window *k, const char *lines)
{
    parse(lines);
    kap_dedup_window_remove_from(k, &batch, &(struct kap_dedup_window_entry){ 0 });
    return lines_that_stay();
}

#define ALL_STAY(k, position_ns, lines) assert_string_equal(add((k), (position_ns), (lines)), (lines))
#define NONE_STAYS(k, position_ns, lines) assert_string_equal(add((k), (position_ns), (lines)), "")

/* Adds new points of another stream, which are dated at their position. */
static void add_others(struct kap_dedup_window *k, int64_t position_ns, size_t n)
{
    static size_t number;
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&lines, "other v=%zui %lld\n", number++, (long long)((position_ns - NOW_NS) / KAP_S));
    kap_buf_addc(&lines, '\0');
    parse(lines.p);
    kap_dedup_window_add(k, &batch, &(struct kap_dedup_window_entry){ position_ns });
}

/* Afterwards the hashes of all points so far are gone, and points up to NOW_NS + KAP_DEDUP_WINDOW_NS / 2 are old. */
static void forget_hashes(struct kap_dedup_window *k)
{
    add_others(k, NOW_NS + KAP_DEDUP_WINDOW_NS / 2, (size_t)2 * PIECE);
    add_others(k, LATER_NS, (size_t)2 * PIECE);
    assert_int_equal(kap_dedup_window_since(k), NOW_NS + KAP_DEDUP_WINDOW_NS / 2);
}

static struct kap_dedup_window *make(void)
{
    return kap_dedup_window_new(KAP_DEDUP_WINDOW_POINTS, 0);
}

static struct kap_dedup_window *copy_of(const struct kap_dedup_window *k)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    kap_dedup_window_write(k, &bytes);
    struct kap_dedup_window *copy = kap_dedup_window_read(kap_buf_str(&bytes));
    assert_non_null(copy);
    assert_int_equal(kap_dedup_window_since(copy), kap_dedup_window_since(k));
    return copy;
}

TEST(each_point_counts_once)
{
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 1\ncpu v=1 2\n");
    NONE_STAYS(k, NOW_NS, "cpu v=1 2\ncpu v=1 1\n");
    assert_string_equal(add(k, NOW_NS, "cpu v=1 1\ncpu v=1 3\ncpu v=1 2\ncpu v=1 4\n"), "cpu v=1 3\ncpu v=1 4\n");
    NONE_STAYS(k, NOW_NS, "cpu v=1 3\n");
    NONE_STAYS(k, NOW_NS, "");
    kap_dedup_window_free(k);
}

TEST(any_difference_makes_another_point)
{
    static const char *const lines[] = {
        "cpu,host=a v=1 1\n",
        "mem,host=a v=1 1\n",
        "cpu,host=b v=1 1\n",
        "cpu,rack=a v=1 1\n",
        "cpu v=1 1\n",
        "cpu,host=a w=1 1\n",
        "cpu,host=a v=2 1\n",
        "cpu,host=a v=1i 1\n",
        "cpu,host=a v=true 1\n",
        "cpu,host=a v=false 1\n",
        "cpu,host=a v=\"1\" 1\n",
        "cpu,host=a v=\"2\" 1\n",
        "cpu,host=a v=1,w=2 1\n",
        "cpu,host=a v=2,w=1 1\n",
        "cpu,host=a v=-2,w=-1 1\n",
        "cpu,host=a v=1 0\n",
    };
    static struct kap_source others[2]; /* The cache of series refers to them. */
    others[0] = (struct kap_source){ kap_sym_c("db2"), source.rp, 1 };
    others[1] = (struct kap_source){ source.db, kap_sym_c("rp2"), 2 };
    const struct kap_source *const sources[] = { &source, &others[0], &others[1] };
    struct kap_dedup_window *k = make();
    for (size_t s = 0; s < KAP_COUNT(sources); s++) {
        for (size_t i = 0; i < 2 * KAP_COUNT(lines); i++) {
            struct kap_error err;
            kap_line_batch_clear(&batch);
            OK(kap_line_parse(parser, cache, sources[s], kap_str(lines[i % KAP_COUNT(lines)]),
                              &(struct kap_line_options){ .unit_ns = 1 }, &batch, &err),
               &err);
            kap_dedup_window_add(k, &batch, &(struct kap_dedup_window_entry){ NOW_NS });
            assert_int_equal(batch.n, i < KAP_COUNT(lines));
        }
    }
    kap_dedup_window_free(k);
}

TEST(equal_lines_in_one_batch_all_stay)
{
    KAP_AUTO_BUF struct kap_buf many = { 0 };
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 5\ncpu v=1 5\ncpu v=1 2\ncpu v=1 5\ncpu v=1 2\n");
    NONE_STAYS(k, NOW_NS, "cpu v=1 5\ncpu v=1 5\ncpu v=1 2\n");
    for (int i = 0; i < 2 * PIECE; i++)
        kap_buf_addf(&many, "mem v=1 %d\n", i % 700);
    kap_buf_addc(&many, '\0');
    ALL_STAY(k, NOW_NS, many.p);
    NONE_STAYS(k, NOW_NS, many.p);
    kap_dedup_window_free(k);
}

TEST(the_order_of_fields_and_tags_does_not_matter)
{
    KAP_AUTO_BUF struct kap_buf up = { 0 }, down = { 0 };
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu,a=1,b=2 v=1,w=2i 1\ncpu s=\"x\",t=true,v=1 1\n");
    NONE_STAYS(k, NOW_NS, "cpu,b=2,a=1 w=2i,v=1.0 1\ncpu v=1e0,t=T,s=\"x\" 1\n");
    for (int i = 0; i <= KAP_LINE_FIELDS; i++) { /* Such points are kept in another form. */
        kap_buf_addf(&up, "%sf%d=%d", i ? "," : "wide ", i, i);
        kap_buf_addf(&down, "%sf%d=%d", i ? "," : "wide ", KAP_LINE_FIELDS - i, KAP_LINE_FIELDS - i);
    }
    kap_buf_addf(&up, " 1\n%c", 0);
    kap_buf_addf(&down, " 1\n%c", 0);
    ALL_STAY(k, NOW_NS, up.p);
    NONE_STAYS(k, NOW_NS, down.p);
    kap_dedup_window_free(k);
}

TEST(late_points_count_once)
{
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 10\ncpu v=1 20\ncpu v=1 30\n");
    add_others(k, NOW_NS, (size_t)3 * PIECE);
    assert_string_equal(add(k, NOW_NS, "cpu v=1 15\ncpu v=1 20\ncpu v=1 -86400\n"), "cpu v=1 15\ncpu v=1 -86400\n");
    NONE_STAYS(k, NOW_NS, "cpu v=1 -86400\ncpu v=1 15\n");
    kap_dedup_window_free(k);
}

TEST(removing_records_nothing)
{
    struct kap_dedup_window *k = make();
    assert_string_equal(unknown(k, "cpu v=1 1\n"), "cpu v=1 1\n");
    ALL_STAY(k, NOW_NS, "cpu v=1 1\n");
    assert_string_equal(unknown(k, "cpu v=1 2\ncpu v=1 1\ncpu v=1 0\n"), "cpu v=1 2\ncpu v=1 0\n");
    ALL_STAY(k, NOW_NS, "cpu v=1 2\ncpu v=1 0\n");
    kap_dedup_window_free(k);
}

TEST(the_number_of_hashes_has_a_limit)
{
    struct kap_dedup_window *k = kap_dedup_window_new((size_t)3 * PIECE, 7);
    ALL_STAY(k, NOW_NS, "cpu v=1 2\ncpu v=1 1\n");
    add_others(k, NOW_NS, (size_t)3 * PIECE);
    assert_string_equal(unknown(k, "cpu v=1 1\n"), "");
    assert_int_equal(kap_dedup_window_since(k), 7);
    for (int i = 1; i <= 20; i++)
        add_others(k, NOW_NS + i * KAP_S, PIECE);
    assert_string_equal(unknown(k, "cpu v=1 1\n"), "cpu v=1 1\n");
    assert_in_range(kap_dedup_window_since(k), NOW_NS + 15 * KAP_S, NOW_NS + 17 * KAP_S);
    assert_in_range(kap_dedup_window_bytes(k), 3 * PIECE * 8, 4 * PIECE * 32);
    kap_dedup_window_free(k);
}

TEST(the_age_of_hashes_has_a_limit)
{
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 2\ncpu v=1 1\n");
    add_others(k, NOW_NS, PIECE);
    add_others(k, NOW_NS + KAP_DEDUP_WINDOW_NS, PIECE);
    assert_string_equal(unknown(k, "cpu v=1 1\n"), "");
    assert_int_equal(kap_dedup_window_since(k), 0);
    add_others(k, NOW_NS + KAP_DEDUP_WINDOW_NS + 1, PIECE);
    assert_string_equal(unknown(k, "cpu v=1 1\n"), "cpu v=1 1\n");
    assert_int_equal(kap_dedup_window_since(k), NOW_NS);
    kap_dedup_window_free(k);
}

TEST(a_missing_point_of_a_steady_stream_counts_however_late_it_is)
{
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 10\ncpu v=2 20\ncpu v=3 30\ncpu v=5 50\ncpu v=6 60\n");
    forget_hashes(k);
    ALL_STAY(k, LATER_NS, "cpu v=4 40\ncpu v=9 20\n");
    NONE_STAYS(k, LATER_NS, "cpu v=4 40\ncpu v=9 20\n");
    kap_dedup_window_free(k);
}

TEST(changes_of_signs_do_not_cancel)
{
    struct kap_dedup_window *k = make();
    for (int i = 0; i < 800; i++) {
        KAP_AUTO_FREE char *line = kap_asprintf("m x=%s%d.1,y=%s0.7,z=%s3%s 1\n", i & 1 ? "-" : "", i / 16,
                                                i & 2 ? "-" : "", i & 4 ? "-" : "", i & 8 ? ",ok=true" : "");
        ALL_STAY(k, NOW_NS, line);
    }
    kap_dedup_window_free(k);
}

TEST(a_point_that_is_dated_far_ahead_hides_no_others)
{
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 10\ncpu v=1 20\ncpu v=1 99999999\n");
    ALL_STAY(k, NOW_NS, "cpu v=1 30\n");
    NONE_STAYS(k, NOW_NS, "cpu v=1 30\ncpu v=1 99999999\n");
    ALL_STAY(k, NOW_NS, "mem v=1 1000\nmem v=1 1010\nmem v=1 1020\n");
    add_others(k, NOW_NS, PIECE);
    forget_hashes(k);
    ALL_STAY(k, LATER_NS, "cpu v=1 40\ncpu v=1 1800\nmem v=1 1005\n");
    kap_dedup_window_free(k);
}

TEST(old_data_of_a_new_stream_may_come_in_any_order)
{
    struct kap_dedup_window *k = make();
    add_others(k, NOW_NS, 1);
    forget_hashes(k);
    ALL_STAY(k, LATER_NS, "cpu v=1 10\ncpu v=1 30\ncpu v=1 50\n");
    ALL_STAY(k, LATER_NS, "cpu v=1 20\ncpu v=1 40\ncpu v=2 50\ncpu v=1 60\ncpu v=1 60\n");
    NONE_STAYS(k, LATER_NS, "cpu v=1 10\ncpu v=1 20\ncpu v=2 50\n");
    kap_dedup_window_free(k);
}

/* ---- marks ---- */

static bool counts(struct kap_dedup_window *k, const char *line, struct kap_dedup_marker mark, bool is_resent)
{
    parse(line);
    kap_dedup_window_add(k, &batch, &(struct kap_dedup_window_entry){ NOW_NS, &mark, .is_resent = is_resent });
    return batch.n == 1;
}

TEST(a_point_of_the_server_counts_unless_its_write_is_resent)
{
    struct kap_dedup_window *k = make();
    for (int i = 0; i < 4; i++)
        assert_true(counts(k, "m v=1 1",
                           (struct kap_dedup_marker){ i % 2 ? KAP_DEDUP_MARKER_DATED : KAP_DEDUP_MARKER_UNIQUE },
                           false));
    assert_false(counts(k, "m v=1 1", (struct kap_dedup_marker){ KAP_DEDUP_MARKER_DATED, 3 }, true));
    assert_true(counts(k, "m v=1 1", (struct kap_dedup_marker){ KAP_DEDUP_MARKER_DATED, 4 }, true));
    kap_dedup_window_free(k);
}

TEST(looped_points_are_told_apart_by_origin_and_number)
{
    struct kap_dedup_window *k = make();
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(
            counts(k, "m v=1 1", (struct kap_dedup_marker){ KAP_DEDUP_MARKER_LOOPED, i % 3, i / 3 % 2 }, false), i < 6);
    ALL_STAY(k, NOW_NS, "logged v=1 1\nlogged v=1 1\n");
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(counts(k, "logged v=1 1", (struct kap_dedup_marker){ KAP_DEDUP_MARKER_LOOPED, i, 7 }, false),
                         i == 2);
    kap_dedup_window_free(k);
}

TEST(an_exchange_passes_a_point_as_often_as_it_is_missing)
{
    struct kap_dedup_window_exchange x = { make(), make() };
    ALL_STAY(x.from, NOW_NS, "m v=1 1\nm v=1 1\nm v=1 1\nm v=1 1\nm v=1 1\n");
    ALL_STAY(x.to, NOW_NS, "m v=1 1\nm v=1 1\n");
    for (uint32_t i = 0; i < 5; i++) {
        parse("m v=1 1");
        KAP_AUTO_FREE struct kap_dedup_marker *marks = kap_dedup_window_keep_missing(&x, &batch);
        assert_int_equal(batch.n, i < 3);
        assert_true(batch.n == 0 || marks->earlier == 2 + i);
    }
    kap_dedup_window_free(x.from);
    kap_dedup_window_free(x.to);
    kap_dedup_window_free(x.passed);
}

static bool read_flag(void *flag)
{
    return *(bool *)flag;
}

/* Numbers the parsed points, and leaves their ticket open. Returns their marks as the members read them. */
static struct kap_dedup_marker *receive_batch(struct kap_arrivals *member, struct kap_dedup_write *t, void *has_left)
{
    struct kap_dedup_marker_writer w = { 0 };
    *t = (struct kap_dedup_write){ KAP_ARRAY(struct kap_dedup_key, batch.n),
                                   KAP_ARRAY(struct kap_dedup_marker, batch.n), batch.n, read_flag, has_left };
    kap_hash_points(&batch, t->keys);
    (void)kap_arrivals_find_repeats(member, t);
    kap_arrivals_number_points(member, t, NOW_NS);
    kap_dedup_markers_append(&w, t->markers, t->n / 2);
    kap_dedup_markers_append(&w, t->markers + t->n / 2, t->n - t->n / 2);
    struct kap_dedup_marker *marks = kap_dedup_markers_read(kap_buf_str(&w.bytes), batch.n);
    kap_buf_done(&w.bytes);
    return marks;
}

/* The first attempts fail: the member refuses them, or the client leaves. The log has each of them up to twice. */
static size_t write_until_confirmed(struct kap_random *r, struct kap_dedup_window *k, struct kap_arrivals *member,
                                    const char *lines)
{
    struct kap_dedup_write tickets[3];
    const size_t attempts = 1 + kap_random_below(r, KAP_COUNT(tickets));
    size_t counted = 0;
    bool has_left = true;
    for (size_t i = 0; i < attempts; i++) {
        const bool is_last = i + 1 == attempts;
        parse(lines);
        KAP_AUTO_FREE struct kap_dedup_marker *marks = receive_batch(member, &tickets[i], &has_left);
        for (size_t entries = is_last + kap_random_below(r, 3 - is_last); entries > 0; entries--) {
            parse(lines);
            if (marks)
                memcpy(tickets[i].markers, marks, batch.n * sizeof *marks);
            kap_dedup_window_add(k, &batch,
                                 &(struct kap_dedup_window_entry){ NOW_NS, marks ? tickets[i].markers : NULL });
            counted += batch.n;
        }
        if (is_last || kap_random_below(r, 2))
            kap_arrivals_close_write(member, &tickets[i], is_last);
    }
    for (size_t i = 0; i < attempts; i++)
        kap_dedup_write_done(&tickets[i]);
    return counted;
}

static void check_highest_counts(struct kap_random *r)
{
    enum { MEMBERS = 3, POINTS = 300 };
    struct kap_arrivals members[MEMBERS] = { 0 };
    size_t confirmed[MEMBERS][POINTS] = { 0 }, highest[POINTS] = { 0 };
    struct kap_dedup_window *k = make();
    for (int round = 0; round < 60; round++) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 };
        const size_t m = kap_random_below(r, MEMBERS);
        size_t expected = 0;
        for (size_t n = 1 + kap_random_below(r, 600); n > 0; n--) {
            const size_t p = kap_random_below(r, POINTS);
            kap_buf_addf(&lines, "m,host=h%zu v=1 %zu\n", p % 7, p / 7);
            expected += ++confirmed[m][p] > highest[p];
            highest[p] = KAP_MAX(highest[p], confirmed[m][p]);
        }
        assert_int_equal(write_until_confirmed(r, k, &members[m], lines.p), expected);
        if (round % 20 == 0) {
            struct kap_dedup_window *copy = copy_of(k);
            kap_dedup_window_free(k);
            k = copy;
        }
    }
    for (size_t m = 0; m < MEMBERS; m++)
        kap_dedup_window_free(members[m].table);
    kap_dedup_window_free(k);
}

TEST(a_point_counts_as_often_as_one_member_has_confirmed_it)
{
    for_seeds(4, check_highest_counts);
}

/* Its points were hashed differently, so each counts once more. */
TEST(a_stored_window_of_format_1_opens)
{
    static const uint64_t stored[] = {
        0x401,
        0x3,
        0,
        0x8000000000000000,
        0x1,
        0x2,
        0x3,
        0x1,
        0x17fb16d83be00000,
        0x17fb16d8777aca00,
        0x17fb16d8b3159400,
        0x2,
        0x87a77ff8db465ca7,
        0x3c5c5b7df02540d3,
        0x17e5d8149,
        0x17fb16d8777aca00,
        0,
        0x17fb16d8777aca00,
        0x1,
        0x21be619e3,
        0x17fb16d8b3159400,
        0,
        0x17fb16d8b3159400,
        0x2,
    }; /* by release 0.3.0 */
    static const char lines[] = "cpu,host=a v=1,w=2i 1\nlog text=\"x\" 2\n";
    struct kap_dedup_window *k = kap_dedup_window_read(kap_strn((const char *)stored, sizeof stored));
    assert_non_null(k);
    assert_int_equal(kap_dedup_window_get_next_number(k), 3);
    ALL_STAY(k, NOW_NS, lines);
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    kap_dedup_window_write(k, &bytes);
    kap_dedup_window_free(k);
    k = kap_dedup_window_read(kap_buf_str(&bytes));
    NONE_STAYS(k, NOW_NS, lines);
    kap_dedup_window_free(k);
}

/* Members exchange their windows, so neither the hashes nor the encoding may change. */
TEST(the_stored_points_of_format_2_are_recognised)
{
    static const uint64_t stored[] = { 0xa32206e776f6e6b,
                                       0x3,
                                       0,
                                       0x17fb16d83be00000,
                                       0x401,
                                       0x3,
                                       0,
                                       0x8000000000000000,
                                       0x1,
                                       0x2,
                                       0x3,
                                       0x1,
                                       0x17fb16d83be00000,
                                       0x17fb16d8777aca00,
                                       0x17fb16d8b3159400,
                                       0x2,
                                       0x550f20687c74209c,
                                       0xec8fac30d50af973,
                                       0,
                                       0x17e5d8149,
                                       0x17fb16d8777aca00,
                                       0x21be619e3,
                                       0x17fb16d8b3159400 }; /* by release 0.7.0 */
    static const char lines[] = "cpu,host=a v=1,w=2i 1\nlog text=\"x\" 2\n";
    struct kap_dedup_window *k = kap_dedup_window_read(kap_strn((const char *)stored, sizeof stored));
    assert_non_null(k);
    NONE_STAYS(k, NOW_NS, lines);
    ALL_STAY(k, NOW_NS, "cpu,host=a v=1,w=3i 1\n");
    kap_dedup_window_free(k);
}

/* ---- random input ---- */

enum { HOSTS = 20, VALUES = 2, ROUNDS = 60, SECONDS = 40 * ROUNDS, BATCH_MAX = 700 };

struct line {
    int host, value, second;
};

struct feed {
    struct kap_random *random;
    int second; /* the latest one */
    struct line v[BATCH_MAX];
    size_t n;
    struct kap_buf text;
};

static int below(struct feed *f, int n)
{
    return (int)kap_random_below(f->random, (uint64_t)n);
}

static void put_line(struct kap_buf *b, struct line l)
{
    kap_buf_addf(b, "cpu,host=h%d v=%di %d\n", l.host, l.value, l.second);
}

/* Most points are in order. The others are a little late, or of any time so far. */
static const char *next_batch(struct feed *f)
{
    const int late_one_in = 1 << below(f, 10);
    f->n = 1 + (size_t)below(f, BATCH_MAX);
    kap_buf_reset(&f->text);
    for (size_t i = 0; i < f->n; i++) {
        f->second += i % HOSTS == 0;
        f->v[i] = (struct line){ (int)(i % HOSTS), 0, f->second };
        if (below(f, late_one_in) == 0)
            f->v[i] = (struct line){ below(f, HOSTS), below(f, VALUES),
                                     f->second - below(f, below(f, 2) ? f->second : KAP_MIN(f->second, 3)) };
        put_line(&f->text, f->v[i]);
    }
    kap_buf_addc(&f->text, '\0');
    return f->text.p;
}

static void check_against_a_set(struct kap_random *r)
{
    KAP_AUTO_FREE int(*round_of)[HOSTS][VALUES] = kap_calloc(SECONDS, sizeof *round_of); /* 0: it has not come */
    KAP_AUTO_BUF struct kap_buf expected = { 0 };
    struct feed f = { .random = r };
    struct kap_dedup_window *k = make();
    for (int round = 1; round <= ROUNDS; round++) {
        const char *lines = next_batch(&f);
        kap_buf_reset(&expected);
        for (const struct line *l = f.v; l < f.v + f.n; l++) {
            int *first = &round_of[l->second][l->host][l->value];
            if (*first == 0 || *first == round) {
                *first = round;
                put_line(&expected, *l);
            }
        }
        kap_buf_addc(&expected, '\0');
        if (below(&f, 4) == 0)
            assert_string_equal(unknown(k, lines), expected.p);
        assert_string_equal(add(k, NOW_NS + round, lines), expected.p);
    }
    kap_dedup_window_free(k);
    kap_buf_done(&f.text);
}

TEST(within_its_limits_it_is_a_set)
{
    for_seeds(8, check_against_a_set);
}

static void check_while_forgetting(struct kap_random *r)
{
    KAP_AUTO_FREE int64_t(*added_ns)[HOSTS][VALUES] = kap_calloc(SECONDS, sizeof *added_ns); /* 0: it has not stayed */
    struct feed f = { .random = r };
    struct kap_dedup_window *k = kap_dedup_window_new(PIECE, 0);
    for (int round = 1; round <= ROUNDS; round++) {
        parse(next_batch(&f));
        const int64_t position_ns = NOW_NS + f.second * KAP_S;
        struct kap_line_point given[BATCH_MAX];
        memcpy(given, batch.points, f.n * sizeof *given);
        kap_dedup_window_add(k, &batch, &(struct kap_dedup_window_entry){ position_ns });
        for (size_t i = 0, next = 0; i < f.n; i++) {
            int64_t *added = &added_ns[f.v[i].second][f.v[i].host][f.v[i].value];
            const bool stays = next < batch.n && batch.points[next].first_cell == given[i].first_cell;
            if (*added > kap_dedup_window_since(k) && *added < position_ns)
                assert_false(stays);
            if (*added == 0)
                assert_true(stays);
            *added = stays ? position_ns : *added;
            next += stays;
        }
    }
    assert_true(kap_dedup_window_since(k) > 0);
    kap_dedup_window_free(k);
    kap_buf_done(&f.text);
}

TEST(recent_points_are_told_apart_while_old_ones_are_forgotten)
{
    for_seeds(8, check_while_forgetting);
}

/* Only the second one is searched in between and replaced by its copies, so it has other indexes. */
static void check_copies(struct kap_random *r)
{
    struct feed f = { .random = r }, searches = { .random = r };
    struct kap_dedup_window *k = kap_dedup_window_new(PIECE, 0), *other = copy_of(k);
    for (int round = 1; round <= ROUNDS; round++) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 };
        kap_buf_adds(&lines, next_batch(&f));
        for (int i = below(&f, 100); i > 0; i--) /* Streams come and go. */
            kap_buf_addf(&lines, "job,id=%d v=1 %d\n", below(&f, 1500), below(&f, f.second));
        kap_buf_addc(&lines, '\0');
        const int64_t position_ns = NOW_NS + f.second * KAP_S;
        KAP_AUTO_FREE char *expected = kap_asprintf("%s", add(k, position_ns, lines.p));
        assert_string_equal(add(other, position_ns, lines.p), expected);
        assert_int_equal(kap_dedup_window_since(other), kap_dedup_window_since(k));
        searches.second = below(&f, f.second);
        if (below(&f, 3) == 0)
            (void)unknown(other, next_batch(&searches));
        if (below(&f, 5) == 0) {
            struct kap_dedup_window *copy = copy_of(other);
            kap_dedup_window_free(other);
            other = copy;
        }
    }
    kap_dedup_window_free(k);
    kap_dedup_window_free(other);
    kap_buf_done(&f.text);
    kap_buf_done(&searches.text);
}

TEST(a_copy_behaves_like_the_original)
{
    for_seeds(8, check_copies);
}

TEST(damaged_copies_are_refused)
{
    /* These are the places of the next number, of the numbers of pieces and streams, and of the room for streams. Then
     * follow the first number and the size of the first piece. */
    static const size_t counts[] = { 40, 64, 72, 82, 88, 120 };
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 1\nmem v=1 1\n");
    add_others(k, NOW_NS, PIECE);
    kap_dedup_window_write(k, &bytes);
    kap_dedup_window_free(k);
    for (size_t n = 0; n < bytes.n; n += n < 200 || n + 300 > bytes.n ? 1 : 97)
        assert_null(kap_dedup_window_read(kap_strn(bytes.p, n)));
    for (size_t i = 0; i < KAP_COUNT(counts); i++) {
        bytes.p[counts[i]] ^= 1;
        assert_null(kap_dedup_window_read(kap_buf_str(&bytes)));
        bytes.p[counts[i]] ^= 1;
    }
    k = kap_dedup_window_read(kap_buf_str(&bytes));
    assert_non_null(k);
    NONE_STAYS(k, NOW_NS, "mem v=1 1\n");
    kap_dedup_window_free(k);
    kap_buf_addc(&bytes, 0);
    assert_null(kap_dedup_window_read(kap_buf_str(&bytes)));
}

TEST(a_copy_that_lists_a_series_twice_is_refused)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    struct kap_dedup_window *k = make();
    ALL_STAY(k, NOW_NS, "cpu v=1 1\nmem v=1 1\n");
    kap_dedup_window_write(k, &bytes);
    kap_dedup_window_free(k);
    const size_t size = sizeof(struct kap_newest_time);
    memcpy(bytes.p + bytes.n - size, bytes.p + bytes.n - 2 * size, size);
    assert_null(kap_dedup_window_read(kap_buf_str(&bytes)));
}

int main(void)
{
    source = (struct kap_source){ kap_sym_c("db"), kap_sym_c("rp"), 0 };
    cache = kap_series_cache_new(100000, NULL);
    parser = kap_line_parser_new();
    const int failed = run_all_tests(NULL, NULL);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
    kap_buf_done(&kept);
    return failed;
}
