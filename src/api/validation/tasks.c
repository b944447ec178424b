/* Validates tasks and templates, as a part of the validation of definitions (internal.h). It evaluates each script with
 * its vars, and checks that the services and topics which the nodes name exist. Mistakes are added as findings (errors
 * and warnings) to the struct validation. */
#include "api/validation/internal.h"

#include "alerts/state/topics/topics.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/config.h"
#include "stream/nodes/alert/alert_fields.h"
#include "stream/nodes/nodes.h"
#include "tasks/outlines.h"
#include "tasks/secrets.h"

/* Adds a warning of the script's evaluation as a finding, with its position. */
static void on_script_warning(void *ctx, int line, int character, const char *message)
{
    struct validation *v = ctx;
    v->subject.line = line;
    v->subject.character = character;
    v->has_script_warning = true;
    validation_warn(v, "script", "%s", message);
    v->subject.line = 0;
}

/* Checks what a node refers to: elements of the configuration, and the services of its handlers. An alert node without
 * any handler of its own or of the configuration must publish to a topic that has one. */
static void check_node(struct validation *v, const struct kap_graph_node *node)
{
    static const struct {
        const struct kap_node_type *type;
        const char *property, *section;
    } references[] = {
        { &kap_node_http_post, "endpoint", "httppost" },      { &kap_node_influxdb_out, "cluster", "influxdb" },
        { &kap_node_query, "cluster", "influxdb" },           { &kap_node_query_flux, "cluster", "influxdb" },
        { &kap_node_k8s_autoscale, "cluster", "kubernetes" }, { &kap_node_swarm_autoscale, "cluster", "swarm" },
        { &kap_node_ec2_autoscale, "cluster", "ec2" },        { &kap_node_query_prom, "cluster", "prometheus" },
    };
    bool changes_only = false;
    v->subject.line = node->line;
    v->subject.character = node->character;
    validation_check_fields(v, node);
    for (size_t i = 0; i < KAP_COUNT(references); i++) {
        if (node->type != references[i].type)
            continue;
        const struct kap_strings names = kap_graph_node_get_texts(node, references[i].property);
        if (names.n)
            validation_check_element(v, references[i].section, names.v[0]);
    }
    if (node->type == &kap_node_query_prom && v->site->config && !kap_config_section(v->site->config, "prometheus"))
        validation_warn(v, "unknown-name", "the configuration has no [[prometheus]] section, which queryProm needs");
    for (size_t i = 0; i < node->nhandlers; i++)
        validation_check_service(v, node->handlers[i].type, node->handlers[i].options);
    if (node->type == &kap_node_alert)
        validation_check_mqtt_topics(v, node);
    if (node->type == &kap_node_alert && kap_alert_topic(node).n && node->nhandlers == 0 &&
        !(v->site->topics && kap_topics_count_globals(v->site->topics, node, &changes_only)))
        validation_require_handler(v, kap_alert_topic(node));
}

/* Gives a graph without dbrp statements the databases of the task's proposed or stored definition. */
static void set_databases(const struct validation *v, struct kap_graph *graph)
{
    if (graph->ndbrps || !v->site->survey)
        return;
    json_auto_t *stored = kap_tasks_get_rule(v->site->tasks, KAP_DEFINITION_TASK, kap_str(v->subject.id));
    const json_t *list = json_object_get(json_object_get(json_object_get(v->proposal, "tasks"), v->subject.id),
                                         "dbrps");
    if (json_array_size(list) == 0)
        list = json_object_get(stored, "dbrps");
    KAP_AUTO_FREE struct kap_dbrp *dbrps = KAP_ARRAY(struct kap_dbrp, json_array_size(list) + 1);
    for (size_t i = 0; i < json_array_size(list); i++)
        dbrps[i] = (struct kap_dbrp){ kap_json_get_str(json_array_get(list, i), "db"),
                                      kap_json_get_str(json_array_get(list, i), "rp") };
    kap_graph_set_dbrps(graph, dbrps, json_array_size(list));
}

/* Evaluates a script, and checks its nodes unless it is a template. `definition` is a JSON object with "script" and
 * "type", and `values` has the vars or is NULL. */
static void check_script(struct validation *v, const json_t *definition, const json_t *values, bool is_template)
{
    const struct kap_str type = kap_json_get_str(definition, "type");
    struct kap_tick_vars vars = { 0 };
    const struct kap_tick_options opt = { .registry = v->site->registry,
                                          .type = kap_str_is(type, "batch")    ? KAP_TASK_BATCH
                                                  : kap_str_is(type, "stream") ? KAP_TASK_STREAM
                                                                               : KAP_TASK_INVALID,
                                          .vars = &vars,
                                          .is_template = is_template,
                                          .warn = on_script_warning,
                                          .warn_ctx = v };
    struct kap_tick_script *script = NULL;
    struct kap_graph *graph = NULL;
    struct kap_error err;
    v->has_script_warning = false;
    if (kap_tick_vars_from_json(values, &vars, &err) != KAP_OK ||
        kap_tick_parse(kap_json_get_str(definition, "script"), &script, &err) != KAP_OK ||
        kap_tick_eval(script, &opt, &graph, NULL, NULL, &err) != KAP_OK) {
        validation_refuse(v, "script", err.msg);
    } else if (!is_template) {
        for (size_t i = 0; i < graph->n; i++)
            check_node(v, graph->nodes[i]);
        validation_add_alerts(v, graph);
        set_databases(v, graph);
        if (!v->has_script_warning)
            validation_give_hints(v, graph);
    }
    if (graph && !is_template)
        validation_check_cells(v, graph);
    kap_graph_unref(graph);
    kap_tick_script_free(script);
    kap_tick_vars_done(&vars);
}

void validation_check_template(struct validation *v, const json_t *body)
{
    check_script(v, body, NULL, true);
}

/* Checks a task that is made from a template. The template comes from the proposal that is being validated, or else
 * from the stored ones. */
static void check_templated_task(struct validation *v, const char *template_id, const json_t *vars)
{
    json_t *definition = json_incref(json_object_get(json_object_get(v->proposal, "templates"), template_id));
    if (!definition && v->site->tasks) {
        definition = kap_tasks_get_rule(v->site->tasks, KAP_DEFINITION_TEMPLATE, kap_str(template_id));
        if (v->site->is_for_reader)
            kap_rule_hide_secrets(definition);
    }
    if (definition)
        check_script(v, definition, vars, false);
    else if (v->site->tasks || validation_is_listed(v, "complete", "templates"))
        validation_refuse(v, "unknown-name", kap_arena_printf(v->arena, "there is no template \"%s\"", template_id));
    json_decref(definition);
}

/* A body without vars is checked with the stored vars, because such an update keeps them unless it has "replace". A
 * body that is JSON null stands for the stored task. */
void validation_check_task(struct validation *v, const json_t *body)
{
    json_t *stored = v->site->tasks ? kap_tasks_get_rule(v->site->tasks, KAP_DEFINITION_TASK, kap_str(v->subject.id))
                                    : NULL;
    if (v->site->is_for_reader && !json_is_null(body))
        kap_rule_hide_secrets(stored);
    const bool sets_vars = json_object_size(json_object_get(body, "vars")) > 0 ||
                           json_is_true(json_object_get(body, "replace"));
    const json_t *vars = json_object_get(sets_vars ? body : stored, "vars");
    if (kap_json_get_str(body, "template-id").n)
        check_templated_task(v, kap_json_get_cstr(body, "template-id"), vars);
    else if (stored || !json_is_null(body))
        check_script(v, json_is_null(body) ? stored : body, vars, false);
    else
        validation_refuse(v, "unknown-name", "no task exists");
    json_decref(stored);
}
