/* Texts of notifications are truncated, and secrets are removed. */
#include "test.h"

#include "alerts/notify/content/sent_content.h"
#include "base/memory/mem.h"

#define TEXT(lit) \
    { \
        (lit), sizeof(lit) - 1 \
    }
static struct kap_str secret_texts[] = { TEXT("s3cr3t/k\"ey"), TEXT("ab"),
                                         TEXT("https://hooks.example/services/T0/B0/x") };
static const struct kap_strings secrets = { secret_texts, 3 };

static void check_text(const char *text, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_sent_text(&out, kap_str(text), secrets);
    assert_string_equal(out.n ? out.p : "", wanted);
}

TEST(secret_values_are_removed)
{
    check_text("the s3cr3t/k\"ey here", "the *** here");
    check_text("{\"a\":\"s3cr3t/k\\\"ey\",\"b\":1}", "{\"a\":\"***\",\"b\":1}");
    check_text("x=s3cr3t%2Fk%22ey&y=1", "x=***&y=1");
    check_text("ab is short: table, ab", "*** is short: table, ***");
    check_text("nothing to hide", "nothing to hide");
    check_text("", "");
}

TEST(values_after_secret_names_are_removed)
{
    check_text("{\"routing_key\":\"R1\",\"dedup_key\":\"x\"}", "{\"routing_key\":\"***\",\"dedup_key\":\"x\"}");
    check_text("{\"api-key\" : \"a \\\" b\", \"n\": 1}", "{\"api-key\" : \"***\", \"n\": 1}");
    check_text("token=T1&user=ann&password=", "token=***&user=ann&password=");
    check_text("Authorization: Bearer", "Authorization: ***");
    check_text("{\"text\":\"{\\\"token\\\":\\\"T1\\\",\\\"v\\\":1}\"}",
               "{\"text\":\"{\\\"token\\\":\\\"***\\\",\\\"v\\\":1}\"}");
    check_text("{\"token\":{\"id\":5},\"tokens\":7}", "{\"token\":{\"id\":5},\"tokens\":7}");
    check_text("password", "password");
    check_text("password:", "password:");
    check_text("{\"password\":\"never ends", "{\"password\":\"***");
}

TEST(long_texts_are_truncated_between_characters)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, out = { 0 };
    kap_buf_addc(&text, 'a');
    while (text.n < 2 * KAP_SENT_BYTES)
        kap_buf_adds(&text, "ü");
    kap_sent_text(&out, kap_buf_str(&text), secrets);
    assert_int_equal(out.n, KAP_SENT_BYTES - 1);
    kap_buf_reset(&text); /* a secret at the end of the stored part */
    while (text.n < KAP_SENT_BYTES - 4)
        kap_buf_addc(&text, '.');
    kap_buf_add(&text, secret_texts[0]);
    kap_buf_reset(&out);
    kap_sent_text(&out, kap_buf_str(&text), secrets);
    assert_string_equal(out.p + out.n - 4, ".***");
}

static void check_url(const char *url, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_sent_url(&out, kap_str(url), secrets);
    assert_string_equal(out.n ? out.p : "", wanted);
}

TEST(urls_are_shown_without_users_queries_and_keys)
{
    check_url("https://ann:pw@host:8443/v2/enqueue?key=1#x", "https://host:8443/v2/enqueue?***");
    check_url("https://hooks.example/services/T0/B0/x", "https://hooks.example/***/***/***/***");
    check_url("https://api.telegram.org/bot123456:AAxyz/sendMessage", "https://api.telegram.org/***/sendMessage");
    check_url("https://chat.example/hooks/w8xk3m1n5q7z9b2c4d6f8g0h1j", "https://chat.example/hooks/***");
    check_url("http://[::1]:9/", "http://[::1]:9/");
    check_url("http://host", "http://host");
    check_url("no URL", "");
}

TEST(errors_lose_secrets_and_stay_readable)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_FREE char *body = kap_asprintf("{\"url\":\"http://console/a/%060d\"}", 7);
    kap_buf_addf(&text, "invalid token: expired; POST /services/T0/B0/x {\"password\":\"p\"} \\/a\\/%060d.", 7);
    kap_sent_redact_request(&text, &(struct kap_http_out){ .url = secret_texts[2], .body = kap_str(body) });
    kap_sent_redact_error(&text, secrets);
    assert_string_equal(text.p, "invalid token: expired; POST *** {\"password\":\"***\"} \\/a\\/***.");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
