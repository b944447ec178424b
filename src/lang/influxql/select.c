/* Parses the clauses of an InfluxQL SELECT statement into a `struct ql_select` (ast.h). The functions are in the order
 * of the clauses. Each returns false after recording an error in the parser (parser.h), and returns true without
 * consuming anything if its optional clause is absent.
 *
 * ql_parse_select() (parser.h) parses and validates everything after the keyword SELECT. ql_fill_find() (ast.h) looks
 * up an option of fill() by its name. */
#include "lang/influxql/parser.h"

#include "base/memory/mem.h"
#include "base/time/gotime.h"

#include <limits.h>

/* --- SELECT --- */

/* Returns the text of a comparison or logical operator in `e`, or NULL if there is none. Such operators are invalid in
 * the SELECT clause. */
static const char *find_boolean_operator(const struct ql_expr *e)
{
    const char *op = NULL;
    if (e->kind == QL_EXPR_BINARY && e->op >= QL_AND)
        return ql_op_text(e->op);
    for (size_t i = 0; i < e->nargs && !op; i++)
        op = find_boolean_operator(e->args[i]);
    if (e->left && !op)
        op = find_boolean_operator(e->left);
    return e->right && !op ? find_boolean_operator(e->right) : op;
}

/* Parses one selected expression and its optional "AS alias". */
static bool parse_field(struct ql_parser *p, struct ql_field *f)
{
    const struct ql_lexeme first = ql_peek(p);
    f->expr = ql_parse_regex_or_expr(p);
    if (!f->expr)
        return false;
    const char *op = find_boolean_operator(f->expr);
    if (op) {
        const struct ql_position at = ql_locate_token(p, &first);
        return ql_fail(
            p, "invalid operator %s in SELECT clause at line %d, char %d; operator is intended for WHERE clause", op,
            at.line, at.character);
    }
    if (!ql_accept_keyword(p, "AS"))
        return true;
    const struct ql_lexeme alias = ql_next(p);
    f->alias = alias.text;
    return alias.type == QL_IDENT || ql_fail_unexpected(p, &alias, "identifier");
}

static bool parse_fields(struct ql_parser *p, struct ql_select *s)
{
    do {
        s->fields = KAP_ARENA_GROW(p->arena, s->fields, s->nfields);
        if (!parse_field(p, &s->fields[s->nfields++]))
            return false;
    } while (ql_accept(p, QL_COMMA));
    return true;
}

/* --- INTO and FROM --- */

/* Assigns the parts of a dotted name, from the right, to the measurement, retention policy and database. The name has
 * no measurement part if a regular expression or :MEASUREMENT follows it. */
static void assign_path(struct ql_source *s, const struct ql_path *path)
{
    size_t n = path->n;
    if (!s->regex && !s->keeps_source_name)
        s->name = path->v[--n];
    if (n > 0)
        s->location.rp = path->v[n - 1];
    if (n > 1)
        s->location.db = path->v[n - 2];
}

/* Parses one measurement of the FROM clause: a name or regular expression, optionally after a database and retention
 * policy. */
static bool parse_source(struct ql_parser *p, struct ql_source *s)
{
    s->regex = ql_parse_regex(p);
    if (s->regex || p->status != KAP_OK)
        return s->regex;
    struct ql_path path;
    if (!ql_parse_path(p, &path))
        return false;
    if (path.ends_with_dot && path.n < QL_MAX_PATH_PARTS)
        s->regex = ql_parse_regex(p);
    assign_path(s, &path);
    return p->status == KAP_OK;
}

static bool parse_sources(struct ql_parser *p, struct ql_select *s)
{
    do {
        s->sources = KAP_ARENA_GROW(p->arena, s->sources, s->nsources);
        if (!parse_source(p, &s->sources[s->nsources++]))
            return false;
    } while (ql_accept(p, QL_COMMA));
    return true;
}

static bool parse_into(struct ql_parser *p, struct ql_select *s)
{
    struct ql_path path;
    if (!ql_accept_keyword(p, "INTO"))
        return true;
    if (!ql_parse_path(p, &path))
        return false;
    s->target = KAP_ARENA_NEW(p->arena, struct ql_source);
    s->target->keeps_source_name = path.n < QL_MAX_PATH_PARTS && ql_accept(p, QL_COLON);
    assign_path(s->target, &path);
    return !s->target->keeps_source_name || ql_expect_keyword(p, "MEASUREMENT");
}

/* --- GROUP BY and fill() --- */

static bool parse_dimensions(struct ql_parser *p, struct ql_select *s)
{
    if (!ql_accept_keyword(p, "GROUP"))
        return true;
    if (!ql_expect_keyword(p, "BY"))
        return false;
    do {
        struct ql_expr *e = ql_parse_regex_or_expr(p);
        if (!e)
            return false;
        s->dims = KAP_ARENA_GROW(p->arena, s->dims, s->ndims);
        s->dims[s->ndims++] = e;
    } while (ql_accept(p, QL_COMMA));
    return true;
}

/* Parses the optional clause fill(..) or tz(..), as selected by `name`, and returns its argument. Returns NULL on an
 * error, and also if the clause is absent, in which case `p->status` stays KAP_OK. `count_error` is the message for a
 * wrong number of arguments. */
static struct ql_expr *parse_option(struct ql_parser *p, const char *name, const char *count_error)
{
    const struct ql_lexeme t = ql_peek(p);
    if (t.type != QL_IDENT || !kap_str_is_nocase(t.text, name))
        return NULL;
    struct ql_expr *e = ql_parse_expr(p);
    if (!e)
        return NULL;
    if (e->kind != QL_EXPR_CALL)
        return ql_fail(p, "%s must be a function call", name);
    return e->nargs == 1 ? e->args[0] : ql_fail(p, "%s", count_error);
}

bool ql_fill_find(struct kap_str name, enum ql_fill *ret)
{
    static const char *const names[] = {
        [QL_FILL_NULL] = "null", [QL_FILL_NONE] = "none", [QL_FILL_PREVIOUS] = "previous", [QL_FILL_LINEAR] = "linear"
    };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        if (kap_str_is(name, names[i])) {
            *ret = (enum ql_fill)i;
            return true;
        }
    }
    return false;
}

static bool parse_fill(struct ql_parser *p, struct ql_select *s)
{
    const struct ql_expr *e = parse_option(p, "fill",
                                           "fill requires an argument, e.g.: 0, null, none, previous, linear");
    if (!e)
        return p->status == KAP_OK;
    if (e->kind == QL_EXPR_VAR && ql_fill_find(e->text, &s->fill))
        return true;
    if (e->kind != QL_EXPR_INT && e->kind != QL_EXPR_NUMBER)
        return ql_fail(p, "expected number argument in fill()");
    s->fill = e->kind == QL_EXPR_INT ? QL_FILL_INT : QL_FILL_FLOAT;
    if (e->kind == QL_EXPR_INT)
        s->fill_int = e->i;
    else
        s->fill_float = e->f;
    return true;
}

/* --- ORDER BY, limits, offsets and tz() --- */

static bool parse_order(struct ql_parser *p, struct ql_select *s)
{
    if (!ql_accept_keyword(p, "ORDER"))
        return true;
    if (!ql_expect_keyword(p, "BY"))
        return false;
    const struct ql_lexeme t = ql_next(p);
    s->has_order_by = true;
    if (t.type == QL_IDENT) {
        if (!kap_str_is(t.text, "time"))
            return ql_fail(p, "only ORDER BY time supported at this time");
        s->order_names_time = true;
        s->is_descending = ql_accept_keyword(p, "DESC");
        if (!s->is_descending)
            (void)ql_accept_keyword(p, "ASC");
    } else if (ql_is_keyword(&t, "ASC") || ql_is_keyword(&t, "DESC")) {
        s->is_descending = ql_is_keyword(&t, "DESC");
    } else {
        return ql_fail_unexpected(p, &t, "identifier, ASC, DESC");
    }
    return ql_peek(p).type != QL_COMMA || ql_fail(p, "only ORDER BY time supported at this time");
}

/* Parses the optional clause LIMIT, OFFSET, SLIMIT or SOFFSET, as selected by `keyword`, and stores its number in
 * `*ret`. */
static bool parse_count(struct ql_parser *p, const char *keyword, int64_t *ret)
{
    if (!ql_accept_keyword(p, keyword))
        return true;
    const struct ql_lexeme t = ql_next(p);
    if (t.type == QL_OPERATOR && t.op == QL_SUB && ql_peek(p).type == QL_INTEGER) {
        const struct ql_position at = ql_locate_token(p, &t);
        return ql_fail(p, "%s must be >= 0 at line %d, char %d", keyword, at.line, at.character);
    }
    if (t.type != QL_INTEGER)
        return ql_fail_unexpected(p, &t, "integer");
    return (kap_str_to_i64(t.text, ret) && *ret <= INT_MAX) || ql_fail_at(p, KAP_EINVAL, &t, "unable to parse integer");
}

static bool parse_zone(struct ql_parser *p, struct ql_select *s)
{
    const struct ql_expr *e = parse_option(p, "tz", "tz requires exactly one argument");
    if (!e)
        return p->status == KAP_OK;
    if (e->kind != QL_EXPR_STRING)
        return ql_fail(p, "expected string argument in tz()");
    s->zone = e->text;
    return kap_time_zone_known(e->text) || ql_fail(p, "unable to find time zone %.*s", KAP_STR_ARG(e->text));
}

struct ql_select *ql_parse_select(struct ql_parser *p)
{
    struct ql_select *s = KAP_ARENA_NEW(p->arena, struct ql_select);
    if (!parse_fields(p, s) || !parse_into(p, s) || !ql_expect_keyword(p, "FROM") || !parse_sources(p, s))
        return NULL;
    if (ql_accept_keyword(p, "WHERE") && !(s->condition = ql_parse_expr(p)))
        return NULL;
    if (!parse_dimensions(p, s) || !parse_fill(p, s) || !parse_order(p, s) || !parse_count(p, "LIMIT", &s->limit) ||
        !parse_count(p, "OFFSET", &s->offset) || !parse_count(p, "SLIMIT", &s->slimit) ||
        !parse_count(p, "SOFFSET", &s->soffset) || !parse_zone(p, s))
        return NULL;
    p->status = ql_select_check(s, p->err);
    return p->status == KAP_OK ? s : NULL;
}
