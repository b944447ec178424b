/* All replicas of a task produce the same points for InfluxDB, and each is to be written once. The first member
 * that runs the task writes them and reports them to the others, which hold theirs until then (net/influxdb/standby.h).
 *
 * A member that may be cut off *doubts* its points, as they would overwrite those that the other side has computed from more data.
 * A minority holds them until the sides have merged. Half of a cluster may be all that is left, so it holds them only until
 * InfluxDB has been reachable for as long as it takes to hear the others.
 * Ownership: owned by the daemon; all options are borrowed. Threads: as said. */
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
    int64_t doubt_ns; /* the longest time for which doubted points are held */
};

/* Before the cluster starts and before anything is written. */
struct kap_standby_service *kap_standby_service_new(const struct kap_standby_service_options *opts);
/* Writes what is held, and waits for calls under way. Any thread but the loop's, while the loop runs. */
void kap_standby_service_stop(struct kap_standby_service *s);
void kap_standby_service_free(struct kap_standby_service *s); /* after the InfluxDB; NULL is fine */

/* Takes points to InfluxDB, or holds them. `task`: whose they are; `single`: no other member makes them; `flush_ns`: so much later the other copies may send them. Any thread. */
enum kap_status kap_standby_service_write(struct kap_standby_service *s, struct kap_str task, bool is_single,
                                          int64_t flush_ns, struct kap_influxdb_write *w, struct kap_error *err);
void kap_standby_service_members_changed(struct kap_standby_service *s);                     /* any thread */
void kap_standby_service_set_side(struct kap_standby_service *s, enum kap_replog_side side); /* any thread */
/* Without a majority, a request of `httpPost` also waits until its endpoint has been reachable for that long. False: the endpoint
 * is not reached, or the request is cancelled. On the request's thread. */
struct kap_http_request;
bool kap_standby_service_admit_request(struct kap_standby_service *s, const struct kap_http_request *req);
/* The task has stopped, and takes the state of the winner of a partition. Drops its doubted points. Any thread. */
void kap_standby_service_retract(struct kap_standby_service *s, struct kap_str task);
/* A state lacks the points that wait for InfluxDB, and its taker may soon be the only replica. So those that are held here are
 * written, and are on disk when this returns. Any thread but the loop's. */
void kap_standby_service_flush_task(struct kap_standby_service *s, struct kap_str task);

#endif
