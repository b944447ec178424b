/* The apply thread of the cluster input, and the queue by which the control loop feeds it. The thread removes the
 * copies from each entry of the replicated log, and passes the remaining points to the engine. It also acknowledges
 * this member's committed writes, so the local tasks have a write by the time its client gets the response. The
 * exported functions (internal/apply.h) queue an item for the thread, run the thread, and apply one entry.
 *
 * A copy is a point that the cluster has had already, according to the dedup window of recent hashes. A position is the
 * place of an entry in the log, expressed as a time. In a merge (merge.c), a member that was away fetches the points
 * that it has missed. The input log is this member's record of its points on disk. */
#include "cluster/input/cluster_input_impl.h"
#include "cluster/input/internal/apply.h"

#include "base/daemon/quarantine.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/threads/wakeups.h"
#include "cluster/input/entries.h"
#include "inputs/log/log.h"
#include "stream/engine/messages.h"
#include "stream/nodes/sideload/sideload_reload.h"

enum {
    FULL_BYTES = 8 << 20,    /* When this many bytes are queued, the leader is asked to add no more entries. */
    STUCK_BYTES = 128 << 20, /* When this many bytes are queued, the entries among them are dropped. */
};

/* --- The queue --- */

struct cluster_input_item *cluster_input_item_new(int kind, struct kap_str bytes)
{
    struct cluster_input_item *item = kap_alloc(sizeof *item + bytes.n);
    *item = (struct cluster_input_item){ .kind = kind, .n = bytes.n };
    if (bytes.n)
        memcpy(item->bytes, bytes.p, bytes.n);
    return item;
}

static size_t get_item_size(const struct cluster_input_item *item)
{
    return sizeof *item + item->n;
}

/* Appends an item to the queue. The caller holds `lock`. */
static void add_item(struct kap_cluster_input *input, struct cluster_input_item *item)
{
    item->next = NULL;
    *(input->items ? &input->last_item->next : &input->items) = item;
    input->last_item = item;
    input->item_bytes += get_item_size(item);
}

/* Drops all queued entries and queues a merge, so this member continues as if it had been away. The caller holds
 * `lock`. */
static void drop_entries(struct kap_cluster_input *input)
{
    input->item_bytes = 0;
    for (struct cluster_input_item *item = KAP_STEAL(input->items), *next; item; item = next) {
        next = item->next;
        if (item->kind == ITEM_ENTRY)
            kap_free(item);
        else
            add_item(input, item);
    }
    struct cluster_input_item *joined = cluster_input_item_new(ITEM_JOINED_VIEW, KAP_STR(""));
    joined->epoch = ++input->epoch;
    add_item(input, joined);
}

/* Reports to the replicated log whether the queue is full. Runs on the control loop. */
static void report_full(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    if (input->is_closed)
        return;
    kap_lock(&input->lock);
    const bool is_full = input->item_bytes >= FULL_BYTES;
    kap_unlock(&input->lock);
    kap_replog_set_full(input->replog, is_full);
    kap_replog_driver_schedule_run(input->opts.replog_driver);
}

static void wake_apply_thread(void *cluster_input)
{
    pthread_cond_signal(&((struct kap_cluster_input *)cluster_input)->has_items);
}

void cluster_input_queue_item(struct kap_cluster_input *input, struct cluster_input_item *item)
{
    kap_lock(&input->lock);
    const bool is_accepted = !input->is_stopping, was_full = input->item_bytes >= FULL_BYTES;
    const bool is_stuck = is_accepted && input->item_bytes >= STUCK_BYTES && item->kind == ITEM_ENTRY;
    if (is_stuck)
        drop_entries(input);
    if (is_accepted)
        add_item(input, item);
    if (was_full != (input->item_bytes >= FULL_BYTES))
        kap_loop_post(input->opts.loop, report_full, input);
    kap_unlock(&input->lock);
    if (!kap_wakeups_defer(wake_apply_thread, input))
        wake_apply_thread(input);
    if (is_stuck)
        kap_log_often(KAP_LOG_ERROR, "cluster",
                      "the tasks of this member do not keep up with those of the others, and miss points");
    if (!is_accepted && item->committed)
        cluster_input_complete_write(input, item->committed, true);
    if (!is_accepted)
        kap_free(item);
}

/* Waits for the next item, which the caller frees. Returns NULL once the thread is to end and the queue is empty. */
static struct cluster_input_item *take_item(struct kap_cluster_input *input)
{
    kap_lock(&input->lock);
    while (!input->items && !input->is_stopping)
        kap_cond_wait(&input->has_items, &input->lock);
    struct cluster_input_item *item = input->items;
    if (item) {
        const bool was_full = input->item_bytes >= FULL_BYTES;
        input->items = item->next;
        input->item_bytes -= get_item_size(item);
        if (was_full && input->item_bytes < FULL_BYTES)
            kap_loop_post(input->opts.loop, report_full, input);
    }
    kap_unlock(&input->lock);
    return item;
}

static bool is_stopping(struct kap_cluster_input *input)
{
    kap_lock(&input->lock);
    const bool stops = input->is_stopping;
    kap_unlock(&input->lock);
    return stops;
}

bool cluster_input_pause(struct kap_cluster_input *input, int64_t ns)
{
    kap_sleep(ns);
    return !is_stopping(input);
}

/* --- Applying entries --- */

static void post_semaphore(void *sem)
{
    sem_post(sem);
}

/* Waits until the engine has space for the input. A stop ends the wait and the input is applied anyway, as the queue is
 * limited too, and other members have committed these entries. */
static void await_engine_space(struct kap_cluster_input *input, const struct kap_input *in)
{
    while (!is_stopping(input) &&
           !kap_engine_has_capacity(input->opts.engine, in, post_semaphore, &input->engine_space)) {
        kap_sem_wait(&input->engine_space);
        (void)kap_engine_cancel_wait(input->opts.engine, &input->engine_space);
    }
}

/* Parses the points of an entry. Returns NULL for a tick (an empty entry that only advances the time), or if no point
 * could be parsed. The caller owns the result. */
static struct kap_input *parse_entry(struct kap_cluster_input *input, struct kap_str bytes)
{
    struct kap_input *in = NULL;
    struct kap_write w;
    struct kap_error err;
    size_t n;
    if (bytes.n && cluster_input_read_write(bytes, &w) &&
        kap_engine_parse(input->opts.engine, &w, &in, &n, &err) != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "cluster", "points of the cluster were refused here", kap_kv_n("database", w.db),
                      kap_kv_s("err", err.msg));
    if (in)
        kap_input_set_bookmark(in, cluster_input_read_trailer(bytes).bookmark);
    return in;
}

/* Removes the copies from the batch of an entry, and adds the other points to the dedup window. The caller holds
 * `window_lock`.
 *
 * Returns the number of copies that clients have sent. Missed points that a merge applies are not counted. They come
 * from another member's input log and have no trailer, so their markers are derived from the two windows. */
static size_t remove_copies(struct kap_cluster_input *input, struct kap_str bytes, struct kap_line_batch *b,
                            kap_position position)
{
    const size_t n = b->n;
    const bool is_missed = input->merge.exchange.from != NULL;
    const struct cluster_input_trailer trailer = cluster_input_read_trailer(bytes);
    KAP_AUTO_FREE struct kap_dedup_marker *markers = is_missed
                                                         ? kap_dedup_window_keep_missing(&input->merge.exchange, b)
                                                         : kap_dedup_markers_read(trailer.markers, n);
    const struct kap_dedup_window_entry e = { position, markers, .is_resent = bytes.p[0] & CLUSTER_INPUT_RESENT };
    cluster_input_check_dated_lines(input, b, &e, trailer.sender);
    if (input->window)
        kap_dedup_window_add(input->window, b, &e);
    const size_t copies = is_missed ? 0 : n - b->n;
    for (size_t i = 0; i < input->merge.nformer; i++)
        kap_dedup_window_remove_from(input->merge.former_windows[i], b, &e);
    input->received++;
    input->repeated += b->n < n;
    return copies;
}

/* Returns true, and logs an error, if the entry is quarantined because it has crashed the server before. */
static bool is_quarantined(const struct kap_work *entry)
{
    struct kap_error err;
    if (kap_quarantine_check(entry, &err) == KAP_OK)
        return false;
    kap_log_often(KAP_LOG_ERROR, "cluster", "points of the cluster were left out",
                  kap_kv_n("database", entry->parts[0]), kap_kv_s("err", err.msg));
    return true;
}

/* Records a gap in the input log before the first entry that is applied since this server got other members. An entry
 * whose position is later than its time counts as a gap too, as a replay of the log after a crash could not fire the
 * timers at the right places between such entries. */
static void note_gap(struct kap_cluster_input *input, struct kap_str bytes, const struct kap_entry_time *at)
{
    const bool is_ahead = bytes.n && at->position_ns > at->clock_ns;
    if (input->opts.log && (!input->has_entries || is_ahead))
        kap_input_log_note_gap(input->opts.log, at->position_ns);
    input->has_entries = true;
}

void cluster_input_apply_entry(struct kap_cluster_input *input, struct kap_str bytes, uint64_t digest,
                               const struct kap_entry_time *at)
{
    const struct cluster_input_entry decoded = cluster_input_decode_entry(bytes);
    const struct kap_work entry = cluster_input_describe_work(bytes, digest);
    KAP_WORK_ON(work, entry.kind, { entry.parts[0] }, entry.version);
    note_gap(input, bytes, at);
    if (decoded.kind == CLUSTER_INPUT_ENTRY_CONTROL)
        kap_engine_apply_control_entry(input->opts.engine, decoded.control, at->clock_ns);
    const bool has_points = decoded.kind == CLUSTER_INPUT_ENTRY_POINTS && !is_quarantined(&work);
    struct kap_input *in = has_points ? parse_entry(input, bytes) : NULL;
    if (in && !(bytes.p[0] & (CLUSTER_INPUT_OWN | CLUSTER_INPUT_RESUBMITTED)))
        cluster_input_record_series(input, kap_input_points(in), at->position_ns);
    if (in)
        await_engine_space(input, in);
    kap_lock(&input->window_lock);
    if (in)
        cluster_input_count_copies(input, bytes, remove_copies(input, bytes, kap_input_points(in), at->position_ns));
    kap_engine_apply(input->opts.engine, in, at);
    input->applied_position = at->position_ns;
    input->clock_ns = at->clock_ns;
    input->window_start = input->window ? kap_dedup_window_since(input->window) : at->position_ns;
    kap_unlock(&input->window_lock);
    if (decoded.kind == CLUSTER_INPUT_ENTRY_SIDELOAD_RELOAD)
        kap_sideload_apply_sources(at->clock_ns, decoded.failed_sources);
    else if (decoded.kind == CLUSTER_INPUT_ENTRY_TASK_CHANGE)
        kap_transfer_apply_change_entry(input->state_transfer, decoded.run_id);
}

static void free_window(struct kap_cluster_input *input)
{
    kap_lock(&input->window_lock);
    kap_dedup_window_free(KAP_STEAL(input->window));
    kap_unlock(&input->window_lock);
}

static void process_item(struct kap_cluster_input *input, struct cluster_input_item *item)
{
    switch (item->kind) {
    case ITEM_ENTRY:
        if (cluster_input_needs_merge(&input->merge, item->at.position_ns))
            cluster_input_begin_merge(input, &item->at);
        if (!input->merge.is_abandoned)
            cluster_input_apply_entry(input, kap_strn(item->bytes, item->n), item->digest, &item->at);
        break;
    case ITEM_COMMITTED:
        if (input->merge.is_abandoned)
            cluster_input_repeat_or_refuse_write(input, item->committed);
        else
            cluster_input_complete_write(input, item->committed, true);
        break;
    case ITEM_BEGAN_VIEW:
    case ITEM_JOINED_VIEW:
        input->merge.epoch = item->epoch;
        input->merge.is_abandoned = false;
        input->merge.is_due = item->kind == ITEM_JOINED_VIEW;
        if (item->kind == ITEM_BEGAN_VIEW)
            cluster_input_end_merge(input);
        break;
    case ITEM_HAS_MEMBERS: cluster_input_restore_window(input, item->at.position_ns); break;
    case ITEM_ALONE:
        cluster_input_end_merge(input);
        free_window(input);
        input->has_entries = false;
        break;
    case ITEM_RESPONSE: kap_input_log_add_response(input->opts.log, item->response.key, item->response.code); break;
    }
    cluster_input_continue_merge(input);
}

void *cluster_input_run_apply_thread(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    for (struct cluster_input_item *item; (item = take_item(input)); kap_free(item))
        process_item(input, item);
    kap_dedup_window_free(KAP_STEAL(input->merge.view_window));
    cluster_input_free_former_windows(&input->merge);
    cluster_input_store_window_at_stop(input);
    free_window(input);
    return NULL;
}
