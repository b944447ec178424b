#include "storage/identity.h"

#include "dir.h"

#include <limits.h>
#include <sys/stat.h>

TEST_WITH(test_makes_ids_once, make_test_dir, drop_test_dir)
{
    struct kap_error err;
    struct kap_identity a, b;
    assert_int_equal(kap_identity_open(test_dir, &a, &err), KAP_OK);
    assert_true(kap_uuid_valid(kap_str(a.server_id)));
    assert_true(kap_uuid_valid(kap_str(a.cluster_id)));
    assert_string_not_equal(a.server_id, a.cluster_id);
    kap_identity_close(&a);
    assert_int_equal(kap_identity_open(test_dir, &b, &err), KAP_OK);
    assert_string_equal(a.server_id, b.server_id);
    assert_string_equal(a.cluster_id, b.cluster_id);
    kap_identity_close(&b);
}

static mode_t mode_of(const char *name)
{
    struct stat st;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", test_dir, name);
    assert_int_equal(stat(path, &st), 0);
    return st.st_mode & 0777;
}

TEST_WITH(test_a_new_folder_is_for_its_user_alone, make_test_dir, drop_test_dir)
{
    struct kap_error err;
    struct kap_identity id;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/var", test_dir);
    assert_int_equal(kap_identity_open(path, &id, &err), KAP_OK);
    kap_identity_close(&id);
    assert_int_equal(mode_of("var"), 0700);
    static const char *const names[] = { "var/server.id", "var/cluster.id", "var/kapacitord.lock", "var/ids.copy",
                                         "var" };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        snprintf(path, sizeof path, "%s/%s", test_dir, names[i]);
        assert_int_equal(remove(path), 0);
    }
}

TEST_WITH(test_adopts_existing_files, make_test_dir, drop_test_dir)
{
    struct kap_error err;
    struct kap_identity id;
    write_test_file("server.id", "13eeefdd-41b5-453f-928e-cb9c55fd2a5d");
    write_test_file("cluster.id", "876ddfb4-1879-4f40-87e2-4080c04d3096\n");
    assert_int_equal(kap_identity_open(test_dir, &id, &err), KAP_OK);
    assert_string_equal(id.server_id, "13eeefdd-41b5-453f-928e-cb9c55fd2a5d");
    assert_string_equal(id.cluster_id, "876ddfb4-1879-4f40-87e2-4080c04d3096");
    kap_identity_close(&id);
}

TEST_WITH(test_a_damaged_id_is_restored_from_the_copy, make_test_dir, drop_test_dir)
{
    static const char *const names[] = { "server.id", "cluster.id", "ids.copy" };
    struct kap_error err;
    struct kap_identity first, id;
    assert_int_equal(kap_identity_open(test_dir, &first, &err), KAP_OK);
    assert_int_equal(kap_identity_set_cluster_id(test_dir, &first, "876ddfb4-1879-4f40-87e2-4080c04d3096", &err),
                     KAP_OK);
    kap_identity_close(&first);
    for (size_t i = 0; i < 2 * KAP_COUNT(names); i++) {
        write_test_file(names[i % KAP_COUNT(names)], i < KAP_COUNT(names) ? "not an id" : "");
        assert_int_equal(kap_identity_open(test_dir, &id, &err), KAP_OK);
        kap_identity_close(&id);
        assert_string_equal(id.server_id, first.server_id);
        assert_string_equal(id.cluster_id, first.cluster_id);
        assert_false(id.is_lost);
    }
}

TEST_WITH(test_a_damaged_id_without_a_copy_is_lost, make_test_dir, drop_test_dir)
{
    struct kap_error err;
    struct kap_identity id;
    write_test_file("server.id", "not an id");
    assert_int_equal(kap_identity_open(test_dir, &id, &err), KAP_OK);
    kap_identity_close(&id);
    assert_true(id.is_lost);
    assert_true(kap_uuid_valid(kap_str(id.server_id)));
}

TEST_WITH(test_one_process_per_directory, make_test_dir, drop_test_dir)
{
    struct kap_error err;
    struct kap_identity a, b;
    assert_int_equal(kap_identity_open(test_dir, &a, &err), KAP_OK);
    assert_int_equal(kap_identity_open(test_dir, &b, &err), KAP_ESTATE);
    assert_non_null(strstr(err.msg, "in use"));
    kap_identity_close(&a);
    assert_int_equal(kap_identity_open(test_dir, &b, &err), KAP_OK);
    kap_identity_close(&b);
}

TEST_WITH(test_new_cluster_id_is_kept, make_test_dir, drop_test_dir)
{
    struct kap_error err;
    struct kap_identity id;
    assert_int_equal(kap_identity_open(test_dir, &id, &err), KAP_OK);
    assert_int_equal(kap_identity_set_cluster_id(test_dir, &id, "nonsense", &err), KAP_EINVAL);
    assert_int_equal(kap_identity_set_cluster_id(test_dir, &id, "876ddfb4-1879-4f40-87e2-4080c04d3096", &err), KAP_OK);
    kap_identity_close(&id);
    assert_int_equal(kap_identity_open(test_dir, &id, &err), KAP_OK);
    assert_string_equal(id.cluster_id, "876ddfb4-1879-4f40-87e2-4080c04d3096");
    kap_identity_close(&id);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
