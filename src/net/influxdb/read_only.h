/* Checks that an InfluxQL or Flux query neither writes data nor sends any to another system. A backtest, which runs a
 * task over past data, must have no side effects. Neither must a server in shadow mode, which runs beside a production
 * server. In these two cases query.c executes only queries that pass. In doubt, a query fails the check. The functions
 * are thread-safe. */
#ifndef KAP_NET_INFLUXDB_READ_ONLY_H
#define KAP_NET_INFLUXDB_READ_ONLY_H

#include "base/error.h"
#include "base/text/str.h"

/* Returns KAP_OK for a single SELECT without INTO, or a single SHOW. Otherwise `err` gives the reason. */
enum kap_status kap_influxql_check_read_only(struct kap_str text, struct kap_error *err);
/* Returns KAP_ESTATE if the query uses to() or wideTo(), or imports a package that is not known to only read, such as
 * "http" or "slack". */
enum kap_status kap_flux_check_read_only(struct kap_str text, struct kap_error *err);

#endif
