/* The samples of this project as other editors and systems save them: the same text, or a message that names the cause. */
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "test.h"
#include "lang/tick/tick.h"

#include <glob.h>
#include <stdio.h>
#include <unistd.h>

static char path[TEMP_PATH_BYTES];

static void save(const struct kap_buf *text)
{
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    assert_int_equal(fwrite(text->p ? text->p : "", 1, text->n, f), text->n);
    assert_int_equal(fclose(f), 0);
}

/* --- how a text is saved --- */

static void add_unit(struct kap_buf *out, uint32_t unit, unsigned width, bool big_endian)
{
    for (unsigned i = 0; i < width; i++)
        kap_buf_addc(out, (char)(unit >> 8 * (big_endian ? width - 1 - i : i)));
}

static void add_wide(struct kap_buf *out, struct kap_str s, unsigned width, bool big_endian)
{
    uint32_t rune;
    for (size_t i = 0, n; i < s.n; i += n) {
        n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        assert_true(n > 0);
        if (width == 2 && rune >= 0x10000) {
            add_unit(out, 0xd800 + ((rune - 0x10000) >> 10), 2, big_endian);
            rune = 0xdc00 + ((rune - 0x10000) & 0x3ff);
        }
        add_unit(out, rune, width, big_endian);
    }
}

static void add_with_ends(struct kap_buf *out, struct kap_str s, const char *end)
{
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\n')
            kap_buf_adds(out, end);
        else
            kap_buf_addc(out, s.p[i]);
    }
}

enum { PLAIN, MARK, RETURNS, RETURNS_ONLY, UTF16LE, UTF16BE, UTF32LE, UTF32BE, WAYS };

static void save_as(int way, struct kap_str s, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf marked = { 0 };
    kap_buf_addf(&marked, "\xef\xbb\xbf%.*s", KAP_STR_ARG(s));
    const struct kap_str m = kap_buf_str(&marked);
    switch (way) {
    case MARK: kap_buf_add(out, m); break;
    case RETURNS: add_with_ends(out, m, "\r\n"); break;
    case RETURNS_ONLY: add_with_ends(out, s, "\r"); break;
    case UTF16LE: add_wide(out, m, 2, false); break;
    case UTF16BE: add_wide(out, m, 2, true); break;
    case UTF32LE: add_wide(out, m, 4, false); break;
    case UTF32BE: add_wide(out, m, 4, true); break;
    default: kap_buf_add(out, s); break;
    }
}

/* --- samples --- */

typedef void (*sample_fn)(const char *name, struct kap_str text);

static void each_sample(const char *pattern, sample_fn fn)
{
    glob_t found;
    struct kap_error err;
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        OK(kap_data_read_file(found.gl_pathv[i], 1 << 20, &text, &err), &err);
        fn(found.gl_pathv[i], kap_buf_str(&text));
    }
    globfree(&found);
}

static void is_read_from_each_way(const char *name, struct kap_str text)
{
    for (int way = PLAIN; way < WAYS; way++) {
        KAP_AUTO_BUF struct kap_buf saved = { 0 };
        KAP_AUTO_BUF struct kap_buf read = { 0 };
        struct kap_error err;
        save_as(way, text, &saved);
        save(&saved);
        OK(kap_text_read_file(path, 8 << 20, &read, &err), &err);
        if (!kap_str_eq(kap_buf_str(&read), text))
            fail_msg("%s saved in way %d is another text", name, way);
    }
}

TEST(samples_are_the_same_in_each_encoding)
{
    static const char *const samples[] = { "docs/nodes/examples/*.tick", "docs/nodes/examples/sideload/*.yml",
                                           "docs/examples/testing/*",    "docs/openapi.yaml",
                                           "etc/kapacitor.conf",         "bench/tick/*.tick" };
    for (size_t i = 0; i < KAP_COUNT(samples); i++)
        each_sample(samples[i], is_read_from_each_way);
}

static void refuses(const char *bytes, size_t n, const char *message)
{
    struct kap_buf text = { 0 };
    struct kap_error err;
    kap_buf_addn(&text, bytes, n);
    assert_int_equal(kap_text_decode(&text, &err), KAP_EINVAL);
    assert_string_equal(err.msg, message);
    assert_int_equal(text.n, n); /* as it was */
    kap_buf_done(&text);
}
#define REFUSES(literal, message) refuses(literal, sizeof(literal) - 1, message)

TEST(what_cannot_be_read_is_named)
{
    REFUSES("a: 1\r\nb: K\xf6ln\r\n", "line 2: the byte 0xf6 is not UTF-8: save the file as UTF-8");
    REFUSES("\x93x\x94", "line 1: the byte 0x93 is not UTF-8: save the file as UTF-8");
    REFUSES("a\rb\r\x81", "line 3: the byte 0x81 is not UTF-8: save the file as UTF-8");
    REFUSES("a\nb\0", "line 2: a null character, which no text has: save the file as UTF-8");
    REFUSES("a\0b\0", "line 1: a null character, which no text has: save the file as UTF-8"); /* UTF-16, unmarked */
    REFUSES("\xff\xfe"
            "a\0\n\0b",
            "the file is marked as UTF-16LE, but has an invalid or incomplete character");
    REFUSES("\xfe\xff\xd8\x3d\0a", "the file is marked as UTF-16BE, but has an invalid or incomplete character");
    REFUSES("\0\0\xfe\xff\0\x11\0\0", "the file is marked as UTF-32BE, but has an invalid or incomplete character");
}

static void check_decoded(struct kap_str saved, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    kap_buf_add(&text, saved);
    OK(kap_text_decode(&text, &err), &err);
    STR_EQ(kap_buf_str(&text), wanted);
}

TEST(only_the_marks_of_utf16_and_utf32_cause_a_conversion)
{
    check_decoded(KAP_STR("+/v8AAA="), "+/v8AAA=");
    check_decoded(KAP_STR(""), "");
    check_decoded(KAP_STR("\xff\xfe"), "");
    check_decoded(KAP_STR("\xfe\xff\x20\xac\x20\xac"), "€€"); /* The text grows by half. */
}

/* --- scripts as they are pasted --- */

static void formatted(struct kap_str text, struct kap_buf *out, struct kap_error *err)
{
    struct kap_tick_script *s;
    if (kap_tick_parse(text, &s, err) != KAP_OK)
        return;
    kap_tick_format(s, out);
    kap_tick_script_free(s);
}

static void is_the_same_with_other_spaces(const char *name, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf pasted = { 0 };
    KAP_AUTO_BUF struct kap_buf want = { 0 };
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    struct kap_error err = { .msg = "" };
    bool indents = true, quoted = false;
    for (size_t i = 0; i < text.n; i++) { /* the indentation, as web pages have it */
        quoted = quoted != kap_str_has_prefix(kap_strn(text.p + i, text.n - i), KAP_STR("'''"));
        indents = text.p[i] == ' ' && !quoted && (indents || i == 0 || text.p[i - 1] == '\n');
        kap_buf_adds(&pasted, indents ? "\xc2\xa0" : (char[]){ text.p[i], '\0' });
    }
    formatted(text, &want, &err);
    formatted(kap_buf_str(&pasted), &got, &err);
    if (want.n == 0 || strcmp(want.p, kap_buf_str(&got).p) != 0)
        fail_msg("%s: %s\n%s", name, err.msg, kap_buf_str(&got).p);
}

static void typographic_quotes_are_named(const char *name, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf pasted = { 0 };
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    struct kap_error err = { .msg = "" };
    bool open = false, any = false;
    for (size_t i = 0; i < text.n; i++) {
        const bool quote = text.p[i] == '\'';
        any = any || quote;
        open = open != quote;
        kap_buf_adds(&pasted, !quote ? (char[]){ text.p[i], '\0' } : open ? "‘" : "’");
    }
    formatted(kap_buf_str(&pasted), &got, &err);
    if (any && !strstr(err.msg, "U+2018, a typographic quotation mark"))
        fail_msg("%s: %s", name, err.msg);
}

TEST(pasted_scripts_are_the_same_or_named)
{
    each_sample("docs/nodes/examples/*.tick", is_the_same_with_other_spaces);
    each_sample("docs/nodes/examples/*.tick", typographic_quotes_are_named);
}

static int make_file(void **cmocka_state)
{
    const int fd = mkstemp(TEMP_PATH(path, "kap-saved-XXXXXX"));
    return fd < 0 ? -1 : close(fd);
}

static int remove_file(void **cmocka_state)
{
    return unlink(path);
}

int main(void)
{
    return run_all_tests(make_file, remove_file);
}
