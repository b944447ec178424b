/* Implements process.h. The pointers to the loop, the driver of the replicated log and the history, which the alert
 * service gets as options, all point to the struct process. */
#include "process.h"

#include "alerts/incidents/incidents.h"
#include "alerts/state/events/changes.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "protocol/replicated_log/input.h"

struct posted_call {
    kap_loop_fn fn;
    void *arg;
};

struct process {
    struct process_options options;
    struct kap_identity identity;
    struct kap_alerts *alerts;
    struct kap_replog *replog;
    struct kap_replog_hooks hooks;
    struct kap_incidents *incidents;
    struct posted_call *posted;
    size_t nposted, posted_cap;
    /* The time at which the log or the alert service has work. */
    int64_t due_ns;
    /* The member has joined a view, and has yet to report that it has resubmitted its points. */
    bool has_joined;
    bool is_killed;
};

/* The source of kap_random_system_seed(). */
static struct kap_random *seeds;

uint64_t kap_random_system_seed(void)
{
    return seeds ? kap_random_u64(seeds) : 1;
}

/* --- Threads and timers, which never run --- */

int kap_thread_start(pthread_t *ret, const char *name, void *(*fn)(void *arg), void *arg)
{
    return 0;
}

void kap_thread_join(pthread_t thread)
{
}

void kap_timer_within(struct kap_timer *t, int64_t ns)
{
}

int uv_timer_init(uv_loop_t *loop, uv_timer_t *timer)
{
    return 0;
}

void uv_close(uv_handle_t *handle, uv_close_cb on_closed)
{
}

/* --- The control loop --- */

uv_loop_t *kap_loop_uv(struct kap_loop *l)
{
    return NULL;
}

bool kap_loop_post(struct kap_loop *l, kap_loop_fn fn, void *arg)
{
    struct process *p = (struct process *)l;
    KAP_GROW(p->posted, p->posted_cap, p->nposted + 1);
    p->posted[p->nposted++] = (struct posted_call){ fn, arg };
    return true;
}

static void run_posted_calls(struct process *p)
{
    for (size_t i = 0; i < p->nposted; i++)
        p->posted[i].fn(p->posted[i].arg);
    p->nposted = 0;
}

/* --- The history, of which only the incidents are kept --- */

struct kap_incidents *kap_history_incidents(struct kap_history *h)
{
    return ((struct process *)h)->incidents;
}

void kap_history_add_change(struct kap_history *h, const struct kap_listed_alert *a, bool silenced, bool stored)
{
    if (a->ntopics)
        (void)kap_incidents_note(kap_history_incidents(h), a);
}

bool kap_history_is_watched(struct kap_history *h)
{
    return false;
}

void kap_history_add_attempt(struct kap_history *h, const struct kap_dispatch_attempt *t)
{
}

/* --- The driver of the replicated log --- */

static void send_message(void *ctx, struct kap_str member, struct kap_str bytes)
{
    const struct process *p = ctx;
    if (!p->is_killed)
        sim_send(p->options.network.sim, p->options.node, member.p[1] - '0', 0, bytes);
}

static void trace_notice(void *alerts, const struct kap_replog_notice *n)
{
    const struct process *p = (struct process *)((struct kap_alerts *)alerts)->opts.loop;
    const char *what = n->kind == KAP_REPLOG_LEADS ? "leads" : n->kind == KAP_REPLOG_FOLLOWS ? "follows" : "is out";
    sim_trace(p->options.network.sim, "m%d %s %.*s", p->options.node, what, KAP_STR_ARG(n->member));
}

static void ignore_entry(void *ctx, const struct kap_replog_entry *e)
{
}

static void note_step(void *ctx, enum kap_replog_step step)
{
    ((struct process *)ctx)->has_joined = step == KAP_REPLOG_JOINED;
}

/* All members get all points, so the winner of a partition can compute each event of the losing side. */
static kap_position get_first_evaluated(void *ctx)
{
    return 1;
}

static kap_position get_first_resubmitted(void *ctx, size_t outside, int64_t partitioned_ns)
{
    return 1;
}

struct kap_replog *kap_replog_driver_open(struct kap_replog_driver *d, const struct kap_replog_io *io,
                                          const struct kap_replog_hooks *hooks)
{
    struct process *p = (struct process *)d;
    const struct kap_replog_config config = { .self = kap_str(p->identity.server_id),
                                              .clock = sim_clock(p->options.network.sim, p->options.node),
                                              .seed = kap_random_system_seed(),
                                              .persist_states = true };
    struct kap_replog_io callbacks = *io;
    callbacks.send = send_message;
    callbacks.send_ctx = p;
    callbacks.notice = trace_notice;
    p->hooks = *hooks;
    p->replog = kap_replog_new(&config, &callbacks);
    kap_replog_set_reader(p->replog, &(struct kap_replog_reader){ .on_entry = ignore_entry,
                                                                  .on_step = note_step,
                                                                  .ctx = p,
                                                                  .evaluates_after = get_first_evaluated,
                                                                  .resubmits_after = get_first_resubmitted });
    return p->replog;
}

void kap_replog_driver_schedule_run(struct kap_replog_driver *d)
{
    ((struct process *)d)->due_ns = 0;
}

/* Does what run_due_work() of cluster/log/driver.c does. */
static void run_log(struct process *p, int64_t now_ns)
{
    const bool is_tick_due = kap_replog_deadline(p->replog) <= now_ns;
    if (p->due_ns > now_ns && !is_tick_due)
        return;
    p->due_ns = INT64_MAX;
    if (p->has_joined)
        kap_replog_end_resubmission(p->replog);
    p->has_joined = false;
    if (is_tick_due)
        kap_replog_tick(p->replog);
    const int64_t next_ns = p->hooks.after_run(p->hooks.ctx, now_ns, is_tick_due);
    p->due_ns = KAP_MIN(p->due_ns, next_ns);
}

/* --- The process --- */

struct process *process_new(const struct process_options *options)
{
    struct process *p = KAP_NEW(struct process);
    p->options = *options;
    p->incidents = kap_incidents_new();
    snprintf(p->identity.server_id, sizeof p->identity.server_id, "m%d", options->node);
    seeds = &options->network.sim->random;
    disk_mount(options->disk);
    p->alerts = kap_alerts_new(&(struct kap_alerts_options){ .loop = (struct kap_loop *)p,
                                                             .clock = sim_clock(options->network.sim, options->node),
                                                             .config = options->config,
                                                             .identity = &p->identity,
                                                             .data_dir = "/nonexistent",
                                                             .hostname = kap_str(p->identity.server_id),
                                                             .history = (struct kap_history *)p,
                                                             .replog_driver = (struct kap_replog_driver *)p });
    struct kap_error err;
    if (kap_alerts_open(p->alerts, &err) != KAP_OK)
        kap_abort("%s", err.msg);
    kap_alerts_start(p->alerts, NULL);
    seeds = NULL;
    return p;
}

void process_kill(struct process *p)
{
    p->is_killed = true;
    disk_unmount(p->options.disk);
    kap_alerts_close(p->alerts);
    run_posted_calls(p);
    kap_replog_free(p->replog);
    kap_alerts_free(p->alerts);
    kap_incidents_free(p->incidents);
    kap_free(p->posted);
    kap_free(p);
}

struct kap_alerts *process_get_alerts(struct process *p)
{
    return p->alerts;
}

void process_receive(struct process *p, int from, struct kap_str bytes)
{
    const char id[] = { 'm', (char)('0' + from), '\0' };
    p->hooks.before_message(p->hooks.ctx);
    kap_replog_receive(p->replog, kap_str(id), bytes);
    p->due_ns = 0;
}

void process_run(struct process *p)
{
    struct sim *sim = p->options.network.sim;
    run_posted_calls(p);
    run_log(p, sim->now_ns);
    kap_alert_changes_flush(p->alerts->changes);
    const int64_t http_ns = http_run_dispatcher(p->alerts->dispatch, &p->options.network);
    const int64_t log_ns = KAP_MIN(p->due_ns, kap_replog_deadline(p->replog));
    const int64_t wake_ns = p->nposted || http_is_woken(p->alerts->dispatch) ? 0 : KAP_MIN(http_ns, log_ns);
    sim_wake_at(sim, p->options.node, KAP_MAX(wake_ns, sim->now_ns + 100 * KAP_US));
}
