/* Implements the operator's commands for the InfluxDB write queues (queues.h). Only the sender thread of an InfluxDB
 * may touch its queues, so each command has a function named ..._on_thread(), which runs there while the caller waits.
 * A "target" of a sender is the queue of one database and retention policy. */
#include "net/influxdb/write_queue/queues.h"

#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "base/encoding/gzip.h"
#include "net/influxdb/write_queue/split_lines.h"
#include "net/influxdb/internal.h"
#include "net/influxdb/write_queue/spool.h"
#include "net/influxdb/write_queue/write_queue.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Runs `fn` on the sender thread of a cluster and waits for it. If the thread does not run, or the configuration
 * changes at this moment, which is rare, it succeeds without calling `fn`. */
static enum kap_status run_on_sender(struct kap_influxdb *db, struct kap_str cluster,
                                     void (*fn)(struct kap_influxdb_sender *s, void *ctx), void *ctx,
                                     struct kap_error *err)
{
    struct kap_influxdb_settings *c = kap_influxdb_find_settings(db, cluster, err);
    if (!c)
        return KAP_ENOTFOUND;
    struct kap_influxdb_sender *s = NULL;
    kap_lock(&db->lock);
    for (size_t i = 0; i < db->n; i++)
        if (db->senders[i]->settings == c)
            s = db->senders[i];
    kap_unlock(&db->lock);
    kap_influxdb_settings_unref(c);
    if (s)
        (void)kap_influxdb_sender_run_job(s, fn, ctx);
    return KAP_OK;
}

/* Runs `fn` on the sender thread of each configured cluster, one after the other. */
static void run_on_all_senders(struct kap_influxdb *db, void (*fn)(struct kap_influxdb_sender *s, void *ctx), void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    kap_lock(&db->lock);
    const size_t n = db->n;
    struct kap_str *names = KAP_ARENA_ARRAY(arena, struct kap_str, n + 1);
    for (size_t i = 0; i < n; i++)
        names[i] = db->senders[i]->settings ? kap_arena_str(arena, kap_str(db->senders[i]->settings->name))
                                            : KAP_STR("");
    kap_unlock(&db->lock);
    for (size_t i = 0; i < n; i++)
        if (names[i].n)
            (void)run_on_sender(db, names[i], fn, ctx, NULL);
}

static bool is_selected(const struct kap_influxdb_queue_filter *c, const struct kap_write_target *p)
{
    return (!c->db.p || kap_str_eq(c->db, kap_sym_str(p->db))) && (!c->rp.p || kap_str_eq(c->rp, kap_sym_str(p->rp)));
}

/* --- Listing --- */

/* The states of the queues, collected from all senders. Their texts are in `arena`. */
struct listing {
    struct kap_arena *arena;
    struct kap_influxdb_queue *v;
    size_t n, cap;
};

static void list_on_thread(struct kap_influxdb_sender *s, void *ctx)
{
    struct listing *l = ctx;
    for (size_t i = 0; i < s->ntargets; i++) {
        const struct kap_write_target *p = s->targets[i];
        struct kap_write_queue_stats st;
        kap_write_queue_stats(p->queue, &st);
        KAP_GROW(l->v, l->cap, l->n + 1);
        l->v[l->n++] = (struct kap_influxdb_queue){ .cluster = kap_arena_str(l->arena, kap_str(s->cluster)),
                                                    .db = kap_sym_str(p->db),
                                                    .rp = kap_sym_str(p->rp),
                                                    .points = st.points,
                                                    .oldest_ns = st.oldest_ns
                                                                     ? kap_steady_wall(&s->db->clock, st.oldest_ns)
                                                                     : 0,
                                                    .memory_bytes = st.memory_bytes,
                                                    .disk_bytes = st.disk_bytes,
                                                    .written = st.written,
                                                    .refused = st.refused,
                                                    .dropped = st.dropped,
                                                    .rejected_on_disk = st.rejected_on_disk,
                                                    .damaged_bytes = st.damaged_bytes,
                                                    .is_lagging = st.is_lagging,
                                                    .needs_operator = st.needs_operator,
                                                    .is_paused = st.is_paused,
                                                    .status = st.status,
                                                    .error = kap_arena_str(l->arena, kap_str(st.error)) };
    }
}

static int compare_queues(const void *a, const void *b)
{
    const struct kap_influxdb_queue *x = a, *y = b;
    int cmp = kap_str_cmp(x->cluster, y->cluster);
    if (cmp == 0)
        cmp = kap_str_cmp(x->db, y->db);
    return cmp ? cmp : kap_str_cmp(x->rp, y->rp);
}

void kap_influxdb_each_queue(struct kap_influxdb *db, void (*fn)(void *ctx, const struct kap_influxdb_queue *q),
                             void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct listing l = { .arena = arena };
    run_on_all_senders(db, list_on_thread, &l);
    if (l.n)
        qsort(l.v, l.n, sizeof *l.v, compare_queues);
    for (size_t i = 0; i < l.n; i++)
        fn(ctx, &l.v[i]);
    kap_free(l.v);
}

bool kap_influxdb_is_reachable(struct kap_influxdb *db, struct kap_str cluster, int64_t timeout_ns)
{
    const struct kap_influxdb_call ping = { .path = "ping", .cancel = &db->is_cancelled, .timeout_ns = timeout_ns };
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, NULL);
    CURL *h = s ? kap_http_take_handle(&db->pool) : NULL;
    struct kap_influxdb_response a = { 0 };
    if (h)
        kap_influxdb_call(h, s, &ping, &a);
    const bool is_reached = a.status != 0;
    kap_influxdb_response_done(&a);
    kap_http_release_handle(&db->pool, h);
    kap_influxdb_settings_unref(s);
    return is_reached;
}

/* --- Retry, pause and drop --- */

/* The arguments and results of one command. Each command uses only some of the fields. */
struct command {
    const struct kap_influxdb_queue_filter *filter;
    /* Whether to drop the rejected points instead of the queued ones, and whether to pause instead of resume. */
    bool refused, paused;
    /* The time before which points are dropped (0 for all), and the resulting number of points. */
    int64_t before_ns, points;
    enum kap_status status;
    struct kap_error *err;
};

static void retry_on_thread(struct kap_influxdb_sender *s, void *ctx)
{
    struct command *d = ctx;
    for (size_t i = 0; i < s->ntargets; i++)
        if (is_selected(d->filter, s->targets[i]))
            d->points += kap_write_queue_retry_rejected(s->targets[i]->queue);
}

enum kap_status kap_influxdb_retry(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c,
                                   int64_t *ret_points, struct kap_error *err)
{
    struct command d = { .filter = c };
    KAP_TRY(run_on_sender(db, c->cluster, retry_on_thread, &d, err));
    *ret_points = d.points;
    return KAP_OK;
}

/* Pauses or resumes all queues of a sender. The file NAME.paused preserves a pause over a restart. */
static void pause_on_thread(struct kap_influxdb_sender *s, void *ctx)
{
    struct command *d = ctx;
    if (s->db->dir) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s.paused", s->db->dir, s->cluster);
        const int fd = d->paused ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
        if (d->paused ? fd < 0 : unlink(path) != 0 && errno != ENOENT)
            d->status = kap_fail(d->err, KAP_EIO, "%s: %s", path, strerror(errno));
        if (fd >= 0)
            close(fd);
    }
    s->is_paused = d->paused;
    for (size_t i = 0; i < s->ntargets; i++)
        kap_write_queue_pause(s->targets[i]->queue, d->paused);
}

enum kap_status kap_influxdb_pause(struct kap_influxdb *db, struct kap_str cluster, bool paused, struct kap_error *err)
{
    struct command d = { .paused = paused, .err = err };
    KAP_TRY(run_on_sender(db, cluster, pause_on_thread, &d, err));
    return d.status;
}

/* Converts a wall-clock time to the steady clock, by which the queues date their points. */
static int64_t convert_to_steady(const struct kap_steady *clock, int64_t wall_ns)
{
    int64_t steady_ns;
    return __builtin_sub_overflow(wall_ns, kap_steady_wall(clock, 0), &steady_ns) ? wall_ns : steady_ns;
}

static void drop_on_thread(struct kap_influxdb_sender *s, void *ctx)
{
    struct command *d = ctx;
    const int64_t before_ns = d->before_ns ? convert_to_steady(&s->db->clock, d->before_ns) : INT64_MAX;
    for (size_t i = 0; i < s->ntargets; i++) {
        struct kap_write_queue *q = s->targets[i]->queue;
        struct kap_write_queue_stats before, after;
        if (!is_selected(d->filter, s->targets[i]))
            continue;
        if (d->refused) {
            d->points += kap_write_queue_drop_rejected(q, before_ns);
            continue;
        }
        kap_write_queue_stats(q, &before);
        if (d->before_ns)
            kap_write_queue_drop_before(q, before_ns, "dropped by an operator");
        while (!d->before_ns && kap_write_queue_drop_segment(q, "dropped by an operator"))
            continue;
        if (!d->before_ns)
            kap_write_queue_drop(q, 0, "dropped by an operator");
        kap_write_queue_stats(q, &after);
        d->points += after.dropped - before.dropped;
    }
}

enum kap_status kap_influxdb_drop(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c, bool refused,
                                  int64_t before_ns, int64_t *ret_points, struct kap_error *err)
{
    struct command d = { .filter = c, .refused = refused, .before_ns = before_ns };
    KAP_TRY(run_on_sender(db, c->cluster, drop_on_thread, &d, err));
    *ret_points = d.points;
    return KAP_OK;
}

/* --- Storing on disk --- */

static void store_on_thread(struct kap_influxdb_sender *s, void *unused)
{
    for (size_t i = 0; i < s->ntargets && !s->is_disk_full; i++)
        (void)kap_write_queue_flush(s->targets[i]->queue);
}

void kap_influxdb_store_queues(struct kap_influxdb *db)
{
    run_on_all_senders(db, store_on_thread, NULL);
}

/* --- Export --- */

struct kap_influxdb_export {
    struct kap_influxdb_queue_filter filter;
    /* Export the rejected points instead of the queued ones. */
    bool refused;
    /* The folders to export. `next_dir` is the index of the next one to open. */
    char **dirs;
    size_t n, cap, next_dir;
    /* The on-disk queue that is being read, or NULL if none is open. */
    struct kap_spool *spool;
    /* Position of the next record in `spool`. */
    struct kap_seglog_position position;
    /* The raw bytes of the current record, and the output that was made from it. */
    struct kap_buf text, lines;
    /* Bytes of `lines` that the caller has read already. */
    size_t read_bytes;
};

/* Stores the selected queues on disk, and collects their folders. Rejected points are in the subfolder "aside". */
static void export_on_thread(struct kap_influxdb_sender *s, void *ctx)
{
    struct kap_influxdb_export *x = ctx;
    for (size_t i = 0; i < s->ntargets; i++) {
        const char *dir = is_selected(&x->filter, s->targets[i]) ? kap_write_queue_flush(s->targets[i]->queue) : NULL;
        if (!dir)
            continue;
        KAP_GROW(x->dirs, x->cap, x->n + 1);
        x->dirs[x->n++] = x->refused ? kap_asprintf("%s/aside", dir) : kap_strdup(dir);
    }
}

enum kap_status kap_influxdb_export_new(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c,
                                        bool refused, struct kap_influxdb_export **ret, struct kap_error *err)
{
    struct kap_influxdb_export *x = KAP_NEW(struct kap_influxdb_export);
    x->filter = *c;
    x->refused = refused;
    const enum kap_status st = run_on_sender(db, c->cluster, export_on_thread, x, err);
    if (st == KAP_OK)
        *ret = x;
    else
        kap_influxdb_export_free(x);
    return st;
}

/* Opens the next readable folder, and outputs the header that `influx -import` needs for it. Returns false if there is
 * none left. */
static bool open_next_folder(struct kap_influxdb_export *x)
{
    kap_spool_close(x->spool);
    x->spool = NULL;
    while (!x->spool && x->next_dir < x->n)
        if (kap_spool_open_read_only(x->dirs[x->next_dir++], &x->spool, NULL) != KAP_OK)
            x->spool = NULL;
    if (!x->spool)
        return false;
    const struct kap_spool_names names = kap_spool_names(x->spool);
    x->position = kap_spool_head(x->spool);
    kap_buf_addf(&x->lines, "# DML\n# CONTEXT-DATABASE: %.*s\n# CONTEXT-RETENTION-POLICY: %.*s\n",
                 KAP_STR_ARG(names.db), KAP_STR_ARG(names.rp));
    return true;
}

/* Refills `lines` with the next record, preceded by the reason of its rejection if it has one, or with the header of
 * the next folder. Returns false at the end. */
static bool load_next_lines(struct kap_influxdb_export *x)
{
    struct kap_spool_record r;
    kap_buf_reset(&x->lines);
    x->read_bytes = 0;
    if (!x->spool || !kap_spool_read(x->spool, &x->position, kap_spool_tail(x->spool), &x->text, &r))
        return open_next_folder(x);
    if (r.note.n) {
        const char *end = memchr(r.note.p, '\n', r.note.n);
        kap_buf_addf(&x->lines, "# %.*s\n", end ? (int)(end - r.note.p) : (int)r.note.n, r.note.p);
    }
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    (void)kap_gunzip(r.gzipped, r.raw_bytes, &stored);
    kap_add_lines_in_ns(&x->lines, kap_buf_str(&stored), r.precision); /* An import file can have only one precision. */
    return true;
}

size_t kap_influxdb_export_read(struct kap_influxdb_export *x, char *to, size_t n)
{
    while (x->read_bytes == x->lines.n)
        if (!load_next_lines(x))
            return 0;
    n = KAP_MIN(n, x->lines.n - x->read_bytes);
    memcpy(to, x->lines.p + x->read_bytes, n);
    x->read_bytes += n;
    return n;
}

void kap_influxdb_export_free(struct kap_influxdb_export *x)
{
    for (size_t i = 0; i < x->n; i++)
        kap_free(x->dirs[i]);
    kap_free(x->dirs);
    kap_spool_close(x->spool);
    kap_buf_done(&x->text);
    kap_buf_done(&x->lines);
    kap_free(x);
}
