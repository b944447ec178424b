/* The writes of this member in a cluster, from their arrival to their result. The thread that has received the points
 * encodes them as entries and queues these. The control loop proposes them to the replicated log. When the log has
 * committed or refused all entries of a client, its callback gets the result. Ticks (empty entries that advance the
 * time), task changes and control entries (which announce a condition to all replicas) take the same path. writes.h
 * documents the entry points for inputs, and internal/writes.h the other functions.
 *
 * Each point gets a dedup marker with its number among the equal points that this member has received, by which the
 * cluster recognises copies (arrivals.h). A view is the set of members that share one replicated log. A member that
 * joins one resubmits the points that only it has. */
#include "cluster/input/cluster_input_impl.h"
#include "cluster/input/internal/task_data.h"

#include "base/daemon/quarantine.h"
#include "base/data/binary.h"
#include "base/data/packed.h"
#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "base/threads/wakeups.h"
#include "cluster/input/entries.h"
#include "stream/engine/overload.h"

#include <assert.h>

/* A write is refused if it is not committed in this time, which is longer than it takes to replace a leader that
 * hangs. */
#define COMMIT_TIMEOUT_NS (8 * KAP_S)
#define LOOPED_WAIT_NS (2 * KAP_S) /* How long cluster_input_await_looped() waits. */
/* Time limit for the commit of a control entry, which has to wait behind the writes of an overload. */
#define CONTROL_TIMEOUT_NS KAP_MINUTE
#define NOT_COMMITTED \
    "this member does not reach the others, or the tasks are behind: try again at any member; the points count once"
#define REMOVED "this member is being removed from its cluster: try another one"
enum {
    /* Batches are split at this size, as a larger entry would delay the alerts behind it. */
    ENTRY_BYTES = 8 << 20,
    /* Once this many bytes of writes are pending, subscriptions wait for their commit too. */
    EARLY_BYTES = 8 << 20,
    /* Once this many bytes of writes are pending, no more lines are accepted. */
    LINES_BYTES = 64 << 20,
    /* Once this many bytes of writes are pending, they no longer wait for the end of their burst. */
    GATHERED_BYTES = 256 << 10,
};

/* --- Queueing and completing writes --- */

static void write_free(struct cluster_input_write *w)
{
    kap_buf_done(&w->bytes);
    kap_buf_done(&w->markers.bytes);
    kap_buf_done(&w->bookmark);
    kap_free(w);
}

/* Removes a client from the list of those whose wait can be cancelled. The caller holds `lock`. */
static void unlist_client(struct cluster_input_client *c)
{
    if (c->is_listed)
        LIST_REMOVE(c, link);
    c->is_listed = false;
}

bool kap_cluster_input_cancel_wait(struct kap_cluster_input *input, const void *done_ctx)
{
    kap_lock(&input->lock);
    struct cluster_input_client *c = LIST_FIRST(&input->clients);
    while (c && c->ctx != done_ctx)
        c = LIST_NEXT(c, link);
    const bool waited = c != NULL;
    if (waited) {
        unlist_client(c);
        c->is_cancelled = true;
        kap_arrivals_close_write(&input->arrivals, &c->dedup.points, false);
    }
    kap_unlock(&input->lock);
    return waited;
}

void kap_cluster_input_end_client(struct kap_cluster_input *input, struct cluster_input_client *c, bool has_response)
{
    kap_lock(&input->lock);
    kap_arrivals_close_write(&input->arrivals, &c->dedup.points, has_response && !c->may_repeat);
    kap_unlock(&input->lock);
    kap_dedup_write_done(&c->dedup.points);
    kap_free(c);
}

/* Reports the result to a client whose writes have all completed. Frees the client, or passes it to its caller. */
static void complete_client(struct kap_cluster_input *input, struct cluster_input_client *c)
{
    kap_lock(&input->lock);
    unlist_client(c);
    kap_unlock(&input->lock);
    const bool is_confirmed = !c->is_refused && !c->is_cancelled;
    input->refused += !is_confirmed;
    const kap_write_result_fn done = c->is_cancelled ? NULL : c->done;
    void *ctx = c->ctx;
    if (is_confirmed && !c->may_repeat && c->ret_client)
        *c->ret_client = c;
    else
        kap_cluster_input_end_client(input, c, is_confirmed);
    if (done)
        done(ctx, is_confirmed ? KAP_OK : KAP_ETIMEOUT, NOT_COMMITTED);
}

void cluster_input_complete_write(struct kap_cluster_input *input, struct cluster_input_write *w, bool is_committed)
{
    struct cluster_input_client *c = w->client;
    if (w->bytes.n == 0)
        input->is_tick_pending = false;
    kap_lock(&input->lock);
    input->write_bytes -= w->bytes.n;
    input->looped_completed += w->proposal.is_looped;
    pthread_cond_broadcast(&input->write_completed);
    kap_unlock(&input->lock);
    if (c && w->proposal.may_lose_response)
        c->may_repeat = true;
    write_free(w);
    if (c && !is_committed)
        c->is_refused = true;
    if (c && --c->pending_writes == 0)
        complete_client(input, c);
}

void cluster_input_propose_all(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    kap_lock(&input->lock);
    struct cluster_input_write *w = KAP_STEAL(input->writes);
    const bool refuses_all = input->refuses_all_writes;
    input->is_posted = false;
    kap_unlock(&input->lock);
    for (struct cluster_input_write *next; w; w = next) {
        next = w->next;
        if (refuses_all) {
            cluster_input_complete_write(input, w, false);
            continue;
        }
        w->proposal.bytes = kap_buf_str(&w->bytes);
        if (!w->proposal.digest)
            w->proposal.digest = w->bytes.n ? kap_str_hash(w->proposal.bytes) : kap_random_system_seed();
        input->sent += w->bytes.n > 0;
        cluster_input_add_trailer(input, w);
        kap_replog_propose(input->replog, &w->proposal);
    }
    if (!refuses_all)
        kap_replog_driver_schedule_run(input->opts.replog_driver);
}

/* Makes the control loop propose the queued writes. The caller holds `lock`. */
static void post_writes(struct kap_cluster_input *input)
{
    if (!input->writes || input->is_posted)
        return;
    kap_loop_post(input->opts.loop, cluster_input_propose_all, input);
    input->is_posted = true;
}

static void post_gathered_writes(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    kap_lock(&input->lock);
    post_writes(input);
    kap_unlock(&input->lock);
}

/* Queues a write for the control loop, and takes ownership of it. The caller holds `lock`.
 *
 * The clients' writes of one burst (base/threads/wakeups.h) are proposed together, so that they share their messages,
 * their acknowledgements and their commit. */
static void add_write(struct kap_cluster_input *input, struct cluster_input_write *w)
{
    assert(kap_lock_is_held(&input->lock));
    w->next = NULL;
    *(input->writes ? &input->last_write->next : &input->writes) = w;
    input->last_write = w;
    input->write_bytes += w->bytes.n;
    const bool may_wait = w->client && w->points && input->write_bytes < GATHERED_BYTES;
    if (!may_wait || !kap_wakeups_defer(post_gathered_writes, input))
        post_writes(input);
}

/* Queues a committed write again, or refuses it. Its entry was skipped here, and the view that committed it may have
 * had no other member, so its points may be lost. A client with a time limit repeats a refused write. The sender of a
 * subscription, a datagram or a scrape does not, so this member does. */
void cluster_input_repeat_or_refuse_write(struct kap_cluster_input *input, struct cluster_input_write *w)
{
    kap_lock(&input->lock);
    const bool repeats = w->proposal.points && !w->proposal.timeout_ns && !input->is_stopping;
    if (repeats) {
        w->is_repeated = true;
        w->proposal.digest = 0;
        input->write_bytes -= w->bytes.n;
        add_write(input, w);
    }
    kap_unlock(&input->lock);
    if (!repeats)
        cluster_input_complete_write(input, w, false);
}

void cluster_input_propose_tick(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    if (atomic_exchange(&input->is_tick_pending, true))
        return;
    kap_lock(&input->lock);
    if (!input->is_stopping)
        add_write(input, KAP_NEW(struct cluster_input_write));
    kap_unlock(&input->lock);
}

/* Returns a new write with an entry that has no points. */
static struct cluster_input_write *make_write(const struct kap_cluster_input *input, struct cluster_input_entry entry,
                                              int64_t timeout_ns)
{
    struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
    w->proposal.timeout_ns = timeout_ns;
    cluster_input_encode_entry(&entry, kap_clock_wall(input->opts.clock), &w->bytes);
    return w;
}

void cluster_input_propose_change(void *cluster_input, kap_run_id run_id)
{
    struct kap_cluster_input *input = cluster_input;
    const struct cluster_input_entry entry = { CLUSTER_INPUT_ENTRY_TASK_CHANGE, .run_id = run_id };
    kap_lock(&input->lock);
    add_write(input, make_write(input, entry, COMMIT_TIMEOUT_NS));
    kap_unlock(&input->lock);
}

void cluster_input_propose_reload(struct kap_cluster_input *input, struct kap_str failures, kap_write_result_fn done,
                                  void *ctx)
{
    const struct cluster_input_entry entry = { CLUSTER_INPUT_ENTRY_SIDELOAD_RELOAD, .failed_sources = failures };
    struct cluster_input_write *w = make_write(input, entry, COMMIT_TIMEOUT_NS);
    w->client = KAP_NEW(struct cluster_input_client);
    *w->client = (struct cluster_input_client){ .done = done, .ctx = ctx, .pending_writes = 1 };
    kap_lock(&input->lock);
    add_write(input, w);
    kap_unlock(&input->lock);
}

void cluster_input_propose_control_entry(void *cluster_input, struct kap_control_entry control)
{
    struct kap_cluster_input *input = cluster_input;
    const struct cluster_input_entry entry = { CLUSTER_INPUT_ENTRY_CONTROL, .control = control };
    kap_lock(&input->lock);
    if (!input->is_stopping)
        add_write(input, make_write(input, entry, CONTROL_TIMEOUT_NS));
    kap_unlock(&input->lock);
}

/* --- Writes of parsed points --- */

/* Encodes the first points of `rest` as a new write, and removes them from `rest`. It tries `*points` of them, and
 * halves that number until the entry fits ENTRY_BYTES or has a single point. */
static struct cluster_input_write *encode_next_write(struct kap_line_batch *rest, unsigned flags, size_t *points)
{
    struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
    struct kap_line_batch part = *rest;
    for (part.n = KAP_MIN(rest->n, *points);; *points = part.n /= 2) {
        kap_buf_reset(&w->bytes);
        cluster_input_put_source(&w->bytes, flags, part.points[0].series->family->source);
        kap_packed_write(&part, &w->bytes);
        if (w->bytes.n <= ENTRY_BYTES || part.n == 1)
            break;
    }
    w->points = part.n;
    rest->points += part.n;
    rest->n -= part.n;
    return w;
}

/* Why a write was not queued. The status is KAP_OK if it was. */
struct refusal {
    enum kap_status status;
    const char *why; /* A string constant, as the client's response is made later. */
};

/* Numbers the points of a batch, and distributes their markers over its list of writes, which begins with `w`. The
 * caller holds `lock`. */
static void add_markers(struct kap_cluster_input *input, struct cluster_input_dedup_write *dedup,
                        struct cluster_input_write *w)
{
    cluster_input_number_dedup_write(input, dedup);
    for (const struct kap_dedup_marker *markers = dedup->points.markers; markers && w;
         markers += w->points, w = w->next)
        kap_dedup_markers_append(&w->markers, markers, w->points);
    kap_free(KAP_STEAL(dedup->points.markers));
}

/* Splits a batch into writes with the options `how` and the entry's `flags`, and queues all or none of them. Takes
 * ownership of the arrays of `dedup`. `done` gets the result later, unless a refusal is returned. `ret_client` may be
 * NULL. */
static struct refusal queue_points(struct kap_cluster_input *input, const struct kap_line_batch *b,
                                   const struct cluster_input_dedup_write *dedup, const struct kap_replog_write *how,
                                   unsigned flags, kap_write_result_fn done, void *ctx,
                                   struct cluster_input_client **ret_client)
{
    struct cluster_input_client *c = KAP_NEW(struct cluster_input_client);
    struct cluster_input_write *first = NULL, **end = &first;
    struct refusal refusal = { KAP_OK, "" };
    size_t points = b->n;
    *c = (struct cluster_input_client){ .done = done, .ctx = ctx, .ret_client = ret_client, .dedup = *dedup };
    for (struct kap_line_batch rest = *b; rest.n > 0; end = &(*end)->next) {
        struct cluster_input_write *w = *end = encode_next_write(&rest, flags, &points);
        w->proposal = *how;
        w->proposal.points = how->is_resubmitted ? 0 : (uint32_t)w->points;
        w->proposal.digest = kap_str_hash(kap_buf_str(&w->bytes));
        w->identity = dedup->messages ? dedup->messages->identity : 0;
        if (dedup->messages && rest.n == 0)
            kap_buf_add(&w->bookmark, dedup->messages->bookmark);
        const struct kap_work work = cluster_input_describe_work(kap_buf_str(&w->bytes),
                                                                 w->identity ? w->identity : w->proposal.digest);
        w->client = c;
        c->pending_writes++;
        /* This refusal is final: a client that repeated the write would never get to its later points. */
        if (kap_is_quarantined(&work))
            refusal = (struct refusal){ KAP_EINVAL, "this write is " KAP_QUARANTINED ": see kapacitor crash list" };
        if (w->bytes.n > KAP_CLUSTER_POINT_BYTES)
            refusal = (struct refusal){ KAP_ELIMIT, KAP_CLUSTER_POINT_TOO_LARGE };
    }
    kap_lock(&input->lock);
    if (refusal.status == KAP_OK && input->refuses_all_writes)
        refusal = (struct refusal){ KAP_ESTATE, "this member is stopping: try another one" };
    if (refusal.status == KAP_OK)
        add_markers(input, &c->dedup, first);
    c->is_listed = refusal.status == KAP_OK && how->timeout_ns;
    if (c->is_listed)
        LIST_INSERT_HEAD(&input->clients, c, link);
    for (struct cluster_input_write *next; first; first = next) {
        next = first->next;
        if (refusal.status != KAP_OK)
            write_free(first);
        else
            add_write(input, first);
    }
    kap_unlock(&input->lock);
    if (refusal.status != KAP_OK) {
        kap_dedup_write_done(&c->dedup.points);
        kap_free(c);
    }
    return refusal;
}

static void ignore_result(void *ctx, enum kap_status status, const char *why)
{
}

/* Returns true if a subscription's write is acknowledged before its commit, as it is unless many writes are pending.
 * InfluxDB never repeats such a write, so it has no use for the commit. While it waited, its writes would pile up, and
 * its writers would then send them in no order. */
static bool is_acknowledged_early(struct kap_cluster_input *input, const struct kap_line_batch *b)
{
    kap_lock(&input->lock);
    const bool is_early = input->write_bytes + kap_line_batch_used(b) < EARLY_BYTES;
    kap_unlock(&input->lock);
    return is_early;
}

const char *kap_cluster_input_get_refusal(struct kap_cluster_input *input, struct kap_str database)
{
    return input->is_refusing_clients && cluster_input_is_forwarded(input, database) ? REMOVED : NULL;
}

void kap_cluster_input_send_input(struct kap_cluster_input *input, struct kap_input *in, enum kap_writer writer,
                                  kap_write_result_fn done, kap_has_client_left_fn has_client_left, void *done_ctx,
                                  struct cluster_input_client **ret_client)
{
    const struct kap_line_batch *b = kap_input_points(in);
    const struct kap_str db = cluster_input_get_database_name(b);
    const bool is_subscription = writer == KAP_WRITER_SUBSCRIPTION;
    const char *why = is_subscription ? NULL : kap_cluster_input_get_refusal(input, db);
    const struct kap_replog_write how = { .is_load_balanced = !is_subscription && cluster_input_is_forwarded(input, db),
                                          .timeout_ns = is_subscription ? 0 : COMMIT_TIMEOUT_NS };
    const unsigned flags = kap_input_has_waited(in) ? CLUSTER_INPUT_WAITED : 0;
    const bool is_early = is_subscription && is_acknowledged_early(input, b);
    struct cluster_input_dedup_write dedup;
    if (!why)
        cluster_input_make_dedup_write(
            input, b,
            &(struct cluster_input_origin){ .writer = writer, .has_client_left = has_client_left, .ctx = done_ctx },
            &dedup);
    const struct refusal refusal = why ? (struct refusal){ KAP_ESTATE, why }
                                       : queue_points(input, b, &dedup, &how, flags, is_early ? ignore_result : done,
                                                      done_ctx, is_subscription ? NULL : ret_client);
    if (refusal.status != KAP_OK || is_early)
        done(done_ctx, refusal.status, refusal.why);
    kap_input_free(in);
}

/* The callback that says whether the Kafka reader has left, which it never does. Having such a callback keeps the dedup
 * write open, so that its numbers are released after a refusal. */
static bool has_reader_left(void *ctx)
{
    return false;
}

void kap_cluster_input_send_messages(struct kap_cluster_input *input, struct kap_input *in,
                                     const struct kap_cluster_input_messages *messages, kap_write_result_fn done,
                                     void *done_ctx)
{
    const struct kap_line_batch *b = kap_input_points(in);
    const struct kap_replog_write how = { .timeout_ns = COMMIT_TIMEOUT_NS };
    struct cluster_input_dedup_write dedup;
    cluster_input_make_dedup_write(
        input, b, &(struct cluster_input_origin){ .has_client_left = has_reader_left, .messages = messages }, &dedup);
    const struct refusal refusal = queue_points(input, b, &dedup, &how, 0, done, done_ctx, NULL);
    if (refusal.status != KAP_OK)
        done(done_ctx, refusal.status, refusal.why);
    kap_input_free(in);
}

void cluster_input_resubmit(struct kap_cluster_input *input, const struct kap_line_batch *b,
                            struct kap_dedup_marker *markers, kap_write_result_fn done)
{
    const struct cluster_input_dedup_write dedup = { .points.markers = markers };
    const struct refusal refusal = queue_points(input, b, &dedup, &(struct kap_replog_write){ .is_resubmitted = true },
                                                CLUSTER_INPUT_RESUBMITTED, done, input, NULL);
    if (refusal.status != KAP_OK)
        done(input, refusal.status, refusal.why);
}

/* Proposes the last resubmitted points, and lets the newer writes follow. Runs on the control loop. */
static void release_writes(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    if (input->is_closed)
        return;
    cluster_input_propose_all(input);
    kap_replog_end_resubmission(input->replog);
    kap_replog_driver_schedule_run(input->opts.replog_driver);
}

void cluster_input_end_resubmission(struct kap_cluster_input *input)
{
    kap_loop_post(input->opts.loop, release_writes, input);
}

/* --- Writes of line protocol --- */

/* Returns the queued write to which the lines of `w` are to be appended. That is the last one if it has the same
 * properties, about the same time of arrival and enough space, so lines that arrive while the loop is busy share an
 * entry. The caller holds `lock`.
 *
 * `is_of_side` means that the lines report a failed scrape, and are refused if this member leaves its view. */
static struct cluster_input_write *get_write_for_lines(struct kap_cluster_input *input, const struct kap_write *w,
                                                       bool is_of_side)
{
    struct cluster_input_write *last = input->writes ? input->last_write : NULL;
    struct kap_write last_head;
    const int64_t arrival_ns = w->has_waited ? w->now_ns : kap_clock_wall(input->opts.clock);
    if (last && !last->client && !last->is_repeated && !last->proposal.timeout_ns &&
        last->bytes.n + w->body.n < ENTRY_BYTES && cluster_input_read_write(kap_buf_str(&last->bytes), &last_head) &&
        last_head.is_own == w->is_own && last->proposal.is_bound_to_view == is_of_side &&
        last->proposal.is_looped == (w->loop != NULL) && kap_str_eq(last_head.db, w->db) &&
        kap_str_eq(last_head.rp, w->rp) && cluster_input_has_waited(kap_buf_str(&last->bytes)) == w->has_waited &&
        llabs(arrival_ns - last_head.now_ns) < KAP_S)
        return last;
    struct kap_write head = *w;
    head.now_ns = arrival_ns;
    last = KAP_NEW(struct cluster_input_write);
    last->proposal.is_looped = w->loop != NULL;
    last->proposal.is_bound_to_view = is_of_side;
    input->looped += w->loop != NULL;
    cluster_input_put_head(&last->bytes,
                           (w->is_own ? CLUSTER_INPUT_OWN : 0) | (w->has_waited ? CLUSTER_INPUT_WAITED : 0), &head);
    add_write(input, last);
    return last;
}

/* Parses the lines unless that is done, and computes their dedup keys and markers. Returns the number of points. */
static size_t make_dedup_write_for_lines(struct kap_cluster_input *input, const struct kap_write *w,
                                         struct cluster_input_dedup_write *ret)
{
    static const struct kap_line_batch no_points;
    struct kap_write lines = *w;
    struct kap_input *in = w->parsed;
    struct kap_error err;
    size_t n;
    lines.is_ordered = true;
    if (!in)
        (void)kap_engine_parse(input->opts.engine, &lines, &in, &n, &err);
    const struct kap_line_batch *b = in ? kap_input_points(in) : &no_points;
    if (!w->is_own && !w->is_scraped && !w->loop)
        kap_cluster_input_note_offered_points(input, b);
    const enum kap_writer writer = w->is_subscribed ? KAP_WRITER_SUBSCRIPTION : KAP_WRITER_CLIENT;
    cluster_input_make_dedup_write(input, b,
                                   &(struct cluster_input_origin){ writer, w->is_own || w->is_scraped, w->loop }, ret);
    n = b->n;
    if (!w->parsed)
        kap_input_free(in);
    return n;
}

/* Returns true if this member has joined a view after `wall_ns`. A scrape that began while the member was cut off may
 * time out after the join, and its failure is then not reported. A join that seems to be in the future is ignored, as
 * the clock was set back. */
static bool has_joined_since(const struct kap_cluster_input *input, int64_t wall_ns)
{
    const int64_t joined_ns = input->joined_ns;
    return wall_ns < joined_ns && joined_ns <= kap_clock_wall(input->opts.clock);
}

enum kap_status kap_cluster_input_send_lines(struct kap_cluster_input *input, const struct kap_write *w, bool may_wait,
                                             struct kap_error *err)
{
    if (w->body.n > KAP_CLUSTER_POINT_BYTES)
        return kap_fail(err, KAP_ELIMIT, "in a cluster a scrape or a message may have 24 MiB at most");
    const struct kap_line_batch *scrape = w->is_scraped && w->parsed ? kap_input_points(w->parsed) : NULL;
    const bool has_failed = scrape && cluster_input_is_failed_scrape(scrape, 0);
    if (has_failed && has_joined_since(input, scrape->points[0].time_ns))
        return KAP_OK;
    struct cluster_input_dedup_write dedup;
    const size_t points = make_dedup_write_for_lines(input, w, &dedup);
    kap_lock(&input->lock);
    while (may_wait && input->write_bytes >= LINES_BYTES && !input->refuses_all_writes) {
        const int64_t began_ns = kap_clock_mono(&kap_clock_system);
        (void)kap_cond_wait_for(&input->write_completed, &input->lock, KAP_WAIT_NOTE_NS);
        kap_unlock(&input->lock);
        if (!w->is_own)
            kap_engine_note_wait(input->opts.engine, w->db, kap_clock_mono(&kap_clock_system) - began_ns);
        kap_lock(&input->lock);
    }
    const bool is_accepted = input->write_bytes < LINES_BYTES && !input->refuses_all_writes;
    const char *why_not = input->refuses_all_writes ? "the server is stopping"
                                                    : "too many points are waiting for the other members";
    if (is_accepted) {
        struct cluster_input_write *to = get_write_for_lines(input, w, has_failed);
        cluster_input_number_dedup_write(input, &dedup);
        kap_dedup_markers_append(&to->markers, dedup.points.markers, points);
        to->points += points;
        to->proposal.points += w->is_own || has_failed ? 0 : (uint32_t)points;
        kap_buf_add(&to->bytes, w->body);
        kap_buf_addc(&to->bytes, '\n');
        input->write_bytes += w->body.n + 1;
    }
    kap_unlock(&input->lock);
    kap_dedup_write_done(&dedup.points);
    return is_accepted ? KAP_OK : kap_fail(err, KAP_ELIMIT, "%s", why_not);
}

bool cluster_input_await_looped(void *cluster_input)
{
    struct kap_cluster_input *input = cluster_input;
    const int64_t until_ns = kap_clock_mono(input->opts.clock) + LOOPED_WAIT_NS;
    kap_lock(&input->lock);
    const uint64_t looped = input->looped;
    for (int64_t left_ns = LOOPED_WAIT_NS; input->looped_completed < looped && left_ns > 0;
         left_ns = until_ns - kap_clock_mono(input->opts.clock))
        (void)kap_cond_wait_for(&input->write_completed, &input->lock, left_ns);
    const bool have_completed = input->looped_completed >= looped;
    kap_unlock(&input->lock);
    return have_completed;
}
