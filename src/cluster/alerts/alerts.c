/* Start and stop of the alert service, which carries alert events from the tasks to the handlers, and its main cycle.
 * After each run of the replicated log (cluster/log), alerts_run_due_work() runs the alert table on the control
 * loop, and passes the resulting deliveries to the dispatcher, which sends them. This file also deletes the alert state
 * of finished tasks. alerts.h, alerts_api.h and alerts_impl.h document the exported functions.
 *
 * The outbox keeps undelivered events on disk. A view is the set of members that reach each other and share one
 * replicated log. A drain passes this member's deliveries to the others before it stops or is removed. A run of a task
 * lasts from its enabling or a change to the next change, and is identified by its start time. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/notify/dispatcher/burst.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/topics/topics_collected.h"
#include "alerts/state/topics/topics_runs.h"
#include "base/time/duration.h"
#include "base/memory/prefetch.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "cluster/alerts/dead_letters.h"
#include "alerts/handlers/handlers.h"
#include "storage/alert_db.h"
#include "tasks/task.h"
#include <assert.h>
#include <pthread.h>

bool alerts_is_removed(const struct kap_alerts *a)
{
    return a->cluster && kap_cluster_is_removed(a->cluster);
}

void kap_alerts_schedule_work(struct kap_alerts *a)
{
    kap_replog_driver_schedule_run(a->opts.replog_driver);
}

/* --- Stored states, and the callbacks of the topics --- */

void kap_alerts_pack_state(const struct kap_event *last, struct kap_buf *ret)
{
    KAP_AUTO_BUF struct kap_buf event = { 0 };
    kap_event_pack_row(last, &event);
    kap_alerts_wrap_row(kap_buf_str(&event), ret);
}

void kap_alerts_wrap_row(struct kap_str packed, struct kap_buf *out)
{
    const uint64_t hash = kap_str_hash(packed);
    kap_buf_addn(out, &hash, sizeof hash);
    kap_buf_add(out, packed);
}

struct kap_str kap_alerts_unwrap_row(struct kap_str state)
{
    return state.n > sizeof(uint64_t) ? kap_strn(state.p + sizeof(uint64_t), state.n - sizeof(uint64_t)) : KAP_STR("");
}

void alerts_topic_drop(void *ctx, struct kap_str topic)
{
    kap_topics_delete(((const struct kap_alerts *)ctx)->topics, topic);
}

/* Deletes the state of an event ID that has not changed for a long time from the replicated log and the outbox. */
static void on_forgotten(void *ctx, struct kap_str topic, struct kap_str id)
{
    struct kap_alerts *a = ctx;
    kap_replog_forget(a->replog, topic, id);
    if (a->db)
        kap_alert_db_drop_state(a->db, topic, id);
}

/* Frees what the dispatcher and the history keep about a handler whose task was removed. */
static void forget_handler(void *ctx, struct kap_str topic, struct kap_str id)
{
    struct kap_alerts *a = ctx;
    kap_dispatch_forget(a->dispatch, topic, id);
    kap_history_forget_handler(a->opts.history, topic, id);
}

/* Reports a loaded alert that ended too long ago to be listed. The outbox is being read at this time, so the history
 * gets the alert through its queue, as a change without a topic. */
static void on_past_alert(void *ctx, const struct kap_event *ev)
{
    const struct kap_alert_change c = { .alert = { .task = kap_sym_str(kap_sym(ev->task)), .time_ns = ev->time_ns },
                                        .is_stored = true };
    kap_alert_changes_add(((struct kap_alerts *)ctx)->changes, &c);
}

static bool is_all_delivered(void *ctx)
{
    const struct kap_replog_stats stats = kap_replog_stats(((const struct kap_alerts *)ctx)->replog);
    return stats.pending + stats.proposals + stats.busy == 0;
}

static void on_topic_deleted(void *ctx, struct kap_str topic)
{
    struct kap_alerts *a = ctx;
    kap_replog_drop_topic(a->replog, topic);
    kap_alerts_schedule_work(a);
}

/* --- The dispatcher --- */

/* Releases the outcomes of deliveries in `processed`, after they were confirmed to the dispatcher. */
static void release_processed(struct kap_alerts *a)
{
    for (size_t i = 0; i < a->nprocessed; i++) {
        kap_event_unref(a->processed[i].ev);
        kap_free((void *)(uintptr_t)a->processed[i].error);
    }
    a->nprocessed = 0;
}

void alerts_dispatch_all(struct kap_alerts *a)
{
    if (a->dispatch && a->nannouncements)
        kap_dispatch_announce(a->dispatch, a->announcements, a->nannouncements);
    if (a->nannouncements)
        kap_arena_reset(a->names);
    a->nannouncements = 0;
    if (a->dispatch && (a->ndeliveries || a->nprocessed))
        kap_dispatch_send_all(a->dispatch, a->deliveries, a->ndeliveries, a->processed, a->nprocessed);
    for (size_t i = 0; i < a->ndeliveries; i++)
        kap_event_unref(a->deliveries[i].ev);
    a->ndeliveries = 0;
    release_processed(a);
}

/* --- Tasks and handlers --- */

struct forget_call {
    struct kap_alerts *a;
    struct kap_str task;
    int64_t last_run_ns;
    bool awaits_leader; /* Result: another member leads, so the caller has to wait for the deletion. */
};

static bool follows_leader(const struct kap_alerts *a)
{
    struct kap_str leader;
    return !kap_replog_may_decide(a->replog) && kap_replog_view(a->replog, &leader, 1) > 0;
}

static void forget_on_loop(void *arg)
{
    struct forget_call *c = arg;
    alerts_read_all(c->a); /* Submit the task's remaining events before its alerts are deleted. */
    kap_topics_forget_task(c->a->topics, c->task, c->last_run_ns);
    c->awaits_leader = follows_leader(c->a);
}

void kap_alerts_forget_task(struct kap_alerts *a, struct kap_str task, int64_t last_run_ns)
{
    struct forget_call call = { .a = a, .task = task, .last_run_ns = last_run_ns };
    if (kap_loop_call(a->opts.loop, forget_on_loop, &call) && call.awaits_leader)
        (void)kap_alerts_await_commands(a);
}

/* Returns a time that separates the task's finished runs from later ones, or 0 if it is not known. It comes from the
 * definition and not from the clock, because another member may have begun a run that this member does not know yet. */
static int64_t find_last_finished_run(struct kap_tasks *tasks, struct kap_str task)
{
    struct kap_task_copy copy;
    struct kap_error err;
    int64_t disabled_run_ns = 0;
    if (kap_tasks_enabled_run(tasks, task) == 0 && kap_task_copy(tasks, task, &copy, &err) == KAP_OK) {
        disabled_run_ns = copy.run_ns;
        kap_task_copy_done(&copy);
    }
    /* The task may have been enabled before the copy was made. */
    const int64_t enabled_run_ns = kap_tasks_enabled_run(tasks, task);
    return enabled_run_ns ? enabled_run_ns - 1 : disabled_run_ns;
}

struct forget_runs_call {
    struct kap_alerts *a;
    struct kap_str topic, task;
    enum kap_topic_use use;
    bool awaits_leader; /* Result: another member leads, so the caller has to wait for the deletion. */
};

static void forget_runs_on_loop(void *arg)
{
    struct forget_runs_call *c = arg;
    struct kap_alerts *a = c->a;
    if (a->is_closed || !a->tasks)
        return;
    alerts_read_all(a); /* Submit the run's remaining events before its rows are deleted. */
    const int64_t last_run_ns = c->use == KAP_TOPIC_CLOSED_ALONE ? INT64_MAX
                                                                 : find_last_finished_run(a->tasks, c->task);
    const bool has_asked = last_run_ns && kap_topics_forget_runs(a->topics, c->topic, c->task, last_run_ns);
    c->awaits_leader = has_asked && c->use == KAP_TOPIC_OPENS && follows_leader(a);
}

void kap_alerts_forget_runs(struct kap_alerts *a, struct kap_str topic, enum kap_topic_use use)
{
    const struct kap_config_alert *alert = kap_config_section(a->opts.config, "alert");
    /* Only the topics of live tasks have this prefix. A replay deletes its own topics when it ends. */
    const struct kap_str scope = KAP_STR("main:");
    if (alert->persist_topics || !kap_str_has_prefix(topic, scope))
        return;
    const char *task = topic.p + scope.n, *colon = memchr(task, ':', topic.n - scope.n);
    assert(colon);
    struct forget_runs_call call = {
        .a = a, .topic = topic, .task = kap_strn(task, (size_t)(colon - task)), .use = use
    };
    if (kap_loop_call(a->opts.loop, forget_runs_on_loop, &call) && call.awaits_leader)
        (void)kap_alerts_await_commands(a);
}

/* Fills in what a handler of that type needs from the server: its identity, URLs, callbacks and configuration. */
static void fill_handler_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    struct kap_alerts *a = ctx;
    *ret = (struct kap_handler_env){ .hostname = a->opts.hostname,
                                     .server_id = kap_str(a->opts.identity->server_id),
                                     .cluster_id = kap_str(a->opts.identity->cluster_id),
                                     .is_follower = !a->is_deciding,
                                     .ctx = a,
                                     .publish = alerts_publish,
                                     .find_rule_facts = alerts_find_rule_facts };
    ret->api_url = kap_buf_str(&a->api_url);
    alerts_links_fill_env(a, type, ret);
    const struct kap_config_root *root = kap_config_section(a->opts.config, "");
    for (size_t i = 0; i < root->disable_handlers.n; i++)
        ret->disabled |= kap_str_is(root->disable_handlers.v[i], type->kind);
    if (type->section)
        ret->config = kap_config_elements(a->overrides ? kap_overrides_config(a->overrides) : a->opts.config,
                                          type->section, &ret->nconfigs);
}

void kap_alerts_set_overrides(struct kap_alerts *a, const struct kap_overrides *overrides)
{
    a->overrides = overrides;
}

/* --- The main cycle --- */

/* Ends a drain that is in progress, and posts its callback. */
static void finish_drain(struct kap_alerts *a)
{
    if (!a->on_drained)
        return;
    void (*drained)(void *) = a->on_drained;
    a->on_drained = NULL;
    uv_timer_stop(&a->drain_timer);
    kap_loop_post(a->opts.loop, drained, a->drained_ctx);
}

/* Makes `aggregate` handlers publish what they have collected if this is the last member that stops. Until then the
 * other members publish it. */
static void finish_topics(struct kap_alerts *a)
{
    struct kap_str ids[KAP_MEMBERS_MAX];
    if (!a->on_drained || a->are_topics_finished || !kap_replog_stats(a->replog).leads ||
        kap_replog_view(a->replog, ids, KAP_COUNT(ids)) > 1)
        return;
    a->are_topics_finished = true;
    kap_topics_finish(a->topics);
}

int64_t alerts_run_due_work(void *alerts, int64_t now, bool has_log_ticked)
{
    struct kap_alerts *a = alerts;
    assert(a->is_started && !a->is_closed);
    if (has_log_ticked)
        alerts_update_lease(a);
    if (kap_topics_get_next_tick(a->topics) <= now)
        kap_topics_tick(a->topics, now);
    finish_topics(a);
    const int64_t delayed = alerts_submit_delayed(a, now), later = KAP_MIN(alerts_reconcile(a, now), delayed);
    alerts_dispatch_all(a);
    const int64_t backpressure_ns = alerts_limit_tasks(a, now);
    if (a->on_drained && kap_replog_stats(a->replog).busy == 0)
        finish_drain(a);
    const int64_t deadline_ns = KAP_MIN(kap_topics_get_next_tick(a->topics), later);
    return KAP_MIN(deadline_ns, backpressure_ns);
}

/* --- Start and stop --- */

/* Logs a warning about a new handler whose events cannot be delivered. */
static void on_precheck_warning(void *ctx, struct kap_str topic, const struct kap_handler *h, const char *why)
{
    kap_log(KAP_LOG_WARN, "alert", why, kap_kv_n("topic", topic), kap_kv_n("handler", h->id));
}

/* Creates the topics, the dispatcher and the dead letters. */
static void make_topics(struct kap_alerts *a, bool persist)
{
    const struct kap_config_alert *alert = kap_config_section(a->opts.config, "alert");
    const struct kap_topics_options options = {
        .types = kap_handler_types,
        .persist = persist,
        .env = fill_handler_env,
        .env_ctx = a,
        .precheck_failed = on_precheck_warning,
        .clock = a->opts.clock,
        .store = { .ctx = a,
                   .delete_topic = on_topic_deleted,
                   .forget_state = on_forgotten,
                   .forget_handler = forget_handler,
                   .report_old_alert = on_past_alert,
                   .all_delivered = is_all_delivered },
        .forget_after_ns = alert->forget_after_ns,
        .new_outage_after_ns = alert->new_outage_after_ns,
        .driver = alerts_table_driver(a),
        .silences = a->silences,
        .changes = a->changes,
    };
    a->topics = kap_topics_new(&options);
    const struct kap_dispatch_options dispatch = { .topics = a->topics,
                                                   .clock = a->opts.clock,
                                                   .seed = kap_random_system_seed(),
                                                   .done = alerts_on_outcomes,
                                                   .on_attempt = alerts_record_attempt,
                                                   .describe = alerts_describe_incidents,
                                                   .ctx = a,
                                                   .confirms_outcomes = true,
                                                   .single_messages = (unsigned)KAP_MIN(
                                                       KAP_MAX(alert->single_messages, 0), KAP_BURST_SINGLES),
                                                   .give_up_after_ns = alert->give_up_after_ns };
    a->dispatch = kap_dispatch_new(&dispatch);
    a->dead_letters = kap_dead_letters_new(a->db, a->dispatch, kap_str(a->opts.identity->server_id));
}

/* Builds the base URLs for links in notifications, such as "http://serverA:9092/kapacitor/v1" for the API. */
static void add_api_url(struct kap_alerts *a)
{
    const struct kap_config_http *http = kap_config_section(a->opts.config, "http");
    kap_buf_adds(&a->api_url, http->https_enabled ? "https://" : "http://");
    if (http->bind_address.n > 0 && http->bind_address.p[0] != ':' && http->advertise_address.n == 0)
        kap_buf_add(&a->api_url, http->bind_address);
    else
        kap_config_advertised_address(http->advertise_address, http->bind_address, a->opts.hostname, &a->api_url);
    const size_t n = a->api_url.n;
    kap_buf_adds(&a->api_url, KAP_HTTP_BASE);
    a->console_url = a->links.consoles.n ? a->links.consoles.v[0] : kap_strn(a->api_url.p, n);
}

struct kap_str kap_alerts_console_url(const struct kap_alerts *a)
{
    return a->console_url;
}

struct kap_alerts *kap_alerts_new(const struct kap_alerts_options *opts)
{
    struct kap_alerts *a = KAP_NEW(struct kap_alerts);
    a->opts = *opts;
    a->is_woken = true;
    a->names = kap_arena_new_small();
    kap_mutex_init(&a->lock, "alerts");
    kap_cond_init(&a->progress);
    uv_timer_init(kap_loop_uv(opts->loop), &a->drain_timer);
    a->drain_timer.data = a;
    alerts_links_new(a);
    add_api_url(a);
    return a;
}

enum kap_status kap_alerts_open(struct kap_alerts *a, struct kap_error *err)
{
    KAP_TRY(kap_alert_db_open(a->opts.data_dir, &a->db, err));
    const struct kap_config_alert *alert = kap_config_section(a->opts.config, "alert");
    a->silences = kap_silences_new();
    alerts_changes_new(a);
    make_topics(a, alert->persist_topics);
    alerts_replog_new(a);
    return alerts_replog_load(a, err);
}

void kap_alerts_start(struct kap_alerts *a, struct kap_cluster *cluster)
{
    a->cluster = cluster;
    a->is_started = true;
    kap_topics_note_start(a->topics);
    a->is_woken = false;
}

static void on_drain_timer(uv_timer_t *timer)
{
    finish_drain(timer->data);
}

void kap_alerts_detach(struct kap_alerts *a)
{
    kap_replog_detach(a->replog);
    kap_topics_drop_collected(a->topics);
    kap_alerts_resume(a);
}

void kap_alerts_forget_all(struct kap_alerts *a)
{
    kap_topics_delete_all(a->topics);
    kap_replog_forget_history(a->replog);
}

void kap_alerts_resume(struct kap_alerts *a)
{
    kap_replog_cancel_leave(a->replog);
    kap_alerts_schedule_work(a);
}

void kap_alerts_drain(struct kap_alerts *a, int64_t for_ns, void (*done)(void *ctx), void *ctx)
{
    finish_drain(a); /* This ends an earlier drain. */
    a->on_drained = done;
    a->drained_ctx = ctx;
    a->are_topics_finished = false;
    alerts_read_all(a);
    kap_replog_leave(a->replog);
    uv_timer_start(&a->drain_timer, on_drain_timer, (uint64_t)(for_ns / 1000000), 0);
    kap_alerts_schedule_work(a);
}

void kap_alerts_store(struct kap_alerts *a)
{
    alerts_read_all(a);
    if (a->replog && a->db)
        kap_replog_save(a->replog);
}

void kap_alerts_flush(struct kap_alerts *a)
{
    struct kap_error err;
    if (a->db && kap_alert_db_flush(a->db, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "alert", "pending alert events could not be stored", kap_kv_s("err", err.msg));
}

static void store_if_needed(void *alerts)
{
    struct kap_alerts *a = alerts;
    if (!a->is_closed && kap_replog_stats(a->replog).will_store)
        kap_alerts_store(a);
}

/* Errors are ignored, as the outbox itself reports a failing disk. */
void kap_alerts_await_stored(struct kap_alerts *a)
{
    struct kap_error ignored;
    (void)kap_alerts_await_logged(a);
    if (kap_loop_call(a->opts.loop, store_if_needed, a) && kap_alert_db_has_queued(a->db) &&
        !kap_alert_db_is_failing(a->db))
        (void)kap_alert_db_flush(a->db, &ignored);
}

void kap_alerts_close(struct kap_alerts *a)
{
    if (!a || a->is_closed)
        return;
    kap_lock(&a->lock);
    a->is_closed = true;
    a->is_woken = true;
    a->is_deciding = false;
    a->tasks = NULL;
    pthread_cond_broadcast(&a->progress);
    kap_unlock(&a->lock);
    (void)alerts_submit_delayed(a, INT64_MAX);
    uv_close((uv_handle_t *)&a->drain_timer, NULL);
    if (a->dispatch)
        kap_dispatch_stop(a->dispatch);
    if (a->replog && a->db) {
        alerts_read_outcomes(a);
        kap_replog_save(a->replog);
    }
    kap_dispatch_free(a->dispatch);
    a->dispatch = NULL;
    if (a->db)
        kap_alert_db_close(a->db);
    a->db = NULL;
}

void kap_alerts_free(struct kap_alerts *a)
{
    if (!a)
        return;
    alerts_dispatch_all(a);
    alerts_changes_free(a);
    kap_decision_done(&a->decision);
    kap_free(a->delayed.due_ns);
    kap_map_free(a->pending_topics);
    kap_free(a->deliveries);
    kap_free(a->announcements);
    kap_arena_free(a->names);
    kap_free(a->processed);
    alerts_links_free(a);
    kap_topics_free(a->topics);
    kap_silences_free(a->silences);
    kap_dead_letters_free(a->dead_letters);
    kap_buf_done(&a->api_url);
    kap_mutex_destroy(&a->lock);
    pthread_cond_destroy(&a->progress);
    kap_free(a);
}

struct kap_topics *kap_alerts_topics(struct kap_alerts *a)
{
    return a->topics;
}

struct kap_silences *kap_alerts_silences(struct kap_alerts *a)
{
    return a->silences;
}

void kap_alerts_note_members_changed(struct kap_alerts *a, size_t nmembers)
{
    atomic_store(&a->nmembers, nmembers);
    alerts_links_update_members(a);
}
