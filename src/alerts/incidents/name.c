/* Describes an incident, which is a group of related alerts: it writes its name, such as "ping, silent: 22 of 24 hosts
 * in ams", and the reason why its alerts belong together. incidents.h describes the functions. An episode is one period
 * in which an alert is open, and its rule is the task that raised it, or its topic if it has no task. */
#include "alerts/incidents/incidents_impl.h"

#include "base/memory/mem.h"

/* The most rules that are counted, and the most rules or incidents that a text names. */
enum { RULES_MAX = 64, NAMED_MAX = 4 };

/* The rules of an incident, and the hosts on which they have alerted. */
struct rules {
    struct rule {
        struct kap_str name;
        /* Number of hosts on which the rule has alerted. */
        size_t hosts;
        /* Number of hosts that the rule watches at the incident's location, or 0 if it is unknown. */
        uint32_t watched;
    } v[RULES_MAX];
    /* The numbers of rules and of distinct hosts. */
    size_t n, hosts;
    /* The tag that names the host of the first episode. */
    const struct kap_sym *host_tag;
    /* That host, and the tag and value of the incident's location. The last two are empty if it has no particular
     * location. */
    struct kap_str host, tag, value;
};

/* Orders rules by their number of hosts, with the most first, and then by name. */
static int compare_rules(const void *x, const void *y)
{
    const struct rule *a = x, *b = y;
    return a->hosts != b->hosts ? (a->hosts > b->hosts ? -1 : 1) : kap_str_cmp(a->name, b->name);
}

/* Returns the name under which an incident lists the episode. An alert without a rule has its own name there. */
static struct kap_str get_listed_name(const struct kap_incident_alert *p)
{
    return p->title.n ? p->title : kap_sym_str(get_episode_rule(p));
}

/* Returns the rule with this name, and adds it if necessary. Returns NULL if the list is full. */
static struct rule *ensure_rule(struct rules *r, struct kap_str name)
{
    size_t i = 0;
    while (i < r->n && !kap_str_eq(r->v[i].name, name))
        i++;
    if (i == RULES_MAX)
        return NULL;
    if (i == r->n)
        r->v[r->n++] = (struct rule){ .name = name };
    return &r->v[i];
}

/* Takes the incident's location, and the number of hosts that the rule watches there, from one episode. A location
 * whose trait is not of the kind 'a' is a task, and stands for all its hosts. */
static void note_location(const struct incident *i, const struct episode *p, struct rules *r, struct rule *rule)
{
    if (i->location && i->location->key[0] != 'a')
        rule->watched = KAP_MAX(rule->watched, p->info.hosts);
    for (size_t k = 0; k < p->info.nlocations; k++) {
        if (p->locations[k].any != i->location)
            continue;
        rule->watched = KAP_MAX(rule->watched, p->info.locations[k].hosts);
        r->tag = p->info.locations[k].tag;
        r->value = p->info.locations[k].value;
    }
}

/* Collects the rules of an incident, sorted, and counts their distinct hosts. */
static void collect_rules(struct kap_incidents *x, const struct incident *i, struct rules *r)
{
    *r = (struct rules){
        .host_tag = i->info.first->host_tag, .host = i->info.first->host, .tag = KAP_STR(""), .value = KAP_STR("")
    };
    x->visit_stamp++;
    for (const struct kap_incident_alert *s = i->info.first; s; s = s->next) {
        const struct episode *p = (const struct episode *)(const void *)s;
        struct rule *rule = ensure_rule(r, get_listed_name(s));
        r->hosts += p->host->visit_stamp != x->visit_stamp;
        p->host->visit_stamp = x->visit_stamp;
        if (!rule)
            continue;
        rule->hosts += p->task_host->visit_stamp != x->visit_stamp;
        p->task_host->visit_stamp = x->visit_stamp;
        note_location(i, p, r, rule);
    }
    qsort(r->v, r->n, sizeof *r->v, compare_rules);
}

static void add_rules(const struct rules *r, struct kap_buf *out)
{
    for (size_t i = 0; i < KAP_MIN(r->n, (size_t)NAMED_MAX); i++)
        kap_buf_addf(out, "%s%.*s", i ? ", " : "", KAP_STR_ARG(r->v[i].name));
    if (r->n > NAMED_MAX)
        kap_buf_addf(out, " and %zu more", r->n - NAMED_MAX);
}

/* Appends "22 of 24 hosts" for the first rule. The total is raised if necessary, because a host may have stopped
 * reporting before it was counted. */
static void add_hosts(const struct rules *r, struct kap_buf *out)
{
    const struct rule *first = &r->v[0];
    kap_buf_addf(out, "%zu", first->hosts);
    if (first->watched)
        kap_buf_addf(out, " of %zu", KAP_MAX((size_t)first->watched, first->hosts));
    if (kap_str_is(kap_sym_str(r->host_tag), "host"))
        kap_buf_adds(out, " hosts");
}

/* Returns whether all episodes of the incident are those of one alert. It works without the incident's counts. */
static bool has_one_alert(const struct kap_incident *i)
{
    for (const struct kap_incident_alert *s = i->first->next; s; s = s->next) {
        const struct episode *p = (const struct episode *)(const void *)s;
        if (!p->earlier || p->earlier->incident != p->incident)
            return false;
    }
    return true;
}

void kap_incident_name(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out)
{
    struct rules r;
    if (i->first->title.n && has_one_alert(i)) {
        kap_buf_add(out, i->first->title);
        return;
    }
    collect_rules(x, (const struct incident *)(const void *)i, &r);
    if (r.hosts == 1) {
        kap_buf_add(out, r.host);
        kap_buf_adds(out, ": ");
        add_rules(&r, out);
        return;
    }
    add_rules(&r, out);
    kap_buf_adds(out, ": ");
    add_hosts(&r, out);
    if (r.value.n)
        kap_buf_addf(out, " in %.*s", KAP_STR_ARG(r.value));
}

void kap_incident_reason(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out)
{
    struct rules r;
    if (i->nepisodes == 1)
        return;
    collect_rules(x, (const struct incident *)(const void *)i, &r);
    if (r.hosts == 1) {
        kap_buf_addf(out, "All of them are about %.*s.", KAP_STR_ARG(r.host));
        return;
    }
    kap_buf_adds(out, "Within five minutes, ");
    add_hosts(&r, out);
    if (r.value.n)
        kap_buf_addf(out, " with %.*s=%.*s", KAP_STR_ARG(r.tag), KAP_STR_ARG(r.value));
    kap_buf_addf(out, " had an alert of the task %.*s.", KAP_STR_ARG(r.v[0].name));
}

/* Appends " (2 recovered)" if some, but not all, of the hosts that the incident's name counts are OK again. */
static void add_recovered(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out)
{
    struct rules r;
    size_t nopen = 0;
    collect_rules(x, (const struct incident *)(const void *)i, &r);
    x->visit_stamp++;
    for (const struct kap_incident_alert *s = i->first; s; s = s->next) {
        const struct episode *p = (const struct episode *)(const void *)s;
        if (s->ended_ns || !kap_str_eq(get_listed_name(s), r.v[0].name))
            continue;
        nopen += p->task_host->visit_stamp != x->visit_stamp;
        p->task_host->visit_stamp = x->visit_stamp;
    }
    if (nopen > 0 && nopen < r.v[0].hosts)
        kap_buf_addf(out, " (%zu recovered)", r.v[0].hosts - nopen);
}

bool kap_incidents_name_of(struct kap_incidents *x, struct kap_event *const *events, size_t n, bool counts_recovered,
                           struct kap_buf *out)
{
    const struct kap_incident *named[NAMED_MAX] = { NULL }, *open = NULL;
    size_t nnamed = 0, nothers = 0;
    bool is_one_incident = true;
    kap_incidents_lock_uncounted(x);
    for (size_t i = 0; i < n; i++) {
        const struct kap_incident *in = kap_incidents_at(x, events[i]->id, events[i]->time_ns);
        if (events[i]->level != KAP_LEVEL_OK) {
            is_one_incident &= in && (!open || open == in);
            open = in;
        }
        size_t k = 0;
        while (k < nnamed && named[k] != in)
            k++;
        if (!in || k < nnamed)
            continue;
        if (nnamed == NAMED_MAX) {
            nothers++;
            continue;
        }
        kap_buf_adds(out, nnamed ? "; " : "");
        kap_incident_name(x, in, out);
        if (counts_recovered)
            add_recovered(x, in, out);
        named[nnamed++] = in;
    }
    kap_incidents_unlock(x);
    if (nothers)
        kap_buf_adds(out, "; and others");
    return is_one_incident && open;
}
