/* Finds the lines because of which InfluxDB refused a whole write, so that the write queue can send the others again.
 * InfluxDB 2 refuses all lines if it cannot parse one, and InfluxDB 3 also if one conflicts with the schema of its
 * table.
 *
 * The lines are identified from the error response. Bisecting the request would find them too, but slowly, because
 * InfluxDB 3 confirms each good part only at the next flush of its log, once a second. The function is thread-safe. */
#ifndef KAP_NET_INFLUXDB_REJECTED_LINES_H
#define KAP_NET_INFLUXDB_REJECTED_LINES_H

#include "base/containers/buf.h"

/* Appends each of `lines` to `rejected` if the error `response` points to it, and otherwise to `others`, keeping the
 * order. InfluxDB may refuse some of the others in the next attempt. */
void kap_find_rejected_lines(struct kap_str lines, struct kap_str response, struct kap_buf *rejected,
                             struct kap_buf *others);

#endif
