#include "cluster/transfer/input_journal.h"

#include "base/activity.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/journal.h"

#define JOURNAL_BYTES (80u << 20)
#define MARGIN_NS (30 * KAP_S) /* for writing the checkpoints of all tasks */
#define GATHER_NS KAP_MS       /* between two writes */
#define RETRY_NS KAP_S         /* after a write that has failed */

struct kap_input_journal {
    struct kap_engine *engine;
    struct kap_journal *journal;
    int64_t keep_ns; /* 0: up to JOURNAL_BYTES */
    pthread_t writer;
    kap_mutex lock; /* of what follows */
    pthread_cond_t added, closed;
    bool has_records, closing;
};

static void add_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct kap_input_journal *j = ctx;
    (void)kap_journal_add(j->journal, time_ns, record);
    kap_lock(&j->lock);
    j->has_records = true;
    kap_unlock(&j->lock);
    pthread_cond_signal(&j->added);
}

static void *write_records(void *arg)
{
    struct kap_input_journal *j = arg;
    bool failing = false;
    kap_lock(&j->lock);
    while (!j->closing) {
        if (!j->has_records && !failing) {
            kap_cond_wait(&j->added, &j->lock);
            continue;
        }
        j->has_records = false;
        kap_unlock(&j->lock);
        struct kap_error err;
        const bool failed = kap_journal_flush(j->journal, &err) != KAP_OK;
        if (failed && !failing)
            kap_log(KAP_LOG_WARN, "cluster", "cannot write the input journal", kap_kv_s("err", err.msg));
        failing = failed;
        kap_lock(&j->lock);
        if (!j->closing)
            (void)kap_cond_wait_for(&j->closed, &j->lock, failing ? RETRY_NS : GATHER_NS);
    }
    kap_unlock(&j->lock);
    return NULL;
}

static void journal_free(struct kap_input_journal *j)
{
    kap_journal_close(j->journal);
    pthread_cond_destroy(&j->closed);
    pthread_cond_destroy(&j->added);
    kap_mutex_destroy(&j->lock);
    kap_free(j);
}

static enum kap_status start(struct kap_input_journal *j, const char *data_dir, struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/input", data_dir);
    const struct kap_journal_options options = { .folder = folder, .most_bytes = JOURNAL_BYTES, .age_ns = j->keep_ns };
    KAP_TRY(kap_journal_open(&options, &j->journal, err));
    if (kap_thread_start(&j->writer, "input journal", write_records, j) != 0)
        return kap_fail(err, KAP_ELIMIT, "cannot start a thread");
    return KAP_OK;
}

struct kap_input_journal *kap_input_journal_open(const char *data_dir, struct kap_engine *engine,
                                                 int64_t checkpoint_interval_ns)
{
    struct kap_error err;
    struct kap_input_journal *j = KAP_NEW(struct kap_input_journal);
    j->engine = engine;
    j->keep_ns = checkpoint_interval_ns > 0 ? checkpoint_interval_ns + MARGIN_NS : 0;
    kap_mutex_init(&j->lock, "transfer/input_journal");
    pthread_cond_init(&j->added, NULL);
    pthread_cond_init(&j->closed, NULL);
    if (start(j, data_dir, &err) != KAP_OK) {
        kap_log(KAP_LOG_WARN, "cluster", "cannot open the input journal", kap_kv_s("err", err.msg));
        journal_free(j);
        return NULL;
    }
    kap_engine_set_journal(engine, add_record, j, kap_input_journal_latest(j));
    return j;
}

void kap_input_journal_close(struct kap_input_journal *j)
{
    if (!j)
        return;
    kap_engine_set_journal(j->engine, NULL, NULL, 0);
    kap_lock(&j->lock);
    j->closing = true;
    pthread_cond_signal(&j->added);
    pthread_cond_signal(&j->closed);
    kap_unlock(&j->lock);
    kap_thread_join(j->writer);
    journal_free(j);
}

static bool recover_record(void *recovery, int64_t time_ns, struct kap_str record)
{
    return kap_recovery_add(recovery, time_ns, record);
}

/* `span_ns` 0: all. */
static struct kap_recovery *read_last(struct kap_input_journal *j, int64_t span_ns, bool is_start)
{
    struct kap_recovery *r = kap_recovery_new(j->engine);
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("input") });
    kap_journal_read(j->journal, span_ns ? kap_input_journal_latest(j) - span_ns : 0, recover_record, r);
    const size_t points = kap_recovery_finish(r, is_start);
    if (points == 0) {
        kap_recovery_unref(r);
        return NULL;
    }
    kap_log(KAP_LOG_INFO, "cluster", "read the input journal", kap_kv_i("points", (int64_t)points));
    return r;
}

struct kap_recovery *kap_input_journal_read(struct kap_input_journal *j)
{
    return read_last(j, j->keep_ns, true);
}

struct kap_recovery *kap_input_journal_read_unshared(struct kap_input_journal *j)
{
    return read_last(j, KAP_UNSHARED_NS, false);
}

int64_t kap_input_journal_latest(struct kap_input_journal *j)
{
    return kap_journal_latest(j->journal);
}
