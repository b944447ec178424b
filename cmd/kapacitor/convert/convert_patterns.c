/* Implements convert_patterns.h. The patterns are valid regular expressions of RE2 that must match a whole value.
 * Syntax that is not understood here yields empty affixes, which fit every value. */
#include "convert/convert_patterns.h"

#include "base/memory/mem.h"

#include <ctype.h>

/* Groups that are nested more deeply are not examined. */
enum { DEPTH_MAX = 8 };

/* Returns whether the pattern has no flags, no escapes of several characters, and no "]" inside a class. */
static bool is_simple(const char *pattern)
{
    for (const char *c = pattern; *c; c++) {
        if (c[0] == '(' && c[1] == '?' && c[2] != ':')
            return false;
        if (c[0] != '\\')
            continue;
        c++;
        if (!*c || (!ispunct((unsigned char)*c) && !strchr("dDsSwW", *c)))
            return false;
    }
    return !strstr(pattern, "[:") && !strstr(pattern, "[]") && !strstr(pattern, "[^]");
}

/* Returns the length of the first element of `s`: a group, a class, an escape or one byte. */
static size_t measure_element(struct kap_str s)
{
    size_t n = 0;
    int depth = 0;
    bool is_in_class = false;
    do {
        const char c = s.p[n++];
        if (c == '\\')
            n++;
        else if (is_in_class || c == '[')
            is_in_class = c != ']';
        else
            depth += (c == '(') - (c == ')');
    } while (n < s.n && (depth > 0 || is_in_class));
    return KAP_MIN(n, s.n);
}

static bool is_literal(char c)
{
    return isalnum((unsigned char)c) || strchr("-_/:@ ", c);
}

/* Returns the affixes of a pattern that has no "|" outside of groups. */
static struct affixes measure_ends(struct kap_str s)
{
    size_t head = 0, tail = s.n;
    while (head < s.n && is_literal(s.p[head]))
        head++;
    if (head == s.n)
        return (struct affixes){ s, s, true };
    while (is_literal(s.p[tail - 1]))
        tail--;
    /* A quantifier may remove the character before it, and a backslash changes the one after it. */
    head -= head > 0 && strchr("*?{", s.p[head]);
    tail += tail < s.n && s.p[tail - 1] == '\\';
    return (struct affixes){ kap_strn(s.p, head), kap_strn(s.p + tail, s.n - tail) };
}

static struct kap_str strip_anchors(struct kap_str s)
{
    if (kap_str_has_prefix(s, KAP_STR("^")))
        s = kap_strn(s.p + 1, s.n - 1);
    s.n -= kap_str_has_suffix(s, KAP_STR("$")) && !kap_str_has_suffix(s, KAP_STR("\\$"));
    return s;
}

static const struct affixes *prepend_affixes(struct affixes first, const struct affixes *list, struct kap_arena *arena)
{
    struct affixes *copy = KAP_ARENA_NEW(arena, struct affixes);
    *copy = first;
    copy->next = list;
    return copy;
}

/* Returns `list` preceded by the affixes of each alternative in `s`. */
static const struct affixes *add_alternatives(struct kap_str s, int depth, const struct affixes *list,
                                              struct kap_arena *arena)
{
    for (size_t start = 0, end = 0; start <= s.n; start = ++end) {
        while (end < s.n && s.p[end] != '|')
            end += measure_element(kap_strn(s.p + end, s.n - end));
        const struct kap_str one = strip_anchors(kap_strn(s.p + start, end - start));
        const size_t opening = kap_str_has_prefix(one, KAP_STR("(?:")) ? 3 : 1;
        if (depth < DEPTH_MAX && one.n > opening && one.p[0] == '(' && measure_element(one) == one.n)
            list = add_alternatives(kap_strn(one.p + opening, one.n - opening - 1), depth + 1, list, arena);
        else
            list = prepend_affixes(measure_ends(one), list, arena);
    }
    return list;
}

const struct affixes *convert_find_affixes(const struct kap_matcher *m, struct kap_arena *arena)
{
    if (m->is_equal && !m->regex)
        return prepend_affixes((struct affixes){ m->value, m->value, true }, NULL, arena);
    if (m->is_equal && is_simple(m->value.p))
        return add_alternatives(m->value, 0, NULL, arena);
    return prepend_affixes((struct affixes){ KAP_STR(""), KAP_STR("") }, NULL, arena);
}

/* Returns whether a value of `a` may have the affixes of `b`. */
static bool may_have_affixes(const struct affixes *a, const struct affixes *b)
{
    return (kap_str_has_prefix(a->prefix, b->prefix) || (!a->is_exact && kap_str_has_prefix(b->prefix, a->prefix))) &&
           (kap_str_has_suffix(a->suffix, b->suffix) || (!a->is_exact && kap_str_has_suffix(b->suffix, a->suffix)));
}

bool convert_are_disjoint(const struct affixes *a, const struct affixes *b)
{
    for (; a; a = a->next)
        for (const struct affixes *other = b; other; other = other->next)
            if (may_have_affixes(a, other) && may_have_affixes(other, a))
                return false;
    return true;
}
