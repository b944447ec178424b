/* The state "removed" of a server that an operator has removed from its cluster. Its alerts, pings and clients belong
 * to that cluster, so it must not act on them: it is not ready, refuses writes and posts, and sends nothing.
 *
 * The state ends when the server has joined a cluster again, or when an operator puts it to work by defining or
 * enabling something on it. The file DATA_DIR/removed keeps the state over a restart. After an operator has put the
 * server to work, the file records that instead, because the servers of [cluster] join keep reporting the removal.
 *
 * cluster_impl.h and cluster.h document the exported functions. Only kap_cluster_is_removed() may be called on another
 * thread than the control loop. */
#include "cluster/membership/cluster_impl.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"

#include <unistd.h>

/* The contents of the file. Any other text counts as REMOVED_TEXT. */
#define REMOVED_TEXT "removed\n"
#define REUSED_TEXT "reused\n"
enum { FILE_BYTES_MAX = 100 };

static char *make_file_path(const struct kap_cluster *c)
{
    return kap_asprintf("%s/" KAP_REMOVAL_FILE, c->opts.data_dir);
}

static void set_removal(struct kap_cluster *c, enum kap_cluster_removal removal)
{
    KAP_AUTO_FREE char *path = make_file_path(c);
    struct kap_error err;
    c->removal = removal;
    if (removal == KAP_REMOVAL_NONE)
        (void)unlink(path);
    else if (kap_file_replace(path, kap_str(removal == KAP_REMOVAL_REUSED ? REUSED_TEXT : REMOVED_TEXT), &err) !=
             KAP_OK)
        kap_log(KAP_LOG_ERROR, "cluster", "the file that records this server's removal could not be written",
                kap_kv_s("err", err.msg));
    kap_cluster_schedule_update(c);
}

/* A server that is listed with others has stopped while it was being added again, or has been restored from a backup.
 */
void kap_cluster_load_removal(struct kap_cluster *c)
{
    KAP_AUTO_FREE char *path = make_file_path(c);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (kap_data_read_file(path, FILE_BYTES_MAX, &text, NULL) == KAP_ENOTFOUND)
        return;
    if (kap_members_count(c->members) > 1) {
        (void)unlink(path);
        return;
    }
    c->removal = kap_str_is(kap_buf_str(&text), REUSED_TEXT) ? KAP_REMOVAL_REUSED : KAP_REMOVAL_REMOVED;
    /* The server may have stopped before it had disabled all its tasks. */
    c->is_disabling_tasks = c->removed_dirty = c->removal == KAP_REMOVAL_REMOVED;
}

void kap_cluster_begin_removal(struct kap_cluster *c)
{
    set_removal(c, KAP_REMOVAL_REMOVED);
}

/* The data directory of a removed server may lack the file that records the removal. */
void kap_cluster_adopt_reported_removal(struct kap_cluster *c)
{
    if (c->removal == KAP_REMOVAL_NONE && kap_members_is_reported_removed(c->members))
        kap_cluster_begin_removal(c);
}

bool kap_cluster_is_removed(const struct kap_cluster *c)
{
    return c->removal == KAP_REMOVAL_REMOVED;
}

void kap_cluster_note_joined(struct kap_cluster *c)
{
    if (c->removal != KAP_REMOVAL_NONE && kap_members_count(c->members) > 1)
        set_removal(c, KAP_REMOVAL_NONE);
}

/* Returns whether a change of a definition puts the server to work. The server also writes users, silences and
 * retirements by itself, and disables its own tasks after the removal. */
static bool is_new_work(const struct kap_cluster *c, const struct kap_catalog_entry *e)
{
    if (e->deleted || e->kind == KAP_CATALOG_USER || e->kind == KAP_CATALOG_SILENCE ||
        e->kind == KAP_CATALOG_RETIREMENT)
        return false;
    return e->kind != KAP_CATALOG_TASK || !c->is_disabling_tasks || kap_cluster_is_task_enabled(e->blob);
}

void kap_cluster_note_own_definition(struct kap_cluster *c, const struct kap_catalog_entry *e)
{
    if (!kap_cluster_is_removed(c) || kap_members_count(c->members) > 1 || !is_new_work(c, e))
        return;
    kap_log(KAP_LOG_INFO, "cluster", "this removed server is put to work, and forgets the alerts of its former cluster",
            kap_kv_s("kind", kap_catalog_kind_name(e->kind)), kap_kv_n("id", e->id));
    c->io.reused(c->io.ctx);
    set_removal(c, KAP_REMOVAL_REUSED);
}
