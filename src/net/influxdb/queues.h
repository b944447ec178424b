/* What operators see of the writes that wait, and do about them. The functions wait for the threads that send. */
#ifndef KAP_NET_INFLUXDB_QUEUES_H
#define KAP_NET_INFLUXDB_QUEUES_H

#include "net/influxdb/influxdb.h"

struct kap_influxdb_queue {
    struct kap_str cluster, db, rp;
    int64_t points, oldest_ns; /* that wait; when the oldest of them came, 0: none does */
    uint64_t memory_bytes, disk_bytes;
    int64_t written, refused, dropped, rejected_on_disk; /* points; aside: refused ones that are kept */
    uint64_t damaged_bytes;                              /* on disk, passed over */
    bool is_lagging, needs_operator, is_paused;          /* waits: until an operator has done something */
    long status;                                         /* of the failure that it waits for; 0: there was no answer */
    struct kap_str error;
};
/* Each database and policy that was written to. What fn gets is valid for the call. */
void kap_influxdb_each_queue(struct kap_influxdb *db, void (*fn)(void *ctx, const struct kap_influxdb_queue *q),
                             void *ctx);
/* Writes the queued points to disk before it returns. It skips queues that are only in memory, or whose disk is full. */
void kap_influxdb_store_queues(struct kap_influxdb *db);

/* Whether that InfluxDB responds to a ping in this time, with any status. */
bool kap_influxdb_is_reachable(struct kap_influxdb *db, struct kap_str cluster, int64_t timeout_ns);

struct kap_influxdb_queue_filter {
    struct kap_str cluster;
    struct kap_str db; /* p NULL: any */
    struct kap_str rp; /* p NULL: any */
};
/* What waits is tried at once, and what was refused again. *ret_points: how many were refused. KAP_ENOTFOUND: there is no
 * such InfluxDB. */
enum kap_status kap_influxdb_retry(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c,
                                   int64_t *ret_points, struct kap_error *err);
/* Nothing is sent to an InfluxDB until it is resumed, also after a restart. */
enum kap_status kap_influxdb_pause(struct kap_influxdb *db, struct kap_str cluster, bool paused, struct kap_error *err);
/* Gives up what waits and came before a time of the wall clock (0: all), or what was refused. */
enum kap_status kap_influxdb_drop(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c, bool refused,
                                  int64_t before_ns, int64_t *ret_points, struct kap_error *err);

/* The lines of what waits on disk, or of what was refused, in their order; a comment in front says where they belong. */
struct kap_influxdb_export;
enum kap_status kap_influxdb_export_new(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c,
                                        bool refused, struct kap_influxdb_export **ret, struct kap_error *err);
/* At most n bytes; 0: that was all. */
size_t kap_influxdb_export_read(struct kap_influxdb_export *x, char *to, size_t n);
void kap_influxdb_export_free(struct kap_influxdb_export *x);

#endif
