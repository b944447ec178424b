/* The fields that a measurement has in InfluxDB. */
#ifndef KAP_INPUTS_BACKFILL_FIELDS_H
#define KAP_INPUTS_BACKFILL_FIELDS_H

#include "net/influxdb/influxdb.h"

/* Calls fn for each; none where there is no such measurement. Waits for the answer. Threads: any. */
enum kap_status kap_past_fields(struct kap_influxdb *influxdb, struct kap_str cluster, struct kap_str db,
                                struct kap_str measurement, void (*fn)(void *ctx, struct kap_str field), void *ctx,
                                struct kap_error *err);

#endif
