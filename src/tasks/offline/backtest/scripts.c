/* Compiles the TICKscript of a backtest into a graph of nodes. It applies the values of vars, determines the databases
 * that the script reads, and refuses nodes that cannot run on past data. internal.h describes the exported
 * functions. */
#include "tasks/offline/backtest/internal.h"

#include "base/memory/mem.h"
#include "stream/nodes/sources/from.h"
#include "stream/nodes/sources/query_prom.h"

/* --- Vars --- */

/* Returns a shallow copy of `given`, which is sorted by name, with `changed` inserted or replacing the var of the same
 * name. `changed` may be NULL. Release the result with kap_tick_vars_done(). */
static struct kap_tick_vars override_var(const struct kap_tick_vars *given, const struct kap_tick_var *changed)
{
    struct kap_tick_vars all = { .arena = kap_arena_new() };
    all.v = KAP_ARRAY(struct kap_tick_var, given->n + 1);
    bool done = changed == NULL;
    for (size_t i = 0; i < given->n; i++) {
        const int order = done ? -1 : kap_str_cmp(given->v[i].name, changed->name);
        if (order >= 0) {
            all.v[all.n++] = *changed;
            done = true;
        }
        if (order != 0)
            all.v[all.n++] = given->v[i];
    }
    if (!done)
        all.v[all.n++] = *changed;
    return all;
}

/* Copies the numbers and durations of `given` into `declared`, which until then has the default values from the
 * script. */
static void apply_given_values(struct kap_tick_vars *declared, const struct kap_tick_vars *given)
{
    for (size_t i = 0; i < declared->n; i++) {
        const struct kap_tick_var *v = kap_tick_vars_find(given, declared->v[i].name);
        if (!v || !v->has_value || v->type != declared->v[i].type)
            continue;
        if (v->type == KAP_VAR_INT || v->type == KAP_VAR_DURATION)
            declared->v[i].i = v->i;
        else if (v->type == KAP_VAR_FLOAT)
            declared->v[i].f = v->f;
        else
            continue; /* A backtest does not vary other types, and their memory belongs to `given`. */
        declared->v[i].has_value = true;
    }
}

/* --- Checks and databases --- */

/* Refuses autoscale nodes and user-defined functions. */
static enum kap_status check_node(const struct kap_graph_node *n, struct kap_error *err)
{
    const char *kind = n->type->kind;
    if (strstr(kind, "_autoscale"))
        return kap_fail(err, KAP_EINVAL, "line %d: a backtest cannot run %s, whose next value depends on what it did",
                        n->line, n->type->name);
    if (n->type->accepts_any_option || strcmp(kind, "udf") == 0 || n->type->uses_host)
        return kap_fail(err, KAP_EINVAL, "line %d: a backtest does not run user defined functions", n->line);
    return KAP_OK;
}

/* Fails if a node cannot be backtested, or if the data has to be fetched and its database is unknown. */
static enum kap_status check_graph(const struct kap_backtest *b, const struct kap_graph *g, struct kap_error *err)
{
    for (size_t i = 0; i < g->n; i++)
        KAP_TRY(check_node(g->nodes[i], err));
    return !b->data && g->ndbrps == 0 && kap_graph_needs_dbrp(g)
               ? kap_fail(err, KAP_EINVAL,
                          "it is not known which database the rule reads: begin the script with "
                          "dbrp \"DATABASE\".\"POLICY\"")
               : KAP_OK;
}

/* Sets the databases that the graph reads: those of the script's `dbrp` statements, else those of the backtest's
 * options, else that of the first from() node that names one. */
static void set_dbrps(const struct kap_backtest *b, struct kap_tick_script *script, struct kap_graph *g)
{
    const struct kap_dbrp *own;
    const size_t n = kap_tick_dbrps(script, &own);
    if (n || b->ndbrps) {
        kap_graph_set_dbrps(g, n ? own : b->dbrps, n ? n : b->ndbrps);
        return;
    }
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_from *from = g->nodes[i]->type == &kap_node_from ? g->nodes[i]->config : NULL;
        if (from && from->database.n) {
            kap_graph_set_dbrps(g, &(struct kap_dbrp){ from->database, from->retention_policy }, 1);
            return;
        }
    }
}

/* --- Compiling --- */

/* Evaluates a parsed script into a graph and its declared vars. Appends the evaluator's hint, if any, to an error. */
static enum kap_status evaluate_script(const struct kap_muted_registry *q, struct kap_tick_script *script,
                                       const struct kap_tick_vars *vars, struct kap_script_graph *ret,
                                       struct kap_error *err)
{
    struct kap_tick_hint hint = { 0 };
    const struct kap_tick_options options = { .registry = &q->registry, .type = KAP_TASK_INVALID, .vars = vars };
    if (kap_tick_eval(script, &options, &ret->graph, &ret->declared, &hint, err) == KAP_OK)
        return KAP_OK;
    if (hint.text[0]) {
        const struct kap_error why = *err;
        return kap_fail(err, KAP_EINVAL, "%s; %s", why.msg, hint.text);
    }
    return KAP_EINVAL;
}

enum kap_status kap_script_graph_make(const struct kap_backtest *b, const struct kap_muted_registry *q,
                                      const struct kap_backtest_script *s, const struct kap_tick_var *changed,
                                      struct kap_script_graph *ret, struct kap_error *err)
{
    struct kap_tick_vars given = { 0 };
    struct kap_tick_script *script;
    *ret = (struct kap_script_graph){ 0 };
    KAP_TRY(kap_tick_vars_from_json(s->vars, &given, err));
    struct kap_tick_vars vars = override_var(&given, changed);
    enum kap_status st = kap_tick_parse(s->text, &script, err);
    if (st == KAP_OK) {
        st = evaluate_script(q, script, &vars, ret, err);
        if (st == KAP_OK) {
            apply_given_values(&ret->declared, &vars);
            set_dbrps(b, script, ret->graph);
            st = check_graph(b, ret->graph, err);
        }
        kap_tick_script_free(script);
    }
    kap_tick_vars_done(&vars);
    kap_tick_vars_done(&given);
    if (st != KAP_OK)
        kap_script_graph_done(ret);
    return st == KAP_OK ? KAP_OK : kap_wrap(err, "%.*s", KAP_STR_ARG(s->name));
}

void kap_script_graph_done(struct kap_script_graph *s)
{
    kap_graph_unref(s->graph);
    kap_tick_vars_done(&s->declared);
    *s = (struct kap_script_graph){ 0 };
}
