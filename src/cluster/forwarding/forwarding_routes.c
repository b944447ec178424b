/* Which members need the writes to a database. */
#include "cluster/forwarding/forwarding_impl.h"

#include "base/mem.h"

struct peer *forwarding_peer(struct kap_forwarding *f, struct kap_str id)
{
    struct peer *p = f->peers;
    while (p && !kap_str_is(id, p->id))
        p = p->next;
    return p;
}

static struct route *find_route(struct kap_forwarding *f, struct kap_str database)
{
    struct route *r = f->routes;
    while (r && !kap_str_is(database, r->database))
        r = r->next;
    return r;
}

static kap_forward_set place_of(const struct kap_forwarding *f, const char *member)
{
    const int place = kap_forwarder_place(f->forwarder, kap_str(member));
    return place < 0 ? 0 : (kap_forward_set)1 << place;
}

struct routing {
    struct kap_forwarding *f;
    struct kap_placement placement;
    size_t copies;
};

static void route_task(void *ctx, const struct kap_task_input *in)
{
    struct routing *r = ctx;
    uint32_t order[KAP_MEMBERS_MAX];
    kap_placement_rank(&r->placement, in->id, order);
    for (size_t d = 0; d < in->ndbrps; d++) {
        struct route *route = find_route(r->f, in->dbrps[d].db);
        if (!route) {
            route = KAP_NEW(struct route);
            *route = (struct route){ .next = r->f->routes,
                                     .database = kap_strndup(in->dbrps[d].db.p, in->dbrps[d].db.n) };
            r->f->routes = route;
        }
        for (size_t k = 0; k < r->copies; k++)
            route->needs |= place_of(r->f, r->placement.members[order[k]]);
    }
}

void forwarding_drop_routes(struct kap_forwarding *f)
{
    while (f->routes) {
        struct route *r = f->routes;
        f->routes = r->next;
        kap_free(r->database);
        kap_free(r);
    }
}

/* A member that is not reached may run any task. */
kap_forward_set forwarding_needs(struct kap_forwarding *f, struct kap_str database)
{
    const unsigned changes = atomic_load(&f->changes);
    if (f->routes_seen != changes) {
        forwarding_drop_routes(f);
        struct routing r = { .f = f, .placement = kap_cluster_placement(f->opts.cluster) };
        r.copies = kap_placement_copies(&r.placement);
        kap_tasks_each_enabled(f->tasks, route_task, &r);
        f->routes_seen = changes;
    }
    const struct route *route = find_route(f, database);
    kap_forward_set needs = route ? route->needs | kap_forwarder_unreached(f->forwarder) : 0;
    for (const struct peer *p = f->peers; p; p = p->next)
        if (forwarding_has_name(p->wants, database))
            needs |= place_of(f, p->id);
    return needs;
}
