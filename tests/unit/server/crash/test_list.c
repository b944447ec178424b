#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "server/crash/list.h"

#define DAY_NS (KAP_CRASHES_WINDOW_NS / 7)

static bool add_of(json_t *list, const char *member, int64_t time_ns, const char *version, const char *work)
{
    KAP_AUTO_FREE char *line = kap_asprintf(
        "{\"member\":\"%s\",\"time\":%lld,\"host\":\"h\",\"version\":\"%s\",\"cause\":\"SIGSEGV\",\"work\":[%s]}",
        member, (long long)time_ns, version, work);
    return kap_crash_list_merge(list, kap_str(line));
}

static bool add(json_t *list, const char *member, int64_t time_ns, const char *work)
{
    return add_of(list, member, time_ns, "1", work);
}

/* The names, each followed by a space. */
static void expect(const json_t *list, const char *self, const char *want)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    json_t *names = kap_crash_list_quarantined(list, self, "1"), *crash;
    const char *name;
    json_object_foreach(names, name, crash) kap_buf_addf(&got, "%s ", name);
    json_decref(names);
    STR_EQ(kap_buf_str(&got), want);
}

TEST(two_crashes_quarantine_their_innermost_common_work)
{
    json_t *list = json_array();
    add(list, "a", 1, "\"delivery/t/h/1\",\"handler/t/h\"");
    add(list, "b", 2, "\"task/x\"");
    expect(list, "c", "");
    add(list, "b", 3, "\"delivery/t/h/1\",\"handler/t/h\"");
    expect(list, "c", "delivery/t/h/1 ");
    add(list, "c", 4, "\"delivery/t/h/2\",\"handler/t/h\"");
    expect(list, "c", "delivery/t/h/1 handler/t/h ");
    kap_crash_list_retry(list, "handler/t/h", "c");
    expect(list, "c", "");
    add(list, "a", 5, "\"delivery/t/h/1\",\"handler/t/h\"");
    expect(list, "c", "");
    json_decref(list);
}

TEST(what_does_not_count)
{
    json_t *list = json_array();
    assert_true(add(list, "a", 1, "\"task/once\""));
    assert_false(add(list, "a", 1, "\"task/once\""));
    add(list, "a", 2, "\"request/GET/tasks\"");
    add(list, "a", 3, "\"request/GET/tasks\"");
    add(list, "a", 4, "");
    add(list, "a", 5, "");
    add_of(list, "a", 6, "0", "\"task/old\"");
    add_of(list, "a", 7, "0", "\"task/old\"");
    add(list, "a", DAY_NS, "\"task/rare\"");
    add(list, "a", 8 * DAY_NS + 1, "\"task/rare\"");
    expect(list, "a", "");
    json_decref(list);
}

TEST(a_file_belongs_to_its_member_in_all_versions)
{
    json_t *list = json_array();
    add_of(list, "a", 1, "0", "\"file/alert.db\"");
    add_of(list, "b", 2, "0", "\"file/alert.db\"");
    expect(list, "a", "");
    add_of(list, "a", 3, "0", "\"file/alert.db\"");
    expect(list, "a", "file/alert.db ");
    expect(list, "b", "");
    kap_crash_list_retry(list, "file/alert.db", "b");
    expect(list, "a", "file/alert.db ");
    json_decref(list);
}

TEST(damaged_lines_cost_only_themselves)
{
    json_t *list = json_array();
    assert_false(add(list, "a", 1, "7"));
    assert_false(add(list, "a", -1, "\"task/x\""));
    assert_false(add(list, "a", 1, "\"1\",\"2\",\"3\",\"4\",\"5\",\"6\",\"7\""));
    assert_true(kap_crash_list_merge(
        list, KAP_STR("[]\n{\"member\":\"a\",\"ti\n\0\0\n{\"member\":\"a\",\"time\":1,\"host\":\"h\",\"version\":\"1\","
                      "\"cause\":\"c\",\"work\":[]}\r\n{")));
    assert_int_equal(json_array_size(list), 1);
    json_decref(list);
}

TEST(crashes_without_blame_do_not_displace_a_quarantine)
{
    json_t *list = json_array();
    add(list, "a", 1, "\"task/x\"");
    add(list, "b", 2, "\"task/x\"");
    for (int i = 0; i < 3 * KAP_CRASHES_MAX; i++)
        assert_true(add(list, "a", 10 + i, ""));
    assert_int_equal(json_array_size(list), KAP_CRASHES_MAX);
    assert_false(add(list, "a", 10, "")); /* or members would send it to each other for ever */
    expect(list, "a", "task/x ");
    json_decref(list);
}

static bool send_list(const json_t *from, json_t *to)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_crash_list_write(from, &text);
    return kap_crash_list_merge(to, kap_buf_str(&text));
}

TEST(members_that_exchange_their_lists_end_with_equal_ones)
{
    static const char *const members[] = { "a", "b", "c" }, *const work[] = { "", "\"task/x\"", "\"task/y\"" };
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct kap_random r;
        kap_random_seed(&r, seed);
        json_t *lists[] = { json_array(), json_array(), json_array() };
        for (uint64_t step = 0; step < 25 * seed; step++) {
            const size_t m = kap_random_below(&r, 3), action = kap_random_below(&r, 20);
            if (action == 0)
                kap_crash_list_retry(lists[m], "task/x", members[m]);
            else if (action == 1)
                send_list(lists[kap_random_below(&r, 3)], lists[m]);
            else
                add(lists[m], members[m], 1 + (int64_t)step, work[kap_random_below(&r, 3)]);
        }
        bool changed = true;
        for (int round = 0; changed; round++) {
            assert_true(round < 5);
            changed = false;
            for (size_t i = 0; i < 9; i++)
                changed |= send_list(lists[i / 3], lists[i % 3]);
        }
        assert_true(json_equal(lists[0], lists[1]) && json_equal(lists[0], lists[2]));
        for (size_t i = 0; i < 3; i++)
            json_decref(lists[i]);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
