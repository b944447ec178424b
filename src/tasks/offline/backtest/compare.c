/* Compares the alerts of two rules of a backtest, to find those that one rule raises and the other does not. An alert
 * has a counterpart if the other rule has an alert with the same ID that overlaps it in time and reaches its level. */
#include "tasks/offline/backtest/internal.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"

/* The alerts of one rule that have the same ID, in the order of their start. */
struct alert_list {
    const struct kap_rule_alert **v;
    size_t n, cap;
    /* Index at which searches begin. The alerts before it ended before the last alert that was looked up began. */
    size_t search_from;
};

/* Returns a map from event ID to struct alert_list. The caller frees the map and the lists. */
static struct kap_map *group_by_id(const struct kap_rule_result *r)
{
    struct kap_map *ids = kap_map_new();
    for (size_t i = 0; i < r->nalerts; i++) {
        struct alert_list *c = kap_map_get(ids, r->alerts[i].id);
        if (!c) {
            c = KAP_NEW(struct alert_list);
            kap_map_put(ids, r->alerts[i].id, c);
        }
        KAP_GROW(c->v, c->cap, c->n + 1);
        c->v[c->n++] = &r->alerts[i];
    }
    return ids;
}

/* Returns true if the list, which may be NULL, has a counterpart of `a`. Alerts must be looked up in the order of their
 * start. The level matters because an alert that stays a warning does not reach people who only get critical alerts. */
static bool has_counterpart(struct alert_list *c, const struct kap_rule_alert *a)
{
    while (c && c->search_from < c->n && c->v[c->search_from]->end_ns < a->begin_ns)
        c->search_from++;
    for (size_t i = c ? c->search_from : 0; c && i < c->n && c->v[i]->begin_ns <= a->end_ns; i++)
        if (c->v[i]->level >= a->level)
            return true;
    return false;
}

void kap_compare_alerts(const struct kap_rule_result *a, const struct kap_rule_result *b, bool *missing)
{
    struct kap_map *ids = group_by_id(b);
    for (size_t i = 0; i < a->nalerts; i++)
        missing[i] = !has_counterpart(kap_map_get(ids, a->alerts[i].id), &a->alerts[i]);
    size_t i = 0;
    void *c;
    while (kap_map_next(ids, &i, NULL, &c)) {
        kap_free((void *)((struct alert_list *)c)->v);
        kap_free(c);
    }
    kap_map_free(ids);
}
