/* Translates the where() conditions of from() nodes into InfluxQL. When past points are read for a backfill or backtest
 * (select.c), InfluxDB can then leave out the series that no task needs. The result may select more than the nodes do,
 * but never less, and the nodes still evaluate their own conditions. Thread-safe. */
#ifndef KAP_INPUTS_BACKFILL_CONDITION_H
#define KAP_INPUTS_BACKFILL_CONDITION_H

#include "inputs/backfill/schema.h"

/* Appends a parenthesized condition on tags that accepts every series that one of the source's filters may accept.
 * Appends nothing if all series are needed. `schema` tells fields from tags. */
void kap_past_condition(const struct kap_past_source *s, const struct kap_past_schema *schema, struct kap_buf *out);

#endif
