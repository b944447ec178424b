/* The driver of the catalog, the state machine that replicates definitions (protocol/catalog/catalog.h). This file
 * implements its outputs: messages go to other members by RPC, entries go to the database, and changes are reported to
 * the member list or to the rest of the server.
 *
 * kap_cluster_open_catalog() (cluster_impl.h) creates the catalog and loads it from catalog.db, and
 * kap_cluster_copy_definitions() (cluster.h) copies that file for a backup. Everything but the latter and on_stored()
 * runs on the control loop. */
#include "cluster/membership/cluster_impl.h"
#include "base/memory/mem.h"
#include "storage/stall.h"
#include <jansson.h>

/* --- Outputs of the catalog (struct kap_catalog_io) --- */

static void catalog_send(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct kap_cluster *c = ctx;
    kap_rpc_net_send(c->rpc, member, KAP_RPC_CATALOG, bytes);
}

/* The result of a store, on its way from the database's thread to the control loop. */
struct store_result {
    struct kap_cluster *c;
    uint64_t token;
    bool ok;
};

static void stored_on_loop(void *arg)
{
    struct store_result *s = arg;
    s->c->running_stores--;
    kap_catalog_store_done(s->c->catalog, s->token, s->ok);
    kap_cluster_schedule_update(s->c);
    kap_free(s);
}

static void post_store_result(struct kap_cluster *c, uint64_t token, bool ok)
{
    struct store_result *s = KAP_NEW(struct store_result);
    *s = (struct store_result){ c, token, ok };
    if (!kap_loop_post(c->opts.loop, stored_on_loop, s)) /* The store has ended during the shutdown. */
        kap_free(s);
}

/* Receives the result of a store on the database's thread, and posts it to the control loop. */
static void on_stored(void *ctx, uint64_t token, enum kap_status status, const struct kap_error *err)
{
    struct kap_cluster *c = ctx;
    if (status != KAP_OK)
        kap_log(KAP_LOG_ERROR, "store", "a definition could not be stored", kap_kv_s("err", err->msg));
    post_store_result(c, token, status == KAP_OK);
}

static struct kap_catalog_row entry_to_row(const struct kap_catalog_entry *e)
{
    return (struct kap_catalog_row){ .kind = (int)e->kind,
                                     .id = e->id,
                                     .blob = e->blob,
                                     .origin = e->origin,
                                     .deleted = e->deleted,
                                     .foreign = e->is_foreign,
                                     .stamp = e->stamp };
}

static void catalog_store(void *ctx, const struct kap_catalog_entry *e, uint64_t token)
{
    struct kap_cluster *c = ctx;
    const struct kap_catalog_row row = entry_to_row(e);
    c->running_stores++;
    if (kap_disk_is_stalled())
        post_store_result(c, token, false);
    else
        kap_catalog_db_put(c->db, &row, on_stored, c, token);
}

static void catalog_forget(void *ctx, enum kap_catalog_kind kind, struct kap_str id)
{
    struct kap_cluster *c = ctx;
    kap_catalog_db_forget(c->db, (int)kind, id);
}

static void catalog_set_watermark(void *ctx, uint64_t watermark)
{
    struct kap_cluster *c = ctx;
    kap_catalog_db_set_watermark(c->db, watermark);
}

/* Passes a changed entry to the module that uses its kind. */
static void catalog_changed(void *ctx, const struct kap_catalog_entry *e, bool local)
{
    struct kap_cluster *c = ctx;
    if (e->kind == KAP_CATALOG_MEMBER) {
        kap_members_handle_change(c->members, e);
    } else if (e->kind == KAP_CATALOG_KEYRING) {
        c->list_dirty = true;
    } else {
        if (local)
            kap_cluster_note_own_definition(c, e);
        c->io.definition_changed(c->io.ctx, e, local);
    }
    kap_cluster_schedule_update(c);
}

bool kap_cluster_is_task_enabled(struct kap_str task)
{
    json_auto_t *json = json_loadb(task.p ? task.p : "", task.n, 0, NULL);
    const char *status = json_string_value(json_object_get(json, "status"));
    return status && strcmp(status, "enabled") == 0;
}

/* Returns true for a task that is enabled here, and disabled or deleted in the cluster to which this member is added.
 * Such a task must keep running, because the server that adds this one may itself be a removed member, whose tasks were
 * all disabled. */
static bool should_keep_own_task(void *ctx, const struct kap_catalog_entry *mine,
                                 const struct kap_catalog_entry *theirs)
{
    (void)ctx;
    return mine->kind == KAP_CATALOG_TASK && kap_cluster_is_task_enabled(mine->blob) &&
           !(kap_cluster_is_task_enabled(theirs->blob) && !theirs->deleted);
}

/* Returns true for changes of tasks while this member disables them after its removal. */
static bool catalog_is_removing(void *ctx, enum kap_catalog_kind kind)
{
    return kind == KAP_CATALOG_TASK && kap_cluster_is_disabling_tasks(ctx);
}

/* Passes the result of a local change to the function that kap_cluster_on_durable() has set. */
static void catalog_done(void *ctx, uint64_t token, enum kap_status status)
{
    struct kap_cluster *c = ctx;
    if (c->on_durable)
        c->on_durable(c->on_durable_ctx, token, status);
}

/* Logs a notice of the catalog. A definition that was replaced or discarded is also saved in the database's backup
 * table. */
static void log_catalog_notice(void *ctx, const struct kap_catalog_notice *n)
{
    struct kap_cluster *c = ctx;
    switch (n->kind) {
    case KAP_CATALOG_CLOCK_AHEAD:
        kap_log(KAP_LOG_ERROR, "cluster", "a change was refused: the clock of the member that made it is too far ahead",
                kap_kv_n("member", n->member), kap_kv_s("detail", n->text));
        break;
    case KAP_CATALOG_CONFLICT: {
        const struct kap_catalog_row row = entry_to_row(n->loser);
        if (kap_cluster_is_same_definition(n->loser, n->winner))
            break;
        kap_catalog_db_keep_replaced(c->db, &row, kap_clock_wall(c->opts.clock));
        kap_log(KAP_LOG_WARN, "cluster", "a definition was replaced by another member's, a copy is kept",
                kap_kv_s("kind", kap_catalog_kind_name(n->loser->kind)), kap_kv_n("id", n->loser->id),
                kap_kv_n("winner", n->winner->origin));
        break;
    }
    case KAP_CATALOG_DISCARDED: {
        const struct kap_catalog_row row = entry_to_row(n->loser);
        kap_catalog_db_keep_replaced(c->db, &row, kap_clock_wall(c->opts.clock));
        kap_log(KAP_LOG_WARN, "cluster", "a definition was deleted while this member was away, a copy is kept",
                kap_kv_s("kind", kap_catalog_kind_name(n->loser->kind)), kap_kv_n("id", n->loser->id));
        break;
    }
    case KAP_CATALOG_BAD_MESSAGE:
        kap_log(KAP_LOG_WARN, "cluster", "bad catalog message", kap_kv_n("member", n->member),
                kap_kv_s("err", n->text));
        break;
    case KAP_CATALOG_STORE_FAILED:
        kap_log(KAP_LOG_ERROR, "cluster", "a change could not be stored, trying again", kap_kv_s("err", n->text));
        break;
    case KAP_CATALOG_FULL:
        kap_log(KAP_LOG_ERROR, "cluster", "a change was refused: the catalog is full", kap_kv_n("member", n->member));
        break;
    case KAP_CATALOG_IN_SYNC:
        kap_log(KAP_LOG_INFO, "cluster", "the definitions of all members are equal again",
                kap_kv_n("member", n->member));
        break;
    }
}

/* --- Opening and copying --- */

static void load_row(void *ctx, const struct kap_catalog_row *row)
{
    struct kap_cluster *c = ctx;
    const struct kap_catalog_entry e = { .kind = (enum kap_catalog_kind)row->kind,
                                         .id = row->id,
                                         .blob = row->blob,
                                         .deleted = row->deleted,
                                         .is_foreign = row->foreign,
                                         .stamp = row->stamp,
                                         .origin = row->origin };
    kap_catalog_load(c->catalog, &e);
}

enum kap_status kap_cluster_open_catalog(struct kap_cluster *c, struct kap_error *err)
{
    const struct kap_config_alert *alert = kap_config_section(c->opts.config, "alert");
    const struct kap_catalog_config config = { .self = kap_str(c->opts.identity->server_id),
                                               .clock = c->opts.clock,
                                               .full_sync_ns = alert->full_sync_interval_ns,
                                               .should_keep_own = should_keep_own_task,
                                               .is_removing = catalog_is_removing };
    const struct kap_catalog_io io = { .send = catalog_send,
                                       .store = catalog_store,
                                       .forget = catalog_forget,
                                       .set_watermark = catalog_set_watermark,
                                       .changed = catalog_changed,
                                       .done = catalog_done,
                                       .notice = log_catalog_notice,
                                       .ctx = c };
    KAP_TRY(kap_catalog_db_open(c->opts.data_dir, &c->db, err));
    c->catalog = kap_catalog_new(&config, &io);
    uint64_t watermark = 0;
    KAP_TRY(kap_catalog_db_load(c->db, load_row, c, &watermark, err));
    kap_catalog_load_watermark(c->catalog, watermark);
    c->is_incomplete = kap_catalog_db_is_incomplete(c->db);
    if (c->is_incomplete)
        kap_catalog_note_loss(c->catalog);
    return KAP_OK;
}

enum kap_status kap_cluster_copy_definitions(struct kap_cluster *c, const char *path, struct kap_error *err)
{
    return kap_catalog_db_copy(c->db, path, err);
}
