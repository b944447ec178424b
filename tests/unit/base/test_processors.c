/* The processors of a process, with folders that are laid out as those of control groups are. */
#include "storage/dir.h"

#include "base/numbers/random.h"
#include "base/system/cgroup.h"
#include "base/system/files.h"
#include "base/system/processors.h"

#include <limits.h>
#include <sched.h>

#define IN_FOLDER(name) TEST_WITH(name, make_test_dir, drop_test_dir)

static void write_value(const char *group, const char *name, const char *text)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/c g/%s", test_dir, group);
    KAP_AUTO_FREE char *file = kap_asprintf("c g/%s/%s", group, name);
    struct kap_error err;
    OK(kap_make_folder(folder, 0700, &err), &err);
    write_test_file(file, text);
}

static unsigned read_quota(const char *groups, const char *root, const char *type)
{
    KAP_AUTO_FREE char *mounts = kap_asprintf("22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"
                                              "30 22 0:26 %s %s/c\\040g rw,nosuid shared:4 master:2 - %s\n",
                                              root, test_dir, type);
    write_test_file("mountinfo", mounts);
    write_test_file("cgroup", groups);
    return kap_read_processor_quota(test_dir);
}

static const char v2[] = "cgroup2 cgroup2 rw,nsdelegate", v1[] = "cgroup cgroup rw,cpu,cpuacct";

IN_FOLDER(a_quota_is_rounded_up)
{
    static const struct {
        const char *text;
        unsigned processors;
    } cases[] = { { "200000 100000\n", 2 }, { "250000 100000\n", 3 },
                  { "1000 100000\n", 1 },   { "max 100000\n", UINT_MAX },
                  { "100 0\n", UINT_MAX },  { "9223372036854775807 1\n", UINT_MAX },
                  { "", UINT_MAX } };
    assert_int_equal(kap_read_processor_quota(test_dir), UINT_MAX);
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        write_value(".", "cpu.max", cases[i].text);
        assert_int_equal(read_quota("0::/\n", "/", v2), cases[i].processors);
    }
}

IN_FOLDER(the_smallest_limit_on_memory_counts)
{
    write_value("pod", "memory.max", "8589934592\n");
    write_value("pod/a", "memory.max", "max\n");
    write_value("pod/a", "memory.limit_in_bytes", "4096\n");
    (void)read_quota("0::/pod/a\n", "/", v2);
    assert_int_equal(kap_read_memory_quota(test_dir), 8589934592);
    write_value("pod/a", "memory.high", "1048576\n");
    assert_int_equal(kap_read_memory_quota(test_dir), 1048576);
    (void)read_quota("5:cpu:/\n4:memory:/pod/a\n", "/", "cgroup cgroup rw,memory");
    assert_int_equal(kap_read_memory_quota(test_dir), 4096);
    (void)read_quota("5:cpu:/pod/a\n", "/", v1);
    assert_int_equal(kap_read_memory_quota(test_dir), UINT64_MAX);
}

IN_FOLDER(the_smallest_quota_of_nested_groups_counts)
{
    write_value(".", "cpu.max", "800000 100000\n");
    write_value("pod", "cpu.max", "300000 100000\n");
    write_value("pod/a:b", "cpu.max", "100000 50000\n");
    write_value("pod/free", "cpu.max", "max 100000\n");
    write_value("pod/free/wide", "cpu.max", "600000 100000\n");
    assert_int_equal(read_quota("0::/pod/a:b\n", "/", v2), 2);
    assert_int_equal(read_quota("0::/pod/free/wide\n", "/", v2), 3);
    assert_int_equal(read_quota("0::/../other\n", "/", v2), UINT_MAX);
}

IN_FOLDER(a_container_of_version_1_has_its_group_at_the_mount_point)
{
    static const char groups[] = "5:cpuset:/other\n3:cpu,cpuacct:/docker/a\\x2db/in\n0::/\n";
    write_value(".", "cpu.cfs_quota_us", "400000\n");
    write_value(".", "cpu.cfs_period_us", "100000\n");
    write_value("in", "cpu.cfs_quota_us", "-1\n");
    write_value("in", "cpu.cfs_period_us", "50000\n");
    assert_int_equal(read_quota(groups, "/docker/a\\134x2db", v1), 4);
    write_value("in", "cpu.cfs_quota_us", "100000\n");
    assert_int_equal(read_quota(groups, "/docker/a\\134x2db", v1), 2);
    assert_int_equal(read_quota(groups, "/docker/a", v1), UINT_MAX);
    assert_int_equal(read_quota(groups, "/", "cgroup cgroup rw,cpuset"), UINT_MAX);
}

IN_FOLDER(damaged_lines_give_the_quota_or_none)
{
    struct kap_random r;
    kap_random_seed(&r, 1);
    write_value("b", "cpu.max", "200000 100000\n");
    for (int run = 0; run < 200; run++) {
        char texts[][16] = { "0::/a/b\n", "/\\141", "cgroup2 none rw" };
        char *text = texts[run % 3];
        text[kap_random_below(&r, strlen(text))] = "\\:-\n,"[kap_random_below(&r, 6)];
        const unsigned quota = read_quota(texts[0], texts[1], texts[2]);
        assert_true(quota == 2 || quota == UINT_MAX);
    }
}

TEST(the_affinity_limits_the_processors)
{
    cpu_set_t before, one;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_getaffinity(0, sizeof before, &before), 0);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(kap_count_processors(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof before, &before), 0);
    assert_int_equal(kap_count_processors(),
                     KAP_MIN((unsigned)CPU_COUNT(&before), kap_read_processor_quota("/proc/self")));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
