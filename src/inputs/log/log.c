/* Writes the input log; log.h describes the interface, and entries.h the format. Callers encode entries into the buffer
 * `files.log.waiting` under `lock`. The thread "input log", or a caller that flushes, takes that buffer and writes it
 * under `files_lock` alone, so adding never waits for the disk. Where a segment file ends is decided while adding,
 * because each segment has its own dictionary of names. */
#include "inputs/log/log.h"

#include "base/threads/activity.h"
#include "base/time/duration.h"
#include "base/system/files.h"
#include "base/system/memory_size.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/threads/wakeups.h"
#include "base/data/binary.h"
#include "inputs/log/bookmarks.h"
#include "inputs/log/files.h"
#include "inputs/log/old_journal.h"

#include <errno.h>
#include <poll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define GATHER_NS KAP_MS /* The longest time for which an acknowledged entry waits for further ones. */
#define RETRY_NS KAP_S   /* Points are left out for this long after a failed write, or when the disk is too slow. */
/* How long the warning lasts after points were left out. */
#define WARNING_NS KAP_MINUTE
#define WAITING_BYTES (32u << 20) /* The most data that may be queued for the disk, unless the site is large. */
/* Starting tasks rely on the log only if its limits are at least these. Otherwise it might delete points while a task
 * waits for them. */
#define RELIABLE_BYTES (64u << 20)
#define RELIABLE_NS (10 * KAP_MINUTE)
enum {
    /* Larger writes are split into entries of this many points. */
    ENTRY_POINTS = 2048,
    /* A write buffer that has grown beyond this is freed after use. */
    KEPT_BUFFER_BYTES = 1 << 20,
    /* A segment grows past its usual size until it is this many times as large as its uncompressed names. It stops
     * growing at the share of the log that FEWEST_SEGMENTS gives. */
    BYTES_PER_NAME_BYTE = 12,
    FEWEST_SEGMENTS = 4,
    /* A segment ends when its names reach this part of the memory, as the writer and each reader have its dictionary.
     * Only series that keep changing get there, because tasks need far more memory for a host than its names do. */
    NAMES_MEMORY_DIVISOR = 16,
    /* The term of all entries, as this log is not replicated. */
    FIRST_TERM = 1,
};

/* Why points are left out. */
enum reason { DISK_IS_SLOW, DISK_FAILS };

struct kap_input_log {
    const struct kap_clock *clock;
    int64_t age_ns;
    uint64_t max_name_bytes; /* The limit of `name_bytes`. */
    pthread_t thread;
    bool has_thread;
    _Atomic bool is_closing;
    /* A timerfd that wakes the thread. Unlike a condition variable, it can be given a deadline while the thread
     * sleeps. */
    int timer;

    /* Protects `retention` and `files`, except `files.log.waiting`. Take it before `lock`. */
    kap_mutex files_lock;
    struct kap_retention retention;
    struct kap_log_files files;

    /* Protects `files.log.waiting`, whose entries have no checksums yet, and all following fields. */
    kap_mutex lock;
    /* The timer has been set for the queued entries. */
    bool is_write_scheduled;
    /* When it was last set, by the system's monotonic clock. */
    int64_t scheduled_ns;
    /* Encodes points with the dictionary of the current segment. If NULL, the next entry begins a new segment. */
    struct kap_logged_writer *writer;
    /* Index of the latest entry. */
    uint64_t index;
    /* Size of the current segment, and the uncompressed size of the names in it and in the previous one. */
    uint64_t bytes, name_bytes, previous_name_bytes;
    /* Time of the current segment's first entry. */
    int64_t began_ns;
    /* The position from kap_input_log_note_responses_from(). Each segment repeats it. */
    int64_t responses_from_ns;
    /* The value of `stats.complete_after_ns` that the current segment has recorded. */
    int64_t noted_complete_ns;
    /* A cluster reports the gaps in its input, so the log can count as complete. */
    bool knows_gaps;
    struct kap_input_log_stats stats;
    /* Number of points that are queued for the disk. */
    uint64_t waiting_points;
    /* Position of the latest entry that a starting task was promised it can read from the log. */
    int64_t promised_ns;
    /* The position from kap_input_log_note_wait(). */
    int64_t waited_ns;
    /* Points were left out since the last ones that were added. */
    bool is_leaving_out;
    /* A write has failed, and no points have been written since. */
    bool is_failing;
    struct {
        struct kap_buf list;
        /* The number of changes of the list, and how many of them the current segment has recorded, and how many are
         * synced. */
        uint64_t changes, noted, synced;
    } bookmarks;
    /* --- Leaving out points. The times are monotonic --- */
    /* Points are left out until this time. 0 if that has never happened. */
    _Atomic int64_t refuses_until_ns;
    /* When points were last left out. */
    int64_t left_out_ns;
    enum reason reason;
    /* The error of the latest failed write. */
    struct kap_error failure;
};

/* --- Adding entries. The static functions need `lock`, except for add_points() --- */

/* Queues an entry whose body is `first` followed by `second`. */
static void put_entry(struct kap_input_log *log, enum kap_log_kind kind, int64_t time_ns, struct kap_str first,
                      struct kap_str second)
{
    const struct kap_entry e = { ++log->index, FIRST_TERM, time_ns, (uint8_t)kind, { .n = first.n + second.n } };
    kap_entry_put_head(&log->files.log.waiting, &e);
    kap_buf_add(&log->files.log.waiting, first);
    kap_buf_add(&log->files.log.waiting, second);
    log->bytes += KAP_ENTRY_HEAD_BYTES + e.body.n;
    log->stats.last_ns = KAP_MAX(log->stats.last_ns, time_ns);
}

/* Queues an entry whose body is `before` followed by the signed number `i`. */
static void put_number(struct kap_input_log *log, enum kap_log_kind kind, int64_t time_ns, struct kap_str before,
                       int64_t i)
{
    char bytes[KAP_U64_BYTES];
    put_entry(log, kind, time_ns, before, kap_strn(bytes, (size_t)(kap_put_i64(bytes, i) - bytes)));
}

/* Returns true if the current segment has reached its size or age. Each segment repeats the names of its series, so
 * with many series it may grow past its usual size, until the names are a small part of it. */
static bool is_segment_over(const struct kap_input_log *log, int64_t time_ns)
{
    const bool grows = log->bytes < BYTES_PER_NAME_BYTE * log->name_bytes &&
                       log->bytes < log->stats.most_bytes / FEWEST_SEGMENTS;
    return log->name_bytes >= log->max_name_bytes ||
           kap_seglog_is_full(&log->files.log, grows ? 0 : log->bytes, (uint64_t)KAP_MAX(time_ns - log->began_ns, 0));
}

/* Returns how much data may be queued for the disk. A new segment names all series within one interval of the hosts,
 * just while the disk syncs the previous one. So the queue has space for that burst, however large the site is. */
static uint64_t get_queue_limit(const struct kap_input_log *log)
{
    return KAP_MAX((uint64_t)WAITING_BYTES, KAP_MAX(log->name_bytes, log->previous_name_bytes) / 2);
}

static bool is_queue_full(const struct kap_input_log *log)
{
    return log->files.log.waiting.n >= get_queue_limit(log);
}

/* Begins a segment with an empty dictionary, and arranges for it to repeat the log's current state. */
static void begin_segment(struct kap_input_log *log, int64_t time_ns)
{
    log->noted_complete_ns = INT64_MAX;
    log->bookmarks.noted = 0;
    kap_logged_writer_free(log->writer);
    log->writer = kap_logged_writer_new((uint32_t)KAP_MIN(log->max_name_bytes, (uint64_t)INT32_MAX));
    log->previous_name_bytes = log->name_bytes;
    log->bytes = log->name_bytes = 0;
    log->began_ns = time_ns;
    put_entry(log, KAP_ENTRY_BEGIN, time_ns, KAP_STR(""), KAP_STR(""));
    if (log->responses_from_ns)
        put_number(log, KAP_ENTRY_RESPONSES_FROM, time_ns, KAP_STR(""), log->responses_from_ns);
}

/* Prepares for the next entry: begins a new segment if needed, and records changes of `complete_after_ns` and of the
 * bookmarks. It must precede each entry that may have a later time, so that the log never continues past a gap without
 * recording it. */
static void continue_segment(struct kap_input_log *log, int64_t time_ns)
{
    if (!log->writer || is_segment_over(log, time_ns))
        begin_segment(log, time_ns);
    if (log->noted_complete_ns != log->stats.complete_after_ns)
        put_number(log, KAP_ENTRY_COMPLETE_AFTER, time_ns, KAP_STR(""), log->stats.complete_after_ns);
    log->noted_complete_ns = log->stats.complete_after_ns;
    if (log->bookmarks.noted != log->bookmarks.changes)
        put_entry(log, KAP_ENTRY_BOOKMARKS, time_ns, kap_buf_str(&log->bookmarks.list), KAP_STR(""));
    log->bookmarks.noted = log->bookmarks.changes;
}

/* Encodes and queues points, each part after the names that are new to the segment. Points with a bookmark are not
 * split, so that a crash leaves all of them or none. */
static void put_points(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read,
                       struct kap_str bookmark)
{
    KAP_AUTO_BUF struct kap_buf compressed = { 0 };
    struct kap_line_batch part = *points;
    if (log->knows_gaps && log->stats.complete_after_ns == INT64_MAX)
        log->stats.complete_after_ns = time_ns;
    for (size_t i = 0; i < points->n; i += part.n) {
        part.points = points->points + i;
        part.n = bookmark.n ? points->n : KAP_MIN(points->n - i, (size_t)ENTRY_POINTS);
        continue_segment(log, time_ns);
        if (log->is_leaving_out)
            put_entry(log, KAP_ENTRY_LEFT_OUT, time_ns, KAP_STR(""), KAP_STR(""));
        log->is_leaving_out = false;
        const struct kap_logged_blocks blocks = kap_logged_write(log->writer, &part);
        log->name_bytes += blocks.names.n;
        if (blocks.names.n)
            put_entry(log, KAP_ENTRY_NAMES, time_ns, kap_logged_compress_names(blocks.names, &compressed), KAP_STR(""));
        if (log->waited_ns && time_ns == log->waited_ns)
            put_entry(log, KAP_ENTRY_WAITED, time_ns, KAP_STR(""), KAP_STR(""));
        if (bookmark.n)
            put_entry(log, KAP_ENTRY_NEXT_BOOKMARK, time_ns, bookmark, KAP_STR(""));
        put_entry(log, is_read ? KAP_ENTRY_POINTS : KAP_ENTRY_UNREAD, time_ns, blocks.spans, blocks.points);
    }
    log->waiting_points += points->n;
}

/* Makes the log leave out points until `until_ns`, unless it already does so for longer. */
static void refuse_until(struct kap_input_log *log, int64_t until_ns, enum reason reason)
{
    if (until_ns <= atomic_load(&log->refuses_until_ns))
        return;
    atomic_store(&log->refuses_until_ns, until_ns);
    log->reason = reason;
}

/* Records that points are missing: in the statistics, and with one KAP_ENTRY_LEFT_OUT at the beginning of the gap. */
static void count_left_out(struct kap_input_log *log, uint64_t points, int64_t now_ns)
{
    if (log->writer && !log->is_leaving_out)
        put_entry(log, KAP_ENTRY_LEFT_OUT, log->stats.last_ns, KAP_STR(""), KAP_STR(""));
    log->is_leaving_out = true;
    log->stats.left_out += points;
    log->stats.complete_after_ns = INT64_MAX;
    log->left_out_ns = now_ns;
}

bool kap_input_log_is_accepting(struct kap_input_log *log)
{
    const int64_t until_ns = atomic_load_explicit(&log->refuses_until_ns, memory_order_relaxed);
    return until_ns == 0 || kap_clock_mono(log->clock) >= until_ns;
}

/* Wakes the writing thread after a delay of less than a second. It needs no lock. */
static void wake_writer(const struct kap_input_log *log, int64_t delay_ns)
{
    /* A value of 0 would stop the timer. */
    (void)timerfd_settime(log->timer, 0, &(struct itimerspec){ .it_value.tv_nsec = (long)delay_ns + 1 }, NULL);
}

static void schedule_writing(void *input_log);

/* Releases `lock`, and schedules the writing of the queued entries. A lone entry is written at once, and entries that
 * keep arriving are gathered for GATHER_NS. The entries of a burst (base/threads/wakeups.h) count as one that arrives
 * at its end, so its thread must not acknowledge them before that. */
static void unlock_and_wake(struct kap_input_log *log)
{
    if (log->is_write_scheduled || log->files.log.waiting.n == 0 || kap_wakeups_defer(schedule_writing, log)) {
        kap_unlock(&log->lock);
        return;
    }
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const bool should_gather = now_ns - log->scheduled_ns < 2 * GATHER_NS;
    log->is_write_scheduled = true;
    log->scheduled_ns = now_ns;
    kap_unlock(&log->lock);
    wake_writer(log, should_gather ? GATHER_NS : 0);
}

/* Runs at the end of a burst, and takes `lock` itself. */
static void schedule_writing(void *input_log)
{
    struct kap_input_log *log = input_log;
    kap_lock(&log->lock);
    unlock_and_wake(log);
}

/* Returns true if a starting task can count on reading from the log what is added now. */
static bool is_reliable(const struct kap_input_log *log)
{
    return !log->is_failing && !is_queue_full(log) && log->stats.most_bytes >= RELIABLE_BYTES &&
           (!log->age_ns || log->age_ns >= RELIABLE_NS);
}

/* Queues the points, or leaves them out. Buffered points are queued as soon as the log is reliable again, and the
 * result is true in just that case. */
static bool add_points(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read,
                       bool is_buffered)
{
    const int64_t now_ns = kap_clock_mono(log->clock);
    kap_lock(&log->lock);
    if (is_queue_full(log))
        refuse_until(log, now_ns + RETRY_NS, DISK_IS_SLOW);
    const bool is_promised = is_buffered && is_reliable(log);
    if (is_promised)
        log->promised_ns = time_ns;
    if (is_promised || now_ns >= atomic_load(&log->refuses_until_ns))
        put_points(log, time_ns, points, is_read, KAP_STR(""));
    else
        count_left_out(log, points->n, now_ns);
    unlock_and_wake(log);
    return is_promised;
}

void kap_input_log_add(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read)
{
    (void)add_points(log, time_ns, points, is_read, false);
}

bool kap_input_log_add_buffered(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points)
{
    return add_points(log, time_ns, points, true, true);
}

void kap_input_log_leave_out(struct kap_input_log *log, size_t points)
{
    const int64_t now_ns = kap_clock_mono(log->clock);
    kap_lock(&log->lock);
    count_left_out(log, points, now_ns);
    unlock_and_wake(log);
}

void kap_input_log_note_stop(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    if (log->stats.last_ns) { /* The entry has the time of the latest one, so that it keeps no segment from expiring. */
        continue_segment(log, log->stats.last_ns);
        put_entry(log, KAP_ENTRY_STOP, log->stats.last_ns, KAP_STR(""), KAP_STR(""));
    }
    unlock_and_wake(log);
}

void kap_input_log_skip_replay(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    log->stats.skipped_ns = log->stats.last_ns;
    kap_unlock(&log->lock);
    kap_input_log_note_stop(log);
}

void kap_input_log_note_tick(struct kap_input_log *log, int64_t time_ns, int64_t tick_ns,
                             struct kap_str unfinished_queries)
{
    char body[KAP_U64_BYTES];
    const struct kap_str tick = kap_strn(body, (size_t)(kap_put_i64(body, tick_ns) - body));
    kap_lock(&log->lock);
    log->stats.tick_ns = tick_ns;
    /* The time must not step back, because members compare the times of their latest entries. */
    time_ns = KAP_MAX(time_ns, log->stats.last_ns);
    continue_segment(log, time_ns);
    put_entry(log, KAP_ENTRY_TICK, time_ns, tick, unfinished_queries);
    unlock_and_wake(log);
}

struct kap_str kap_input_log_unfinished_queries(const struct kap_input_log *log)
{
    return kap_buf_str(&log->files.unfinished_queries);
}

/* This entry and those of responses have the time of the latest entry, because members compare these times to find who
 * has the newest points. */
void kap_input_log_note_wait(struct kap_input_log *log, int64_t time_ns)
{
    kap_lock(&log->lock);
    log->waited_ns = time_ns;
    kap_unlock(&log->lock);
}

void kap_input_log_note_responses_from(struct kap_input_log *log, int64_t position_ns)
{
    kap_lock(&log->lock);
    log->responses_from_ns = position_ns;
    if (log->writer)
        put_number(log, KAP_ENTRY_RESPONSES_FROM, log->stats.last_ns, KAP_STR(""), position_ns);
    unlock_and_wake(log);
}

void kap_input_log_add_response(struct kap_input_log *log, uint64_t key, int64_t code)
{
    kap_lock(&log->lock);
    if (log->stats.last_ns && !is_queue_full(log)) {
        continue_segment(log, log->stats.last_ns);
        put_number(log, KAP_ENTRY_RESPONSE, log->stats.last_ns, kap_strn((const char *)&key, sizeof key), code);
    }
    unlock_and_wake(log);
}

void kap_input_log_note_gap(struct kap_input_log *log, int64_t position_ns)
{
    kap_lock(&log->lock);
    log->knows_gaps = true;
    if (log->stats.complete_after_ns == INT64_MAX || position_ns > log->stats.complete_after_ns)
        log->stats.complete_after_ns = KAP_MAX(position_ns, log->stats.last_ns);
    kap_unlock(&log->lock);
}

void kap_input_log_resume(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    log->knows_gaps = true;
    if (log->files.complete_after_ns && !log->stats.left_out)
        log->stats.complete_after_ns = KAP_MAX(log->files.complete_after_ns, log->stats.first_ns);
    kap_unlock(&log->lock);
}

/* --- Bookmarks --- */

/* Returns true unless the disk is too slow or has just failed. The caller holds `lock`. */
static bool is_disk_usable(const struct kap_input_log *log, int64_t now_ns)
{
    return !is_queue_full(log) && now_ns >= atomic_load(&log->refuses_until_ns);
}

/* Records the bookmarks if they have changed. The entry has the time of the latest one, because members compare these
 * times. An empty log records nothing, as it has no points that could be read twice. The caller holds `lock`. */
static void note_bookmarks(struct kap_input_log *log)
{
    if (log->bookmarks.noted != log->bookmarks.changes && log->stats.last_ns)
        continue_segment(log, log->stats.last_ns);
}

void kap_input_log_add_bookmark(struct kap_input_log *log, struct kap_str bookmark, int64_t time_ns,
                                const struct kap_line_batch *points, bool is_read, bool *ret_is_promised)
{
    const int64_t now_ns = kap_clock_mono(log->clock);
    kap_lock(&log->lock);
    if (is_queue_full(log))
        refuse_until(log, now_ns + RETRY_NS, DISK_IS_SLOW);
    const bool is_put = points->n && is_disk_usable(log, now_ns);
    if (ret_is_promised)
        *ret_is_promised = is_put && is_reliable(log);
    if (ret_is_promised && *ret_is_promised)
        log->promised_ns = time_ns;
    if (is_put)
        put_points(log, time_ns, points, is_read, bookmark);
    else if (points->n)
        count_left_out(log, points->n, now_ns);
    log->bookmarks.changes += kap_bookmarks_set(&log->bookmarks.list, bookmark);
    if (is_put)
        log->bookmarks.noted = log->bookmarks.changes;
    unlock_and_wake(log);
}

bool kap_input_log_is_congested(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    const bool is_congested = log->files.log.waiting.n >= WAITING_BYTES / 4 && !is_queue_full(log);
    kap_unlock(&log->lock);
    return is_congested;
}

void kap_input_log_forget_bookmarks(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    log->bookmarks.changes += log->bookmarks.list.n > 0;
    kap_buf_reset(&log->bookmarks.list);
    note_bookmarks(log);
    unlock_and_wake(log);
}

void kap_input_log_copy_bookmarks(struct kap_input_log *log, struct kap_buf *ret_list)
{
    kap_lock(&log->lock);
    kap_buf_add(ret_list, kap_buf_str(&log->bookmarks.list));
    kap_unlock(&log->lock);
}

bool kap_input_log_sync_bookmarks(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    const uint64_t changes = log->bookmarks.changes;
    const bool was_synced = log->bookmarks.synced == changes,
               is_usable = is_disk_usable(log, kap_clock_mono(log->clock));
    if (!was_synced && is_usable)
        note_bookmarks(log);
    kap_unlock(&log->lock);
    if (was_synced || !is_usable)
        return was_synced;
    bool is_synced = kap_input_log_sync(log);
    kap_lock(&log->lock);
    is_synced = is_synced && !log->is_failing;
    if (is_synced)
        log->bookmarks.synced = KAP_MAX(log->bookmarks.synced, changes);
    kap_unlock(&log->lock);
    return is_synced;
}

/* --- Writing to the disk --- */

/* Handles a failed write of `points` points. The entries that were queued meanwhile are dropped too, because they refer
 * to names that did not reach the disk. The caller holds both locks. */
static void handle_write_failure(struct kap_input_log *log, uint64_t points, const struct kap_error *err)
{
    const int64_t now_ns = kap_clock_mono(log->clock);
    count_left_out(log, points + log->waiting_points, now_ns);
    kap_buf_reset(&log->files.log.waiting);
    kap_logged_writer_free(KAP_STEAL(log->writer));
    log->waiting_points = 0;
    log->index = log->files.last_index;
    log->failure = *err;
    log->is_failing = true;
    log->stats.lost_ns = log->promised_ns;
    refuse_until(log, now_ns + RETRY_NS, DISK_FAILS);
}

/* Updates `is_full`, and also `deleted_ns` and `lost_ns` if segments were deleted. A log that is full at the start is
 * taken to have deleted segments before. The caller holds both locks, and sets `stats.first_ns` to `first_ns`
 * afterwards. */
static void note_deletion(struct kap_input_log *log, int64_t first_ns)
{
    struct kap_input_log_stats *s = &log->stats;
    s->is_full = s->bytes >= s->most_bytes - s->most_bytes / FEWEST_SEGMENTS && log->files.log.v[0].number > 1;
    if (s->first_ns ? first_ns == s->first_ns : !s->is_full)
        return;
    s->deleted_ns = first_ns ? first_ns - 1 : s->last_ns;
    const int64_t lost_ns = KAP_MIN(s->deleted_ns, log->promised_ns);
    s->lost_ns = KAP_MAX(s->lost_ns, lost_ns);
}

/* Deletes the segments that exceed the size or age limit, and updates the statistics. The caller holds `files_lock`. */
static void apply_limits(struct kap_input_log *log)
{
    struct kap_seglog *all = &log->files.log;
    kap_seglog_trim(all, all->opts.max_bytes, kap_retention_find_limit(&log->retention));
    kap_lock(&log->lock);
    log->stats.bytes = kap_seglog_bytes(all);
    log->stats.segments = all->n;
    const int64_t first_ns = all->n && !kap_segment_is_empty(all->v) ? all->v[0].oldest_ns : 0;
    if (log->stats.first_ns && first_ns != log->stats.first_ns) /* Segments were deleted. */
        log->stats.complete_after_ns = KAP_MAX(log->stats.complete_after_ns, first_ns ? first_ns : INT64_MAX);
    note_deletion(log, first_ns);
    log->stats.first_ns = first_ns;
    kap_unlock(&log->lock);
}

/* Writes all queued entries, and applies the limits. With `is_idle`, it also seals a segment that is old enough, so
 * that it can be deleted in time. */
static void write_waiting(struct kap_input_log *log, bool is_idle)
{
    struct kap_error err;
    kap_lock(&log->files_lock);
    kap_lock(&log->lock);
    const uint64_t points = log->waiting_points;
    const bool should_seal = is_idle && log->writer && is_segment_over(log, kap_clock_wall(log->clock));
    log->stats.written_bytes += log->files.log.waiting.n;
    kap_seglog_take_waiting(&log->files.log);
    log->is_write_scheduled = false;
    log->waiting_points = 0;
    if (should_seal)
        kap_logged_writer_free(KAP_STEAL(log->writer));
    kap_unlock(&log->lock);
    const enum kap_status st = kap_log_files_write(&log->files, &err);
    if (should_seal)
        kap_seglog_end_segment(&log->files.log);
    if (is_idle || log->files.log.writing.cap > KEPT_BUFFER_BYTES)
        kap_buf_done(&log->files.log.writing);
    kap_lock(&log->lock);
    log->is_failing &= points == 0;
    if (st == KAP_OK)
        log->stats.points += points;
    else
        handle_write_failure(log, points, &err);
    kap_unlock(&log->lock);
    apply_limits(log);
    kap_unlock(&log->files_lock);
    if (st != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "input_log", "cannot write the input log", kap_kv_s("err", err.msg));
}

void kap_input_log_flush(struct kap_input_log *log)
{
    write_waiting(log, false);
}

bool kap_input_log_sync(struct kap_input_log *log)
{
    kap_input_log_flush(log);
    kap_lock(&log->files_lock);
    const bool is_synced = kap_seglog_sync(&log->files.log);
    kap_unlock(&log->files_lock);
    return is_synced;
}

/* The main loop of the writing thread. It also wakes without entries, to seal and delete old segments. */
static void *run_writer(void *arg)
{
    struct kap_input_log *log = arg;
    const int64_t idle_ns = log->age_ns ? KAP_MIN(KAP_MAX(log->files.log.opts.span_ns, KAP_S), KAP_MINUTE) : KAP_MINUTE;
    while (!log->is_closing) {
        uint64_t expirations;
        const bool is_idle = poll(&(struct pollfd){ log->timer, POLLIN, 0 }, 1, (int)(idle_ns / KAP_MS)) == 0;
        (void)!read(log->timer, &expirations, sizeof expirations);
        write_waiting(log, is_idle);
    }
    return NULL;
}

/* --- Statistics --- */

struct kap_input_log_stats kap_input_log_stats(struct kap_input_log *log)
{
    kap_lock(&log->lock);
    const struct kap_input_log_stats stats = log->stats;
    kap_unlock(&log->lock);
    return stats;
}

bool kap_input_log_get_warning(struct kap_input_log *log, struct kap_buf *ret)
{
    kap_lock(&log->lock);
    const bool warns = log->stats.left_out && kap_clock_mono(log->clock) - log->left_out_ns < WARNING_NS;
    if (warns) {
        kap_buf_adds(ret, "the input log leaves out points, as ");
        if (log->reason == DISK_IS_SLOW)
            kap_buf_adds(ret, "the disk is too slow");
        else
            kap_buf_addf(ret, "it cannot be written (%s)", log->failure.msg);
        kap_buf_adds(ret, ". Tasks get them, but would lack them after a crash, and backtests need InfluxDB for them");
    }
    kap_unlock(&log->lock);
    return warns;
}

/* --- Opening and closing --- */

/* Appends one record of the old journal to the log. */
static void add_old_points(void *ctx, int64_t time_ns, const struct kap_line_batch *points)
{
    struct kap_input_log *log = ctx;
    kap_lock(&log->lock);
    put_points(log, KAP_MAX(time_ns, log->stats.last_ns), points, true, KAP_STR(""));
    const bool is_full = log->files.log.waiting.n >= KEPT_BUFFER_BYTES;
    kap_unlock(&log->lock);
    if (is_full)
        kap_input_log_flush(log);
}

/* Copies the input journal of version 0.2.0 into the log, and deletes it if no point was lost. An interrupted start has
 * already converted the records up to the log's latest entry, so those are skipped. */
static void convert_old_journal(struct kap_input_log *log)
{
    if (!kap_old_journal_read(log->files.log.folder, log->files.last_ns, add_old_points, log))
        return;
    kap_input_log_flush(log);
    if (log->stats.left_out == 0)
        kap_old_journal_remove(log->files.log.folder);
}

/* Opens the files, restores what the previous process has recorded, and starts the writing thread. */
static enum kap_status start_log(struct kap_input_log *log, const struct kap_input_log_options *opts,
                                 struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    KAP_TRY(kap_log_files_open(opts->folder, opts->most_bytes, opts->age_ns, &log->files, err));
    log->index = log->files.last_index;
    log->retention = kap_seglog_begin_retention(&log->files.log, log->clock, log->age_ns);
    log->stats.last_ns = log->files.last_ns;
    log->stats.tick_ns = log->files.tick_ns;
    log->stats.was_complete_after_ns = log->files.complete_after_ns;
    kap_buf_add(&log->bookmarks.list, kap_buf_str(&log->files.bookmarks));
    log->bookmarks.changes = log->bookmarks.noted = log->files.has_bookmarks;
    convert_old_journal(log);
    kap_input_log_flush(log);
    log->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (log->timer < 0)
        return kap_fail(err, KAP_ELIMIT, "cannot create a timer: %s", strerror(errno));
    log->has_thread = kap_thread_start(&log->thread, "input log", run_writer, log) == 0;
    return log->has_thread ? KAP_OK : kap_fail(err, KAP_ELIMIT, "cannot start a thread");
}

enum kap_status kap_input_log_open(const struct kap_input_log_options *opts, struct kap_input_log **ret,
                                   struct kap_error *err)
{
    struct kap_input_log *log = KAP_NEW(struct kap_input_log);
    log->clock = opts->clock;
    log->age_ns = log->stats.age_ns = opts->age_ns;
    log->max_name_bytes = kap_read_memory_limit() / NAMES_MEMORY_DIVISOR;
    log->stats.most_bytes = opts->most_bytes;
    log->stats.complete_after_ns = INT64_MAX;
    kap_mutex_init(&log->files_lock, "log/log:files");
    kap_mutex_init(&log->lock, "log/log");
    log->timer = -1;
    const enum kap_status st = start_log(log, opts, err);
    if (st == KAP_OK)
        *ret = log;
    else
        kap_input_log_close(log);
    return st;
}

void kap_input_log_close(struct kap_input_log *log)
{
    if (!log)
        return;
    log->is_closing = true;
    if (log->has_thread) {
        wake_writer(log, 0);
        kap_thread_join(log->thread);
    }
    kap_input_log_flush(log);
    kap_log_files_close(&log->files);
    kap_logged_writer_free(log->writer);
    kap_buf_done(&log->bookmarks.list);
    kap_close(&log->timer);
    kap_mutex_destroy(&log->lock);
    kap_mutex_destroy(&log->files_lock);
    kap_free(log);
}

const char *kap_input_log_folder(const struct kap_input_log *log)
{
    return log->files.log.folder;
}
