/* Watches the file system of data_dir. While nothing can be written there, points and alerts are kept in memory.
 * This is reported in the log (at once, then every ten minutes, and when it is over), in `kapacitor-ctl status` and
 * in the statistics. Threads: new, close and free on the loop's thread; the rest from any. */
#ifndef KAP_STORAGE_DISK_H
#define KAP_STORAGE_DISK_H

#include "base/buf.h"
#include "base/clock.h"
#include "base/loop.h"
#include "base/stats.h"

struct kap_disk;

struct kap_disk_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    const char *data_dir; /* borrowed */
    /* A store finds at present that nothing can be written. Any thread. */
    bool (*is_store_failing)(void *ctx);
    void *ctx;
};

struct kap_disk *kap_disk_new(const struct kap_disk_options *options);
void kap_disk_close(struct kap_disk *d); /* the timer; NULL is fine */
void kap_disk_free(struct kap_disk *d);  /* after the loop has drained; NULL is fine */

/* Appends what is wrong; false: nothing is. */
bool kap_disk_describe_problem(const struct kap_disk *d, struct kap_buf *ret);
void kap_disk_stats(const struct kap_disk *d, struct kap_stat_writer *w);

#endif
