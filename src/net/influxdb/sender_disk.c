/* Where the queues of an InfluxDB are kept, DIR/NAME-HASH, and how much of the disk they take. */
#include "net/influxdb/internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/influxdb/write_queue.h"

#include <dirent.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define CHECK_NS INT64_C(1000000000)
#define KEEP_CLOCK_NS (60 * INT64_C(1000000000))
#define SEGMENT_BYTES (16u << 20)
#define SEGMENT_MIN_BYTES (64u << 10)
enum { HASH_DIGITS = 16, SHARES = 16 }; /* of the limit: that a segment may have at most */

static size_t segment_bytes(const struct kap_influxdb_sender *s)
{
    const uint64_t max = s->keeping.max_bytes ? s->keeping.max_bytes / SHARES : SEGMENT_BYTES;
    return (size_t)KAP_MIN(KAP_MAX(max, (uint64_t)SEGMENT_MIN_BYTES), (uint64_t)SEGMENT_BYTES);
}

static char *folder_of(const struct kap_influxdb_sender *s, const struct kap_sym *db, const struct kap_sym *rp)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_add(&key, kap_sym_str(db));
    kap_buf_addc(&key, '\0');
    kap_buf_add(&key, kap_sym_str(rp));
    return kap_asprintf("%s/%s-%016llx", s->db->dir, s->cluster, (unsigned long long)kap_str_hash(kap_buf_str(&key)));
}

/* The queues that a start finds on disk exist before kap_influxdb_on_end() is called. */
static void report_end(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns)
{
    const struct kap_influxdb *db = ctx;
    if (db->end)
        db->end(db->end_ctx, w, ready_ns);
}

struct kap_write_place *kap_influxdb_new_place(struct kap_influxdb_sender *s, const struct kap_sym *db,
                                               const struct kap_sym *rp)
{
    struct kap_write_place *p = KAP_NEW(struct kap_write_place);
    p->db = db;
    p->rp = rp;
    p->queue = kap_write_queue_new(kap_str(s->cluster), db, rp);
    kap_write_queue_on_end(p->queue, report_end, s->db);
    p->handle = curl_easy_init();
    kap_write_queue_pause(p->queue, s->paused);
    KAP_GROW(s->places, s->cap_places, s->nplaces + 1);
    return s->places[s->nplaces++] = p;
}

/* False: the folder has something that is not ours to touch. */
static bool open_folder(const char *dir, size_t bytes, const struct kap_spool_names *names, struct kap_spool **ret)
{
    struct kap_error err;
    *ret = NULL;
    const enum kap_status st = kap_spool_open(dir, bytes, names, ret, &err);
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        kap_log(KAP_LOG_ERROR, "influxdb", "cannot read the queue of points for InfluxDB", kap_kv_s("err", err.msg));
    return st == KAP_OK || st == KAP_ENOTFOUND;
}

void kap_influxdb_keep_queue(struct kap_influxdb_sender *s, struct kap_write_place *p)
{
    struct kap_spool *waiting;
    if (!s->db->dir || !s->keeping.on_disk)
        return;
    KAP_AUTO_FREE char *dir = folder_of(s, p->db, p->rp);
    const struct kap_spool_folder folder = { dir, segment_bytes(s) };
    const struct kap_spool_names names = { kap_str(s->cluster), kap_sym_str(p->db), kap_sym_str(p->rp) };
    if (open_folder(dir, folder.segment_bytes, &names, &waiting))
        kap_write_queue_keep(p->queue, &folder, waiting);
}

static bool is_ours(const struct kap_influxdb_sender *s, const char *name)
{
    const size_t n = strlen(s->cluster);
    return strlen(name) == n + 1 + HASH_DIGITS && strncmp(name, s->cluster, n) == 0 && name[n] == '-';
}

void kap_influxdb_load_queues(struct kap_influxdb_sender *s)
{
    if (!s->db->dir)
        return;
    KAP_AUTO_FREE char *paused = kap_asprintf("%s/%s.paused", s->db->dir, s->cluster);
    s->paused = access(paused, F_OK) == 0;
    DIR *d = opendir(s->db->dir);
    int64_t points = 0;
    for (const struct dirent *e; d && (e = readdir(d));) {
        struct kap_spool *waiting;
        if (!is_ours(s, e->d_name))
            continue;
        KAP_AUTO_FREE char *dir = kap_asprintf("%s/%s", s->db->dir, e->d_name);
        const struct kap_spool_folder folder = { dir, segment_bytes(s) };
        if (!open_folder(dir, folder.segment_bytes, NULL, &waiting) || !waiting)
            continue;
        const struct kap_spool_names names = kap_spool_names(waiting);
        struct kap_write_queue_stats st;
        struct kap_write_place *p = kap_influxdb_new_place(s, kap_sym(names.db), kap_sym(names.rp));
        kap_write_queue_keep(p->queue, &folder, waiting);
        kap_write_queue_stats(p->queue, &st);
        points += st.points;
    }
    if (d)
        closedir(d);
    if (points)
        kap_log(KAP_LOG_INFO, "influxdb", "found queued points for InfluxDB on disk", kap_kv_s("cluster", s->cluster),
                kap_kv_i("points", points));
}

/* --- limits --- */

enum fullness { HAS_ROOM, OVER_LIMIT, DISK_IS_SHORT };

static enum fullness look_at_disk(const struct kap_influxdb_sender *s, struct kap_write_queue **ret_largest,
                                  size_t *ret_memory)
{
    uint64_t sum = 0, most = 0;
    struct statvfs fs;
    *ret_memory = 0;
    *ret_largest = NULL;
    for (size_t i = 0; i < s->nplaces; i++) {
        struct kap_write_queue_stats st;
        kap_write_queue_stats(s->places[i]->queue, &st);
        sum += st.disk;
        *ret_memory += st.memory;
        if (st.disk > most) {
            most = st.disk;
            *ret_largest = s->places[i]->queue;
        }
    }
    if (s->keeping.max_bytes && sum > s->keeping.max_bytes)
        return OVER_LIMIT;
    const bool short_of = statvfs(s->db->dir, &fs) == 0 && fs.f_bavail * fs.f_frsize < s->db->min_free_bytes;
    return short_of ? DISK_IS_SHORT : HAS_ROOM;
}

/* An InfluxDB that accepts data gets all points: writers wait. For one that does not, the oldest points are
 * dropped, in the largest queue. If other programs have filled the disk, points are dropped only to make room for
 * newer ones. */
static void check_disk(struct kap_influxdb_sender *s, bool taking)
{
    struct kap_write_queue *largest;
    enum fullness fullness;
    size_t memory;
    if (s->keeping.max_age_ns > 0)
        for (size_t i = 0; i < s->nplaces; i++)
            (void)kap_write_queue_expire(s->places[i]->queue, kap_steady_now(&s->db->clock) - s->keeping.max_age_ns,
                                         "they have waited for longer than queue-max-age");
    while ((fullness = look_at_disk(s, &largest, &memory)) == OVER_LIMIT && !taking)
        if (!largest || !kap_write_queue_drop_segment(largest, "more than queue-max-size waits"))
            break;
    s->full = fullness != HAS_ROOM;
    if (fullness == DISK_IS_SHORT && !taking && largest && memory > KAP_INFLUXDB_QUEUE_BYTES / 2)
        s->full = !kap_write_queue_drop_segment(largest, "the disk has less room than min-free");
}

/* After a restart of the system what waits is as much older as the wall clock has gone on since. */
static void keep_clock(struct kap_influxdb *db, int64_t now_ns)
{
    int64_t kept_ns = atomic_load(&db->clock_kept_ns);
    if (now_ns - kept_ns >= KEEP_CLOCK_NS && atomic_compare_exchange_strong(&db->clock_kept_ns, &kept_ns, now_ns))
        (void)kap_steady_keep(&db->clock, db->dir);
}

bool kap_influxdb_tick_queues(struct kap_influxdb_sender *s, int64_t now_ns, bool taking)
{
    bool soon = false;
    if (!s->db->dir)
        return false;
    if (now_ns - s->checked_ns >= CHECK_NS) {
        s->checked_ns = now_ns;
        check_disk(s, taking);
        keep_clock(s->db, now_ns);
    }
    for (size_t i = 0; i < s->nplaces; i++)
        soon = kap_write_queue_tick(s->places[i]->queue, now_ns, !s->full) || soon;
    return soon;
}
