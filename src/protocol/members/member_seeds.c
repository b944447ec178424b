/* Finds out which servers run at the seeds, the addresses in [cluster] join, and ranks them. In each round, this server
 * sends them a WHO call (who are you?). A response gives the server's ID, its cluster, and whether it has definitions.
 * member_join.c uses the results to choose a server to join, and explains the rules. A "copy" is another process with
 * this server's ID.
 *
 * member_join_impl.h describes the join_*() functions, and member_impl.h the members_join_*() functions, which make and
 * take in responses to WHO. */
#include "protocol/members/member_join_impl.h"

/* --- Describing and ranking servers --- */

struct kap_outline_hasher join_get_hasher(const struct kap_members *m)
{
    return (struct kap_outline_hasher){ m->io.hash_contents, m->io.ctx };
}

static bool has_definitions(const struct kap_members *m)
{
    const struct kap_outline_hasher form = join_get_hasher(m);
    return !kap_outline_is_empty(m->catalog, &form);
}

void members_join_describe_self(const struct kap_members *m, struct kap_str caller, Kap__Rpc__Standing *ret)
{
    *ret = (Kap__Rpc__Standing)KAP__RPC__STANDING__INIT;
    ret->cluster_id = kap_pb(kap_str(m->cluster_id));
    ret->members = (uint32_t)m->n;
    ret->defines = has_definitions(m);
    ret->forms = m->n == 1 && m->join->joiners;
    ret->removed = kap_catalog_has_tombstone(m->catalog, KAP_CATALOG_MEMBER, caller);
}

bool join_is_self(const struct kap_members *m, const struct join_seed *p)
{
    return kap_str_is(m->self.rpc_address, p->address) ||
           (p->has_responded && !p->is_copy && strcmp(p->id, m->self.id) == 0);
}

bool join_has_other_seeds(const struct kap_members *m)
{
    for (size_t i = 0; i < m->join->n; i++)
        if (!join_is_self(m, &m->join->seeds[i]))
            return true;
    return false;
}

bool join_is_outsider(const struct kap_members *m, const struct join_seed *p)
{
    return p->has_responded && !p->is_copy && !join_is_self(m, p) && strcmp(p->cluster_id, m->cluster_id) != 0 &&
           !kap_catalog_has_tombstone(m->catalog, KAP_CATALOG_MEMBER, kap_str(p->id));
}

bool join_is_gone(const struct kap_members *m, const struct kap_member_info *info)
{
    return m->io.is_gone && m->io.is_gone(m->io.ctx, info->id);
}

/* A cluster is preferred to a single server. Among clusters, the larger one wins, and then the lower cluster ID. After
 * that, a server with definitions wins, and then the lower member ID. */
bool join_is_preferred(const struct join_seed *a, const struct join_seed *b)
{
    if ((a->nmembers > 1) != (b->nmembers > 1))
        return a->nmembers > 1;
    if (a->nmembers > 1 && a->nmembers != b->nmembers)
        return a->nmembers > b->nmembers;
    if (a->nmembers > 1 && strcmp(a->cluster_id, b->cluster_id) != 0)
        return strcmp(a->cluster_id, b->cluster_id) < 0;
    if (a->has_definitions != b->has_definitions)
        return a->has_definitions;
    return strcmp(a->id, b->id) < 0;
}

struct join_seed join_make_own_seed(const struct kap_members *m)
{
    struct join_seed own = { .has_responded = true, .nmembers = (uint32_t)m->n, .has_definitions = has_definitions(m) };
    memcpy(own.id, m->self.id, sizeof own.id);
    memcpy(own.cluster_id, m->cluster_id, sizeof own.cluster_id);
    return own;
}

void join_set_text(char **to, const char *text)
{
    kap_free(*to);
    *to = text ? kap_strdup(text) : NULL;
}

struct join_seed *join_find_seed(const struct kap_members *m, struct kap_str id)
{
    for (size_t i = 0; i < m->join->n; i++)
        if (m->join->seeds[i].has_responded && kap_str_is(id, m->join->seeds[i].id))
            return &m->join->seeds[i];
    return NULL;
}

struct kap_str members_join_find_address(const struct kap_members *m, struct kap_str id)
{
    const struct join_seed *p = join_find_seed(m, id);
    return kap_str(p ? p->address : "");
}

/* --- Rounds of queries --- */

/* Returns true if a seed is the address of another member that is not known to be gone. Such a seed is not queried. */
static bool is_running_member(const struct kap_members *m, const struct join_seed *p)
{
    for (size_t i = 1; i < m->n; i++)
        if (kap_str_is(m->list[i].info.rpc_address, p->address) && !join_is_gone(m, &m->list[i].info))
            return true;
    return false;
}

void join_begin_round(struct kap_members *m)
{
    struct join *j = m->join;
    j->must_repeat_round = false;
    j->npending = 1; /* This extra count keeps the round open until all calls are sent. */
    for (size_t i = 0; i < j->n; i++) {
        struct join_seed *p = &j->seeds[i];
        const struct call_target to = { .address = kap_str(p->address) };
        if (kap_str_is(m->self.rpc_address, p->address) || is_running_member(m, p)) {
            p->has_responded = false;
            p->outside_since_ns = 0;
            join_set_text(&p->failure, NULL);
            continue;
        }
        j->npending++;
        struct pending_call *a = members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__WHO, "");
        a->purpose = CALL_QUERY_SEED;
        a->index = i;
    }
    if (--j->npending == 0)
        join_end_round(m);
}

/* Copies the response to a WHO call into its seed. Returns false if there is no valid response. */
static bool record_response(struct join_seed *p, const Kap__Rpc__MemberAnswer *response, struct kap_str key)
{
    struct kap_member_info info;
    if (!response || !response->standing || !members_info_decode(response->member, &info))
        return false;
    const Kap__Rpc__Standing *s = response->standing;
    const struct kap_str cluster_id = kap_pb_str(s->cluster_id);
    if (strcmp(p->id, info.id) != 0)
        join_set_text(&p->refusal, NULL);
    memcpy(p->id, info.id, sizeof p->id);
    memset(p->cluster_id, 0, sizeof p->cluster_id);
    memcpy(p->cluster_id, cluster_id.p, KAP_MIN(cluster_id.n, (size_t)KAP_UUID_LEN));
    kap_buf_reset(&p->key);
    kap_buf_add(&p->key, key);
    p->nmembers = s->members;
    p->has_definitions = s->defines;
    p->is_forming = s->forms;
    p->has_removed_us = s->removed;
    return true;
}

void members_join_on_seed_response(struct kap_members *m, const struct pending_call *a,
                                   const Kap__Rpc__MemberAnswer *ans, struct kap_str key, const struct kap_error *err)
{
    struct join *j = m->join;
    struct join_seed *p = &j->seeds[a->index];
    if (j->is_stopped)
        return;
    p->has_responded = record_response(p, ans, key);
    p->is_copy = ans && p->has_responded && members_is_copy(m, kap_str(p->id), ans->process);
    if (p->is_copy)
        members_yield_identity(m, kap_str(p->address));
    if (m->is_renewing_identity)
        return;
    join_set_text(&p->failure, p->has_responded ? NULL : ans ? "no member answers there" : err->msg);
    if (p->has_responded && strcmp(p->cluster_id, m->cluster_id) == 0)
        members_relist_by_name(m, p->id, key, kap_str(p->address));
    if (!join_is_outsider(m, p))
        p->outside_since_ns = 0;
    else if (!p->outside_since_ns)
        p->outside_since_ns = j->now_ns;
    if (--j->npending == 0)
        join_end_round(m);
}
