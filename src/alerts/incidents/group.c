/* Groups the episodes of alerts into incidents, by the rules in incidents.h. An episode is one period in which an alert
 * is open. Its traits are what it may have in common with others: its host, its task and its locations, such as
 * site=ams (see incidents_impl.h).
 *
 * A pass visits the episodes in the order in which they began, with a sliding window of five minutes. Each episode
 * joins the recent incidents that share a suitable trait, which merges them as in a union-find structure. Traits list
 * these incidents, so an episode costs only a few steps for each of its locations, however many other episodes there
 * are.
 *
 * A pass does not visit the whole past. An episode can join only the incidents of the five minutes before it, and that
 * of its alert's previous episode. So only these incidents are *outdated* by a new or changed episode, and are formed
 * again from their episodes. The other incidents have not influenced them, except by the hosts that were counted in the
 * window. Each episode therefore keeps the affected location that was found by these counts. */
#include "alerts/incidents/incidents_impl.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

#include <assert.h>

/* --- Traits --- */

/* Returns a new reference to the trait with this kind and these names, and creates it if necessary. */
static struct trait *intern_trait(struct kap_incidents *x, char kind, struct kap_str a, struct kap_str b,
                                  struct kap_str c)
{
    kap_buf_reset(&x->key);
    kap_buf_addc(&x->key, kind);
    kap_buf_add(&x->key, a);
    kap_buf_addc(&x->key, '\0');
    kap_buf_add(&x->key, b);
    kap_buf_addc(&x->key, '\0');
    kap_buf_add(&x->key, c);
    const struct kap_str key = kap_buf_str(&x->key);
    const uint64_t hash = kap_str_hash(key);
    struct trait *t;
    for (size_t at = 0; (t = kap_table_match(&x->traits, hash, &at));) {
        if (!kap_str_eq(key, kap_strn(t->key, t->nkey)))
            continue;
        t->refs++;
        return t;
    }
    t = kap_calloc(1, sizeof *t + key.n);
    t->refs = 1;
    t->hash = hash;
    t->nkey = key.n;
    memcpy(t->key, key.p, key.n);
    kap_table_add(&x->traits, hash, t);
    return t;
}

static void trait_unref(struct kap_incidents *x, struct trait *t)
{
    if (!t || --t->refs)
        return;
    kap_table_remove(&x->traits, t->hash, t);
    kap_free(t->uses);
    kap_free(t);
}

/* Gives an episode its traits, unless it has them. The kinds are 'h' for a host, 'p' for a task on a host, 't' for a
 * task, 'T' for a task at a location, and 'a' for a location with any task. */
static void set_traits(struct kap_incidents *x, struct episode *p)
{
    if (p->host)
        return;
    const struct kap_str none = KAP_STR(""), task = kap_sym_str(get_episode_rule(&p->info));
    p->host = intern_trait(x, 'h', p->info.host, none, none);
    p->task_host = intern_trait(x, 'p', task, p->info.host, none);
    p->task = intern_trait(x, 't', task, none, none);
    p->locations = p->info.nlocations ? kap_calloc(p->info.nlocations, sizeof *p->locations) : NULL;
    for (size_t i = 0; i < p->info.nlocations; i++) {
        const struct kap_location *location = &p->info.locations[i];
        p->locations[i].task = intern_trait(x, 'T', task, location->tag, location->value);
        p->locations[i].any = intern_trait(x, 'a', location->tag, location->value, none);
    }
}

void incidents_drop_traits(struct kap_incidents *x, struct episode *p)
{
    trait_unref(x, p->host);
    trait_unref(x, p->task_host);
    trait_unref(x, p->task);
    for (size_t i = 0; i < p->info.nlocations && p->locations; i++) {
        trait_unref(x, p->locations[i].task);
        trait_unref(x, p->locations[i].any);
    }
    kap_free(KAP_STEAL(p->locations));
    p->host = p->task_host = p->task = NULL;
}

/* Clears what an earlier pass has left in the trait, and returns the trait. */
static struct trait *refresh_trait(const struct kap_incidents *x, struct trait *t)
{
    if (t->pass != x->pass) {
        t->pass = x->pass;
        t->recent_hosts = t->nuses = 0;
        t->latest = NULL;
    }
    return t;
}

/* --- Counting the alerting hosts in the window --- */

/* Adds `delta` to the hosts of the episode's task, overall and at each location. UINT32_MAX subtracts 1. */
static void count_host(const struct kap_incidents *x, const struct episode *p, uint32_t delta)
{
    refresh_trait(x, p->task)->recent_hosts += delta;
    for (size_t i = 0; i < p->info.nlocations; i++)
        refresh_trait(x, p->locations[i].task)->recent_hosts += delta;
}

/* Counts the host of an episode that enters the sliding window. */
static void enter_window(const struct kap_incidents *x, const struct episode *p)
{
    struct trait *task_host = refresh_trait(x, p->task_host);
    if (task_host->latest)
        count_host(x, task_host->latest, UINT32_MAX); /* A host counts only once. */
    task_host->latest = p;
    count_host(x, p, 1);
}

/* Stops counting the host of an episode that leaves the window, unless the task has a later episode on that host. */
static void leave_window(const struct kap_incidents *x, const struct episode *p)
{
    struct trait *task_host = refresh_trait(x, p->task_host);
    if (task_host->latest != p)
        return;
    count_host(x, p, UINT32_MAX);
    task_host->latest = NULL;
}

/* --- Assigning an episode to an incident --- */

/* Returns the incident that `i` was finally merged into, or `i` itself. Shortens the path on the way. */
static struct incident *find_root(struct incident *i)
{
    while (i->merged_into) {
        if (i->merged_into->merged_into)
            i->merged_into = i->merged_into->merged_into;
        i = i->merged_into;
    }
    return i;
}

/* Records in the trait that the incident has an episode with it, which began at `at_ns`. */
static void add_trait_use(const struct kap_incidents *x, struct trait *t, struct incident *i, int64_t at_ns)
{
    refresh_trait(x, t);
    if (t->nuses && find_root(t->uses[t->nuses - 1].incident) == i) {
        t->uses[t->nuses - 1] = (struct trait_use){ i, at_ns };
        return;
    }
    KAP_GROW(t->uses, t->cap_uses, t->nuses + 1);
    t->uses[t->nuses++] = (struct trait_use){ i, at_ns };
}

/* Collects the incidents that one episode belongs to. They are merged into the oldest one, which gets the location of
 * the oldest one that has any. */
struct merge {
    /* When the episode began. */
    int64_t at_ns;
    /* The merged incident so far, or NULL. */
    struct incident *incident;
    /* The location so far, and the order of the incident that it comes from. */
    const struct trait *location;
    size_t location_order;
};

static void merge_incident(struct merge *m, struct incident *i)
{
    if (i->location && (!m->location || i->order < m->location_order)) {
        m->location = i->location;
        m->location_order = i->order;
    }
    if (!m->incident || m->incident == i) {
        m->incident = i;
        return;
    }
    struct incident *older = i->order < m->incident->order ? i : m->incident, *newer = older == i ? m->incident : i;
    newer->merged_into = older;
    older->last_ns = KAP_MAX(older->last_ns, newer->last_ns);
    older->reopened_ns = KAP_MAX(older->reopened_ns, newer->reopened_ns);
    m->incident = older;
}

/* Merges all incidents with the trait that had an episode within the window. If `location` is not NULL, only those at
 * that location are merged. */
static void merge_by_trait(const struct kap_incidents *x, struct merge *m, struct trait *t,
                           const struct trait *location)
{
    refresh_trait(x, t);
    for (uint32_t i = 0; i < t->nuses; i++) {
        struct incident *incident = find_root(t->uses[i].incident);
        if (m->at_ns - incident->last_ns <= INCIDENT_WINDOW_NS && t->uses[i].at_ns >= incident->reopened_ns &&
            (!location || incident->location == location))
            merge_incident(m, incident);
    }
    /* The incidents that were not merged never will be by this trait, and the caller adds the merged one again. */
    t->nuses = 0;
}

/* Fills `ret` with the indexes of the episode's locations, those with the fewest hosts first, and returns their number.
 * The last one is `nlocations`, which stands for all hosts of the task. */
static size_t sort_locations(const struct kap_incident_alert *p, size_t ret[KAP_LOCATIONS_MAX + 1])
{
    size_t n = 0;
    for (size_t i = 0; i < p->nlocations; i++) {
        size_t at = n++;
        for (; at > 0 && p->locations[ret[at - 1]].hosts > p->locations[i].hosts; at--)
            ret[at] = ret[at - 1];
        ret[at] = i;
    }
    ret[n++] = p->nlocations;
    return n;
}

static bool is_half(uint32_t part, uint32_t hosts)
{
    return 2 * (uint64_t)part >= hosts;
}

/* Returns the affected location of an episode, as an index like those of sort_locations(), or NO_LOCATION.
 *
 * A location is affected if at least half of its hosts, and at least three, have a recent episode of this task. A
 * larger location is chosen instead if at least half of its other hosts have one too. If fewer than a quarter of the
 * hosts at a smaller location are alerting, the episode is not attributed to a larger one: an outage of a site does not
 * explain a host in a rack that is otherwise fine. */
static uint8_t find_affected_location(const struct kap_incidents *x, const struct episode *p)
{
    uint8_t affected = NO_LOCATION;
    size_t order[KAP_LOCATIONS_MAX + 1];
    uint32_t best = 0, best_recent = 0;
    if (p->info.hosts == 0)
        return NO_LOCATION;
    const size_t n = sort_locations(&p->info, order);
    for (size_t i = 0; i < n; i++) {
        const bool is_all = order[i] == p->info.nlocations;
        const uint32_t hosts = is_all ? p->info.hosts : p->info.locations[order[i]].hosts,
                       recent = refresh_trait(x, is_all ? p->task : p->locations[order[i]].task)->recent_hosts;
        if (best == 0 && 4 * (uint64_t)recent < hosts)
            return NO_LOCATION;
        if (best ? hosts <= best || recent <= best_recent || !is_half(recent - best_recent, hosts - best)
                 : recent < INCIDENT_MIN_HOSTS || !is_half(recent, hosts))
            continue;
        best = hosts;
        best_recent = recent;
        affected = (uint8_t)order[i];
    }
    return affected;
}

static bool may_continue(const struct episode *p)
{
    return p->earlier && p->info.begun_ns - p->earlier->info.begun_ns <= INCIDENT_RETURN_NS;
}

/* Returns the incident that the episode continues, because its alert has returned within an hour. Returns NULL if there
 * is none, or if that incident is about a location. */
static struct incident *find_continued_incident(const struct episode *p)
{
    if (!may_continue(p))
        return NULL;
    struct incident *i = find_root(p->earlier->incident);
    return i->location ? NULL : i;
}

static struct incident *add_incident(struct kap_incidents *x, size_t order)
{
    struct incident *i = kap_small_calloc(sizeof *i);
    i->order = order;
    KAP_GROW(x->incidents, x->cap_incidents, x->nincidents + 1);
    x->incidents[x->nincidents++] = i;
    return i;
}

/* Assigns the episode with this order to an incident. It merges the recent incidents of its host, those of its affected
 * location, and the one that it continues. If there are none, it begins a new one. */
static void assign_episode(struct kap_incidents *x, size_t order)
{
    struct episode *p = x->episodes[order];
    struct merge m = { .at_ns = p->info.begun_ns };
    const size_t location_index = p->affected;
    const bool has_location = p->affected != NO_LOCATION;
    struct incident *continued = find_continued_incident(p);
    merge_by_trait(x, &m, p->host, NULL);
    const struct trait *location = NULL;
    if (has_location && location_index == p->info.nlocations) {
        location = p->task;
        merge_by_trait(x, &m, p->task, NULL);
    } else if (has_location) {
        location = p->locations[location_index].any;
        merge_by_trait(x, &m, p->locations[location_index].task, NULL);
        merge_by_trait(x, &m, p->locations[location_index].any, location);
    }
    if (continued) {
        continued = find_root(continued);
        if (m.at_ns - continued->last_ns > INCIDENT_WINDOW_NS)
            continued->reopened_ns = m.at_ns;
        merge_incident(&m, continued);
    }
    struct incident *i = p->incident = m.incident ? m.incident : add_incident(x, order);
    i->location = location ? location : m.location;
    i->last_ns = m.at_ns;
    add_trait_use(x, p->host, i, m.at_ns);
    add_trait_use(x, p->task, i, m.at_ns);
    for (size_t k = 0; k < p->info.nlocations; k++)
        add_trait_use(x, p->locations[k].task, i, m.at_ns);
    if (i->location)
        add_trait_use(x, (struct trait *)(uintptr_t)i->location, i, m.at_ns);
}

/* --- The grouping pass --- */

void incidents_forget_all(struct kap_incidents *x)
{
    while (x->nincidents)
        kap_small_free(x->incidents[--x->nincidents]);
    x->ngrouped = 0;
}

/* The episodes that a pass groups: all from `window_from` on, and some earlier ones. */
struct pass {
    /* The order of the first episode within the window of the first changed one, and the lowest order of all. */
    size_t window_from, from;
    /* Says for the orders from `from` up to `window_from` whether the episode is included. */
    bool *includes;
};

/* Returns the lowest order from `order` on that the pass includes. */
static size_t find_included(const struct pass *pass, size_t order)
{
    while (order < pass->window_from && !pass->includes[order - pass->from])
        order++;
    return order;
}

static void mark_outdated(struct pass *pass, struct incident *i)
{
    if (!i)
        return;
    i->is_outdated = true;
    pass->from = KAP_MIN(pass->from, i->order);
}

/* Marks the incidents that the episodes from `ngrouped` on may change, and returns the range of their episodes. */
static struct pass find_outdated(const struct kap_incidents *x)
{
    const int64_t changed_ns = x->episodes[x->ngrouped]->info.begun_ns;
    size_t from = x->ngrouped;
    while (from > 0 && changed_ns - x->episodes[from - 1]->info.begun_ns <= INCIDENT_WINDOW_NS)
        from--;
    struct pass pass = { from, from };
    for (size_t i = from; i < x->n; i++) {
        const struct episode *p = x->episodes[i];
        mark_outdated(&pass, p->incident);
        if (i >= x->ngrouped && may_continue(p))
            mark_outdated(&pass, p->earlier->incident);
    }
    return pass;
}

/* Frees the outdated incidents, and includes their episodes in the pass. The caller frees `includes`. */
static struct pass dissolve_outdated(struct kap_incidents *x)
{
    if (x->ngrouped == 0) {
        incidents_forget_all(x);
        return (struct pass){ 0 };
    }
    struct pass pass = find_outdated(x);
    pass.includes = KAP_ARRAY(bool, pass.window_from - pass.from + 1);
    size_t n = x->nincidents;
    while (n > 0 && x->incidents[n - 1]->order >= pass.from)
        n--;
    for (size_t i = n; i < x->nincidents; i++) {
        struct incident *incident = x->incidents[i];
        if (!incident->is_outdated) {
            assert(incident->last->order < pass.window_from);
            x->incidents[n++] = incident;
            continue;
        }
        for (const struct episode *p = (const void *)incident->info.first; p && p->order < pass.window_from;
             p = (const void *)p->info.next)
            pass.includes[p->order - pass.from] = true;
        kap_small_free(incident);
    }
    x->nincidents = n;
    return pass;
}

/* Writes the number in hexadecimal digits. A pass does that for each incident, and snprintf() is slow. */
static void write_id(uint64_t number, char id[KAP_INCIDENT_ID_LEN + 1])
{
    id[KAP_INCIDENT_ID_LEN] = '\0';
    for (size_t i = KAP_INCIDENT_ID_LEN; i-- > 0; number >>= 4)
        id[i] = "0123456789abcdef"[number & 15];
}

/* Prefetches the episodes that follow the one with this order, and then their traits. During an outage there are too
 * many for the processor's caches, and a pass would mostly wait for them. */
static void prefetch_episodes(const struct kap_incidents *x, size_t order)
{
    enum { EPISODES_AHEAD = 12, TRAITS_AHEAD = 8, USES_AHEAD = 4, CACHE_LINE = 64 };
    if (order + EPISODES_AHEAD >= x->n)
        return;
    for (size_t at = 0; at < sizeof(struct episode); at += CACHE_LINE)
        __builtin_prefetch((const char *)x->episodes[order + EPISODES_AHEAD] + at);
    const struct episode *p = x->episodes[order + TRAITS_AHEAD];
    __builtin_prefetch(p->host);
    __builtin_prefetch(p->task_host);
    __builtin_prefetch(p->locations);
    __builtin_prefetch(p->info.locations);
    p = x->episodes[order + USES_AHEAD];
    if (p->host)
        __builtin_prefetch(p->host->uses);
}

/* Completes a pass: links its episodes into the lists of their incidents, frees the incidents that
 * were merged into others, and gives the remaining ones their IDs. */
static void link_episodes(struct kap_incidents *x, const struct pass *pass, size_t first_incident)
{
    for (size_t i = pass->from; i < x->n; i = find_included(pass, i + 1)) {
        struct episode *p = x->episodes[i];
        struct incident *incident = p->incident = find_root(p->incident);
        if (incident->last)
            incident->last->info.next = &p->info;
        else
            incident->info.first = &p->info;
        incident->last = p;
        p->info.next = NULL;
    }
    size_t n = first_incident;
    for (size_t i = first_incident; i < x->nincidents; i++) {
        struct incident *incident = x->incidents[i];
        if (incident->merged_into) {
            kap_small_free(incident);
            continue;
        }
        write_id(x->episodes[incident->order]->number, incident->info.id);
        incident->info.has_location = incident->location != NULL;
        x->incidents[n++] = incident;
    }
    x->nincidents = n;
}

/* Moves the new incidents, which are those from index `first_new` on, to their places among the others. */
static void sort_incidents(struct kap_incidents *x, size_t first_new)
{
    size_t left = x->nincidents - first_new, nold = first_new;
    if (nold == 0 || x->incidents[nold - 1]->order < x->incidents[first_new]->order)
        return;
    KAP_AUTO_FREE struct incident **added = KAP_ARRAY(struct incident *, left);
    memcpy((void *)added, (const void *)(x->incidents + first_new), left * sizeof *added);
    for (size_t to = x->nincidents; left > 0;) {
        const bool takes_old = nold > 0 && x->incidents[nold - 1]->order > added[left - 1]->order;
        x->incidents[--to] = takes_old ? x->incidents[--nold] : added[--left];
    }
}

void incidents_group(struct kap_incidents *x)
{
    if (x->ngrouped == x->n)
        return;
    const struct pass pass = dissolve_outdated(x);
    const size_t first_incident = x->nincidents;
    x->pass++;
    for (size_t i = pass.from; i < pass.window_from; i = find_included(&pass, i + 1))
        assign_episode(x, i);
    for (size_t i = pass.window_from, oldest = i; i < x->n; i++) {
        struct episode *p = x->episodes[i];
        while (p->info.begun_ns - x->episodes[oldest]->info.begun_ns > INCIDENT_WINDOW_NS)
            leave_window(x, x->episodes[oldest++]);
        prefetch_episodes(x, i);
        set_traits(x, p);
        enter_window(x, p);
        p->order = i;
        if (i >= x->ngrouped)
            p->affected = find_affected_location(x, p);
        assign_episode(x, i);
    }
    link_episodes(x, &pass, first_incident);
    sort_incidents(x, first_incident);
    kap_free(pass.includes);
    x->ngrouped = x->n;
    x->is_counted = false;
}
