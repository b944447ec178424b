/* What is packed in whatever parts comes out as it was. */
#include "test.h"
#include "base/gzip.h"
#include "base/mem.h"
#include "base/random.h"

enum { ROUNDS = 60, MOST = 300000 };

/* Words that come again, or bytes without any order. */
static void make_text(struct kap_random *random, struct kap_buf *out)
{
    const size_t n = kap_random_below(random, MOST);
    const uint64_t kinds = kap_random_below(random, 2) ? 256 : 5;
    while (out->n < n)
        if (kinds == 256)
            kap_buf_addc(out, (char)kap_random_below(random, kinds));
        else
            kap_buf_addf(out, "kapacitor_%d ", (int)kap_random_below(random, kinds));
}

TEST(parts_become_one_text)
{
    struct kap_random random;
    kap_random_seed(&random, 11);
    for (int round = 0; round < ROUNDS; round++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 }, packed = { 0 }, again = { 0 };
        if (round > 0)
            make_text(&random, &text);
        struct kap_packer *p = kap_packer_new(&packed);
        for (size_t at = 0, n; at < text.n; at += n) {
            n = 1 + kap_random_below(&random, MOST / 3);
            n = KAP_MIN(n, text.n - at);
            kap_packer_add(p, kap_strn(text.p + at, n));
        }
        kap_packer_end(p);
        assert_true(kap_gunzip(kap_buf_str(&packed), text.n + 1, &again));
        assert_true(kap_str_eq(kap_buf_str(&again), kap_buf_str(&text)));
    }
}

TEST(a_text_that_is_too_long_is_refused)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 }, text = { 0 };
    kap_gzip(KAP_STR("aaaaaaaaaaaaaaaaaaaa"), &packed);
    assert_false(kap_gunzip(kap_buf_str(&packed), 19, &text));
    assert_false(kap_gunzip(KAP_STR("no gzip"), 100, &text));
    assert_int_equal(text.n, 0);
    assert_true(kap_gunzip(kap_buf_str(&packed), 20, &text));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
