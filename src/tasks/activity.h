/* What tasks do, each in a few numbers: for lists of thousands. */
#ifndef KAP_TASKS_ACTIVITY_H
#define KAP_TASKS_ACTIVITY_H

#include "stream/runtime/stats.h"
#include "tasks/task.h"

struct kap_task_activity {
    int64_t points, series, errors, bytes, cpu_ns; /* points that its sources took */
    int64_t latest_ns, pause_ns; /* when they came last, 0: never; the longest time without any before */
    double points_per_second;
    size_t alert_nodes;
    const char *failing; /* a node at which all fails that comes; NULL: none. Of the task's graph */
};
void kap_task_summarize_activity(const struct kap_task_stats *st, struct kap_task_activity *ret);

/* What the cluster knows of a task beside that. */
struct kap_task_cluster_facts {
    uint64_t alerts;                   /* changes to another level than OK, since ever */
    int64_t last_alert_ns;             /* when it alerted last */
    bool runs_elsewhere;               /* it runs at another member; */
    struct kap_task_activity activity; /* which says this */
};
/* {"points":..,"points-per-second":..,"series":..,"errors":..,"bytes":..,"cpu-ns":..,"alert-nodes":..}, and where something is known of it
 * (else NULL) "alerts" and "last-alert"; "failing". */
void kap_task_activity_json(const struct kap_task_activity *a, const struct kap_task_cluster_facts *facts,
                            struct kap_json *j);

/* A task in a list. Borrowed for the call. */
struct kap_task_brief {
    struct kap_str id;
    enum kap_task_type type;
    bool enabled;
    const char *error; /* why it does not run here; "" */
    int64_t created_ns, modified_ns, last_enabled_ns;
    const struct kap_task_activity *activity; /* NULL: it does not run here */
};
/* In byte order of their IDs. */
void kap_tasks_each_brief(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_brief *b), void *ctx);

#endif
