/* A streaming parser for annotated CSV, the format in which InfluxDB 2 responds to Flux queries. query.c feeds it the
 * response as it arrives. See https://docs.influxdata.com/influxdb/v2/reference/syntax/annotated-csv/.
 *
 *       #datatype,string,long,dateTime:RFC3339,double,string,string,string
 *       #group,false,false,false,false,true,true,true
 *       #default,_result,,,,,,
 *       ,result,table,_time,_value,_field,_measurement,host
 *       ,,0,2020-01-01T00:00:00Z,15.4,v,cpu,a
 *
 * Each table becomes a block of points (base/data/block.h). The column _measurement gives its name, and _time or time
 * the time of a point. The columns result, table, _start and _stop are dropped. Of the others, those in the group key
 * (#group is true) become tags, and the rest become fields.
 *
 * An empty value takes that of #default. Without a default the field is missing, or is "" in a string column. A row
 * without any field is dropped. An error table makes the parser fail with its text.
 *
 * The parser keeps one table and one CSV record in memory. The caller owns it, and one thread at a time may use it. */
#ifndef KAP_NET_INFLUXDB_FLUX_H
#define KAP_NET_INFLUXDB_FLUX_H

#include "net/influxdb/query.h"

/* Limits on the size of one CSV record and on the columns of a table. */
#define KAP_FLUX_RECORD_BYTES (16 << 20)
#define KAP_FLUX_COLUMNS 10000

struct kap_flux;

/* Creates a parser that passes each complete table to `fn`, which then owns the block. */
struct kap_flux *kap_flux_new(kap_result_fn fn, void *ctx);
void kap_flux_free(struct kap_flux *f); /* Accepts NULL. */
/* Parses the next piece of the response, which may end anywhere. The message of a syntax error names the line. */
enum kap_status kap_flux_feed(struct kap_flux *f, struct kap_str piece, struct kap_error *err);
/* Ends the input, and passes on the last table. Fails if the response ends inside quotes or inside an error table. */
enum kap_status kap_flux_end(struct kap_flux *f, struct kap_error *err);

#endif
