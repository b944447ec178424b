/* The [[kafka-input]] section of the configuration, which makes the server read line protocol from a Kafka topic (see
 * reader.h). It is separate from the reader because it is also compiled without librdkafka. The functions keep no
 * state. */
#ifndef KAP_INPUTS_KAFKA_SECTION_H
#define KAP_INPUTS_KAFKA_SECTION_H

#include "config/config.h"

struct kap_kafka_input_config {
    bool enabled;
    /* `cluster` is the ID of the [[kafka]] section with the brokers, and `group` is the consumer group that stores the
     * offsets. */
    struct kap_str cluster, topic, group, database, retention_policy;
    /* `cells` Kapacitor clusters share the topic. This one reads the partitions whose number modulo `cells` is
     * `cell`. */
    int64_t cell, cells;
};

extern const struct kap_section kap_kafka_input_section;

/* Returns "topic@cluster", the name of the input in reported problems, metrics and messages between members. The caller
 * frees it. */
char *kap_kafka_input_make_name(const struct kap_kafka_input_config *c);
/* Returns all settings as one line, which cluster members compare and show when they differ. The caller frees it. */
char *kap_kafka_input_describe_settings(const struct kap_kafka_input_config *c);

#endif
