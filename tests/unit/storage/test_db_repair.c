/* A catalog is damaged at every page, and in its log. A failure prints its seed. */
#include "storage/catalog_db.h"

#include "base/containers/buf.h"
#include "base/logging/log.h"
#include "base/numbers/random.h"
#include "base/text/text.h"
#include "dir.h"
#include "storage/salvage.h"

#include <sqlite3.h>

enum { ROWS = 120, PAGE = 4096, FRAME = 24 + PAGE, ROWS_OF_A_PAGE = 20, LONG_BYTES = 9000 };

static void blob_of(int number, struct kap_buf *out)
{
    kap_buf_reset(out);
    while (out->n < (number % 40 == 7 ? LONG_BYTES : 200))
        kap_buf_addf(out, "row %d.", number);
}

static void read_file(const char *name, struct kap_buf *out)
{
    KAP_AUTO_FREE char *path = test_path(name);
    assert_int_equal(kap_data_read_file(path, 16 << 20, out, NULL), KAP_OK);
}

static void write_file(const char *name, struct kap_str bytes)
{
    KAP_AUTO_FREE char *path = test_path(name);
    FILE *f = fopen(path, "w");
    assert_int_equal(bytes.n ? fwrite(bytes.p, 1, bytes.n, f) : 0, bytes.n);
    fclose(f);
}

struct files {
    struct kap_buf db, log;
};

static void copy_on_store_thread(void *ctx, uint64_t token, enum kap_status status, const struct kap_error *err)
{
    struct files *f = ctx;
    read_file("catalog.db", &f->db);
    read_file("catalog.db-wal", &f->log);
}

/* The files after a clean stop, or as a crash leaves them after the last commit. */
static struct files make_files(bool crashes)
{
    struct kap_catalog_db *db;
    struct files f = { 0 };
    KAP_AUTO_BUF struct kap_buf blob = { 0 };
    assert_int_equal(kap_catalog_db_open(test_dir, &db, NULL), KAP_OK);
    for (int i = 0; i < ROWS; i++) {
        KAP_AUTO_FREE char *id = kap_asprintf("%03d", i);
        blob_of(i, &blob);
        const struct kap_catalog_row row = {
            .id = kap_str(id), .blob = kap_buf_str(&blob), .origin = KAP_STR("m"), .stamp = (uint64_t)i << 40
        };
        kap_catalog_db_put(db, &row, crashes && i == ROWS - 1 ? copy_on_store_thread : NULL, &f, 0);
        if (i % 10 == 9)
            assert_int_equal(kap_catalog_db_flush(db, NULL), KAP_OK);
    }
    kap_catalog_db_close(db);
    if (!crashes)
        read_file("catalog.db", &f.db);
    return f;
}

static void files_done(struct files *f)
{
    kap_buf_done(&f->db);
    kap_buf_done(&f->log);
}

static void check_row(void *ctx, const struct kap_catalog_row *row)
{
    KAP_AUTO_BUF struct kap_buf blob = { 0 };
    int64_t number;
    assert_true(kap_str_to_i64(row->id, &number));
    blob_of((int)number, &blob);
    assert_true(kap_str_eq(row->blob, kap_buf_str(&blob)));
    assert_int_equal(row->stamp, (uint64_t)number << 40);
    ++*(int *)ctx;
}

/* Returns the number of rows, all of which are as they were written. None is lost without a repair, which is reported. */
static int rows_after(struct kap_str db_bytes, struct kap_str log_bytes, bool *ret_repaired)
{
    struct kap_catalog_db *db;
    struct kap_error err;
    uint64_t watermark;
    int rows = 0;
    write_file("catalog.db", db_bytes);
    write_file("catalog.db-wal", log_bytes);
    if (kap_catalog_db_repair(test_dir, "", ret_repaired, &err) != KAP_OK ||
        kap_catalog_db_open(test_dir, &db, &err) != KAP_OK ||
        kap_catalog_db_load(db, check_row, &rows, &watermark, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    else
        kap_catalog_db_close(db);
    assert_true(*ret_repaired || rows == ROWS);
    return rows;
}

/* `n` bytes at `at` become random, or zeros. */
static struct kap_str damaged(const struct kap_buf *bytes, size_t at, size_t n, struct kap_random *random,
                              struct kap_buf *out)
{
    kap_buf_reset(out);
    kap_buf_add(out, kap_buf_str(bytes));
    for (size_t i = at; i < KAP_MIN(at + n, out->n); i++)
        out->p[i] = random ? (char)kap_random_u64(random) : 0;
    return kap_buf_str(out);
}

static struct kap_random seeded(void)
{
    struct kap_random random;
    int64_t seed = 1;
    if (getenv("KAP_SEED"))
        kap_str_to_i64(kap_str(getenv("KAP_SEED")), &seed);
    print_message("KAP_SEED=%lld\n", (long long)seed);
    kap_random_seed(&random, (uint64_t)seed);
    return random;
}

TEST_WITH(test_intact_files_are_left_alone, make_test_dir, drop_test_dir)
{
    struct files f = make_files(true);
    bool repaired;
    assert_int_equal(rows_after(kap_buf_str(&f.db), kap_buf_str(&f.log), &repaired), ROWS);
    assert_false(repaired);
    kap_buf_addn(&f.log, "\0\0\0\2\0\0\0\0saltsaltchecksum", 24); /* a crash between a frame's header and its page */
    assert_int_equal(rows_after(kap_buf_str(&f.db), kap_buf_str(&f.log), &repaired), ROWS);
    assert_false(repaired);
    files_done(&f);
}

TEST_WITH(test_damage_costs_only_the_rows_that_it_hits, make_test_dir, drop_test_dir)
{
    struct files f = make_files(false);
    struct kap_random random = seeded();
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    bool repaired;
    for (size_t page = 0; page < f.db.n; page += PAGE) {
        const size_t at = page + PAGE / 4 + kap_random_below(&random, PAGE * 3 / 4 - 16);
        assert_in_range(rows_after(damaged(&f.db, at, 16, &random, &b), KAP_STR(""), &repaired), ROWS - 2, ROWS);
        assert_in_range(
            rows_after(damaged(&f.db, page + kap_random_below(&random, 100), 16, &random, &b), KAP_STR(""), &repaired),
            ROWS - ROWS_OF_A_PAGE, ROWS);
        assert_in_range(rows_after(damaged(&f.db, page, PAGE, NULL, &b), KAP_STR(""), &repaired), ROWS - ROWS_OF_A_PAGE,
                        ROWS);
    }
    for (size_t at = 0; at < 100; at++) /* the header of the file, with its version */
        assert_int_equal(rows_after(damaged(&f.db, at, 16, &random, &b), KAP_STR(""), &repaired), ROWS);
    assert_int_equal(rows_after(damaged(&f.db, 0, PAGE, NULL, &b), KAP_STR(""), &repaired), ROWS);
    assert_in_range(rows_after(kap_strn(f.db.p, f.db.n / 2), KAP_STR(""), &repaired), ROWS / 8, ROWS - 1);
    assert_int_equal(rows_after(KAP_STR(""), KAP_STR(""), &repaired), 0);
    files_done(&f);
}

TEST_WITH(test_frames_behind_a_damaged_one_are_kept, make_test_dir, drop_test_dir)
{
    struct files f = make_files(true);
    struct kap_random random = seeded();
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str db = kap_buf_str(&f.db);
    bool repaired;
    for (size_t at = 32; at < f.log.n; at += FRAME * (1 + kap_random_below(&random, 4))) {
        const struct kap_str log = damaged(&f.log, at + kap_random_below(&random, FRAME - 16), 16, &random, &b);
        assert_in_range(rows_after(db, log, &repaired), ROWS - 2 * ROWS_OF_A_PAGE, ROWS);
        assert_true(repaired);
    }
    assert_in_range(rows_after(db, damaged(&f.log, 0, 16, NULL, &b), &repaired), ROWS, ROWS);
    assert_in_range(rows_after(db, damaged(&f.log, f.log.n - 64, 64, NULL, &b), &repaired), ROWS - 10, ROWS);
    assert_in_range(rows_after(db, kap_strn(f.log.p, f.log.n - 100), &repaired), ROWS - 10, ROWS);
    files_done(&f);
}

/* No later commit shows that this frame belongs to the log. */
TEST_WITH(test_damage_to_the_header_of_the_last_frame_is_reported, make_test_dir, drop_test_dir)
{
    struct files f = make_files(true);
    struct kap_random random = seeded();
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_FREE char *path = test_path("catalog.db");
    const size_t last = f.log.n - FRAME;
    bool repaired;
    for (size_t at = last - 12; at < last + 24; at += 4) {
        (void)rows_after(kap_buf_str(&f.db), damaged(&f.log, at, 16, &random, &b), &repaired);
        assert_true(repaired);
        write_file("catalog.db-wal", damaged(&f.log, at, 16, NULL, &b));
        assert_int_equal(kap_salvage_log_is_damaged(path),
                         at != last + 8); /* as in a commit that a crash has interrupted */
    }
    files_done(&f);
}

TEST_WITH(test_frames_of_an_earlier_log_are_no_damage, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("other.db");
    sqlite3 *db;
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "PRAGMA journal_mode=WAL; CREATE TABLE t (x)", NULL, NULL, NULL), SQLITE_OK);
    for (int commits = 8; commits > 0; commits /= 2) {
        for (int i = 0; i < commits; i++)
            assert_int_equal(sqlite3_exec(db, "INSERT INTO t VALUES (1)", NULL, NULL, NULL), SQLITE_OK);
        assert_false(kap_salvage_log_is_damaged(path));
        assert_int_equal(sqlite3_exec(db, "PRAGMA wal_checkpoint(RESTART)", NULL, NULL, NULL), SQLITE_OK);
    }
    sqlite3_close(db);
}

TEST_WITH(test_a_catalog_without_checksums_gets_them, make_test_dir, drop_test_dir)
{
    struct files f = make_files(false);
    KAP_AUTO_FREE char *path = test_path("catalog.db");
    sqlite3 *db;
    bool repaired;
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "ALTER TABLE entry DROP sum; ALTER TABLE setting DROP sum; PRAGMA user_version=1",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    sqlite3_close(db);
    for (int start = 0; start < 2; start++) {
        kap_buf_reset(&f.db);
        read_file("catalog.db", &f.db);
        assert_int_equal(rows_after(kap_buf_str(&f.db), KAP_STR(""), &repaired), ROWS);
        assert_false(repaired);
    }
    files_done(&f);
}

int main(void)
{
    kap_log_set_level(KAP_LOG_OFF);
    return run_all_tests(NULL, NULL);
}
