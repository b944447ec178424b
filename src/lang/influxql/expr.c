/* Parses InfluxQL expressions into the tree of ast.h: columns, function calls, literals and binary operators. It
 * follows InfluxDB's parser, including the error messages. On failure a function records the error in the parser and
 * returns NULL or false.
 *
 * parser.h declares the exported functions. ql_parse_expr() parses a whole expression, ql_parse_regex() a /regular
 * expression/ if one comes next, and ql_parse_path() a dotted name such as db.rp.cpu. */
#include "lang/influxql/parser.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/lambda/regex.h"

#include <ctype.h>

static struct ql_expr *parse_unary(struct ql_parser *p);

static struct ql_expr *new_expr(struct ql_parser *p, enum ql_kind kind, struct kap_str text)
{
    struct ql_expr *e = KAP_ARENA_NEW(p->arena, struct ql_expr);
    e->kind = kind;
    e->text = text;
    return e;
}

static struct ql_expr *new_binary(struct ql_parser *p, enum ql_op op, struct ql_expr *left, struct ql_expr *right)
{
    struct ql_expr *e = new_expr(p, QL_EXPR_BINARY, KAP_STR(""));
    e->op = op;
    e->left = left;
    e->right = right;
    return e;
}

static bool expect_closing(struct ql_parser *p)
{
    const struct ql_lexeme t = ql_next(p);
    return t.type == QL_RPAREN || ql_fail_unexpected(p, &t, ")");
}

struct ql_expr *ql_parse_regex(struct ql_parser *p)
{
    const struct ql_lexeme t = ql_lex_regex(&p->lexer);
    if (t.type == QL_EOF)
        return NULL;
    if (t.type == QL_BADREGEX)
        return ql_fail_at(p, KAP_EINVAL, &t, "bad regex: ");
    struct kap_regex *re = NULL;
    struct kap_error why;
    if (kap_regex_new(t.text, &re, &why) != KAP_OK)
        return ql_fail_at(p, KAP_EINVAL, &t, why.msg);
    kap_regex_unref(re); /* The expression was compiled only to check its syntax. InfluxDB executes it. */
    p->lexer.pos = t.end;
    return new_expr(p, QL_EXPR_REGEX, t.text);
}

struct ql_expr *ql_parse_regex_or_expr(struct ql_parser *p)
{
    struct ql_expr *regex = ql_parse_regex(p);
    return regex || p->status != KAP_OK ? regex : ql_parse_expr(p);
}

/* --- Names --- */

/* Reports that a dotted name has too many parts. Returns false. */
static bool fail_too_many_segments(struct ql_parser *p, const struct ql_path *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i + 1 < path->n; i++)
        kap_buf_addf(&text, path->v[i].n ? "\"%.*s\"." : "%.*s.", KAP_STR_ARG(path->v[i]));
    ql_ident_print(&text, path->v[path->n - 1]);
    /* Kapacitor 1.5.7 always reports this position. */
    return ql_fail(p, "too many segments in %s at line 1, char 1", text.p);
}

bool ql_parse_path(struct ql_parser *p, struct ql_path *ret)
{
    struct ql_path path = { 0 };
    for (char after_dot = 0; !path.ends_with_dot;) {
        const struct ql_lexeme name = after_dot == '.' /* In db..name the middle part is empty. */
                                          ? (struct ql_lexeme){ .type = QL_IDENT, .text = KAP_STR("") }
                                          : ql_next(p);
        if (name.type != QL_IDENT)
            return ql_fail_unexpected(p, &name, "identifier");
        path.v = KAP_ARENA_GROW(p->arena, path.v, path.n);
        path.v[path.n++] = name.text;
        const struct ql_lexeme dot = ql_peek(p);
        if (dot.type != QL_DOT || dot.space_before)
            break;
        p->lexer.pos = dot.end;
        after_dot = dot.end < p->lexer.text.n ? p->lexer.text.p[dot.end] : 0;
        path.ends_with_dot = after_dot == '/' || after_dot == ':';
    }
    *ret = path;
    return path.n <= QL_MAX_PATH_PARTS || fail_too_many_segments(p, &path);
}

/* Parses the optional type after a column or wildcard, such as "::float" or "::tag", and returns `column`. `expected`
 * lists the valid types for the error message. */
static struct ql_expr *parse_cast(struct ql_parser *p, struct ql_expr *column, const char *expected)
{
    static const char *const types[] = { "float", "integer", "unsigned", "string", "boolean" };
    if (!ql_accept(p, QL_DOUBLECOLON))
        return column;
    const size_t from = p->lexer.pos;
    struct ql_lexeme t = ql_next(p);
    if (t.space_before) /* White space after "::" is an error, and is reported as the unexpected token. */
        t = (struct ql_lexeme){ .type = QL_ILLEGAL, .pos = from, .text = { p->lexer.text.p + from, t.pos - from } };
    column->cast = ql_is_keyword(&t, "TAG") ? "tag" : ql_is_keyword(&t, "FIELD") ? "field" : NULL;
    for (size_t i = 0; column->kind == QL_EXPR_VAR && t.type == QL_IDENT && i < KAP_COUNT(types); i++)
        if (kap_str_is_nocase(t.text, types[i]))
            column->cast = types[i];
    return column->cast ? column : ql_fail_unexpected(p, &t, expected);
}

/* Parses the name of a field or tag with its optional type. The parts of a dotted name are joined into one name. */
static struct ql_expr *parse_column(struct ql_parser *p)
{
    struct ql_path path;
    if (!ql_parse_path(p, &path))
        return NULL;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    for (size_t i = 0; i < path.n; i++) {
        if (i > 0)
            kap_buf_addc(&name, '.');
        kap_buf_add(&name, path.v[i]);
    }
    struct ql_expr *e = new_expr(p, QL_EXPR_VAR, kap_arena_str(p->arena, kap_buf_str(&name)));
    return parse_cast(p, e, "float, integer, string, boolean, field, tag");
}

/* --- Function calls --- */

/* Consumes a '(' that directly follows the previous token, and returns whether there was one. Only such a parenthesis
 * makes a name a call. */
static bool accept_opening(struct ql_parser *p)
{
    return !ql_peek(p).space_before && ql_accept(p, QL_LPAREN);
}

/* Parses the arguments and the ')' of a call whose '(' has been consumed. The function's name is stored in lower
 * case. */
static struct ql_expr *parse_call(struct ql_parser *p, struct kap_str name)
{
    char *lower = kap_arena_raw(p->arena, name.n + 1);
    for (size_t i = 0; i < name.n; i++)
        lower[i] = (char)tolower((unsigned char)name.p[i]);
    struct ql_expr *e = new_expr(p, QL_EXPR_CALL, kap_strn(lower, name.n));
    if (ql_accept(p, QL_RPAREN))
        return e;
    do {
        struct ql_expr *arg = ql_parse_regex_or_expr(p);
        if (!arg)
            return NULL;
        e->args = KAP_ARENA_GROW(p->arena, e->args, e->nargs);
        e->args[e->nargs++] = arg;
    } while (ql_accept(p, QL_COMMA));
    return expect_closing(p) ? e : NULL;
}

/* Parses a call or a column, which both begin with an identifier. */
static struct ql_expr *parse_call_or_column(struct ql_parser *p)
{
    const size_t from = p->lexer.pos;
    const struct ql_lexeme t = ql_next(p);
    if (accept_opening(p))
        return parse_call(p, t.text);
    p->lexer.pos = from;
    return parse_column(p);
}

/* Parses DISTINCT(..) or DISTINCT NAME. */
static struct ql_expr *parse_distinct(struct ql_parser *p)
{
    (void)ql_next(p);
    if (accept_opening(p))
        return parse_call(p, KAP_STR("distinct"));
    const struct ql_lexeme t = ql_next(p);
    if (t.type != QL_IDENT)
        return ql_fail_unexpected(p, &t, t.space_before ? "identifier" : "(, identifier");
    return new_expr(p, QL_EXPR_DISTINCT, t.text);
}

/* --- Operands --- */

/* Converts an integer token. A value above INT64_MAX becomes QL_EXPR_UNSIGNED. */
static struct ql_expr *parse_integer(struct ql_parser *p, const struct ql_lexeme *t)
{
    struct ql_expr *e = new_expr(p, QL_EXPR_INT, t->text);
    if (kap_str_to_i64(t->text, &e->i))
        return e;
    e->kind = QL_EXPR_UNSIGNED;
    for (size_t i = 0; i < t->text.n; i++) {
        if (__builtin_mul_overflow(e->u, 10, &e->u) ||
            __builtin_add_overflow(e->u, (uint64_t)(t->text.p[i] - '0'), &e->u))
            return ql_fail_at(p, KAP_EINVAL, t, "unable to parse integer");
    }
    return e;
}

/* Parses the operand after a unary '+' or '-'. A literal takes the sign, and anything else is multiplied by 1 or -1. */
static struct ql_expr *parse_signed(struct ql_parser *p, const struct ql_lexeme *sign)
{
    const bool minus = sign->op == QL_SUB;
    const struct ql_lexeme t = ql_peek(p);
    if (t.type != QL_NUMBER && t.type != QL_INTEGER && t.type != QL_DURATION && t.type != QL_LPAREN &&
        t.type != QL_IDENT)
        return ql_fail_unexpected(p, sign, "identifier, string, number, bool");
    struct ql_expr *e = parse_unary(p);
    if (!e)
        return NULL;
    switch (e->kind) {
    case QL_EXPR_NUMBER: e->f = minus ? -e->f : e->f; return e;
    case QL_EXPR_INT:
    case QL_EXPR_DURATION: e->i = minus ? (int64_t)(0 - (uint64_t)e->i) : e->i; return e;
    case QL_EXPR_UNSIGNED:
        if (!minus)
            return e;
        if (e->u != (uint64_t)INT64_MAX + 1)
            return ql_fail_at(p, KAP_EINVAL, &t, "constant underflows int64");
        e->kind = QL_EXPR_INT;
        e->i = INT64_MIN;
        return e;
    default: break;
    }
    struct ql_expr *factor = new_expr(p, QL_EXPR_INT, KAP_STR(""));
    factor->i = minus ? -1 : 1;
    return new_binary(p, QL_MUL, factor, e);
}

/* Converts the consumed token `t` to a literal. A bound parameter such as $x is an error, because tasks supply none. */
static struct ql_expr *parse_literal(struct ql_parser *p, const struct ql_lexeme *t)
{
    struct ql_expr *e;
    switch (t->type) {
    case QL_STRING: return new_expr(p, QL_EXPR_STRING, t->text);
    case QL_NUMBER:
        e = new_expr(p, QL_EXPR_NUMBER, t->text);
        return kap_str_to_f64(t->text, &e->f) ? e : ql_fail_at(p, KAP_EINVAL, t, "unable to parse number");
    case QL_INTEGER: return parse_integer(p, t);
    case QL_DURATION:
        e = new_expr(p, QL_EXPR_DURATION, t->text);
        return kap_duration_parse_influx(t->text, &e->i, NULL) == KAP_OK ? e : ql_fail(p, "invalid duration");
    case QL_PARAM:
        return t->text.n == 1 ? ql_fail(p, "empty bound parameter")
                              : ql_fail(p, "missing parameter: %.*s", (int)t->text.n - 1, t->text.p + 1);
    default: return ql_fail_unexpected(p, t, "identifier, string, number, bool");
    }
}

static struct ql_expr *parse_parenthesised(struct ql_parser *p)
{
    struct ql_expr *e = new_expr(p, QL_EXPR_PAREN, KAP_STR(""));
    e->right = ql_parse_expr(p);
    return e->right && expect_closing(p) ? e : NULL;
}

/* Does the work of parse_unary(), without the check of the nesting depth. */
static struct ql_expr *parse_unary_unlimited(struct ql_parser *p)
{
    const struct ql_lexeme t = ql_peek(p);
    if (t.type == QL_IDENT)
        return parse_call_or_column(p);
    if (ql_is_keyword(&t, "DISTINCT"))
        return parse_distinct(p);
    p->lexer.pos = t.end;
    if (t.type == QL_LPAREN)
        return parse_parenthesised(p);
    if (ql_is_keyword(&t, "TRUE") || ql_is_keyword(&t, "FALSE")) {
        struct ql_expr *e = new_expr(p, QL_EXPR_BOOL, t.text);
        e->b = ql_is_keyword(&t, "TRUE");
        return e;
    }
    if (t.type == QL_OPERATOR && t.op == QL_MUL)
        return parse_cast(p, new_expr(p, QL_EXPR_WILDCARD, t.text), "field, tag");
    if (t.type == QL_OPERATOR && (t.op == QL_ADD || t.op == QL_SUB))
        return parse_signed(p, &t);
    return parse_literal(p, &t);
}

/* Parses one operand: a column, call, literal, wildcard, signed operand or expression in parentheses. */
static struct ql_expr *parse_unary(struct ql_parser *p)
{
    if (++p->depth > KAP_INFLUXQL_MAX_DEPTH) {
        const struct ql_lexeme t = ql_peek(p);
        return ql_fail_at(p, KAP_ELIMIT, &t, "query is nested too deeply");
    }
    struct ql_expr *e = parse_unary_unlimited(p);
    p->depth--;
    return e;
}

/* --- Binary operators --- */

/* Returns how tightly an operator binds; higher is tighter. The comparisons have 3. */
static int get_precedence(enum ql_op op)
{
    switch (op) {
    case QL_OR: return 1;
    case QL_AND: return 2;
    case QL_ADD:
    case QL_SUB:
    case QL_BITOR:
    case QL_BITXOR: return 4;
    case QL_MUL:
    case QL_DIV:
    case QL_MOD:
    case QL_BITAND: return 5;
    default: return 3;
    }
}

/* Parses the right operand of `op`, which for =~ and !~ must be a regular expression. */
static struct ql_expr *parse_right_operand(struct ql_parser *p, enum ql_op op)
{
    if (op != QL_MATCH && op != QL_NOT_MATCH)
        return parse_unary(p);
    struct ql_expr *e = ql_parse_regex(p);
    if (e || p->status != KAP_OK)
        return e;
    const struct ql_lexeme t = ql_next(p);
    return ql_fail_unexpected(p, &t, "regex");
}

/* Builds the tree from left to right. Each new operator is inserted on the right edge of the tree, below all operators
 * that bind more loosely. */
struct ql_expr *ql_parse_expr(struct ql_parser *p)
{
    struct ql_expr *root = parse_unary(p);
    while (root) {
        const struct ql_lexeme t = ql_peek(p);
        if (t.type != QL_OPERATOR)
            return root;
        if (++p->operators > KAP_INFLUXQL_MAX_OPERATORS)
            return ql_fail_at(p, KAP_ELIMIT, &t, "query has too many operators");
        p->lexer.pos = t.end;
        struct ql_expr *right = parse_right_operand(p, t.op);
        if (!right)
            return NULL;
        struct ql_expr **slot = &root;
        while ((*slot)->kind == QL_EXPR_BINARY && get_precedence((*slot)->op) < get_precedence(t.op))
            slot = &(*slot)->right;
        *slot = new_binary(p, t.op, *slot, right);
    }
    return NULL;
}
