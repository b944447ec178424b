/* Compares the alerts of two rules of a backtest, to find those that one rule raises and the other does not. An alert
 * has a counterpart if the other rule has an alert with the same ID that overlaps it in time and reaches its level.
 *
 * If one rule groups by all tags of the other and by more, all IDs may differ although the same problems are found.
 * The values of the shared tags then replace the ID. */
#include "tasks/offline/backtest/internal.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"

/* The alerts of one rule that have the same key, in the order of their start. */
struct alert_list {
    const struct kap_rule_alert **v;
    size_t n, cap;
    /* Index at which searches begin. The alerts before it ended before the last alert that was looked up began. */
    size_t search_from;
};

/* Removes the first pair NAME=VALUE from the ID of a group, and returns it. */
static struct kap_str take_pair(struct kap_str *group, struct kap_str *ret_name)
{
    const char *comma = memchr(group->p, ',', group->n);
    const struct kap_str pair = kap_strn(group->p, comma ? (size_t)(comma - group->p) : group->n);
    const char *equals = memchr(pair.p, '=', pair.n);
    const size_t taken = pair.n + (comma != NULL);
    *ret_name = kap_strn(pair.p, equals ? (size_t)(equals - pair.p) : 0);
    *group = kap_strn(group->p + taken, group->n - taken);
    return pair;
}

/* Returns a new set with the names of the tags by which the rule's alerts are grouped. */
static struct kap_map *collect_tag_names(const struct kap_rule_result *r)
{
    struct kap_map *names = kap_map_new();
    for (size_t i = 0; i < r->nalerts; i++)
        for (struct kap_str rest = r->alerts[i].group, name; rest.n;) {
            (void)take_pair(&rest, &name);
            if (name.n)
                kap_map_put(names, name, names);
        }
    return names;
}

static bool is_proper_subset(const struct kap_map *part, const struct kap_map *whole)
{
    struct kap_str name;
    void *value;
    for (size_t i = 0; kap_map_next(part, &i, &name, &value);)
        if (!kap_map_get(whole, name))
            return false;
    return kap_map_len(part) < kap_map_len(whole);
}

/* Returns what an alert has in common with its counterpart: the pairs of the `shared` tags, or its ID if that set is
 * NULL. The result may be in `key`. */
static struct kap_str make_key(const struct kap_rule_alert *a, const struct kap_map *shared, struct kap_buf *key)
{
    if (!shared)
        return a->id;
    kap_buf_reset(key);
    for (struct kap_str rest = a->group, name; rest.n;) {
        const struct kap_str pair = take_pair(&rest, &name);
        if (kap_map_get(shared, name))
            kap_buf_addf(key, "%.*s,", KAP_STR_ARG(pair));
    }
    return kap_buf_str(key);
}

/* Returns a map from the alerts' keys to struct alert_list. The caller frees the map and the lists. */
static struct kap_map *group_by_key(const struct kap_rule_result *r, const struct kap_map *shared)
{
    KAP_AUTO_BUF struct kap_buf buffer = { 0 };
    struct kap_map *ids = kap_map_new();
    for (size_t i = 0; i < r->nalerts; i++) {
        const struct kap_str key = make_key(&r->alerts[i], shared, &buffer);
        struct alert_list *c = kap_map_get(ids, key);
        if (!c) {
            c = KAP_NEW(struct alert_list);
            kap_map_put(ids, key, c);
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
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_map *of_a = collect_tag_names(a), *of_b = collect_tag_names(b);
    const struct kap_map *shared = is_proper_subset(of_a, of_b) ? of_a : is_proper_subset(of_b, of_a) ? of_b : NULL;
    struct kap_map *ids = group_by_key(b, shared);
    for (size_t i = 0; i < a->nalerts; i++)
        missing[i] = !has_counterpart(kap_map_get(ids, make_key(&a->alerts[i], shared, &key)), &a->alerts[i]);
    size_t i = 0;
    void *c;
    while (kap_map_next(ids, &i, NULL, &c)) {
        kap_free((void *)((struct alert_list *)c)->v);
        kap_free(c);
    }
    kap_map_free(ids);
    kap_map_free(of_a);
    kap_map_free(of_b);
}
