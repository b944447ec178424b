/* The replicas of a task change to its next run at the same entry of the input. Each waits until the others are ready too, and
 * proposes an entry for the change. The first of these entries stops the input until the replica has stopped. A replica that
 * is not ready then changes later, and alerts of the points in between can be sent twice.
 *
 * Replicas of a template's tasks take a state instead, as there may be thousands. */
#include "cluster/transfer/transfer_impl.h"

#include "base/mem.h"

#define RUN_END_WAIT_NS (1 * KAP_S)      /* for other members to get ready, and for a replica to stop */
#define STATUS_TIMEOUT_NS (400 * KAP_MS) /* A member that is not reached must not keep this one from its entry. */
#define ENTRY_WAIT_NS (2 * KAP_S)        /* for the entry */
#define ACCEPTED_NS (150 * KAP_MS) /* for the last events of the others to be offered to the leader, and accepted */

/* At the end of a partition, the other side's changes arrive before its members count as alive. A replica must keep its state then:
 * the merge decides which side gives it up. */
bool kap_transfer_has_all_input(struct kap_transfer *h)
{
    return h->opts.feed.is_in_sync(h->opts.feed.ctx, KAP_STR(""));
}

bool kap_transfer_is_in_sync(struct kap_transfer *h)
{
    return transfer_reaches_other_member(h) && kap_transfer_has_all_input(h);
}

/* True: the entry has come, or cannot come because this member has missed input and waits for its tasks to stop. */
static bool await_entry(struct kap_transfer *h, int64_t for_ns)
{
    const int64_t until_ns = transfer_now(h) + for_ns;
    kap_lock(&h->lock);
    while (!h->is_change_due && !h->has_missed_input && !h->is_stopping && transfer_now(h) < until_ns)
        transfer_wait(h, until_ns - transfer_now(h));
    const bool is_due = h->is_change_due || h->has_missed_input;
    kap_unlock(&h->lock);
    return is_due;
}

/* Under the lock. The log does not take an equal entry again, so a member that is late must not wait for one. Several may have passed,
 * as when each member has loaded the same changed file. */
static bool was_change_applied(const struct kap_transfer *h, int64_t run_ns)
{
    for (size_t i = 0; i < TRANSFER_CHANGES; i++)
        if (h->applied_runs_ns[i] == run_ns)
            return true;
    return false;
}

static void set_awaited_run(struct kap_transfer *h, int64_t run_ns)
{
    kap_lock(&h->lock);
    h->awaited_run_ns = run_ns;
    h->is_change_due = run_ns && was_change_applied(h, run_ns);
    pthread_cond_broadcast(&h->wakeup);
    kap_unlock(&h->lock);
}

/* Such a member gets the entries through a third one. It cannot be asked whether it is ready. */
static bool has_unreached_member(struct kap_transfer *h)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (!peers[i].is_linked && h->opts.feed.is_in_sync(h->opts.feed.ctx, kap_str(peers[i].id)))
            return true;
    return false;
}

void kap_transfer_await_change(struct kap_transfer *h, struct kap_str task, int64_t run_ns, int64_t next_run_ns)
{
    const int64_t until_ns = transfer_now(h) + RUN_END_WAIT_NS;
    kap_uuid member;
    if (!kap_transfer_is_in_sync(h))
        return;
    set_awaited_run(h, next_run_ns);
    while ((has_unreached_member(h) || transfer_find_replica(h, task, run_ns, STATUS_TIMEOUT_NS, member)) &&
           transfer_now(h) < until_ns)
        if (await_entry(h, 10 * KAP_MS))
            return;
    h->opts.feed.propose_change(h->opts.feed.ctx, next_run_ns);
    (void)await_entry(h, ENTRY_WAIT_NS);
}

void kap_transfer_apply_change_entry(struct kap_transfer *h, int64_t run_ns)
{
    const int64_t until_ns = transfer_now(h) + RUN_END_WAIT_NS;
    kap_lock(&h->lock);
    h->applied_runs_ns[h->nchanges++ % TRANSFER_CHANGES] = run_ns;
    if (h->awaited_run_ns == run_ns) {
        h->is_change_due = true;
        pthread_cond_broadcast(&h->wakeup);
    }
    while (h->awaited_run_ns == run_ns && !h->is_stopping && transfer_now(h) < until_ns)
        transfer_wait(h, until_ns - transfer_now(h));
    kap_unlock(&h->lock);
}

void kap_transfer_end_change(struct kap_transfer *h)
{
    set_awaited_run(h, 0);
}

bool kap_transfer_await_run_end(struct kap_transfer *h, struct kap_str task, int64_t run_ns)
{
    kap_uuid member;
    const int64_t until_ns = transfer_now(h) + RUN_END_WAIT_NS;
    if (!transfer_reaches_other_member(h))
        return false;
    while (transfer_find_replica(h, task, run_ns, STATUS_TIMEOUT_NS, member) && transfer_now(h) < until_ns &&
           transfer_sleep(h, 10 * KAP_MS))
        continue;
    (void)transfer_sleep(h, ACCEPTED_NS);
    return true;
}
