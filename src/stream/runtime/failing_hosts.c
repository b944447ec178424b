/* Implements failing_hosts.h, which finds the hosts and groups for which all points fail in a node. */
#include "stream/runtime/failing_hosts.h"

#include "base/memory/mem.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

/* A host is reported when its points have failed for this long. */
#define REPORT_AFTER_NS (30 * KAP_S)
/* Groups are forgotten this long after the last error, so that one that is gone costs the others no lookups. */
#define FORGET_GROUPS_NS (2 * KAP_HOUR)

/* The most hosts, and the most groups, that a node remembers, and that a text names. */
enum { HOSTS_MAX = 1000, NAMED_MAX = 10 };

/* The errors of a host or group since its last success. The times are those of arrival. */
struct failures {
    int64_t first_ns, last_ns;
    /* Without a further error until this time, the host counts as silent instead of failing. */
    int64_t expires_ns;
};

/* Both maps have a struct failures for each name. */
struct kap_failing_hosts {
    struct kap_map *hosts, *groups;
    int64_t latest_error_ns;
};

static void free_failures(struct kap_map *failing)
{
    void *failures;
    for (size_t i = 0; kap_map_next(failing, &i, NULL, &failures);)
        kap_free(failures);
    kap_map_free(failing);
}

/* Makes room for another host if the oldest one is silent. Returns whether there is room. */
static bool make_room(struct kap_map *hosts, int64_t now_ns)
{
    struct kap_str name;
    void *oldest;
    size_t i = 0;
    if (kap_map_len(hosts) == HOSTS_MAX && kap_map_next(hosts, &i, &name, &oldest) &&
        ((const struct failures *)oldest)->expires_ns < now_ns)
        kap_free(kap_map_del(hosts, name));
    return kap_map_len(hosts) < HOSTS_MAX;
}

static void add_failure(struct kap_instance *s, struct kap_map *failing, struct kap_str name)
{
    const int64_t now_ns = s->arrival_s * KAP_S;
    struct failures *f = kap_map_get(failing, name);
    if (!f) {
        if (name.n == 0 || !make_room(failing, now_ns))
            return;
        f = KAP_NEW(struct failures);
        f->first_ns = f->last_ns = now_ns;
        (void)kap_map_put(failing, name, f);
    }
    const int64_t gap_ns = KAP_MIN(now_ns - f->last_ns, KAP_HOUR);
    f->expires_ns = KAP_MAX(f->expires_ns, now_ns + KAP_MINUTE + 2 * gap_ns);
    f->last_ns = now_ns;
    if (now_ns - f->first_ns >= REPORT_AFTER_NS && f->expires_ns > kap_counter_get(&s->hosts_fail_until_ns))
        atomic_store(&s->hosts_fail_until_ns, f->expires_ns);
}

void kap_failing_hosts_note_error(struct kap_node *n, const struct kap_group *g)
{
    if (!g || g->tags->n == 0 || !n->instance->arrival_s || n->gn->quiet ||
        !(n->run->expressions || n->run->needs_field))
        return;
    if (!n->failing_hosts) {
        n->failing_hosts = KAP_NEW(struct kap_failing_hosts);
        *n->failing_hosts = (struct kap_failing_hosts){ kap_map_new(), kap_map_new() };
    }
    n->failing_hosts->latest_error_ns = n->instance->arrival_s * KAP_S;
    const struct kap_str host = kap_lifecycle_get_host(g);
    add_failure(n->instance, n->failing_hosts->hosts, host);
    if (host.n == 0 || g->tags->n > 1)
        add_failure(n->instance, n->failing_hosts->groups, kap_group_id(g));
}

void kap_failing_hosts_remove(struct kap_node *n, const struct kap_group *g)
{
    const struct kap_failing_hosts *all = n->failing_hosts;
    if (kap_map_len(all->hosts))
        kap_free(kap_map_del(all->hosts, kap_lifecycle_get_host(g)));
    if (kap_map_len(all->groups))
        kap_free(kap_map_del(all->groups, kap_group_id(g)));
    const bool are_groups_silent = n->instance->arrival_s * KAP_S - all->latest_error_ns > FORGET_GROUPS_NS;
    if (kap_map_len(all->hosts) == 0 && (kap_map_len(all->groups) == 0 || are_groups_silent))
        kap_failing_hosts_free(n);
}

/* Appends the first few names that have to be reported, and returns the number of all. */
static size_t list_names(const struct kap_map *failing, int64_t now_ns, struct kap_buf *names)
{
    size_t count = 0;
    struct kap_str name;
    void *value;
    for (size_t i = 0; kap_map_next(failing, &i, &name, &value);) {
        const struct failures *f = value;
        if (f->last_ns - f->first_ns >= REPORT_AFTER_NS && now_ns < f->expires_ns && count++ < NAMED_MAX)
            kap_buf_addf(names, "%s%.*s", count > 1 ? ", " : "", KAP_STR_ARG(name));
    }
    return count;
}

static void describe_failures(const struct kap_instance *s, bool wants_groups, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    for (size_t i = 0; i < s->n && names.n == 0; i++) {
        const struct kap_node *n = &s->nodes[i];
        const struct kap_failing_hosts *all = n->failing_hosts;
        const size_t count = all ? list_names(wants_groups ? all->groups : all->hosts, kap_node_now(n), &names) : 0;
        if (count)
            kap_buf_addf(out, "all points of %zu %s%s (%s%s) fail at its node %s: %s", count,
                         wants_groups ? "group" : "host", count > 1 ? "s" : "", names.p,
                         count > NAMED_MAX ? " and others" : "", n->gn->name, n->reasons[KAP_REASONS_ERRORS].text);
    }
}

void kap_failing_hosts_describe(const struct kap_instance *s, struct kap_buf *out)
{
    describe_failures(s, false, out);
}

void kap_failing_hosts_describe_groups(const struct kap_instance *s, struct kap_buf *out)
{
    describe_failures(s, true, out);
}

void kap_failing_hosts_free(struct kap_node *n)
{
    if (!n->failing_hosts)
        return;
    free_failures(n->failing_hosts->hosts);
    free_failures(n->failing_hosts->groups);
    kap_free(KAP_STEAL(n->failing_hosts));
}
