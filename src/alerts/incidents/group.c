/* Which problems are one incident. They are looked at in the order in which they began. Each one costs a few steps for
 * each of its places, however many others there are: traits know the recent incidents that have them. */
#include "alerts/incidents/incidents_impl.h"

#include "base/mem.h"

#include <stdio.h>

/* --- traits --- */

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

static struct trait *refresh_trait(const struct kap_incidents *x, struct trait *t)
{
    if (t->pass != x->pass) {
        t->pass = x->pass;
        t->recent_hosts = t->nuses = 0;
        t->latest = NULL;
    }
    return t;
}

/* --- how many hosts have had a problem of late --- */

static void count_host(const struct kap_incidents *x, const struct episode *p, uint32_t delta)
{
    refresh_trait(x, p->task)->recent_hosts += delta;
    for (size_t i = 0; i < p->info.nlocations; i++)
        refresh_trait(x, p->locations[i].task)->recent_hosts += delta;
}

static void enter_window(const struct kap_incidents *x, const struct episode *p)
{
    struct trait *task_host = refresh_trait(x, p->task_host);
    if (task_host->latest)
        count_host(x, task_host->latest, UINT32_MAX); /* a host counts once */
    task_host->latest = p;
    count_host(x, p, 1);
}

static void leave_window(const struct kap_incidents *x, const struct episode *p)
{
    struct trait *task_host = refresh_trait(x, p->task_host);
    if (task_host->latest != p)
        return;
    count_host(x, p, UINT32_MAX);
    task_host->latest = NULL;
}

/* --- incidents --- */

static struct incident *find_root(struct incident *i)
{
    while (i->merged_into) {
        if (i->merged_into->merged_into)
            i->merged_into = i->merged_into->merged_into;
        i = i->merged_into;
    }
    return i;
}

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

/* The incidents that a problem belongs to become one: the oldest. It keeps the place of the oldest one that has any. */
struct merge {
    int64_t at_ns;
    struct incident *incident;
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

/* Joins all incidents with the trait that had a problem of late; `place`: only those at that place. */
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
    t->nuses = 0; /* what was not joined is never joined by this trait, and the caller adds the rest */
}

/* The places of the problem, the smallest one first; the number nplaces stands for all hosts of the task. */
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

/* The place that is affected: at least half of its hosts have had the problem of late, and at least three. A larger place
 * is taken instead if at least half of its other hosts have it as well. False: there is none. That a place is affected
 * says nothing about a host in a part of it where hardly any other has the problem. */
static bool find_affected_location(const struct kap_incidents *x, const struct episode *p, size_t *ret)
{
    size_t order[KAP_LOCATIONS_MAX + 1];
    uint32_t best = 0, best_recent = 0;
    if (p->info.hosts == 0)
        return false;
    const size_t n = sort_locations(&p->info, order);
    for (size_t i = 0; i < n; i++) {
        const bool is_all = order[i] == p->info.nlocations;
        const uint32_t hosts = is_all ? p->info.hosts : p->info.locations[order[i]].hosts,
                       recent = refresh_trait(x, is_all ? p->task : p->locations[order[i]].task)->recent_hosts;
        if (best == 0 && 4 * (uint64_t)recent < hosts)
            return false;
        if (best ? hosts <= best || recent <= best_recent || !is_half(recent - best_recent, hosts - best)
                 : recent < INCIDENT_MIN_HOSTS || !is_half(recent, hosts))
            continue;
        best = hosts;
        best_recent = recent;
        *ret = order[i];
    }
    return best > 0;
}

/* The incident that the alert continues, as it has come back. */
static struct incident *find_continued_incident(const struct episode *p)
{
    const struct episode *before = p->earlier;
    if (!before || p->info.begun_ns - before->info.begun_ns > INCIDENT_RETURN_NS)
        return NULL;
    struct incident *i = find_root(before->incident);
    return i->location ? NULL : i;
}

static struct incident *add_incident(struct kap_incidents *x, size_t order)
{
    struct incident *i = KAP_NEW(struct incident);
    i->order = order;
    KAP_GROW(x->incidents, x->cap_incidents, x->nincidents + 1);
    x->incidents[x->nincidents++] = i;
    return i;
}

static void assign_episode(struct kap_incidents *x, size_t order)
{
    struct episode *p = x->episodes[order];
    struct merge m = { .at_ns = p->info.begun_ns };
    size_t location_index = 0;
    const bool has_location = find_affected_location(x, p, &location_index);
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

/* --- all of them --- */

void incidents_forget_from(struct kap_incidents *x, size_t order)
{
    while (x->nincidents && x->incidents[x->nincidents - 1]->order >= order)
        kap_free(x->incidents[--x->nincidents]);
}

static void link_episodes(struct kap_incidents *x, size_t from, size_t first_incident)
{
    for (size_t i = from; i < x->n; i++) {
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
            kap_free(incident);
            continue;
        }
        snprintf(incident->info.id, sizeof incident->info.id, "%016llx",
                 (unsigned long long)x->episodes[incident->order]->number);
        x->incidents[n++] = incident;
    }
    x->nincidents = n;
}

/* After an hour without a new problem no later one belongs to an earlier incident. So grouping can begin there. */
void incidents_group(struct kap_incidents *x)
{
    size_t from = x->ngrouped;
    if (from == x->n)
        return;
    while (from > 0 && x->episodes[from]->info.begun_ns - x->episodes[from - 1]->info.begun_ns <= INCIDENT_RETURN_NS)
        from--;
    incidents_forget_from(x, from);
    const size_t first_incident = x->nincidents;
    x->pass++;
    for (size_t i = from, oldest = from; i < x->n; i++) {
        while (x->episodes[i]->info.begun_ns - x->episodes[oldest]->info.begun_ns > INCIDENT_WINDOW_NS)
            leave_window(x, x->episodes[oldest++]);
        set_traits(x, x->episodes[i]);
        enter_window(x, x->episodes[i]);
        assign_episode(x, i);
    }
    link_episodes(x, from, first_incident);
    x->ngrouped = x->n;
    x->is_counted = false;
}
