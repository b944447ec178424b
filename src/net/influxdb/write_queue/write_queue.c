/* Implements the sending side of an InfluxDB write queue (write_queue.h): it chooses what to send next, and reacts to
 * the responses. write_spill.c implements the storage on disk. write_queue_impl.h describes the fields, and declares
 * kap_queue_log_loss(), with which both files log lost points.
 *
 * An "entry" is the lines of one write request, and its "completion" is the callback that gets its result. The "batch"
 * is the entries that are being sent together, and a "part" is the piece of the batch in one HTTP request, which is all
 * of it unless InfluxDB found that too large. The queue is "lagging" from a failure until it is empty again. Its
 * "backlog" is the points that are only in the "spool", its log on disk. "Rejected points" are those that InfluxDB has
 * refused; they are kept on disk for an operator if possible. Points that it refuses within a write that it otherwise
 * accepts are only counted and logged.
 *
 * A batch that keeps getting status 500 becomes the "suspect", and the next batch is tried. If that succeeds, the
 * suspect's points are the cause and are rejected. Otherwise the server is at fault, and both are retried. */
#include "net/influxdb/write_queue/write_queue_impl.h"

#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "net/http/client.h"
#include "net/influxdb/write_queue/rejected_lines.h"
#include "net/influxdb/write_queue/split_lines.h"
#include "base/encoding/gzip.h"
#include "net/influxdb/influxdb.h"

#define BACKOFF_MIN_NS (250 * KAP_MS)
#define BACKOFF_MAX_NS (15000 * KAP_MS)
#define REPORT_AGAIN_NS (600000 * KAP_MS) /* Interval at which the failure of a lagging queue is logged again. */
enum { SUSPECT_AFTER_ERRORS = 5 }; /* Number of responses with status 500 after which a batch becomes the suspect. */

/* --- Creating, freeing and adding --- */

struct kap_write_queue *kap_write_queue_new(struct kap_str cluster, const struct kap_sym *db, const struct kap_sym *rp)
{
    struct kap_write_queue *q = KAP_NEW(struct kap_write_queue);
    q->cluster = kap_strndup(cluster.p, cluster.n);
    q->db = db;
    q->rp = rp;
    return q;
}

void kap_write_queue_free(struct kap_write_queue *q)
{
    kap_queue_free_spill(q);
    kap_write_entries_free(&q->waiting);
    kap_write_entries_free(&q->incomplete);
    kap_write_entries_free(&q->batch);
    kap_write_entries_free(&q->suspect);
    kap_buf_done(&q->joined);
    kap_buf_done(&q->error);
    kap_free(q->cluster);
    kap_free(q);
}

void kap_write_queue_on_end(struct kap_write_queue *q,
                            void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx)
{
    q->on_end = end;
    q->on_end_ctx = ctx;
}

/* Removes and returns the incomplete entry that `e` continues, which is the one with the same completion. Returns NULL
 * if there is none. */
static struct kap_write_entry *take_incomplete(struct kap_write_queue *q, const struct kap_write_entry *e)
{
    struct kap_write_entries rest = { 0 };
    struct kap_write_entry *found = NULL;
    while (q->incomplete.first) {
        struct kap_write_entry *o = kap_write_entries_take(&q->incomplete);
        if (!found && o->completion == e->completion)
            found = o;
        else
            kap_write_entries_add(&rest, o);
    }
    q->incomplete = rest;
    return found;
}

void kap_write_queue_add(struct kap_write_queue *q, struct kap_write_entry *e)
{
    q->creates_database = q->creates_database || e->creates_database;
    e->bytes = e->lines.n;
    e->unstored = e->range;
    e->ready_ns = e->queued_mono_ns;
    struct kap_write_entry *begun = q->incomplete.first ? take_incomplete(q, e) : NULL;
    if (begun) {
        begun->has_more = e->has_more;
        /* If any of its lines are shared with other members that run the task, `on_end` must report the whole entry.
         * Otherwise those members write their own copies. */
        begun->is_shared |= e->is_shared;
        begun->ready_ns = e->queued_mono_ns;
        kap_buf_add(&begun->lines, kap_buf_str(&e->lines));
        begun->bytes = begun->lines.n;
        kap_write_range_add(&begun->range, &e->range);
        kap_write_range_add(&begun->unstored, &e->range);
        kap_write_entry_free(e);
        e = begun;
    } else if (e->lines.n == 0) {
        /* An empty write only ends a request, and the earlier lines of this one are no longer in `incomplete`. */
        kap_write_entry_free(e);
        return;
    }
    kap_write_entries_add(e->has_more && !q->is_lagging ? &q->incomplete : &q->waiting, e);
}

/* --- Logging --- */

static int64_t waiting_points(const struct kap_write_queue *q)
{
    return q->waiting.points + q->incomplete.points + q->batch.points + q->suspect.points + q->backlog_points;
}

static void log_event(const struct kap_write_queue *q, enum kap_log_level level, const char *what, long status,
                      struct kap_str why)
{
    kap_log(level, "influxdb", what, kap_kv_s("cluster", q->cluster), kap_kv_n("database", kap_sym_str(q->db)),
            kap_kv_n("retention_policy", kap_sym_str(q->rp)), kap_kv_i("status", status),
            kap_kv_i("points_waiting", waiting_points(q)), kap_kv_n("err", kap_str_trim(why)));
}

void kap_queue_log_loss(const struct kap_write_queue *q, const struct kap_write_range *lost, struct kap_str why)
{
    KAP_AUTO_BUF struct kap_buf first = { 0 };
    KAP_AUTO_BUF struct kap_buf last = { 0 };
    if (lost->points == 0)
        return;
    kap_time_rfc3339nano(&first, lost->first_ns);
    kap_time_rfc3339nano(&last, lost->last_ns);
    kap_log(KAP_LOG_ERROR, "influxdb", "points are lost", kap_kv_s("cluster", q->cluster),
            kap_kv_n("database", kap_sym_str(q->db)), kap_kv_n("retention_policy", kap_sym_str(q->rp)),
            kap_kv_i("points", lost->points), kap_kv_s("from", first.p), kap_kv_s("to", last.p),
            kap_kv_n("err", kap_str_trim(why)));
}

/* --- Attempts --- */

/* Returns true if an entry has the same parameters as the batch, and keeps it within the size limits. */
static bool fits_in_batch(const struct kap_write_entry *e, const struct kap_write_entries *batch)
{
    return e->precision == batch->first->precision && e->consistency == batch->first->consistency &&
           batch->points + e->range.points <= KAP_JOIN_POINTS && batch->bytes + e->bytes <= KAP_JOIN_BYTES;
}

/* Makes the next entry the batch, after loading from the backlog if there is one. Only a lagging queue joins several
 * entries, to catch up faster. Returns false if no entry waits. */
static bool begin_batch(struct kap_write_queue *q)
{
    if (kap_queue_has_backlog(q))
        kap_queue_load_backlog(q);
    if (!q->waiting.first)
        return false;
    do
        kap_write_entries_add(&q->batch, kap_write_entries_take(&q->waiting));
    while (q->is_lagging && q->points_to_isolate <= 0 && q->waiting.first &&
           fits_in_batch(q->waiting.first, &q->batch));
    q->points_to_isolate = KAP_MAX(q->points_to_isolate - q->batch.points, 0);
    q->is_batch_unpacked = false;
    q->sent_bytes = 0;
    q->batch_refused = 0;
    q->server_errors = 0;
    return true;
}

/* Returns the precision in which an entry is sent. All versions of InfluxDB agree only on "ns", "ms" and "s". Version 2
 * reads "u", "m" and "h" as nanoseconds, and version 3 refuses the last two. */
static const struct kap_sym *choose_precision(const struct kap_write_entry *e)
{
    const struct kap_str own = kap_sym_str(e->precision);
    return kap_str_is(own, "ns") || kap_str_is(own, "ms") || kap_str_is(own, "s") ? e->precision : kap_sym_c("ns");
}

/* Returns true if the batch is a single record from disk that can be sent in its compressed form. Several records must
 * be compressed anew and cannot be concatenated: InfluxDB 3.0 to 3.6 reads only the first gzip member of a request, and
 * responds as if it had read all. */
static bool can_send_stored_gzip(const struct kap_write_queue *q)
{
    const struct kap_write_entry *e = q->batch.first;
    return q->batch.n == 1 && e->is_loaded && e->gzipped.n && !q->is_batch_unpacked &&
           choose_precision(e) == e->precision && (q->part_max_bytes == 0 || q->batch.bytes <= q->part_max_bytes);
}

/* Prepares the lines of the batch once: decompresses entries from disk, converts timestamps where needed, and joins
 * several entries. */
static void unpack_batch(struct kap_write_queue *q)
{
    if (q->is_batch_unpacked)
        return;
    q->is_batch_unpacked = true;
    kap_buf_reset(&q->joined);
    for (struct kap_write_entry *e = q->batch.first; e; e = e->next) {
        if (e->is_loaded && e->lines.n == 0)
            (void)kap_gunzip(kap_buf_str(&e->gzipped), e->bytes, &e->lines);
        if (choose_precision(e) != e->precision)
            kap_add_lines_in_ns(&q->joined, kap_buf_str(&e->lines), kap_sym_str(e->precision));
        else if (q->batch.n > 1)
            kap_buf_add(&q->joined, kap_buf_str(&e->lines));
    }
}

/* Returns the lines of the batch that are not finished yet. */
static struct kap_str get_unsent_lines(struct kap_write_queue *q)
{
    unpack_batch(q);
    const struct kap_str all = kap_buf_str(q->joined.n ? &q->joined : &q->batch.first->lines);
    return kap_strn(all.p + q->sent_bytes, all.n - q->sent_bytes);
}

bool kap_write_queue_begin_attempt(struct kap_write_queue *q, int64_t now_ns, bool gzip, struct kap_write_attempt *ret)
{
    int64_t n;
    if (q->is_sending || q->is_paused || now_ns < q->due_ns || (!q->batch.first && !begin_batch(q)))
        return false;
    *ret = (struct kap_write_attempt){ .kind = q->missing == KAP_WRITE_NO_DATABASE ? KAP_ATTEMPT_CREATE_DATABASE
                                               : q->missing == KAP_WRITE_NO_POLICY ? KAP_ATTEMPT_CREATE_POLICY
                                                                                   : KAP_ATTEMPT_WRITE,
                                       .db = q->db,
                                       .rp = q->rp,
                                       .precision = choose_precision(q->batch.first),
                                       .consistency = q->batch.first->consistency };
    if (gzip && can_send_stored_gzip(q)) {
        ret->is_gzipped = true;
        ret->lines = kap_buf_str(&q->batch.first->gzipped);
        q->part_bytes = SIZE_MAX; /* The part is the whole batch. */
    } else {
        ret->lines = get_unsent_lines(q);
        if (q->part_max_bytes && ret->lines.n > q->part_max_bytes)
            ret->lines.n = kap_cut_lines(ret->lines, q->part_max_bytes, &n);
        q->part_bytes = ret->lines.n;
    }
    q->is_sending = true;
    return true;
}

int64_t kap_write_queue_due(const struct kap_write_queue *q)
{
    const bool any = q->batch.first || q->waiting.first || kap_queue_has_backlog(q);
    return q->is_sending || q->is_paused || !any ? INT64_MAX : q->due_ns;
}

void kap_write_queue_skip_backoff(struct kap_write_queue *q)
{
    q->due_ns = 0;
    q->part_max_bytes = 0;
}

void kap_write_queue_pause(struct kap_write_queue *q, bool paused)
{
    q->is_paused = paused;
    q->due_ns = 0;
}

void kap_write_queue_abort(struct kap_write_queue *q)
{
    q->is_sending = false;
}

/* --- Responses --- */

/* Passes a finished entry to the `on_end` callback if other members have the same lines. */
static void report_end(const struct kap_write_queue *q, const struct kap_write_entry *e)
{
    if (q->on_end && e->is_shared && e->lines.n)
        q->on_end(q->on_end_ctx,
                  &(struct kap_influxdb_write){ .cluster = kap_str(q->cluster),
                                                .db = kap_sym_str(q->db),
                                                .rp = kap_sym_str(q->rp),
                                                .precision = kap_sym_str(e->precision),
                                                .lines = kap_buf_str(&e->lines),
                                                .points = e->range.points },
                  e->ready_ns);
}

/* Ends a batch whose parts are all finished: counts it, passes the results to the completions of its entries, and frees
 * them. */
static void end_batch(struct kap_write_queue *q)
{
    int64_t refused = KAP_MIN(q->batch_refused, q->batch.points);
    q->stats.written += q->batch.points - refused;
    q->stats.refused += refused;
    if (refused < q->batch.points)
        q->stats.writes++;
    else
        q->stats.lost++;
    while (q->batch.first) {
        struct kap_write_entry *e = kap_write_entries_take(&q->batch);
        const int64_t lost = KAP_MIN(refused, e->range.points);
        refused -= lost;
        if (e->completion)
            e->completion->on_result(e->completion, e->range.points - lost, lost > 0);
        else if (e->is_loaded)
            kap_queue_complete_spooled(q, e->range.points, lost);
        report_end(q, e);
        kap_write_entry_free(e);
    }
    kap_queue_trim_spool(q);
}

/* Advances past the current part, which was accepted or rejected for good. After the last part it ends the batch. */
static void finish_part(struct kap_write_queue *q)
{
    q->failures = q->server_errors = 0;
    if (q->part_bytes != SIZE_MAX) {
        q->sent_bytes += q->part_bytes;
        if (get_unsent_lines(q).n > 0)
            return;
    }
    end_batch(q);
    if (q->is_lagging && !q->waiting.first && !q->suspect.first && !kap_queue_has_backlog(q)) {
        q->is_lagging = false;
        kap_buf_reset(&q->error);
        log_event(q, KAP_LOG_INFO, "writes have caught up", 204, KAP_STR(""));
    }
}

/* Counts lines of the batch as refused, and stores them as rejected points. If that is impossible, it logs their
 * loss. */
static void reject_lines(struct kap_write_queue *q, struct kap_str lines, struct kap_str why)
{
    struct kap_write_entry as_sent = *q->batch.first;
    as_sent.precision = choose_precision(&as_sent);
    if (lines.n) /* A damaged record has no lines, and all its points count as refused. */
        (void)kap_cut_lines(lines, lines.n, &as_sent.range.points);
    q->batch_refused += as_sent.range.points;
    if (!kap_queue_store_rejected(q, lines, &as_sent, &as_sent.range, why))
        kap_queue_log_loss(q, &as_sent.range, why);
}

/* Handles a part that InfluxDB refused because of its data. In a batch of several entries it is not known which is the
 * cause, so they are queued again to be sent one by one. For a single entry, the lines that the response names are
 * rejected and the others are sent again. If it names none, the whole part is rejected. */
static void handle_refused_part(struct kap_write_queue *q, struct kap_str why)
{
    if (q->batch.n > 1) {
        q->points_to_isolate = q->batch.points;
        kap_write_entries_prepend(&q->batch, &q->waiting);
        return;
    }
    KAP_AUTO_BUF struct kap_buf rejected = { 0 }, others = { 0 };
    const struct kap_str left = get_unsent_lines(q), part = kap_strn(left.p, KAP_MIN(left.n, q->part_bytes));
    kap_find_rejected_lines(part, why, &rejected, &others);
    if (rejected.n == 0 || others.n == 0) {
        reject_lines(q, part, why);
        finish_part(q);
        return;
    }
    reject_lines(q, kap_buf_str(&rejected), why);
    kap_buf_addn(&others, left.p + part.n, left.n - part.n);
    kap_buf_reset(&q->joined);
    kap_buf_add(&q->joined, kap_buf_str(&others));
    q->sent_bytes = 0;
}

/* Decides about the suspect, if there is one, by the result of the batch after it. If that failed too, the server is at
 * fault, and both are queued again. If it was accepted, the suspect counts as refused. */
static void resolve_suspect(struct kap_write_queue *q, bool was_accepted)
{
    if (!q->suspect.first)
        return;
    if (!was_accepted) {
        kap_write_entries_prepend(&q->batch, &q->waiting);
        kap_write_entries_prepend(&q->suspect, &q->waiting);
        return;
    }
    if (q->suspect.n > 1) { /* One of its entries is the cause, so they are sent one by one. */
        q->points_to_isolate = q->suspect.points;
        kap_write_entries_prepend(&q->suspect, &q->waiting);
        return;
    }
    /* The accepted batch may have unsent parts left, so it is queued again. */
    kap_write_entries_prepend(&q->batch, &q->waiting);
    q->batch = q->suspect;
    q->suspect = (struct kap_write_entries){ 0 };
    q->is_batch_unpacked = false;
    q->sent_bytes = 0;
    q->part_bytes = SIZE_MAX;
    q->batch_refused = 0;
    handle_refused_part(q, KAP_STR("the server fails at these points and takes others"));
}

/* Appends a hint on how an operator can repair the failure, if there is one. */
static void add_help(const struct kap_write_queue *q, long status, int missing, struct kap_buf *out)
{
    if (missing == KAP_WRITE_NO_DATABASE) {
        kap_buf_adds(out, "CREATE DATABASE ");
        kap_influxdb_quote(out, kap_sym_str(q->db));
    } else if (missing == KAP_WRITE_NO_POLICY) {
        kap_influxdb_add_create_policy(out, kap_sym_str(q->db), kap_sym_str(q->rp));
    } else if (status == 401 || status == 403) {
        kap_buf_adds(out, "check username, password and token in [[influxdb]], and what the user may do");
    }
}

/* Records a failure for the statistics and logs it. While the queue is lagging, it logs only every REPORT_AGAIN_NS. */
static void report_failure(struct kap_write_queue *q, const struct kap_write_verdict *v, long status,
                           struct kap_str why, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf help = { 0 };
    q->status = status;
    q->needs_operator = v->outcome == KAP_WRITE_NEEDS_OPERATOR;
    kap_buf_reset(&q->error);
    kap_buf_add(&q->error, kap_str_trim(why));
    if (q->is_lagging && now_ns - q->logged_ns < REPORT_AGAIN_NS)
        return;
    q->logged_ns = now_ns;
    add_help(q, status, v->missing, &help);
    kap_log(KAP_LOG_ERROR, "influxdb", "write failed, will be repeated", kap_kv_s("cluster", q->cluster),
            kap_kv_n("database", kap_sym_str(q->db)), kap_kv_n("retention_policy", kap_sym_str(q->rp)),
            kap_kv_i("status", status), kap_kv_i("points_waiting", waiting_points(q)),
            kap_kv_n("err", kap_str_trim(why)), help.n ? kap_kv_s("help", help.p) : (struct kap_kv){ 0 });
}

/* Schedules the retry of a failed write with exponential backoff. After repeated status 500, it makes the batch the
 * suspect if other entries wait. */
static void schedule_retry(struct kap_write_queue *q, const struct kap_write_verdict *v, int64_t now_ns)
{
    const int64_t backoff_ns = kap_http_get_backoff((unsigned)q->failures + 1, BACKOFF_MIN_NS, BACKOFF_MAX_NS);
    q->due_ns = now_ns + KAP_MAX(v->outcome == KAP_WRITE_NEEDS_OPERATOR ? BACKOFF_MAX_NS : backoff_ns, v->pause_ns);
    q->failures++;
    q->is_lagging = true;
    q->server_errors += v->is_server_error;
    if (q->suspect.first) {
        resolve_suspect(q, false);
    } else if (q->server_errors >= SUSPECT_AFTER_ERRORS && (q->waiting.first || kap_queue_has_backlog(q))) {
        q->suspect = q->batch;
        q->batch = (struct kap_write_entries){ 0 };
        q->due_ns = now_ns;
    }
}

/* Handles the response to the statement that creates the database or retention policy. The write follows at once after
 * a success, and otherwise after the longest backoff. */
static void handle_create_response(struct kap_write_queue *q, const struct kap_write_verdict *v, int64_t now_ns)
{
    q->missing = KAP_WRITE_NOTHING_MISSING;
    q->due_ns = v->outcome == KAP_WRITE_ACCEPTED ? now_ns : now_ns + BACKOFF_MAX_NS;
}

/* Handles status 413 by halving the size of the parts. A single line that is too large is rejected. */
static void handle_too_large(struct kap_write_queue *q, struct kap_str why)
{
    int64_t lines;
    struct kap_str part = get_unsent_lines(q);
    part.n = KAP_MIN(part.n, q->part_bytes);
    (void)kap_cut_lines(part, part.n, &lines);
    if (lines > 1)
        q->part_max_bytes = part.n / 2;
    else
        handle_refused_part(q, why);
}

void kap_write_queue_end_attempt(struct kap_write_queue *q, long status, int64_t retry_after_s, struct kap_str text,
                                 int64_t now_ns)
{
    const struct kap_write_verdict v = kap_write_classify_response(status, retry_after_s, text);
    q->is_sending = false;
    q->due_ns = 0;
    if (q->missing != KAP_WRITE_NOTHING_MISSING) {
        handle_create_response(q, &v, now_ns);
        return;
    }
    q->stats.failures += v.outcome != KAP_WRITE_ACCEPTED;
    switch (v.outcome) {
    case KAP_WRITE_ACCEPTED:
        q->batch_refused += v.refused;
        if (v.refused)
            log_event(q, KAP_LOG_ERROR, "InfluxDB refused some points of a write", status, text);
        finish_part(q);
        resolve_suspect(q, true);
        break;
    case KAP_WRITE_TOO_LARGE: handle_too_large(q, text); break;
    case KAP_WRITE_REFUSED: handle_refused_part(q, text); break;
    case KAP_WRITE_RETRY:
    case KAP_WRITE_NEEDS_OPERATOR:
        report_failure(q, &v, status, text, now_ns);
        schedule_retry(q, &v, now_ns);
        if (q->creates_database && v.missing != KAP_WRITE_NOTHING_MISSING) {
            q->missing = v.missing;
            q->due_ns = q->failures == 1 ? now_ns : q->due_ns;
        }
        break;
    }
    /* A refused batch says nothing about the suspect, which would wait forever if no other batch follows. */
    if (!q->batch.first && !q->waiting.first && (v.outcome == KAP_WRITE_REFUSED || v.outcome == KAP_WRITE_TOO_LARGE))
        resolve_suspect(q, false);
}

/* --- Statistics and dropping --- */

size_t kap_write_queue_bytes(const struct kap_write_queue *q)
{
    return q->waiting.bytes + q->incomplete.bytes + q->batch.bytes + q->suspect.bytes;
}

uint64_t kap_write_queue_oldest(const struct kap_write_queue *q)
{
    const struct kap_write_entry *e = q->suspect.first ? q->suspect.first
                                      : q->batch.first ? q->batch.first
                                                       : q->waiting.first;
    return e ? e->number : UINT64_MAX;
}

bool kap_write_queue_has_failed(const struct kap_write_queue *q)
{
    return q->failures > 0;
}

/* Drops the oldest entries in memory, as long as more than `bytes` are left and they were queued before `before_ns`.
 * With a time limit, requests whose lines are still arriving stay. */
static void drop_from_memory(struct kap_write_queue *q, size_t bytes, int64_t before_ns, const char *reason)
{
    struct kap_write_range lost = { 0 };
    uint64_t n = 0;
    if (!q->is_sending) {
        kap_write_entries_prepend(&q->batch, &q->waiting);
        kap_write_entries_prepend(&q->suspect, &q->waiting);
        if (bytes == 0 && before_ns == INT64_MAX)
            kap_write_entries_prepend(&q->incomplete, &q->waiting);
    }
    for (; q->waiting.first && q->waiting.first->queued_ns < before_ns && kap_write_queue_bytes(q) > bytes; n++) {
        struct kap_write_entry *e = kap_write_entries_take(&q->waiting);
        kap_write_range_add(&lost, &e->range);
        if (e->completion)
            e->completion->on_result(e->completion, 0, 1);
        else if (e->is_loaded)
            kap_queue_complete_spooled(q, e->range.points, e->range.points);
        kap_write_entry_free(e);
    }
    q->stats.dropped += lost.points;
    q->stats.lost += n;
    kap_queue_log_loss(q, &lost, kap_str(reason));
    kap_queue_trim_spool(q);
}

void kap_write_queue_drop(struct kap_write_queue *q, size_t bytes, const char *reason)
{
    drop_from_memory(q, bytes, INT64_MAX, reason);
}

void kap_write_queue_drop_before(struct kap_write_queue *q, int64_t before_ns, const char *reason)
{
    (void)kap_write_queue_expire(q, before_ns, reason);
    drop_from_memory(q, 0, before_ns, reason);
}

void kap_write_queue_stats(const struct kap_write_queue *q, struct kap_write_queue_stats *ret)
{
    struct kap_spool_stats disk = { 0 }, rejected = { 0 };
    if (q->spool)
        kap_spool_stats(q->spool, &disk);
    if (q->rejected_spool)
        kap_spool_stats(q->rejected_spool, &rejected);
    const struct kap_write_entry *oldest = q->suspect.first   ? q->suspect.first
                                           : q->batch.first   ? q->batch.first
                                           : q->waiting.first ? q->waiting.first
                                                              : q->incomplete.first;
    *ret = q->stats;
    ret->points = waiting_points(q);
    ret->memory_bytes = kap_write_queue_bytes(q);
    ret->disk_bytes = disk.bytes + rejected.bytes;
    ret->damaged_bytes = disk.damaged_bytes + rejected.damaged_bytes;
    ret->oldest_ns = oldest ? oldest->queued_ns : kap_queue_has_backlog(q) ? disk.oldest_ns : 0;
    ret->rejected_on_disk = rejected.points;
    ret->is_lagging = q->is_lagging;
    ret->needs_operator = q->is_lagging && q->needs_operator;
    ret->is_paused = q->is_paused;
    ret->has_spool = q->spool != NULL;
    ret->status = q->status;
    ret->error = q->error.n ? q->error.p : "";
}
