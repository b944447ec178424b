/* Summarizes what each task is doing in a few numbers, which are cheap enough for lists of thousands of tasks. The API
 * and the web console show them. Thread-safe. */
#ifndef KAP_TASKS_ACTIVITY_H
#define KAP_TASKS_ACTIVITY_H

#include "stream/runtime/stats.h"
#include "tasks/task.h"

/* The statistics of a running task, reduced to one set of numbers for all its nodes. */
struct kap_task_activity {
    /* `points` counts what the source nodes have accepted, and `series` is the most groups that any node has. Errors,
     * memory and processor time are totals. */
    int64_t points, series, errors, bytes, cpu_ns;
    /* When input last arrived (0 for never), and the longest pause in the input before that. */
    int64_t latest_ns, pause_ns;
    double points_per_second;
    /* Number of nodes that raise alerts. */
    size_t alert_nodes;
    /* The name of the first node at which all input fails, or NULL. It is borrowed from the task's graph. */
    const char *failing;
};

/* Computes the summary from the statistics of a task's nodes. */
void kap_task_summarize_activity(const struct kap_task_stats *st, struct kap_task_activity *ret);

/* What the cluster knows about a task beyond this member's statistics. */
struct kap_task_cluster_facts {
    uint64_t alerts;                   /* Total number of changes to a level other than OK. */
    int64_t last_alert_ns;             /* When the task last alerted, or 0 for never. */
    bool runs_elsewhere;               /* The task runs on another member. */
    struct kap_task_activity activity; /* That member's summary, if `runs_elsewhere` is set. */
};
/* Writes a JSON object with the keys "points", "points-per-second", "series", "errors", "bytes", "cpu-ns" and
 * "alert-nodes", and "failing" if a node fails. Unless `facts` is NULL it also has "alerts" and, after an alert,
 * "last-alert". */
void kap_task_activity_json(const struct kap_task_activity *a, const struct kap_task_cluster_facts *facts,
                            struct kap_json *j);

/* A task as a row of a list. Its pointers are valid only during the callback. */
struct kap_task_brief {
    struct kap_str id;
    enum kap_task_type type;
    bool enabled;
    const char *error; /* Why the task does not run on this member, or "". */
    int64_t created_ns, modified_ns, last_enabled_ns;
    const struct kap_task_activity *activity; /* NULL if the task does not run on this member. */
};
/* Calls fn() for each task, sorted by ID. */
void kap_tasks_each_brief(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_brief *b), void *ctx);

#endif
