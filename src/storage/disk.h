/* Monitors the file system of the data directory, and tells the operator when nothing can be written there. The server
 * then continues, and keeps points and alerts in memory. The condition is shown in the server's log (at once, then
 * every ten minutes, and when it ends), in `kapacitor status`, and in the statistics.
 *
 * Create, close and free the monitor on the control loop. Any thread may call the other functions. */
#ifndef KAP_STORAGE_DISK_H
#define KAP_STORAGE_DISK_H

#include "base/containers/buf.h"
#include "base/daemon/stats.h"
#include "base/threads/loop.h"
#include "base/time/clock.h"

struct kap_disk;

struct kap_disk_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    /* Not copied, so it must outlive the monitor. */
    const char *data_dir;
    /* Returns whether a store is unable to write at present. It may be called on any thread. */
    bool (*is_store_failing)(void *ctx);
    void *ctx;
};

/* Creates the monitor, and starts its timer on the loop. */
struct kap_disk *kap_disk_new(const struct kap_disk_options *options);
void kap_disk_close(struct kap_disk *d); /* Stops the timer. Accepts NULL. */
void kap_disk_free(struct kap_disk *d);  /* Call this after the loop has finished closing the timer. Accepts NULL. */

/* Returns whether the disk is full or cannot be written, and if so appends a description for the operator to `ret`. */
bool kap_disk_describe_problem(const struct kap_disk *d, struct kap_buf *ret);
/* Writes the statistics `kapacitor_disk`: whether writes fail, and the total and free bytes. */
void kap_disk_stats(const struct kap_disk *d, struct kap_stat_writer *w);

#endif
