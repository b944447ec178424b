/* Stores the latest results of httpOut nodes in a map under a mutex; outputs.h describes the interface. A refresh is a
 * message to the task's worker, for which the caller waits only for a limited time. */
#include "stream/engine/outputs.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "stream/engine/core.h"

#include <stdatomic.h>

struct kap_outputs {
    kap_mutex lock;
    struct kap_map *by_key; /* Maps "task/endpoint" to an `output`. */
};

struct output {
    struct kap_buf json;
    /* False if the result has no JSON form. */
    bool is_valid;
};

struct kap_outputs *kap_outputs_new(void)
{
    struct kap_outputs *o = KAP_NEW(struct kap_outputs);
    kap_mutex_init(&o->lock, "engine/outputs");
    o->by_key = kap_map_new();
    return o;
}

static void free_output(struct output *out)
{
    if (!out)
        return;
    kap_buf_done(&out->json);
    kap_free(out);
}

void kap_outputs_free(struct kap_outputs *o)
{
    if (!o)
        return;
    void *value;
    for (size_t i = 0; kap_map_next(o->by_key, &i, NULL, &value);)
        free_output(value);
    kap_map_free(o->by_key);
    kap_mutex_destroy(&o->lock);
    kap_free(o);
}

/* Builds the key "task/endpoint" in `b`. It is unambiguous because task IDs contain no slash. */
static struct kap_str make_key(struct kap_buf *b, struct kap_str task, struct kap_str endpoint)
{
    kap_buf_add(b, task);
    kap_buf_addc(b, '/');
    kap_buf_add(b, endpoint);
    return kap_buf_str(b);
}

void kap_outputs_publish(struct kap_outputs *o, struct kap_str task, struct kap_str endpoint, struct kap_str json,
                         bool is_valid)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str key = make_key(&b, task, endpoint);
    kap_lock(&o->lock);
    struct output *out = kap_map_get(o->by_key, key);
    if (!out) {
        out = KAP_NEW(struct output);
        kap_map_put(o->by_key, key, out);
    }
    kap_buf_reset(&out->json);
    if (is_valid)
        kap_buf_add(&out->json, json);
    out->is_valid = is_valid;
    kap_unlock(&o->lock);
}

/* How long a refresh waits. A worker may be blocked for long, by its input or because alert events cannot be stored. */
#define REFRESH_WAIT_NS INT64_C(1000000000)

/* The message that asks a worker to publish. The caller and the worker each hold a reference, because the caller may
 * stop waiting. */
struct refresh {
    struct kap_msg msg;
    /* Protected by the worker's `published_lock`. */
    bool is_done;
    _Atomic unsigned refs;
    /* The task's ID, stored in `id`. */
    struct kap_str task;
    char id[];
};

static void refresh_unref(struct refresh *r)
{
    if (atomic_fetch_sub(&r->refs, 1) == 1)
        kap_free(r);
}

/* Wakes each httpOut node of the task, which makes it publish its result. Runs on the worker. */
static void publish_task(struct kap_worker *w, struct kap_str id)
{
    const struct kap_task *t = kap_worker_find_task(w, id, 0);
    for (size_t i = 0; t && i < t->instance->n; i++) {
        struct kap_node *n = &t->instance->nodes[i];
        if (strcmp(n->gn->type->kind, "http_out") == 0)
            (void)n->run->wake(n, n->state);
    }
}

/* Handles a `refresh` on the worker, and wakes the waiting caller. */
static void run_refresh(struct kap_worker *w, struct kap_msg *m)
{
    struct refresh *r = (struct refresh *)(void *)m;
    publish_task(w, r->task);
    kap_lock(&w->published_lock);
    r->is_done = true;
    pthread_cond_broadcast(&w->published);
    kap_unlock(&w->published_lock);
    refresh_unref(r);
}

static void send_refresh(struct kap_worker *w, struct kap_str task, struct refresh **ret)
{
    struct refresh *r = *ret = kap_calloc(1, sizeof *r + task.n + 1);
    memcpy(r->id, task.p, task.n);
    r->task = kap_strn(r->id, task.n);
    r->msg.run = run_refresh;
    atomic_init(&r->refs, 2);
    kap_worker_send(w, &r->msg);
}

void kap_outputs_refresh(struct kap_engine *e, struct kap_str task)
{
    struct kap_worker *w = kap_task_find_worker(e, task);
    struct refresh *r = NULL;
    if (!w)
        return;
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + REFRESH_WAIT_NS;
    (void)kap_engine_await_task(e, task, REFRESH_WAIT_NS);
    kap_lock(&w->published_lock);
    send_refresh(w, task, &r);
    while (!r->is_done) {
        const int64_t left_ns = until_ns - kap_clock_mono(&kap_clock_system);
        if (left_ns <= 0)
            break;
        kap_cond_wait_for(&w->published, &w->published_lock, left_ns);
    }
    kap_unlock(&w->published_lock);
    refresh_unref(r);
}

void kap_outputs_unpublish(struct kap_outputs *o, struct kap_str task, struct kap_str endpoint)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str key = make_key(&b, task, endpoint);
    kap_lock(&o->lock);
    free_output(kap_map_del(o->by_key, key));
    kap_unlock(&o->lock);
}

enum kap_status kap_outputs_get(struct kap_outputs *o, struct kap_str task, struct kap_str endpoint,
                                struct kap_buf *out, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str key = make_key(&b, task, endpoint);
    kap_lock(&o->lock);
    const struct output *found = kap_map_get(o->by_key, key);
    if (found && found->is_valid)
        kap_buf_add(out, kap_buf_str(&found->json));
    const bool missing = !found, bad = found && !found->is_valid;
    kap_unlock(&o->lock);
    if (missing)
        return kap_fail(err, KAP_ENOTFOUND, "no output");
    if (bad)
        return kap_fail(err, KAP_EINTERNAL, "json: unsupported value: NaN");
    return KAP_OK;
}
