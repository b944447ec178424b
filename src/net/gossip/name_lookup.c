/* Implements name_lookup.h with getaddrinfo(). An async handle brings the result back to the loop. */
#include "net/gossip/name_lookup.h"

#include "base/memory/mem.h"
#include "base/threads/pool.h"

#include <sched.h>

struct name_lookup {
    uv_async_t async;
    char *host, *port;
    int family;
    kap_name_lookup_fn done;
    void *ctx;
    /* The results of getaddrinfo(). */
    struct addrinfo *found;
    int code;
    /* The resolving thread no longer uses this struct. */
    _Atomic bool is_released;
};

static void resolve_host(struct name_lookup *lookup, int flags)
{
    const struct addrinfo hints = { .ai_family = lookup->family, .ai_socktype = SOCK_STREAM, .ai_flags = flags };
    lookup->code = getaddrinfo(lookup->host[0] ? lookup->host : NULL, lookup->port, &hints, &lookup->found);
}

static void post_result(struct name_lookup *lookup)
{
    uv_async_send(&lookup->async);
    lookup->is_released = true;
}

static void resolve_in_background(void *lookup)
{
    resolve_host(lookup, 0);
    post_result(lookup);
}

static void free_lookup(uv_handle_t *async)
{
    struct name_lookup *lookup = async->data;
    if (lookup->code == 0)
        freeaddrinfo(lookup->found);
    kap_free(lookup->host);
    kap_free(lookup->port);
    kap_free(lookup);
}

static void deliver_result(uv_async_t *async)
{
    const struct name_lookup *lookup = async->data;
    while (!lookup->is_released) /* The thread is just returning from uv_async_send(). */
        sched_yield();
    if (lookup->code == 0)
        lookup->done(lookup->ctx, lookup->found, NULL);
    else
        lookup->done(lookup->ctx, NULL, lookup->code == EAI_NONAME ? "unknown host" : gai_strerror(lookup->code));
    uv_close((uv_handle_t *)async, free_lookup);
}

void kap_name_lookup_start(uv_loop_t *loop, const char *host, const char *port, int family, kap_name_lookup_fn done,
                           void *ctx)
{
    struct name_lookup *lookup = KAP_NEW(struct name_lookup);
    *lookup = (struct name_lookup){
        .host = kap_strdup(host), .port = kap_strdup(port), .family = family, .done = done, .ctx = ctx
    };
    uv_async_init(loop, &lookup->async, deliver_result);
    lookup->async.data = lookup;
    resolve_host(lookup, AI_NUMERICHOST);
    if (lookup->code == EAI_NONAME) {
        lookup->code = EAI_AGAIN; /* This is the result if no thread can be started. */
        if (kap_run_in_background("lookup", resolve_in_background, lookup))
            return;
    }
    post_result(lookup);
}
