/* Implements rule_facts.h: evaluates a task's script, to describe the rule behind an alert event in a notification. The
 * thread that sends the notification must not wait for another program, so user-defined functions (UDFs) are replaced
 * by a stub instead of being asked for their options. */
#include "tasks/rule_facts.h"

#include "stream/nodes/alert_facts.h"
#include "stream/nodes/udf.h"
#include "tasks/internal.h"

void kap_tasks_find_rule_facts(struct kap_tasks *t, const struct kap_event *ev, struct kap_arena *arena,
                               struct kap_rule_facts *ret)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, ev->task);
    if (!def)
        return;
    struct kap_registry registry = *t->opt.registry;
    registry.udf = kap_udf_get_generic_type;
    const struct kap_tick_options options = {
        .registry = &registry, .type = def->type, .vars = &def->vars, .deadman = t->opt.deadman
    };
    struct kap_tick_script *script;
    struct kap_graph *graph;
    struct kap_error err;
    if (kap_tick_parse(def->script, &script, &err) == KAP_OK) {
        if (kap_tick_eval(script, &options, &graph, NULL, NULL, &err) == KAP_OK) {
            kap_alert_find_facts(graph, ev, arena, ret);
            kap_graph_unref(graph);
        }
        kap_tick_script_free(script);
    }
    kap_definition_unref(def);
}
