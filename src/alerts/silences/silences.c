/* The registry of silences and acknowledgements that silences.h describes. The silences are in a reference-counted set
 * that is copied for each change, so readers use it without the lock. A silence that lists its alerts is found through
 * a map by topic and event ID. A silence with patterns is found through the set's index (silence_index.h). */
#include "alerts/silences/silences.h"

#include "alerts/silences/ack_search.h"
#include "alerts/silences/silence_index.h"
#include "alerts/silences/withdrawals.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <stdatomic.h>

/* Most alerts that are recorded for kap_silences_take_changes(). With more, all count as changed. */
enum { CHANGED_MAX = 4096 };
enum { WITHDRAWAL_SLOTS = 4096 };

/* A silence, shared by all sets that contain it. */
struct entry {
    _Atomic uint32_t refs;
    bool covers_incident; /* The silence is an acknowledgement that covers the incident of one of its alerts. */
    struct kap_silence s;
};

/* Says that a silence lists an alert, as `e->s.alerts[i]`. `next` leads to the other silences that list the same
 * alert. */
struct alert_ref {
    struct entry *e;
    uint32_t i;
    struct alert_ref *next;
};

/* A snapshot of all silences, in byte order of their IDs. */
struct set {
    _Atomic uint32_t refs;
    struct kap_silence_index *index; /* NULL until the first search builds it, with the lock held. */
    size_t n;
    struct entry *v[];
};

struct kap_silences {
    /* The set is not empty. This is read for each event, without the lock. */
    _Atomic bool has_any;
    /* Protects the fields below. */
    kap_mutex lock;
    /* The current set, which each change replaces as a whole. */
    struct set *set;
    /* Maps the topic and event ID of an alert to its first struct alert_ref. */
    struct kap_map *alerts;
    /* Holds the result of make_alert_key(). */
    struct kap_buf scratch;
    /* The keys of the alerts that kap_silences_take_changes() will report, or NULL. */
    struct kap_map *changed;
    /* Any alert may be affected by the changes that were not taken yet. */
    bool all_changed;
    /* When the changes were last taken, and when a silence may next become active or inactive (INT64_MIN if that has to
     * be recomputed). */
    int64_t checked_ns, next_transition_ns;
    /* The times of withdrawals.h, by the hash of the alert's key. */
    int64_t withdrawn_ns[WITHDRAWAL_SLOTS];
};

int64_t kap_alert_timestamps_latest(const struct kap_alert_timestamps *timestamps)
{
    int64_t latest_ns = timestamps->began_ns;
    for (size_t i = 0; i < KAP_COUNT(timestamps->reached_ns); i++)
        latest_ns = KAP_MAX(latest_ns, timestamps->reached_ns[i]);
    return latest_ns;
}

/* --- Reference counting --- */

static void entry_unref(struct entry *e)
{
    if (atomic_fetch_sub_explicit(&e->refs, 1, memory_order_acq_rel) != 1)
        return;
    kap_silence_done(&e->s);
    kap_free(e);
}

static struct set *set_new(size_t n)
{
    struct set *set = kap_calloc(1, sizeof *set + n * sizeof *set->v);
    atomic_init(&set->refs, 1);
    set->n = n;
    return set;
}

static void set_add(struct set *set, size_t i, struct entry *e)
{
    atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
    set->v[i] = e;
}

static void set_unref(struct set *set)
{
    if (atomic_fetch_sub_explicit(&set->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t i = 0; i < set->n; i++)
        entry_unref(set->v[i]);
    kap_silence_index_free(set->index);
    kap_free(set);
}

/* Returns a new reference to the current set. Called with the lock held. */
static struct set *set_ref(struct kap_silences *ss)
{
    atomic_fetch_add_explicit(&ss->set->refs, 1, memory_order_relaxed);
    return ss->set;
}

/* Takes the lock, and returns a new reference to the current set. */
static struct set *get_snapshot(struct kap_silences *ss)
{
    kap_lock(&ss->lock);
    struct set *set = set_ref(ss);
    kap_unlock(&ss->lock);
    return set;
}

/* --- Silences that list alerts (with the lock held) --- */

/* Returns the map key of an alert, which is valid until the next call. */
static struct kap_str make_alert_key(struct kap_silences *ss, struct kap_str topic, struct kap_str event)
{
    kap_buf_reset(&ss->scratch);
    kap_buf_add(&ss->scratch, topic);
    kap_buf_addc(&ss->scratch, '\0');
    kap_buf_add(&ss->scratch, event);
    return kap_buf_str(&ss->scratch);
}

static struct alert_ref *find_alert_refs(struct kap_silences *ss, struct kap_str topic, struct kap_str event)
{
    return kap_map_len(ss->alerts) ? kap_map_get(ss->alerts, make_alert_key(ss, topic, event)) : NULL;
}

static int64_t *get_withdrawal_slot(struct kap_silences *ss, struct kap_str topic, struct kap_str event)
{
    return &ss->withdrawn_ns[kap_str_hash(make_alert_key(ss, topic, event)) % WITHDRAWAL_SLOTS];
}

static void add_alert_refs(struct kap_silences *ss, struct entry *e)
{
    for (size_t i = 0; i < e->s.nalerts; i++) {
        const struct kap_silence_alert *a = &e->s.alerts[i];
        struct alert_ref *p = KAP_NEW(struct alert_ref);
        *p = (struct alert_ref){ e, (uint32_t)i, find_alert_refs(ss, a->topic, a->event) };
        (void)kap_map_put(ss->alerts, make_alert_key(ss, a->topic, a->event), p);
    }
}

static void remove_alert_refs(struct kap_silences *ss, const struct entry *e)
{
    for (size_t i = 0; i < e->s.nalerts; i++) {
        const struct kap_silence_alert *a = &e->s.alerts[i];
        if (e->s.is_acknowledgement)
            *get_withdrawal_slot(ss, a->topic, a->event) = kap_clock_mono(&kap_clock_system);
        struct alert_ref *first = find_alert_refs(ss, a->topic, a->event), **at = &first;
        while (*at) {
            struct alert_ref *p = *at;
            if (p->e == e) {
                *at = p->next;
                kap_free(p);
            } else {
                at = &p->next;
            }
        }
        if (first)
            (void)kap_map_put(ss->alerts, make_alert_key(ss, a->topic, a->event), first);
        else
            (void)kap_map_del(ss->alerts, make_alert_key(ss, a->topic, a->event));
    }
}

/* Returns false if the silence lasts until OK, and the alert has recovered and opened again since the author saw it. */
static bool is_of_active_alert(const struct alert_ref *p, const struct kap_alert_timestamps *timestamps)
{
    return !timestamps || !p->e->s.until_ok || kap_silence_seen_ns(&p->e->s, p->i) >= timestamps->began_ns;
}

/* Returns whether the silence is an acknowledgement whose alert has since exceeded the acknowledged level. That ends it
 * for good, even if the level falls again. */
static bool has_alert_worsened(const struct alert_ref *p, const struct kap_alert_timestamps *timestamps)
{
    for (int l = KAP_LEVEL_CRITICAL; timestamps && p->e->s.is_acknowledgement && l > (int)p->e->s.alerts[p->i].level;
         l--)
        if (timestamps->reached_ns[l] > kap_silence_seen_ns(&p->e->s, p->i))
            return true;
    return false;
}

static bool is_handover(const struct alert_ref *p)
{
    return p->e->s.is_acknowledgement && p->e->s.alerts[p->i].handed_by.n;
}

/* Returns whether the silence mutes the listed alert at this level and time. */
static bool mutes_alert(const struct alert_ref *p, enum kap_level level, const struct kap_alert_timestamps *timestamps,
                        int64_t now_ns)
{
    const struct kap_silence *s = &p->e->s;
    return level != KAP_LEVEL_OK && level <= s->alerts[p->i].level && (s->levels == 0 || s->levels >> level & 1) &&
           !is_handover(p) && is_of_active_alert(p, timestamps) && !has_alert_worsened(p, timestamps) &&
           kap_silence_is_active_at(s, now_ns);
}

/* --- Changes --- */

/* Records the alerts of a changed silence for kap_silences_take_changes(). A silence with patterns may affect any
 * alert. */
static void note_change(struct kap_silences *ss, const struct kap_silence *s)
{
    if (!ss->changed)
        ss->changed = kap_map_new();
    ss->all_changed |= s->nalerts == 0 || kap_map_len(ss->changed) + s->nalerts > CHANGED_MAX;
    for (size_t i = 0; i < s->nalerts && !ss->all_changed; i++)
        (void)kap_map_put(ss->changed, make_alert_key(ss, s->alerts[i].topic, s->alerts[i].event), ss);
}

/* Returns the index of the silence with this ID, or the index at which to insert it. */
static size_t find_index(const struct set *set, struct kap_str id, bool *found)
{
    size_t low = 0, high = set->n;
    *found = false;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        const int cmp = kap_str_cmp(set->v[mid]->s.id, id);
        if (cmp == 0) {
            *found = true;
            return mid;
        }
        if (cmp < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* Replaces the set by a copy in which `e` is inserted at index `at`, unless it is NULL, and the old entry there is
 * removed if `replaces` is set. Called with the lock held. */
static void replace_set(struct kap_silences *ss, size_t at, bool replaces, struct entry *e)
{
    struct set *old = ss->set, *set = set_new(old->n - replaces + (e != NULL));
    for (size_t i = 0; i < at; i++)
        set_add(set, i, old->v[i]);
    if (e)
        set_add(set, at, e);
    for (size_t i = at + replaces; i < old->n; i++)
        set_add(set, i - replaces + (e != NULL), old->v[i]);
    if (replaces)
        note_change(ss, &old->v[at]->s);
    if (e)
        note_change(ss, &e->s);
    ss->set = set;
    ss->has_any = set->n > 0;
    ss->next_transition_ns = INT64_MIN;
    set_unref(old);
}

void kap_silences_put(struct kap_silences *ss, struct kap_silence *s)
{
    struct entry *e = KAP_NEW(struct entry);
    bool found;
    atomic_init(&e->refs, 1);
    e->s = *s;
    *s = (struct kap_silence){ 0 };
    for (size_t i = 0; i < e->s.nalerts && e->s.is_acknowledgement; i++)
        e->covers_incident |= e->s.alerts[i].covers_incident;
    kap_lock(&ss->lock);
    const size_t at = find_index(ss->set, e->s.id, &found);
    const struct entry *old = found ? ss->set->v[at] : NULL;
    add_alert_refs(ss, e);
    if (old)
        remove_alert_refs(ss, old);
    replace_set(ss, at, found, e);
    kap_unlock(&ss->lock);
    entry_unref(e);
}

void kap_silences_drop(struct kap_silences *ss, struct kap_str id)
{
    bool found;
    kap_lock(&ss->lock);
    const size_t at = find_index(ss->set, id, &found);
    if (found) {
        remove_alert_refs(ss, ss->set->v[at]);
        replace_set(ss, at, true, NULL);
    }
    kap_unlock(&ss->lock);
}

/* Returns the next time after `now_ns` at which the silence may become active or inactive. Windows begin and end at
 * full minutes. */
static int64_t find_next_transition(const struct kap_silence *s, int64_t now_ns)
{
    int64_t next_ns = s->nwindows ? now_ns - now_ns % KAP_MINUTE + KAP_MINUTE : INT64_MAX;
    if (s->starts_ns > now_ns)
        next_ns = KAP_MIN(next_ns, s->starts_ns);
    return s->expires_ns > now_ns ? KAP_MIN(next_ns, s->expires_ns) : next_ns;
}

/* Records the silences that have become active or inactive since the last check, and computes when the next one may. */
static void note_transitions(struct kap_silences *ss, int64_t now_ns)
{
    ss->next_transition_ns = INT64_MAX;
    for (size_t i = 0; i < ss->set->n; i++) {
        const struct kap_silence *s = &ss->set->v[i]->s;
        if (kap_silence_is_active_at(s, ss->checked_ns) != kap_silence_is_active_at(s, now_ns))
            note_change(ss, s);
        ss->next_transition_ns = KAP_MIN(ss->next_transition_ns, find_next_transition(s, now_ns));
    }
}

bool kap_silences_take_changes(struct kap_silences *ss, int64_t now_ns,
                               void (*fn)(void *ctx, struct kap_str topic, struct kap_str event), void *ctx)
{
    struct kap_str key;
    kap_lock(&ss->lock);
    if (now_ns >= ss->next_transition_ns || now_ns < ss->checked_ns)
        note_transitions(ss, now_ns);
    ss->checked_ns = now_ns;
    struct kap_map *changed = KAP_STEAL(ss->changed);
    const bool all_changed = ss->all_changed;
    ss->all_changed = false;
    kap_unlock(&ss->lock);
    for (size_t i = 0; changed && kap_map_next(changed, &i, &key, NULL);) {
        const size_t n = strnlen(key.p, key.n);
        fn(ctx, kap_strn(key.p, n), kap_strn(key.p + n + 1, key.n - n - 1));
    }
    kap_map_free(changed);
    return all_changed;
}

/* --- Queries --- */

enum { FOUND_MAX = 16 }; /* At most this many silences that list an alert are reported for it. */

/* A search for the silences of an event. */
struct search {
    const struct kap_event *ev;
    const struct kap_alert_timestamps *timestamps;
    int64_t now_ns;
    /* Silences count even if they are not active at present, as kap_silences_each_hitting() describes. */
    bool includes_inactive;
    void (*fn)(void *ctx, const struct kap_silence *s);
    void *ctx;
};

static struct kap_silence_index *build_index(const struct set *set)
{
    struct kap_silence_index *index = kap_silence_index_new();
    for (size_t i = set->n; i-- > 0;)
        if (set->v[i]->s.nalerts == 0)
            kap_silence_index_add(index, &set->v[i]->s);
    return index;
}

static void report_match(void *ctx, const struct kap_silence *s)
{
    const struct search *q = ctx;
    if (q->includes_inactive || kap_silence_is_active_at(s, q->now_ns))
        q->fn(q->ctx, s);
}

static bool is_wanted_ref(const struct search *q, const struct alert_ref *p)
{
    if (!q->includes_inactive)
        return mutes_alert(p, q->ev->level, q->timestamps, q->now_ns);
    return q->now_ns < p->e->s.expires_ns && q->ev->level <= p->e->s.alerts[p->i].level;
}

static void search_silences(struct kap_silences *ss, struct search q)
{
    const struct entry *found[FOUND_MAX];
    size_t n = 0;
    if (!ss->has_any)
        return;
    kap_lock(&ss->lock);
    for (const struct alert_ref *p = find_alert_refs(ss, q.ev->topic, q.ev->id); p && n < FOUND_MAX; p = p->next)
        if (is_wanted_ref(&q, p))
            found[n++] = p->e;
    struct set *set = set_ref(ss); /* The set keeps the found entries alive after the lock is released. */
    if (!set->index)
        set->index = build_index(set);
    kap_unlock(&ss->lock);
    for (size_t i = 0; i < n; i++)
        q.fn(q.ctx, &found[i]->s);
    kap_silence_index_search(set->index, q.ev, q.now_ns, report_match, &q);
    set_unref(set);
}

void kap_silences_each_matching(struct kap_silences *ss, const struct kap_event *ev,
                                const struct kap_alert_timestamps *timestamps, int64_t now_ns,
                                void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    search_silences(ss, (struct search){ ev, timestamps, now_ns, false, fn, ctx });
}

void kap_silences_each_hitting(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns,
                               void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    search_silences(ss, (struct search){ ev, NULL, now_ns, true, fn, ctx });
}

/* Does the work of kap_silences_find_ack() or, with `wants_handover`, of kap_silences_find_handover(). */
static bool find_latest(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                        const struct kap_alert_timestamps *timestamps, int64_t now_ns, bool wants_handover,
                        kap_silence_alert_fn fn, void *ctx)
{
    struct entry *latest = NULL;
    size_t alert_index = 0;
    kap_lock(&ss->lock);
    for (const struct alert_ref *p = find_alert_refs(ss, topic, event); p; p = p->next) {
        if (!p->e->s.is_acknowledgement || is_handover(p) != wants_handover ||
            (latest && latest->s.created_ns >= p->e->s.created_ns) || !is_of_active_alert(p, timestamps) ||
            (now_ns && (has_alert_worsened(p, timestamps) || !kap_silence_is_active_at(&p->e->s, now_ns))))
            continue;
        latest = p->e;
        alert_index = p->i;
    }
    if (latest)
        atomic_fetch_add_explicit(&latest->refs, 1, memory_order_relaxed);
    kap_unlock(&ss->lock);
    if (!latest)
        return false;
    fn(ctx, &latest->s, &latest->s.alerts[alert_index]);
    entry_unref(latest);
    return true;
}

bool kap_silences_find_ack(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                           const struct kap_alert_timestamps *timestamps, int64_t now_ns, kap_silence_alert_fn fn,
                           void *ctx)
{
    return find_latest(ss, topic, event, timestamps, now_ns, false, fn, ctx);
}

bool kap_silences_find_handover(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                                const struct kap_alert_timestamps *timestamps, int64_t now_ns, kap_silence_alert_fn fn,
                                void *ctx)
{
    return find_latest(ss, topic, event, timestamps, now_ns, true, fn, ctx);
}

void kap_silences_each_ack_of(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                              void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    KAP_AUTO_FREE struct entry **found = NULL;
    size_t n = 0, cap = 0;
    kap_lock(&ss->lock);
    for (const struct alert_ref *p = find_alert_refs(ss, topic, event); p; p = p->next) {
        if (!p->e->s.is_acknowledgement)
            continue;
        KAP_GROW(found, cap, n + 1);
        found[n++] = p->e;
    }
    struct set *set = set_ref(ss); /* The set keeps the found entries alive after the lock is released. */
    kap_unlock(&ss->lock);
    for (size_t i = 0; i < n; i++)
        fn(ctx, &found[i]->s);
    set_unref(set);
}

void kap_silences_each_incident_ack(struct kap_silences *ss, void (*fn)(void *ctx, const struct kap_silence *s),
                                    void *ctx)
{
    struct set *set = get_snapshot(ss);
    for (size_t i = 0; i < set->n; i++)
        if (set->v[i]->covers_incident)
            fn(ctx, &set->v[i]->s);
    set_unref(set);
}

void kap_silences_note_withdrawal(struct kap_silences *ss, struct kap_str topic, struct kap_str event, int64_t time_ns)
{
    kap_lock(&ss->lock);
    int64_t *slot = get_withdrawal_slot(ss, topic, event);
    *slot = KAP_MAX(*slot, time_ns);
    kap_unlock(&ss->lock);
}

int64_t kap_silences_find_withdrawal(struct kap_silences *ss, struct kap_str topic, struct kap_str event)
{
    kap_lock(&ss->lock);
    const int64_t time_ns = *get_withdrawal_slot(ss, topic, event);
    kap_unlock(&ss->lock);
    return time_ns;
}

void kap_silences_each(struct kap_silences *ss, void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    struct set *set = get_snapshot(ss);
    for (size_t i = 0; i < set->n; i++)
        fn(ctx, &set->v[i]->s);
    set_unref(set);
}

bool kap_silences_any(const struct kap_silences *ss)
{
    return ss->has_any;
}

size_t kap_silences_len(struct kap_silences *ss)
{
    kap_lock(&ss->lock);
    const size_t n = ss->set->n;
    kap_unlock(&ss->lock);
    return n;
}

/* --- Creation and destruction --- */

struct kap_silences *kap_silences_new(void)
{
    struct kap_silences *ss = KAP_NEW(struct kap_silences);
    kap_mutex_init(&ss->lock, "silences");
    ss->set = set_new(0);
    ss->alerts = kap_map_new();
    ss->next_transition_ns = INT64_MIN;
    return ss;
}

void kap_silences_free(struct kap_silences *ss)
{
    if (!ss)
        return;
    for (size_t i = 0; i < ss->set->n; i++)
        remove_alert_refs(ss, ss->set->v[i]);
    set_unref(ss->set);
    kap_map_free(ss->alerts);
    kap_map_free(ss->changed);
    kap_buf_done(&ss->scratch);
    kap_mutex_destroy(&ss->lock);
    kap_free(ss);
}
