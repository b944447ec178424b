/* Builds the list of open and recent alerts of list.h from the rows of the alert table. The control loop needs the
 * table's lock, so the rows are copied in short batches with their events still encoded, and are decoded without the
 * lock after each batch. The latest copy of the whole list is cached, and shared between readers. */
#include "alerts/state/listing/list.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/table/due_notifications.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>
#include <stdatomic.h>

/* How long a large list is reused although the table has changed. */
#define STALE_LIST_NS (250 * KAP_MS)
/* The list of an unchanged table is reused for this long for each of its alerts, and at least for a second. */
#define REUSE_NS_PER_ALERT (KAP_MS / 10)
enum {
    /* Number of rows, and bytes of their events, that are copied before the lock is released to decode them. */
    BATCH_ROWS = 1000,
    BATCH_BYTES = 1 << 20,
    /* A list with more alerts than this counts as large. */
    LARGE_LIST_ALERTS = 2000,
};

/* One copied alert. */
struct copy {
    struct kap_listed_alert alert;
    /* The alert's encoded event, until decode_copy() has completed `alert` from it. It is in a temporary arena, because
     * it may have long details that the list does not show. */
    struct kap_str event;
    /* The alert is open, and has a category or there are inhibitions by labels. */
    bool may_be_inhibited;
    struct copy *next;
};

/* A reference-counted set of copied alerts, which are allocated in its arena. */
struct kap_listed_alerts {
    _Atomic uint32_t refs;
    struct kap_arena *arena;
    struct copy *first;
    size_t n;
    uint64_t revision; /* Revision of the table when copying began. */
    int64_t made_ns;   /* Monotonic time at which the set was complete. */
};

struct kap_listing {
    struct kap_topics *ts;
    /* The whole list for kap_listing_each(), and the results of kap_listing_find(). Each is NULL until it is needed. */
    struct kap_listed_alerts *all, *found;
};

static struct kap_listed_alerts *copies_new(void)
{
    struct kap_listed_alerts *c = KAP_NEW(struct kap_listed_alerts);
    atomic_init(&c->refs, 1);
    c->arena = kap_arena_new();
    return c;
}

void kap_listed_alerts_unref(struct kap_listed_alerts *all)
{
    if (!all || atomic_fetch_sub_explicit(&all->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (const struct copy *c = all->first; c; c = c->next)
        kap_tags_unref(c->alert.tags);
    kap_arena_free(all->arena);
    kap_free(all);
}

/* --- Copying the rows of an alert, with the lock held --- */

static bool is_listed(const struct kap_active_alert *o, int64_t now_ns)
{
    return o->level != KAP_LEVEL_OK ||
           (o->worst != KAP_LEVEL_OK && now_ns - o->timestamps.reached_ns[KAP_LEVEL_OK] <= KAP_LISTED_ENDED_S * KAP_S);
}

bool kap_rows_are_parts(const struct kap_active_alert *a, const struct kap_active_alert *b)
{
    return a != b && a->rule == b->rule && !a->is_published && !b->is_published &&
           !kap_topic_is_anonymous(kap_sym_str(a->topic->name)) && !kap_topic_is_anonymous(kap_sym_str(b->topic->name));
}

static bool has_ended_before(const struct kap_active_alert *a, const struct kap_active_alert *b)
{
    return a->level == KAP_LEVEL_OK && a->timestamps.reached_ns[KAP_LEVEL_OK] < b->timestamps.began_ns;
}

/* Returns a positive number if the alert shows part `a` rather than `b`, a negative one in the opposite case, and 0 if
 * that does not matter. Of two with one level the newer one is shown, which is the less likely to be acknowledged. */
static int compare_parts(const struct kap_active_alert *a, const struct kap_active_alert *b)
{
    if (a->level != b->level)
        return (int)a->level - (int)b->level;
    if (a->level != KAP_LEVEL_OK)
        return (a->level_ns > b->level_ns) - (a->level_ns < b->level_ns);
    if (has_ended_before(a, b) || has_ended_before(b, a))
        return has_ended_before(b, a) ? 1 : -1;
    return (int)a->worst - (int)b->worst;
}

/* Returns whether `a` ranks before `b` as the alert's main row. The main row is in the named topic of the alert node,
 * otherwise in its anonymous topic, and otherwise in one that the alert is published to. */
static bool ranks_before(const struct kap_active_alert *a, const struct kap_active_alert *b)
{
    if (a->is_published != b->is_published)
        return b->is_published;
    const bool a_is_anonymous = kap_topic_is_anonymous(kap_sym_str(a->topic->name));
    if (a_is_anonymous != kap_topic_is_anonymous(kap_sym_str(b->topic->name)))
        return !a_is_anonymous;
    const int64_t a_ns = kap_alert_timestamps_latest(&a->timestamps),
                  b_ns = kap_alert_timestamps_latest(&b->timestamps);
    if (!a->is_published && a->rule != b->rule && a_ns != b_ns)
        return a_ns > b_ns; /* The node has got another topic, so the newer row comes first. */
    const int order = kap_rows_are_parts(a, b) ? compare_parts(a, b) : 0;
    return order ? order > 0 : kap_sym_cmp(a->topic->name, b->topic->name) < 0;
}

/* Returns the main row of the alert of `o`, which must be listed. */
static const struct kap_active_alert *find_main_row(struct kap_topics *ts, const struct kap_active_alert *o,
                                                    int64_t now_ns)
{
    const struct kap_active_alert *other, *best = NULL;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));)
        if (is_listed(other, now_ns) && (!best || ranks_before(other, best)))
            best = other;
    assert(best);
    return best;
}

/* Stores the listed rows of an alert in `ret` by their rank, and returns their number. Rows that ended before the main
 * row began are left out. */
static size_t find_alert_rows(struct kap_topics *ts, const struct kap_active_alert *main_row, int64_t now_ns,
                              const struct kap_active_alert *ret[KAP_LISTED_TOPICS])
{
    size_t n = 1;
    const struct kap_active_alert *other;
    ret[0] = main_row;
    for (size_t at = 0; n < KAP_LISTED_TOPICS && (other = kap_row_next_of_alert(ts, main_row, &at));) {
        if (other == main_row || !is_listed(other, now_ns) || has_ended_before(other, main_row))
            continue;
        size_t i = n++;
        for (; i > 1 && ranks_before(other, ret[i - 1]); i--)
            ret[i] = ret[i - 1];
        ret[i] = other;
    }
    return n;
}

/* Returns the rule of the source that determines the row's level. If tasks share the event ID, the row's own rule may
 * be that of a task that has just recovered. */
static const struct kap_sym *find_representative_rule(const struct kap_active_alert *o)
{
    for (size_t i = o->nsources; i-- > 0 && o->state->level != o->level;)
        if (o->sources[i].level == o->level && o->sources[i].event)
            return o->sources[i].rule;
    return o->rule;
}

void kap_listed_alert_init(struct kap_listed_alert *a, const struct kap_active_alert *o)
{
    const struct kap_alert_rule rule = kap_rule_read(find_representative_rule(o));
    *a = (struct kap_listed_alert){ .task = rule.task,
                                    .node = rule.node,
                                    .run = rule.run,
                                    .level = o->level,
                                    .previous = o->previous,
                                    .worst = o->worst,
                                    .open_ns = o->open_ns,
                                    .level_ns = o->level_ns,
                                    .ended_ns = o->ended_ns,
                                    .changed_ns = kap_alert_timestamps_latest(&o->timestamps),
                                    .no_data_ns = kap_no_data_get_start(o),
                                    .timestamps = o->timestamps,
                                    .topics = &o->topic->name,
                                    .ntopics = 1,
                                    .by = KAP_STR(""),
                                    .note = KAP_STR("") };
}

/* Returns whether the entry's result is that of a former address of its handler, and so says nothing about the present
 * one. A former address is still sent the recovery, whose result counts. */
static bool is_of_former_address(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    if (o->level == KAP_LEVEL_OK)
        return false;
    for (const struct kap_nflog_entry *other = o->nflog; other < o->nflog + o->nflog_count; other++)
        if (other->handler == r->handler && other->queued_ns > r->queued_ns && !kap_nflog_is_orphan(o, other))
            return true;
    return kap_topic_find_handler(o->topic, r->handler) && kap_nflog_is_orphan(o, r);
}

/* Adds the delivery results and the escalations of one row to its alert. An escalation takes no step while its task is
 * stopped, so it is listed as paused. */
static void add_row(const struct kap_topics *ts, struct kap_listed_alert *a, const struct kap_active_alert *o,
                    struct kap_arena *arena)
{
    if (o->level == a->level)
        a->changed_ns = KAP_MAX(a->changed_ns, kap_alert_timestamps_latest(&o->timestamps));
    a->former_topic = a->former_topic ? a->former_topic : o->former_topic;
    for (size_t i = 0; i < o->nflog_count && o->level == a->level; i++) {
        const struct kap_nflog_entry *r = &o->nflog[i];
        if (!r->listed_result || is_of_former_address(o, r))
            continue;
        a->results = KAP_ARENA_GROW(arena, a->results, a->nresults);
        a->results[a->nresults++] = (struct kap_listed_result){ o->topic->name, r->handler, r->listed_result,
                                                                r->listed_result_ns,
                                                                r->is_unanswered &&
                                                                    r->listed_result == KAP_RESULT_REFUSED };
    }
    for (size_t i = 0; i < o->nescalations && o->level != KAP_LEVEL_OK; i++) {
        const struct kap_escalation *e = &o->escalations[i];
        a->escalations = KAP_ARENA_GROW(arena, a->escalations, a->nescalations);
        a->escalations[a->nescalations++] = (struct kap_listed_escalation){
            .topic = o->topic->name,
            .schedule = e->schedule,
            .round = e->round,
            .step = e->step,
            .round_ns = e->round_ns,
            .step_ns = e->round_ns + e->steps_ms[e->step] * KAP_MS,
            .is_paused = e->is_paused || kap_rule_is_stopped(ts, o->rule),
            .is_only_acknowledged = e->is_only_acknowledged
        };
    }
}

/* Adapts the alert to the parts among its rows. It has begun with the first of them, and an acknowledgement has to
 * cover the last one too. */
static void combine_parts(struct kap_listed_alert *a, const struct kap_active_alert *const *rows, size_t n)
{
    size_t nopen = 1, nworst = 1;
    for (size_t i = 1; i < n; i++) {
        if (!kap_rows_are_parts(rows[0], rows[i]))
            continue;
        a->open_ns = KAP_MIN(a->open_ns, rows[i]->open_ns);
        if (rows[i]->level == KAP_LEVEL_OK)
            continue;
        a->changed_ns = KAP_MAX(a->changed_ns, kap_alert_timestamps_latest(&rows[i]->timestamps));
        nopen++;
        nworst += rows[i]->level == a->level;
    }
    a->nworst_parts = nopen > 1 ? nworst : 0;
}

/* Adds the alert with the main row `o` to the set, and returns it. Its event is still encoded, and is in `events`. */
static struct copy *add_copy(struct kap_topics *ts, struct kap_listed_alerts *to, const struct kap_active_alert *o,
                             int64_t now_ns, struct kap_arena *events)
{
    const struct kap_active_alert *rows[KAP_LISTED_TOPICS];
    const size_t n = find_alert_rows(ts, o, now_ns, rows);
    const struct kap_sym **topics = KAP_ARENA_ARRAY(to->arena, const struct kap_sym *, n);
    enum kap_level *levels = KAP_ARENA_ARRAY(to->arena, enum kap_level, n);
    struct copy *c = KAP_ARENA_NEW(to->arena, struct copy);
    kap_listed_alert_init(&c->alert, o);
    c->alert.id = kap_arena_str(to->arena, kap_state_id(o->state));
    c->alert.topics = topics;
    c->alert.ntopics = n;
    c->alert.topic_levels = levels;
    for (size_t i = 0; i < n; i++) {
        topics[i] = rows[i]->topic->name;
        levels[i] = rows[i]->level != KAP_LEVEL_OK && kap_rows_are_parts(o, rows[i]) ? rows[i]->level : o->level;
        add_row(ts, &c->alert, rows[i], to->arena);
    }
    combine_parts(&c->alert, rows, n);
    if (o->past_ack) {
        c->alert.by = kap_arena_str(to->arena, o->past_ack->by);
        c->alert.note = kap_arena_str(to->arena, o->past_ack->note);
        c->alert.by_ns = o->past_ack->since_ns;
    }
    c->event = kap_arena_str(events, kap_row_get_representative(ts, o));
    c->may_be_inhibited = (o->has_category || kap_map_len(ts->table.inhibitions)) && o->level != KAP_LEVEL_OK;
    c->next = to->first;
    to->first = c;
    to->n++;
    return c;
}

/* --- Decoding the events, without the lock --- */

void kap_listed_alert_describe(struct kap_listed_alert *a, const struct kap_event *ev)
{
    a->id = ev->id;
    a->time_ns = ev->time_ns;
    a->tags = ev->tags;
    a->name = ev->name;
    a->message = kap_utf8_cut(ev->message, KAP_LISTED_MESSAGE);
    a->has_expired = kap_event_has_expired(ev);
    a->origin = kap_event_is_open_ended(ev) ? kap_origin_get_name(kap_identity_get_origin(ev)) : NULL;
    a->from_labels = ev->from_labels;
    a->fields = ev->fields;
    a->nfields = KAP_MIN(ev->nfields, (size_t)KAP_LISTED_FIELDS);
}

void kap_listed_alert_add_to_silence(const struct kap_listed_alert *a, struct kap_silence_alert like, json_t *entries)
{
    like.event = a->id;
    like.seen_ns = a->changed_ns;
    for (size_t i = 0; i < a->ntopics; i++) {
        struct kap_json_tree tree;
        struct kap_json j;
        like.topic = kap_sym_str(a->topics[i]);
        like.level = a->topic_levels ? a->topic_levels[i] : a->level;
        kap_json_tree_init(&j, &tree);
        kap_silence_alert_json(&like, &j);
        json_array_append_new(entries, kap_json_tree_done(&j));
    }
}

/* Completes a copied alert with the data of its event, and checks whether it is inhibited. */
static void decode_copy(struct kap_topics *ts, struct copy *c, struct kap_arena *arena)
{
    struct kap_listed_alert *a = &c->alert;
    const struct kap_str id = a->id;
    struct kap_event *ev;
    if (kap_event_decode(c->event, &ev, NULL) != KAP_OK)
        ev = kap_event_new();
    c->event = KAP_STR("");
    kap_listed_alert_describe(a, ev);
    a->id = id;
    a->tags = kap_tags_ref(ev->tags);
    a->name = kap_arena_str(arena, a->name);
    a->message = kap_arena_str(arena, a->message);
    a->fields = KAP_ARENA_ARRAY(arena, struct kap_field, a->nfields + 1);
    for (size_t i = 0; i < a->nfields; i++) {
        a->fields[i] = ev->fields[i];
        if (ev->fields[i].v.type == KAP_STRING)
            a->fields[i].v.s = kap_arena_str(arena, kap_utf8_cut(ev->fields[i].v.s, KAP_LISTED_MESSAGE));
    }
    a->is_inhibited = c->may_be_inhibited && kap_topics_is_inhibited(ts, ev);
    kap_event_unref(ev);
}

/* --- The whole list --- */

/* Copies and decodes the alerts from the position `*at` of the index on, and returns whether that has reached its end.
 * With `is_limited` it stops after one batch. The caller holds the lock, which is released for the decoding. */
static bool copy_batch(struct kap_topics *ts, struct kap_listed_alerts *all, size_t *at, bool is_limited)
{
    KAP_AUTO_ARENA struct kap_arena *events = kap_arena_new();
    const int64_t now_ns = kap_clock_wall(ts->opts.clock);
    const struct copy *decoded = all->first;
    const struct kap_active_alert *o = NULL;
    for (size_t nrows = 0, bytes = 0;
         (!is_limited || (nrows < BATCH_ROWS && bytes < BATCH_BYTES)) && (o = kap_table_next(&ts->table.by_alert, at));
         nrows++)
        if (is_listed(o, now_ns) && find_main_row(ts, o, now_ns) == o)
            bytes += add_copy(ts, all, o, now_ns, events)->event.n;
    const bool is_complete = !o;
    kap_unlock(&ts->lock);
    for (struct copy *c = all->first; c != decoded; c = c->next)
        decode_copy(ts, c, all->arena);
    kap_lock(&ts->lock);
    return is_complete;
}

/* Copies all listed alerts. The caller holds the lock, which is released after each batch. If the index was rebuilt
 * meanwhile, its rows have other positions, so copying starts again and takes all rows as one batch. */
static struct kap_listed_alerts *copy_all(struct kap_topics *ts)
{
    const uint32_t rebuilt = ts->table.by_alert.rebuilt;
    const uint64_t revision = ts->table.revision;
    struct kap_listed_alerts *all = copies_new();
    bool is_complete = false;
    for (size_t at = 0; !is_complete && ts->table.by_alert.rebuilt == rebuilt;)
        is_complete = copy_batch(ts, all, &at, true);
    if (!is_complete) {
        kap_unlock(&ts->lock);
        kap_listed_alerts_unref(all);
        all = copies_new();
        kap_lock(&ts->lock);
        (void)copy_batch(ts, all, &(size_t){ 0 }, false);
    }
    all->revision = revision;
    return all;
}

/* Ended alerts leave the list by time alone, so even the list of an unchanged table expires. A long list lasts longer,
 * because a client takes longer to read its pages. Otherwise each of them would need a new copy of all alerts. */
static bool has_expired(const struct kap_listed_alerts *all, int64_t now_ns)
{
    return now_ns - all->made_ns > KAP_MAX(KAP_S, (int64_t)all->n * REUSE_NS_PER_ALERT);
}

/* Returns a new reference to the cached list, or NULL if that is too old. The caller holds the lock. */
static struct kap_listed_alerts *ref_cached_list(struct kap_topics *ts, int64_t now_ns)
{
    struct kap_listed_alerts *all = ts->table.listed;
    if (!all || has_expired(all, now_ns) ||
        (all->revision != ts->table.revision && (all->n <= LARGE_LIST_ALERTS || now_ns - all->made_ns > STALE_LIST_NS)))
        return NULL;
    atomic_fetch_add_explicit(&all->refs, 1, memory_order_relaxed);
    return all;
}

/* Returns a reference to the whole list. It is the cached one, or a new one that replaces it. */
static struct kap_listed_alerts *get_all_alerts(struct kap_topics *ts)
{
    kap_lock(&ts->lock);
    struct kap_listed_alerts *cached = ref_cached_list(ts, kap_clock_mono(ts->opts.clock)),
                             *all = cached ? NULL : copy_all(ts);
    kap_unlock(&ts->lock);
    if (cached)
        return cached;
    all->made_ns = kap_clock_mono(ts->opts.clock);
    atomic_init(&all->refs, 2);
    kap_lock(&ts->lock);
    cached = ts->table.listed;
    ts->table.listed = all;
    kap_unlock(&ts->lock);
    kap_listed_alerts_unref(cached);
    kap_alert_table_wake_driver(ts); /* kap_topics_run() frees the cached list when it has expired. */
    return all;
}

struct kap_listed_alerts *kap_listed_alerts_expire(struct kap_topics *ts, int64_t now_ns)
{
    return ts->table.listed && has_expired(ts->table.listed, now_ns) ? KAP_STEAL(ts->table.listed) : NULL;
}

void kap_listing_each(struct kap_listing *l, void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx)
{
    if (!l->all)
        l->all = get_all_alerts(l->ts);
    for (const struct copy *c = l->all->first; c; c = c->next)
        fn(ctx, &c->alert);
}

const struct kap_listed_alert *kap_listing_find(struct kap_listing *l, struct kap_str topic, struct kap_str id)
{
    struct kap_topics *ts = l->ts;
    const int64_t now_ns = kap_clock_wall(ts->opts.clock);
    KAP_AUTO_ARENA struct kap_arena *events = kap_arena_new_small();
    if (!l->found)
        l->found = copies_new();
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, topic, id);
    struct copy *c = o && is_listed(o, now_ns) ? add_copy(ts, l->found, find_main_row(ts, o, now_ns), now_ns, events)
                                               : NULL;
    kap_unlock(&ts->lock);
    if (c)
        decode_copy(ts, c, l->found->arena);
    return c ? &c->alert : NULL;
}

bool kap_listing_is_open(const struct kap_listing *l, struct kap_str topic, struct kap_str id)
{
    struct kap_topics *ts = l->ts;
    const int64_t now_ns = kap_clock_wall(ts->opts.clock);
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, topic, id);
    const bool is_open = o && is_listed(o, now_ns) && !find_main_row(ts, o, now_ns)->ended_ns;
    kap_unlock(&ts->lock);
    return is_open;
}

struct kap_listing *kap_listing_new(struct kap_topics *ts)
{
    struct kap_listing *l = KAP_NEW(struct kap_listing);
    l->ts = ts;
    if (ts->opts.changes)
        kap_alert_changes_flush(ts->opts.changes);
    return l;
}

void kap_listing_free(struct kap_listing *l)
{
    if (!l)
        return;
    kap_listed_alerts_unref(l->all);
    kap_listed_alerts_unref(l->found);
    kap_free(l);
}
