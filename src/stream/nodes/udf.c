/* Implements udf.h: the node that runs a user defined function (UDF), and the node types that scripts see.
 *
 * Each running node has a *session* with its own process or connection (stream/udf/session.h). It sends its input as
 * *frames* of the UDF protocol without waiting, and is woken on the task's worker thread when output has arrived. A UDF
 * responds to a *keepalive* in order, so the response proves that it has processed all earlier input. The node blocks
 * only if no other task needs the thread: in replays and tests, and while the task stops.
 *
 * In a cluster each replica of the task has its own UDF, whose output may differ. stream/runtime/agreed_outputs.h makes
 * the replicas emit the same output. */
#include "stream/nodes/udf.h"

#include "base/daemon/problems.h"
#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "stream/runtime/agreed_outputs.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/snapshot.h"
#include "stream/udf/info.h"

#include <stdatomic.h>

/* The most input that may be queued for the UDF of one node. Further input is dropped. */
#define QUEUE_MAX_BYTES ((size_t)16 << 20)
/* Output is processed in portions of this many frames, because other tasks run on the same worker. */
enum { FRAMES_AT_ONCE = 512 };

/* A keepalive is inserted after this many input frames, so that a busy UDF that emits nothing does not time out. With
 * the usual timeout it may then take 0.3 s for each point. */
enum { MARK_FRAMES = 32 };
/* While this much output waits for agreement with the other replicas, no more is read from the UDF. */
enum { UNAGREED_MAX_BYTES = 4 << 20 };
/* Snapshot versions. The higher one also has the state of the agreement between replicas. */
enum { SNAPSHOT_WITHOUT_REPLICAS = 1, SNAPSHOT_VERSION = 2 };
/* How long the stop of a task waits for the UDF to process its input. Changes of other tasks wait for that stop. */
#define STOP_WAIT_NS (15 * KAP_S)
/* A UDF that exits this many times in a row when asked for a snapshot, without an error message, is not asked again. */
enum { SNAPSHOT_FAILURES_MAX = 2 };

/* Index into `counters`. */
enum { POINTS_DROPPED };
static const char *const counters[] = { "points_dropped", NULL };

/* A configured UDF, shared by all nodes that use it. Its *info* says which edges and options it has. */
struct function {
    const struct kap_udf_program *program;
    struct kap_udf_host *host;
    /* Protects `info_session`, `error` and `arena`, and serializes requests for the info. */
    kap_mutex lock;
    /* The initial request for the info, until its response is read; then NULL. */
    struct kap_udf_session *info_session;
    /* The file in which the info is stored, or NULL. */
    char *file;
    /* The type built from the UDF's response; NULL until it has responded. */
    struct type *_Atomic confirmed_type;
    /* The type built from the stored info, used while the UDF does not respond; or NULL. */
    struct type *_Atomic stored_type;
    /* A type whose use in a script fails with `error`. */
    struct type *unusable_type;
    /* Consecutive failed snapshots. At SNAPSHOT_FAILURES_MAX no more are requested. */
    _Atomic unsigned failed_snapshots;
    /* Why the latest request for the info has failed. */
    struct kap_error error;
    /* Owns the types. */
    struct kap_arena *arena;
};

/* The node type of a UDF. Graphs point to `type`, which is the first member, so that a cast finds the UDF. */
struct type {
    struct kap_node_type type;
    struct function *function;
};

struct kap_udf_functions {
    struct function *v;
    size_t n;
};

/* --- The running node --- */

/* The phase of a node's session. Input is sent only while FLOWING; in the other phases it is buffered.
 * - STARTING: the options were sent, and the response is awaited.
 * - RESTORING: a saved state was sent, and the response is awaited.
 * - FLOWING: normal operation.
 * - SNAPSHOTTING: a snapshot was requested.
 * - SNAPSHOT_READY: the snapshot has arrived. No output is processed until it is saved.
 * - ENDED: the UDF has exited or failed, and input is discarded. */
enum phase { STARTING, RESTORING, FLOWING, SNAPSHOTTING, SNAPSHOT_READY, ENDED };

/* The state of a running node. */
struct state {
    struct kap_udf_session *session;
    /* Number of sessions started so far; `session` is the latest. */
    unsigned nsessions;
    enum phase phase;
    /* The UDF's own state, waiting to be restored or saved. */
    struct kap_buf snapshot;
    /* The frames that are being encoded. */
    struct kap_buf frame;
    /* Input that waits for the phase FLOWING. */
    struct kap_buf buffered_input;
    /* Frames from the UDF, of which the first `processed_bytes` have been handled. */
    struct kap_buf received;
    size_t processed_bytes;
    /* The point frames of an output batch whose end has not arrived yet. */
    struct kap_buf batch;
    /* Number of points in `batch`. */
    uint32_t batch_points;
    /* Whether an output batch has begun, and whether it is grouped by measurement. */
    bool is_batch_open, batch_by_name;
    /* The current input batch is being dropped. */
    bool is_dropping_batch;
    /* The numbers of the latest keepalive that was sent, and of the latest that has returned. If they are equal, the
     * UDF has processed all input before that keepalive. */
    int64_t keepalive_sent, keepalive_returned;
    /* Bytes that are charged to the node. */
    int64_t charged;
    /* Memory for encoding or decoding one message. */
    struct kap_arena *arena;
    /* The UDF has produced output during the current on_wake(). */
    bool has_output;
    /* Input frames since the latest keepalive with KAP_UDF_PROGRESS_TIME. */
    size_t frames_since_mark;
    /* Makes the replicas agree on the output. */
    struct kap_agreed *agreed;
    /* The UDF has no snapshots, so SNAPSHOTTING ends as soon as the keepalive returns. */
    bool is_only_draining;
    /* Monotonic deadline for a stopping task (STOP_WAIT_NS); 0 until the node first blocks. */
    int64_t stop_deadline_ns;
};

static struct function *get_function(const struct kap_node *n)
{
    return ((const struct type *)(const void *)kap_node_graph(n)->type)->function;
}

/* Updates the memory that is charged to the node to the present size of its buffers. */
static void update_charge(struct kap_node *n, struct state *s)
{
    const int64_t bytes = (int64_t)(kap_udf_session_queued_bytes(s->session) + s->buffered_input.cap + s->received.cap +
                                    s->batch.cap + s->snapshot.cap + kap_agreed_count_bytes(s->agreed));
    if (bytes == s->charged)
        return;
    kap_node_charge(n, bytes - s->charged);
    s->charged = bytes;
}

/* Is called on the UDF host's thread when the session has output, or has ended. */
static void wake_node(void *ctx)
{
    kap_node_wake(ctx);
}

/* Sends and clears `s->frame`. `kind` is the response that must arrive within the timeout, or KAP_UDF_NONE. */
static void send_request(struct state *s, enum kap_udf_kind kind)
{
    kap_udf_session_send(s->session, kap_buf_str(&s->frame), kind);
    kap_buf_reset(&s->frame);
}

/* Sends the initialization request, with the options in the order of the script. */
static void init_udf(struct kap_node *n, struct state *s)
{
    size_t count = 0;
    for (const struct kap_graph_call *c = kap_node_graph(n)->calls; c; c = c->next)
        count++;
    struct kap_udf_option *options = KAP_ARENA_ARRAY(s->arena, struct kap_udf_option, count + 1);
    count = 0;
    for (const struct kap_graph_call *c = kap_node_graph(n)->calls; c; c = c->next) {
        struct kap_value *values = KAP_ARENA_ARRAY(s->arena, struct kap_value, c->nargs + 1);
        for (size_t i = 0; i < c->nargs; i++)
            values[i] = c->args[i].value;
        options[count++] = (struct kap_udf_option){ kap_str(c->prop->name), values, c->nargs };
    }
    kap_udf_write_init(&s->frame, options, count, kap_node_task(n), kap_str(kap_node_name(n)));
    send_request(s, KAP_UDF_INIT);
    kap_arena_reset(s->arena);
}

/* Starts a new session, and initializes the UDF. */
static void start_session(struct kap_node *n, struct state *s)
{
    const struct function *f = get_function(n);
    const struct kap_udf_session_options options = { .program = f->program,
                                                     .task = kap_node_task(n),
                                                     .node = kap_str(kap_node_name(n)),
                                                     .connect_ns = 5 * KAP_MINUTE,
                                                     .wake = wake_node,
                                                     .ctx = n };
    s->session = kap_udf_session_new(f->host, &options);
    s->nsessions++;
    if (s->keepalive_sent)
        kap_udf_session_pass_keepalives(s->session);
    s->phase = STARTING;
    init_udf(n, s);
}

static void emit_agreed(struct kap_node *n, void *state, struct kap_str output);

static enum kap_status open_udf(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->arena = kap_arena_new_small();
    s->agreed = kap_agreed_new(n, emit_agreed);
    start_session(n, s);
    return KAP_OK;
}

static void close_udf(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_udf_session_free(s->session);
    kap_buf_done(&s->snapshot);
    kap_agreed_free(s->agreed);
    kap_buf_done(&s->frame);
    kap_buf_done(&s->buffered_input);
    kap_buf_done(&s->received);
    kap_buf_done(&s->batch);
    kap_arena_free(s->arena);
}

/* Enters the phase FLOWING: discards the snapshot, and sends the buffered input. */
static void resume_input(struct state *s)
{
    s->phase = FLOWING;
    kap_buf_done(&s->snapshot);
    if (s->buffered_input.n)
        kap_udf_session_send(s->session, kap_buf_str(&s->buffered_input), KAP_UDF_NONE);
    kap_buf_done(&s->buffered_input);
}

/* --- Output of the UDF --- */

/* Ends the session's work, and fails the task with `why` followed by `detail`. */
static void fail_task(struct kap_node *n, struct state *s, const char *why, struct kap_str detail)
{
    s->phase = ENDED;
    kap_node_fail(n, "%s%.*s", why, KAP_STR_ARG(detail));
}

static void emit_point(struct kap_node *n, const struct kap_udf_message *m)
{
    struct kap_point p = m->point;
    p.tags = kap_tags_new(m->tags, m->ntags);
    p.group = kap_groups_get(kap_node_groups(n), &m->dims, p.name, p.tags);
    kap_emit_point(n, &p);
    kap_group_unref(kap_node_groups(n), p.group);
    kap_tags_unref(p.tags);
}

/* The part of an output batch that precedes its end: the frames of its points, their number, and whether it is grouped
 * by measurement. */
struct batch {
    struct kap_str frames;
    uint32_t points;
    bool by_name;
};

/* Decodes the point frames in `left`, and emits them as the points of the batch `b`. */
static void emit_batch_points(struct kap_node *n, struct state *s, struct kap_str left, const struct kap_batch_begin *b)
{
    size_t bytes = 0;
    while (left.n && kap_udf_find_frame(left, &bytes, NULL) == KAP_OK && bytes) {
        struct kap_udf_message m;
        kap_arena_reset(s->arena);
        if (kap_udf_read(kap_strn(left.p, bytes), s->arena, &m, NULL) == KAP_OK && m.kind == KAP_UDF_POINT) {
            struct kap_point p = m.point;
            p.db = p.rp = kap_sym_empty;
            p.name = b->name;
            p.group = b->group;
            p.tags = kap_tags_new(m.tags, m.ntags);
            kap_emit_batch_point(n, &p);
            kap_tags_unref(p.tags);
        }
        left = kap_strn(left.p + bytes, left.n - bytes);
    }
}

/* Emits a complete output batch. It had to be buffered, because the UDF sends a batch's time with its end, while nodes
 * need it at the beginning. */
static void emit_batch(struct kap_node *n, struct state *s, const struct batch *batch,
                       const struct kap_udf_message *end)
{
    const struct kap_tags *tags = kap_tags_new(end->tags, end->ntags);
    struct kap_dims dims = { .by_name = batch->by_name, .n = tags->n };
    dims.names = KAP_ARRAY(const struct kap_sym *, tags->n + 1);
    for (uint32_t i = 0; i < tags->n; i++)
        dims.names[i] = tags->v[i].key;
    const struct kap_batch_begin b = {
        .time_ns = end->point.time_ns,
        .name = end->point.name,
        .group = kap_groups_get(kap_node_groups(n), &dims, end->point.name, tags),
        .size_hint = batch->points,
    };
    kap_emit_begin(n, &b);
    emit_batch_points(n, s, batch->frames, &b);
    kap_emit_end(n, &b);
    kap_group_unref(kap_node_groups(n), b.group);
    kap_free((void *)dims.names);
    kap_tags_unref(tags);
}

/* Emits one *output*: the stream point `last`, or the batch whose end is `last`. */
static void emit_output(struct kap_node *n, struct state *s, const struct batch *batch,
                        const struct kap_udf_message *last)
{
    const bool emits_batches = kap_node_graph(n)->edge == KAP_EDGE_BATCH;
    if (emits_batches && last->kind == KAP_UDF_END)
        emit_batch(n, s, batch, last);
    else if (!emits_batches && last->kind == KAP_UDF_POINT)
        emit_point(n, last);
}

/* Decodes and emits an output that the replicas have agreed on, in the encoding of submit_output(). */
static void emit_agreed(struct kap_node *n, void *state, struct kap_str output)
{
    struct state *s = state;
    struct kap_reader r = { .in = output };
    struct kap_udf_message last;
    struct batch batch = { .by_name = kap_get_byte(&r, "flag") != 0 };
    size_t bytes = 0;
    batch.points = (uint32_t)kap_get_count(&r, "points");
    batch.frames = kap_get_bytes(&r, "batch");
    kap_arena_reset(s->arena);
    if (kap_udf_find_frame(r.in, &bytes, NULL) == KAP_OK && bytes &&
        kap_udf_read(kap_strn(r.in.p, bytes), s->arena, &last, NULL) == KAP_OK)
        emit_output(n, s, &batch, &last);
    else
        kap_node_error(n, NULL, "an output of another replica cannot be read");
}

/* Returns a hash of the group of a stream point, or of a batch's end. It does not depend on the order of the tags. */
static uint64_t hash_group(const struct kap_udf_message *m)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < m->ntags; i++) {
        bool is_dimension = m->kind == KAP_UDF_END;
        for (uint32_t k = 0; !is_dimension && k < m->dims.n; k++)
            is_dimension = m->dims.names[k] == m->tags[i].key;
        if (is_dimension)
            hash += kap_str_hash(m->tags[i].val) * (kap_str_hash(kap_sym_str(m->tags[i].key)) | 1);
    }
    return hash;
}

/* Handles a complete output, whose last frame is a stream point or the end of a batch. Emits it at once if there are no
 * replicas to agree with, and otherwise encodes and queues it for the agreement. */
static void submit_output(struct kap_node *n, struct state *s, struct kap_str frame, const struct kap_udf_message *last)
{
    const struct batch batch = { kap_buf_str(&s->batch), s->batch_points, s->batch_by_name };
    if (kap_agreed_pass_output(s->agreed)) {
        emit_output(n, s, &batch, last);
    } else {
        KAP_AUTO_BUF struct kap_buf output = { 0 };
        kap_buf_addc(&output, (char)batch.by_name);
        kap_add_u64(&output, batch.points);
        kap_add_str(&output, batch.frames);
        kap_buf_add(&output, frame);
        kap_agreed_add_output(s->agreed, hash_group(last), kap_buf_str(&output));
    }
    kap_buf_reset(&s->batch);
    s->is_batch_open = false;
    s->batch_points = 0;
}

/* Handles a point, or the beginning or end of a batch, from the UDF. Fails the task if it does not fit the kind of
 * output that the UDF has declared. */
static void handle_data(struct kap_node *n, struct state *s, struct kap_str frame, const struct kap_udf_message *m)
{
    const bool emits_batches = kap_node_graph(n)->edge == KAP_EDGE_BATCH;
    s->has_output = true;
    if (!emits_batches && m->kind == KAP_UDF_POINT) {
        submit_output(n, s, frame, m);
    } else if (!emits_batches) {
        fail_task(n, s, "it provides a stream and has sent a batch", KAP_STR(""));
    } else if (m->kind == KAP_UDF_BEGIN) {
        s->is_batch_open = true;
        s->batch_by_name = m->dims.by_name;
        s->batch_points = 0;
        kap_buf_reset(&s->batch);
    } else if (!s->is_batch_open) {
        fail_task(n, s, "it provides batches and has sent a point without one", KAP_STR(""));
    } else if (m->kind == KAP_UDF_POINT) {
        kap_buf_add(&s->batch, frame);
        s->batch_points++;
    } else {
        submit_output(n, s, frame, m);
    }
}

/* Handles the response to the initialization: restores the saved state if there is one, or else starts sending
 * input. */
static void handle_init_response(struct kap_node *n, struct state *s, const struct kap_udf_message *m)
{
    if (!m->success) {
        fail_task(n, s, "it cannot start with these options: ", m->text);
    } else if (s->snapshot.n) {
        kap_udf_write_restore(&s->frame, kap_buf_str(&s->snapshot));
        s->phase = RESTORING;
        send_request(s, KAP_UDF_RESTORE);
    } else {
        resume_input(s);
    }
}

/* Replaces the session by a new one without a saved state. */
static void restart_session(struct kap_node *n, struct state *s)
{
    kap_buf_done(&s->snapshot);
    s->processed_bytes = s->received.n; /* Discards the remaining output of the old session. */
    kap_udf_session_free(s->session);
    start_session(n, s);
}

/* Handles an error in response to a snapshot request. Many UDFs do not support snapshots, and exit when asked for one.
 * The UDF is restarted without its state, and is not asked again. */
static void disable_snapshots(struct kap_node *n, struct state *s, struct kap_str why)
{
    atomic_store(&get_function(n)->failed_snapshots, SNAPSHOT_FAILURES_MAX);
    kap_node_error(n, NULL, "it returns no snapshot of its state and continues without one: %.*s", KAP_STR_ARG(why));
    restart_session(n, s);
}

/* Handles the response to a restore request. A UDF that refuses its saved state is restarted without it. */
static void handle_restore_response(struct kap_node *n, struct state *s, const struct kap_udf_message *m)
{
    if (m->success) {
        resume_input(s);
        return;
    }
    kap_node_error(n, NULL, "it does not take its state back and starts empty: %.*s", KAP_STR_ARG(m->text));
    restart_session(n, s);
}

/* Returns whether the UDF has processed all input before a pending snapshot request. Only then is a failure attributed
 * to that request. */
static bool is_taking_snapshot(const struct state *s)
{
    return s->phase == SNAPSHOTTING && s->keepalive_returned == s->keepalive_sent;
}

/* Handles one decoded message from the UDF. Responses that do not fit the phase are ignored. */
static void handle_message(struct kap_node *n, struct state *s, struct kap_str frame, const struct kap_udf_message *m)
{
    switch (m->kind) {
    case KAP_UDF_INIT:
        if (s->phase == STARTING)
            handle_init_response(n, s, m);
        break;
    case KAP_UDF_RESTORE:
        if (s->phase == RESTORING)
            handle_restore_response(n, s, m);
        break;
    case KAP_UDF_SNAPSHOT:
        if (s->phase != SNAPSHOTTING)
            break;
        kap_buf_add(&s->snapshot, m->text);
        s->phase = SNAPSHOT_READY;
        atomic_store(&get_function(n)->failed_snapshots, 0);
        break;
    case KAP_UDF_KEEPALIVE:
        if (m->time == s->keepalive_sent) /* Other keepalives are ignored, as the session also sends its own. */
            s->keepalive_returned = m->time;
        if (s->is_only_draining && is_taking_snapshot(s))
            s->phase = SNAPSHOT_READY;
        break;
    case KAP_UDF_ERROR:
        if (is_taking_snapshot(s))
            disable_snapshots(n, s, m->text);
        else
            fail_task(n, s, "", m->text);
        break;
    case KAP_UDF_BEGIN:
    case KAP_UDF_POINT:
    case KAP_UDF_END: handle_data(n, s, frame, m); break;
    case KAP_UDF_INFO:
    case KAP_UDF_NONE: break;
    }
}

/* Handles up to `max_frames` of the received frames. Stops after a snapshot, because later output is not part of it.
 * Returns false if the limit has left frames unhandled. */
static bool process_received(struct kap_node *n, struct state *s, size_t max_frames)
{
    struct kap_error err;
    while (s->processed_bytes < s->received.n && s->phase != SNAPSHOT_READY && s->phase != ENDED) {
        if (max_frames-- == 0)
            return false;
        size_t bytes = 0;
        struct kap_udf_message m;
        struct kap_str frame = kap_strn(s->received.p + s->processed_bytes, s->received.n - s->processed_bytes);
        kap_arena_reset(s->arena);
        enum kap_status st = kap_udf_find_frame(frame, &bytes, &err);
        frame.n = bytes;
        if (st == KAP_OK)
            st = kap_udf_read(frame, s->arena, &m, &err);
        s->processed_bytes += bytes;
        if (st == KAP_OK)
            handle_message(n, s, frame, &m);
        else
            fail_task(n, s, err.msg, KAP_STR(""));
    }
    if (s->processed_bytes == s->received.n) {
        kap_buf_reset(&s->received);
        s->processed_bytes = 0;
    }
    return true;
}

/* Fetches output from the session and handles it, in portions of up to `max_frames`. Also detects that the UDF has
 * ended. Returns false if the limit has left frames unhandled. */
static bool poll_session(struct kap_node *n, struct state *s, size_t max_frames)
{
    struct kap_error err;
    if (s->phase == ENDED || s->phase == SNAPSHOT_READY)
        return true;
    /* Frames that were fetched earlier come first. Not fetching more meanwhile makes a fast UDF wait. */
    if (!process_received(n, s, max_frames))
        return false;
    if (s->phase == SNAPSHOT_READY || s->phase == ENDED)
        return true;
    const unsigned session = s->nsessions;
    const enum kap_status st = kap_udf_session_receive(s->session, &s->received, &err);
    if (!process_received(n, s, max_frames))
        return false;
    /* If the session was replaced meanwhile, the status belongs to the old one. */
    if (s->nsessions != session || s->phase == ENDED || st == KAP_OK)
        return true;
    if (is_taking_snapshot(s))
        atomic_fetch_add(&get_function(n)->failed_snapshots, 1);
    s->phase = ENDED;
    if (st != KAP_ENOTFOUND)
        kap_node_fail(n, "%s", err.msg);
    return true;
}

/* Handles a portion of the UDF's output, emits what the replicas have agreed on, and wakes the node again if more can
 * be done. Returns whether there was output. */
static bool on_wake(struct kap_node *n, void *state)
{
    struct state *s = state;
    s->has_output = false;
    const bool is_full = kap_agreed_count_bytes(s->agreed) >= UNAGREED_MAX_BYTES;
    const bool has_more = !is_full && !poll_session(n, s, FRAMES_AT_ONCE);
    s->has_output |= kap_agreed_emit_outputs(s->agreed);
    if (has_more || (is_full && kap_agreed_count_bytes(s->agreed) < UNAGREED_MAX_BYTES))
        kap_node_wake(n);
    update_charge(n, s);
    return s->has_output;
}

/* Blocks until the UDF has sent something, and handles it. Call it only if no other task needs the thread. A live task
 * fails once it has waited for STOP_WAIT_NS, except that a snapshot may take the UDF's whole timeout. */
static void await_output(struct kap_node *n, struct state *s)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const bool is_limited = n->instance->is_live && !is_taking_snapshot(s);
    if (!s->stop_deadline_ns)
        s->stop_deadline_ns = now_ns + STOP_WAIT_NS;
    if (is_limited && now_ns >= s->stop_deadline_ns) {
        kap_node_error(n, NULL, "the task stops, and the UDF has not processed its input in time");
        fail_task(n, s, "it has not processed its input in time", KAP_STR(""));
        return;
    }
    if (s->processed_bytes == s->received.n)
        kap_udf_session_wait(s->session, is_limited ? s->stop_deadline_ns - now_ns : INT64_MAX);
    (void)poll_session(n, s, SIZE_MAX);
    kap_agreed_drain_outputs(s->agreed);
}

/* --- Input of the UDF --- */

/* Appends a numbered keepalive to `s->frame`. Its response shows that the UDF has processed all earlier input. */
static void write_keepalive(struct state *s)
{
    if (s->keepalive_sent == 0)
        kap_udf_session_pass_keepalives(s->session);
    kap_udf_write_keepalive(&s->frame, ++s->keepalive_sent);
}

/* Blocks until the UDF has processed all input so far, so that its output always precedes the next input. Call it only
 * if no other task needs the thread. */
static void await_processed_input(struct kap_node *n, struct state *s)
{
    write_keepalive(s);
    if (s->phase == FLOWING)
        send_request(s, KAP_UDF_NONE);
    else
        kap_buf_add(&s->buffered_input, kap_buf_str(&s->frame));
    kap_buf_reset(&s->frame);
    while (s->phase != ENDED && s->keepalive_returned != s->keepalive_sent)
        await_output(n, s);
}

/* Sends the input in `s->frame`, or buffers it until the phase is FLOWING. `is_complete` is true for a stream point or
 * the end of a batch, after which the node waits for the output if it may block. */
static void send_frame(struct kap_node *n, struct state *s, bool is_complete)
{
    /* Replicas recognize a common start by their first input. The beginning of a batch has no time, so it cannot serve
     * for that. */
    if (is_complete)
        kap_agreed_note_input(s->agreed, kap_buf_str(&s->frame));
    if (++s->frames_since_mark >= MARK_FRAMES && is_complete && !kap_node_may_block(n)) {
        kap_udf_write_keepalive(&s->frame, KAP_UDF_PROGRESS_TIME);
        s->frames_since_mark = 0;
    }
    if (s->phase == FLOWING)
        kap_udf_session_send(s->session, kap_buf_str(&s->frame), KAP_UDF_NONE);
    else if (s->phase != ENDED)
        kap_buf_add(&s->buffered_input, kap_buf_str(&s->frame));
    kap_buf_reset(&s->frame);
    if (is_complete && kap_node_may_block(n))
        await_processed_input(n, s);
    update_charge(n, s);
}

/* Returns whether more input may be queued, and reports the overflow if not. The caller then drops the point or the
 * whole batch, because other tasks must not wait for a slow UDF. */
static bool check_queue_capacity(struct kap_node *n, struct state *s, const struct kap_group *g)
{
    if (kap_udf_session_queued_bytes(s->session) + s->buffered_input.n < QUEUE_MAX_BYTES)
        return true;
    kap_node_error(n, g, "the UDF is slower than its input: %zu MiB wait for it, what comes now is left out",
                   QUEUE_MAX_BYTES >> 20);
    kap_agreed_note_loss(s->agreed);
    kap_problem_raise(KAP_PROBLEM_QUEUE_OVERFLOWS, kap_node_task(n),
                      "task %.*s drops points: the UDF of %s is slower than its input", KAP_STR_ARG(kap_node_task(n)),
                      kap_node_name(n));
    return false;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct kap_error err;
    if (!check_queue_capacity(n, s, p->group)) {
        kap_node_count(n, POINTS_DROPPED, 1);
        return;
    }
    kap_arena_reset(s->arena);
    if (kap_udf_write_point(&s->frame, p, s->arena, &err) == KAP_OK)
        send_frame(n, s, true);
    else
        kap_node_error(n, p->group, "a point cannot be sent: %s", err.msg);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    struct kap_error err;
    s->is_dropping_batch = !check_queue_capacity(n, s, b->group);
    if (s->is_dropping_batch)
        return;
    kap_arena_reset(s->arena);
    if (kap_udf_write_begin(&s->frame, b, s->arena, &err) == KAP_OK) {
        send_frame(n, s, false);
        return;
    }
    s->is_dropping_batch = true;
    kap_node_error(n, b->group, "a batch cannot be sent: %s", err.msg);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct kap_error err;
    if (s->is_dropping_batch) {
        kap_node_count(n, POINTS_DROPPED, 1);
        return;
    }
    kap_arena_reset(s->arena);
    if (kap_udf_write_batch_point(&s->frame, p, s->arena, &err) == KAP_OK)
        send_frame(n, s, false);
    else
        kap_node_error(n, p->group, "a point of a batch cannot be sent: %s", err.msg);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    if (s->is_dropping_batch)
        return;
    kap_arena_reset(s->arena);
    /* This succeeds, since the beginning of the batch could be encoded. */
    if (kap_udf_write_end(&s->frame, b, s->arena, NULL) == KAP_OK)
        send_frame(n, s, true);
}

/* Barriers and group deletions are not passed on, as in Kapacitor 1.5.7. The UDF's output is a separate stream that
 * lags behind its input. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
}

static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    return true;
}

/* Blocks until the UDF has started and restored its state. Returns false if it is unreachable or not running, so that
 * no output can be expected. */
static bool wait_for_start(struct kap_node *n, struct state *s)
{
    while ((s->phase == STARTING || s->phase == RESTORING) && !kap_udf_session_is_unreachable(s->session))
        await_output(n, s);
    return s->phase == FLOWING;
}

/* Is called when the task stops. Blocks until the UDF has processed its input, and emits the output. */
static void wait_for_results(struct kap_node *n, void *state)
{
    if (((struct state *)state)->phase == SNAPSHOT_READY)
        resume_input(state);
    if (wait_for_start(n, state))
        await_processed_input(n, state);
}

/* Handles the end of a finite input, such as a replay. Closes the UDF's input, and emits its output until it exits. */
static void on_finish(struct kap_node *n, void *state, int in)
{
    struct state *s = state;
    if (!wait_for_start(n, s))
        return;
    kap_udf_session_finish(s->session);
    while (s->phase != ENDED)
        await_output(n, s);
}

/* --- Snapshots --- */

/* Requests a snapshot of the UDF's state after all input sent so far, and returns true once the node can be saved.
 * Input that arrives meanwhile is buffered, and saved with the snapshot. For a UDF that has not started yet, the state
 * that it was going to get is saved. If a UDF has no snapshots but the task has replicas, the node still waits for its
 * pending output. */
static bool prepare_save(struct kap_node *n, void *state)
{
    struct state *s = state;
    const bool has_snapshots = atomic_load(&get_function(n)->failed_snapshots) < SNAPSHOT_FAILURES_MAX;
    if (s->phase == FLOWING && (has_snapshots || kap_node_has_replicas(n))) {
        write_keepalive(s);
        if (has_snapshots)
            kap_udf_write_snapshot(&s->frame);
        s->is_only_draining = !has_snapshots;
        s->phase = SNAPSHOTTING;
        send_request(s, has_snapshots ? KAP_UDF_SNAPSHOT : KAP_UDF_NONE);
    }
    while (s->phase == SNAPSHOTTING && kap_node_may_block(n))
        await_output(n, s);
    return s->phase != SNAPSHOTTING;
}

/* Writes the UDF's state, the buffered input and any incomplete output batch, and then resumes sending input. */
static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    struct state *s = state;
    const bool has_agreed_state = kap_agreed_has_state(s->agreed);
    if (has_agreed_state || s->snapshot.n || s->buffered_input.n || s->is_batch_open) {
        struct kap_snap w = kap_snap_writer(out, has_agreed_state ? SNAPSHOT_VERSION : SNAPSHOT_WITHOUT_REPLICAS);
        kap_snap_bytes(&w, kap_buf_str(&s->snapshot));
        kap_snap_bytes(&w, kap_buf_str(&s->buffered_input));
        kap_snap_byte(&w, (uint8_t)(s->is_batch_open | s->batch_by_name << 1));
        kap_snap_u64(&w, s->batch_points);
        kap_snap_bytes(&w, kap_buf_str(&s->batch));
        if (has_agreed_state)
            kap_agreed_save(s->agreed, &w);
    }
    if (s->phase != SNAPSHOT_READY)
        return;
    resume_input(s);
    kap_node_wake(n); /* Handles the output that has arrived after the snapshot. */
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, SNAPSHOT_WITHOUT_REPLICAS, SNAPSHOT_VERSION, err));
    kap_buf_add(&s->snapshot, kap_snap_get_bytes(&r));
    kap_buf_add(&s->buffered_input, kap_snap_get_bytes(&r));
    const uint8_t batch = kap_snap_get_byte(&r);
    s->is_batch_open = batch & 1;
    s->batch_by_name = batch >> 1 & 1;
    s->batch_points = (uint32_t)kap_snap_get_u64(&r);
    kap_buf_add(&s->batch, kap_snap_get_bytes(&r));
    if (r.version == SNAPSHOT_VERSION)
        kap_agreed_load(s->agreed, &r);
    return kap_snap_end(&r, err);
}

/* Reports that the state cannot be rebuilt from past data, as a UDF may depend on all points that it ever had. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    ret->is_unlimited = true;
}

static const struct kap_node_run run = {
    .lookback = get_lookback,
    .progress = kap_stop_progress,
    .state_size = sizeof(struct state),
    .open = open_udf,
    .close = close_udf,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .barrier = on_barrier,
    .delete_group = on_delete_group,
    .finish = on_finish,
    .drain = wait_for_results,
    .wake = on_wake,
    .save = save_state,
    .load = load_state,
    .prepare_save = prepare_save,
    .counters = counters,
};

/* --- Node types for scripts --- */

/* The argument parser of `unusable_type`. It always fails, with the reason why the UDF cannot be used. */
static enum kap_status refuse_use(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct function *f = ((const struct type *)(const void *)node->type)->function;
    kap_lock(&f->lock);
    const enum kap_status st = kap_fail(err, f->error.status, "the UDF cannot be used: %s", f->error.msg);
    kap_unlock(&f->lock);
    return st;
}

/* Returns a new node type for the UDF, without options and for any kind of edge. The UDF's arena owns it. */
static struct type *new_type(struct function *f)
{
    struct type *t = KAP_ARENA_NEW(f->arena, struct type);
    const char *name = kap_arena_str(f->arena, f->program->name).p;
    t->function = f;
    t->type = (struct kap_node_type){ .name = name,
                                      .uses_host = true,
                                      .kind = name,
                                      .shown = "UDFNode",
                                      .below = KAP_BELOW_CHAIN,
                                      .doc = "A user defined function.",
                                      .signature = "()",
                                      .wants = KAP_EDGE_ANY,
                                      .provides = KAP_EDGE_SAME,
                                      .run = &run };
    return t;
}

/* Returns the options in the UDF's info as a list of node properties, allocated in the arena. */
static const struct kap_prop *make_option_props(struct kap_arena *arena, const struct kap_udf_message *info)
{
    struct kap_prop *props = KAP_ARENA_ARRAY(arena, struct kap_prop, info->noptions + 1);
    for (size_t i = 0; i < info->noptions; i++) {
        const struct kap_udf_info_option *o = &info->options[i];
        props[i] = (struct kap_prop){ .kind = KAP_PROP_VALUES,
                                      .name = kap_arena_str(arena, o->name).p,
                                      .doc = "An option of the function.",
                                      .types = o->types,
                                      .ntypes = o->n };
    }
    props[info->noptions].kind = KAP_PROP_END;
    return props;
}

/* Waits for the UDF's info, and returns the type built from it, or else from the stored info. Returns `unusable_type`
 * if there is neither. The caller holds `f->lock`. */
static const struct type *request_type(struct function *f)
{
    struct kap_udf_message info;
    bool is_stored;
    struct kap_udf_session *s = f->info_session ? KAP_STEAL(f->info_session)
                                                : kap_udf_request_info(f->host, f->program);
    if (kap_udf_await_info(s, f->file, f->arena, &info, &is_stored, &f->error) != KAP_OK)
        return f->unusable_type;
    if (is_stored && f->stored_type)
        return f->stored_type;
    struct type *t = new_type(f);
    t->type.wants = info.wants_batch ? KAP_EDGE_BATCH : KAP_EDGE_STREAM;
    t->type.provides = info.provides_batch ? KAP_EDGE_BATCH : KAP_EDGE_STREAM;
    t->type.props = make_option_props(f->arena, &info);
    *(is_stored ? &f->stored_type : &f->confirmed_type) = t;
    return t;
}

/* Returns the UDF's type. Unless the UDF has responded before, it asks for the info and blocks. */
static const struct type *get_type(struct function *f)
{
    kap_lock(&f->lock);
    const struct type *t = f->confirmed_type ? f->confirmed_type : request_type(f);
    kap_unlock(&f->lock);
    return t;
}

/* Returns the type as far as it is known, or the generic one, without blocking. This is for the control loop, which
 * reads scripts only to find their handlers and must not wait for a UDF. */
static const struct kap_node_type *get_type_without_waiting(const struct function *f)
{
    const struct type *t = f->confirmed_type ? f->confirmed_type : f->stored_type;
    return t ? &t->type : kap_udf_get_generic_type(NULL, f->program->name);
}

const struct kap_node_type *kap_udf_find_type(void *functions, struct kap_str name)
{
    const struct kap_udf_functions *fs = functions;
    for (size_t i = 0; i < fs->n; i++)
        if (kap_str_eq(fs->v[i].program->name, name))
            return kap_on_loop() ? get_type_without_waiting(&fs->v[i]) : &get_type(&fs->v[i])->type;
    return NULL;
}

const struct kap_node_type *kap_udf_get_generic_type(void *ctx, struct kap_str name)
{
    static const struct kap_node_type type = { .name = "udf",
                                               .uses_host = true,
                                               .kind = "udf",
                                               .shown = "UDFNode",
                                               .wants = KAP_EDGE_ANY,
                                               .provides = KAP_EDGE_ANY,
                                               .accepts_any_option = true };
    return &type;
}

enum kap_status kap_udf_function_check(struct kap_udf_functions *fs, size_t i, struct kap_error *err)
{
    struct function *f = &fs->v[i];
    (void)get_type(f);
    kap_lock(&f->lock);
    const bool has_responded = f->confirmed_type != NULL;
    kap_unlock(&f->lock);
    if (has_responded)
        return KAP_OK;
    return refuse_use(NULL, &(struct kap_graph_node){ .type = &f->unusable_type->type }, NULL, NULL, 0, err);
}

struct kap_udf_functions *kap_udf_functions_new(struct kap_udf_host *h, const struct kap_udf_program *programs,
                                                size_t n, const char *dir)
{
    struct kap_udf_functions *fs = KAP_NEW(struct kap_udf_functions);
    fs->v = KAP_ARRAY(struct function, n + 1);
    fs->n = n;
    for (size_t i = 0; i < n; i++) {
        struct function *f = &fs->v[i];
        f->program = &programs[i];
        f->host = h;
        f->arena = kap_arena_new_small();
        if (dir && !memchr(f->program->name.p, '/', f->program->name.n))
            f->file = kap_asprintf("%s/%.*s", dir, KAP_STR_ARG(f->program->name));
        kap_mutex_init(&f->lock, "nodes/udf");
        f->unusable_type = new_type(f);
        f->unusable_type->type.args = refuse_use;
        f->info_session = kap_udf_request_info(h, f->program);
    }
    return fs;
}

void kap_udf_functions_free(struct kap_udf_functions *fs)
{
    if (!fs)
        return;
    for (size_t i = 0; i < fs->n; i++) {
        kap_udf_session_free(fs->v[i].info_session);
        kap_free(fs->v[i].file);
        kap_mutex_destroy(&fs->v[i].lock);
        kap_arena_free(fs->v[i].arena);
    }
    kap_free(fs->v);
    kap_free(fs);
}
