/* Implements sideload_offers.h with the call SIDELOAD_OFFER of net/rpc/rpc.proto. A member's *offer* is the values of
 * `sideload` that it proposes for a starting node. Members that do not respond have no say. */
#include "cluster/input/sideload_offers.h"

#include "base/encoding/pb.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "cluster/input/cluster_input_impl.h"
#include "stream/nodes/sideload/sideload_reload.h"

/* Fills in this member's offer, whose values are allocated in `arena`. `is_caller` means that this member asks
 * itself. */
static void make_offer(const struct kap_cluster_input *input, const Kap__Rpc__SideloadQuery *query, bool is_caller,
                       struct kap_arena *arena, Kap__Rpc__SideloadOffer *ret)
{
    const struct kap_str location = kap_pb_str(query->location), folder = kap_sideload_find_folder(location);
    bool is_of_task;
    struct kap_sideload_source *used = kap_sideload_find_values(folder, kap_pb_str(query->task), &is_of_task),
                               *files = NULL;
    kap__rpc__sideload_offer__init(ret);
    ret->files_hash = query->files_hash;
    /* If the caller has the values that are in use, our files make no difference, and need not be read. */
    if (!is_caller && !(used && kap_sideload_source_get_hash(used) == query->files_hash)) {
        struct kap_error err;
        (void)kap_sideload_source_new(input->opts.services, location, &files, &err);
        ret->files_hash = kap_sideload_source_get_hash(files);
        kap_sideload_note_files(folder, ret->files_hash);
    }
    if (used)
        ret->origin = is_of_task ? KAP__RPC__SIDELOAD_OFFER__ORIGIN__SAME_TASK
                                 : KAP__RPC__SIDELOAD_OFFER__ORIGIN__OTHER_TASK;
    ret->values_hash = used ? kap_sideload_source_get_hash(used) : ret->files_hash;
    if (ret->values_hash && ret->values_hash != query->files_hash) {
        KAP_AUTO_BUF struct kap_buf values = { 0 };
        kap_sideload_source_encode(used ? used : files, &values);
        ret->values = kap_pb(kap_arena_str(arena, kap_buf_str(&values)));
    }
    kap_sideload_source_unref(files);
    kap_sideload_source_unref(used);
}

static enum kap_status serve_offer(void *cluster_input, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                   struct kap_arena *arena, Kap__Rpc__PeerAnswer *response, struct kap_error *err)
{
    if (!call->sideload_query || !call->sideload_query->location.len ||
        !kap_sideload_find_folder(kap_pb_str(call->sideload_query->location)).n)
        return kap_fail(err, KAP_EINVAL, "the call names no folder");
    response->sideload_offer = KAP_ARENA_NEW(arena, Kap__Rpc__SideloadOffer);
    make_offer(cluster_input, call->sideload_query, false, arena, response->sideload_offer);
    return KAP_OK;
}

void kap_cluster_input_serve_sideload_offers(struct kap_cluster_input *input)
{
    kap_peers_serve(input->opts.peers, KAP__RPC__PEER_CALL__KIND__SIDELOAD_OFFER, serve_offer, input);
}

/* The offers of the members that have responded, and that of this member. Their values are in `arena`. */
struct offers {
    struct kap_arena *arena;
    Kap__Rpc__SideloadOffer v[KAP_MEMBERS_MAX + 1];
    size_t n;
    /* The `values_hash` of the leader's offer, or 0 if there is none. */
    uint64_t leader_hash;
};

static void collect_offers(struct kap_cluster_input *input, const char *leader, Kap__Rpc__SideloadQuery *query,
                           struct offers *all)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    struct kap_peer_request *requests[KAP_MEMBERS_MAX];
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__SIDELOAD_OFFER;
    call.sideload_query = query;
    const size_t n = kap_peers_list(input->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        requests[i] = peers[i].is_alive && peers[i].is_linked
                          ? kap_peers_begin(input->opts.peers, peers[i].id, &call, KAP_SIDELOAD_READ_NS)
                          : NULL;
    make_offer(input, query, true, all->arena, &all->v[all->n++]);
    if (strcmp(input->opts.self, leader) == 0)
        all->leader_hash = all->v[0].values_hash;
    for (size_t i = 0; i < n; i++) {
        Kap__Rpc__PeerAnswer *response;
        struct kap_error err;
        if (!requests[i])
            continue;
        if (kap_peers_end(requests[i], &response, &err) != KAP_OK) {
            kap_log_often(KAP_LOG_INFO, "cluster", "cannot compare the files of sideload with a member",
                          kap_kv_s("member", peers[i].id), kap_kv_s("err", err.msg));
            continue;
        }
        if (response->sideload_offer) {
            Kap__Rpc__SideloadOffer *offer = &all->v[all->n++];
            *offer = *response->sideload_offer;
            offer->values = kap_pb(kap_arena_str(all->arena, kap_pb_str(offer->values)));
            if (strcmp(peers[i].id, leader) == 0)
                all->leader_hash = offer->values_hash;
        }
        kap__rpc__peer_answer__free_unpacked(response, NULL);
    }
}

/* Returns two votes for each member that offers the same values, and a third one for the leader. */
static size_t count_votes(const struct offers *all, const Kap__Rpc__SideloadOffer *offer)
{
    size_t votes = offer->values_hash == all->leader_hash;
    for (size_t i = 0; i < all->n; i++)
        votes += all->v[i].values_hash == offer->values_hash ? 2 : 0;
    return offer->values_hash ? votes : 0;
}

/* Returns whether `a` is preferred to `b`. The hash breaks ties, so that all members choose alike. */
static bool is_preferred(const struct offers *all, const Kap__Rpc__SideloadOffer *a, const Kap__Rpc__SideloadOffer *b)
{
    if (a->origin != b->origin)
        return a->origin > b->origin;
    const size_t votes_a = count_votes(all, a), votes_b = count_votes(all, b);
    return votes_a != votes_b ? votes_a > votes_b : a->values_hash > b->values_hash;
}

bool kap_cluster_input_choose_sideload(struct kap_cluster_input *input, const char *leader, struct kap_str task,
                                       struct kap_str location, struct kap_sideload_source **source)
{
    if (!kap_cluster_input_has_members(input))
        return false;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    Kap__Rpc__SideloadQuery query = KAP__RPC__SIDELOAD_QUERY__INIT;
    query.task = kap_pb(task);
    query.location = kap_pb(location);
    query.files_hash = kap_sideload_source_get_hash(*source);
    struct offers all = { .arena = arena };
    collect_offers(input, leader, &query, &all);
    const Kap__Rpc__SideloadOffer *best = all.v;
    bool are_files_equal = true, is_replica_behind = false;
    for (const Kap__Rpc__SideloadOffer *offer = all.v + 1; offer < all.v + all.n; offer++) {
        are_files_equal &= offer->files_hash == query.files_hash;
        is_replica_behind |= offer->origin == KAP__RPC__SIDELOAD_OFFER__ORIGIN__SAME_TASK &&
                             offer->values_hash != query.files_hash;
        if (is_preferred(&all, offer, best))
            best = offer;
    }
    if (are_files_equal)
        return is_replica_behind && *source;
    struct kap_sideload_source *chosen;
    struct kap_error err;
    if (best->values_hash != query.files_hash &&
        kap_sideload_source_decode(input->opts.services, location, kap_pb_str(best->values), &chosen, &err) == KAP_OK) {
        kap_log(KAP_LOG_WARN, "cluster",
                "the files of sideload differ between the members, so the task gets the cluster's values",
                kap_kv_n("task", task), kap_kv_n("source", location));
        kap_sideload_source_unref(*source);
        *source = chosen;
    }
    return false;
}
