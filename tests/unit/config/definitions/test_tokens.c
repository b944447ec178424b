/* Named tokens: their end, and their permissions when their user changes. */
#include "test.h"

#include "base/time/duration.h"
#include "config/definitions/sender_logins.h"
#include "config/definitions/tokens.h"

static struct kap_definitions *definitions;
static struct kap_users *users;
static struct kap_arena *arena;
static struct kap_error err;
static struct kap_buf secret;
static struct kap_token found;
static const struct kap_user bob = { { "bob", 3 }, true, 0 };

static enum kap_status add_token(const char *name, int64_t now_ns)
{
    const struct kap_token token = { kap_str(name), bob, false, now_ns, now_ns + 100 };
    kap_buf_reset(&secret);
    return kap_tokens_create(users, &token, &secret, &err);
}

static bool is_valid(int64_t now_ns)
{
    return kap_tokens_verify(users, kap_buf_str(&secret), now_ns, arena, &found, &err) == KAP_OK;
}

static int start(void **cmocka_state)
{
    definitions = kap_definitions_memory_new();
    arena = kap_arena_new();
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    OK(kap_users_create(users, &bob, KAP_STR("password"), &err), &err);
    OK(add_token("ci", 100), &err);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_buf_done(&secret);
    kap_users_free(users);
    kap_arena_free(arena);
    kap_definitions_memory_free(definitions);
    return 0;
}

TEST_WITH(a_token_outlasts_a_restart_and_expires, start, stop)
{
    kap_users_free(users);
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    assert_true(is_valid(199) && found.user.admin);
    assert_false(is_valid(200));
    assert_string_equal(err.msg, "the token \"ci\" has expired");
    secret.p[secret.n - 1] ^= 1;
    assert_false(is_valid(199));
}

TEST_WITH(a_token_loses_the_permissions_that_its_user_loses, start, stop)
{
    const bool admin = false;
    const unsigned permissions = KAP_PERMIT_RESPOND;
    const struct kap_user_change change = { KAP_STR("new-password"), &admin, &permissions };
    OK(kap_users_update(users, bob.name, &change, &err), &err);
    assert_true(is_valid(150));
    assert_false(found.user.admin || kap_users_has_admin(users));
    assert_int_equal(found.user.permissions, KAP_PERMIT_RESPOND);
}

TEST_WITH(a_new_user_does_not_get_the_tokens_of_a_removed_one, start, stop)
{
    struct kap_token *all;
    OK(kap_definitions_drop(definitions, KAP_DEFINITION_USER, bob.name, &err), &err); /* This leaves the tokens. */
    assert_false(is_valid(150));
    OK(kap_users_create(users, &bob, KAP_STR("password"), &err), &err);
    assert_false(is_valid(150));
    OK(add_token("ci", 100), &err);
    OK(kap_users_drop(users, bob.name, &err), &err);
    assert_int_equal(kap_tokens_list(users, &(struct kap_token_filter){ 0 }, arena, &all), 0);
}

TEST_WITH(expired_tokens_free_their_names_and_places, start, stop)
{
    for (int i = 1; i < KAP_TOKENS_PER_USER; i++)
        OK(add_token(kap_arena_printf(arena, "t%d", i), 150), &err);
    assert_int_equal(add_token("ci", 199), KAP_EEXIST);
    assert_int_equal(add_token("more", 199), KAP_ELIMIT);
    OK(add_token("ci", 200), &err);
}

/* Adds a token for `user` as release 0.7.0 did, which did not assign it to the site. */
static void add_old_sender(const char *user, int64_t lifetime_ns)
{
    const struct kap_token token = {
        KAP_STR("telegraf"), { kap_str(user), false, KAP_PERMIT_WRITE }, false, 0, lifetime_ns
    };
    kap_buf_reset(&secret);
    OK(kap_tokens_create(users, &token, &secret, &err), &err);
}

TEST_WITH(an_old_senders_token_moves_to_the_site_and_loses_the_default_expiry, start, stop)
{
    add_old_sender("bob", KAP_TOKEN_DEFAULT_LIFETIME_NS);
    OK(kap_tokens_convert_senders(users, 150, 0, &err), &err);
    OK(kap_users_drop(users, bob.name, &err), &err);
    kap_users_free(users);
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    assert_true(is_valid(100 * KAP_TOKEN_DEFAULT_LIFETIME_NS) && kap_token_is_of_site(&found));
    assert_string_equal(found.maker.p, "bob");
    assert_int_equal(found.user.permissions, KAP_PERMIT_WRITE);
}

TEST_WITH(an_old_senders_token_keeps_an_expiry_that_was_asked_for, start, stop)
{
    add_old_sender("bob", KAP_HOUR);
    OK(kap_tokens_convert_senders(users, 150, 0, &err), &err);
    assert_true(is_valid(KAP_HOUR - 1) && kap_token_is_of_site(&found));
    assert_false(is_valid(KAP_HOUR));
}

TEST_WITH(an_old_token_that_is_refused_stays_so, start, stop)
{
    add_old_sender("bob", KAP_TOKEN_DEFAULT_LIFETIME_NS);
    OK(kap_tokens_convert_senders(users, KAP_TOKEN_DEFAULT_LIFETIME_NS, 0, &err), &err);
    assert_false(is_valid(KAP_TOKEN_DEFAULT_LIFETIME_NS));
    add_old_sender("removed", KAP_TOKEN_DEFAULT_LIFETIME_NS);
    OK(kap_users_create(users, &(struct kap_user){ .name = KAP_STR("demoted") }, KAP_STR("password"), &err), &err);
    OK(kap_tokens_convert_senders(users, 150, 0, &err), &err);
    assert_false(is_valid(150));
    add_old_sender("demoted", KAP_TOKEN_DEFAULT_LIFETIME_NS);
    OK(kap_tokens_convert_senders(users, 150, 0, &err), &err);
    assert_true(is_valid(150));
    assert_int_equal(found.user.permissions, KAP_PERMIT_NONE);
}

TEST_WITH(revoking_one_of_two_tokens_of_the_site_with_one_name_leaves_the_other, start, stop)
{
    struct kap_token *all;
    const struct kap_token_filter of_site = { .user = KAP_STR(KAP_TOKEN_SITE) };
    OK(kap_users_create(users, &(struct kap_user){ KAP_STR("ann"), true }, KAP_STR("password"), &err), &err);
    add_old_sender("ann", KAP_HOUR);
    add_old_sender("bob", KAP_HOUR);
    OK(kap_tokens_convert_senders(users, 150, 0, &err), &err);
    assert_int_equal(kap_tokens_list(users, &of_site, arena, &all), 2);
    OK(kap_tokens_revoke(users, &all[0], &err), &err);
    assert_int_equal(kap_tokens_list(users, &of_site, arena, &all), 1);
    assert_true(is_valid(150));
}

TEST_WITH(extending_a_token_does_not_prolong_its_old_secret, start, stop)
{
    KAP_AUTO_BUF struct kap_buf next = { 0 };
    assert_true(is_valid(110));
    struct kap_token token = found;
    OK(kap_tokens_rotate(users, &token, 110, 20, &next, &err), &err);
    token.expires_ns = KAP_HOUR;
    OK(kap_tokens_extend(users, &token, &err), &err);
    assert_true(is_valid(129));
    assert_false(is_valid(130));
    OK(kap_tokens_verify(users, kap_buf_str(&next), KAP_MINUTE, arena, &found, &err), &err);
}

/* Records that a job has sent a ping with the token, and was refused. */
static void refuse_ping(int64_t wall_ns)
{
    const struct kap_login_attempt attempt = { .secret = kap_buf_str(&secret),
                                               .is_token = true,
                                               .purpose = KAP_PERMIT_POST,
                                               .result = KAP_LOGIN_RESULT_UNAUTHENTICATED,
                                               .wall_ns = wall_ns };
    kap_sender_logins_record(users, &attempt);
}

static bool is_locked_out(int64_t wall_ns)
{
    struct kap_locked_out_sender *senders;
    return kap_sender_logins_list_locked_out(users, wall_ns, arena, &senders) > 0;
}

/* Runs a job three times. Each run repeats its request after ten seconds. */
static void check_job_with_period(int64_t period_ns)
{
    for (int64_t run = 1; run <= 3; run++) {
        assert_true(run < 3 || is_locked_out(run * period_ns - KAP_S));
        refuse_ping(run * period_ns);
        refuse_ping(run * period_ns + 10 * KAP_S);
    }
    assert_true(is_locked_out(4 * period_ns + KAP_MINUTE));
    assert_false(is_locked_out(5 * period_ns + KAP_MINUTE));
}

TEST_WITH(a_job_that_retries_stays_locked_out_between_its_runs, start, stop)
{
    check_job_with_period(15 * KAP_MINUTE);
}

TEST_WITH(a_nightly_job_stays_locked_out_between_its_runs, start, stop)
{
    check_job_with_period(24 * KAP_HOUR);
}

TEST_WITH(a_sender_that_is_refused_once_a_week_is_locked_out_for_an_hour, start, stop)
{
    const int64_t week_ns = 7 * 24 * KAP_HOUR;
    refuse_ping(week_ns);
    refuse_ping(2 * week_ns);
    assert_true(is_locked_out(2 * week_ns + 59 * KAP_MINUTE));
    assert_false(is_locked_out(2 * week_ns + KAP_HOUR));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
