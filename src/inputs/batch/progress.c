/* Writes and reads the progress reports of batch tasks, from which a restarted server learns which queries it still has
 * to run.
 *
 * A report has the latest tick (scheduled query time) that any task has completed, and lists the tasks that have an
 * unfinished tick at or before it. The `report_progress` option saves it. impl.h documents the functions. */
#include "inputs/batch/impl.h"

#include "base/data/binary.h"
#include "base/memory/mem.h"

/* A report may sync the disk, so a pause follows each one. It grows with each completed query and each byte in the
 * report, up to a limit. */
#define QUERY_PAUSE_NS (50 * KAP_MS)
#define BYTE_PAUSE_NS (50 * KAP_US)
#define PAUSE_MAX_NS KAP_S

/* Appends the task ID and the tick of an unfinished query to the buffer `out`. */
static void add_unfinished(const struct scheduled_query *a, void *out)
{
    kap_add_str(out, kap_str(a->task));
    kap_add_i64(out, a->tick_ns);
}

/* Saves a report. Its own time is limited to the engine's clock, which may be behind the clock that schedules the
 * queries. */
static void write_report(const struct kap_batches *b, int64_t done_ns, const struct kap_buf *unfinished)
{
    const int64_t input_ns = kap_clock_wall(b->input_clock);
    b->opt.report_progress(b->opt.progress_ctx, KAP_MIN(done_ns, input_ns), done_ns, kap_buf_str(unfinished));
}

/* A query that is reported as complete is not repeated after a crash, so its alert events are stored before the report
 * is written. */
void batch_report_completion(struct kap_batches *b)
{
    b->unreported++;
    if (!b->opt.report_progress || b->is_reporting)
        return;
    for (b->is_reporting = true; b->unreported && !b->is_halted;) {
        KAP_AUTO_BUF struct kap_buf unfinished = { 0 };
        const int64_t done_ns = b->done_ns;
        batch_visit_ticks(b, done_ns, add_unfinished, &unfinished);
        const int64_t pause_ns = (int64_t)b->unreported * QUERY_PAUSE_NS + (int64_t)unfinished.n * BYTE_PAUSE_NS;
        b->unreported = 0;
        kap_unlock(&b->lock);
        if (b->opt.store_events)
            b->opt.store_events(b->opt.store_ctx);
        kap_lock(&b->lock);
        if (b->is_halted)
            break;
        write_report(b, done_ns, &unfinished);
        (void)kap_cond_wait_for(&b->query_ended, &b->lock, KAP_MIN(pause_ns, PAUSE_MAX_NS));
    }
    b->is_reporting = false;
}

void batch_report_at_once(struct kap_batches *b)
{
    KAP_AUTO_BUF struct kap_buf unfinished = { 0 };
    batch_visit_ticks(b, b->done_ns, add_unfinished, &unfinished);
    if (b->opt.report_progress && b->done_ns)
        write_report(b, b->done_ns, &unfinished);
}

int64_t batch_find_previous_progress(const struct kap_batches *b, struct kap_str id)
{
    int64_t done_ns = b->opt.done_ns;
    for (struct kap_reader in = { .in = b->opt.unfinished }; in.in.n && !in.bad;) {
        const struct kap_str task = kap_get_bytes(&in, "task");
        const int64_t tick_ns = kap_get_i64(&in, "time");
        if (!in.bad && tick_ns > 0 && kap_str_eq(task, id))
            done_ns = KAP_MIN(done_ns, tick_ns - 1);
    }
    return done_ns;
}
