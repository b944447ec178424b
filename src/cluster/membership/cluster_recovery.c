/* Recovery of a server that has lost its catalog (catalog.db, with the definitions and the member list), its key or its
 * ID. Most of this runs while the server starts, in kap_cluster_repair_catalog() and kap_cluster_recover(), before the
 * cluster is created. cluster.h and cluster_impl.h document the exported functions.
 *
 * The file "members" has a copy of the membership (member_file.h). With it, a member that has lost its catalog still
 * reaches the others, and receives the definitions from them. A restored backup gets its membership from there too.
 *
 * The others accept a member only with its ID and its key. Without them, a server with [cluster] join takes a new
 * identity and joins like an empty one. Its definitions are kept in catalog.db.former, and are used only if no other
 * server has any.
 *
 * A single server has no other member to get definitions from. It would end the alerts of lost tasks, and be open to
 * all without its admin. So it does not start until a backup is restored or the operator accepts the loss. A server in
 * shadow mode (base/daemon/shadow.h), which runs beside a production server without any external effect, skips this
 * recovery. */
#include "cluster/membership/cluster_impl.h"

#include "base/containers/map.h"
#include "base/daemon/shadow.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "cluster/membership/member_file.h"
#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"
#include "storage/damage.h"
#include "storage/restore.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* This file has an ID that another server uses too. The server replaces that ID when it next starts. */
#define COPIED_ID_FILE "server.id.copied"

static char *make_path(const char *data_dir, const char *name)
{
    return kap_asprintf("%s/%s", data_dir, name);
}

static bool file_exists(const char *data_dir, const char *name)
{
    KAP_AUTO_FREE char *path = make_path(data_dir, name);
    return access(path, F_OK) == 0;
}

/* --- Before the cluster is created --- */

/* What the stored catalog says about the members. */
struct catalog_scan {
    /* ID of this server. */
    const char *self;
    /* The set of the IDs of all members, removed members and gossip keys. */
    struct kap_map *listed;
    /* Number of members that were not removed. */
    size_t nmembers;
    /* The catalog has lost rows, at this start of the server or at an earlier one. */
    bool is_incomplete;
    /* ID of the member that was counted last. */
    kap_uuid last_id;
    /* The public key in this server's own entry. */
    struct kap_buf key;
};

/* Adds a row of the catalog to the scan, if it belongs to the membership. */
static void note_member(void *ctx, const struct kap_catalog_row *row)
{
    struct catalog_scan *f = ctx;
    if (row->kind == KAP_CATALOG_KEYRING)
        kap_map_put(f->listed, row->id, f);
    if (row->kind != KAP_CATALOG_MEMBER || !kap_uuid_valid(row->id))
        return;
    kap_map_put(f->listed, row->id, f);
    if (row->deleted)
        return;
    f->nmembers++;
    memcpy(f->last_id, row->id.p, KAP_UUID_LEN);
    Kap__Rpc__MemberInfo *own = kap_str_is(row->id, f->self)
                                    ? kap__rpc__member_info__unpack(NULL, row->blob.n, (const uint8_t *)row->blob.p)
                                    : NULL;
    if (!own)
        return;
    kap_buf_add(&f->key, kap_pb_str(own->public_key));
    kap__rpc__member_info__free_unpacked(own, NULL);
}

/* Writes the rows of the file "members" that the catalog lacks back into the catalog. */
static void restore_member_list(struct kap_catalog_db *db, const struct kap_member_file *file, struct catalog_scan *f)
{
    for (size_t i = 0; i < file->nrows; i++) {
        if (kap_map_get(f->listed, file->rows[i].id))
            continue;
        kap_catalog_db_put(db, &file->rows[i], NULL, NULL, 0);
        note_member(f, &file->rows[i]);
    }
}

/* Scans the members in catalog.db into `f`. A catalog that has lost rows is marked as incomplete. Such a catalog gets
 * its membership from `file`, and so does one without members, which is what a restore leaves. */
static enum kap_status repair_member_list(const struct kap_cluster_options *opts, const struct kap_member_file *file,
                                          bool has_lost_rows, struct catalog_scan *f, struct kap_error *err)
{
    struct kap_catalog_db *db;
    uint64_t watermark;
    KAP_TRY(kap_catalog_db_open(opts->data_dir, &db, err));
    enum kap_status st = kap_catalog_db_load(db, note_member, f, &watermark, err);
    f->is_incomplete = has_lost_rows || kap_catalog_db_is_incomplete(db);
    const bool needs_file = (has_lost_rows && file->nmembers > 1) ||
                            (f->nmembers == 0 && kap_member_file_has_member(file, f->self));
    if (st == KAP_OK && needs_file && !kap_is_shadow())
        restore_member_list(db, file, f);
    if (st == KAP_OK && has_lost_rows && !kap_is_shadow())
        kap_catalog_db_set_incomplete(db, true);
    if (st == KAP_OK && opts->identity->is_lost && f->nmembers == 1 && strcmp(f->last_id, f->self) != 0)
        /* The only entry is this server's own, under the ID that it has lost. */
        kap_catalog_db_forget(db, KAP_CATALOG_MEMBER, kap_str(f->last_id));
    kap_catalog_db_close(db);
    return st;
}

/* Returns true if member.key is missing, damaged, or not the key in this server's entry. A damaged file is reported and
 * moved away, so that a new key is generated. */
static bool has_lost_key(const struct kap_cluster_options *opts, const struct catalog_scan *f)
{
    const struct kap_config_rpc *rpc = kap_config_section(opts->config, "rpc");
    KAP_AUTO_FREE char *path = make_path(opts->data_dir, "member.key");
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (rpc->plain_text || rpc->tls_ca.n)
        return false;
    const enum kap_status st = kap_tls_read_public_key(path, &key);
    if (st == KAP_EINVAL)
        kap_damage_move(path, "the server has a new key%s",
                        f->nmembers > 1 ? ", with which it must join its cluster again" : "");
    return st != KAP_EIO && f->key.n && !kap_str_eq(kap_buf_str(&key), kap_buf_str(&f->key));
}

/* Gives the server a new identity, and moves its catalog and history away, so that it joins its cluster like an empty
 * server. */
static enum kap_status start_with_new_identity(const struct kap_cluster_options *opts, const char *why,
                                               struct kap_error *err)
{
    KAP_AUTO_FREE char *catalog = make_path(opts->data_dir, "catalog.db"), *former = kap_asprintf("%s.former", catalog);
    KAP_AUTO_FREE char *list = make_path(opts->data_dir, KAP_MEMBER_FILE);
    KAP_AUTO_FREE char *removal = make_path(opts->data_dir, KAP_REMOVAL_FILE);
    kap_log(KAP_LOG_WARN, "cluster", "this server takes a new identity, and joins its cluster like an empty one",
            kap_kv_s("why", why), kap_kv_s("former_server_id", opts->identity->server_id));
    if (rename(catalog, former) != 0)
        return kap_fail(err, KAP_EIO, "cannot rename %s: %s", catalog, strerror(errno));
    (void)unlink(list);
    (void)unlink(removal);
    /* The other members have this server's history under its former ID, and would list its deliveries twice. The server
     * gets the history back from them. */
    KAP_AUTO_FREE char *history = make_path(opts->data_dir, "history");
    KAP_AUTO_FREE char *former_history = kap_asprintf("%s.%s", history, opts->identity->server_id);
    (void)rename(history, former_history);
    return kap_identity_renew(opts->data_dir, NULL, opts->identity, err);
}

enum kap_status kap_cluster_repair_catalog(const char *data_dir, bool *ret_has_lost_rows, struct kap_error *err)
{
    static const char *const consequence = "these were definitions, such as tasks, handlers and users. A member of a "
                                           "cluster takes them from the others; a "
                                           "single server needs a backup (kapacitord restore)";
    KAP_AUTO_FREE char *path = make_path(data_dir, "catalog.db");
    struct stat st;
    /* A server whose first start was interrupted may leave an empty catalog.db, but has not created alert.db yet. So
     * the existence of alert.db shows that a missing or empty catalog is a loss. */
    if (stat(path, &st) == 0 && (st.st_size > 0 || file_exists(data_dir, "alert.db")))
        return kap_catalog_db_repair(data_dir, consequence, ret_has_lost_rows, err);
    *ret_has_lost_rows = file_exists(data_dir, "alert.db") && !file_exists(data_dir, "catalog.db.former");
    if (*ret_has_lost_rows)
        kap_damage_move(path, "it is missing, so all its rows are lost: %s", consequence);
    return KAP_OK;
}

bool kap_cluster_renew_identity(void *cluster, struct kap_str address)
{
    struct kap_cluster *c = cluster;
    KAP_AUTO_FREE char *path = make_path(c->opts.data_dir, COPIED_ID_FILE);
    if (kap_file_replace(path, kap_str(c->opts.identity->server_id), NULL) != KAP_OK)
        return false;
    kap_log(KAP_LOG_WARN, "cluster", "another server has the ID of this one, which starts again with a new identity",
            kap_kv_n("addr", address));
    kap_loop_post(c->opts.loop, c->io.restart, c->io.ctx);
    return true;
}

/* Gives the server a new ID and key if COPIED_ID_FILE asks for that. Definitions and task states stay. That file is
 * removed last, so after an interruption the server repeats all steps when it next starts. */
static enum kap_status replace_copied_identity(const struct kap_cluster_options *opts, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = make_path(opts->data_dir, COPIED_ID_FILE),
                       *key = make_path(opts->data_dir, "member.key");
    struct kap_catalog_db *db;
    kap_uuid copied;
    if (kap_identity_read(opts->data_dir, COPIED_ID_FILE, copied, NULL) != KAP_OK || !copied[0])
        return KAP_OK;
    KAP_TRY(kap_catalog_db_open(opts->data_dir, &db, err));
    kap_catalog_db_forget(db, KAP_CATALOG_MEMBER, kap_str(copied));
    kap_catalog_db_close(db);
    (void)unlink(key);
    KAP_TRY(kap_identity_renew(opts->data_dir, NULL, opts->identity, err));
    return unlink(path) == 0 ? KAP_OK : kap_fail(err, KAP_EIO, "cannot remove %s: %s", path, strerror(errno));
}

enum kap_status kap_cluster_recover(struct kap_cluster_options *opts, bool has_lost_rows, struct kap_error *err)
{
    const struct kap_config_cluster *config = kap_config_section(opts->config, "cluster");
    KAP_TRY(replace_copied_identity(opts, err));
    struct catalog_scan f = { .self = opts->identity->server_id, .listed = kap_map_new() };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_member_file file = kap_member_file_read(opts->data_dir, arena);
    if (file.is_damaged)
        kap_damage_move(kap_arena_printf(arena, "%s/" KAP_MEMBER_FILE, opts->data_dir),
                        "nothing is lost: it is a copy of the list of members in catalog.db");
    const bool had_others = file.nmembers > 1 || file.is_damaged;
    const enum kap_status st = repair_member_list(opts, &file, has_lost_rows, &f, err);
    const bool has_lost_identity = st == KAP_OK && (has_lost_key(opts, &f) || opts->identity->is_lost) &&
                                   f.nmembers > 1;
    kap_map_free(f.listed);
    kap_buf_done(&f.key);
    if (st != KAP_OK || kap_is_shadow())
        return st;
    if (config->join.n && has_lost_identity)
        return start_with_new_identity(opts, "it has lost its member.key or its ID", err);
    if (config->join.n && has_lost_rows && had_others && f.nmembers <= 1)
        return start_with_new_identity(opts, "it has lost its list of members", err);
    if (f.is_incomplete && f.nmembers <= 1)
        return kap_fail(
            err, KAP_ESTATE,
            "%s/catalog.db was damaged and may lack tasks, handlers or users, and there is no other member to ask: "
            "run 'kapacitord restore BACKUP', or 'kapacitord accept-loss' to continue without them",
            opts->data_dir);
    opts->has_lost_identity = has_lost_identity;
    return KAP_OK;
}

enum kap_status kap_cluster_accept_loss(const char *data_dir, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = make_path(data_dir, "catalog.db");
    struct kap_catalog_db *db = NULL;
    struct stat file;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    if (kap_member_file_read(data_dir, arena).nmembers > 1)
        return kap_fail(err, KAP_ESTATE, "%s/members lists other members, from which this one takes lost definitions",
                        data_dir);
    /* Opening the file would hide from the server's next start that it is missing, empty or a backup. */
    if (stat(path, &file) == 0 && file.st_size > 0 && !kap_restore_is_backup(path))
        KAP_TRY(kap_catalog_db_open(data_dir, &db, err));
    const bool is_incomplete = db && kap_catalog_db_is_incomplete(db);
    if (is_incomplete)
        kap_catalog_db_set_incomplete(db, false);
    const enum kap_status st = is_incomplete ? kap_catalog_db_flush(db, err)
                                             : kap_fail(err, KAP_ESTATE, "no start has found a loss in %s", path);
    kap_catalog_db_close(db);
    return st;
}

/* --- Definitions from before the new identity --- */

/* Copies a row of catalog.db.former to memory, if it is a definition that was not deleted. */
static void note_former(void *ctx, const struct kap_catalog_row *row)
{
    struct kap_cluster_former *f = ctx;
    if (row->deleted || row->kind >= KAP_CATALOG_KINDS || row->kind == KAP_CATALOG_MEMBER ||
        row->kind == KAP_CATALOG_KEYRING)
        return;
    KAP_GROW(f->entries, f->cap, f->n + 1);
    f->entries[f->n++] = (struct kap_catalog_entry){ .kind = (enum kap_catalog_kind)row->kind,
                                                     .id = kap_arena_str(f->arena, row->id),
                                                     .blob = kap_arena_str(f->arena, row->blob) };
}

enum kap_status kap_cluster_read_former(struct kap_cluster *c, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = make_path(c->opts.data_dir, "catalog.db.former");
    struct kap_catalog_db *db;
    uint64_t watermark;
    if (access(path, F_OK) != 0)
        return KAP_OK;
    KAP_TRY(kap_catalog_db_open_file(path, &db, err));
    c->former.arena = kap_arena_new();
    const enum kap_status st = kap_catalog_db_load(db, note_former, &c->former, &watermark, err);
    kap_catalog_db_close(db);
    return st;
}

void kap_cluster_forget_former(struct kap_cluster *c)
{
    kap_arena_free(c->former.arena);
    kap_free(c->former.entries);
    c->former = (struct kap_cluster_former){ 0 };
}

void kap_cluster_end_recovery(struct kap_cluster *c)
{
    if (c->is_incomplete)
        kap_catalog_db_set_incomplete(c->db, false);
    c->is_incomplete = false;
    if (!c->former.arena)
        return;
    KAP_AUTO_FREE char *former = make_path(c->opts.data_dir, "catalog.db.former");
    KAP_AUTO_FREE char *kept = make_path(c->opts.data_dir, "catalog.db.before-join");
    if (c->former.n && !kap_cluster_has_definitions(c)) {
        kap_log(KAP_LOG_INFO, "cluster", "no other server has definitions: this one uses its former ones");
        for (const struct kap_catalog_entry *e = c->former.entries; e < c->former.entries + c->former.n; e++)
            kap_catalog_seed(c->catalog, e->kind, e->id, e->blob);
    }
    kap_cluster_forget_former(c);
    (void)rename(former, kept);
}
