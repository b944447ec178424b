/* Connects the replicated log to the network, the clock and the server's log. driver.h documents the functions. */
#include "cluster/log/driver.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/threads/wakeups.h"
#include "base/time/duration.h"
#include "protocol/replicated_log/health.h"
#include "storage/stall.h"

#include <assert.h>

/* Shortest interval at which the log and the rest of the server exchange what they know about health. */
#define HEALTH_INTERVAL_NS (50 * KAP_MS)

struct kap_replog_driver {
    struct kap_replog_driver_options opts;
    struct kap_replog *replog;
    struct kap_replog_hooks hooks;
    /* The connections to the other members. It is NULL until kap_replog_driver_start(). */
    struct kap_cluster *cluster;
    /* The log's count of views when the cluster was last given the current view, or 0 outside of a view. */
    uint64_t shown_views;
    /* When exchange_health() last ran, by the monotonic clock. */
    int64_t health_exchanged_ns;
    /* The result of kap_replog_driver_is_leader_impaired(). */
    _Atomic bool is_leader_impaired;
    /* Fires when the next run is due. */
    uv_timer_t timer;
    /* A call of run_due_work() is posted to the loop. */
    bool is_run_scheduled;
    bool is_closed;
};

/* --- Callbacks of the log --- */

static void send_message(void *ctx, struct kap_str member, struct kap_str bytes)
{
    const struct kap_replog_driver *d = ctx;
    if (d->cluster)
        kap_cluster_send(d->cluster, member, bytes);
}

/* Writes a report of the replicated log to the server's log, with a rate limit for each kind. */
static void log_notice(void *ctx, const struct kap_replog_notice *n)
{
    static const struct {
        enum kap_log_level level;
        const char *text;
    } texts[] = {
        [KAP_REPLOG_LEADS] = { KAP_LOG_INFO, "this member delivers the cluster's alerts" },
        [KAP_REPLOG_FOLLOWS] = { KAP_LOG_INFO, "another member delivers the cluster's alerts" },
        [KAP_REPLOG_LEFT_OUT] = { KAP_LOG_INFO, "this member joins the alert delivery again" },
        [KAP_REPLOG_BAD_MESSAGE] = { KAP_LOG_WARN, "invalid message about alert events" },
        [KAP_REPLOG_HANDS_OVER] = { KAP_LOG_WARN, "this member is impaired, and hands the lead to another one" },
        [KAP_REPLOG_STANDS_BACK] = { KAP_LOG_WARN, "this member stands back, as others work without it" },
        [KAP_REPLOG_CONGESTED] = { KAP_LOG_WARN, "the link to a member is too slow, so this one works without it" },
    };
    static struct kap_log_limit limits[KAP_COUNT(texts)];
    kap_log_limited(&limits[n->kind], texts[n->kind].level, "alert", texts[n->kind].text, kap_kv_n("member", n->member),
                    kap_kv_s("detail", n->text));
}

/* --- Running the log --- */

/* Passes the members of a new view to the cluster, which shows them in the API. */
static void publish_view(struct kap_replog_driver *d)
{
    struct kap_str ids[KAP_MEMBERS_MAX];
    /* Views are counted, as two views may have the same number. */
    const uint64_t views = kap_replog_view(d->replog, ids, 1) ? kap_replog_stats(d->replog).views : 0;
    if (views == d->shown_views)
        return;
    d->shown_views = views;
    kap_cluster_set_alert_members(d->cluster, ids, kap_replog_view(d->replog, ids, KAP_COUNT(ids)));
}

static void receive_beacon(void *driver, struct kap_str member, struct kap_str bytes)
{
    struct kap_replog_driver *d = driver;
    kap_replog_receive_beacon(d->replog, member, bytes);
    kap_replog_driver_schedule_run(d);
}

/* Gives the log this member's impairments, and the cluster the log's beacon and findings. In a cluster the log ticks
 * ten times a second, so this needs no timer. */
static void exchange_health(struct kap_replog_driver *d, int64_t now_ns)
{
    struct kap_unwell_member unwell[KAP_MEMBERS_MAX + 1];
    /* This is not delayed, as the run may be the last one of a member that is left alone. */
    kap_cluster_set_unwell_members(d->cluster, unwell, kap_replog_list_unwell(d->replog, unwell));
    if (now_ns - d->health_exchanged_ns < HEALTH_INTERVAL_NS)
        return;
    d->health_exchanged_ns = now_ns;
    const bool can_read = !d->opts.can_read_inputs || d->opts.can_read_inputs(d->opts.ctx);
    kap_replog_set_impairments(d->replog,
                               (can_read ? 0 : KAP_IMPAIRED_INPUT) | (kap_disk_is_stalled() ? KAP_IMPAIRED_DISK : 0));
    d->is_leader_impaired = kap_replog_get_leader_impairments(d->replog) != 0;
    kap_cluster_set_beacon(d->cluster, kap_replog_get_beacon(d->replog));
}

bool kap_replog_driver_is_leader_impaired(const struct kap_replog_driver *d)
{
    return d->is_leader_impaired;
}

static void on_timer(uv_timer_t *timer)
{
    kap_replog_driver_schedule_run(timer->data);
}

/* Does all work that is due in the log and its client, and sets the timer for the next deadline. */
static void run_due_work(void *driver)
{
    struct kap_replog_driver *d = driver;
    d->is_run_scheduled = false;
    if (d->is_closed || !d->cluster)
        return;
    const int64_t now_ns = kap_clock_mono(d->opts.clock);
    const bool is_tick_due = kap_replog_deadline(d->replog) <= now_ns;
    kap_wakeups_hold();
    if (is_tick_due)
        kap_replog_tick(d->replog);
    kap_wakeups_release();
    const int64_t client_deadline_ns = d->hooks.after_run(d->hooks.ctx, now_ns, is_tick_due);
    publish_view(d);
    exchange_health(d, now_ns);
    const int64_t deadline_ns = KAP_MIN(kap_replog_deadline(d->replog), client_deadline_ns);
    if (deadline_ns == INT64_MAX) {
        uv_timer_stop(&d->timer);
        return;
    }
    const int64_t wait_ms = deadline_ns <= now_ns ? 0 : (deadline_ns - now_ns) / KAP_MS + 1;
    uv_timer_start(&d->timer, on_timer, (uint64_t)wait_ms, 0);
}

void kap_replog_driver_schedule_run(struct kap_replog_driver *d)
{
    if (d->is_run_scheduled || d->is_closed)
        return;
    d->is_run_scheduled = true;
    kap_loop_post(d->opts.loop, run_due_work, d);
}

struct kap_replog *kap_replog_driver_get_log(struct kap_replog_driver *d)
{
    assert(d->replog);
    return d->replog;
}

void kap_replog_driver_set_members(struct kap_replog_driver *d, const struct kap_member_life *members, size_t n)
{
    kap_replog_set_members(d->replog, members, n);
    kap_replog_driver_schedule_run(d);
}

void kap_replog_driver_receive_message(struct kap_replog_driver *d, struct kap_str member, struct kap_str bytes)
{
    d->hooks.before_message(d->hooks.ctx);
    kap_wakeups_hold();
    kap_replog_receive(d->replog, member, bytes);
    kap_wakeups_release();
    kap_replog_driver_schedule_run(d);
}

/* --- Start and stop --- */

struct kap_replog_driver *kap_replog_driver_new(const struct kap_replog_driver_options *opts)
{
    struct kap_replog_driver *d = KAP_NEW(struct kap_replog_driver);
    d->opts = *opts;
    uv_timer_init(kap_loop_uv(opts->loop), &d->timer);
    d->timer.data = d;
    return d;
}

struct kap_replog *kap_replog_driver_open(struct kap_replog_driver *d, const struct kap_replog_io *io,
                                          const struct kap_replog_hooks *hooks)
{
    assert(!d->replog);
    const struct kap_config_alert *alert = kap_config_section(d->opts.config, "alert");
    const struct kap_replog_config config = { .self = kap_str(d->opts.identity->server_id),
                                              .clock = d->opts.clock,
                                              .seed = kap_random_system_seed(),
                                              .redundancy = alert->redundancy > 0 ? (size_t)alert->redundancy : 0,
                                              .delay_ns = alert->delay_per_member_ns,
                                              .forget_ns = alert->forget_after_ns,
                                              .persist_states = alert->persist_topics };
    struct kap_replog_io callbacks = *io;
    callbacks.send = send_message;
    callbacks.send_ctx = d;
    callbacks.notice = log_notice;
    d->hooks = *hooks;
    d->replog = kap_replog_new(&config, &callbacks);
    return d->replog;
}

void kap_replog_driver_start(struct kap_replog_driver *d, struct kap_cluster *cluster)
{
    assert(d->replog && !d->cluster);
    d->cluster = cluster;
    kap_cluster_on_beacon(cluster, receive_beacon, d);
    kap_replog_driver_schedule_run(d);
}

void kap_replog_driver_close(struct kap_replog_driver *d)
{
    assert(!d->is_closed);
    d->is_closed = true;
    uv_close((uv_handle_t *)&d->timer, NULL);
}

void kap_replog_driver_free(struct kap_replog_driver *d)
{
    if (!d)
        return;
    kap_replog_free(d->replog);
    kap_free(d);
}
