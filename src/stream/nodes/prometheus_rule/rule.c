/* Defines the TICKscript node rule(), an alerting rule of Prometheus: its properties and their validation. rule.h
 * explains the node, and rule_run.c runs it. */
#include "stream/nodes/prometheus_rule/rule.h"

#include "base/memory/mem.h"
#include "lang/template/prometheus.h"
#include "stream/nodes/sources/query_prom.h"
#include "stream/runtime/util.h"

bool kap_rule_reserves_field(struct kap_str name)
{
    return kap_str_is(name, KAP_RULE_VALUE) || kap_str_is(name, KAP_RULE_FIRING) || kap_str_is(name, KAP_RULE_UPDATED);
}

/* Handles the argument of rule(), the name of its alerts. */
static enum kap_status set_name(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, "rule", err));
    if (nargs != 1 || args[0].value.s.n == 0)
        return kap_fail(err, KAP_EINVAL, "rule expects the name of its alerts");
    ((struct kap_rule_config *)config)->name = kap_arena_str(arena, args[0].value.s);
    return KAP_OK;
}

/* Handles a call of label() or annotation(), whose name is `method`. Checks that the template parses, and stores it in
 * `to`, where it replaces an entry of the same name. */
static enum kap_status set_entry(struct kap_str rule, struct kap_rule_entries *to, const char *method,
                                 struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct kap_template *t;
    size_t i = 0;
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, method, err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_STRING, method, err));
    if (nargs != 2 || args[0].value.s.n == 0)
        return kap_fail(err, KAP_EINVAL, "%s expects a name and a template", method);
    const struct kap_tag entry = { kap_sym(args[0].value.s), kap_arena_str(arena, args[1].value.s) };
    if (kap_rule_template_new(rule, entry.val, &t, err) != KAP_OK)
        return kap_wrap(err, "%s \"%s\"", method, entry.key->s);
    kap_template_free(t);
    while (i < to->n && to->v[i].key != entry.key)
        i++;
    if (i == to->n) {
        to->v = KAP_ARENA_GROW(arena, to->v, to->n);
        to->n++;
    }
    to->v[i] = entry;
    return KAP_OK;
}

static enum kap_status set_label(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct kap_rule_config *c = config;
    return set_entry(c->name, &c->labels, "label", arena, args, nargs, err);
}

static enum kap_status set_annotation(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                      struct kap_error *err)
{
    struct kap_rule_config *c = config;
    KAP_TRY(set_entry(c->name, &c->annotations, "annotation", arena, args, nargs, err));
    if (kap_rule_reserves_field(args[0].value.s))
        return kap_fail(err, KAP_EINVAL, "an annotation cannot have the name %.*s", KAP_STR_ARG(args[0].value.s));
    return KAP_OK;
}

/* Handles group(file, name). */
static enum kap_status set_group(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct kap_rule_config *c = config;
    struct kap_strings names;
    KAP_TRY(kap_args_strings(&names, arena, args, nargs, "group", err));
    if (names.n != 2)
        return kap_fail(err, KAP_EINVAL, "group expects a file and a name");
    c->file = names.v[0];
    c->group = names.v[1];
    return KAP_OK;
}

/* Validates the node. Rule names must be unique within a task, because the node finds its open alerts, and its state
 * after an edit of the script, by task and name. */
static enum kap_status check_rule(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct kap_rule_config *c = node->config;
    if (node->parents[0]->type != &kap_node_query_prom)
        return kap_fail(err, KAP_EINVAL, "rule must follow queryProm directly");
    if (c->for_ns < 0 || c->keep_firing_ns < 0 || c->limit < 0)
        return kap_fail(err, KAP_EINVAL, "for, keepFiringFor and limit must not be negative");
    for (size_t i = 0; i < node->index; i++) {
        const struct kap_graph_node *other = node->graph->nodes[i];
        if (other->type == node->type && kap_str_eq(((const struct kap_rule_config *)other->config)->name, c->name))
            return kap_fail(err, KAP_EINVAL, "two rules have the name %s: give each a task of its own", c->name.p);
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(DURATION, struct kap_rule_config, for_ns, "for", NULL,
                "How long an alert is pending before it fires. The time of an outage of the store does not count."),
    KAP_PROP_AT(DURATION, struct kap_rule_config, keep_firing_ns, "keepFiringFor", NULL,
                "How long an alert fires after the first response that lacks it."),
    KAP_PROP_AT(INT, struct kap_rule_config, limit, "limit", NULL,
                "A response with more series is an error, and changes no alert; 10,000 by default."),
    { .kind = KAP_PROP_CALL,
      .name = "label",
      .signature = "(name string, template string)",
      .set = set_label,
      .doc = "Sets a label; an empty result removes it. The template has $labels, $value, $externalLabels, "
             "$externalURL and Prometheus' functions. May be given several times." },
    { .kind = KAP_PROP_CALL,
      .name = "annotation",
      .signature = "(name string, template string)",
      .set = set_annotation,
      .doc = "Sets an annotation, with a template like that of a label. May be given several times." },
    { .kind = KAP_PROP_CALL,
      .name = "group",
      .signature = "(file string, name string)",
      .set = set_group,
      .doc = "The rule group under which /api/v1/rules lists it." },
    { 0 },
};

const struct kap_node_type kap_node_rule = {
    .name = "rule",
    .kind = "rule",
    .doc = "An alerting rule of Prometheus: each series of the queryProm above it is a pending or firing alert. After "
           "each response it emits a point for each firing alert, for alert().fromLabels(). The tags are the labels. "
           "The fields are the annotations, generatorURL, _value, _updated (when the annotations have changed) and "
           "_firing, which is false in the last point. Alerts survive restarts, and edits that keep the name and the "
           "labels. None ends while the store fails or sends partial responses, or for settle-time afterwards.",
    .signature = "(name string)",
    .wants = KAP_EDGE_BATCH,
    .provides = KAP_EDGE_STREAM,
    .config_size = sizeof(struct kap_rule_config),
    .args = set_name,
    .props = props,
    .survives_edits = true,
    .check = check_rule,
    .run = &kap_rule_run,
};
