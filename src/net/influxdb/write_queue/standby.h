/* The standby buffer has the points that another member of the cluster is expected to write to InfluxDB. All members
 * that run a task produce the same points, but only one writes them and then reports them to the others. Those buffer
 * their own copies until a deadline, and then write only the points that were not reported, because the writer has
 * failed, lags, or never had them. Some points are thus written twice, which InfluxDB stores once.
 * cluster/side_effects/standby.h chooses the writer and carries the reports.
 *
 * A "report" has 8 bytes for each point: a hash of its line, InfluxDB, database, retention policy and precision. Points
 * are "doubted" if they were computed during a network partition, perhaps from a fraction of the data, and could
 * overwrite better ones.
 *
 * Arguments are copied. The buffer holds a reference to a write's `completion`, the callback for its result, which also
 * counts the points that another member wrote. The functions are thread-safe. */
#ifndef KAP_NET_INFLUXDB_STANDBY_H
#define KAP_NET_INFLUXDB_STANDBY_H

#include "net/influxdb/influxdb.h"

struct kap_standby;

struct kap_standby_options {
    /* Writes points that were not reported in time. It is called without any lock held. */
    void (*write)(void *ctx, const struct kap_influxdb_write *w);
    void *ctx;
    /* Size limit of the buffer. Above it, the next tick writes the oldest points, even doubted ones, without waiting
     * longer. */
    size_t max_bytes;
};

struct kap_standby *kap_standby_new(const struct kap_standby_options *opts);
/* Writes the buffered points that were not reported, including doubted ones, and frees the buffer. Accepts NULL. */
void kap_standby_free(struct kap_standby *s);

/* Buffers a write of `task`. Its unreported points are written at `until_ns`, by the clock of kap_standby_tick(). */
void kap_standby_buffer(struct kap_standby *s, struct kap_str task, const struct kap_influxdb_write *w,
                        int64_t until_ns);
/* Like kap_standby_buffer(), but for doubted points. They also wait until kap_standby_trust_doubted() is called, or
 * until `doubted_until_ns`. */
void kap_standby_buffer_doubted(struct kap_standby *s, struct kap_str task, const struct kap_influxdb_write *w,
                                int64_t until_ns, int64_t doubted_until_ns);
/* Appends the name of the InfluxDB for which the oldest doubted points are meant. Returns false if there are none. */
bool kap_standby_find_doubted(struct kap_standby *s, struct kap_buf *ret);
/* Turns all doubted points into ordinary buffered points. */
void kap_standby_trust_doubted(struct kap_standby *s);
/* Discards the doubted points of a task, and returns their number. */
int64_t kap_standby_drop_doubted(struct kap_standby *s, struct kap_str task);
/* Records a report that another member has written points. It may arrive before those points are buffered here.
 * `late_ns` is how long the writer waited for InfluxDB. While reports keep arriving, all deadlines are extended by that
 * time, so that a slow InfluxDB does not get everything twice. */
void kap_standby_add_report(struct kap_standby *s, struct kap_str hashes, int64_t late_ns, int64_t now_ns);
/* Writes the unreported points whose deadline has passed. If `is_writer` is not NULL, it also writes at once the
 * points, unless doubted, of each task for which that returns true. `is_writer` is called with the buffer's lock held.
 * Returns the time of the next deadline, or INT64_MAX if nothing is buffered. */
int64_t kap_standby_tick(struct kap_standby *s, int64_t now_ns, bool (*is_writer)(void *ctx, struct kap_str task),
                         void *is_writer_ctx);

/* Appends the report for the lines of a write. */
void kap_standby_hash_lines(const struct kap_influxdb_write *w, struct kap_buf *out);

#endif
