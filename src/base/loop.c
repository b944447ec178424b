#include "base/loop.h"
#include "base/activity.h"
#include "base/mem.h"
#include "base/thread.h"

struct call {
    struct call *next;
    kap_loop_fn fn;
    void *arg;
    bool *done; /* of a waiting caller, protected by the lock; NULL: no caller waits */
    bool *ran;
};

struct kap_loop {
    uv_loop_t uv;
    uv_async_t wake;
    pthread_t thread;
    kap_mutex lock;
    pthread_cond_t finished;
    struct call *first, **last;
    bool is_draining; /* guarded by the lock, as the next two */
    bool has_ended;   /* kap_loop_run() has returned, or will not be called */
    bool is_awake;    /* it will check the calls again before it sleeps, so it need not be woken */
};

enum { MAX_ROUNDS = 4 }; /* of calls before sockets get their turn */

/* The calls waiting now, in order. NULL: there are none, and the next one has to wake the loop. */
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
    uv_async_send(wake); /* still awake: there may be more */
}

struct kap_loop *kap_loop_new(void)
{
    struct kap_loop *l = KAP_NEW(struct kap_loop);
    if (uv_loop_init(&l->uv) != 0 || uv_async_init(&l->uv, &l->wake, on_wake) != 0)
        abort(); /* no descriptors at start-up: nothing can work */
    l->wake.data = l;
    l->last = &l->first;
    l->thread = pthread_self();
    kap_mutex_init(&l->lock, "base/loop");
    pthread_cond_init(&l->finished, NULL);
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
    /* The loop's thread next waits for other threads to end, so none of them may wait for the loop any longer. */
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
    while (l->first) /* nothing is added any more */
        on_wake(&l->wake);
    uv_close((uv_handle_t *)&l->wake, NULL);
    uv_run(&l->uv, UV_RUN_DEFAULT);
    uv_loop_close(&l->uv);
}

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

void kap_loop_post(struct kap_loop *l, kap_loop_fn fn, void *arg)
{
    enqueue(l, fn, arg, NULL, NULL);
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
