/* Implements rule_facts.h: evaluates a task's script, to describe the rule behind an alert event in a notification. The
 * thread that sends the notification must not wait for another program, so user-defined functions (UDFs) are replaced
 * by a stub instead of being asked for their options. */
#include "tasks/rule_facts.h"

#include "base/containers/map.h"
#include "stream/nodes/alert/alert_facts.h"
#include "stream/nodes/udf.h"
#include "tasks/internal.h"

/* Returns a new reference to the task's graph, or NULL if the task does not exist or cannot be evaluated. */
static struct kap_graph *evaluate_task(struct kap_tasks *t, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    if (!def)
        return NULL;
    struct kap_registry registry = *t->opt.registry;
    registry.udf = kap_udf_get_generic_type;
    const struct kap_tick_options options = {
        .registry = &registry, .type = def->type, .vars = &def->vars, .deadman = t->opt.deadman
    };
    struct kap_tick_script *script;
    struct kap_graph *graph = NULL;
    struct kap_error err;
    if (kap_tick_parse(def->script, &script, &err) == KAP_OK) {
        if (kap_tick_eval(script, &options, &graph, NULL, NULL, &err) == KAP_OK)
            graph->registry = t->opt.registry; /* The graph outlives the copy. */
        kap_tick_script_free(script);
    }
    kap_definition_unref(def);
    return graph;
}

void kap_tasks_find_rule_facts(struct kap_tasks *t, struct kap_map *cache, const struct kap_event *ev,
                               struct kap_arena *arena, struct kap_rule_facts *ret)
{
    struct kap_graph *graph = cache ? kap_map_get(cache, ev->task) : NULL;
    if (!graph)
        graph = evaluate_task(t, ev->task);
    if (!graph)
        return;
    kap_alert_find_facts(graph, ev, arena, ret);
    if (cache)
        (void)kap_map_put(cache, ev->task, graph);
    else
        kap_graph_unref(graph);
}

void kap_tasks_free_rule_cache(struct kap_map *cache)
{
    struct kap_str task;
    void *graph;
    for (size_t i = 0; kap_map_next(cache, &i, &task, &graph);)
        kap_graph_unref(graph);
    kap_map_free(cache);
}
