#include "test.h"

#include "base/logging/log.h"
#include "config/definitions/sessions.h"

static struct kap_definitions *definitions;
static struct kap_users *users;
static struct kap_arena *arena;
static struct kap_error err;
static char token[KAP_SESSION_TOKEN + 1];

static int start(void **cmocka_state)
{
    kap_log_set_level(KAP_LOG_OFF);
    definitions = kap_definitions_memory_new();
    arena = kap_arena_new();
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    OK(kap_users_create(users, &(struct kap_user){ .name = KAP_STR("bob") }, KAP_STR("password"), &err), &err);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_users_free(users);
    kap_arena_free(arena);
    kap_definitions_memory_free(definitions);
    return 0;
}

static bool lasts(const char *of, int64_t now_s)
{
    struct kap_str name;
    return kap_session_find(users, kap_str(of), now_s, arena, &name) && kap_str_is(name, "bob");
}

TEST_WITH(a_session_lasts_until_it_is_ended_or_its_time_is_over, start, stop)
{
    char one[KAP_SESSION_TOKEN + 1], two[KAP_SESSION_TOKEN + 1];
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, one, &err), &err);
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, two, &err), &err);
    assert_string_not_equal(one, two);
    assert_true(lasts(one, 199) && lasts(two, 199));
    assert_false(lasts(one, 200));
    assert_false(lasts("", 100) || lasts("nonsense", 100));
    kap_users_free(users); /* a restart */
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    assert_true(lasts(one, 150));
    kap_session_end(users, kap_str(one));
    assert_false(lasts(one, 150));
    assert_true(lasts(two, 150));
    assert_int_equal(kap_session_begin(users, KAP_STR("eve"), 100, (struct kap_session_terms){ 200 }, one, &err),
                     KAP_ENOTFOUND);
}

TEST_WITH(only_a_valid_renewable_session_is_extended_and_at_most_once_a_day, start, stop)
{
    const int64_t day_s = 86400;
    OK(kap_session_begin(users, KAP_STR("bob"), 0, (struct kap_session_terms){ 7 * day_s }, token, &err), &err);
    assert_false(kap_session_extend(users, kap_str(token), 6 * day_s, 13 * day_s));
    assert_false(lasts(token, 7 * day_s));
    const struct kap_session_terms renewable = { 7 * day_s, .is_renewable = true };
    OK(kap_session_begin(users, KAP_STR("bob"), 0, renewable, token, &err), &err);
    assert_false(kap_session_extend(users, kap_str(token), 60, 7 * day_s + 60));
    assert_true(kap_session_extend(users, kap_str(token), 6 * day_s, 13 * day_s));
    assert_true(lasts(token, 13 * day_s - 1));
    assert_false(kap_session_extend(users, kap_str(token), 13 * day_s, 20 * day_s));
    assert_false(lasts(token, 13 * day_s));
    OK(kap_users_update(users, KAP_STR("bob"), &(struct kap_user_change){ .password = KAP_STR("new-password") }, &err),
       &err);
    assert_false(kap_session_extend(users, kap_str(token), 8 * day_s, 15 * day_s));
    kap_session_end(users, kap_str(token));
    assert_false(kap_session_extend(users, kap_str(token), 8 * day_s, 15 * day_s));
}

TEST_WITH(another_password_ends_sessions, start, stop)
{
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, token, &err), &err);
    const unsigned none = KAP_PERMIT_NONE;
    OK(kap_users_update(users, KAP_STR("bob"), &(struct kap_user_change){ .permissions = &none }, &err), &err);
    assert_true(lasts(token, 150));
    OK(kap_users_update(users, KAP_STR("bob"), &(struct kap_user_change){ .password = KAP_STR("password") }, &err),
       &err);
    assert_false(lasts(token, 150));
}

static enum kap_status no_put(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                              struct kap_error *ret)
{
    return kap_fail(ret, KAP_EIO, "No space left on device");
}

static enum kap_status no_drop(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_error *ret)
{
    return kap_fail(ret, KAP_EIO, "No space left on device");
}

static bool count(void *ctx, struct kap_str id, struct kap_str json)
{
    ++*(int *)ctx;
    return true;
}

TEST_WITH(sessions_begin_and_end_while_the_disk_is_full, start, stop)
{
    char before[KAP_SESSION_TOKEN + 1], another[KAP_SESSION_TOKEN + 1];
    struct kap_definition_store *store = kap_definitions_store(definitions);
    const struct kap_definition_store works = *store;
    int stored = 0;
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, before, &err), &err);
    store->put = no_put;
    store->drop = no_drop;
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, token, &err), &err);
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, another, &err), &err);
    assert_true(lasts(token, 150) && lasts(another, 150) && lasts(before, 150));
    kap_session_end(users, kap_str(token));
    kap_session_end(users, kap_str(before));
    assert_false(lasts(token, 150) || lasts(before, 150));
    assert_true(lasts(another, 150));
    *store = works;
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, token, &err),
       &err); /* removes the ended one from the store */
    assert_true(lasts(token, 150) && lasts(another, 150) && !lasts(before, 150));
    OK(kap_definitions_each(definitions, KAP_DEFINITION_USER, count, &stored, &err), &err);
    assert_int_equal(stored, 2); /* bob and the last session */
}

static bool look(void *ctx, struct kap_str id, struct kap_str json)
{
    assert_null(memmem(id.p, id.n, token, KAP_SESSION_TOKEN));
    assert_null(memmem(json.p, json.n, token, KAP_SESSION_TOKEN));
    return true;
}

TEST_WITH(what_is_stored_opens_nothing_and_is_no_user, start, stop)
{
    struct kap_user *list;
    struct kap_str *tokens;
    size_t n;
    int stored = 0;
    OK(kap_session_begin(users, KAP_STR("bob"), 100, (struct kap_session_terms){ 200 }, token, &err), &err);
    OK(kap_definitions_each(definitions, KAP_DEFINITION_USER, look, NULL, &err), &err);
    OK(kap_users_list(users, KAP_STR(""), 0, -1, arena, &list, &n, &err), &err);
    assert_int_equal(n, 1);
    kap_users_list_subscriptions(users, arena, &tokens, &n);
    assert_int_equal(n, 0);
    OK(kap_session_begin(users, KAP_STR("bob"), 300, (struct kap_session_terms){ 400 }, token, &err),
       &err); /* clears the first one away */
    OK(kap_definitions_each(definitions, KAP_DEFINITION_USER, count, &stored, &err), &err);
    assert_int_equal(stored, 2);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
