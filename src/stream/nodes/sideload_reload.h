/* The sources of all sideload nodes of the process, and their reload. A reload has two steps, so that no worker waits for a file or a URL,
 * and all replicas change their values between the same two points: each member reads, and then all apply what they have read.
 * A list of *failures* is bytes that may be concatenated and sent to other members. Threads: all, but one at a time for a user. */
#ifndef KAP_STREAM_NODES_SIDELOAD_RELOAD_H
#define KAP_STREAM_NODES_SIDELOAD_RELOAD_H

#include "base/duration.h"
#include "stream/nodes/sideload_source.h"

#define KAP_SIDELOAD_READ_NS (15 * KAP_S)

struct kap_sideload_user;

struct kap_sideload_user *kap_sideload_add_user(struct kap_sideload_source *source); /* takes the reference */
void kap_sideload_remove_user(struct kap_sideload_user *u);                          /* NULL is fine */
/* The values for the node's present message; borrowed until the next call. Reports a failed reload as an error of the node. */
const struct kap_sideload_source *kap_sideload_get_values(struct kap_sideload_user *u, struct kap_node *n);
/* The present values have one that the node cannot convert. That is a problem until the next reload. */
void kap_sideload_report_wrong_type(struct kap_sideload_user *u, struct kap_str path, const char *key,
                                    const char *type);

/* Reads each source that was opened with the http() of these services once, and waits for KAP_SIDELOAD_READ_NS at most. */
void kap_sideload_read_sources(const struct kap_services *services, struct kap_buf *failures);
/* What was read applies to input with a later time than `after_ns` (0: to all). Sources among the failures keep their values. */
void kap_sideload_apply_sources(int64_t after_ns, struct kap_str failures);
enum kap_status kap_sideload_check_failures(struct kap_str failures,
                                            struct kap_error *err); /* describes the first one */

#endif
