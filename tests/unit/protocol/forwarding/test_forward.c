#include "base/random.h"
#include "protocol/forwarding/forward.h"
#include "test.h"

static enum kap_forward_verdict take(struct kap_forward_in *in, uint64_t number, uint64_t oldest, bool expect_missed)
{
    bool missed;
    const enum kap_forward_verdict v = kap_forward_in_take(in, 7, number, oldest, &missed);
    assert_int_equal(missed, expect_missed);
    return v;
}

TEST(writes_are_taken_once_and_in_order)
{
    struct kap_forward_in in = { 0 };
    assert_int_equal(take(&in, 1, 1, false), KAP_FORWARD_NEW);
    assert_int_equal(take(&in, 1, 1, false), KAP_FORWARD_REPEAT);
    assert_int_equal(take(&in, 3, 2, false), KAP_FORWARD_EARLY);
    assert_int_equal(take(&in, 2, 2, false), KAP_FORWARD_NEW);
    assert_int_equal(take(&in, 3, 2, false), KAP_FORWARD_NEW);
    assert_int_equal(take(&in, 6, 5, true), KAP_FORWARD_EARLY); /* 4 is not kept any more */
    assert_int_equal(take(&in, 5, 5, false), KAP_FORWARD_NEW);
}

TEST(what_is_not_answered_is_sent_again)
{
    struct kap_forward_out out = { 0 };
    assert_int_equal(kap_forward_out_add(&out), 1);
    assert_int_equal(kap_forward_out_next(&out, 2), 0); /* there is no link */
    kap_forward_out_link(&out, true);
    assert_int_equal(kap_forward_out_add(&out), 2);
    assert_int_equal(kap_forward_out_add(&out), 3);
    assert_int_equal(kap_forward_out_next(&out, 2), 1);
    assert_int_equal(kap_forward_out_next(&out, 2), 2);
    assert_int_equal(kap_forward_out_next(&out, 2), 0);
    kap_forward_out_answered(&out, 1);
    assert_int_equal(kap_forward_out_next(&out, 2), 3);
    kap_forward_out_failed(&out, 1); /* it was answered meanwhile */
    assert_int_equal(kap_forward_out_next(&out, 9), 0);
    kap_forward_out_failed(&out, 2);
    assert_int_equal(kap_forward_out_next(&out, 2), 2);
    kap_forward_out_link(&out, false);
    kap_forward_out_link(&out, true);
    kap_forward_out_drop(&out);
    assert_int_equal(kap_forward_out_next(&out, 2), 3);
    kap_forward_out_answered(&out, 3);
    assert_int_equal(out.done, 3);
}

/* Messages are lost, late, refused or interrupted: each write is taken once and in order; one that could not be
 * kept is reported. */
TEST(nothing_is_lost_in_silence)
{
    struct kap_random random;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        kap_random_seed(&random, seed);
        struct kap_forward_out out = { .linked = true };
        struct kap_forward_in in = { .origin = 7 };
        uint64_t taken = 0, dropped = 0;
        for (int step = 0; step < 400 || out.done < out.made; step++) {
            const uint64_t dice = step < 400 ? kap_random_below(&random, 20) : 10;
            if (dice == 0)
                kap_forward_out_link(&out, !out.linked);
            else if (dice < 8)
                kap_forward_out_add(&out);
            else if (dice == 8 && out.made - out.done > 10)
                kap_forward_out_drop(&out);
            if (step >= 400 && !out.linked)
                kap_forward_out_link(&out, true);
            const uint64_t oldest = out.done + 1, number = kap_forward_out_next(&out, 4);
            if (!number)
                continue;
            const bool arrives = kap_random_below(&random, 5) > 0, answered = kap_random_below(&random, 5) > 0;
            bool missed = false;
            enum kap_forward_verdict v = KAP_FORWARD_EARLY;
            const uint64_t last = in.last;
            if (arrives)
                v = kap_forward_in_take(&in, 7, number, oldest, &missed);
            if (missed)
                dropped += oldest - 1 - last;
            taken += v == KAP_FORWARD_NEW;
            assert_int_equal(in.last, taken + dropped);
            if (v != KAP_FORWARD_EARLY && answered)
                kap_forward_out_answered(&out, number);
            else
                kap_forward_out_failed(&out, number);
        }
        assert_int_equal(taken + dropped, out.made);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_are_taken_once_and_in_order),
        cmocka_unit_test(what_is_not_answered_is_sent_again),
        cmocka_unit_test(nothing_is_lost_in_silence),
    };
    return RUN_TESTS(tests);
}
