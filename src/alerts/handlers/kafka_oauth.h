/* Tokens for SASL/OAUTHBEARER of Kafka: one that is configured, or those of a token endpoint by the client credentials grant
 * (RFC 6749 section 4.4). librdkafka asks for the next one before a token ends.
 * Ownership: a source is made for a producer and lives as long as the process. Threads: those that poll the producer. */
#ifndef KAP_ALERTS_HANDLERS_KAFKA_OAUTH_H
#define KAP_ALERTS_HANDLERS_KAFKA_OAUTH_H

#include "alerts/handlers/util.h"

#include <librdkafka/rdkafka.h>

struct kap_kafka_oauth { /* as configured */
    struct kap_str service, client_id, client_secret, token_url, tenant_id, access_token;
    struct kap_strings scopes;
    struct kap_pairs parameters, extensions;
    int64_t margin_ns; /* before its end a token is taken as ended */
};

enum kap_status kap_kafka_oauth_check(const struct kap_kafka_oauth *o, struct kap_error *err);
/* Before the producer is made of conf. */
void kap_kafka_oauth_use(rd_kafka_conf_t *conf, const struct kap_kafka_oauth *o);

/* Frees what kap_kafka_oauth_use() made, rd_kafka_opaque() of the producer, after its end; NULL is fine. */
void kap_kafka_oauth_done(void *opaque);

#endif
