/* Groups the episodes of alerts into incidents, by the rules in incidents.h. An episode is one period in which an alert
 * is open. Its traits are what it may have in common with others: its host, its task and its locations, such as
 * site=ams (see incidents_impl.h).
 *
 * The pass (pass.c) visits the episodes in the order in which they began, with a sliding window of five minutes. Each
 * episode joins the recent incidents that share a suitable trait, which merges them as in a union-find structure.
 * Traits list these incidents, so an episode costs little for each of its locations, however many other episodes there
 * are. */
#include "alerts/incidents/incidents_impl.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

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
        t->recent_hosts = 0;
        t->uses = NULL;
        t->latest = NULL;
    }
    return t;
}

/* --- Counting the alerting hosts in the window --- */

/* Adds `delta` to the hosts of the episode's task, overall and at each location. UINT64_MAX subtracts 1. */
static void count_host(struct kap_incidents *x, const struct episode *p, uint64_t delta)
{
    for (size_t i = 0; i <= p->info.nlocations; i++) {
        struct trait *t = refresh_trait(x, i < p->info.nlocations ? p->locations[i].task : p->task);
        SET_UNDOABLY(x, t->recent_hosts, t->recent_hosts + delta);
    }
}

/* Counts the host of an episode that enters the sliding window. */
static void enter_window(struct kap_incidents *x, const struct episode *p)
{
    struct trait *task_host = refresh_trait(x, p->task_host);
    if (task_host->latest)
        count_host(x, task_host->latest, UINT64_MAX); /* A host counts only once. */
    SET_UNDOABLY(x, task_host->latest, p);
    count_host(x, p, 1);
}

/* Stops counting the host of the window's oldest episode, unless the task has a later episode on that host. */
static void leave_window(struct kap_incidents *x)
{
    const struct episode *p = x->episodes[x->nleft];
    struct trait *task_host = refresh_trait(x, p->task_host);
    SET_UNDOABLY(x, x->nleft, x->nleft + 1);
    if (task_host->latest != p)
        return;
    count_host(x, p, UINT64_MAX);
    SET_UNDOABLY(x, task_host->latest, NULL);
}

/* --- Assigning an episode to an incident --- */

/* Shortens the path on the way. */
struct incident *incidents_find_root(struct kap_incidents *x, struct incident *i)
{
    while (i->merged_into) {
        if (i->merged_into->merged_into)
            SET_UNDOABLY(x, i->merged_into, i->merged_into->merged_into);
        i = i->merged_into;
    }
    return i;
}

/* Records in the trait that the incident has just got an episode with it. `use` belongs to that episode. */
static void add_trait_use(struct kap_incidents *x, struct trait *t, struct incident *i, struct trait_use *use)
{
    const struct trait_use *latest = refresh_trait(x, t)->uses;
    const bool replaces_latest = latest && incidents_find_root(x, latest->incident) == i;
    *use = (struct trait_use){ i, i->last_ns, replaces_latest ? latest->next : latest };
    SET_UNDOABLY(x, t->uses, use);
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
    /* The lowest order of the episode and of the incidents that were merged into others. */
    size_t changed_from;
};

static void merge_incident(struct kap_incidents *x, struct merge *m, struct incident *i)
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
    SET_UNDOABLY(x, newer->merged_into, older);
    SET_UNDOABLY(x, older->last_ns, KAP_MAX(older->last_ns, newer->last_ns));
    SET_UNDOABLY(x, older->reopened_ns, KAP_MAX(older->reopened_ns, newer->reopened_ns));
    m->changed_from = KAP_MIN(m->changed_from, newer->order);
    m->incident = older;
}

/* Merges all incidents with the trait that had an episode within the window. If `location` is not NULL, only those at
 * that location are merged. */
static void merge_by_trait(struct kap_incidents *x, struct merge *m, struct trait *t, const struct trait *location)
{
    for (const struct trait_use *use = refresh_trait(x, t)->uses; use; use = use->next) {
        struct incident *incident = incidents_find_root(x, use->incident);
        if (m->at_ns - incident->last_ns <= INCIDENT_WINDOW_NS && use->at_ns >= incident->reopened_ns &&
            (!location || incident->location == location))
            merge_incident(x, m, incident);
    }
    /* The incidents that were not merged never will be by this trait, and the caller adds the merged one again. */
    SET_UNDOABLY(x, t->uses, NULL);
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
        const uint32_t hosts = is_all ? p->info.hosts : p->info.locations[order[i]].hosts;
        const uint32_t recent =
            (uint32_t)refresh_trait(x, is_all ? p->task : p->locations[order[i]].task)->recent_hosts;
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

/* Returns the incident that the episode continues, because its alert has returned within an hour. Returns NULL if there
 * is none, or if that incident is about a location. */
static struct incident *find_continued_incident(struct kap_incidents *x, const struct episode *p)
{
    if (!p->earlier || p->info.begun_ns - p->earlier->info.begun_ns > INCIDENT_RETURN_NS)
        return NULL;
    struct incident *i = incidents_find_root(x, p->earlier->joined);
    return i->location ? NULL : i;
}

/* Returns a new incident that begins with the present step's episode. incidents_rewind() frees it. */
static struct incident *begin_incident(const struct kap_incidents *x)
{
    struct incident *i = kap_small_calloc(sizeof *i);
    uint64_t number = x->episodes[x->ngrouped]->number;
    i->order = x->ngrouped;
    for (size_t k = KAP_INCIDENT_ID_LEN; k-- > 0; number >>= 4)
        i->info.id[k] = "0123456789abcdef"[number & 15];
    return i;
}

/* Merges the recent incidents of the episode's host, those of its affected location, and the one that it continues.
 * The merged incident gets that location, if there is one. */
static struct merge merge_related_incidents(struct kap_incidents *x, const struct episode *p)
{
    struct merge m = { .at_ns = p->info.begun_ns, .changed_from = x->ngrouped };
    const size_t affected = find_affected_location(x, p);
    struct incident *continued = find_continued_incident(x, p);
    merge_by_trait(x, &m, p->host, NULL);
    const struct trait *location = NULL;
    if (affected == p->info.nlocations) {
        location = p->task;
        merge_by_trait(x, &m, p->task, NULL);
    } else if (affected != NO_LOCATION) {
        location = p->locations[affected].any;
        merge_by_trait(x, &m, p->locations[affected].task, NULL);
        merge_by_trait(x, &m, p->locations[affected].any, location);
    }
    if (continued) {
        continued = incidents_find_root(x, continued);
        if (m.at_ns - continued->last_ns > INCIDENT_WINDOW_NS)
            SET_UNDOABLY(x, continued->reopened_ns, m.at_ns);
        merge_incident(x, &m, continued);
    }
    m.location = location ? location : m.location;
    return m;
}

void incidents_assign_next(struct kap_incidents *x)
{
    struct episode *p = x->episodes[x->ngrouped];
    while (p->info.begun_ns - x->episodes[x->nleft]->info.begun_ns > INCIDENT_WINDOW_NS)
        leave_window(x);
    set_traits(x, p);
    enter_window(x, p);
    const struct merge m = merge_related_incidents(x, p);
    struct incident *i = p->joined = m.incident ? m.incident : begin_incident(x);
    p->changed_from = m.changed_from;
    SET_UNDOABLY(x, i->location, m.location);
    SET_UNDOABLY(x, i->last_ns, m.at_ns);
    add_trait_use(x, p->host, i, &p->host_use);
    add_trait_use(x, p->task, i, &p->task_use);
    for (size_t k = 0; k < p->info.nlocations; k++)
        add_trait_use(x, p->locations[k].task, i, &p->locations[k].task_use);
    if (i->location)
        add_trait_use(x, (struct trait *)(uintptr_t)i->location, i, &p->location_use);
    x->ngrouped++;
}
