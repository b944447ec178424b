/* Which measurements this member asks the leader for: those of the tasks that it runs, and of those whose standby it is.
 *
 * After each change of members or tasks it asks for all, as it cannot tell in time what it will need. It selects again when nothing
 * has changed for a while. cluster/input/selection.c gets what it lacks meanwhile. */
#include "cluster/transfer/handover_impl.h"

#include "base/data/selection.h"
#include "base/log.h"
#include "base/mem.h"
#include "inputs/backfill/sources.h"

#define CALM_NS (10 * KAP_S) /* longer than tasks take to move after a failure */

/* Backfilling reads this member's own input log, for tasks that do not exist yet. */
static bool may_select(const struct kap_handover *h, const struct kap_placement *p)
{
    return h->opts.log && !kap_tasks_fill(h->tasks) && !kap_placement_gets_all(p, kap_str(h->opts.self));
}

bool kap_handover_who_gets_all(struct kap_handover *h, kap_uuid ret_member)
{
    const struct kap_placement p = kap_cluster_placement(h->opts.cluster);
    uint32_t rank[KAP_MEMBERS_MAX];
    if (!may_select(h, &p))
        return false;
    kap_placement_rank_for_input(&p, rank);
    for (size_t i = 0; i < KAP_FULL_MEMBERS; i++) {
        memcpy(ret_member, p.members[rank[i]], sizeof p.members[0]);
        if (h->opts.feed.in_step(h->opts.feed.ctx, kap_str(ret_member)))
            return true;
    }
    return false;
}

/* Adds what the task reads. False: `other` lacks some of that. */
static bool add_sources(struct kap_buf *selection, const struct kap_task_copy *task, struct kap_str other)
{
    struct kap_past_sources sources = { .cluster = KAP_STR("") };
    bool has_all = true;
    if (task->graph->type == KAP_TASK_STREAM)
        kap_past_sources_add(&sources, task->graph, task->dbrps, task->ndbrps);
    for (size_t i = 0; i < sources.n; i++) {
        kap_selection_add(selection, sources.v[i].db, sources.v[i].measurement);
        has_all &= kap_selection_has(other, sources.v[i].db, sources.v[i].measurement);
    }
    kap_past_sources_done(&sources);
    return has_all;
}

struct selecting {
    struct kap_handover *h;
    const struct kap_placement *placement;
    struct kap_buf *selection;
    bool has_failed; /* A script does not evaluate, so nobody knows what it reads. */
};

static void select_for_task(void *selecting, const struct kap_task_input *in)
{
    struct selecting *s = selecting;
    const char *self = s->h->opts.self, *standby = kap_placement_standby(s->placement, in->id);
    const bool is_here = in->presence != KAP_TASK_ABSENT;
    struct kap_task_copy task;
    struct kap_error err;
    if (!is_here && !kap_placement_runs(s->placement, in->id, kap_str(self)) &&
        !(standby && strcmp(standby, self) == 0))
        return;
    if (kap_task_copy(s->h->tasks, in->id, &task, &err) != KAP_OK) {
        s->has_failed |= is_here;
        return;
    }
    (void)add_sources(s->selection, &task, KAP_STR(""));
    kap_task_copy_done(&task);
}

static void select_now(struct kap_handover *h, const struct kap_placement *p, uint64_t readers)
{
    KAP_AUTO_BUF struct kap_buf selection = { 0 };
    struct selecting s = { h, p, &selection };
    kap_tasks_each_enabled(h->tasks, select_for_task, &s);
    h->selection.is_made = true;
    if (s.has_failed)
        return;
    kap_selection_finish(&selection);
    kap_buf_reset(&h->selection.latest);
    kap_buf_add(&h->selection.latest, kap_buf_str(&selection));
    if (h->opts.feed.select(h->opts.feed.ctx, kap_buf_str(&selection), readers))
        kap_log(KAP_LOG_INFO, "cluster", "this member gets only the measurements that its tasks read");
}

static void hash_task(void *hash, const struct kap_task_input *in)
{
    *(uint64_t *)hash += kap_str_hash(in->id) ^ (uint64_t)in->run_ns;
}

/* It changes with everything on which the selection depends. */
static uint64_t hash_circumstances(struct kap_handover *h, const struct kap_placement *p, uint64_t readers)
{
    uint64_t hash = readers * UINT64_C(0x9e3779b97f4a7c15);
    kap_tasks_each_enabled(h->tasks, hash_task, &hash);
    for (size_t i = 0; i < p->n; i++)
        hash += kap_str_hash(kap_str(p->members[i]));
    kap_lock(&h->lock);
    hash += h->member_changes;
    kap_unlock(&h->lock);
    return hash;
}

/* Clients keep points for a member that is away, and all members have to recognise these when it returns. */
static bool are_all_in_step(struct kap_handover *h)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (!h->opts.feed.in_step(h->opts.feed.ctx, kap_str(peers[i].id)))
            return false;
    return true;
}

void handover_see_to_selection(struct kap_handover *h)
{
    const struct kap_handover_feed *feed = &h->opts.feed;
    const struct kap_placement p = kap_cluster_placement(h->opts.cluster);
    const uint64_t readers = may_select(h, &p) ? kap_engine_readers(h->opts.engine) : 0;
    const uint64_t circumstances = readers ? hash_circumstances(h, &p, readers) : 0;
    struct handover_selection *s = &h->selection;
    if (circumstances != s->circumstances) { /* It learns in the next round, when no partial entry is on its way. */
        *s = (struct handover_selection){ circumstances, handover_now(h), false, s->latest };
        (void)feed->select(feed->ctx, KAP_STR(""), 0);
    } else if (!s->is_made && !feed->knows_all(feed->ctx)) {
        (void)feed->learn(feed->ctx);
    } else if (!s->is_made && readers && !h->seekers && handover_now(h) - s->since_ns >= CALM_NS &&
               are_all_in_step(h)) {
        select_now(h, &p, readers);
    }
}

struct kap_recovery *handover_recover_unselected(struct kap_handover *h, int64_t held_ns)
{
    KAP_AUTO_BUF struct kap_buf wanted = { 0 };
    const int64_t span_ns = kap_input_log_unsaved_span(h->opts.checkpoint_interval_ns);
    bool has_all = true;
    if (h->selection.latest.n == 0)
        return NULL;
    for (const struct seeker *s = h->seekers; s; s = s->next) {
        if (!s->has_copy || s->started || s->is_new_run || s->held_ns != held_ns)
            continue;
        has_all &= add_sources(&wanted, &s->copy, kap_buf_str(&h->selection.latest));
        /* The standby of a new task has asked for its points a moment after they began. */
        has_all &= span_ns && s->run_ns < held_ns - span_ns;
    }
    kap_selection_finish(&wanted);
    return has_all ? NULL : h->opts.feed.recover(h->opts.feed.ctx, kap_buf_str(&wanted), span_ns, held_ns);
}
