/* Implements selection.h, which evaluates the conditions of a script for the tags of a series. */
#include "stream/runtime/selection.h"

#include "base/memory/mem.h"
#include "lang/lambda/lambda.h"

static bool reads_only_tags(const struct kap_lambda *lambda, const struct kap_tags *tags)
{
    const struct kap_sym *const *names;
    const size_t count = kap_lambda_refs(lambda, &names);
    for (size_t i = 0; i < count; i++) {
        const struct kap_str *value = kap_tags_get(tags, names[i]);
        if (!value || value->n == 0)
            return false;
    }
    return kap_lambda_pure(lambda);
}

enum kap_selection kap_selection_evaluate(const struct kap_expr *condition, const struct kap_tags *tags)
{
    if (!condition)
        return KAP_SELECTED;
    if (condition->kind == KAP_EXPR_BINARY && (condition->op == KAP_OP_AND || condition->op == KAP_OP_OR)) {
        const enum kap_selection left = kap_selection_evaluate(condition->left, tags);
        const enum kap_selection right = kap_selection_evaluate(condition->right, tags);
        return condition->op == KAP_OP_AND ? KAP_MIN(left, right) : KAP_MAX(left, right);
    }
    const struct kap_lambda_env env = { .tags = tags, .scratch = kap_arena_new() };
    struct kap_lambda *lambda = NULL;
    bool passes = false;
    const bool is_known = kap_lambda_borrow(condition, NULL, &lambda, NULL) == KAP_OK &&
                          reads_only_tags(lambda, tags) &&
                          kap_lambda_eval_bool(lambda, NULL, &env, &passes, NULL) == KAP_OK;
    kap_lambda_free(lambda);
    kap_arena_free(env.scratch);
    return !is_known ? KAP_MAYBE_SELECTED : passes ? KAP_SELECTED : KAP_EXCLUDED;
}

/* Returns whether the node's output may have other values of tags than its input. */
static bool may_set_tags(const struct kap_graph_node *node)
{
    const struct kap_node_type *type = node->type;
    return type->has_handlers || strcmp(type->kind, "udf") == 0 || (type->run->sets_tags && type->run->sets_tags(node));
}

bool kap_selection_excludes_tags(const struct kap_graph_node *node, const struct kap_tags *tags)
{
    KAP_AUTO_FREE bool *excludes = KAP_ARRAY(bool, node->index + 1);
    for (size_t i = 0; i <= node->index; i++) { /* Parents come before their children. */
        const struct kap_graph_node *n = node->graph->nodes[i];
        const struct kap_node_run *run = n->type->run;
        excludes[i] = n->nparents > 0 && (n == node || !may_set_tags(n));
        for (size_t k = 0; k < n->nparents; k++)
            excludes[i] &= excludes[n->parents[k]->index];
        excludes[i] |= run->select_tags && run->select_tags(n, tags) == KAP_EXCLUDED;
    }
    return excludes[node->index];
}
