/* Describes a running task as JSON; explain.h lists the members. The data that only the task's worker may read are
 * copied there first. The JSON is then written on the calling thread. */
#include "stream/engine/explain.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "stream/engine/core.h"

#include <math.h>

/* The data that are copied on the task's worker. */
struct gathered {
    struct kap_graph *graph;
    int64_t backfilled_from_ns;
    /* For each node, its counts of errors, dropped points and late points. The texts are copies. */
    struct kap_node_reason (*reasons)[KAP_REASONS_ALL];
    /* NULL if no alert is to be explained. */
    const struct kap_explain *question;
    /* The alert node's explanation as a JSON object. Empty if there is none. */
    struct kap_buf why;
    /* What the nodes had emitted at the time in question. */
    struct kap_explanation_values values;
};

/* Gets the explanation from the named alert node, or else from the first one that has any. */
static void explain_alert(struct kap_instance *s, struct gathered *g)
{
    const struct kap_str name = g->question->node;
    bool known = false;
    for (size_t i = 0; i < s->n && !known; i++) {
        struct kap_node *n = &s->nodes[i];
        struct kap_json j;
        if (!n->run->explain || (name.n && !kap_str_is(name, n->gn->name)))
            continue;
        kap_buf_reset(&g->why);
        kap_json_init(&j, &g->why, false);
        kap_json_object(&j);
        kap_json_member_cstr(&j, "node", n->gn->name);
        known = n->run->explain(n, n->state, &g->question->why, &g->values, &j);
        kap_json_object_end(&j);
    }
    if (!known)
        kap_buf_reset(&g->why);
}

/* Fills the `gathered` in `ctx`. Runs on the task's worker. */
static void gather(struct kap_instance *s, void *ctx)
{
    struct gathered *g = ctx;
    if (g->question)
        explain_alert(s, g);
    g->graph = kap_graph_ref(s->graph);
    g->backfilled_from_ns = s->backfilled_from_ns;
    g->reasons = kap_calloc(s->n, sizeof *g->reasons);
    for (size_t i = 0; i < s->n; i++)
        for (size_t k = 0; k < KAP_REASONS_ALL && s->nodes[i].reasons; k++) {
            const struct kap_node_reason *r = &s->nodes[i].reasons[k];
            g->reasons[i][k] = (struct kap_node_reason){ r->fmt, r->count, r->text ? kap_strdup(r->text) : NULL };
        }
}

static void gathered_done(struct gathered *g)
{
    for (size_t i = 0; i < g->graph->n; i++)
        for (size_t k = 0; k < KAP_REASONS_ALL; k++)
            kap_free(g->reasons[i][k].text);
    kap_free(g->reasons);
    kap_buf_done(&g->why);
    kap_graph_unref(g->graph);
}

/* Writes the object {"count":count,name:text}. */
static void write_count(struct kap_json *j, int64_t count, const char *name, const char *text)
{
    kap_json_object(j);
    kap_json_member_i64(j, "count", count);
    kap_json_member_cstr(j, name, text);
    kap_json_object_end(j);
}

static void write_number(struct kap_json *j, const char *name, int64_t value)
{
    kap_json_member_i64(j, name, value);
}

/* Writes an object for each of KAP_NODE_REASONS reasons that has occurred. */
static void write_reasons(struct kap_json *j, const struct kap_node_reason *reasons, const char *name)
{
    for (size_t k = 0; k < KAP_NODE_REASONS; k++)
        if (reasons[k].count > 0)
            write_count(j, reasons[k].count, name, reasons[k].text);
}

static void write_reason_list(struct kap_json *j, const char *key, const struct kap_node_reason *reasons,
                              const char *name)
{
    kap_json_member_array(j, key);
    write_reasons(j, reasons, name);
    kap_json_array_end(j);
}

static void write_edges(struct kap_json *j, const struct kap_node_stats *st)
{
    kap_json_member_array(j, "edges");
    for (size_t i = 0; i < st->nedges; i++) {
        kap_json_object(j);
        kap_json_member_cstr(j, "to", st->edges[i].to->name);
        write_number(j, "processed", st->edges[i].processed);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void write_counters(struct kap_json *j, const struct kap_node_stats *st)
{
    kap_json_member_object(j, "counters");
    for (size_t i = 0; i < st->ncounters; i++)
        write_number(j, st->counter_names[i], st->counters[i]);
    kap_json_object_end(j);
}

/* Writes the node's field values of one `kind` as the member `key`, if there are any. For KAP_EXPLANATION_LOWEST each
 * field is a pair [lowest,highest]; the highest value is the next item of `values`. */
static void write_fields(struct kap_json *j, const char *key, const struct kap_graph_node *n,
                         enum kap_explanation_kind kind, const struct kap_explanation_values *values)
{
    bool any = false;
    for (size_t i = 0; i < values->n; i++) {
        const struct kap_explanation_value *v = &values->v[i];
        if (v->node != n || !v->field || v->kind != kind || (kind == KAP_EXPLANATION_LOWEST && i + 1 == values->n))
            continue;
        if (!any)
            kap_json_member_object(j, key);
        any = true;
        kap_json_keyn(j, kap_sym_str(v->field));
        if (kind == KAP_EXPLANATION_LOWEST) {
            kap_json_array(j);
            kap_json_f64(j, v->v);
            kap_json_f64(j, v[1].v);
            kap_json_array_end(j);
        } else {
            kap_json_f64(j, v->v);
        }
    }
    if (any)
        kap_json_object_end(j);
}

/* Writes what the node had emitted at the time in question. */
static void write_values(struct kap_json *j, const struct kap_graph_node *n,
                         const struct kap_explanation_values *values)
{
    write_fields(j, "values", n, KAP_EXPLANATION_FIELD, values);
    write_fields(j, "ranges", n, KAP_EXPLANATION_LOWEST, values);
    for (size_t i = 0; i < values->n; i++)
        if (values->v[i].node == n && !values->v[i].field)
            write_number(j, "points", llround(values->v[i].v));
}

static void write_node(struct kap_json *j, const struct kap_node_stats *st, const struct kap_node_reason *reasons,
                       const struct kap_explanation_values *values)
{
    const struct kap_graph_node *n = st->node;
    const struct kap_node_run *run = n->type->run;
    kap_json_object(j);
    kap_json_member_cstr(j, "node", n->name);
    kap_json_member_cstr(j, "kind", n->type->kind);
    kap_json_member_array(j, "parents");
    for (size_t i = 0; i < n->nparents; i++)
        kap_json_cstr(j, n->parents[i]->name);
    kap_json_array_end(j);
    if (n->edge != KAP_EDGE_NONE)
        kap_json_member_cstr(j, "emits", n->edge == KAP_EDGE_BATCH ? "batches" : "points");
    if (n->line) {
        write_number(j, "line", n->line);
        write_number(j, "character", n->character);
    }
    write_values(j, n, values);
    write_number(j, "in", st->collected);
    write_number(j, "out", st->nedges > 0 ? st->edges[0].processed : 0); /* All children receive the same messages. */
    kap_json_member_array(j, "dropped");
    /* A node without children emits nothing, which does not count as dropping. */
    int64_t dropped = st->nedges > 0 && run->drop_reason ? st->collected - st->edges[0].processed - st->errors : 0;
    /* Subtract the drops that have their own reason. Those count points, so this does not work for batches. */
    if (n->nparents && n->parents[0]->edge != KAP_EDGE_BATCH)
        for (size_t k = 0; k < KAP_NODE_REASONS; k++)
            dropped -= reasons[KAP_REASONS_DROPPED + k].count;
    if (dropped > 0)
        write_count(j, dropped, "why", run->drop_reason);
    write_reasons(j, reasons + KAP_REASONS_DROPPED, "why");
    kap_json_array_end(j);
    write_reason_list(j, "late", reasons + KAP_REASONS_LATE, "why");
    kap_json_member_cstr(j, "holds", st->nedges > 0 ? run->wait_reason : NULL);
    write_reason_list(j, "errors", reasons + KAP_REASONS_ERRORS, "error");
    write_number(j, "groups", st->working_cardinality);
    write_number(j, "bytes", st->bytes);
    write_number(j, "cpu_ns", st->cpu_ns);
    write_counters(j, st);
    write_edges(j, st);
    kap_json_object_end(j);
}

enum kap_status kap_engine_explain(struct kap_engine *e, struct kap_str id, const struct kap_explain *question,
                                   kap_explain_fn add, void *ctx, struct kap_json *j, struct kap_error *err)
{
    struct gathered g = { .question = question };
    struct kap_task_stats stats;
    struct kap_graph *graph;
    KAP_TRY(kap_engine_with_task(e, id, gather, &g, err));
    enum kap_status st = kap_engine_task_stats(e, id, &stats, &graph, err);
    if (st == KAP_OK && graph == g.graph) {
        kap_json_object(j);
        kap_json_member_array(j, "nodes");
        for (size_t i = 0; i < stats.n; i++)
            write_node(j, &stats.nodes[i], g.reasons[stats.nodes[i].node->index], &g.values);
        kap_json_array_end(j);
        if (add)
            add(ctx, graph, j);
        if (g.backfilled_from_ns)
            kap_json_member_time(j, "filled_from", g.backfilled_from_ns);
        if (g.why.n)
            kap_json_member_raw(j, "why", kap_buf_str(&g.why));
        kap_json_object_end(j);
    } else if (st == KAP_OK) {
        st = kap_fail(err, KAP_ESTATE, "task '%.*s' was started anew meanwhile", KAP_STR_ARG(id));
    }
    gathered_done(&g);
    if (st == KAP_OK || st == KAP_ESTATE) {
        kap_task_stats_done(&stats);
        kap_graph_unref(graph);
    }
    return st;
}
