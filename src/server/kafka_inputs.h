/* Connects the readers of the [[kafka-input]] sections to the engine and the cluster. Ownership and threads: as in inputs.h. */
#ifndef KAP_SERVER_KAFKA_INPUTS_H
#define KAP_SERVER_KAFKA_INPUTS_H

#include "server/inputs.h"

struct kap_kafka_inputs;

/* Before any task starts: checks the sections against the other ones, and tells the engine which databases may lag. */
enum kap_status kap_kafka_inputs_prepare(const struct kap_config *config, struct kap_engine *engine,
                                         struct kap_error *err);

/* Borrows the options. Sets *ret also when it fails. */
enum kap_status kap_kafka_inputs_new(const struct kap_inputs_options *options, struct kap_kafka_inputs **ret,
                                     struct kap_error *err);
void kap_kafka_inputs_stop(struct kap_kafka_inputs *all);
void kap_kafka_inputs_free(struct kap_kafka_inputs *all); /* NULL is fine */
void kap_kafka_inputs_write_stats(const struct kap_kafka_inputs *all, struct kap_stat_writer *w);

#endif
