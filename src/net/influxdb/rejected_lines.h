/* Finds the lines because of which InfluxDB has refused a whole request. InfluxDB 2 refuses all lines if it cannot parse one, and
 * InfluxDB 3 also if one conflicts with its table. Halving the request would find them too, but InfluxDB 3 confirms each good
 * part only at the next flush of its log, once a second. */
#ifndef KAP_NET_INFLUXDB_REJECTED_LINES_H
#define KAP_NET_INFLUXDB_REJECTED_LINES_H

#include "base/buf.h"

/* Appends each line either to `blamed` or to `others`, in their order. The others may be refused in turn. */
void kap_find_rejected_lines(struct kap_str lines, struct kap_str response, struct kap_buf *rejected,
                             struct kap_buf *others);

#endif
