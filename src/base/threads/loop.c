/* Implements the event loop of base/threads/loop.h. Other threads append calls to a queue that a mutex protects, and
 * wake the libuv loop with an async handle, whose callback runs the queued calls. */
#include "base/threads/loop.h"
#include "base/threads/activity.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"

/* A queued call of fn(arg). */
struct call {
    struct call *next;
    kap_loop_fn fn;
    void *arg;
    /* Flag of the thread that waits in kap_loop_call(), set under the loop's lock. NULL if no thread waits. */
    bool *done;
    /* Where the waiting thread learns whether `fn` was run or refused. */
    bool *ran;
};

struct kap_loop {
    uv_loop_t uv;
    /* Wakes the loop when a call is queued. */
    uv_async_t wake;
    /* The thread that created the loop, and runs it. */
    pthread_t thread;
    /* Protects all following fields. */
    kap_mutex lock;
    /* Broadcast when a call for which a thread waits has finished. */
    pthread_cond_t finished;
    /* The queue of calls. `last` points to the link at which the next call is appended. */
    struct call *first, **last;
    /* kap_loop_drain() has begun, so all new calls are refused. */
    bool is_draining;
    /* kap_loop_run() has returned or will never be called, so calls that wait are refused. */
    bool has_ended;
    /* The loop will check the queue again before it sleeps, so it need not be woken. */
    bool is_awake;
};

enum { MAX_ROUNDS = 4 }; /* How often one wakeup empties the queue before the loop serves its sockets again. */

/* Removes all queued calls and returns them in order. Returns NULL if there are none; the next call then has to wake
 * the loop. */
static struct call *take_queued_calls(struct kap_loop *l)
{
    kap_lock(&l->lock);
    struct call *first = l->first;
    l->first = NULL;
    l->last = &l->first;
    l->is_awake = first != NULL;
    kap_unlock(&l->lock);
    return first;
}

/* Wakes the thread that waits for the call, if there is one, and frees the call. */
static void finish_call(struct kap_loop *l, struct call *c, bool ran)
{
    if (c->done) {
        kap_lock(&l->lock);
        *c->ran = ran;
        *c->done = true;
        pthread_cond_broadcast(&l->finished);
        kap_unlock(&l->lock);
    }
    kap_free(c);
}

/* Runs the queued calls on the loop's thread. */
static void on_wake(uv_async_t *wake)
{
    struct kap_loop *l = wake->data;
    for (int round = 0; round < MAX_ROUNDS; round++) {
        struct call *c = take_queued_calls(l);
        if (!c)
            return;
        for (struct call *next; c; c = next) {
            next = c->next;
            c->fn(c->arg);
            kap_progress_made();
            finish_call(l, c, true);
        }
    }
    /* More calls may be queued, and `is_awake` is still set, so no other thread would wake the loop. */
    uv_async_send(wake);
}

struct kap_loop *kap_loop_new(void)
{
    struct kap_loop *l = KAP_NEW(struct kap_loop);
    if (uv_loop_init(&l->uv) != 0 || uv_async_init(&l->uv, &l->wake, on_wake) != 0)
        abort(); /* Without file descriptors at startup, nothing can work. */
    l->wake.data = l;
    l->last = &l->first;
    l->thread = pthread_self();
    kap_mutex_init(&l->lock, "base/loop");
    kap_cond_init(&l->finished);
    return l;
}

void kap_loop_free(struct kap_loop *l)
{
    if (!l)
        return;
    kap_loop_drain(l);
    kap_mutex_destroy(&l->lock);
    pthread_cond_destroy(&l->finished);
    kap_free(l);
}

uv_loop_t *kap_loop_uv(struct kap_loop *l)
{
    return &l->uv;
}

void kap_loop_run(struct kap_loop *l)
{
    kap_set_on_loop(true);
    uv_run(&l->uv, UV_RUN_DEFAULT);
    /* This thread will next wait for other threads to exit, so none of them may keep waiting for the loop. Refuse new
     * waiting calls, and run the queued ones. */
    kap_lock(&l->lock);
    l->has_ended = true;
    kap_unlock(&l->lock);
    on_wake(&l->wake);
    kap_set_on_loop(false);
}

void kap_loop_refuse_calls(struct kap_loop *l)
{
    struct call *refused = NULL;
    kap_lock(&l->lock);
    l->has_ended = true;
    for (l->last = &l->first; *l->last;) {
        struct call *c = *l->last;
        if (c->done) {
            *l->last = c->next;
            c->next = refused;
            refused = c;
        } else {
            l->last = &c->next;
        }
    }
    kap_unlock(&l->lock);
    for (struct call *next; refused; refused = next) {
        next = refused->next;
        finish_call(l, refused, false);
    }
}

static void stop_on_loop(void *arg)
{
    uv_stop(arg);
}

void kap_loop_stop(struct kap_loop *l)
{
    kap_loop_post(l, stop_on_loop, &l->uv);
}

void kap_loop_drain(struct kap_loop *l)
{
    kap_lock(&l->lock);
    const bool first_time = !l->is_draining;
    l->is_draining = true;
    kap_unlock(&l->lock);
    if (!first_time)
        return;
    while (l->first) /* No lock is needed, because nothing is added any more. */
        on_wake(&l->wake);
    uv_close((uv_handle_t *)&l->wake, NULL);
    uv_run(&l->uv, UV_RUN_DEFAULT);
    uv_loop_close(&l->uv);
}

/* Queues a call and wakes the loop if necessary. `done` and `ran` are NULL unless the caller will wait. Returns false
 * if the call is refused. */
static bool enqueue(struct kap_loop *l, kap_loop_fn fn, void *arg, bool *done, bool *ran)
{
    struct call *c = KAP_NEW(struct call);
    *c = (struct call){ .fn = fn, .arg = arg, .done = done, .ran = ran };
    kap_lock(&l->lock);
    const bool is_accepted = !l->is_draining && !(l->has_ended && done);
    if (is_accepted) {
        *l->last = c;
        l->last = &c->next;
        if (!l->is_awake)
            uv_async_send(&l->wake);
        l->is_awake = true;
    }
    kap_unlock(&l->lock);
    if (!is_accepted)
        kap_free(c);
    return is_accepted;
}

bool kap_loop_post(struct kap_loop *l, kap_loop_fn fn, void *arg)
{
    return enqueue(l, fn, arg, NULL, NULL);
}

bool kap_loop_call(struct kap_loop *l, kap_loop_fn fn, void *arg)
{
    if (pthread_equal(pthread_self(), l->thread)) {
        fn(arg);
        return true;
    }
    bool done = false, ran = false;
    if (!enqueue(l, fn, arg, &done, &ran))
        return false;
    kap_lock(&l->lock);
    while (!done)
        kap_cond_wait(&l->finished, &l->lock);
    kap_unlock(&l->lock);
    return ran;
}
