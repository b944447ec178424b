/* Runs one replay (replay.h) on the thread of its job. It feeds a recording, or the responses to queries, to a private
 * instance of the task on an offline runner (stream/runtime/offline_runner.h). The instance uses the server's real
 * services through wrappers, which keep its topics and outputs separate from those of the live task.
 *
 * "Data time" is the time in the recording or response. Unless the user asked to keep it, it is shifted so that the
 * data begins when the replay starts. */
#include "tasks/offline/replay/internal.h"

#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "stream/nodes/sources/query_prom.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/instance.h"
#include "inputs/batch/source.h"

#include <time.h>

/* Longest sleep while waiting for the real clock, and shortest interval between two updates of the httpOut results. */
#define SLEEP_NS (50 * INT64_C(1000000))
/* How long to wait at the end until InfluxDB has the points that the task wrote. */
#define SETTLE_NS (10 * INT64_C(1000000000))

/* A list of topic names. */
struct topic_name {
    char *s;
    struct topic_name *next;
};

/* The state of one replay. */
struct run {
    struct kap_job *job;
    /* The services that the task's nodes call: mostly wrappers around `real`, with this struct as their `ctx`. */
    struct kap_services services;
    /* The services of live tasks. */
    const struct kap_services *real;
    struct kap_runner *runner;
    /* Whether points keep their data time, whether the replay runs at the pace of the data, and whether start_runner()
     * was called. */
    bool recording_time, real_clock, has_started;
    /* Wall-clock time at which the replay began. */
    int64_t start_ns;
    /* Added to a data time, this gives the corresponding time of the replay. */
    int64_t shift_ns;
    /* Topics that the nodes have closed. They stay open until kap_job_close(), so that their events can be
     * delivered. */
    struct topic_name *topics;
    /* The task's query nodes, in the order in which recordings store them. */
    const struct kap_graph_node **queries;
    size_t nqueries;
    /* Time of the previous batch, which an empty batch without a time reuses. */
    int64_t previous_batch_ns;
    /* Monotonic time at which the httpOut nodes last published their results. */
    int64_t published_ns;
};

/* --- Services: wrappers that keep the replay separate from the live task --- */

/* Returns the prefix of the replay's anonymous topics, which is normally its ID. The ID "main" gets another prefix:
 * that is the scope of live tasks, whose topics the replay would delete at its end. */
static struct kap_str get_scope(const struct run *r)
{
    return kap_str_is(r->job->replay.id, "main") ? KAP_STR("main-replay") : r->job->replay.id;
}

static bool alert_restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    const struct run *r = ctx;
    return r->real->alert_restore && r->real->alert_restore(r->real->ctx, who, ret);
}

static void alert_collect(void *ctx, struct kap_event *ev)
{
    const struct run *r = ctx;
    ev->is_replayed = true;
    r->real->alert_collect(r->real->ctx, ev);
}

/* Checks whether an event is inhibited. It is marked as replayed first, so that only alerts of the same replay can
 * inhibit it. */
static bool alert_is_inhibited(void *ctx, const struct kap_event *ev)
{
    const struct run *r = ctx;
    struct kap_event replayed = kap_event_borrow(ev);
    replayed.is_replayed = true;
    return r->real->alert_is_inhibited && r->real->alert_is_inhibited(r->real->ctx, &replayed);
}

static enum kap_status alert_open(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err)
{
    const struct run *r = ctx;
    return r->real->alert_open ? r->real->alert_open(r->real->ctx, topic, node, err) : KAP_OK;
}

/* Remembers the topic for close_topics() instead of closing it now. */
static void alert_close(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
    struct run *r = ctx;
    struct topic_name *t = KAP_NEW(struct topic_name);
    *t = (struct topic_name){ kap_strndup(topic.p, topic.n), r->topics };
    r->topics = t;
}

/* Publishes an httpOut result under a separate owner, so that it does not replace the live task's result, which takes
 * precedence. */
static void publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
    const struct run *r = ctx;
    KAP_AUTO_FREE char *owner = kap_replay_output_owner(task);
    if (r->real->publish)
        r->real->publish(r->real->ctx, kap_str(owner), endpoint, json, ok);
}

static void unpublish(void *ctx, struct kap_str task, struct kap_str endpoint)
{
    const struct run *r = ctx;
    KAP_AUTO_FREE char *owner = kap_replay_output_owner(task);
    if (r->real->unpublish)
        r->real->unpublish(r->real->ctx, kap_str(owner), endpoint);
}

/* The name contains spaces, so it cannot collide with a task ID. */
char *kap_replay_output_owner(struct kap_str task)
{
    return kap_asprintf("replay of %.*s", KAP_STR_ARG(task));
}

static void http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    const struct run *r = ctx;
    r->real->http(r->real->ctx, req, ret, arena);
}

static const struct kap_httppost_endpoint *httppost_endpoint(void *ctx, struct kap_str name)
{
    const struct run *r = ctx;
    return r->real->httppost_endpoint ? r->real->httppost_endpoint(r->real->ctx, name) : NULL;
}

/* Forwards a write, and marks it as one that no other replica of the task makes. */
static enum kap_status influxdb_write(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err)
{
    const struct run *r = ctx;
    struct kap_influxdb_lines own = *w;
    own.is_only_writer = true;
    return r->real->influxdb_write(r->real->ctx, &own, err);
}

static enum kap_status influxdb_create(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                       struct kap_error *err)
{
    const struct run *r = ctx;
    return r->real->influxdb_create(r->real->ctx, cluster, db, rp, err);
}

static enum kap_status influxdb_check(void *ctx, struct kap_str cluster, struct kap_error *err)
{
    const struct run *r = ctx;
    return r->real->influxdb_check ? r->real->influxdb_check(r->real->ctx, cluster, err) : KAP_OK;
}

static enum kap_status scale_check(void *ctx, const char *service, struct kap_str cluster, struct kap_error *err)
{
    const struct run *r = ctx;
    return r->real->scale_check(r->real->ctx, service, cluster, err);
}

static enum kap_status scale_get(void *ctx, const struct kap_scale_target *what, int64_t *ret, struct kap_error *err)
{
    const struct run *r = ctx;
    return r->real->scale_get(r->real->ctx, what, ret, err);
}

static enum kap_status scale_set(void *ctx, const struct kap_scale_target *what, int64_t copies, struct kap_error *err)
{
    const struct run *r = ctx;
    return r->real->scale_set(r->real->ctx, what, copies, err);
}

static size_t alert_globals(void *ctx, const struct kap_graph_node *node, bool *changes_only)
{
    const struct run *r = ctx;
    return r->real->alert_globals ? r->real->alert_globals(r->real->ctx, node, changes_only) : 0;
}

/* set_services() wraps each service separately, because a plain copy would be called with the wrong `ctx`. When struct
 * kap_services gets a new member, decide there what a replay needs, and then update this count. */
_Static_assert(sizeof(struct kap_services) == 43 * sizeof(void *), "name the new service in set_services()");
static void set_services(struct run *r)
{
    const struct kap_services *real = r->real;
    r->services = (struct kap_services){
        .ctx = r,
        .clock = r->real_clock ? real->clock : NULL, /* NULL selects the runner's own clock, which follows the data. */
        .hostname = real->hostname,
        .console_url = real->console_url,
        .server_id = real->server_id,
        .cluster_id = real->cluster_id,
        .scope = get_scope(r),
        .is_fast_forward = !r->real_clock,
        .publish_on_request = true,
        .alert_restore = alert_restore,
        .alert_collect = alert_collect,
        .alert_is_inhibited = alert_is_inhibited,
        /* A replay must not end, mark or take over the alerts of the live task, and knows no retirements. */
        .alert_globals = alert_globals,
        .alert_open = alert_open,
        .alert_close = alert_close,
        .publish = publish,
        .unpublish = unpublish,
        .loopback = kap_services_none.loopback, /* Looped-back points are discarded, since no task reads its own. */
        /* `http_once` and `run_once`, which share a call between replicas, stay NULL: a replay runs on one member
         * only. So does `choose_sideload`. */
        .http = http,
        .httppost_endpoint = httppost_endpoint,
        .influxdb_write = influxdb_write,
        .influxdb_create = influxdb_create,
        .influxdb_check = influxdb_check,
        .scale_check = scale_check,
        .scale_get = scale_get,
        .scale_set = scale_set,
    };
}

/* --- The clock and the runner --- */

static enum kap_status check_cancelled(const struct run *r, struct kap_error *err)
{
    return atomic_load(&r->job->cancel) ? kap_fail(err, KAP_ESTATE, "stopped") : KAP_OK;
}

/* Makes the httpOut nodes publish their results, at most once in SLEEP_NS. Doing so after each point would be slow,
 * because a result contains all groups. */
static void publish_outputs(struct run *r)
{
    const int64_t now_ns = kap_clock_mono(r->job->owner->opt.clock);
    struct kap_instance *s = kap_runner_instance(r->runner);
    if (now_ns - r->published_ns < SLEEP_NS)
        return;
    r->published_ns = now_ns;
    for (size_t i = 0; i < s->n; i++)
        if (strcmp(s->nodes[i].gn->type->kind, "http_out") == 0)
            (void)s->nodes[i].run->wake(&s->nodes[i], s->nodes[i].state);
}

/* Advances the runner's clock for the next input, whose data time is `data_ns`. A fast replay jumps to `replay_ns`, the
 * time that the task sees. A replay with a real clock sleeps until the input is due. Fails if the job was cancelled. */
static enum kap_status advance_clock(struct run *r, int64_t data_ns, int64_t replay_ns, struct kap_error *err)
{
    if (!r->real_clock) {
        kap_runner_advance(r->runner, replay_ns);
        publish_outputs(r);
        return check_cancelled(r, err);
    }
    const struct kap_clock *clock = r->job->owner->opt.clock;
    for (;;) {
        const int64_t now_ns = kap_clock_wall(clock), left_ns = data_ns + r->shift_ns - now_ns;
        kap_runner_advance(r->runner, now_ns);
        publish_outputs(r);
        KAP_TRY(check_cancelled(r, err));
        if (left_ns <= 0)
            return KAP_OK;
        kap_sleep(KAP_MIN(left_ns, SLEEP_NS));
    }
}

/* Makes the runner available to other threads that ask for the replay's statistics. NULL withdraws it. */
static void set_job_runner(struct run *r, struct kap_runner *runner)
{
    kap_lock(&r->job->owner->lock);
    r->job->runner = runner;
    kap_unlock(&r->job->owner->lock);
}

/* Creates the runner at the first input, whose time `data_ns` determines the shift from data time to replay time. Later
 * calls do nothing. */
static enum kap_status start_runner(struct run *r, int64_t data_ns, struct kap_error *err)
{
    if (r->has_started)
        return KAP_OK;
    r->has_started = true;
    r->shift_ns = r->start_ns - data_ns;
    const struct kap_runner_options options = {
        .task = r->job->replay.task,
        .run = get_scope(r),
        .services = &r->services,
        .now_ns = r->real_clock || !r->recording_time ? r->start_ns : data_ns,
    };
    if (kap_runner_new(r->job->task.graph, &options, &r->runner, err) != KAP_OK)
        return kap_wrap(err, "task start");
    set_job_runner(r, r->runner);
    return KAP_OK;
}

/* --- Streams --- */

/* Passes a point to the task, shifted if necessary. `clock_ns` is the data time to which the clock advances first. */
static enum kap_status feed_point_at(void *ctx, const struct kap_point *p, int64_t clock_ns, struct kap_error *err)
{
    struct run *r = ctx;
    KAP_TRY(start_runner(r, clock_ns, err));
    const int64_t shift_ns = r->recording_time ? 0 : r->shift_ns;
    struct kap_point shifted = *p;
    shifted.time_ns += shift_ns;
    KAP_TRY(advance_clock(r, clock_ns, clock_ns + shift_ns, err));
    kap_runner_point(r->runner, NULL, &shifted);
    return kap_runner_flush_loopback(r->runner, err);
}

static enum kap_status feed_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    return feed_point_at(ctx, p, p->time_ns, err);
}

/* --- Batches --- */

/* Fails because the data is for `n` queries and the task has another number. The message is that of Kapacitor 1.5.7. */
static enum kap_status fail_query_count(const struct run *r, size_t n, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "unexpected number of batch collectors. exp %zu got %zu", n, r->nqueries);
}

static void shift_points(struct run *r, struct kap_block *b)
{
    for (size_t i = 0; i < b->n; i++)
        b->points[i].time_ns += r->shift_ns;
}

/* Passes a batch to a queryProm node. The time of the batch is shifted and not derived from its points, because all
 * batches of a response and its end marker must keep the same time. */
static enum kap_status feed_prometheus(struct run *r, const char *node, struct kap_block *b, struct kap_error *err)
{
    const int64_t data_ns = b->time_ns;
    KAP_TRY(start_runner(r, data_ns, err));
    if (!r->recording_time) {
        shift_points(r, b);
        b->time_ns += r->shift_ns;
    }
    KAP_TRY(advance_clock(r, data_ns, b->time_ns, err));
    kap_runner_block(r->runner, node, b);
    return kap_runner_flush_loopback(r->runner, err);
}

/* Passes a batch to the query node with the index `query`. Shifts its points if necessary, and makes the time of the
 * batch at least that of its last point. */
static enum kap_status feed_block(void *ctx, size_t query, struct kap_block *b, struct kap_error *err)
{
    struct run *r = ctx;
    if (query >= r->nqueries)
        return fail_query_count(r, query + 1, err);
    if (r->queries[query]->type == &kap_node_query_prom && b->has_time)
        return feed_prometheus(r, r->queries[query]->name, b, err);
    if (b->n == 0) {
        b->time_ns = b->has_time ? b->time_ns : r->previous_batch_ns;
        KAP_TRY(start_runner(r, b->time_ns, err));
    } else {
        const int64_t last_data_ns = b->points[b->n - 1].time_ns;
        KAP_TRY(start_runner(r, b->points[0].time_ns, err));
        if (!r->recording_time)
            shift_points(r, b);
        const int64_t last_ns = b->points[b->n - 1].time_ns;
        if (!b->has_time || b->time_ns < last_ns)
            b->time_ns = last_ns;
        KAP_TRY(advance_clock(r, last_data_ns, b->time_ns, err));
    }
    r->previous_batch_ns = b->time_ns;
    kap_runner_block(r->runner, r->queries[query]->name, b);
    return kap_runner_flush_loopback(r->runner, err);
}

static enum kap_status feed_and_free_block(void *ctx, size_t query, struct kap_block *b, struct kap_error *err)
{
    const enum kap_status st = feed_block(ctx, query, b, err);
    kap_block_free(b);
    return st;
}

static enum kap_status play_batches(struct run *r, struct kap_error *err)
{
    struct kap_brpl_reader *reader;
    KAP_TRY(kap_brpl_open(r->job->path, &reader, err));
    const size_t n = kap_brpl_query_count(reader);
    const enum kap_status st = n == r->nqueries ? kap_brpl_each(reader, feed_block, r, err)
                                                : fail_query_count(r, n, err);
    kap_brpl_close(reader);
    return st;
}

/* --- Running the replay --- */

static enum kap_status play_recording(struct run *r, bool batch, struct kap_error *err)
{
    const bool of_batches = r->job->recording_type == KAP_TASK_BATCH;
    if (of_batches != batch)
        return kap_fail(err, KAP_EINVAL, "it is a recording of %s and %.*s a %s task",
                        of_batches ? "batches" : "a stream", KAP_STR_ARG(r->job->replay.task),
                        batch ? "batch" : "stream");
    return batch ? play_batches(r, err) : kap_srpl_each(r->job->path, feed_point_at, r, err);
}

/* Feeds all data of the replay to the task, from the source that the request names. */
static enum kap_status play_source(struct run *r, struct kap_error *err)
{
    struct kap_job *job = r->job;
    const struct kap_replay_request *rq = &job->replay;
    const bool batch = job->task.graph->type == KAP_TASK_BATCH;
    const struct kap_batch_sink blocks = { r, NULL, feed_and_free_block };
    const struct kap_stream_sink points = { r, feed_point };
    switch (rq->kind) {
    case KAP_REPLAY_BATCH: return kap_query_task_blocks(job, rq->start_ns, rq->stop_ns, true, &blocks, err);
    case KAP_REPLAY_QUERY:
        if (batch && r->nqueries != 1)
            return fail_query_count(r, 1, err);
        return batch ? kap_query_blocks(job, rq->query, rq->cluster, &blocks, err)
                     : kap_query_points(job, rq->query, rq->cluster, &points, err);
    default: return play_recording(r, batch, err);
    }
}

static void write_stats(const struct run *r, struct kap_buf *out)
{
    struct kap_task_stats stats;
    struct kap_json j;
    kap_runner_stats(r->runner, &stats);
    kap_json_init(&j, out, false);
    kap_task_stats_json(&stats, &j);
    kap_task_stats_done(&stats);
}

/* Closes and deletes the topics that alert_close() has remembered. */
static void close_topics(struct run *r)
{
    while (r->topics) {
        struct topic_name *t = r->topics;
        r->topics = t->next;
        if (r->real->alert_close)
            r->real->alert_close(r->real->ctx, kap_str(t->s), NULL);
        if (r->real->alert_forget)
            r->real->alert_forget(r->real->ctx, kap_str(t->s));
        kap_free(t->s);
        kap_free(t);
    }
}

/* Feeds all data, writes the task's statistics to `stats`, ends the task's input, and waits for its writes to
 * InfluxDB. */
static enum kap_status play_to_end(struct run *r, struct kap_buf *stats, struct kap_error *err)
{
    if (play_source(r, err) != KAP_OK)
        return strncmp(err->msg, "task start: ", 12) == 0 ? err->status : kap_wrap(err, "running replay");
    KAP_TRY(start_runner(r, r->start_ns, err)); /* Starts the task if there was no data. */
    write_stats(r, stats);
    kap_runner_finish(r->runner);
    kap_influxdb_await_writes(r->job->owner->opt.influxdb, SETTLE_NS);
    if (kap_runner_flush_loopback(r->runner, err) != KAP_OK)
        return kap_wrap(err, "task run");
    return KAP_OK;
}

enum kap_status kap_job_replay(struct kap_job *job, struct kap_buf *stats, struct kap_error *err)
{
    if (job->is_recording_unfinished)
        return kap_fail(err, KAP_ESTATE, "recording '%.*s' is still running: replay it when it has finished",
                        KAP_STR_ARG(job->meta->replay.recording));
    struct run *r = KAP_NEW(struct run);
    r->job = job;
    r->real = job->owner->opt.services;
    r->recording_time = job->replay.recording_time;
    r->real_clock = job->replay.real_clock;
    r->start_ns = kap_clock_wall(job->owner->opt.clock);
    set_services(r);
    r->queries = kap_batch_source_list_nodes(job->task.graph, &r->nqueries);
    const enum kap_status st = play_to_end(r, stats, err);
    set_job_runner(r, NULL);
    kap_runner_free(r->runner);
    kap_free((void *)r->queries);
    job->finished_run = r;
    return st;
}

void kap_job_close(struct kap_job *job)
{
    struct run *r = job->finished_run;
    if (!r)
        return;
    close_topics(r);
    kap_free(r);
    job->finished_run = NULL;
}

bool kap_job_has_open_topics(const struct kap_job *job)
{
    return job->finished_run && ((const struct run *)job->finished_run)->topics;
}
