/* Makes all replicas of a changed task switch to its next run (the new version) at the same entry of the cluster's
 * input. In kap_transfer_await_change(), each replica waits until the others are ready too, and then proposes an entry
 * for the change. In kap_transfer_apply_change_entry(), the first of these entries pauses the input on each member
 * until the replica there has stopped. A replica that is not ready by then changes later, and alerts for the points in
 * between may be sent twice. transfer.h documents the exported functions.
 *
 * The replicas of a template's tasks receive a state from another member instead, as there may be thousands of them. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/survey.h"

#include "base/memory/mem.h"

#define RUN_END_WAIT_NS (1 * KAP_S) /* How long to wait for other members to get ready, and for a replica to stop. */
/* Timeout of a status request. An unreachable member must not keep this one from proposing its entry. */
#define STATUS_TIMEOUT_NS (400 * KAP_MS)
#define ENTRY_WAIT_NS (2 * KAP_S) /* How long to wait for the proposed entry. */
/* Time in which the last events of other members are offered to the leader, and accepted. */
#define ACCEPTED_NS (150 * KAP_MS)

/* Returns true if this member has all input of the members with which it shares a replicated log (its view). This does
 * not require another member to be reachable. At the end of a partition, the other side's changes arrive before its
 * members count as alive. A replica must keep its state then, as it is decided only later which side gives it up. */
bool kap_transfer_has_all_input(struct kap_transfer *transfer)
{
    return transfer->opts.feed.is_in_sync(transfer->opts.feed.ctx, KAP_STR(""));
}

bool kap_transfer_is_in_sync(struct kap_transfer *transfer)
{
    return transfer_reaches_other_member(transfer) && kap_transfer_has_all_input(transfer);
}

/* Waits up to `for_ns` for the entry of the change. Returns true if it has arrived, or cannot arrive because this
 * member has missed input and waits for its tasks to stop. */
static bool await_entry(struct kap_transfer *transfer, int64_t for_ns)
{
    const int64_t until_ns = transfer_now(transfer) + for_ns;
    kap_lock(&transfer->lock);
    while (!transfer->is_change_due && !transfer->has_missed_input && !transfer->is_stopping &&
           transfer_now(transfer) < until_ns)
        transfer_wait(transfer, until_ns - transfer_now(transfer));
    const bool is_due = transfer->is_change_due || transfer->has_missed_input;
    kap_unlock(&transfer->lock);
    return is_due;
}

/* Returns true if the entry for the change to this run was applied already. The caller holds the lock.
 *
 * The log does not accept an equal entry again, so a member that is late must not wait for one. Several entries may
 * have passed, as when each member has loaded the same changed file. */
static bool was_change_applied(const struct kap_transfer *transfer, kap_run_id run_id)
{
    for (size_t i = 0; i < TRANSFER_CHANGES; i++)
        if (transfer->applied_run_ids[i] == run_id)
            return true;
    return false;
}

/* Sets the run whose entry is awaited. The value 0 ends the change, and lets the input continue. */
static void set_awaited_run(struct kap_transfer *transfer, kap_run_id run_id)
{
    kap_lock(&transfer->lock);
    transfer->awaited_run_id = run_id;
    transfer->is_change_due = run_id && was_change_applied(transfer, run_id);
    pthread_cond_broadcast(&transfer->wakeup);
    kap_unlock(&transfer->lock);
}

/* Returns true if the view has a member to which there is no connection. Such a member gets the entries through a third
 * one, and cannot be asked whether it is ready. */
static bool has_unreached_member(struct kap_transfer *transfer)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(transfer->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (!peers[i].is_linked && transfer->opts.feed.is_in_sync(transfer->opts.feed.ctx, kap_str(peers[i].id)))
            return true;
    return false;
}

void kap_transfer_await_change(struct kap_transfer *transfer, struct kap_str task, kap_run_id run_id,
                               kap_run_id next_run_id)
{
    const int64_t until_ns = transfer_now(transfer) + RUN_END_WAIT_NS;
    kap_uuid member;
    if (!kap_transfer_is_in_sync(transfer))
        return;
    set_awaited_run(transfer, next_run_id);
    while (
        (has_unreached_member(transfer) || transfer_find_replica(transfer, task, run_id, STATUS_TIMEOUT_NS, member)) &&
        transfer_now(transfer) < until_ns)
        if (await_entry(transfer, 10 * KAP_MS))
            return;
    transfer->opts.feed.propose_change(transfer->opts.feed.ctx, next_run_id);
    (void)await_entry(transfer, ENTRY_WAIT_NS);
}

void kap_transfer_apply_change_entry(struct kap_transfer *transfer, kap_run_id run_id)
{
    const int64_t until_ns = transfer_now(transfer) + RUN_END_WAIT_NS;
    kap_lock(&transfer->lock);
    transfer->applied_run_ids[transfer->nchanges++ % TRANSFER_CHANGES] = run_id;
    if (transfer->awaited_run_id == run_id) {
        transfer->is_change_due = true;
        pthread_cond_broadcast(&transfer->wakeup);
    }
    while (transfer->awaited_run_id == run_id && !transfer->is_stopping && transfer_now(transfer) < until_ns)
        transfer_wait(transfer, until_ns - transfer_now(transfer));
    kap_unlock(&transfer->lock);
}

void kap_transfer_end_change(struct kap_transfer *transfer)
{
    set_awaited_run(transfer, 0);
}

bool kap_transfer_await_run_end(struct kap_transfer *transfer, struct kap_str task, kap_run_id run_id)
{
    kap_uuid member;
    const int64_t until_ns = transfer_now(transfer) + RUN_END_WAIT_NS;
    if (!transfer_reaches_other_member(transfer))
        return false;
    while (transfer_find_replica(transfer, task, run_id, STATUS_TIMEOUT_NS, member) &&
           transfer_now(transfer) < until_ns && transfer_sleep(transfer, 10 * KAP_MS))
        continue;
    (void)transfer_sleep(transfer, ACCEPTED_NS);
    return true;
}
