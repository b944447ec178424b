/* What the API shows of the alert service: pending deliveries, dead letters (deliveries that were given up), stuck
 * handlers (which have pending deliveries and complete none) and statistics. It also replays and deletes dead letters.
 * alerts_api.h and alerts.h document the exported functions. Most run on the caller's thread, and make a synchronous
 * call to the control loop for data that belongs to it. */
#include "cluster/alerts/alerts_impl.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* --- Pending deliveries --- */

size_t kap_alerts_each_pending(struct kap_alerts *a, size_t most,
                               void (*fn)(void *ctx, const struct kap_delivery_info *i), void *ctx)
{
    return kap_dispatch_each(a->dispatch, most, fn, ctx);
}

/* --- Dead letters and stuck handlers --- */

/* The arguments and the result of a call to the control loop about dead letters. */
struct letter_call {
    struct kap_alerts *a;
    uint64_t id;
    struct kap_event *ev; /* The event to replay, or NULL if the letter is to be deleted. */
    struct kap_json *j;
    struct kap_error *err;
    enum kap_status status;
};

static void list_on_loop(void *arg)
{
    const struct letter_call *c = arg;
    kap_dead_letters_json(c->a->dead_letters, c->j);
}

void kap_alerts_write_dead_letters(struct kap_alerts *a, struct kap_json *j)
{
    struct letter_call c = { .a = a, .j = j };
    if (kap_loop_call(c.a->opts.loop, list_on_loop, &c))
        return;
    kap_json_array(j); /* The server is shutting down, so the list is empty. */
    kap_json_array_end(j);
}

struct letters {
    const struct kap_alerts *a;
    size_t n;
};

static void count_on_loop(void *arg)
{
    struct letters *l = arg;
    l->n = kap_dead_letters_len(l->a->dead_letters);
}

size_t kap_alerts_count_dead_letters(struct kap_alerts *a)
{
    struct letters l = { .a = a };
    (void)kap_loop_call(l.a->opts.loop, count_on_loop, &l);
    return l.n;
}

static void change_on_loop(void *arg)
{
    struct letter_call *c = arg;
    c->status = c->ev ? kap_dead_letters_replay(c->a->dead_letters, c->id, c->ev, c->err)
                      : kap_dead_letters_delete(c->a->dead_letters, c->id, c->err);
}

/* Replays or deletes a dead letter on the control loop. */
static enum kap_status change_letter(struct letter_call *c)
{
    if (!kap_loop_call(c->a->opts.loop, change_on_loop, c))
        return kap_fail(c->err, KAP_ESTATE, "the server is shutting down");
    return c->status;
}

enum kap_status kap_alerts_replay_dead_letter(struct kap_alerts *a, uint64_t id, struct kap_error *err)
{
    struct letter_call c = { .a = a, .id = id, .err = err };
    KAP_TRY(kap_dead_letters_read(c.a->dead_letters, id, &c.ev, err));
    const enum kap_status st = change_letter(&c);
    kap_event_unref(c.ev);
    return st;
}

void kap_alerts_quarantine_changed(struct kap_alerts *a)
{
    kap_dead_letters_release(a->dead_letters);
}

enum kap_status kap_alerts_drop_dead_letter(struct kap_alerts *a, uint64_t id, struct kap_error *err)
{
    return change_letter(&(struct letter_call){ .a = a, .id = id, .err = err });
}

bool kap_alerts_is_store_failing(void *alerts)
{
    const struct kap_alerts *a = alerts;
    return a->db && kap_alert_db_is_failing(a->db);
}

struct stuck_call {
    void (*fn)(void *ctx, const struct kap_stuck_handler *s);
    void *ctx;
};

/* Passes a handler to the caller's function if it is stuck. */
static void report_stuck(void *ctx, const struct kap_dispatch_stats *s)
{
    const struct stuck_call *call = ctx;
    /* Between two attempts the dispatcher does not have the event, and another member may have it. So the failing
     * events count too. */
    const int64_t for_ns = KAP_MAX(s->stuck_ns, KAP_MIN(s->oldest_failure_ns, s->failing_ns));
    if (for_ns > 0)
        call->fn(call->ctx, &(struct kap_stuck_handler){ .topic = s->topic,
                                                         .handler = s->handler,
                                                         .waiting = KAP_MAX(s->pending + s->running, s->failing),
                                                         .for_ns = for_ns,
                                                         .error = s->error });
}

void kap_alerts_each_stuck_handler(struct kap_alerts *a, void (*fn)(void *ctx, const struct kap_stuck_handler *s),
                                   void *ctx)
{
    kap_dispatch_each_stats(a->dispatch, report_stuck, &(struct stuck_call){ fn, ctx });
}

/* --- Statistics --- */

/* The statistics that have to be read on the control loop. */
struct stats {
    struct kap_alerts *a;
    struct kap_replog_stats replog;
    uint64_t silenced;
    size_t dead_letters;
};

static void stats_on_loop(void *arg)
{
    struct stats *s = arg;
    s->replog = kap_replog_stats(s->a->replog);
    s->silenced = s->a->silenced;
    s->dead_letters = kap_dead_letters_len(s->a->dead_letters);
}

static void write_handler_stats(void *ctx, const struct kap_dispatch_stats *s)
{
    struct kap_stat_writer *w = ctx;
    KAP_AUTO_FREE char *topic = kap_strndup(s->topic.p, s->topic.n);
    KAP_AUTO_FREE char *handler = kap_strndup(s->handler.p, s->handler.n);
    const char *const tags[] = { "topic", topic, "handler", handler, NULL };
    kap_stat_begin(w, "handlers", tags);
    kap_stat(w, KAP_STAT_GAUGE, "pending", (int64_t)s->pending);
    kap_stat(w, KAP_STAT_GAUGE, "running", (int64_t)s->running);
    kap_stat(w, KAP_STAT_COUNTER, "sent", (int64_t)s->sent);
    kap_stat(w, KAP_STAT_COUNTER, "retries", (int64_t)s->failed);
    kap_stat(w, KAP_STAT_COUNTER, "given_up", (int64_t)s->given_up);
    kap_stat(w, KAP_STAT_GAUGE, "circuit_open", s->is_down);
    kap_stat(w, KAP_STAT_GAUGE, "failing_ns", s->failing_ns);
    kap_stat(w, KAP_STAT_COUNTER, "delay_ns", s->delay_ns);
    kap_stat_end(w);
}

void kap_alerts_write_stats(struct kap_alerts *a, struct kap_stat_writer *w)
{
    struct stats s = { .a = a };
    if (!kap_loop_call(a->opts.loop, stats_on_loop, &s))
        return;
    const struct {
        enum kap_stat_type type;
        const char *name;
        uint64_t value;
    } metrics[] = {
        { KAP_STAT_GAUGE, "pending", s.replog.pending },
        { KAP_STAT_GAUGE, "pending_bytes", s.replog.pending_bytes },
        { KAP_STAT_GAUGE, "busy", s.replog.busy },
        { KAP_STAT_COUNTER, "submitted", s.replog.submitted },
        { KAP_STAT_COUNTER, "received", s.replog.received },
        { KAP_STAT_COUNTER, "accepted", s.replog.counted },
        { KAP_STAT_COUNTER, "merged", s.replog.old },
        { KAP_STAT_COUNTER, "delivered", s.replog.delivered },
        { KAP_STAT_COUNTER, "retries", s.replog.failed },
        { KAP_STAT_COUNTER, "gave_up", s.replog.gave_up },
        { KAP_STAT_COUNTER, "superseded", s.replog.settled },
        { KAP_STAT_COUNTER, "take_overs", s.replog.take_overs },
        { KAP_STAT_COUNTER, "hand_overs", s.replog.hand_overs },
        { KAP_STAT_COUNTER, "refused", s.replog.refused },
        { KAP_STAT_GAUGE, "held", s.replog.proposals },
        { KAP_STAT_COUNTER, "repeated", s.replog.repeated },
        { KAP_STAT_GAUGE, "leads", s.replog.leads },
        { KAP_STAT_GAUGE, "event_ids", s.replog.states },
        { KAP_STAT_GAUGE, "link_bytes", s.replog.link_bytes },
        { KAP_STAT_GAUGE, "view", s.replog.view },
        { KAP_STAT_GAUGE, "outbox_failing", kap_alert_db_is_failing(a->db) },
        { KAP_STAT_GAUGE, "outbox_behind", s.replog.will_store || kap_alert_db_has_queued(a->db) },
        { KAP_STAT_COUNTER, "silenced", s.silenced },
        { KAP_STAT_GAUGE, "dead_letters", s.dead_letters },
    };
    kap_stat_begin(w, "kapacitor_alerts", NULL);
    for (size_t i = 0; i < KAP_COUNT(metrics); i++)
        kap_stat(w, metrics[i].type, metrics[i].name, (int64_t)metrics[i].value);
    kap_stat_end(w);
    kap_dispatch_each_stats(a->dispatch, write_handler_stats, w);
}
