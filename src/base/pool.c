#include "base/pool.h"

#include "base/mem.h"
#include "base/thread.h"

struct job {
    struct job *next;
    const char *name;
    kap_job_fn fn;
    void *arg;
};

struct kap_pool {
    const char *name;
    size_t max_threads;
    kap_mutex lock; /* of all below */
    pthread_cond_t work_available;
    struct job *first, **end;
    pthread_t *threads;
    size_t nthreads, cap, busy, waiting;
    bool is_stopping;
};

static struct kap_pool background = { .name = "background",
                                      .max_threads = SIZE_MAX,
                                      .lock = KAP_MUTEX("base/pool"),
                                      .work_available = PTHREAD_COND_INITIALIZER,
                                      .end = &background.first };

/* With the lock held. NULL: the pool ends. */
static struct job *take_job(struct kap_pool *p)
{
    while (!p->first && !p->is_stopping)
        kap_cond_wait(&p->work_available, &p->lock);
    struct job *job = p->first;
    if (job && !(p->first = job->next))
        p->end = &p->first;
    return job;
}

static void *run_jobs(void *arg)
{
    struct kap_pool *p = arg;
    const char *name = p->name;
    kap_lock(&p->lock);
    for (struct job *job; (job = take_job(p));) {
        p->waiting--;
        p->busy++;
        kap_unlock(&p->lock);
        if (job->name != name)
            pthread_setname_np(pthread_self(), name = job->name);
        job->fn(job->arg);
        kap_free(job);
        kap_lock(&p->lock);
        p->busy--;
    }
    kap_unlock(&p->lock);
    return NULL;
}

/* With the lock held. False: a further job would have to wait for another one to end. */
static bool provide_thread(struct kap_pool *p)
{
    if (p->busy + p->waiting < p->nthreads)
        return true;
    if (p->nthreads == p->max_threads || p->is_stopping)
        return false;
    KAP_GROW(p->threads, p->cap, p->nthreads + 1);
    const bool started = kap_thread_start(&p->threads[p->nthreads], p->name, run_jobs, p) == 0;
    p->nthreads += started;
    return started;
}

static bool add_job(struct kap_pool *p, struct job job, bool may_wait)
{
    kap_lock(&p->lock);
    const bool is_added = provide_thread(p) || may_wait;
    if (is_added) {
        *p->end = KAP_NEW(struct job);
        **p->end = job;
        p->end = &(*p->end)->next;
        p->waiting++;
        pthread_cond_signal(&p->work_available);
    }
    kap_unlock(&p->lock);
    return is_added;
}

void kap_pool_run(struct kap_pool *p, kap_job_fn fn, void *arg)
{
    (void)add_job(p, (struct job){ .name = p->name, .fn = fn, .arg = arg }, true);
}

bool kap_run_in_background(const char *name, kap_job_fn fn, void *arg)
{
    return add_job(&background, (struct job){ .name = name, .fn = fn, .arg = arg }, false);
}

size_t kap_pool_waiting(struct kap_pool *p)
{
    kap_lock(&p->lock);
    const size_t n = p->waiting;
    kap_unlock(&p->lock);
    return n;
}

struct kap_pool *kap_pool_new(const char *name, unsigned max_threads)
{
    struct kap_pool *p = KAP_NEW(struct kap_pool);
    *p = (struct kap_pool){ .name = name, .max_threads = max_threads, .end = &p->first };
    kap_mutex_init(&p->lock, "base/pool");
    pthread_cond_init(&p->work_available, NULL);
    kap_lock(&p->lock);
    const bool has_thread = provide_thread(p);
    kap_unlock(&p->lock);
    if (!has_thread)
        kap_pool_free(KAP_STEAL(p));
    return p;
}

void kap_pool_free(struct kap_pool *p)
{
    if (!p)
        return;
    kap_lock(&p->lock);
    p->is_stopping = true;
    pthread_cond_broadcast(&p->work_available);
    kap_unlock(&p->lock);
    for (size_t i = 0; i < p->nthreads; i++)
        kap_thread_join(p->threads[i]);
    pthread_cond_destroy(&p->work_available);
    kap_mutex_destroy(&p->lock);
    kap_free(p->threads);
    kap_free(p);
}
