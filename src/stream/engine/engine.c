/* Creates, drains and frees the engine, which runs tasks on worker threads and routes points to them. engine.h explains
 * the interface, and core.h the structures. */
#include "stream/engine/core.h"

#include "base/daemon/stopping.h"
#include "base/data/name_limit.h"
#include "base/memory/mem.h"
#include "base/system/processors.h"
#include "stream/engine/control_entries.h"

#include <stdatomic.h>

static const struct kap_engine_limits default_limits = {
    .queue_bytes = 4u << 20,
    .loop_bytes = 64u << 20,
    .buffered_bytes = 256u << 20,
    .max_series = 1u << 20,
    .max_measurements = 100000,
    .max_names = 4u << 20,
};

/* Returns the default size of the series cache, which may take an eighth of the process's memory. A series with its
 * routes takes about 512 bytes, so with 1 GiB the cache holds the series of 5,000 Telegraf hosts. More series change
 * no result, but agents send theirs in turn, so nearly every point would then have to create its series again. The
 * upper limit is enough for 350,000 hosts, which is more than one cluster can serve. */
static size_t choose_max_series(size_t process_bytes)
{
    return process_bytes ? KAP_MIN(process_bytes / 8 / 512, (size_t)16 << 20) : default_limits.max_series;
}

/* Returns the default limit of names. They are never freed, and each takes about 128 bytes, so they may take a quarter
 * of the process's memory. A writer that puts an ID into the names of its fields would otherwise use up all of it. */
static size_t choose_max_names(size_t process_bytes)
{
    const size_t fitting = process_bytes ? KAP_MAX(process_bytes / 4 / 128, (size_t)1 << 18) : SIZE_MAX;
    return KAP_MIN(fitting, default_limits.max_names);
}

static struct kap_engine_limits apply_default_limits(const struct kap_engine_limits *l)
{
    return (struct kap_engine_limits){
        .queue_bytes = l->queue_bytes ? l->queue_bytes : default_limits.queue_bytes,
        .loop_bytes = l->loop_bytes ? l->loop_bytes : default_limits.loop_bytes,
        .buffered_bytes = l->buffered_bytes ? l->buffered_bytes : default_limits.buffered_bytes,
        .max_series = l->max_series ? l->max_series : choose_max_series(l->process_bytes),
        .max_measurements = l->max_measurements ? l->max_measurements : default_limits.max_measurements,
        .task_bytes = l->task_bytes,
        .process_bytes = l->process_bytes,
        .max_names = l->max_names ? l->max_names : choose_max_names(l->process_bytes),
    };
}

enum kap_status kap_engine_new(const struct kap_engine_options *opts, struct kap_engine **ret, struct kap_error *err)
{
    struct kap_engine *e = KAP_NEW(struct kap_engine);
    e->clock = opts->clock ? opts->clock : &kap_clock_system;
    e->services = opts->services;
    e->limits = apply_default_limits(&opts->limits);
    e->one_by_one = opts->one_by_one;
    const struct kap_series_hooks hooks = { e, kap_input_on_new_family, kap_input_on_series_retired };
    e->cache = kap_series_cache_new(e->limits.max_series, &hooks);
    kap_series_limit_names(e->cache, e->limits.max_names);
    kap_limit_logged_names(e->limits.max_names / 2);
    e->ingress_dbs = kap_map_new();
    e->control_entries = kap_control_entries_new();
    e->tasks = kap_map_new();
    e->buffers.measurements = kap_map_new();
    e->taps = kap_map_new();
    kap_mutex_init(&e->ingress_dbs_lock, "engine:ingress_dbs");
    kap_mutex_init(&e->ingress_lock, "engine:ingress");
    kap_mutex_init(&e->pool_lock, "engine:pool");
    kap_mutex_init(&e->tasks_lock, "engine:tasks");
    kap_mutex_init(&e->waiters_lock, "engine:waiters");
    kap_mutex_init(&e->saves_lock, "engine:saves");
    kap_mutex_init(&e->order_lock, "engine:order");
    kap_cond_init(&e->tasks_changed);
    const unsigned wanted = opts->workers ? opts->workers : kap_count_processors();
    const unsigned n = KAP_MIN(wanted, (unsigned)KAP_WORKERS_MAX);
    e->workers = KAP_ARRAY(struct kap_worker, n);
    for (; e->nworkers < n; e->nworkers++) {
        const enum kap_status st = kap_worker_start(&e->workers[e->nworkers], e, e->nworkers, err);
        if (st != KAP_OK) {
            kap_engine_free(e);
            return st;
        }
    }
    *ret = e;
    return KAP_OK;
}

/* Frees the records of all databases, with the counters of their measurements. */
static void free_ingress_dbs(struct kap_engine *e)
{
    for (struct kap_ingress_db *en = e->first_ingress_db, *next; en; en = next) {
        next = en->next;
        for (struct kap_ingress *in = en->first, *after; in; in = after) {
            after = in->next;
            kap_free(in);
        }
        kap_map_free(en->by_name);
        kap_free(en);
    }
    kap_map_free(e->ingress_dbs);
}

void kap_engine_free(struct kap_engine *e)
{
    if (!e)
        return;
    if (e->nworkers) {
        kap_tasks_stop_all(e);
        kap_engine_drain(e);
    }
    for (unsigned i = 0; i < e->nworkers; i++)
        kap_worker_stop(&e->workers[i]);
    for (struct kap_input *in = e->pool, *next; in; in = next) {
        next = in->next;
        kap_input_destroy(in);
    }
    kap_series_cache_free(e->cache);
    free_ingress_dbs(e);
    kap_control_entries_free(e->control_entries);
    kap_map_free(e->tasks);
    kap_map_free(e->taps);
    kap_map_free(e->buffers.measurements);
    kap_free(e->workers);
    kap_mutex_destroy(&e->ingress_dbs_lock);
    kap_mutex_destroy(&e->ingress_lock);
    kap_mutex_destroy(&e->pool_lock);
    kap_mutex_destroy(&e->tasks_lock);
    kap_mutex_destroy(&e->waiters_lock);
    kap_mutex_destroy(&e->saves_lock);
    kap_mutex_destroy(&e->order_lock);
    pthread_cond_destroy(&e->tasks_changed);
    kap_free(e);
}

/* Calling this on a worker only waits for the worker's earlier messages. */
static void do_nothing(struct kap_worker *w, void *ctx)
{
}

/* Draining may take several rounds, because tasks can loop points back while the queues are processed. Tasks that write
 * to each other may never finish, so the rounds also end when the server's shutdown is overdue. */
void kap_engine_drain(struct kap_engine *e)
{
    (void)kap_engine_await_tasks(e, INT64_MAX);
    do {
        for (unsigned i = 0; i < e->nworkers; i++)
            kap_worker_call(&e->workers[i], do_nothing, NULL);
    } while (atomic_load(&e->inflight) != 0 && !kap_stop_is_overdue());
}

void kap_engine_stats(struct kap_engine *e, struct kap_engine_stats *ret)
{
    *ret = (struct kap_engine_stats){
        .points = atomic_load(&e->points),
        .last_arrival_ns = atomic_load(&e->last_arrival_ns),
        .parse_errors = atomic_load(&e->parse_errors),
        .waits = atomic_load(&e->waits),
        .save_pause_max_ns = atomic_load(&e->save_pause_max_ns),
        .save_cpu_max_ns = atomic_load(&e->save_cpu_max_ns),
        .series = kap_series_cache_len(e->cache),
        .series_bytes = kap_series_cache_bytes(e->cache),
        .workers = e->nworkers,
    };
    for (unsigned i = 0; i < e->nworkers; i++) {
        ret->queued_bytes += atomic_load(&e->workers[i].queued_bytes);
        ret->tasks += atomic_load(&e->workers[i].ntasks);
    }
}
