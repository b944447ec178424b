/* Tokens for SASL/OAUTHBEARER of Kafka: one that is configured, or those of a token endpoint (oauth.h).
 * librdkafka asks for the next one before a token ends.
 * Ownership: a source is made for a producer and freed after it. Threads: those that poll the producer. */
#ifndef KAP_ALERTS_HANDLERS_KAFKA_OAUTH_H
#define KAP_ALERTS_HANDLERS_KAFKA_OAUTH_H

#include "alerts/handlers/oauth.h"

#include <librdkafka/rdkafka.h>

struct kap_kafka_oauth { /* as configured */
    struct kap_str service, access_token;
    struct kap_oauth_client client;
    struct kap_pairs extensions;
    int64_t margin_ns; /* before its end a token is taken as ended */
};

enum kap_status kap_kafka_oauth_check(const struct kap_kafka_oauth *o, struct kap_error *err);

struct kap_kafka_tokens;
struct kap_kafka_tokens *kap_kafka_tokens_new(const struct kap_kafka_oauth *o); /* owned */
void kap_kafka_tokens_free(struct kap_kafka_tokens *s);                         /* NULL is fine */
/* Gives the producer a token, or the reason why there is none. */
void kap_kafka_tokens_refresh(const struct kap_kafka_tokens *s, rd_kafka_t *rk);

#endif
