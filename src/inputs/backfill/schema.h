/* The fields that measurements have in InfluxDB, with their types.
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_INPUTS_BACKFILL_SCHEMA_H
#define KAP_INPUTS_BACKFILL_SCHEMA_H

#include "base/data/block.h"
#include "inputs/backfill/reader.h"

struct kap_past_schema;

/* Uses the cluster, database, policy and measurement of the source. Waits for the response. */
enum kap_status kap_past_schema_read(struct kap_influxdb *influxdb, const struct kap_past_source *s,
                                     const _Atomic bool *cancel, struct kap_past_schema **ret, struct kap_error *err);
void kap_past_schema_free(struct kap_past_schema *s); /* NULL is fine */
/* Whether any of the measurements has a field of this name. */
bool kap_past_schema_has(const struct kap_past_schema *s, struct kap_str field);
/* Converts integers in float fields to floats: in JSON, 2.0 may be written as 2. */
void kap_past_schema_apply(const struct kap_past_schema *s, struct kap_block *b);

#endif
