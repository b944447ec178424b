/* Explains why an alert was or was not raised: evaluates the conditions with the values at a time, and shows how far
 * they were from being true. */
#include "stream/nodes/judged_impl.h"

#include "base/duration.h"
#include "base/json_member.h"
#include "base/mem.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { EVENTS_SHOWN = 200 };

struct moment { /* of a series: its values at a time */
    const struct kap_judged_rest *r;
    const struct kap_judged_series *s;
    int64_t time_ns;
    const float *row;
    enum kap_level level;
    struct kap_field fields[KAP_JUDGED_NAMES];
    size_t nfields;
    struct kap_arena *arena;
};

static struct kap_value value_of(const struct kap_judged_rest *r, size_t i, double v)
{
    return r->types[i] == KAP_INT ? kap_value_i((int64_t)v) : kap_value_f(v);
}

/* Rounds to the precision of a float: 96.1 instead of 96.0999985. */
static double as_written(float v)
{
    char text[32];
    if (!isfinite(v))
        return (double)v;
    snprintf(text, sizeof text, "%.7g", (double)v);
    return strtod(text, NULL);
}

/* Finds the latest sample up to that time. */
static bool find_moment(struct moment *m, int64_t at_ns)
{
    const struct kap_judged_series *s = m->s;
    const bool is_last = s->last_ns <= at_ns;
    size_t n = 0;
    m->nfields = 0;
    while (!is_last && n < s->n && kap_judged_sample(s, n)->time_ns <= at_ns)
        n++;
    if (!is_last && n == 0)
        return false;
    m->time_ns = is_last ? s->last_ns : kap_judged_sample(s, n - 1)->time_ns;
    m->level = is_last ? s->level : (enum kap_level)kap_judged_sample(s, n - 1)->level;
    m->row = is_last ? s->rows : kap_judged_row(s, n - 1);
    for (size_t i = 0; i < m->r->nnames; i++) {
        const double v = is_last ? s->last[i] : as_written(m->row[i]);
        if (!isnan(v))
            m->fields[m->nfields++] = (struct kap_field){ m->r->columns[i].field, value_of(m->r, i, v) };
    }
    return true;
}

static bool evaluate(const struct moment *m, const struct kap_expr *e, struct kap_value *ret)
{
    struct kap_lambda *l;
    if (kap_lambda_borrow(e, NULL, &l, NULL) != KAP_OK)
        return false;
    const struct kap_lambda_env env = {
        .fields = m->fields, .nfields = m->nfields, .tags = m->s->tags, .time_ns = m->time_ns, .scratch = m->arena
    };
    const bool good = !kap_lambda_stateful(l) && kap_lambda_eval(l, NULL, &env, ret, NULL) == KAP_OK;
    kap_lambda_free(l);
    return good;
}

static bool number(const struct moment *m, const struct kap_expr *e, double *ret)
{
    struct kap_value v;
    if (!evaluate(m, e, &v) || (v.type != KAP_FLOAT && v.type != KAP_INT && v.type != KAP_DURATION))
        return false;
    *ret = v.type == KAP_FLOAT ? v.f : (double)v.i;
    return true;
}

struct nearest {              /* the comparison that decides a condition */
    const struct kap_expr *e; /* NULL: it cannot be determined */
    const struct kap_expr *left;
    enum kap_op op; /* with the limit on the right side */
    double value, limit, missing;
};

static enum kap_op turned(enum kap_op op)
{
    return op == KAP_OP_LT ? KAP_OP_GT : op == KAP_OP_LE ? KAP_OP_GE : op == KAP_OP_GT ? KAP_OP_LT : KAP_OP_LE;
}

static bool compares(const struct kap_expr *e)
{
    return e->kind == KAP_EXPR_BINARY &&
           (e->op == KAP_OP_LT || e->op == KAP_OP_LE || e->op == KAP_OP_GT || e->op == KAP_OP_GE);
}

static struct nearest comparison(const struct moment *m, const struct kap_expr *e)
{
    const bool turn = e->left->kind == KAP_EXPR_LITERAL;
    struct nearest n = { e, turn ? e->right : e->left, turn ? turned(e->op) : e->op, 0, 0, 0 };
    if (!number(m, n.left, &n.value) || !number(m, turn ? e->left : e->right, &n.limit))
        return (struct nearest){ 0 };
    const bool holds = n.op == KAP_OP_LT   ? n.value < n.limit
                       : n.op == KAP_OP_LE ? n.value <= n.limit
                       : n.op == KAP_OP_GT ? n.value > n.limit
                                           : n.value >= n.limit;
    n.missing = holds ? 0 : fabs(n.value - n.limit);
    return n;
}

/* For AND the operand that is farthest from being true decides, for OR the nearest one. */
static struct nearest find_nearest(const struct moment *m, const struct kap_expr *e)
{
    if (compares(e))
        return comparison(m, e);
    if (e->kind != KAP_EXPR_BINARY || (e->op != KAP_OP_AND && e->op != KAP_OP_OR))
        return (struct nearest){ 0 };
    const struct nearest a = find_nearest(m, e->left), b = find_nearest(m, e->right);
    if (!a.e || !b.e)
        return a.e ? a : b;
    return (a.missing >= b.missing) == (e->op == KAP_OP_AND) ? a : b;
}

/* --- writing --- */

static void expression(struct kap_json *j, const char *key, const struct kap_expr *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_expr_format(&b, e);
    kap_json_member_str(j, key, kap_buf_str(&b));
}

static void write_op(struct kap_json *j, enum kap_op op)
{
    kap_json_member_cstr(j, "op", op == KAP_OP_LT ? "<" : op == KAP_OP_LE ? "<=" : op == KAP_OP_GT ? ">" : ">=");
}

static void write_fields(const struct moment *m, struct kap_json *j)
{
    kap_json_key(j, "values");
    kap_json_object(j);
    for (size_t i = 0; i < m->nfields; i++) {
        kap_json_keyn(j, kap_sym_str(m->fields[i].key));
        if (m->fields[i].v.type == KAP_INT)
            kap_json_i64(j, m->fields[i].v.i);
        else
            kap_json_f64(j, m->fields[i].v.f);
    }
    kap_json_object_end(j);
    kap_json_key(j, "tags");
    kap_json_object(j);
    for (uint32_t i = 0; i < m->s->tags->n; i++)
        kap_json_member_str(j, kap_sym_str(m->s->tags->v[i].key).p, m->s->tags->v[i].val);
    kap_json_object_end(j);
}

static void write_operands(const struct moment *m, const struct kap_lambda *l, struct kap_json *j)
{
    const struct kap_sym *const *refs;
    const size_t n = kap_lambda_refs(l, &refs);
    kap_json_key(j, "operands");
    kap_json_array(j);
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < m->nfields; k++) {
            if (m->fields[k].key != refs[i])
                continue;
            KAP_AUTO_FREE char *name = kap_asprintf("\"%s\"", refs[i]->s);
            kap_json_object(j);
            kap_json_member_str(j, "text", kap_str(name));
            kap_json_member_f64(j, "value",
                                m->fields[k].v.type == KAP_INT ? (double)m->fields[k].v.i : m->fields[k].v.f);
            kap_json_object_end(j);
        }
    kap_json_array_end(j);
}

static void write_condition(const struct moment *m, enum kap_level level, const struct nearest *n, struct kap_json *j)
{
    const struct kap_lambda *l = m->r->levels[level];
    struct kap_value v;
    kap_json_object(j);
    kap_json_member_str(j, "level", kap_str(kap_level_name(level)));
    expression(j, "text", kap_lambda_expr(l));
    if (evaluate(m, kap_lambda_expr(l), &v) && v.type == KAP_BOOL)
        kap_json_member_bool(j, "holds", v.b);
    write_operands(m, l, j);
    if (n->e) {
        kap_json_key(j, "nearest");
        kap_json_object(j);
        expression(j, "text", n->e);
        kap_json_member_f64(j, "value", n->value);
        write_op(j, n->op);
        kap_json_member_f64(j, "limit", n->limit);
        kap_json_member_f64(j, "short", n->missing);
        kap_json_object_end(j);
    }
    kap_json_object_end(j);
}

/* "used was 84: WARNING needs more than 85" */
static void write_sentence(const struct moment *m, const struct nearest *near, struct kap_json *j)
{
    static const char *const needs[] = {
        [KAP_OP_LT] = "less than", [KAP_OP_LE] = "at most", [KAP_OP_GT] = "more than", [KAP_OP_GE] = "at least"
    };
    /* Explains the present level, or INFO if it is OK. A level that cannot be explained is replaced by the next higher
     * one. */
    int l = m->level != KAP_LEVEL_OK ? (int)m->level : KAP_LEVEL_INFO;
    while (l < KAP_LEVEL_CRITICAL && !near[l].e)
        l++;
    if (!near[l].e)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 }, what = { 0 };
    kap_expr_format(&what, near[l].left);
    const struct kap_str name = near[l].left->kind == KAP_EXPR_REFERENCE ? near[l].left->name : kap_buf_str(&what);
    kap_buf_addf(&b, "%.*s was %.6g: %s needs %s %.6g", KAP_STR_ARG(name), near[l].value,
                 kap_level_name((enum kap_level)l), needs[near[l].op], near[l].limit);
    kap_json_member_str(j, "sentence", kap_buf_str(&b));
}

/* Writes the values of a column for each sample, and the latest one. Column 0 is the field that the condition reads. */
static void write_column(const struct kap_judged_series *s, size_t column, const char *key, struct kap_json *j)
{
    const bool more = s->n == 0 || kap_judged_sample(s, s->n - 1)->time_ns != s->last_ns;
    kap_json_key(j, key);
    kap_json_array(j);
    for (size_t i = 0; i < s->n + more; i++) {
        const float *row = i < s->n ? kap_judged_row(s, i) : s->rows;
        const double v = i == s->n && column == 0 ? s->last[0] : column < s->width ? as_written(row[column]) : NAN;
        if (isnan(v))
            kap_json_null(j);
        else
            kap_json_f64(j, v);
    }
    kap_json_array_end(j);
}

/* Finds the input to show: the first field of a batch, else one of the farthest node above. */
static const struct kap_judged_column *find_input(const struct kap_judged_rest *r)
{
    const struct kap_judged_column *found = NULL;
    for (size_t a = 0; a < r->nabove; a++)
        for (size_t c = r->nnames; c < r->ncolumns; c++) {
            if (r->columns[c].kind == KAP_WHY_LOWEST)
                return &r->columns[c];
            if (r->columns[c].node == r->above[a].node && r->columns[c].field &&
                (!found || found->node != r->above[a].node))
                found = &r->columns[c];
        }
    return found;
}

static void write_input(const struct moment *m, struct kap_json *j)
{
    const struct kap_judged_column *c = find_input(m->r);
    if (!c)
        return;
    const size_t i = (size_t)(c - m->r->columns);
    kap_json_key(j, "came");
    kap_json_object(j);
    kap_json_member_str(j, "node", kap_str(c->node->name));
    kap_json_member_str(j, "field", kap_sym_str(c->field));
    if (c->kind == KAP_WHY_LOWEST) {
        write_column(m->s, i, "lowest", j);
        write_column(m->s, i + 1, "highest", j); /* the two columns are adjacent */
    } else {
        write_column(m->s, i, "values", j);
    }
    kap_json_object_end(j);
}

static void write_series(const struct moment *m, struct kap_json *j)
{
    const struct kap_judged_series *s = m->s;
    const bool more = s->n == 0 || kap_judged_sample(s, s->n - 1)->time_ns != s->last_ns;
    kap_json_key(j, "series");
    kap_json_object(j);
    kap_json_member_str(j, "field", kap_sym_str(m->r->columns[0].field));
    kap_json_member_time(j, "from", s->n ? kap_judged_sample(s, 0)->time_ns : s->last_ns);
    kap_json_key(j, "times");
    kap_json_array(j);
    for (size_t i = 0; i < s->n + more; i++)
        kap_json_i64(j, (i < s->n ? kap_judged_sample(s, i)->time_ns : s->last_ns) / KAP_MS);
    kap_json_array_end(j);
    write_column(s, 0, "values", j);
    kap_json_key(j, "levels");
    kap_json_array(j);
    for (size_t i = 0; i < s->n + more; i++)
        kap_json_i64(j, i < s->n ? kap_judged_sample(s, i)->level : (int64_t)s->level);
    kap_json_array_end(j);
    write_input(m, j);
    kap_json_object_end(j);
}

static void write_limits(const struct nearest *near, struct kap_json *j)
{
    kap_json_key(j, "limits");
    kap_json_array(j);
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL; l++) {
        if (!near[l].e)
            continue;
        kap_json_object(j);
        kap_json_member_str(j, "level", kap_str(kap_level_name((enum kap_level)l)));
        write_op(j, near[l].op);
        kap_json_member_f64(j, "value", near[l].limit);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void write_events(const struct kap_judged_rest *r, struct kap_json *j)
{
    size_t n = 0;
    kap_json_key(j, "events");
    kap_json_array(j);
    for (const struct kap_judged_series *s = r->first; s && n < EVENTS_SHOWN; s = s->next, n++)
        kap_json_cstr(j, s->id);
    kap_json_array_end(j);
}

/* --- choosing --- */

/* How far a series is from the next level. Series that are not OK come first. */
static double distance(const struct kap_judged_rest *r, const struct kap_judged_series *s, struct kap_arena *arena)
{
    struct moment m = { .r = r, .s = s, .arena = arena };
    if (s->level != KAP_LEVEL_OK)
        return -(double)s->level;
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL && find_moment(&m, INT64_MAX); l++) {
        const struct nearest n = r->levels[l] ? find_nearest(&m, kap_lambda_expr(r->levels[l])) : (struct nearest){ 0 };
        if (n.e)
            return n.missing;
    }
    return INFINITY;
}

static const struct kap_judged_series *choose(const struct kap_judged_rest *r, struct kap_str event,
                                              struct kap_arena *arena)
{
    enum { LOOKED_AT = 500 }; /* the task is blocked meanwhile */
    const struct kap_judged_series *best = NULL;
    double least = INFINITY;
    size_t n = 0;
    for (const struct kap_judged_series *s = r->first; s; s = s->next) {
        if (event.n && kap_str_is(event, s->id))
            return s;
        if (event.n || n++ >= LOOKED_AT)
            continue;
        const double d = distance(r, s, arena);
        if (!best || d < least) {
            best = s;
            least = d;
        }
    }
    return best;
}

static void add_value(struct kap_why_values *values, const struct kap_judged_column *c, double v)
{
    if (values->n < KAP_WHY_VALUES && !isnan(v))
        values->v[values->n++] = (struct kap_why_value){ c->node, c->field, c->kind, v };
}

/* Adds the outputs of the nodes above at that time. */
static void add_values(const struct moment *m, struct kap_why_values *values)
{
    const struct kap_judged_rest *r = m->r;
    for (size_t a = 0; a < r->nabove; a++)
        for (size_t i = 0; i < m->nfields && r->above[a].passes_it; i++) {
            const struct kap_value *v = &m->fields[i].v;
            const struct kap_judged_column c = { r->above[a].node, m->fields[i].key, KAP_WHY_FIELD };
            add_value(values, &c, v->type == KAP_INT ? (double)v->i : v->f);
        }
    for (size_t c = r->nnames; c < m->s->width; c++)
        add_value(values, &r->columns[c], as_written(m->row[c]));
}

bool kap_judged_why(const struct kap_judged *j, const struct kap_why *q, struct kap_why_values *values,
                    struct kap_json *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct nearest near[KAP_JUDGED_LEVELS] = { 0 };
    const struct kap_judged_rest *r = j->rest;
    struct moment m = { .r = r, .arena = arena, .s = r ? choose(r, q->event, arena) : NULL };
    if (!m.s)
        return false;
    kap_json_member_str(out, "event", kap_str(m.s->id));
    write_events(r, out);
    write_series(&m, out);
    if (!find_moment(&m, q->at_ns))
        return true; /* there were no samples at that time */
    kap_json_member_time(out, "at", m.time_ns);
    kap_json_member_str(out, "level", kap_str(kap_level_name(m.level)));
    write_fields(&m, out);
    add_values(&m, values);
    kap_json_key(out, "conditions");
    kap_json_array(out);
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--) {
        if (!r->levels[l])
            continue;
        near[l] = find_nearest(&m, kap_lambda_expr(r->levels[l]));
        write_condition(&m, (enum kap_level)l, &near[l], out);
    }
    kap_json_array_end(out);
    write_limits(near, out);
    write_sentence(&m, near, out);
    return true;
}
