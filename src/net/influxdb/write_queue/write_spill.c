/* Implements the storage on disk of an InfluxDB write queue. It runs on the sender, the thread that writes to that
 * InfluxDB.
 *
 * The "spool" is the queue's log on disk. An entry (the lines of one write request) that has waited for a moment is
 * "stored" there and stays in memory, so a crash loses no more than that moment. While the queue is "lagging", from a
 * failure until it is empty again, or when much is queued, entries are "spilled": stored and freed. They form the
 * "backlog", a range of the spool that is older than the entries waiting in memory, and are loaded again when it is
 * their turn.
 *
 * A writer gets the result of its points through a callback, its "completion". Completions cannot be stored, so those
 * of spilled entries stay in a list, in the order of the backlog.
 *
 * Points that InfluxDB has refused ("rejected points") are kept in a second spool, in the subfolder "aside".
 *
 * The kap_write_queue_*() functions (write_queue.h) attach the spool, store points, and drop or requeue stored ones.
 * With the kap_queue_*() functions, write_queue.c loads the backlog, reports its results, releases finished records and
 * stores rejected points. write_queue_impl.h declares those, and describes the fields. */
#include "net/influxdb/write_queue/write_queue_impl.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/encoding/gzip.h"

#include <sys/stat.h>

#define STORE_DELAY_NS INT64_C(300000000) /* Entries that have waited this long are stored. */
/* A lagging queue syncs its spool at this interval, so a power cut loses this much more than a crash. */
#define SYNC_NS INT64_C(1000000000)
/* Size of the waiting entries above which they are spilled. */
#define MEMORY_BYTES (4u << 20)
/* Size limit of the spool of rejected points. Above it, the oldest segments are deleted. */
#define REJECTED_MAX_BYTES (256u << 20)
/* Number of waiting entries above which they are spilled, and the length limit of the list of completions. */
enum { MEMORY_ENTRIES = 10000, COMPLETIONS_MAX = 10000 };

/* A run of consecutive points of the backlog, and the completion that gets their result, or NULL if none does. */
struct kap_spooled_completion {
    struct kap_completion *completion;
    int64_t points;
};

/* --- Completions of spilled points --- */

/* Registers the completion, which may be NULL, of points at the end of the backlog. Adjacent runs with the same
 * completion are merged. */
static void append_completion(struct kap_write_queue *q, struct kap_completion *completion, int64_t points)
{
    struct kap_spooled_completion *last = q->ncompletions > q->completions_head ? &q->completions[q->ncompletions - 1]
                                                                                : NULL;
    if (last && last->completion != completion && q->ncompletions - q->completions_head >= COMPLETIONS_MAX) {
        /* The list is full because writers alternate, so the newest points get no result. */
        kap_completion_unref(last->completion);
        last->completion = completion = NULL;
    }
    if (last && last->completion == completion) {
        last->points += points;
        return;
    }
    if (q->completions_head > q->ncompletions / 2) {
        memmove(q->completions, q->completions + q->completions_head,
                (q->ncompletions - q->completions_head) * sizeof *q->completions);
        q->ncompletions -= q->completions_head;
        q->completions_head = 0;
    }
    KAP_GROW(q->completions, q->cap_completions, q->ncompletions + 1);
    q->completions[q->ncompletions++] = (struct kap_spooled_completion){ kap_completion_ref(completion), points };
}

/* Registers the completion of points that return to the front of the backlog. */
static void prepend_completion(struct kap_write_queue *q, struct kap_completion *completion, int64_t points)
{
    if (q->completions_head == 0) {
        KAP_GROW(q->completions, q->cap_completions, q->ncompletions + 1);
        memmove(q->completions + 1, q->completions, q->ncompletions++ * sizeof *q->completions);
        q->completions_head++;
    }
    q->completions[--q->completions_head] = (struct kap_spooled_completion){ kap_completion_ref(completion), points };
}

void kap_queue_complete_spooled(struct kap_write_queue *q, int64_t points, int64_t refused)
{
    while (points > 0 && q->completions_head < q->ncompletions) {
        struct kap_spooled_completion *o = &q->completions[q->completions_head];
        const int64_t n = KAP_MIN(points, o->points), lost = KAP_MIN(refused, n);
        if (o->completion)
            o->completion->on_result(o->completion, n - lost, lost > 0);
        points -= n;
        refused -= lost;
        o->points -= n;
        if (o->points == 0) {
            kap_completion_unref(o->completion);
            q->completions_head++;
        }
    }
}

/* --- Writing --- */

/* Compresses lines and appends them as one record to the spool `to`. `entry` supplies their parameters and age. Returns
 * false if the disk fails, and logs when that begins and ends. */
static bool append_record(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *entry,
                          const struct kap_write_range *range, struct kap_spool *to, struct kap_str note,
                          struct kap_seglog_position *ret_at)
{
    struct kap_error err;
    kap_buf_reset(&q->scratch);
    kap_gzip(lines, &q->scratch);
    const struct kap_spool_record r = { .points = (uint32_t)range->points,
                                        .raw_bytes = (uint32_t)lines.n,
                                        .first_ns = range->first_ns,
                                        .last_ns = range->last_ns,
                                        .queued_ns = entry->queued_ns,
                                        .creates_database = q->creates_database,
                                        .precision = kap_sym_str(entry->precision),
                                        .consistency = kap_sym_str(entry->consistency),
                                        .note = note,
                                        .gzipped = kap_buf_str(&q->scratch) };
    const bool failed = kap_spool_append(to, &r, ret_at, &err) != KAP_OK;
    if (failed && !q->is_disk_failing)
        kap_log(KAP_LOG_ERROR, "influxdb", "cannot store the queue of points for InfluxDB: it is in memory only",
                kap_kv_s("cluster", q->cluster), kap_kv_s("err", err.msg));
    else if (!failed && q->is_disk_failing)
        kap_log(KAP_LOG_INFO, "influxdb", "the queue of points for InfluxDB is stored again",
                kap_kv_s("cluster", q->cluster));
    q->is_disk_failing = failed;
    return !failed;
}

/* Stores the lines of an entry that are not in the spool yet. Returns false if the disk fails. */
static bool store_entry(struct kap_write_queue *q, struct kap_write_entry *e)
{
    struct kap_seglog_position at;
    if (e->is_loaded || e->stored_bytes == e->lines.n)
        return true;
    if (!append_record(q, kap_strn(e->lines.p + e->stored_bytes, e->lines.n - e->stored_bytes), e, &e->unstored,
                       q->spool, KAP_STR(""), &at))
        return false;
    if (!e->has_position)
        e->position = at;
    e->has_position = true;
    e->stored_bytes = e->lines.n;
    e->unstored = (struct kap_write_range){ 0 };
    return true;
}

/* Stores the entries of a list that were queued up to the monotonic time `before_ns`. Returns false if the disk
 * fails. */
static bool store_list(struct kap_write_queue *q, const struct kap_write_entries *l, int64_t before_ns)
{
    bool ok = true;
    for (struct kap_write_entry *e = l->first; e && ok && e->queued_mono_ns <= before_ns; e = e->next)
        ok = store_entry(q, e);
    return ok;
}

/* Returns true if no line of the entry is in the spool. */
static bool is_only_in_memory(const struct kap_write_entry *e)
{
    return !e->is_loaded && e->stored_bytes == 0;
}

/* Returns true if `e`, which may be NULL, can join a record that begins with `first` and has `points` and `bytes` so
 * far. */
static bool fits_in_record(const struct kap_write_entry *e, const struct kap_write_entry *first, int64_t points,
                           size_t bytes)
{
    return e && is_only_in_memory(e) && e->precision == first->precision && e->consistency == first->consistency &&
           points + e->range.points <= KAP_JOIN_POINTS && bytes + e->bytes <= KAP_JOIN_BYTES;
}

/* Stores the first waiting entry, together with as many following ones as fit into the same record, and sets `*ret_n`
 * to their number. They cannot be separated afterwards. */
static bool store_first_entries(struct kap_write_queue *q, size_t *ret_n)
{
    struct kap_write_entry *first = q->waiting.first;
    struct kap_write_range range = first->range;
    *ret_n = 1;
    if (!is_only_in_memory(first) || !fits_in_record(first->next, first, range.points, first->bytes))
        return store_entry(q, first);
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    kap_buf_add(&lines, kap_buf_str(&first->lines));
    for (const struct kap_write_entry *e = first->next; fits_in_record(e, first, range.points, lines.n);
         e = e->next, ++*ret_n) {
        kap_buf_add(&lines, kap_buf_str(&e->lines));
        kap_write_range_add(&range, &e->range);
        /* The record takes the time of its newest entry, so that no point expires early. */
        first->queued_ns = e->queued_ns;
    }
    first->has_position = append_record(q, kap_buf_str(&lines), first, &range, q->spool, KAP_STR(""), &first->position);
    return first->has_position;
}

/* Moves all waiting and incomplete entries to the backlog. The entries that are being sent (`batch`) or were postponed
 * after repeated status 500 (`suspect`) are stored first, to keep the order, but stay in memory. Returns false if the
 * disk fails. */
static bool spill_to_backlog(struct kap_write_queue *q)
{
    size_t n;
    if (!store_list(q, &q->suspect, INT64_MAX) || !store_list(q, &q->batch, INT64_MAX))
        return false;
    /* An incomplete request does not wait for its remaining lines here, which become a request of their own. */
    while (q->incomplete.first)
        kap_write_entries_add(&q->waiting, kap_write_entries_take(&q->incomplete));
    while (q->waiting.first) {
        if (!store_first_entries(q, &n))
            return false;
        const struct kap_seglog_position at = q->waiting.first->position;
        if (!kap_queue_has_backlog(q) || kap_seglog_position_cmp(at, q->backlog_start) < 0)
            q->backlog_start = at;
        q->backlog_end = kap_spool_tail(q->spool);
        for (; n; n--) {
            struct kap_write_entry *e = kap_write_entries_take(&q->waiting);
            q->backlog_points += e->range.points;
            if (!e->is_loaded)
                append_completion(q, e->completion, e->range.points);
            kap_write_entry_free(e);
        }
    }
    return true;
}

bool kap_write_queue_tick(struct kap_write_queue *q, int64_t now_ns, bool has_disk_space)
{
    if (!q->spool || kap_write_queue_bytes(q) == 0)
        return false;
    const int64_t before_ns = now_ns - STORE_DELAY_NS;
    const bool is_large = q->waiting.bytes > MEMORY_BYTES || q->waiting.n > MEMORY_ENTRIES;
    const bool has_old_entry = q->waiting.first && !q->waiting.first->is_loaded &&
                               q->waiting.first->queued_mono_ns <= before_ns;
    if (!has_disk_space)
        return true;
    if (is_large || (q->is_lagging && has_old_entry)) {
        (void)spill_to_backlog(q);
    } else if (store_list(q, &q->suspect, before_ns) && store_list(q, &q->batch, before_ns) &&
               store_list(q, &q->waiting, before_ns)) {
        (void)store_list(q, &q->incomplete, before_ns);
    }
    if (q->is_lagging && now_ns - q->synced_ns >= SYNC_NS) {
        q->synced_ns = now_ns;
        kap_spool_sync(q->spool);
    }
    return true;
}

const char *kap_write_queue_flush(struct kap_write_queue *q)
{
    const struct kap_write_entries *const lists[] = { &q->suspect, &q->batch, &q->waiting, &q->incomplete };
    if (!q->spool)
        return NULL;
    for (size_t i = 0; i < KAP_COUNT(lists); i++)
        (void)store_list(q, lists[i], INT64_MAX);
    return q->dir;
}

bool kap_write_queue_save(struct kap_write_queue *q)
{
    if (!q->spool)
        return kap_write_queue_bytes(q) == 0;
    if (!q->is_sending) {
        kap_write_entries_prepend(&q->batch, &q->waiting);
        kap_write_entries_prepend(&q->suspect, &q->waiting);
    }
    const bool ok = spill_to_backlog(q);
    kap_queue_trim_spool(q);
    kap_spool_sync(q->spool);
    return ok;
}

/* --- Reading --- */

void kap_queue_load_backlog(struct kap_write_queue *q)
{
    struct kap_write_entries l = { 0 };
    struct kap_spool_record r;
    if (q->waiting.first && q->waiting.first->is_loaded)
        return;
    for (struct kap_seglog_position at = q->backlog_start;
         l.points < KAP_JOIN_POINTS && l.bytes < KAP_JOIN_BYTES &&
         kap_spool_read(q->spool, &q->backlog_start, q->backlog_end, &q->scratch, &r);
         at = q->backlog_start) {
        struct kap_write_entry *e = KAP_NEW(struct kap_write_entry);
        *e = (struct kap_write_entry){ .db = q->db,
                                       .rp = q->rp,
                                       .precision = kap_sym(r.precision),
                                       .consistency = kap_sym(r.consistency),
                                       .range = { r.points, r.first_ns, r.last_ns },
                                       .queued_ns = r.queued_ns,
                                       .number = UINT64_MAX, /* No caller waits for a loaded entry. */
                                       .is_loaded = true,
                                       .bytes = r.raw_bytes,
                                       .has_position = true,
                                       .position = at };
        kap_buf_add(&e->gzipped, r.gzipped);
        q->creates_database = q->creates_database || r.creates_database;
        q->backlog_points -= r.points;
        kap_write_entries_add(&l, e);
    }
    if (!kap_queue_has_backlog(q))
        q->backlog_points = 0;
    kap_write_entries_prepend(&l, &q->waiting);
}

/* Lowers `*first` to the earliest spool position of an entry in the list. */
static void find_first_position(const struct kap_write_entries *l, struct kap_seglog_position *first)
{
    for (const struct kap_write_entry *e = l->first; e; e = e->next)
        if (e->has_position && kap_seglog_position_cmp(e->position, *first) < 0)
            *first = e->position;
}

void kap_queue_trim_spool(struct kap_write_queue *q)
{
    if (!q->spool)
        return;
    struct kap_seglog_position first = kap_spool_tail(q->spool);
    if (kap_seglog_position_cmp(kap_spool_head(q->spool), first) == 0)
        return; /* The spool is empty. */
    if (kap_queue_has_backlog(q))
        first = q->backlog_start;
    find_first_position(&q->suspect, &first);
    find_first_position(&q->batch, &first);
    find_first_position(&q->waiting, &first);
    find_first_position(&q->incomplete, &first);
    kap_spool_release(q->spool, first);
}

/* --- Opening and closing --- */

void kap_write_queue_attach_spool(struct kap_write_queue *q, const struct kap_spool_folder *folder,
                                  struct kap_spool *existing)
{
    const struct kap_spool_names names = { kap_str(q->cluster), kap_sym_str(q->db), kap_sym_str(q->rp) };
    struct kap_spool_stats f;
    q->dir = kap_strdup(folder->dir);
    q->segment_bytes = folder->segment_bytes;
    q->spool = existing ? existing : kap_spool_new(q->dir, &names, q->segment_bytes);
    q->backlog_start = kap_spool_head(q->spool);
    q->backlog_end = kap_spool_tail(q->spool);
    kap_spool_stats(q->spool, &f);
    q->backlog_points = f.points;
    q->is_lagging = kap_queue_has_backlog(q);
    if (q->backlog_points)
        append_completion(q, NULL, q->backlog_points);
    KAP_AUTO_FREE char *rejected_dir = kap_asprintf("%s/aside", q->dir);
    if (kap_spool_open(rejected_dir, q->segment_bytes, &names, &q->rejected_spool, NULL) != KAP_OK)
        q->rejected_spool = NULL;
}

void kap_queue_free_spill(struct kap_write_queue *q)
{
    for (; q->completions_head < q->ncompletions; q->completions_head++)
        kap_completion_unref(q->completions[q->completions_head].completion);
    kap_free(q->completions);
    kap_spool_close(q->spool);
    kap_spool_close(q->rejected_spool);
    kap_buf_done(&q->scratch);
    kap_free(q->dir);
}

/* --- Dropping --- */

/* Drops records from the front of the backlog, up to the position `end`, as long as they were queued before
 * `before_ns`. Logs the loss, and returns the number of points. */
static int64_t drop_from_backlog(struct kap_write_queue *q, struct kap_seglog_position end, int64_t before_ns,
                                 const char *reason)
{
    struct kap_write_range lost = { 0 };
    struct kap_spool_record r;
    for (struct kap_seglog_position at = q->backlog_start; kap_spool_read(q->spool, &at, end, &q->scratch, &r);
         q->backlog_start = at) {
        if (r.queued_ns >= before_ns)
            break;
        kap_write_range_add(&lost, &(struct kap_write_range){ r.points, r.first_ns, r.last_ns });
    }
    kap_queue_complete_spooled(q, lost.points, lost.points);
    q->backlog_points = kap_queue_has_backlog(q) ? q->backlog_points - lost.points : 0;
    q->stats.dropped += lost.points;
    kap_queue_log_loss(q, &lost, kap_str(reason));
    kap_queue_trim_spool(q);
    return lost.points;
}

/* Returns the leading entries that are completely stored and are not being sent to the backlog, and frees them.
 * Dropping from the backlog then includes them. */
static void return_to_backlog(struct kap_write_queue *q)
{
    struct kap_write_entries reversed = { 0 };
    if (!q->is_sending) {
        kap_write_entries_prepend(&q->batch, &q->waiting);
        kap_write_entries_prepend(&q->suspect, &q->waiting);
    }
    while (q->waiting.first && q->waiting.first->has_position &&
           (q->waiting.first->is_loaded || q->waiting.first->stored_bytes == q->waiting.first->lines.n)) {
        struct kap_write_entry *e = kap_write_entries_take(&q->waiting);
        e->next = reversed.first; /* The list is reversed, because each entry is then put in front of the backlog. */
        reversed.first = e;
    }
    while (reversed.first) {
        struct kap_write_entry *e = reversed.first;
        reversed.first = e->next;
        if (!e->is_loaded)
            prepend_completion(q, e->completion, e->range.points);
        if (!kap_queue_has_backlog(q)) {
            q->backlog_start = e->position;
            q->backlog_end = kap_spool_tail(q->spool);
        } else if (kap_seglog_position_cmp(e->position, q->backlog_start) < 0) {
            q->backlog_start = e->position;
        }
        q->backlog_points += e->range.points;
        kap_write_entry_free(e);
    }
}

bool kap_write_queue_drop_segment(struct kap_write_queue *q, const char *reason)
{
    if (!q->spool)
        return false;
    return_to_backlog(q);
    if (!kap_queue_has_backlog(q))
        return false;
    struct kap_seglog_position until = { .segment = q->backlog_start.segment + 1 };
    if (kap_seglog_position_cmp(q->backlog_end, until) < 0)
        until = q->backlog_end;
    /* The batch in progress must not keep the segment from being deleted. */
    for (struct kap_write_entry *e = q->batch.first; e; e = e->next)
        e->has_position = e->has_position && kap_seglog_position_cmp(e->position, until) >= 0;
    (void)drop_from_backlog(q, until, INT64_MAX, reason);
    if (kap_seglog_position_cmp(q->backlog_start, until) < 0)
        q->backlog_start = until;
    kap_queue_trim_spool(q);
    return true;
}

int64_t kap_write_queue_expire(struct kap_write_queue *q, int64_t before_ns, const char *reason)
{
    struct kap_write_queue_stats st;
    kap_write_queue_stats(q, &st);
    if (!q->spool || st.oldest_ns == 0 || st.oldest_ns >= before_ns)
        return 0;
    return_to_backlog(q);
    return kap_queue_has_backlog(q) ? drop_from_backlog(q, q->backlog_end, before_ns, reason) : 0;
}

/* --- Rejected points --- */

bool kap_queue_store_rejected(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *entry,
                              const struct kap_write_range *range, struct kap_str why)
{
    const struct kap_spool_names names = { kap_str(q->cluster), kap_sym_str(q->db), kap_sym_str(q->rp) };
    struct kap_seglog_position at;
    struct kap_spool_stats f;
    if (!q->spool)
        return false;
    if (!q->rejected_spool) {
        KAP_AUTO_FREE char *dir = kap_asprintf("%s/aside", q->dir);
        (void)mkdir(q->dir, 0700);
        q->rejected_spool = kap_spool_new(dir, &names, q->segment_bytes);
    }
    if (!append_record(q, lines, entry, range, q->rejected_spool, why, &at))
        return false;
    kap_log(KAP_LOG_ERROR, "influxdb", "InfluxDB refused points: they are set aside", kap_kv_s("cluster", q->cluster),
            kap_kv_n("database", kap_sym_str(q->db)), kap_kv_n("retention_policy", kap_sym_str(q->rp)),
            kap_kv_i("points", range->points), kap_kv_n("err", kap_str_trim(why)));
    for (kap_spool_stats(q->rejected_spool, &f); f.bytes > REJECTED_MAX_BYTES; kap_spool_stats(q->rejected_spool, &f))
        kap_spool_release(q->rejected_spool, kap_spool_second_segment(q->rejected_spool));
    return true;
}

int64_t kap_write_queue_drop_rejected(struct kap_write_queue *q, int64_t before_ns)
{
    struct kap_spool_record r;
    int64_t points = 0;
    if (!q->rejected_spool)
        return 0;
    const struct kap_seglog_position end = kap_spool_tail(q->rejected_spool);
    struct kap_seglog_position at = kap_spool_head(q->rejected_spool), until = at;
    for (; kap_spool_read(q->rejected_spool, &at, end, &q->scratch, &r); until = at) {
        if (r.queued_ns >= before_ns) {
            kap_spool_release(q->rejected_spool, until);
            return points;
        }
        points += r.points;
    }
    kap_spool_release(q->rejected_spool, end);
    return points;
}

int64_t kap_write_queue_retry_rejected(struct kap_write_queue *q)
{
    struct kap_spool_record r;
    struct kap_seglog_position appended_at;
    int64_t points = 0;
    kap_write_queue_skip_backoff(q);
    if (!q->rejected_spool || !spill_to_backlog(q))
        return 0;
    const struct kap_seglog_position end = kap_spool_tail(q->rejected_spool);
    for (struct kap_seglog_position at = kap_spool_head(q->rejected_spool);
         kap_spool_read(q->rejected_spool, &at, end, &q->scratch, &r); kap_spool_release(q->rejected_spool, at)) {
        r.note = KAP_STR("");
        if (kap_spool_append(q->spool, &r, &appended_at, NULL) != KAP_OK)
            break;
        if (!kap_queue_has_backlog(q))
            q->backlog_start = appended_at;
        q->backlog_end = kap_spool_tail(q->spool);
        q->backlog_points += r.points;
        points += r.points;
        append_completion(q, NULL, r.points);
    }
    return points;
}
