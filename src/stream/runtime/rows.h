/* The nodes of a task process several points of a batch in one call (base/data/rows.h), if they have a function for that
 * (kap_node_run.rows). Each node processes all points before the next node does, instead of each point passing all
 * nodes. The output and its order are the same, as these nodes share no state. Points that such a function cannot
 * process, or that cause an error, are processed one by one.
 *
 * Threads: the shard's worker. */
#ifndef KAP_STREAM_RUNTIME_ROWS_H
#define KAP_STREAM_RUNTIME_ROWS_H

#include "base/data/rows.h"
#include "lang/lambda/lambda.h"
#include "stream/runtime/node.h"

struct kap_line_batch;
struct kap_instance;

enum { KAP_ROWS_MIN = 4 }; /* fewer are not worth it */

struct kap_rows_entry { /* a point on its way into a task */
    struct kap_group *group;
    const struct kap_graph_node *node; /* that it enters at */
    uint32_t point;                    /* its index in the batch */
    bool decided;                      /* see kap_point.is_selected */
};

/* Works off points of a batch, in order, until the task fails. */
void kap_instance_rows(struct kap_instance *s, const struct kap_line_batch *b, const struct kap_rows_entry *v,
                       size_t n);

/* --- for nodes, in rows() --- */

void kap_emit_rows(struct kap_node *n, const struct kap_rows *r);
/* Before something is done for the k-th point alone that others see: memory is charged, a batch emitted. */
void kap_rows_set_current(const struct kap_rows *r, uint32_t k);
/* the task has ended; the points behind the present one did not happen */
bool kap_rows_has_task_failed(const struct kap_rows *r);
/* Windows that rows() emits for single points. If the node below makes one point of each, they are passed on
 * together. */
struct kap_windows {
    struct kap_node *node;
    const struct kap_rows *rows;
    uint32_t k; /* the point that the next one is for */
    /* points that wait */
    uint32_t n;
    enum kap_type type;
    const struct kap_sym *name, *key;
    int64_t time_ns[KAP_ROWS_MAX];
    const struct kap_tags *tags[KAP_ROWS_MAX];
    struct kap_group *groups[KAP_ROWS_MAX];
    union kap_cell v[KAP_ROWS_MAX];
    uint8_t entered[KAP_ROWS_MAX];
};
static inline void kap_windows_begin(struct kap_windows *w, struct kap_node *n, const struct kap_rows *r)
{
    w->node = n;
    w->rows = r;
    w->k = w->n = 0;
    w->type = KAP_MISSING;
    w->name = w->key = NULL;
}
/* As kap_emit_ring(), for the node of the windows. */
void kap_windows_emit(struct kap_windows *w, const struct kap_batch_begin *b, const struct kap_ring *ring,
                      struct kap_field_buf *scratch);
/* Before memory is charged, which may end the task: what came before has to have happened then. */
void kap_windows_prepare_charge(struct kap_windows *w);
void kap_windows_end(struct kap_windows *w);
/* Those that an expression holds for. Returns how many of r->n it could be evaluated for, up to the first that it fails for. */
uint32_t kap_rows_where(struct kap_node *n, struct kap_lambda *l, struct kap_lambda_state *const *states,
                        const struct kap_rows *r, struct kap_rows *ret);

#endif
