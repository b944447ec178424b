/* Secrets are hidden in every spelling that a service may quote them in, and the rest of its message stays. */
#include "test.h"

#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "base/text/redact.h"
#include "seeded.h"

static void check(void (*redact)(struct kap_buf *, struct kap_str), const char *secret, const char *text,
                  const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, text);
    redact(&b, kap_str(secret));
    assert_string_equal(kap_buf_str(&b).p, wanted);
}

static void check_random_spelling(struct kap_random *r)
{
    static const char *const spellings[][4] = {
        { "/", "%2F", "\\/", "&#x2f;" },
        { "\"", "%22", "\\\\\\\"", "&quot;" },
        { "&", "%26", "\\u0026", "&amp;" },
        { " ", "%20", "+", "&#32;" },
        { "ü", "%c3%bc", "\\u00FC", "&#252;" },
        { "'", "%27", "&#039;", "&#39;" },
        { "🔑", "%F0%9F%94%91", "\\ud83d\\udd11", "&#x1F511;" },
        { "k", "k", "k", "k" },
        { "+", "%2B", "\\u002B", "&#43;" },
    };
    KAP_AUTO_BUF struct kap_buf secret = { 0 }, text = { 0 };
    kap_buf_adds(&text, "bad (");
    for (uint64_t n = 1 + kap_random_below(r, 30); n > 0; n--) {
        const char *const *character = spellings[kap_random_below(r, KAP_COUNT(spellings))];
        kap_buf_adds(&secret, character[0]);
        kap_buf_adds(&text, character[kap_random_below(r, 4)]);
    }
    kap_buf_adds(&text, ")");
    check(kap_redact_secret, secret.p, text.p, "bad (***)");
}

TEST(any_mix_of_escapes_is_found)
{
    for_seeds(500, check_random_spelling);
    check(kap_redact_secret, "a%25b&amp;c", "a%25b&amp;c, a%2525b%26amp%3Bc", "***, ***");
    check(kap_redact_secret, "back\\slash", "back\\slash back\\\\slash", "*** ***");
}

TEST(a_truncated_secret_is_found)
{
    check(kap_redact_secret, "0123456789abcdef", "key 0123456789ab... or 0123456789a", "key ***... or ***");
    check(kap_redact_secret, "0123456789abcdef", "error 012", "error 012");
}

TEST(a_value_is_found_at_each_offset_of_base64)
{
    static const char *const logins[] = { "a:correct horse", "an:correct horse", "ann:correct horse" };
    for (size_t i = 0; i < KAP_COUNT(logins); i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_base64(&text, kap_str(logins[i]));
        const size_t before = text.n;
        kap_redact_value(&text, KAP_STR("correct horse"));
        assert_true(text.n <= before - 13);
    }
}

TEST(the_keys_of_a_url_are_hidden_and_its_words_stay)
{
    const char *url = "https://ann:p%40ssword@host/services/T024BE7LD?v=2&sig=a%2Fb%2Fcd";
    check(kap_redact_url, url, "Cannot POST /services/T024BE7LD?v=2&sig=a%2Fb%2Fcd",
          "Cannot POST /services/***?v=2&sig=***");
    check(kap_redact_url, url, "ann, p@ssword, a/b/cd, YW5uOnBAc3N3b3Jk", "ann, ***, ***, ***");
    check(kap_redact_url, "no URL", "", "");
}

static void redact_header(struct kap_buf *text, struct kap_str line)
{
    kap_redact_header(text, line.p);
}

TEST(header_values_are_hidden_unless_they_describe_the_message)
{
    check(redact_header, "Authorization: Bearer abcdefgh", "abcdefgh has expired", "*** has expired");
    check(redact_header, "Authorization: token=abcdefgh", "abcdefgh has expired", "*** has expired");
    check(redact_header, "Authorization: Basic YW5uOnBAc3N3b3Jk", "ann has not p@ssword", "ann has not ***");
    check(redact_header, "content-type: text/plain", "text/plain is wrong", "text/plain is wrong");
    check(redact_header, "X-Version: 2", "line 2", "line 2");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
