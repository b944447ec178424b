/* Does a query write data, or send any? Shadow mode and backtests do not execute such queries. Threads: any. */
#ifndef KAP_NET_INFLUXDB_READ_ONLY_H
#define KAP_NET_INFLUXDB_READ_ONLY_H

#include "base/error.h"
#include "base/str.h"

/* Accepts one SELECT without INTO, or one SHOW. */
enum kap_status kap_influxql_check_read_only(struct kap_str text, struct kap_error *err);
/* Refuses to() and wideTo(), and packages that are not known to only read, such as "http" and "slack". */
enum kap_status kap_flux_check_read_only(struct kap_str text, struct kap_error *err);

#endif
