/* Reloads the sources of sideload nodes, the files or URLs from which they take values, in the whole cluster. First
 * each member reads its sources. Then an entry of the replicated log makes all replicas switch to the new values
 * between the same two points. A source that one member cannot read keeps its old values on all members, and so does a
 * folder whose files differ between members.
 *
 * kap_cluster_input_reload_sideloads() (writes.h) runs a reload and waits for it. On each member,
 * cluster_input_read_sideloads() (internal/task_data.h) serves its RPC, and apply.c applies its entry. */
#include "cluster/input/cluster_input_impl.h"
#include "cluster/input/internal/task_data.h"

#include "base/containers/map.h"
#include "base/daemon/timeouts.h"
#include "base/data/binary.h"
#include "base/encoding/pb.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "stream/nodes/sideload/sideload_reload.h"

/* Appends the key, the name and the hash of a folder to a list, unless the folder could not be read. */
static void add_hash(void *hashes, const struct kap_sideload_source *source, uint64_t files_hash)
{
    if (!files_hash)
        return;
    kap_add_str(hashes, kap_sideload_source_get_key(source));
    kap_add_str(hashes, kap_sideload_source_get_name(source));
    kap_add_le64(hashes, files_hash);
}

/* Appends a failure for each folder that has different hashes in the concatenated lists of the members. */
static void add_differences(struct kap_str hashes, struct kap_buf *failures)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_map *seen = kap_map_new();
    for (struct kap_reader r = { .in = hashes }; r.in.n && !r.bad;) {
        const struct kap_str key = kap_get_bytes(&r, "key"), name = kap_get_bytes(&r, "name");
        uint64_t *hash = KAP_ARENA_NEW(arena, uint64_t);
        *hash = kap_get_le64(&r, "hash");
        const uint64_t *other = r.bad ? NULL : kap_map_put(seen, key, hash);
        if (!other || *other == *hash)
            continue;
        kap_add_str(failures, key);
        kap_add_str(failures,
                    kap_str(kap_arena_printf(
                        arena, "the sideload source %.*s keeps its previous values: the members have different files",
                        KAP_STR_ARG(name))));
    }
    kap_map_free(seen);
}

enum kap_status cluster_input_read_sideloads(void *cluster_input, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                             struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                             struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf failures = { 0 }, hashes = { 0 };
    kap_sideload_read_sources(((const struct kap_cluster_input *)cluster_input)->opts.services, &failures);
    kap_sideload_each_folder(add_hash, &hashes);
    response->sideload_hashes = kap_pb(kap_arena_str(arena, kap_buf_str(&hashes)));
    response->sideload_failures = kap_pb(kap_arena_str(arena, kap_buf_str(&failures)));
    return KAP_OK;
}

/* Waits for a member's response, and appends the sources that it could not read to `failures`, and its folders to
 * `hashes`. Fails if there are such sources, or without a response. */
static enum kap_status await_member(struct kap_peer_request *request, struct kap_buf *failures, struct kap_buf *hashes,
                                    struct kap_error *err)
{
    Kap__Rpc__PeerAnswer *response;
    KAP_TRY(kap_peers_end(request, &response, err));
    kap_buf_add(failures, kap_pb_str(response->sideload_failures));
    kap_buf_add(hashes, kap_pb_str(response->sideload_hashes));
    const enum kap_status st = kap_sideload_check_failures(kap_pb_str(response->sideload_failures), err);
    kap__rpc__peer_answer__free_unpacked(response, NULL);
    return st;
}

/* Makes this member and all reachable ones read their sources in parallel, and returns the first failure. Members that
 * are away need no reload, as their tasks start again when they return, and get their values then. */
static enum kap_status read_on_all_members(struct kap_cluster_input *input, struct kap_buf *failures,
                                           struct kap_error *err)
{
    kap_uuid members[KAP_MEMBERS_MAX];
    struct kap_peer_request *requests[KAP_MEMBERS_MAX];
    struct kap_error why;
    KAP_AUTO_BUF struct kap_buf hashes = { 0 };
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__SIDELOAD;
    const size_t n = kap_peers_list_reachable(input->opts.peers, members, KAP_COUNT(members));
    for (size_t i = 0; i < n; i++)
        requests[i] = kap_peers_begin(input->opts.peers, members[i], &call, KAP_SIDELOAD_READ_NS + KAP_SILENCE_NS);
    kap_sideload_read_sources(input->opts.services, failures);
    kap_sideload_each_folder(add_hash, &hashes);
    enum kap_status st = kap_sideload_check_failures(kap_buf_str(failures), err);
    for (size_t i = 0; i < n; i++)
        if (await_member(requests[i], failures, &hashes, &why) != KAP_OK && st == KAP_OK)
            st = kap_fail(err, KAP_EIO, "member %s: %s", members[i], why.msg);
    add_differences(kap_buf_str(&hashes), failures);
    return st == KAP_OK ? kap_sideload_check_failures(kap_buf_str(failures), err) : st;
}

/* Lets a thread wait for the result of the reload entry. */
struct commit {
    sem_t has_result;
    enum kap_status status;
};

static void on_commit_result(void *commit, enum kap_status status, const char *why)
{
    struct commit *c = commit;
    c->status = status;
    sem_post(&c->has_result);
}

enum kap_status kap_cluster_input_reload_sideloads(struct kap_cluster_input *input, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf failures = { 0 };
    const enum kap_status st = read_on_all_members(input, &failures, err);
    if (!kap_cluster_input_has_members(input)) {
        kap_sideload_apply_sources(0, kap_buf_str(&failures));
        return st;
    }
    struct commit c = { .status = KAP_OK };
    sem_init(&c.has_result, 0, 0);
    cluster_input_propose_reload(input, kap_buf_str(&failures), on_commit_result, &c);
    kap_sem_wait(&c.has_result);
    sem_destroy(&c.has_result);
    return c.status == KAP_OK ? st : kap_fail(err, KAP_ETIMEOUT, "the cluster has not confirmed the reload: try again");
}
