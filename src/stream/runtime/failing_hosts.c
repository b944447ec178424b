/* Implements failing_hosts.h, which finds the hosts for which all points fail in a node. */
#include "stream/runtime/failing_hosts.h"

#include "base/memory/mem.h"
#include "stream/runtime/group_lifecycle.h"

/* A host is reported when its points have failed for this long. */
#define REPORT_AFTER_NS (30 * KAP_S)

/* The most hosts that a node remembers, and that a text names. */
enum { HOSTS_MAX = 1000, NAMED_MAX = 10 };

/* The errors of a host since its last success. The times are those of arrival. */
struct failures {
    int64_t first_ns, last_ns;
    /* Without a further error until this time, the host counts as silent instead of failing. */
    int64_t expires_ns;
};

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

void kap_failing_hosts_note_error(struct kap_node *n, const struct kap_group *g)
{
    struct kap_instance *s = n->instance;
    const struct kap_str host = g ? kap_lifecycle_get_host(g) : KAP_STR("");
    const int64_t now_ns = s->arrival_s * KAP_S;
    if (host.n == 0 || !now_ns || n->gn->quiet || !(n->run->expressions || n->run->needs_field))
        return;
    if (!n->failing_hosts)
        n->failing_hosts = kap_map_new();
    struct failures *f = kap_map_get(n->failing_hosts, host);
    if (!f) {
        if (!make_room(n->failing_hosts, now_ns))
            return;
        f = KAP_NEW(struct failures);
        f->first_ns = f->last_ns = now_ns;
        (void)kap_map_put(n->failing_hosts, host, f);
    }
    const int64_t gap_ns = KAP_MIN(now_ns - f->last_ns, KAP_HOUR);
    f->expires_ns = KAP_MAX(f->expires_ns, now_ns + KAP_MINUTE + 2 * gap_ns);
    f->last_ns = now_ns;
    if (now_ns - f->first_ns >= REPORT_AFTER_NS && f->expires_ns > kap_counter_get(&s->hosts_fail_until_ns))
        atomic_store(&s->hosts_fail_until_ns, f->expires_ns);
}

void kap_failing_hosts_remove(struct kap_node *n, const struct kap_group *g)
{
    kap_free(kap_map_del(n->failing_hosts, kap_lifecycle_get_host(g)));
    if (kap_map_len(n->failing_hosts) == 0)
        kap_failing_hosts_free(n);
}

/* Appends the names of the first few hosts that the node has to report, and returns the number of all. */
static size_t list_hosts(const struct kap_node *n, struct kap_buf *names)
{
    const int64_t now_ns = kap_node_now(n);
    size_t count = 0;
    struct kap_str name;
    void *value;
    for (size_t i = 0; n->failing_hosts && kap_map_next(n->failing_hosts, &i, &name, &value);) {
        const struct failures *f = value;
        if (f->last_ns - f->first_ns >= REPORT_AFTER_NS && now_ns < f->expires_ns && count++ < NAMED_MAX)
            kap_buf_addf(names, "%s%.*s", count > 1 ? ", " : "", KAP_STR_ARG(name));
    }
    return count;
}

void kap_failing_hosts_describe(const struct kap_instance *s, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    for (size_t i = 0; i < s->n && names.n == 0; i++) {
        const struct kap_node *n = &s->nodes[i];
        const size_t count = list_hosts(n, &names);
        if (count)
            kap_buf_addf(out, "all points of %zu host%s (%s%s) fail at its node %s: %s", count, count > 1 ? "s" : "",
                         names.p, count > NAMED_MAX ? " and others" : "", n->gn->name,
                         n->reasons[KAP_REASONS_ERRORS].text);
    }
}

void kap_failing_hosts_free(struct kap_node *n)
{
    void *failures;
    for (size_t i = 0; n->failing_hosts && kap_map_next(n->failing_hosts, &i, NULL, &failures);)
        kap_free(failures);
    kap_map_free(KAP_STEAL(n->failing_hosts));
}
