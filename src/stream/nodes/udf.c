#include "stream/nodes/udf.h"

#include "base/data/binary.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/problems.h"
#include "base/thread.h"
#include "stream/runtime/agreed_outputs.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/snapshot.h"
#include "stream/udf/info.h"

#include <stdatomic.h>

/* What may wait for one use of a UDF; more is left out. */
#define QUEUE_BYTES ((size_t)16 << 20)
/* What comes out is worked off in parts: other tasks run on the same worker. */
enum { FRAMES_AT_ONCE = 512 };
enum { MARK_FRAMES = 32 }; /* With the usual timeout a function that emits nothing may need 0.3 s for a point. */
enum { UNAGREED_BYTES = 4 << 20 }; /* While so many outputs wait for the other replicas, the UDF is not read from. */
enum { SNAPSHOT_WITHOUT_REPLICAS = 1, SNAPSHOT_VERSION = 2 };
/* The stop of a task waits so long for the UDF to process its input. Changes of other tasks wait for the stop. */
#define STOP_NS (15 * KAP_S)
enum { SNAPSHOTS_TRIED = 2 }; /* of a function that ends without an error when it is asked for one */

enum { POINTS_DROPPED };
static const char *const counters[] = { "points_dropped", NULL };

struct function {
    const struct kap_udf_program *program;
    struct kap_udf_host *host;
    kap_mutex lock;
    struct kap_udf_session *asked;     /* the answer is still to be read */
    char *file;                        /* where its answer is kept; NULL: nowhere */
    struct type *_Atomic known;        /* NULL: it has not answered */
    struct type *_Atomic recalled;     /* what it was, while it does not answer */
    struct type *unusable;             /* refuses to be called, with `why` */
    _Atomic unsigned failed_snapshots; /* in a row; SNAPSHOTS_TRIED: it is not asked for them any more */
    struct kap_error why;
    struct kap_arena *arena;
};

struct type { /* what graphs see of a function */
    struct kap_node_type type;
    struct function *function;
};

struct kap_udf_functions {
    struct function *v;
    size_t n;
};

/* ---- one use of it ---- */

/* Data goes to the UDF in FLOWING only; else it is held until the UDF has answered. */
enum phase { STARTING, RESTORING, FLOWING, SNAPSHOTTING, SNAPSHOT_THERE, OVER };

struct state {
    struct kap_udf_session *session;
    unsigned nsessions; /* that were started; `session` is the latest */
    enum phase phase;
    struct kap_buf snapshot; /* of the UDF: to be restored, or to be saved */
    struct kap_buf frame;    /* being written */
    struct kap_buf held;
    struct kap_buf in; /* what came; the first `done` bytes are worked off */
    size_t done;
    struct kap_buf batch; /* the points of a batch that has no end yet */
    uint32_t in_batch;    /* how many they are */
    bool batch_open, batch_by_name;
    bool dropping;         /* the arriving batch is left out */
    int64_t asked, answer; /* numbers of keepalives that show when all input is processed */
    int64_t charged;
    struct kap_arena *arena; /* of one message */
    bool emitted;
    size_t unmarked; /* frames since the latest KAP_UDF_MARK */
    struct kap_agreed *agreed;
    bool only_drains;    /* SNAPSHOTTING ends with the keepalive, as the function has no snapshots */
    int64_t gives_up_ns; /* see STOP_NS; 0: the task is not being stopped */
};

static struct function *function_of(const struct kap_node *n)
{
    return ((const struct type *)(const void *)kap_node_graph(n)->type)->function;
}

static void charge(struct kap_node *n, struct state *s)
{
    const int64_t held = (int64_t)(kap_udf_session_waiting(s->session) + s->held.cap + s->in.cap + s->batch.cap +
                                   s->snapshot.cap + kap_agreed_count_bytes(s->agreed));
    if (held == s->charged)
        return;
    kap_node_charge(n, held - s->charged);
    s->charged = held;
}

static void wake_node(void *ctx)
{
    kap_node_wake(ctx);
}

static void ask(struct state *s, enum kap_udf_kind kind)
{
    kap_udf_session_send(s->session, kap_buf_str(&s->frame), kind);
    kap_buf_reset(&s->frame);
}

/* Sends the options in the order of the script. */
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
    ask(s, KAP_UDF_INIT);
    kap_arena_reset(s->arena);
}

static void start(struct kap_node *n, struct state *s)
{
    const struct function *f = function_of(n);
    const struct kap_udf_session_options options = { .program = f->program,
                                                     .task = kap_node_task(n),
                                                     .node = kap_str(kap_node_name(n)),
                                                     .connect_ns = 5 * KAP_MINUTE,
                                                     .wake = wake_node,
                                                     .ctx = n };
    s->session = kap_udf_session_new(f->host, &options);
    s->nsessions++;
    if (s->asked)
        kap_udf_session_keepalives(s->session);
    s->phase = STARTING;
    init_udf(n, s);
}

static void emit_agreed(struct kap_node *n, void *state, struct kap_str output);

static enum kap_status open_udf(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->arena = kap_arena_new_small();
    s->agreed = kap_agreed_new(n, emit_agreed);
    start(n, s);
    return KAP_OK;
}

static void close_udf(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_udf_session_free(s->session);
    kap_buf_done(&s->snapshot);
    kap_agreed_free(s->agreed);
    kap_buf_done(&s->frame);
    kap_buf_done(&s->held);
    kap_buf_done(&s->in);
    kap_buf_done(&s->batch);
    kap_arena_free(s->arena);
}

static void flow(struct state *s)
{
    s->phase = FLOWING;
    kap_buf_done(&s->snapshot);
    if (s->held.n)
        kap_udf_session_send(s->session, kap_buf_str(&s->held), KAP_UDF_NONE);
    kap_buf_done(&s->held);
}

/* ---- what comes out of it ---- */

static void over(struct kap_node *n, struct state *s, const char *why, struct kap_str more)
{
    s->phase = OVER;
    kap_node_fail(n, "%s%.*s", why, KAP_STR_ARG(more));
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

struct batch { /* what has come before the end of a batch */
    struct kap_str frames;
    uint32_t points;
    bool by_name;
};

static void emit_batch_points(struct kap_node *n, struct state *s, struct kap_str left, const struct kap_batch_begin *b)
{
    size_t bytes = 0;
    while (left.n && kap_udf_frame(left, &bytes, NULL) == KAP_OK && bytes) {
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

/* The time of a batch comes with its end, and is needed at its beginning. */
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

static void emit_output(struct kap_node *n, struct state *s, const struct batch *batch,
                        const struct kap_udf_message *last)
{
    const bool batches = kap_node_graph(n)->edge == KAP_EDGE_BATCH;
    if (batches && last->kind == KAP_UDF_END)
        emit_batch(n, s, batch, last);
    else if (!batches && last->kind == KAP_UDF_POINT)
        emit_point(n, last);
}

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
    if (kap_udf_frame(r.in, &bytes, NULL) == KAP_OK && bytes &&
        kap_udf_read(kap_strn(r.in.p, bytes), s->arena, &last, NULL) == KAP_OK)
        emit_output(n, s, &batch, &last);
    else
        kap_node_error(n, NULL, "an output of another replica cannot be read");
}

/* It does not depend on the order of the tags. */
static uint64_t hash_group(const struct kap_udf_message *m)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < m->ntags; i++) {
        bool groups = m->kind == KAP_UDF_END;
        for (uint32_t k = 0; !groups && k < m->dims.n; k++)
            groups = m->dims.names[k] == m->tags[i].key;
        if (groups)
            hash += kap_str_hash(m->tags[i].val) * (kap_str_hash(kap_sym_str(m->tags[i].key)) | 1);
    }
    return hash;
}

/* For a point of a stream, or the end of a batch. */
static void take_output(struct kap_node *n, struct state *s, struct kap_str frame, const struct kap_udf_message *last)
{
    const struct batch batch = { kap_buf_str(&s->batch), s->in_batch, s->batch_by_name };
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
    s->batch_open = false;
    s->in_batch = 0;
}

static void take_data(struct kap_node *n, struct state *s, struct kap_str frame, const struct kap_udf_message *m)
{
    const bool batches = kap_node_graph(n)->edge == KAP_EDGE_BATCH;
    s->emitted = true;
    if (!batches && m->kind == KAP_UDF_POINT) {
        take_output(n, s, frame, m);
    } else if (!batches) {
        over(n, s, "it provides a stream and has sent a batch", KAP_STR(""));
    } else if (m->kind == KAP_UDF_BEGIN) {
        s->batch_open = true;
        s->batch_by_name = m->dims.by_name;
        s->in_batch = 0;
        kap_buf_reset(&s->batch);
    } else if (!s->batch_open) {
        over(n, s, "it provides batches and has sent a point without one", KAP_STR(""));
    } else if (m->kind == KAP_UDF_POINT) {
        kap_buf_add(&s->batch, frame);
        s->in_batch++;
    } else {
        take_output(n, s, frame, m);
    }
}

static void initialized(struct kap_node *n, struct state *s, const struct kap_udf_message *m)
{
    if (!m->success) {
        over(n, s, "it cannot start with these options: ", m->text);
    } else if (s->snapshot.n) {
        kap_udf_write_restore(&s->frame, kap_buf_str(&s->snapshot));
        s->phase = RESTORING;
        ask(s, KAP_UDF_RESTORE);
    } else {
        flow(s);
    }
}

static void start_anew(struct kap_node *n, struct state *s)
{
    kap_buf_done(&s->snapshot);
    s->done = s->in.n; /* the rest of what the old one has said */
    kap_udf_session_free(s->session);
    start(n, s);
}

/* Many functions know no snapshots, and end when they are asked for one. */
static void has_no_snapshots(struct kap_node *n, struct state *s, struct kap_str why)
{
    atomic_store(&function_of(n)->failed_snapshots, SNAPSHOTS_TRIED);
    kap_node_error(n, NULL, "it returns no snapshot of its state and continues without one: %.*s", KAP_STR_ARG(why));
    start_anew(n, s);
}

/* One that does not take its own state back begins anew without it. */
static void restored(struct kap_node *n, struct state *s, const struct kap_udf_message *m)
{
    if (m->success) {
        flow(s);
        return;
    }
    kap_node_error(n, NULL, "it does not take its state back and starts empty: %.*s", KAP_STR_ARG(m->text));
    start_anew(n, s);
}

/* A failure belongs to the request for a snapshot only if the UDF has processed all input before that request. */
static bool works_on_snapshot(const struct state *s)
{
    return s->phase == SNAPSHOTTING && s->answer == s->asked;
}

static void take_message(struct kap_node *n, struct state *s, struct kap_str frame, const struct kap_udf_message *m)
{
    switch (m->kind) {
    case KAP_UDF_INIT:
        if (s->phase == STARTING)
            initialized(n, s, m);
        break;
    case KAP_UDF_RESTORE:
        if (s->phase == RESTORING)
            restored(n, s, m);
        break;
    case KAP_UDF_SNAPSHOT:
        if (s->phase != SNAPSHOTTING)
            break;
        kap_buf_add(&s->snapshot, m->text);
        s->phase = SNAPSHOT_THERE;
        atomic_store(&function_of(n)->failed_snapshots, 0);
        break;
    case KAP_UDF_KEEPALIVE:
        if (m->time == s->asked) /* the session sends keepalives of its own as well */
            s->answer = m->time;
        if (s->only_drains && works_on_snapshot(s))
            s->phase = SNAPSHOT_THERE;
        break;
    case KAP_UDF_ERROR:
        if (works_on_snapshot(s))
            has_no_snapshots(n, s, m->text);
        else
            over(n, s, "", m->text);
        break;
    case KAP_UDF_BEGIN:
    case KAP_UDF_POINT:
    case KAP_UDF_END: take_data(n, s, frame, m); break;
    case KAP_UDF_INFO:
    case KAP_UDF_NONE: break;
    }
}

/* Works off what has come, up to a snapshot: what is behind that is no part of it. False: there is more. */
static bool work_off(struct kap_node *n, struct state *s, size_t most)
{
    struct kap_error err;
    while (s->done < s->in.n && s->phase != SNAPSHOT_THERE && s->phase != OVER) {
        if (most-- == 0)
            return false;
        size_t bytes = 0;
        struct kap_udf_message m;
        struct kap_str frame = kap_strn(s->in.p + s->done, s->in.n - s->done);
        kap_arena_reset(s->arena);
        enum kap_status st = kap_udf_frame(frame, &bytes, &err);
        frame.n = bytes;
        if (st == KAP_OK)
            st = kap_udf_read(frame, s->arena, &m, &err);
        s->done += bytes;
        if (st == KAP_OK)
            take_message(n, s, frame, &m);
        else
            over(n, s, err.msg, KAP_STR(""));
    }
    if (s->done == s->in.n) {
        kap_buf_reset(&s->in);
        s->done = 0;
    }
    return true;
}

/* Takes what has come and works off up to `most` of it. False: there is more. */
static bool listen(struct kap_node *n, struct state *s, size_t most)
{
    struct kap_error err;
    if (s->phase == OVER || s->phase == SNAPSHOT_THERE)
        return true;
    if (!work_off(n, s, most)) /* what is here already comes first, and keeps the UDF waiting */
        return false;
    if (s->phase == SNAPSHOT_THERE || s->phase == OVER)
        return true;
    const unsigned session = s->nsessions;
    const enum kap_status st = kap_udf_session_take(s->session, &s->in, &err);
    if (!work_off(n, s, most))
        return false;
    if (s->nsessions != session || s->phase == OVER || st == KAP_OK) /* the status is of the session before */
        return true;
    if (works_on_snapshot(s))
        atomic_fetch_add(&function_of(n)->failed_snapshots, 1);
    s->phase = OVER;
    if (st != KAP_ENOTFOUND)
        kap_node_fail(n, "%s", err.msg);
    return true;
}

static bool wake(struct kap_node *n, void *state)
{
    struct state *s = state;
    s->emitted = false;
    const bool is_full = kap_agreed_count_bytes(s->agreed) >= UNAGREED_BYTES;
    const bool has_more = !is_full && !listen(n, s, FRAMES_AT_ONCE);
    s->emitted |= kap_agreed_emit_outputs(s->agreed);
    if (has_more || (is_full && kap_agreed_count_bytes(s->agreed) < UNAGREED_BYTES))
        kap_node_wake(n);
    charge(n, s);
    return s->emitted;
}

/* No other task needs the thread. A snapshot may take the function's whole timeout. */
static void await_output(struct kap_node *n, struct state *s)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const bool is_limited = n->instance->is_live && !works_on_snapshot(s);
    if (!s->gives_up_ns)
        s->gives_up_ns = now_ns + STOP_NS;
    if (is_limited && now_ns >= s->gives_up_ns) {
        kap_node_error(n, NULL, "the task stops, and the UDF has not processed its input in time");
        over(n, s, "it has not processed its input in time", KAP_STR(""));
        return;
    }
    if (s->done == s->in.n)
        kap_udf_session_wait(s->session, is_limited ? s->gives_up_ns - now_ns : INT64_MAX);
    (void)listen(n, s, SIZE_MAX);
    kap_agreed_settle_outputs(s->agreed);
}

/* ---- what goes into it ---- */

/* The answer to it shows that the UDF has processed all earlier input. */
static void write_keepalive(struct state *s)
{
    if (s->asked == 0)
        kap_udf_session_keepalives(s->session);
    kap_udf_write_keepalive(&s->frame, ++s->asked);
}

/* No other task needs the thread: waits until the UDF has processed everything that was sent, so that its output
 * comes before the next message, each time. */
static void settle(struct kap_node *n, struct state *s)
{
    write_keepalive(s);
    if (s->phase == FLOWING)
        ask(s, KAP_UDF_NONE);
    else
        kap_buf_add(&s->held, kap_buf_str(&s->frame));
    kap_buf_reset(&s->frame);
    while (s->phase != OVER && s->answer != s->asked)
        await_output(n, s);
}

static void send_frame(struct kap_node *n, struct state *s, bool complete)
{
    if (complete) /* The beginning of a batch has no time. */
        kap_agreed_note_input(s->agreed, kap_buf_str(&s->frame));
    if (++s->unmarked >= MARK_FRAMES && complete && !kap_node_alone(n)) {
        kap_udf_write_keepalive(&s->frame, KAP_UDF_MARK);
        s->unmarked = 0;
    }
    if (s->phase == FLOWING)
        kap_udf_session_send(s->session, kap_buf_str(&s->frame), KAP_UDF_NONE);
    else if (s->phase != OVER)
        kap_buf_add(&s->held, kap_buf_str(&s->frame));
    kap_buf_reset(&s->frame);
    if (complete && kap_node_alone(n))
        settle(n, s);
    charge(n, s);
}

/* Points and whole batches are left out when too much waits: other tasks must not wait for a slow UDF. */
static bool has_room(struct kap_node *n, struct state *s, const struct kap_group *g)
{
    if (kap_udf_session_waiting(s->session) + s->held.n < QUEUE_BYTES)
        return true;
    kap_node_error(n, g, "the UDF is slower than its input: %zu MiB wait for it, what comes now is left out",
                   QUEUE_BYTES >> 20);
    kap_agreed_note_loss(s->agreed);
    kap_problem_raise(KAP_PROBLEM_QUEUE_OVERFLOWS, kap_node_task(n),
                      "task %.*s drops points: the UDF of %s is slower than its input", KAP_STR_ARG(kap_node_task(n)),
                      kap_node_name(n));
    return false;
}

static void point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct kap_error err;
    if (!has_room(n, s, p->group)) {
        kap_node_count(n, POINTS_DROPPED, 1);
        return;
    }
    kap_arena_reset(s->arena);
    if (kap_udf_write_point(&s->frame, p, s->arena, &err) == KAP_OK)
        send_frame(n, s, true);
    else
        kap_node_error(n, p->group, "a point cannot be sent: %s", err.msg);
}

static void begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    struct kap_error err;
    s->dropping = !has_room(n, s, b->group);
    if (s->dropping)
        return;
    kap_arena_reset(s->arena);
    if (kap_udf_write_begin(&s->frame, b, s->arena, &err) == KAP_OK) {
        send_frame(n, s, false);
        return;
    }
    s->dropping = true;
    kap_node_error(n, b->group, "a batch cannot be sent: %s", err.msg);
}

static void batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct kap_error err;
    if (s->dropping) {
        kap_node_count(n, POINTS_DROPPED, 1);
        return;
    }
    kap_arena_reset(s->arena);
    if (kap_udf_write_batch_point(&s->frame, p, s->arena, &err) == KAP_OK)
        send_frame(n, s, false);
    else
        kap_node_error(n, p->group, "a point of a batch cannot be sent: %s", err.msg);
}

static void end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    if (s->dropping)
        return;
    kap_arena_reset(s->arena);
    if (kap_udf_write_end(&s->frame, b, s->arena, NULL) == KAP_OK) /* as its beginning was */
        send_frame(n, s, true);
}

/* What comes out is a stream of its own, later than what went in: these end here, as in the reference. */
static void barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
}

static bool delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    return true;
}

/* False: there is no function that could have results. */
static bool wait_for_start(struct kap_node *n, struct state *s)
{
    while ((s->phase == STARTING || s->phase == RESTORING) && !kap_udf_session_unreachable(s->session))
        await_output(n, s);
    return s->phase == FLOWING;
}

static void wait_for_results(struct kap_node *n, void *state)
{
    if (((struct state *)state)->phase == SNAPSHOT_THERE)
        flow(state);
    if (wait_for_start(n, state))
        settle(n, state);
}

/* The UDF may process what it has, and what comes of it is waited for. */
static void finish(struct kap_node *n, void *state, int in)
{
    struct state *s = state;
    if (!wait_for_start(n, s))
        return;
    kap_udf_session_finish(s->session);
    while (s->phase != OVER)
        await_output(n, s);
}

/* ---- its state ---- */

/* The state of the UDF is the one after everything that was sent to it. Input that arrives meanwhile is held, and
 * saved with it. A UDF that has not started yet has the state that it is to get. */
static bool prepare(struct kap_node *n, void *state)
{
    struct state *s = state;
    const bool has_snapshots = atomic_load(&function_of(n)->failed_snapshots) < SNAPSHOTS_TRIED;
    if (s->phase == FLOWING && (has_snapshots || kap_node_has_replicas(n))) {
        write_keepalive(s);
        if (has_snapshots)
            kap_udf_write_snapshot(&s->frame);
        s->only_drains = !has_snapshots;
        s->phase = SNAPSHOTTING;
        ask(s, has_snapshots ? KAP_UDF_SNAPSHOT : KAP_UDF_NONE);
    }
    while (s->phase == SNAPSHOTTING && kap_node_alone(n))
        await_output(n, s);
    return s->phase != SNAPSHOTTING;
}

static void save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    struct state *s = state;
    const bool agrees = kap_agreed_has_state(s->agreed);
    if (agrees || s->snapshot.n || s->held.n || s->batch_open) {
        struct kap_snap w = kap_snap_writer(out, agrees ? SNAPSHOT_VERSION : SNAPSHOT_WITHOUT_REPLICAS);
        kap_snap_bytes(&w, kap_buf_str(&s->snapshot));
        kap_snap_bytes(&w, kap_buf_str(&s->held));
        kap_snap_byte(&w, (uint8_t)(s->batch_open | s->batch_by_name << 1));
        kap_snap_u64(&w, s->in_batch);
        kap_snap_bytes(&w, kap_buf_str(&s->batch));
        if (agrees)
            kap_agreed_save(s->agreed, &w);
    }
    if (s->phase != SNAPSHOT_THERE)
        return;
    flow(s);
    kap_node_wake(n); /* for what has come behind the snapshot */
}

static enum kap_status load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                            struct kap_error *err)
{
    struct state *s = state;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, SNAPSHOT_WITHOUT_REPLICAS, SNAPSHOT_VERSION, err));
    kap_buf_add(&s->snapshot, kap_snap_get_bytes(&r));
    kap_buf_add(&s->held, kap_snap_get_bytes(&r));
    const uint8_t batch = kap_snap_get_byte(&r);
    s->batch_open = batch & 1;
    s->batch_by_name = batch >> 1 & 1;
    s->in_batch = (uint32_t)kap_snap_get_u64(&r);
    kap_buf_add(&s->batch, kap_snap_get_bytes(&r));
    if (r.version == SNAPSHOT_VERSION)
        kap_agreed_load(s->agreed, &r);
    return kap_snap_end(&r, err);
}

static void reach(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    ret->unlimited = true;
}

static const struct kap_node_run run = {
    .reach = reach,
    .progress = kap_stop_progress,
    .state_size = sizeof(struct state),
    .open = open_udf,
    .close = close_udf,
    .point = point,
    .begin = begin,
    .batch_point = batch_point,
    .end = end,
    .barrier = barrier,
    .delete_group = delete_group,
    .finish = finish,
    .settle = wait_for_results,
    .wake = wake,
    .save = save,
    .load = load,
    .prepare = prepare,
    .counters = counters,
};

/* ---- functions as types ---- */

static enum kap_status refuse(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                              const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct function *f = ((const struct type *)(const void *)node->type)->function;
    kap_lock(&f->lock);
    const enum kap_status st = kap_fail(err, f->why.status, "the UDF cannot be used: %s", f->why.msg);
    kap_unlock(&f->lock);
    return st;
}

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

static const struct kap_prop *options_of(struct kap_arena *arena, const struct kap_udf_message *info)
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

/* With the lock held. */
static const struct type *learn(struct function *f)
{
    struct kap_udf_message info;
    bool recalled;
    struct kap_udf_session *s = f->asked ? KAP_STEAL(f->asked) : kap_udf_ask(f->host, f->program);
    if (kap_udf_answer(s, f->file, f->arena, &info, &recalled, &f->why) != KAP_OK)
        return f->unusable;
    if (recalled && f->recalled)
        return f->recalled;
    struct type *t = new_type(f);
    t->type.wants = info.wants_batch ? KAP_EDGE_BATCH : KAP_EDGE_STREAM;
    t->type.provides = info.provides_batch ? KAP_EDGE_BATCH : KAP_EDGE_STREAM;
    t->type.props = options_of(f->arena, &info);
    *(recalled ? &f->recalled : &f->known) = t;
    return t;
}

static const struct type *type_of(struct function *f)
{
    kap_lock(&f->lock);
    const struct type *t = f->known ? f->known : learn(f);
    kap_unlock(&f->lock);
    return t;
}

/* The control loop reads scripts only to find their handlers, and must not wait for a function to answer. */
static const struct kap_node_type *type_without_asking(const struct function *f)
{
    const struct type *t = f->known ? f->known : f->recalled;
    return t ? &t->type : kap_udf_unknown(NULL, f->program->name);
}

const struct kap_node_type *kap_udf_function(void *functions, struct kap_str name)
{
    const struct kap_udf_functions *fs = functions;
    for (size_t i = 0; i < fs->n; i++)
        if (kap_str_eq(fs->v[i].program->name, name))
            return kap_on_loop() ? type_without_asking(&fs->v[i]) : &type_of(&fs->v[i])->type;
    return NULL;
}

const struct kap_node_type *kap_udf_unknown(void *ctx, struct kap_str name)
{
    static const struct kap_node_type type = { .name = "udf",
                                               .uses_host = true,
                                               .kind = "udf",
                                               .shown = "UDFNode",
                                               .wants = KAP_EDGE_ANY,
                                               .provides = KAP_EDGE_ANY,
                                               .any_options = true };
    return &type;
}

enum kap_status kap_udf_function_check(struct kap_udf_functions *fs, size_t i, struct kap_error *err)
{
    struct function *f = &fs->v[i];
    (void)type_of(f);
    kap_lock(&f->lock);
    const bool known = f->known != NULL;
    kap_unlock(&f->lock);
    if (known)
        return KAP_OK;
    return refuse(NULL, &(struct kap_graph_node){ .type = &f->unusable->type }, NULL, NULL, 0, err);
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
        f->unusable = new_type(f);
        f->unusable->type.args = refuse;
        f->asked = kap_udf_ask(h, f->program);
    }
    return fs;
}

void kap_udf_functions_free(struct kap_udf_functions *fs)
{
    if (!fs)
        return;
    for (size_t i = 0; i < fs->n; i++) {
        kap_udf_session_free(fs->v[i].asked);
        kap_free(fs->v[i].file);
        kap_mutex_destroy(&fs->v[i].lock);
        kap_arena_free(fs->v[i].arena);
    }
    kap_free(fs->v);
    kap_free(fs);
}
