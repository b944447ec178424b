/* Compares the names, types and texts in an expression with the columns that reach it (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "base/text/spelling.h"

#include <ctype.h>

enum { COMPARED_VALUES_MAX = 200 };

/* --- Texts --- */

static struct kap_str get_text(const struct kap_surveyed_series *s, const struct kap_sym *key)
{
    const struct kap_str *tag = kap_tags_get(s->tags, key);
    for (size_t i = 0; !tag && i < s->nfields; i++)
        if (s->fields[i].key == key)
            return s->fields[i].text;
    return tag ? *tag : KAP_STR("");
}

struct kap_strings flow_list_values(struct review *r, const struct flow *f, struct kap_str name, size_t max)
{
    const struct kap_sym *key = kap_sym(name);
    struct kap_strings values = { 0 };
    for (size_t i = 0; i < f->nseries && values.n < max; i++) {
        const struct kap_str text = get_text(f->series[i], key);
        if (text.n == 0 || validation_has_name(values, text))
            continue;
        values.v = KAP_ARENA_GROW(r->arena, values.v, values.n);
        values.v[values.n++] = kap_arena_str(r->arena, text);
    }
    return values;
}

static bool has_character(const char *text, int (*is_wanted)(int))
{
    while (*text && !is_wanted((unsigned char)*text))
        text++;
    return *text != '\0';
}

/* A value such as 'failed' is absent as long as all is well. So this reports only a value that resembles an existing
 * one, or that is written in another style than all of them. */
static void check_compared_text(struct review *r, const struct flow *f, const struct kap_expr *name,
                                const struct kap_expr *text)
{
    const struct column *c = name->kind == KAP_EXPR_REFERENCE ? flow_find_column(f, name->name) : NULL;
    if (!f->has_data || !c || !c->is_original || text->kind != KAP_EXPR_LITERAL || text->value.type != KAP_STRING ||
        f->is_rare)
        return;
    const struct kap_strings values = flow_list_values(r, f, c->name, COMPARED_VALUES_MAX);
    const char *wanted = kap_arena_str(r->arena, text->value.s).p;
    const bool has_all_values = !f->is_partial && values.n < COMPARED_VALUES_MAX;
    bool are_lower_case = values.n > 0;
    if (validation_has_name(values, text->value.s))
        return;
    for (size_t i = 0; i < values.n; i++) {
        const char *value = values.v[i].p;
        are_lower_case &= has_character(value, islower) && !has_character(value, isupper);
        if (kap_str_is_nocase(values.v[i], wanted) || (has_all_values && kap_is_misspelling(wanted, value))) {
            review_add_hint(r, text, "no-data", "no recent point has '%s' in \"%.*s\", did you mean '%s'?", wanted,
                            KAP_STR_ARG(c->name), value);
            return;
        }
    }
    if (strchr(wanted, '*'))
        review_add_hint(r, text, "no-data", "the * in '%s' is no wildcard; for a pattern, write =~ /PATTERN/", wanted);
    else if (has_all_values && are_lower_case && has_character(wanted, isupper))
        review_add_hint(r, text, "no-data",
                        "no recent point has '%s' in \"%.*s\", whose values are in lower case, such as '%s'", wanted,
                        KAP_STR_ARG(c->name), values.v[0].p);
}

/* --- Types --- */

/* Replaces each reference whose type is known by a literal of that type. */
static void insert_types(const struct flow *f, struct kap_expr *e)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    const struct column *c = e->kind == KAP_EXPR_REFERENCE ? flow_find_column(f, e->name) : NULL;
    if (c && c->type != KAP_MISSING) {
        const struct kap_value value = c->type == KAP_STRING ? kap_value_s(KAP_STR("1"))
                                                             : (struct kap_value){ .type = c->type, .i = 1 };
        *e = (struct kap_expr){ .kind = KAP_EXPR_LITERAL, .line = e->line, .character = e->character, .value = value };
        return;
    }
    insert_types(f, e->left);
    insert_types(f, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        insert_types(f, e->args[i]);
}

static void report_type_error(void *review, const struct kap_expr *at, const char *message, const char *advice)
{
    struct review *r = review;
    /* InfluxQL has other rules for types. */
    if (r->node->type != &kap_node_query)
        review_add_hint(r, at, "types", "with the types of %s, this fails: %s%s%s",
                        r->flows[r->node->index].has_data ? "the recent points" : "its input", message,
                        advice ? ", " : "", advice ? advice : "");
}

/* Reports the type errors of an expression, and returns its type, or KAP_MISSING if that is not certain. */
static enum kap_type infer_type(struct review *r, const struct flow *f, const struct kap_expr *e)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_expr *typed = kap_expr_copy(arena, e);
    insert_types(f, typed);
    const unsigned types = kap_lambda_types(typed, NULL, report_type_error, r);
    return __builtin_popcount(types) == 1 ? (enum kap_type)__builtin_ctz(types) : KAP_MISSING;
}

/* Rounding is harmless in a conversion of units, in a share that is scaled first, and in a large quotient. */
static void check_division(struct review *r, const struct flow *f, const struct kap_expr *e)
{
    const struct column a = flow_estimate_value(f, e->left), b = flow_estimate_value(f, e->right);
    const bool is_large = a.has_range && b.has_range && b.max > 0 && a.min >= 10 * b.max;
    if (e->right->kind == KAP_EXPR_LITERAL || e->left->op == KAP_OP_MUL || is_large ||
        infer_type(r, f, e->left) != KAP_INT || infer_type(r, f, e->right) != KAP_INT)
        return;
    review_add_hint(r, e, "types",
                    "a division of integers drops the fraction, so 97 / 100 is 0; write float(%s) / float(%s)",
                    review_format_expression(r, e->left), review_format_expression(r, e->right));
}

/* --- Quotes --- */

static bool is_text(const struct kap_expr *e)
{
    return e->kind == KAP_EXPR_LITERAL && e->value.type == KAP_STRING;
}

/* Returns whether an operand is known to be a number. */
static bool is_number(const struct flow *f, const struct kap_expr *e)
{
    const struct column *c = e && e->kind == KAP_EXPR_REFERENCE ? flow_find_column(f, e->name) : NULL;
    const enum kap_type type = c ? c->type : e && e->kind == KAP_EXPR_LITERAL ? e->value.type : KAP_MISSING;
    return type == KAP_INT || type == KAP_FLOAT;
}

/* Returns whether the right side of a comparison of two names is probably meant as a text. Without data, that is so if
 * a filter demands their equality, or if the name looks like a path, a host or a constant. */
static bool is_quoted_text(struct review *r, const struct flow *f, const struct kap_expr *e, bool is_filter)
{
    if (e->left->kind != KAP_EXPR_REFERENCE || e->right->kind != KAP_EXPR_REFERENCE ||
        flow_find_column(f, e->right->name))
        return false;
    const struct column *left = flow_find_column(f, e->left->name);
    const char *a = kap_arena_str(r->arena, e->left->name).p, *b = kap_arena_str(r->arena, e->right->name).p;
    if (!flow_may_have(f, ROLE_ANY, e->right->name))
        return left && left->type == KAP_STRING;
    const bool looks_like_value = (strpbrk(b, "-/ ") && !strpbrk(a, "-/ ")) || isdigit((unsigned char)b[0]) ||
                                  (!has_character(b, islower) && has_character(a, islower));
    return (e->op == KAP_OP_EQ || e->op == KAP_OP_NE) && !is_number(f, e->left) && !strchr(a, '.') &&
           (looks_like_value || (is_filter && e->op == KAP_OP_EQ));
}

/* Reports the wrong kind of quotes in a comparison, as in "cpu" == "cpu-total" and 'cpu' == 'cpu-total'. Returns false
 * after a hint. */
static bool check_quotes(struct review *r, const struct flow *f, const struct kap_expr *e, bool is_filter)
{
    const struct kap_expr *a = e->left, *b = e->right;
    const struct column *left = a->kind == KAP_EXPR_REFERENCE ? flow_find_column(f, a->name) : NULL;
    if (is_quoted_text(r, f, e, is_filter))
        review_add_hint(r, b, "no-data", "double quotes name a field or tag; for a text, write '%.*s'",
                        KAP_STR_ARG(b->name));
    else if (is_text(a) && b->kind == KAP_EXPR_LITERAL &&
             (flow_find_column(f, a->value.s) || (is_filter && a->value.s.n && !kap_value_eq(&a->value, &b->value))))
        review_add_hint(r, a, "no-data", "single quotes make a text; for the field or tag, write \"%.*s\"",
                        KAP_STR_ARG(a->value.s));
    else if (left && left->constant.n && is_number(f, b))
        review_add_hint(r, a, "types",
                        "\"%.*s\" is always the text '%.*s'; for the value of that field, write lambda: \"%.*s\"",
                        KAP_STR_ARG(a->name), KAP_STR_ARG(left->constant), KAP_STR_ARG(left->constant));
    else
        return true;
    return false;
}

/* --- Whole expressions --- */

/* The check of one expression. */
struct reading {
    struct review *review;
    struct flow *flow;
    /* The first field that the expression reads and whose shapes are known, or a column without a name. */
    struct column first;
    /* The first reference to a column that some points lack, or NULL. */
    const struct kap_expr *sparse;
};

static void check_reference(struct reading *reading, const struct kap_expr *e, enum role role)
{
    struct review *r = reading->review;
    struct flow *f = reading->flow;
    const struct column *c = kap_str_is(e->name, "time") ? NULL : review_require_column(r, f, e, role, e->name);
    if (!c || f->is_filtered)
        return;
    if (c->is_sparse && !reading->sparse)
        reading->sparse = e;
    if (c->is_tag || !c->shapes)
        return;
    if (!reading->first.shapes) {
        reading->first = *c;
    } else if (!(reading->first.shapes & c->shapes)) {
        review_add_hint(r, e, "no-data",
                        "\"%.*s\" and \"%.*s\" arrive in separate points; select each with where(), and join() them",
                        KAP_STR_ARG(reading->first.name), KAP_STR_ARG(c->name));
        f->is_filtered = true;
    }
}

/* `role` is ROLE_FIELD if the expression has to be a number. */
static void check_parts(struct reading *reading, const struct kap_expr *e, enum role role, bool is_filter)
{
    struct review *r = reading->review;
    struct flow *f = reading->flow;
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    if (e->kind == KAP_EXPR_REFERENCE)
        check_reference(reading, e, role);
    if (e->kind == KAP_EXPR_CALL && kap_str_is(e->name, "isPresent") && e->nargs == 1 &&
        e->args[0]->kind == KAP_EXPR_REFERENCE)
        review_allow_column(r, f, e->args[0]);
    if (e->op == KAP_OP_DIV)
        check_division(r, f, e);
    if (e->op == KAP_OP_EQ || e->op == KAP_OP_NE) {
        check_compared_text(r, f, e->left, e->right);
        check_compared_text(r, f, e->right, e->left);
    }
    if (e->op >= KAP_OP_EQ && e->op <= KAP_OP_NOT_MATCH && !check_quotes(r, f, e, is_filter))
        flow_forget_columns(r, f);
    const bool is_arithmetic = e->op == KAP_OP_SUB || e->op == KAP_OP_MUL || e->op == KAP_OP_DIV;
    check_parts(reading, e->left, is_arithmetic || is_number(f, e->right) ? ROLE_FIELD : ROLE_ANY,
                is_filter && e->op == KAP_OP_OR);
    check_parts(reading, e->right, is_arithmetic || is_number(f, e->left) ? ROLE_FIELD : ROLE_ANY,
                is_filter && e->op == KAP_OP_OR);
    for (size_t i = 0; i < e->nargs; i++)
        check_parts(reading, e->args[i],
                    kap_str_is(e->name, "sigma") || kap_str_is(e->name, "abs") ? ROLE_FIELD : ROLE_ANY, false);
}

/* Returns the type of the expression, or KAP_MISSING if that is not certain. */
static enum kap_type check_whole(struct review *r, struct flow *f, const struct kap_expr *e, bool is_filter)
{
    struct reading reading = { r, f };
    check_parts(&reading, e, ROLE_ANY, is_filter);
    const enum kap_type type = infer_type(r, f, e);
    const bool expects_errors = r->node->quiet || r->node->type == &kap_node_alert;
    if (reading.sparse && !f->is_filtered && !expects_errors && !review_has_hint(r))
        review_add_hint(r, reading.sparse, "no-data",
                        "some recent points lack \"%.*s\", and each causes an error; select the others with "
                        "where(lambda: isPresent(\"%.*s\"))",
                        KAP_STR_ARG(reading.sparse->name), KAP_STR_ARG(reading.sparse->name));
    f->is_filtered |= reading.sparse != NULL;
    return type;
}

struct column review_check_expression(struct review *r, struct flow *f, const struct kap_expr *e)
{
    const enum kap_type type = check_whole(r, f, e, false);
    struct column result = flow_estimate_value(f, e);
    result.type = type;
    if (is_text(e))
        result.constant = e->value.s;
    return result;
}

void review_check_condition(struct review *r, struct flow *f, const struct kap_expr *e, bool is_filter)
{
    const enum kap_type type = check_whole(r, f, e, is_filter);
    if (type != KAP_MISSING && type != KAP_BOOL)
        review_add_hint(r, e, "types",
                        "%s has the type %s, and a condition must be true or false; compare it with a value",
                        review_format_expression(r, e), kap_type_name(type));
}
