/* Implements base/text/text.h, which reads text files that people have edited. Decoding lets ICU convert a file whose
 * byte-order mark (BOM, U+FEFF) says UTF-16 or UTF-32, checks that the result is UTF-8, and normalizes its line
 * endings. */
#include "base/text/text.h"

#include "base/memory/mem.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unicode/ucnv.h>

/* --- Checking and repairing UTF-8 --- */

size_t kap_utf8_count_valid_bytes(struct kap_str s)
{
    size_t at = 0;
    /* Most texts are ASCII, which is skipped eight bytes at a time. */
    for (uint64_t eight; s.n - at >= sizeof eight; at += sizeof eight) {
        memcpy(&eight, s.p + at, sizeof eight);
        if (eight & UINT64_C(0x8080808080808080))
            break;
    }
    uint32_t rune;
    for (size_t width = 1; width && at < s.n; at += width)
        width = (unsigned char)s.p[at] < 0x80 ? 1 : kap_utf8_decode(s.p + at, s.n - at, &rune);
    return at;
}

void kap_utf8_repair(struct kap_buf *out, struct kap_str s, enum kap_utf8_substitute substitute)
{
    while (s.n) {
        size_t n = kap_utf8_count_valid_bytes(s);
        kap_buf_addn(out, s.p, n);
        if (n < s.n) {
            char utf8[4];
            const unsigned char byte = (unsigned char)s.p[n++];
            kap_buf_addn(out, utf8, kap_utf8_encode(substitute == KAP_UTF8_LATIN1 ? byte : 0xfffd, utf8));
        }
        s = kap_strn(s.p + n, s.n - n);
    }
}

/* --- Decoding --- */

enum { LONGEST_BOM_BYTES = 4, DOS_END = 0x1a }; /* DOS_END is the end-of-file character of DOS, Ctrl-Z. */

enum kap_status kap_text_convert_marked(struct kap_str *text, struct kap_buf *converted, struct kap_error *err)
{
    UErrorCode code = U_ZERO_ERROR;
    const int32_t start_bytes = (int32_t)KAP_MIN(text->n, (size_t)LONGEST_BOM_BYTES);
    const struct kap_str encoding = kap_str(ucnv_detectUnicodeSignature(text->p, start_bytes, NULL, &code));
    /* ICU also knows the mark of UTF-7, "+/v8", with which a password in base64 may begin. */
    if (!kap_str_has_prefix(encoding, KAP_STR("UTF-16")) && !kap_str_has_prefix(encoding, KAP_STR("UTF-32")))
        return KAP_OK;
    assert(converted->n == 0 && converted->max == 0 && text->n < INT32_MAX / 2);
    const size_t capacity = text->n / 2 * 3; /* Two bytes of UTF-16 become at most three. */
    UConverter *from = ucnv_open(encoding.p, &code);
    if (U_FAILURE(code))
        return kap_fail(err, KAP_EINTERNAL, "ICU cannot convert %s: %s", encoding.p, u_errorName(code));
    ucnv_setToUCallBack(from, UCNV_TO_U_CALLBACK_STOP, NULL, NULL, NULL, &code);
    const int32_t n = ucnv_toAlgorithmic(UCNV_UTF8, from, kap_buf_reserve(converted, capacity), (int32_t)capacity + 1,
                                         text->p, (int32_t)text->n, &code);
    ucnv_close(from);
    if (U_FAILURE(code))
        return kap_fail(err, KAP_EINVAL, "the file is marked as %s, but has an invalid or incomplete character",
                        encoding.p);
    converted->n = (size_t)n;
    *text = kap_buf_str(converted);
    return KAP_OK;
}

static bool is_crlf_at(struct kap_str s, size_t at)
{
    return s.p[at] == '\r' && at + 1 < s.n && s.p[at + 1] == '\n';
}

/* Returns the number of the line that has the byte at `offset`, counted from 1. */
static size_t find_line_number(struct kap_str s, size_t offset)
{
    size_t line = 1;
    for (size_t at = 0; at < offset; at++)
        line += s.p[at] == '\n' || (s.p[at] == '\r' && !is_crlf_at(s, at));
    return line;
}

/* Checks that `s` is UTF-8 without NUL characters. */
static enum kap_status check_text(struct kap_str s, struct kap_error *err)
{
    const size_t valid = kap_utf8_count_valid_bytes(s), before_nul = strnlen(s.p, valid);
    if (before_nul < valid)
        return kap_fail(err, KAP_EINVAL, "line %zu: a null character, which no text has: save the file as UTF-8",
                        find_line_number(s, before_nul));
    if (valid < s.n)
        return kap_fail(err, KAP_EINVAL, "line %zu: the byte 0x%02x is not UTF-8: save the file as UTF-8",
                        find_line_number(s, valid), (unsigned char)s.p[valid]);
    return KAP_OK;
}

/* Turns CR LF and CR into LF. Removes the BOM, and the traces of concatenating files: BOMs at the start of other lines,
 * and the Ctrl-Z that `copy a+b` appends on Windows. */
static void normalize_text(struct kap_buf *text)
{
    struct kap_str s = kap_buf_str(text);
    size_t n = 0;
    while (s.n && s.p[s.n - 1] == DOS_END)
        s.n--;
    for (size_t at = 0; at < s.n; at++) {
        if ((n == 0 || text->p[n - 1] == '\n') && kap_utf8_bom_length(kap_strn(s.p + at, s.n - at)))
            at += 2;
        else if (!is_crlf_at(s, at))
            text->p[n++] = (char)(s.p[at] == '\r' ? '\n' : s.p[at]);
    }
    text->n = n;
    text->p[n] = '\0';
}

enum kap_status kap_text_decode(struct kap_buf *text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf converted = { 0 };
    struct kap_str s = kap_buf_str(text);
    KAP_TRY(kap_text_convert_marked(&s, &converted, err));
    KAP_TRY(check_text(s, err));
    if (converted.p) {
        kap_buf_done(text);
        *text = converted;
        converted = (struct kap_buf){ 0 };
    }
    if (text->p)
        normalize_text(text);
    return KAP_OK;
}

void kap_text_save_like(struct kap_buf *text, struct kap_str file)
{
    struct kap_buf out = { 0 };
    const char *feed = memchr(file.p, '\n', file.n);
    const bool uses_crlf = feed && feed > file.p && feed[-1] == '\r';
    kap_buf_addn(&out, file.p, kap_utf8_bom_length(file));
    for (size_t i = 0; i < text->n; i++) {
        if (uses_crlf && text->p[i] == '\n')
            kap_buf_addc(&out, '\r');
        kap_buf_addc(&out, text->p[i]);
    }
    kap_buf_done(text);
    *text = out;
}

/* --- Reading files --- */

enum kap_status kap_data_read_file(const char *path, size_t max, struct kap_buf *out, struct kap_error *err)
{
    FILE *f = fopen(path, "re");
    if (!f)
        return kap_fail(err, errno == ENOENT ? KAP_ENOTFOUND : KAP_EIO, "open %s: %s", path, strerror(errno));
    char block[8192];
    const size_t before = out->n;
    struct stat st;
    const bool is_larger = fstat(fileno(f), &st) == 0 && S_ISREG(st.st_mode) && st.st_size > (off_t)max;
    for (size_t n; !is_larger && out->n - before <= max && (n = fread(block, 1, sizeof block, f)) > 0;)
        kap_buf_addn(out, block, n);
    const int failed = ferror(f) ? errno : 0;
    fclose(f);
    if (failed)
        return kap_fail(err, KAP_EIO, "read %s: %s", path, strerror(failed));
    if (is_larger || out->n - before > max)
        return kap_fail(err, KAP_ELIMIT, "read %s: larger than %zu bytes", path, max);
    return KAP_OK;
}

enum kap_status kap_text_read_file(const char *path, size_t max, struct kap_buf *out, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_data_read_file(path, max, &text, err));
    if (kap_text_decode(&text, err) != KAP_OK)
        return kap_wrap(err, "%s", path);
    kap_buf_add(out, kap_buf_str(&text));
    return KAP_OK;
}

/* --- Characters that are invisible or look like others --- */

const char *kap_text_look_alike(uint32_t rune)
{
    static const struct {
        uint16_t from, to;
        const char *what;
    } known[] = {
        { 0xa0, 0xa0, "a non-breaking space" },
        { 0xad, 0xad, "an invisible soft hyphen" },
        { 0xab, 0xab, "a typographic quotation mark" },
        { 0xb4, 0xb4, "an accent, not a quotation mark" },
        { 0xbb, 0xbb, "a typographic quotation mark" },
        { 0x2000, 0x200a, "a typographic space" },
        { 0x200b, 0x200d, "an invisible character without width" },
        { 0x200e, 0x200f, "an invisible mark of the direction of writing" },
        { 0x2010, 0x2015, "a typographic dash" },
        { 0x2018, 0x201f, "a typographic quotation mark" },
        { 0x2026, 0x2026, "three dots in one character" },
        { 0x2028, 0x2029, "an invisible line separator" },
        { 0x202a, 0x202e, "an invisible mark of the direction of writing" },
        { 0x202f, 0x202f, "a non-breaking space" },
        { 0x2032, 0x2036, "a prime, not a quotation mark" },
        { 0x2039, 0x203a, "a typographic quotation mark" },
        { 0x2060, 0x2064, "an invisible character without width" },
        { 0x2212, 0x2212, "a typographic minus" },
        { 0x3000, 0x3000, "a wide space" },
        { 0xfeff, 0xfeff, "a byte-order mark, which is invisible" },
        { 0xff01, 0xff5e, "a wide form of a character" },
    };
    for (size_t i = 0; i < KAP_COUNT(known); i++)
        if (rune >= known[i].from && rune <= known[i].to)
            return known[i].what;
    return NULL;
}

void kap_text_explain_line(struct kap_str text, size_t line, struct kap_buf *out)
{
    for (; line > 1 && text.n; line--) {
        const char *end = memchr(text.p, '\n', text.n);
        const size_t n = end ? (size_t)(end - text.p) + 1 : text.n;
        text = kap_strn(text.p + n, text.n - n);
    }
    uint32_t rune;
    for (size_t at = 0, n; at < text.n && text.p[at] != '\n'; at += n ? n : 1) {
        n = kap_utf8_decode(text.p + at, text.n - at, &rune);
        const char *what = n > 1 ? kap_text_look_alike(rune) : NULL;
        if (what) {
            kap_buf_addf(out, " (the line has %.*s, U+%04X, %s)", (int)n, text.p + at, (unsigned)rune, what);
            return;
        }
    }
}
