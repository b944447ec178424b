/* Tells operators why this server and those at its seeds, the addresses in [cluster] join, are not one cluster. It only
 * reads what member_seeds.c has found out. member.h describes the functions. */
#include "protocol/members/member_join_impl.h"

bool kap_members_is_joining(const struct kap_members *m, int64_t now_ns)
{
    const struct join *j = m->join;
    return m->n == 1 && (!j->started_ns || now_ns - j->started_ns < JOIN_SETTLE_NS) && join_has_other_seeds(m);
}

/* Appends why the server at a seed is not in our cluster, and what the operator can do. */
static void describe_outsider(const struct kap_members *m, const struct join_seed *p, struct kap_buf *out)
{
    kap_buf_addf(out, "%s is in [cluster] join, but not in this cluster: ", p->address);
    if (p->has_removed_us)
        kap_buf_addf(out,
                     "this server was removed from its cluster; 'kapacitor member add %.*s' there adds it "
                     "again",
                     KAP_STR_ARG(m->self.rpc_address));
    else if (m->n > 1 && p->nmembers > 1)
        kap_buf_addf(out,
                     "it is in cluster %s with %u members, and each cluster sends every alert; remove the members "
                     "there ('kapacitor member remove'), then add them here ('kapacitor member add')",
                     p->cluster_id, p->nmembers);
    else
        kap_buf_adds(out, p->refusal ? p->refusal : "it has not joined yet");
}

/* Returns true if the cluster at this seed is reported for another seed. A cluster with several seeds is reported once:
 * for the first one with a refusal, or else the first one. */
static bool is_reported_elsewhere(const struct join *j, const struct join_seed *p)
{
    for (const struct join_seed *q = j->seeds; q < j->seeds + j->n; q++)
        if (q->has_responded && q->outside_since_ns && strcmp(q->cluster_id, p->cluster_id) == 0 &&
            (!q->refusal == !p->refusal ? q < p : q->refusal != NULL))
            return true;
    return false;
}

void kap_members_each_join_problem(const struct kap_members *m, int64_t now_ns,
                                   void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx)
{
    const struct join *j = m->join;
    KAP_AUTO_BUF struct kap_buf silent = { 0 };
    bool has_any_response = false;
    for (size_t i = 0; i < j->n; i++) {
        const struct join_seed *p = &j->seeds[i];
        if (join_is_self(m, p))
            continue;
        has_any_response = has_any_response || p->has_responded;
        if (p->has_responded && p->is_copy && p->nmembers > 1) {
            KAP_AUTO_FREE char *text = kap_asprintf(
                "%s runs as this member too: stop the copy, and delete its data folder", p->address);
            fn(ctx, text, false);
        }
        if (!p->has_responded)
            kap_buf_addf(&silent, "%s%s (%s)", silent.n ? ", " : "", p->address,
                         p->failure ? p->failure : "not asked yet");
        if (!join_is_outsider(m, p) || !p->outside_since_ns || is_reported_elsewhere(j, p))
            continue;
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        describe_outsider(m, p, &text);
        fn(ctx, text.p, now_ns - p->outside_since_ns < JOIN_SETTLE_NS);
    }
    if (m->n > 1 || has_any_response || silent.n == 0)
        return;
    KAP_AUTO_FREE char *text = kap_asprintf(
        "this server is alone: nobody answers at the other addresses of [cluster] join: %s", silent.p);
    fn(ctx, text, kap_members_is_joining(m, now_ns));
}
