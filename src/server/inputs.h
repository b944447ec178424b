/* What brings data to the engine besides /write: listeners for other formats ([[udp]], [[graphite]], [collectd],
 * [opentsdb]), scrapers, Kafka, and the subscriptions at InfluxDB.
 * Ownership: owned by the daemon; options are borrowed until freed. Threads: as each function says. */
#ifndef KAP_SERVER_INPUTS_H
#define KAP_SERVER_INPUTS_H

#include "api/v1/api.h"
#include "config/config.h"

struct kap_inputs;
struct kap_users;
struct kap_shared_calls;

struct kap_inputs_options {
    const struct kap_config *config; /* of the start: what listens */
    struct kap_overrides *overrides;
    struct kap_engine *engine;
    struct kap_cluster_input *cluster_input;
    struct kap_shared_calls *shared_calls;
    struct kap_cluster *cluster;
    struct kap_users *users; /* NULL: no tokens are needed */
    struct kap_str hostname, default_rp;
    int http_port;
    struct kap_input_log *log;      /* NULL: there is none */
    const _Atomic bool *has_set_up; /* The tasks of the [load] directory are defined. */
};

/* Listens, and begins to subscribe. */
enum kap_status kap_inputs_new(const struct kap_inputs_options *options, struct kap_inputs **ret,
                               struct kap_error *err);
/* Nothing enters the engine by it any more, and what is under way at InfluxDB is cut off. Not on the loop; NULL is
 * fine. */
void kap_inputs_stop(struct kap_inputs *in);
void kap_inputs_free(struct kap_inputs *in); /* NULL is fine */
/* Configuration or members changed. Any thread; does not wait. */
void kap_inputs_wake(struct kap_inputs *in);
struct kap_subscriptions *kap_inputs_subscriptions(struct kap_inputs *in);
void kap_inputs_write_stats(struct kap_inputs *in, struct kap_stat_writer *w);

#endif
