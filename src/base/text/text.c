/* Implements base/text/text.h, which reads text files that people have edited. Decoding detects the encoding, converts
 * UTF-16 and UTF-32 to UTF-8, validates the result, and then normalizes the line endings. BOM stands for the byte-order
 * mark U+FEFF. */
#include "base/text/text.h"

#include "base/memory/mem.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

/* --- Detecting and converting encodings --- */

struct encoding {
    const char *name;
    unsigned width; /* Bytes in a code unit: 1 for UTF-8, 2 for UTF-16, and 4 for UTF-32. */
    bool big_endian;
    size_t bom_bytes; /* Length of the file's BOM, or 0 if it has none. */
};

/* Detects the encoding of a file by its BOM. Without a BOM it uses the zero bytes of the first character, which is
 * ASCII in scripts, YAML, JSON and TOML. */
static struct encoding detect_encoding(struct kap_str s)
{
    static const struct {
        /* The BOM, and the pattern of an ASCII character, in which 'x' is a nonzero byte and '0' a zero byte. */
        char mark[5], first[5];
        struct encoding is;
    } known[] = {
        { "\xff\xfe\0\0", "x000", { "UTF-32", 4, false, 4 } },
        { "\0\0\xfe\xff", "000x", { "UTF-32", 4, true, 4 } },
        { "\xff\xfe", "x0", { "UTF-16", 2, false, 2 } },
        { "\xfe\xff", "0x", { "UTF-16", 2, true, 2 } },
    };
    for (size_t i = 0; i < KAP_COUNT(known); i++) {
        struct encoding e = known[i].is;
        if (s.n >= e.bom_bytes && memcmp(s.p, known[i].mark, e.bom_bytes) == 0)
            return e;
        bool fits = s.n >= e.bom_bytes;
        for (size_t k = 0; k < e.bom_bytes && fits; k++)
            fits = (known[i].first[k] == 'x') == (s.p[k] != '\0');
        e.bom_bytes = 0;
        if (fits)
            return e;
    }
    return (struct encoding){ "UTF-8", 1, false, kap_utf8_bom_length(s) };
}

/* Returns the code unit at the byte offset `at`. */
static uint32_t unit_at(const struct encoding *e, struct kap_str s, size_t at)
{
    uint32_t unit = 0;
    for (unsigned i = 0; i < e->width; i++)
        unit = unit << 8 | (uint8_t)s.p[at + (e->big_endian ? i : e->width - 1 - i)];
    return unit;
}

/* Decodes the UTF-16 or UTF-32 character at the byte offset `at` into *ret. Returns its length in bytes, or 0 if it is
 * invalid or incomplete. */
static size_t decode_rune(const struct encoding *e, struct kap_str s, size_t at, uint32_t *ret)
{
    if (s.n - at < e->width)
        return 0;
    *ret = unit_at(e, s, at);
    if (e->width == 4)
        return *ret < 0x110000 && (*ret < 0xd800 || *ret >= 0xe000) ? 4 : 0;
    if (*ret < 0xd800 || *ret >= 0xe000)
        return 2;
    const uint32_t low = s.n - at >= 4 ? unit_at(e, s, at + 2) : 0;
    if (*ret >= 0xdc00 || low < 0xdc00 || low >= 0xe000)
        return 0;
    *ret = 0x10000 + ((*ret - 0xd800) << 10) + (low - 0xdc00);
    return 4;
}

/* Appends the UTF-16 or UTF-32 text `s` to `out` as UTF-8, without its BOM. */
static enum kap_status convert_to_utf8(const struct encoding *e, struct kap_str s, struct kap_buf *out,
                                       struct kap_error *err)
{
    size_t line = 1;
    for (size_t at = e->bom_bytes; at < s.n;) {
        uint32_t rune;
        char utf8[4];
        const size_t n = decode_rune(e, s, at, &rune);
        if (n == 0)
            return kap_fail(err, KAP_EINVAL, "line %zu: the file looks like %s, but has half a character there", line,
                            e->name);
        line += rune == '\n';
        kap_buf_addn(out, utf8, kap_utf8_encode(rune, utf8));
        at += n;
    }
    return KAP_OK;
}

/* --- Validating and normalizing UTF-8 --- */

/* Returns the code point of a non-ASCII byte in Windows-1252, or 0 if it has none. Only the bytes 0x80 to 0x9f differ
 * from Unicode. */
static uint32_t decode_windows_1252(uint8_t byte)
{
    static const uint16_t runes[32] = { 0x20ac, 0,      0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021,
                                        0x02c6, 0x2030, 0x0160, 0x2039, 0x0152, 0,      0x017d, 0,
                                        0,      0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                        0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0,      0x017e, 0x0178 };
    return byte >= 0xa0 ? byte : runes[byte - 0x80];
}

/* Returns the error for a byte that is not UTF-8. The message shows the character that it probably stands for. */
static enum kap_status fail_not_utf8(size_t line, uint8_t byte, struct kap_error *err)
{
    char utf8[5] = "";
    const uint32_t rune = decode_windows_1252(byte);
    if (rune == 0)
        return kap_fail(err, KAP_EINVAL, "line %zu: the byte 0x%02x is not UTF-8: save the file as UTF-8", line, byte);
    utf8[kap_utf8_encode(rune, utf8)] = '\0';
    return kap_fail(
        err, KAP_EINVAL,
        "line %zu: the byte 0x%02x is not UTF-8, it looks like \"%s\" in Windows-1252 or another code page: "
        "save the file as UTF-8",
        line, byte, utf8);
}

/* The code point of the BOM, and the end-of-file character of DOS (Ctrl-Z). */
enum { BOM = 0xfeff, DOS_END = 0x1a };

/* Checks that `s` is valid UTF-8 without NUL characters. Sets *is_clean if normalize_text() would have nothing to
 * change. */
static enum kap_status validate_utf8(struct kap_str s, bool *is_clean, struct kap_error *err)
{
    size_t line = 1;
    *is_clean = s.n == 0 || s.p[s.n - 1] != DOS_END;
    for (size_t at = 0, n = 1; at < s.n; at += n) {
        const uint8_t c = (uint8_t)s.p[at];
        uint32_t rune;
        n = c < 0x80 ? 1 : kap_utf8_decode(s.p + at, s.n - at, &rune);
        if (n == 0)
            return fail_not_utf8(line, c, err);
        if (c == '\0')
            return kap_fail(err, KAP_EINVAL, "line %zu: a null character, which no text has", line);
        line += c == '\n' || (c == '\r' && (at + 1 == s.n || s.p[at + 1] != '\n'));
        *is_clean = *is_clean && c != '\r' && !(n == 3 && rune == BOM);
    }
    return KAP_OK;
}

/* Copies `s` over the contents of `text`, which must have enough space and may contain `s`. Unless `is_clean` is set,
 * it turns CR LF and CR into LF, and removes the traces of concatenating files: BOMs at the start of a line, and the
 * Ctrl-Z that `copy a+b` appends on Windows. */
static void normalize_text(struct kap_str s, bool is_clean, struct kap_buf *text)
{
    size_t n = 0;
    while (!is_clean && s.n && s.p[s.n - 1] == DOS_END)
        s.n--;
    for (size_t at = 0; !is_clean && at < s.n; at++) {
        const bool before_feed = s.p[at] == '\r' && at + 1 < s.n && s.p[at + 1] == '\n';
        if ((n == 0 || text->p[n - 1] == '\n') && kap_utf8_bom_length(kap_strn(s.p + at, s.n - at)))
            at += 2;
        else if (!before_feed)
            text->p[n++] = (char)(s.p[at] == '\r' ? '\n' : s.p[at]);
    }
    if (is_clean) {
        memmove(text->p, s.p, s.n);
        n = s.n;
    }
    text->n = n;
    text->p[n] = '\0';
}

enum kap_status kap_text_decode(struct kap_buf *text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf converted = { 0 };
    const struct encoding e = detect_encoding(kap_buf_str(text));
    struct kap_str s = kap_strn(kap_buf_str(text).p + e.bom_bytes, text->n - e.bom_bytes);
    bool is_clean;
    if (e.width > 1) {
        KAP_TRY(convert_to_utf8(&e, kap_buf_str(text), &converted, err));
        s = kap_buf_str(&converted);
    }
    KAP_TRY(validate_utf8(s, &is_clean, err));
    if (s.n > text->n) { /* The text has grown, because some characters take two bytes in UTF-16 but three in UTF-8. */
        kap_buf_done(text);
        kap_buf_add(text, s);
    }
    if (text->p)
        normalize_text(s, is_clean, text);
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

void kap_text_add_valid(struct kap_buf *out, struct kap_str s)
{
    while (s.n) {
        uint32_t rune;
        size_t n = 0;
        for (size_t width; n < s.n && (width = kap_utf8_decode(s.p + n, s.n - n, &rune)) > 0;)
            n += width;
        kap_buf_addn(out, s.p, n);
        if (n < s.n) {
            kap_buf_adds(out, "\xef\xbf\xbd");
            n++;
        }
        s = kap_strn(s.p + n, s.n - n);
    }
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
