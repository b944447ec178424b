/* The services that nodes use (stream/runtime/services.h), implemented by the modules of this process. Ownership:
 * everything is borrowed until the engine is freed. */
#ifndef KAP_SERVER_SERVICES_H
#define KAP_SERVER_SERVICES_H

#include "cluster/alerts/alerts.h"
#include "cluster/side_effects/shared_calls.h"
#include "cluster/membership/cluster.h"
#include "stream/engine/engine.h"
#include "stream/engine/outputs.h"
#include "net/influxdb/influxdb.h"

struct kap_daemon_services {
    struct kap_services api; /* ctx is this */
    struct kap_alerts *alerts;
    struct kap_outputs *outputs;
    struct kap_influxdb *influxdb;
    struct kap_engine *engine;               /* set once it exists */
    struct kap_cluster_input *cluster_input; /* of the cluster; likewise */
    struct kap_overrides *overrides;
    struct kap_cluster *cluster;
    struct kap_shared_calls *shared_calls; /* what the replicas of a task do once */
    struct kap_standby_service *standby;   /* NULL: this member writes to InfluxDB whatever its tasks make */
};

/* Fills `api` from the other members, which are set before. */
void kap_daemon_services_init(struct kap_daemon_services *s, const struct kap_clock *clock, struct kap_str hostname,
                              const struct kap_identity *identity);

void kap_daemon_write_queue_stats(struct kap_influxdb *db, struct kap_stat_writer *w); /* of each queue */
/* What waits to be written is kept on disk from now on. */
void kap_daemon_influxdb_persist(struct kap_influxdb *db, const struct kap_config *config, const char *data_dir);
/* The clusters of the [[influxdb]] sections that are enabled. Owned. */
struct kap_influxdb *kap_daemon_influxdb_new(const struct kap_config *config);
/* After a change of the configuration. */
void kap_daemon_influxdb_reconfigure(struct kap_influxdb *db, const struct kap_config *config);

#endif
