/* Conditions of from() nodes as InfluxQL, so that InfluxDB leaves out series that no task wants. The result may select more
 * than the nodes do, never less: they still evaluate their conditions. Threads: any. */
#ifndef KAP_INPUTS_BACKFILL_CONDITION_H
#define KAP_INPUTS_BACKFILL_CONDITION_H

#include "inputs/backfill/schema.h"

/* Appends a condition on tags, in parentheses; nothing if all series are needed. */
void kap_past_condition(const struct kap_past_source *s, const struct kap_past_schema *schema, struct kap_buf *out);

#endif
