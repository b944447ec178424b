/* Inhibition: while an alert node with inhibit() has an open alert, events of the named category with the same tag values are
 * held back. Every member counts the open alerts of the whole cluster by category and values. inhibitions.c does
 * the same by labels. */
#include "alerts/state/table_internal.h"

#include "alerts/state/encoding.h"
#include "base/mem.h"

/* Whether the ID of a group, "dc=ams,host=a", has that key. */
static bool has_key(struct kap_str group, struct kap_str key)
{
    for (size_t i = 0; i + key.n < group.n; i++)
        if ((i == 0 || group.p[i - 1] == ',' || group.p[i - 1] == '\n') && group.p[i + key.n] == '=' &&
            memcmp(group.p + i, key.p, key.n) == 0)
            return true;
    return false;
}

/* Of an inhibitor only the tags of its group count, as in Kapacitor. Replays inhibit only their own alerts. */
static uint64_t hash_of(const struct kap_inhibit *in, const struct kap_event *ev, bool is_inhibitor)
{
    uint64_t hash = mix(mix(kap_str_hash(in->category), kap_str_hash(in->tags)),
                        ev->replayed ? kap_str_hash(ev->run) : 0);
    for (struct kap_reader r = { .in = in->tags }; r.in.n;) {
        const struct kap_str key = kap_get_bytes(&r, "tag");
        const struct kap_sym *name = !is_inhibitor || has_key(ev->group, key) ? kap_sym_find(key) : NULL;
        const struct kap_str *value = name ? kap_tags_get(ev->tags, name) : NULL;
        hash = mix(hash, kap_str_hash(value ? *value : KAP_STR("")));
    }
    return hash;
}

void kap_inhibitor_set(struct kap_alert_source *s, const struct kap_event *ev)
{
    struct kap_str inhibits = kap_rule_read(s->rule).inhibits;
    struct kap_inhibit in;
    s->ninhibits = 0;
    while (inhibits.n && ev->published == 0 && kap_rule_next_inhibit(&inhibits, &in)) {
        s->inhibits = kap_realloc(s->inhibits, (s->ninhibits + 1) * sizeof *s->inhibits);
        s->inhibits[s->ninhibits++] = hash_of(&in, ev, true);
    }
}

static void note_kinds(struct kap_alert_table *table, const struct kap_sym *rule)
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

/* The alerts of a task that does not run stay open, and inhibit nothing. */
void kap_inhibitor_count(struct kap_topics *ts, struct kap_alert_source *s, bool is_open)
{
    struct kap_alert_table *table = &ts->table;
    const bool counts = is_open && s->ninhibits && !kap_rule_is_stopped(ts, s->rule);
    if (counts == s->is_counted)
        return;
    s->is_counted = counts;
    if (counts)
        note_kinds(table, s->rule);
    for (size_t i = 0; i < s->ninhibits; i++) {
        const struct kap_str key = kap_strn((const char *)&s->inhibits[i], sizeof *s->inhibits);
        size_t *n = kap_map_get(table->inhibited, key);
        if (!n)
            (void)kap_map_put(table->inhibited, key, n = KAP_NEW(size_t));
        table->inhibition_changed |= *n == (counts ? 0 : 1);
        *n += counts ? 1 : (size_t)-1;
        if (*n == 0)
            kap_free(kap_map_del(table->inhibited, key));
    }
    table->revision++;
}

bool kap_inhibitors_hold(const struct kap_topics *ts, const struct kap_event *ev)
{
    const struct kap_alert_table *table = &ts->table;
    for (size_t i = 0; i < table->ninhibits && ev->category.n; i++) {
        if (!kap_str_eq(table->inhibits[i].category, ev->category))
            continue;
        const uint64_t hash = hash_of(&table->inhibits[i], ev, false);
        if (kap_map_get(table->inhibited, kap_strn((const char *)&hash, sizeof hash)))
            return true;
    }
    return kap_inhibitions_find_source(ts, ev, NULL) != NULL;
}

bool kap_topics_is_inhibited(struct kap_topics *ts, const struct kap_event *ev)
{
    kap_lock(&ts->lock);
    const bool is_inhibited = kap_inhibitors_hold(ts, ev);
    kap_unlock(&ts->lock);
    return is_inhibited;
}
