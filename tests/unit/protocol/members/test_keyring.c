#include "rig.h"

#include "protocol/members/keyring.h"

static struct kap_keyring ring_of(const struct rig *r, int member)
{
    struct kap_keyring ring;
    if (!kap_keyring_get(r->m[member].catalog, &ring))
        fail_msg("m%d has no key ring", member);
    return ring;
}

static bool opens(const struct kap_keyring *ring, const struct kap_seal_key *key)
{
    for (size_t i = 0; i < ring->n; i++)
        if (memcmp(&ring->keys[i], key, sizeof *key) == 0)
            return true;
    return false;
}

/* What one seals the other opens, in both directions, for all that are up and reach each other. */
static void everybody_reads_everybody(const struct rig *r, int n)
{
    for (int a = 0; a < n; a++)
        for (int b = 0; b < n; b++) {
            if (!r->m[a].up || !r->m[b].up || !r->m[a].linked[b])
                continue;
            const struct kap_keyring x = ring_of(r, a), y = ring_of(r, b);
            if (!opens(&y, &x.keys[0]))
                fail_msg("m%d cannot read what m%d sends", b, a);
        }
}

static void settle_all(struct rig *r, int n)
{
    for (int i = 0; i < n; i++) {
        struct kap_str linked[RIG_MEMBERS];
        size_t k = 0;
        for (int j = 0; j < n; j++)
            if (j != i && r->m[i].linked[j])
                linked[k++] = kap_str(r->m[j].id);
        if (r->m[i].up && k > 0)
            kap_keyring_advance(r->m[i].catalog, kap_str(r->m[i].id), linked, k);
    }
}

/* One message, call or write after the other; all rings are checked after each. */
static void run_carefully(struct rig *r, int n, int seconds)
{
    for (int s = 0; s < seconds; s++) {
        for (;;) {
            while (r->head < r->tail) {
                struct rig_item it = r->queue[r->head++];
                rig_handle(r, &it);
                kap_buf_done(&it.bytes);
                rig_row_done(&it.row);
                everybody_reads_everybody(r, n);
                settle_all(r, n);
                everybody_reads_everybody(r, n);
            }
            r->head = r->tail = 0;
            rig_follow_lists(r);
            if (r->head == r->tail)
                break;
        }
        rig_run(r, KAP_S);
        settle_all(r, n);
    }
}

static struct rig *cluster_of(int n)
{
    struct rig *r = rig_new(RIG_MEMBERS, true);
    rig_run(r, KAP_S);
    for (int i = 1; i < n; i++) {
        kap_members_add(r->m[0].members, kap_str(r->m[i].address), KAP_STR(""), 9);
        rig_run(r, 3 * KAP_S);
        assert_int_equal(r->m[0].finished_status, KAP_OK);
    }
    return r;
}

static bool has_key(const struct rig *r, int member, const struct kap_seal_key *key)
{
    const struct kap_keyring ring = ring_of(r, member);
    return opens(&ring, key);
}

TEST(the_first_add_makes_a_key_and_hands_it_over)
{
    struct rig *r = rig_new(RIG_MEMBERS, true);
    struct kap_keyring ring;
    rig_run(r, KAP_S);
    assert_false(kap_keyring_get(r->m[0].catalog, &ring));
    rig_free(r);
    r = cluster_of(3);
    const struct kap_keyring first = ring_of(r, 0);
    assert_int_equal(first.n, 1);
    assert_int_equal(first.stage, KAP_KEYRING_STEADY);
    assert_int_equal(first.keys[0].n, 32);
    for (int i = 1; i < 3; i++)
        assert_true(has_key(r, i, &first.keys[0]));
    assert_false(kap_keyring_get(r->m[3].catalog, &ring));
    rig_free(r);
}

TEST(a_rotation_loses_nobody_at_any_step)
{
    struct rig *r = cluster_of(3);
    const struct kap_keyring before = ring_of(r, 0);
    kap_keyring_rotate(r->m[1].catalog, false, &r->m[1].random);
    run_carefully(r, 3, 10);
    const struct kap_keyring after = ring_of(r, 0);
    assert_int_equal(after.n, 1);
    assert_int_equal(after.stage, KAP_KEYRING_STEADY);
    for (int i = 0; i < 3; i++) {
        assert_false(has_key(r, i, &before.keys[0]));
        assert_true(has_key(r, i, &after.keys[0]));
    }
    rig_free(r);
}

TEST(one_that_was_away_gets_the_new_key)
{
    struct rig *r = cluster_of(3);
    rig_kill(r, 2);
    kap_keyring_rotate(r->m[0].catalog, false, &r->m[0].random);
    run_carefully(r, 3, 10);
    assert_int_equal(ring_of(r, 1).stage, KAP_KEYRING_STEADY);
    const struct kap_keyring now = ring_of(r, 0);
    rig_start(r, 2);
    assert_false(has_key(r, 2, &now.keys[0]));
    rig_run(r, 5 * KAP_S);
    assert_true(has_key(r, 2, &now.keys[0]));
    everybody_reads_everybody(r, 3);
    rig_free(r);
}

TEST(a_removal_rotates_and_takes_the_key_away)
{
    struct rig *r = cluster_of(3);
    struct kap_keyring none;
    const struct kap_keyring before = ring_of(r, 0);
    kap_members_remove(r->m[0].members, kap_str(r->m[2].id), 8);
    run_carefully(r, 2, 10);
    assert_false(kap_keyring_get(r->m[2].catalog, &none));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(ring_of(r, i).n, 1);
        assert_false(has_key(r, i, &before.keys[0]));
    }
    rig_free(r);
}

TEST(removed_while_it_was_down_it_never_sees_the_new_key)
{
    struct rig *r = cluster_of(3);
    rig_kill(r, 2);
    kap_members_remove(r->m[0].members, kap_str(r->m[2].id), 8);
    run_carefully(r, 2, 10);
    const struct kap_keyring now = ring_of(r, 0);
    rig_start(r, 2);
    assert_false(has_key(r, 2, &now.keys[0]));
    rig_run(r, 5 * KAP_S);
    struct kap_keyring none;
    assert_int_equal(r->m[2].times_removed, 1);
    assert_false(kap_keyring_get(r->m[2].catalog, &none));
    rig_free(r);
}

TEST(the_last_one_left_has_a_fresh_key_for_the_next_add)
{
    struct rig *r = cluster_of(2);
    const struct kap_keyring before = ring_of(r, 0);
    kap_members_remove(r->m[0].members, kap_str(r->m[1].id), 8);
    rig_run(r, 5 * KAP_S);
    assert_int_equal(ring_of(r, 0).n, 1);
    assert_false(has_key(r, 0, &before.keys[0]));
    kap_members_add(r->m[0].members, kap_str(r->m[3].address), KAP_STR(""), 9);
    rig_run(r, 5 * KAP_S);
    everybody_reads_everybody(r, 4);
    const struct kap_keyring now = ring_of(r, 0);
    assert_true(has_key(r, 3, &now.keys[0]));
    rig_free(r);
}

TEST(another_goes_on_when_the_one_that_began_is_gone)
{
    struct rig *r = cluster_of(3);
    const struct kap_keyring before = ring_of(r, 0);
    kap_keyring_rotate(r->m[2].catalog, false, &r->m[2].random);
    rig_pump(r); /* the others have the first step */
    assert_int_equal(ring_of(r, 0).stage, KAP_KEYRING_INSTALL);
    rig_kill(r, 2);
    run_carefully(r, 3, 10);
    assert_int_equal(ring_of(r, 1).stage, KAP_KEYRING_STEADY);
    assert_false(has_key(r, 1, &before.keys[0]));
    rig_start(r, 2);
    rig_run(r, 5 * KAP_S);
    everybody_reads_everybody(r, 3);
    rig_free(r);
}

TEST(rotations_on_top_of_each_other_end_well)
{
    struct rig *r = cluster_of(3);
    for (int i = 0; i < 20; i++) {
        kap_keyring_rotate(r->m[i % 3].catalog, false, &r->m[i % 3].random);
        if (i % 4 == 0)
            run_carefully(r, 3, 1);
    }
    run_carefully(r, 3, 20);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(ring_of(r, i).n, 1);
        assert_int_equal(ring_of(r, i).stage, KAP_KEYRING_STEADY);
    }
    everybody_reads_everybody(r, 3);
    rig_free(r);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
