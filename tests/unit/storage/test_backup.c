/* Backups: what is in them, how they come into the place of the definitions, and what is said of that. */
#include "test.h"
#include "dir.h"

#include "storage/backup_alerts.h"
#include "storage/catalog_db.h"
#include "storage/restore.h"

static void note(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str state)
{
    kap_buf_addf(ctx, "%.*s/%.*s=%.*s;", KAP_STR_ARG(topic), KAP_STR_ARG(id), KAP_STR_ARG(state));
}

static void make_backup(const char *path, bool with_alerts)
{
    struct kap_error err;
    struct kap_catalog_db *db;
    OK(kap_catalog_db_open(test_dir, &db, &err), &err);
    OK(kap_catalog_db_copy(db, path, &err), &err);
    kap_catalog_db_close(db);
    for (int i = 0; with_alerts && i < 2; i++) { /* of a backup that was restored: the newer table counts */
        struct kap_backup_alerts *b;
        OK(kap_backup_alerts_begin(path, &b, &err), &err);
        kap_backup_alerts_add(b, KAP_STR("disk"), KAP_STR("a"), KAP_STR("x"));
        kap_backup_alerts_add(b, KAP_STR("disk"), KAP_STR(""), KAP_STR(""));
        OK(kap_backup_alerts_end(b, &err), &err);
    }
}

static void expect_alerts(const char *want)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    struct kap_error err;
    OK(kap_backup_alerts_read(test_dir, note, &got, &err), &err);
    STR_EQ(kap_buf_str(&got), want);
}

static void remove_catalog(void)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -f %s/catalog.db*", test_dir);
    assert_int_equal(system(command), 0);
}

TEST(open_alerts_come_along)
{
    KAP_AUTO_FREE char *path = test_path("with.db"), *catalog = test_path("catalog.db");
    struct kap_error err;
    struct kap_catalog_db *db;
    bool kept;
    make_backup(path, true);
    assert_false(kap_restore_is_backup(catalog));
    OK(kap_restore(test_dir, path, NULL, &kept, &err), &err);
    assert_true(kept);
    assert_true(kap_restore_is_backup(catalog));
    expect_alerts("disk/a=x;disk/=;");
    assert_true(kap_restore_is_backup(catalog)); /* a start that is cut off does it again */
    kap_backup_alerts_drop(test_dir);
    expect_alerts("");
    OK(kap_catalog_db_open(test_dir, &db, &err), &err);
    kap_catalog_db_close(db);
    assert_false(kap_restore_is_backup(catalog));
}

TEST(a_backup_of_an_earlier_version_has_none)
{
    KAP_AUTO_FREE char *path = test_path("without.db");
    struct kap_error err;
    bool kept;
    remove_catalog();
    make_backup(path, false);
    remove_catalog();
    OK(kap_restore(test_dir, path, NULL, &kept, &err), &err);
    assert_false(kept);
    expect_alerts("");
}

int main(void)
{
    return run_all_tests(make_test_dir, drop_test_dir);
}
