#include "test.h"

#include "api/http/bodies.h"
#include "base/memory/mem.h"

#define MIB ((size_t)1 << 20)

TEST(ordinary_writes_find_room_beside_large_ones)
{
    struct kap_bodies *b = kap_bodies_new(SIZE_MAX);
    struct kap_body_share large[4] = { 0 }, ordinary[40] = { 0 };
    size_t refused = 0, held = 0;
    for (size_t mib = 16; mib <= 320; mib += 16)
        for (size_t i = 0; i < KAP_COUNT(large); i++)
            if (large[i].bytes != SIZE_MAX && !kap_bodies_set_charge(b, &large[i], mib * MIB)) {
                assert_true(kap_bodies_set_charge(b, &large[i], 0)); /* what it had is given back */
                large[i].bytes = SIZE_MAX;
                refused++;
            }
    for (size_t i = 0; i < KAP_COUNT(large); i++)
        held += large[i].bytes != SIZE_MAX;
    assert_int_equal(refused + held, 4);
    assert_int_equal(held, 1); /* one arrives */
    for (size_t i = 0; i < KAP_COUNT(ordinary); i++)
        assert_true(kap_bodies_set_charge(b, &ordinary[i], 15 * MIB));
    for (size_t i = 0; i < KAP_COUNT(large); i++)
        if (large[i].bytes != SIZE_MAX)
            assert_true(kap_bodies_set_charge(b, &large[i], 0));
    struct kap_body_share again = { 0 };
    assert_true(kap_bodies_set_charge(b, &again, 600 * MIB)); /* the largest that there may be, alone */
    assert_true(kap_bodies_set_charge(b, &again, 0));
    for (size_t i = 0; i < KAP_COUNT(ordinary); i++)
        assert_true(kap_bodies_set_charge(b, &ordinary[i], 0));
    kap_bodies_free(b);
}

TEST(all_together_have_a_limit)
{
    struct kap_bodies *b = kap_bodies_new(SIZE_MAX);
    struct kap_body_share *all = calloc(1000, sizeof *all);
    size_t n = 0;
    while (n < 1000 && kap_bodies_set_charge(b, &all[n], 8 * MIB))
        n++;
    assert_in_range(n, 50, 200);
    assert_true(kap_bodies_set_charge(b, &all[0], 0));
    assert_true(kap_bodies_set_charge(b, &all[n], 8 * MIB));
    kap_bodies_free(b);
    free(all);
}

TEST(a_small_machine_gives_them_an_eighth_of_its_memory)
{
    struct kap_bodies *b = kap_bodies_new(1024 * MIB);
    struct kap_body_share all[17] = { 0 };
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        assert_int_equal(kap_bodies_set_charge(b, &all[i], 8 * MIB), i < 16);
    kap_bodies_free(b);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
