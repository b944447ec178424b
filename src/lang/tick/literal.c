/* Parses the TICKscript operands that consist of one token: literals, the star, field references and identifiers. Each
 * function consumes the next token and returns its tree node, or records an error and returns NULL. They are declared
 * in parser.h. */
#include "lang/tick/parser.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Returns `s` with the backslash removed from each escaped `quote`. Other backslashes are kept. */
static struct kap_str unescape_quote(struct tick_parser *p, struct kap_str s, char quote)
{
    if (!memchr(s.p, '\\', s.n))
        return s;
    char *out = kap_arena_raw(p->arena, s.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\' && i + 1 < s.n && s.p[i + 1] == quote)
            i++;
        out[n++] = s.p[i];
    }
    out[n] = 0;
    return kap_strn(out, n);
}

/* Returns the token's text without the `quotes` quote characters at each end. */
static struct kap_str strip_quotes(const struct kap_tick_token *t, size_t quotes)
{
    return kap_strn(t->text.p + quotes, t->text.n - 2 * quotes);
}

/* Parses a string of digits as an octal number, which is what a leading zero means. Returns false for 8, 9 or an
 * overflow. */
static bool parse_octal(struct kap_str s, int64_t *ret)
{
    int64_t v = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] > '7' || v > (INT64_MAX - 7) / 8)
            return false;
        v = v * 8 + (s.p[i] - '0');
    }
    *ret = v;
    return true;
}

struct kap_expr *tick_parse_number(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LITERAL, &t);
    e->comment = tick_take_comment(p);
    e->text = t.text;
    bool ok;
    if (memchr(t.text.p, '.', t.text.n)) {
        double f = 0;
        ok = kap_str_to_f64(t.text, &f) && __builtin_isfinite(f);
        e->value = kap_value_f(f);
    } else {
        int64_t i = 0;
        ok = t.text.p[0] == '0' && t.text.n > 1 ? parse_octal(t.text, &i) : kap_str_to_i64(t.text, &i);
        e->value = kap_value_i(i);
    }
    if (ok)
        return e;
    return tick_fail(p, kap_fail(p->err, KAP_EINVAL, "illegal number syntax: \"%.*s\"", KAP_STR_ARG(t.text)));
}

struct kap_expr *tick_parse_duration(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LITERAL, &t);
    e->comment = tick_take_comment(p);
    e->text = t.text;
    int64_t ns = 0;
    const enum kap_status st = kap_duration_parse_influx(t.text, &ns, p->err);
    if (st != KAP_OK)
        return tick_fail(p, st);
    e->value = kap_value_dur(ns);
    return e;
}

struct kap_expr *tick_parse_string(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LITERAL, &t);
    e->comment = tick_take_comment(p);
    if (t.text.n >= 6 && memcmp(t.text.p, "'''", 3) == 0) {
        e->quote = KAP_QUOTE_TRIPLE;
        e->value = kap_value_s(strip_quotes(&t, 3));
    } else {
        e->value = kap_value_s(unescape_quote(p, strip_quotes(&t, 1), '\''));
    }
    return e;
}

struct kap_expr *tick_parse_regex(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LITERAL, &t);
    e->comment = tick_take_comment(p);
    e->text = strip_quotes(&t, 1);
    e->regex = unescape_quote(p, e->text, '/');
    struct kap_regex *re = NULL;
    const enum kap_status st = kap_regex_new(e->regex, &re, p->err);
    if (st != KAP_OK)
        return tick_fail(p, st);
    KAP_GROW(p->regexes->v, p->regexes->cap, p->regexes->n + 1);
    p->regexes->v[p->regexes->n++] = re;
    e->value = (struct kap_value){ .type = KAP_REGEX, .re = re };
    return e;
}

struct kap_expr *tick_parse_boolean(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LITERAL, &t);
    e->comment = tick_take_comment(p);
    e->value = kap_value_b(t.type == KAP_TOKEN_TRUE);
    return e;
}

struct kap_expr *tick_parse_star(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_STAR, &t);
    e->comment = tick_take_comment(p);
    return e;
}

struct kap_expr *tick_parse_reference(struct tick_parser *p)
{
    if (!tick_expect(p, KAP_TOKEN_REFERENCE))
        return NULL;
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_REFERENCE, &p->last);
    e->name = unescape_quote(p, strip_quotes(&p->last, 1), '"');
    e->comment = tick_take_comment(p);
    return e;
}

struct kap_expr *tick_parse_identifier(struct tick_parser *p)
{
    if (!tick_expect(p, KAP_TOKEN_IDENT))
        return NULL;
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_IDENTIFIER, &p->last);
    e->name = p->last.text;
    e->comment = tick_take_comment(p);
    return e;
}
