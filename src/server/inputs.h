/* Starts and stops everything that brings points to the engine besides HTTP writes: the listeners for other protocols
 * ([[udp]], [[graphite]], [collectd], [opentsdb]), scrapers, Kafka readers, and the subscriptions that make InfluxDB
 * forward its writes here.
 *
 * The daemon owns the object, and creates and frees it on the main thread. The inputs run on their own threads and
 * timers. */
#ifndef KAP_SERVER_INPUTS_H
#define KAP_SERVER_INPUTS_H

#include "api/v1/api.h"
#include "config/config.h"

struct kap_inputs;
struct kap_replog_driver;
struct kap_users;
struct kap_shared_calls;

/* Everything that the options point to is borrowed until kap_inputs_free(). */
struct kap_inputs_options {
    /* The configuration at the start. It determines the listeners, which do not change later. */
    const struct kap_config *config;
    /* Provides the current configuration for scrapers, subscriptions and Kafka. */
    struct kap_overrides *overrides;
    /* Receives the points on a single server. */
    struct kap_engine *engine;
    /* Receives the points if there are other members. */
    struct kap_cluster_input *cluster_input;
    /* Determines which member scrapes a target. */
    struct kap_shared_calls *shared_calls;
    struct kap_cluster *cluster;
    /* Stores the tokens with which subscriptions authenticate. NULL if authentication is disabled. */
    struct kap_users *users;
    /* This server's host name, and the retention policy for inputs that name none. */
    struct kap_str hostname, default_rp;
    /* The port to which subscriptions send their writes. */
    int http_port;
    /* The input log, in which Kafka readers store their offsets, or NULL if there is none. */
    struct kap_input_log *log;
    /* Has the tasks, silences, retirements and alerts, which a Kafka input of a cell needs. */
    const struct kap_api *api;
    /* Becomes true when the tasks of the [load] directory have been defined. Kafka is not read before that. */
    const _Atomic bool *has_set_up;
    /* Shows whether the leader is impaired. The Kafka readers then test whether this member could take over. */
    const struct kap_replog_driver *replog_driver;
};

/* Opens the listeners, starts the other inputs, and begins to subscribe. The caller owns *ret. */
enum kap_status kap_inputs_new(const struct kap_inputs_options *options, struct kap_inputs **ret,
                               struct kap_error *err);
/* Stops all inputs, so that no more points enter the engine through them, and cancels requests to InfluxDB in progress.
 * Must not be called on the control loop. Accepts NULL. */
void kap_inputs_stop(struct kap_inputs *in);
void kap_inputs_free(struct kap_inputs *in); /* Accepts NULL. */
/* Has subscriptions and scrapers check again after the configuration or the members have changed. Any thread; does not
 * wait. */
void kap_inputs_wake(struct kap_inputs *in);
/* Returns whether this member has all inputs that only the leader reads, and is known to be able to read them. Any
 * thread; does not wait. */
bool kap_inputs_can_lead(const struct kap_inputs *in);
/* Returns the subscriptions, which `in` owns. */
struct kap_subscriptions *kap_inputs_subscriptions(struct kap_inputs *in);
/* Writes the statistics of the listeners and the Kafka readers. */
void kap_inputs_write_stats(struct kap_inputs *in, struct kap_stat_writer *w);

#endif
