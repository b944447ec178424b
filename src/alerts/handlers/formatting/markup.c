/* Shortens Markdown and HTML without breaking their syntax (markup.h). A "unit" is an entity, a tag or a link, which
 * must not be split. The text is cut before a unit, and followed by whatever closes the code blocks or elements that
 * are still open. */
#include "alerts/handlers/formatting/markup.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "alerts/handlers/formatting/limits.h"

#include <ctype.h>

/* The longest entity, the longest tag or link, and the deepest nesting of elements that are recognized. */
enum { ENTITY_BYTES = 10, LINK_BYTES = 2000, TAGS_MAX = 32 };

static struct kap_str slice(struct kap_str s, size_t from, size_t to)
{
    return kap_strn(s.p + from, to - from);
}

/* Returns the offset after the unit that begins at offset `i`, or `i` if none begins there. */
static size_t find_unit_end(struct kap_str s, size_t i)
{
    const struct kap_str rest = slice(s, i, KAP_MIN(s.n, i + LINK_BYTES));
    size_t n = 1;
    const char *end = NULL;
    if (rest.p[0] == '&') {
        while (n < KAP_MIN(rest.n, (size_t)ENTITY_BYTES) && (isalnum((unsigned char)rest.p[n]) || rest.p[n] == '#'))
            n++;
        end = n > 1 && n < rest.n && rest.p[n] == ';' ? rest.p + n : NULL;
    } else if (rest.p[0] == '<' && rest.n > 1 && (isalpha((unsigned char)rest.p[1]) || strchr("/!@#", rest.p[1]))) {
        end = memchr(rest.p, '>', rest.n);
    } else if (rest.p[0] == '[') {
        const char *url = memmem(rest.p, rest.n, "](", 2);
        end = url ? memchr(url, ')', (size_t)(rest.p + rest.n - url)) : NULL;
    }
    return end ? (size_t)(end - s.p) + 1 : i;
}

/* Returns the offset `n` if it does not lie inside a unit, and otherwise the offset at which that unit begins. */
static size_t find_safe_cut(struct kap_str s, size_t n)
{
    for (size_t i = 0; i < n;) {
        const size_t end = s.p[i] && strchr("&<[", s.p[i]) ? find_unit_end(s, i) : i;
        if (end > n)
            return i;
        i = KAP_MAX(end, i + 1);
    }
    return n;
}

/* Appends a closing fence to `out` if the Markdown `s` ends inside a code block. */
static void close_code(struct kap_str s, struct kap_buf *out)
{
    bool open = false;
    for (size_t i = 0; i + 3 <= s.n; i++) {
        if (memcmp(s.p + i, "```", 3) != 0)
            continue;
        open = !open;
        i += 2;
    }
    kap_buf_adds(out, open ? "\n```" : "");
}

/* Appends to `out` the closing tags of the elements that are open at the end of the HTML `s`, innermost first. */
static void close_tags(struct kap_str s, struct kap_buf *out)
{
    struct kap_str open[TAGS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        const size_t end = s.p[i] == '<' ? find_unit_end(s, i) : i;
        if (end == i)
            continue;
        size_t name = i + 1;
        while (name < end && isalnum((unsigned char)s.p[name]))
            name++;
        if (s.p[i + 1] == '/')
            n -= n > 0;
        else if (n < TAGS_MAX && name > i + 1)
            open[n++] = slice(s, i + 1, name);
        i = end - 1;
    }
    while (n > 0) {
        n--;
        kap_buf_addf(out, "</%.*s>", KAP_STR_ARG(open[n]));
    }
}

struct kap_str kap_cut_markup(struct kap_str s, size_t max_chars, enum kap_markup markup, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf closing = { 0 };
    size_t n = kap_prefix_length(s, max_chars);
    if (n == s.n)
        return s;
    /* Reserve space for the closing markup. A shorter text may need other closing markup, so repeat until it fits. */
    for (size_t reserved = 0;; reserved = closing.n) {
        n = find_safe_cut(s, kap_prefix_length(s, max_chars - 1 - reserved));
        kap_buf_reset(&closing);
        (markup == KAP_HTML ? close_tags : close_code)(slice(s, 0, n), &closing);
        if (closing.n <= reserved || closing.n >= max_chars)
            break;
    }
    return kap_str(kap_arena_printf(arena, "%.*s" KAP_ELLIPSIS "%s", (int)n, s.p, closing.n ? closing.p : ""));
}
