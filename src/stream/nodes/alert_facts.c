/* Evaluates the condition of an event's level with the event's fields. That happens when a message is sent, so events need not
 * carry the result. */
#include "stream/nodes/alert_facts.h"

#include "base/mem.h"
#include "stream/nodes/alert_impl.h"
#include "stream/nodes/measure.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/columns.h"

/* An edit since the event may have changed the number of the node. */
static const struct kap_graph_node *find_node(const struct kap_graph *g, struct kap_str name)
{
    const struct kap_graph_node *last = NULL;
    size_t alerts = 0;
    for (size_t i = 0; i < g->n; i++) {
        if (g->nodes[i]->type != &kap_node_alert)
            continue;
        last = g->nodes[i];
        alerts++;
        if (kap_str_is(name, last->name))
            return last;
    }
    return alerts == 1 ? last : NULL;
}

/* Appends the fields that the condition reads: "status is down, code is 503". */
static void write_fields(const struct kap_expr *condition, const struct kap_event *ev, struct kap_buf *out)
{
    struct kap_columns read = { 0 };
    kap_columns_expr(&read, condition);
    for (size_t i = 0; i < ev->nfields; i++) {
        const struct kap_value *v = &ev->fields[i].v;
        if (!kap_columns_has(&read, ev->fields[i].key) ||
            (v->type != KAP_FLOAT && v->type != KAP_INT && v->type != KAP_BOOL && v->type != KAP_STRING))
            continue;
        kap_buf_addf(out, "%s%s is ", out->n ? ", " : "", ev->fields[i].key->s);
        if (v->type == KAP_FLOAT)
            kap_measure_write_number(v->f, v->f, out);
        else if (v->type == KAP_INT)
            kap_buf_addf(out, "%lld", (long long)v->i);
        else
            kap_buf_add(out, v->type == KAP_STRING ? v->s : kap_str(v->b ? "true" : "false"));
    }
    kap_columns_done(&read);
}

static void write_value(const struct kap_measure *m, const struct kap_event *ev, struct kap_buf *out)
{
    if (!m->comparison.e) {
        write_fields(m->condition, ev, out);
        return;
    }
    kap_comparison_write_name(&m->comparison, out);
    kap_buf_adds(out, " is ");
    kap_measure_write_number(m->comparison.value, m->comparison.limit, out);
}

static void write_condition(const struct kap_measure *m, struct kap_buf *out)
{
    if (m->comparison.e) {
        kap_comparison_write_name(&m->comparison, out);
        kap_buf_adds(out, " is ");
        kap_comparison_write_limit(&m->comparison, out);
    } else {
        kap_expr_format(out, m->condition);
    }
    kap_measure_write_timer(m, out);
}

/* A recovery is described by the level that it ends. */
static enum kap_level choose_level(const struct config *c, const struct kap_event *ev)
{
    if (ev->level != KAP_LEVEL_OK)
        return ev->level;
    int level = (int)ev->previous;
    while (level < KAP_LEVEL_CRITICAL && !c->levels[level])
        level++;
    return (enum kap_level)level;
}

void kap_alert_find_facts(const struct kap_graph *g, const struct kap_event *ev, struct kap_arena *arena,
                          struct kap_rule_facts *ret)
{
    const struct kap_graph_node *node = find_node(g, ev->node);
    if (!node)
        return;
    const struct config *c = node->config;
    const enum kap_level level = choose_level(c, ev);
    ret->has_message = c->message.p != alert_default_message;
    ret->has_details = c->details.p != alert_default_details;
    if (!c->levels[level])
        return;
    const struct kap_lambda_env point = {
        .fields = ev->fields, .nfields = ev->nfields, .tags = ev->tags, .time_ns = ev->time_ns, .scratch = arena
    };
    const struct kap_measure m = kap_measure_find(node, &point, c->levels[level]);
    KAP_AUTO_BUF struct kap_buf value = { 0 }, rule = { 0 };
    write_value(&m, ev, &value);
    kap_buf_adds(&rule, "alerts if ");
    write_condition(&m, &rule);
    if (c->resets[level]) {
        const struct kap_measure reset = kap_measure_find(node, &point, c->resets[level]);
        kap_buf_adds(&rule, ", until ");
        write_condition(&reset, &rule);
    }
    ret->value = kap_arena_str(arena, kap_buf_str(&value));
    ret->rule = kap_arena_str(arena, kap_buf_str(&rule));
}
