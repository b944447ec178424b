/* Supplies Kafka clients (kafka.h) with access tokens for the SASL mechanism OAUTHBEARER. A token is either fixed in
 * the configuration, or fetched from an OAuth token endpoint (oauth.h). librdkafka requests the next token before the
 * current one expires.
 *
 * A token source is created for one client, and freed after that client. It is read-only, so any thread may use it. */
#ifndef KAP_ALERTS_HANDLERS_KAFKA_OAUTH_H
#define KAP_ALERTS_HANDLERS_KAFKA_OAUTH_H

#include "alerts/handlers/transport/oauth.h"

#include <librdkafka/rdkafka.h>

/* The OAuth settings of a [[kafka]] section. */
struct kap_kafka_oauth {
    /* `service` is "custom" (also if empty), "auth0" or "azuread". `access_token` is a fixed token, or empty. */
    struct kap_str service, access_token;
    struct kap_oauth_client client;
    /* SASL extensions that are sent to the brokers with the token. */
    struct kap_pairs extensions;
    /* A token is treated as expired this long before it really expires. */
    int64_t margin_ns;
};

/* Returns KAP_EINVAL if the settings are incomplete or contradict each other. */
enum kap_status kap_kafka_oauth_check(const struct kap_kafka_oauth *o, struct kap_error *err);

struct kap_kafka_tokens;
/* Creates a token source with a copy of the settings. The caller owns it. */
struct kap_kafka_tokens *kap_kafka_tokens_new(const struct kap_kafka_oauth *o);
void kap_kafka_tokens_free(struct kap_kafka_tokens *s); /* Accepts NULL. */
/* Gives the client `rk` a token, or the reason why there is none. Blocks while it queries the token endpoint. */
void kap_kafka_tokens_refresh(const struct kap_kafka_tokens *s, rd_kafka_t *rk);

#endif
