/* The syncs on which the guarantees for a power cut depend. This program's fsync(), fdatasync(), syncfs() and rename() take
 * the place of the C library's. They record each call, and pass it on to the kernel. */
#include "test.h"
#include "dir.h"

#include "base/system/files.h"
#include "base/time/duration.h"
#include "net/influxdb/write_queue/spool.h"
#include "storage/db.h"
#include "storage/redo.h"
#include "storage/seglog.h"
#include "storage/write_behind.h"
#include "tasks/checkpoints/checkpoint.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>

static pthread_mutex_t calls_lock = PTHREAD_MUTEX_INITIALIZER;
static char
    calls[8192]; /* such as "sync a.new 5;rename a;sync folder;", where 5 is the size of the file at that time */

static void record_call(const char *call)
{
    pthread_mutex_lock(&calls_lock);
    const size_t n = strlen(calls);
    snprintf(calls + n, sizeof calls - n, "%s;", call);
    pthread_mutex_unlock(&calls_lock);
}

static int sync_and_record(long number, int fd)
{
    char link[64], path[PATH_MAX] = "", call[PATH_MAX + 64];
    struct stat file, folder;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || fstat(fd, &file) != 0 || stat(test_dir, &folder) != 0)
        abort();
    const int result = (int)syscall(number, fd);
    snprintf(call, sizeof call, "sync %s %lld", strrchr(path, '/') + 1, (long long)file.st_size);
    record_call(file.st_ino == folder.st_ino ? "sync folder" : call);
    return result;
}

int fsync(int fd)
{
    return sync_and_record(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return sync_and_record(SYS_fdatasync, fildes);
}

/* This call is not passed on, because it would wait for the files of all other programs. */
int syncfs(int fd)
{
    record_call("sync everything");
    return 0;
}

int rename(const char *old, const char *new)
{
    char call[PATH_MAX];
    snprintf(call, sizeof call, "rename %s", strrchr(new, '/') + 1);
    record_call(call);
    return renameat(AT_FDCWD, old, AT_FDCWD, new);
}

static void forget_calls(void)
{
    pthread_mutex_lock(&calls_lock);
    calls[0] = '\0';
    pthread_mutex_unlock(&calls_lock);
}

static int set_up(void **state)
{
    forget_calls();
    return make_test_dir(state);
}

/* Compares the calls since the previous comparison. No other thread may be running. */
static void assert_calls(const char *want)
{
    assert_string_equal(calls, want);
    forget_calls();
}

/* The text of a sync of the file with its present size. Owned. */
static char *describe_sync(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return kap_asprintf("sync %s %lld;", strrchr(path, '/') + 1, (long long)st.st_size);
}

/* Returns whether the file was synced after it had reached its present size. */
static bool is_synced(const char *name)
{
    KAP_AUTO_FREE char *path = test_path(name), *call = describe_sync(path);
    pthread_mutex_lock(&calls_lock);
    const bool is_found = strstr(calls, call) != NULL;
    pthread_mutex_unlock(&calls_lock);
    return is_found;
}

/* Waits up to 20 s, which is long enough for a busy machine. */
#define WAIT_UNTIL(condition) \
    for (int waited_ms = 0; !(condition); waited_ms++, usleep(1000)) \
        if (waited_ms == 20000) \
    fail_msg("%s is still false", #condition)

/* ---- files ---- */

TEST_WITH(a_replacement_syncs_the_file_then_renames_it_then_syncs_the_folder, set_up, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a");
    struct kap_error err;
    OK(kap_file_replace(path, KAP_STR("hello"), &err), &err);
    assert_calls("sync a.new 5;rename a;sync folder;");
}

TEST_WITH(a_copy_is_synced, set_up, drop_test_dir)
{
    KAP_AUTO_FREE char *from = test_path("a"), *to = test_path("b");
    struct kap_error err;
    write_test_file("a", "hello");
    OK(kap_file_copy(from, to, &err), &err);
    assert_calls("sync b 5;");
}

/* ---- databases ---- */

static const char *const migrations[] = { "CREATE TABLE t (v)" }, *const statements[] = { "INSERT INTO t VALUES (1)" };
static const struct kap_db_schema schema = { "test", migrations, 1, statements, 1 };
static const struct kap_db_step step = { 0 };
static const struct kap_db_operation insertion = { .steps = &step, .n = 1 };

static struct kap_db *open_db(void)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    struct kap_db *db;
    OK(kap_db_open(path, &schema, &db, &err), &err);
    return db;
}

/* SQLite syncs only the header of a new log by itself, so the size of the log tells the two syncs apart. */
static void assert_commits_are_synced(struct kap_db *db)
{
    struct kap_error err;
    for (int i = 0; i < 3; i++) {
        forget_calls();
        kap_db_run(db, &insertion);
        OK(kap_db_flush(db, &err), &err);
        WAIT_UNTIL(kap_db_is_synced(db));
        assert_true(is_synced("a.db-wal"));
    }
    kap_db_close(db);
}

TEST_WITH(the_log_of_sqlite_is_synced_after_each_commit, set_up, drop_test_dir)
{
    assert_commits_are_synced(open_db());
}

TEST_WITH(a_database_that_syncs_when_asked_is_settled_only_after_a_sync, set_up, drop_test_dir)
{
    struct kap_db *db = open_db();
    kap_db_sync_when_asked(db);
    assert_commits_are_synced(db);
}

TEST_WITH(the_redo_log_is_synced_on_request_and_before_it_changes_files, set_up, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("redo");
    struct kap_error err;
    struct kap_redo *redo;
    OK(kap_redo_open(path, statements, 1, &redo, &err), &err);
    for (uint64_t number = 1; number <= 2; number++) {
        forget_calls();
        kap_redo_add(redo, number, &step, 1);
        OK(kap_redo_write(redo, &err), &err);
        if (number == 1)
            assert_true(kap_redo_sync(redo));
        else
            kap_redo_switch_file(redo);
        assert_true(is_synced("redo1"));
    }
    kap_redo_close(redo, true);
}

TEST_WITH(an_operation_that_the_database_gets_later_is_synced_in_the_redo_log, set_up, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    struct kap_error err;
    struct kap_write_behind *behind;
    OK(kap_write_behind_open(path, &schema, (struct kap_write_behind_times){ .apply_ns = 60 * KAP_MINUTE }, &behind,
                             &err),
       &err);
    forget_calls();
    (void)kap_write_behind_run(behind, &insertion);
    OK(kap_write_behind_flush(behind, &err), &err);
    WAIT_UNTIL(is_synced("a.db-redo1"));
    kap_write_behind_close(behind);
}

/* ---- the segmented log ---- */

enum { RECORD_BYTES = 4 };

static struct kap_segment_record describe_record(const char *head)
{
    return (struct kap_segment_record){ .bytes = { head, RECORD_BYTES }, .time_ns = 1 };
}

/* A segment is full with two records. */
static void open_log(struct kap_seglog *log, const char *sealed_suffix)
{
    static struct kap_segment_format format = { .suffix = ".open", .first_line = "", .describe = describe_record };
    format.sealed_suffix = sealed_suffix;
    kap_seglog_init(
        log, test_dir,
        &(struct kap_seglog_options){ .format = &format, .max_bytes = UINT64_MAX, .segment_bytes = 2 * RECORD_BYTES });
}

static void write_records(struct kap_seglog *log, const char *records)
{
    struct kap_error err;
    kap_buf_adds(&log->waiting, records);
    kap_seglog_take_waiting(log);
    OK(kap_seglog_write(log, &err), &err);
}

TEST_WITH(a_sync_of_the_log_covers_its_records_and_the_name_of_a_new_segment, set_up, drop_test_dir)
{
    struct kap_seglog log;
    open_log(&log, NULL);
    write_records(&log, "aaaa");
    assert_true(kap_seglog_sync(&log));
    assert_calls("rename 00000001.open;sync 00000001.open 4;sync folder;");
    write_records(&log, "bbbb");
    assert_true(kap_seglog_sync(&log));
    assert_calls("sync 00000001.open 8;");
    kap_seglog_done(&log);
}

TEST_WITH(a_segment_is_synced_before_it_is_sealed, set_up, drop_test_dir)
{
    struct kap_seglog log;
    open_log(&log, ".log");
    write_records(&log, "aaaabbbbcccc");
    assert_calls("rename 00000001.open;sync 00000001.open 8;rename 00000001.log;rename 00000002.open;");
    kap_seglog_done(&log);
}

TEST_WITH(a_sync_of_a_queue_for_influxdb_also_covers_its_full_segments, set_up, drop_test_dir)
{
    const struct kap_spool_names names = { KAP_STR("default"), KAP_STR("db"), KAP_STR("rp") };
    const struct kap_spool_record record = { .points = 1,
                                             .raw_bytes = 1,
                                             .precision = KAP_STR("n"),
                                             .consistency = KAP_STR(""),
                                             .note = KAP_STR(""),
                                             .gzipped = KAP_STR("x") };
    struct kap_spool *spool = kap_spool_new(test_dir, &names, 1); /* Each record fills a segment. */
    struct kap_seglog_position at;
    struct kap_error err;
    for (int i = 0; i < 2; i++)
        OK(kap_spool_append(spool, &record, &at, &err), &err);
    kap_spool_sync(spool);
    kap_spool_close(spool);
    assert_true(is_synced("0000000000000001.seg"));
    assert_true(is_synced("0000000000000002.seg"));
}

/* ---- checkpoints ---- */

TEST_WITH(a_checkpoint_is_synced_then_renamed_then_its_folder_is_synced, set_up, drop_test_dir)
{
    KAP_AUTO_FREE char *temporary = NULL;
    struct kap_error err;
    OK(kap_checkpoint_write(test_dir, KAP_STR("cpu"), 1, KAP_STR("state"), 0, &temporary, &err), &err);
    KAP_AUTO_FREE char *call = describe_sync(temporary);
    assert_calls(call);
    OK(kap_checkpoint_commit(test_dir, KAP_STR("cpu"), temporary, &err), &err);
    assert_calls("rename cpu.checkpoint;sync folder;");
}

TEST_WITH(few_checkpoints_are_synced_one_by_one_and_many_together, set_up, drop_test_dir)
{
    char *paths[KAP_CHECKPOINT_FEW + 1];
    KAP_AUTO_BUF struct kap_buf each = { 0 };
    struct kap_error err;
    for (size_t i = 0; i < KAP_COUNT(paths); i++) {
        const char name[] = { (char)('a' + i), '\0' };
        write_test_file(name, "state");
        paths[i] = test_path(name);
        if (i < KAP_CHECKPOINT_FEW)
            kap_buf_addf(&each, "sync %s 5;", name);
    }
    OK(kap_checkpoint_sync(paths, KAP_CHECKPOINT_FEW, NULL, &err), &err);
    assert_calls(each.p);
    OK(kap_checkpoint_sync(paths, KAP_COUNT(paths), NULL, &err), &err);
    assert_calls("sync everything;");
    for (size_t i = 0; i < KAP_COUNT(paths); i++)
        kap_free(paths[i]);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
