/* Finds the hosts for which all points fail in a node, as when an upgrade of some hosts renames a field. The task no
 * longer watches these hosts, although the totals of the node look healthy. One success for any group of a host clears
 * it, because Telegraf writes some measurements as several lines with different fields.
 *
 * Single groups are tracked in the same way, such as one target of a poller whose other targets work.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_FAILING_HOSTS_H
#define KAP_STREAM_RUNTIME_FAILING_HOSTS_H

#include "stream/runtime/instance.h"

/* Records an error of the node for `g`, which may be NULL, and for its host. */
void kap_failing_hosts_note_error(struct kap_node *n, const struct kap_group *g);
/* Removes `g` and its host from the node's failures, of which there must be some. */
void kap_failing_hosts_remove(struct kap_node *n, const struct kap_group *g);

/* Records that the node has evaluated a point of `g`, which may be NULL. */
static inline void kap_failing_hosts_note_success(struct kap_node *n, const struct kap_group *g)
{
    if (__builtin_expect(n->failing_hosts != NULL, 0) && g)
        kap_failing_hosts_remove(n, g);
}

/* Appends a text that names a node, the hosts that have failed there for half a minute, and the error. Appends nothing
 * if there are no such hosts. */
void kap_failing_hosts_describe(const struct kap_instance *s, struct kap_buf *out);
/* Does the same for single groups. */
void kap_failing_hosts_describe_groups(const struct kap_instance *s, struct kap_buf *out);
/* Frees the node's failing hosts. */
void kap_failing_hosts_free(struct kap_node *n);

#endif
