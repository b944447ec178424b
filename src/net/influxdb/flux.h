/* The reading of annotated CSV, in which InfluxDB 2 answers Flux queries, as it arrives
 * (https://docs.influxdata.com/influxdb/v2/reference/syntax/annotated-csv/):
 *
 *     #datatype,string,long,dateTime:RFC3339,double,string,string,string
 *     #group,false,false,false,false,true,true,true
 *     #default,_result,,,,,,
 *     ,result,table,_time,_value,_field,_measurement,host
 *     ,,0,2020-01-01T00:00:00Z,15.4,v,cpu,a
 *
 * Each table is a block: _measurement is its name, _time the time, columns of the group key its tags (but
 * _start and _stop), the others fields. Empty values are those of #default, or missing. A table "error"
 * ends the reading with its text. Memory: one table and one record.
 *
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_NET_INFLUXDB_FLUX_H
#define KAP_NET_INFLUXDB_FLUX_H

#include "net/influxdb/query.h"

#define KAP_FLUX_RECORD_BYTES (16 << 20)
#define KAP_FLUX_COLUMNS 10000

struct kap_flux;

struct kap_flux *kap_flux_new(kap_result_fn fn, void *ctx);
void kap_flux_free(struct kap_flux *f); /* NULL is fine */
/* Errors name the line. */
enum kap_status kap_flux_feed(struct kap_flux *f, struct kap_str piece, struct kap_error *err);
enum kap_status kap_flux_end(struct kap_flux *f, struct kap_error *err);

#endif
