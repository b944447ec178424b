/* The Kafka input: a thread that reads a topic while this member leads, one batch at a time.
 *
 * Each batch carries the offsets after it as a bookmark (inputs/log/bookmarks.h), so the input log of each member says exactly where to
 * continue. The offsets of the consumer group serve a member that has no bookmark, and are committed after a sync of that log. Where two
 * members have read the same messages, as both sides of a network partition do, the cluster recognises their points as copies.
 * Ownership: the caller's; options are borrowed. Threads: any but a worker and the control loop. */
#ifndef KAP_INPUTS_KAFKA_READER_H
#define KAP_INPUTS_KAFKA_READER_H

#include "base/stats.h"
#include "config/definitions/overrides.h"
#include "inputs/kafka/section.h"
#include "inputs/log/log.h"
#include "stream/engine/engine.h"

struct kap_kafka_reader;

struct kap_kafka_reader_options {
    const struct kap_kafka_input_config *config;
    struct kap_str rp;
    struct kap_overrides *overrides; /* have the [[kafka]] sections */
    struct kap_engine *engine;
    struct kap_input_log *log; /* NULL: it could not be opened */
    void *ctx;
    bool (*is_leading)(void *ctx);
    /* Passes the points to the cluster, and waits for the result: see kap_cluster_input_send_messages(). */
    enum kap_status (*send)(void *ctx, struct kap_input *in, struct kap_str bookmark, uint64_t identity,
                            struct kap_error *err);
};

enum kap_status kap_kafka_reader_new(const struct kap_kafka_reader_options *opts, struct kap_kafka_reader **ret,
                                     struct kap_error *err);
void kap_kafka_reader_begin_stop(struct kap_kafka_reader *r); /* does not wait */
void kap_kafka_reader_stop(struct kap_kafka_reader *r);
void kap_kafka_reader_free(struct kap_kafka_reader *r);
void kap_kafka_reader_write_stats(const struct kap_kafka_reader *r, struct kap_stat_writer *w);

#endif
