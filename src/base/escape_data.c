/* Implements base/escape_data.h, which escapes untrusted data values in a text or URL that was rendered from a
 * template. A first pass flags the bytes that belong to an occurrence of a value, and a second pass escapes only
 * flagged bytes. */
#include "base/escape_data.h"

#include "base/buf.h"
#include "base/percent.h"
#include "base/url.h"

#include <strings.h>

/* Shorter values are ignored. A single character is not markup by itself, and a value such as the "<" of a comparison
 * would also match the markup that the template's author wrote. */
enum { VALUE_MIN_BYTES = 2 };

static bool has_prefix_nocase(struct kap_str s, const char *prefix)
{
    const size_t n = strlen(prefix);
    return s.n >= n && strncasecmp(s.p, prefix, n) == 0;
}

static struct kap_str slice_from(struct kap_str s, size_t at)
{
    return kap_strn(s.p + at, s.n - at);
}

/* Returns a copy of `s` for case-insensitive searching. All non-ASCII bytes become the same byte, which is safe because
 * a false match only escapes more. */
static struct kap_str fold_case(struct kap_str s, struct kap_arena *arena)
{
    char *copy = kap_arena_alloc(arena, s.n + 1);
    for (size_t i = 0; i < s.n; i++)
        copy[i] = (char)(s.p[i] >= 'A' && s.p[i] <= 'Z' ? s.p[i] | 0x20 : s.p[i] & 0x80 ? 0x7f : s.p[i]);
    return kap_strn(copy, s.n);
}

/* Searches the bytes of `text` from `first` to `end` for those values that contain one of `chars`. Returns an array
 * with a flag for each byte of the text, set where the byte is part of such a value, or NULL if none occurs. Case is
 * ignored, because templates can change it. */
static bool *find_values(struct kap_str text, size_t first, size_t end, const struct kap_str *values, size_t n,
                         const char *chars, struct kap_arena *arena)
{
    bool *is_data = NULL;
    text = fold_case(text, arena);
    for (size_t i = 0; i < n; i++) {
        struct kap_str value = values[i];
        size_t at = 0;
        while (at < value.n && !(value.p[at] && strchr(chars, value.p[at])))
            at++;
        if (at == value.n || value.n < VALUE_MIN_BYTES)
            continue;
        value = fold_case(value, arena);
        struct kap_str rest = slice_from(kap_strn(text.p, end), first);
        for (const char *found; (found = memmem(rest.p, rest.n, value.p, value.n)) != NULL;) {
            const size_t offset = (size_t)(found - text.p);
            if (!is_data)
                is_data = kap_arena_alloc(arena, text.n);
            memset(is_data + offset, true, value.n);
            rest = slice_from(kap_strn(text.p, end), offset + value.n);
        }
    }
    return is_data;
}

/* Returns the entry of `marks` whose sequence `rest` starts with, or NULL. */
static const struct kap_markup_escape *match_markup(struct kap_str rest, const struct kap_markup_escape *marks)
{
    while (marks->text && !has_prefix_nocase(rest, marks->text))
        marks++;
    return marks->text ? marks : NULL;
}

struct kap_str kap_escape_data_in_text(struct kap_str text, const struct kap_str *values, size_t n,
                                       const struct kap_markup_escape *marks, struct kap_arena *arena)
{
    char chars[16] = "";
    for (size_t i = 0; marks[i].text && i + 1 < sizeof chars; i++)
        chars[i] = marks[i].text[0];
    const bool *is_data = find_values(text, 0, text.n, values, n, chars, arena);
    if (!is_data)
        return text;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    for (size_t i = 0; i < text.n; i++) {
        const struct kap_markup_escape *mark = is_data[i] ? match_markup(slice_from(text, i), marks) : NULL;
        if (mark)
            kap_buf_adds(&out, mark->replacement);
        else
            kap_buf_addc(&out, text.p[i]);
    }
    return kap_arena_str(arena, kap_buf_str(&out));
}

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

/* Returns the length of the template's literal end, after its last "}}", which data cannot change. */
static size_t literal_suffix_length(struct kap_str pattern)
{
    size_t at = pattern.n;
    while (at >= 2 && memcmp(pattern.p + at - 2, "}}", 2) != 0)
        at--;
    return at >= 2 ? pattern.n - at : 0;
}

struct kap_str kap_escape_data_in_url(struct kap_str url, struct kap_str pattern, const struct kap_str *values,
                                      size_t n, struct kap_arena *arena)
{
    const char *action = memmem(pattern.p, pattern.n, "{{", 2);
    const size_t prefix_bytes = action ? (size_t)(action - pattern.p) : pattern.n,
                 suffix_bytes = literal_suffix_length(pattern);
    if (!action || !kap_url_split(kap_strn(pattern.p, prefix_bytes)).has_scheme || url.n < prefix_bytes + suffix_bytes)
        return url;
    const bool *is_data = find_values(url, prefix_bytes, url.n - suffix_bytes, values, n, "/\\?#&%@.", arena);
    if (!is_data)
        return url;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    for (size_t i = 0; i < url.n; i++) {
        const char c = url.p[i];
        if (is_data[i] && c == '.' && is_dot_segment(url, i))
            kap_buf_addc(&out, '_');
        else if (is_data[i] && c && strchr("/\\?#&%@", c))
            kap_percent_encode_byte(&out, c);
        else
            kap_buf_addc(&out, c);
    }
    return kap_arena_str(arena, kap_buf_str(&out));
}
