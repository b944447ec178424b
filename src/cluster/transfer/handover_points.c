/* The points that other members received, and this one before it was started. */
#include "cluster/transfer/handover_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "net/rpc/wire.h"
#include "tasks/checkpoint.h"

#define NAME KAP_STR("received-points")
#define OUTLIVED KAP_STR("others-went-on") /* is there after a stop that others outlived */

struct source *handover_source(struct kap_handover *h, const char *member)
{
    struct source *s = h->sources;
    while (s && strcmp(s->member, member) != 0)
        s = s->next;
    if (s)
        return s;
    s = KAP_NEW(struct source);
    *s = (struct source){ .next = h->sources };
    memcpy(s->member, member, sizeof s->member);
    h->sources = s;
    return s;
}

void handover_sources_free(struct kap_handover *h)
{
    while (h->sources) {
        struct source *s = h->sources;
        h->sources = s->next;
        kap_free(s);
    }
}

enum kap_status handover_learn_points(struct kap_handover *h, struct source *s, struct kap_span in_states,
                                      struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf points = { .max = HANDOVER_STATE_BYTES };
    Kap__Rpc__TaskPiece ask = KAP__RPC__TASK_PIECE__INIT;
    struct kap_span ignored;
    ask.origin = s->points.origin;
    ask.since = s->points.last;
    KAP_TRY(handover_take_pieces(h, s->member, KAP__RPC__PEER_CALL__KIND__POINTS, &ask, &points, &ignored, err));
    enum kap_status st = kap_engine_learn_points(h->opts.engine, kap_buf_str(&points), in_states, &s->points, err);
    if (st != KAP_ENOTFOUND)
        return st;
    s->points = (struct kap_history_id){ 0 }; /* too long ago: all of them */
    return handover_learn_points(h, s, in_states, err);
}

/* --- over a restart: the time, and what the engine knows --- */

static void commit(struct kap_handover *h, struct kap_str name, struct kap_str bytes)
{
    KAP_AUTO_FREE char *temporary = NULL;
    struct kap_error err;
    if (kap_checkpoint_write(h->opts.data_dir, name, 0, bytes, 0, &temporary, &err) != KAP_OK ||
        kap_checkpoint_commit(h->opts.data_dir, name, temporary, &err) != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "cluster", "cannot save the record of received points", kap_kv_s("err", err.msg));
}

void kap_handover_keep(struct kap_handover *h)
{
    handover_keep_points(h);
    if (h->notes && handover_somebody_stays(h))
        commit(h, OUTLIVED, KAP_STR("1"));
}

void handover_keep_points(struct kap_handover *h)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    const int64_t now_ns = kap_clock_wall(h->opts.clock);
    h->kept_ns = handover_now(h);
    if (!h->notes)
        return;
    kap_buf_addn(&bytes, &now_ns, sizeof now_ns);
    kap_engine_save_points(h->opts.engine, &bytes);
    commit(h, NAME, kap_buf_str(&bytes));
}

/* Once: after a crash nothing of the kind is known. */
static bool was_outlived(struct kap_handover *h)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    struct kap_error err;
    bool changed;
    const bool was = kap_checkpoint_read(h->opts.data_dir, OUTLIVED, 0, &bytes, &changed, &err) == KAP_OK;
    if (was)
        kap_checkpoint_remove(h->opts.data_dir, OUTLIVED);
    return was;
}

void handover_recall_points(struct kap_handover *h)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    struct kap_error err;
    bool changed;
    int64_t then_ns = 0;
    h->outlived = was_outlived(h);
    enum kap_status st = kap_checkpoint_read(h->opts.data_dir, NAME, 0, &bytes, &changed, &err);
    if (st == KAP_OK && bytes.n >= sizeof then_ns) {
        memcpy(&then_ns, bytes.p, sizeof then_ns);
        const int64_t away_ns = KAP_MAX(kap_clock_wall(h->opts.clock) - then_ns, 0);
        st = kap_engine_load_points(h->opts.engine, kap_strn(bytes.p + sizeof then_ns, bytes.n - sizeof then_ns),
                                    away_ns, &err);
    }
    atomic_store(&h->state_ns, KAP_MAX(then_ns, h->opts.log ? kap_input_log_stats(h->opts.log).last_ns : 0));
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        kap_log(KAP_LOG_WARN, "cluster", "the record of received points is missing: resent points may count twice",
                kap_kv_s("err", err.msg));
}

void handover_recover(struct kap_handover *h, bool is_start)
{
    const struct kap_handover_options *o = &h->opts;
    if (!h->notes || !h->seekers)
        return;
    struct kap_recovery *recovery = is_start ? kap_input_log_read_last(o->log, o->engine, o->checkpoint_interval_ns)
                                             : kap_input_log_read_unshared(o->log, o->engine);
    for (struct seeker *s = h->seekers; s; s = s->next) {
        s->is_restart = s->is_restart || is_start;
        if (s->has_copy || s->has_recovery)
            continue;
        s->has_recovery = true;
        s->recovery = kap_recovery_ref(recovery);
    }
    kap_recovery_unref(recovery);
}
