/* Implements the rules of rule.h, which describe an alert node to the alert table. It derives their parts from the
 * task's graph, and encodes them in the string that is interned. */
#include "alerts/state/events/rule.h"

#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/pipeline/graph.h"

/* Returns the value of the node's string property with this name, or an empty string. */
static struct kap_str get_string_property(const struct kap_graph_node *node, const char *name)
{
    for (const struct kap_prop *p = node->type ? node->type->props : NULL; p && p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_STRING && strcmp(p->name, name) == 0)
            return *(const struct kap_str *)(const void *)((const char *)node->config + p->offset);
    return KAP_STR("");
}

struct kap_str kap_rule_get_topic(const struct kap_graph_node *alert)
{
    return get_string_property(alert, "topic");
}

/* Calls `fn` once for each node from which data reaches this one. Parents have lower indexes than their children, so
 * one backward pass finds them all. */
static void for_each_ancestor(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_graph_node *n),
                              void *ctx)
{
    const struct kap_graph *g = node->graph;
    KAP_AUTO_FREE bool *is_above = KAP_ARRAY(bool, g->n + 1);
    for (size_t i = node->index + 1; i-- > 0 && i < g->n;) {
        const struct kap_graph_node *n = g->nodes[i];
        if (is_above[i])
            fn(ctx, n);
        for (size_t k = 0; (is_above[i] || n == node) && k < n->nparents; k++)
            is_above[n->parents[k]->index] = true;
    }
}

/* Adds the node's lineage to the hash at `ctx`, if the node selects or groups data. The lineage is a hash of the node
 * and its ancestors. */
static void add_selection(void *ctx, const struct kap_graph_node *n)
{
    static const char *const selecting[] = { "from", "query", "queryFlux", "queryProm", "rule", "where", "groupBy" };
    if (n->type->name && strcmp(n->type->name, "queryProm") == 0 && n->children[0]->type->survives_edits)
        /* The query of a Prometheus rule is left out, because the rule ends its alerts itself when its expression
         * changes. */
        return;
    for (size_t i = 0; i < KAP_COUNT(selecting) && n->type->name; i++)
        if (strcmp(n->type->name, selecting[i]) == 0)
            *(uint64_t *)ctx += n->lineage;
}

struct kap_rule_hashes kap_rule_compute_hashes(const struct kap_graph_node *alert)
{
    struct kap_rule_hashes h = {
        mix_hash(kap_str_hash(get_string_property(alert, "id")), kap_str_hash(kap_rule_get_topic(alert))) | 1
    };
    for_each_ancestor(alert, add_selection, &h.selection);
    return h;
}

uint64_t kap_rule_hash_watched(const struct kap_graph_node *alert)
{
    const struct kap_graph *g = alert->graph;
    const struct kap_graph_node *root = alert;
    while (root->nparents)
        root = root->parents[0];
    if (!root->watched)
        return 0;
    uint64_t hash = root->watched->lineage;
    for (size_t i = 0; i < g->ndbrps; i++)
        hash += mix_hash(kap_str_hash(g->dbrps[i].db), kap_str_hash(g->dbrps[i].rp));
    return hash | 1;
}

/* Raises the maximum at `ctx` to the node's longest duration property. */
static void update_longest_duration(void *ctx, const struct kap_graph_node *n)
{
    int64_t *longest_ns = ctx;
    for (const struct kap_prop *p = n->type->props; p && p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_DURATION)
            *longest_ns = KAP_MAX(*longest_ns, *(const int64_t *)(const void *)((const char *)n->config + p->offset));
}

int64_t kap_rule_get_max_gap(const struct kap_graph_node *alert)
{
    int64_t longest_ns = 0;
    for_each_ancestor(alert, update_longest_duration, &longest_ns);
    return 2 * KAP_MIN(longest_ns, 365 * 24 * KAP_HOUR);
}

void kap_rule_add_inhibit(struct kap_buf *inhibits, struct kap_str category, struct kap_strings tags)
{
    KAP_AUTO_BUF struct kap_buf keys = { 0 };
    for (size_t i = 0; i < tags.n; i++)
        kap_add_str(&keys, tags.v[i]);
    kap_add_str(inhibits, category);
    kap_add_str(inhibits, kap_buf_str(&keys));
}

bool kap_rule_next_inhibit(struct kap_str *inhibits, struct kap_inhibit *ret)
{
    struct kap_reader r = { .in = *inhibits };
    ret->category = kap_get_bytes(&r, "category");
    ret->tags = kap_get_bytes(&r, "tags");
    *inhibits = r.in;
    return !r.bad;
}

const struct kap_sym *kap_rule_intern(const struct kap_alert_rule *r)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str texts[] = { r->task, r->node, r->run, r->topic, r->inhibits };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_add_str(&b, texts[i]);
    kap_add_le64(&b, r->hashes.naming);
    kap_add_le64(&b, r->hashes.selection);
    if (r->watched)
        kap_add_le64(&b, r->watched);
    return kap_sym(kap_buf_str(&b));
}

struct kap_alert_rule kap_rule_read(const struct kap_sym *rule)
{
    struct kap_reader in = { .in = kap_sym_str(rule) };
    struct kap_alert_rule r;
    struct kap_str *const texts[] = { &r.task, &r.node, &r.run, &r.topic, &r.inhibits };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        *texts[i] = kap_get_bytes(&in, "rule");
    r.hashes.naming = kap_get_le64(&in, "number");
    r.hashes.selection = kap_get_le64(&in, "number");
    r.watched = in.in.n ? kap_get_le64(&in, "number") : 0;
    return r;
}

/* Sets the flag at `ctx` if the node has the property delete(TRUE), as a barrier may. */
static void check_deletes_groups(void *ctx, const struct kap_graph_node *n)
{
    for (const struct kap_prop *p = n->type->props; p && p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_BOOL && strcmp(p->name, "delete") == 0)
            *(bool *)ctx |= *(const bool *)(const void *)((const char *)n->config + p->offset);
}

bool kap_rule_deletes_groups(const struct kap_graph_node *alert)
{
    bool deletes = false;
    for_each_ancestor(alert, check_deletes_groups, &deletes);
    return deletes;
}
