/* A connection that reads a cell's partitions of a topic, merged by time (partitions.h).
 *
 * It joins no balanced group, which would wait 45 s for a dead reader, and give each side of a network partition only some hosts.
 * The group merely stores offsets. Threads: one, except where noted. Calls wait for the brokers for 2 s at a time. */
#ifndef KAP_INPUTS_KAFKA_CONSUMER_H
#define KAP_INPUTS_KAFKA_CONSUMER_H

#include "inputs/kafka/section.h"

struct kap_consumer;

struct kap_consumer_options { /* borrowed */
    const struct kap_kafka_input_config *config;
    const void *section; /* [[kafka]] */
    int partitions;      /* of the topic; 0: the number is not known yet */
    /* The partition does not have the offset `from`, and continues at `to`. */
    void (*on_jump)(void *ctx, int32_t partition, int64_t from, int64_t to);
    void *ctx;
};

enum kap_status kap_consumer_new(const struct kap_consumer_options *opts, struct kap_consumer **ret,
                                 struct kap_error *err);
void kap_consumer_free(struct kap_consumer *c); /* NULL is fine */
/* Begins at `offsets` (offsets.h), or else at those of the group, but not before `floor`. If no partition has an offset, all begin at
 * their ends. May be repeated after a failure. */
enum kap_status kap_consumer_start(struct kap_consumer *c, struct kap_str offsets, struct kap_str floor,
                                   struct kap_error *err);
/* As the brokers have last reported them. If that differs from the options, a new consumer is needed. */
int kap_consumer_count_partitions(const struct kap_consumer *c);

/* The rest is for a consumer that has started. */

struct kap_kafka_message {
    int32_t partition;
    int64_t offset, time_ns;
    struct kap_str text; /* valid until the next one is taken */
};

void kap_consumer_poll_partitions(struct kap_consumer *c); /* before each batch */
bool kap_consumer_take_message(struct kap_consumer *c, struct kap_kafka_message *ret);
void kap_consumer_write_offsets(const struct kap_consumer *c,
                                struct kap_buf *out); /* after the messages that were taken */

struct kap_kafka_lag {
    int64_t messages, ns;
};
/* As of the latest poll. Fails with the reason if a partition is unreachable or behind. */
enum kap_status kap_consumer_check_lag(struct kap_consumer *c, struct kap_kafka_lag *ret, struct kap_error *err);
enum kap_status kap_consumer_commit_offsets(struct kap_consumer *c, struct kap_str offsets,
                                            struct kap_error *err); /* any thread */

#endif
