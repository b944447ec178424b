/* Tokens of links that answer alerts, and the links themselves. */
#include "test.h"

#include "alerts/notify/content/action_link.h"
#include "alerts/notify/content/link.h"
#include "base/memory/mem.h"

static const struct kap_action_link answer = { .key = 0x1234,
                                               .expires_s = 4000000000U,
                                               .alert = 0x0123456789abcdef,
                                               .receiver = 77,
                                               .state = { .ack_hash = 65535, .silence_count = 3 } };

TEST(a_token_has_what_was_signed)
{
    char token[KAP_ACTION_LINK_TOKEN_MAX + 1];
    struct kap_action_link got;
    kap_action_link_write(&answer, KAP_STR("key"), token);
    assert_int_equal(strlen(token), KAP_ACTION_LINK_TOKEN_LEN);
    assert_true(kap_action_link_read(kap_str(token), &got));
    assert_int_equal(got.key, answer.key);
    assert_int_equal(got.expires_s, answer.expires_s);
    assert_true(got.alert == answer.alert);
    assert_int_equal(got.receiver, answer.receiver);
    assert_int_equal(got.state.ack_hash, answer.state.ack_hash);
    assert_int_equal(got.state.silence_count, answer.state.silence_count);
    assert_true(kap_action_link_is_signed(kap_str(token), KAP_STR("key")));
    assert_false(kap_action_link_is_signed(kap_str(token), KAP_STR("kez")));
}

TEST(each_change_of_a_token_is_noticed)
{
    char token[KAP_ACTION_LINK_TOKEN_MAX + 1];
    struct kap_action_link got;
    kap_action_link_write(&answer, KAP_STR("key"), token);
    for (size_t i = 0; i < KAP_ACTION_LINK_TOKEN_LEN; i++) {
        const char was = token[i];
        token[i] = was == 'A' ? 'B' : 'A';
        assert_false(kap_action_link_is_signed(kap_str(token), KAP_STR("key")));
        for (const char *c = "=+/ %\n"; *c; c++) {
            token[i] = *c;
            assert_false(kap_action_link_read(kap_str(token), &got));
        }
        token[i] = was;
    }
    assert_false(kap_action_link_read(kap_strn(token, KAP_ACTION_LINK_TOKEN_LEN - 1), &got));
    assert_false(kap_action_link_read(KAP_STR(""), &got));
}

TEST(the_token_of_a_message_signs_its_period_too)
{
    char token[KAP_ACTION_LINK_TOKEN_MAX + 1];
    struct kap_action_link got, link = answer;
    link.scope = KAP_LINK_MESSAGE;
    link.first_ms = INT64_C(1798840000001);
    link.last_ms = INT64_C(1798840000999);
    kap_action_link_write(&link, KAP_STR("key"), token);
    assert_true(kap_action_link_read(kap_str(token), &got) &&
                kap_action_link_is_signed(kap_str(token), KAP_STR("key")));
    assert_true(got.scope == KAP_LINK_MESSAGE && got.first_ms == link.first_ms && got.last_ms == link.last_ms);
    assert_false(kap_action_link_read(kap_strn(token, KAP_ACTION_LINK_TOKEN_LEN), &got));
    for (size_t i = 0; i < KAP_ACTION_LINK_TOKEN_MAX; i++) {
        const char was = token[i];
        token[i] = was == 'A' ? 'B' : 'A';
        assert_false(kap_action_link_is_signed(kap_str(token), KAP_STR("key")));
        token[i] = was;
    }
}

TEST(names_of_alerts_do_not_run_into_each_other)
{
    assert_true(kap_action_link_alert(KAP_STR("a"), KAP_STR("bc")) !=
                kap_action_link_alert(KAP_STR("ab"), KAP_STR("c")));
}

static void hides(const char *text, const char *want)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, text);
    kap_action_link_hide(&b);
    assert_string_equal(b.p, want);
}

TEST(tokens_are_hidden_in_texts)
{
#define TOKEN "AAAAAAAAAAAAAAAAAAAAAAAAaaaaaaaaaaaaaaaaaaaa0-_9"
    hides("see http://x/a/" TOKEN "?do=take and http://y/a/" TOKEN " now",
          "see http://x/a/***?do=take and http://y/a/*** now");
    hides("url=http%3A%2F%2Fx%2Fa%2F" TOKEN "&user=u", "url=http%3A%2F%2Fx%2Fa%2F***&user=u");
    hides("http://x/a/" TOKEN "0123456789abcdef?do=take", "http://x/a/***?do=take");
    hides("x%2Fa%2Ftwilio%2F" TOKEN "&a=http://x/a/twilio/" TOKEN "?", "x%2Fa%2Ftwilio%2F***&a=http://x/a/twilio/***?");
    hides("cut at http://x/a/AAAAAA", "cut at http://x/a/***");
    hides("http://x/a/b/c", "http://x/a/b/c");
    hides("", "");
}

/* --- links --- */

static bool token_of_handler(void *ctx, const struct kap_link_env *links, const struct kap_event *ev, char *ret)
{
    snprintf(ret, KAP_ACTION_LINK_TOKEN_LEN + 1, "%.*s", KAP_STR_ARG(links->handler));
    return links->handler.n > 0;
}

static void has_links(const struct kap_handler_env *env, enum kap_level level, const char *want)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    const struct kap_event ev = { .topic = KAP_STR("disk"), .id = KAP_STR("db 7:/var"), .level = level };
    const struct kap_links links = kap_alert_links(env, &ev, arena);
    for (size_t i = 0; i < links.n; i++)
        kap_buf_addf(&got, "%.*s=%.*s\n", KAP_STR_ARG(links.all[i].text), KAP_STR_ARG(links.all[i].url));
    assert_string_equal(got.n ? got.p : "", want);
}

TEST(links_lead_to_members_that_run)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_handler_env env = { 0 };
    has_links(&env, KAP_LEVEL_CRITICAL, "");
    env.links.consoles = kap_console_urls(KAP_STR(" a:9092/ ,, ftp://c, https://b/kap"), arena);
    has_links(&env, KAP_LEVEL_CRITICAL,
              "Open=http://a:9092/alerts/disk/db%207%3A%2Fvar\nat b=https://b/kap/alerts/disk/db%207%3A%2Fvar\n");
    env.links.token = token_of_handler;
    has_links(&env, KAP_LEVEL_OK,
              "Open=http://a:9092/alerts/disk/db%207%3A%2Fvar\nat b=https://b/kap/alerts/disk/db%207%3A%2Fvar\n");
    env.links.handler = KAP_STR("T");
    env.links.down_mask = 1;
    has_links(&env, KAP_LEVEL_CRITICAL,
              "Open=https://b/kap/alerts/disk/db%207%3A%2Fvar\nAcknowledge=https://b/kap/a/T?do=take\n"
              "Silence 2 h=https://b/kap/a/T?do=silence\nat a:9092=http://a:9092/a/T\n");
    env.links.is_summary = true;
    has_links(&env, KAP_LEVEL_CRITICAL, "Open=https://b/kap/\nat a:9092=http://a:9092/\n");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
