/* Which problems are one incident. They are looked at in the order in which they began. Each one costs a few steps for
 * each of its places, however many others there are: traits know the recent incidents that have them. */
#include "alerts/incidents/incidents_impl.h"

#include "base/mem.h"

#include <stdio.h>

/* --- traits --- */

static struct trait *trait_of(struct kap_incidents *x, char kind, struct kap_str a, struct kap_str b, struct kap_str c)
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

static void set_traits(struct kap_incidents *x, struct problem *p)
{
    if (p->host)
        return;
    const struct kap_str none = KAP_STR(""), task = kap_sym_str(problem_rule(&p->shown));
    p->host = trait_of(x, 'h', p->shown.host, none, none);
    p->pair = trait_of(x, 'p', task, p->shown.host, none);
    p->task = trait_of(x, 't', task, none, none);
    p->places = p->shown.nplaces ? kap_calloc(p->shown.nplaces, sizeof *p->places) : NULL;
    for (size_t i = 0; i < p->shown.nplaces; i++) {
        const struct kap_location *place = &p->shown.places[i];
        p->places[i].task = trait_of(x, 'T', task, place->tag, place->value);
        p->places[i].any = trait_of(x, 'a', place->tag, place->value, none);
    }
}

void incidents_drop_traits(struct kap_incidents *x, struct problem *p)
{
    trait_unref(x, p->host);
    trait_unref(x, p->pair);
    trait_unref(x, p->task);
    for (size_t i = 0; i < p->shown.nplaces && p->places; i++) {
        trait_unref(x, p->places[i].task);
        trait_unref(x, p->places[i].any);
    }
    kap_free(KAP_STEAL(p->places));
    p->host = p->pair = p->task = NULL;
}

static struct trait *current(const struct kap_incidents *x, struct trait *t)
{
    if (t->turn != x->turn) {
        t->turn = x->turn;
        t->recent = t->nuses = 0;
        t->latest = NULL;
    }
    return t;
}

/* --- how many hosts have had a problem of late --- */

static void count_host(const struct kap_incidents *x, const struct problem *p, uint32_t by)
{
    current(x, p->task)->recent += by;
    for (size_t i = 0; i < p->shown.nplaces; i++)
        current(x, p->places[i].task)->recent += by;
}

static void enter(const struct kap_incidents *x, const struct problem *p)
{
    struct trait *pair = current(x, p->pair);
    if (pair->latest)
        count_host(x, pair->latest, UINT32_MAX); /* a host counts once */
    pair->latest = p;
    count_host(x, p, 1);
}

static void leave(const struct kap_incidents *x, const struct problem *p)
{
    struct trait *pair = current(x, p->pair);
    if (pair->latest != p)
        return;
    count_host(x, p, UINT32_MAX);
    pair->latest = NULL;
}

/* --- incidents --- */

static struct incident *whole(struct incident *i)
{
    while (i->into) {
        if (i->into->into)
            i->into = i->into->into;
        i = i->into;
    }
    return i;
}

static void use(const struct kap_incidents *x, struct trait *t, struct incident *i, int64_t at_ns)
{
    current(x, t);
    if (t->nuses && whole(t->uses[t->nuses - 1].of) == i) {
        t->uses[t->nuses - 1] = (struct trait_use){ i, at_ns };
        return;
    }
    KAP_GROW(t->uses, t->cap_uses, t->nuses + 1);
    t->uses[t->nuses++] = (struct trait_use){ i, at_ns };
}

/* The incidents that a problem belongs to become one: the oldest. It keeps the place of the oldest one that has any. */
struct joining {
    int64_t at_ns;
    struct incident *all;
    const struct trait *place;
    size_t place_order;
};

static void join(struct joining *j, struct incident *i)
{
    if (i->place && (!j->place || i->order < j->place_order)) {
        j->place = i->place;
        j->place_order = i->order;
    }
    if (!j->all || j->all == i) {
        j->all = i;
        return;
    }
    struct incident *older = i->order < j->all->order ? i : j->all, *newer = older == i ? j->all : i;
    newer->into = older;
    older->last_ns = KAP_MAX(older->last_ns, newer->last_ns);
    older->back_ns = KAP_MAX(older->back_ns, newer->back_ns);
    j->all = older;
}

/* Joins all incidents with the trait that had a problem of late; `place`: only those at that place. */
static void join_all(const struct kap_incidents *x, struct joining *j, struct trait *t, const struct trait *place)
{
    current(x, t);
    for (uint32_t i = 0; i < t->nuses; i++) {
        struct incident *of = whole(t->uses[i].of);
        if (j->at_ns - of->last_ns <= INCIDENT_WINDOW_NS && t->uses[i].at_ns >= of->back_ns &&
            (!place || of->place == place))
            join(j, of);
    }
    t->nuses = 0; /* what was not joined is never joined by this trait, and the caller adds the rest */
}

/* The places of the problem, the smallest one first; the number nplaces stands for all hosts of the task. */
static size_t sort_places(const struct kap_incident_alert *p, size_t ret[KAP_PROBLEM_PLACES + 1])
{
    size_t n = 0;
    for (size_t i = 0; i < p->nplaces; i++) {
        size_t at = n++;
        for (; at > 0 && p->places[ret[at - 1]].hosts > p->places[i].hosts; at--)
            ret[at] = ret[at - 1];
        ret[at] = i;
    }
    ret[n++] = p->nplaces;
    return n;
}

static bool is_half(uint32_t part, uint32_t hosts)
{
    return 2 * (uint64_t)part >= hosts;
}

/* The place that is affected: at least half of its hosts have had the problem of late, and at least three. A larger place
 * is taken instead if at least half of its other hosts have it as well. False: there is none. That a place is affected
 * says nothing about a host in a part of it where hardly any other has the problem. */
static bool find_place(const struct kap_incidents *x, const struct problem *p, size_t *ret)
{
    size_t order[KAP_PROBLEM_PLACES + 1];
    uint32_t best = 0, best_recent = 0;
    if (p->shown.hosts == 0)
        return false;
    const size_t n = sort_places(&p->shown, order);
    for (size_t i = 0; i < n; i++) {
        const bool is_all = order[i] == p->shown.nplaces;
        const uint32_t hosts = is_all ? p->shown.hosts : p->shown.places[order[i]].hosts,
                       recent = current(x, is_all ? p->task : p->places[order[i]].task)->recent;
        if (best == 0 && 4 * (uint64_t)recent < hosts)
            return false;
        if (best ? hosts <= best || recent <= best_recent || !is_half(recent - best_recent, hosts - best)
                 : recent < INCIDENT_HOSTS || !is_half(recent, hosts))
            continue;
        best = hosts;
        best_recent = recent;
        *ret = order[i];
    }
    return best > 0;
}

/* The incident that the alert continues, as it has come back. */
static struct incident *find_before(const struct problem *p)
{
    const struct problem *before = p->earlier;
    if (!before || p->shown.begun_ns - before->shown.begun_ns > INCIDENT_RETURN_NS)
        return NULL;
    struct incident *i = whole(before->incident);
    return i->place ? NULL : i;
}

static struct incident *begin(struct kap_incidents *x, size_t order)
{
    struct incident *i = KAP_NEW(struct incident);
    i->order = order;
    KAP_GROW(x->incidents, x->cap_incidents, x->nincidents + 1);
    x->incidents[x->nincidents++] = i;
    return i;
}

static void add(struct kap_incidents *x, size_t order)
{
    struct problem *p = x->v[order];
    struct joining j = { .at_ns = p->shown.begun_ns };
    size_t where = 0;
    const bool has_place = find_place(x, p, &where);
    struct incident *before = find_before(p);
    join_all(x, &j, p->host, NULL);
    const struct trait *place = NULL;
    if (has_place && where == p->shown.nplaces) {
        place = p->task;
        join_all(x, &j, p->task, NULL);
    } else if (has_place) {
        place = p->places[where].any;
        join_all(x, &j, p->places[where].task, NULL);
        join_all(x, &j, p->places[where].any, place);
    }
    if (before) {
        before = whole(before);
        if (j.at_ns - before->last_ns > INCIDENT_WINDOW_NS)
            before->back_ns = j.at_ns;
        join(&j, before);
    }
    struct incident *i = p->incident = j.all ? j.all : begin(x, order);
    i->place = place ? place : j.place;
    i->last_ns = j.at_ns;
    use(x, p->host, i, j.at_ns);
    use(x, p->task, i, j.at_ns);
    for (size_t k = 0; k < p->shown.nplaces; k++)
        use(x, p->places[k].task, i, j.at_ns);
    if (i->place)
        use(x, (struct trait *)(uintptr_t)i->place, i, j.at_ns);
}

/* --- all of them --- */

void incidents_forget_from(struct kap_incidents *x, size_t order)
{
    while (x->nincidents && x->incidents[x->nincidents - 1]->order >= order)
        kap_free(x->incidents[--x->nincidents]);
}

static void link_problems(struct kap_incidents *x, size_t from, size_t first_incident)
{
    for (size_t i = from; i < x->n; i++) {
        struct problem *p = x->v[i];
        struct incident *of = p->incident = whole(p->incident);
        if (of->last)
            of->last->shown.next = &p->shown;
        else
            of->shown.first = &p->shown;
        of->last = p;
        p->shown.next = NULL;
    }
    size_t n = first_incident;
    for (size_t i = first_incident; i < x->nincidents; i++) {
        struct incident *of = x->incidents[i];
        if (of->into) {
            kap_free(of);
            continue;
        }
        snprintf(of->shown.id, sizeof of->shown.id, "%016llx", (unsigned long long)x->v[of->order]->number);
        x->incidents[n++] = of;
    }
    x->nincidents = n;
}

/* After an hour without a new problem no later one belongs to an earlier incident. So grouping can begin there. */
void incidents_group(struct kap_incidents *x)
{
    size_t from = x->grouped;
    if (from == x->n)
        return;
    while (from > 0 && x->v[from]->shown.begun_ns - x->v[from - 1]->shown.begun_ns <= INCIDENT_RETURN_NS)
        from--;
    incidents_forget_from(x, from);
    const size_t first_incident = x->nincidents;
    x->turn++;
    for (size_t i = from, old = from; i < x->n; i++) {
        while (x->v[i]->shown.begun_ns - x->v[old]->shown.begun_ns > INCIDENT_WINDOW_NS)
            leave(x, x->v[old++]);
        set_traits(x, x->v[i]);
        enter(x, x->v[i]);
        add(x, i);
    }
    link_problems(x, from, first_incident);
    x->grouped = x->n;
    x->is_counted = false;
}
