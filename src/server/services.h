/* The server's implementation of struct kap_services (stream/runtime/services.h), through which the nodes of tasks
 * raise alerts, send HTTP requests, write to InfluxDB and so on. This header also has the functions that create the
 * InfluxDB client from the configuration.
 *
 * The daemon sets up the services during its start. Nodes then call them from any thread. */
#ifndef KAP_SERVER_SERVICES_H
#define KAP_SERVER_SERVICES_H

#include "cluster/alerts/alerts.h"
#include "cluster/side_effects/shared_calls.h"
#include "cluster/membership/cluster.h"
#include "stream/engine/engine.h"
#include "stream/engine/outputs.h"
#include "net/influxdb/influxdb.h"

/* The services, and the modules that implement them. The modules are borrowed until the engine is freed. */
struct kap_daemon_services {
    /* The table of functions that nodes call. Its `ctx` points to this struct. */
    struct kap_services api;
    struct kap_alerts *alerts;
    /* The latest results of `httpOut` nodes. */
    struct kap_outputs *outputs;
    struct kap_influxdb *influxdb;
    /* Set after kap_daemon_services_init(), once the engine exists. */
    struct kap_engine *engine;
    /* Passes points to all members. Also set after kap_daemon_services_init(). */
    struct kap_cluster_input *cluster_input;
    /* Provides the current configuration. */
    struct kap_overrides *overrides;
    struct kap_cluster *cluster;
    /* Lets one replica of a task make a request for all of them. */
    struct kap_shared_calls *shared_calls;
    /* Lets one replica write a task's points to InfluxDB, while the others keep theirs in reserve. If it is NULL, this
     * member writes all points of its tasks. */
    struct kap_standby_service *standby;
    /* Reloads the sources of `sideload` nodes on all members. */
    struct kap_timer *sideload_timer;
};

/* Fills in `api`. The field `alerts` must be set before. In shadow mode, the services that have external effects do
 * nothing. */
void kap_daemon_services_init(struct kap_daemon_services *s, const struct kap_clock *clock, struct kap_str hostname,
                              const struct kap_identity *identity);

/* Notes the configuration of the services that handlers notify, at the start and after each change. The open alerts
 * that a service has refused with other settings are then sent again. */
void kap_daemon_note_service_settings(struct kap_alerts *alerts, const struct kap_config *config);

/* Writes the statistics of each queue of points for InfluxDB. */
void kap_daemon_write_queue_stats(struct kap_influxdb *db, struct kap_stat_writer *w);
/* Makes the client keep its queues of unwritten points on disk, as [influxdb-queue] says. If that fails, the error is
 * logged and the queues stay in memory. */
void kap_daemon_influxdb_persist(struct kap_influxdb *db, const struct kap_config *config, const char *data_dir);
/* Creates a client for the enabled [[influxdb]] sections. The caller frees it with kap_influxdb_free(). */
struct kap_influxdb *kap_daemon_influxdb_new(const struct kap_config *config);
/* Applies the [[influxdb]] sections of a changed configuration to the client. */
void kap_daemon_influxdb_reconfigure(struct kap_influxdb *db, const struct kap_config *config);

#endif
