/* Opens librdkafka clients from a [[kafka]] section of the configuration, which names a Kafka cluster with its brokers,
 * TLS and SASL settings. The `kafka` alert handler (kafka.c) uses it for producers, and the Kafka input (inputs/kafka)
 * for consumers. A section is opaque to callers, since its struct is private to kafka.c. Any thread may call the
 * functions. */
#ifndef KAP_ALERTS_HANDLERS_KAFKA_H
#define KAP_ALERTS_HANDLERS_KAFKA_H

#include "alerts/handlers/brokers/kafka_oauth.h"

/* Returns the enabled section with the given ID from an array of `n` sections, or NULL if there is none. */
const void *kap_kafka_find_section(const void *sections, size_t n, struct kap_str id);
/* Appends all settings of a section, including secrets, as text. Callers compare such texts to detect a change of the
 * configuration. */
void kap_kafka_describe_section(const void *section, struct kap_buf *text);

/* A producer or consumer of librdkafka, with the reason for its latest connection failure. */
struct kap_kafka_client {
    rd_kafka_t *rk;
    /* The source of OAuth tokens. NULL unless the SASL mechanism is OAUTHBEARER. */
    struct kap_kafka_tokens *tokens;
    /* The client logs in with SCRAM, and the library does that in a way that Kafka 4 rejects. */
    bool has_faulty_scram;
    /* Why the brokers could not be reached since the latest success, or "" if no reason is known. This field and the
     * next are private to kafka.c, and protected by its lock. */
    char cause[420];
    /* When `cause` was set (monotonic clock), if it is a rejected certificate or login. Otherwise 0. */
    int64_t refused_ns;
};

/* Sets a configuration property of librdkafka. Returns KAP_EINVAL if the library rejects it. */
enum kap_status kap_kafka_set_option(rd_kafka_conf_t *conf, const char *name, const char *value, struct kap_error *err);
/* Adds the section's brokers, TLS and SASL settings to `conf`, and creates a client from it. Takes ownership of `conf`,
 * also on failure. `ret` must be zeroed beforehand, and must not move afterwards, because callbacks point to it. Close
 * it only if this call succeeded. */
enum kap_status kap_kafka_open_client(const void *section, rd_kafka_type_t type, rd_kafka_conf_t *conf,
                                      struct kap_kafka_client *ret, struct kap_error *err);
/* Destroys the client, but does not free the struct. A consumer is destroyed without librdkafka's closing procedure. */
void kap_kafka_close_client(struct kap_kafka_client *client);
/* Runs the client's pending callbacks, and converts the result code of a request to KAP_OK or KAP_EIO. For an error of
 * the library itself (a negative code, such as a timeout), the message includes the client's `cause`. */
enum kap_status kap_kafka_check_result(struct kap_kafka_client *p, rd_kafka_resp_err_t error, struct kap_error *err);

#endif
