/* Implements the store behind the registry of definitions on the cluster's catalog (definitions.h). The catalog belongs
 * to the control loop, so each operation runs there while its caller waits. A definition that has caused crashes is
 * quarantined (base/daemon/quarantine.h), and this file hides it from the registry. */
#include "cluster/membership/definitions.h"
#include "base/containers/map.h"
#include "base/daemon/actor.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/daemon/quarantine.h"
#include "cluster/membership/rolling_upgrade.h"
#include "config/definitions/users.h"

struct kap_catalog_definitions {
    struct kap_definitions *registry;
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    /* The local changes that wait to become durable. Control loop only. */
    struct change *changes;
    /* For each kind, the IDs of the quarantined definitions. Control loop only. */
    struct kap_map *hidden[KAP_DEFINITION_KINDS];
    kap_mutex lock;
    /* Signalled when a change has finished. Used with `lock`. */
    pthread_cond_t durable;
};

static const enum kap_catalog_kind catalog_kinds[KAP_DEFINITION_KINDS] = {
    [KAP_DEFINITION_TASK] = KAP_CATALOG_TASK,
    [KAP_DEFINITION_TEMPLATE] = KAP_CATALOG_TEMPLATE,
    [KAP_DEFINITION_HANDLER] = KAP_CATALOG_HANDLER,
    [KAP_DEFINITION_SILENCE] = KAP_CATALOG_SILENCE,
    [KAP_DEFINITION_CONFIG] = KAP_CATALOG_CONFIG,
    [KAP_DEFINITION_USER] = KAP_CATALOG_USER,
    [KAP_DEFINITION_DATABASE] = KAP_CATALOG_DATABASE,
    [KAP_DEFINITION_ON_CALL] = KAP_CATALOG_ON_CALL,
    [KAP_DEFINITION_INHIBITION] = KAP_CATALOG_INHIBITION,
    [KAP_DEFINITION_RETIREMENT] = KAP_CATALOG_RETIREMENT,
    [KAP_DEFINITION_HEARTBEAT] = KAP_CATALOG_HEARTBEAT,
};

/* Converts a kind of the catalog to that of the registry. Returns false for members and gossip keys, which are not
 * definitions. */
static bool to_definition_kind(enum kap_catalog_kind kind, enum kap_definition_kind *ret)
{
    for (int i = 0; i < KAP_DEFINITION_KINDS; i++) {
        if (catalog_kinds[i] == kind) {
            *ret = (enum kap_definition_kind)i;
            return true;
        }
    }
    return false;
}

/* --- Quarantine --- */

/* Returns the identity under which a crash is attributed to a definition, and under which it is quarantined. It
 * includes a hash of the content, so a corrected definition is applied. The ID of a user is left out, as it may be a
 * secret token. */
static struct kap_work make_work(enum kap_definition_kind kind, struct kap_str id, struct kap_str json)
{
    const char *name = kind == KAP_DEFINITION_ON_CALL ? "on-call" : kap_catalog_kind_name(catalog_kinds[kind]);
    return (struct kap_work){ KAP_WORK_DEFINITION,
                              { kap_str(name), kind == KAP_DEFINITION_USER ? KAP_STR("") : id },
                              kap_str_hash(json) };
}

/* Returns true if a definition is quarantined, and then remembers it for kap_catalog_definitions_release(). */
static bool hide_if_quarantined(struct kap_catalog_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                struct kap_str json)
{
    const struct kap_work work = make_work(kind, id, json);
    if (!kap_is_quarantined(&work))
        return false;
    kap_map_put(d->hidden[kind], id, d);
    return true;
}

/* Has the registry apply a change, unless the definition is quarantined. `e` is NULL for a deletion. A crash while it
 * is applied is attributed to the definition. */
static void apply_change(struct kap_catalog_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                         const struct kap_catalog_entry *e, enum kap_definition_change change)
{
    const struct kap_str json = e ? e->blob : KAP_STR("");
    if (hide_if_quarantined(d, kind, id, json))
        return;
    kap_map_del(d->hidden[kind], id);
    struct kap_work work = make_work(kind, id, json);
    kap_work_begin(&work);
    kap_definitions_changed(d->registry, kind, id, e ? &json : NULL, change);
    kap_work_end(&work);
}

/* --- Local changes --- */

/* A put or drop in progress. It is on the stack of the thread that waits for it. */
struct change {
    struct kap_catalog_definitions *d;
    enum kap_definition_kind kind;
    struct kap_str id, json;
    /* `is_configuration` is set if the definition comes from the server's own files. With [cluster] join it is then
     * provisional: the cluster's version replaces it. So is `anonymous`, which a server must not bring into a cluster.
     * `is_drop` is set for a deletion. */
    bool is_drop, is_configuration;
    struct kap_error *err;
    enum kap_status status;
    /* Identifies the change in on_durable(). */
    uint64_t token;
    /* Guarded by the lock. */
    bool is_finished;
    struct change *next;
};

/* Sets the result of a change, and wakes the thread that waits for it. */
static void finish_change(struct change *c, enum kap_status status)
{
    kap_lock(&c->d->lock);
    c->status = status;
    c->is_finished = true;
    pthread_cond_broadcast(&c->d->durable);
    kap_unlock(&c->d->lock);
}

/* Applies the entry's current version once a local change is stored or refused. Waiting until then keeps a refused
 * change from ending a handler or a silence for a moment. The change is void if it was refused, or if a newer one of
 * another member has replaced it meanwhile. */
static void apply_own_change(const struct change *c)
{
    const struct kap_catalog_entry *e = kap_catalog_get(kap_cluster_catalog(c->d->cluster), catalog_kinds[c->kind],
                                                        c->id);
    const bool is_current = c->is_drop ? !e : e && kap_str_eq(e->blob, c->json);
    apply_change(c->d, c->kind, c->id, e, is_current ? KAP_CHANGED_HERE : KAP_CHANGE_IS_VOID);
}

/* Finishes the change with this token, which the database has stored or refused. */
static void on_durable(void *ctx, uint64_t token, enum kap_status status)
{
    struct kap_catalog_definitions *d = ctx;
    for (struct change **at = &d->changes; *at; at = &(*at)->next) {
        struct change *c = *at;
        if (c->token != token)
            continue;
        *at = c->next;
        if (status != KAP_OK)
            (void)kap_fail(c->err, status, "the change could not be stored: the catalog's disk is full or failing");
        apply_own_change(c);
        finish_change(c, status);
        return;
    }
}

/* Makes a change in the catalog. It finishes in on_durable(), or here if the catalog rejects it. */
static void change_on_loop(void *arg)
{
    struct change *c = arg;
    struct kap_catalog_definitions *d = c->d;
    struct kap_catalog *catalog = kap_cluster_catalog(d->cluster);
    c->token = kap_cluster_next_token(d->cluster);
    c->next = d->changes;
    d->changes = c;
    const enum kap_catalog_kind kind = catalog_kinds[c->kind];
    enum kap_status status;
    if (c->is_drop)
        status = kap_catalog_drop(catalog, kind, c->id, c->token, c->err);
    else if (c->is_configuration &&
             (kap_cluster_has_join(d->cluster) || (kind == KAP_CATALOG_USER && kap_str_is(c->id, KAP_ANONYMOUS))))
        status = kap_catalog_put_provisional(catalog, kind, c->id, c->json, c->token, c->err);
    else
        status = kap_catalog_put(catalog, kind, c->id, c->json, c->token, c->err);
    kap_cluster_notify_change(d->cluster);
    if (status == KAP_OK)
        return;
    for (struct change **at = &d->changes; *at; at = &(*at)->next) {
        if (*at == c) {
            *at = c->next;
            break;
        }
    }
    finish_change(c, status);
}

/* Makes a change on the control loop, and waits until it is durable or has failed. */
static enum kap_status run_change(struct change *c)
{
    struct kap_catalog_definitions *d = c->d;
    if (!kap_loop_call(d->loop, change_on_loop, c))
        return kap_fail(c->err, KAP_ESTATE, "the server is shutting down");
    kap_lock(&d->lock);
    while (!c->is_finished)
        kap_cond_wait(&d->durable, &d->lock);
    kap_unlock(&d->lock);
    return c->status;
}

static enum kap_status store_put(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                                 struct kap_error *err)
{
    struct change c = { .d = ctx, .kind = kind, .id = id, .json = json, .err = err };
    c.is_configuration = kap_actor() && kap_actor()->is_configuration;
    KAP_TRY(kap_cluster_check_members_can_read(c.d->cluster, kind, json, err));
    return run_change(&c);
}

/* Drops an entry without a token, which would ask for the result. The catalog then keeps the deletion after a failure,
 * and retries storing it. */
static void drop_with_retries(void *arg)
{
    const struct change *c = arg;
    (void)kap_catalog_drop(kap_cluster_catalog(c->d->cluster), catalog_kinds[c->kind], c->id, 0, NULL);
    kap_cluster_notify_change(c->d->cluster);
}

/* Deletes a definition. A sign-out succeeds even on a full disk, and a restart must not bring its session back. So the
 * deletion of a session or a token, which are stored among the users, stays in effect after a failure, and is stored
 * when there is space. */
static enum kap_status store_drop(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_error *err)
{
    struct change c = { .d = ctx, .kind = kind, .id = id, .is_drop = true, .err = err };
    const enum kap_status status = run_change(&c);
    if (status == KAP_EIO && kind == KAP_DEFINITION_USER && !kap_user_name_valid(id))
        (void)kap_loop_call(c.d->loop, drop_with_retries, &c);
    return status;
}

/* --- Reading --- */

/* The arguments and results of a read on the control loop. A get uses `id`, `out` and `found`. A listing copies the
 * definitions to `items`, with their strings in `arena`. */
struct reading {
    struct kap_catalog_definitions *d;
    enum kap_definition_kind kind;
    struct kap_str id;
    struct kap_buf *out;
    bool found;
    struct kap_arena *arena;
    struct item {
        struct kap_str id, json;
    } * items;
    size_t n, cap;
};

static void get_on_loop(void *arg)
{
    struct reading *r = arg;
    const struct kap_catalog_entry *e = kap_catalog_get(kap_cluster_catalog(r->d->cluster), catalog_kinds[r->kind],
                                                        r->id);
    r->found = e != NULL;
    if (e)
        kap_buf_add(r->out, e->blob);
}

static enum kap_status store_get(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_buf *ret,
                                 struct kap_error *err)
{
    struct reading r = { .d = ctx, .kind = kind, .id = id, .out = ret };
    if (!kap_loop_call(r.d->loop, get_on_loop, &r))
        return kap_fail(err, KAP_ESTATE, "the server is shutting down");
    return r.found ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "no such definition: %.*s", KAP_STR_ARG(id));
}

static bool copy_item(void *ctx, const struct kap_catalog_entry *e)
{
    struct reading *r = ctx;
    if (hide_if_quarantined(r->d, r->kind, e->id, e->blob))
        return true;
    KAP_GROW(r->items, r->cap, r->n + 1);
    r->items[r->n++] = (struct item){ kap_arena_str(r->arena, e->id), kap_arena_str(r->arena, e->blob) };
    return true;
}

static void each_on_loop(void *arg)
{
    struct reading *r = arg;
    kap_catalog_each(kap_cluster_catalog(r->d->cluster), catalog_kinds[r->kind], copy_item, r);
}

/* Calls `fn` for each definition of a kind that is not quarantined. The definitions are copied first, so that `fn` may
 * take long and may use the store. */
static enum kap_status store_each(void *ctx, enum kap_definition_kind kind, kap_definition_each_fn fn, void *fn_ctx,
                                  struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct reading r = { .d = ctx, .kind = kind, .arena = arena };
    if (!kap_loop_call(r.d->loop, each_on_loop, &r))
        return kap_fail(err, KAP_ESTATE, "the server is shutting down");
    bool should_continue = true;
    for (size_t i = 0; i < r.n && should_continue; i++) {
        struct kap_work work = make_work(kind, r.items[i].id, r.items[i].json);
        kap_work_begin(&work);
        should_continue = fn(fn_ctx, r.items[i].id, r.items[i].json);
        kap_work_end(&work);
    }
    kap_free(r.items);
    return KAP_OK;
}

/* --- Changes by other members --- */

void kap_catalog_definitions_changed(struct kap_catalog_definitions *d, const struct kap_catalog_entry *e, bool local)
{
    enum kap_definition_kind kind;
    if (!local && to_definition_kind(e->kind, &kind))
        apply_change(d, kind, e->id, e->deleted ? NULL : e, KAP_CHANGED_ELSEWHERE);
}

void kap_catalog_definitions_release(struct kap_catalog_definitions *d)
{
    for (int kind = 0; kind < KAP_DEFINITION_KINDS; kind++) {
        struct kap_map *ids = d->hidden[kind];
        struct kap_str id;
        d->hidden[kind] = kap_map_new();
        for (size_t i = 0; kap_map_next(ids, &i, &id, NULL);) {
            const struct kap_catalog_entry *e = kap_catalog_get(kap_cluster_catalog(d->cluster), catalog_kinds[kind],
                                                                id);
            if (e)
                kap_catalog_definitions_changed(d, e, false);
        }
        kap_map_free(ids);
    }
}

/* --- Creation --- */

struct kap_catalog_definitions *kap_catalog_definitions_new(struct kap_loop *loop)
{
    struct kap_catalog_definitions *d = KAP_NEW(struct kap_catalog_definitions);
    d->loop = loop;
    for (int kind = 0; kind < KAP_DEFINITION_KINDS; kind++)
        d->hidden[kind] = kap_map_new();
    d->registry = kap_definitions_new(&(struct kap_definition_store){
        .ctx = d, .put = store_put, .get = store_get, .drop = store_drop, .each = store_each });
    kap_mutex_init(&d->lock, "membership/definitions");
    kap_cond_init(&d->durable);
    return d;
}

void kap_catalog_definitions_connect(struct kap_catalog_definitions *d, struct kap_cluster *cluster)
{
    d->cluster = cluster;
    kap_cluster_on_durable(cluster, on_durable, d);
}

void kap_catalog_definitions_free(struct kap_catalog_definitions *d)
{
    if (!d)
        return;
    for (int kind = 0; kind < KAP_DEFINITION_KINDS; kind++)
        kap_map_free(d->hidden[kind]);
    kap_definitions_free(d->registry);
    kap_mutex_destroy(&d->lock);
    pthread_cond_destroy(&d->durable);
    kap_free(d);
}

struct kap_definitions *kap_catalog_definitions_registry(struct kap_catalog_definitions *d)
{
    return d->registry;
}
