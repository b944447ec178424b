#include "protocol/claims/claims.h"
#include "base/random.h"
#include "test.h"

#define S INT64_C(1000000000)
static const char *const ids[] = { "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222",
                                   "33333333-3333-4333-8333-333333333333" };
enum { MEMBERS = 3 };
static bool dead[MEMBERS];

static bool is_alive(void *ctx, const char *member)
{
    for (int i = 0; i < MEMBERS; i++)
        if (strcmp(member, ids[i]) == 0)
            return !dead[i];
    return false;
}

static struct kap_claims *begin(void)
{
    memset(dead, 0, sizeof dead);
    return kap_claims_new(&(struct kap_claims_options){ .lives = is_alive });
}

static enum kap_claim ask(struct kap_claims *c, uint64_t key, int member, int64_t now_ns)
{
    struct kap_claim_result r;
    return kap_claims_ask(c, key, ids[member], 10 * S, now_ns, &r);
}

static void done(struct kap_claims *c, uint64_t key, int member, int64_t code, int64_t now_ns)
{
    struct kap_claim_result r = { .code = code };
    memcpy(r.owner, ids[member], sizeof r.owner);
    kap_claims_done(c, key, &r, now_ns);
}

TEST(the_first_that_asks_does_it_and_the_others_get_its_result)
{
    struct kap_claims *c = begin();
    struct kap_claim_result r;
    assert_int_equal(ask(c, 7, 0, S), KAP_CLAIM_GRANTED);
    assert_int_equal(ask(c, 7, 1, S), KAP_CLAIM_TAKEN);
    assert_int_equal(ask(c, 9, 1, S), KAP_CLAIM_GRANTED);
    assert_false(kap_claims_find(c, 7, &r));
    done(c, 7, 0, 204, 2 * S);
    done(c, 7, 1, 500, 3 * S);
    assert_int_equal(kap_claims_ask(c, 7, ids[2], S, 3 * S, &r), KAP_CLAIM_DONE);
    assert_int_equal(r.code, 204);
    assert_string_equal(r.owner, ids[0]);
    kap_claims_free(c);
}

TEST(another_one_does_it_when_the_first_fails_or_dies_or_takes_too_long)
{
    struct kap_claims *c = begin();
    assert_int_equal(ask(c, 1, 0, S), KAP_CLAIM_GRANTED);
    kap_claims_release(c, 1, ids[1]); /* not its own */
    assert_int_equal(ask(c, 1, 1, S), KAP_CLAIM_TAKEN);
    kap_claims_release(c, 1, ids[0]);
    assert_int_equal(ask(c, 1, 1, S), KAP_CLAIM_GRANTED);
    dead[1] = true;
    assert_int_equal(ask(c, 1, 2, S), KAP_CLAIM_GRANTED);
    assert_int_equal(ask(c, 1, 0, 10 * S), KAP_CLAIM_TAKEN);
    assert_int_equal(ask(c, 1, 0, 11 * S), KAP_CLAIM_GRANTED);
    kap_claims_free(c);
}

TEST(equal_work_is_done_as_often_as_it_is_due)
{
    struct kap_claims *c = begin(), *other = begin();
    const uint64_t first = kap_claims_next(c, 40, S), second = kap_claims_next(c, 40, S);
    assert_int_not_equal(first, second);
    assert_int_equal(kap_claims_next(other, 40, S), first);
    assert_int_equal(kap_claims_next(other, 40, S), second);
    kap_claims_free(c);
    kap_claims_free(other);
}

TEST(old_claims_are_forgotten_and_others_are_not)
{
    struct kap_claims *c = begin();
    struct kap_claim_result r;
    struct kap_random random;
    kap_random_seed(&random, 1);
    done(c, 5, 0, 200, 0);
    for (int i = 0; i < 100000; i++)
        done(c, kap_random_u64(&random) | 1, i % MEMBERS, i, KAP_CLAIMS_NS / 100000 * i);
    assert_true(kap_claims_find(c, 5, &r));
    for (int i = 1; i < 4; i++)
        done(c, (uint64_t)i << 40, 0, 1, KAP_CLAIMS_NS * i + i);
    assert_false(kap_claims_find(c, 5, &r));
    assert_true(kap_claims_find(c, (uint64_t)3 << 40, &r));
    kap_claims_free(c);
}

/* ---- replicas that go through the same work, as replication/once does it ---- */

enum { WORK = 60, LATE_MAX = 5 };

struct replica {
    struct kap_claims *claims;
    uint64_t at; /* what it is at, from 1 on */
    int busy;    /* steps until it has done it; 0: it is not at it */
    struct kap_claim_result known[WORK + 1];
    int late[WORK + 1]; /* steps until it is told a result; 0: nothing is under way */
};

struct run {
    struct kap_random random;
    struct replica replicas[MEMBERS];
    int done[WORK + 1]; /* how often */
    int64_t codes[MEMBERS][WORK + 1];
    int64_t now_ns;
};

static void finish(struct run *r, int member)
{
    struct replica *m = &r->replicas[member];
    struct kap_claim_result result = { .code = member * 1000 + ++r->done[m->at] };
    memcpy(result.owner, ids[member], sizeof result.owner);
    kap_claims_done(m->claims, m->at, &result, r->now_ns);
    for (int i = 0; i < MEMBERS; i++)
        if (i != member && !dead[i]) {
            r->replicas[i].known[m->at] = result;
            r->replicas[i].late[m->at] = 1 + (int)kap_random_below(&r->random, LATE_MAX);
        }
    r->codes[member][m->at++] = result.code;
}

static void hear(struct run *r, struct replica *m)
{
    for (uint64_t k = 1; k <= WORK; k++)
        if (m->late[k] && --m->late[k] == 0)
            kap_claims_done(m->claims, k, &m->known[k], r->now_ns);
}

static void step(struct run *r, int member)
{
    struct replica *m = &r->replicas[member];
    struct kap_claim_result result;
    int coordinator = 0;
    while (dead[coordinator])
        coordinator++;
    hear(r, m);
    if (m->busy) {
        if (--m->busy == 0)
            finish(r, member);
    } else if (m->at <= WORK && kap_random_below(&r->random, 3)) {
        enum kap_claim claim = KAP_CLAIM_DONE;
        if (!kap_claims_find(m->claims, m->at, &result))
            claim = kap_claims_ask(r->replicas[coordinator].claims, m->at, ids[member], 100 * S, r->now_ns, &result);
        if (claim == KAP_CLAIM_GRANTED)
            m->busy = 1 + (int)kap_random_below(&r->random, 5);
        else if (claim == KAP_CLAIM_DONE)
            r->codes[member][m->at++] = result.code;
    }
}

static void go_through(uint64_t seed, int deaths)
{
    struct run r = { 0 };
    memset(dead, 0, sizeof dead);
    kap_random_seed(&r.random, seed);
    for (int i = 0; i < MEMBERS; i++)
        r.replicas[i] = (struct replica){ .claims = begin(), .at = 1 };
    for (int i = 0; i < 4000; i++, r.now_ns += S / 100) {
        const int member = (int)kap_random_below(&r.random, MEMBERS);
        if (i % 100 == 99 && deaths > 0) {
            dead[deaths - 1] = true;
            deaths--;
        }
        if (!dead[member])
            step(&r, member);
    }
    for (int k = 1; k <= WORK; k++) {
        assert_in_range(r.done[k], 1, dead[0] ? 2 : 1);
        for (int i = 0; i < MEMBERS && !dead[0]; i++)
            assert_int_equal(r.codes[i][k], r.codes[0][k]);
    }
    for (int i = 0; i < MEMBERS; i++) {
        assert_true(dead[i] || r.replicas[i].at == WORK + 1);
        kap_claims_free(r.replicas[i].claims);
    }
}

TEST(all_replicas_get_the_result_of_one)
{
    for (uint64_t seed = 1; seed <= 200; seed++)
        go_through(seed, 0);
}

TEST(nothing_is_left_out_when_members_die)
{
    for (uint64_t seed = 1; seed <= 200; seed++)
        go_through(seed, 1 + (int)(seed % 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_that_asks_does_it_and_the_others_get_its_result),
        cmocka_unit_test(another_one_does_it_when_the_first_fails_or_dies_or_takes_too_long),
        cmocka_unit_test(equal_work_is_done_as_often_as_it_is_due),
        cmocka_unit_test(old_claims_are_forgotten_and_others_are_not),
        cmocka_unit_test(all_replicas_get_the_result_of_one),
        cmocka_unit_test(nothing_is_left_out_when_members_die),
    };
    return RUN_TESTS(tests);
}
