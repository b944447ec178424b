/* Implements json_repair.h. It rewrites the strings of the text in one pass, and leaves the parsing to
 * jansson. */
#include "base/encoding/json_repair.h"

#include "base/encoding/json.h"
#include "base/text/text.h"

#define REPLACEMENT "\\ufffd"
enum { UNIT_BYTES = sizeof REPLACEMENT - 1 }; /* The length of an escape sequence with four digits. */

/* Returns the UTF-16 unit of the sequence \uXXXX at the offset `at`, or -1 if there is no such sequence. */
static int read_unit(struct kap_str text, size_t at)
{
    if (text.n < at + UNIT_BYTES || text.p[at] != '\\' || text.p[at + 1] != 'u')
        return -1;
    int unit = 0;
    for (size_t i = 2; i < UNIT_BYTES; i++) {
        const int digit = kap_hex_digit(text.p[at + i]);
        if (digit < 0)
            return -1;
        unit = unit * 16 + digit;
    }
    return unit;
}

static bool is_high_surrogate(int unit)
{
    return unit >= 0xd800 && unit < 0xdc00;
}

static bool is_low_surrogate(int unit)
{
    return unit >= 0xdc00 && unit < 0xe000;
}

/* Appends a valid form of what begins with the backslash at the offset `at`, and returns the number of bytes used. */
static size_t repair_escape(struct kap_str text, size_t at, struct kap_buf *out)
{
    const int unit = read_unit(text, at);
    const bool is_pair = is_high_surrogate(unit) && is_low_surrogate(read_unit(text, at + UNIT_BYTES));
    if (!is_pair && (unit == 0 || is_high_surrogate(unit) || is_low_surrogate(unit))) {
        kap_buf_adds(out, REPLACEMENT);
        return UNIT_BYTES;
    }
    if (unit < 0 && (at + 1 == text.n || text.p[at + 1] == '\0' || !strchr("\"\\/bfnrt", text.p[at + 1]))) {
        kap_buf_adds(out, "\\\\");
        return 1;
    }
    const size_t n = is_pair ? 2 * (size_t)UNIT_BYTES : unit < 0 ? 2 : UNIT_BYTES;
    kap_buf_addn(out, text.p + at, n);
    return n;
}

static void repair_strings(struct kap_str text, struct kap_buf *out)
{
    bool is_quoted = false;
    for (size_t i = 0; i < text.n;) {
        const unsigned char c = (unsigned char)text.p[i];
        if (is_quoted && c == '\\') {
            i += repair_escape(text, i, out);
            continue;
        }
        if (is_quoted && c < ' ')
            kap_buf_addf(out, "\\u%04x", c ? c : 0xfffdU);
        else
            kap_buf_addc(out, (char)c);
        is_quoted ^= c == '"';
        i++;
    }
}

static struct kap_str skip_bom(struct kap_str text)
{
    const size_t skipped = kap_utf8_bom_length(text);
    return kap_strn(text.p + skipped, text.n - skipped);
}

/* Returns the repaired text, which is in `out`. */
static struct kap_str repair_text(struct kap_str text, enum kap_utf8_substitute substitute, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_utf8_repair(&valid, skip_bom(text), substitute);
    repair_strings(kap_buf_str(&valid), out);
    return kap_buf_str(out);
}

enum kap_status kap_json_read_leniently(struct kap_str text, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf repaired = { 0 };
    struct kap_error ignored;
    const enum kap_status status = kap_json_read(skip_bom(text), ret, err);
    if (status == KAP_EINVAL && kap_json_read(repair_text(text, KAP_UTF8_LATIN1, &repaired), ret, &ignored) == KAP_OK)
        return KAP_OK;
    return status;
}

json_t *kap_json_load_leniently(struct kap_str text, size_t flags, json_error_t *why)
{
    KAP_AUTO_BUF struct kap_buf repaired = { 0 };
    json_t *tree = json_loadb(text.n ? text.p : "", text.n, flags, why);
    if (tree)
        return tree;
    text = repair_text(text, KAP_UTF8_LATIN1, &repaired);
    return json_loadb(text.p, text.n, flags, NULL);
}

json_t *kap_json_read_repaired(struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf repaired = { 0 };
    struct kap_error ignored;
    json_t *tree = NULL;
    return kap_json_read(repair_text(text, KAP_UTF8_REPLACEMENT, &repaired), &tree, &ignored) == KAP_OK ? tree : NULL;
}
