#include "base/numbered_files.h"
#include "base/files.h"
#include "storage/dir.h"
#include "test.h"

#include <fcntl.h>

static const struct kap_numbering names[] = { { ".open" }, { ".log" } }, hex = { ".seg", .is_hex = true };

TEST(only_numbered_files_are_listed_in_order_and_once)
{
    const char *files[] = { "00000010.open",    "00000002.log", "00000010.log",         "3.log",
                            "00000004.log.new", "0000000a.log", "00000000000000ff.seg", "position" };
    size_t n;
    for (size_t i = 0; i < KAP_COUNT(files); i++)
        write_test_file(files[i], "");
    KAP_AUTO_FREE uint64_t *decimal = kap_numbered_list(test_dir, names, KAP_COUNT(names), &n);
    assert_true(n == 2 && decimal[0] == 2 && decimal[1] == 10);
    KAP_AUTO_FREE uint64_t *others = kap_numbered_list(test_dir, &hex, 1, &n);
    assert_true(n == 1 && others[0] == 255);
    assert_true(kap_numbered_remove(test_dir, hex, 255) && kap_numbered_remove(test_dir, names[1], 2));
    KAP_AUTO_FREE char *missing = test_path("missing");
    assert_null(kap_numbered_list(missing, names, 1, &n));
    assert_int_equal(n, 0);
}

TEST(a_full_disk_leaves_no_part_of_a_head_or_a_record)
{
    KAP_AUTO_FREE char *path = test_path("00000001.open");
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    int fd;
    limit_files(8);
    const enum kap_status long_head = kap_numbered_create(test_dir, names[0], 1, KAP_STR("a long head"), &fd, &err);
    const bool is_gone = fd == -1 && access(path, F_OK) != 0;
    const enum kap_status head = kap_numbered_create(test_dir, names[0], 1, KAP_STR("head"), &fd, &err);
    const enum kap_status long_record = kap_numbered_append(test_dir, &fd, 4, KAP_STR("record"), &err);
    limit_files(RLIM_INFINITY);
    assert_true(long_head == KAP_EIO && is_gone && head == KAP_OK && long_record == KAP_EIO);
    OK(kap_numbered_append(test_dir, &fd, 4, KAP_STR("!"), &err), &err);
    kap_close(&fd);
    fd = open(path, O_RDONLY);
    assert_true(kap_read_at(fd, 0, 100, &text));
    STR_EQ(kap_buf_str(&text), "head!");
    kap_close(&fd);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, make_test_dir, drop_test_dir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(only_numbered_files_are_listed_in_order_and_once),
        CASE(a_full_disk_leaves_no_part_of_a_head_or_a_record),
    };
    return RUN_TESTS(tests);
}
