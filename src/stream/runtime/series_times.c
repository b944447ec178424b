/* Implements series_times.h, the table in which maxAge() keeps the time of the newest point of each series. It is a
 * hash table with linear probing, whose slots refer to a dense array of entries. */
#include "stream/runtime/series_times.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/time/duration.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

#define SNAPSHOT_VERSION 1
/* A table that is full and may not grow deletes the series that have had no point for SILENT_NS. It does so once in
 * SWEEP_NS. Until there is space it accepts no new series, and none of their points counts as old. */
#define SILENT_NS (24 * KAP_HOUR)
#define SWEEP_NS KAP_HOUR
/* A table may always grow to SERIES_MIN series, and never beyond SERIES_MAX. */
enum { SERIES_MIN = 512, SERIES_MAX = 1 << 21, FIRST_SLOTS = 8 };
/* The clock of a series was set back if its old points advance with the server's clock for this many reports. */
enum { SET_BACK_REPORTS = 3 };
/* Old points that arrive within this time belong to one report, as those do that an agent sends together. */
#define REPORT_SPAN_NS (500 * KAP_MS)

/* A series, identified by its hash, with the time of its newest point. */
struct entry {
    uint64_t key;
    int64_t newest_ns;
};

/* The latest run of old points of a series. Snapshots do not have it, so it begins again after a restart. */
struct old_run {
    /* The newest time of the series when the run began. A newer point shows that the clock is right, and ends it. */
    int64_t newest_ns;
    /* The time of the first point of the latest report, and when it arrived. */
    int64_t time_ns, arrival_ns;
    int reports;
};

/* The hash table. Its first three arrays share one allocation.
 *
 * Entries and groups are both numbered in the order of their arrival, and hosts keep writing in about that order. So a
 * look-up by the group's index (`predictions`) reads neighbouring memory, whereas one by the hash would miss the
 * processor's caches. */
struct table {
    /* The `n` entries, with capacity for half as many as there are slots. */
    struct entry *v;
    /* The slots. Each has the index of an entry plus 1, or 0 if it is free. */
    uint32_t *index;
    uint32_t slots, n;
    /* The index of the entry that each group has used last, at the group's index modulo the capacity of `v`. */
    uint32_t *predictions;
    /* The index after the entry that find_in_order() has returned last. */
    uint32_t next;
    /* The run of each entry of `v`. It is NULL until a point is old. */
    struct old_run *runs;
    /* The time at which silent series were last deleted. */
    int64_t swept_ns;
};

struct kap_series_times {
    int64_t age_ns;
    struct table table;
};

/* --- The hash table --- */

/* Returns the slot of the key, or else the free slot where it belongs. */
static inline uint32_t *find_slot(const struct table *t, uint64_t key)
{
    uint32_t i = (uint32_t)(key >> 32) & (t->slots - 1);
    while (t->index[i] && t->v[t->index[i] - 1].key != key)
        i = (i + 1) & (t->slots - 1);
    return &t->index[i];
}

static inline struct entry *find_entry(const struct table *t, uint64_t key)
{
    const uint32_t found = t->n ? *find_slot(t, key) : 0;
    return found ? &t->v[found - 1] : NULL;
}

/* Like find_entry(), but first tries the entry after the previous result. That is right if the series arrive in the
 * same order as at first, whatever their groups are. */
static inline struct entry *find_in_order(struct table *t, uint64_t key)
{
    struct entry *e = t->next < t->n && t->v[t->next].key == key ? &t->v[t->next] : find_entry(t, key);
    if (e)
        t->next = (uint32_t)(e - t->v) + 1;
    return e;
}

/* Returns the entry with this key, or NULL. It first tries the entry with the group's index, which is right if each
 * group has one series, and then the one that the group `g` has used last. `g` may be NULL. */
static inline struct entry *find_in_group(struct table *t, const struct kap_group *g, uint64_t key)
{
    if (!g || t->n == 0)
        return find_in_order(t, key);
    if (g->index < t->n && t->v[g->index].key == key)
        return &t->v[g->index];
    uint32_t *prediction = &t->predictions[g->index & (t->slots / 2 - 1)];
    if (t->v[*prediction].key == key)
        return &t->v[*prediction];
    struct entry *e = find_in_order(t, key);
    if (e)
        *prediction = (uint32_t)(e - t->v);
    return e;
}

/* Returns the size of the allocation for a table with that many slots. */
static size_t count_bytes(uint32_t slots)
{
    return slots / 2 * sizeof(struct entry) + ((size_t)slots + slots / 2) * sizeof(uint32_t);
}

/* Returns the size of the runs of a table. */
static size_t count_run_bytes(const struct table *t)
{
    return t->runs ? t->slots / 2 * sizeof *t->runs : 0;
}

/* Adds an entry with a new key to a table that has space for it. */
static struct entry *append_entry(struct table *t, struct entry e)
{
    *find_slot(t, e.key) = t->n + 1;
    t->v[t->n] = e;
    return &t->v[t->n++];
}

/* Reallocates the table with `slots` slots, and keeps only the series whose newest point is not before `from_ns`. */
static void rebuild_table(struct kap_node *n, struct table *t, uint32_t slots, int64_t from_ns)
{
    struct table next = { .v = kap_calloc(1, count_bytes(slots)), .slots = slots, .swept_ns = t->swept_ns };
    next.index = (uint32_t *)(void *)(next.v + slots / 2);
    next.predictions = next.index + slots;
    next.runs = t->runs ? KAP_ARRAY(struct old_run, slots / 2) : NULL;
    for (uint32_t i = 0; i < t->n; i++) {
        if (t->v[i].newest_ns < from_ns)
            continue;
        if (next.runs)
            next.runs[next.n] = t->runs[i];
        (void)append_entry(&next, t->v[i]);
    }
    kap_node_charge(n, (int64_t)(count_bytes(slots) + count_run_bytes(&next)) -
                           (int64_t)(count_bytes(t->slots) + count_run_bytes(t)));
    kap_free(t->runs);
    kap_free(t->v);
    *t = next;
}

/* Adds an entry with a new key, and doubles the table first if it is full. */
static struct entry *add_entry(struct kap_node *n, struct table *t, struct entry e)
{
    if (t->n >= t->slots / 2)
        rebuild_table(n, t, KAP_MAX(2 * t->slots, (uint32_t)FIRST_SLOTS), INT64_MIN);
    return append_entry(t, e);
}

/* Returns whether the table may double. A tag with ever new values also fills the tables of tasks that do not group by
 * it. So a table does not grow if the task would then use more than half of its memory budget, which the groups need,
 * or if the server is low on memory. */
static bool may_grow(const struct kap_node *n, const struct table *t)
{
    const int64_t budget_bytes = n->instance->budget_bytes;
    if (budget_bytes && kap_counter_get(&n->instance->bytes) + (int64_t)count_bytes(t->slots) > budget_bytes / 2)
        return false;
    return t->n < SERIES_MAX && !kap_problem_is_open(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""));
}

/* Returns whether another series can be added. If the table is full and may not grow, it deletes silent series, once an
 * hour at most. */
static bool make_space(struct kap_node *n, struct table *t)
{
    if (t->n < t->slots / 2 || t->n < SERIES_MIN || may_grow(n, t))
        return true;
    const int64_t now_ns = kap_node_now(n);
    if (now_ns < t->swept_ns || now_ns - t->swept_ns >= SWEEP_NS) {
        t->swept_ns = now_ns;
        rebuild_table(n, t, t->slots, now_ns - SILENT_NS);
    }
    return t->n < t->slots / 2;
}

/* --- Checking points --- */

static inline uint64_t mix_hash(uint64_t a, uint64_t b)
{
    return (a ^ a >> 29 ^ b) * UINT64_C(0x9e3779b97f4a7c15);
}

/* Returns the hash of a database, retention policy and measurement, which together are called a family of series. */
static inline uint64_t hash_family(const struct kap_sym *db, const struct kap_sym *rp, const struct kap_sym *name)
{
    return mix_hash(mix_hash(mix_hash(0, db->hash), rp->hash), name->hash);
}

static inline uint64_t make_series_key(uint64_t family, const struct kap_tags *tags)
{
    return mix_hash(family, tags->hash) | 1;
}

/* Returns whether `time_ns` is more than `age_ns` before the newest point of the series. */
static inline bool exceeds_max_age(const struct kap_series_times *t, const struct entry *e, int64_t time_ns)
{
    return time_ns < e->newest_ns && (uint64_t)e->newest_ns - (uint64_t)time_ns > (uint64_t)t->age_ns;
}

/* Returns whether a point continues the run: its time has advanced at least half and at most twice as far as the clock.
 * Data that are written again advance much faster. */
static bool advances_with_clock(const struct old_run *run, int64_t time_ns, int64_t now_ns)
{
    const uint64_t advanced_ns = (uint64_t)time_ns - (uint64_t)run->time_ns;
    const uint64_t waited_ns = (uint64_t)now_ns - (uint64_t)run->arrival_ns;
    return time_ns > run->time_ns && now_ns > run->arrival_ns && advanced_ns >= waited_ns / 2 &&
           advanced_ns / 2 <= waited_ns;
}

/* Records an old point of a series. Returns whether it shows that the clock of the series was set back. */
static bool note_old_point(struct kap_node *n, struct table *t, const struct entry *e, int64_t time_ns)
{
    if (!t->runs) {
        t->runs = KAP_ARRAY(struct old_run, t->slots / 2);
        kap_node_charge(n, (int64_t)count_run_bytes(t));
    }
    struct old_run *run = &t->runs[e - t->v];
    const int64_t now_ns = kap_node_now(n);
    const bool is_open = run->reports > 0 && run->newest_ns == e->newest_ns;
    if (is_open && (uint64_t)now_ns - (uint64_t)run->arrival_ns < REPORT_SPAN_NS)
        return false;
    const int reports = is_open && advances_with_clock(run, time_ns, now_ns) ? run->reports + 1 : 1;
    *run = (struct old_run){ e->newest_ns, time_ns, now_ns, reports % SET_BACK_REPORTS };
    return reports == SET_BACK_REPORTS;
}

void kap_series_times_prefetch(const struct kap_series_times *t, uint32_t group_index)
{
    const struct table *table = &t->table;
    if (group_index < table->n)
        kap_prefetch(&table->v[group_index]);
}

bool kap_series_times_is_old(struct kap_series_times *t, struct kap_node *n, const struct kap_point *p)
{
    struct table *table = &t->table;
    const uint64_t key = make_series_key(hash_family(p->db, p->rp, p->name), p->tags);
    struct entry *e = find_in_group(table, p->group, key);
    if (!e) {
        if (!make_space(n, table))
            return false;
        e = add_entry(n, table, (struct entry){ key, p->time_ns });
    }
    if (!exceeds_max_age(t, e, p->time_ns)) {
        e->newest_ns = KAP_MAX(e->newest_ns, p->time_ns);
        return false;
    }
    if (!kap_node_is_far_ahead(n, e->newest_ns) && !note_old_point(n, table, e, p->time_ns))
        return true;
    /* The clock of the series was set back. Reset it, or all further points of the host would count as old. */
    e->newest_ns = p->time_ns;
    return false;
}

uint32_t kap_series_times_note_rows(struct kap_series_times *t, const struct kap_rows *r)
{
    const struct kap_row_points *p = r->points;
    const uint64_t family = hash_family(p->db, p->rp, p->name);
    for (uint32_t k = 0; k < r->n; k++) {
        const uint8_t at = r->at[k];
        struct entry *e = find_in_group(&t->table, p->groups[at], make_series_key(family, p->tags[at]));
        if (!e || exceeds_max_age(t, e, p->time_ns[at]))
            return k;
        e->newest_ns = KAP_MAX(e->newest_ns, p->time_ns[at]);
    }
    return r->n;
}

/* --- Snapshots --- */

void kap_series_times_save(const struct kap_series_times *t, struct kap_buf *out)
{
    if (t->table.n == 0)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_u64(&w, t->table.n);
    for (uint32_t i = 0; i < t->table.n; i++) {
        kap_snap_u64(&w, t->table.v[i].key);
        kap_snap_i64(&w, t->table.v[i].newest_ns);
    }
}

enum kap_status kap_series_times_load(struct kap_series_times *t, struct kap_node *n, struct kap_str data,
                                      struct kap_error *err)
{
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, SNAPSHOT_VERSION, err));
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        const uint64_t key = kap_snap_get_u64(&r) | 1;
        const int64_t newest_ns = kap_snap_get_i64(&r);
        struct entry *existing = find_entry(&t->table, key);
        if (existing) /* A snapshot of 0.4.0 or earlier may list a series twice. */
            existing->newest_ns = KAP_MAX(existing->newest_ns, newest_ns);
        else if (t->table.n < SERIES_MAX)
            (void)add_entry(n, &t->table, (struct entry){ key, newest_ns });
    }
    return kap_snap_end(&r, err);
}

/* --- Creating and freeing --- */

struct kap_series_times *kap_series_times_new(int64_t age_ns)
{
    struct kap_series_times *t = KAP_NEW(struct kap_series_times);
    t->age_ns = age_ns;
    return t;
}

void kap_series_times_free(struct kap_series_times *t)
{
    if (!t)
        return;
    kap_free(t->table.runs);
    kap_free(t->table.v);
    kap_free(t);
}
