/* Translates the conditions of from() nodes into InfluxQL (condition.h). Only comparisons of a tag with a string or
 * regular expression are translated, joined by AND and OR. Any other part is assumed to be true, so the result never
 * selects too little. */
#include "inputs/backfill/condition.h"

#include "lang/lambda/expr.h"

#include <ctype.h>

enum { CONDITION_BYTES = 4000, DEPTH_MAX = 50 }; /* Limits of length and nesting, because a query is part of a URL. */

/* The state while one condition is translated. */
struct translation {
    const struct kap_past_schema *schema;
    struct kap_buf *out;
    bool is_whole; /* No part of the condition was left out. */
};

/* Returns whether the expression calls a function with state, such as count(). Such a condition must see every
 * point. */
static bool has_state(const struct kap_expr *e)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return false;
    bool has = e->kind == KAP_EXPR_CALL &&
               (kap_str_is(e->name, "count") || kap_str_is(e->name, "sigma") || kap_str_is(e->name, "spread"));
    for (size_t i = 0; i < e->nargs; i++)
        has = has || has_state(e->args[i]);
    return has || has_state(e->left) || has_state(e->right);
}

/* Returns whether a regular expression means the same in all versions of InfluxDB. Version 3 has another
 * implementation, which differs in classes, flags and counted repetitions. */
static bool is_portable(struct kap_str pattern)
{
    for (size_t i = 0; i < pattern.n; i++) {
        const unsigned char c = (unsigned char)pattern.p[i], next = i + 1 < pattern.n ? pattern.p[i + 1] : '\0';
        if (c < ' ' || c == '{' || (c == '(' && next == '?') || (c == '\\' && (!next || !strchr(".+*?()[]|^$-", next))))
            return false;
        i += c == '\\';
    }
    return pattern.n > 0;
}

/* Returns whether the string has no control characters. */
static bool is_plain(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++)
        if (iscntrl((unsigned char)s.p[i]))
            return false;
    return true;
}

/* Appends `s` between two `quote` characters, as an InfluxQL string (') or regular expression (/). */
static void write_escaped(struct kap_buf *out, struct kap_str s, char quote)
{
    kap_buf_addc(out, quote);
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == quote || (s.p[i] == '\\' && quote != '/'))
            kap_buf_addc(out, '\\');
        kap_buf_addc(out, s.p[i]);
    }
    kap_buf_addc(out, quote);
}

/* Splits a binary expression into a reference to a tag or field and a literal, in either order. Returns false if it has
 * another form. */
static bool split_comparison(const struct kap_expr *e, const struct kap_expr **name, const struct kap_expr **literal)
{
    if (e->kind != KAP_EXPR_BINARY)
        return false;
    const bool is_swapped = e->left->kind != KAP_EXPR_REFERENCE;
    *name = is_swapped ? e->right : e->left;
    *literal = is_swapped ? e->left : e->right;
    return (*name)->kind == KAP_EXPR_REFERENCE && (*literal)->kind == KAP_EXPR_LITERAL;
}

/* Appends the comparison of a tag with a string or regular expression. Returns false and writes nothing for any other
 * expression. Series without the tag are selected too: the node counts an error for their points, which reveals a
 * misspelt name. */
static bool write_comparison(struct translation *w, const struct kap_expr *e)
{
    const struct kap_expr *name, *literal;
    if (!split_comparison(e, &name, &literal) || !is_plain(name->name) || name->name.n == 0 ||
        kap_str_is(name->name, "time") || kap_past_schema_has(w->schema, name->name))
        return false;
    const bool is_text = (e->op == KAP_OP_EQ || e->op == KAP_OP_NE) && literal->value.type == KAP_STRING &&
                         is_plain(literal->value.s);
    const bool is_pattern = (e->op == KAP_OP_MATCH || e->op == KAP_OP_NOT_MATCH) && literal->value.type == KAP_REGEX &&
                            is_portable(literal->regex);
    if (!is_text && !is_pattern)
        return false;
    kap_buf_addc(w->out, '(');
    kap_influxdb_quote(w->out, name->name);
    kap_buf_addf(w->out, "::tag %s ", e->op == KAP_OP_EQ ? "=" : kap_op_text(e->op));
    write_escaped(w->out, is_text ? literal->value.s : literal->regex, is_text ? '\'' : '/');
    kap_buf_adds(w->out, " OR ");
    kap_influxdb_quote(w->out, name->name);
    kap_buf_adds(w->out, "::tag = '')");
    return true;
}

/* Appends the parts of an expression that can be translated. Returns false and writes nothing if the expression may be
 * true for any series. */
static bool write_expr(struct translation *w, const struct kap_expr *e, int depth)
{
    if (e->kind != KAP_EXPR_BINARY || (e->op != KAP_OP_AND && e->op != KAP_OP_OR) || depth > DEPTH_MAX) {
        const bool is_written = write_comparison(w, e);
        w->is_whole &= is_written;
        return is_written;
    }
    KAP_AUTO_BUF struct kap_buf left = { 0 }, right = { 0 };
    struct kap_buf *out = w->out;
    w->out = &left;
    const bool has_left = write_expr(w, e->left, depth + 1);
    w->out = &right;
    const bool has_right = write_expr(w, e->right, depth + 1);
    w->out = out;
    if (has_left && has_right)
        kap_buf_addf(out, "(%s %s %s)", left.p, kap_op_text(e->op), right.p);
    else if (e->op == KAP_OP_AND && (has_left || has_right))
        kap_buf_add(out, kap_buf_str(has_left ? &left : &right));
    else
        return false;
    return true;
}

/* Returns the first "name" == 'text' among the terms that are joined by AND, or NULL. The engine routes by this
 * comparison, so series that fail it never reach the node. */
static const struct kap_expr *find_first_equality(const struct kap_expr *e)
{
    const struct kap_expr *name, *literal;
    if (e->kind == KAP_EXPR_BINARY && e->op == KAP_OP_AND) {
        const struct kap_expr *left = find_first_equality(e->left);
        return left ? left : find_first_equality(e->right);
    }
    return split_comparison(e, &name, &literal) && e->op == KAP_OP_EQ && literal->value.type == KAP_STRING ? e : NULL;
}

/* Appends the condition for one from() node. Returns false if the node needs all series.
 *
 * A point that the node drops may still advance the time of windows and joins below it. If so, and a part of the
 * condition cannot be translated, such as one on fields, only the comparison by which the engine routes is used. */
static bool write_filter(const struct kap_past_filter *f, const struct kap_past_schema *schema, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct translation w = { schema, &text, true };
    if (has_state(f->where) || !write_expr(&w, f->where, 0))
        return false;
    if (w.is_whole || !f->advances_time) {
        kap_buf_add(out, kap_buf_str(&text));
        return true;
    }
    const struct kap_expr *first = find_first_equality(f->where);
    w.out = out;
    return first && write_comparison(&w, first);
}

void kap_past_condition(const struct kap_past_source *s, const struct kap_past_schema *schema, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    size_t n = 0;
    for (size_t i = 0; i < s->nfilters; i++) {
        KAP_AUTO_BUF struct kap_buf one = { 0 };
        if (!write_filter(&s->filters[i], schema, &one) || all.n + one.n > CONDITION_BYTES)
            return;
        /* Skip a repetition. Tasks that differ only in a threshold have the same condition on tags. */
        if (!kap_str_eq(kap_buf_str(&all), kap_buf_str(&one)))
            kap_buf_addf(&all, "%s%s", n++ ? " OR " : "", one.p);
    }
    if (n)
        kap_buf_addf(out, n > 1 ? "(%s)" : "%s", all.p);
}
