/* Tells when the input of the TCP and UDP listeners has reached this machine. A write has the time of its arrival,
 * however long it has then waited in its socket or in a queue (stream/runtime/waited_points.h).
 *
 * The module keeps no state. */
#ifndef KAP_INPUTS_LISTENERS_ARRIVAL_H
#define KAP_INPUTS_LISTENERS_ARRIVAL_H

#include "stream/engine/engine.h"

#include <sys/types.h>

/* Makes the kernel record arrivals at this socket, and at the connections that it accepts. */
void kap_arrival_enable(int fd);
/* Works like recv() with MSG_DONTWAIT. `*ret_arrival_ns` receives the monotonic time at which the data have arrived. */
ssize_t kap_arrival_receive(int fd, void *out, size_t size, int64_t *ret_arrival_ns);
/* Sets `now_ns` and `has_waited` of a write whose data have arrived at this monotonic time. */
void kap_arrival_date_write(struct kap_write *w, int64_t arrival_ns);

#endif
