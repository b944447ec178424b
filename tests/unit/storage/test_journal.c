/* The journal: what was added comes back newest first, also after a crash, and the oldest goes when there is too much. */
#include "test.h"
#include "dir.h"

#include "base/mem.h"
#include "storage/journal.h"

#include <glob.h>
#include <stdio.h>
#include <unistd.h>

static struct kap_journal *open_journal(uint64_t most_bytes, int64_t age_ns)
{
    struct kap_journal *j;
    struct kap_error err;
    const struct kap_journal_options opts = { .folder = test_dir, .most_bytes = most_bytes, .age_ns = age_ns };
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
    KAP_AUTO_FREE char *command = kap_asprintf("rm -f %s/*", test_dir);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comes_back_newest_first_also_after_a_restart),
        cmocka_unit_test(half_a_record_is_cut_off),
        cmocka_unit_test(the_oldest_go_when_there_is_too_much),
        cmocka_unit_test(a_disk_that_is_full_when_a_file_begins_ends_nothing),
        cmocka_unit_test(files_that_only_began_are_no_obstacle),
    };
    return cmocka_run_group_tests(tests, make_test_dir, drop_test_dir);
}
