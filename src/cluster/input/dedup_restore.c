/* Restores the dedup window, the hashes of the cluster's recent points, after a restart. The window is rebuilt from the
 * input log, which keeps this member's points on disk with their positions (their places in the replicated log,
 * expressed as times). The input log has gaps where this member was away, or where it left out points. So the member
 * stores the whole window after each gap, and a restart adds the later points of the log to it.
 *
 * The exported functions (internal/dedup.h) store the window if that is due, restore it, and read a range of the
 * input log. */
#include "cluster/input/cluster_input_impl.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "inputs/log/feed.h"
#include "tasks/checkpoints/checkpoint.h"

/* The name of the checkpoint that holds the stored window. */
#define WINDOW_NAME KAP_STR("known-points")
/* Pause after a failed attempt to store the window. */
#define RETRY_NS (5 * KAP_S)
/* One gap may follow another. So after storing the window, this member pauses for this many times as long as that
 * took. */
enum { PAUSE_FACTOR = 20 };

void cluster_input_read_log(struct kap_cluster_input *input, kap_position after_position, kap_position until_position,
                            bool (*fn)(void *ctx, kap_position position, struct kap_line_batch *b), void *ctx)
{
    if (input->opts.log && after_position < until_position)
        kap_input_log_read_span(input->opts.log, input->opts.engine, after_position, until_position, fn, ctx);
}

/* Adds the points of one entry of the input log to a window. */
static bool add_logged_points(void *window, kap_position position, struct kap_line_batch *b)
{
    kap_dedup_window_add(window, b, &(struct kap_dedup_window_entry){ position, .is_counted = true });
    return true;
}

/* Writes the window to disk, unless the gap that ends at `gap_position` is older than all of it. Returns true if the
 * stored window and the input log together have all points of the window up to that gap. */
static bool write_window(struct kap_cluster_input *input, kap_position gap_position, bool has_stopped)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    kap_lock(&input->window_lock);
    const kap_position position = input->applied_position;
    const bool is_readable = input->window && (has_stopped || cluster_input_is_in_sync(input));
    if (is_readable && gap_position > kap_dedup_window_since(input->window))
        kap_dedup_window_write(input->window, &encoded);
    kap_unlock(&input->window_lock);
    if (encoded.n == 0)
        return is_readable;
    KAP_AUTO_FREE char *temporary = NULL;
    struct kap_error err;
    const char *dir = input->opts.data_dir;
    const int64_t began_ns = kap_clock_mono(input->opts.clock);
    const bool is_stored = kap_checkpoint_write(dir, WINDOW_NAME, KAP_DEDUP_WINDOW_FORMAT, kap_buf_str(&encoded),
                                                position, &temporary, &err) == KAP_OK &&
                           kap_checkpoint_commit(dir, WINDOW_NAME, temporary, &err) == KAP_OK;
    const int64_t now_ns = kap_clock_mono(input->opts.clock);
    input->stored_window.next_ns = now_ns + (is_stored ? PAUSE_FACTOR * (now_ns - began_ns) : RETRY_NS);
    if (!is_stored)
        kap_log_often(KAP_LOG_WARN, "cluster", "cannot store the hashes of recent points", kap_kv_s("err", err.msg));
    return is_stored;
}

/* Stores the window if the input log has a new gap. While a gap lasts, the disk may be full or too slow, so this waits
 * until the gap ends or the server stops. */
static void store_window_if_due(struct kap_cluster_input *input, bool has_stopped)
{
    if (!input->opts.log || !input->has_members)
        return;
    const kap_position gap_position = kap_input_log_stats(input->opts.log).complete_after_ns;
    const bool waits = gap_position == INT64_MAX || !cluster_input_is_in_sync(input) ||
                       kap_clock_mono(input->opts.clock) < input->stored_window.next_ns;
    if (gap_position != input->stored_window.gap_position && (has_stopped || !waits) &&
        write_window(input, gap_position, has_stopped))
        input->stored_window.gap_position = gap_position;
}

void cluster_input_store_window(void *cluster_input)
{
    store_window_if_due(cluster_input, false);
}

void cluster_input_store_window_at_stop(struct kap_cluster_input *input)
{
    store_window_if_due(input, true);
}

/* Loads the stored window and its position. Returns NULL if there is no readable one with a position after
 * `after_position`. The caller owns the result. */
static struct kap_dedup_window *load_window(struct kap_cluster_input *input, kap_position after_position,
                                            kap_position *ret_position)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_error err;
    bool is_other_format;
    const char *dir = input->opts.data_dir;
    enum kap_status st = input->opts.log ? kap_checkpoint_read(dir, WINDOW_NAME, KAP_DEDUP_WINDOW_FORMAT, &encoded,
                                                               &is_other_format, &err)
                                         : KAP_ENOTFOUND;
    if (st == KAP_OK && is_other_format) {
        kap_buf_reset(&encoded);
        st = kap_checkpoint_read(dir, WINDOW_NAME, KAP_DEDUP_WINDOW_FORMAT_1, &encoded, &is_other_format, &err);
    }
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        kap_log(KAP_LOG_WARN, "cluster", "cannot read the hashes of recent points", kap_kv_s("err", err.msg));
    if (st != KAP_OK || is_other_format || !kap_checkpoint_position(dir, WINDOW_NAME, ret_position) ||
        *ret_position <= after_position)
        return NULL;
    return kap_dedup_window_read(kap_buf_str(&encoded));
}

void cluster_input_restore_window(struct kap_cluster_input *input, kap_position position)
{
    const struct kap_input_log_stats log = input->opts.log ? kap_input_log_stats(input->opts.log)
                                                           : (struct kap_input_log_stats){ 0 };
    const kap_position last_position = KAP_MIN(log.last_ns, position);
    kap_position start_position;
    struct kap_dedup_window *window = load_window(input, last_position - KAP_DEDUP_WINDOW_NS, &start_position);
    if (!window) {
        start_position = log.first_ns ? KAP_MAX(last_position - KAP_DEDUP_WINDOW_NS, log.first_ns - 1) : position;
        window = kap_dedup_window_new(KAP_DEDUP_WINDOW_POINTS, start_position);
    }
    cluster_input_read_log(input, start_position, position, add_logged_points, window);
    kap_lock(&input->window_lock);
    kap_dedup_window_free(input->window);
    input->window = window;
    /* A process that was killed has not logged its last points, so a margin is added. */
    input->restored_position = last_position ? KAP_MIN(last_position + CLUSTER_INPUT_SPREAD_NS, position) : position;
    input->applied_position = KAP_MAX(input->applied_position, last_position);
    kap_unlock(&input->window_lock);
}
