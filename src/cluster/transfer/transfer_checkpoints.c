/* Copies checkpoints, the saved states of tasks, to other members. With kap_transfer_send_checkpoint() (transfer.h),
 * the replica of a task that ranks first in its placement sends each checkpoint to the members that would take the task
 * over if its replicas fail. transfer_receive_checkpoint() (internal/sessions.h) stores it there.
 *
 * Such a member continues from the copy with the later points of its own input log on disk. So the position of the
 * copy, a place in the replicated log that is expressed as a time, must divide the input log into the points that the
 * state has, and those that it lacks. Positions mean the same only within a view, the set of members that share one
 * replicated log. So copies pass only between members that are in sync, which means that they have all input of their
 * view. A member that joins a view gets in sync by a merge. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/sessions.h"

#include "base/memory/mem.h"
#include "net/rpc/wire.h"

/* The write rate that is assumed when waiting for the receiver to store a checkpoint. */
enum { SLOW_DISK_BYTES_A_SECOND = 16 << 20 };

/* Raises the position of a checkpoint to at least `merged_position`, at which this member's latest merge ended. Returns
 * false if its input ends before that.
 *
 * Members that were partitioned have logged the points of that time in different orders, and their logs agree again
 * after the merge. So a state from before the merge has no position in the other log, and a later one has all points up
 * to the merge. A batch task (`input_ns` is 0) does not depend on the log. */
bool transfer_fit_checkpoint(struct kap_saved_task *copy, kap_position merged_position)
{
    if (copy->input_ns == 0)
        return true;
    copy->position_ns = KAP_MAX(copy->position_ns, merged_position);
    return copy->input_ns >= merged_position;
}

/* Adjusts the position of a checkpoint to this member's input log, and returns false if it does not fit. The sender and
 * the receiver both check this. Without the copy, the receiver keeps an older one that fits its log. */
static bool fit_to_input_log(struct kap_transfer *transfer, struct kap_str other, struct kap_saved_task *copy)
{
    const struct kap_transfer_feed *feed = &transfer->opts.feed;
    return (copy->input_ns == 0 || feed->is_in_sync(feed->ctx, other)) &&
           transfer_fit_checkpoint(copy, feed->merged_position(feed->ctx));
}

/* --- Sending --- */

kap_position kap_transfer_position(const struct kap_transfer *transfer)
{
    return transfer->opts.feed.position(transfer->opts.feed.ctx);
}

static enum kap_status send_piece(struct kap_transfer *transfer, const char *to, Kap__Rpc__TaskPiece *piece)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *response;
    struct kap_error err;
    call.kind = KAP__RPC__PEER_CALL__KIND__KEEP;
    call.piece = piece;
    /* The response to the last piece waits until the file is synced. */
    const bool is_last = piece->offset + piece->data.len == piece->size;
    const int64_t storing_ns = is_last ? (int64_t)(piece->size / SLOW_DISK_BYTES_A_SECOND) * KAP_S : 0;
    KAP_TRY(kap_peers_call(transfer->opts.peers, to, &call, TRANSFER_CALL_NS + storing_ns, &response, &err));
    kap__rpc__peer_answer__free_unpacked(response, NULL);
    return KAP_OK;
}

static enum kap_status send_pieces(struct kap_transfer *transfer, const char *to, const struct kap_saved_task *copy)
{
    Kap__Rpc__TaskAsk task = KAP__RPC__TASK_ASK__INIT;
    Kap__Rpc__TaskPiece piece = KAP__RPC__TASK_PIECE__INIT;
    task.id = kap_pb(copy->id);
    task.run_ns = copy->run_ns;
    task.graph = copy->fingerprint;
    piece.task = &task;
    piece.size = copy->state.n;
    piece.position_ns = copy->position_ns;
    piece.input_ns = copy->input_ns;
    kap_lock(&transfer->lock);
    piece.transfer = ++transfer->last_session;
    kap_unlock(&transfer->lock);
    do {
        const size_t n = KAP_MIN(copy->state.n - piece.offset, (size_t)TRANSFER_PIECE_BYTES);
        piece.data = kap_pb(kap_strn(copy->state.p + piece.offset, n));
        KAP_TRY(send_piece(transfer, to, &piece));
        piece.offset += n;
    } while (piece.offset < copy->state.n);
    return KAP_OK;
}

/* Sends a checkpoint to one member. Checkpoints are sent again after each change of the view, and each merge of this
 * member. A receiver that is still merging refuses with KAP_ETIMEOUT, which is the only sign of that, so this refusal
 * schedules another attempt too. */
static void send_checkpoint_to(struct kap_transfer *transfer, const char *to, struct kap_saved_task copy)
{
    if (!fit_to_input_log(transfer, kap_str(to), &copy))
        return;
    const enum kap_status st = send_pieces(transfer, to, &copy);
    kap_lock(&transfer->lock);
    transfer->stats.checkpoints_sent += st == KAP_OK;
    if (st == KAP_ETIMEOUT && !transfer->members_changed_ns)
        transfer->members_changed_ns = transfer_now(transfer);
    kap_unlock(&transfer->lock);
}

void kap_transfer_send_checkpoint(struct kap_transfer *transfer, const struct kap_saved_task *task)
{
    const struct kap_placement p = kap_cluster_get_placement(transfer->opts.cluster);
    const char *first = kap_placement_first_replica(&p, task->id);
    if (!first || !kap_cluster_is_self(transfer->opts.cluster, kap_str(first)))
        return;
    uint32_t keepers[KAP_MEMBERS_MAX];
    for (size_t i = 0, n = kap_placement_list_keepers(&p, task->id, keepers); i < n; i++)
        send_checkpoint_to(transfer, p.members[keepers[i]], *task);
}

/* --- Receiving --- */

/* Adds a piece to its session. Once the checkpoint is complete, `*ret` is the session, which is off the list and
 * belongs to the caller. Otherwise `*ret` is NULL. The caller holds the lock. */
static enum kap_status add_piece(struct kap_transfer *transfer, struct kap_str from, const Kap__Rpc__TaskPiece *piece,
                                 struct transfer_session **ret, struct kap_error *err)
{
    *ret = NULL;
    struct transfer_session *t = transfer_session_find(transfer->incoming, from, piece->transfer);
    if (!t && piece->offset == 0)
        t = transfer_session_new(&transfer->incoming, piece->transfer, from, kap_pb_str(piece->task->id));
    if (!t || piece->offset != t->bytes.n || piece->offset + piece->data.len > piece->size)
        return kap_fail(err, KAP_EINVAL, "a piece of a checkpoint does not follow the one before");
    kap_buf_add(&t->bytes, kap_pb_str(piece->data));
    t->until_ns = transfer_now(transfer) + TRANSFER_SESSION_NS;
    if (t->bytes.n < piece->size)
        return KAP_OK;
    transfer_session_unlink(&transfer->incoming, t);
    *ret = t;
    return KAP_OK;
}

enum kap_status transfer_receive_checkpoint(void *state_transfer, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                            struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                            struct kap_error *err)
{
    struct kap_transfer *transfer = state_transfer;
    const Kap__Rpc__TaskPiece *piece = call->piece;
    if (!transfer->tasks || !piece || !piece->task || piece->task->id.len == 0)
        return kap_fail(err, KAP_EINVAL, "no task was named");
    struct transfer_session *whole;
    kap_lock(&transfer->lock);
    enum kap_status st = add_piece(transfer, from, piece, &whole, err);
    kap_unlock(&transfer->lock);
    if (!whole)
        return st;
    struct kap_saved_task copy = { kap_str(whole->id), kap_buf_str(&whole->bytes), piece->task->run_ns,
                                   piece->task->graph, piece->position_ns,         piece->input_ns };
    st = fit_to_input_log(transfer, from, &copy)
             ? kap_tasks_store_checkpoint_copy(transfer->tasks, &copy, err)
             : kap_fail(err, KAP_ETIMEOUT, "this member was not in step with that checkpoint");
    transfer_session_free(whole);
    kap_lock(&transfer->lock);
    transfer->stats.checkpoints_stored += st == KAP_OK;
    kap_unlock(&transfer->lock);
    return st;
}
