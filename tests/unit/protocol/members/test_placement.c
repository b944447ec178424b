#include "base/memory/mem.h"
#include "protocol/members/placement.h"
#include "base/numbers/random.h"
#include "test.h"

#include <stdio.h>

enum { MEMBERS = 12, TASKS = 2000 };

static kap_uuid ids[MEMBERS];
static struct kap_placement_member all[MEMBERS];

static struct kap_str task_of(int i, char buf[static 16])
{
    snprintf(buf, 16, "task%d", i);
    return kap_str(buf);
}

static struct kap_placement place(size_t n, size_t redundancy)
{
    struct kap_placement p = { 0 };
    kap_placement_set(&p, all, n, redundancy);
    return p;
}

/* How many of the tasks' copies are at members that did not have them before; checks that nothing else moved. */
static int moves(const struct kap_placement *before, const struct kap_placement *after)
{
    int moved = 0;
    char buf[16];
    for (int i = 0; i < TASKS; i++)
        for (int m = 0; m < MEMBERS; m++)
            moved += kap_placement_is_replica(after, task_of(i, buf), kap_str(ids[m])) &&
                     !kap_placement_is_replica(before, task_of(i, buf), kap_str(ids[m]));
    return moved;
}

TEST(a_task_runs_on_as_many_members_as_asked_for)
{
    char buf[16];
    for (size_t n = 1; n <= MEMBERS; n++) {
        for (size_t redundancy = 0; redundancy <= n + 1; redundancy++) {
            const struct kap_placement p = place(n, redundancy);
            const size_t copies = redundancy == 0 || redundancy > n ? n : redundancy;
            assert_int_equal(kap_placement_count_replicas(&p), copies);
            for (int i = 0; i < 20; i++) {
                size_t runs = 0;
                for (size_t m = 0; m < MEMBERS; m++)
                    runs += kap_placement_is_replica(&p, task_of(i, buf), kap_str(ids[m]));
                assert_int_equal(runs, copies);
            }
        }
    }
}

TEST(a_member_that_comes_takes_its_share_and_nothing_else_moves)
{
    char buf[16];
    for (size_t redundancy = 1; redundancy <= 3; redundancy++) {
        const struct kap_placement before = place(5, redundancy), after = place(6, redundancy);
        for (int i = 0; i < TASKS; i++)
            for (int m = 0; m < 5; m++)
                assert_false(kap_placement_is_replica(&after, task_of(i, buf), kap_str(ids[m])) &&
                             !kap_placement_is_replica(&before, task_of(i, buf), kap_str(ids[m])));
        assert_in_range(moves(&before, &after), (int)(TASKS * redundancy * 85 / 600),
                        (int)(TASKS * redundancy * 115 / 600));
    }
}

TEST(a_member_that_dies_moves_only_what_it_had)
{
    char buf[16];
    const struct kap_placement before = place(6, 2);
    all[3].is_alive = false;
    const struct kap_placement after = place(6, 2);
    all[3].is_alive = true;
    int had = 0;
    for (int i = 0; i < TASKS; i++)
        had += kap_placement_is_replica(&before, task_of(i, buf), kap_str(ids[3]));
    assert_int_equal(moves(&before, &after), had);
}

static const char *find_standby(const struct kap_placement *p, struct kap_str task)
{
    uint32_t keepers[KAP_MEMBERS_MAX];
    return kap_placement_list_keepers(p, task, keepers) > 0 ? p->members[keepers[0]] : NULL;
}

TEST(the_standby_is_the_one_who_runs_it_when_a_holder_dies)
{
    char buf[16];
    for (int i = 0; i < TASKS; i++) {
        const struct kap_placement before = place(6, 2);
        const char *standby = find_standby(&before, task_of(i, buf));
        assert_non_null(standby);
        assert_false(kap_placement_is_replica(&before, task_of(i, buf), kap_str(standby)));
        for (size_t m = 0; m < 6; m++) {
            if (!kap_placement_is_replica(&before, task_of(i, buf), kap_str(ids[m])))
                continue;
            all[m].is_alive = false;
            const struct kap_placement after = place(6, 2);
            all[m].is_alive = true;
            assert_true(kap_placement_is_replica(&after, task_of(i, buf), kap_str(standby)));
        }
    }
}

TEST(five_members_have_a_checkpoint_and_the_standby_always_does)
{
    static const struct {
        size_t members, redundancy, keepers;
    } cases[] = { { 0, 2, 0 }, { 3, 0, 0 }, { 3, 1, 2 }, { 3, 4, 0 }, { 5, 1, 4 }, { 6, 2, 3 }, { 6, 5, 1 } };
    uint32_t keepers[KAP_MEMBERS_MAX];
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_placement p = place(cases[i].members, cases[i].redundancy);
        assert_int_equal(kap_placement_list_keepers(&p, KAP_STR("t"), keepers), cases[i].keepers);
        for (size_t k = 0; k < cases[i].keepers; k++)
            assert_false(kap_placement_is_replica(&p, KAP_STR("t"), kap_str(p.members[keepers[k]])));
    }
}

TEST(with_a_copy_everywhere_there_is_no_standby)
{
    const struct kap_placement everywhere = place(4, 0), enough = place(3, 3), nobody = place(0, 2);
    assert_null(find_standby(&everywhere, KAP_STR("t")));
    assert_null(find_standby(&enough, KAP_STR("t")));
    assert_null(find_standby(&nobody, KAP_STR("t")));
    assert_null(kap_placement_first_replica(&nobody, KAP_STR("t")));
    assert_non_null(kap_placement_first_replica(&everywhere, KAP_STR("t")));
}

TEST(tasks_are_spread_evenly)
{
    char buf[16];
    const struct kap_placement p = place(10, 2);
    int runs[MEMBERS] = { 0 }, first[MEMBERS] = { 0 };
    for (int i = 0; i < TASKS; i++) {
        const char *best = kap_placement_first_replica(&p, task_of(i, buf));
        for (int m = 0; m < 10; m++) {
            runs[m] += kap_placement_is_replica(&p, task_of(i, buf), kap_str(ids[m]));
            first[m] += strcmp(best, ids[m]) == 0;
        }
    }
    for (int m = 0; m < 10; m++) {
        assert_in_range(runs[m], TASKS * 2 / 10 * 8 / 10, TASKS * 2 / 10 * 12 / 10);
        assert_in_range(first[m], TASKS / 10 * 7 / 10, TASKS / 10 * 13 / 10);
    }
}

TEST(who_leaves_runs_nothing_unless_nobody_stays)
{
    char buf[16];
    all[1].is_leaving = true;
    const struct kap_placement p = place(3, 1);
    for (int i = 0; i < TASKS; i++)
        assert_false(kap_placement_is_replica(&p, task_of(i, buf), kap_str(ids[1])));
    all[0].is_leaving = all[2].is_leaving = true;
    const struct kap_placement last = place(3, 1);
    assert_int_equal(last.n, 3);
    all[0].is_leaving = all[1].is_leaving = all[2].is_leaving = false;
}

int main(void)
{
    struct kap_random random;
    kap_random_seed(&random, 11);
    for (int i = 0; i < MEMBERS; i++) {
        kap_uuid_random(&random, ids[i]);
        all[i] = (struct kap_placement_member){ .id = kap_str(ids[i]), .is_alive = true };
    }
    return run_all_tests(NULL, NULL);
}
