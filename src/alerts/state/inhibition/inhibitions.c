/* Implements inhibition by labels (inhibitions.h), in which an open *source* alert mutes *target* alerts. For each
 * inhibition, every member sorts the rows of the alert table that match one of its sides into *buckets*, by the values
 * of the `equal` labels. A target is inhibited if its bucket has a source. This index follows from the rows and the
 * definitions, so it is neither stored nor replicated.
 *
 * As in Alertmanager, a missing label equals an empty one, and sources count even if they are silenced or inhibited. An
 * alert that matches both sides is inhibited only by sources that are not targets. Unlike there, alerts that are only
 * named after their route (identity.h) do not count as having an equal `alertname`. */
#include "alerts/state/inhibition/inhibitions.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>
#include <sys/queue.h>

/* The sides of an inhibition that a row matches. SOURCE and TARGET are bits, which together give BOTH. */
enum role { NONE, SOURCE, TARGET, BOTH, ROLES };

/* A row in the index of one inhibition. */
struct entry {
    LIST_ENTRY(entry) link;
    struct kap_active_alert *row;
    struct bucket *bucket;
    uint64_t alert; /* Hash of task and event ID, which is equal for the rows of one alert in several topics. */
    enum role role;
};

/* The rows with the same values of the `equal` labels, in one list for each role. `key` is the hash of these values. */
struct bucket {
    uint64_t key;
    LIST_HEAD(entry_list, entry) entries[ROLES];
};

/* The index of one inhibition, which it owns. */
struct index {
    struct kap_inhibition *inhibition;
    struct kap_map *buckets; /* The buckets by their keys. */
    struct kap_map *entries; /* The entries by the memory addresses of their rows. */
};

static struct kap_str as_key(const uint64_t *number)
{
    return kap_strn((const char *)number, sizeof *number);
}

/* Returns whether one of the matchers asks for this `alertname` by spelling it out. */
static bool asks_for_alertname(const struct kap_matcher_list *list, struct kap_str alertname)
{
    for (size_t i = 0; i < list->n; i++) {
        const struct kap_matcher *m = &list->v[i];
        if (m->is_equal && kap_str_is(m->name, "alertname") && memmem(m->value.p, m->value.n, alertname.p, alertname.n))
            return true;
    }
    return false;
}

/* Returns the hash by which a label of `equal` is compared. An alert without a rule has its ID in place of its
 * `alertname`. Otherwise the common inhibition of warnings by a critical alert with the same `alertname` would let one
 * team's overdue heartbeat mute those of all teams. */
static uint64_t hash_equal_label(const struct kap_inhibition *in, const struct kap_event *ev, struct kap_str name)
{
    const struct kap_str value = kap_event_get_label(ev, name);
    if (kap_str_is(name, "alertname") && kap_identity_is_named_after_route(ev) &&
        !asks_for_alertname(&in->source, value) && !asks_for_alertname(&in->target, value))
        return mix_hash(kap_str_hash(value), kap_str_hash(ev->id));
    return kap_str_hash(value);
}

/* Returns the key of the event's bucket. It includes the run of a replay, so that a replay inhibits only its own
 * alerts. */
static uint64_t hash_equal_labels(const struct kap_inhibition *in, const struct kap_event *ev)
{
    uint64_t hash = ev->is_replayed ? kap_str_hash(ev->run) : 0;
    for (size_t i = 0; i < in->nequal; i++)
        hash = mix_hash(mix_hash(hash, i), hash_equal_label(in, ev, in->equal[i]));
    return hash;
}

static uint64_t hash_alert(const struct kap_event *ev)
{
    return kap_alert_source_make_key(ev->task, ev->id);
}

/* --- The index --- */

/* Makes the leader reconcile a target shortly, since it may no longer be inhibited. A target often ends together with
 * its source. The delay lets its recovery arrive first, so that it is not sent as an open alert. */
static void schedule_target(struct kap_topics *ts, const struct entry *e)
{
    if (ts->table.is_leader && e->role != SOURCE && !e->row->is_ended)
        kap_row_set_timer(ts, e->row, kap_clock_wall(ts->opts.clock) + 2 * KAP_INHIBITOR_WAIT_NS);
}

/* Schedules the bucket's targets if a source with the role `changed` is the first or last of its kind, as other sources
 * make no difference. Call it before an entry is added, and after one is removed. */
static void schedule_targets(struct kap_topics *ts, const struct bucket *b, enum role changed)
{
    if (changed == TARGET || !LIST_EMPTY(&b->entries[changed]))
        return;
    for (enum role role = TARGET; role <= BOTH; role++)
        for (const struct entry *e = LIST_FIRST(&b->entries[role]); e; e = LIST_NEXT(e, link))
            schedule_target(ts, e);
}

static void remove_row(struct kap_topics *ts, struct index *x, const struct kap_active_alert *o)
{
    const uint64_t address = (uintptr_t)o;
    KAP_AUTO_FREE struct entry *e = kap_map_del(x->entries, as_key(&address));
    if (!e)
        return;
    const struct bucket *b = e->bucket;
    LIST_REMOVE(e, link);
    schedule_targets(ts, b, e->role);
    const struct entry *other = LIST_FIRST(&b->entries[e->role]);
    if (e->role != TARGET && other && kap_no_data_get_start(other->row))
        ts->table.inhibition_changed = true; /* The remaining sources may all have stopped inhibiting. */
    if (LIST_EMPTY(&b->entries[SOURCE]) && LIST_EMPTY(&b->entries[TARGET]) && LIST_EMPTY(&b->entries[BOTH]))
        kap_free(kap_map_del(x->buckets, as_key(&b->key)));
}

/* Returns whether the row is open and may inhibit others. The alerts of a task that does not run stay open, but inhibit
 * nothing. */
static bool can_inhibit(const struct kap_topics *ts, const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nsources && o->level != KAP_LEVEL_OK; i++) {
        const struct kap_alert_source *s = &o->sources[i];
        if (s->level != KAP_LEVEL_OK && (s->expires_ns || !kap_rule_is_stopped(ts, s->rule)))
            return true;
    }
    return false;
}

/* Puts the row into the bucket and role that its event has for this inhibition, or removes it from the index. A target
 * stays in the index after it ends, because its recovery may be inhibited too. */
static void place_row(struct kap_topics *ts, struct index *x, struct kap_active_alert *o, const struct kap_event *ev)
{
    const struct kap_inhibition *in = x->inhibition;
    const enum role role = (can_inhibit(ts, o) && kap_matcher_list_matches(&in->source, ev) ? SOURCE : NONE) |
                           (kap_matcher_list_matches(&in->target, ev) ? TARGET : NONE);
    const uint64_t address = (uintptr_t)o, key = role ? hash_equal_labels(in, ev) : 0;
    struct entry *e = kap_map_get(x->entries, as_key(&address));
    if (e && e->role == role && e->bucket->key == key)
        return;
    if (e)
        schedule_target(ts, e);
    remove_row(ts, x, o);
    if (role == NONE)
        return;
    struct bucket *b = kap_map_get(x->buckets, as_key(&key));
    if (!b)
        (void)kap_map_put(x->buckets, as_key(&key), b = KAP_NEW(struct bucket));
    b->key = key;
    schedule_targets(ts, b, role);
    e = KAP_NEW(struct entry);
    *e = (struct entry){ .row = o, .bucket = b, .alert = hash_alert(ev), .role = role };
    LIST_INSERT_HEAD(&b->entries[role], e, link);
    (void)kap_map_put(x->entries, as_key(&address), e);
}

void kap_inhibitions_index_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *latest)
{
    void *x;
    if (kap_map_len(ts->table.inhibitions) == 0)
        return;
    struct kap_event *shown = latest && latest->level == o->level
                                  ? NULL
                                  : kap_row_decode_event(o, kap_row_get_representative(ts, o));
    for (size_t i = 0; kap_map_next(ts->table.inhibitions, &i, NULL, &x);)
        place_row(ts, x, o, shown ? shown : latest);
    kap_event_unref(shown);
    ts->table.revision++;
}

void kap_inhibitions_unindex_row(struct kap_topics *ts, const struct kap_active_alert *o)
{
    void *x;
    for (size_t i = 0; kap_map_next(ts->table.inhibitions, &i, NULL, &x);)
        remove_row(ts, x, o);
}

/* --- Queries --- */

/* Returns a row in the list that belongs to another alert than `ev`, or NULL. When an alert's level changes, its row in
 * another topic has the former level for a moment, and must not inhibit the alert itself. Skips the rows that have
 * been without data for too long (no_data.h). */
static const struct kap_active_alert *find_other_alert(const struct kap_topics *ts, const struct entry_list *sources,
                                                       const struct kap_event *ev)
{
    for (const struct entry *e = LIST_FIRST(sources); e; e = LIST_NEXT(e, link))
        if (e->alert != hash_alert(ev) && kap_no_data_may_inhibit(ts, kap_no_data_get_start(e->row)))
            return e->row;
    return NULL;
}

/* Returns a row that inhibits the event under this inhibition, or NULL. */
static const struct kap_active_alert *find_source(const struct kap_topics *ts, const struct index *x,
                                                  const struct kap_event *ev)
{
    if (!kap_matcher_list_matches(&x->inhibition->target, ev))
        return NULL;
    const uint64_t key = hash_equal_labels(x->inhibition, ev);
    const struct bucket *b = kap_map_get(x->buckets, as_key(&key));
    const struct kap_active_alert *o = b ? find_other_alert(ts, &b->entries[SOURCE], ev) : NULL;
    return o || !b || kap_matcher_list_matches(&x->inhibition->source, ev)
               ? o
               : find_other_alert(ts, &b->entries[BOTH], ev);
}

const struct kap_active_alert *kap_inhibitions_find_source(const struct kap_topics *ts, const struct kap_event *ev,
                                                           struct kap_str *ret_id)
{
    const struct kap_active_alert *o = NULL;
    void *x;
    for (size_t i = 0; !o && kap_map_next(ts->table.inhibitions, &i, ret_id, &x);)
        o = find_source(ts, x, ev);
    return o;
}

struct kap_event *kap_topics_find_inhibitor(struct kap_topics *ts, const struct kap_event *ev)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_inhibitions_find_source(ts, ev, NULL);
    struct kap_event *source = o ? kap_row_decode_event(o, kap_row_get_representative(ts, o)) : NULL;
    kap_unlock(&ts->lock);
    return source;
}

/* --- Definitions --- */

void kap_inhibition_free(struct kap_inhibition *in)
{
    if (!in)
        return;
    kap_matcher_list_done(&in->source);
    kap_matcher_list_done(&in->target);
    kap_arena_free(in->arena);
}

/* Frees the index with its inhibition, and schedules its targets for reconciling. */
static void free_index(struct kap_topics *ts, struct index *x)
{
    void *e;
    for (size_t i = 0; kap_map_next(x->entries, &i, NULL, &e);) {
        schedule_target(ts, e);
        remove_row(ts, x, ((struct entry *)e)->row);
    }
    assert(kap_map_len(x->buckets) == 0);
    kap_map_free(x->buckets);
    kap_map_free(x->entries);
    kap_inhibition_free(x->inhibition);
    kap_free(x);
}

/* Returns a new index of all open rows and those with due notifications. It takes ownership of the inhibition. */
static struct index *build_index(struct kap_topics *ts, struct kap_inhibition *in)
{
    struct index *x = KAP_NEW(struct index);
    struct kap_active_alert *o;
    void *e;
    *x = (struct index){ in, kap_map_new(), kap_map_new() };
    for (size_t i = 0; (o = kap_table_next(&ts->table.by_alert, &i));) {
        struct kap_event *ev = o->is_ended ? NULL : kap_row_decode_event(o, kap_row_get_representative(ts, o));
        if (ev)
            place_row(ts, x, o, ev);
        kap_event_unref(ev);
    }
    for (size_t i = 0; kap_map_next(x->entries, &i, NULL, &e);)
        schedule_target(ts, e);
    return x;
}

void kap_topics_set_inhibition(struct kap_topics *ts, struct kap_str id, struct kap_inhibition *in)
{
    kap_lock(&ts->lock);
    struct index *old = in ? kap_map_put(ts->table.inhibitions, id, build_index(ts, in))
                           : kap_map_del(ts->table.inhibitions, id);
    if (old)
        free_index(ts, old);
    ts->table.revision++;
    kap_unlock(&ts->lock);
    kap_alert_table_wake_driver(ts);
}

void kap_inhibitions_free_all(struct kap_topics *ts)
{
    void *x;
    for (size_t i = 0; kap_map_next(ts->table.inhibitions, &i, NULL, &x);)
        free_index(ts, x);
    kap_map_free(ts->table.inhibitions);
}
