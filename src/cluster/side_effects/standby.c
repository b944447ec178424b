#include "cluster/side_effects/standby.h"

#include "alerts/notify/reachability.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/thread.h"
#include "base/timeouts.h"
#include "cluster/membership/http_client.h"
#include "net/influxdb/queues.h"
#include "net/influxdb/standby.h"

#include <stdatomic.h>

#define MARGIN_NS (5000 * KAP_MS) /* for the other member's request, and its report */
#define REPORT_NS (200 * KAP_MS)
#define CALL_NS (1000 * KAP_MS)
enum { HELD_BYTES = 64 << 20, REPORTED_BYTES = 512 << 10, LATE_MS = 600000 }; /* REPORTED_BYTES: in one message */

struct kap_standby_service {
    struct kap_standby_service_options opts;
    struct kap_standby *held;
    pthread_t thread;
    bool running;
    atomic_bool has_begun; /* this member has written the first part of a request at some time */
    _Atomic enum kap_replog_side side;
    struct kap_reachability reach; /* of InfluxDB; only the thread uses it */
    kap_mutex lock;                /* all below */
    pthread_cond_t news;
    struct kap_buf written; /* hashes that the others are to know */
    int64_t late_ns;        /* the longest that one of these waited for InfluxDB */
    bool stopping, members_changed, holds;
};

static void write_now(void *ctx, const struct kap_influxdb_write *w)
{
    struct kap_standby_service *s = ctx;
    struct kap_error err;
    if (kap_influxdb_write(s->opts.influxdb, w, &err) != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "influxdb", "points are lost", kap_kv_s("err", err.msg),
                      kap_kv_i("points", w->points));
}

/* Whether no other member is going to write the points of the task. */
static bool is_left_to_us(void *ctx, struct kap_str task)
{
    const struct kap_standby_service *s = ctx;
    const struct kap_placement p = kap_cluster_placement(s->opts.cluster);
    const char *first = kap_placement_first(&p, task);
    return !first || kap_cluster_is_self(s->opts.cluster, kap_str(first));
}

/* --- what this member has written --- */

/* On a thread that sends to InfluxDB. */
static void on_end(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns)
{
    struct kap_standby_service *s = ctx;
    kap_lock(&s->lock);
    kap_standby_hashes(w, &s->written);
    s->late_ns = KAP_MAX(s->late_ns, kap_clock_mono(s->opts.clock) - ready_ns);
    pthread_cond_signal(&s->news);
    kap_unlock(&s->lock);
}

static void report(const struct kap_standby_service *s, struct kap_str hashes, int64_t late_ns)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(s->opts.peers, peers, KAP_COUNT(peers));
    for (size_t at = 0; at < hashes.n; at += REPORTED_BYTES) {
        Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
        call.kind = KAP__RPC__PEER_CALL__KIND__WRITTEN;
        call.late_ms = (uint64_t)(late_ns / KAP_MS);
        call.hashes.data = (uint8_t *)(uintptr_t)hashes.p + at;
        call.hashes.len = KAP_MIN(hashes.n - at, (size_t)REPORTED_BYTES);
        for (size_t i = 0; i < n; i++) {
            Kap__Rpc__PeerAnswer *answer = NULL;
            struct kap_error err; /* a member that does not receive it writes the points again */
            if (peers[i].lives && peers[i].linked &&
                kap_peers_call(s->opts.peers, peers[i].id, &call, CALL_NS, &answer, &err) == KAP_OK)
                kap__rpc__peer_answer__free_unpacked(answer, NULL);
        }
    }
}

static enum kap_status on_written(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                  struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_standby_service *s = ctx;
    kap_standby_written(s->held, kap_strn((const char *)call->hashes.data, call->hashes.len),
                        (int64_t)KAP_MIN(call->late_ms, (uint64_t)LATE_MS) * KAP_MS, kap_clock_mono(s->opts.clock));
    return KAP_OK;
}

/* --- the thread --- */

static bool has_had_network(struct kap_standby_service *s, struct kap_str cluster)
{
    const struct kap_reachability_rule caution = { .for_ns = KAP_HEARD_AGAIN_NS };
    return kap_influxdb_is_reached(s->opts.influxdb, cluster, CALL_NS) &&
           kap_reachability_wait(&s->reach, &caution, kap_clock_mono(s->opts.clock)) == 0;
}

static void review_doubted(struct kap_standby_service *s)
{
    KAP_AUTO_BUF struct kap_buf cluster = { 0 };
    if (s->side > KAP_REPLOG_HALF || !kap_standby_find_doubted(s->held, &cluster))
        return;
    const bool has_network = s->side == KAP_REPLOG_MAJORITY || has_had_network(s, kap_buf_str(&cluster));
    if (has_network && s->side <= KAP_REPLOG_HALF) /* The side may have changed during the ping. */
        kap_standby_trust_doubted(s->held);
}

static void *run(void *arg)
{
    struct kap_standby_service *s = arg;
    KAP_AUTO_BUF struct kap_buf hashes = { 0 };
    kap_lock(&s->lock);
    while (!s->stopping) {
        const struct kap_buf written = s->written;
        const bool changed = s->members_changed;
        const int64_t late_ns = s->late_ns;
        s->late_ns = 0;
        s->written = hashes;
        s->members_changed = s->holds = false;
        hashes = written;
        kap_unlock(&s->lock);
        report(s, kap_buf_str(&hashes), late_ns);
        kap_buf_reset(&hashes);
        review_doubted(s);
        const int64_t next_ns = kap_standby_tick(s->held, kap_clock_mono(s->opts.clock), changed ? is_left_to_us : NULL,
                                                 s);
        kap_lock(&s->lock);
        s->holds |= next_ns != INT64_MAX; /* something may have come since */
        while (!s->stopping && !s->holds && !s->written.n && !s->members_changed)
            kap_cond_wait(&s->news, &s->lock);
        if (!s->stopping && !s->members_changed)
            kap_cond_wait_for(&s->news, &s->lock, REPORT_NS); /* so that one message reports more points */
    }
    kap_unlock(&s->lock);
    return NULL;
}

/* --- public --- */

struct kap_standby_service *kap_standby_service_new(const struct kap_standby_service_options *opts)
{
    struct kap_standby_service *s = KAP_NEW(struct kap_standby_service);
    s->opts = *opts;
    kap_mutex_init(&s->lock, "once/standby");
    pthread_cond_init(&s->news, NULL);
    s->held = kap_standby_new(&(struct kap_standby_options){ .write = write_now, .ctx = s, .max_bytes = HELD_BYTES });
    kap_influxdb_on_end(opts->influxdb, on_end, s);
    kap_peers_serve(opts->peers, KAP__RPC__PEER_CALL__KIND__WRITTEN, on_written, s);
    s->running = kap_thread_start(&s->thread, "influxdb copies", run, s) == 0;
    return s;
}

void kap_standby_service_stop(struct kap_standby_service *s)
{
    if (!s || !s->running)
        return;
    kap_lock(&s->lock);
    s->stopping = true;
    pthread_cond_signal(&s->news);
    kap_unlock(&s->lock);
    kap_thread_join(s->thread);
    s->running = false;
    (void)kap_standby_tick(s->held, INT64_MAX, NULL, NULL);
}

void kap_standby_service_free(struct kap_standby_service *s)
{
    if (!s)
        return;
    kap_standby_free(s->held);
    kap_buf_done(&s->written);
    pthread_cond_destroy(&s->news);
    kap_mutex_destroy(&s->lock);
    kap_free(s);
}

/* Do several members produce these points, and another one writes them? */
static bool is_for_another(const struct kap_standby_service *s, struct kap_str task, bool single, bool *ret_shared)
{
    *ret_shared = false;
    if (!s->running || single)
        return false;
    const struct kap_placement p = kap_cluster_placement(s->opts.cluster);
    const char *first = kap_placement_first(&p, task);
    *ret_shared = kap_placement_copies(&p) > 1;
    return *ret_shared && first && !kap_cluster_is_self(s->opts.cluster, kap_str(first));
}

/* The node may have begun its request while this member was the one that writes. The queue keeps those lines until its end. */
static void end_request(struct kap_standby_service *s, const struct kap_influxdb_write *w)
{
    struct kap_influxdb_write end = *w;
    end.lines = KAP_STR("");
    end.points = 0;
    write_now(s, &end);
}

enum kap_status kap_standby_service_write(struct kap_standby_service *s, struct kap_str task, bool single,
                                          int64_t flush_ns, struct kap_influxdb_write *w, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    if (!single && kap_cluster_ends_tasks(s->opts.cluster)) { /* These points may lack the responses to requests. */
        w->lines = KAP_STR("");
        w->points = 0;
    }
    const bool is_doubted = s->running && !single && s->side != KAP_REPLOG_MAJORITY;
    const bool is_ours = !is_for_another(s, task, single, &w->shared);
    if ((is_ours && !is_doubted) || !kap_influxdb_name(s->opts.influxdb, w->cluster, &name)) {
        if (w->more)
            s->has_begun = true;
        return kap_influxdb_write(s->opts.influxdb, w, err);
    }
    if (!w->more && s->has_begun)
        end_request(s, w);
    w->cluster = kap_buf_str(&name);
    const int64_t now_ns = kap_clock_mono(s->opts.clock), until_ns = is_ours ? now_ns : now_ns + flush_ns + MARGIN_NS;
    if (w->lines.n && is_doubted)
        kap_standby_hold_doubted(s->held, task, w, until_ns, now_ns + s->opts.doubt_ns);
    else if (w->lines.n)
        kap_standby_hold(s->held, task, w, until_ns);
    kap_lock(&s->lock);
    if (!s->holds)
        pthread_cond_signal(&s->news);
    s->holds = true;
    kap_unlock(&s->lock);
    return KAP_OK;
}

void kap_standby_service_members_changed(struct kap_standby_service *s)
{
    kap_lock(&s->lock);
    s->members_changed = true;
    pthread_cond_signal(&s->news);
    kap_unlock(&s->lock);
}

/* While the thread holds points, it looks at the side by itself. */
void kap_standby_service_set_side(struct kap_standby_service *s, enum kap_replog_side side)
{
    s->side = side;
}

bool kap_standby_service_clear_request(struct kap_standby_service *s, const struct kap_http_request *req)
{
    static _Thread_local struct kap_reachability reach; /* A thread makes the requests to one destination. */
    const struct kap_reachability_rule caution = { .for_ns = KAP_HEARD_AGAIN_NS };
    /* The winner makes the requests of a side that gives way, whose tasks would wait for them before they stop. */
    for (; !(req->cancel && *req->cancel) && s->side != KAP_REPLOG_GIVES_WAY; kap_sleep(REPORT_NS)) {
        if (s->side == KAP_REPLOG_MAJORITY)
            return true;
        if (kap_clock_mono(s->opts.clock) - reach.at_ns >= REPORT_NS) {
            if (!kap_http_client_connect(req))
                return false;
            (void)kap_reachability_wait(&reach, &caution, kap_clock_mono(s->opts.clock));
        }
        if (reach.at_ns - reach.since_ns >= caution.for_ns && s->side != KAP_REPLOG_GIVES_WAY)
            return true;
    }
    return false;
}

void kap_standby_service_retract(struct kap_standby_service *s, struct kap_str task)
{
    const int64_t points = kap_standby_drop_doubted(s->held, task);
    if (points)
        kap_log(KAP_LOG_INFO, "influxdb", "points of the losing side of a partition are not written",
                kap_kv_n("task", task), kap_kv_i("points", points));
}

static bool is_task(void *wanted, struct kap_str task)
{
    return kap_str_eq(*(const struct kap_str *)wanted, task);
}

void kap_standby_service_gave_state(struct kap_standby_service *s, struct kap_str task)
{
    if (s->side == KAP_REPLOG_MAJORITY)
        kap_standby_trust_doubted(s->held);
    (void)kap_standby_tick(s->held, kap_clock_mono(s->opts.clock), is_task, &task);
    kap_influxdb_store(s->opts.influxdb);
}
