/* deadman(threshold, interval, conditions...): raises an alert when a node emits no more than `threshold` points per
 * interval. It has no run-time code. When the script is evaluated, it expands into three ordinary nodes:
 *     |stats(interval).align()
 *     |derivative('emitted').unit(interval).nonNegative()
 *     |alert().crit(lambda: "emitted" <= threshold AND conditions...) */
#include "base/time/duration.h"
#include "stream/nodes/deadman/deadman_suspension.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/deadman/stats.h"
#include "stream/runtime/util.h"
#include "lang/pipeline/bind.h"

/* Sets a property of a node as the script would. With `flag` the property takes no argument, and `arg` is ignored. */
static enum kap_status set_property(struct kap_graph_node *node, const char *name, struct kap_arg arg, bool flag,
                                    struct kap_error *err)
{
    const struct kap_prop *p = kap_bind_find(node->type->props, kap_str(name));
    if (!p)
        return kap_fail(err, KAP_EINTERNAL, "%s has no property %s", node->type->name, name);
    return kap_bind_set(node->config, node->graph->arena, p, node->type->name, &arg, flag ? 0 : 1, err);
}

static struct kap_arg make_value_arg(struct kap_value v)
{
    return (struct kap_arg){ .kind = KAP_ARG_VALUE, .value = v };
}

/* Returns `text` with the first occurrence of `what` replaced by `with`. A changed text is allocated in the arena. */
static struct kap_str replace_first(struct kap_arena *a, struct kap_str text, const char *what, struct kap_str with)
{
    const char *at = memmem(text.p, text.n, what, strlen(what));
    if (!at)
        return text;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addn(&b, text.p, (size_t)(at - text.p));
    kap_buf_add(&b, with);
    const char *rest = at + strlen(what);
    kap_buf_addn(&b, rest, (size_t)(text.p + text.n - rest));
    return kap_arena_str(a, kap_buf_str(&b));
}

static struct kap_expr *make_binary_expr(struct kap_arena *a, enum kap_op op, const struct kap_expr *left,
                                         const struct kap_expr *right)
{
    struct kap_expr *e = KAP_ARENA_NEW(a, struct kap_expr);
    e->kind = KAP_EXPR_BINARY;
    e->op = op;
    /* Casting away const is safe, since the expression trees of a graph are never modified. */
    e->left = (struct kap_expr *)(uintptr_t)left;
    e->right = (struct kap_expr *)(uintptr_t)right;
    return e;
}

/* Makes the alert ignore points for which the extra conditions are false. If they select working hours, for example,
 * the alert raises no event outside of these hours, and no recovery either. */
static void restrict_to_conditions(struct kap_graph_node *alert, const struct kap_arg *more, size_t nmore)
{
    const struct kap_expr *when = nmore ? more[0].lambda : NULL;
    for (size_t i = 1; i < nmore; i++)
        when = make_binary_expr(alert->graph->arena, KAP_OP_AND, when, more[i].lambda);
    kap_alert_set_filter(alert, when);
}

/* Builds the argument of crit(): "emitted" <= threshold AND each of the extra conditions in `more`. */
static enum kap_status make_crit_condition(struct kap_arena *a, double threshold, const struct kap_arg *more,
                                           size_t nmore, struct kap_arg *ret, struct kap_error *err)
{
    static const struct kap_expr emitted = { .kind = KAP_EXPR_REFERENCE, .name = { "emitted", 7 } };
    const struct kap_expr *e = make_binary_expr(a, KAP_OP_LE, &emitted, kap_expr_literal(a, kap_value_f(threshold)));
    for (size_t i = 0; i < nmore; i++) {
        if (more[i].kind != KAP_ARG_LAMBDA)
            return kap_fail(err, KAP_EINVAL, "deadman: argument %zu must be a lambda expression", i + 3);
        e = make_binary_expr(a, KAP_OP_AND, e, more[i].lambda);
    }
    *ret = (struct kap_arg){ .kind = KAP_ARG_LAMBDA, .lambda = e };
    return KAP_OK;
}

/* Adds the alert node as a child of `parent`, with the ID and message from the server's deadman configuration.
 * `watched` is the node whose points are counted. */
static enum kap_status add_alert(struct kap_graph_node *parent, struct kap_graph_node *watched, double threshold,
                                 int64_t interval_ns, const struct kap_arg *more, size_t nmore,
                                 struct kap_graph_node **ret, struct kap_error *err)
{
    struct kap_graph *g = parent->graph;
    const struct kap_node_type *type = kap_registry_find_kind(g->registry, "alert");
    if (!type)
        return kap_fail(err, KAP_EINTERNAL, "there is no alert node");
    struct kap_graph_node *alert;
    struct kap_arg crit;
    KAP_TRY(make_crit_condition(g->arena, threshold, more, nmore, &crit, err));
    KAP_TRY(kap_graph_add(g, parent, type, &alert, err));
    KAP_AUTO_BUF struct kap_buf interval = { 0 };
    kap_duration_format_go(&interval, interval_ns);
    const struct kap_str id = replace_first(g->arena, g->deadman.id, "NODE_NAME", kap_str(watched->name));
    const struct kap_str message = replace_first(g->arena, g->deadman.message, "INTERVAL", kap_buf_str(&interval));
    KAP_TRY(set_property(alert, "crit", crit, false, err));
    KAP_TRY(set_property(alert, "id", make_value_arg(kap_value_s(id)), false, err));
    KAP_TRY(set_property(alert, "message", make_value_arg(kap_value_s(message)), false, err));
    restrict_to_conditions(alert, more, nmore);
    *ret = alert;
    return KAP_OK;
}

/* Adds the three nodes for a call of deadman() on `parent`. Returns the alert node in *ret, so that the script's
 * following properties apply to it. */
static enum kap_status expand_deadman(struct kap_graph_node *parent, const struct kap_arg *args, size_t nargs,
                                      struct kap_graph_node **ret, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_FLOAT, "deadman", err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_DURATION, "deadman", err));
    const int64_t interval_ns = args[1].value.i;
    struct kap_graph_node *stats, *rate;
    KAP_TRY(kap_stats_add(parent, interval_ns, true, &stats, err));
    KAP_TRY(kap_graph_add(parent->graph, stats, &kap_node_derivative, &rate, err));
    const struct kap_arg field = make_value_arg(kap_value_s(KAP_STR("emitted")));
    KAP_TRY(rate->type->args(rate->config, rate, parent->graph->arena, &field, 1, err));
    KAP_TRY(set_property(rate, "unit", make_value_arg(kap_value_dur(interval_ns)), false, err));
    KAP_TRY(set_property(rate, "nonNegative", field, true, err));
    kap_derivative_set_low_rate(rate, args[0].value.f);
    return add_alert(rate, parent, args[0].value.f, interval_ns, args + 2, nargs - 2, ret, err);
}

const struct kap_node_type kap_node_deadman = {
    .name = "deadman",
    .kind = "deadman",
    .doc = "An alert that is critical when a node emits no more than threshold points in an interval, and the "
           "conditions hold.",
    .signature = "(threshold float, interval duration, conditions ...lambda)",
    .below = KAP_BELOW_ANY,
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_STREAM,
    .expand = expand_deadman,
};
