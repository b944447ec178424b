/* The journal: what was added comes back newest first, also after a crash, and the oldest goes when there is too much. */
#include "test.h"
#include "dir.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "storage/damage.h"
#include "storage/journal.h"

#include <glob.h>
#include <stdio.h>
#include <unistd.h>

static struct kap_journal *open_journal(uint64_t most_bytes, int64_t age_ns)
{
    struct kap_journal *j;
    struct kap_error err;
    const struct kap_journal_options opts = { .folder = test_dir, .max_bytes = most_bytes, .age_ns = age_ns };
    OK(kap_journal_open(&opts, &j, &err), &err);
    return j;
}

static void add(struct kap_journal *j, int from, int to)
{
    struct kap_error err;
    for (int i = from; i < to; i++) {
        char text[128];
        snprintf(text, sizeof text, "%d %0100d", i, 0);
        kap_journal_add(j, i, kap_str(text));
        if (i % 100 == 0)
            OK(kap_journal_flush(j, &err), &err);
    }
    OK(kap_journal_flush(j, &err), &err);
}

struct seen {
    int first, last, n, stop;
};

static bool look(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct seen *s = ctx;
    const int i = (int)strtol(record.p, NULL, 10);
    assert_int_equal(i, time_ns);
    assert_true(s->n == 0 || i == s->last - 1);
    s->first = s->n ? s->first : i;
    s->last = i;
    return ++s->n != s->stop;
}

static struct seen read_all(struct kap_journal *j, int64_t from_ns, int stop)
{
    struct seen s = { .stop = stop };
    kap_journal_read(j, from_ns, look, &s);
    return s;
}

TEST(comes_back_newest_first_also_after_a_restart)
{
    struct kap_journal *j = open_journal(100 << 20, 0);
    assert_int_equal(kap_journal_oldest(j), 0);
    add(j, 1, 1000);
    assert_int_equal(read_all(j, 0, 0).n, 999);
    assert_int_equal(read_all(j, 0, 3).last, 997);
    assert_int_equal(read_all(j, 990, 0).n, 10);
    kap_journal_close(j);
    j = open_journal(100 << 20, 0);
    add(j, 1000, 1010);
    const struct seen s = read_all(j, 0, 0);
    assert_int_equal(s.first, 1009);
    assert_int_equal(s.last, 1);
    assert_int_equal(kap_journal_oldest(j), 1);
    kap_journal_close(j);
}

static char *only_file(void)
{
    glob_t g;
    KAP_AUTO_FREE char *pattern = kap_asprintf("%s/*.journal", test_dir);
    assert_int_equal(glob(pattern, 0, NULL, &g), 0);
    assert_int_equal(g.gl_pathc, 1);
    char *path = kap_strdup(g.gl_pathv[0]);
    globfree(&g);
    return path;
}

TEST(half_a_record_is_cut_off)
{
    KAP_AUTO_FREE char *path = only_file();
    FILE *f = fopen(path, "ae");
    fwrite("\x40\0\0\0half of it", 1, 14, f);
    fclose(f);
    struct kap_journal *j = open_journal(100 << 20, 0);
    add(j, 1010, 1020);
    assert_int_equal(read_all(j, 0, 0).n, 1019);
    kap_journal_close(j);
}

TEST(the_oldest_go_when_there_is_too_much)
{
    struct kap_journal *j = open_journal(1 << 20, 0); /* files of 64 KiB */
    add(j, 1020, 20000);
    const struct seen s = read_all(j, 0, 0);
    assert_int_equal(s.first, 19999);
    assert_true(s.n * 120 < 1 << 20);
    assert_true(s.n * 120 > 3 << 18);
    kap_journal_close(j);
    j = open_journal(1 << 20, 1000); /* and when they are too old */
    add(j, 20000, 20001);
    assert_true(read_all(j, 0, 0).n < 2000);
    kap_journal_close(j);
    j = open_journal(0, 0);
    kap_journal_add(j, 30000, KAP_STR("30000"));
    assert_int_equal(read_all(j, 0, 1).first, 20000);
    kap_journal_close(j);
}

static size_t count_files(void)
{
    glob_t g;
    KAP_AUTO_FREE char *pattern = kap_asprintf("%s/*.journal", test_dir);
    const size_t n = glob(pattern, 0, NULL, &g) == 0 ? g.gl_pathc : 0;
    globfree(&g);
    return n;
}

static void clear(void)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -rf %s/*", test_dir);
    assert_int_equal(system(command), 0);
}

/* However much of its first line was written. */
TEST(a_disk_that_is_full_when_a_file_begins_ends_nothing)
{
    struct kap_error err;
    for (rlim_t room = 0; room < 37; room += 12) {
        clear();
        struct kap_journal *j = open_journal(100 << 20, 0);
        kap_journal_add(j, 1, KAP_STR("1"));
        limit_files(room);
        assert_int_equal(kap_journal_flush(j, &err), KAP_EIO);
        kap_journal_add(j, 2, KAP_STR("2"));
        assert_int_equal(kap_journal_flush(j, &err), KAP_EIO);
        limit_files(RLIM_INFINITY);
        kap_journal_add(j, 3, KAP_STR("3"));
        OK(kap_journal_flush(j, &err), &err);
        const struct seen s = read_all(j, 0, 0);
        assert_int_equal(s.n, 3); /* what waited is there as well */
        kap_journal_close(j);
        assert_int_equal(count_files(), 1);
    }
}

/* As earlier versions left them; one of another form stays, and is not written over. */
TEST(files_that_only_began_are_no_obstacle)
{
    static const char *const starts[] = { "", "kapaci", "kapacitor journal 1", "kapacitor journal 2\nmore" };
    struct kap_error err;
    clear();
    for (size_t i = 0; i < KAP_COUNT(starts); i++) {
        KAP_AUTO_FREE char *name = kap_asprintf("%08zu.journal", i + 1);
        write_test_file(name, starts[i]);
    }
    struct kap_journal *j = open_journal(100 << 20, 0);
    kap_journal_add(j, 1, KAP_STR("1"));
    OK(kap_journal_flush(j, &err), &err);
    assert_int_equal(read_all(j, 0, 0).n, 1);
    kap_journal_close(j);
    assert_int_equal(count_files(), 2);
}

/* --- with a clock --- */

static int64_t wall_ns, mono_ns;

static int64_t read_wall(void *ctx)
{
    return wall_ns;
}

static int64_t read_mono(void *ctx)
{
    return mono_ns;
}

static const struct kap_clock test_clock = { read_wall, read_mono, NULL };

static struct kap_journal *open_with_clock(int64_t age_ns)
{
    struct kap_journal *j;
    struct kap_error err;
    const struct kap_journal_options opts = { test_dir, 1 << 20, age_ns, &test_clock };
    OK(kap_journal_open(&opts, &j, &err), &err);
    return j;
}

struct times {
    int64_t v[4096];
    size_t n, stop;
};

static bool note_time(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct times *t = ctx;
    t->v[t->n++] = time_ns;
    return t->n != t->stop;
}

static const struct times *newest_first(struct kap_journal *j)
{
    static struct times t;
    t.n = 0;
    kap_journal_read_newest(&j, 1, INT64_MIN, note_time, &t);
    return &t;
}

static void count_report(void *ctx, const char *text)
{
    ++*(size_t *)ctx;
}

enum { RECORDS = 8, RECORD_BYTES = 16 + 102, FIRST_LINE = 20, FILE_BYTES = FIRST_LINE + RECORDS * RECORD_BYTES };

/* Returns the path of a new file of RECORDS records. */
static char *fill_file(void)
{
    clear();
    kap_damage_begin(test_dir);
    struct kap_journal *j = open_with_clock(0);
    add(j, 1, RECORDS + 1);
    kap_journal_close(j);
    return only_file();
}

/* The damage is reported once, and the journal is continued. */
static void check_repair(size_t kept)
{
    for (size_t again = 0; again < 2; again++) {
        size_t reports = 0;
        struct kap_journal *j = open_with_clock(0);
        assert_int_equal(newest_first(j)->n, kept + again);
        add(j, 100, 101);
        kap_journal_close(j);
        kap_damage_each(count_report, &reports);
        assert_int_equal(reports, 1);
    }
    kap_damage_begin(NULL);
}

TEST(damage_costs_only_the_records_that_it_touches)
{
    for (long at = 0; at + 16 <= FILE_BYTES; at += 53) {
        KAP_AUTO_FREE char *path = fill_file();
        FILE *f = fopen(path, "r+e");
        assert_int_equal(fseek(f, at, SEEK_SET), 0);
        for (int i = 0; i < 16; i++)
            fputc(at % 2 ? 0 : 0xa5, f);
        fclose(f);
        size_t touched = 0;
        for (long begin = FIRST_LINE; begin < FILE_BYTES; begin += RECORD_BYTES)
            touched += at + 16 > begin && at < begin + RECORD_BYTES;
        check_repair(RECORDS - touched);
    }
}

TEST(a_file_that_was_cut_or_extended_is_reported)
{
    static const struct {
        off_t bytes;
        size_t kept;
    } cases[] = { { 5, 0 }, { FIRST_LINE + 3 * RECORD_BYTES + 40, 3 }, { FILE_BYTES + 4096, RECORDS } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *path = fill_file();
        assert_int_equal(truncate(path, cases[i].bytes), 0);
        check_repair(cases[i].kept);
    }
}

TEST(an_empty_file_is_damage_unless_it_is_the_newest)
{
    for (size_t has_newer = 0; has_newer < 2; has_newer++) {
        size_t reports = 0;
        KAP_AUTO_FREE char *path = fill_file(), *newer = kap_strdup(path);
        newer[strlen(newer) - strlen("1.journal")]++;
        if (has_newer)
            assert_int_equal(rename(path, newer), 0);
        fclose(fopen(path, "we"));
        kap_journal_close(open_with_clock(0));
        kap_damage_each(count_report, &reports);
        kap_damage_begin(NULL);
        assert_int_equal(reports, has_newer);
    }
}

TEST(a_write_that_a_kill_has_interrupted_is_no_damage)
{
    size_t reports = 0;
    KAP_AUTO_FREE char *path = fill_file();
    struct kap_journal *j = open_with_clock(0);
    add(j, 100, 150);
    kap_journal_close(j);
    assert_int_equal(truncate(path, 4096), 0);
    j = open_with_clock(0);
    assert_int_equal(newest_first(j)->n, (4096 - FIRST_LINE) / RECORD_BYTES);
    kap_journal_close(j);
    kap_damage_each(count_report, &reports);
    kap_damage_begin(NULL);
    assert_int_equal(reports, 0);
}

TEST(zeros_that_a_power_cut_has_left_in_the_last_page_are_no_damage)
{
    static const off_t sizes[] = { FILE_BYTES + 5, FILE_BYTES + RECORD_BYTES, 4096 };
    for (size_t i = 0; i < KAP_COUNT(sizes); i++) {
        size_t reports = 0;
        KAP_AUTO_FREE char *path = fill_file();
        assert_int_equal(truncate(path, sizes[i]), 0);
        for (size_t again = 0; again < 2; again++) {
            struct kap_journal *j = open_with_clock(0);
            assert_int_equal(newest_first(j)->n, RECORDS + again);
            add(j, 100, 101);
            kap_journal_close(j);
        }
        kap_damage_each(count_report, &reports);
        kap_damage_begin(NULL);
        assert_int_equal(reports, 0);
    }
}

static void pass(struct kap_journal *j, int64_t ns)
{
    wall_ns += ns;
    mono_ns += ns;
    assert_int_equal(kap_journal_flush(j, NULL), KAP_OK);
    kap_journal_expire(j);
}

TEST(records_end_by_age)
{
    clear();
    wall_ns = 1000 * KAP_HOUR;
    struct kap_journal *j = open_with_clock(16 * KAP_HOUR);
    for (int i = 0; i < 100; i++) {
        kap_journal_add(j, wall_ns, KAP_STR("x"));
        pass(j, KAP_HOUR);
    }
    struct times stored = { .n = 0 };
    kap_journal_read(j, 0, note_time, &stored);
    assert_int_equal(newest_first(j)->n, 16);
    assert_in_range(stored.n, 16, 17);
    assert_int_equal(kap_journal_oldest(j), wall_ns - 16 * KAP_HOUR);
    pass(j, 16 * KAP_HOUR);
    assert_int_equal(count_files(), 0);
    assert_int_equal(kap_journal_oldest(j), 0);
    kap_journal_add(j, wall_ns, KAP_STR("x"));
    assert_int_equal(newest_first(j)->n, 1);
    kap_journal_close(j);
}

TEST(a_wrong_time_affects_only_its_own_record)
{
    const int64_t year_ns = 365 * 24 * KAP_HOUR, start_ns = 50 * year_ns;
    clear();
    wall_ns = start_ns;
    struct kap_journal *j = open_with_clock(30 * 24 * KAP_HOUR);
    kap_journal_add(j, wall_ns, KAP_STR("before"));
    wall_ns += year_ns;
    kap_journal_add(j, wall_ns, KAP_STR("wrong"));
    pass(j, 3 * KAP_S);
    wall_ns -= year_ns;
    for (int again = 0; again < 2; again++) {
        assert_int_equal(kap_journal_add(j, wall_ns, KAP_STR("after")), wall_ns);
        pass(j, KAP_S);
        kap_journal_close(j);
        j = open_with_clock(30 * 24 * KAP_HOUR);
    }
    const int64_t wanted[] = { start_ns + year_ns, start_ns + 4 * KAP_S, start_ns + 3 * KAP_S, start_ns };
    assert_int_equal(newest_first(j)->n, KAP_COUNT(wanted));
    assert_memory_equal(newest_first(j)->v, wanted, sizeof wanted);
    wall_ns += 2 * year_ns; /* this time it stays */
    pass(j, 23 * KAP_HOUR);
    assert_int_not_equal(count_files(), 0);
    pass(j, KAP_HOUR);
    assert_int_equal(count_files(), 0);
    kap_journal_close(j);
}

TEST(starts_with_a_wrong_date_delete_nothing)
{
    const int64_t wrong_ns = 400 * 24 * KAP_HOUR, ahead_ns[] = { 0, wrong_ns, wrong_ns, 0 };
    clear();
    wall_ns = 50 * wrong_ns;
    for (size_t i = 0; i < KAP_COUNT(ahead_ns); i++) {
        wall_ns += ahead_ns[i];
        struct kap_journal *j = open_with_clock(30 * 24 * KAP_HOUR);
        kap_journal_add(j, wall_ns, KAP_STR("x"));
        pass(j, KAP_HOUR);
        wall_ns -= ahead_ns[i];
        assert_int_equal(newest_first(j)->n, i + 1);
        kap_journal_close(j);
    }
}

TEST(records_of_any_order_are_read_by_time_and_by_position)
{
    enum { N = 3001 };
    static struct times added, read;
    struct kap_journal_position position = { 0 };
    clear();
    struct kap_journal *j = open_with_clock(0);
    for (int i = 0; i < N; i++) {
        const int time = i * 1237 % N;
        added.v[i] = time;
        add(j, time, time + 1);
        read.stop = read.n + 7;
        if (i % 100 == 0)
            (void)kap_journal_read_after(j, &position, 0, INT64_MAX, note_time, &read);
    }
    read.stop = 0;
    assert_true(kap_journal_read_after(j, &position, 0, INT64_MAX, note_time, &read));
    assert_true(count_files() > 3);
    assert_int_equal(read.n, N);
    assert_memory_equal(read.v, added.v, N * sizeof *read.v);
    const struct times *sorted = newest_first(j);
    assert_int_equal(sorted->n, N);
    for (int i = 0; i < N; i++)
        assert_int_equal(sorted->v[i], N - 1 - i);
    kap_journal_close(j);
}

TEST(a_range_has_all_its_records_wherever_they_stand)
{
    enum { N = 1500, LATE = 700 };
    static struct times read;
    clear();
    struct kap_journal *j = open_with_clock(0);
    add(j, 0, LATE);
    add(j, LATE + 1, N);
    add(j, LATE, LATE + 1);
    for (int from = 0; from + 10 <= N; from += 7) {
        read.n = 0;
        assert_true(kap_journal_read_after(j, &(struct kap_journal_position){ 0 }, from, from + 9, note_time, &read));
        assert_int_equal(read.n, 10);
        if (from == 7 * 50) { /* the marks are found again in the files */
            kap_journal_close(j);
            j = open_with_clock(0);
        }
    }
    kap_journal_close(j);
}

int main(void)
{
    return run_all_tests(make_test_dir, drop_test_dir);
}
