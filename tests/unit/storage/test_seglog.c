/* The segmented log, with a format of its own: a record is "<", its time and its size as one digit each, letters, and ">".
 * A record whose letters begin with "B" begins a segment of an ordered log. */
#include "test.h"
#include "dir.h"

#include "base/system/files.h"
#include "storage/seglog.h"

#include <ctype.h>
#include <fcntl.h>

#define LINE "test 1\n"
enum { LINE_BYTES = sizeof LINE - 1 };

static struct kap_segment_record describe(const char *head)
{
    const bool is_garbage = head[0] != '<' || !isdigit((unsigned char)head[2]);
    return (struct kap_segment_record){
        { head, is_garbage ? 0 : (size_t)(4 + head[2] - '0') }, head[1] - '0', 1, is_garbage, head[3] == 'B'
    };
}

static bool is_intact(struct kap_str record)
{
    return record.p[record.n - 1] == '>';
}

static const struct kap_segment_format loose = { ".open", NULL, false, LINE, NULL, false, 4, describe, is_intact },
                                       ordered = { ".open", ".log", false, LINE, NULL, true, 4, describe, is_intact },
                                       hex = { ".seg", .is_hex = true };

static void open_log(struct kap_seglog *log, struct kap_seglog_options opts)
{
    struct kap_error err;
    opts.max_bytes = opts.max_bytes ? opts.max_bytes : UINT64_MAX;
    opts.segment_bytes = opts.segment_bytes ? opts.segment_bytes : 1000;
    kap_seglog_init(log, test_dir, &opts);
    OK(kap_seglog_list(log, &err), &err);
}

static enum kap_status add(struct kap_seglog *log, const char *records)
{
    kap_buf_adds(&log->waiting, records);
    kap_seglog_take_waiting(log);
    return kap_seglog_write(log, NULL);
}

/* `want` NULL: there is no such file. */
static void file_is(const char *name, const char *want)
{
    KAP_AUTO_FREE char *path = test_path(name);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    int fd = open(path, O_RDONLY);
    assert_int_equal(fd >= 0, want != NULL);
    if (want) {
        assert_true(kap_read_at(fd, 0, 1000, &text));
        STR_EQ(kap_buf_str(&text), want);
    }
    kap_close(&fd);
}

static void gives(struct kap_segment_reader *r, const char *want)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    for (struct kap_segment_record record; kap_segment_next(r, &record);)
        kap_buf_add(&got, record.bytes);
    STR_EQ(kap_buf_str(&got), want);
}

/* `want`: the records of the segments, with a space behind those of each. */
static void log_has(const struct kap_seglog *log, const char *want)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    struct kap_segment_reader r = { 0 };
    size_t files;
    for (size_t i = 0; i < log->n; i++) {
        assert_true(kap_seglog_read(log, &log->v[i], 0, &r));
        for (struct kap_segment_record record; kap_segment_next(&r, &record);)
            kap_buf_add(&got, record.bytes);
        kap_buf_addc(&got, ' ');
    }
    kap_segment_close(&r);
    STR_EQ(kap_buf_str(&got), want);
    kap_free(kap_segment_list(log->opts.format, test_dir, &files));
    assert_int_equal(files, log->n);
}

TEST_WITH(only_numbered_files_are_listed_in_order_and_once, make_test_dir, drop_test_dir)
{
    const char *files[] = { "00000010.open",    "00000002.log", "00000010.log",         "3.log",
                            "00000004.log.new", "0000000a.log", "00000000000000ff.seg", "position" };
    size_t n;
    for (size_t i = 0; i < KAP_COUNT(files); i++)
        write_test_file(files[i], "");
    KAP_AUTO_FREE uint64_t *decimal = kap_segment_list(&ordered, test_dir, &n);
    assert_true(n == 2 && decimal[0] == 2 && decimal[1] == 10);
    KAP_AUTO_FREE uint64_t *others = kap_segment_list(&hex, test_dir, &n);
    assert_true(n == 1 && others[0] == 255);
    kap_segment_remove(&hex, test_dir, 255);
    kap_segment_remove(&ordered, test_dir, 2);
    file_is("00000000000000ff.seg", NULL);
    file_is("00000002.log", NULL);
    KAP_AUTO_FREE char *missing = test_path("missing");
    assert_null(kap_segment_list(&ordered, missing, &n));
    assert_int_equal(n, 0);
}

TEST_WITH(a_full_disk_leaves_no_part_of_a_head_or_a_record, make_test_dir, drop_test_dir)
{
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &loose });
    limit_files(LINE_BYTES - 1);
    const enum kap_status long_head = add(&log, "<11a>");
    limit_files(RLIM_INFINITY);
    file_is("00000001.open", NULL);
    limit_files(LINE_BYTES + 2);
    const enum kap_status long_record = add(&log, "<21b>");
    limit_files(RLIM_INFINITY);
    assert_true(long_head == KAP_EIO && long_record == KAP_EIO);
    file_is("00000001.open", LINE);
    assert_int_equal(add(&log, ""), KAP_OK); /* what the disk did not take comes first */
    file_is("00000001.open", LINE "<11a>");
    assert_int_equal(add(&log, ""), KAP_OK);
    file_is("00000001.open", LINE "<11a><21b>");
    kap_seglog_done(&log);
}

TEST_WITH(a_segment_ends_by_size_and_by_the_span_of_its_times, make_test_dir, drop_test_dir)
{
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &loose, .segment_bytes = LINE_BYTES + 15, .span_ns = 2 });
    assert_int_equal(add(&log, "<11a><11b><11c><51d><31e><21f>"), KAP_OK);
    log_has(&log, "<11a><11b><11c> <51d><31e> <21f> ");
    assert_true(log.v[1].items == 2 && log.v[1].oldest_ns == 3 && log.v[1].newest_ns == 5);
    assert_int_equal(kap_seglog_bytes(&log), 3 * LINE_BYTES + 30);
    kap_seglog_done(&log);
}

TEST_WITH(the_oldest_records_are_deleted_first_but_not_the_open_segment, make_test_dir, drop_test_dir)
{
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &loose, .max_bytes = 3 * (LINE_BYTES + 5), .segment_bytes = 1 });
    assert_int_equal(add(&log, "<51a><21b><31c><11d>"), KAP_OK);
    log_has(&log, "<51a> <31c> <11d> ");
    kap_seglog_trim(&log, UINT64_MAX, 5);
    log_has(&log, "<51a> <11d> ");
    kap_seglog_end_segment(&log);
    kap_seglog_trim(&log, UINT64_MAX, 5);
    assert_int_equal(add(&log, "<61e>"), KAP_OK);
    log_has(&log, "<51a> <61e> ");
    assert_int_equal(log.v[1].number, 5); /* a reader may have a position in the fourth */
    kap_seglog_done(&log);
}

static void note_begin(void *notes, struct kap_buf *head)
{
    kap_buf_reset(notes);
}

static void note_record(void *notes, uint64_t offset, struct kap_str record)
{
    kap_buf_addf(notes, " %zu+%zu", (size_t)offset, record.n);
}

static void put_notes(void *notes, struct kap_buf *end)
{
    kap_buf_add(end, kap_buf_str(notes));
}

TEST_WITH(an_ordered_log_is_divided_by_its_records_sealed_and_deleted_in_order, make_test_dir, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf notes = { 0 };
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &ordered, .segment_bytes = 1, .write_head = note_begin,
                                                .on_written = note_record, .write_trailer = put_notes, .ctx = &notes });
    assert_int_equal(add(&log, "<51B><52aa><11B><61B>"), KAP_OK);
    file_is("00000001.log", LINE "<51B><52aa> 7+5 12+6");
    file_is("00000003.open", LINE "<61B>");
    kap_seglog_trim(&log, UINT64_MAX, 2);
    log_has(&log, "<51B><52aa> <11B> <61B> ");
    kap_seglog_trim(&log, kap_seglog_bytes(&log) - 1, INT64_MIN);
    log_has(&log, "<11B> <61B> ");
    limit_files(LINE_BYTES + 6);
    const enum kap_status st = add(&log, "<79Baaaaaaaa>");
    limit_files(RLIM_INFINITY);
    assert_int_equal(st, KAP_EIO);
    kap_seglog_done(&log);
    file_is("00000003.log", NULL); /* its end had no room */
    file_is("00000004.open", NULL);
    file_is("00000004.log", NULL);
}

TEST_WITH(damage_costs_its_records_or_the_rest_of_an_ordered_segment, make_test_dir, drop_test_dir)
{
    static const struct {
        const char *file, *loose, *ordered;
        enum kap_segment_end loose_end, ordered_end;
        uint64_t skipped;
    } cases[] = {
        { LINE "<11a>", "<11a>", "<11a>", KAP_SEGMENT_ENDS, KAP_SEGMENT_ENDS },
        { LINE "<11a><23b", "<11a>", "<11a>", KAP_SEGMENT_IS_TORN, KAP_SEGMENT_IS_TORN },
        { LINE "<11a><21b?", "<11a>", "<11a>", KAP_SEGMENT_IS_DAMAGED, KAP_SEGMENT_IS_DAMAGED },
        { LINE "<11a>?21b><31c>", "<11a><31c>", "<11a>", KAP_SEGMENT_ENDS, KAP_SEGMENT_IS_DAMAGED, 5 },
        { LINE "<19a><21b>", "<21b>", "", KAP_SEGMENT_ENDS, KAP_SEGMENT_IS_TORN, 5 },
        { "t?st 1\n<11a>", "<11a>", "", KAP_SEGMENT_ENDS, KAP_SEGMENT_IS_DAMAGED, LINE_BYTES },
        { "test 12\n<11a>", "", "", KAP_SEGMENT_IS_FOREIGN, KAP_SEGMENT_IS_FOREIGN },
        { "tes", "", "", KAP_SEGMENT_IS_TORN, KAP_SEGMENT_IS_TORN },
        { "", "", "", KAP_SEGMENT_IS_TORN, KAP_SEGMENT_IS_TORN },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_segment_reader r;
        write_test_file("00000001.open", cases[i].file);
        assert_true(kap_segment_open(&loose, test_dir, 1, &r));
        gives(&r, cases[i].loose);
        assert_true(r.end == cases[i].loose_end && r.skipped == cases[i].skipped);
        kap_segment_close(&r);
        assert_true(kap_segment_open(&ordered, test_dir, 1, &r));
        gives(&r, cases[i].ordered);
        assert_int_equal(r.end, cases[i].ordered_end);
        kap_segment_close(&r);
    }
}

TEST_WITH(a_start_cuts_off_a_torn_end_and_continues, make_test_dir, drop_test_dir)
{
    struct kap_segment_reader r = { 0 };
    struct kap_seglog log;
    write_test_file("00000007.open", LINE "<31a><11b><25c");
    open_log(&log, (struct kap_seglog_options){ &loose });
    assert_true(log.n == 1 && kap_segment_is_empty(log.v) && kap_seglog_read(&log, log.v, 0, &r));
    kap_seglog_scan(&log, log.v, &r);
    assert_true(log.v->items == 2 && log.v->oldest_ns == 1 && log.v->newest_ns == 3);
    assert_true(kap_seglog_cut(&log, log.v, r.at));
    kap_seglog_continue(&log);
    assert_int_equal(add(&log, "<41d>"), KAP_OK);
    kap_seglog_forget(&log, 0);
    assert_int_equal(add(&log, "<51e>"), KAP_OK);
    file_is("00000007.open", LINE "<31a><11b><41d>");
    file_is("00000008.open", LINE "<51e>");
    kap_segment_close(&r);
    kap_seglog_done(&log);
}

TEST_WITH(a_reader_sees_a_segment_as_it_was_and_begins_near_a_time, make_test_dir, drop_test_dir)
{
    struct kap_segment_reader r = { 0 };
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &loose, .segment_bytes = 64 });
    assert_int_equal(add(&log, "<11a><21b><51c><31d>"), KAP_OK);
    const struct kap_segment before = log.v[0];
    assert_int_equal(add(&log, "<61e>"), KAP_OK);
    assert_true(kap_seglog_read(&log, &before, kap_segment_find(&before, 3), &r));
    gives(&r, "<51c><31d>");
    assert_true(kap_seglog_read(&log, log.v, r.at, &r));
    gives(&r, "<61e>");
    assert_true(kap_seglog_read(&log, log.v, UINT64_MAX, &r));
    gives(&r, "");
    kap_seglog_drop(&log, 0);
    assert_false(kap_seglog_read(&log, &before, 0, &r));
    kap_seglog_done(&log);
}

/* Up to `most` records. */
static void walk_gives(const struct kap_seglog *log, struct kap_seglog_position *at, struct kap_seglog_position end,
                       size_t most, const char *want, uint64_t damaged)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    struct kap_seglog_walk w = { 0 };
    struct kap_segment_record r;
    for (size_t i = 0; i < log->n; i++)
        for (; most && kap_seglog_next(log, &log->v[i], at, end, &w, &r); most--)
            kap_buf_add(&got, r.bytes);
    kap_segment_close(&w.in);
    STR_EQ(kap_buf_str(&got), want);
    assert_int_equal(w.damaged, damaged);
}

TEST_WITH(a_walk_continues_at_its_place_behind_damage_and_deleted_segments, make_test_dir, drop_test_dir)
{
    struct kap_seglog_position at = { 0 };
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &loose, .segment_bytes = LINE_BYTES + 10 });
    assert_int_equal(add(&log, "<11a><11b><11c><11d><11e><11f><11g>"), KAP_OK);
    const struct kap_seglog_position end = kap_seglog_tail(&log);
    assert_int_equal(add(&log, "<11h>"), KAP_OK);
    write_test_file("00000003.open", LINE "?11e><11f>");
    walk_gives(&log, &at, end, 3, "<11a><11b><11c>", 0);
    assert_true(at.segment == 2 && at.offset == LINE_BYTES + 5 && at.items == 1);
    kap_seglog_drop(&log, 1);
    walk_gives(&log, &at, end, 9, "<11f><11g>", 5);
    assert_int_equal(kap_seglog_position_cmp(at, end), 0);
    walk_gives(&log, &at, kap_seglog_tail(&log), 9, "<11h>", 0);
    kap_seglog_done(&log);
}

TEST_WITH(a_file_that_is_cut_while_it_is_read_ends_there, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("00000001.open");
    struct kap_segment_reader r = { 0 };
    struct kap_seglog log;
    open_log(&log, (struct kap_seglog_options){ &loose, .segment_bytes = 1 << 20 });
    for (int i = 0; i < 10000; i++)
        kap_buf_adds(&log.waiting, "<13abc>");
    assert_int_equal(add(&log, ""), KAP_OK);
    assert_true(kap_seglog_read(&log, log.v, 0, &r));
    assert_int_equal(truncate(path, LINE_BYTES + 5000 * 7 + 5), 0);
    kap_seglog_scan(&log, log.v, &r);
    assert_true(log.v->items == 5000 && r.skipped == 0 && r.end == KAP_SEGMENT_IS_TORN);
    kap_segment_close(&r);
    kap_seglog_done(&log);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
