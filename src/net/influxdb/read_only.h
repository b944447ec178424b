/* Does a query write data, or send any? For shadow mode, in which such queries are not executed. Threads: any. */
#ifndef KAP_NET_INFLUXDB_READ_ONLY_H
#define KAP_NET_INFLUXDB_READ_ONLY_H

#include "base/error.h"
#include "base/str.h"

/* SELECT .. INTO. */
enum kap_status kap_influxql_check_read_only(struct kap_str text, struct kap_error *err);
/* Calls of to() and wideTo(), and packages that are not known to only read, such as "http" and "slack". */
enum kap_status kap_flux_check_read_only(struct kap_str text, struct kap_error *err);

#endif
