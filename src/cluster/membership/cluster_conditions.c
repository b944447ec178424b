/* Connects the cluster (cluster.h) to what the replicated log knows about members that are alive but do not do their
 * share (protocol/replicated_log/health.h). The log's beacons travel in a tag of gossip. The conditions that the log
 * derives affect this server's readiness, the placement of tasks and the problems. cluster.h and cluster_impl.h
 * document the exported functions. */
#include "cluster/membership/cluster_impl.h"

#include "base/encoding/base64.h"

/* --- Beacons --- */

void kap_cluster_on_beacon(struct kap_cluster *c, void (*fn)(void *ctx, struct kap_str member, struct kap_str bytes),
                           void *ctx)
{
    c->on_beacon = fn;
    c->on_beacon_ctx = ctx;
}

void kap_cluster_set_beacon(struct kap_cluster *c, struct kap_str bytes)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    /* No member may stand back for a server that refuses data itself. */
    if (bytes.n && c->readiness == KAP_CLUSTER_WORKS)
        kap_base64url(&text, bytes);
    if (c->is_closed || c->has_begun_leave || kap_str_eq(kap_buf_str(&text), kap_buf_str(&c->beacon)))
        return;
    kap_buf_reset(&c->beacon);
    kap_buf_add(&c->beacon, kap_buf_str(&text));
    kap_cluster_announce_tags(c);
}

bool kap_cluster_read_beacon(struct kap_cluster *c, const struct kap_swim_member *from)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    const struct kap_str text = kap_swim_get_tag(from, KAP_CLUSTER_BEACON_TAG);
    if (text.n && c->on_beacon && kap_base64url_decode(&bytes, text))
        c->on_beacon(c->on_beacon_ctx, kap_str(from->name), kap_buf_str(&bytes));
    return text.n > 0;
}

/* --- Conditions --- */

static enum kap_member_condition find_condition(const struct kap_unwell_member *unwell, size_t n, const char *id)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(unwell[i].id, id))
            return unwell[i].condition;
    return KAP_MEMBER_WELL;
}

void kap_cluster_set_unwell_members(struct kap_cluster *c, const struct kap_unwell_member *unwell, size_t n)
{
    c->condition = find_condition(unwell, n, c->opts.identity->server_id);
    bool is_separated = c->condition == KAP_MEMBER_STANDS_BACK;
    for (size_t i = 0; i < n; i++)
        is_separated |= unwell[i].condition == KAP_MEMBER_SEPARATED;
    c->is_separated = is_separated;
    for (struct kap_cluster_link *link = c->links; link < c->links + c->nlinks; link++) {
        const enum kap_member_condition condition = find_condition(unwell, n, link->id);
        if (condition == link->condition)
            continue;
        link->condition = condition;
        c->liveness_dirty = true;
        kap_cluster_schedule_update(c);
    }
}

enum kap_member_condition kap_cluster_get_condition(const struct kap_cluster *c)
{
    return c->condition;
}

bool kap_cluster_is_separated(const struct kap_cluster *c)
{
    return c->is_separated;
}
