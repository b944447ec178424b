/* [[kafka-input]] */
#ifndef KAP_INPUTS_KAFKA_SECTION_H
#define KAP_INPUTS_KAFKA_SECTION_H

#include "config/config.h"

struct kap_kafka_input_config {
    bool enabled;
    struct kap_str cluster, topic, group, database, retention_policy;
    int64_t cell, cells;
};

extern const struct kap_section kap_kafka_input_section;

/* "topic@cluster" names the input in problems, metrics and notices. The caller frees it. */
char *kap_kafka_input_make_name(const struct kap_kafka_input_config *c);
/* All settings, as members compare and report them. The caller frees the text. */
char *kap_kafka_input_describe_settings(const struct kap_kafka_input_config *c);

#endif
