#include "storage/db.h"

#include "dir.h"
#include <signal.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <limits.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

enum { INSERT, FAIL };
static const char *const v1[] = { "CREATE TABLE t (k INTEGER PRIMARY KEY, v BLOB)" };
static const char *const v2[] = { "CREATE TABLE t (k INTEGER PRIMARY KEY, v BLOB)", "ALTER TABLE t ADD COLUMN w TEXT" };
static const char *const statements[] = {
    [INSERT] = "INSERT INTO t (k, v) VALUES (?,?)",
    [FAIL] = "INSERT INTO t (k, v) VALUES (abs(-9223372036854775808), ?)",
};
static const struct kap_db_schema schema1 = { "test", v1, 1, statements, 2 };
static const struct kap_db_schema schema2 = { "test", v2, 2, statements, 2 };

static _Atomic int done_ok, done_failed;

static void done(void *ctx, uint64_t token, enum kap_status status, const struct kap_error *err)
{
    if (status == KAP_OK)
        done_ok++;
    else
        done_failed++;
}

static void run(struct kap_db *db, const struct kap_db_step *steps, size_t n, int64_t token)
{
    kap_db_run(db, &(struct kap_db_operation){ .steps = steps, .n = n, .done = done, .token = (uint64_t)token });
}

static void insert(struct kap_db *db, int64_t k, const char *v)
{
    const struct kap_db_value values[] = { kap_db_int(k), kap_db_blob(kap_str(v)) };
    run(db, &(struct kap_db_step){ INSERT, 2, values }, 1, k);
}

/* `second` NULL: a step that fails. */
static void insert_two(struct kap_db *db, int64_t k, const char *first, const char *second)
{
    const struct kap_db_value a[] = { kap_db_int(k), kap_db_blob(kap_str(first)) };
    const struct kap_db_value b[] = { kap_db_int(k + 1), kap_db_blob(kap_str(second ? second : "")) };
    const struct kap_db_value bad = kap_db_blob(KAP_STR("x"));
    const struct kap_db_step steps[] = { { INSERT, 2, a },
                                         second ? (struct kap_db_step){ INSERT, 2, b }
                                                : (struct kap_db_step){ FAIL, 1, &bad } };
    run(db, steps, 2, k);
}

static bool count_row(void *ctx, struct sqlite3_stmt *row)
{
    ++*(int *)ctx;
    return true;
}

static int count(struct kap_db *db)
{
    int n = 0;
    struct kap_error err;
    assert_int_equal(kap_db_read(db, "SELECT k FROM t", NULL, 0, count_row, &n, &err), KAP_OK);
    return n;
}

TEST_WITH(test_groups_and_answers, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    struct kap_db *db;
    done_ok = done_failed = 0;
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
    for (int i = 0; i < 10000; i++)
        insert(db, i, "value");
    assert_int_equal(kap_db_flush(db, &err), KAP_OK);
    assert_int_equal(done_ok, 10000);
    assert_int_equal(count(db), 10000);
    assert_true(kap_db_stats(db).commits < 5000);
    kap_db_close(db);
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
    assert_int_equal(count(db), 10000);
    kap_db_close(db);
}

TEST_WITH(test_an_operation_fails_alone_and_whole, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    struct kap_db *db;
    done_ok = done_failed = 0;
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
    insert(db, 1, "one");
    insert_two(db, 2, "two", NULL);
    insert_two(db, 3, "three", "four");
    assert_int_equal(kap_db_flush(db, &err), KAP_EIO);
    assert_int_equal(done_ok, 2);
    assert_int_equal(done_failed, 1);
    assert_int_equal(count(db), 3);
    kap_db_close(db);
}

TEST_WITH(test_migrates_and_refuses_newer, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    struct kap_db *db;
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
    insert(db, 1, "one");
    kap_db_close(db);
    assert_int_equal(kap_db_open(path, &schema2, &db, &err), KAP_OK);
    int n = 0;
    assert_int_equal(kap_db_read(db, "SELECT w FROM t", NULL, 0, count_row, &n, &err), KAP_OK);
    assert_int_equal(n, 1);
    kap_db_close(db);
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_ESTATE);
    assert_non_null(strstr(err.msg, "a.db"));
    assert_non_null(strstr(err.msg, "newer version"));
}

/* The log beside a database holds the same secrets. */
TEST_WITH(test_nobody_else_may_read_it, make_test_dir, drop_test_dir)
{
    static const char *const names[] = { "t.db", "t.db-wal" };
    char path[2][PATH_MAX];
    struct stat st;
    for (int i = 0; i < 2; i++)
        snprintf(path[i], sizeof path[i], "%s/%s", test_dir, names[i]);
    for (int again = 0; again < 2; again++) {
        struct kap_db *db;
        assert_int_equal(kap_db_open(path[0], &schema1, &db, NULL), KAP_OK);
        insert(db, again, "secret");
        assert_int_equal(kap_db_flush(db, NULL), KAP_OK);
        for (int i = 0; i < 2; i++) {
            assert_int_equal(stat(path[i], &st), 0);
            assert_int_equal(st.st_mode & 0777, 0600);
        }
        kap_db_close(db);
        assert_int_equal(chmod(path[0], 0644), 0); /* as an earlier version left it */
    }
}

TEST_WITH(test_damaged_and_locked_files_are_named, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    struct kap_db *db, *second;
    write_test_file("a.db",
                    "this is not a database, it is a text that is long enough to be looked at as a header.....");
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_EIO);
    assert_non_null(strstr(err.msg, "a.db is damaged"));
    unlink(path);
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
    assert_int_equal(kap_db_open(path, &schema1, &second, &err), KAP_ESTATE);
    assert_non_null(strstr(err.msg, "a.db is locked"));
    kap_db_close(db);
}

/* The child reports each answered write on a pipe and is killed in the middle: all that was reported must be
 * there. */
TEST_WITH(test_answered_writes_survive_a_kill, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    int64_t base = 0;
    for (int round = 0; round < 5; round++) {
        int fds[2];
        assert_int_equal(pipe(fds), 0);
        const pid_t child = fork();
        if (child == 0) {
            struct kap_db *db;
            if (kap_db_open(path, &schema1, &db, &err) != KAP_OK)
                _exit(1);
            for (int64_t k = base;; k++) {
                done_ok = 0;
                insert(db, k, "value");
                while (!done_ok)
                    usleep(50);
                if (write(fds[1], &k, sizeof k) != sizeof k)
                    _exit(1);
            }
        }
        close(fds[1]);
        int64_t last = base - 1, k;
        for (int i = 0; i < 40 && read(fds[0], &k, sizeof k) == sizeof k; i++)
            last = k;
        kill(child, SIGKILL);
        waitpid(child, NULL, 0);
        while (read(fds[0], &k, sizeof k) == sizeof k)
            last = k;
        close(fds[0]);
        struct kap_db *db;
        assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
        const int n = count(db);
        assert_true(n >= last + 1);
        assert_true(last >= base);
        base = n;
        kap_db_close(db);
    }
}

static bool turns(struct kap_db *db, bool failing)
{
    for (int i = 0; i < 20000 && kap_db_is_failing(db) != failing; i++)
        usleep(1000);
    return kap_db_is_failing(db) == failing;
}

/* The disk is full (simulated by a limit of the file size), then it is not: callers that wait get an error, and all
 * other operations are done later, in their order. */
TEST_WITH(a_full_disk_is_reported_and_got_over, make_test_dir, drop_test_dir)
{
    struct kap_db *db = NULL;
    struct kap_error err;
    signal(SIGXFSZ, SIG_IGN);
    KAP_AUTO_FREE char *path = test_path("x.db");
    assert_int_equal(kap_db_open(path, &schema1, &db, &err), KAP_OK);
    done_ok = done_failed = 0;
    insert(db, 1, "before");
    assert_int_equal(kap_db_flush(db, &err), KAP_OK);
    assert_false(kap_db_is_failing(db));

    limit_files(4096);
    insert(db, 2, "refused");
    const struct kap_db_value three[] = { kap_db_int(3), kap_db_blob(KAP_STR("kept")) };
    kap_db_run(db, &(struct kap_db_operation){ .steps = &(struct kap_db_step){ INSERT, 2, three }, .n = 1 });
    assert_true(turns(db, true));
    assert_int_equal(kap_db_flush(db, &err), KAP_EIO);
    assert_int_equal(done_ok, 1);
    assert_int_equal(done_failed, 1);
    assert_true(kap_db_stats(db).failing);
    insert(db, 2, "refused with the next attempt");
    for (int i = 0; i < 10000 && done_failed < 2; i++)
        usleep(1000);
    assert_int_equal(done_failed, 2);
    assert_true(kap_db_is_failing(db));

    limit_files(RLIM_INFINITY);
    assert_true(turns(db, false));
    insert(db, 4, "after");
    (void)kap_db_flush(db, &err); /* returns the earlier failure */
    assert_int_equal(kap_db_flush(db, &err), KAP_OK);
    assert_int_equal(done_ok, 2);
    int n = 0;
    assert_int_equal(kap_db_read(db, "SELECT k FROM t WHERE k IN (1, 3, 4)", NULL, 0, count_row, &n, &err), KAP_OK);
    assert_int_equal(n, 3);
    n = 0;
    assert_int_equal(kap_db_read(db, "SELECT k FROM t", NULL, 0, count_row, &n, &err), KAP_OK);
    assert_int_equal(n, 3);

    /* With nothing to be written it finds out by itself; and it closes while nothing can be written. */
    limit_files(4096);
    insert(db, 5, "refused");
    assert_true(turns(db, true));
    limit_files(RLIM_INFINITY);
    assert_true(turns(db, false));
    limit_files(4096);
    kap_db_run(db, &(struct kap_db_operation){ .steps = &(struct kap_db_step){ INSERT, 2, three }, .n = 1 });
    kap_db_close(db);
    limit_files(RLIM_INFINITY);
    signal(SIGXFSZ, SIG_DFL);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
