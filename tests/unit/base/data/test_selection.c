/* The measurements that a member asks the leader for. */
#include "test.h"

#include "base/data/selection.h"

#include <stdio.h>

TEST(it_has_what_was_added)
{
    for (int n = 0; n < 40; n++) {
        KAP_AUTO_BUF struct kap_buf selection = { 0 };
        char name[16];
        for (int i = 0; i < 2 * n; i++) {
            snprintf(name, sizeof name, "m%d", i % n);
            kap_selection_add(&selection, KAP_STR("db"), kap_str(name));
        }
        kap_selection_finish(&selection);
        assert_int_equal(selection.n, 8 * (n + 1));
        for (int i = 0; i < 50; i++) {
            snprintf(name, sizeof name, "m%d", i);
            assert_int_equal(kap_selection_has(kap_buf_str(&selection), KAP_STR("db"), kap_str(name)), i < n);
            assert_false(kap_selection_has(kap_buf_str(&selection), KAP_STR("other"), kap_str(name)));
        }
    }
}

TEST(a_task_without_a_measurement_reads_its_whole_database)
{
    KAP_AUTO_BUF struct kap_buf selection = { 0 };
    kap_selection_add(&selection, KAP_STR("db"), KAP_STR(""));
    kap_selection_finish(&selection);
    assert_true(kap_selection_has(kap_buf_str(&selection), KAP_STR("db"), KAP_STR("any")));
    assert_false(kap_selection_has(kap_buf_str(&selection), KAP_STR("other"), KAP_STR("any")));
    assert_true(kap_selection_has(KAP_STR(""), KAP_STR("other"), KAP_STR("any")));
}

TEST(lines_are_selected_whole)
{
    KAP_AUTO_BUF struct kap_buf selection = { 0 };
    KAP_AUTO_BUF struct kap_buf copy = { 0 };
    kap_selection_add(&selection, KAP_STR("db"), KAP_STR("cpu"));
    kap_selection_add(&selection, KAP_STR("db"), KAP_STR("a b"));
    kap_selection_finish(&selection);
    const struct kap_selector selector = kap_selector_of(kap_buf_str(&selection), KAP_STR("db"));
    const struct kap_str lines = KAP_STR("cpu,host=a v=1\r\n"
                                         "cpus v=2\n"
                                         "log text=\"first\ncpu v=3\"\n"
                                         "cpu text=\"first\nlog v=4\"\n"
                                         "a\\ b v=5\n"
                                         "\t cpu v=6\n"
                                         "cpu v=7");
    assert_int_equal(kap_selector_copy_lines(&selector, lines, &copy), 2);
    assert_string_equal(copy.p, "cpu,host=a v=1\r\ncpu text=\"first\nlog v=4\"\na\\ b v=5\n\t cpu v=6\ncpu v=7");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
