/* The sender: the thread that writes to one InfluxDB ("cluster").
 *
 * Writers append to the sender's inbox. The thread moves each write to its "target", which is the queue of one database
 * and retention policy (write_queue.h). With a curl multi handle it keeps one request in progress for each target that
 * has something to send. Between requests it runs "jobs", which are functions that other threads submit. If the queues
 * grow while InfluxDB accepts data, the sender signals backpressure to the writers. Otherwise it drops the oldest
 * points.
 *
 * The kap_influxdb_sender_*() functions create, start and free a sender, and run a job on it; internal.h declares them
 * and the structs. The other exported functions are those of influxdb.h that queue a write, wait for earlier writes,
 * and report backpressure and finished writes.
 *
 * db->lock protects the fields that the thread shares with others. sender_disk.c handles the disk. */
#include "net/influxdb/internal.h"

#include "base/network/http.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/encoding/gzip.h"
#include "net/influxdb/query.h"
#include "net/influxdb/write_queue/write_queue.h"

#include <time.h>

#define STOP_NS (2 * KAP_S) /* Time left for sending the queues when the server shuts down. */
/* Time left for sending the queues of a cluster that was removed from the configuration. */
#define REMOVED_STOP_NS (30 * KAP_S)
#define ACCEPTING_NS (3 * KAP_S) /* An InfluxDB counts as working if it has accepted a request within this time. */
#define TICK_NS (KAP_S / 5)      /* Interval of the disk and memory upkeep while writes are queued in memory. */
/* Longest sleep of the thread. */
#define IDLE_MS 60000
/* Queued bytes above which writers must pause. They resume below half of it. */
#define BACKPRESSURE_BYTES (KAP_INFLUXDB_QUEUE_BYTES / 2)

static int64_t now(void)
{
    return kap_clock_mono(&kap_clock_system);
}

/* --- Requests --- */

/* Builds the target's request for a write, and compresses the lines if that is configured and not done yet. */
static void build_write_request(struct kap_write_target *p, const struct kap_write_attempt *a)
{
    kap_buf_adds(&p->path, "write?");
    kap_influxdb_add_parameter(&p->path, "consistency", kap_sym_str(a->consistency));
    kap_influxdb_add_parameter(&p->path, "db", kap_sym_str(a->db));
    kap_influxdb_add_parameter(&p->path, "precision", kap_sym_str(a->precision));
    kap_influxdb_add_parameter(&p->path, "rp", kap_sym_str(a->rp));
    kap_buf_reset(&p->gzipped);
    const bool should_compress = p->settings->gzip && !a->is_gzipped;
    if (should_compress)
        kap_gzip(a->lines, &p->gzipped);
    p->call = (struct kap_influxdb_call){ .path = p->path.p,
                                          .is_post = true,
                                          .is_gzipped = should_compress || a->is_gzipped,
                                          .body = should_compress ? kap_buf_str(&p->gzipped) : a->lines };
}

/* Builds the target's request that creates the missing database or retention policy. */
static void build_create_request(struct kap_write_target *p, const struct kap_write_attempt *a)
{
    KAP_AUTO_BUF struct kap_buf statement = { 0 };
    if (a->kind == KAP_ATTEMPT_CREATE_DATABASE)
        kap_influxdb_add_create_database(&statement, kap_sym_str(a->db), kap_sym_str(a->rp));
    else
        kap_influxdb_add_create_policy(&statement, kap_sym_str(a->db), kap_sym_str(a->rp));
    kap_buf_adds(&p->path, "query?");
    kap_influxdb_add_parameter(&p->path, "q", kap_buf_str(&statement));
    p->call = (struct kap_influxdb_call){ .path = p->path.p, .is_post = true };
}

/* Starts the target's request at the next URL that it has not tried. */
static void try_next_url(struct kap_influxdb_sender *s, struct kap_write_target *p)
{
    const struct kap_influxdb_settings *c = p->settings;
    kap_influxdb_begin_call(p->handle, c, c->urls[(p->first_url + p->urls_tried++) % c->nurls], &p->call, &p->response);
    curl_easy_setopt(p->handle, CURLOPT_PRIVATE, p);
    curl_multi_add_handle(s->multi, p->handle);
}

/* Returns a new reference to the current settings, or to the last ones if the cluster was removed. */
static struct kap_influxdb_settings *ref_current_settings(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    struct kap_influxdb_settings *c = s->settings ? s->settings : s->previous_settings;
    atomic_fetch_add(&c->refs, 1);
    kap_unlock(&s->db->lock);
    return c;
}

/* Starts a request for each target that has none in progress and has something to send. */
static void begin_requests(struct kap_influxdb_sender *s, int64_t now_ns)
{
    struct kap_write_attempt a;
    for (size_t i = 0; i < s->ntargets; i++) {
        struct kap_write_target *p = s->targets[i];
        if (p->settings)
            continue;
        struct kap_influxdb_settings *c = ref_current_settings(s);
        if (!kap_write_queue_begin_attempt(p->queue, now_ns, c->gzip, &a)) {
            kap_influxdb_settings_unref(c);
            continue;
        }
        p->settings = c;
        p->first_url = atomic_load(&p->settings->url_index);
        p->urls_tried = 0;
        p->is_write = a.kind == KAP_ATTEMPT_WRITE;
        kap_buf_reset(&p->path);
        if (p->is_write)
            build_write_request(p, &a);
        else
            build_create_request(p, &a);
        try_next_url(s, p);
    }
}

static void free_request(struct kap_write_target *p)
{
    kap_influxdb_settings_unref(p->settings);
    p->settings = NULL;
    kap_buf_done(&p->gzipped);
}

/* Handles a finished transfer. After a temporary failure it tries the next URL, and otherwise it passes the response to
 * the queue. A statement that has an error in a 2xx response counts as status 400. */
static void end_request(struct kap_influxdb_sender *s, struct kap_write_target *p, CURLcode code)
{
    struct kap_influxdb_response *a = &p->response;
    curl_multi_remove_handle(s->multi, p->handle);
    kap_influxdb_end_call(p->handle, p->settings, code, a);
    const bool has_responded = !kap_influxdb_is_retryable(a->status);
    if (!has_responded && p->urls_tried < p->settings->nurls) {
        try_next_url(s, p);
        return;
    }
    if (has_responded)
        atomic_store(&p->settings->url_index, (p->first_url + p->urls_tried - 1) % p->settings->nurls);
    if (!p->is_write && a->status / 100 == 2 && kap_result_check(kap_buf_str(&a->text), NULL) != KAP_OK)
        a->status = 400;
    const int64_t now_ns = now();
    kap_write_queue_end_attempt(p->queue, a->status, a->retry_after_s,
                                a->text.n ? kap_buf_str(&a->text) : kap_str(a->call.error), now_ns);
    if (a->status / 100 == 2) {
        kap_lock(&s->db->lock);
        s->accepted_ns = now_ns;
        kap_unlock(&s->db->lock);
    }
    free_request(p);
}

/* Handles all transfers that curl has finished. Returns true if there were any. */
static bool end_requests(struct kap_influxdb_sender *s)
{
    int left;
    bool any = false;
    for (const CURLMsg *m; (m = curl_multi_info_read(s->multi, &left)); any = true) {
        const CURLcode code = m->data.result;
        char *p = NULL;
        if (m->msg == CURLMSG_DONE && curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &p) == CURLE_OK)
            end_request(s, (struct kap_write_target *)(void *)p, code);
    }
    return any;
}

/* --- Queues --- */

static struct kap_write_target *get_or_add_target(struct kap_influxdb_sender *s, const struct kap_sym *db,
                                                  const struct kap_sym *rp)
{
    for (size_t i = 0; i < s->ntargets; i++)
        if (s->targets[i]->db == db && s->targets[i]->rp == rp)
            return s->targets[i];
    struct kap_write_target *p = kap_influxdb_add_target(s, db, rp);
    kap_influxdb_attach_spool(s, p);
    return p;
}

/* Moves the writes of the inbox to their queues. Returns true if the settings have changed since the last call. */
static bool take_inbox(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    struct kap_write_entry *first = s->inbox;
    if (first)
        s->oldest_number = KAP_MIN(s->oldest_number, first->number);
    s->queued_bytes += s->inbox_bytes;
    s->inbox = NULL;
    s->inbox_end = &s->inbox;
    s->inbox_bytes = 0;
    const bool changed = s->has_new_settings;
    s->has_new_settings = false;
    if (s->settings)
        s->queue_options = s->settings->queue_options;
    kap_unlock(&s->db->lock);
    for (struct kap_write_entry *e = first, *next; e; e = next) {
        next = e->next;
        kap_write_queue_add(get_or_add_target(s, e->db, e->rp)->queue, e);
    }
    return changed;
}

static size_t queued_bytes(const struct kap_influxdb_sender *s)
{
    size_t bytes = 0;
    for (size_t i = 0; i < s->ntargets; i++)
        bytes += kap_write_queue_bytes(s->targets[i]->queue);
    return bytes;
}

/* Enforces the memory limit of the sender. It drops the oldest points of the largest queue, so that one failing
 * database does not cost the points of the others. */
static void enforce_memory_limit(struct kap_influxdb_sender *s)
{
    size_t bytes;
    while ((bytes = queued_bytes(s)) > KAP_INFLUXDB_QUEUE_BYTES) {
        struct kap_write_queue *largest = s->targets[0]->queue;
        for (size_t i = 1; i < s->ntargets; i++)
            if (kap_write_queue_bytes(s->targets[i]->queue) > kap_write_queue_bytes(largest))
                largest = s->targets[i]->queue;
        const size_t largest_bytes = kap_write_queue_bytes(largest), excess = bytes - KAP_INFLUXDB_QUEUE_BYTES;
        kap_write_queue_drop(largest, largest_bytes > excess ? largest_bytes - excess : 0,
                             "too much is waiting to be written");
        if (kap_write_queue_bytes(largest) == largest_bytes)
            break; /* The rest of that queue is being sent, and cannot be dropped. */
    }
}

/* Updates the statistics and the backpressure that other threads see. Returns true if this ended the backpressure of
 * the last sender, so that writers may resume. */
static bool publish_state(struct kap_influxdb_sender *s)
{
    struct kap_influxdb_stats sum = { 0 };
    uint64_t oldest = UINT64_MAX;
    for (size_t i = 0; i < s->ntargets; i++) {
        struct kap_write_queue_stats st;
        kap_write_queue_stats(s->targets[i]->queue, &st);
        sum.written += st.writes;
        sum.failed += st.failures;
        sum.lost += st.lost;
        sum.points += st.written;
        sum.refused += st.refused;
        sum.dropped += st.dropped;
        sum.waiting += st.points;
        oldest = KAP_MIN(oldest, kap_write_queue_oldest(s->targets[i]->queue));
    }
    const size_t bytes = queued_bytes(s);
    kap_lock(&s->db->lock);
    s->stats = sum;
    s->oldest_number = oldest;
    s->queued_bytes = bytes;
    const bool released = s->has_backpressure &&
                          (bytes + s->inbox_bytes < BACKPRESSURE_BYTES / 2 || now() - s->accepted_ns > ACCEPTING_NS);
    s->has_backpressure = s->has_backpressure && !released;
    kap_unlock(&s->db->lock);
    return released && atomic_fetch_sub(&s->db->backpressure, 1) == 1;
}

static void report_capacity(struct kap_influxdb *db)
{
    kap_lock(&db->capacity_lock);
    if (db->on_capacity)
        db->on_capacity(db->on_capacity_ctx);
    kap_unlock(&db->capacity_lock);
}

/* --- The thread --- */

static struct kap_influxdb_job *take_jobs(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    struct kap_influxdb_job *jobs = KAP_STEAL(s->jobs);
    kap_unlock(&s->db->lock);
    return jobs;
}

/* Wakes the caller of each job in a list, after running the job if `should_run` is set. */
static void finish_jobs(struct kap_influxdb_sender *s, struct kap_influxdb_job *job, bool should_run)
{
    while (job) {
        /* The job is on its caller's stack, and is invalid after sem_post(). */
        struct kap_influxdb_job *next = job->next;
        if (should_run)
            job->fn(s, job->ctx);
        sem_post(&job->done);
        job = next;
    }
}

/* Sleeps until `until_ns`, until a queue is due, until a transfer has activity, or until another thread wakes the
 * sender. */
static void sleep_until_due(struct kap_influxdb_sender *s, int64_t until_ns)
{
    for (size_t i = 0; i < s->ntargets; i++)
        until_ns = KAP_MIN(until_ns, kap_write_queue_due(s->targets[i]->queue));
    kap_lock(&s->db->lock);
    s->is_polling = !s->inbox && !s->has_new_settings && !s->jobs;
    const bool sleeps = s->is_polling, has_backpressure = s->has_backpressure;
    kap_unlock(&s->db->lock);
    const int64_t ms = until_ns == INT64_MAX ? IDLE_MS : (until_ns - now() + 999999) / 1000000;
    if (sleeps && ms > 0)
        curl_multi_poll(s->multi, NULL, 0, (int)KAP_MIN(ms, has_backpressure ? 250 : IDLE_MS), NULL);
    kap_lock(&s->db->lock);
    s->is_polling = false;
    kap_unlock(&s->db->lock);
}

/* Returns how long the thread may still send if it has to end, or 0 if it is to keep running. */
static int64_t get_stop_time_limit(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    const int64_t ns = s->db->is_stopping ? STOP_NS : s->settings ? 0 : REMOVED_STOP_NS;
    kap_unlock(&s->db->lock);
    return ns;
}

/* During shutdown, stops sending for the queues that are failing, lagging (not yet empty since a failure) or paused, or
 * with `all` for every queue. Their points are stored on disk for the next process, and dropped if that is impossible.
 * Without `all`, a request in progress is aborted only if its queue is lagging and is stored on disk. */
static void shut_down_queues(struct kap_influxdb_sender *s, bool all)
{
    for (size_t i = 0; i < s->ntargets; i++) {
        struct kap_write_target *p = s->targets[i];
        struct kap_write_queue_stats st;
        kap_write_queue_stats(p->queue, &st);
        if (p->settings && (all || (st.is_lagging && st.has_spool))) {
            curl_multi_remove_handle(s->multi, p->handle);
            kap_influxdb_end_call(p->handle, p->settings, CURLE_ABORTED_BY_CALLBACK, &p->response);
            kap_write_queue_abort(p->queue);
            free_request(p);
        }
        if (!all && (p->settings || !(kap_write_queue_has_failed(p->queue) || st.is_lagging || st.is_paused)))
            continue;
        if (!kap_write_queue_save(p->queue))
            kap_write_queue_drop(p->queue, 0, "no more time to write them");
        kap_write_queue_pause(p->queue, true);
    }
}

/* Makes all queues try again at once, without their backoff. */
static void skip_backoffs(struct kap_influxdb_sender *s)
{
    for (size_t i = 0; i < s->ntargets; i++)
        kap_write_queue_skip_backoff(s->targets[i]->queue);
}

static bool is_accepting_writes(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    const bool is_accepting = s->accepted_ns && now() - s->accepted_ns <= ACCEPTING_NS;
    kap_unlock(&s->db->lock);
    return is_accepting;
}

/* The main function of the thread. Once it has to end, it runs until nothing is queued in memory. */
static void *run_sender(void *arg)
{
    struct kap_influxdb_sender *s = arg;
    int64_t end_ns = 0; /* Deadline of the shutdown, or 0 before a shutdown. */
    kap_influxdb_load_queues(s);
    for (;;) {
        int running;
        /* The jobs are taken before the inbox, so that each job sees the writes that were made before it. */
        struct kap_influxdb_job *jobs = take_jobs(s);
        if (take_inbox(s))
            skip_backoffs(s);
        finish_jobs(s, jobs, true);
        const bool needs_tick = kap_influxdb_tick_queues(s, now(), is_accepting_writes(s));
        enforce_memory_limit(s);
        begin_requests(s, now());
        curl_multi_perform(s->multi, &running);
        const bool has_finished_any = end_requests(s);
        if (end_ns)
            shut_down_queues(s, now() >= end_ns);
        if (publish_state(s))
            report_capacity(s->db);
        const int64_t left_ns = get_stop_time_limit(s);
        if (left_ns && (!end_ns || end_ns > now() + left_ns)) {
            end_ns = now() + left_ns;
            skip_backoffs(s); /* Each queue gets one last attempt. */
            continue;
        }
        if (end_ns && queued_bytes(s) == 0)
            break;
        const bool has_free_buffers = kap_write_entry_trim_free_list(now());
        if (!has_finished_any)
            sleep_until_due(s, end_ns ? end_ns : needs_tick || has_free_buffers ? now() + TICK_NS : INT64_MAX);
    }
    kap_lock(&s->db->lock);
    s->has_ended = true;
    kap_unlock(&s->db->lock);
    finish_jobs(s, take_jobs(s), false);
    return NULL;
}

struct kap_influxdb_sender *kap_influxdb_sender_new(struct kap_influxdb *db, struct kap_influxdb_settings *c)
{
    struct kap_influxdb_sender *s = KAP_NEW(struct kap_influxdb_sender);
    s->db = db;
    s->multi = kap_http_new_multi();
    s->settings = c;
    s->cluster = kap_strdup(c->name);
    s->queue_options = c->queue_options;
    s->inbox_end = &s->inbox;
    s->oldest_number = UINT64_MAX;
    return s;
}

void kap_influxdb_sender_free(struct kap_influxdb_sender *s)
{
    if (s->has_started)
        kap_thread_join(s->thread);
    for (size_t i = 0; i < s->ntargets; i++) {
        struct kap_write_target *p = s->targets[i];
        kap_write_queue_free(p->queue);
        curl_easy_cleanup(p->handle);
        kap_influxdb_response_done(&p->response);
        kap_buf_done(&p->path);
        kap_free(p);
    }
    kap_free(s->targets);
    kap_free(s->cluster);
    curl_multi_cleanup(s->multi);
    while (s->inbox) {
        struct kap_write_entry *e = s->inbox;
        s->inbox = e->next;
        kap_write_entry_free(e);
    }
    if (s->has_backpressure)
        atomic_fetch_sub(&s->db->backpressure, 1);
    kap_influxdb_settings_unref(s->settings);
    kap_influxdb_settings_unref(s->previous_settings);
    kap_free(s);
}

/* --- Functions for other threads --- */

static struct kap_influxdb_sender *find_sender(struct kap_influxdb *db, const struct kap_influxdb_settings *settings)
{
    for (size_t i = 0; i < db->n; i++)
        if (db->senders[i]->settings == settings)
            return db->senders[i];
    return NULL;
}

void kap_influxdb_sender_start(struct kap_influxdb_sender *s)
{
    if (!s->has_started && kap_thread_start(&s->thread, "influxdb", run_sender, s) == 0)
        s->has_started = true; /* If the start fails, the next write tries again. */
}

bool kap_influxdb_sender_run_job(struct kap_influxdb_sender *s, void (*fn)(struct kap_influxdb_sender *s, void *ctx),
                                 void *ctx)
{
    struct kap_influxdb_job job = { .fn = fn, .ctx = ctx };
    kap_lock(&s->db->lock);
    const bool runs = s->has_started && !s->has_ended;
    if (runs) {
        sem_init(&job.done, 0, 0);
        job.next = s->jobs;
        // cppcheck-suppress autoVariables -- this function waits until it was carried out
        s->jobs = &job;
        curl_multi_wakeup(s->multi);
    }
    kap_unlock(&s->db->lock);
    if (runs)
        kap_sem_wait(&job.done);
    if (runs)
        sem_destroy(&job.done);
    return runs;
}

/* Appends a write to the inbox, wakes the thread, and begins backpressure if too much is queued for a working InfluxDB.
 * The caller holds db->lock. */
static void enqueue(struct kap_influxdb_sender *s, struct kap_write_entry *e)
{
    kap_influxdb_sender_start(s);
    e->number = ++s->db->write_count;
    *s->inbox_end = e;
    s->inbox_end = &e->next;
    s->inbox_bytes += e->lines.n;
    if (!s->has_backpressure && s->inbox_bytes + s->queued_bytes > BACKPRESSURE_BYTES &&
        now() - s->accepted_ns <= ACCEPTING_NS) {
        s->has_backpressure = true;
        atomic_fetch_add(&s->db->backpressure, 1);
    }
    if (s->is_polling)
        curl_multi_wakeup(s->multi);
    s->is_polling = false;
}

enum kap_status kap_influxdb_write(struct kap_influxdb *db, const struct kap_influxdb_write *w, struct kap_error *err)
{
    struct kap_influxdb_settings *c = kap_influxdb_find_settings(db, w->cluster, err);
    if (!c)
        return KAP_ENOTFOUND;
    struct kap_write_entry *e = KAP_NEW(struct kap_write_entry);
    *e = (struct kap_write_entry){ .db = kap_sym(w->db),
                                   .rp = kap_sym(w->rp),
                                   .precision = kap_sym(w->precision),
                                   .consistency = kap_sym(w->consistency),
                                   .range = { w->points, w->first_ns, w->last_ns },
                                   .queued_mono_ns = now(),
                                   .queued_ns = kap_steady_now(&db->clock),
                                   .creates_database = w->creates_database,
                                   .has_more = w->has_more,
                                   .is_shared = w->is_shared,
                                   .completion = kap_completion_ref(w->completion) };
    kap_write_entry_set_lines(e, w->lines);
    kap_lock(&db->lock);
    struct kap_influxdb_sender *s = find_sender(db, c);
    if (s)
        enqueue(s, e);
    kap_unlock(&db->lock);
    kap_influxdb_settings_unref(c);
    if (s)
        return KAP_OK;
    kap_write_entry_free(e);
    return kap_influxdb_write(db, w, err); /* The configuration has changed since the lookup, so start over. */
}

const atomic_uint *kap_influxdb_backpressure(struct kap_influxdb *db)
{
    return &db->backpressure;
}

void kap_influxdb_on_capacity(struct kap_influxdb *db, void (*on_capacity)(void *ctx), void *ctx)
{
    kap_lock(&db->capacity_lock);
    db->on_capacity = on_capacity;
    db->on_capacity_ctx = ctx;
    kap_unlock(&db->capacity_lock);
}

void kap_influxdb_on_write_end(struct kap_influxdb *db,
                               void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx)
{
    db->on_write_end = end;
    db->on_write_end_ctx = ctx;
}

/* Returns true if a write with a sequence number up to `last` is still queued in memory. The caller holds db->lock. */
static bool has_unfinished_write(const struct kap_influxdb *db, uint64_t last)
{
    for (size_t i = 0; i < db->n; i++) {
        const struct kap_influxdb_sender *s = db->senders[i];
        const uint64_t oldest = KAP_MIN(s->oldest_number, s->inbox ? s->inbox->number : UINT64_MAX);
        if (oldest <= last && !s->has_ended)
            return true;
    }
    return false;
}

void kap_influxdb_await_writes(struct kap_influxdb *db, int64_t timeout_ns)
{
    const int64_t until_ns = now() + timeout_ns;
    kap_lock(&db->lock);
    const uint64_t last = db->write_count;
    while (has_unfinished_write(db, last) && !db->is_stopping && !atomic_load(&db->is_cancelled) && now() < until_ns) {
        kap_unlock(&db->lock);
        kap_sleep(KAP_MS);
        kap_lock(&db->lock);
    }
    kap_unlock(&db->lock);
}
