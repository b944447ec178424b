/* Makes backups and completes their restore (backup.h). A backup is written to a temporary file, which is unlinked and
 * then streamed to the client. A restore merges the backup's open alerts into alert.db, where the newer state of each
 * alert wins. */
#include "server/backup/backup.h"

#include "alerts/state/table/table.h"
#include "api/v1/resource.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "protocol/catalog/catalog.h"
#include "cluster/alerts/alerts.h"
#include "cluster/alerts/stored_rows.h"
#include "cluster/membership/cluster.h"
#include "cluster/membership/member_file.h"
#include "server/backup/history.h"
#include "storage/alert_db.h"
#include "storage/backup_alerts.h"
#include "storage/backup_audit.h"
#include "storage/damage.h"
#include "storage/catalog_db.h"
#include "storage/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- making a backup --- */

/* Opens the finished backup for reading, and returns its descriptor and size. */
static enum kap_status open_backup(const char *path, int *ret_fd, uint64_t *ret_bytes, struct kap_error *err)
{
    struct stat st;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0) {
        const int error = errno;
        if (fd >= 0)
            close(fd);
        return kap_fail(err, KAP_EIO, "cannot read the copy %s: %s", path, strerror(error));
    }
    *ret_fd = fd;
    *ret_bytes = (uint64_t)st.st_size;
    return KAP_OK;
}

/* An open alert with its state in the format of alert.db. */
struct open_alert {
    struct kap_str topic, id, state;
    struct open_alert *next;
};

/* A list of open alerts, all allocated in `arena`. */
struct open_alerts {
    struct kap_arena *arena;
    struct open_alert *first, **last;
};

/* Appends a row of the alert table to the struct open_alerts in `ctx`. */
static void collect_open_alert(void *ctx, struct kap_row_name row, struct kap_str packed)
{
    struct open_alerts *all = ctx;
    struct open_alert *one = KAP_ARENA_NEW(all->arena, struct open_alert);
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    kap_alerts_wrap_row(packed, &state);
    one->topic = kap_arena_str(all->arena, row.topic);
    one->id = kap_arena_str(all->arena, row.id);
    one->state = kap_arena_str(all->arena, kap_buf_str(&state));
    *all->last = one;
    all->last = &one->next;
}

/* Writes the definitions and the open alerts to a new database at `path`. The alerts are all read at one moment, before
 * the definitions are copied, so that no open alert is missing whose task is in the backup. */
static enum kap_status write_backup(struct kap_cluster *c, struct kap_alerts *a, const char *path,
                                    struct kap_error *err)
{
    struct open_alerts all = { .arena = kap_arena_new() };
    struct kap_backup_alerts *to;
    all.last = &all.first;
    kap_topics_pack_open_rows(kap_alerts_topics(a), collect_open_alert, &all);
    enum kap_status st = kap_cluster_copy_definitions(c, path, err);
    if (st == KAP_OK)
        st = kap_backup_alerts_begin(path, &to, err);
    if (st == KAP_OK) {
        for (const struct open_alert *one = all.first; one; one = one->next)
            kap_backup_alerts_add(to, one->topic, one->id, one->state);
        st = kap_backup_alerts_end(to, err);
    }
    kap_arena_free(all.arena);
    return st;
}

/* Makes a backup in a temporary directory below `parent`, and returns a descriptor of the file, which is already
 * unlinked. Only this user can read the directory, because definitions contain secrets. */
static enum kap_status make_backup_in(const struct kap_api *api, const char *parent, bool needs_history, int *ret_fd,
                                      uint64_t *ret_bytes, struct kap_error *err)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/backup-XXXXXX", parent);
    if (mkdtemp(folder) == NULL)
        return kap_fail(err, KAP_EIO, "cannot make a folder in %s: %s", parent, strerror(errno));
    KAP_AUTO_FREE char *path = kap_asprintf("%s/catalog.db", folder), *journal = kap_asprintf("%s-journal", path);
    enum kap_status st = write_backup(api->cluster, api->alerts, path, err);
    if (st == KAP_OK && kap_audit_journal(api->audit))
        st = kap_backup_audit_write(path, kap_audit_journal(api->audit), err);
    if (st == KAP_OK && kap_backup_add_history(path, api->history, err) != KAP_OK) {
        st = needs_history ? KAP_EIO : KAP_OK;
        if (!needs_history)
            kap_log(KAP_LOG_WARN, "store", "the backup lacks the history of alerts", kap_kv_s("err", err->msg));
    }
    if (st == KAP_OK)
        st = open_backup(path, ret_fd, ret_bytes, err);
    unlink(journal);
    unlink(path);
    rmdir(folder);
    return st;
}

/* Makes a backup in the data directory, or else in the system's temporary directory. The fallback matters because a
 * backup is needed most when the disk of the data directory is full or failing. For the same reason, the backup goes
 * without the history if that fits nowhere. */
static enum kap_status make_backup(const struct kap_api *api, int *ret_fd, uint64_t *ret_bytes, struct kap_error *err)
{
    const char *temporary = getenv("TMPDIR");
    if (make_backup_in(api, api->data_dir, true, ret_fd, ret_bytes, err) == KAP_OK)
        return KAP_OK;
    return make_backup_in(api, temporary && *temporary ? temporary : "/tmp", false, ret_fd, ret_bytes, err);
}

/* --- restoring a backup --- */

/* The state while the backup's open alerts are merged into alert.db. */
struct alert_restore {
    const char *data_dir;
    /* alert.db, or NULL until the first alert of the backup has been read. */
    struct kap_alert_db *db;
    /* The alerts that alert.db already has. Maps the key of make_key() to a struct kap_row_times. */
    struct kap_map *existing;
    /* alert.db has all changes of the backup's alerts up to this time. If it lacks an alert that last changed before
     * then, the alert has ended and was deleted. The value is INT64_MIN if the backup is from another cluster, or if
     * alert.db has lost rows. */
    int64_t complete_until_ns;
    /* Number of alerts that were restored. */
    size_t n;
    /* The result of opening alert.db, with details in `err`. */
    enum kap_status status;
    struct kap_error *err;
};

/* Appends the map key of an alert: its topic, a zero byte and its event ID. */
static void make_key(struct kap_buf *key, struct kap_str topic, struct kap_str id)
{
    kap_buf_add(key, topic);
    kap_buf_addc(key, '\0');
    kap_buf_add(key, id);
}

/* Ignores a pending event of alert.db. Only the states of alerts matter here. */
static void ignore_event(void *ctx, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                         const struct kap_str *handlers, size_t nhandlers)
{
}

/* Records the times of an alert that alert.db already has. */
static void note_existing_alert(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp,
                                struct kap_str state)
{
    struct alert_restore *t = ctx;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_row_times times;
    if (!kap_packed_row_read_times(kap_alerts_unwrap_row(state), &times))
        return;
    make_key(&key, topic, id);
    struct kap_row_times *at = KAP_NEW(struct kap_row_times);
    *at = times;
    kap_free(kap_map_put(t->existing, kap_buf_str(&key), at));
}

/* Opens alert.db, and loads the times of its alerts into `existing`. */
static enum kap_status open_alert_db(struct alert_restore *t)
{
    const struct kap_alert_db_loader loader = {
        .event = ignore_event, .state = note_existing_alert, .apply_update = kap_stored_rows_apply_update, .ctx = t
    };
    const unsigned damaged = kap_damage_count();
    KAP_TRY(kap_alert_db_open(t->data_dir, &t->db, t->err));
    if (kap_damage_count() != damaged)
        t->complete_until_ns = INT64_MIN;
    return kap_alert_db_load(t->db, &loader, t->err);
}

/* Writes one alert of the backup to alert.db, unless that has a state which is at least as new, or the alert has ended
 * since. */
static void restore_alert(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str state)
{
    struct alert_restore *t = ctx;
    struct kap_row_times times;
    if (t->status == KAP_OK && !t->db)
        t->status = open_alert_db(t);
    if (t->status != KAP_OK || !kap_packed_row_read_times(kap_alerts_unwrap_row(state), &times))
        return;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    make_key(&key, topic, id);
    const struct kap_row_times *existing = kap_map_get(t->existing, kap_buf_str(&key));
    if (existing ? existing->event_ns >= times.event_ns || existing->changed_ns >= times.changed_ns
                 : times.changed_ns <= t->complete_until_ns)
        return;
    /* INT64_MAX places the alert in the replicated log after everything that this server knows, so it is sent to the
     * other members. */
    kap_alert_db_put_state(t->db, topic, id, INT64_MAX, state);
    t->n++;
}

static void free_existing(struct kap_map *existing)
{
    size_t i = 0;
    void *at;
    while (kap_map_next(existing, &i, NULL, &at))
        kap_free(at);
    kap_map_free(existing);
}

/* Returns the latest modification time of alert.db and its side files, or INT64_MIN if there is no alert.db. */
static int64_t find_latest_write(const char *data_dir)
{
    static const char *const files[] = { "alert.db", "alert.db-wal", "alert.db-redo0", "alert.db-redo1" };
    int64_t latest_ns = INT64_MIN;
    for (size_t i = 0; i < KAP_COUNT(files); i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", data_dir, files[i]);
        struct stat st;
        if (stat(path, &st) != 0)
            break;
        latest_ns = KAP_MAX(latest_ns, st.st_mtim.tv_sec * KAP_S + st.st_mtim.tv_nsec);
    }
    return latest_ns;
}

/* Merges the backup's open alerts into alert.db. `is_own` says that the backup is from this server or its cluster. */
static enum kap_status restore_alerts(const char *data_dir, bool is_own, struct kap_error *err)
{
    struct alert_restore t = { .data_dir = data_dir,
                               .existing = kap_map_new(),
                               .complete_until_ns = is_own ? find_latest_write(data_dir) : INT64_MIN,
                               .err = err };
    enum kap_status st = kap_backup_alerts_read(data_dir, restore_alert, &t, err);
    if (st == KAP_OK)
        st = t.status;
    if (st == KAP_OK && t.db)
        st = kap_alert_db_flush(t.db, err);
    kap_alert_db_close(t.db);
    free_existing(t.existing);
    if (st == KAP_OK && t.n)
        kap_log(KAP_LOG_INFO, "store", "the backup's open alerts are taken up", kap_kv_i("alerts", (int64_t)t.n));
    return st;
}

/* Returns true if the backup at the path `catalog` lists this server, or a present or former member of its cluster. */
static bool is_own_backup(const char *catalog, const char *server_id, const struct kap_member_file *present)
{
    bool is_own = kap_restore_has_entry(catalog, KAP_CATALOG_MEMBER, server_id);
    for (size_t i = 0; i < present->nrows && !is_own; i++)
        is_own = kap_restore_has_entry(catalog, KAP_CATALOG_MEMBER, present->rows[i].id.p);
    return is_own;
}

bool kap_backup_is_own(const char *backup, const char *data_dir, const char *server_id)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_member_file present = kap_member_file_read(data_dir, arena);
    return is_own_backup(backup, server_id, &present);
}

/* Deletes the members and gossip keys of the backup, because members that have changed since would split the
 * cluster. */
static enum kap_status delete_membership(const char *catalog, bool is_own, const struct kap_member_file *present,
                                         struct kap_error *err)
{
    const bool has_others = present->nmembers > 1;
    if (is_own && present->nmembers == 0)
        return KAP_OK; /* The server has lost the file "members", so only the backup knows its cluster. */
    /* Version 0 of that file has no gossip keys. */
    if (!is_own || !has_others || present->nrows > present->nmembers)
        KAP_TRY(kap_restore_delete_kind(catalog, KAP_CATALOG_KEYRING, false, err));
    /* If this server joins the backup's cluster, it must not bring back what was deleted there, such as a silence. */
    if (!is_own && !has_others)
        KAP_TRY(kap_catalog_db_mark_restored(catalog, KAP_CATALOG_MEMBER, err));
    /* With the watermark of another cluster, the members would take the backup's definitions for deleted ones. */
    return kap_restore_delete_kind(catalog, KAP_CATALOG_MEMBER, has_others && !is_own, err);
}

/* Copies the audit records of the backup at the path `catalog` into this server's audit, and records the restore
 * there. */
static enum kap_status restore_audit(const struct kap_backup_restore_options *r, const char *catalog,
                                     struct kap_error *err)
{
    struct kap_audit *audit = kap_audit_new(&(struct kap_audit_options){
        .data_dir = r->data_dir, .server_id = r->server_id, .config = r->config, .clock = &kap_clock_system });
    const enum kap_status st = kap_audit_journal(audit)
                                   ? kap_backup_audit_restore(catalog, kap_audit_journal(audit), err)
                                   : KAP_OK;
    if (st == KAP_OK)
        kap_audit_note(audit, "storage", "backup", "restored");
    kap_audit_free(audit);
    return st;
}

enum kap_status kap_backup_finish_restore(const struct kap_backup_restore_options *r, struct kap_error *err)
{
    KAP_AUTO_FREE char *catalog = kap_asprintf("%s/catalog.db", r->data_dir);
    if (!kap_restore_is_backup(catalog))
        return KAP_OK;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_member_file present = kap_member_file_read(r->data_dir, arena);
    const bool is_own = is_own_backup(catalog, r->server_id, &present);
    if (r->restores_alerts)
        KAP_TRY(restore_alerts(r->data_dir, is_own, err));
    kap_backup_alerts_drop(r->data_dir);
    kap_backup_restore_history(catalog, r);
    KAP_TRY(restore_audit(r, catalog, err));
    return delete_membership(catalog, is_own, &present, err);
}

/* --- the route --- */

/* A backup file that is being streamed to a client. */
struct download {
    int fd;
};

static int64_t read_download(void *ctx, uint64_t offset, char *buf, size_t n)
{
    const struct download *c = ctx;
    const ssize_t got = pread(c->fd, buf, n, (off_t)offset);
    return got > 0 ? got : -1;
}

static void free_download(void *ctx)
{
    struct download *c = ctx;
    close(c->fd);
    kap_free(c);
}

/* Handles GET /storage/backup. */
static void send_backup(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    uint64_t size;
    int fd;
    const enum kap_status st = make_backup(api, &fd, &size, &err);
    if (st != KAP_OK) {
        kap_reply_failure(rq, st, &err);
        return;
    }
    struct download *c = KAP_NEW(struct download);
    c->fd = fd;
    kap_reply_stream(rq, 200,
                     &(struct kap_stream){ .ctx = c,
                                           .size = size,
                                           .content_type = "application/octet-stream",
                                           .file_name = "catalog.db",
                                           .read = read_download,
                                           .done = free_download });
}

const struct kap_route kap_routes_backup[] = {
    { "GET", "/storage/backup", send_backup, KAP_FOR_BACKUPS | KAP_ROUTE_NO_GZIP | KAP_ROUTE_WAITS, 0, .audit = "" },
    { 0 },
};
