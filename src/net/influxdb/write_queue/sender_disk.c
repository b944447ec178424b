/* Manages the files of a sender, which is the thread that writes to one InfluxDB (sender.c). A sender has one "target",
 * a write queue, for each database and retention policy. All of this file runs on the sender thread.
 *
 * internal.h declares the exported functions. kap_influxdb_add_target() creates a target, and
 * kap_influxdb_attach_spool() gives it its folder. kap_influxdb_load_queues() creates the targets that an earlier
 * process left on disk. kap_influxdb_tick_queues() stores waiting points, and enforces the limits on size and age.
 *
 * Each queue has the folder DIR/NAME-HASH, where NAME is the name of the InfluxDB and HASH that of the database and
 * retention policy. The folder contains a "spool", a log of segment files (spool.h). The file DIR/NAME.paused says that
 * an operator has paused the sender. */
#include "net/influxdb/internal.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "net/influxdb/write_queue/write_queue.h"

#include <dirent.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Interval at which the limits are checked. */
#define CHECK_NS INT64_C(1000000000)
/* Interval at which the steady clock is saved. That clock measures the age of queued points across restarts. */
#define SAVE_CLOCK_NS (60 * INT64_C(1000000000))
#define SEGMENT_BYTES (16u << 20)
#define SEGMENT_MIN_BYTES (64u << 10)
/* Length of HASH, and the number of segments into which the size limit is divided. */
enum { HASH_DIGITS = 16, SEGMENTS_PER_LIMIT = 16 };

/* Returns the size of a segment. It is a small share of the size limit, because space is freed by whole segments. */
static size_t segment_bytes(const struct kap_influxdb_sender *s)
{
    const uint64_t max = s->queue_options.max_bytes ? s->queue_options.max_bytes / SEGMENTS_PER_LIMIT : SEGMENT_BYTES;
    return (size_t)KAP_MIN(KAP_MAX(max, (uint64_t)SEGMENT_MIN_BYTES), (uint64_t)SEGMENT_BYTES);
}

/* Returns the path of a queue's folder. The caller frees it. */
static char *make_queue_path(const struct kap_influxdb_sender *s, const struct kap_sym *db, const struct kap_sym *rp)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_add(&key, kap_sym_str(db));
    kap_buf_addc(&key, '\0');
    kap_buf_add(&key, kap_sym_str(rp));
    return kap_asprintf("%s/%s-%016llx", s->db->dir, s->cluster, (unsigned long long)kap_str_hash(kap_buf_str(&key)));
}

/* Passes a finished write to the client's callback. It looks the callback up each time, because the queues found on
 * disk exist before kap_influxdb_on_write_end() is called. */
static void report_end(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns)
{
    const struct kap_influxdb *db = ctx;
    if (db->on_write_end)
        db->on_write_end(db->on_write_end_ctx, w, ready_ns);
}

struct kap_write_target *kap_influxdb_add_target(struct kap_influxdb_sender *s, const struct kap_sym *db,
                                                 const struct kap_sym *rp)
{
    struct kap_write_target *p = KAP_NEW(struct kap_write_target);
    p->db = db;
    p->rp = rp;
    p->queue = kap_write_queue_new(kap_str(s->cluster), db, rp);
    kap_write_queue_on_end(p->queue, report_end, s->db);
    p->handle = curl_easy_init();
    kap_write_queue_pause(p->queue, s->is_paused);
    KAP_GROW(s->targets, s->cap_targets, s->ntargets + 1);
    return s->targets[s->ntargets++] = p;
}

/* Opens the spool in a queue's folder, and sets `*ret` to NULL if there is none. Returns false if the folder must be
 * left alone, because it is unreadable or of a later version. */
static bool open_folder(const char *dir, size_t max_segment_bytes, const struct kap_spool_names *names,
                        struct kap_spool **ret)
{
    struct kap_error err;
    *ret = NULL;
    const enum kap_status st = kap_spool_open(dir, max_segment_bytes, names, ret, &err);
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        kap_log(KAP_LOG_ERROR, "influxdb", "cannot read the queue of points for InfluxDB", kap_kv_s("err", err.msg));
    return st == KAP_OK || st == KAP_ENOTFOUND;
}

void kap_influxdb_attach_spool(struct kap_influxdb_sender *s, struct kap_write_target *p)
{
    struct kap_spool *spool;
    if (!s->db->dir || !s->queue_options.on_disk)
        return;
    KAP_AUTO_FREE char *dir = make_queue_path(s, p->db, p->rp);
    const struct kap_spool_folder folder = { dir, segment_bytes(s) };
    const struct kap_spool_names names = { kap_str(s->cluster), kap_sym_str(p->db), kap_sym_str(p->rp) };
    if (open_folder(dir, folder.segment_bytes, &names, &spool))
        kap_write_queue_attach_spool(p->queue, &folder, spool);
}

/* Returns true if a file name has the form NAME-HASH with the name of this sender's InfluxDB. */
static bool is_own_queue_folder(const struct kap_influxdb_sender *s, const char *name)
{
    const size_t n = strlen(s->cluster);
    return strlen(name) == n + 1 + HASH_DIGITS && strncmp(name, s->cluster, n) == 0 && name[n] == '-';
}

void kap_influxdb_load_queues(struct kap_influxdb_sender *s)
{
    if (!s->db->dir)
        return;
    KAP_AUTO_FREE char *paused = kap_asprintf("%s/%s.paused", s->db->dir, s->cluster);
    s->is_paused = access(paused, F_OK) == 0;
    DIR *d = opendir(s->db->dir);
    int64_t points = 0;
    for (const struct dirent *e; d && (e = readdir(d));) {
        struct kap_spool *spool;
        if (!is_own_queue_folder(s, e->d_name))
            continue;
        KAP_AUTO_FREE char *dir = kap_asprintf("%s/%s", s->db->dir, e->d_name);
        const struct kap_spool_folder folder = { dir, segment_bytes(s) };
        if (!open_folder(dir, folder.segment_bytes, NULL, &spool) || !spool)
            continue;
        const struct kap_spool_names names = kap_spool_names(spool);
        struct kap_write_queue_stats st;
        struct kap_write_target *p = kap_influxdb_add_target(s, kap_sym(names.db), kap_sym(names.rp));
        kap_write_queue_attach_spool(p->queue, &folder, spool);
        kap_write_queue_stats(p->queue, &st);
        points += st.points;
    }
    if (d)
        closedir(d);
    if (points)
        kap_log(KAP_LOG_INFO, "influxdb", "found queued points for InfluxDB on disk", kap_kv_s("cluster", s->cluster),
                kap_kv_i("points", points));
}

/* --- Limits --- */

/* Whether there is space, the queues exceed queue-max-size, or the file system has less than min-free left. */
enum disk_state { DISK_HAS_SPACE, OVER_LIMIT, DISK_IS_SHORT };

/* Returns the state of the disk. Also finds the queue that uses the most disk space (NULL if none uses any), and the
 * bytes that all queues have in memory. */
static enum disk_state measure_disk(const struct kap_influxdb_sender *s, struct kap_write_queue **ret_largest,
                                    size_t *ret_memory)
{
    uint64_t sum = 0, most = 0;
    struct statvfs fs;
    *ret_memory = 0;
    *ret_largest = NULL;
    for (size_t i = 0; i < s->ntargets; i++) {
        struct kap_write_queue_stats st;
        kap_write_queue_stats(s->targets[i]->queue, &st);
        sum += st.disk_bytes;
        *ret_memory += st.memory_bytes;
        if (st.disk_bytes > most) {
            most = st.disk_bytes;
            *ret_largest = s->targets[i]->queue;
        }
    }
    if (s->queue_options.max_bytes && sum > s->queue_options.max_bytes)
        return OVER_LIMIT;
    const bool is_short = statvfs(s->db->dir, &fs) == 0 && fs.f_bavail * fs.f_frsize < s->db->min_free_bytes;
    return is_short ? DISK_IS_SHORT : DISK_HAS_SPACE;
}

/* Drops expired points, enforces the size limit, and sets `is_disk_full`. While InfluxDB accepts data, nothing is
 * dropped for space, since the writers are slowed down instead. Otherwise the oldest points of the largest queue are
 * dropped. If other programs have filled the disk, points are dropped only when newer ones in memory need the space. */
static void enforce_disk_limits(struct kap_influxdb_sender *s, bool is_accepting)
{
    struct kap_write_queue *largest;
    enum disk_state state;
    size_t memory;
    if (s->queue_options.max_age_ns > 0)
        for (size_t i = 0; i < s->ntargets; i++)
            (void)kap_write_queue_expire(s->targets[i]->queue,
                                         kap_steady_now(&s->db->clock) - s->queue_options.max_age_ns,
                                         "they have waited for longer than queue-max-age");
    while ((state = measure_disk(s, &largest, &memory)) == OVER_LIMIT && !is_accepting)
        if (!largest || !kap_write_queue_drop_segment(largest, "more than queue-max-size waits"))
            break;
    s->is_disk_full = state != DISK_HAS_SPACE;
    if (state == DISK_IS_SHORT && !is_accepting && largest && memory > KAP_INFLUXDB_QUEUE_BYTES / 2)
        s->is_disk_full = !kap_write_queue_drop_segment(largest, "the disk has less room than min-free");
}

/* Saves the steady clock once a minute, from whichever sender gets here first. After a reboot, queued points age by the
 * wall-clock time that has passed since it was saved. */
static void save_clock(struct kap_influxdb *db, int64_t now_ns)
{
    int64_t saved_ns = atomic_load(&db->clock_saved_ns);
    if (now_ns - saved_ns >= SAVE_CLOCK_NS && atomic_compare_exchange_strong(&db->clock_saved_ns, &saved_ns, now_ns))
        (void)kap_steady_save(&db->clock, db->dir);
}

bool kap_influxdb_tick_queues(struct kap_influxdb_sender *s, int64_t now_ns, bool is_accepting)
{
    bool needs_tick = false;
    if (!s->db->dir)
        return false;
    if (now_ns - s->disk_checked_ns >= CHECK_NS) {
        s->disk_checked_ns = now_ns;
        enforce_disk_limits(s, is_accepting);
        save_clock(s->db, now_ns);
    }
    for (size_t i = 0; i < s->ntargets; i++)
        needs_tick = kap_write_queue_tick(s->targets[i]->queue, now_ns, !s->is_disk_full) || needs_tick;
    return needs_tick;
}
