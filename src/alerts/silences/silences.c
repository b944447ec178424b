#include "alerts/silences/silences.h"

#include "base/duration.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"

#include <stdatomic.h>

struct entry {
    _Atomic uint32_t refs;
    struct kap_silence s;
    size_t left;     /* alerts that have not ended */
    int64_t over_ns; /* wall clock: when the last one ended */
};

/* An alert of a silence. An alert has a list of all its silences. */
struct place {
    struct entry *e;
    uint32_t i;
    bool ended;
    bool exceeded; /* an acknowledged alert has got worse: the acknowledgement only says who was on it */
    struct place *next;
};

struct set { /* in byte order of the IDs */
    _Atomic uint32_t refs;
    size_t n;
    struct entry *v[];
};

struct kap_silences {
    _Atomic bool any; /* read for each event, without the lock */
    kap_mutex lock;
    struct set *set;        /* replaced as a whole */
    struct kap_map *alerts; /* topic and event -> first struct place */
    struct kap_buf scratch;
    uint64_t revision;
    int64_t edge_ns; /* the next time that one begins or ends */
};

/* --- reference counts --- */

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
    kap_free(set);
}

/* With the lock held. */
static struct set *set_ref(struct kap_silences *ss)
{
    atomic_fetch_add_explicit(&ss->set->refs, 1, memory_order_relaxed);
    return ss->set;
}

static struct set *snapshot(struct kap_silences *ss)
{
    kap_lock(&ss->lock);
    struct set *set = set_ref(ss);
    kap_unlock(&ss->lock);
    return set;
}

/* --- by alert --- */

static struct kap_str alert_key(struct kap_silences *ss, struct kap_str topic, struct kap_str event)
{
    kap_buf_reset(&ss->scratch);
    kap_buf_add(&ss->scratch, topic);
    kap_buf_addc(&ss->scratch, '\0');
    kap_buf_add(&ss->scratch, event);
    return kap_buf_str(&ss->scratch);
}

static struct place *places_of(struct kap_silences *ss, struct kap_str topic, struct kap_str event)
{
    return kap_map_len(ss->alerts) ? kap_map_get(ss->alerts, alert_key(ss, topic, event)) : NULL;
}

/* Alerts that had ended for the replaced silence stay marked as ended. */
static void add_places(struct kap_silences *ss, struct entry *e, const struct entry *old)
{
    e->left = e->s.nalerts;
    for (size_t i = 0; i < e->s.nalerts; i++) {
        const struct kap_silence_alert *a = &e->s.alerts[i];
        struct place *p = KAP_NEW(struct place), *first = places_of(ss, a->topic, a->event);
        *p = (struct place){ .e = e, .i = (uint32_t)i, .next = first };
        for (const struct place *known = first; known && old; known = known->next) {
            const bool is_same = known->e == old && old->s.created_ns == e->s.created_ns;
            p->ended |= is_same && known->ended;
            p->exceeded |= is_same && known->exceeded;
        }
        e->left -= p->ended;
        (void)kap_map_put(ss->alerts, alert_key(ss, a->topic, a->event), p);
    }
}

static void remove_places(struct kap_silences *ss, const struct entry *e)
{
    for (size_t i = 0; i < e->s.nalerts; i++) {
        const struct kap_silence_alert *a = &e->s.alerts[i];
        struct place *first = places_of(ss, a->topic, a->event), **at = &first;
        while (*at) {
            struct place *p = *at;
            if (p->e == e) {
                *at = p->next;
                kap_free(p);
            } else {
                at = &p->next;
            }
        }
        if (first)
            (void)kap_map_put(ss->alerts, alert_key(ss, a->topic, a->event), first);
        else
            (void)kap_map_del(ss->alerts, alert_key(ss, a->topic, a->event));
    }
}

static void end_place(struct kap_silences *ss, struct place *p, int64_t now_ns)
{
    if (p->ended || !p->e->s.until_ok)
        return;
    p->ended = true;
    if (--p->e->left == 0)
        p->e->over_ns = now_ns;
    ss->revision++;
}

static void exceed_place(struct kap_silences *ss, struct place *p, enum kap_level level)
{
    if (p->exceeded || !p->e->s.is_on_it || level <= p->e->s.alerts[p->i].level)
        return;
    p->exceeded = true;
    ss->revision++;
}

static bool place_holds(const struct place *p, const struct kap_event *ev, int64_t now_ns)
{
    const struct kap_silence *s = &p->e->s;
    return !p->ended && !p->exceeded && ev->level != KAP_LEVEL_OK && ev->level <= s->alerts[p->i].level &&
           (s->levels == 0 || s->levels >> ev->level & 1) && kap_silence_holds_at(s, now_ns);
}

/* --- changes --- */

/* The position of the ID, or the one at which to insert it. */
static size_t find(const struct set *set, struct kap_str id, bool *found)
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

/* With the lock held: replaces the set by one with `e` at this position; NULL: without the entry there. */
static void change(struct kap_silences *ss, size_t at, bool replaces, struct entry *e)
{
    struct set *old = ss->set, *set = set_new(old->n - replaces + (e != NULL));
    for (size_t i = 0; i < at; i++)
        set_add(set, i, old->v[i]);
    if (e)
        set_add(set, at, e);
    for (size_t i = at + replaces; i < old->n; i++)
        set_add(set, i - replaces + (e != NULL), old->v[i]);
    ss->set = set;
    ss->any = set->n > 0;
    ss->revision++;
    ss->edge_ns = INT64_MIN;
    set_unref(old);
}

void kap_silences_put(struct kap_silences *ss, struct kap_silence *s)
{
    struct entry *e = KAP_NEW(struct entry);
    bool found;
    atomic_init(&e->refs, 1);
    e->s = *s;
    *s = (struct kap_silence){ 0 };
    kap_lock(&ss->lock);
    const size_t at = find(ss->set, e->s.id, &found);
    const struct entry *old = found ? ss->set->v[at] : NULL;
    add_places(ss, e, old);
    if (old)
        remove_places(ss, old);
    change(ss, at, found, e);
    kap_unlock(&ss->lock);
    entry_unref(e);
}

void kap_silences_drop(struct kap_silences *ss, struct kap_str id)
{
    bool found;
    kap_lock(&ss->lock);
    const size_t at = find(ss->set, id, &found);
    if (found) {
        remove_places(ss, ss->set->v[at]);
        change(ss, at, true, NULL);
    }
    kap_unlock(&ss->lock);
}

void kap_silences_end(struct kap_silences *ss, struct kap_str topic, struct kap_str event, int64_t now_ns)
{
    kap_lock(&ss->lock);
    for (struct place *p = places_of(ss, topic, event); p; p = p->next)
        end_place(ss, p, now_ns);
    kap_unlock(&ss->lock);
}

void kap_silences_level(struct kap_silences *ss, struct kap_str topic, struct kap_str event, enum kap_level level,
                        int64_t at_ns)
{
    if (!ss->any)
        return;
    kap_lock(&ss->lock);
    for (struct place *p = places_of(ss, topic, event); p; p = p->next)
        if (at_ns > p->e->s.created_ns)
            exceed_place(ss, p, level);
    kap_unlock(&ss->lock);
}

/* --- queries --- */

/* Whether the event ends the silence of its alert. It does if it is OK, or if it begins a new problem: then the old one
 * had ended before the silence was known here. */
static bool ends(const struct place *p, const struct kap_event *ev)
{
    if (ev->is_late || ev->replayed)
        return false;
    return ev->level == KAP_LEVEL_OK || (ev->previous == KAP_LEVEL_OK && ev->time_ns > p->e->s.created_ns);
}

bool kap_silences_match(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns)
{
    bool match = false;
    if (!ss->any)
        return false;
    kap_lock(&ss->lock);
    for (struct place *p = places_of(ss, ev->topic, ev->id); p; p = p->next) {
        if (ends(p, ev))
            end_place(ss, p, now_ns);
        if (!ev->is_late && !ev->replayed)
            exceed_place(ss, p, ev->level);
        match = match || place_holds(p, ev, now_ns);
    }
    struct set *set = match || ss->set->n == 0 ? NULL : set_ref(ss);
    kap_unlock(&ss->lock);
    if (!set)
        return match;
    for (size_t i = 0; i < set->n && !match; i++) {
        const struct kap_silence *s = &set->v[i]->s;
        match = s->nalerts == 0 && kap_silence_holds_at(s, now_ns) && kap_silence_matches(s, ev);
    }
    set_unref(set);
    return match;
}

enum { HOLDING = 16 }; /* maximum number of silences of a single alert that are reported */

void kap_silences_holding(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns,
                          void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    struct entry *found[HOLDING];
    size_t n = 0;
    kap_lock(&ss->lock);
    for (const struct place *p = places_of(ss, ev->topic, ev->id); p && n < HOLDING; p = p->next) {
        if (!place_holds(p, ev, now_ns))
            continue;
        atomic_fetch_add_explicit(&p->e->refs, 1, memory_order_relaxed);
        found[n++] = p->e;
    }
    struct set *set = set_ref(ss);
    kap_unlock(&ss->lock);
    for (size_t i = 0; i < n; i++) {
        fn(ctx, &found[i]->s);
        entry_unref(found[i]);
    }
    for (size_t i = 0; i < set->n; i++) {
        const struct kap_silence *s = &set->v[i]->s;
        if (s->nalerts == 0 && kap_silence_holds_at(s, now_ns) && kap_silence_matches(s, ev))
            fn(ctx, s);
    }
    set_unref(set);
}

bool kap_silences_taken(struct kap_silences *ss, struct kap_str topic, struct kap_str event, int64_t now_ns,
                        void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                        void *ctx)
{
    struct entry *latest = NULL;
    size_t which = 0;
    kap_lock(&ss->lock);
    for (const struct place *p = places_of(ss, topic, event); p; p = p->next) {
        if (!p->e->s.is_on_it || (latest && latest->s.created_ns >= p->e->s.created_ns) ||
            (now_ns && (p->ended || p->exceeded || !kap_silence_holds_at(&p->e->s, now_ns))))
            continue;
        latest = p->e;
        which = p->i;
    }
    if (latest)
        atomic_fetch_add_explicit(&latest->refs, 1, memory_order_relaxed);
    kap_unlock(&ss->lock);
    if (!latest)
        return false;
    fn(ctx, &latest->s, &latest->s.alerts[which]);
    entry_unref(latest);
    return true;
}

void kap_silences_each(struct kap_silences *ss, void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    struct set *set = snapshot(ss);
    for (size_t i = 0; i < set->n; i++)
        fn(ctx, &set->v[i]->s);
    set_unref(set);
}

bool kap_silences_any(const struct kap_silences *ss)
{
    return ss->any;
}

size_t kap_silences_len(struct kap_silences *ss)
{
    kap_lock(&ss->lock);
    const size_t n = ss->set->n;
    kap_unlock(&ss->lock);
    return n;
}

#define OVER_NS (2 * KAP_S)

size_t kap_silences_over(struct kap_silences *ss, int64_t now_ns, struct kap_arena *arena, struct kap_str **ret,
                         int64_t *wait_ms)
{
    size_t n = 0;
    *wait_ms = 0;
    kap_lock(&ss->lock);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_str, ss->set->n + 1);
    for (size_t i = 0; i < ss->set->n; i++) {
        const struct entry *e = ss->set->v[i];
        if (!e->s.until_ok || e->s.nalerts == 0 || e->left)
            continue;
        if (now_ns - e->over_ns >= OVER_NS)
            (*ret)[n++] = kap_arena_str(arena, e->s.id);
        else
            *wait_ms = OVER_NS / KAP_MS;
    }
    kap_unlock(&ss->lock);
    return n;
}

/* The next time after `now_ns` at which a silence may begin or end. Windows begin and end at full minutes. */
static int64_t next_edge(const struct set *set, int64_t now_ns)
{
    int64_t edge = INT64_MAX;
    for (size_t i = 0; i < set->n; i++) {
        const struct kap_silence *s = &set->v[i]->s;
        if (s->starts_ns > now_ns)
            edge = KAP_MIN(edge, s->starts_ns);
        if (s->expires_ns > now_ns)
            edge = KAP_MIN(edge, s->expires_ns);
        if (s->nwindows)
            edge = KAP_MIN(edge, now_ns - now_ns % KAP_MINUTE + KAP_MINUTE);
    }
    return edge;
}

uint64_t kap_silences_revision(struct kap_silences *ss, int64_t now_ns)
{
    kap_lock(&ss->lock);
    if (now_ns >= ss->edge_ns) {
        ss->edge_ns = next_edge(ss->set, now_ns);
        ss->revision++;
    }
    const uint64_t revision = ss->revision;
    kap_unlock(&ss->lock);
    return revision;
}

/* --- life --- */

struct kap_silences *kap_silences_new(void)
{
    struct kap_silences *ss = KAP_NEW(struct kap_silences);
    kap_mutex_init(&ss->lock, "silences");
    ss->set = set_new(0);
    ss->alerts = kap_map_new();
    ss->edge_ns = INT64_MIN;
    return ss;
}

void kap_silences_free(struct kap_silences *ss)
{
    if (!ss)
        return;
    for (size_t i = 0; i < ss->set->n; i++)
        remove_places(ss, ss->set->v[i]);
    set_unref(ss->set);
    kap_map_free(ss->alerts);
    kap_buf_done(&ss->scratch);
    kap_mutex_destroy(&ss->lock);
    kap_free(ss);
}
