/* A fast path that passes up to 64 points of a write through a task together, instead of one at a time.
 *
 * Such a set of points, stored in columns, is called *rows* (base/data/rows.h). A node takes part if it has the
 * callback kap_node_run.rows. It then processes all the points before the next node does. The output and its order are
 * the same as for single points, because these nodes share no state. Points that the callback cannot process, or that
 * cause an error, are delivered one by one.
 *
 * The engine calls kap_instance_rows(), and nodes call the other functions. Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_ROWS_H
#define KAP_STREAM_RUNTIME_ROWS_H

#include "base/data/rows.h"
#include "lang/lambda/lambda.h"
#include "stream/runtime/node.h"

struct kap_line_batch;
struct kap_instance;

enum { KAP_ROWS_MIN = 4 }; /* Fewer points than this are not worth processing as rows. */

struct kap_rows_entry { /* A point of a write, as the engine has routed it to a task. */
    struct kap_group *group;
    const struct kap_graph_node *node; /* The node at which the point enters the task. */
    uint32_t point;                    /* The index of the point in the struct kap_line_batch. */
    bool decided; /* The routing index has already decided that the node reads the point (kap_node_run.route). */
};

/* Feeds the `n` points of the write `b` that `v` lists to the task, in order. Stops early if the task fails. */
void kap_instance_rows(struct kap_instance *s, const struct kap_line_batch *b, const struct kap_rows_entry *v,
                       size_t n);

/* --- For nodes, during a call of kap_node_run.rows --- */

/* Passes rows to the node's children. They are emitted as single points if the node has several children, a capture or
 * a watcher. */
void kap_emit_rows(struct kap_node *n, const struct kap_rows *r);
/* Makes the input point behind row `k` the task's current point. Call it before doing something for that row alone that
 * others can observe, such as charging memory or emitting a batch. */
void kap_rows_set_current(const struct kap_rows *r, uint32_t k);
/* Returns whether the task has failed. The node must then not process the rows after the current one. */
bool kap_rows_has_task_failed(const struct kap_rows *r);
/* Collects the batches that a window node emits while it processes rows. If its only child reduces each batch to one
 * point (kap_node_run.ring_value), these result points are gathered here, and passed on together as rows. */
struct kap_windows {
    /* The window node, and the rows that it is processing. */
    struct kap_node *node;
    const struct kap_rows *rows;
    /* The index of the row that causes the next batch. The node sets it. */
    uint32_t k;
    /* The number of gathered result points. The remaining fields describe them. */
    uint32_t n;
    /* The type of their only field. */
    enum kap_type type;
    /* Their measurement, and the name of that field. */
    const struct kap_sym *name, *key;
    int64_t time_ns[KAP_ROWS_MAX];
    const struct kap_tags *tags[KAP_ROWS_MAX];
    struct kap_group *groups[KAP_ROWS_MAX];
    union kap_cell v[KAP_ROWS_MAX];
    /* For each result point, the index of the input point that caused it. */
    uint8_t entered[KAP_ROWS_MAX];
};

/* Initializes `w` when the window node `n` begins to process the rows `r`. */
static inline void kap_windows_begin(struct kap_windows *w, struct kap_node *n, const struct kap_rows *r)
{
    w->node = n;
    w->rows = r;
    w->k = w->n = 0;
    w->type = KAP_MISSING;
    w->name = w->key = NULL;
}
/* Emits a batch of the window node, like kap_emit_ring(), but gathers the child's result in `w` if possible. */
void kap_windows_emit(struct kap_windows *w, const struct kap_batch_begin *b, const struct kap_ring *ring,
                      struct kap_field_buf *scratch);
/* Passes on the gathered points if the task has a memory budget. Call it before charging memory, because that may end
 * the task, and the results of earlier rows must have been emitted by then. */
void kap_windows_prepare_charge(struct kap_windows *w);
/* Passes on the remaining gathered points. */
void kap_windows_end(struct kap_windows *w);
/* Evaluates the condition `l` for the rows `r`, and stores those for which it is true in `ret`. `states` has the
 * lambda's state for each row. Returns the number of rows that were evaluated, which ends before the first row for
 * which the evaluation fails. */
uint32_t kap_rows_where(struct kap_node *n, struct kap_lambda *l, struct kap_lambda_state *const *states,
                        const struct kap_rows *r, struct kap_rows *ret);

#endif
