/* What the files of kap_tick_eval() share: eval.c goes through the statements, eval_expr.c through their expressions, lambda.c makes
 * expressions for nodes, and precheck.c finds what will not work once the task runs. */
#ifndef KAP_LANG_TICK_EVAL_H
#define KAP_LANG_TICK_EVAL_H

#include "base/map.h"
#include "lang/pipeline/bind.h"
#include "lang/tick/tick.h"

/* A value of the script. `handler` is the latest one of an alert node, see struct kap_bind_target. */
struct value {
    struct kap_arg arg;
    int handler;
    size_t nnodes; /* of a lambda or list, with everything put in */
    bool is_name;  /* an identifier that was not evaluated yet; `name` */
    struct kap_str name;
};

struct eval {
    const struct kap_tick_options *opt;
    struct kap_graph *graph;
    struct kap_arena *draft;    /* the graph's: what it needs no more when it runs */
    struct kap_map *scope;      /* name -> struct value */
    struct kap_tick_vars *vars; /* found in the script */
    struct kap_tick_hint *hint;
    struct kap_error *err;
    size_t text_bytes; /* of texts that were computed or put into expressions so far */
};

static inline void set_hint_position(struct eval *x, const struct kap_expr *at)
{
    x->hint->line = at->line;
    x->hint->character = at->character;
}

static inline struct value wrap_value(struct kap_value v, const struct kap_expr *at)
{
    return (struct value){ .arg = { .kind = KAP_ARG_VALUE, .value = v, .at = at }, .handler = -1 };
}

/* eval_expr.c */
enum kap_status kap_eval_expr(struct eval *x, const struct kap_expr *e, struct value *ret);
/* of a call, or a call alone */
enum kap_status kap_eval_arg(struct eval *x, const struct kap_expr *e, struct value *ret);
enum kap_status kap_eval_look_up(struct eval *x, struct kap_str name, const struct kap_expr *at, struct value *ret);

/* lambda.c */
/* Each text that is copied counts: vars of vars grow by doubling. */
enum kap_status kap_eval_count_text(struct eval *x, struct kap_str text);
void kap_eval_own_regex(struct eval *x, struct kap_value v); /* the graph keeps it */
enum kap_status kap_eval_lambda(struct eval *x, const struct kap_expr *body, const struct kap_expr *at,
                                struct value *ret);
enum kap_status kap_eval_constant(struct eval *x, const struct kap_expr *e, struct value *ret);

/* precheck.c: problems become warnings, or errors in strict mode */
enum kap_status kap_precheck_lambda(struct eval *x, const struct kap_expr *e, const struct kap_expr *at);
enum kap_status kap_precheck_call(struct eval *x, const struct kap_bind_call *call, const struct kap_bind_target *on);
enum kap_status kap_precheck_nodes(struct eval *x);

#endif
