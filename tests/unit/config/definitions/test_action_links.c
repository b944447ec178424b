/* Keys of links, and the state of an alert that links refer to. */
#include "test.h"
#include "alerts/state/sample.h"

#include "alerts/state/topics/topics.h"
#include "base/logging/log.h"
#include "config/definitions/action_links.h"

#define DAY_S INT64_C(86400)

static struct kap_definitions *definitions;
static struct kap_users *users;
static struct kap_silences *silences;
static struct kap_topics *topics;
static struct kap_arena *arena;
static struct kap_error err;
static char token[KAP_ACTION_LINK_TOKEN_MAX + 1];
static struct kap_action_link answer, got;

static int64_t now(void *ctx)
{
    return 1;
}
static const struct kap_clock clock_of_test = { .wall_ns = now, .mono_ns = now };

static int start(void **cmocka_state)
{
    kap_log_set_level(KAP_LOG_OFF);
    definitions = kap_definitions_memory_new();
    arena = kap_arena_new();
    silences = kap_silences_new();
    topics = kap_topics_new(&(struct kap_topics_options){ .clock = &clock_of_test });
    answer = (struct kap_action_link){ .alert = 7 };
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_users_free(users);
    kap_topics_free(topics);
    kap_silences_free(silences);
    kap_arena_free(arena);
    kap_definitions_memory_free(definitions);
    return 0;
}

static bool is_valid(int64_t now_s)
{
    return kap_action_link_check(users, kap_str(token), now_s, &got);
}

TEST_WITH(links_last_a_week_and_survive_a_restart, start, stop)
{
    assert_false(kap_action_link_sign(users, &answer, 100, token)); /* with a new key */
    assert_true(is_valid(100));
    assert_true(got.alert == 7);
    OK(kap_action_link_keys_store(users, 100, &err), &err);
    assert_true(kap_action_link_sign(users, &answer, 100, token));
    kap_users_free(users); /* a restart, or another member */
    OK(kap_users_new(definitions, 4, &users, &err), &err);
    assert_true(is_valid(100 + 7 * DAY_S - 1));
    assert_false(is_valid(100 + 7 * DAY_S));
    token[20] = (char)(token[20] == 'A' ? 'B' : 'A');
    assert_false(is_valid(100));
}

TEST_WITH(keys_are_replaced, start, stop)
{
    (void)kap_action_link_sign(users, &answer, 100, token);
    const uint16_t first = answer.key;
    OK(kap_action_link_keys_store(users, 100, &err), &err);
    assert_true(kap_action_link_sign(users, &answer, 100 + 29 * DAY_S, token));
    assert_int_equal(answer.key, first);
    struct kap_action_link later = answer;
    char another[KAP_ACTION_LINK_TOKEN_MAX + 1];
    assert_false(kap_action_link_sign(users, &later, 100 + 31 * DAY_S, another));
    assert_int_not_equal(later.key, first);
    assert_true(is_valid(100 + 31 * DAY_S)); /* the former key is still valid */
    OK(kap_action_link_keys_store(users, 100 + 38 * DAY_S, &err), &err);
    assert_false(is_valid(100 + 31 * DAY_S)); /* it was removed */
}

TEST_WITH(all_links_can_be_ended, start, stop)
{
    (void)kap_action_link_sign(users, &answer, 100, token);
    OK(kap_action_link_keys_store(users, 100, &err), &err);
    OK(kap_action_link_keys_drop(users, &err), &err);
    assert_false(is_valid(100));
    assert_false(kap_action_link_sign(users, &answer, 100, token));
    assert_true(is_valid(100));
}

static struct kap_action_link_state state(void)
{
    return kap_action_link_get_state(users, silences, topics, KAP_STR("disk"), KAP_STR("db"),
                                     100 * INT64_C(1000000000));
}

/* Also by users of the console, and when the alert is released again. */
TEST_WITH(each_answer_changes_the_state, start, stop)
{
    const uint64_t alert = kap_action_link_alert(KAP_STR("disk"), KAP_STR("db"));
    struct kap_event *ev = sample_event("disk", "db", KAP_LEVEL_CRITICAL);
    kap_topics_apply(topics, ev, 0, &(struct kap_decision){ 0 });
    kap_event_unref(ev);
    struct kap_action_link_state was = state();
    json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:[{s:s, s:s}]}", "id", "x", "kind", "on-it", "until", "ok",
                             "author", "ann", "alerts", "topic", "disk", "event", "db");
    struct kap_silence s;
    OK(kap_silence_read(json, 1, &s, &err), &err);
    json_decref(json);
    kap_silences_put(silences, &s);
    assert_int_not_equal(state().ack_hash, was.ack_hash);
    assert_int_equal(state().silence_count, was.silence_count);
    kap_silences_drop(silences, KAP_STR("x"));
    assert_int_equal(state().ack_hash, was.ack_hash);
    OK(kap_action_link_count_use(users, alert, false, 100, &err), &err);
    assert_int_not_equal(state().ack_hash, was.ack_hash);
    was = state();
    OK(kap_action_link_count_use(users, alert, true, 100, &err), &err);
    assert_int_equal(state().ack_hash, was.ack_hash);
    assert_int_equal(state().silence_count, was.silence_count + 1);
}

/* Neither keys nor counts are users, tokens of subscriptions, or kept for ever. */
TEST_WITH(entries_are_no_users, start, stop)
{
    struct kap_user *list;
    struct kap_str *tokens;
    size_t n;
    (void)kap_action_link_sign(users, &answer, 100, token);
    OK(kap_action_link_keys_store(users, 100, &err), &err);
    OK(kap_action_link_count_use(users, 7, false, 100, &err), &err);
    OK(kap_users_list(users, KAP_STR(""), 0, -1, arena, &list, &n, &err), &err);
    assert_int_equal(n, 0);
    kap_users_list_subscriptions(users, arena, &tokens, &n);
    assert_int_equal(n, 0);
    assert_false(kap_users_has_admin(users));
    OK(kap_action_link_keys_store(users, 100 + 60 * DAY_S, &err), &err);
    KAP_AUTO_BUF struct kap_buf left = { 0 };
    assert_int_equal(
        kap_definitions_get(definitions, KAP_DEFINITION_USER, KAP_STR("_ans:0000000000000007"), &left, &err),
        KAP_ENOTFOUND);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
