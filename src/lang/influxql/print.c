/* Turns a parsed query (ast.h) back into the InfluxQL text that is sent to InfluxDB, adding the time range and the
 * task's GROUP BY dimensions. The format is the one in which InfluxDB's own parser prints statements.
 *
 * kap_influxql_print() and kap_influxql_print_at() (influxql.h) append the whole query, the latter with now() replaced
 * by a given time. ql_expr_print() and ql_ident_print() (ast.h) append one expression or identifier. */
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "lang/influxql/ast.h"

/* Appends `s` with newlines, backslashes and the character `quote` escaped. */
static void add_escaped(struct kap_buf *b, struct kap_str s, char quote)
{
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\n') {
            kap_buf_adds(b, "\\n");
            continue;
        }
        if (s.p[i] == '\\' || s.p[i] == quote)
            kap_buf_addc(b, '\\');
        kap_buf_addc(b, s.p[i]);
    }
}

/* Returns true if an identifier is empty, is a keyword, or is not a plain ASCII name. */
static bool needs_quotes(struct kap_str s)
{
    if (s.n == 0 || ql_find_keyword(s))
        return true;
    for (size_t i = 0; i < s.n; i++) {
        const char c = s.p[i];
        const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        if (!letter && (i == 0 || c < '0' || c > '9'))
            return true;
    }
    return false;
}

void ql_ident_print(struct kap_buf *b, struct kap_str s)
{
    const bool quotes = needs_quotes(s);
    if (quotes)
        kap_buf_addc(b, '"');
    add_escaped(b, s, '"');
    if (quotes)
        kap_buf_addc(b, '"');
}

/* Appends a float with at least three decimals. Kapacitor 1.5.7 writes exactly three, but we keep the further ones. */
static void add_number(struct kap_buf *b, double f)
{
    const size_t from = b->n;
    kap_number_format(b, f, 'f', -1);
    const char *point = memchr(b->p + from, '.', b->n - from);
    size_t decimals = point ? (size_t)(b->p + b->n - point - 1) : 0;
    if (!point)
        kap_buf_addc(b, '.');
    for (; decimals < 3; decimals++)
        kap_buf_addc(b, '0');
}

static void add_regex(struct kap_buf *b, struct kap_str s)
{
    kap_buf_addc(b, '/');
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '/')
            kap_buf_addc(b, '\\');
        kap_buf_addc(b, s.p[i]);
    }
    kap_buf_addc(b, '/');
}

static void add_call(struct kap_buf *b, const struct ql_expr *e)
{
    if (kap_str_is(e->text, "distinct")) /* DISTINCT is a keyword, but must not be quoted as a function name. */
        kap_buf_add(b, e->text);
    else
        ql_ident_print(b, e->text);
    kap_buf_addc(b, '(');
    for (size_t i = 0; i < e->nargs; i++) {
        if (i > 0)
            kap_buf_adds(b, ", ");
        ql_expr_print(b, e->args[i]);
    }
    kap_buf_addc(b, ')');
}

void ql_expr_print(struct kap_buf *b, const struct ql_expr *e)
{
    switch (e->kind) {
    case QL_EXPR_VAR: ql_ident_print(b, e->text); break;
    case QL_EXPR_CALL: add_call(b, e); break;
    case QL_EXPR_DISTINCT:
        kap_buf_adds(b, "DISTINCT ");
        ql_ident_print(b, e->text);
        break;
    case QL_EXPR_STRING:
        kap_buf_addc(b, '\'');
        add_escaped(b, e->text, '\'');
        kap_buf_addc(b, '\'');
        break;
    case QL_EXPR_NUMBER: add_number(b, e->f); break;
    case QL_EXPR_INT: kap_number_i64(b, e->i); break;
    case QL_EXPR_UNSIGNED: kap_number_u64(b, e->u); break;
    case QL_EXPR_BOOL: kap_buf_adds(b, e->b ? "true" : "false"); break;
    case QL_EXPR_DURATION: kap_duration_format_influx(b, e->i); break;
    case QL_EXPR_WILDCARD: kap_buf_addc(b, '*'); break;
    case QL_EXPR_REGEX: add_regex(b, e->text); break;
    case QL_EXPR_PAREN:
        kap_buf_addc(b, '(');
        ql_expr_print(b, e->right);
        kap_buf_addc(b, ')');
        break;
    case QL_EXPR_BINARY:
        ql_expr_print(b, e->left);
        kap_buf_addf(b, " %s ", ql_op_text(e->op));
        ql_expr_print(b, e->right);
        break;
    }
    if (e->cast)
        kap_buf_addf(b, "::%s", e->cast);
}

/* Appends a measurement of the FROM or INTO clause, with its database and retention policy if it has them. */
static void add_source(struct kap_buf *b, const struct ql_source *s)
{
    if (s->location.db.n > 0) {
        ql_ident_print(b, s->location.db);
        kap_buf_addc(b, '.');
    }
    if (s->location.rp.n > 0)
        ql_ident_print(b, s->location.rp);
    if (s->location.db.n > 0 || s->location.rp.n > 0)
        kap_buf_addc(b, '.');
    if (s->regex)
        ql_expr_print(b, s->regex);
    else if (s->keeps_source_name)
        kap_buf_adds(b, ":MEASUREMENT");
    else
        ql_ident_print(b, s->name);
}

static void add_time_range(struct kap_buf *b, int64_t start_ns, int64_t stop_ns)
{
    kap_buf_adds(b, "time >= '");
    kap_time_rfc3339nano(b, start_ns);
    kap_buf_adds(b, "' AND time < '");
    kap_time_rfc3339nano(b, stop_ns);
    kap_buf_addc(b, '\'');
}

/* Appends one GROUP BY dimension. `start_ns` is the start of the queried range, to which time intervals may be
 * aligned. */
static void add_dim(struct kap_buf *b, const struct kap_influxql *q, const struct kap_influxql_dim *d, int64_t start_ns)
{
    switch (d->kind) {
    case KAP_INFLUXQL_TAG: ql_ident_print(b, d->tag); break;
    case KAP_INFLUXQL_STAR: kap_buf_addc(b, '*'); break;
    case KAP_INFLUXQL_REGEX: ql_expr_print(b, &(struct ql_expr){ .kind = QL_EXPR_REGEX, .text = d->tag }); break;
    case KAP_INFLUXQL_TIME:
        kap_buf_adds(b, "time(");
        kap_duration_format_influx(b, d->every_ns);
        kap_buf_adds(b, ", ");
        kap_duration_format_influx(b, q->align_group && d->every_ns > 0 ? start_ns % d->every_ns : d->offset_ns);
        kap_buf_addc(b, ')');
        break;
    }
}

static void add_fill(struct kap_buf *b, const struct ql_select *s)
{
    switch (s->fill) {
    case QL_FILL_NULL: break;
    case QL_FILL_NONE: kap_buf_adds(b, " fill(none)"); break;
    case QL_FILL_PREVIOUS: kap_buf_adds(b, " fill(previous)"); break;
    case QL_FILL_LINEAR: kap_buf_adds(b, " fill(linear)"); break;
    case QL_FILL_INT: kap_buf_addf(b, " fill(%lld)", (long long)s->fill_int); break;
    case QL_FILL_FLOAT:
        kap_buf_adds(b, " fill(");
        kap_number_format(b, s->fill_float, 'g', -1);
        kap_buf_addc(b, ')');
        break;
    }
}

/* Appends the SELECT, INTO and FROM clauses. */
static void add_leading_clauses(struct kap_buf *b, const struct ql_select *s)
{
    kap_buf_adds(b, "SELECT ");
    for (size_t i = 0; i < s->nfields; i++) {
        if (i > 0)
            kap_buf_adds(b, ", ");
        ql_expr_print(b, s->fields[i].expr);
        if (s->fields[i].alias.n > 0) {
            kap_buf_adds(b, " AS ");
            ql_ident_print(b, s->fields[i].alias);
        }
    }
    if (s->target) {
        kap_buf_adds(b, " INTO ");
        add_source(b, s->target);
    }
    kap_buf_adds(b, " FROM ");
    for (size_t i = 0; i < s->nsources; i++) {
        if (i > 0)
            kap_buf_adds(b, ", ");
        add_source(b, &s->sources[i]);
    }
}

/* Appends the clauses that follow GROUP BY. */
static void add_trailing_clauses(struct kap_buf *b, const struct ql_select *s)
{
    add_fill(b, s);
    if (s->has_order_by)
        kap_buf_addf(b, " ORDER BY %s%s", s->order_names_time ? "time " : "", s->is_descending ? "DESC" : "ASC");
    if (s->limit > 0)
        kap_buf_addf(b, " LIMIT %lld", (long long)s->limit);
    if (s->offset > 0)
        kap_buf_addf(b, " OFFSET %lld", (long long)s->offset);
    if (s->slimit > 0)
        kap_buf_addf(b, " SLIMIT %lld", (long long)s->slimit);
    if (s->soffset > 0)
        kap_buf_addf(b, " SOFFSET %lld", (long long)s->soffset);
    if (s->zone.n > 0) {
        kap_buf_adds(b, " TZ('");
        add_escaped(b, s->zone, '\'');
        kap_buf_adds(b, "')");
    }
}

/* Appends the condition of the WHERE clause. Unless `now_ns` is NULL, each now() is replaced by that time. */
static void add_condition(struct kap_buf *b, const struct ql_expr *e, const int64_t *now_ns)
{
    if (now_ns && e->kind == QL_EXPR_CALL && e->nargs == 0 && kap_str_is_nocase(e->text, "now")) {
        kap_buf_addc(b, '\'');
        kap_time_rfc3339nano(b, *now_ns);
        kap_buf_addc(b, '\'');
    } else if (now_ns && e->kind == QL_EXPR_PAREN) {
        kap_buf_addc(b, '(');
        add_condition(b, e->right, now_ns);
        kap_buf_addc(b, ')');
    } else if (now_ns && e->kind == QL_EXPR_BINARY) {
        add_condition(b, e->left, now_ns);
        kap_buf_addf(b, " %s ", ql_op_text(e->op));
        add_condition(b, e->right, now_ns);
    } else {
        ql_expr_print(b, e);
    }
}

static void print_query(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, const int64_t *now_ns,
                        struct kap_buf *out)
{
    const struct ql_select *s = q->select;
    add_leading_clauses(out, s);
    kap_buf_adds(out, " WHERE ");
    if (s->condition) {
        const bool is_or = s->condition->kind == QL_EXPR_BINARY && s->condition->op == QL_OR;
        kap_buf_adds(out, is_or ? "(" : "");
        add_condition(out, s->condition, now_ns);
        kap_buf_adds(out, is_or ? ") AND " : " AND ");
    }
    add_time_range(out, start_ns, stop_ns);
    for (size_t i = 0; i < q->ndims; i++) {
        kap_buf_adds(out, i == 0 ? " GROUP BY " : ", ");
        add_dim(out, q, &q->dims[i], start_ns);
    }
    add_trailing_clauses(out, s);
}

void kap_influxql_print(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, struct kap_buf *out)
{
    print_query(q, start_ns, stop_ns, NULL, out);
}

void kap_influxql_print_at(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, int64_t now_ns,
                           struct kap_buf *out)
{
    print_query(q, start_ns, stop_ns, &now_ns, out);
}
