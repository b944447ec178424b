/* How the numbers in the description of an alert are rounded. */
#include "test.h"

#include "base/memory/mem.h"
#include "stream/nodes/alert/measure.h"

#include <math.h>

TEST(a_value_has_four_digits_unless_its_limit_needs_more)
{
    static const struct {
        double value, limit;
        const char *expected;
    } cases[] = {
        { 93.45031, 90, "93.45, more than 90" },
        { -0.012345678, -1, "-0.01235, more than -1" },
        { 999.97, 5, "1000, more than 5" },
        { 12345.678, 1000, "12346, more than 1000" },
        { 5e9 + 0.25, 1073741824, "5000000000, more than 1073741824" },
        { 90.00123456, 90, "90.001, more than 90" },
        { 100000.25, 100000, "100000.2, more than 100000" },
        { 0.1 + 0.2, 0.3, "0.30000000000000004, more than 0.29999999999999999" },
        { 99.99871234, 99.995, "99.999, more than 99.995" },
        { 99.995, 99.995, "99.995, more than 99.995" },
        { 93.45031, 200.0 / 3, "93.45, more than 66.67" },
        { 1.23456e30, 0, "1.235e+30, more than 0" },
        { INFINITY, 90, "inf, more than 90" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_measure_write_number(cases[i].value, cases[i].limit, &text);
        kap_buf_adds(&text, ", ");
        kap_comparison_write_limit(
            &(struct kap_comparison){ .op = KAP_OP_GT, .value = cases[i].value, .limit = cases[i].limit }, &text);
        assert_string_equal(text.p, cases[i].expected);
    }
}

TEST(a_value_without_a_limit_has_four_digits)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_measure_write_number(93.4503, NAN, &text);
    assert_string_equal(text.p, "93.45");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
