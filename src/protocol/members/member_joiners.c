/* The adding side of joining by configuration. A joiner is a server that has asked this one to add it, with a JOIN
 * call. This file checks the request, adds the joiner as an operator would (member_call.c), and then responds. If this
 * server is alone, it first queries the addresses in [cluster] join (the "seeds") once more, so that only one cluster
 * forms. member_join.c explains these rules.
 *
 * member_impl.h describes members_join_on_request() and members_join_on_add_finished(), which take in a JOIN call and
 * the result of its add. member_join_impl.h describes the join_*() functions, which begin the adds, and remove members
 * whose address a new server has taken. A round is one query of all seeds. */
#include "protocol/members/member_join_impl.h"

#include "base/network/address.h"

/* For this long after the start, no cluster is formed without the servers that do not respond yet. */
#define FORM_WAIT_NS (3 * KAP_S)

/* Responds to a joiner's call with the result, and frees the joiner. */
static void end_joiner(struct kap_members *m, struct joiner *w, enum kap_status status, const struct kap_error *err)
{
    struct joiner **at = &m->join->joiners;
    struct join_seed *p = join_find_seed(m, kap_str(w->info.id));
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    if (p)
        join_set_text(&p->refusal, status == KAP_OK ? NULL : err->msg);
    members_reply(m, w->call, status, err);
    join_joiner_free(w);
}

/* Returns a member that is listed with this RPC address, other than this one and `except_id`. Returns NULL if there is
 * none. */
static const struct kap_member_info *find_member_by_address(const struct kap_members *m, struct kap_str address,
                                                            const char *except_id)
{
    for (size_t i = 1; i < m->n; i++)
        if (strcmp(m->list[i].info.id, except_id) != 0 && kap_str_eq(m->list[i].info.rpc_address, address))
            return &m->list[i].info;
    return NULL;
}

void join_drop_duplicate_addresses(struct kap_members *m)
{
    for (size_t i = 1; i < m->n; i++) {
        const struct listed_member *old = &m->list[i];
        const struct kap_member_info *successor = find_member_by_address(m, old->info.rpc_address, old->info.id);
        if (!successor || members_get_added_seq(m, kap_str(successor->id)) < old->added || !join_is_gone(m, &old->info))
            continue;
        members_drop_replaced(m, &old->info, successor->id);
        i = 0; /* The list has changed, so start again. */
    }
}

void members_join_on_add_finished(struct kap_members *m, uint64_t token, enum kap_status status,
                                  const struct kap_error *err)
{
    struct joiner *w = m->join->joiners;
    while (w && w->token != token)
        w = w->next;
    if (!w)
        return;
    if (status == KAP_OK)
        join_report_event(m, w->info.id, "%.*s asked to join, and was added to this cluster",
                          KAP_STR_ARG(w->info.rpc_address));
    end_joiner(m, w, status, err);
}

/* Begins the add of a joiner with a PREPARE call to `address`. */
static void add_joiner_at(struct kap_members *m, struct joiner *w, struct kap_str address)
{
    const struct call_target to = { .address = address,
                                    .key = m->self.key.n ? w->info.key : KAP_STR(""),
                                    .operator_token = w->token };
    members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__PREPARE, "");
}

/* Continues an add after the search for the joiner's address, or refuses the joiner if it is unreachable. */
static void on_joiner_found(struct kap_members *m, struct address_search *r, const char *address)
{
    struct joiner *w = m->join->joiners;
    struct kap_error err;
    while (w && w->call != r->call)
        w = w->next;
    if (w && address)
        add_joiner_at(m, w, kap_str(address));
    else if (w)
        end_joiner(m, w,
                   kap_fail(&err, KAP_ESTATE,
                            "%s cannot reach this server at %.*s: set hostname here to a name by "
                            "which others reach it",
                            m->self.id, KAP_STR_ARG(w->info.rpc_address)),
                   &err);
}

/* Begins to add a joiner, at the seed where it has responded. If there is none, its address is searched for first. */
static void begin_add(struct kap_members *m, struct joiner *w)
{
    const struct join_seed *p = join_find_seed(m, kap_str(w->info.id));
    w->token = MEMBERS_JOINER_FLAG | ++m->join->last_token;
    if (p) {
        add_joiner_at(m, w, kap_str(p->address));
        return;
    }
    const struct kap_str port = kap_address_split(w->info.rpc_address).port;
    struct address_search *r = members_search_new(m, &w->info, on_joiner_found);
    r->call = w->call;
    members_search_add(r, w->info.rpc_address, KAP_STR(""));
    if (!(w->info.fixed & KAP_FIXED_RPC))
        members_search_add(r, w->info.machine, port);
    if (m->io.get_caller_ip)
        members_search_add(r, m->io.get_caller_ip(m->io.ctx, w->call), port);
    members_search_start(m, r);
}

/* Checks that this server, which is alone, may form a new cluster. It must not have been removed from one, no other
 * server may be preferred or be forming one, and more than half of the servers must respond. */
static enum kap_status check_may_form_cluster(const struct kap_members *m, struct kap_error *err)
{
    const struct join *j = m->join;
    const struct join_seed own = join_make_own_seed(m);
    KAP_AUTO_FREE char *self = kap_strndup(m->self.rpc_address.p, m->self.rpc_address.n);
    size_t nservers = 1, nresponding = 1;
    for (size_t i = 0; i < j->n; i++) {
        const struct join_seed *p = &j->seeds[i];
        if (join_is_self(m, p))
            continue;
        nservers++;
        nresponding += p->has_responded;
        if (p->has_responded && p->has_removed_us)
            return kap_fail(err, KAP_ESTATE, "%s was removed from the cluster of %s", self, p->address);
        if (!join_is_outsider(m, p))
            continue;
        if (join_is_preferred(p, &own))
            return kap_fail(err, KAP_ESTATE, "%s is about to join %s", self, p->address);
        if (p->is_forming)
            return kap_fail(err, KAP_ESTATE, "%s and %s form a cluster at the same time", self, p->address);
    }
    if (2 * nresponding <= nservers)
        return kap_fail(err, KAP_ESTATE,
                        "only %zu of the %zu servers of [cluster] join answer; more than half are needed to form a "
                        "cluster",
                        nresponding, nservers);
    if (nresponding < nservers && j->now_ns - j->started_ns < FORM_WAIT_NS)
        return kap_fail(err, KAP_ESTATE, "%s waits for the other servers of [cluster] join", self);
    return KAP_OK;
}

void join_add_joiners(struct kap_members *m)
{
    struct kap_error err;
    const enum kap_status status = m->n > 1 ? KAP_OK : check_may_form_cluster(m, &err);
    for (struct joiner *w = m->join->joiners, *next; w; w = next) {
        next = w->next;
        if (w->token)
            continue;
        if (status == KAP_OK)
            begin_add(m, w);
        else
            end_joiner(m, w, status, &err);
    }
}

/* Checks that the caller may join: it proves the shared secret, has a certificate of the CA, or responds at one of our
 * seeds. */
static enum kap_status check_trust(const struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                                   struct kap_str key, struct kap_error *err)
{
    const struct join *j = m->join;
    const struct kap_join_parties join = { kap_pb_str(call->cluster_id), m->self.key, m->self.key.n ? key : KAP_STR(""),
                                           .is_join_request = true };
    KAP_AUTO_FREE char *self = kap_strndup(m->self.rpc_address.p, m->self.rpc_address.n);
    if (j->secret[0])
        return kap_join_is_proved(kap_str(j->secret), &join, kap_pb_str(call->consent))
                   ? KAP_OK
                   : kap_fail(err, KAP_EDENIED, "the [cluster] shared-secret of %s is another one", self);
    if (j->n == 0)
        return kap_fail(err, KAP_EDENIED, "%s has no [cluster] join: set it, or use 'kapacitor member add'", self);
    if (j->has_ca)
        return KAP_OK;
    if (!join_is_permitted(m))
        return kap_fail(err, KAP_EDENIED, "%s has an admin, so servers join it only with a [cluster] shared-secret",
                        self);
    if (join_find_seed(m, from))
        return KAP_OK;
    /* The caller may have just started at a seed, so the next round is brought forward. */
    m->join->round_at_ns = KAP_MIN(m->join->round_at_ns, m->join->now_ns + JOIN_ROUND_NS);
    return kap_fail(err, KAP_EDENIED,
                    "%s does not find this server at an address of its own [cluster] join; without a shared-secret it "
                    "must be there",
                    self);
}

/* Checks that a trusted server can be added without an operator's decision. Above all, it must not have been removed,
 * must not take the address of a running member, and must have no conflicting definitions. */
static enum kap_status check_joiner(const struct kap_members *m, const Kap__Rpc__MemberCall *call,
                                    const struct kap_member_info *info, struct kap_error *err)
{
    const struct kap_outline_hasher hasher = join_get_hasher(m);
    const struct join_seed *p = join_find_seed(m, kap_str(info->id));
    const struct kap_member_info *old = find_member_by_address(m, p ? kap_str(p->address) : info->rpc_address,
                                                               info->id);
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    if (kap_catalog_has_tombstone(m->catalog, KAP_CATALOG_MEMBER, kap_str(info->id)))
        return kap_fail(err, KAP_ESTATE, "%.*s was removed from the cluster: only 'kapacitor member add' adds it again",
                        KAP_STR_ARG(info->rpc_address));
    if (m->n == 1 && m->join->is_requesting)
        return kap_fail(err, KAP_ESTATE, "%.*s is about to join another server", KAP_STR_ARG(m->self.rpc_address));
    if (m->n >= KAP_MEMBERS_MAX)
        return kap_fail(err, KAP_ELIMIT, "a cluster has at most %d members", KAP_MEMBERS_MAX);
    if (old && !join_is_gone(m, old))
        return kap_fail(err, KAP_ESTATE, "member %s, which had the address %.*s before, may still run", old->id,
                        KAP_STR_ARG(old->rpc_address));
    if (kap_outline_compare(m->catalog, &hasher, kap_pb_str(call->definitions), &names))
        return kap_fail(err, KAP_ESTATE,
                        "both have definitions that contradict each other (%s): delete them on one side, or use "
                        "'kapacitor member add' on the side whose definitions are to be kept",
                        names.p);
    return KAP_OK;
}

static struct joiner *find_joiner(const struct join *j, struct kap_str id)
{
    struct joiner *w = j->joiners;
    while (w && !kap_str_is(id, w->info.id))
        w = w->next;
    return w;
}

void members_join_on_request(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                             struct kap_str key, uint64_t call_id)
{
    struct join *j = m->join;
    struct kap_member_info info;
    struct kap_error err;
    enum kap_status status = KAP_OK;
    if (!members_info_decode(call->caller, &info) || !kap_str_is(from, info.id) || kap_str_is(from, m->self.id))
        status = kap_fail(&err, KAP_EINVAL, "it is not clear who asks to be added");
    if (status == KAP_OK && j->is_stopped)
        status = kap_fail(&err, KAP_ESTATE, "%.*s is shutting down", KAP_STR_ARG(m->self.rpc_address));
    if (status == KAP_OK)
        status = check_trust(m, call, from, key, &err);
    if (status == KAP_OK && find_joiner(j, from))
        status = kap_fail(&err, KAP_ESTATE, "%.*s is being added already", KAP_STR_ARG(info.rpc_address));
    if (status == KAP_OK)
        status = check_joiner(m, call, &info, &err);
    if (status != KAP_OK) {
        struct join_seed *p = join_find_seed(m, from);
        if (p)
            join_set_text(&p->refusal, err.msg);
        members_reply(m, call_id, status, &err);
        return;
    }
    struct joiner *w = KAP_NEW(struct joiner);
    info.key = m->self.key.n ? key : KAP_STR("");
    members_info_copy(&w->info, &info);
    w->call = call_id;
    w->next = j->joiners;
    j->joiners = w;
    if (m->n > 1)
        join_add_joiners(m);
    else if (j->npending)
        j->must_repeat_round = true;
    else
        join_begin_round(m);
}
