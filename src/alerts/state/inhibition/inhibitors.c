/* Implements inhibition by categories. An alert node with inhibit(CATEGORY, TAGS..) is an *inhibitor*: while one of its
 * groups is not OK, events with that category and the same values of these tags are muted. Every member counts the open
 * inhibitors of the whole cluster, by a hash of the category and the tag values.
 *
 * table_internal.h declares the functions. inhibitions.c implements the other kind of inhibition, by labels. */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"

/* The open inhibitors with one hash. */
struct inhibitor_count {
    /* The number of these inhibitors, and the number of those without data (no_data.h). */
    size_t all, silent;
    /* The latest time at which the data of such an inhibitor have stopped, or 0 if there is none. */
    int64_t no_data_ns;
};

/* Returns whether the ID of a group, such as "dc=ams,host=a", contains this tag key. */
static bool group_has_tag(struct kap_str group, struct kap_str key)
{
    for (size_t i = 0; i + key.n < group.n; i++)
        if ((i == 0 || group.p[i - 1] == ',' || group.p[i - 1] == '\n') && group.p[i + key.n] == '=' &&
            memcmp(group.p + i, key.p, key.n) == 0)
            return true;
    return false;
}

/* Hashes the category and tags of an inhibit() clause with the event's values of these tags. For an inhibitor, only the
 * tags of its group count, as in Kapacitor 1.5.7. The hash includes the run of a replay, so that a replay inhibits only
 * its own alerts. */
static uint64_t hash_inhibit(const struct kap_inhibit *in, const struct kap_event *ev, bool is_inhibitor)
{
    uint64_t hash = mix_hash(mix_hash(kap_str_hash(in->category), kap_str_hash(in->tags)),
                             ev->is_replayed ? kap_str_hash(ev->run) : 0);
    for (struct kap_reader r = { .in = in->tags }; r.in.n;) {
        const struct kap_str key = kap_get_bytes(&r, "tag");
        const struct kap_sym *name = !is_inhibitor || group_has_tag(ev->group, key) ? kap_sym_find(key) : NULL;
        const struct kap_str *value = name ? kap_tags_get(ev->tags, name) : NULL;
        hash = mix_hash(hash, kap_str_hash(value ? *value : KAP_STR("")));
    }
    return hash;
}

void kap_inhibitor_set(struct kap_alert_source *s, const struct kap_event *ev)
{
    struct kap_str inhibits = kap_rule_read(s->rule).inhibits;
    struct kap_inhibit in;
    s->ninhibits = 0;
    while (inhibits.n && ev->publish_count == 0 && kap_rule_next_inhibit(&inhibits, &in)) {
        s->inhibit_hashes = kap_realloc(s->inhibit_hashes, (s->ninhibits + 1) * sizeof *s->inhibit_hashes);
        s->inhibit_hashes[s->ninhibits++] = hash_inhibit(&in, ev, true);
    }
}

/* Adds the rule's inhibit() clauses to the table's list of distinct clauses, which events are checked against. */
static void register_clauses(struct kap_alert_table *table, const struct kap_sym *rule)
{
    struct kap_str inhibits = kap_rule_read(rule).inhibits;
    struct kap_inhibit in;
    while (inhibits.n && kap_rule_next_inhibit(&inhibits, &in)) {
        size_t i = 0;
        while (i < table->ninhibits &&
               !(kap_str_eq(table->inhibits[i].category, in.category) && kap_str_eq(table->inhibits[i].tags, in.tags)))
            i++;
        KAP_GROW(table->inhibits, table->inhibits_cap, i + 1);
        table->inhibits[i] = in;
        table->ninhibits += i == table->ninhibits;
    }
}

/* The alerts of a task that does not run stay open, but inhibit nothing. */
void kap_inhibitor_update_count(struct kap_topics *ts, struct kap_alert_source *s, bool is_open)
{
    struct kap_alert_table *table = &ts->table;
    const bool counts = is_open && s->ninhibits && !kap_rule_is_stopped(ts, s->rule);
    if (counts == s->is_inhibiting)
        return;
    s->is_inhibiting = counts;
    if (counts)
        register_clauses(table, s->rule);
    const int64_t no_data_ns = kap_no_data_get_source_start(s);
    const size_t change = counts ? 1 : (size_t)-1;
    for (size_t i = 0; i < s->ninhibits; i++) {
        const struct kap_str key = kap_strn((const char *)&s->inhibit_hashes[i], sizeof *s->inhibit_hashes);
        struct inhibitor_count *n = kap_map_get(table->inhibitor_counts, key);
        if (!n)
            (void)kap_map_put(table->inhibitor_counts, key, n = KAP_NEW(struct inhibitor_count));
        table->inhibition_changed |= no_data_ns || n->all - n->silent == (counts ? 0 : 1);
        n->all += change;
        n->silent += no_data_ns ? change : 0;
        n->no_data_ns = n->silent ? KAP_MAX(n->no_data_ns, no_data_ns) : 0;
        if (n->all == 0)
            kap_free(kap_map_del(table->inhibitor_counts, key));
    }
    table->revision++;
}

bool kap_inhibitors_mute_event(const struct kap_topics *ts, const struct kap_event *ev)
{
    const struct kap_alert_table *table = &ts->table;
    for (size_t i = 0; i < table->ninhibits && ev->category.n; i++) {
        if (!kap_str_eq(table->inhibits[i].category, ev->category))
            continue;
        const uint64_t hash = hash_inhibit(&table->inhibits[i], ev, false);
        const struct inhibitor_count *n = kap_map_get(table->inhibitor_counts,
                                                      kap_strn((const char *)&hash, sizeof hash));
        if (n && (n->all > n->silent || kap_no_data_may_inhibit(ts, n->no_data_ns)))
            return true;
    }
    return kap_inhibitions_find_source(ts, ev, NULL) != NULL;
}

bool kap_topics_is_inhibited(struct kap_topics *ts, const struct kap_event *ev)
{
    kap_lock(&ts->lock);
    const bool is_inhibited = kap_inhibitors_mute_event(ts, ev);
    kap_unlock(&ts->lock);
    return is_inhibited;
}
