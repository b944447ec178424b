/* Writes a task's graph as JSON, and computes each node's lineage (json.h). The lineage is a hash of the node's type,
 * arguments and properties, and of its parents' lineages. It recognises an unchanged node after its script is edited,
 * so that the node can keep its state.
 *
 * Plain properties are read from the config struct, which holds the settings of the node or handler. All other
 * arguments come from the method calls that bind.c has recorded in the node. */
#include "lang/pipeline/json.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/lambda/regex.h"
#include "lang/pipeline/bind.h"
#include "lang/pipeline/handler.h"

static void write_lambda(struct kap_json *j, const struct kap_expr *e)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_expr_format(&text, e);
    kap_json_str(j, kap_buf_str(&text));
}

static void write_strings(struct kap_json *j, const struct kap_strings *s)
{
    kap_json_array(j);
    for (size_t i = 0; i < s->n; i++)
        kap_json_str(j, s->v[i]);
    kap_json_array_end(j);
}

static void write_args(struct kap_json *j, const struct kap_arg *args, size_t nargs);

static void write_value(struct kap_json *j, const struct kap_value *v)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    switch (v->type) {
    case KAP_FLOAT: kap_json_f64(j, v->f); return;
    case KAP_INT: kap_json_i64(j, v->i); return;
    case KAP_BOOL: kap_json_bool(j, v->b); return;
    case KAP_STRING: kap_json_str(j, v->s); return;
    case KAP_TIME: kap_json_time(j, v->i); return;
    case KAP_REGEX: kap_json_str(j, kap_regex_pattern(v->re)); return;
    case KAP_DURATION:
        kap_duration_format_influx(&text, v->i);
        kap_json_str(j, kap_buf_str(&text));
        return;
    case KAP_MISSING: break;
    }
    kap_json_null(j);
}

static void write_arg(struct kap_json *j, const struct kap_arg *a)
{
    switch (a->kind) {
    case KAP_ARG_LAMBDA: write_lambda(j, a->lambda); return;
    case KAP_ARG_NODE: kap_json_cstr(j, a->node->name); return;
    case KAP_ARG_STAR: kap_json_cstr(j, "*"); return;
    case KAP_ARG_LIST: write_args(j, a->list, a->nlist); return;
    case KAP_ARG_VALUE:
    case KAP_ARG_FIELD: write_value(j, &a->value); return;
    case KAP_ARG_TIME:
        kap_json_array(j);
        write_value(j, &a->value);
        write_value(j, &(struct kap_value){ .type = KAP_DURATION, .i = a->offset_ns });
        kap_json_array_end(j);
        return;
    }
}

static void write_args(struct kap_json *j, const struct kap_arg *args, size_t nargs)
{
    kap_json_array(j);
    for (size_t i = 0; i < nargs; i++)
        write_arg(j, &args[i]);
    kap_json_array_end(j);
}

/* Returns true if the call is one of those that `handler` selects:
 * - An index into the node's handlers selects the calls on that handler.
 * - KAP_BIND_DATA selects all calls on the node itself.
 * - -1 does so too, but leaves out the calls on an alert node that bind.c records with KAP_BIND_DATA. These are the
 *   ones after a KAP_PROP_FLAG or KAP_PROP_CALL property, such as all(), up to the next handler. */
static bool is_call_on(const struct kap_graph_call *c, int handler)
{
    return c->handler == handler || (handler == KAP_BIND_DATA && c->handler < 0);
}

/* Writes the property `p` as a list with the arguments of each of its calls. Writes nothing if it was never called. */
static void write_property_calls(struct kap_json *j, const struct kap_prop *p, const struct kap_graph_call *calls,
                                 int handler)
{
    bool any = false;
    for (const struct kap_graph_call *c = calls; c; c = c->next) {
        if (c->prop != p || !is_call_on(c, handler))
            continue;
        if (!any)
            kap_json_member_array(j, p->name);
        any = true;
        write_args(j, c->args, c->nargs);
    }
    if (any)
        kap_json_array_end(j);
}

/* Writes the name and value of a property that is a plain member of `config`. An unset lambda is left out. */
static void write_plain_property(struct kap_json *j, const struct kap_prop *p, const void *config)
{
    const void *m = (const char *)config + p->offset;
    if (p->kind == KAP_PROP_LAMBDA && !*(const struct kap_expr *const *)m)
        return;
    kap_json_key(j, p->name);
    switch (p->kind) {
    case KAP_PROP_INT: kap_json_i64(j, *(const int64_t *)m); break;
    case KAP_PROP_DURATION:
        write_value(j, &(struct kap_value){ .type = KAP_DURATION, .i = *(const int64_t *)m });
        break;
    case KAP_PROP_FLOAT: kap_json_f64(j, *(const double *)m); break;
    case KAP_PROP_STRING: kap_json_str(j, *(const struct kap_str *)m); break;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: kap_json_bool(j, *(const bool *)m); break;
    case KAP_PROP_LAMBDA: write_lambda(j, *(const struct kap_expr *const *)m); break;
    default: write_strings(j, m); break;
    }
}

/* Writes the "arguments" of the method that created the node (if `handler` is -1) or one of its handlers. */
static void write_creation_args(struct kap_json *j, const struct kap_graph_node *n, int handler)
{
    for (const struct kap_graph_call *c = n->calls; c; c = c->next) {
        if (c->prop || c->handler != handler)
            continue;
        kap_json_key(j, "arguments");
        write_args(j, c->args, c->nargs);
    }
}

/* Writes the "properties" of a node or handler, without secrets. `config` is the struct that `props` describes.
 * `handler` selects the recorded calls, as in is_call_on(). */
static void write_properties(struct kap_json *j, const struct kap_graph_node *n, int handler,
                             const struct kap_prop *props, const void *config)
{
    kap_json_member_object(j, "properties");
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        if (!p->name || p->secret)
            continue;
        if (kap_prop_is_call(p))
            write_property_calls(j, p, n->calls, handler);
        else
            write_plain_property(j, p, config);
    }
    if (handler < 0 && n->quiet)
        kap_json_member_bool(j, "quiet", true);
    kap_json_object_end(j);
}

static void write_handlers(struct kap_json *j, const struct kap_graph_node *n)
{
    kap_json_member_array(j, "handlers");
    for (size_t i = 0; i < n->nhandlers; i++) {
        kap_json_object(j);
        kap_json_member_cstr(j, "type", n->handlers[i].type->method);
        write_creation_args(j, n, (int)i);
        write_properties(j, n, (int)i, n->handlers[i].type->props, n->handlers[i].options);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void write_node(struct kap_json *j, const struct kap_graph_node *n)
{
    kap_json_object(j);
    kap_json_member_i64(j, "id", n->id);
    kap_json_member_cstr(j, "type", n->type->kind);
    kap_json_member_cstr(j, "name", n->name);
    write_creation_args(j, n, -1);
    write_properties(j, n, KAP_BIND_DATA, n->type->props, n->config);
    if (n->type->has_handlers)
        write_handlers(j, n);
    kap_json_object_end(j);
}

void kap_graph_json(const struct kap_graph *g, struct kap_json *j)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    kap_json_object(j);
    kap_json_member_array(j, "nodes");
    for (size_t i = 0; i < g->n; i++)
        write_node(j, sorted[i]);
    kap_json_array_end(j);
    kap_json_member_array(j, "edges");
    for (size_t i = 0; i < g->n; i++) {
        for (size_t c = 0; c < sorted[i]->nchildren; c++) {
            kap_json_object(j);
            kap_json_member_i64(j, "parent", sorted[i]->id);
            kap_json_member_i64(j, "child", sorted[i]->children[c]->id);
            kap_json_object_end(j);
        }
    }
    kap_json_array_end(j);
    kap_json_object_end(j);
}

void kap_graph_compute_lineages(struct kap_graph *g)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (size_t i = 0; i < g->n; i++) {
        struct kap_graph_node *n = g->nodes[sorted[i]->index];
        struct kap_json j;
        kap_buf_reset(&b);
        kap_json_init(&j, &b, false);
        kap_json_object(&j);
        kap_json_member_cstr(&j, "type", n->type->kind);
        /* The arguments of a node with several parents are the names of those parents, which an edit may change. */
        if (n->nparents <= 1)
            write_creation_args(&j, n, -1);
        if (!n->type->survives_edits)
            write_properties(&j, n, -1, n->type->props, n->config);
        kap_json_member_array(&j, "parents");
        for (size_t p = 0; p < n->nparents && !n->type->survives_edits; p++)
            kap_json_u64(&j, n->parents[p]->lineage);
        kap_json_array_end(&j);
        kap_json_object_end(&j);
        n->lineage = kap_str_hash(kap_buf_str(&b));
    }
}
