/* Phone numbers as people write them, and the limits of what Twilio is sent. tests/e2e/test_phone.py has the calls. */
#include "made.h"
#include "seeded.h"

#include "alerts/handlers/phone/twilio_signature.h"
#include "alerts/handlers/phone/twiml.h"
#include "base/text/text.h"

/* Checks the digits that are dialled for `written`. NULL means that the number is refused. */
static void check_number(const char *written, const char *digits)
{
    KAP_AUTO_FREE char *options = kap_asprintf("{\"to\":\"%s\"}", written);
    struct made m = make_unchecked(&kap_handler_twilio, options, NULL);
    struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
    struct kap_http_out out = { 0 };
    struct kap_error err;
    assert_int_equal(kap_handler_twilio.check(m.options, &m.env, &err), digits ? KAP_OK : KAP_EINVAL);
    if (digits) {
        assert_int_equal(kap_handler_twilio.build(m.options, &m.env, ev, m.arena, &out, &err), KAP_OK);
        assert_true(kap_str_has_prefix(out.body, kap_str(kap_arena_printf(m.arena, "To=%%2B%s&", digits))));
    }
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

TEST(a_number_needs_its_country_code)
{
    static const char *const wrong[] = { "",
                                         "+",
                                         "030 123456",
                                         "12025550111",
                                         "+0123456789",
                                         "+1 202 555 0111 x5",
                                         "+12025550111, +12025550112",
                                         "+1234567890123456",
                                         "{{ .Tags.phone }}" };
    check_number("+49 (0)30 123456", "4930123456");
    for (size_t i = 0; i < KAP_COUNT(wrong); i++)
        check_number(wrong[i], NULL);
}

TEST(a_miswritten_number_is_explained)
{
    static const char *const rows[][2] = { { "{\"to\":12025550111}", "in quotes and with its country code, as in to:" },
                                           { "{\"sender\":12025550111}", "as in sender:" },
                                           { "{\"to\":[\"+12025550111\"]}", "one phone number" },
                                           { "{\"from\":\"+12025550111\"}", "is 'sender'" } };
    struct made m = make_unchecked(&kap_handler_twilio, "{}", NULL);
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        json_auto_t *options = json_loads(rows[i][0], 0, NULL);
        struct kap_error err;
        assert_int_equal(kap_handler_options_read(&kap_handler_twilio, options, m.options, m.arena, &err), KAP_EINVAL);
        assert_non_null(strstr(err.msg, rows[i][1]));
    }
    kap_arena_free(m.arena);
}

static void check_random_number(struct kap_random *r)
{
    static const char *const separators[] = { "",    "",  " ",       "-",       ".",       "/",
                                              " ( ", ")", "\\u00a0", "\\u2011", "\\u202c", "\\r\\n" };
    KAP_AUTO_BUF struct kap_buf written = { 0 }, digits = { 0 };
    kap_buf_addf(&written, "%s%s", separators[kap_random_below(r, KAP_COUNT(separators))],
                 kap_random_below(r, 2) ? "+" : "00");
    for (uint64_t n = 7 + kap_random_below(r, 9); n; n--) {
        const char digit = (char)('9' - kap_random_below(r, digits.n ? 10 : 9));
        kap_buf_addc(&digits, digit);
        kap_buf_addf(&written, "%c%s", digit, separators[kap_random_below(r, KAP_COUNT(separators))]);
    }
    check_number(written.p, digits.p);
}

TEST(separators_do_not_change_a_number)
{
    for_seeds(300, check_random_number);
}

static void check_random_speech(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, twiml = { 0 }, valid = { 0 };
    size_t ntags = 0;
    for (uint64_t n = kap_random_below(r, 1500); n; n--)
        if (kap_random_below(r, 8))
            kap_buf_addc(&text, (char)kap_random_below(r, 256));
        else
            kap_buf_adds(&text, "</Say><Dial>\"&");
    kap_twiml_write(&twiml, kap_buf_str(&text), 2, KAP_STR("https://example.org/?a=<&b"));
    kap_text_add_valid(&valid, kap_buf_str(&twiml));
    assert_string_equal(valid.p, twiml.p);
    assert_true(twiml.n <= KAP_TWIML_BYTES);
    for (size_t i = 0; i < twiml.n; i++) {
        assert_true((unsigned char)twiml.p[i] >= ' ');
        ntags += twiml.p[i] == '<';
    }
    assert_int_equal(ntags, 8);
}

TEST(any_text_is_only_spoken_and_fits)
{
    for_seeds(200, check_random_speech);
}

/* The signature is from getExpectedTwilioSignature() of Twilio's npm package. */
static void check_shuffled_form(struct kap_random *r)
{
    const char *fields[] = { "To=%2B1", "ToCity=S%C3%83O+PAULO", "a=", "M=2", "M=1", "M=%31" };
    const struct kap_str url = KAP_STR("https://user:password@example.org:8443/a?b=c"),
                         signature = KAP_STR("XPc5/WfQi6Xer4fX4j/h0VrTYok=");
    KAP_AUTO_BUF struct kap_buf form = { 0 };
    for (size_t n = KAP_COUNT(fields); n; n--) {
        const size_t i = kap_random_below(r, n);
        kap_buf_addf(&form, "%s%s", form.n ? "&" : "", fields[i]);
        fields[i] = fields[n - 1];
    }
    assert_true(kap_twilio_verify_signature(KAP_STR("token"), url, kap_buf_str(&form), signature));
    form.p[kap_random_below(r, form.n)] = 'x';
    assert_false(kap_twilio_verify_signature(KAP_STR("token"), url, kap_buf_str(&form), signature));
}

TEST(a_signature_covers_all_fields_in_any_order)
{
    for_seeds(200, check_shuffled_form);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
