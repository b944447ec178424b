/* Runs the health checks, which raise problems: faults that the server reports about itself (problem_checks.h). This
 * file checks the readiness of the members, the inputs, the disk, crashes, certificates and the queues for InfluxDB.
 * Tasks and handlers are checked in problem_tasks.c and problem_handlers.c. */
#include "api/v1/health/problem_checks.h"

#include "api/v1/forwarding/fan_out.h"
#include "api/v1/cluster/member_services.h"
#include "api/v1/health/problem_settings.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/daemon/quarantine.h"
#include "base/daemon/shadow.h"
#include "cluster/input/cluster_input.h"
#include "cluster/membership/cluster.h"
#include "config/certificates.h"
#include "inputs/log/log.h"
#include "net/influxdb/write_queue/queues.h"
#include "storage/damage.h"
#include "storage/disk.h"
#include "tasks/task.h"
#include "stream/engine/control_entries.h"
#include "stream/engine/overload.h"
#include "stream/engine/recovery.h"

/* Points may wait this long for an InfluxDB server before that is a problem. */
#define MAX_QUEUE_DELAY_NS (60 * KAP_S)

/* The state of one run of the checks. */
struct check {
    const struct kap_api *api;
    /* A problem was found that may be transient, such as a member that is starting. */
    bool may_be_transient;
    /* The other members are asked whether they are ready. */
    bool should_ask_members;
    /* The ID of this member. */
    kap_uuid self;
    /* The reason why this member is not ready, or NULL if it is ready. */
    const char *why_unready;
    /* This server is not ready because it was removed from its cluster. */
    bool is_removed;
    /* The responses of the other members to GET /ready. */
    struct kap_member_responses responses;
    /* The settings of an input that another member has and this one lacks. */
    const char *missing_input;
};

/* --- Readiness --- */

static void count_waiting_task(void *ctx, const struct kap_task_input *in)
{
    *(size_t *)ctx += in->status == KAP_TASK_AWAITING_STATE;
}

/* Returns whether a run of a task has begun while this member was already working in its present view. A time in the
 * future means that the clock is wrong. */
static bool is_new_run(const struct kap_api *api, int64_t run_ns)
{
    return run_ns > api->started_ns && run_ns <= kap_clock_wall(api->clock) &&
           (!api->cluster_input || kap_cluster_input_is_in_sync_since(api->cluster_input, run_ns));
}

/* A search for a task that is not new, and waits for its state or catches up with its input. */
struct restore_search {
    const struct kap_api *api;
    bool is_found;
};

static void find_restoring_task(void *ctx, const struct kap_task_input *in)
{
    struct restore_search *search = ctx;
    const struct kap_api *api = search->api;
    if (search->is_found)
        return;
    const struct kap_task_replica replica = kap_tasks_get_replica(api->tasks, in->id);
    if (replica.status == KAP_TASK_AWAITING_STATE)
        search->is_found = !is_new_run(api, replica.wait_run_ns);
    else if (!kap_engine_await_task(api->engine, in->id, 0))
        search->is_found = !is_new_run(api, replica.run_ns);
}

static bool is_restoring_old_task(const struct kap_api *api)
{
    struct restore_search search = { .api = api };
    kap_tasks_each_enabled(api->tasks, find_restoring_task, &search);
    return search.is_found;
}

bool kap_api_is_unready(const struct kap_api *api, bool counts_new_tasks, struct kap_buf *why)
{
    size_t nwaiting = kap_engine_is_restoring(api->engine);
    if (kap_api_is_waiting(api, false, why))
        return true;
    kap_tasks_each_moving(api->tasks, count_waiting_task, &nwaiting);
    if (nwaiting == 0 || (!counts_new_tasks && !is_restoring_old_task(api)))
        return false;
    kap_buf_adds(why, "tasks wait for their state");
    return true;
}

/* Names the first task that waits for its state in the buffer `ctx`, as an example for the problem's text. */
static void name_waiting_task(void *ctx, const struct kap_task_input *in)
{
    struct kap_buf *example = ctx;
    if (in->status == KAP_TASK_AWAITING_STATE && example->n == 0)
        kap_buf_addf(example, " (task %.*s is warming)", KAP_STR_ARG(in->id));
}

static void raise_unready(struct check *c, const struct kap_listed_member *m, const char *why)
{
    kap_problem_raise(KAP_PROBLEM_MEMBER_NOT_READY, m->rpc_address, "member %.*s (%.*s) is not ready: %s",
                      KAP_STR_ARG(m->id), KAP_STR_ARG(m->rpc_address), why);
    c->may_be_transient = true;
}

/* Raises a problem if `m` is this member and is not ready, or is another member that has responded to GET /ready with
 * 503. */
static void check_member(void *ctx, const struct kap_listed_member *m)
{
    struct check *c = ctx;
    const bool is_unready = c->why_unready && kap_str_is(m->id, c->self);
    if (is_unready && c->is_removed)
        kap_problem_raise(KAP_PROBLEM_SERVER_REMOVED, KAP_STR(""), "%s", c->why_unready);
    else if (is_unready)
        raise_unready(c, m, c->why_unready);
    for (size_t i = 0; i < c->responses.n; i++) {
        const struct kap_member_response *a = &c->responses.v[i];
        if (a->status != 503 || a->body.n == 0 || !kap_str_is(m->id, a->member))
            continue;
        json_auto_t *body = json_loadb(a->body.p, a->body.n, 0, NULL);
        raise_unready(c, m, kap_json_get_cstr(body, "message"));
    }
}

/* Sets `should_ask_members` if `m` is another member that is already reported as not ready. */
static void find_unready_member(void *ctx, const struct kap_listed_member *m)
{
    struct check *c = ctx;
    c->should_ask_members |= !kap_str_is(m->id, c->self) &&
                             kap_problem_is_open(KAP_PROBLEM_MEMBER_NOT_READY, m->rpc_address);
}

/* Raises a problem for each member that is not ready. Such a member may be unable to send an alert about itself, so the
 * others ask it. The periodic check always asks. A check for a request waits for the responses only to learn whether a
 * known problem has ended. */
static void check_readiness(struct check *c, bool is_periodic)
{
    const struct kap_api *api = c->api;
    KAP_AUTO_BUF struct kap_buf why = { 0 }, example = { 0 };
    kap_uuid cluster;
    kap_cluster_get_ids(api->cluster, cluster, c->self);
    if (!c->should_ask_members)
        kap_cluster_each_member(api->cluster, find_unready_member, c);
    if (c->should_ask_members || kap_problems_do_settings_differ())
        c->responses = kap_fan_out(api, NULL, KAP_STR("/ready"), KAP_STR(""));
    if (is_periodic)
        kap_member_services_retry_changed(api, &c->responses);
    if (kap_api_is_unready(api, true, &why)) {
        kap_tasks_each_moving(api->tasks, name_waiting_task, &example);
        kap_buf_add(&why, kap_buf_str(&example));
        c->why_unready = why.p;
        c->is_removed = kap_cluster_is_removed(api->cluster) && !kap_cluster_is_initialized(api->cluster);
    } else {
        kap_problems_check_settings(api, &c->responses);
    }
    kap_cluster_each_member(api->cluster, check_member, c);
    kap_member_responses_done(&c->responses);
}

/* --- The server and its files --- */

/* Raises the problem of the missing input if `m` is this member. The member list is only walked to get its address. */
static void raise_missing_input(void *ctx, const struct kap_listed_member *m)
{
    const struct check *c = ctx;
    if (kap_str_is(m->id, c->self))
        kap_problem_raise(KAP_PROBLEM_MEMBER_DEGRADED, m->rpc_address,
                          "member %.*s (%.*s) lacks another member's %s: only the leader reads, so give all members "
                          "the same sections",
                          KAP_STR_ARG(m->id), KAP_STR_ARG(m->rpc_address), c->missing_input);
}

/* Raises a problem if another member is configured with an input that this one lacks. Only the leader of the cluster
 * reads such an input, so its data would stop if this member took over. */
static void check_inputs(struct check *c)
{
    KAP_AUTO_BUF struct kap_buf settings = { 0 };
    if (!kap_engine_find_missing_input(c->api->engine, &settings))
        return;
    c->missing_input = settings.p;
    kap_cluster_each_member(c->api->cluster, raise_missing_input, c);
}

/* Raises a problem if points have waited too long in a queue for InfluxDB. */
static void check_queue(void *ctx, const struct kap_influxdb_queue *q)
{
    const struct check *c = ctx;
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    const int64_t delay_ns = q->oldest_ns ? kap_clock_wall(c->api->clock) - q->oldest_ns : 0;
    if (!(q->is_lagging || q->is_paused) || delay_ns < MAX_QUEUE_DELAY_NS)
        return;
    kap_duration_format_go(&time, delay_ns / KAP_S * KAP_S);
    const struct kap_str why = q->is_paused ? KAP_STR("its queue is paused") : q->error;
    kap_problem_raise(KAP_PROBLEM_OUTPUT_WAITS, q->cluster,
                      "%lld points wait here for InfluxDB %.*s, database %.*s, for %s: %.*s (kapacitor help queue)",
                      (long long)q->points, KAP_STR_ARG(q->cluster), KAP_STR_ARG(q->db), time.p, KAP_STR_ARG(why));
}

static void check_certificate(void *ctx, const struct kap_certificate_expiry *e)
{
    const struct check *c = ctx;
    const int64_t left_s = e->expires_s - kap_clock_wall(c->api->clock) / KAP_S;
    KAP_AUTO_BUF struct kap_buf date = { 0 };
    if (left_s > KAP_EXPIRES_SOON_S)
        return;
    kap_time_rfc3339nano(&date, KAP_MAX(e->expires_s, 0) * KAP_S);
    kap_problem_raise(left_s > 0 ? KAP_PROBLEM_CERTIFICATE_EXPIRES : KAP_PROBLEM_CERTIFICATE_EXPIRED, kap_str(e->key),
                      "the certificate %s (%s) %s at %s: replace it", e->file, e->key,
                      left_s > 0 ? "expires" : "has expired", date.p);
}

/* Raises a problem for the report about a damaged file. The report's first word is the file name, which becomes the
 * problem's subject. */
static void raise_damage(void *ctx, const char *text)
{
    kap_problem_raise(KAP_PROBLEM_FILE_DAMAGED, kap_strn(text, strcspn(text, " ")), "%s", text);
}

/* Raises a problem for a crash of the server. If the notice names the work that caused the crash, such as a task, the
 * problem is that this work is quarantined (no longer run). */
static void raise_crash(void *ctx, const struct kap_crash_notice *notice)
{
    kap_problem_raise(notice->work[0] ? KAP_PROBLEM_QUARANTINED : KAP_PROBLEM_SERVER_CRASHED, kap_str(notice->work),
                      "%s", notice->text);
}

static void check_server(struct check *c)
{
    const struct kap_api *api = c->api;
    KAP_AUTO_BUF struct kap_buf disk = { 0 }, input = { 0 };
    if (kap_is_shadow())
        kap_problem_raise(KAP_PROBLEM_SHADOW_MODE, KAP_STR(""),
                          "this server runs in shadow mode: it sends no notifications and writes nothing outside its "
                          "data folder");
    if (kap_disk_describe_problem(api->disk, &disk))
        kap_problem_raise(KAP_PROBLEM_DISK_FAILS, KAP_STR(""), "%s", disk.p);
    else if (api->input_log && kap_input_log_get_warning(api->input_log, &input))
        kap_problem_raise(KAP_PROBLEM_INPUT_LOG_INCOMPLETE, KAP_STR(""), "%s", input.p);
    if (api->engine)
        kap_engine_renew_limit_problems(api->engine);
    kap_problems_check_guests(api);
    kap_damage_each(raise_damage, NULL);
    kap_crash_notices_each(raise_crash, NULL);
    kap_certificates_each(api->certificates, check_certificate, c);
    if (api->influxdb)
        kap_influxdb_each_queue(api->influxdb, check_queue, c);
}

struct kap_cluster_check kap_problems_run_checks(const struct kap_api *api, bool is_periodic)
{
    const uint64_t mark = kap_problems_new_generation();
    struct check c = { .api = api, .should_ask_members = is_periodic };
    check_readiness(&c, is_periodic);
    check_server(&c);
    check_inputs(&c);
    kap_problems_check_tasks(api);
    kap_problems_check_handlers(api);
    kap_problems_check_responders(api);
    kap_problems_check_silences(api);
    kap_problems_check_tokens(api);
    struct kap_cluster_check found = kap_cluster_raise_problems(api->cluster, is_periodic);
    found.may_be_transient |= c.may_be_transient;
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++)
        if (kap_problem_types[kind].lasts_s == KAP_PROBLEM_POLLED)
            kap_problems_end_older(kind, mark);
    return found;
}
