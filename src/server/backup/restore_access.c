/* Implements restore_access.h. The access is in the catalog's entries of the kind KAP_CATALOG_USER. To keep it, those
 * entries are copied into the backup with their stamps and tombstones. So the members of a cluster, each of which keeps
 * its own copy, merge them as they would have without the restore. */
#include "server/backup/restore_access.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "config/definitions/access_changes.h"
#include "config/definitions/definitions.h"
#include "config/definitions/sources.h"
#include "config/definitions/tokens.h"
#include "protocol/catalog/catalog.h"
#include "server/backup/backup.h"
#include "server/backup/restore_losses.h"
#include "storage/catalog_db.h"
#include "storage/restore.h"

#include <stdlib.h>
#include <unistd.h>

/* Copies of the entries of one kind in a catalog, including tombstones. */
struct rows {
    struct kap_arena *arena;
    struct kap_catalog_row *v;
    size_t n, cap;
};

/* The context of prepare_backup(). */
struct preparation {
    struct kap_restore_run *run;
    /* `present` is the path of the catalog with the present access. */
    const char *data_dir, *server_id, *present;
};

static void add_row(void *ctx, const struct kap_catalog_row *row)
{
    struct rows *all = ctx;
    KAP_GROW(all->v, all->cap, all->n + 1);
    struct kap_catalog_row *copy = &all->v[all->n++];
    *copy = *row;
    copy->id = kap_arena_str(all->arena, row->id);
    copy->blob = kap_arena_str(all->arena, row->blob);
    copy->origin = kap_arena_str(all->arena, row->origin);
}

/* --- Keeping the access --- */

/* The notes about the files of definitions are stored among the users, but return with their definitions. */
static bool is_access(const struct kap_catalog_row *row)
{
    return !kap_str_has_prefix(row->id, KAP_STR(KAP_SOURCE_ENTRY_PREFIX));
}

static void add_access_row(void *ctx, const struct kap_catalog_row *row)
{
    if (is_access(row))
        add_row(ctx, row);
}

/* The user `anonymous` has no secret, and a server may have created it by itself. */
static bool has_secret(const struct kap_catalog_row *row)
{
    return !row->deleted && !kap_str_is(row->id, KAP_ANONYMOUS);
}

/* Returns whether one of the rows is a user or a token. */
static bool has_logins(const struct rows *all)
{
    struct kap_token token;
    for (size_t i = 0; i < all->n; i++)
        if (has_secret(&all->v[i]) &&
            (kap_user_name_valid(all->v[i].id) || kap_token_decode(all->v[i].blob, all->arena, &token)))
            return true;
    return false;
}

/* Returns whether the two catalogs have an equal password hash or token, so that one descends from the other. That is
 * the case on new machines after their first restore. `present` maps IDs to rows. */
static bool shares_secret(const struct kap_map *present, const struct rows *backup)
{
    for (size_t i = 0; i < backup->n; i++) {
        const struct kap_catalog_row *old = &backup->v[i], *row = kap_map_get(present, old->id);
        if (row && has_secret(row) && !old->deleted && kap_str_eq(row->blob, old->blob))
            return true;
    }
    return false;
}

/* Replaces the access in `copy` by the rows in `merged`, to which it adds the rows that stay.
 *
 * A new machine may already have its first admin when the backup of the lost one is restored there. Nothing of that
 * backup can have been revoked in such a folder, and its senders must get in, so its access is added. */
static enum kap_status keep_access(const struct preparation *p, const char *copy, struct rows *merged,
                                   struct kap_error *err)
{
    struct rows backup = { .arena = merged->arena };
    struct kap_map *present = kap_map_new();
    for (size_t i = 0; i < merged->n; i++)
        (void)kap_map_put(present, merged->v[i].id, &merged->v[i]);
    enum kap_status st = kap_catalog_db_read_kind(copy, KAP_CATALOG_USER, add_row, &backup, err);
    const bool is_foreign = !kap_backup_is_own(copy, p->data_dir, p->server_id) && !shares_secret(present, &backup);
    for (size_t i = 0; i < backup.n; i++)
        if (!is_access(&backup.v[i]) || (is_foreign && !kap_map_get(present, backup.v[i].id)))
            add_row(merged, &backup.v[i]);
    if (st == KAP_OK)
        st = kap_catalog_db_replace_kind(copy, KAP_CATALOG_USER, merged->v, merged->n, err);
    kap_buf_addf(&p->run->report, "The users, tokens and keys of links are kept from %s.%s\n", p->present,
                 is_foreign ? " The backup is of another cluster, so its own are added." : "");
    kap_map_free(present);
    kap_free(backup.v);
    return st == KAP_OK ? KAP_OK : kap_wrap(err, "nothing is restored, because the present access cannot be kept");
}

/* --- Reporting the changes --- */

/* The users of a catalog, loaded as the server would load them. */
struct loaded_users {
    struct kap_definitions *definitions;
    struct kap_users *users;
};

static void load_user_row(void *definitions, const struct kap_catalog_row *row)
{
    struct kap_error ignored;
    if (!row->deleted)
        (void)kap_definitions_put(definitions, KAP_DEFINITION_USER, row->id, row->blob, &ignored);
}

/* Loads the users of the catalog at `path`, or none if it does not exist. Call unload_users() also after a failure. */
static enum kap_status load_users(const char *path, struct loaded_users *ret, struct kap_error *err)
{
    ret->definitions = kap_definitions_memory_new();
    KAP_TRY(kap_users_new(ret->definitions, 0, &ret->users, err));
    return access(path, F_OK) == 0
               ? kap_catalog_db_read_kind(path, KAP_CATALOG_USER, load_user_row, ret->definitions, err)
               : KAP_OK;
}

static void unload_users(struct loaded_users *l)
{
    kap_users_free(l->users);
    if (l->definitions)
        kap_definitions_memory_free(l->definitions);
}

/* The links that a person was sent work only while that person exists. Appends a line with `verb` for each person who
 * is in the catalog at `path`, but not in the one at `other`. */
static void report_people(const char *path, const char *other, const char *verb, struct kap_buf *out)
{
    const struct kap_str prefix = KAP_STR("person/");
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct rows all = { .arena = arena };
    struct kap_error ignored;
    (void)kap_catalog_db_read_kind(path, KAP_CATALOG_ON_CALL, add_row, &all, &ignored);
    for (size_t i = 0; i < all.n; i++)
        if (!all.v[i].deleted && kap_str_has_prefix(all.v[i].id, prefix) &&
            !kap_restore_has_entry(other, KAP_CATALOG_ON_CALL, all.v[i].id.p))
            kap_buf_addf(out, "%s the links that were sent to the person %s\n", verb, all.v[i].id.p + prefix.n);
    kap_free(all.v);
}

/* Appends how the access in `copy` differs from that in `present`. A damaged catalog is a common reason for a restore,
 * so it only prevents the comparison. */
static void report_changes(const char *present, const char *copy, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf changes = { 0 };
    struct loaded_users before = { 0 }, after = { 0 };
    struct kap_error err;
    if (load_users(present, &before, &err) == KAP_OK && load_users(copy, &after, &err) == KAP_OK) {
        kap_access_describe_changes(before.users, after.users, kap_clock_wall(&kap_clock_system), &changes);
        report_people(copy, present, "lets in", &changes);
        report_people(present, copy, "locks out", &changes);
        kap_buf_addf(out, "The restore %s\n%s", changes.n ? "changes who has access. It" : "changes nobody's access.",
                     kap_buf_str(&changes).p);
    } else {
        kap_buf_addf(out, "The changes of users, tokens and links are unknown: %s\n", err.msg);
    }
    unload_users(&before);
    unload_users(&after);
}

/* --- The restore --- */

/* Keeps the present access, unless it is damaged or has no logins. */
static enum kap_status prepare_backup(void *ctx, const char *copy, struct kap_error *err)
{
    const struct preparation *p = ctx;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct rows present = { .arena = arena };
    struct kap_error ignored;
    enum kap_status st = KAP_OK;
    if (kap_catalog_db_read_kind(p->present, KAP_CATALOG_USER, add_access_row, &present, &ignored) == KAP_OK &&
        has_logins(&present))
        st = keep_access(p, copy, &present, err);
    else
        kap_buf_adds(&p->run->report,
                     "The folder has no intact users, so those of the backup return, with its tokens.\n");
    kap_free(present.v);
    KAP_TRY(st);
    report_changes(p->present, copy, &p->run->report);
    kap_restore_report_losses(p->present, copy, &p->run->report);
    return KAP_OK;
}

enum kap_status kap_backup_restore(const char *data_dir, const char *server_id, struct kap_restore_run *run,
                                   struct kap_error *err)
{
    KAP_AUTO_FREE char *absolute = realpath(data_dir, NULL);
    KAP_AUTO_FREE char *present = kap_restore_find_present(absolute ? absolute : data_dir);
    struct preparation p = { run, data_dir, server_id, present };
    kap_buf_addf(&run->report, "The data folder is %s.\n", absolute ? absolute : data_dir);
    return kap_restore(data_dir, run->backup, &(struct kap_restore_hook){ prepare_backup, &p }, &run->has_kept_catalog,
                       err);
}
