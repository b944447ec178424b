/* Builds the texts that explain an event in a notification (see alert_facts.h). It evaluates the condition of the
 * event's level again with the event's fields. That happens when the notification is sent, so events need not carry the
 * result. */
#include "stream/nodes/alert/alert_facts.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/tick/tick.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/alert/alert_impl.h"
#include "stream/nodes/alert/measure.h"
#include "stream/nodes/deadman/stats.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/prometheus_rule/rule.h"
#include "stream/nodes/sideload/sideload.h"
#include "stream/nodes/transforms/default.h"
#include "stream/nodes/transforms/state_tracking.h"
#include "stream/runtime/columns.h"

#include <assert.h>
#include <math.h>

/* Returns the alert node with this name, or NULL. If the graph has only one alert node, the name is ignored, because an
 * edit of the script since the event may have changed the number in it. */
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

/* Appends the event's fields that the condition reads, for example "status is down, code is 503". */
static void write_fields(const struct kap_expr *condition, const struct kap_event *ev, struct kap_buf *out)
{
    struct kap_columns read = { 0 };
    kap_columns_add_expr(&read, condition);
    for (size_t i = 0; i < ev->nfields; i++) {
        const struct kap_value *v = &ev->fields[i].v;
        if (!kap_columns_has(&read, ev->fields[i].key) ||
            (v->type != KAP_FLOAT && v->type != KAP_INT && v->type != KAP_BOOL && v->type != KAP_STRING))
            continue;
        kap_buf_addf(out, "%s%s is ", out->n ? ", " : "", ev->fields[i].key->s);
        if (v->type == KAP_FLOAT)
            kap_measure_write_number(v->f, NAN, out);
        else if (v->type == KAP_INT)
            kap_buf_addf(out, "%lld", (long long)v->i);
        else
            kap_buf_add(out, v->type == KAP_STRING ? v->s : kap_str(v->b ? "true" : "false"));
    }
    kap_columns_done(&read);
}

/* Returns the interval of the deadman() that created this alert node, or 0 if it is an ordinary alert. A deadman is
 * recognized by its derivative node, which has no line in the script. */
static int64_t find_deadman_interval(const struct kap_graph_node *alert)
{
    const struct kap_graph_node *rate = alert->parents[0];
    if (rate->type != &kap_node_derivative || rate->line != 0)
        return 0;
    return kap_stats_interval(rate->parents[0]);
}

/* Returns the function node, such as mean(), whose result reaches the alert in `field` under the function's own name.
 * Returns NULL if there is none. */
static const struct kap_reduce_config *find_function(const struct kap_graph_node *alert, struct kap_str field)
{
    const struct kap_graph_node *n = alert->parents[0];
    while (n->type->run == &kap_tracking_run || n->type == &kap_node_where || n->type == &kap_node_alert)
        n = n->parents[0];
    const struct kap_reduce_config *c = n->type->props == kap_reduce_props ? n->config : NULL;
    return c && kap_str_eq(field, c->as) && kap_str_is(field, n->type->name) ? c : NULL;
}

/* Appends what the comparison measures, for example "used is ". Names that the user has not chosen do not say that, so
 * "mean" becomes "mean of used", and a deadman's "emitted" becomes "the number of points in 5m". */
static void write_subject(const struct kap_graph_node *alert, const struct kap_comparison *c, struct kap_buf *out)
{
    const struct kap_str field = c->measured->kind == KAP_EXPR_REFERENCE ? c->measured->name : KAP_STR("");
    const int64_t interval_ns = kap_str_is(field, "emitted") ? find_deadman_interval(alert) : 0;
    const struct kap_reduce_config *function = find_function(alert, field);
    if (interval_ns) {
        kap_buf_adds(out, "the number of points in ");
        kap_duration_format_influx(out, interval_ns);
    } else {
        kap_comparison_write_name(c, out);
    }
    if (function)
        kap_buf_addf(out, " of %.*s", KAP_STR_ARG(function->field));
    kap_buf_adds(out, " is ");
}

/* Appends the measured value, for example "used is 97". If no comparison of numbers decides the condition, it appends
 * the fields that the condition reads. */
static void write_value(const struct kap_graph_node *alert, const struct kap_measure *m, const struct kap_event *ev,
                        struct kap_buf *out)
{
    if (!m->comparison.e) {
        write_fields(m->condition, ev, out);
        return;
    }
    write_subject(alert, &m->comparison, out);
    kap_measure_write_number(m->comparison.value, m->comparison.limit, out);
}

/* Appends " and CONDITION" for each condition on fields that `e` requires together with its subexpression `shown`.
 * Returns false if `shown` is not a part of `e`. */
static bool write_other_conditions(const struct kap_expr *e, const struct kap_expr *shown, const struct kap_event *ev,
                                   struct kap_buf *out)
{
    if (e->kind != KAP_EXPR_BINARY || (e->op != KAP_OP_AND && e->op != KAP_OP_OR))
        return e == shown;
    const bool is_left = write_other_conditions(e->left, shown, ev, out);
    if (!is_left && !write_other_conditions(e->right, shown, ev, out))
        return false;
    const struct kap_expr *other = is_left ? e->right : e->left;
    KAP_AUTO_BUF struct kap_buf fields = { 0 };
    write_fields(other, ev, &fields);
    if (e->op == KAP_OP_AND && fields.n) {
        kap_buf_adds(out, " and ");
        kap_expr_format(out, other);
    }
    return true;
}

/* Appends a condition in words, for example "used is more than 90 for 5m". */
static void write_condition(const struct kap_graph_node *alert, const struct kap_measure *m, const struct kap_event *ev,
                            struct kap_buf *out)
{
    if (m->comparison.e) {
        write_subject(alert, &m->comparison, out);
        kap_comparison_write_limit(&m->comparison, out);
        (void)write_other_conditions(m->condition, m->comparison.e, ev, out);
    } else {
        kap_expr_format(out, m->condition);
    }
    kap_measure_write_timer(m, out);
}

/* Returns the level whose condition describes the event. For a recovery that is the level that has ended, or the next
 * higher one that has a condition. */
static enum kap_level choose_level(const struct config *c, const struct kap_event *ev)
{
    if (ev->level != KAP_LEVEL_OK)
        return ev->level;
    int level = (int)ev->previous;
    while (level < KAP_LEVEL_CRITICAL && !c->levels[level])
        level++;
    return (enum kap_level)level;
}

/* Returns whether a template equals a deadman's default, in which `placeholder` has become `value`. */
static bool is_deadman_default(struct kap_str source, struct kap_str pattern, const char *placeholder,
                               const char *value)
{
    const char *at = strstr(pattern.p, placeholder);
    assert(at);
    KAP_AUTO_FREE char *expanded = kap_asprintf("%.*s%s%s", (int)(at - pattern.p), pattern.p, value,
                                                at + strlen(placeholder));
    return kap_str_is(source, expanded);
}

/* Changes the facts of a deadman with the built-in message, which counts as no message. Its report says "no data for
 * 5m" instead of a rate, and names the task and the group instead of a node. */
static void describe_deadman(const struct kap_graph_node *alert, const struct kap_measure *m,
                             const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret)
{
    const struct config *c = alert->config;
    const int64_t interval_ns = find_deadman_interval(alert);
    KAP_AUTO_BUF struct kap_buf in_script = { 0 }, shown = { 0 };
    kap_duration_format_go(&in_script, interval_ns);
    if (!interval_ns || !is_deadman_default(c->message, kap_deadman_default.message, "INTERVAL", in_script.p))
        return;
    ret->has_message = false;
    const struct kap_graph_node *watched = kap_stats_source(alert->parents[0]->parents[0]);
    if (is_deadman_default(c->id, kap_deadman_default.id, "NODE_NAME", watched->name))
        ret->headline = ev->tags->n ? kap_str(kap_arena_printf(arena, "%.*s (%.*s)", KAP_STR_ARG(ev->task),
                                                               KAP_STR_ARG(ev->group)))
                                    : ev->task;
    kap_duration_format_influx(&shown, interval_ns);
    if (m->comparison.e && ev->level != KAP_LEVEL_OK && m->comparison.value == 0)
        ret->value = kap_str(kap_arena_printf(arena, "no data for %s", shown.p));
    else if (m->comparison.e && ev->level == KAP_LEVEL_OK && m->comparison.limit == 0)
        ret->value = KAP_STR("data arrive again");
}

/* Copies the templates of the alert node, and the annotations of a rule node above it. */
static void copy_templates(const struct kap_graph_node *alert, struct kap_arena *arena, struct kap_rule_facts *ret)
{
    const struct config *c = alert->config;
    ret->id_template = kap_arena_str(arena, c->id);
    ret->message_template = kap_arena_str(arena, c->message);
    if (alert->parents[0]->type != &kap_node_rule)
        return;
    const struct kap_rule_entries all = ((const struct kap_rule_config *)alert->parents[0]->config)->annotations;
    ret->annotations = KAP_ARENA_ARRAY(arena, struct kap_tag, all.n + 1);
    ret->nannotations = all.n;
    for (size_t i = 0; i < all.n; i++)
        ret->annotations[i] = (struct kap_tag){ all.v[i].key, kap_arena_str(arena, all.v[i].val) };
}

/* Returns whether a sideload() or default() above the node has supplied a tag or field. The search ends at a join or
 * union, whose other parents could have supplied it from the data. */
static bool is_site_value(const struct kap_graph_node *node, const struct kap_sym *key, struct kap_str value,
                          bool is_tag)
{
    for (; node->nparents == 1; node = node->parents[0])
        if ((node->type == &kap_node_sideload && kap_sideload_sets_key(node, key, is_tag)) ||
            (node->type == &kap_node_default && kap_default_has_text(node, value, is_tag)))
            return true;
    return false;
}

static void list_site_values(const struct kap_graph_node *alert, const struct kap_event *ev, struct kap_arena *arena,
                             struct kap_rule_facts *ret)
{
    const size_t ntags = ev->tags ? ev->tags->n : 0;
    ret->site_values = KAP_ARENA_ARRAY(arena, struct kap_str, ntags + ev->nfields + 1);
    for (size_t i = 0; i < ntags; i++)
        if (is_site_value(alert, ev->tags->v[i].key, ev->tags->v[i].val, true))
            ret->site_values[ret->nsite_values++] = ev->tags->v[i].val;
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING && is_site_value(alert, ev->fields[i].key, ev->fields[i].v.s, false))
            ret->site_values[ret->nsite_values++] = ev->fields[i].v.s;
}

void kap_alert_find_facts(const struct kap_graph *g, const struct kap_event *ev, struct kap_arena *arena,
                          struct kap_rule_facts *ret)
{
    const struct kap_graph_node *node = find_node(g, ev->node);
    if (!node)
        return;
    if (ret->wants_templates) {
        copy_templates(node, arena, ret);
        list_site_values(node, ev, arena, ret);
        return;
    }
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
    write_value(node, &m, ev, &value);
    kap_buf_adds(&rule, "alerts if ");
    write_condition(node, &m, ev, &rule);
    if (c->resets[level]) {
        const struct kap_measure reset = kap_measure_find(node, &point, c->resets[level]);
        kap_buf_adds(&rule, ", until ");
        write_condition(node, &reset, ev, &rule);
    }
    ret->value = kap_arena_str(arena, kap_buf_str(&value));
    ret->rule = kap_arena_str(arena, kap_buf_str(&rule));
    describe_deadman(node, &m, ev, arena, ret);
}
