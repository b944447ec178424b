/* The input log: what was added is read back, by measurement and time, also after a crash, damage and a full disk. */
#include "seeded.h"
#include "storage/dir.h"

#include "base/time/duration.h"
#include "base/threads/wakeups.h"
#include "base/data/packed.h"
#include "inputs/log/bookmarks.h"
#include "inputs/log/entries.h"
#include "inputs/log/feed.h"
#include "inputs/log/own_series.h"
#include "inputs/log/reader.h"
#include "inputs/log/schema.h"
#include "storage/damage.h"
#include "storage/journal.h"

#include <sys/resource.h>
#include <sys/stat.h>

#define START_NS (1700000000 * KAP_S)

static _Atomic int64_t now_ns;

static int64_t read_clock(void *ctx)
{
    return now_ns;
}

static const struct kap_clock test_clock = { read_clock, read_clock, NULL };

struct writer {
    struct kap_input_log *log;
    struct kap_own_series series;
    struct kap_line_parser *parser;
    struct kap_line_batch batch;
};

static void open_log(struct writer *w, uint64_t most_bytes, int64_t age_ns)
{
    struct kap_error err;
    *w = (struct writer){ .parser = kap_line_parser_new() };
    kap_own_series_init(&w->series);
    OK(kap_input_log_open(&(struct kap_input_log_options){ test_dir, most_bytes, age_ns, &test_clock }, &w->log, &err),
       &err);
}

static void close_log(struct writer *w)
{
    kap_input_log_close(w->log);
    kap_line_batch_done(&w->batch);
    kap_line_parser_free(w->parser);
    kap_own_series_done(&w->series);
}

static void parse(struct writer *w, const char *lines)
{
    struct kap_error err;
    OK(kap_line_parse(w->parser, w->series.cache, kap_own_series_source(&w->series, KAP_STR("d"), KAP_STR("r")),
                      kap_str(lines), &(struct kap_line_options){ .unit_ns = 1 }, &w->batch, &err),
       &err);
}

static void add(struct writer *w, const char *lines)
{
    parse(w, lines);
    kap_input_log_add(w->log, ++now_ns, &w->batch, true);
    kap_input_log_flush(w->log);
}

static void write_lines(const struct kap_line_batch *b, struct kap_buf *out)
{
    for (size_t i = 0; i < b->n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(b, i, &room, &p);
        kap_line_write(out, &p, 1);
    }
}

struct reading {
    struct kap_own_series series;
    const char *measurement; /* NULL: all */
    struct kap_buf lines;
};

static const struct kap_source *source_of(void *ctx, const struct kap_logged_family *f)
{
    struct reading *r = ctx;
    return !r->measurement || kap_str_is(f->name, r->measurement) ? kap_own_series_source(&r->series, f->db, f->rp)
                                                                  : NULL;
}

static bool take(void *ctx, int64_t arrived_ns, struct kap_line_batch *points)
{
    write_lines(points, &((struct reading *)ctx)->lines);
    return true;
}

static char *read_lines(const char *measurement, int64_t from_ns, int64_t to_ns)
{
    struct reading r = { .measurement = measurement };
    kap_own_series_init(&r.series);
    struct kap_log_reader *reader = kap_log_reader_open(test_dir);
    kap_log_reader_each_batch(reader, &(struct kap_log_query){ r.series.cache, source_of, &r, from_ns, to_ns }, take);
    kap_log_reader_close(reader);
    kap_own_series_done(&r.series);
    return kap_buf_take(&r.lines);
}

static void has(const char *lines)
{
    KAP_AUTO_FREE char *all = read_lines(NULL, INT64_MIN, INT64_MAX);
    assert_string_equal(all, lines);
}

static int begin(void **state)
{
    now_ns = START_NS;
    return make_test_dir(state);
}

static void random_line(struct kap_random *r, struct kap_buf *out)
{
    kap_buf_addf(out, "%s%s ", ONE_OF(r, "a", "b", "c\\ d"), ONE_OF(r, "", ",h=1", ",h=2,i=x\\,y", ",i=x\\,y,h=2"));
    const uint64_t n = kap_random_below(r, 30) ? 1 + kap_random_below(r, 3) : KAP_LINE_FIELDS + kap_random_below(r, 3);
    for (uint64_t k = 0; k < n; k++)
        kap_buf_addf(out, "%sf%d=%s", k ? "," : "", (int)k,
                     ONE_OF(r, "1", "-0.25", "1e300", "0", "-0", "0.1", "-1e300", "-1.7976931348623157e308",
                            "1099511627777", "35184372088833", "7i", "-9223372036854775808i", "t", "f", "\"\"",
                            "\"x \\\" y\""));
    kap_buf_addf(out, " %s\n", ONE_OF(r, "0", "5", "6", "-9223372036854775806", "9223372036854775806"));
}

static void check_round_trip(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 }, lines = { 0 };
    struct writer w;
    assert_int_equal(remove_tree(test_dir), 0);
    open_log(&w, 1 << 20, 0);
    for (int i = 0; i < 20; i++) {
        kap_buf_reset(&lines);
        for (uint64_t n = 1 + kap_random_below(r, 200); n > 0; n--)
            random_line(r, &lines);
        add(&w, lines.p);
        write_lines(&w.batch, &all);
    }
    has(all.p);
    close_log(&w);
    has(all.p);
}

TEST_WITH(random_points_come_back_in_their_order, begin, drop_test_dir)
{
    for_seeds(10, check_round_trip);
}

/* Agents write the same series again and again, which takes another path. */
TEST_WITH(repeated_series_come_back, begin, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, all = { 0 };
    struct writer w;
    open_log(&w, 1 << 30, 0);
    for (int step = 0; step < 4; step++)
        for (int i = 0; i < 700; i++)
            if (step < 3 || i % 50)
                kap_buf_addf(&lines, "%c,h=%d v=%d.%d,n=%di %d\n", i < 600 ? 'a' : 'b', i % 600, i, step, -i * step,
                             step + (i == 333));
    for (int i = 0; i < 2; i++) {
        add(&w, lines.p);
        write_lines(&w.batch, &all);
    }
    has(all.p);
    close_log(&w);
}

/* The writer remembers some measurements of a block, and here are more. */
TEST_WITH(measurements_in_turn_come_back, begin, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, all = { 0 };
    struct writer w;
    open_log(&w, 1 << 30, 0);
    for (int i = 0; i < 600; i++)
        kap_buf_addf(&lines, "m%d,h=%d v=%d%s %d\n", i % (i < 300 ? 3 : 40), i % 7, i, i % 11 ? "" : "i", i % 5);
    add(&w, lines.p);
    write_lines(&w.batch, &all);
    has(all.p);
    close_log(&w);
}

/* The checksum keeps damage from the decoder, but a file may have been made by anybody. */
static void check_changed_blocks(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, names = { 0 }, points = { 0 }, compressed = { 0 };
    struct writer w = { .parser = kap_line_parser_new() };
    struct kap_logged_writer *writer = kap_logged_writer_new(UINT32_MAX);
    kap_own_series_init(&w.series);
    for (int i = 0; i < 10; i++)
        random_line(r, &lines);
    parse(&w, lines.p);
    const struct kap_logged_blocks blocks = kap_logged_write(writer, &w.batch);
    kap_buf_add(&names, kap_random_below(r, 2) ? blocks.names : kap_logged_compress_names(blocks.names, &compressed));
    kap_buf_add(&points, blocks.spans);
    kap_buf_add(&points, blocks.points);
    struct kap_buf *changed = kap_random_below(r, 2) ? &names : &points;
    changed->p[kap_random_below(r, changed->n)] = (char)kap_random_below(r, 256);
    changed->n -= kap_random_below(r, 2);
    struct kap_logged_names read = { .cache = w.series.cache };
    (void)kap_logged_read_names(&read, kap_buf_str(&names));
    for (size_t i = 0; i < read.nfamilies; i++)
        read.families[i].source = kap_own_series_source(&w.series, KAP_STR("d"), KAP_STR("r"));
    if (!kap_logged_read_points(&read, kap_buf_str(&points), &w.batch))
        assert_int_equal(w.batch.n, 0);
    write_lines(&w.batch, &lines);
    kap_logged_names_done(&read);
    kap_logged_writer_free(writer);
    close_log(&w);
}

TEST_WITH(changed_blocks_are_refused_or_read_within_their_bounds, begin, drop_test_dir)
{
    for_seeds(2000, check_changed_blocks);
}

TEST_WITH(a_series_is_stored_once_in_a_segment, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 0);
    add(&w, "measurement,host=a-long-name-of-a-host,region=a-long-name-of-a-region a_long_name_of_a_field=1 1");
    const uint64_t first = kap_input_log_stats(w.log).bytes;
    add(&w, "measurement,region=a-long-name-of-a-region,host=a-long-name-of-a-host a_long_name_of_a_field=2 2");
    assert_int_equal(kap_input_log_stats(w.log).bytes - first, KAP_ENTRY_HEAD_BYTES + 7 + 3 + 2);
    close_log(&w);
}

TEST_WITH(the_entries_of_a_burst_are_written_at_its_end, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 0);
    parse(&w, "m v=1 1");
    for (uint64_t n = 2; n <= 6; n += 2) {
        kap_wakeups_hold();
        kap_input_log_add(w.log, ++now_ns, &w.batch, true);
        kap_input_log_add(w.log, ++now_ns, &w.batch, true);
        usleep(10000);
        assert_int_equal(kap_input_log_stats(w.log).points, n - 2);
        kap_wakeups_release();
        for (int i = 0; i < 3000 && kap_input_log_stats(w.log).points < n; i++)
            usleep(10000);
        assert_int_equal(kap_input_log_stats(w.log).points, n);
    }
    close_log(&w);
}

/* Adds a point for each of the hosts, whose names have 1,000 letters that cannot be compressed. */
static void add_round(struct writer *w, int hosts)
{
    for (int host = 0; host < hosts; host++) {
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        uint64_t letters = (uint64_t)host;
        kap_buf_adds(&line, "m,host=");
        for (int i = 0; i < 1000; i++) {
            letters = kap_str_hash(kap_strn((const char *)&letters, sizeof letters));
            kap_buf_addc(&line, (char)('a' + letters % 26));
        }
        kap_buf_adds(&line, " v=1 1");
        add(w, line.p);
    }
}

/* Their names take twice the size of a segment. */
TEST_WITH(many_series_share_a_segment_with_their_later_points, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 20, 0);
    for (int round = 0; round < 15; round++)
        add_round(&w, 64);
    assert_int_equal(kap_input_log_stats(w.log).segments, 1);
    close_log(&w);
}

/* Returns the number of segments that two rounds with 1.5 MB of names begin, if the process may use so much memory. */
static uint64_t count_new_segments(rlim_t memory_bytes)
{
    struct writer w;
    struct rlimit former;
    assert_int_equal(getrlimit(RLIMIT_RSS, &former), 0);
    assert_int_equal(setrlimit(RLIMIT_RSS, &(struct rlimit){ memory_bytes, former.rlim_max }), 0);
    open_log(&w, 1 << 30, 0);
    assert_int_equal(setrlimit(RLIMIT_RSS, &former), 0);
    const uint64_t before = kap_input_log_stats(w.log).segments;
    add_round(&w, 1500);
    add_round(&w, 1500);
    const uint64_t after = kap_input_log_stats(w.log).segments;
    close_log(&w);
    return after - before;
}

TEST_WITH(only_the_memory_limits_the_names_of_a_segment, begin, drop_test_dir)
{
    assert_int_equal(count_new_segments(32 << 20), 1);
    assert_int_equal(count_new_segments(16 << 20), 3);
}

TEST_WITH(similar_names_are_stored_compressed, begin, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct writer w;
    open_log(&w, 1 << 30, 0);
    for (int i = 0; i < 100; i++)
        kap_buf_addf(&lines, "cpu,cpu=cpu%d,datacenter=frankfurt,host=web-17.example.com,role=frontend v=1 1\n", i);
    add(&w, lines.p);
    assert_in_range(kap_input_log_stats(w.log).bytes, 1, lines.n / 4);
    has(lines.p);
    close_log(&w);
}

TEST_WITH(entries_are_numbered_across_segments_and_starts, begin, drop_test_dir)
{
    uint64_t index = 0;
    for (unsigned number = 1; number <= 2; number++) {
        struct writer w;
        struct kap_segment_reader s;
        struct kap_entry e;
        open_log(&w, 1 << 30, 0);
        add(&w, "m v=1 1");
        kap_input_log_note_stop(w.log);
        close_log(&w);
        assert_true(kap_segment_open(&kap_log_format, test_dir, number, &s) && s.is_sealed);
        static const uint8_t kinds[] = { KAP_ENTRY_BEGIN, KAP_ENTRY_NAMES, KAP_ENTRY_POINTS, KAP_ENTRY_STOP };
        for (size_t i = 0; i < sizeof kinds; i++)
            assert_true(kap_entry_next(&s, &e) && e.kind == kinds[i] && e.index == ++index && e.term == 1);
        kap_segment_close(&s);
    }
    struct kap_log_reader *r = kap_log_reader_open(test_dir);
    assert_int_equal(kap_log_reader_last_stop(r), now_ns);
    kap_log_reader_close(r);
}

static void expect_responses(struct writer *w, int64_t span_ns, size_t most, uint64_t first_key, size_t n,
                             int64_t from_ns)
{
    kap_input_log_flush(w->log);
    const struct kap_logged_responses all = kap_input_log_read_responses(w->log, span_ns, most);
    assert_int_equal(all.n, n);
    for (size_t i = 0; i < n; i++)
        assert_true(all.v[i].key == first_key + i && all.v[i].code == (int64_t)(200 + first_key + i));
    assert_int_equal(all.from_ns, from_ns);
    kap_free(all.v);
}

TEST_WITH(has_the_responses_from_a_position_on, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 32 << 10, 0); /* A segment has 1 KiB. */
    const int64_t first_ns = now_ns + 1;
    kap_input_log_note_responses_from(w.log, first_ns);
    for (uint64_t key = 0; key < 50; key++) {
        add(&w, "m v=1 1");
        kap_input_log_add_response(w.log, key, (int64_t)(200 + key));
    }
    assert_true(kap_input_log_stats(w.log).segments > 2);
    close_log(&w);
    open_log(&w, 32 << 10, 0);
    assert_int_equal(kap_input_log_stats(w.log).last_ns, now_ns);
    expect_responses(&w, KAP_S, 50, 0, 50, first_ns);
    expect_responses(&w, KAP_S, 10, 40, 10, first_ns + 40);
    expect_responses(&w, 5, 50, 45, 5, first_ns + 45);
    add(&w, "m v=1 1"); /* This process has not promised the responses. */
    expect_responses(&w, KAP_S, 50, 0, 50, 0);
    kap_input_log_note_responses_from(w.log, now_ns + 1);
    expect_responses(&w, KAP_S, 50, 0, 50, now_ns + 1);
    kap_input_log_note_responses_from(w.log, 0);
    expect_responses(&w, KAP_S, 50, 0, 50, 0);
    close_log(&w);
}

TEST_WITH(has_the_latest_tick_with_its_unanswered_queries, begin, drop_test_dir)
{
    struct writer w;
    struct kap_segment_reader s;
    struct kap_log_summary summary = { 0 };
    open_log(&w, 1 << 30, 0);
    kap_input_log_note_tick(w.log, now_ns, now_ns, KAP_STR("first"));
    kap_input_log_note_tick(w.log, now_ns, now_ns, KAP_STR("last"));
    close_log(&w);
    open_log(&w, 1 << 30, 0);
    assert_int_equal(kap_input_log_stats(w.log).tick_ns, now_ns);
    assert_true(kap_str_is(kap_input_log_unfinished_queries(w.log), "last"));
    close_log(&w);
    assert_true(kap_segment_open(&kap_log_format, test_dir, 1, &s) && kap_log_summary_read(&s, &summary));
    assert_true(kap_str_is(kap_buf_str(&summary.unfinished_queries), "last"));
    kap_log_summary_done(&summary);
    kap_segment_close(&s);
}

/* Starts again, and returns the position after which the log is complete if no points were missed meanwhile. */
static int64_t resumed(struct writer *w)
{
    close_log(w);
    open_log(w, 1 << 30, 0);
    assert_int_equal(kap_input_log_stats(w->log).complete_after_ns, INT64_MAX);
    kap_input_log_resume(w->log);
    return kap_input_log_stats(w->log).complete_after_ns;
}

TEST_WITH(knows_its_latest_gap_after_a_start, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 0);
    add(&w, "m v=1 1");
    assert_int_equal(resumed(&w), INT64_MAX); /* as the log of a single server or of an earlier release */
    const int64_t gap_ns = now_ns += KAP_S;
    kap_input_log_note_gap(w.log, gap_ns);
    kap_input_log_note_gap(w.log, gap_ns - 1);
    add(&w, "m v=2 2");
    assert_int_equal(resumed(&w), gap_ns);
    add(&w, "m v=3 3");
    assert_int_equal(resumed(&w), gap_ns);
    kap_input_log_leave_out(w.log, 1);
    now_ns += KAP_S;
    kap_input_log_note_tick(w.log, now_ns, now_ns, KAP_STR(""));
    assert_int_equal(resumed(&w), INT64_MAX);
    close_log(&w);
}

TEST_WITH(is_read_by_measurement_and_time, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 0);
    add(&w, "a v=1 10\nb s=\"x\" 20\na v=2 11");
    add(&w, "a v=3 20\nb v=4 10");
    KAP_AUTO_FREE char *early = read_lines("a", 0, 10), *late = read_lines("a", 12, 20), *none = read_lines("c", 0, 99);
    assert_string_equal(early, "a v=1 10\na v=2 11\n");
    assert_string_equal(late, "a v=3 20\n");
    assert_string_equal(none, "");
    close_log(&w);
}

/* Leaves a segment with two writes, as a crash does or as a stop does. Returns its path. */
static char *two_writes(bool is_sealed, off_t *ret_first, off_t *ret_second)
{
    struct writer w;
    KAP_AUTO_FREE char *sealed = kap_segment_path(&kap_log_format, test_dir, 1, true);
    char *path = kap_segment_path(&kap_log_format, test_dir, 1, is_sealed);
    assert_int_equal(remove_tree(test_dir), 0);
    open_log(&w, 1 << 30, 0);
    add(&w, "m v=1 1");
    *ret_first = (off_t)kap_input_log_stats(w.log).bytes;
    add(&w, "m v=2 2");
    *ret_second = (off_t)kap_input_log_stats(w.log).bytes;
    close_log(&w);
    assert_true(is_sealed || (rename(sealed, path) == 0 && truncate(path, *ret_second) == 0));
    return path;
}

/* Returns the number of damage reports. */
static unsigned goes_on_with(const char *lines)
{
    const unsigned before = kap_damage_count();
    for (int i = 0; i < 2; i++) {
        struct writer w;
        open_log(&w, 1 << 30, 0);
        if (i == 0)
            add(&w, "m v=3 3");
        close_log(&w);
        has(lines);
    }
    return kap_damage_count() - before;
}

TEST_WITH(a_torn_end_is_cut_off_without_a_report, begin, drop_test_dir)
{
    off_t first, second = 2;
    for (off_t bytes = 0; bytes <= second; bytes += bytes < 20 ? 7 : 13) {
        KAP_AUTO_FREE char *path = two_writes(false, &first, &second);
        assert_int_equal(truncate(path, bytes), 0);
        assert_int_equal(goes_on_with(bytes < first    ? "m v=3 3\n"
                                      : bytes < second ? "m v=1 1\nm v=3 3\n"
                                                       : "m v=1 1\nm v=2 2\nm v=3 3\n"),
                         0);
    }
}

static void add_with_bookmark(struct writer *w, const char *lines, const char *name, const char *value)
{
    KAP_AUTO_BUF struct kap_buf bookmark = { 0 };
    kap_bookmark_write(&bookmark, kap_str(name), kap_str(value));
    parse(w, lines);
    kap_input_log_add_bookmark(w->log, kap_buf_str(&bookmark), ++now_ns, &w->batch, true, NULL);
    assert_true(kap_input_log_sync_bookmarks(w->log));
}

static bool has_bookmark(const struct writer *w, const char *name, const char *value)
{
    KAP_AUTO_BUF struct kap_buf list = { 0 };
    kap_input_log_copy_bookmarks(w->log, &list);
    return kap_str_is(kap_bookmarks_find(kap_buf_str(&list), kap_str(name)), value);
}

TEST_WITH(a_torn_end_leaves_points_and_their_bookmark_or_neither, begin, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf many = { 0 };
    KAP_AUTO_FREE char *sealed = kap_segment_path(&kap_log_format, test_dir, 1, true);
    KAP_AUTO_FREE char *path = kap_segment_path(&kap_log_format, test_dir, 1, false);
    for (int i = 0; i < 3000; i++)
        kap_buf_addf(&many, "m v=2 %d\n", i);
    for (off_t missing = 0; missing < 2; missing++) {
        struct writer w;
        assert_int_equal(remove_tree(test_dir), 0);
        open_log(&w, 1 << 30, 0);
        add_with_bookmark(&w, "m v=1 1", "a", "first");
        add_with_bookmark(&w, many.p, "a", "second");
        const off_t bytes = (off_t)kap_input_log_stats(w.log).bytes;
        close_log(&w);
        assert_true(rename(sealed, path) == 0 && truncate(path, bytes - missing) == 0);
        open_log(&w, 1 << 30, 0);
        KAP_AUTO_FREE char *lines = kap_asprintf("m v=1 1\n%s", missing ? "" : many.p);
        has(lines);
        assert_true(has_bookmark(&w, "a", missing ? "first" : "second"));
        close_log(&w);
    }
}

TEST_WITH(bookmarks_outlive_their_segments_until_they_are_forgotten, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, KAP_HOUR);
    add_with_bookmark(&w, "m v=1 1", "a", "1");
    has("m v=1 1\n");
    add_with_bookmark(&w, "", "b", "2");
    now_ns += 2 * KAP_HOUR;
    add(&w, "m v=2 2");
    has("m v=2 2\n");
    for (int is_forgotten = 0; is_forgotten < 2; is_forgotten++) {
        close_log(&w);
        open_log(&w, 1 << 30, KAP_HOUR);
        assert_true(has_bookmark(&w, "a", is_forgotten ? "" : "1") && has_bookmark(&w, "b", is_forgotten ? "" : "2"));
        kap_input_log_forget_bookmarks(w.log);
    }
    close_log(&w);
}

static void change_byte(const char *path, off_t at, char to)
{
    FILE *f = fopen(path, "r+");
    assert_true(f && fseeko(f, at, SEEK_SET) == 0 && fputc(to, f) != EOF && fclose(f) == 0);
}

TEST_WITH(damage_is_reported_once_and_costs_the_rest_of_the_segment, begin, drop_test_dir)
{
    off_t first, second;
    for (int is_sealed = 0; is_sealed < 2; is_sealed++) {
        KAP_AUTO_FREE char *path = two_writes(is_sealed, &first, &second);
        change_byte(path, second - 1, 'x');
        assert_int_equal(goes_on_with("m v=1 1\nm v=3 3\n"), 1);
    }
    KAP_AUTO_FREE char *path = two_writes(true, &first, &second);
    assert_int_equal(truncate(path, first), 0);
    assert_int_equal(goes_on_with("m v=1 1\nm v=3 3\n"), 1);
}

TEST_WITH(a_segment_of_another_format_stays_as_it_is, begin, drop_test_dir)
{
    off_t first, second;
    struct stat st;
    KAP_AUTO_FREE char *path = two_writes(true, &first, &second);
    change_byte(path, KAP_LOG_FIRST_LINE_BYTES - 2, '5');
    assert_int_equal(goes_on_with("m v=3 3\n"), 0);
    assert_true(stat(path, &st) == 0 && st.st_size > second);
}

/* Version 3 differs only in its blocks of points, which are those of 0.7.0 and say their own version. */
TEST_WITH(the_segments_of_version_3_are_read_and_continued, begin, drop_test_dir)
{
    off_t first, second;
    KAP_AUTO_FREE char *path = two_writes(true, &first, &second);
    KAP_AUTO_FREE char *written = read_lines(NULL, INT64_MIN, INT64_MAX), *all = kap_asprintf("%sm v=3 3\n", written);
    change_byte(path, KAP_LOG_FIRST_LINE_BYTES - 2, '3');
    assert_int_equal(goes_on_with(all), 0);
}

/* Release 0.4.0 wrote these lines twice: before a stop, which sealed the segment, and before a kill. */
TEST_WITH(the_segments_of_0_4_0_are_read_and_continued, begin, drop_test_dir)
{
#define LINES \
    "a,h=1 f=0.1,i=-7i,s=\"x y\",t=true 10\na,h=2 f=2,i=9i,s=\"\",t=false 10\nb v=1 20\n" \
    "a,h=1 f=0.5,i=100000000000i,s=\"x y\",t=true 11\n"
    KAP_AUTO_FREE char *copy = kap_asprintf("cp tests/vectors/input-log-0.4.0/* '%s'", test_dir);
    assert_int_equal(system(copy), 0); /* NOLINT: a path of this test */
    KAP_AUTO_FREE char *selected = read_lines("b", 20, 20);
    assert_string_equal(selected, "b v=1 20\nb v=1 20\n");
    assert_int_equal(goes_on_with(LINES LINES "m v=3 3\n"), 0);
}

/* Release 0.7.0 wrote these lines. The last two are stored as changes of the first two. */
TEST_WITH(the_segments_of_0_7_0_are_read_and_continued, begin, drop_test_dir)
{
    KAP_AUTO_FREE char *copy = kap_asprintf("cp tests/vectors/input-log-0.7.0/* '%s'", test_dir);
    assert_int_equal(system(copy), 0); /* NOLINT: a path of this test */
    KAP_AUTO_FREE char *selected = read_lines("b", 20, 20);
    assert_string_equal(selected, "b v=1 20\n");
    assert_int_equal(
        goes_on_with("a,h=1 f=0.1,g=1000.1,i=8192i,s=\"x y\" 10\na,h=2 f=2,g=-0.3,i=9i,s=\"\" 10\nb v=1 20\n"
                     "a,h=1 f=55.3,g=-1000.2,i=8195i,s=\"x y\" 11\n"
                     "a,h=2 f=0.7,g=-0.3,i=4105i,s=\"z\" 12\nm v=3 3\n"),
        0);
}

TEST_WITH(the_oldest_segments_go_by_size, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 20, 0);
    kap_input_log_note_gap(w.log, 1);
    for (int i = 0; i < 300; i++) {
        KAP_AUTO_FREE char *line = kap_asprintf("m s=\"%010000d\" %d", 0, i);
        add(&w, line);
        assert_in_range(kap_input_log_stats(w.log).bytes, KAP_MIN(i * 10000, 900000), 1 << 20);
    }
    KAP_AUTO_FREE char *old = read_lines("m", 0, 190), *new = read_lines("m", 299, 299);
    assert_true(!*old && *new);
    assert_int_equal(kap_input_log_stats(w.log).complete_after_ns, kap_input_log_stats(w.log).first_ns);
    close_log(&w);
}

TEST_WITH(the_oldest_segments_go_by_the_time_of_their_arrival, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 24 * KAP_HOUR);
    add(&w, "m v=1 1");
    now_ns += 23 * KAP_HOUR;
    add(&w, "m v=2 2");
    has("m v=1 1\nm v=2 2\n");
    now_ns += 2 * KAP_HOUR;
    kap_input_log_flush(w.log);
    has("m v=2 2\n");
    close_log(&w);
}

TEST_WITH(a_start_with_a_wrong_date_deletes_nothing, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 24 * KAP_HOUR);
    add(&w, "m v=1 1");
    close_log(&w);
    now_ns += 400 * 24 * KAP_HOUR;
    open_log(&w, 1 << 30, 24 * KAP_HOUR);
    add(&w, "m v=2 2");
    has("m v=1 1\nm v=2 2\n");
    close_log(&w);
}

static void warns(const struct writer *w, const char *part)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    assert_int_equal(kap_input_log_get_warning(w->log, &text), part != NULL);
    assert_true(!part || strstr(text.p, part));
}

TEST_WITH(no_rate_of_points_is_too_high_for_a_working_disk, begin, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct writer w;
    open_log(&w, 4 << 20, 0);
    for (int i = 0; i < 10000; i++)
        kap_buf_addf(&lines, "m,h=%d v=1i 1\n", i);
    parse(&w, lines.p);
    for (int i = 0; i < 250; i++) {
        kap_input_log_add(w.log, now_ns += KAP_MS, &w.batch, true);
        kap_input_log_flush(w.log);
    }
    assert_int_equal(kap_input_log_stats(w.log).points, 2500000);
    warns(&w, NULL);
    close_log(&w);
}

TEST_WITH(a_full_disk_costs_the_points_of_that_time, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 0);
    kap_input_log_note_gap(w.log, 1);
    add(&w, "m v=1 1");
    limit_files(kap_input_log_stats(w.log).bytes + 10);
    add(&w, "n v=2 2");
    limit_files(RLIM_INFINITY);
    warns(&w, "it cannot be written");
    assert_int_equal(kap_input_log_stats(w.log).left_out, 1);
    assert_false(kap_input_log_is_accepting(w.log));
    assert_int_equal(kap_input_log_stats(w.log).complete_after_ns, INT64_MAX);
    now_ns += KAP_MINUTE;
    add(&w, "n v=4 4");
    warns(&w, NULL);
    assert_int_equal(kap_input_log_stats(w.log).complete_after_ns, kap_input_log_stats(w.log).last_ns);
    close_log(&w);
    assert_int_equal(goes_on_with("m v=1 1\nn v=4 4\nm v=3 3\n"), 0);
}

TEST_WITH(the_journal_of_0_2_0_is_converted_once, begin, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf record = { 0 };
    struct writer w = { .parser = kap_line_parser_new() };
    struct kap_journal *j;
    struct kap_error err;
    kap_own_series_init(&w.series);
    parse(&w, "m,h=a v=1 1\nm,h=b v=2i 2");
    kap_buf_adds(&record, "\001d\001r");
    kap_packed_write(&w.batch, &record);
    close_log(&w);
    OK(kap_journal_open(&(struct kap_journal_options){ .folder = test_dir, .max_bytes = 1 << 20 }, &j, &err), &err);
    (void)kap_journal_add(j, START_NS - 5, kap_buf_str(&record));
    OK(kap_journal_flush(j, &err), &err);
    kap_journal_close(j);
    open_log(&w, 1 << 30, 0);
    assert_int_equal(kap_input_log_stats(w.log).last_ns, START_NS - 5); /* checkpoints have positions in it */
    close_log(&w);
    KAP_AUTO_FREE char *path = test_path("00000001.journal");
    assert_int_not_equal(access(path, F_OK), 0);
    assert_int_equal(goes_on_with("m,h=a v=1 1\nm,h=b v=2i 2\nm v=3 3\n"), 0);
}

static void schema_is(struct kap_log_schema_query q, const char *want)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    kap_json_init(&j, &text, false);
    kap_log_schema_write(test_dir, &q, &j);
    for (size_t i = 0; i < text.n; i++)
        text.p[i] = text.p[i] == '"' ? '\'' : text.p[i];
    STR_EQ(kap_buf_str(&text), want);
}

TEST_WITH(the_schema_has_all_segments, begin, drop_test_dir)
{
    struct writer w;
    open_log(&w, 1 << 30, 0);
    add(&w, "m,h=c w=1i 3000000000\nm,h=b v=1 2000000000\nother v=1 1");
    close_log(&w);
    open_log(&w, 1 << 30, 0);
    add(&w, "m,h=b w=\"x\" 1000000000\nm,h=a,a=b v=1 2000000000");
#define M(truncated, series, tags) \
    "{'truncated':" truncated \
    ",'databases':[{'name':'d','policies':[{'name':'r','measurements':[{'name':'m','series':" series \
    ",'points':4,'from':'1970-01-01T00:00:01Z','to':'1970-01-01T00:00:03Z','fields':[{'name':'v','type':'float'}," \
    "{'name':'w','type':'integer'},{'name':'w','type':'string'}],'tags':[" tags "]}]}]}]}"
    schema_is((struct kap_log_schema_query){ .measurement = KAP_STR("m"), .most_series = 3, .most_values = 2 },
              M("false", "3", "{'name':'a','values':['b'],'count':1},{'name':'h','values':['a','b'],'count':3}"));
    schema_is((struct kap_log_schema_query){ .measurement = KAP_STR("m"), .most_series = 1, .most_values = 2 },
              M("true", "1", "{'name':'h','values':['b'],'count':1}"));
    schema_is((struct kap_log_schema_query){ .rp = KAP_STR("x") }, "{'truncated':false,'databases':[]}");
    close_log(&w);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
