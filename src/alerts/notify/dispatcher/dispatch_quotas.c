/* Divides the dispatcher's thread pool, which runs the handlers that block, among destination servers. Hundreds of
 * handlers may use one mail server, and while that hangs they must not occupy the threads that other servers need. So
 * each server has a quota of jobs in the pool, and its further jobs wait here. dispatch_impl.h describes the functions,
 * which are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "base/memory/mem.h"

/* A quota is the pool's size divided by this number, so this many servers must hang before the pool is used up. A
 * handler with a higher `concurrency` may exceed the quota. */
enum { QUOTA_DIVISOR = 8 };

/* One server's use of the pool. It exists only while the server has jobs. */
struct quota {
    /* The result of identify_server(), and the key in kap_dispatch.quotas. */
    uint64_t server;
    /* Number of jobs that run in the pool or are queued for it. */
    unsigned admitted;
    /* Jobs beyond the quota. */
    struct job_list waiting;
};

/* Returns a hash of the handler's kind and of the option that names its server, file or program. All handlers of a kind
 * without such an option count as one server. */
static uint64_t identify_server(const struct kap_handler *h)
{
    static const char *const options[] = { "address", "broker-name", "cluster", "path", "prog" };
    const uint64_t kind = kap_str_hash(kap_str(h->type->kind));
    for (const struct kap_prop *p = h->type->props; p && p->kind != KAP_PROP_END; p++)
        for (size_t i = 0; p->kind == KAP_PROP_STRING && p->option && i < KAP_COUNT(options); i++)
            if (strcmp(p->option, options[i]) == 0)
                return kind +
                       kap_str_hash(*(const struct kap_str *)(const void *)((const char *)h->options + p->offset));
    return kind;
}

static struct kap_str make_key(const uint64_t *server)
{
    return kap_strn((const char *)server, sizeof *server);
}

void dispatch_submit_to_pool(struct kap_dispatch *d, struct job *j)
{
    const uint64_t server = identify_server(j->handler);
    struct quota *q = kap_map_get(d->quotas, make_key(&server));
    if (!q) {
        q = KAP_NEW(struct quota);
        q->server = server;
        TAILQ_INIT(&q->waiting);
        kap_map_put(d->quotas, make_key(&server), q);
    }
    j->quota = q;
    if (q->admitted >= POOL_THREADS / QUOTA_DIVISOR && q->admitted >= j->handler->concurrency) {
        TAILQ_INSERT_TAIL(&q->waiting, j, link);
        return;
    }
    q->admitted++;
    kap_pool_run(d->pool, dispatch_run_blocking, j);
}

void dispatch_release_quota(struct kap_dispatch *d, const struct job *j)
{
    struct quota *q = j->quota;
    if (!TAILQ_EMPTY(&q->waiting))
        kap_pool_run(d->pool, dispatch_run_blocking, dispatch_take_job(&q->waiting));
    else if (--q->admitted == 0)
        kap_free(kap_map_del(d->quotas, make_key(&q->server)));
}
