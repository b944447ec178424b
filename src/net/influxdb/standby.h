/* Points that another member writes to InfluxDB. The replicas of a task produce the same points, and one of them
 * writes them. The others hold theirs until they receive the report that the points arrived. Without a report in
 * time they write the points themselves: the writing member has failed or lags, or it never had these points. Some
 * points are then written twice, which InfluxDB stores once.
 *
 * A report is a hash of line, InfluxDB, database and policy, 8 bytes for each point.
 * Ownership: arguments are copied; receipts are referenced, and get the result also for points that another member
 * wrote. Threads: all functions from any thread; write() is called without locks held. */
#ifndef KAP_NET_INFLUXDB_STANDBY_H
#define KAP_NET_INFLUXDB_STANDBY_H

#include "net/influxdb/influxdb.h"

struct kap_standby;

struct kap_standby_options {
    void (*write)(void *ctx, const struct kap_influxdb_write *w);
    void *ctx;
    size_t max_bytes; /* of lines that are held; above, the oldest are written without waiting longer */
};

struct kap_standby *kap_standby_new(const struct kap_standby_options *opts);
void kap_standby_free(struct kap_standby *s); /* what is held is written; NULL is fine */

/* `task`: whose points they are. They are written at `until_ns`, by the clock of kap_standby_tick(). */
void kap_standby_buffer(struct kap_standby *s, struct kap_str task, const struct kap_influxdb_write *w,
                        int64_t until_ns);
/* The same for points that may rest on a fraction of the data, and would overwrite better ones. They also wait until they are
 * trusted, or until `doubted_until_ns`. */
void kap_standby_buffer_doubted(struct kap_standby *s, struct kap_str task, const struct kap_influxdb_write *w,
                                int64_t until_ns, int64_t doubted_until_ns);
/* Appends the name of the InfluxDB of the oldest doubted points. False: there are none. */
bool kap_standby_find_doubted(struct kap_standby *s, struct kap_buf *ret);
void kap_standby_trust_doubted(struct kap_standby *s);
int64_t kap_standby_drop_doubted(struct kap_standby *s, struct kap_str task); /* Returns the number of points. */
/* These points arrived; may be called before the points are known here. `late_ns`: how long they waited for
 * InfluxDB. As long as reports come soon after that, held points may wait this much longer, so a slow InfluxDB is
 * not sent everything twice. */
void kap_standby_add_report(struct kap_standby *s, struct kap_str hashes, int64_t late_ns, int64_t now_ns);
/* Writes what is due, and all of the tasks for which leads() is true. Returns when to call it
 * again; INT64_MAX: nothing is held. */
int64_t kap_standby_tick(struct kap_standby *s, int64_t now_ns, bool (*is_writer)(void *ctx, struct kap_str task),
                         void *is_writer_ctx);

/* Appends the hashes of the lines. */
void kap_standby_hash_lines(const struct kap_influxdb_write *w, struct kap_buf *out);

#endif
