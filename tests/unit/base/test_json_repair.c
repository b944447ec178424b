/* How JSON with flawed strings is repaired. */
#include "test.h"

#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

#define FFFD "\xef\xbf\xbd"

TEST(each_flaw_is_repaired_and_valid_escapes_stay)
{
    static const char *const cases[][2] = {
        { "\"K\xf6ln\"", "K" FFFD "ln" },
        { "\"\xe2\x82\"", FFFD FFFD },
        { "\"\\ud83d\"", FFFD },
        { "\"\\udd25\\ud83d\\ud83d\\udd25\"", FFFD FFFD "\xf0\x9f\x94\xa5" },
        { "\"\\\\ud83d\"", "\\ud83d" },
        { "\"a\\u0000b\"", "a" FFFD "b" },
        { "\"a\n\tb\"", "a\n\tb" },
        { "\"C:\\data\\users\"", "C:\\data\\users" },
        { "\"\\\"\\n\\u00e4\\/\"", "\"\n\xc3\xa4/" },
        { "\xef\xbb\xbf\n\"a\"\n", "a" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        json_auto_t *tree = kap_json_read_repaired(kap_str(cases[i][0]));
        assert_non_null(tree);
        assert_string_equal(json_string_value(tree), cases[i][1]);
    }
}

TEST(lenient_readers_keep_bad_bytes_distinct_and_valid_text_unchanged)
{
    const struct kap_str cases[][2] = {
        { KAP_STR("\"\xe0\xe1 \xc3\xa4\""), KAP_STR("àá ä") },
        { KAP_STR("\"\xe2\xe3 \\ud83d\""), KAP_STR("âã " FFFD) },
        { KAP_STR("\"a\\u0000b\""), KAP_STR("a\0b") },
        { KAP_STR("\xef\xbb\xbf\"a\""), KAP_STR("a") },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        json_auto_t *read = NULL,
                    *loaded = kap_json_load_leniently(cases[i][0], JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        struct kap_error err;
        OK(kap_json_read_leniently(cases[i][0], &read, &err), &err);
        assert_true(kap_str_eq(kap_strn(json_string_value(read), json_string_length(read)), cases[i][1]));
        assert_true(json_equal(read, loaded));
    }
}

TEST(a_broken_structure_stays_invalid)
{
    static const char *const cases[] = { "", "{", "\"a", "\"a\\", "\"\\u12", "[\xf6]", "{\"a\" 1}" };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        json_t *tree = NULL;
        struct kap_error err;
        assert_null(kap_json_read_repaired(kap_str(cases[i])));
        assert_null(kap_json_load_leniently(kap_str(cases[i]), JSON_DECODE_ANY, NULL));
        assert_int_equal(kap_json_read_leniently(kap_str(cases[i]), &tree, &err), KAP_EINVAL);
    }
}

TEST(any_bytes_in_a_string_leave_the_other_members_intact)
{
    static const char *const pieces[] = { "\\ud83d", "\\udd25", "\\u00", "\\\\", "\\\"", "\\x", "\xc3\xa4" };
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 1000; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_buf_adds(&text, "[\"");
        for (uint64_t n = kap_random_below(&r, 12); n; n--) {
            const char byte = (char)kap_random_below(&r, 256);
            if (byte == '"' || byte == '\\' || kap_random_below(&r, 2))
                kap_buf_adds(&text, pieces[kap_random_below(&r, KAP_COUNT(pieces))]);
            else
                kap_buf_addc(&text, byte);
        }
        kap_buf_adds(&text, "\", 7]");
        json_auto_t *tree = kap_json_read_repaired(kap_buf_str(&text));
        assert_int_equal(json_integer_value(json_array_get(tree, 1)), 7);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
