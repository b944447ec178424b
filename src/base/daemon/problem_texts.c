/* Implements base/daemon/problem_texts.h. The patterns come only from base/daemon/problem_kinds.h, which explains their
 * syntax. */
#include "base/daemon/problem_texts.h"

#include "base/containers/buf.h"

#include <assert.h>
#include <ctype.h>

const struct kap_problem_type *kap_problem_find_type(struct kap_str name)
{
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++)
        if (kap_str_is(name, kap_problem_types[kind].name))
            return &kap_problem_types[kind];
    return NULL;
}

/* Returns the text before the next `end`, which must exist, and moves `*pattern` behind that character. */
static struct kap_str read_until(const char **pattern, char end)
{
    const char *start = *pattern, *found = strchrnul(start, end);
    assert(*found == end);
    *pattern = found + 1;
    return kap_strn(start, (size_t)(found - start));
}

struct kap_str kap_problem_make_title(const struct kap_problem_type *type, struct kap_str subject, struct kap_str host,
                                      bool has_ended, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf title = { 0 };
    for (const char *rest = type->title; *rest;) {
        const char c = *rest++;
        if (c == '{') {
            const struct kap_str name = read_until(&rest, '}');
            assert(kap_str_is(name, "host") ? type->scope == KAP_SCOPE_MEMBER : kap_str_is(name, "subject"));
            kap_buf_add(&title, kap_str_is(name, "host") ? host : subject);
        } else if (c == '[') {
            const struct kap_str present = read_until(&rest, '/');
            const struct kap_str past = read_until(&rest, ']');
            kap_buf_add(&title, has_ended ? past : present);
        } else {
            kap_buf_addc(&title, c);
        }
    }
    return kap_arena_str(arena, kap_buf_str(&title));
}

/* Of a link only the text remains. Code gets quotation marks, because a chat would show its backticks escaped. */
struct kap_str kap_problem_make_advice(const struct kap_problem_type *type, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf advice = { 0 };
    for (const char *rest = type->advice; *rest;) {
        const char c = *rest++;
        if (c == '`') {
            const struct kap_str code = read_until(&rest, '`');
            kap_buf_addf(&advice, "\"%.*s\"", KAP_STR_ARG(code));
        } else if (c == ']') {
            (void)read_until(&rest, ')');
        } else if (c != '[') {
            kap_buf_addc(&advice, c);
        }
    }
    return kap_arena_str(arena, kap_buf_str(&advice));
}

struct kap_str kap_problem_make_manual_path(const struct kap_problem_type *type, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "docs/operation/problems.md#");
    for (const char *c = type->name; *c; c++)
        kap_buf_addc(&path, (char)tolower((unsigned char)*c));
    return kap_arena_str(arena, kap_buf_str(&path));
}
