/* Determines which fields an alert node reads, by analysing its expressions and templates. Windows above the node then
 * need not store the others. The file also has the accessors of alert_fields.h; its other functions are declared in
 * alert_impl.h. */
#include "stream/nodes/alert/alert_fields.h"

#include "base/memory/mem.h"
#include "stream/nodes/alert/alert_impl.h"

#include <ctype.h>

void kap_alert_limit_fields(struct kap_graph_node *alert, const struct kap_columns *handler_columns)
{
    ((struct config *)alert->config)->event_columns = handler_columns;
}

struct kap_str kap_alert_category(const struct kap_graph_node *alert)
{
    return ((const struct config *)alert->config)->category;
}

struct kap_str kap_alert_topic(const struct kap_graph_node *alert)
{
    return ((const struct config *)alert->config)->topic;
}

struct kap_str kap_alert_mistaken_topic(const struct kap_graph_node *alert)
{
    return ((const struct config *)alert->config)->mistaken_topic;
}

void alert_visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                             void *ctx)
{
    const struct config *cfg = node->config;
    for (int l = KAP_LEVEL_INFO; l < LEVELS; l++) {
        if (cfg->levels[l])
            fn(ctx, cfg->levels[l]);
        if (cfg->resets[l])
            fn(ctx, cfg->resets[l]);
    }
    if (cfg->when)
        fn(ctx, cfg->when);
}

/* Returns the field name at the beginning of `text`, which is the part of a template after ".Fields". The name may be
 * written as `.name` or as ` "name"`. Returns "" if the text begins with something else. */
static struct kap_str parse_field_name(struct kap_str text)
{
    size_t n = 1;
    if (text.n && text.p[0] == '.') {
        while (n < text.n && (isalnum((unsigned char)text.p[n]) || text.p[n] == '_' || (text.p[n] & 0x80)))
            n++;
        return kap_strn(text.p + 1, n - 1);
    }
    text = kap_str_trim(text);
    while (n < text.n && text.p[n] != '"' && text.p[n] != '\\')
        n++;
    return n < text.n && text.p[0] == '"' && text.p[n] == '"' ? kap_strn(text.p + 1, n - 1) : KAP_STR("");
}

/* Adds the fields that a template reads. Any use of .Fields without a constant name may read all of them. */
static void add_template_fields(struct kap_columns *c, struct kap_str text)
{
    static const char word[] = ".Fields";
    const char *at;
    while (text.n && (at = memmem(text.p, text.n, word, sizeof word - 1)) != NULL) {
        at += sizeof word - 1;
        text = kap_strn(at, text.n - (size_t)(at - text.p));
        const struct kap_str name = parse_field_name(text);
        if (name.n)
            kap_columns_add(c, kap_sym(name));
        else
            c->all = true;
    }
}

static void add_expression_fields(void *ctx, const struct kap_expr *e)
{
    kap_columns_add_expr(ctx, e);
}

void alert_add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct config *cfg = node->config;
    c->tags = true;
    c->all |= !cfg->event_columns || cfg->event_columns->all;
    if (c->all)
        return;
    for (size_t i = 0; i < cfg->event_columns->n; i++)
        kap_columns_add(c, cfg->event_columns->names[i]);
    alert_visit_expressions(node, add_expression_fields, c);
    add_template_fields(c, cfg->message);
    add_template_fields(c, cfg->details);
    kap_columns_below(node, c);
}

/* Walks from the alert up to the sources, and collects the fields that the nodes on the way read. A node without
 * expressions may compute its results from any field. */
bool alert_reads_response(const struct kap_graph_node *alert)
{
    KAP_AUTO_FREE bool *is_above = KAP_ARRAY(bool, alert->graph->n);
    struct kap_columns read = { 0 };
    bool reads = false;
    is_above[alert->index] = true;
    for (size_t i = alert->index + 1; i-- > 0 && !reads;) {
        const struct kap_graph_node *node = alert->graph->nodes[i];
        const struct kap_node_run *run = node->type->run;
        if (!is_above[i] || !run)
            continue;
        for (size_t k = 0; k < node->nparents; k++)
            is_above[node->parents[k]->index] = true;
        if (run->response_field)
            reads = run->response_field(node).n > 0 && kap_columns_has(&read, kap_sym(run->response_field(node)));
        else if (run->expressions)
            run->expressions(node, add_expression_fields, &read);
        else
            read.all = true;
    }
    kap_columns_done(&read);
    return reads;
}
