/* Implements the monitor of the data directory's disk (storage/disk.h). A timer in the background measures the free
 * space, as even that may hang. A timer on the control loop looks for stalled calls (stall.h), and logs when the disk
 * fails and when it recovers. */
#include "storage/disk.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"
#include "storage/stall.h"

#include <sys/statvfs.h>
#include <unistd.h>

#define MIN_FREE_BYTES (128 << 10) /* With less free space, the disk counts as full. */
/* Interval at which the error is logged again. */
#define LOG_INTERVAL_NS (10 * KAP_MINUTE)
/* How long the disk must be writable to count as recovered. A full disk often has space for a moment. */
#define RECOVERY_NS (3 * KAP_S)
enum { POLL_MS = KAP_STALL_TICK_NS / KAP_MS };

struct kap_disk {
    struct kap_disk_options opts;
    uv_timer_t timer;
    struct kap_timer space_timer;
    /* The latest measurement, as in struct disk_space. Any thread may read it. */
    _Atomic uint64_t bytes, free_bytes;
    /* The log has reported a full disk, and no recovery yet. */
    bool is_full;
    /* When the error was last logged, and since when the disk has been writable again (0 if it is not). Monotonic
     * clock. */
    int64_t logged_ns, writable_since_ns;
};

/* The result of one poll. */
struct disk_space {
    /* The total and the available bytes. They are 0 and UINT64_MAX if they are unknown. */
    uint64_t bytes, free_bytes;
    /* Space is short, or a store cannot write. */
    bool is_full;
};

/* Measures the size and the free space, and returns the delay until the next measurement. */
static int64_t measure_space(void *disk)
{
    KAP_WATCH_DISK_CALL();
    struct kap_disk *d = disk;
    struct statvfs fs;
    if (statvfs(d->opts.data_dir, &fs) == 0 && fs.f_blocks > 0) {
        d->free_bytes = (uint64_t)(geteuid() == 0 ? fs.f_bfree : fs.f_bavail) * fs.f_frsize;
        d->bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
    } else {
        d->bytes = 0;
        d->free_bytes = UINT64_MAX;
    }
    return POLL_MS * KAP_MS;
}

static struct disk_space poll_disk(const struct kap_disk *d)
{
    struct disk_space r = { .bytes = d->bytes, .free_bytes = d->free_bytes };
    r.is_full = r.free_bytes < MIN_FREE_BYTES || kap_disk_is_stalled() || d->opts.is_store_failing(d->opts.ctx);
    return r;
}

static void log_full(struct kap_disk *d, const struct disk_space *r, int64_t now_ns)
{
    if (d->is_full && now_ns - d->logged_ns < LOG_INTERVAL_NS)
        return;
    d->is_full = true;
    d->logged_ns = now_ns;
    kap_log(
        KAP_LOG_ERROR, "store",
        kap_disk_is_stalled()
            ? "the disk of data_dir does not respond. Alerts are sent from memory; a restart would lose those that are "
              "not delivered"
            : "nothing can be written to data_dir: is the disk full? Alerts are sent from memory; a restart would lose "
              "those that are not delivered",
        kap_kv_s("data_dir", d->opts.data_dir), kap_kv_i("bytes_left", (int64_t)r->free_bytes));
}

/* Logs the recovery once the disk has been writable for RECOVERY_NS. */
static void log_recovery(struct kap_disk *d, int64_t now_ns)
{
    if (d->writable_since_ns == 0)
        d->writable_since_ns = now_ns;
    if (now_ns - d->writable_since_ns < RECOVERY_NS)
        return;
    d->is_full = false;
    kap_log(KAP_LOG_INFO, "store", "data_dir can be written again", kap_kv_s("data_dir", d->opts.data_dir));
}

static void on_timer(uv_timer_t *timer)
{
    struct kap_disk *d = timer->data;
    kap_stall_tick();
    const struct disk_space r = poll_disk(d);
    const int64_t now_ns = kap_clock_mono(d->opts.clock);
    if (r.is_full) {
        d->writable_since_ns = 0;
        log_full(d, &r, now_ns);
    } else if (d->is_full) {
        log_recovery(d, now_ns);
    }
}

struct kap_disk *kap_disk_new(const struct kap_disk_options *options)
{
    struct kap_disk *d = KAP_NEW(struct kap_disk);
    d->opts = *options;
    kap_timer_start(&d->space_timer, "disk space", measure_space, d, measure_space(d));
    uv_timer_init(kap_loop_uv(options->loop), &d->timer);
    d->timer.data = d;
    uv_timer_start(&d->timer, on_timer, POLL_MS, POLL_MS);
    return d;
}

void kap_disk_close(struct kap_disk *d)
{
    if (d)
        uv_close((uv_handle_t *)&d->timer, NULL);
}

void kap_disk_free(struct kap_disk *d)
{
    if (d)
        (void)kap_timer_stop(&d->space_timer);
    kap_free(d);
}

bool kap_disk_describe_problem(const struct kap_disk *d, struct kap_buf *ret)
{
    const struct disk_space r = poll_disk(d);
    if (r.is_full && kap_disk_is_stalled())
        kap_buf_addf(ret, "the disk of %s does not respond", d->opts.data_dir);
    else if (r.free_bytes < MIN_FREE_BYTES)
        kap_buf_addf(ret, "the disk of %s is full: %llu bytes are left", d->opts.data_dir,
                     (unsigned long long)r.free_bytes);
    else if (r.is_full)
        kap_buf_addf(ret, "nothing can be written to %s: is the disk full?", d->opts.data_dir);
    if (r.is_full)
        kap_buf_adds(ret, ". Alerts are sent from memory; a restart would lose those that are not delivered");
    return r.is_full;
}

void kap_disk_stats(const struct kap_disk *d, struct kap_stat_writer *w)
{
    const struct disk_space r = poll_disk(d);
    kap_stat_begin(w, "kapacitor_disk", NULL);
    kap_stat(w, KAP_STAT_GAUGE, "failing", r.is_full);
    kap_stat(w, KAP_STAT_GAUGE, "bytes", (int64_t)r.bytes);
    kap_stat(w, KAP_STAT_GAUGE, "free_bytes", r.bytes ? (int64_t)r.free_bytes : 0);
    kap_stat_end(w);
}
