#include "storage/write_behind.h"

#include "base/logging/log.h"
#include "base/time/duration.h"
#include "dir.h"
#include "storage/damage.h"
#include "storage/redo.h"
#include <fcntl.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/wait.h>

enum { PUT, DROP };
static const char *const migrations[] = { "CREATE TABLE t (k INTEGER PRIMARY KEY, v BLOB)" };
static const char *const statements[] = {
    [PUT] = "INSERT OR REPLACE INTO t (k, v) VALUES (?,?)",
    [DROP] = "DELETE FROM t WHERE k = ?",
};
static const struct kap_db_schema schema = { "test", migrations, 1, statements, 2 };
#define LINGER_NS INT64_C(1000000)
#define APPLY_NS (300 * LINGER_NS)

static _Atomic int done_ok, done_failed;

static void done(void *ctx, uint64_t token, enum kap_status status, const struct kap_error *err)
{
    if (status == KAP_OK)
        done_ok++;
    else
        done_failed++;
}

static void put(struct kap_write_behind *b, int64_t k, const char *v, const char *name)
{
    const struct kap_db_value values[] = { kap_db_int(k), kap_db_blob(kap_str(v)) };
    const struct kap_db_step step = { PUT, 2, values };
    kap_write_behind_run(b, &(struct kap_db_operation){ .steps = &step, .n = 1, .name = kap_str(name), .done = done });
}

static void drop(struct kap_write_behind *b, int64_t k)
{
    const struct kap_db_value key = kap_db_int(k);
    const struct kap_db_step step = { DROP, 1, &key };
    kap_write_behind_run(b, &(struct kap_db_operation){ .steps = &step, .n = 1 });
}

static struct kap_write_behind *open_with(const char *path, int64_t apply_ns)
{
    struct kap_error err;
    struct kap_write_behind *b;
    assert_int_equal(
        kap_write_behind_open(path, &schema, (struct kap_write_behind_times){ LINGER_NS, apply_ns }, &b, &err), KAP_OK);
    return b;
}

static struct kap_write_behind *open_it(const char *path)
{
    return open_with(path, APPLY_NS);
}

/* Changes stay in the log alone until they are settled. */
static struct kap_write_behind *open_patient(const char *path)
{
    return open_with(path, KAP_HOUR);
}

static void flush(struct kap_write_behind *b)
{
    struct kap_error err;
    assert_int_equal(kap_write_behind_flush(b, &err), KAP_OK);
}

static bool add_row(void *ctx, struct sqlite3_stmt *row)
{
    char *seen = ctx;
    const size_t n = strlen(seen);
    snprintf(seen + n, 256 - n, "%lld=%.*s;", (long long)sqlite3_column_int64(row, 0),
             KAP_STR_ARG(kap_db_column(row, 1)));
    return true;
}

/* What the database has at present. */
static void assert_rows(struct kap_write_behind *b, const char *want)
{
    struct kap_error err;
    char seen[256] = "";
    assert_int_equal(kap_db_read(kap_write_behind_db(b), "SELECT k, v FROM t ORDER BY k", NULL, 0, add_row, seen, &err),
                     KAP_OK);
    assert_string_equal(seen, want);
}

static void settle(struct kap_write_behind *b)
{
    struct kap_error err;
    assert_int_equal(kap_write_behind_apply_all(b, &err), KAP_OK);
}

/* Each operation appends its name, so the rows show their order. Small letters are keys, and digits may overtake them. */
TEST_WITH(operations_that_are_named_by_keys_are_sorted_and_pass_none_that_is_in_order, make_test_dir, drop_test_dir)
{
    static const char *const appending[] = { "INSERT INTO t (v) VALUES (?)" };
    static const struct kap_db_schema own_schema = { "test", migrations, 1, appending, 1 };
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_write_behind *b;
    struct kap_error err;
    OK(kap_write_behind_open(path, &own_schema, (struct kap_write_behind_times){ LINGER_NS, KAP_HOUR }, &b, &err),
       &err);
    for (const char *letter = "g2e1fZYd4Xc3ab"; *letter; letter++) {
        const struct kap_db_value value = kap_db_blob(kap_strn(letter, 1));
        const struct kap_db_step step = { 0, 1, &value };
        const enum kap_db_order order = *letter >= 'a'   ? KAP_DB_BY_KEY
                                        : *letter >= 'A' ? KAP_DB_IN_ORDER
                                                         : KAP_DB_OVERTAKING;
        kap_write_behind_run(b, &(struct kap_db_operation){ .steps = &step, .n = 1, .name = value.s, .order = order });
    }
    flush(b);
    settle(b);
    assert_rows(b, "1=2;2=1;3=e;4=f;5=g;6=Z;7=Y;8=4;9=d;10=X;11=3;12=a;13=b;14=c;");
    kap_write_behind_close(b);
}

TEST_WITH(test_what_is_undone_in_time_never_gets_there, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    for (int logged = 0; logged < 2; logged++) { /* undone before it is in the log, or behind */
        struct kap_write_behind *b = open_patient(path);
        done_ok = 0;
        put(b, 1, "old", "one");
        put(b, 2, "two", "two");
        if (logged)
            flush(b);
        put(b, 1, "new", "one");
        assert_true(kap_write_behind_cancel(b, KAP_STR("two")));
        assert_false(kap_write_behind_cancel(b, KAP_STR("two")));
        assert_false(kap_write_behind_cancel(b, KAP_STR("three")));
        flush(b);
        assert_int_equal(done_ok, 3); /* all are answered */
        assert_rows(b, "");
        settle(b);
        assert_rows(b, "1=new;");
        assert_false(kap_write_behind_cancel(b, KAP_STR("one")));
        drop(b, 1);
        put(b, 3, "three", "");
        kap_write_behind_close(b);
        b = open_it(path);
        assert_rows(b, "3=three;");
        drop(b, 3);
        kap_write_behind_close(b);
    }
}

static int count(struct kap_write_behind *b, const char *sql)
{
    struct kap_error err;
    char seen[256] = "";
    assert_int_equal(kap_db_read(kap_write_behind_db(b), sql, NULL, 0, add_row, seen, &err), KAP_OK);
    return atoi(seen);
}

TEST_WITH(test_the_database_follows_by_itself, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_write_behind *b = open_it(path);
    put(b, 7, "v", "");
    for (int i = 0; i < 20000 && count(b, "SELECT count(*), '' FROM t") == 0; i++)
        usleep(1000);
    assert_rows(b, "7=v;");
    kap_write_behind_close(b);
}

TEST_WITH(few_operations_wait_for_more_before_they_reach_the_database, make_test_dir, drop_test_dir)
{
    enum { BURST = 8000 };
    KAP_AUTO_FREE char *path = test_path("a.db"), *long_text = kap_asprintf("%0200d", 0);
    struct kap_write_behind *b;
    struct kap_error err;
    OK(kap_write_behind_open(path, &schema, (struct kap_write_behind_times){ LINGER_NS, LINGER_NS, KAP_HOUR }, &b,
                             &err),
       &err);
    put(b, 0, "v", "");
    flush(b);
    usleep(100000);
    assert_rows(b, "");
    for (int64_t k = 1; k <= BURST; k++)
        put(b, k, long_text, "");
    for (int i = 0; i < 60000 && count(b, "SELECT count(*), '' FROM t") == 0; i++)
        usleep(1000);
    assert_true(count(b, "SELECT count(*), '' FROM t") > 0);
    kap_write_behind_close(b);
}

/* Reads numbers from a pipe until `want`, or its end; the last one, or -1. */
static int64_t read_until(int fd, int64_t want)
{
    int64_t last = -1, k;
    while (last < want && read(fd, &k, sizeof k) == sizeof k)
        last = k;
    return last;
}

/* A child puts rows, and takes each back two rows later, unless it is the tenth. Killed at any instant: what was answered
 * and not taken back is there, and of those taken back at most what had no time to be logged. */
TEST_WITH(test_a_kill_costs_nothing_that_was_answered, make_test_dir, drop_test_dir)
{
    enum { KEPT = 10, BEHIND = 2 };
    static const unsigned after_us[] = { 0, 7000, 100000, 330000,
                                         700000 }; /* also while files change, and the database */
    for (size_t round = 0; round < KAP_COUNT(after_us); round++) {
        char name[16];
        snprintf(name, sizeof name, "%zu.db", round);
        KAP_AUTO_FREE char *path = test_path(name);
        int fds[2];
        assert_int_equal(pipe(fds), 0);
        const pid_t child = fork();
        if (child == 0) {
            struct kap_write_behind *b = open_it(path);
            for (int64_t k = 0;; k++) {
                char own[24], old[24];
                snprintf(own, sizeof own, "%lld", (long long)k);
                snprintf(old, sizeof old, "%lld", (long long)k - BEHIND);
                done_ok = 0;
                put(b, k, "value", own);
                while (!done_ok)
                    usleep(50);
                if (write(fds[1], &k, sizeof k) != sizeof k)
                    _exit(1);
                if ((k - BEHIND) % KEPT != 0 && k >= BEHIND && !kap_write_behind_cancel(b, kap_str(old)))
                    drop(b, k - BEHIND);
            }
        }
        close(fds[1]);
        assert_int_equal(read_until(fds[0], 3 * KEPT), 3 * KEPT);
        usleep(after_us[round]);
        kill(child, SIGKILL);
        waitpid(child, NULL, 0);
        const int64_t rest = read_until(fds[0], INT64_MAX);
        const int last = rest < 0 ? 3 * KEPT : (int)rest;
        close(fds[0]);
        struct kap_write_behind *b = open_it(path);
        assert_in_range(count(b, "SELECT count(*), '' FROM t WHERE k % 10 = 0"), last / KEPT + 1, last / KEPT + 2);
        assert_in_range(count(b, "SELECT count(*), '' FROM t WHERE k % 10 <> 0"), 0, 2 * BEHIND + 2);
        kap_write_behind_close(b);
        b = open_it(path); /* nothing is done twice */
        assert_in_range(count(b, "SELECT count(*), '' FROM t"), last / KEPT + 1, last / KEPT + 4 + 2 * BEHIND);
        kap_write_behind_close(b);
    }
}

static bool turns(struct kap_write_behind *b, bool failing)
{
    for (int i = 0; i < 20000 && kap_write_behind_is_failing(b) != failing; i++)
        usleep(1000);
    return kap_write_behind_is_failing(b) == failing;
}

/* Callers that wait get an error, and all other operations are done later. */
TEST_WITH(test_a_full_disk_is_reported_and_got_over, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    signal(SIGXFSZ, SIG_IGN);
    struct kap_write_behind *b = open_it(path);
    done_ok = done_failed = 0;
    put(b, 1, "before", "");
    flush(b);
    limit_files(64);
    put(b, 2, "refused", "");
    drop(b, 1);
    assert_true(turns(b, true));
    assert_int_equal(kap_write_behind_flush(b, &err), KAP_EIO);
    assert_int_equal(done_ok, 1);
    assert_int_equal(done_failed, 1);
    put(b, 2, "refused with the next attempt", "");
    for (int i = 0; i < 10000 && done_failed < 2; i++)
        usleep(1000);
    assert_int_equal(done_failed, 2);
    assert_true(kap_write_behind_is_failing(b));
    assert_true(kap_write_behind_has_queued(b));
    limit_files(RLIM_INFINITY);
    assert_true(turns(b, false));
    put(b, 3, "after", "");
    settle(b);
    assert_rows(b, "3=after;");
    assert_false(kap_write_behind_has_queued(b));

    limit_files(64);
    put(b, 4, "refused", "");
    assert_true(turns(b, true));
    kap_write_behind_close(b); /* comes to an end also then */
    limit_files(RLIM_INFINITY);
    b = open_it(path);
    assert_int_equal(count(b, "SELECT k, '' FROM t"), 3);
    kap_write_behind_close(b);
    signal(SIGXFSZ, SIG_DFL);
}

/* Closes it, and puts the files back as a crash would leave them now. */
static void crash(struct kap_write_behind *b, const char *path)
{
    KAP_AUTO_FREE char *saved = test_path("saved");
    KAP_AUTO_FREE char *save = kap_asprintf("mkdir -p %s; cp %s* %s", saved, path, saved);
    KAP_AUTO_FREE char *put_back = kap_asprintf("cp %s/* %s; rm -r %s", saved, test_dir, saved);
    assert_int_equal(system(save), 0);
    kap_write_behind_close(b);
    assert_int_equal(system(put_back), 0);
}

/* The last life left changes in the log alone, and the disk has no room for them at the start. */
TEST_WITH(test_a_start_on_a_full_disk, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("full.db");
    struct kap_write_behind *b = open_patient(path);
    put(b, 1, "settled", "");
    settle(b);
    put(b, 2, "logged", "");
    flush(b);
    crash(b, path);

    limit_files(4096);
    b = open_it(path);
    assert_true(kap_write_behind_is_failing(b));
    assert_rows(b, "1=settled;2=logged;");
    drop(b, 1);
    limit_files(RLIM_INFINITY);
    assert_true(turns(b, false));
    put(b, 3, "after", "");
    settle(b);
    assert_rows(b, "2=logged;3=after;");
    kap_write_behind_close(b);
    b = open_it(path);
    assert_rows(b, "2=logged;3=after;");
    kap_write_behind_close(b);
}

/* The disk has some room, but less than the changes in the log need. */
TEST_WITH(test_a_start_on_a_nearly_full_disk, make_test_dir, drop_test_dir)
{
    enum { LARGE = 300000 };
    KAP_AUTO_FREE char *path = test_path("nearly.db"), *large = kap_alloc(LARGE + 1);
    memset(large, 'v', LARGE);
    large[LARGE] = '\0';
    struct kap_write_behind *b = open_patient(path);
    put(b, 1, "settled", "");
    settle(b);
    put(b, 2, large, "");
    flush(b);
    crash(b, path);

    limit_files(150000);
    b = open_it(path);
    assert_true(kap_write_behind_is_failing(b));
    assert_int_equal(count(b, "SELECT count(*), '' FROM t"), 2);
    limit_files(RLIM_INFINITY);
    assert_true(turns(b, false));
    settle(b);
    kap_write_behind_close(b);
    b = open_it(path);
    assert_int_equal(count(b, "SELECT length(v), '' FROM t WHERE k = 2"), LARGE);
    kap_write_behind_close(b);
}

static enum kap_status note(void *ctx, struct kap_str sql, const struct kap_db_value *values, size_t n,
                            struct kap_error *err)
{
    char *seen = ctx;
    const size_t at = strlen(seen);
    snprintf(seen + at, 256 - at, "%.*s %lld;", KAP_STR_ARG(sql), (long long)values[0].i);
    return KAP_OK;
}

static void log_number(struct kap_redo *r, int64_t k)
{
    struct kap_error err;
    const struct kap_db_value value = kap_db_int(k);
    kap_redo_add(r, (uint64_t)k, &(struct kap_db_step){ 0, 1, &value }, 1);
    assert_int_equal(kap_redo_write(r, &err), KAP_OK);
}

static void count_report(void *ctx, const char *text)
{
    ++*(int *)ctx;
}

/* Deletes the reports. */
static int take_reports(void)
{
    KAP_AUTO_FREE char *folder = test_path("damaged");
    int n = 0;
    kap_damage_each(count_report, &n);
    remove_tree(folder);
    return n;
}

/* Every cut and every changed byte costs the blocks that it hits, and is reported. */
TEST_WITH(test_a_damaged_log_loses_only_the_damaged_block, make_test_dir, drop_test_dir)
{
    static const char *const sql[] = { "x" };
    KAP_AUTO_FREE char *path = test_path("log"), *first = test_path("log1");
    struct kap_error err;
    struct kap_redo *r;
    assert_int_equal(kap_redo_open(path, sql, 1, &r, &err), KAP_OK);
    log_number(r, 1);
    const size_t second = kap_redo_bytes(r);
    log_number(r, 2);
    const size_t whole = kap_redo_bytes(r);
    kap_redo_switch_file(r);
    log_number(r, 3);
    kap_redo_cancel(r, 1);
    assert_int_equal(kap_redo_write(r, &err), KAP_OK);
    kap_redo_close(r, false);
    char seen[256] = "";
    kap_damage_begin(test_dir);
    kap_log_set_level(KAP_LOG_OFF);
    assert_int_equal(kap_redo_replay(path, sql, 1, note, seen, &err), KAP_OK);
    assert_string_equal(seen, "x 2;x 3;");
    assert_int_equal(take_reports(), 0);

    char bytes[1024];
    const int fd = open(first, O_RDWR);
    assert_int_equal(read(fd, bytes, sizeof bytes), whole);
    for (size_t i = 0; i < whole; i++) {
        const char other = (char)(bytes[i] ^ 4);
        assert_int_equal(pwrite(fd, &other, 1, (off_t)i), 1);
        seen[0] = '\0';
        assert_int_equal(kap_redo_replay(path, sql, 1, note, seen, &err), KAP_OK);
        assert_string_equal(seen, i < second ? "x 2;x 3;" : "x 3;");
        assert_int_equal(take_reports(), 1);
        assert_int_equal(pwrite(fd, &bytes[i], 1, (off_t)i), 1);
    }
    for (size_t n = whole; n-- > 0;) {
        assert_int_equal(ftruncate(fd, (off_t)n), 0);
        seen[0] = '\0';
        assert_int_equal(kap_redo_replay(path, sql, 1, note, seen, &err), KAP_OK);
        assert_string_equal(seen, "x 3;");
        assert_int_equal(take_reports(), n != second); /* a cut between two blocks leaves no trace */
    }
    kap_damage_begin(NULL);
    close(fd);
}

/* Returns the bytes that the kernel has charged to this thread for the pages that it has changed. */
static size_t read_written_bytes(void)
{
    static const char key[] = "\nwrite_bytes:";
    char text[512] = "";
    const int fd = open("/proc/thread-self/io", O_RDONLY);
    if (fd < 0)
        return 0;
    assert_true(read(fd, text, sizeof text - 1) > 0);
    close(fd);
    const char *found = strstr(text, key);
    return found ? strtoul(found + strlen(key), NULL, 10) : 0;
}

/* This can fail only on a file system with large folios. */
TEST_WITH(test_small_writes_after_a_burst_dirty_single_pages, make_test_dir, drop_test_dir)
{
    enum { BURST_BYTES = 4 << 20, SMALL_BYTES = 3000, WRITES = 50 };
    static const char *const sql[] = { "x" };
    KAP_AUTO_FREE char *path = test_path("log"), *bytes = kap_calloc(BURST_BYTES, 1);
    const struct kap_db_value burst = kap_db_blob(kap_strn(bytes, BURST_BYTES)),
                              small = kap_db_blob(kap_strn(bytes, SMALL_BYTES));
    struct kap_error err;
    struct kap_redo *r;
    assert_int_equal(kap_redo_open(path, sql, 1, &r, &err), KAP_OK);
    kap_redo_add(r, 0, &(struct kap_db_step){ 0, 1, &burst }, 1);
    assert_int_equal(kap_redo_write(r, &err), KAP_OK);
    kap_redo_switch_file(r);
    kap_redo_switch_file(r);
    const size_t before = read_written_bytes();
    for (uint64_t i = 1; i <= WRITES; i++) {
        kap_redo_add(r, i, &(struct kap_db_step){ 0, 1, &small }, 1);
        assert_int_equal(kap_redo_write(r, &err), KAP_OK);
        assert_true(kap_redo_sync(r));
    }
    assert_in_range((read_written_bytes() - before) / WRITES, 0, 4 * (size_t)sysconf(_SC_PAGESIZE));
    kap_redo_close(r, true);
}

/* More than may wait at a time, faster than the database takes it. */
TEST_WITH(test_who_waits_for_room_gets_it, make_test_dir, drop_test_dir)
{
    enum { TIMES = 66, BYTES = 4 << 20 };
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_write_behind *b = open_it(path);
    char *big = kap_alloc(BYTES + 1);
    memset(big, 'x', BYTES);
    big[BYTES] = '\0';
    for (int i = 0; i < TIMES; i++)
        put(b, 1, big, "");
    put(b, 1, "x", "");
    settle(b);
    assert_rows(b, "1=x;");
    kap_free(big);
    kap_write_behind_close(b);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
