/* Finds lambda expressions that read a field which an earlier node has replaced, such as "idle" below mean('idle').
 * Such a task starts, but fails for every point. This is a part of the validation of definitions (internal.h).
 *
 * For each name, it walks up from the node that reads it. It says nothing if it meets a node that may set any field. */
#include "api/validation/internal.h"

#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/node.h"

/* The walk ends after this number of nodes, so that the time grows linearly with a long script. */
enum { DISTANCE_MAX = 32 };

/* The node whose expressions are being checked. It gets at most one warning. */
struct reader {
    struct validation *v;
    const struct kap_graph_node *node;
    bool has_warning;
};

/* `types` ends with NULL. */
static bool is_one_of(const struct kap_graph_node *node, const struct kap_node_type *const *types)
{
    while (*types && *types != node->type)
        types++;
    return *types != NULL;
}

static bool sets_field(const struct kap_graph_node *node, struct kap_str name)
{
    return validation_has_name(kap_graph_node_get_texts(node, "as"), name);
}

static bool calls_keep(const struct kap_graph_node *node)
{
    for (const struct kap_graph_call *c = node->calls; c; c = c->next)
        if (c->prop && c->prop->name && strcmp(c->prop->name, "keep") == 0)
            return true;
    return false;
}

/* Returns the node above `node` that removes the field, or NULL if the field may exist. A name that is not used as a
 * number may also be a tag, and so counts only if it is the field that a function has replaced. */
static const struct kap_graph_node *find_remover(const struct kap_graph_node *node, struct kap_str name, bool is_number)
{
    static const struct kap_node_type *const aggregates[] = { &kap_node_count_field,    &kap_node_sum,
                                                              &kap_node_mean,           &kap_node_median,
                                                              &kap_node_mode,           &kap_node_spread,
                                                              &kap_node_stddev,         &kap_node_elapsed,
                                                              &kap_node_difference,     &kap_node_moving_average,
                                                              &kap_node_cumulative_sum, NULL };
    static const struct kap_node_type *const selectors[] = { &kap_node_min,  &kap_node_max,        &kap_node_first,
                                                             &kap_node_last, &kap_node_percentile, NULL };
    static const struct kap_node_type *const transparent[] = {
        &kap_node_where,       &kap_node_window,         &kap_node_shift,      &kap_node_log,
        &kap_node_http_out,    &kap_node_sample,         &kap_node_group_by,   &kap_node_eval,
        &kap_node_state_count, &kap_node_state_duration, &kap_node_derivative, NULL
    };
    for (int distance = 0; distance < DISTANCE_MAX && node->nparents == 1; distance++) {
        node = node->parents[0];
        const bool is_function = is_one_of(node, aggregates) || is_one_of(node, selectors);
        const bool has_only_results = is_one_of(node, aggregates) ||
                                      (node->type == &kap_node_eval && !calls_keep(node));
        if (sets_field(node, name) || !(is_function || is_one_of(node, transparent)))
            return NULL;
        if ((has_only_results && is_number) ||
            (is_function && kap_str_eq(((const struct kap_reduce_config *)node->config)->field, name)))
            return node;
    }
    return NULL;
}

static void check_name(struct reader *r, struct kap_str name, bool is_number)
{
    if (r->has_warning || kap_str_is(name, "time") || sets_field(r->node, name))
        return;
    const struct kap_graph_node *remover = find_remover(r->node, name, is_number);
    const struct kap_strings results = remover ? kap_graph_node_get_texts(remover, "as") : (struct kap_strings){ 0 };
    if (results.n == 0)
        return;
    r->has_warning = r->v->has_script_warning = true;
    validation_warn(r->v, "invalid", "there is no field \"%.*s\" below %s() in line %d; its result is \"%.*s\"",
                    KAP_STR_ARG(name), remover->type->kind, remover->line, KAP_STR_ARG(results.v[0]));
}

static bool is_number_literal(const struct kap_expr *e)
{
    return e && e->kind == KAP_EXPR_LITERAL && (e->value.type == KAP_INT || e->value.type == KAP_FLOAT);
}

static void check_names(struct reader *r, const struct kap_expr *e, bool is_number)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    if (e->kind == KAP_EXPR_REFERENCE)
        check_name(r, e->name, is_number);
    check_names(r, e->left, is_number_literal(e->right));
    check_names(r, e->right, is_number_literal(e->left));
    for (size_t i = 0; i < e->nargs; i++)
        check_names(r, e->args[i], false);
}

/* An expression with isPresent() expects missing fields, and is not checked. */
static void check_expression(void *ctx, const struct kap_expr *e)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_expr_format(&text, e);
    if (!strstr(kap_buf_str(&text).p, "isPresent("))
        check_names(ctx, e, false);
}

void validation_check_fields(struct validation *v, const struct kap_graph_node *node)
{
    struct reader r = { v, node };
    if (node->type->run && node->type->run->expressions)
        node->type->run->expressions(node, check_expression, &r);
}
