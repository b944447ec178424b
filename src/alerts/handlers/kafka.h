/* What the Kafka handler shares with the Kafka input: the connection that a [[kafka]] section describes. Threads: all. */
#ifndef KAP_ALERTS_HANDLERS_KAFKA_H
#define KAP_ALERTS_HANDLERS_KAFKA_H

#include "alerts/handlers/kafka_oauth.h"

/* The enabled section with that ID, or NULL. */
const void *kap_kafka_find_section(const void *sections, size_t n, struct kap_str id);
void kap_kafka_describe_section(const void *section, struct kap_buf *text); /* all of it, as a text to compare */

struct kap_kafka_client {
    rd_kafka_t *rk;
    struct kap_kafka_tokens *tokens; /* NULL: OAUTHBEARER is not used */
    /* Private. Why the brokers were not reached since the latest success; "": nothing is known. */
    char cause[320];
    int64_t refused_ns; /* when it was noted, if it is a refusal of a certificate or login; else 0 */
};

enum kap_status kap_kafka_set_option(rd_kafka_conf_t *conf, const char *name, const char *value, struct kap_error *err);
/* Takes `conf`, and adds brokers, TLS and SASL to it. *ret is zeroed at first, must not move, and is closed only after a success. */
enum kap_status kap_kafka_open_client(const void *section, rd_kafka_type_t type, rd_kafka_conf_t *conf,
                                      struct kap_kafka_client *ret, struct kap_error *err);
void kap_kafka_close_client(struct kap_kafka_client *client);
/* Polls the client, and returns the outcome of a request. Errors of the library itself, which are negative, get their cause. */
enum kap_status kap_kafka_check_result(struct kap_kafka_client *p, rd_kafka_resp_err_t error, struct kap_error *err);

#endif
