/* Parses the TICKscript of a task or template, and evaluates it with the definition's variables to a graph of nodes.
 * The functions are declared in internal.h and, for kap_task_copy(), in task.h. */
#include "tasks/internal.h"

enum kap_status kap_script_parse(struct kap_str script, struct kap_tick_script **ret, struct kap_error *err)
{
    if (kap_tick_parse(script, ret, err) == KAP_OK)
        return KAP_OK;
    kap_wrap(err, "invalid TICKscript");
    return KAP_EINVAL;
}

/* Writes a warning of the evaluator, with its location, as a string to the JSON writer `ctx`. */
static void write_warning(void *ctx, int line, int character, const char *message)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "line %d char %d: %s", line, character, message);
    kap_json_str(ctx, kap_buf_str(&text));
}

enum kap_status kap_definition_build_graph(const struct kap_tasks *t, const struct kap_definition *def,
                                           bool is_template, struct kap_graph **ret, struct kap_tick_vars *vars,
                                           struct kap_json *warnings, struct kap_error *err)
{
    struct kap_tick_script *script;
    KAP_TRY(kap_tick_parse(def->script, &script, err));
    const struct kap_tick_options opt = { .registry = t->opt.registry,
                                          .type = def->type,
                                          .vars = &def->vars,
                                          .deadman = t->opt.deadman,
                                          .is_template = is_template,
                                          .warn = warnings ? write_warning : NULL,
                                          .warn_ctx = warnings };
    const enum kap_status st = kap_tick_eval(script, &opt, ret, vars, NULL, err);
    kap_tick_script_free(script);
    if (st == KAP_OK && (*ret)->ndbrps == 0)
        kap_graph_set_dbrps(*ret, def->dbrps, def->ndbrps);
    return st;
}

enum kap_status kap_task_copy(struct kap_tasks *t, struct kap_str id, struct kap_task_copy *ret, struct kap_error *err)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    if (!def)
        return kap_fail(err, KAP_ENOTFOUND, "no task exists");
    struct kap_graph *graph;
    const enum kap_status st = kap_definition_build_graph(t, def, false, &graph, NULL, NULL, err);
    if (st != KAP_OK) {
        kap_definition_unref(def);
        return st;
    }
    *ret = (struct kap_task_copy){ graph, def->dbrps,  def->ndbrps,
                                   def,   def->run_ns, kap_definition_fingerprint(def, graph) };
    return KAP_OK;
}

void kap_task_copy_done(struct kap_task_copy *c)
{
    kap_graph_unref(c->graph);
    kap_definition_unref(c->def);
    *c = (struct kap_task_copy){ 0 };
}
