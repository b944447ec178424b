/* Connects the input log to the engine; feed.h describes the interface. It implements the callbacks of `kap_engine_log`
 * (stream/engine/recovery.h) with log.h and reader.h, and works out which range of the log tasks have to replay. */
#include "inputs/log/feed.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"

#define MARGIN_NS (30 * KAP_S) /* Time allowed for writing the checkpoints of all tasks. */
/* kap_input_log_read_span() reads only the newest segments, up to about this size. */
#define SEGMENTS_BYTES (96u << 20)

/* --- The callbacks for the engine --- */

/* Points that an input buffer needs are always offered to the log, which may have just recovered. */
static bool is_accepting(void *log, bool is_buffered)
{
    return is_buffered || kap_input_log_is_accepting(log);
}

/* Appends points with the function that fits them. Returns true if an input buffer can rely on the log for them. */
static bool add_points(void *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read, bool is_buffered,
                       struct kap_str bookmark)
{
    if (bookmark.n) {
        bool is_promised = false;
        kap_input_log_add_bookmark(log, bookmark, time_ns, points, is_read, is_buffered ? &is_promised : NULL);
        return is_promised;
    }
    if (is_buffered)
        return kap_input_log_add_buffered(log, time_ns, points);
    kap_input_log_add(log, time_ns, points, is_read);
    return false;
}

static void note_wait(void *log, int64_t time_ns)
{
    kap_input_log_note_wait(log, time_ns);
}

static void leave_out(void *log, size_t points)
{
    kap_input_log_leave_out(log, points);
}

static int64_t get_lost_position(void *log)
{
    return kap_input_log_stats(log).lost_ns;
}

/* A cursor over the log's files that also sees the entries which are still in memory, by flushing them first. */
struct cursor {
    struct kap_input_log *log;
    struct kap_log_cursor *files;
    int64_t flushed_ns; /* The files have all entries up to this position. */
};

static void *open_cursor(void *log, const struct kap_past_selection *s)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    const struct kap_log_query q = {
        s->cache, s->source_of, s->ctx, INT64_MIN, INT64_MAX, s->after_ns, .skips_fields = s->skips_fields
    };
    struct cursor *c = KAP_NEW(struct cursor);
    *c = (struct cursor){ log, kap_log_cursor_open(kap_input_log_folder(log), &q) };
    return c;
}

static bool read_cursor(void *cursor, int64_t until_ns, struct kap_past_entry *ret)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    struct cursor *c = cursor;
    struct kap_log_entry_info place;
    if (until_ns > c->flushed_ns)
        kap_input_log_flush(c->log);
    c->flushed_ns = until_ns;
    const bool is_found = kap_log_cursor_read(c->files, until_ns, &ret->points, &place);
    ret->at = (struct kap_entry_time){ .position_ns = place.arrived_ns,
                                       .has_waited = place.arrived_ns == place.waited_ns };
    ret->is_read = place.is_read;
    ret->gap_ns = place.gap_ns;
    return is_found;
}

static void close_cursor(void *cursor)
{
    KAP_AUTO_FREE struct cursor *c = cursor;
    kap_log_cursor_close(c->files);
}

void kap_input_log_attach(struct kap_input_log *log, struct kap_engine *engine)
{
    const struct kap_engine_log view = { log,         is_accepting, add_points,   leave_out, get_lost_position,
                                         open_cursor, read_cursor,  close_cursor, note_wait };
    kap_engine_set_log(engine, &view, kap_input_log_stats(log).last_ns);
}

/* --- Reading for the cluster --- */

/* The arguments of kap_input_log_read_span(), for the reader's callbacks. */
struct span {
    struct kap_engine *engine;
    bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *points);
    void *ctx;
};

static const struct kap_source *find_span_source(void *span, const struct kap_logged_family *f)
{
    return kap_engine_find_source(((const struct span *)span)->engine, f->db, f->rp);
}

static bool pass_points(void *span, int64_t arrived_ns, struct kap_line_batch *points)
{
    const struct span *s = span;
    return s->fn(s->ctx, arrived_ns, points);
}

void kap_input_log_read_span(struct kap_input_log *log, struct kap_engine *engine, int64_t after_ns, int64_t until_ns,
                             bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *points), void *ctx)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    kap_input_log_flush(log);
    struct span s = { engine, fn, ctx };
    struct kap_series_pin *pin = kap_series_pin(kap_engine_series_cache(engine));
    struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(log));
    const struct kap_log_query q = { .cache = kap_engine_series_cache(engine),
                                     .source_of = find_span_source,
                                     .ctx = &s,
                                     .from_ns = INT64_MIN,
                                     .to_ns = INT64_MAX,
                                     .after_ns = after_ns,
                                     .until_ns = until_ns,
                                     .most_bytes = SEGMENTS_BYTES };
    kap_log_reader_each_batch(reader, &q, pass_points);
    kap_log_reader_close(reader);
    kap_series_unpin(q.cache, pin);
}

struct kap_logged_responses kap_input_log_read_responses(struct kap_input_log *log, int64_t span_ns, size_t max_count)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(log));
    const struct kap_log_query q = { .after_ns = kap_input_log_stats(log).last_ns - span_ns };
    const struct kap_logged_responses all = kap_log_reader_responses(reader, &q, max_count);
    kap_log_reader_close(reader);
    return all;
}

/* --- Recoveries --- */

int64_t kap_input_log_unsaved_span(int64_t checkpoint_interval_ns)
{
    return checkpoint_interval_ns > 0 ? checkpoint_interval_ns + MARGIN_NS : 0;
}

/* Limits `span` to what the log has and may replay, and completes its other fields. Returns NULL if nothing is left, or
 * if there is no log. */
static struct kap_recovery *plan_recovery(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                          struct kap_recovery_span span)
{
    if (!log)
        return NULL;
    const struct kap_input_log_stats stats = kap_input_log_stats(log);
    const int64_t unsaved_ns = kap_input_log_unsaved_span(checkpoint_interval_ns);
    span.after_ns = KAP_MAX(span.after_ns, stats.skipped_ns);
    span.until_ns = KAP_MIN(span.until_ns, stats.last_ns);
    span.recent_ns = unsaved_ns ? span.until_ns - unsaved_ns : 0;
    span.deleted_ns = stats.deleted_ns;
    return span.after_ns < span.until_ns ? kap_recovery_new(&span) : NULL;
}

struct kap_recovery *kap_input_log_plan_restart(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                                bool is_single)
{
    struct kap_recovery_span span = { .until_ns = INT64_MAX, .only_read = is_single };
    if (log && is_single) {
        KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
        struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(log));
        span.after_ns = kap_log_reader_last_stop(reader);
        kap_log_reader_close(reader);
    }
    return plan_recovery(log, checkpoint_interval_ns, span);
}

struct kap_recovery *kap_input_log_plan_failover(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                                 int64_t until_ns)
{
    return plan_recovery(log, checkpoint_interval_ns,
                         (struct kap_recovery_span){ .until_ns = until_ns, .has_moved = true });
}
