#include "stream/engine/lane_workers.h"

#include "base/mem.h"
#include "stream/engine/core.h"
#include "base/lock.h"

/* The worker that asks for help works too. It continues alone if no other worker is free, and waits only for those
 * that have begun. */

struct help {
    struct kap_msg msg;
    struct kap_crew *crew;
    bool sent;
};

struct kap_crew {
    kap_mutex lock;
    pthread_cond_t done;
    struct kap_lanes *lanes;
    int64_t pinned_ns;   /* kap_pinned_time() of the worker that asks, so that all lanes read the same clock */
    unsigned left, busy; /* lanes that no worker has begun; lanes that are being processed */
    unsigned refs;       /* of the lanes, and of each message that is on its way */
    struct help help[];  /* one for each worker */
};

static void crew_unref(struct kap_crew *c) /* with the lock held, which it gives up */
{
    const bool last = --c->refs == 0;
    kap_unlock(&c->lock);
    if (!last)
        return;
    pthread_cond_destroy(&c->done);
    kap_mutex_destroy(&c->lock);
    kap_free(c);
}

static void take_lanes(struct kap_crew *c) /* with the lock held */
{
    while (c->left) {
        const unsigned number = --c->left;
        c->busy++;
        const int64_t before_ns = kap_pin_time(c->pinned_ns);
        kap_unlock(&c->lock);
        kap_lanes_work_off(c->lanes, number);
        (void)kap_pin_time(before_ns);
        kap_lock(&c->lock);
        c->busy--;
    }
    if (c->busy == 0)
        pthread_cond_signal(&c->done);
}

static void run_help(struct kap_worker *w, struct kap_msg *m)
{
    struct help *h = (struct help *)(void *)m;
    struct kap_crew *c = h->crew;
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    kap_lock(&c->lock);
    h->sent = false;
    take_lanes(c);
    crew_unref(c);
    kap_idle_cpus_helped(&w->engine->idle_cpus, kap_clock_mono(&kap_clock_system) - began_ns);
}

static struct kap_crew *crew_new(struct kap_lanes *ls, unsigned nworkers)
{
    struct kap_crew *c = kap_calloc(1, sizeof *c + nworkers * sizeof *c->help);
    kap_mutex_init(&c->lock, "engine/lane_workers");
    pthread_cond_init(&c->done, NULL);
    c->lanes = ls;
    c->refs = 1;
    for (unsigned i = 0; i < nworkers; i++)
        c->help[i] = (struct help){ .msg.run = run_help, .crew = c };
    return c;
}

static void ask(struct kap_crew *c, struct kap_worker *w) /* with the lock held */
{
    struct help *h = &c->help[w->number];
    if (h->sent)
        return;
    h->sent = true;
    c->refs++;
    kap_worker_send(w, &h->msg);
}

static void crew_free(struct kap_crew *c)
{
    kap_lock(&c->lock);
    crew_unref(c);
}

void kap_crew_run(struct kap_lanes *ls, void *ctx)
{
    const struct kap_worker *w = ctx;
    struct kap_engine *e = w->engine;
    if (!ls->crew) {
        ls->crew = crew_new(ls, e->nworkers);
        ls->crew_free = crew_free;
    }
    struct kap_crew *c = ls->crew;
    kap_lock(&c->lock);
    c->left = ls->most;
    c->pinned_ns = kap_pinned_time();
    for (unsigned i = 0, asked = 1; i < e->nworkers && asked < ls->most; i++) {
        struct kap_worker *other = &e->workers[i];
        if (other == w || (!e->spread_always && atomic_load(&other->queued_bytes)))
            continue;
        ask(c, other);
        asked++;
    }
    take_lanes(c);
    while (c->busy)
        kap_cond_wait(&c->done, &c->lock);
    kap_unlock(&c->lock);
}
