/* The replicas of a task change to its next run at the same entry of the input. Each waits until the others are ready too, and
 * proposes an entry for the change. The first of these entries stops the input until the replica has stopped. A replica that
 * is not ready then changes later, and alerts of the points in between can be sent twice.
 *
 * Replicas of a template's tasks take a state instead, as there may be thousands. */
#include "cluster/transfer/handover_impl.h"

#include "base/mem.h"

#define ENDS_NS (1 * KAP_S)        /* for other members to get ready, and for a replica to stop */
#define ANSWER_NS (400 * KAP_MS)   /* A member that is not reached must not keep this one from its entry. */
#define ENTRY_NS (2 * KAP_S)       /* for the entry */
#define ACCEPTED_NS (150 * KAP_MS) /* for the last events of the others to be offered to the leader, and accepted */

/* At the end of a partition, the other side's changes arrive before its members count as alive. A replica must keep its state then:
 * the merge decides which side gives it up. */
bool kap_handover_has_all_input(struct kap_handover *h)
{
    return h->opts.feed.in_step(h->opts.feed.ctx, KAP_STR(""));
}

bool kap_handover_is_in_step(struct kap_handover *h)
{
    return handover_somebody_stays(h) && kap_handover_has_all_input(h);
}

/* True: the entry has come, or cannot come because this member has missed input and waits for its tasks to stop. */
static bool await_entry(struct kap_handover *h, int64_t for_ns)
{
    const int64_t until_ns = handover_now(h) + for_ns;
    kap_lock(&h->lock);
    while (!h->is_change_due && !h->has_missed && !h->stopping && handover_now(h) < until_ns)
        handover_wait(h, until_ns - handover_now(h));
    const bool is_due = h->is_change_due || h->has_missed;
    kap_unlock(&h->lock);
    return is_due;
}

/* Under the lock. The log does not take an equal entry again, so a member that is late must not wait for one. Several may have passed,
 * as when each member has loaded the same changed file. */
static bool has_passed(const struct kap_handover *h, int64_t run_ns)
{
    for (size_t i = 0; i < HANDOVER_CHANGES; i++)
        if (h->changed_to_ns[i] == run_ns)
            return true;
    return false;
}

static void set_change(struct kap_handover *h, int64_t run_ns)
{
    kap_lock(&h->lock);
    h->changes_to_ns = run_ns;
    h->is_change_due = run_ns && has_passed(h, run_ns);
    pthread_cond_broadcast(&h->woken);
    kap_unlock(&h->lock);
}

/* Such a member gets the entries through a third one. It cannot be asked whether it is ready. */
static bool has_unreached_member(struct kap_handover *h)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (!peers[i].linked && h->opts.feed.in_step(h->opts.feed.ctx, kap_str(peers[i].id)))
            return true;
    return false;
}

void kap_handover_await_change(struct kap_handover *h, struct kap_str task, int64_t run_ns, int64_t next_run_ns)
{
    const int64_t until_ns = handover_now(h) + ENDS_NS;
    kap_uuid member;
    if (!kap_handover_is_in_step(h))
        return;
    set_change(h, next_run_ns);
    while ((has_unreached_member(h) || handover_who_runs(h, task, run_ns, ANSWER_NS, member)) &&
           handover_now(h) < until_ns)
        if (await_entry(h, 10 * KAP_MS))
            return;
    h->opts.feed.propose_change(h->opts.feed.ctx, next_run_ns);
    (void)await_entry(h, ENTRY_NS);
}

void kap_handover_change_is_due(struct kap_handover *h, int64_t run_ns)
{
    const int64_t until_ns = handover_now(h) + ENDS_NS;
    kap_lock(&h->lock);
    h->changed_to_ns[h->nchanges++ % HANDOVER_CHANGES] = run_ns;
    if (h->changes_to_ns == run_ns) {
        h->is_change_due = true;
        pthread_cond_broadcast(&h->woken);
    }
    while (h->changes_to_ns == run_ns && !h->stopping && handover_now(h) < until_ns)
        handover_wait(h, until_ns - handover_now(h));
    kap_unlock(&h->lock);
}

void kap_handover_changed(struct kap_handover *h)
{
    set_change(h, 0);
}

bool kap_handover_await_end(struct kap_handover *h, struct kap_str task, int64_t run_ns)
{
    kap_uuid member;
    const int64_t until_ns = handover_now(h) + ENDS_NS;
    if (!handover_somebody_stays(h))
        return false;
    while (handover_who_runs(h, task, run_ns, ANSWER_NS, member) && handover_now(h) < until_ns &&
           handover_pass(h, 10 * KAP_MS))
        continue;
    (void)handover_pass(h, ACCEPTED_NS);
    return true;
}
