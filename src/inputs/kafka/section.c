/* Defines the [[kafka-input]] section of the configuration, for reading line protocol from a Kafka topic: its options,
 * defaults and validation. See section.h. */
#include "inputs/kafka/section.h"

#include "base/memory/mem.h"

#include <string.h>

#define TOPIC_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
/* Kafka's limit on the length of a topic name. */
enum { TOPIC_BYTES = 249 };

static void set_defaults(void *config)
{
    *(struct kap_kafka_input_config *)config = (struct kap_kafka_input_config){
        .enabled = true,
        .cluster = KAP_STR("default"),
        .topic = KAP_STR("telegraf"),
        .group = KAP_STR("kapacitor"),
        .database = KAP_STR("telegraf"),
        .retention_policy = KAP_STR(""),
        .cells = 1,
    };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_kafka_input_config *c = config;
    if (c->topic.n == 0 || c->topic.n > TOPIC_BYTES || strspn(c->topic.p, TOPIC_CHARACTERS) != c->topic.n)
        return kap_fail(err, KAP_EINVAL, "topic must be one name of letters, digits, '.', '_' and '-', not \"%.*s\"",
                        KAP_STR_ARG(c->topic));
    if (c->database.n == 0 || c->group.n == 0)
        return kap_fail(err, KAP_EINVAL, "%s must not be empty", c->group.n ? "database" : "group");
    if (c->cells < 1)
        return kap_fail(err, KAP_EINVAL, "cells must be 1 or more");
    if (c->cell < 0 || c->cell >= c->cells)
        return kap_fail(err, KAP_EINVAL, "cell must be from 0 to %lld, as cells is %lld", (long long)c->cells - 1,
                        (long long)c->cells);
    return KAP_OK;
}

char *kap_kafka_input_make_name(const struct kap_kafka_input_config *c)
{
    return kap_asprintf("%s@%s", c->topic.p, c->cluster.p);
}

char *kap_kafka_input_describe_settings(const struct kap_kafka_input_config *c)
{
    return kap_asprintf("[[kafka-input]] cluster=\"%s\" topic=\"%s\" cell=%lld cells=%lld group=\"%s\" database=\"%s\" "
                        "retention-policy=\"%.*s\"",
                        c->cluster.p, c->topic.p, (long long)c->cell, (long long)c->cells, c->group.p, c->database.p,
                        KAP_STR_ARG(c->retention_policy));
}

#define AT(kind, member, option, text) KAP_PROP_AT(kind, struct kap_kafka_input_config, member, NULL, option, text)
static const struct kap_prop props[] = {
    AT(BOOL, enabled, "enabled", "Read this topic."),
    AT(STRING, cluster, "cluster", "ID of the [[kafka]] section with the brokers, TLS and SASL."),
    AT(STRING, topic, "topic", "Kafka topic."),
    AT(STRING, group, "group",
       "Consumer group that stores the offsets. The cells of a site share it, and nobody else."),
    AT(STRING, database, "database", "Database of the points."),
    AT(STRING, retention_policy, "retention-policy", "Retention policy of the points."),
    AT(INT, cell, "cell", "This cluster reads the partitions whose number modulo cells is this one."),
    AT(INT, cells, "cells", "Number of clusters that share the topic."),
    { .kind = KAP_PROP_END },
};

const struct kap_section kap_kafka_input_section = {
    .name = "kafka-input",
    .doc = "Line protocol from a Kafka topic. All members of a cluster need the same section.",
    .page = "guides/inputs.md",
    .size = sizeof(struct kap_kafka_input_config),
    .init = set_defaults,
    .props = props,
    .is_repeatable = true,
    .check = check_section,
};
