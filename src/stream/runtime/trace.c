/* Implements trace.h, which reports the path of sampled messages through a task as lines of JSON. While a sampled
 * message is processed, every node has a capture (capture.h) that appends the node's output to the line. */
#include "stream/runtime/trace.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "stream/runtime/instance.h"
#include "base/threads/lock.h"

#include <time.h>

/* The default rate limit, and the number of messages that are skipped without reading the clock once the limit is
 * reached. */
enum { DEFAULT_PER_SECOND = 20, SKIPPED_AT_ONCE = 64 };

/* What the trace records about one node. */
struct traced_node {
    struct kap_trace *trace;
    struct kap_node *node;
    /* The node's own capture, which is restored after the traced message. */
    const struct kap_capture *saved_capture;
    struct kap_capture capture;
    /* Whether the node has received anything, and emitted anything, for the current message. */
    bool has_received, has_emitted;
};

struct kap_trace {
    /* The creator and the task instance each hold a reference. */
    _Atomic unsigned refs;
    /* Is held while the callbacks of `opt` run, and protects `is_closed`. */
    kap_mutex lock;
    struct kap_trace_options opt;
    /* No callback may be called any more. */
    bool is_closed;
    /* The remaining fields are used only by the task's worker. */
    struct kap_instance *instance;
    /* One element for each node of the instance. */
    struct traced_node *nodes;
    /* The number of messages that have entered the task, and the number up to which none is traced. */
    uint64_t entered, skip_until;
    /* The monotonic time at which the current second of the rate limit began. */
    int64_t window_ns;
    /* Number of messages that were candidates for tracing in that second. */
    uint32_t in_window;
    /* The current message is traced. */
    bool is_tracing;
    /* The number of outputs of all nodes for the current message, and how many of them the line leaves out. */
    size_t steps, more;
    /* The line that is being built, and its array of errors, which is appended at the end. */
    struct kap_buf line, errors;
    /* The JSON writers for `line` and `errors`. */
    struct kap_json j, errors_json;
};

void kap_trace_unref(struct kap_trace *t)
{
    if (atomic_fetch_sub(&t->refs, 1) != 1)
        return;
    kap_mutex_destroy(&t->lock);
    kap_buf_done(&t->line);
    kap_buf_done(&t->errors);
    kap_free(t->nodes);
    kap_free(t);
}

/* --- Writing points and batches as JSON --- */

static void write_tags(struct kap_json *j, const struct kap_tags *tags)
{
    kap_json_member_object(j, "tags");
    for (uint32_t i = 0; tags && i < tags->n; i++) {
        kap_json_keyn(j, kap_sym_str(tags->v[i].key));
        kap_json_str(j, tags->v[i].val);
    }
    kap_json_object_end(j);
}

static void write_value(struct kap_json *j, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: kap_json_f64(j, v->f); return;
    case KAP_INT: kap_json_i64(j, v->i); return;
    case KAP_STRING: kap_json_str(j, v->s); return;
    case KAP_BOOL: kap_json_bool(j, v->b); return;
    default: kap_json_null(j); return;
    }
}

static void write_point(struct kap_json *j, const struct kap_point *p)
{
    kap_json_member_object(j, "point");
    kap_json_member_str(j, "name", kap_sym_str(p->name));
    write_tags(j, p->tags);
    kap_json_member_object(j, "fields");
    for (uint32_t i = 0; i < p->nfields; i++) {
        kap_json_keyn(j, kap_sym_str(p->fields[i].key));
        write_value(j, &p->fields[i].v);
    }
    kap_json_object_end(j);
    kap_json_member_time(j, "time", p->time_ns);
    kap_json_object_end(j);
}

static void write_batch(struct kap_json *j, const struct kap_batch_begin *b)
{
    kap_json_member_object(j, "batch");
    kap_json_member_str(j, "name", kap_sym_str(b->name));
    write_tags(j, b->group ? b->group->tags : NULL);
    kap_json_member_time(j, "time", b->time_ns);
    kap_json_object_end(j);
}

/* --- Recording what nodes emit --- */

/* Adds the point `p` or the batch `b` that a node has emitted to "steps", and notes that its children have received
 * something. */
static void record_step(struct traced_node *tn, const struct kap_point *p, const struct kap_batch_begin *b)
{
    struct kap_trace *t = tn->trace;
    tn->has_emitted = true;
    for (size_t i = 0; i < tn->node->nout; i++)
        t->nodes[tn->node->gn->children[i]->index].has_received = true;
    if (t->steps++ >= KAP_TRACE_STEPS) {
        t->more++;
        return;
    }
    kap_json_object(&t->j);
    kap_json_member_cstr(&t->j, "node", tn->node->gn->name);
    if (p)
        write_point(&t->j, p);
    else if (b)
        write_batch(&t->j, b);
    kap_json_object_end(&t->j);
}

static void on_point(void *ctx, const struct kap_point *p)
{
    record_step(ctx, p, NULL);
}

static void on_begin(void *ctx, const struct kap_batch_begin *b)
{
    record_step(ctx, NULL, b);
}

/* --- Tracing one message --- */

static int64_t read_clock_ns(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return ts.tv_sec * INT64_C(1000000000) + ts.tv_nsec;
}

/* Counts a message that enters the task, and returns whether the sampling and the rate limit allow tracing it. */
static bool should_trace(struct kap_trace *t)
{
    if (t->entered++ % t->opt.every != 0 || t->entered <= t->skip_until)
        return false;
    const int64_t now_ns = read_clock_ns();
    if (now_ns - t->window_ns >= INT64_C(1000000000)) {
        t->window_ns = now_ns;
        t->in_window = 0;
    }
    if (t->in_window++ < t->opt.per_second)
        return true;
    t->skip_until = t->entered + SKIPPED_AT_ONCE; /* Avoid reading the clock for every message. */
    return false;
}

void kap_trace_enter(struct kap_trace *t, const struct kap_node *at, const struct kap_point *p,
                     const struct kap_batch_begin *b)
{
    if (!should_trace(t))
        return;
    struct kap_instance *s = t->instance;
    t->is_tracing = true;
    t->steps = t->more = 0;
    kap_buf_reset(&t->line);
    kap_buf_reset(&t->errors);
    kap_json_init(&t->j, &t->line, false);
    kap_json_init(&t->errors_json, &t->errors, false);
    kap_json_object(&t->j);
    kap_json_member_cstr(&t->j, "at", at->gn->name);
    if (p)
        write_point(&t->j, p);
    else if (b)
        write_batch(&t->j, b);
    kap_json_member_array(&t->j, "steps");
    kap_json_array(&t->errors_json);
    for (size_t i = 0; i < s->n; i++) {
        struct traced_node *tn = &t->nodes[i];
        tn->has_received = tn->node == at;
        tn->has_emitted = false;
        tn->saved_capture = tn->node->capture;
        tn->node->capture = &tn->capture;
    }
}

void kap_trace_error(struct kap_trace *t, const struct kap_node *n, const char *text)
{
    if (!t->is_tracing || t->errors.n > 4096)
        return;
    kap_json_object(&t->errors_json);
    kap_json_member_cstr(&t->errors_json, "node", n->gn->name);
    kap_json_member_cstr(&t->errors_json, "error", text);
    kap_json_object_end(&t->errors_json);
}

/* Writes "ends": the nodes with children that have received something but emitted nothing, each with the reason that
 * its type gives. */
static void write_ends(struct kap_trace *t)
{
    kap_json_member_array(&t->j, "ends");
    for (size_t i = 0; i < t->instance->n; i++) {
        const struct traced_node *tn = &t->nodes[i];
        const struct kap_node_run *run = tn->node->run;
        if (!tn->has_received || tn->has_emitted || tn->node->nout == 0)
            continue;
        kap_json_object(&t->j);
        kap_json_member_cstr(&t->j, "node", tn->node->gn->name);
        kap_json_member_cstr(&t->j, "why",
                             run->drop_reason   ? run->drop_reason
                             : run->wait_reason ? run->wait_reason
                                                : "nothing came out of it");
        kap_json_object_end(&t->j);
    }
    kap_json_array_end(&t->j);
}

void kap_trace_leave(struct kap_trace *t)
{
    if (!t->is_tracing)
        return;
    t->is_tracing = false;
    for (size_t i = 0; i < t->instance->n; i++)
        t->nodes[i].node->capture = t->nodes[i].saved_capture;
    kap_json_array_end(&t->j);
    write_ends(t);
    kap_json_array_end(&t->errors_json);
    kap_json_member_raw(&t->j, "errors", kap_buf_str(&t->errors));
    kap_json_member_u64(&t->j, "more", t->more);
    kap_json_object_end(&t->j);
    kap_buf_addc(&t->line, '\n');
    kap_lock(&t->lock);
    if (!t->is_closed)
        t->opt.line(t->opt.ctx, kap_buf_str(&t->line));
    kap_unlock(&t->lock);
}

void kap_trace_ended(struct kap_trace *t)
{
    kap_lock(&t->lock);
    if (!t->is_closed && t->opt.end)
        t->opt.end(t->opt.ctx);
    t->is_closed = true;
    kap_unlock(&t->lock);
    kap_trace_unref(t);
}

/* --- Creating, attaching and detaching a trace --- */

struct kap_trace *kap_trace_new(const struct kap_trace_options *opt)
{
    struct kap_trace *t = KAP_NEW(struct kap_trace);
    atomic_init(&t->refs, 1);
    kap_mutex_init(&t->lock, "runtime/trace");
    t->opt = *opt;
    t->opt.every = KAP_MAX(opt->every, 1u);
    t->opt.per_second = opt->per_second ? opt->per_second : DEFAULT_PER_SECOND;
    return t;
}

void kap_trace_close(struct kap_trace *t)
{
    kap_lock(&t->lock);
    t->is_closed = true;
    kap_unlock(&t->lock);
}

void kap_trace_begin(struct kap_instance *s, struct kap_trace *t)
{
    if (s->trace)
        kap_trace_ended(s->trace);
    t->instance = s;
    t->nodes = KAP_ARRAY(struct traced_node, s->n);
    for (size_t i = 0; i < s->n; i++)
        t->nodes[i] = (struct traced_node){ .trace = t,
                                            .node = &s->nodes[i],
                                            .capture = { .ctx = &t->nodes[i], .point = on_point, .begin = on_begin } };
    atomic_fetch_add(&t->refs, 1);
    s->trace = t;
}

void kap_trace_finish(struct kap_instance *s, struct kap_trace *t)
{
    if (s->trace != t)
        return;
    s->trace = NULL;
    kap_trace_unref(t);
}
