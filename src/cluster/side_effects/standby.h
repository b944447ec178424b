/* Makes a cluster write each point to InfluxDB once, although all replicas of a task (its copies on several members)
 * produce it. The member that ranks first among these writes the points, and reports their hashes to the others. These
 * buffer their own points until the report arrives, and write them if it does not (net/influxdb/write_queue/standby.h).
 *
 * During a partition, the points of a member without a majority are called doubted: they might overwrite those that the
 * other side has computed from more data. A minority buffers them until the sides have merged. Half of a cluster may be
 * all that is left, so it buffers them only until InfluxDB has been reachable for as long as it takes to get contact
 * with the other members. When the sides merge, one is the winner, and the tasks of the losing side take over its
 * states.
 *
 * Ownership: the daemon owns the service, which borrows its options. Threads: as each function says. */
#ifndef KAP_CLUSTER_SIDE_EFFECTS_STANDBY_H
#define KAP_CLUSTER_SIDE_EFFECTS_STANDBY_H

#include "cluster/membership/peers.h"
#include "net/influxdb/influxdb.h"
#include "protocol/replicated_log/replog.h"

struct kap_standby_service;

struct kap_standby_service_options {
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_influxdb *influxdb;
    const struct kap_clock *clock;
    int64_t doubt_ns; /* The longest time for which doubted points are buffered. */
};

/* Creates the service, and starts its timer. Call it before the cluster starts, and before anything is written to
 * InfluxDB. */
struct kap_standby_service *kap_standby_service_new(const struct kap_standby_service_options *opts);
/* Stops the timer after its RPCs in progress, and writes all buffered points. Any thread but the control loop, while
 * that loop runs. */
void kap_standby_service_stop(struct kap_standby_service *s);
/* Frees the service. Call it after the InfluxDB client is freed. Accepts NULL. */
void kap_standby_service_free(struct kap_standby_service *s);

/* Writes the points of a task to InfluxDB, or buffers them if another member writes them or they are doubted. It may
 * modify `w`. `is_single` means that no other member produces these points. Without it, a member that was just removed
 * from its cluster drops them. `flush_ns` is how much later another replica may write them. Any thread. */
enum kap_status kap_standby_service_write(struct kap_standby_service *s, struct kap_str task, bool is_single,
                                          int64_t flush_ns, struct kap_influxdb_write *w, struct kap_error *err);
/* Reports a change of the members, after which this member may have to write the points that it has buffered. Any
 * thread. */
void kap_standby_service_members_changed(struct kap_standby_service *s);
/* Sets whether this member's side of a partition is the majority, a half or a minority, or has lost. Any thread. */
void kap_standby_service_set_side(struct kap_standby_service *s, enum kap_replog_side side);
struct kap_http_request;
/* Waits until a request of httpPost may be sent. With a majority it returns true at once. Otherwise the endpoint must
 * first have been reachable for as long as it takes to get contact with the other members. Returns false if the
 * endpoint is unreachable, the request is cancelled, or this member's side has lost. Runs on the thread of the
 * request. */
bool kap_standby_service_admit_request(struct kap_standby_service *s, const struct kap_http_request *req);
/* Drops the doubted points of a task that has stopped in order to receive its state from the winner of a partition. Any
 * thread. */
void kap_standby_service_retract(struct kap_standby_service *s, struct kap_str task);
/* Writes the buffered points of a task whose state was sent to another member, and returns when they are queued on
 * disk. The state lacks these points, and its receiver may soon be the only replica. Doubted points stay buffered
 * unless this member has a majority. Any thread but the control loop. */
void kap_standby_service_flush_task(struct kap_standby_service *s, struct kap_str task);

#endif
