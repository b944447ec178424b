/* Fills the states of stream tasks with the points of the past (stream/runtime/backfill_run.h). Tasks that read the same
 * measurements share one read.
 * Ownership: all is borrowed for the call. Threads: any; it waits for answers. */
#ifndef KAP_INPUTS_BACKFILL_BACKFILL_H
#define KAP_INPUTS_BACKFILL_BACKFILL_H

#include "inputs/backfill/reader.h"
#include "lang/pipeline/graph.h"
#include "stream/runtime/point_set.h"

struct kap_input_buffer; /* stream/engine/input_buffer.h */
struct kap_recovery;     /* stream/engine/recovery.h */
struct kap_services;     /* stream/runtime/services.h */

struct kap_past_task {
    struct kap_str id;
    struct kap_graph *graph;                     /* its databases are those that the task reads */
    struct kap_str state;                        /* a checkpoint to begin with; "": none */
    bool state_changed;                          /* of an earlier form of the task */
    int64_t state_ns;                            /* when it was saved */
    const struct kap_recovery *recovered;        /* the points of the input log that it has; NULL: not known */
    const struct kap_input_buffer *measurements; /* with `recovered`: a hold of what the task reads */
    int64_t from_ns; /* points from then on are needed; later: from when on they were read */
    /* After a change of the script: the nodes that have kept their state (stream/runtime/kept_nodes.h), and from when on the
     * others need points. NULL: they need none. */
    const bool *kept_nodes;
    int64_t lost_from_ns;
    /* The input since a reload. Its points are left to the live task, so that their outputs are not lost. NULL: none. */
    const struct kap_input_buffer *reload_buffer;
    /* The task ran until a moment ago. The newest points that its state lacks are left to the live task, as a client that
     * sends them again would have had their outputs. */
    bool is_restart;
    /* The result: */
    struct kap_batch missed; /* these points; the caller's */
    struct kap_point_set *
        used_points; /* the points that may still arrive here: those of the last minutes. A reference; NULL: it failed */
    struct kap_buf new_state; /* the caller's */
    enum kap_status status;
    struct kap_error err;
};

struct kap_past_backfill_options {
    const char *log; /* these three: see struct kap_past_query */
    int64_t log_until_ns;
    struct kap_influxdb *influxdb;
    const struct kap_services *services; /* of live tasks */
    int64_t budget_bytes;                /* of each task; 0: any */
    int64_t now_ns;
    const _Atomic bool *cancel;
};

/* Failures are InfluxDB's; those of single tasks are in their results. */
enum kap_status kap_past_backfill(const struct kap_past_backfill_options *f, struct kap_past_task **tasks, size_t n,
                                  struct kap_error *err);

/* How far the data of a running task are behind the clock, by the newest point of its measurements in the log; at most a day. */
int64_t kap_past_lag(const struct kap_past_backfill_options *f, struct kap_graph *g);

/* How much of the past a task needs; 0: nothing. `kept`: see kap_graph_lookback_lost(); may be NULL. Points are read only where
 * a node needs a number of points. */
enum kap_status kap_past_lookback(const struct kap_past_backfill_options *f, struct kap_graph *g, const bool *kept,
                                  int64_t *ret, struct kap_error *err);

#endif
