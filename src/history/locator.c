/* Finds the locations of the hosts of new alerts (locator.h). A location is a tag value that the series of a host
 * share, such as site=ams. A survey scans all series in the engine's cache, and stores these tags of each host in the
 * inventory. For each new alert, a background timer looks up its host there, and counts how many hosts the alert's task
 * watches in each of these locations. */
#include "history/locator.h"

#include "base/time/duration.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "stream/engine/watched_series.h"
#include "alerts/incidents/inventory.h"

#include <stdatomic.h>

/* Interval between surveys. A series without new points stays in the engine's cache for at least 5 minutes. */
#define SURVEY_NS (4 * KAP_MINUTE)
/* Delay after a new alert, so that alerts that begin together are handled in one run. */
#define GATHER_NS (50 * KAP_MS)
/* Longest pause after a run. It is short because a combined notification is sent a second after its alerts, and should
 * name their location. */
#define MAX_PAUSE_NS (250 * KAP_MS)
/* Each located alert lengthens the pause by this much, because all members have to store and process it. */
#define PAUSE_PER_ALERT_NS KAP_MS
/* The counts of a task's hosts are reused for this long for each host, within these limits. Counting many hosts takes
 * longer, and one more or less matters less. */
#define TTL_PER_HOST_NS (100 * KAP_MS)
#define MIN_TTL_NS (10 * KAP_S)
#define MAX_TTL_NS KAP_MINUTE
/* The pause after some work is PAUSE_FACTOR times its duration. At most HOSTS_MAX hosts of a task are counted. A
 * location needs at least MIN_LOCATION_HOSTS of them. */
enum { PAUSE_FACTOR = 10, HOSTS_MAX = 200000, MIN_LOCATION_HOSTS = 3 };

/* Counts of the hosts that one task watches. */
struct host_counts {
    /* Monotonic time at which they were counted. */
    int64_t at_ns;
    /* Total number of hosts. */
    uint32_t hosts;
    /* Maps "TAG\0VALUE" to the number of hosts in that location, cast to a pointer. */
    struct kap_map *by_location;
};

struct kap_locator {
    struct kap_locator_options opts;
    struct kap_timer timer;
    /* There may be open alerts that have no location yet. */
    _Atomic bool has_new_alerts;
    /* Monotonic time before which the timer does no work. Only the timer uses this field and those below. */
    int64_t paused_until_ns;
    struct kap_inventory *inventory;
    /* Maps "TASK\0HOST-TAG" to struct host_counts. */
    struct kap_map *counts_by_task;
    /* Scratch buffer for the keys of maps. */
    struct kap_buf key;
    /* Monotonic time at which the last survey ended, and its duration (0 before the first). */
    int64_t surveyed_ns, survey_took_ns;
};

/* --- Surveys of all series --- */

static void add_series(void *ctx, const struct kap_tags *tags)
{
    kap_inventory_add(((struct kap_locator *)ctx)->inventory, tags);
}

static void end_survey(void *ctx)
{
    struct kap_locator *l = ctx;
    kap_inventory_end(l->inventory, kap_clock_mono(l->opts.clock));
}

/* Updates the inventory from all series that the engine has. */
static void run_survey(struct kap_locator *l)
{
    const int64_t begun_ns = kap_clock_mono(l->opts.clock);
    kap_inventory_begin(l->inventory);
    kap_engine_each_series(l->opts.engine, add_series, end_survey, l);
    l->surveyed_ns = kap_clock_mono(l->opts.clock);
    l->survey_took_ns = l->surveyed_ns - begun_ns;
}

static int64_t get_ns_until_survey(const struct kap_locator *l)
{
    return l->surveyed_ns + SURVEY_NS - kap_clock_mono(l->opts.clock);
}

/* Returns true if an extra survey may run now, which requires a pause after the last one. The first survey needs none,
 * or the alerts of the first second after startup would get no location. */
static bool may_survey(const struct kap_locator *l)
{
    return !l->survey_took_ns ||
           kap_clock_mono(l->opts.clock) - l->surveyed_ns >= KAP_MAX(PAUSE_FACTOR * l->survey_took_ns, KAP_S);
}

/* --- Counting the hosts that a task watches --- */

/* Collects the hosts of a task, which are the distinct values of `tag` in its groups. */
struct host_set {
    const struct kap_sym *tag;
    struct kap_map *names; /* The set of host names. */
};

static bool add_host(void *ctx, const struct kap_tags *group)
{
    const struct host_set *h = ctx;
    const struct kap_str *name = kap_tags_get(group, h->tag);
    if (name && name->n && kap_map_len(h->names) < HOSTS_MAX && !kap_map_get(h->names, *name))
        (void)kap_map_put(h->names, *name, (void *)1);
    return true;
}

/* Replaces `b` with the two strings, separated by a null byte, and returns it. */
static struct kap_str make_key(struct kap_buf *b, struct kap_str first, struct kap_str second)
{
    kap_buf_reset(b);
    kap_buf_add(b, first);
    kap_buf_addc(b, '\0');
    kap_buf_add(b, second);
    return kap_buf_str(b);
}

static uint32_t get_host_count(const struct kap_map *by_location, struct kap_str location)
{
    return (uint32_t)(uintptr_t)kap_map_get(by_location, location);
}

/* Counts the hosts of the set in each of their locations. */
static void count_by_location(struct kap_locator *l, struct host_counts *w, const struct host_set *h)
{
    size_t i = 0;
    struct kap_str host;
    while (kap_map_next(h->names, &i, &host, NULL)) {
        const struct kap_tags *tags = kap_inventory_find(l->inventory, h->tag, host);
        for (uint32_t t = 0; tags && t < tags->n; t++) {
            const struct kap_str location = make_key(&l->key, kap_sym_str(tags->v[t].key), tags->v[t].val);
            (void)kap_map_put(w->by_location, location,
                              (void *)((uintptr_t)get_host_count(w->by_location, location) + 1));
        }
    }
}

static bool are_counts_recent(const struct host_counts *w, int64_t now_ns)
{
    const int64_t ttl_ns = KAP_MAX(w->hosts * TTL_PER_HOST_NS, MIN_TTL_NS);
    return now_ns - w->at_ns < KAP_MIN(ttl_ns, MAX_TTL_NS);
}

static void free_host_counts(struct host_counts *w)
{
    kap_map_free(w->by_location);
    kap_free(w);
}

/* Returns the counts of the hosts that a task watches, where `tag` names a host. Cached counts are used if they are
 * recent and no survey has run since. Returns NULL if the task does not run on this member. */
static const struct host_counts *get_host_counts(struct kap_locator *l, const struct kap_sym *task,
                                                 const struct kap_sym *tag)
{
    const int64_t now_ns = kap_clock_mono(l->opts.clock);
    struct host_counts *w = kap_map_get(l->counts_by_task, make_key(&l->key, kap_sym_str(task), kap_sym_str(tag)));
    if (w && are_counts_recent(w, now_ns) && w->at_ns >= l->surveyed_ns)
        return w;
    struct host_set hosts = { tag, kap_map_new() };
    const struct kap_watched_query which = { .node = KAP_STR(""), .matches = add_host, .ctx = &hosts };
    size_t groups;
    if (kap_engine_count_watched(l->opts.engine, kap_sym_str(task), &which, &groups, NULL) != KAP_OK) {
        kap_map_free(hosts.names);
        return NULL;
    }
    struct host_counts *counts = KAP_NEW(struct host_counts);
    *counts = (struct host_counts){ now_ns, (uint32_t)kap_map_len(hosts.names), kap_map_new() };
    count_by_location(l, counts, &hosts);
    kap_map_free(hosts.names);
    w = kap_map_put(l->counts_by_task, make_key(&l->key, kap_sym_str(task), kap_sym_str(tag)), counts);
    if (w)
        free_host_counts(w);
    return counts;
}

/* Frees the cached counts that have expired, or all of them. */
static void drop_host_counts(struct kap_locator *l, bool all)
{
    const int64_t now_ns = kap_clock_mono(l->opts.clock);
    size_t i = 0;
    struct kap_str key;
    void *w;
    while (kap_map_next(l->counts_by_task, &i, &key, &w)) {
        if (!all && are_counts_recent(w, now_ns))
            continue;
        (void)kap_map_del(l->counts_by_task, key);
        free_host_counts(w);
    }
}

/* --- Locating new alerts --- */

/* Copies of the open alerts that have no location yet, with their strings in `arena`. */
struct alert_list {
    struct kap_arena *arena;
    struct kap_incident_alert *v;
    size_t n, cap;
};

static void copy_alert(void *ctx, const struct kap_incident_alert *p)
{
    struct alert_list *f = ctx;
    KAP_GROW(f->v, f->cap, f->n + 1);
    struct kap_incident_alert *copy = &f->v[f->n++];
    *copy = *p;
    copy->id = kap_arena_str(f->arena, p->id);
    copy->host = kap_arena_str(f->arena, p->host);
    copy->by = copy->note = KAP_STR("");
    /* The acknowledgement is left out. It belongs to the recovery, which all members record themselves. */
    copy->by_ns = 0;
    copy->locations = NULL;
    copy->nlocations = 0;
}

/* Returns true if the inventory lacks the host of one of the alerts. It also registers the tags that name these hosts,
 * for the next survey. */
static bool has_unknown_host(struct kap_locator *l, const struct alert_list *f)
{
    bool is_new = false;
    for (size_t i = 0; i < f->n; i++)
        is_new |= kap_inventory_add_tag(l->inventory, f->v[i].host_tag) ||
                  !kap_inventory_find(l->inventory, f->v[i].host_tag, f->v[i].host);
    return is_new;
}

/* Finds the locations of an alert's host, and returns the alert with them, encoded in the arena. Returns "" if its task
 * does not run on this member or watches no hosts. A tag value that few of the task's hosts have, or all of them, is
 * not a location. */
static struct kap_str locate_alert(struct kap_locator *l, struct kap_incident_alert *p, struct kap_arena *arena)
{
    struct kap_location locations[KAP_LOCATIONS_MAX];
    const struct host_counts *w = get_host_counts(l, p->task, p->host_tag);
    const struct kap_tags *tags = kap_inventory_find(l->inventory, p->host_tag, p->host);
    if (!w || w->hosts == 0)
        return KAP_STR("");
    p->hosts = w->hosts;
    p->locations = locations;
    for (uint32_t i = 0; tags && i < tags->n && p->nlocations < KAP_LOCATIONS_MAX; i++) {
        const struct kap_str tag = kap_sym_str(tags->v[i].key), value = tags->v[i].val;
        const uint32_t hosts = get_host_count(w->by_location, make_key(&l->key, tag, value));
        if (hosts >= MIN_LOCATION_HOSTS && hosts < w->hosts)
            locations[p->nlocations++] = (struct kap_location){ tag, value, hosts };
    }
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    kap_incident_alert_pack(p, &packed);
    return kap_arena_str(arena, kap_buf_str(&packed));
}

/* Locates all open alerts that have no location yet, and passes them to the incidents and to the `found` callback.
 * Returns how many it has located. */
static size_t locate_new_alerts(struct kap_locator *l)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct alert_list f = { .arena = arena };
    size_t n = 0;
    kap_incidents_each_unlocated(l->opts.incidents, copy_alert, &f);
    if (f.n && has_unknown_host(l, &f) && may_survey(l))
        run_survey(l);
    struct kap_str *packed = KAP_ARENA_ARRAY(arena, struct kap_str, f.n + 1);
    for (size_t i = 0; i < f.n; i++) {
        packed[n] = locate_alert(l, &f.v[i], arena);
        n += packed[n].n > 0;
    }
    (void)kap_incidents_unpack(l->opts.incidents, packed, n);
    for (size_t i = 0; i < n; i++)
        l->opts.found(l->opts.ctx, packed[i]);
    kap_free(f.v);
    drop_host_counts(l, false);
    return n;
}

/* --- The timer --- */

/* Locates new alerts and runs a survey if one is due, unless it has to pause. Returns the nanoseconds until the next
 * call. */
static int64_t on_timer(void *ctx)
{
    struct kap_locator *l = ctx;
    const int64_t begun_ns = kap_clock_mono(l->opts.clock);
    if (begun_ns < l->paused_until_ns)
        return l->paused_until_ns - begun_ns;
    const int64_t located = atomic_exchange(&l->has_new_alerts, false) ? (int64_t)locate_new_alerts(l) : 0;
    if (get_ns_until_survey(l) <= 0)
        run_survey(l);
    const int64_t ended_ns = kap_clock_mono(l->opts.clock);
    l->paused_until_ns = ended_ns +
                         KAP_MIN(PAUSE_FACTOR * (ended_ns - begun_ns) + located * PAUSE_PER_ALERT_NS, MAX_PAUSE_NS);
    return get_ns_until_survey(l);
}

void kap_locator_wake(struct kap_locator *l)
{
    if (!atomic_exchange(&l->has_new_alerts, true))
        kap_timer_within(&l->timer, GATHER_NS);
}

struct kap_locator *kap_locator_new(const struct kap_locator_options *opts)
{
    struct kap_locator *l = KAP_NEW(struct kap_locator);
    l->opts = *opts;
    l->surveyed_ns = kap_clock_mono(opts->clock); /* The engine has no series yet, so no survey is due. */
    l->inventory = kap_inventory_new();
    l->counts_by_task = kap_map_new();
    l->has_new_alerts = true; /* Locate the alerts from before the start. */
    kap_timer_start(&l->timer, "alert places", on_timer, l, GATHER_NS);
    return l;
}

void kap_locator_free(struct kap_locator *l)
{
    if (!l)
        return;
    kap_timer_stop(&l->timer);
    drop_host_counts(l, true);
    kap_map_free(l->counts_by_task);
    kap_inventory_free(l->inventory);
    kap_buf_done(&l->key);
    kap_free(l);
}
