/* The databases of `kapacitor-ctl forwarding`: definitions of the kind DATABASE. */
#include "cluster/input/order_impl.h"

static bool add_database(void *map, struct kap_str id, struct kap_str json)
{
    kap_map_put(map, id, map);
    return true;
}

static void read_databases(struct kap_order *o)
{
    struct kap_map *names = kap_map_new();
    struct kap_error err;
    if (kap_definitions_each(o->opts.definitions, KAP_DEFINITION_DATABASE, add_database, names, &err) == KAP_OK) {
        kap_lock(&o->lock);
        struct kap_map *former = o->forwarded;
        o->forwarded = names;
        kap_unlock(&o->lock);
        names = former;
    }
    kap_map_free(names);
}

static void on_change(void *order, enum kap_definition_kind kind, struct kap_str id, bool remote)
{
    read_databases(order);
}

enum kap_status order_watch_databases(struct kap_order *o, struct kap_error *err)
{
    static const struct kap_definition_type type = { .changed = on_change };
    read_databases(o);
    return kap_definitions_register(o->opts.definitions, KAP_DEFINITION_DATABASE, &type, o, err);
}

bool order_is_forwarded(struct kap_order *o, struct kap_str database)
{
    kap_lock(&o->lock);
    const bool is_forwarded = o->forwarded && kap_map_get(o->forwarded, database);
    kap_unlock(&o->lock);
    return is_forwarded;
}

struct listing {
    void (*fn)(void *ctx, struct kap_str database);
    void *ctx;
};

static bool list_database(void *listing, struct kap_str id, struct kap_str json)
{
    const struct listing *l = listing;
    l->fn(l->ctx, id);
    return true;
}

void kap_order_each_database(struct kap_order *o, void (*fn)(void *ctx, struct kap_str database), void *ctx)
{
    struct kap_error err;
    (void)kap_definitions_each(o->opts.definitions, KAP_DEFINITION_DATABASE, list_database,
                               &(struct listing){ fn, ctx }, &err);
}

enum kap_status kap_order_set_database(struct kap_order *o, struct kap_str database, bool on, struct kap_error *err)
{
    if (!on && !order_is_forwarded(o, database))
        return kap_fail(err, KAP_ENOTFOUND, "writes to '%.*s' are not forwarded", KAP_STR_ARG(database));
    return on ? kap_definitions_put(o->opts.definitions, KAP_DEFINITION_DATABASE, database, KAP_STR("{}"), err)
              : kap_definitions_drop(o->opts.definitions, KAP_DEFINITION_DATABASE, database, err);
}
