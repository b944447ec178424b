/* Start and stop of the cluster input, which gives the tasks of all members the same points in the same order. This
 * file also has its list of members, and its callbacks for the replicated log and the state transfer. The callbacks of
 * the log run on the control loop, and queue items for the apply thread (apply.c). cluster_input.h and
 * cluster_input_impl.h document the exported functions.
 *
 * A view is the set of members that reach each other and share one replicated log, and the epoch counts its changes. A
 * member is in sync if it has all input of its view. A position is the place of an entry in the log, expressed as a
 * time. After a partition the losing side joins the winner's view, and in a merge (merge.c) resubmits the points that
 * only it has. */
#include "cluster/input/cluster_input_impl.h"
#include "cluster/input/internal/apply.h"
#include "cluster/input/internal/task_data.h"

#include "base/memory/mem.h"
#include "cluster/input/sideload_offers.h"

#include "base/daemon/timeouts.h"
#include "base/threads/thread.h"
#include "cluster/side_effects/standby.h"
#include "inputs/log/log.h"

#include <stdio.h>

/* Members may have had different input for this long before they notice a partition. */
#define UNNOTICED_PARTITION_NS (15 * KAP_S)
#define LAST_WRITES_NS KAP_S /* How long a stop waits for the last writes to be committed. */

/* --- Members and views --- */

/* Returns the other member with that ID, or NULL if it is not listed. The caller holds `lock`. */
static struct cluster_input_member *find_listed_member(struct kap_cluster_input *input, struct kap_str id)
{
    for (size_t i = 0; i < input->nmembers; i++)
        if (kap_str_is(id, input->members[i].id))
            return &input->members[i];
    return NULL;
}

bool cluster_input_find_member(struct kap_cluster_input *input, struct kap_str id, struct cluster_input_member *ret)
{
    kap_lock(&input->lock);
    const struct cluster_input_member *m = find_listed_member(input, id);
    *ret = m ? *m : (struct cluster_input_member){ .is_in_view = false };
    kap_unlock(&input->lock);
    return ret->is_in_view;
}

size_t cluster_input_copy_view(struct kap_cluster_input *input, kap_uuid ret[static KAP_MEMBERS_MAX])
{
    kap_lock(&input->lock);
    const size_t n = input->nview;
    memcpy(ret, input->view, n * sizeof *ret);
    kap_unlock(&input->lock);
    return n;
}

bool cluster_input_is_linked(struct kap_cluster_input *input, const char *member)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(input->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (strcmp(peers[i].id, member) == 0)
            return peers[i].is_linked;
    return false;
}

bool cluster_input_is_in_sync(const struct kap_cluster_input *input)
{
    return input->synced_epoch == input->epoch;
}

/* Copies the current view from the replicated log, and records up to which position each member that has left it had
 * the same input.
 *
 * That position advances only if this member was in sync (`has_merged`). Otherwise it has not exchanged its input with
 * the view, and the earlier position still applies. */
static void update_view(struct kap_cluster_input *input, bool has_merged)
{
    struct kap_str ids[KAP_MEMBERS_MAX];
    const size_t n = kap_replog_view(input->replog, ids, KAP_COUNT(ids));
    const kap_position common_position = kap_replog_position(input->replog) - UNNOTICED_PARTITION_NS;
    kap_lock(&input->lock);
    bool has_changed = n != input->nview;
    input->nview = n;
    for (size_t i = 0; i < n; i++) {
        if (kap_str_is(ids[i], input->view[i]))
            continue;
        has_changed = true;
        snprintf(input->view[i], sizeof input->view[i], "%.*s", KAP_STR_ARG(ids[i]));
    }
    for (size_t k = 0; k < input->nmembers; k++) {
        struct cluster_input_member *m = &input->members[k];
        bool in_view = false;
        for (size_t i = 0; i < n && !in_view; i++)
            in_view = kap_str_is(ids[i], m->id);
        if (m->is_in_view && !in_view && has_merged)
            m->common_position = common_position;
        m->is_in_view = in_view;
    }
    kap_unlock(&input->lock);
    if (has_changed)
        kap_transfer_members_changed(input->state_transfer);
}

/* Switches between input through the replicated log and direct input. `position` is the position of the input so
 * far. */
static void set_has_members(struct kap_cluster_input *input, bool has_members, kap_position position)
{
    struct cluster_input_item *item = cluster_input_item_new(has_members ? ITEM_HAS_MEMBERS : ITEM_ALONE, KAP_STR(""));
    item->at.position_ns = position;
    input->has_members = has_members;
    if (has_members) {
        kap_engine_begin_ordered_input(input->opts.engine, cluster_input_propose_tick, input);
        kap_replog_note_local_input(input->replog, position, kap_engine_count(input->opts.engine) > 0);
    } else {
        kap_engine_end_ordered_input(input->opts.engine);
        cluster_input_store_responses_from(input, 0);
        input->has_all_responses = false;
        input->responses_from = 0;
    }
    cluster_input_queue_item(input, item);
}

/* Replaces the list of the other members. Those that are new in the list get `common_position`. */
static void set_members(struct kap_cluster_input *input, const struct kap_peer *peers, size_t n,
                        kap_position common_position)
{
    struct cluster_input_member members[KAP_MEMBERS_MAX] = { 0 };
    kap_lock(&input->lock);
    for (size_t i = 0; i < n; i++) {
        const struct cluster_input_member *listed = find_listed_member(input, kap_str(peers[i].id));
        members[i] = listed ? *listed : (struct cluster_input_member){ .common_position = common_position };
        memcpy(members[i].id, peers[i].id, sizeof members[i].id);
    }
    memcpy(input->members, members, n * sizeof *members);
    input->nmembers = n;
    kap_unlock(&input->lock);
    if (n > 0 && !input->has_members)
        set_has_members(input, true, kap_engine_position(input->opts.engine));
    /* A steady flow of writes has kept this server on the replicated log while it had no members. These writes must not
     * make its view win against that of the cluster. */
    else if (n > 0 && input->is_alone)
        kap_replog_note_local_input(input->replog, 0, kap_engine_count(input->opts.engine) > 0);
    input->is_alone = n == 0;
    input->views = UINT64_MAX;
}

void kap_cluster_input_set_members(struct kap_cluster_input *input, const struct kap_member_life *members, size_t n)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    size_t npeers = 0;
    for (size_t i = 0; i < n && npeers < KAP_COUNT(peers); i++) {
        if (kap_str_is(members[i].id, input->opts.self))
            continue;
        struct kap_peer *p = &peers[npeers++];
        snprintf(p->id, sizeof p->id, "%.*s", KAP_STR_ARG(members[i].id));
        p->is_linked = members[i].linked;
    }
    set_members(input, peers, npeers, kap_engine_position(input->opts.engine) - CLUSTER_INPUT_SPREAD_NS);
}

/* Once a member has been in sync, the others know it. So in a rolling restart, the next member to stop first transfers
 * its task states to this one. */
bool kap_cluster_input_is_not_ready(struct kap_cluster_input *input, struct kap_buf *why)
{
    if (!input->has_members || input->synced_epoch != 0)
        return false;
    kap_buf_adds(why, "this member has just started, and looks for the others");
    return true;
}

bool kap_cluster_input_is_in_sync_since(const struct kap_cluster_input *input, int64_t wall_ns)
{
    return !input->has_members || (cluster_input_is_in_sync(input) && input->joined_ns <= wall_ns);
}

struct refusal_query {
    const struct kap_cluster_input *input;
    bool refuses;
};

static void query_refusal_on_loop(void *arg)
{
    struct refusal_query *query = arg;
    query->refuses = query->input->has_members && kap_replog_refuses_load_balanced(query->input->replog);
}

bool kap_cluster_input_refuses_forwarded(struct kap_cluster_input *input)
{
    struct refusal_query query = { .input = input };
    kap_loop_call(input->opts.loop, query_refusal_on_loop, &query);
    return query.refuses;
}

/* --- Callbacks of the replicated log, on the control loop --- */

static void on_entry(void *cluster_input, const struct kap_replog_entry *e)
{
    struct kap_cluster_input *input = cluster_input;
    if (!input->first_position)
        input->first_position = e->position;
    /* The input log records once from where on it has the responses to the requests of tasks. Each later join fetches
     * the missed responses. */
    if (!input->has_all_responses)
        cluster_input_store_responses_from(input, input->responses_from ? input->responses_from : e->position);
    input->has_all_responses = true;
    cluster_input_note_entry(input, e);
    struct cluster_input_item *item = cluster_input_item_new(ITEM_ENTRY, e->bytes);
    item->at = (struct kap_entry_time){ e->position, e->clock_ns, e->ahead_ns, cluster_input_is_resubmitted(e->bytes),
                                        cluster_input_has_waited(e->bytes) };
    item->digest = e->digest;
    cluster_input_queue_item(cluster_input, item);
}

/* Begins a new epoch when this member begins, joins or leaves a view. */
static void on_view_change(void *cluster_input, enum kap_replog_step step)
{
    struct kap_cluster_input *input = cluster_input;
    const bool has_merged = cluster_input_is_in_sync(input);
    const unsigned epoch = ++input->epoch;
    update_view(input, has_merged);
    if (step == KAP_REPLOG_JOINED)
        input->joined_ns = kap_clock_wall(input->opts.clock);
    if (step == KAP_REPLOG_LEFT) {
        cluster_input_flag_resent(input);
        return;
    }
    struct cluster_input_item *item = cluster_input_item_new(
        step == KAP_REPLOG_JOINED ? ITEM_JOINED_VIEW : ITEM_BEGAN_VIEW, KAP_STR(""));
    item->epoch = epoch;
    cluster_input_queue_item(input, item);
}

/* Handles the result of a proposed write. A committed write is acknowledged by the apply thread, after its entry. If
 * the log took an equal write of another member instead, the points of this one count as copies in the statistics. */
static void on_write_result(void *cluster_input, struct kap_replog_write *w, bool is_committed)
{
    struct cluster_input_write *write = (struct cluster_input_write *)(void *)w;
    if (cluster_input_remove_trailer(cluster_input, write) && is_committed && !write->has_entry)
        cluster_input_count_copies(cluster_input, w->bytes, write->points);
    if (!is_committed) {
        cluster_input_complete_write(cluster_input, write, false);
        return;
    }
    struct cluster_input_item *item = cluster_input_item_new(ITEM_COMMITTED, KAP_STR(""));
    item->committed = write;
    cluster_input_queue_item(cluster_input, item);
}

static bool has_writes(struct kap_cluster_input *input)
{
    kap_lock(&input->lock);
    const bool has = input->write_bytes > 0;
    kap_unlock(&input->lock);
    return has;
}

/* Follows changes of the view and of this member's side in a partition, after each run of the replicated log. */
static void on_ticked(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    kap_standby_service_set_side(input->opts.standby, kap_replog_get_side(input->replog));
    if (!input->has_members)
        return;
    const uint64_t views = kap_replog_stats(input->replog).views;
    if (views != input->views) {
        update_view(input, cluster_input_is_in_sync(input));
        cluster_input_restart_series_watch(input);
    }
    input->views = views;
    cluster_input_tick_series_watch(input);
    if (input->is_alone &&
        !has_writes(input)) /* Direct input has to wait for the pending writes, or it would overtake them. */
        set_has_members(input, false, 0);
}

/* Returns the position after which the local tasks will evaluate points that a joining member resubmits, or 0 if some
 * tasks do not run. The replicated log calls this on the winning side of a partition.
 *
 * A member resubmits only points from the time that the dedup window covers. The oldest sixteenth of that time is
 * excluded, as it may expire before the merge. */
static kap_position get_evaluated_after(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    if (!cluster_input_is_in_sync(input) || kap_transfer_has_waiting_tasks(input->state_transfer))
        return 0;
    const kap_position start_position = KAP_MAX(input->window_start, 1);
    return start_position + (input->applied_position - start_position) / 16;
}

/* Returns the position after which this member will resubmit its points, or INT64_MAX if it cannot. The replicated log
 * calls this on the losing side of a partition.
 *
 * Returns 0 if the winner may not run all tasks: the `outside` members that it has lacked for `partitioned_ns` may be
 * all replicas of a task that has not moved yet. */
static kap_position get_resubmitted_after(void *cluster_input, size_t outside, int64_t partitioned_ns)
{
    const struct kap_cluster_input *input = cluster_input;
    if (input->opts.task_redundancy > 0 && (size_t)input->opts.task_redundancy <= outside &&
        partitioned_ns < KAP_MOVE_NS)
        return 0;
    return input->opts.log ? KAP_MAX(kap_input_log_stats(input->opts.log).complete_after_ns, 1) : INT64_MAX;
}

/* --- Callbacks for the state transfer (struct kap_transfer_feed), and statistics --- */

bool kap_cluster_input_has_members(struct kap_cluster_input *input)
{
    return input->has_members;
}

static bool is_in_view(void *cluster_input, struct kap_str id)
{
    struct cluster_input_member member;
    return cluster_input_find_member(cluster_input, id, &member);
}

static bool is_in_sync(void *cluster_input, struct kap_str with)
{
    return cluster_input_is_in_sync(cluster_input) && (with.n == 0 || is_in_view(cluster_input, with));
}

static void copy_leader(void *cluster_input, kap_uuid ret)
{
    kap_uuid view[KAP_MEMBERS_MAX];
    snprintf(ret, sizeof *view, "%s", cluster_input_copy_view(cluster_input, view) > 0 ? view[0] : "");
}

static kap_position get_position(void *cluster_input)
{
    return ((const struct kap_cluster_input *)cluster_input)->applied_position;
}

static kap_position get_first_position(void *cluster_input)
{
    return ((const struct kap_cluster_input *)cluster_input)->first_position;
}

static kap_position get_merged_position(void *cluster_input)
{
    return ((const struct kap_cluster_input *)cluster_input)->merged_position;
}

static kap_position get_responses_position(void *cluster_input)
{
    return ((const struct kap_cluster_input *)cluster_input)->responses_from;
}

static void set_refusing_clients(void *cluster_input, bool refuses)
{
    ((struct kap_cluster_input *)cluster_input)->is_refusing_clients = refuses;
}

struct kap_transfer_feed kap_cluster_input_get_feed(struct kap_cluster_input *input)
{
    return (struct kap_transfer_feed){ input,
                                       is_in_view,
                                       is_in_sync,
                                       copy_leader,
                                       get_position,
                                       get_first_position,
                                       get_merged_position,
                                       get_responses_position,
                                       cluster_input_serve_merge_request,
                                       cluster_input_await_looped,
                                       cluster_input_propose_change,
                                       set_refusing_clients,
                                       cluster_input_store_window };
}

void kap_cluster_input_write_stats(struct kap_cluster_input *input, struct kap_stat_writer *w)
{
    kap_stat_begin(w, "kapacitor_forwarding", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "sent", (int64_t)input->sent);
    kap_stat(w, KAP_STAT_COUNTER, "received", (int64_t)input->received);
    kap_stat(w, KAP_STAT_COUNTER, "repeated", (int64_t)input->repeated);
    kap_stat(w, KAP_STAT_COUNTER, "copies", (int64_t)input->copies.points);
    kap_stat(w, KAP_STAT_COUNTER, "gaps", (int64_t)input->gaps);
    kap_stat(w, KAP_STAT_COUNTER, "not_answered", 0);
    kap_stat(w, KAP_STAT_COUNTER, "fell_behind", (int64_t)input->merges);
    kap_stat(w, KAP_STAT_COUNTER, "refused", (int64_t)input->refused);
    kap_stat(w, KAP_STAT_COUNTER, "fetched", 0);
    kap_stat(w, KAP_STAT_GAUGE, "selects", 0);
    kap_stat_end(w);
}

/* --- Start and stop --- */

enum kap_status kap_cluster_input_new(const struct kap_cluster_input_options *options, struct kap_cluster_input **ret,
                                      struct kap_error *err)
{
    struct kap_cluster_input *input = *ret = KAP_NEW(struct kap_cluster_input);
    input->opts = *options;
    input->replog = kap_replog_driver_get_log(options->replog_driver);
    input->clock = kap_engine_clock(options->engine);
    input->epoch = 1;
    input->process_id = kap_random_system_seed();
    input->copies.by_database = kap_map_new();
    kap_random_seed(&input->random, input->process_id);
    TAILQ_INIT(&input->proposed);
    kap_peers_serve(input->opts.peers, KAP__RPC__PEER_CALL__KIND__SIDELOAD, cluster_input_read_sideloads, input);
    kap_cluster_input_serve_sideload_offers(input);
    kap_mutex_init(&input->lock, "input/order");
    kap_mutex_init(&input->window_lock, "input/order:known");
    kap_mutex_init(&input->direct.lock, "input/direct");
    kap_cond_init(&input->has_items);
    kap_cond_init(&input->write_completed);
    sem_init(&input->engine_space, 0, 0);
    kap_engine_set_control_proposer(options->engine, cluster_input_propose_control_entry);
    cluster_input_load_responses(input);
    return cluster_input_watch_databases(input, err);
}

enum kap_status kap_cluster_input_start(struct kap_cluster_input *input, struct kap_transfer *state_transfer,
                                        struct kap_error *err)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(input->opts.peers, peers, KAP_COUNT(peers));
    const kap_position last_position = input->opts.log ? kap_input_log_stats(input->opts.log).last_ns : 0;
    input->state_transfer = state_transfer;
    if (n == 0)
        cluster_input_restore_direct_window(input);
    kap_replog_set_reader(input->replog,
                          &(struct kap_replog_reader){ on_entry, on_view_change, on_write_result, on_ticked,
                                                       cluster_input_store_response, input, get_evaluated_after,
                                                       get_resubmitted_after, input->opts.median_clock,
                                                       cluster_input_receives_series });
    kap_replog_load_input(input->replog, kap_transfer_logged_position(state_transfer));
    set_members(input, peers, n,
                (last_position ? last_position : kap_clock_wall(input->opts.clock)) - UNNOTICED_PARTITION_NS);
    input->is_running = kap_thread_start(&input->thread, "cluster input", cluster_input_run_apply_thread, input) == 0;
    return input->is_running ? KAP_OK : kap_fail(err, KAP_EIO, "cannot start the thread of the cluster's input");
}

/* Returns true if writes are pending or may still come, as points that wait for a task may cause kapacitorLoopback
 * writes. The caller holds `lock`. */
static bool expects_writes(const struct kap_cluster_input *input)
{
    return input->write_bytes > 0 || (input->has_members && !kap_engine_is_idle(input->opts.engine));
}

void kap_cluster_input_stop(struct kap_cluster_input *input)
{
    if (!input || !input->is_running)
        return;
    const int64_t until_ns = kap_clock_mono(input->opts.clock) + LAST_WRITES_NS;
    kap_lock(&input->lock);
    while (expects_writes(input) && kap_clock_mono(input->opts.clock) < until_ns)
        (void)kap_cond_wait_for(&input->write_completed, &input->lock, LAST_WRITES_NS / 100);
    input->is_stopping = true;
    kap_unlock(&input->lock);
    pthread_cond_signal(&input->has_items);
    sem_post(&input->engine_space);
    kap_thread_join(input->thread);
    input->is_running = false;
}

void kap_cluster_input_refuse_writes(struct kap_cluster_input *input)
{
    kap_lock(&input->lock);
    input->refuses_all_writes = true;
    pthread_cond_broadcast(&input->write_completed);
    kap_unlock(&input->lock);
    cluster_input_propose_all(input);
    kap_replog_refuse_writes(input->replog);
}

void kap_cluster_input_close(struct kap_cluster_input *input)
{
    if (!input)
        return;
    input->is_closed = true;
    kap_cluster_input_refuse_writes(input);
    kap_replog_set_reader(input->replog, &(struct kap_replog_reader){ 0 });
    kap_definitions_unregister(input->opts.definitions, KAP_DEFINITION_DATABASE);
}

void kap_cluster_input_free(struct kap_cluster_input *input)
{
    if (!input)
        return;
    /* Items are left only if the thread was not started. */
    for (struct cluster_input_item *next; input->items; input->items = next) {
        next = input->items->next;
        kap_free(input->items);
    }
    cluster_input_free_by_database(input->databases);
    cluster_input_free_by_database(input->copies.by_database);
    kap_dedup_window_free(input->arrivals.table);
    kap_dedup_window_free(input->direct.window);
    kap_free(input->series_watch.received);
    sem_destroy(&input->engine_space);
    pthread_cond_destroy(&input->write_completed);
    pthread_cond_destroy(&input->has_items);
    kap_mutex_destroy(&input->direct.lock);
    kap_mutex_destroy(&input->window_lock);
    kap_mutex_destroy(&input->lock);
    kap_free(input);
}
