/* Implements replacement.h. The trial uses the offline runner, with services that do nothing. */
#include "tasks/replacement.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/offline_runner.h"
#include "tasks/outlines.h"

static void write_rule(const struct kap_definition *def, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_definition_write_rule(def, &j);
    kap_json_object_end(&j);
}

bool kap_replaces_running_rule(struct kap_tasks *t, const struct kap_definition *old, const struct kap_definition *def)
{
    KAP_AUTO_BUF struct kap_buf before = { 0 }, after = { 0 };
    KAP_AUTO_FREE char *error = kap_tasks_get_error(t, old->id);
    if (!old->enabled || !def->enabled || error)
        return false;
    write_rule(old, &before);
    write_rule(def, &after);
    return !kap_str_eq(kap_buf_str(&before), kap_buf_str(&after));
}

/* Returns whether opening the node needs a file, a program or an endpoint, which a trial does not have. */
static bool needs_surroundings(const struct kap_graph_node *node)
{
    if (node->type == &kap_node_http_post)
        return kap_graph_node_get_texts(node, "endpoint").n > 0;
    return node->type == &kap_node_sideload || strcmp(node->type->kind, "udf") == 0;
}

static enum kap_status open_nodes(struct kap_graph *graph, struct kap_str id, struct kap_error *err)
{
    struct kap_services services = kap_services_none;
    struct kap_runner *runner;
    for (size_t i = 0; i < graph->n; i++)
        if (needs_surroundings(graph->nodes[i]))
            return KAP_OK;
    services.is_fast_forward = true;
    KAP_TRY(kap_runner_new(graph, &(struct kap_runner_options){ .task = id, .services = &services }, &runner, err));
    kap_runner_free(runner);
    return KAP_OK;
}

enum kap_status kap_replacement_try_start(struct kap_tasks *t, const struct kap_definition *def, struct kap_error *err)
{
    struct kap_graph *graph = NULL;
    enum kap_status st = kap_definition_build_graph(t, def, false, &graph, NULL, NULL, err);
    if (st == KAP_OK)
        st = open_nodes(graph, def->id, err);
    kap_graph_unref(graph);
    if (st == KAP_OK && def->type == KAP_TASK_BATCH)
        st = kap_tasks_check_queries(t, def, err);
    if (st != KAP_OK)
        st = err->status = KAP_EINVAL;
    return st;
}

bool kap_replacement_roll_back(struct kap_tasks *t, const struct kap_definition *old,
                               const struct kap_definition *failed)
{
    struct kap_definition *present = kap_tasks_get(t, KAP_DEFINITION_TASK, old->id), *def = kap_definition_copy(old);
    const struct kap_task_request *request = t->request,
                                  undoing = { .note = KAP_STR("the version before this one could not start") };
    struct kap_error err;
    const bool is_unchanged = present && present->enabled && present->run_ns == failed->run_ns &&
                              present->modified_ns == failed->modified_ns;
    enum kap_status st = KAP_ESTATE;
    if (is_unchanged) {
        def->versions = kap_arena_str(def->arena, present->versions);
        def->reloading = true;
        def->modified_ns = kap_clock_wall(t->opt.clock);
        kap_definition_begin_run(def, KAP_MAX(def->modified_ns, failed->run_ns + 1));
        t->request = &undoing;
        st = kap_tasks_store(t, KAP_DEFINITION_TASK, kap_definition_ref(def), &err);
        t->request = request;
    }
    if (st == KAP_OK)
        st = kap_tasks_reload(t, def, false, &err);
    if (is_unchanged && st != KAP_OK)
        kap_log(KAP_LOG_ERROR, "task_store", "failed to return to the former version of a task",
                kap_kv_n("task", old->id), kap_kv_s("err", err.msg));
    kap_definition_unref(present);
    kap_definition_unref(def);
    return st == KAP_OK;
}
