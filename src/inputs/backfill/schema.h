/* Reads from InfluxDB which fields the measurements of a source have, and their types. When past points are read for a
 * backfill or backtest, this schema tells fields from tags, and restores the types that the JSON of a response loses.
 * One thread at a time may use a schema. */
#ifndef KAP_INPUTS_BACKFILL_SCHEMA_H
#define KAP_INPUTS_BACKFILL_SCHEMA_H

#include "base/data/block.h"
#include "inputs/backfill/reader.h"

struct kap_past_schema;

/* Queries the schema for the InfluxDB, database, retention policy and measurement of `s`, and blocks until the response
 * arrives or *cancel is set. The caller owns *ret. */
enum kap_status kap_past_schema_read(struct kap_influxdb *influxdb, const struct kap_past_source *s,
                                     const _Atomic bool *cancel, struct kap_past_schema **ret, struct kap_error *err);
void kap_past_schema_free(struct kap_past_schema *s); /* Accepts NULL. */
/* Returns whether any of the measurements has a field with this name. */
bool kap_past_schema_has(const struct kap_past_schema *s, struct kap_str field);
/* Converts the integers in the float fields of a block to floats. This is needed because JSON may write 2.0 as 2. */
void kap_past_schema_apply(const struct kap_past_schema *s, struct kap_block *b);

#endif
