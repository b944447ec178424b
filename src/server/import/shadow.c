/* Separates a server in shadow mode from the server whose data it has copied (shadow.h). It gets new IDs, and loses the
 * member key and the list of members, so that it cannot act as a member of the original cluster. */
#include "server/import/shadow.h"

#include "base/daemon/shadow.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "protocol/catalog/catalog.h"
#include "storage/catalog_db.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define MARKER_FILE "shadow.id"

static bool has_file(const char *dir, const char *name)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

/* Removes the marker file, if there is one, and warns that the server sends notifications from now on. */
static void remove_marker(const char *data_dir)
{
    KAP_AUTO_FREE char *mark = kap_asprintf("%s/" MARKER_FILE, data_dir);
    if (unlink(mark) == 0)
        kap_log(KAP_LOG_WARN, "run", "this server ran in shadow mode until now: from now on it sends notifications",
                kap_kv_s("data_dir", data_dir));
}

enum kap_status kap_shadow_check_folder(const char *data_dir, struct kap_identity *id, struct kap_error *err)
{
    kap_uuid marked_id = "";
    if (!kap_is_shadow()) {
        remove_marker(data_dir);
        return KAP_OK;
    }
    kap_log(KAP_LOG_WARN, "run",
            "this server runs in shadow mode: it sends no notifications and writes nothing outside "
            "its data folder");
    if (kap_identity_read(data_dir, MARKER_FILE, marked_id, NULL) == KAP_OK && strcmp(marked_id, id->server_id) == 0)
        return KAP_OK;
    if (!has_file(data_dir, MARKER_FILE) && has_file(data_dir, "alert.db"))
        return kap_fail(err, KAP_ESTATE,
                        "data_dir %s is that of a server that does not run in shadow mode: set another one. If this is "
                        "a copy, create the file %s/" MARKER_FILE,
                        data_dir, data_dir);
    KAP_AUTO_FREE char *key = kap_asprintf("%s/member.key", data_dir);
    if (unlink(key) != 0 && errno != ENOENT)
        return kap_fail(err, KAP_EIO, "cannot remove %s: %s", key, strerror(errno));
    return kap_identity_renew(data_dir, MARKER_FILE, id, err);
}

/* The context while the IDs of all members except `self` are collected from the catalog. */
struct other_members {
    struct kap_catalog_db *db;
    const struct kap_identity *self;
    size_t n;
    kap_uuid *ids;
    size_t cap;
};

/* Adds the ID of a catalog row to the list if the row describes another member. */
static void collect_other_member(void *ctx, const struct kap_catalog_row *row)
{
    struct other_members *m = ctx;
    if (row->kind != KAP_CATALOG_MEMBER || !kap_uuid_valid(row->id) || kap_str_is(row->id, m->self->server_id))
        return;
    KAP_GROW(m->ids, m->cap, m->n + 1);
    snprintf(m->ids[m->n++], sizeof *m->ids, "%.*s", KAP_STR_ARG(row->id));
}

enum kap_status kap_shadow_forget_members(const char *data_dir, const struct kap_identity *id, struct kap_error *err)
{
    struct other_members m = { .self = id };
    uint64_t watermark;
    if (!kap_is_shadow())
        return KAP_OK;
    KAP_TRY(kap_catalog_db_open(data_dir, &m.db, err));
    enum kap_status st = kap_catalog_db_load(m.db, collect_other_member, &m, &watermark, err);
    for (size_t i = 0; i < m.n; i++)
        kap_catalog_db_forget(m.db, KAP_CATALOG_MEMBER, kap_str(m.ids[i]));
    if (st == KAP_OK && m.n)
        st = kap_catalog_db_flush(m.db, err);
    kap_catalog_db_close(m.db);
    kap_free(m.ids);
    return st;
}
