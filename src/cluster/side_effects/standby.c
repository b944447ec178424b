/* Makes a cluster write each point to InfluxDB once (standby.h). Points that another replica writes wait in a buffer,
 * as do doubted ones, which were computed without a majority during a partition. A timer reports the points that
 * this member has written to the others, and writes the buffered points that are due. */
#include "cluster/side_effects/standby.h"

#include "alerts/notify/dispatcher/reachability.h"
#include "base/daemon/timeouts.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"
#include "cluster/membership/http_client.h"
#include "net/influxdb/write_queue/queues.h"
#include "net/influxdb/write_queue/standby.h"

#include <stdatomic.h>

/* Time beyond the flush interval in which the other member makes its request, and reports it. */
#define MARGIN_NS (5000 * KAP_MS)
/* Each further replica waits this much longer than the one before it, whose report can arrive meanwhile. The
 * sum is limited, because reports are remembered for only a minute. */
#define TURN_NS (2000 * KAP_MS)
#define MAX_TURNS_NS (10 * TURN_NS)
/* Pause between the runs of the timer, and between checks whether an endpoint is reachable. */
#define REPORT_NS (200 * KAP_MS)
/* Timeout of a report, and of a ping of InfluxDB. */
#define CALL_NS (1000 * KAP_MS)
/* - BUFFER_BYTES: capacity of the buffer.
 * - REPORTED_BYTES: maximum size of the hashes in one report.
 * - LATE_MS: the longest delay of InfluxDB that is accepted from a report. */
enum { BUFFER_BYTES = 64 << 20, REPORTED_BYTES = 512 << 10, LATE_MS = 600000 };

struct kap_standby_service {
    struct kap_standby_service_options opts;
    /* The points that wait for a report or are doubted. The buffer has its own lock. */
    struct kap_standby *buffer;
    struct kap_timer timer;
    bool is_running;
    /* This member has at some time written the first part of a request that has several. */
    atomic_bool has_begun_request;
    _Atomic enum kap_replog_side side;
    /* Since when InfluxDB has been reachable. Only the timer uses it. */
    struct kap_reachability reachability;
    /* Guards all following fields. */
    kap_mutex lock;
    /* Hashes of the points that were written, and have not been reported yet. */
    struct kap_buf written;
    /* The longest time that one of these points has waited for InfluxDB. */
    int64_t late_ns;
    /* The members have changed since the timer's last run. */
    bool members_changed;
};

static void write_now(void *ctx, const struct kap_influxdb_write *w)
{
    struct kap_standby_service *s = ctx;
    struct kap_error err;
    if (kap_influxdb_write(s->opts.influxdb, w, &err) != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "influxdb", "points are lost", kap_kv_s("err", err.msg),
                      kap_kv_i("points", w->points));
}

/* Returns true if no other member is going to write the points of the task. */
static bool is_written_here(void *ctx, struct kap_str task)
{
    const struct kap_standby_service *s = ctx;
    const struct kap_placement p = kap_cluster_get_placement(s->opts.cluster);
    const char *first = kap_placement_first_replica(&p, task);
    return !first || kap_cluster_is_self(s->opts.cluster, kap_str(first));
}

/* --- Reports of written points --- */

/* Collects the hashes of points for which InfluxDB has given its final response. Runs on a thread that sends to
 * InfluxDB. */
static void on_write_ended(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns)
{
    struct kap_standby_service *s = ctx;
    kap_lock(&s->lock);
    /* The first write waits a moment, so that one message reports more points. */
    kap_timer_within(&s->timer, s->written.n ? 0 : REPORT_NS);
    kap_standby_hash_lines(w, &s->written);
    s->late_ns = KAP_MAX(s->late_ns, kap_clock_mono(s->opts.clock) - ready_ns);
    kap_unlock(&s->lock);
}

/* Sends the hashes to all reachable members. */
static void report_written(const struct kap_standby_service *s, struct kap_str hashes, int64_t late_ns)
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
            Kap__Rpc__PeerAnswer *response = NULL;
            struct kap_error err; /* Errors are ignored: a member that misses a report writes the points again. */
            if (peers[i].is_alive && peers[i].is_linked &&
                kap_peers_call(s->opts.peers, peers[i].id, &call, CALL_NS, &response, &err) == KAP_OK)
                kap__rpc__peer_answer__free_unpacked(response, NULL);
        }
    }
}

/* The RPC handler that receives the report of another member. */
static enum kap_status handle_report(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                     struct kap_arena *arena, Kap__Rpc__PeerAnswer *response, struct kap_error *err)
{
    struct kap_standby_service *s = ctx;
    kap_standby_add_report(s->buffer, kap_strn((const char *)call->hashes.data, call->hashes.len),
                           (int64_t)KAP_MIN(call->late_ms, (uint64_t)LATE_MS) * KAP_MS, kap_clock_mono(s->opts.clock));
    return KAP_OK;
}

/* --- The timer --- */

/* Pings that InfluxDB, and returns true if it has been reachable for as long as it takes to get contact with the other
 * members. */
static bool has_had_network(struct kap_standby_service *s, struct kap_str cluster)
{
    const struct kap_reachability_rule rule = { .for_ns = KAP_HEARD_AGAIN_NS };
    return kap_influxdb_is_reachable(s->opts.influxdb, cluster, CALL_NS) &&
           kap_reachability_wait(&s->reachability, &rule, kap_clock_mono(s->opts.clock)) == 0;
}

/* Releases the doubted points if this member's side is the majority, or is half of the cluster and has a working
 * network. */
static void check_doubted_points(struct kap_standby_service *s)
{
    KAP_AUTO_BUF struct kap_buf cluster = { 0 };
    if (s->side > KAP_REPLOG_HALF || !kap_standby_find_doubted(s->buffer, &cluster))
        return;
    const bool has_network = s->side == KAP_REPLOG_MAJORITY || has_had_network(s, kap_buf_str(&cluster));
    if (has_network && s->side <= KAP_REPLOG_HALF) /* The side may have changed during the ping. */
        kap_standby_trust_doubted(s->buffer);
}

/* The callback of the timer. It runs again and again while the buffer has points. */
static int64_t report_and_write(void *service)
{
    struct kap_standby_service *s = service;
    kap_lock(&s->lock);
    KAP_AUTO_BUF struct kap_buf hashes = s->written;
    const bool have_members_changed = s->members_changed;
    const int64_t late_ns = s->late_ns;
    s->written = (struct kap_buf){ 0 };
    s->members_changed = false;
    s->late_ns = 0;
    kap_unlock(&s->lock);
    report_written(s, kap_buf_str(&hashes), late_ns);
    check_doubted_points(s);
    const int64_t next_ns = kap_standby_tick(s->buffer, kap_clock_mono(s->opts.clock),
                                             have_members_changed ? is_written_here : NULL, s);
    return next_ns == INT64_MAX ? KAP_TIMER_IDLE : REPORT_NS;
}

/* --- Public functions --- */

struct kap_standby_service *kap_standby_service_new(const struct kap_standby_service_options *opts)
{
    struct kap_standby_service *s = KAP_NEW(struct kap_standby_service);
    s->opts = *opts;
    kap_mutex_init(&s->lock, "once/standby");
    s->buffer = kap_standby_new(
        &(struct kap_standby_options){ .write = write_now, .ctx = s, .max_bytes = BUFFER_BYTES });
    kap_influxdb_on_write_end(opts->influxdb, on_write_ended, s);
    kap_peers_serve(opts->peers, KAP__RPC__PEER_CALL__KIND__WRITTEN, handle_report, s);
    kap_timer_start(&s->timer, "influxdb copies", report_and_write, s, 0);
    s->is_running = true;
    return s;
}

void kap_standby_service_stop(struct kap_standby_service *s)
{
    if (!s || !s->is_running)
        return;
    (void)kap_timer_stop(&s->timer);
    s->is_running = false;
    (void)kap_standby_tick(s->buffer, INT64_MAX, NULL, NULL);
}

void kap_standby_service_free(struct kap_standby_service *s)
{
    if (!s)
        return;
    kap_standby_free(s->buffer);
    kap_buf_done(&s->written);
    kap_mutex_destroy(&s->lock);
    kap_free(s);
}

/* Returns how many members are to write the points of the task before this one does. Sets `*ret_shared` if several
 * members produce them. */
static size_t count_earlier_writers(const struct kap_standby_service *s, struct kap_str task, bool is_single,
                                    bool *ret_shared)
{
    *ret_shared = false;
    if (!s->is_running || is_single)
        return 0;
    const struct kap_placement p = kap_cluster_get_placement(s->opts.cluster);
    const size_t nreplicas = kap_placement_count_replicas(&p);
    uint32_t order[KAP_MEMBERS_MAX];
    size_t earlier = 0;
    (void)kap_placement_rank(&p, task, order);
    *ret_shared = nreplicas > 1;
    while (*ret_shared && earlier < nreplicas &&
           !kap_cluster_is_self(s->opts.cluster, kap_str(p.members[order[earlier]])))
        earlier++;
    return earlier;
}

/* Ends a request in the queue for InfluxDB, without adding lines. The node may have begun the request while this member
 * was the one that writes, and the queue keeps those lines until the request ends. */
static void end_request(struct kap_standby_service *s, const struct kap_influxdb_write *w)
{
    struct kap_influxdb_write end = *w;
    end.lines = KAP_STR("");
    end.points = 0;
    write_now(s, &end);
}

enum kap_status kap_standby_service_write(struct kap_standby_service *s, struct kap_str task, bool is_single,
                                          int64_t flush_ns, struct kap_influxdb_write *w, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    /* This member was removed, and its former cluster writes these points. Here they may lack the responses to
     * requests. */
    if (!is_single && kap_cluster_is_disabling_tasks(s->opts.cluster)) {
        w->lines = KAP_STR("");
        w->points = 0;
    }
    const bool is_doubted = s->is_running && !is_single && s->side != KAP_REPLOG_MAJORITY;
    const size_t earlier = count_earlier_writers(s, task, is_single, &w->is_shared);
    if ((!earlier && !is_doubted) || !kap_influxdb_resolve_name(s->opts.influxdb, w->cluster, &name)) {
        if (w->has_more)
            s->has_begun_request = true;
        return kap_influxdb_write(s->opts.influxdb, w, err);
    }
    if (!w->has_more && s->has_begun_request)
        end_request(s, w);
    w->cluster = kap_buf_str(&name);
    const int64_t now_ns = kap_clock_mono(s->opts.clock);
    const int64_t turns_ns = KAP_MIN(((int64_t)earlier - 1) * TURN_NS, MAX_TURNS_NS);
    const int64_t until_ns = earlier ? now_ns + flush_ns + MARGIN_NS + turns_ns : now_ns;
    if (w->lines.n && is_doubted)
        kap_standby_buffer_doubted(s->buffer, task, w, until_ns, now_ns + s->opts.doubt_ns);
    else if (w->lines.n)
        kap_standby_buffer(s->buffer, task, w, until_ns);
    kap_timer_within(&s->timer, REPORT_NS);
    return KAP_OK;
}

void kap_standby_service_members_changed(struct kap_standby_service *s)
{
    kap_lock(&s->lock);
    s->members_changed = true;
    kap_unlock(&s->lock);
    kap_timer_within(&s->timer, 0);
}

/* The thread need not be woken: while it has buffered points, it checks the side periodically. */
void kap_standby_service_set_side(struct kap_standby_service *s, enum kap_replog_side side)
{
    s->side = side;
}

bool kap_standby_service_admit_request(struct kap_standby_service *s, const struct kap_http_request *req)
{
    static _Thread_local struct kap_reachability reachability; /* Each thread makes the requests to one destination. */
    const struct kap_reachability_rule rule = { .for_ns = KAP_HEARD_AGAIN_NS };
    /* A side that has lost a partition sends nothing. The winning side makes these requests, and the local tasks would
     * wait for them before they stop. */
    for (; !(req->cancel && *req->cancel) && s->side != KAP_REPLOG_LOSING; kap_sleep(REPORT_NS)) {
        if (s->side == KAP_REPLOG_MAJORITY)
            return true;
        if (kap_clock_mono(s->opts.clock) - reachability.latest_ns >= REPORT_NS) {
            if (!kap_http_client_can_connect(req))
                return false;
            (void)kap_reachability_wait(&reachability, &rule, kap_clock_mono(s->opts.clock));
        }
        if (reachability.latest_ns - reachability.since_ns >= rule.for_ns && s->side != KAP_REPLOG_LOSING)
            return true;
    }
    return false;
}

void kap_standby_service_retract(struct kap_standby_service *s, struct kap_str task)
{
    const int64_t points = kap_standby_drop_doubted(s->buffer, task);
    if (points)
        kap_log(KAP_LOG_INFO, "influxdb", "points of the losing side of a partition are not written",
                kap_kv_n("task", task), kap_kv_i("points", points));
}

static bool is_task(void *wanted, struct kap_str task)
{
    return kap_str_eq(*(const struct kap_str *)wanted, task);
}

void kap_standby_service_flush_task(struct kap_standby_service *s, struct kap_str task)
{
    if (s->side == KAP_REPLOG_MAJORITY)
        kap_standby_trust_doubted(s->buffer);
    (void)kap_standby_tick(s->buffer, kap_clock_mono(s->opts.clock), is_task, &task);
    kap_influxdb_store_queues(s->opts.influxdb);
}
