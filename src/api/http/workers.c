#include "api/http/workers.h"

#include "api/http/request.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/thread.h"

#include <errno.h>

struct lane {
    struct kap_workers *all;
    struct kap_request *first, **end;
    pthread_cond_t wanted;
    pthread_t *threads;
    unsigned nthreads, most, idle;
    size_t waiting; /* requests */
};

struct kap_workers {
    struct kap_workers_options options;
    kap_mutex lock;
    struct lane lanes[KAP_LANES];
    bool wants_quiet, ending;
};

/* With the lock held: returns when there may be work. */
static void wait_for_work(struct lane *l)
{
    struct kap_workers *w = l->all;
    l->idle++;
    if (l != &w->lanes[KAP_LANE_OWN] || !w->wants_quiet) {
        kap_cond_wait(&l->wanted, &w->lock);
    } else if (kap_cond_wait_for(&l->wanted, &w->lock, KAP_S) == ETIMEDOUT && w->wants_quiet) {
        w->wants_quiet = false;
        kap_unlock(&w->lock);
        w->options.quiet(w->options.ctx);
        kap_lock(&w->lock);
    }
    l->idle--;
}

static void *work(void *arg)
{
    struct lane *l = arg;
    struct kap_workers *w = l->all;
    kap_lock(&w->lock);
    for (;;) {
        while (!l->first && !w->ending)
            wait_for_work(l);
        struct kap_request *rq = l->first;
        if (!rq)
            break;
        l->first = rq->next;
        if (!l->first)
            l->end = &l->first;
        l->waiting--;
        kap_unlock(&w->lock);
        w->options.run(rq);
        kap_lock(&w->lock);
    }
    kap_unlock(&w->lock);
    return NULL;
}

/* With the lock held. */
static bool start_thread(struct lane *l)
{
    const bool started = kap_thread_start(&l->threads[l->nthreads], "http call", work, l) == 0;
    l->nthreads += started;
    return started;
}

enum kap_status kap_workers_new(const struct kap_workers_options *options, struct kap_workers **ret,
                                struct kap_error *err)
{
    struct kap_workers *w = KAP_NEW(struct kap_workers);
    w->options = *options;
    kap_mutex_init(&w->lock, "http/workers");
    bool good = true;
    for (int i = 0; i < KAP_LANES; i++) {
        struct lane *l = &w->lanes[i];
        l->all = w;
        l->end = &l->first;
        l->most = options->most[i];
        l->threads = KAP_ARRAY(pthread_t, l->most);
        pthread_cond_init(&l->wanted, NULL);
        kap_lock(&w->lock);
        good = good && start_thread(l); /* the others come with the work */
        kap_unlock(&w->lock);
    }
    if (!good) {
        kap_workers_free(w);
        return kap_fail(err, KAP_EIO, "cannot start a thread for HTTP");
    }
    *ret = w;
    return KAP_OK;
}

void kap_workers_add(struct kap_workers *w, enum kap_lane lane, struct kap_request *rq)
{
    struct lane *l = &w->lanes[lane];
    kap_lock(&w->lock);
    rq->next = NULL;
    *l->end = rq;
    l->end = &rq->next;
    if (++l->waiting > l->idle && l->nthreads < l->most)
        (void)start_thread(l); /* without a new one it waits for those that are there */
    pthread_cond_signal(&l->wanted);
    kap_unlock(&w->lock);
}

void kap_workers_call_quiet(struct kap_workers *w)
{
    kap_lock(&w->lock);
    if (!w->wants_quiet)
        pthread_cond_signal(&w->lanes[KAP_LANE_OWN].wanted);
    w->wants_quiet = true;
    kap_unlock(&w->lock);
}

void kap_workers_free(struct kap_workers *w)
{
    if (!w)
        return;
    kap_lock(&w->lock);
    w->ending = true;
    for (int i = 0; i < KAP_LANES; i++)
        if (w->lanes[i].all)
            pthread_cond_broadcast(&w->lanes[i].wanted);
    kap_unlock(&w->lock);
    for (int i = 0; i < KAP_LANES; i++) {
        struct lane *l = &w->lanes[i];
        for (unsigned k = 0; k < l->nthreads; k++)
            kap_thread_join(l->threads[k]);
        if (l->all)
            pthread_cond_destroy(&l->wanted);
        kap_free(l->threads);
    }
    kap_mutex_destroy(&w->lock);
    kap_free(w);
}
