/* Compares the names, types and texts in an expression with the columns that reach it (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"

#include <ctype.h>

enum { LISTED_NAMES_MAX = 12, COMPARED_VALUES_MAX = 200 };

/* --- Names --- */

/* Returns the name of the column that resembles `name` most, or NULL if none does. */
static const char *find_similar_column(struct review *r, const struct flow *f, const char *name)
{
    const char *partial = NULL;
    for (size_t i = 0; i < f->ncolumns; i++) {
        const char *other = kap_arena_str(r->arena, f->columns[i].name).p;
        if (validation_is_misspelling(name, other))
            return other;
        if (f->columns[i].is_tag && strlen(other) > 3 && kap_str_has_prefix(kap_str(name), kap_str(other)))
            partial = other;
    }
    return partial;
}

const struct column *review_require_column(struct review *r, struct flow *f, const struct kap_expr *at,
                                           const char *role, struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf list = { 0 };
    const struct column *found = flow_find_column(f, name);
    if (found || !f->is_known)
        return found;
    f->is_known = false;
    const char *wanted = kap_arena_str(r->arena, name).p, *similar = find_similar_column(r, f, wanted);
    for (size_t i = 0, n = 0; i < f->ncolumns; i++)
        if (strstr(role, f->columns[i].is_tag ? "tag" : "field") && n++ < LISTED_NAMES_MAX)
            kap_buf_addf(&list, "%s%.*s", n > 1 ? ", " : "; it has ", KAP_STR_ARG(f->columns[i].name));
    if (similar)
        review_add_hint(r, at, "no-data", "the recent input of this node has no %s \"%s\", did you mean \"%s\"?", role,
                        wanted, similar);
    else if (!f->is_partial && !f->is_rare)
        review_add_hint(r, at, "no-data", "the recent input of this node has no %s \"%s\"%s", role, wanted,
                        kap_buf_str(&list).p);
    return NULL;
}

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
    if (!c || !c->is_original || text->kind != KAP_EXPR_LITERAL || text->value.type != KAP_STRING || f->is_rare)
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
        if (kap_str_is_nocase(values.v[i], wanted) || (has_all_values && validation_is_misspelling(wanted, value))) {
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
    review_add_hint(review, at, "types", "with the types of the recent points, this fails: %s%s%s", message,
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

/* --- Whole expressions --- */

/* A script that calls isPresent() expects the name to be missing at times, so only a misspelling is reported. */
static void check_optional_name(struct review *r, struct flow *f, const struct kap_expr *e)
{
    if (e->kind != KAP_EXPR_REFERENCE || flow_find_column(f, e->name))
        return;
    const char *name = kap_arena_str(r->arena, e->name).p, *similar = find_similar_column(r, f, name);
    if (similar && validation_is_misspelling(name, similar))
        (void)review_require_column(r, f, e, "field or tag", e->name);
    flow_set_column(r, f, (struct column){ e->name });
}

/* Reports the wrong kind of quotes in a comparison, as in "cpu" == "cpu-total" and 'cpu' == 'cpu-total'. */
static void check_quotes(struct review *r, struct flow *f, const struct kap_expr *e)
{
    const struct kap_expr *a = e->left, *b = e->right;
    const struct column *left = a->kind == KAP_EXPR_REFERENCE ? flow_find_column(f, a->name) : NULL;
    if (left && left->type == KAP_STRING && b->kind == KAP_EXPR_REFERENCE && !flow_find_column(f, b->name))
        review_add_hint(r, b, "no-data", "double quotes name a field or tag; for a text, write '%.*s'",
                        KAP_STR_ARG(b->name));
    else if (a->kind == KAP_EXPR_LITERAL && b->kind == KAP_EXPR_LITERAL && a->value.type == KAP_STRING &&
             flow_find_column(f, a->value.s))
        review_add_hint(r, a, "no-data", "single quotes make a text; for the field or tag, write \"%.*s\"",
                        KAP_STR_ARG(a->value.s));
    else
        return;
    f->is_known = false;
}

static void check_parts(struct review *r, struct flow *f, const struct kap_expr *e)
{
    if (!e || e->kind == KAP_EXPR_LITERAL || !f->is_known)
        return;
    if (e->kind == KAP_EXPR_REFERENCE && !kap_str_is(e->name, "time"))
        (void)review_require_column(r, f, e, "field or tag", e->name);
    if (e->kind == KAP_EXPR_CALL && kap_str_is(e->name, "isPresent") && e->nargs == 1)
        check_optional_name(r, f, e->args[0]);
    if (e->op == KAP_OP_DIV)
        check_division(r, f, e);
    if (e->op == KAP_OP_EQ || e->op == KAP_OP_NE) {
        check_compared_text(r, f, e->left, e->right);
        check_compared_text(r, f, e->right, e->left);
    }
    if (e->op >= KAP_OP_EQ && e->op <= KAP_OP_NOT_MATCH)
        check_quotes(r, f, e);
    check_parts(r, f, e->left);
    check_parts(r, f, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        check_parts(r, f, e->args[i]);
}

struct column review_check_expression(struct review *r, struct flow *f, const struct kap_expr *e)
{
    check_parts(r, f, e);
    if (!f->is_known)
        return (struct column){ 0 };
    struct column result = flow_estimate_value(f, e);
    result.type = infer_type(r, f, e);
    return result;
}
