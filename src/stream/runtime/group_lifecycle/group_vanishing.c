/* Implements [task] end-vanished-alerts. A group has *vanished* if it has been silent for an hour and for ten of its
 * intervals while its host reports, as when a volume is unmounted. Its alerts then end, but its state stays.
 *
 * Devices behind one host may have different clocks, so the timestamps of two groups are never compared. Instead each
 * host has a *clock* that advances by the gaps within its groups. It stands still while the whole host is silent.
 * group_records.h describes the functions. */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "stream/runtime/plan.h"

enum { VANISHED_REPORTS = 10 };

struct host {
    int64_t clock_ns;
    /* None of the host's groups needs a decision before this time of its clock. */
    int64_t due_ns;
    /* The list is never empty, and its groups have the host's name. */
    LIST_HEAD(record_list, record) records;
};

static struct host *find_host(const struct tracker *t, struct kap_str name)
{
    const uint64_t hash = kap_str_hash(name);
    struct host *host;
    for (size_t at = 0; (host = kap_table_match(&t->hosts, hash, &at));)
        if (kap_str_eq(kap_lifecycle_get_host(get_group(LIST_FIRST(&host->records))), name))
            return host;
    return NULL;
}

/* Returns whether no node above the source can have dropped points. */
static bool sees_all_points(const struct kap_graph_node *source)
{
    const struct kap_graph_node *node = source->parents[0];
    for (; node->nparents == 1; node = node->parents[0]) {
        const struct kap_node_run *run = node->type->run;
        if (!run->grouping && (run->drop_reason || run->expressions || run->needs_field))
            return false;
    }
    return node == source->graph->nodes[0];
}

void kap_vanishing_add(struct kap_node *n, struct record *r)
{
    struct tracker *t = n->state;
    struct vanishing *v = r->vanishing;
    const struct kap_group *g = get_group(r);
    const struct kap_str name = kap_lifecycle_get_host(g);
    if (name.n == 0 || g->tags->n + g->dims->by_name < 2 || !sees_all_points(n->instance->nodes[r->source].gn))
        return;
    v->host = find_host(t, name);
    if (!v->host) {
        v->host = kap_small_calloc(sizeof *v->host);
        kap_table_add(&t->hosts, kap_str_hash(name), v->host);
    }
    LIST_INSERT_HEAD(&v->host->records, r, vanishing->link);
    if (!v->seen_ns)
        v->seen_ns = v->host->clock_ns ? v->host->clock_ns : KAP_MINUTE + r->last_ns % KAP_MINUTE;
    v->host->clock_ns = KAP_MAX(v->host->clock_ns, v->seen_ns);
}

void kap_vanishing_remove(struct kap_node *n, struct record *r)
{
    struct tracker *t = n->state;
    struct host *host = r->vanishing->host;
    if (!host)
        return;
    LIST_REMOVE(r, vanishing->link);
    if (!LIST_EMPTY(&host->records))
        return;
    kap_table_remove(&t->hosts, kap_str_hash(kap_lifecycle_get_host(get_group(r))), host);
    kap_small_free(host);
}

/* Returns when the group becomes overdue, or vanishes if it is. The second step is for a host that returns from an
 * outage: all its groups are overdue, and need time to report. A group with a single report may be a daily job. */
static int64_t get_due_time(const struct tracker *t, const struct record *r)
{
    const struct vanishing *v = r->vanishing;
    if (!r->interval_ns)
        return INT64_MAX;
    if (v->overdue_ns)
        return round_up_to_minute(v->overdue_ns + KAP_MAX(2 * r->interval_ns, KAP_MINUTE));
    return round_up_to_minute(v->seen_ns + KAP_MAX(VANISHED_REPORTS * r->interval_ns, KAP_MAX(KAP_HOUR, t->period_ns)));
}

bool kap_vanishing_is_due(const struct record *r, int64_t gap_ns)
{
    return r->vanishing->host && r->vanishing->seen_ns + gap_ns >= r->vanishing->host->due_ns;
}

void kap_vanishing_note(const struct tracker *t, struct record *r, int64_t gap_ns)
{
    struct vanishing *v = r->vanishing;
    if (!v->host)
        return;
    v->seen_ns = v->host->clock_ns = KAP_MAX(v->host->clock_ns, KAP_MIN(v->seen_ns + gap_ns, TIME_MAX_NS));
    v->overdue_ns = 0;
    const int64_t due_ns = get_due_time(t, r);
    v->host->due_ns = KAP_MIN(v->host->due_ns, due_ns);
}

/* Ends the alerts of a vanished group, unless a deadman watches it, whose alert the silence is. */
static void end_alerts(struct kap_node *n, const struct record *r)
{
    struct kap_instance *s = n->instance;
    struct kap_group *g = get_group(r);
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->watched && kap_node_has_group(&s->nodes[i], g))
            return;
    if (!kap_lifecycle_has_open_alert(s, g) && !kap_tracker_has_open_alert(n, g))
        return;
    KAP_AUTO_FREE char *reason = kap_lifecycle_describe_silence(r->last_ns);
    /* A node such as changeDetect has to pass the group's next point, or the alert could not begin again. */
    kap_tracker_report_gap(s, g, (struct kap_group_gap){ .returned_ns = 1 });
    /* A barrier would go on closing empty windows, which could raise the alert again. */
    for (struct kap_node *node = s->nodes; node < s->nodes + s->n; node++)
        if (node->gn->type->has_handlers || (node->run->emits_without_data && kap_serves_only_alerts(node->gn)))
            kap_lifecycle_end_below(node, g, reason);
}

void kap_vanishing_check(struct kap_node *n, struct host *host)
{
    host->due_ns = INT64_MAX;
    for (struct record *r = LIST_FIRST(&host->records); r; r = LIST_NEXT(r, vanishing->link)) {
        if (get_due_time(n->state, r) <= host->clock_ns) {
            const bool has_vanished = r->vanishing->overdue_ns != 0;
            kap_node_prepare_change(n, get_group(r));
            r->vanishing->overdue_ns = has_vanished ? TIME_MAX_NS : host->clock_ns;
            if (has_vanished)
                end_alerts(n, r);
        }
        const int64_t due_ns = get_due_time(n->state, r);
        host->due_ns = KAP_MIN(host->due_ns, due_ns);
    }
}
