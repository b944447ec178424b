#include "test.h"
#include "base/numbers/number.h"
#include "base/memory/mem.h"
#include "base/numbers/power.h"
#include "base/numbers/random.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void expect(double f, char verb, int precision, const char *text)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (verb == 'j')
        kap_number_json(&b, f);
    else
        kap_number_format(&b, f, verb, precision);
    STR_EQ(kap_buf_str(&b), text);
}

TEST(json_numbers_are_the_shortest_with_late_exponents)
{
    expect(0, 'j', 0, "0");
    expect(-0.0, 'j', 0, "-0");
    expect(5, 'j', 0, "5");
    expect(0.1, 'j', 0, "0.1");
    expect(1e-7, 'j', 0, "1e-7");
    expect(1e-6, 'j', 0, "0.000001");
    expect(1e21, 'j', 0, "1e+21");
    expect(1e20, 'j', 0, "100000000000000000000");
    expect(1.7976931348623157e308, 'j', 0, "1.7976931348623157e+308");
    expect(5e-324, 'j', 0, "5e-324");
    expect(2.0 / 3, 'j', 0, "0.6666666666666666");
    expect(123456789.125, 'j', 0, "123456789.125");
    expect(-1.5e300, 'j', 0, "-1.5e+300");
}

TEST(strconv_verbs)
{
    expect(100000, 'f', -1, "100000");
    expect(1.5, 'f', 3, "1.500");
    expect(1e21, 'g', -1, "1e+21");
    expect(1e20, 'g', -1, "1e+20");
    expect(123456789, 'g', -1, "1.23456789e+08");
    expect(0.00001, 'g', -1, "1e-05");
    expect(0.0001, 'g', -1, "0.0001");
    expect(100000, 'g', -1, "100000");
    expect(3.14159, 'g', 3, "3.14");
    expect(1234567, 'g', 3, "1.23e+06");
    expect(1.5, 'e', -1, "1.5e+00");
    expect(1234.5678, 'e', 2, "1.23e+03");
    expect(INFINITY, 'f', -1, "+Inf");
    expect(-INFINITY, 'f', -1, "-Inf");
    expect(NAN, 'f', -1, "NaN");
}

static double random_double(struct kap_random *r)
{
    union {
        uint64_t u;
        double f;
    } bits = { .u = kap_random_u64(r) };
    return bits.f;
}

/* The shortest digits as the C library has them: the first precision that reads back. */
static void expect_shortest(double f)
{
    char want[64];
    int digits = 14;
    do
        snprintf(want, sizeof want, "%.*e", digits, f);
    while (strtod(want, NULL) != f && ++digits < 17);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_number_format(&b, f, 'e', -1);
    /* zeros at the end of the digits are not written */
    char *e = strchr(want, 'e'), *end = e;
    while (end[-1] == '0')
        end--;
    if (end[-1] == '.')
        end--;
    memmove(end, e, strlen(e) + 1);
    STR_EQ(kap_buf_str(&b), want);
}

TEST(the_fast_way_finds_the_digits_that_the_slow_one_finds)
{
    struct kap_random r;
    kap_random_seed(&r, 99);
    for (int i = 0; i < 60000; i++) {
        const double unit = (double)(kap_random_u64(&r) >> 11) / 9007199254740992.0; /* below 1 */
        const int scale = (int)(kap_random_u64(&r) % 20) - 5;
        const double f = (unit + 1e-9) * pow(10, scale);
        expect_shortest(f);
        expect_shortest(sqrt(f));
        expect_shortest(floor(unit * pow(10, i % 16) + 1) / 1e6);
        expect_shortest(floor(unit * 1e6) / 100);
        expect_shortest(nextafter(pow(10, scale), i % 2 ? 0 : INFINITY));
        expect_shortest(ldexp(1 + (i % 3) * 0x1p-52, scale * 2));
    }
}

static void expect_unsigned(uint64_t u)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)u);
    kap_number_u64(&b, u);
    assert_string_equal(b.p, text);
    assert_int_equal(b.n, strlen(text));
}

TEST(integers_of_each_length_agree_with_printf)
{
    uint64_t power = 1;
    for (int digits = 1; digits <= 20; digits++, power *= 10) {
        expect_unsigned(power - 1);
        expect_unsigned(power);
        expect_unsigned(UINT64_C(12345678901234567890) / power);
    }
    for (int bit = 0; bit < 64; bit++) {
        expect_unsigned(UINT64_C(1) << bit);
        expect_unsigned(UINT64_MAX >> bit);
    }
}

TEST(numbers_with_few_decimals_keep_their_zeros)
{
    static const char *const texts[] = {
        "0",     "-0",       "7",         "1000",        "0.000001",         "-0.00001",
        "0.001", "100.0001", "42.125",    "-20.05",      "999999999.999999", "0.100001",
        "0.12",  "3.00012",  "0.0000001", "1000000000.5"
    };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        expect(strtod(texts[i], NULL), 'f', -1, texts[i]);
}

TEST(random_doubles_read_back)
{
    struct kap_random r;
    kap_random_seed(&r, 42);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (int i = 0; i < 20000; i++) {
        const double f = random_double(&r);
        if (!isfinite(f))
            continue;
        kap_buf_reset(&b);
        kap_number_json(&b, f);
        double back;
        assert_true(kap_number_parse(b.p, b.n, &back));
        assert_memory_equal(&back, &f, sizeof f);
    }
}

TEST(parsing_agrees_with_strtod)
{
    struct kap_random r;
    kap_random_seed(&r, 7);
    for (int i = 0; i < 50000; i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        if (kap_random_below(&r, 2))
            kap_buf_addc(&b, '-');
        for (uint64_t n = 1 + kap_random_below(&r, 25); n > 0; n--)
            kap_buf_addc(&b, (char)('0' + kap_random_below(&r, 10)));
        if (kap_random_below(&r, 2))
            kap_buf_addf(&b, ".%llu", (unsigned long long)kap_random_below(&r, 1000000007));
        if (kap_random_below(&r, 3) == 0)
            kap_buf_addf(&b, "e%d", (int)kap_random_below(&r, 640) - 320);
        double got;
        assert_true(kap_number_parse(b.p, b.n, &got));
        const double want = strtod(b.p, NULL);
        assert_memory_equal(&got, &want, sizeof got);
    }
}

TEST(signs_and_the_ends_of_the_range_are_read_as_by_strtod)
{
    static const char *const texts[] = { "+1.5",   "-0",      "+.5",    "5.",     "1E+2",
                                         "-1e999", "-1e-999", "5e-324", "2e-324", "0e999999999999" };
    for (size_t i = 0; i < KAP_COUNT(texts); i++) {
        const double want = strtod(texts[i], NULL);
        double got;
        assert_true(kap_number_parse(texts[i], strlen(texts[i]), &got));
        assert_memory_equal(&got, &want, sizeof got);
    }
}

TEST(what_is_no_number_is_refused)
{
    static const char *const bad[] = { "",    "-",    ".",   "1e", "1e+", "1x", " 1",   "1 ",    "0x10",
                                       "--1", "1..2", "inf", "e5", "+-1", "+",  "-nan", "1e999x" };
    double f;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(kap_number_parse(bad[i], strlen(bad[i]), &f));
    int64_t n;
    assert_true(kap_str_to_i64(KAP_STR("-9223372036854775808"), &n) && n == INT64_MIN);
    assert_true(kap_str_to_i64(KAP_STR("9223372036854775807"), &n) && n == INT64_MAX);
    assert_false(kap_str_to_i64(KAP_STR("9223372036854775808"), &n));
    assert_false(kap_str_to_i64(KAP_STR("99999999999999999999"), &n));
    assert_true(kap_str_to_f64(KAP_STR("-Inf"), &f) && isinf(f) && f < 0);
    assert_true(kap_str_to_f64(KAP_STR("nan"), &f) && isnan(f));
    assert_false(kap_str_to_f64(KAP_STR("1e999"), &f));
}

/* Of Go's math.Pow; C libraries give another last bit for all of them. */
TEST(powers_have_the_digits_of_go)
{
    static const double cases[][3] = {
        { 0x1.5441371d9a55dp-1, -3, 0x1.b41f0bde9a2fap+1 },   { 0x1.44419db79420ap-3, 18, 0x1.19aa2e94bb8fdp-48 },
        { 0x1.355cd54e20d79p-6, -17, 0x1.47bad203d2a44p+97 }, { 0x1.e503382be1418p-3, -14, 0x1.112dd7d7c1bbcp+29 },
        { 0x1.54b99d76608b5p-3, 15, 0x1.236be9b94dd16p-39 },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        assert_true(kap_pow(cases[i][0], cases[i][1]) == cases[i][2]);
    assert_true(kap_pow(-2, 3) == -8 && kap_pow(4, 0.5) == 2 && kap_pow(2, 0) == 1 && kap_pow(10, -1) == 0.1);
    assert_true(kap_pow(2, 1e10) == INFINITY && kap_pow(2, -1e10) == 0 && kap_pow(0.5, 1e10) == 0);
    assert_true(kap_pow(0, -1) == INFINITY && isnan(kap_pow(-2, 0.5)) && kap_pow(-1, 0x1p63) == 1);
    assert_true(kap_pow10(23) == 1e23 && kap_pow10(-5) == 1e-5 && kap_pow10(309) == INFINITY && kap_pow10(-324) == 0);
}

/* Tiny bases take the general way. A factor that is a power of two changes no digit. */
TEST(small_powers_have_the_digits_of_scaled_ones)
{
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 10000; i++) {
        const double x = ldexp((double)(kap_random_below(&r, UINT64_C(1) << 52) | UINT64_C(1) << 52), -53);
        const int n = 1 + i % 60;
        assert_true(kap_pow(x, n) == ldexp(kap_pow(ldexp(x, -16), n), 16 * n));
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
