/* Asks the other members about their replicas of tasks, and passes the responses to the function that chooses where
 * each task gets its state (protocol/members/state_source.h). internal/survey.h defines the terms, and documents the
 * exported functions. They block, so they must not run on the control loop. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/survey.h"
#include "cluster/transfer/internal/waiting_tasks.h"

#include "base/memory/mem.h"
#include "net/rpc/wire.h"

/* Maximum number of tasks in one status request. */
enum { TASKS_PER_REQUEST = 512 };

/* The result of asking one live member about all tasks of a round. */
struct member_response {
    const char *id;
    /* One report for each task, or NULL if the member has not responded. */
    struct replica_report *reports;
    /* The member has not responded, although it is connected and in this member's view. */
    bool is_silent;
};

/* Copies the reports from the response to a status request. One that does not match its task is ignored. */
static void read_reports(const Kap__Rpc__PeerAnswer *response, struct waiting_task *const *tasks, size_t n,
                         struct replica_report *reports)
{
    for (size_t i = 0; i < n; i++) {
        const Kap__Rpc__TaskTell *reported = i < response->n_tasks ? response->tasks[i] : NULL;
        if (reported && kap_str_is(kap_pb_str(reported->id), tasks[i]->id) && reported->presence <= KAP_TASK_LEAVING)
            reports[i] = (struct replica_report){ (enum kap_replica_status)reported->presence,
                                                  reported->fills,
                                                  reported->starts,
                                                  reported->saved_ns,
                                                  response->state_ns,
                                                  response->in_step,
                                                  response->running_since_ns };
    }
}

bool transfer_request_status(struct kap_transfer *transfer, const char *member, struct waiting_task *const *tasks,
                             size_t n, int64_t timeout_ns, struct replica_report *reports)
{
    for (size_t from = 0; from < n; from += TASKS_PER_REQUEST) {
        const size_t some = KAP_MIN(n - from, (size_t)TASKS_PER_REQUEST);
        Kap__Rpc__TaskAsk items[TASKS_PER_REQUEST], *refs[TASKS_PER_REQUEST];
        for (size_t i = 0; i < some; i++) {
            const struct waiting_task *s = tasks[from + i];
            items[i] = (Kap__Rpc__TaskAsk)KAP__RPC__TASK_ASK__INIT;
            items[i].id = kap_pb(kap_str(s->id));
            items[i].run_ns = s->run_id;
            items[i].graph = s->definition.fingerprint;
            refs[i] = &items[i];
            reports[from + i] = (struct replica_report){ 0 };
        }
        Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
        Kap__Rpc__PeerAnswer *response;
        struct kap_error err;
        call.kind = KAP__RPC__PEER_CALL__KIND__WHO;
        call.n_tasks = some;
        call.tasks = refs;
        if (kap_peers_call(transfer->opts.peers, member, &call, timeout_ns, &response, &err) != KAP_OK)
            return false;
        read_reports(response, tasks + from, some, reports + from);
        kap__rpc__peer_answer__free_unpacked(response, NULL);
    }
    return true;
}

/* Asks a live member about the tasks. The caller frees the reports. */
static struct member_response ask_member(struct kap_transfer *transfer, const struct kap_peer *peer,
                                         struct waiting_task *const *tasks, size_t n)
{
    struct member_response response = { .id = peer->id };
    if (!peer->is_linked)
        return response;
    KAP_AUTO_FREE struct replica_report *reports = KAP_ARRAY(struct replica_report, n);
    if (transfer_request_status(transfer, peer->id, tasks, n, TRANSFER_STATUS_NS, reports))
        response.reports = KAP_STEAL(reports);
    else
        response.is_silent = transfer->opts.feed.is_in_sync(transfer->opts.feed.ctx, kap_str(peer->id));
    return response;
}

static enum kap_candidate_status classify_report(const struct replica_report *report)
{
    switch (report->status) {
    case KAP_TASK_AWAITING_STATE: return report->is_backfilling ? KAP_CANDIDATE_BACKFILLING : KAP_CANDIDATE_WAITING;
    case KAP_TASK_PRESENT: return KAP_CANDIDATE_RUNNING;
    case KAP_TASK_LEAVING: return KAP_CANDIDATE_LEAVING;
    case KAP_TASK_ABSENT: break;
    }
    return report->is_starting ? KAP_CANDIDATE_STARTING : KAP_CANDIDATE_ABSENT;
}

/* Describes a member as a candidate for the state of `task`, whose report has the index `at`. */
static struct kap_state_candidate describe_candidate(const struct kap_placement *placement, struct kap_str task,
                                                     const struct member_response *member, size_t at)
{
    if (!member->reports)
        return (struct kap_state_candidate){ member->id,
                                             member->is_silent ? KAP_CANDIDATE_SILENT : KAP_CANDIDATE_UNREACHABLE };
    const struct replica_report *report = &member->reports[at];
    const char *first = kap_placement_first_replica(placement, task);
    return (struct kap_state_candidate){ .id = member->id,
                                         .status = classify_report(report),
                                         .is_placed = kap_placement_is_replica(placement, task, kap_str(member->id)),
                                         .is_first_replica = first && strcmp(first, member->id) == 0,
                                         .is_in_sync = report->is_in_sync,
                                         .checkpoint_ns = report->saved_position,
                                         .restart_ns = report->restart_position };
}

/* Extends the range of known outputs back to a member's start. A member has all responses since its process started, so
 * the one that has run longest knows the oldest requests. */
static void note_known_outputs(struct waiting_task *s, kap_position first_position)
{
    if (first_position && (!s->outputs_known_from || first_position < s->outputs_known_from))
        s->outputs_known_from = first_position;
}

/* Chooses the source of one task's state, and stores the choice in the task. */
static void choose_source(struct kap_transfer *transfer, const struct kap_placement *placement, struct waiting_task *s,
                          const struct kap_state_candidate *others, size_t nothers)
{
    const struct kap_str id = kap_str(s->id);
    /* The position of the local checkpoint is in a file, which is read only if there is a rival. */
    bool has_rival = false;
    for (size_t i = 0; i < nothers; i++)
        has_rival |= others[i].status == KAP_CANDIDATE_WAITING ||
                     (others[i].status == KAP_CANDIDATE_ABSENT && others[i].checkpoint_ns);
    const struct kap_state_survey survey = {
        .task = id,
        .self = { .id = transfer->opts.self,
                  .is_placed = kap_placement_is_replica(placement, id, kap_str(transfer->opts.self)),
                  .checkpoint_ns = has_rival ? kap_tasks_saved_position(transfer->tasks, id) : 0,
                  .restart_ns = atomic_load(&transfer->restart_position) },
        .others = others,
        .nothers = nothers,
        .wait = s->wait,
        .now_ns = transfer_now(transfer),
        .can_backfill = kap_tasks_is_backfill_enabled(transfer->tasks),
        .have_others_continued = transfer->others_continued,
    };
    const struct kap_state_choice choice = kap_choose_state_source(&survey);
    s->source = choice.source;
    s->wait = choice.wait;
    s->has_next_donor = choice.has_next_donor;
    s->donor[0] = '\0';
    if (choice.donor)
        memcpy(s->donor, choice.donor->id, sizeof s->donor);
}

bool transfer_choose_sources(struct kap_transfer *transfer, struct waiting_task *const *tasks, size_t n)
{
    if (n == 0)
        return true;
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t npeers = kap_peers_list(transfer->opts.peers, peers, KAP_COUNT(peers));
    const struct kap_placement placement = kap_cluster_get_placement(transfer->opts.cluster);
    struct member_response members[KAP_MEMBERS_MAX];
    size_t nmembers = 0;
    bool has_view_responded = true;
    for (size_t p = 0; p < npeers; p++) {
        if (peers[p].is_alive)
            members[nmembers++] = ask_member(transfer, &peers[p], tasks, n);
        const bool has_responded = peers[p].is_alive && members[nmembers - 1].reports;
        if (!has_responded && transfer->opts.feed.is_in_view(transfer->opts.feed.ctx, kap_str(peers[p].id)))
            has_view_responded = false;
    }
    struct kap_state_candidate others[KAP_MEMBERS_MAX] = { 0 };
    for (size_t i = 0; i < n; i++) {
        note_known_outputs(tasks[i], transfer->opts.feed.first_position(transfer->opts.feed.ctx));
        for (size_t m = 0; m < nmembers; m++) {
            others[m] = describe_candidate(&placement, kap_str(tasks[i]->id), &members[m], i);
            if (others[m].is_in_sync)
                note_known_outputs(tasks[i], members[m].reports[i].first_position);
        }
        choose_source(transfer, &placement, tasks[i], others, nmembers);
    }
    for (size_t m = 0; m < nmembers; m++)
        kap_free(members[m].reports);
    return has_view_responded;
}
