#include "test.h"

#include "protocol/members/join_token.h"

static int64_t now_ns = 1000000000;

static int64_t mono(void *ctx)
{
    return now_ns;
}
static const struct kap_clock test_clock = { mono, mono, NULL };

#define CLUSTER "876ddfb4-1879-4f40-87e2-4080c04d3096"
#define OTHER "13eeefdd-41b5-453f-928e-cb9c55fd2a5d"
static const struct kap_join_parties ours = { { CLUSTER, 36 }, { "adder", 5 }, { "member", 6 } };

static bool has(struct kap_join_tokens *c, const struct kap_join_parties *join, const char *token,
                const struct kap_join_parties *proved)
{
    unsigned char proof[KAP_JOIN_PROOF_BYTES];
    kap_join_prove(kap_str(token), proved, proof);
    return kap_join_tokens_redeem(c, join, kap_strn((const char *)proof, sizeof proof));
}

TEST(a_token_is_good_once_and_for_who_proves_it)
{
    struct kap_join_tokens *c = kap_join_tokens_new(&test_clock);
    char token[KAP_JOIN_TOKEN_LEN + 1], next[KAP_JOIN_TOKEN_LEN + 1];
    kap_join_tokens_create(c, token);
    kap_join_tokens_create(c, next);
    assert_int_equal(strlen(token), KAP_JOIN_TOKEN_LEN);
    assert_string_not_equal(token, next);
    assert_false(kap_join_tokens_redeem(c, &ours, KAP_STR("")));
    assert_false(kap_join_tokens_redeem(c, &ours, kap_str(token))); /* the token itself proves nothing */
    assert_false(has(c, &ours, "0000", &ours));
    assert_false(has(c, &ours, "", &ours));

    struct kap_join_parties elsewhere = ours; /* a process that received the proof cannot use it */
    elsewhere.adder_key = KAP_STR("thief");
    assert_false(has(c, &elsewhere, token, &ours));
    elsewhere = ours;
    elsewhere.cluster_id = KAP_STR(OTHER);
    assert_false(has(c, &elsewhere, token, &ours));

    assert_true(has(c, &ours, token, &ours));
    assert_true(kap_join_tokens_redeem(c, &ours, KAP_STR(""))); /* this cluster may continue */
    assert_false(kap_join_tokens_redeem(c, &elsewhere, KAP_STR("")));
    assert_false(has(c, &elsewhere, token, &elsewhere)); /* it is used up */
    kap_join_tokens_free(c);
}

TEST(a_token_ends_after_an_hour_and_may_be_typed)
{
    struct kap_join_tokens *c = kap_join_tokens_new(&test_clock);
    char token[KAP_JOIN_TOKEN_LEN + 1], typed[2 * KAP_JOIN_TOKEN_LEN + 1];
    size_t n = 0;
    kap_join_tokens_create(c, token);
    for (const char *p = token; *p; p++) {
        typed[n++] = (char)(*p >= 'a' ? *p - 32 : *p == '-' ? ' ' : *p);
    }
    typed[n] = '\0';
    now_ns += KAP_JOIN_TOKEN_NS - 1;
    assert_true(has(c, &ours, typed, &ours));
    kap_join_tokens_create(c, token);
    now_ns += KAP_JOIN_TOKEN_NS;
    assert_false(has(c, &ours, token, &ours));
    kap_join_tokens_free(c);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
