/* POST /write, and the path of a write for all routes that accept points (write.h).
 *
 * A write is parsed on the connection's thread. A single server then submits it to the engine, which runs the tasks. A
 * member of a cluster sends it to the replicated log instead, and waits until it is committed. While the engine's
 * queues are full or the commit is pending, the connection is suspended, so that no thread blocks.
 *
 * A client that gets no response sends its points again. So a write that waits too long, or whose client has left, is
 * refused as a whole. If it has counted nevertheless, its repetition is a copy (cluster/input/direct_writes.h). */
#include "api/v1/write.h"

#include "api/http/admission.h"
#include "api/http/connections.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/pauses.h"
#include "cluster/input/direct_writes.h"
#include "cluster/input/writes.h"
#include "cluster/membership/cluster.h"
#include "config/config.h"
#include "stream/engine/direct_input.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/overload.h"

#define WRITE_ROUTE_FLAGS (KAP_FOR_WRITERS | KAP_ROUTE_INLINE | KAP_ROUTE_TEXT_ERRORS | KAP_ROUTE_LARGE)

#define MIN_WAIT_NS (2 * KAP_S) /* How long a write may still wait if its body took long to arrive. */
/* Extra time for the commit in a cluster, for each point. Without it, a huge write might never be acknowledged. */
#define COMMIT_NS_PER_POINT 20000

/* A parsed write that has no response yet. If it has to wait, it is copied into the request's arena. */
struct pending_write {
    const struct kap_api *api;
    /* The parsed points, owned until the engine or the cluster takes them. */
    struct kap_input *input;
    struct kap_request *rq;
    struct kap_write write;
    /* The number of points. */
    size_t npoints;
    /* The errors of the lines that could not be parsed, or NULL if there were none. */
    const char *bad_lines;
    struct kap_write_responses responses;
    /* The points must go through the replicated log of the cluster, instead of straight to the engine. */
    bool needs_replication;
    /* The result that the cluster has reported for the write. `why` is the reason for a failure. */
    enum kap_status status;
    const char *why;
    /* The cluster's record of the client from the commit until the request ends, or NULL. */
    struct cluster_input_client *client;
    /* The client, a subscription of InfluxDB, never repeats a write, so this one is not refused for waiting too
     * long. */
    bool must_be_taken;
    /* The age of the request at which the write is refused. */
    int64_t max_age_ns;
    /* The monotonic time at which the write began to wait for the engine's queues, or 0 once it has stopped. */
    _Atomic int64_t waiting_since_ns;
};

/* Counts the points as written, and responds with success or with the lines that were left out. */
static void acknowledge_write(const struct pending_write *p)
{
    kap_httpd_stats(kap_request_server(p->rq))->points_ok += p->npoints;
    if (p->bad_lines)
        p->responses.on_partly_accepted(p->rq, p->responses.ctx, p->bad_lines);
    else if (p->responses.on_accepted)
        p->responses.on_accepted(p->rq, p->responses.ctx);
    else
        kap_reply(p->rq, 204);
}

void kap_write_report_overload(void *api, struct kap_str database, int64_t lag_ns)
{
    struct kap_engine *engine = ((const struct kap_api *)api)->engine;
    /* Refusing this member's writes does not suffice, as the workers also get those that other members accept. */
    if (lag_ns)
        kap_engine_slow_workers(engine, lag_ns);
    kap_engine_report_overload(engine, database, "are refused");
}

/* --- Clients and their repetitions --- */

bool kap_write_is_replication(const struct kap_request *rq)
{
    static const char name[] = "influxdb-oss-replication";
    const char *agent = kap_request_header(rq, "User-Agent");
    return agent && strncmp(agent, name, sizeof name - 1) == 0;
}

static enum kap_writer identify_writer(const struct kap_request *rq)
{
    return kap_request_is_subscription(rq) ? KAP_WRITER_SUBSCRIPTION
           : kap_write_is_replication(rq)  ? KAP_WRITER_REPLICATION
                                           : KAP_WRITER_CLIENT;
}

/* A write that a single server has passed to its engine, until the request ends. It is in the request's arena. */
struct direct_request {
    struct kap_direct_write write;
    struct kap_cluster_input *cluster_input;
    struct kap_request *rq;
    /* The write was checked for copies. */
    bool is_checked;
};

static bool has_direct_client_left(void *direct_request)
{
    return kap_request_client_left(((const struct direct_request *)direct_request)->rq);
}

/* Returns true if the request has taken so long that its client may have given up. A client that leaves earlier does
 * not wait for responses, and so repeats nothing. */
static bool is_slow(const struct kap_request *rq)
{
    return kap_request_age_ns(rq) >= KAP_CONNECTION_PATIENCE_NS || kap_admission_has_waited_unread(rq);
}

/* Returns for how long the write has been at this machine, or 0 if that is less than a second. The usual quick write is
 * spared the system call. On a connection that was open already, only a recent pause hints at a wait in the kernel. */
static int64_t measure_wait(const struct kap_request *rq)
{
    const bool may_have_waited = is_slow(rq) ||
                                 kap_pauses_find_longest(kap_clock_mono(&kap_clock_system) - KAP_MINUTE) > 0;
    return may_have_waited ? kap_request_get_delay_ns(rq) : 0;
}

/* Reports whether the client has got its response. The usual quick write is spared the system calls for that. */
static void on_direct_request_end(void *direct_request)
{
    struct direct_request *d = direct_request;
    const bool was_slow = is_slow(d->rq);
    const bool has_missed_response = (was_slow || d->is_checked) && kap_request_has_missed_response(d->rq);
    if (has_missed_response && (was_slow || kap_request_get_delay_ns(d->rq) > 0))
        kap_cluster_input_expect_repetitions(d->cluster_input);
    kap_cluster_input_end_direct(d->cluster_input, &d->write, !has_missed_response);
}

/* Passes the points to the engine of a single server, without their copies. If the engine's queues are full, it returns
 * false, and the engine calls `wake` with `p` later, unless that is NULL. */
static bool submit_direct(struct pending_write *p, void (*wake)(void *ctx))
{
    const struct kap_api *api = p->api;
    if (!kap_engine_has_capacity(api->engine, p->input, wake, p))
        return false;
    const enum kap_writer writer = identify_writer(p->rq);
    if (!api->cluster_input || writer == KAP_WRITER_SUBSCRIPTION || !kap_input_is_read(p->input)) {
        kap_input_submit(p->input);
        return true;
    }
    struct direct_request *d = KAP_ARENA_NEW(kap_request_arena(p->rq), struct direct_request);
    *d = (struct direct_request){ { writer, has_direct_client_left, d }, api->cluster_input, p->rq };
    if (is_slow(p->rq) && kap_request_client_left(p->rq))
        kap_cluster_input_expect_repetitions(api->cluster_input);
    d->is_checked = kap_cluster_input_submit_direct(api->cluster_input, &d->write, p->input);
    kap_request_on_end(p->rq, on_direct_request_end, d);
    return true;
}

/* --- Waiting for the engine's queues and for the cluster --- */

/* Refuses a suspended write with 503, reports the overload, and resumes the connection. */
static void refuse_waiting(struct pending_write *p, const char *why)
{
    kap_request_report_overload(p->rq);
    kap_input_free(p->input);
    p->responses.on_refused(p->api, p->rq, &p->write, 503, why);
    kap_request_resume(p->rq);
}

static void retry_submit(void *ctx, struct kap_request *rq);

/* Schedules another attempt when the engine's queues have space again. It runs on a worker of the engine, so it must
 * not call the engine itself. */
static void on_queue_space(void *arg)
{
    struct pending_write *p = arg;
    kap_request_run_in_pool(p->rq, retry_submit);
}

/* Responds with the result that the cluster has reported, and resumes the connection. */
static void send_cluster_result(void *ctx, struct kap_request *rq)
{
    struct pending_write *p = kap_request_data(rq);
    if (p->status == KAP_OK)
        acknowledge_write(p);
    else
        p->responses.on_refused(p->api, rq, &p->write,
                                p->status == KAP_ELIMIT   ? 413
                                : p->status == KAP_EINVAL ? 400
                                                          : 503,
                                p->why);
    kap_request_resume(rq);
}

/* Stores the cluster's result for the write, and responds. It may run on any thread, so a response that needs a
 * callback of the route is left to the HTTP server's pool. */
static void on_forwarded(void *ctx, enum kap_status status, const char *why)
{
    struct pending_write *p = ctx;
    p->status = status;
    p->why = why;
    if (status == KAP_OK && !p->bad_lines && !p->responses.on_accepted)
        send_cluster_result(NULL, p->rq);
    else
        kap_request_run_in_pool(p->rq, send_cluster_result);
}

static bool has_client_left(void *ctx)
{
    return kap_request_client_left(((const struct pending_write *)ctx)->rq);
}

/* Passes a suspended write to the engine or to the cluster if the engine's queues have space. Otherwise the engine
 * calls on_queue_space() later. Once that callback is registered, another thread may own the request, so `p` must not
 * be used any more. */
static void try_submit(struct pending_write *p)
{
    const struct kap_api *api = p->api;
    if (is_slow(p->rq))
        kap_input_mark_waited(p->input);
    if (!p->needs_replication) {
        if (!submit_direct(p, on_queue_space))
            return;
        p->waiting_since_ns = 0;
        acknowledge_write(p);
        kap_request_resume(p->rq);
    } else if (kap_engine_has_capacity(api->engine, p->input, on_queue_space, p)) {
        p->waiting_since_ns = 0;
        kap_cluster_input_send_input(api->cluster_input, KAP_STEAL(p->input), identify_writer(p->rq), on_forwarded,
                                     has_client_left, p, &p->client);
    }
}

/* Returns true if a write should stop waiting for the engine's queues, because it is too old or its client has left. */
static bool should_stop_waiting(const struct pending_write *p)
{
    return !p->must_be_taken && (kap_request_age_ns(p->rq) > p->max_age_ns || kap_request_client_left(p->rq));
}

/* Writes that keep waiting are an overload even if none is refused, as with a client that sends one at a time. */
static void note_wait(const struct pending_write *p)
{
    const int64_t since_ns = p->waiting_since_ns;
    if (since_ns)
        kap_engine_note_wait(p->api->engine, p->write.db, kap_clock_mono(&kap_clock_system) - since_ns);
}

static void retry_submit(void *ctx, struct kap_request *rq)
{
    struct pending_write *p = kap_request_data(rq);
    note_wait(p);
    if (should_stop_waiting(p))
        refuse_waiting(p, KAP_HTTP_TASKS_LAGGING);
    else
        try_submit(p);
}

/* Returns true if the write has waited too long for its commit, and the server shows a sign of overload: the request
 * was queued for admission, or the engine is busy. Without such a sign the write is waiting for a new leader, for which
 * the cluster has its own time limit. */
static bool is_commit_overdue(const struct pending_write *p)
{
    return p->needs_replication && !p->must_be_taken &&
           kap_request_age_ns(p->rq) > p->max_age_ns + (int64_t)p->npoints * COMMIT_NS_PER_POINT &&
           (kap_request_get_queued_ns(p->rq) > 0 || !kap_engine_is_idle(p->api->engine));
}

/* Refuses a suspended write that has waited too long. The connection's thread calls this several times a second. It may
 * respond only after it has cancelled the wait, because until then another thread can take over the request. */
static void check_deadline(void *ctx)
{
    struct pending_write *p = ctx;
    note_wait(p);
    if (should_stop_waiting(p) && kap_engine_cancel_wait(p->api->engine, p))
        refuse_waiting(p, KAP_HTTP_TASKS_LAGGING);
    else if (is_commit_overdue(p) && kap_cluster_input_cancel_wait(p->api->cluster_input, p))
        refuse_waiting(p, "the tasks are behind: try again at any member; the points count once");
}

/* Tells the cluster whether the client of a committed write has got its response. */
static void on_request_end(void *ctx)
{
    struct pending_write *p = ctx;
    if (p->client)
        kap_cluster_input_end_client(p->api->cluster_input, KAP_STEAL(p->client),
                                     !kap_request_has_missed_response(p->rq));
}

/* Copies the write into the request's arena, sets its deadline, suspends the connection, and makes the first attempt to
 * submit it. */
static void suspend_write(const struct pending_write *original)
{
    struct pending_write *p = KAP_ARENA_NEW(kap_request_arena(original->rq), struct pending_write);
    *p = *original;
    p->must_be_taken = kap_request_is_subscription(p->rq);
    p->max_age_ns = KAP_MAX(KAP_HTTP_MAX_WRITE_WAIT_NS,
                            kap_request_age_ns(p->rq) - kap_request_get_queued_ns(p->rq) + MIN_WAIT_NS);
    p->waiting_since_ns = kap_clock_mono(&kap_clock_system);
    kap_request_set_data(p->rq, p);
    kap_request_watch(p->rq, check_deadline, p);
    if (p->needs_replication)
        kap_request_on_end(p->rq, on_request_end, p);
    kap_request_suspend(p->rq);
    try_submit(p);
}

/* Acknowledges the write at once if it needs no replication and the engine has space for it. Otherwise suspends it. */
static void submit_write(struct pending_write *p)
{
    if (!p->needs_replication && submit_direct(p, NULL))
        acknowledge_write(p);
    else
        suspend_write(p);
}

/* Returns true if this server has other members in its cluster, so that writes must be replicated. */
static bool is_clustered(const struct kap_api *api)
{
    return api->cluster_input && kap_cluster_input_has_members(api->cluster_input);
}

/* --- Parsing a body while it is received --- */

enum { BOM_BYTES = 3 }; /* The number of leading bytes that may be a byte-order mark. */
/* This much unparsed text means a point that no cluster accepts, even if the text is full of escapes. */
enum { CLUSTER_UNPARSED_BYTES = 2 * KAP_CLUSTER_POINT_BYTES + (1 << 20) };

/* The state of parsing a body while it is received. It is in the request's arena. */
struct intake {
    /* The points parsed so far. NULL once kap_api_write() has taken them. */
    struct kap_input *input;
    /* The number of bytes received. */
    size_t bytes;
    /* The first bytes, which are kept back until it is known whether they are a byte-order mark. */
    char start[BOM_BYTES];
    /* The points are for a cluster. */
    bool is_ordered;
    /* A point is too large for the cluster, so the rest of the body is not parsed, and the write will be refused. */
    bool has_oversized_point;
    /* How long the write had waited when its body began to be read. The rest of a large body arrives only then. */
    int64_t waited_ns;
};

/* Returns true if [http] write-tracing is on, which logs the body of each write. */
static bool is_traced(const struct kap_api *api)
{
    const struct kap_config_http *http = api->config ? kap_config_section(api->config, "http") : NULL;
    return http && http->write_tracing;
}

void *kap_write_intake_begin(const struct kap_api *api, struct kap_request *rq, const struct kap_write *given)
{
    struct kap_write w = *given;
    /* The write will be refused, and note_refused_write() needs its body. */
    if (kap_cluster_get_condition(api->cluster) == KAP_MEMBER_STANDS_BACK)
        return NULL;
    if (is_traced(api)) /* Tracing logs the whole body, so it must be kept. */
        return NULL;
    w.rp = w.rp.n ? w.rp : api->default_rp;
    w.is_ordered = is_clustered(api);
    if (w.db.n == 0 || !kap_request_may_write(rq, w.db))
        return NULL;
    const char *length = kap_request_header(rq, "Content-Length");
    int64_t n;
    if (length && kap_str_to_i64(kap_str(length), &n) && n > 0)
        w.expected_bytes = (size_t)n;
    const int64_t waited_ns = measure_wait(rq);
    w.has_waited = waited_ns > 0;
    if (w.has_waited)
        w.now_ns = kap_clock_wall(api->clock) - waited_ns;
    struct kap_input *input = kap_engine_parse_pieces(api->engine, &w);
    if (!input)
        return NULL;
    struct intake *i = KAP_ARENA_NEW(kap_request_arena(rq), struct intake);
    *i = (struct intake){ .input = input, .is_ordered = w.is_ordered, .waited_ns = waited_ns };
    return i;
}

/* Passes the first bytes to the parser, without a byte-order mark. Called once BOM_BYTES have arrived, or at the end of
 * a shorter body. */
static void parse_first_bytes(struct intake *i)
{
    const struct kap_str start = kap_strn(i->start, KAP_MIN(i->bytes, (size_t)BOM_BYTES));
    const size_t bom_bytes = kap_utf8_bom_length(start);
    kap_input_add_piece(i->input, kap_strn(start.p + bom_bytes, start.n - bom_bytes));
}

void kap_write_intake_piece(void *intake, struct kap_str text)
{
    struct intake *i = intake;
    /* No byte-order mark begins with an ASCII character, so the usual first line need not be cut and joined again. */
    const bool has_no_mark = i->bytes == 0 && text.n >= BOM_BYTES && (unsigned char)*text.p < 0x80;
    for (; !has_no_mark && text.n && i->bytes < BOM_BYTES; text = kap_strn(text.p + 1, text.n - 1)) {
        i->start[i->bytes++] = *text.p;
        if (i->bytes == BOM_BYTES)
            parse_first_bytes(i);
    }
    i->bytes += text.n;
    if (i->has_oversized_point)
        return;
    kap_input_add_piece(i->input, text);
    i->has_oversized_point = i->is_ordered && kap_input_count_unparsed_bytes(i->input) > CLUSTER_UNPARSED_BYTES;
}

size_t kap_write_intake_bytes(void *intake)
{
    const struct intake *i = intake;
    return i->input ? kap_input_bytes(i->input) : 0;
}

void kap_write_intake_done(void *intake)
{
    struct intake *i = intake;
    kap_input_free(i->input);
}

/* Lets a member that stands back find out whether the points of a write that it refuses reach another member. */
static void note_refused_write(const struct kap_api *api, const struct kap_write *w)
{
    struct kap_input *input = NULL;
    struct kap_error err;
    size_t points;
    if (!w->is_ordered || w->db.n == 0 || kap_cluster_get_condition(api->cluster) != KAP_MEMBER_STANDS_BACK)
        return;
    (void)kap_engine_parse(api->engine, w, &input, &points, &err);
    if (input)
        kap_cluster_input_note_offered_points(api->cluster_input, kap_input_points(input));
    kap_input_free(input);
}

void kap_api_write(const struct kap_api *api, struct kap_request *rq, const struct kap_write *given,
                   const struct kap_write_responses *responses)
{
    struct kap_httpd_stats *st = kap_httpd_stats(kap_request_server(rq));
    struct kap_write w = *given;
    /* Skip the byte-order mark of a file that was saved by an editor. */
    const size_t bom_bytes = kap_utf8_bom_length(w.body);
    w.body = kap_strn(w.body.p + bom_bytes, w.body.n - bom_bytes);
    w.rp = w.rp.n ? w.rp : api->default_rp;
    w.is_ordered = is_clustered(api);
    struct intake *intake = kap_request_intake(rq);
    const int64_t waited_ns = intake ? intake->waited_ns : measure_wait(rq);
    w.now_ns = kap_clock_wall(api->clock) - waited_ns;
    w.has_waited = waited_ns > 0;
    st->write_requests++;
    const size_t bytes = intake ? intake->bytes : w.body.n;
    st->write_bytes += bytes;
    if (!kap_request_may_write(rq, w.db)) {
        responses->on_refused(api, rq, &w, 401,
                              kap_arena_printf(kap_request_arena(rq),
                                               "\"%.*s\" user is not authorized to write to database \"%.*s\"",
                                               KAP_STR_ARG(kap_request_user(rq)), KAP_STR_ARG(w.db)));
        return;
    }
    KAP_AUTO_BUF struct kap_buf reason = { 0 };
    if (kap_api_is_waiting(api, true, &reason)) {
        if (!intake)
            note_refused_write(api, &w);
        responses->on_refused(api, rq, &w, 503, reason.p);
        return;
    }
    /* Refuse a client that should use another member. A member that was removed from its cluster has no other members
     * any more, and none of its tasks would get the points. */
    const char *refusal = api->cluster_input && !w.is_ordered && !kap_request_is_subscription(rq)
                              ? kap_cluster_input_get_refusal(api->cluster_input, w.db)
                              : NULL;
    if (refusal) {
        responses->on_refused(api, rq, &w, 503, refusal);
        return;
    }
    if (is_traced(api) && !w.remote_write)
        kap_log(KAP_LOG_DEBUG, "http", "write body received", kap_kv_n("db", w.db), kap_kv_n("rp", w.rp),
                kap_kv_n("body", w.body));
    if (intake && intake->has_oversized_point) {
        responses->on_refused(api, rq, &w, 413, KAP_CLUSTER_POINT_TOO_LARGE);
        return;
    }
    struct kap_input *input;
    size_t points;
    struct kap_error err;
    enum kap_status parsed;
    if (intake) {
        if (intake->bytes < BOM_BYTES)
            parse_first_bytes(intake);
        input = KAP_STEAL(intake->input);
        parsed = kap_input_end(&input, &points, &err);
    } else {
        parsed = kap_engine_parse(api->engine, &w, &input, &points, &err);
    }
    if (!input) {
        responses->on_refused(api, rq, &w, parsed == KAP_EINVAL || parsed == KAP_ELIMIT ? 400 : 500, err.msg);
    } else if (!kap_request_charge_memory(rq, kap_input_bytes(input))) {
        kap_input_free(input);
        kap_request_report_overload(rq);
        responses->on_refused(api, rq, &w, 503, KAP_HTTP_NO_MEMORY);
    } else if (w.db.n == 0) {
        kap_input_free(input);
        responses->on_refused(api, rq, &w, 400, "database is required");
    } else if (points > 0 && w.is_ordered && kap_input_points(input)->n == 0) {
        /* The write was parsed before this server became a member. No local task reads its points, so their fields were
         * not kept, and they cannot be replicated. */
        kap_input_free(input);
        responses->on_refused(api, rq, &w, 503, "this server has just become a member of a cluster: try again");
    } else {
        const char *bad_lines = parsed == KAP_OK ? NULL : kap_arena_strdup(kap_request_arena(rq), err.msg);
        struct pending_write p = { api,        input,
                                   rq,         w,
                                   points,     bad_lines,
                                   *responses, points > 0 && (w.is_ordered || kap_input_is_ordered(input)) };
        submit_write(&p);
    }
}

/* Responds to a refused POST /write with a line of plain text. */
static void refuse_as_text(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                           const char *why)
{
    kap_reply_text(rq, status, "%s", why);
}

/* Responds to a write with invalid lines as InfluxDB 1.8 does. Telegraf recognizes by the words "partial write" that it
 * must not repeat the write. */
static void reply_partial_write(struct kap_request *rq, void *ctx, const char *why)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "error", kap_arena_printf(kap_request_arena(rq), "partial write: %s dropped=0", why));
    kap_json_object_end(&j);
    kap_reply_body(rq, 400, NULL);
}

/* Fills `ret` from the query and the body of POST /write. Returns false if the precision is invalid. */
static bool read_write_request(const struct kap_request *rq, struct kap_write *ret)
{
    *ret = (struct kap_write){ .db = kap_request_query(rq, "db"),
                               .rp = kap_request_query(rq, "rp"),
                               .precision = kap_write_precision(kap_request_query(rq, "precision")),
                               .body = kap_request_body(rq) };
    return ret->precision.n > 0;
}

static void serve_write(void *ctx, struct kap_request *rq)
{
    struct kap_write w;
    if (!read_write_request(rq, &w)) {
        const struct kap_str given = kap_request_query(rq, "precision");
        kap_reply_text(rq, 400, "invalid precision \"%.*s\" (use n, u, ms, s, m or h)", KAP_STR_ARG(given));
        return;
    }
    kap_api_write(
        ctx, rq, &w,
        &(struct kap_write_responses){ .on_refused = refuse_as_text, .on_partly_accepted = reply_partial_write });
}

/* Begins to parse the body of POST /write while it is received. Returns NULL if the body has to be collected whole. */
static void *begin_intake(void *ctx, struct kap_request *rq)
{
    struct kap_write w;
    return read_write_request(rq, &w) ? kap_write_intake_begin(ctx, rq, &w) : NULL;
}

static const struct kap_intake line_protocol_intake = { begin_intake, kap_write_intake_piece, kap_write_intake_done,
                                                        kap_write_intake_bytes };

const struct kap_route kap_routes_write[] = {
    { "POST", "/write", serve_write, WRITE_ROUTE_FLAGS, 0, "db rp precision consistency", NULL, &line_protocol_intake },
    { "POST", "//write", serve_write, WRITE_ROUTE_FLAGS, 0, "db rp precision consistency", NULL,
      &line_protocol_intake },
    { 0 },
};
