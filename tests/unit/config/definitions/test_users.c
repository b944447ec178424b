#include "test.h"

#include "base/memory/mem.h"
#include "base/logging/log.h"
#include "config/definitions/request_records.h"
#include "config/definitions/users.h"

#define COST 4

static struct kap_definitions *definitions;
static struct kap_users *users;
static struct kap_arena *arena;
static struct kap_error err;

static int start(void **cmocka_state)
{
    kap_log_set_level(KAP_LOG_OFF);
    definitions = kap_definitions_memory_new();
    arena = kap_arena_new();
    OK(kap_users_new(definitions, COST, &users, &err), &err);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_users_free(users);
    kap_arena_free(arena);
    kap_definitions_memory_free(definitions);
    return 0;
}

static void create(const char *name, const char *password, bool admin, unsigned permissions)
{
    const struct kap_user u = { .name = kap_str(name), .admin = admin, .permissions = permissions };
    OK(kap_users_create(users, &u, kap_str(password), &err), &err);
}

static void reopen(void)
{
    kap_users_free(users);
    OK(kap_users_new(definitions, COST, &users, &err), &err);
}

static void put_record(int caller, int key, int64_t now_s)
{
    KAP_AUTO_FREE char *id = kap_request_record_make_id(kap_str(kap_arena_printf(arena, "%d", caller)),
                                                        kap_str(kap_arena_printf(arena, "%d", key)));
    kap_request_record_put(users, id, "text", true, now_s);
}

static bool has_record(const char *caller, const char *key, int64_t now_s)
{
    KAP_AUTO_FREE char *id = kap_request_record_make_id(kap_str(caller), kap_str(key));
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    return kap_request_record_find(users, id, now_s, &text);
}

TEST_WITH(the_records_of_requests_are_bounded_in_number_and_time, start, stop)
{
    const int64_t day_s = INT64_C(24) * 3600;
    put_record(0, 0, 0);
    for (int key = 0; key <= KAP_REQUEST_RECORDS_PER_CALLER; key++)
        put_record(1, key, 1 + key);
    reopen();
    assert_true(has_record("0", "0", day_s - 1));
    assert_false(has_record("0", "0", day_s));
    assert_false(has_record("1", "0", 0));
    assert_true(has_record("1", "1", 0));
    for (int caller = 2; caller < 2 + KAP_REQUEST_RECORDS_MAX - KAP_REQUEST_RECORDS_PER_CALLER; caller++)
        put_record(caller, 0, 1000);
    assert_false(has_record("0", "0", 0));
    assert_true(has_record("1", "1", 0));
    put_record(0, 0, 2 * day_s);
    assert_false(has_record("1", "2", 0));
}

TEST_WITH(a_password_is_checked_once_and_then_remembered, start, stop)
{
    create("bob", "a-secret", false, KAP_PERMIT_API);
    assert_false(kap_users_is_password_cached(users, KAP_STR("bob"), KAP_STR("a-secret")));
    assert_true(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("a-secret")));
    assert_true(kap_users_is_password_cached(users, KAP_STR("bob"), KAP_STR("a-secret")));
    assert_false(kap_users_is_password_cached(users, KAP_STR("bob"), KAP_STR("a-Secret")));
    assert_false(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("a-Secret")));
    assert_false(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("")));
    assert_false(kap_users_check_password(users, KAP_STR("bob"), kap_strn("a-secret\0x", 10)));
    assert_false(kap_users_check_password(users, KAP_STR("nobody"), KAP_STR("a-secret")));
    reopen();
    assert_false(kap_users_is_password_cached(users, KAP_STR("bob"), KAP_STR("a-secret")));
    assert_true(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("a-secret")));
}

TEST_WITH(what_is_stored_is_no_password, start, stop)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    create("bob", "open sesame", false, KAP_PERMIT_ALL);
    OK(kap_definitions_get(definitions, KAP_DEFINITION_USER, KAP_STR("bob"), &json, &err), &err);
    assert_null(strstr(json.p, "sesame"));
    assert_non_null(strstr(json.p, "$2b$04$"));
}

TEST_WITH(users_of_before_may_run_programs_with_api_and_new_ones_may_not, start, stop)
{
    struct kap_user u;
    OK(kap_definitions_put(definitions, KAP_DEFINITION_USER, KAP_STR("old"),
                           KAP_STR("{\"admin\":false,\"permissions\":3,\"hash\":\"$2b$04$x\"}"), &err),
       &err);
    OK(kap_definitions_put(definitions, KAP_DEFINITION_USER, KAP_STR("writer"),
                           KAP_STR("{\"admin\":false,\"permissions\":4,\"hash\":\"$2b$04$x\"}"), &err),
       &err);
    create("new", "password", false, KAP_PERMIT_API);
    for (int again = 0; again < 2; again++) {
        reopen();
        OK(kap_users_get(users, KAP_STR("old"), arena, &u, &err), &err);
        assert_int_equal(u.permissions, KAP_PERMIT_API | KAP_PERMIT_CONFIG | KAP_PERMIT_EXEC);
        OK(kap_users_get(users, KAP_STR("writer"), arena, &u, &err), &err);
        assert_int_equal(u.permissions, KAP_PERMIT_WRITE);
        OK(kap_users_get(users, KAP_STR("new"), arena, &u, &err), &err);
        assert_int_equal(u.permissions, KAP_PERMIT_API);
        OK(kap_users_update(users, KAP_STR("old"), &(struct kap_user_change){ .password = KAP_STR("password") }, &err),
           &err);
    }
}

TEST_WITH(users_of_0_2_0_may_read_files_and_still_run_no_programs, start, stop)
{
    static const unsigned before[] = { KAP_PERMIT_API, KAP_PERMIT_CONFIG, KAP_PERMIT_ALL, KAP_PERMIT_READ,
                                       KAP_PERMIT_WRITE };
    for (size_t i = 0; i < KAP_COUNT(before); i++) {
        struct kap_user u;
        KAP_AUTO_BUF struct kap_buf json = { 0 };
        kap_buf_addf(&json, "{\"admin\":false,\"permissions\":%u,\"exec\":false,\"hash\":\"$2b$04$x\"}", before[i]);
        OK(kap_definitions_put(definitions, KAP_DEFINITION_USER, KAP_STR("old"), kap_buf_str(&json), &err), &err);
        for (int again = 0; again < 2; again++) {
            reopen();
            OK(kap_users_get(users, KAP_STR("old"), arena, &u, &err), &err);
            assert_int_equal(u.permissions, before[i] | (i < 3 ? KAP_PERMIT_FILES : 0));
            OK(kap_users_update(users, KAP_STR("old"), &(struct kap_user_change){ .password = KAP_STR("password") },
                                &err),
               &err);
        }
        OK(kap_users_update(users, KAP_STR("old"), &(struct kap_user_change){ .permissions = &before[i] }, &err), &err);
        reopen();
        OK(kap_users_get(users, KAP_STR("old"), arena, &u, &err), &err);
        assert_int_equal(u.permissions, before[i]);
    }
}

TEST_WITH(changes_take_effect_at_once, start, stop)
{
    struct kap_user u;
    create("bob", "old-password", false, KAP_PERMIT_WRITE);
    assert_true(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("old-password")));
    OK(kap_users_update(users, KAP_STR("bob"), &(struct kap_user_change){ .password = KAP_STR("new-password") }, &err),
       &err);
    assert_false(kap_users_is_password_cached(users, KAP_STR("bob"), KAP_STR("old-password")));
    assert_false(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("old-password")));
    assert_true(kap_users_check_password(users, KAP_STR("bob"), KAP_STR("new-password")));
    OK(kap_users_get(users, KAP_STR("bob"), arena, &u, &err), &err);
    assert_int_equal(u.permissions, KAP_PERMIT_WRITE);

    assert_false(kap_users_has_admin(users));
    const struct kap_user_change promote = { .password = KAP_STR(""), .admin = &(bool){ true } };
    OK(kap_users_update(users, KAP_STR("bob"), &promote, &err), &err);
    assert_true(kap_users_has_admin(users));
    OK(kap_users_get(users, KAP_STR("bob"), arena, &u, &err), &err);
    assert_true(u.admin);
    assert_int_equal(u.permissions, KAP_PERMIT_NONE);
    OK(kap_users_drop(users, KAP_STR("bob"), &err), &err);
    OK(kap_users_drop(users, KAP_STR("bob"), &err), &err);
    FAILS(kap_users_get(users, KAP_STR("bob"), arena, &u, &err), &err, "no user exists");
    FAILS(kap_users_update(users, KAP_STR("bob"), &promote, &err), &err, "updating user: no user exists");
}

TEST_WITH(only_new_passwords_have_a_minimum_length, start, stop)
{
    const struct kap_user bob = { .name = KAP_STR("bob") };
    FAILS(kap_users_create(users, &bob, KAP_STR("äöüäöüä"), &err), &err, "a password has at least 8 characters");
    OK(kap_users_reset_admin(users, bob.name, "$2b$04$abcdefghijklmnopqrstuuugH8XjOPXLdX/a9t3zWaL96n4O4U8.G", &err),
       &err); /* The password is "short". */
    OK(kap_users_update(users, bob.name, &(struct kap_user_change){ .password = KAP_STR("short") }, &err), &err);
    FAILS(kap_users_update(users, bob.name, &(struct kap_user_change){ .password = KAP_STR("other") }, &err), &err,
          "a password has at least 8 characters");
    assert_true(kap_users_check_password(users, bob.name, KAP_STR("short")));
}

TEST_WITH(a_name_is_given_once_and_has_no_colon, start, stop)
{
    const struct kap_user bob = { .name = KAP_STR("bob") };
    create("bob", "password", false, KAP_PERMIT_NONE);
    FAILS(kap_users_create(users, &bob, KAP_STR("y"), &err), &err, "creating user: user already exists");
    assert_true(kap_user_name_valid(KAP_STR("jörg.m-x_1@example.org")));
    assert_false(kap_user_name_valid(KAP_STR("_sub:abc")));
    assert_false(kap_user_name_valid(KAP_STR("")));
    assert_false(kap_user_name_valid(KAP_STR("a b")));
}

TEST_WITH(lists_are_sorted_and_cut, start, stop)
{
    struct kap_user *list;
    size_t n;
    create("carl", "password", false, KAP_PERMIT_NONE);
    create("anna", "password", true, KAP_PERMIT_NONE);
    create("bob", "password", false, KAP_PERMIT_NONE);
    OK(kap_users_grant_subscription(users, KAP_STR("token"), KAP_STR("db"), &err), &err);
    OK(kap_users_list(users, KAP_STR(""), 1, 1, arena, &list, &n, &err), &err);
    assert_int_equal(n, 1);
    STR_EQ(list[0].name, "bob");
    OK(kap_users_list(users, KAP_STR("[ac]*"), 0, -1, arena, &list, &n, &err), &err);
    assert_int_equal(n, 2);
    STR_EQ(list[0].name, "anna");
    FAILS(kap_users_list(users, KAP_STR("["), 0, -1, arena, &list, &n, &err), &err, "syntax error in pattern");
}

TEST_WITH(tokens_belong_to_a_database_and_are_no_users, start, stop)
{
    struct kap_str db, *tokens;
    struct kap_user u;
    size_t n;
    OK(kap_users_grant_subscription(users, KAP_STR("t2"), KAP_STR("telegraf"), &err), &err);
    OK(kap_users_grant_subscription(users, KAP_STR("t1"), KAP_STR("other"), &err), &err);
    assert_true(kap_users_find_subscription(users, KAP_STR("t2"), arena, &db));
    STR_EQ(db, "telegraf");
    FAILS(kap_users_get(users, KAP_STR("_sub:t2"), arena, &u, &err), &err, "no user exists");
    assert_false(kap_users_check_password(users, KAP_STR("_sub:t2"), KAP_STR("")));
    reopen();
    kap_users_list_subscriptions(users, arena, &tokens, &n);
    assert_int_equal(n, 2);
    STR_EQ(tokens[0], "t1");
    OK(kap_users_revoke_subscription(users, KAP_STR("t2"), &err), &err);
    assert_false(kap_users_find_subscription(users, KAP_STR("t2"), arena, &db));
    assert_int_not_equal(kap_users_grant_subscription(users, KAP_STR("a b"), KAP_STR("x"), &err), KAP_OK);
}

TEST_WITH(damaged_entries_are_left_out, start, stop)
{
    struct kap_user u;
    const struct kap_definition_store *store = kap_definitions_store(definitions);
    OK(store->put(store->ctx, KAP_DEFINITION_USER, KAP_STR("bad"), KAP_STR("{\"admin\":true}"), &err), &err);
    OK(store->put(store->ctx, KAP_DEFINITION_USER, KAP_STR("worse"), KAP_STR("{"), &err), &err);
    reopen();
    FAILS(kap_users_get(users, KAP_STR("bad"), arena, &u, &err), &err, "no user exists");
    assert_false(kap_users_has_admin(users));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
