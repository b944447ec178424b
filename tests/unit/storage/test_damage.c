#include "storage/damage.h"

#include "base/containers/buf.h"
#include "dir.h"

#include <glob.h>

static void add_line(void *ctx, const char *text)
{
    kap_buf_addf(ctx, "%s\n", text);
}

static char *reports(void)
{
    struct kap_buf all = { 0 };
    kap_buf_adds(&all, "\n");
    kap_damage_each(add_line, &all);
    return kap_buf_take(&all);
}

static size_t count_reports(void)
{
    KAP_AUTO_FREE char *all = reports();
    size_t n = 0;
    for (const char *p = all + 1; *p; p++)
        n += *p == '\n';
    return n;
}

/* The copy of a file, of which there must be one. */
static void expect_copy(const char *name, const char *content)
{
    glob_t found;
    char text[64] = "";
    KAP_AUTO_FREE char *pattern = kap_asprintf("%s/damaged/%s.????????", test_dir, name);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, 1);
    FILE *f = fopen(found.gl_pathv[0], "r");
    assert_non_null(fgets(text, sizeof text, f));
    fclose(f);
    globfree(&found);
    assert_string_equal(text, content);
}

TEST_WITH(test_a_copy_is_kept_once_and_reported_until_it_is_deleted, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db"), *folder = test_path("damaged");
    kap_damage_begin(test_dir);
    assert_int_equal(count_reports(), 0);
    write_test_file("a.db", "garbage");
    kap_damage_copy(path, "%d records are lost", 2);
    kap_damage_copy(path, "%d records are lost", 2);
    assert_int_equal(access(path, F_OK), 0);
    expect_copy("a.db", "garbage");
    kap_damage_begin(test_dir); /* as after a restart */
    KAP_AUTO_FREE char *text = reports();
    assert_int_equal(count_reports(), 1);
    assert_non_null(strstr(text, "\na.db was found damaged at 2"));
    assert_non_null(strstr(text, "Z: 2 records are lost. Check the disk, then delete /"));
    assert_int_equal(remove_tree(folder), 0);
    assert_int_equal(count_reports(), 0);
}

TEST_WITH(test_a_file_is_moved_or_was_missing, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *folder = test_path("audit"), *path = test_path("audit/1"), *missing = test_path("gone");
    kap_damage_begin(test_dir);
    assert_int_equal(mkdir(folder, 0700), 0);
    write_test_file("audit/1", "garbage");
    assert_true(kap_damage_move(path, "all is lost"));
    assert_int_not_equal(access(path, F_OK), 0);
    expect_copy("audit-1", "garbage");
    assert_true(kap_damage_move(missing, "it is missing"));
    assert_int_equal(count_reports(), 2);
}

TEST_WITH(test_the_number_of_reports_is_limited, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db"), *pattern = test_path("damaged/*");
    glob_t found;
    kap_damage_begin(test_dir);
    for (int i = 0; i < KAP_DAMAGE_KEPT + 5; i++) {
        KAP_AUTO_FREE char *text = kap_asprintf("%d", i);
        write_test_file("a.db", text);
        kap_damage_copy(path, "loss %d", i);
    }
    KAP_AUTO_FREE char *text = reports();
    assert_int_equal(count_reports(), KAP_DAMAGE_KEPT);
    assert_non_null(strstr(text, "loss 54."));
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, 2 * KAP_DAMAGE_KEPT);
    globfree(&found);
}

/* The last test: such a report stays until the process ends. */
TEST_WITH(test_damage_is_reported_while_the_disk_is_full, make_test_dir, drop_test_dir)
{
    KAP_AUTO_FREE char *path = test_path("a.db");
    kap_damage_begin(test_dir);
    write_test_file("a.db", "garbage");
    limit_files(0);
    kap_damage_copy(path, "all is lost");
    limit_files(RLIM_INFINITY);
    KAP_AUTO_FREE char *text = reports();
    assert_non_null(strstr(text, ": all is lost\n"));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
