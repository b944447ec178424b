/* Backfills stream tasks: builds the states of their nodes from past points, so that a task does not start with empty
 * windows. The points come from the input log (the recent points on the local disk) and from InfluxDB. They run through
 * a private copy of each task that sends nothing (stream/runtime/backfill_run.h). Several tasks share one read.
 *
 * A database that Kafka feeds is never read from InfluxDB. Kafka itself delivers the points of an outage, and these
 * must raise their alerts, which they cannot do in nodes that are already past them. InfluxDB also has the hosts of
 * other cells, which a `deadman` would report as dead.
 *
 * tasks/backfill.c decides when to call this, and then starts the live task with the resulting state. Arguments are
 * borrowed for the call. The functions block while they wait for InfluxDB, and can be called on any thread that may
 * block. */
#ifndef KAP_INPUTS_BACKFILL_BACKFILL_H
#define KAP_INPUTS_BACKFILL_BACKFILL_H

#include "inputs/backfill/reader.h"
#include "lang/pipeline/graph.h"
#include "stream/runtime/point_set.h"

struct kap_engine;       /* stream/engine/engine.h */
struct kap_input_buffer; /* stream/engine/input_buffer.h */
struct kap_recovery;     /* stream/engine/recovery.h */
struct kap_services;     /* stream/runtime/services.h */

/* The parameters and the result of backfilling one task. */
struct kap_past_task {
    struct kap_str id;
    /* The task's graph, with the databases that it reads. */
    struct kap_graph *graph;
    /* The checkpoint from which the backfill continues, or "". */
    struct kap_str state;
    /* The checkpoint belongs to an earlier form of the task. */
    bool state_changed;
    /* When the checkpoint was saved. */
    int64_t state_ns;
    /* The range of the input log that was replayed into the checkpoint, or NULL if that is unknown. */
    const struct kap_recovery *recovered;
    /* With `recovered`, an input buffer that selects the measurements which the task reads. */
    const struct kap_input_buffer *measurements;
    /* The task needs the points from this time on. The backfill changes it to the time from which it has used them. */
    int64_t from_ns;
    /* After a change of the script, `kept_nodes` says for each node whether it has kept its state
     * (stream/runtime/kept_nodes.h). The other nodes need the points from `lost_from_ns` on. It is NULL if they need
     * none. */
    const bool *kept_nodes;
    int64_t lost_from_ns;
    /* The input that was buffered since a reload, or NULL. Its points are left to the live task, so that their outputs
     * are not lost. */
    const struct kap_input_buffer *reload_buffer;
    /* The task ran until a moment ago. The newest points that its state lacks are then left to the live task, in
     * `missed`. They thus have the same outputs as if their client had sent them again. */
    bool is_restart;
    /* --- Results, which the caller owns --- */
    /* The points that the live task must process after a restart. */
    struct kap_batch missed;
    /* The keys of the recent points that were used. These may still arrive as live input, and must not count twice. It
     * is NULL after a failure. */
    struct kap_point_set *used_points;
    /* The new state of the task. */
    struct kap_buf new_state;
    enum kap_status status;
    struct kap_error err;
};

/* The settings that all tasks of one backfill share. */
struct kap_past_backfill_options {
    /* The folder of the input log, or NULL if it is not read. */
    const char *log;
    /* Points that arrived in the log after this time are left out, unless it is 0. */
    int64_t log_until_ns;
    /* The InfluxDB client, or NULL if InfluxDB is not read. */
    struct kap_influxdb *influxdb;
    /* The engine of the live tasks, which knows the databases that Kafka feeds. */
    const struct kap_engine *engine;
    /* The services that the nodes of live tasks use. */
    const struct kap_services *services;
    /* Memory limit for each task's state, or 0 for no limit. */
    int64_t budget_bytes;
    int64_t now_ns;
    /* Another thread sets this flag to stop the backfill. May be NULL. */
    const _Atomic bool *cancel;
};

/* Returns whether the task reads a database that may be backfilled from InfluxDB. */
bool kap_past_may_read_influxdb(const struct kap_engine *engine, struct kap_graph *g);

/* Backfills `n` tasks with one read. Fails only if the read fails or is cancelled. The failure of a single task is in
 * its `status`. */
enum kap_status kap_past_backfill(const struct kap_past_backfill_options *f, struct kap_past_task **tasks, size_t n,
                                  struct kap_error *err);

/* Returns how far the task's data lag behind the clock, judged by the newest point of its measurements in the input
 * log. Returns 0 if there is none within the last day. */
int64_t kap_past_lag(const struct kap_past_backfill_options *f, struct kap_graph *g);

/* Sets *ret to the task's lookback: how much past data its state depends on, or 0 for none. Unless `kept` is NULL, only
 * nodes that have not kept their state count. If a node needs a number of points rather than a duration, this reads
 * points to find their interval. */
enum kap_status kap_past_lookback(const struct kap_past_backfill_options *f, struct kap_graph *g, const bool *kept,
                                  int64_t *ret, struct kap_error *err);

#endif
