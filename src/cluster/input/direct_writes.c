/* Leaves out the copies among the writes to a server without other members. direct_writes.h explains when writes are
 * checked. The markers, the numbering of equal points and the kind of window are those of a cluster. The window is a
 * separate one, because that of a cluster must depend only on the entries of the replicated log. */
#include "cluster/input/cluster_input_impl.h"

#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "base/time/pauses.h"
#include "inputs/log/log.h"
#include "inputs/log/reader.h"
#include "stream/engine/direct_input.h"
#include "stream/engine/ordered_input.h"

#include <assert.h>

/* How long writes are checked after a crash, or after a client has given up. Agents repeat a write at their next
 * flush. */
#define CHECKS_NS (5 * KAP_MINUTE)
/* A start restores the points that arrived in this time before the end of the input log. A replication of InfluxDB 2
 * stores its position every 10 s, and repeats the writes after it. */
#define RESTORED_NS (15 * KAP_S)
/* After a pause, writes are checked for this many times its length. The requests that have timed out arrive in that
 * time, even if TCP has to send them again, and prolong the checks. */
enum { PAUSE_FACTOR = 3 };

static int64_t read_mono(void)
{
    return kap_clock_mono(&kap_clock_system);
}

/* Returns the window for adding points. It is created if necessary, and kept until these expire. The caller holds
 * `lock`. */
static struct kap_dedup_window *renew_window(struct cluster_input_direct *d)
{
    assert(kap_lock_is_held(&d->lock));
    if (!d->window)
        d->window = kap_dedup_window_new(KAP_DEDUP_WINDOW_POINTS, 0);
    d->window_until_ns = read_mono() + KAP_DEDUP_WINDOW_NS;
    return d->window;
}

/* Frees the window once all its points have expired, and with it the numbers of equal points. The caller holds
 * `direct.lock`. */
static void free_expired_window(struct kap_cluster_input *input, int64_t now_ns)
{
    if (!input->direct.window || now_ns < input->direct.window_until_ns)
        return;
    kap_dedup_window_free(KAP_STEAL(input->direct.window));
    kap_lock(&input->lock);
    if (!input->has_members && LIST_EMPTY(&input->arrivals.open))
        kap_dedup_window_free(KAP_STEAL(input->arrivals.table));
    kap_unlock(&input->lock);
}

/* Numbers the points of a write, and adds them to the window. Removes the copies from the batch, unless `is_counted`
 * says that the tasks have got the points already. The caller holds `direct.lock`. */
static void check_write(struct kap_cluster_input *input, struct kap_direct_write *w, struct kap_line_batch *b,
                        bool is_counted)
{
    const struct cluster_input_origin from = { w->writer, .has_client_left = w->has_client_left, .ctx = w->ctx };
    cluster_input_make_dedup_write(input, b, &from, &w->dedup);
    kap_lock(&input->lock);
    cluster_input_number_dedup_write(input, &w->dedup);
    kap_unlock(&input->lock);
    KAP_AUTO_FREE struct kap_dedup_marker *markers = KAP_STEAL(w->dedup.points.markers);
    /* A line without a time can only be the copy of one that was sent to another member. */
    for (size_t i = 0; markers && i < b->n; i++)
        if (markers[i].kind == KAP_DEDUP_MARKER_TIMELESS)
            markers[i] = (struct kap_dedup_marker){ KAP_DEDUP_MARKER_DATED };
    const struct kap_dedup_window_entry e = { cluster_input_read_clock(input), markers, .is_counted = is_counted };
    kap_dedup_window_add(renew_window(&input->direct), b, &e);
}

/* Makes the server check all writes until that time, and adds those that have not ended to the window. The caller holds
 * `direct.lock`. */
static void check_until(struct kap_cluster_input *input, int64_t until_ns)
{
    struct cluster_input_direct *d = &input->direct;
    d->checks_until_ns = KAP_MAX(d->checks_until_ns, until_ns);
    for (struct kap_direct_write *w; (w = LIST_FIRST(&d->unchecked));) {
        struct kap_line_batch points = *kap_input_points(w->unchecked); /* The workers may be reading the original. */
        LIST_REMOVE(w, link);
        check_write(input, w, &points, true);
        kap_input_free(KAP_STEAL(w->unchecked));
    }
}

void kap_cluster_input_expect_repetitions(struct kap_cluster_input *input)
{
    kap_lock(&input->direct.lock);
    check_until(input, read_mono() + CHECKS_NS);
    kap_unlock(&input->direct.lock);
}

bool kap_cluster_input_submit_direct(struct kap_cluster_input *input, struct kap_direct_write *w, struct kap_input *in)
{
    struct cluster_input_direct *d = &input->direct;
    struct kap_line_batch *b = kap_input_points(in);
    assert(b->n > 0 && w->writer != KAP_WRITER_SUBSCRIPTION);
    const struct kap_str db = cluster_input_get_database_name(b);
    const bool counts_once = w->writer == KAP_WRITER_REPLICATION ||
                             cluster_input_get_database(input, db).equal_points == KAP_EQUAL_POINTS_ONCE;
    kap_lock(&d->lock);
    const struct kap_pause latest = kap_pauses_get_latest();
    const int64_t now_ns = read_mono();
    const int64_t after_pause_ns = latest.resumed_ns + KAP_MIN(PAUSE_FACTOR * latest.length_ns, CHECKS_NS);
    free_expired_window(input, now_ns);
    if (now_ns < after_pause_ns)
        check_until(input, after_pause_ns);
    if (!counts_once && now_ns >= d->checks_until_ns) {
        w->unchecked = kap_input_share(in);
        LIST_INSERT_HEAD(&d->unchecked, w, link);
        kap_unlock(&d->lock);
        kap_input_submit(in);
        return false;
    }
    const size_t points = b->n;
    check_write(input, w, b, false);
    cluster_input_count_database_copies(input, db, points - b->n);
    /* The lock keeps the new points of a longer repetition from overtaking the earlier ones of this write. */
    kap_input_submit(in);
    kap_unlock(&d->lock);
    return true;
}

void kap_cluster_input_end_direct(struct kap_cluster_input *input, struct kap_direct_write *w, bool has_response)
{
    kap_lock(&input->direct.lock);
    struct kap_input *unchecked = KAP_STEAL(w->unchecked);
    if (unchecked)
        LIST_REMOVE(w, link);
    kap_unlock(&input->direct.lock);
    if (unchecked) {
        kap_input_free(unchecked);
        return;
    }
    kap_lock(&input->lock);
    kap_arrivals_close_write(&input->arrivals, &w->dedup.points, has_response);
    kap_unlock(&input->lock);
    kap_dedup_write_done(&w->dedup.points);
}

/* Adds the points of one entry of the input log. A point's count is that in the latest entry that has it, so only the
 * first repetition of that write is a copy. */
static bool restore_points(void *cluster_input, kap_position position, struct kap_line_batch *b)
{
    struct kap_cluster_input *input = cluster_input;
    KAP_AUTO_FREE struct kap_dedup_key *keys = KAP_ARRAY(struct kap_dedup_key, b->n + 1);
    kap_hash_points(b, keys);
    /* The points are kept however long the server was down. */
    const kap_position now_ns = cluster_input_read_clock(input);
    kap_lock(&input->direct.lock);
    struct kap_dedup_window *window = renew_window(&input->direct);
    const uint64_t first = kap_dedup_window_get_next_number(window);
    for (size_t i = 0; i < b->n; i++) {
        const struct kap_dedup_record latest = kap_dedup_window_find(window, &keys[i]);
        const uint32_t earlier = latest.number >= first ? latest.count : 0;
        kap_dedup_window_put(window, &keys[i], (struct kap_dedup_record){ .position = now_ns, .count = earlier + 1 });
    }
    kap_unlock(&input->direct.lock);
    return true;
}

void cluster_input_restore_direct_window(struct kap_cluster_input *input)
{
    if (!input->opts.log)
        return;
    const struct kap_input_log_stats log = kap_input_log_stats(input->opts.log);
    cluster_input_read_log(input, KAP_MAX(log.last_ns - RESTORED_NS, log.skipped_ns), log.last_ns, restore_points,
                           input);
    if (!input->direct.window)
        return;
    /* A clean stop has responded to all writes that have counted, so only a replication repeats them. */
    struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(input->opts.log));
    if (kap_log_reader_last_stop(reader) < log.last_ns)
        kap_cluster_input_expect_repetitions(input);
    kap_log_reader_close(reader);
}
