/* The record of the queries that were made, from which the next process learns which ones it has to make. */
#include "inputs/batch/impl.h"

#include "base/data/binary.h"
#include "base/mem.h"

/* A report may sync the disk. The pause after it grows with the number of its answers, and with its size. */
#define QUERY_PAUSE_NS (50 * KAP_MS)
#define BYTE_PAUSE_NS (50 * KAP_US)
#define PAUSE_MAX_NS KAP_S

static void add_unfinished(const struct scheduled_query *a, void *out)
{
    kap_add_str(out, kap_str(a->task));
    kap_add_i64(out, a->tick_ns);
}

/* The clock of the input may be behind that of the queries. */
static void write_report(const struct kap_batches *b, int64_t done_ns, const struct kap_buf *unfinished)
{
    const int64_t input_ns = kap_clock_wall(b->input_clock);
    b->opt.report_progress(b->opt.progress_ctx, KAP_MIN(done_ns, input_ns), done_ns, kap_buf_str(unfinished));
}

/* A query that counts as made is not repeated after a crash, so its events must be stored first. One thread reports for all. */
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
