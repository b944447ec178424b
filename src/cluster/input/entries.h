/* The kinds of entries that the cluster input appends to the replicated log, and the encoding of those without points.
 * The functions may be called on any thread. */
#ifndef KAP_CLUSTER_INPUT_ENTRIES_H
#define KAP_CLUSTER_INPUT_ENTRIES_H

#include "base/daemon/position.h"
#include "base/containers/buf.h"
#include "stream/engine/control_entries.h"

enum cluster_input_entry_kind {
    /* The entry has the points of a write. An empty entry, a tick, only makes time pass for the tasks. */
    CLUSTER_INPUT_ENTRY_POINTS,
    /* All replicas of a task change to its next run, which is its new version. */
    CLUSTER_INPUT_ENTRY_TASK_CHANGE,
    /* All replicas switch to the reloaded values of the sideload sources. */
    CLUSTER_INPUT_ENTRY_SIDELOAD_RELOAD,
    /* The entry announces a condition to all replicas (stream/engine/control_entries.h). */
    CLUSTER_INPUT_ENTRY_CONTROL,
    /* The entry is damaged, or has a kind of a later release. It counts as a tick. */
    CLUSTER_INPUT_ENTRY_UNKNOWN,
};

/* A decoded entry. Only the field for its kind is set, and its strings are borrowed. */
struct cluster_input_entry {
    enum cluster_input_entry_kind kind;
    /* The next run of the task that changes. It is positive. */
    kap_run_id run_id;
    /* The sideload sources that could not be read, and so keep their old values. */
    struct kap_str failed_sources;
    struct kap_control_entry control;
};

/* Appends the encoding of an entry without points. `wall_ns` is the current time. */
void cluster_input_encode_entry(const struct cluster_input_entry *entry, int64_t wall_ns, struct kap_buf *out);
/* Decodes an entry, but not its points. The strings of the result point into `bytes`. */
struct cluster_input_entry cluster_input_decode_entry(struct kap_str bytes);

#endif
