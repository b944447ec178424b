/* Implements json_repair.h. It rewrites the strings of the text in one pass, and leaves the parsing to
 * kap_json_read(). */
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

json_t *kap_json_read_repaired(struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 }, repaired = { 0 };
    struct kap_error ignored;
    json_t *tree = NULL;
    kap_text_add_valid(&valid, text);
    const struct kap_str whole = kap_buf_str(&valid);
    const size_t skipped = kap_utf8_bom_length(whole);
    repair_strings(kap_strn(whole.p + skipped, whole.n - skipped), &repaired);
    return kap_json_read(kap_buf_str(&repaired), &tree, &ignored) == KAP_OK ? tree : NULL;
}
