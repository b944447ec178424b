/* The internal interface of kap_tick_eval(), which executes a parsed TICKscript once to build the graph of a task.
 * - eval.c executes the statements.
 * - eval_expr.c evaluates their expressions and method calls.
 * - lambda.c copies lambda expressions for the nodes, and computes constant expressions.
 * - precheck.c finds what is valid but will fail once the task runs.
 *
 * The functions report errors in `x->err`. An evaluation runs entirely on the calling thread. */
#ifndef KAP_LANG_TICK_EVAL_H
#define KAP_LANG_TICK_EVAL_H

#include "base/containers/map.h"
#include "lang/pipeline/bind.h"
#include "lang/tick/tick.h"

/* The result of evaluating an expression of the script. */
struct value {
    struct kap_arg arg;
    /* For an alert node, the index of the handler that further properties apply to. It is negative for the node
     * itself. */
    int handler;
    /* Size of a lambda or list in tree nodes, with its variables substituted. */
    size_t nnodes;
    /* The value is the identifier `name`, which has not been looked up yet. */
    bool is_name;
    struct kap_str name;
};

/* The state of one evaluation. */
struct eval {
    const struct kap_tick_options *opt;
    /* The graph that is being built. */
    struct kap_graph *graph;
    /* The graph's arena for data that the running task does not need. */
    struct kap_arena *draft;
    /* Maps the names defined so far to their struct value. */
    struct kap_map *scope;
    /* The variables that the script has declared so far. */
    struct kap_tick_vars *vars;
    struct kap_tick_hint *hint;
    struct kap_error *err;
    /* Total size of the strings that were computed or substituted so far. */
    size_t text_bytes;
};

/* Makes the position of `at` the position of the error's hint. */
static inline void set_hint_position(struct eval *x, const struct kap_expr *at)
{
    x->hint->line = at->line;
    x->hint->character = at->character;
}

/* Wraps a plain value that the expression `at` has produced. */
static inline struct value wrap_value(struct kap_value v, const struct kap_expr *at)
{
    return (struct value){ .arg = { .kind = KAP_ARG_VALUE, .value = v, .at = at }, .handler = -1 };
}

/* Evaluates an expression. An identifier is not looked up, but returned with `is_name` set. */
enum kap_status kap_eval_expr(struct eval *x, const struct kap_expr *e, struct value *ret);
/* Evaluates an argument of a call, or a call that is a statement by itself, and looks up an identifier. The only
 * function that may be called directly here is time(); the functions of lambdas, such as abs(), are allowed only as
 * operands or as the value of a variable. */
enum kap_status kap_eval_arg(struct eval *x, const struct kap_expr *e, struct value *ret);
/* Stores the value of a variable in `ret`. Fails with a hint at `at` if the name is undefined. */
enum kap_status kap_eval_look_up(struct eval *x, struct kap_str name, const struct kap_expr *at, struct value *ret);

/* --- Lambdas and constant expressions (lambda.c) --- */
/* Adds the size of a copied string to `text_bytes`, and fails above a limit. Without it, variables that are built from
 * other variables could double in size with each line. */
enum kap_status kap_eval_count_text(struct eval *x, struct kap_str text);
/* If `v` is a regex, gives the graph a reference to it, because the graph outlives the parsed script. */
void kap_eval_own_regex(struct eval *x, struct kap_value v);
/* Copies the body of a lambda to the graph's arena, with variables replaced by their values, and passes it to
 * kap_precheck_lambda() unless it is huge. `at` is the position for messages, and may be NULL. */
enum kap_status kap_eval_lambda(struct eval *x, const struct kap_expr *body, const struct kap_expr *at,
                                struct value *ret);
/* Computes an expression of operators and functions outside a lambda, such as 2 * limit. */
enum kap_status kap_eval_constant(struct eval *x, const struct kap_expr *e, struct value *ret);

/* --- Finding what would fail once the task runs (precheck.c) --- */
/* Checks the types and functions of a lambda. Like the next two functions, it reports what it finds as a warning, and
 * fails only in strict mode. All three do nothing unless the options set `warn` or `strict`. */
enum kap_status kap_precheck_lambda(struct eval *x, const struct kap_expr *e, const struct kap_expr *at);
/* Checks the alert templates and the result types of the lambdas among the arguments of a call. `on` is the target that
 * the call returned. */
enum kap_status kap_precheck_call(struct eval *x, const struct kap_bind_call *call, const struct kap_bind_target *on);
/* Calls precheck() of each node, which finds what would fail when the task is enabled. Does nothing for a template,
 * whose variables have no values yet. */
enum kap_status kap_precheck_nodes(struct eval *x);

#endif
