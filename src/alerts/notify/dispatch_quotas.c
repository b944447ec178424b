/* Divides the pool of the dispatcher among servers. Hundreds of handlers may use one mail server, and while it hangs they must
 * not take the threads of the others. All functions are called with the lock held. */
#include "alerts/notify/dispatch_impl.h"

#include "base/mem.h"

enum { SHARES = 8 }; /* So many servers must hang, each with a full share, until the pool is used up. */

struct share {
    uint64_t server;
    unsigned admitted;
    struct jobs waiting;
};

/* Kinds without one of these options have one server. */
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

bool dispatch_enter_share(struct kap_dispatch *d, struct job *j)
{
    const uint64_t server = identify_server(j->handler);
    struct share *s = kap_map_get(d->shares, make_key(&server));
    if (!s) {
        s = KAP_NEW(struct share);
        *s = (struct share){ .server = server, .waiting.last = &s->waiting.first };
        kap_map_put(d->shares, make_key(&server), s);
    }
    j->share = s;
    if (s->admitted * SHARES >= d->opts.threads && s->admitted >= j->handler->concurrency) {
        dispatch_add_job(&s->waiting, j);
        return false;
    }
    s->admitted++;
    return true;
}

void dispatch_leave_share(struct kap_dispatch *d, const struct job *j)
{
    struct share *s = j->share;
    if (s->waiting.first)
        dispatch_add_job(&d->blocking, dispatch_take(&s->waiting));
    else if (--s->admitted == 0)
        kap_free(kap_map_del(d->shares, make_key(&s->server)));
}

void dispatch_drop_shares(struct kap_dispatch *d)
{
    for (struct job *j; (j = dispatch_take(&d->blocking));) {
        dispatch_leave_share(d, j);
        dispatch_drop(j);
    }
    kap_map_free(d->shares);
}
