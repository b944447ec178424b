#include "inputs/log/feed.h"

#include "base/activity.h"
#include "base/log.h"
#include "base/mem.h"

#define MARGIN_NS (30 * KAP_S)     /* for writing the checkpoints of all tasks */
#define SEGMENTS_BYTES (96u << 20) /* more would not fit into a recovery */

/* --- writing --- */

static bool wants(void *log)
{
    return kap_input_log_wants(log);
}

static void add(void *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read)
{
    kap_input_log_add(log, time_ns, points, is_read);
}

static void leave_out(void *log, size_t points)
{
    kap_input_log_leave_out(log, points);
}

void kap_input_log_attach(struct kap_input_log *log, struct kap_engine *engine)
{
    kap_engine_set_log(engine, &(struct kap_engine_log){ log, wants, add, leave_out },
                       kap_input_log_stats(log).last_ns);
}

/* --- reading --- */

struct reading {
    int64_t span_ns;            /* before the newest entry; 0: all */
    bool is_single;             /* a single server has no input after its tasks have stopped */
    int64_t saved_ns, until_ns; /* see kap_input_log_read_before(); 0: it is another reading */
};

static const struct kap_source *source_of(void *recovery, const struct kap_logged_family *f)
{
    return kap_recovery_source(recovery, f->db, f->rp);
}

static bool take_points(void *recovery, int64_t arrived_ns, struct kap_line_batch *points)
{
    kap_recovery_add(recovery, arrived_ns, points);
    return true;
}

static struct kap_recovery *recover(struct kap_input_log *log, struct kap_engine *engine, struct reading how)
{
    if (!log)
        return NULL;
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    kap_input_log_flush(log);
    struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(log));
    struct kap_recovery *r = kap_recovery_new(engine);
    struct kap_log_query q = { .cache = kap_recovery_cache(r),
                               .source_of = source_of,
                               .ctx = r,
                               .from_ns = INT64_MIN,
                               .to_ns = INT64_MAX,
                               .after_ns = how.span_ns ? kap_input_log_stats(log).last_ns - how.span_ns : 0,
                               .most_bytes = SEGMENTS_BYTES,
                               .until_ns = how.until_ns,
                               .only_read = how.is_single };
    if (how.saved_ns)
        q.after_ns = KAP_MIN(q.after_ns, how.saved_ns);
    if (how.is_single && kap_log_reader_stop(reader) > q.after_ns)
        q.after_ns = kap_log_reader_stop(reader);
    kap_log_reader_points(reader, &q, take_points);
    kap_log_reader_close(reader);
    if (how.until_ns)
        kap_recovery_set_moved(r);
    const size_t points = kap_recovery_finish(r, q.after_ns);
    if (points == 0) {
        kap_recovery_unref(r);
        return NULL;
    }
    kap_log(KAP_LOG_INFO, "input_log", "read the input log", kap_kv_i("points", (int64_t)points));
    return r;
}

struct span {
    struct kap_recovery *names; /* has the sources */
    bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *points);
    void *ctx;
};

static const struct kap_source *source_in_span(void *span, const struct kap_logged_family *f)
{
    return source_of(((const struct span *)span)->names, f);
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
    struct span s = { kap_recovery_new(engine), fn, ctx };
    struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(log));
    const struct kap_log_query q = { .cache = kap_recovery_cache(s.names),
                                     .source_of = source_in_span,
                                     .ctx = &s,
                                     .from_ns = INT64_MIN,
                                     .to_ns = INT64_MAX,
                                     .after_ns = after_ns,
                                     .until_ns = until_ns,
                                     .most_bytes = SEGMENTS_BYTES };
    kap_log_reader_points(reader, &q, pass_points);
    kap_log_reader_close(reader);
    kap_recovery_unref(s.names);
}

struct kap_logged_responses kap_input_log_read_responses(struct kap_input_log *log, int64_t span_ns, size_t most)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    struct kap_log_reader *reader = kap_log_reader_open(kap_input_log_folder(log));
    const struct kap_log_query q = { .after_ns = kap_input_log_stats(log).last_ns - span_ns,
                                     .most_bytes = SEGMENTS_BYTES };
    const struct kap_logged_responses all = kap_log_reader_responses(reader, &q, most);
    kap_log_reader_close(reader);
    return all;
}

int64_t kap_input_log_unsaved_span(int64_t checkpoint_interval_ns)
{
    return checkpoint_interval_ns > 0 ? checkpoint_interval_ns + MARGIN_NS : 0;
}

struct kap_recovery *kap_input_log_read_unsaved(struct kap_input_log *log, struct kap_engine *engine,
                                                int64_t checkpoint_interval_ns)
{
    return recover(log, engine, (struct reading){ kap_input_log_unsaved_span(checkpoint_interval_ns), true });
}

struct kap_recovery *kap_input_log_read_last(struct kap_input_log *log, struct kap_engine *engine,
                                             int64_t checkpoint_interval_ns)
{
    return recover(log, engine, (struct reading){ kap_input_log_unsaved_span(checkpoint_interval_ns), false });
}

struct kap_recovery *kap_input_log_read_before(struct kap_input_log *log, struct kap_engine *engine,
                                               int64_t checkpoint_interval_ns, int64_t saved_ns, int64_t until_ns)
{
    return recover(log, engine,
                   (struct reading){ .span_ns = kap_input_log_unsaved_span(checkpoint_interval_ns),
                                     .saved_ns = saved_ns,
                                     .until_ns = until_ns });
}
