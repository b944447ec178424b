/* Implements base/text/escape_data.h, which escapes the data in a marked text for a chat or a URL. */
#include "base/text/escape_data.h"

#include "base/containers/buf.h"
#include "base/encoding/percent.h"
#include "base/network/url.h"

#include <ctype.h>
#include <strings.h>

/* Looks like a backtick. Code has no escapes, so this replaces a backtick that would end it. */
#define GRAVE_ACCENT "\xcb\x8b"

static bool has_prefix_nocase(struct kap_str s, const char *prefix)
{
    const size_t n = strlen(prefix);
    return s.n >= n && strncasecmp(s.p, prefix, n) == 0;
}

static struct kap_str slice_from(struct kap_str s, size_t at)
{
    return kap_strn(s.p + at, s.n - at);
}

/* --- Chats --- */

/* The state of escaping one text. */
struct escaper {
    struct kap_marked_text m;
    /* How often each character occurs where it could be a delimiter. */
    size_t delimiters[256];
    /* Whether the present byte is part of a URL, and whether it is between backticks that the author wrote. */
    bool is_in_url, is_in_code;
};

/* Returns false where a character neither begins nor ends emphasis, as in "used_percent" and "2 * 3". */
static bool may_delimit(struct kap_str text, size_t i)
{
    const bool is_between_spaces = i > 0 && i + 1 < text.n && text.p[i - 1] == ' ' && text.p[i + 1] == ' ';
    return text.p[i] == '`' || !(is_between_spaces || (text.p[i] == '_' && kap_text_is_inside_word(text, i)));
}

static void update_context(struct escaper *e, size_t i)
{
    const struct kap_str rest = slice_from(e->m.text, i);
    if (has_prefix_nocase(rest, "http://") || has_prefix_nocase(rest, "https://"))
        e->is_in_url = true;
    else if (strchr(" \t\r\n|<>)\"`", rest.p[0]))
        e->is_in_url = false;
    if (rest.p[0] == '`' && !e->m.is_data[i])
        e->is_in_code = !e->is_in_code;
}

/* Returns whether the sequence begins at index `i`, and has punctuation that is data. */
static bool is_sequence_from_data(struct kap_marked_text m, size_t i, const char *sequence)
{
    if (m.text.p[i] != sequence[0] || !has_prefix_nocase(slice_from(m.text, i), sequence))
        return false;
    for (size_t k = 0; sequence[k]; k++)
        if (m.is_data[i + k] && ispunct((unsigned char)sequence[k]))
            return true;
    return false;
}

/* Returns what replaces the byte at index `i`, or NULL if it stays. */
static const char *find_replacement(const struct escaper *e, size_t i, const struct kap_markup_escape *escape)
{
    const unsigned char c = (unsigned char)e->m.text.p[i];
    while (escape->text && !is_sequence_from_data(e->m, i, escape->text))
        escape++;
    if (!escape->text || escape->role == KAP_MARKUP_ANYWHERE)
        return escape->replacement;
    if (escape->role == KAP_MARKUP_MENTION)
        return kap_text_is_inside_word(e->m.text, i) ? NULL : e->is_in_url ? "%40" : escape->replacement;
    if (e->is_in_code)
        return c == '`' ? GRAVE_ACCENT : NULL;
    return !e->is_in_url && e->delimiters[c] > 1 && may_delimit(e->m.text, i) ? escape->replacement : NULL;
}

struct kap_str kap_escape_data_in_text(struct kap_marked_text m, const struct kap_markup_escape *escapes,
                                       struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct escaper e = { .m = m };
    for (size_t i = 0; i < m.text.n; i++)
        e.delimiters[(unsigned char)m.text.p[i]] += may_delimit(m.text, i);
    for (size_t i = 0; i < m.text.n; i++) {
        update_context(&e, i);
        const char *replacement = find_replacement(&e, i, escapes);
        /* A backslash in the text would escape that of the replacement. */
        if (replacement && replacement[0] == '\\' && i > 0 && m.text.p[i - 1] == '\\')
            kap_buf_adds(&out, KAP_ZERO_WIDTH_SPACE);
        kap_buf_add(&out, replacement ? kap_str(replacement) : kap_strn(m.text.p + i, 1));
    }
    return kap_arena_str(arena, kap_buf_str(&out));
}

/* --- URLs --- */

/* Returns whether the index `at` is the end of the URL or holds a delimiter of path segments. */
static bool ends_segment(struct kap_str url, size_t at)
{
    return at >= url.n || strchr("/\\?#", url.p[at]);
}

/* Returns whether the dot at `at` is part of a path segment "." or "..". Servers resolve these even if they are
 * percent-encoded, so the dots have to be replaced. */
static bool is_dot_segment(struct kap_str url, size_t at)
{
    size_t first = at, end = at + 1;
    while (first > 0 && url.p[first - 1] == '.')
        first--;
    while (end < url.n && url.p[end] == '.')
        end++;
    return end - first <= 2 && first > 0 && ends_segment(url, first - 1) && ends_segment(url, end);
}

bool kap_is_url_template(struct kap_str pattern)
{
    const char *action = pattern.n ? memmem(pattern.p, pattern.n, "{{", 2) : NULL;
    return action && kap_url_split(kap_strn(pattern.p, (size_t)(action - pattern.p))).has_scheme;
}

struct kap_str kap_escape_data_in_url(struct kap_marked_text m, struct kap_arena *arena)
{
    const struct kap_str url = m.text;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    for (size_t i = 0; i < url.n; i++) {
        const char c = url.p[i];
        if (m.is_data[i] && c == '.' && is_dot_segment(url, i))
            kap_buf_addc(&out, '_');
        else if (m.is_data[i] && c && strchr("/\\?#&%@", c))
            kap_percent_encode_byte(&out, c);
        else
            kap_buf_addc(&out, c);
    }
    return kap_arena_str(arena, kap_buf_str(&out));
}
