/* Tests that the file `members` is read in both of its versions, and that damage is noticed. */
#include "cluster/membership/member_file.h"

#include "test.h"
#include "../../storage/dir.h"

#include "base/numbers/random.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"

static struct kap_member_file read_bytes(const struct kap_buf *bytes, struct kap_arena *arena)
{
    KAP_AUTO_FREE char *path = test_path(KAP_MEMBER_FILE);
    struct kap_error err;
    OK(kap_file_replace(path, kap_buf_str(bytes), &err), &err);
    return kap_member_file_read(test_dir, arena);
}

static void write_example(void)
{
    const struct kap_catalog_config config = { .self = KAP_STR("a"), .clock = &kap_clock_system };
    const struct kap_catalog_entry entries[] = {
        { .kind = KAP_CATALOG_MEMBER,
          .id = KAP_STR("a"),
          .blob = KAP_STR("entry"),
          .stamp = 5,
          .origin = KAP_STR("a") },
        { .kind = KAP_CATALOG_MEMBER, .id = KAP_STR("b"), .deleted = true, .stamp = 6, .origin = KAP_STR("a") },
        { .kind = KAP_CATALOG_KEYRING,
          .id = KAP_STR("k"),
          .blob = KAP_STR("keys"),
          .stamp = 7,
          .origin = KAP_STR("a") },
        { .kind = KAP_CATALOG_TASK, .id = KAP_STR("t"), .blob = KAP_STR("task"), .stamp = 8, .origin = KAP_STR("a") },
    };
    struct kap_catalog *catalog = kap_catalog_new(&config, &(struct kap_catalog_io){ 0 });
    for (size_t i = 0; i < KAP_COUNT(entries); i++)
        kap_catalog_load(catalog, &entries[i]);
    kap_member_file_write(test_dir, catalog, &(struct kap_member_ip){ KAP_STR("a"), { .ip = { 10, 0, 0, 7 }, .n = 4 } },
                          1);
    kap_catalog_free(catalog);
}

TEST(the_file_has_members_tombstones_keys_and_addresses)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    write_example();
    const struct kap_member_file file = kap_member_file_read(test_dir, arena);
    assert_int_equal(file.nrows, 3);
    assert_true(kap_member_file_has_member(&file, "a"));
    assert_false(kap_member_file_has_member(&file, "b"));
    assert_true(file.rows[1].deleted);
    assert_int_equal(file.rows[2].kind, KAP_CATALOG_KEYRING);
    STR_EQ(file.rows[2].blob, "keys");
    assert_int_equal(file.nips, 1);
    assert_int_equal(file.ips[0].ip.ip[3], 7);
}

TEST(version_0_is_a_catalog_message_without_kinds)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    Kap__Rpc__CatalogEntry entry = KAP__RPC__CATALOG_ENTRY__INIT, *entries[] = { &entry };
    Kap__Rpc__CatalogMessage message = KAP__RPC__CATALOG_MESSAGE__INIT;
    entry.id = kap_pb(KAP_STR("a"));
    entry.stamp = 5;
    message.entries = entries;
    message.n_entries = 1;
    kap_rpc_pack(&bytes, &message.base);
    message.digest = kap_str_hash(kap_buf_str(&bytes)) | 1;
    kap_buf_reset(&bytes);
    kap_rpc_pack(&bytes, &message.base);
    const struct kap_member_file file = read_bytes(&bytes, arena);
    assert_true(kap_member_file_has_member(&file, "a"));
    assert_int_equal(file.rows[0].kind, KAP_CATALOG_MEMBER);
    assert_int_equal(file.rows[0].stamp, 5);
}

TEST(a_file_with_two_changed_bytes_counts_as_damaged)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_FREE char *path = test_path(KAP_MEMBER_FILE);
    struct kap_random random;
    kap_random_seed(&random, 1);
    for (int i = 0; i < 30; i++) {
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        write_example();
        assert_int_equal(kap_data_read_file(path, 4096, &bytes, NULL), KAP_OK);
        const size_t at = kap_random_below(&random, bytes.n - 1);
        for (size_t k = at; k < at + 2; k++)
            bytes.p[k] ^= (char)(1 + kap_random_below(&random, 127));
        const struct kap_member_file file = read_bytes(&bytes, arena);
        assert_true(file.is_damaged);
        assert_int_equal(file.nrows + file.nips, 0);
    }
}

int main(void)
{
    return run_all_tests(make_test_dir, drop_test_dir);
}
