/* Internal header of the evaluation samples, the recent input of an alert node that GET /explain shows (see
 * eval_samples.h). eval_samples.c records the samples, eval_samples_explain.c reads them, and eval_samples_retained.c
 * keeps them over a restart of the task.
 *
 * Each sample has a *row* of floats. All series of a node have the same *columns*: first the fields that the alert's
 * conditions read, and then outputs of the nodes above the alert. */
#ifndef KAP_STREAM_NODES_EVAL_SAMPLES_IMPL_H
#define KAP_STREAM_NODES_EVAL_SAMPLES_IMPL_H

#include "base/table.h"
#include "stream/nodes/eval_samples.h"
#include "stream/runtime/columns.h"

/* The limits for the fields that the conditions read, for all columns, and for the recorded nodes above the alert. */
enum { KAP_EVAL_SAMPLES_NAMES = 6, KAP_EVAL_SAMPLES_COLUMNS = 16, KAP_EVAL_SAMPLES_ABOVE = 8 };

/* The samples of one group of the alert node. */
struct kap_eval_samples_series {
    const struct kap_group *group;
    /* Links in the node's list of series, in order of creation. */
    struct kap_eval_samples_series *next, *prev;
    /* The tags of the first point. A reference is held. */
    const struct kap_tags *tags;
    struct kap_eval_sample {
        int64_t time_ns;
        uint8_t level;
        /* The time and level of each sample, in a ring that grows. */
    } * ring;
    /* `cap` + 1 rows of `width` values, with NAN for unknown ones. Row 0 is for the latest point, and row i + 1 for
     * `ring[i]`. */
    float *rows;
    /* The number of samples, the capacity of the ring, the index of its oldest sample, and the number of values in a
     * row. */
    size_t n, cap, first, width;
    /* The time of the latest point, which need not have become a sample. */
    int64_t last_ns;
    /* The fields of the latest point, with full precision. */
    double last[KAP_EVAL_SAMPLES_NAMES];
    /* The level of the latest point. */
    enum kap_level level;
    /* The event ID. */
    char id[];
};

/* A node above the alert whose output is recorded. */
struct kap_eval_samples_above {
    const struct kap_graph_node *node;
    /* The fields of the node's output that are read below it. */
    struct kap_columns reads;
    /* The node's output has the same fields as the points that the alert evaluates, so it needs no columns of its
     * own. */
    bool has_alert_fields;
};

/* What one column of the rows holds. */
struct kap_eval_samples_column {
    /* The node whose output has the field, or NULL for the input of the alert. */
    const struct kap_graph_node *node;
    /* The field, or NULL if the column holds the number of points in a batch. */
    const struct kap_sym *field;
    /* Whether the column holds the field of a point, or its lowest or highest value in a batch. */
    enum kap_explanation_kind kind;
};

/* All samples of one alert node. */
struct kap_eval_samples_store {
    const struct kap_graph_node *alert;
    /* The condition of each level, or NULL where there is none. Borrowed from the alert node. */
    struct kap_lambda *const *levels;
    /* The first `nnames` columns are the fields that the conditions read. */
    struct kap_eval_samples_column columns[KAP_EVAL_SAMPLES_COLUMNS];
    size_t nnames, ncolumns;
    /* The type that each of these fields had last. */
    enum kap_type types[KAP_EVAL_SAMPLES_NAMES];
    /* The recorded nodes, from the alert upwards. */
    struct kap_eval_samples_above above[KAP_EVAL_SAMPLES_ABOVE];
    size_t nabove;
    /* The series, by the index of their group. */
    struct kap_table series;
    struct kap_eval_samples_series *first, *last;
    /* The data time at which the present sampling period began. */
    int64_t period_start_ns;
    /* Number of points sampled in that period. */
    size_t points;
    /* The names of the task and the node, under which the samples are retained. They are not retained if `task` is
     * "". */
    char *task, *node;
};

void kap_eval_samples_series_free(struct kap_eval_samples_series *s);
/* Reallocates the series for `cap` samples with `width` values each. Neither may shrink. */
void kap_eval_samples_resize(struct kap_eval_samples_series *s, size_t cap, size_t width);

/* Takes over the series and names of a node that is being closed, and retains them. This function and the next two are
 * thread-safe. */
void kap_eval_samples_retain(struct kap_eval_samples_store *r);
/* Frees all retained samples, when memory is needed for new ones. It is cheap if there are none. */
void kap_eval_samples_drop_retained(void);
/* Gives a new series the retained samples that a node of the same task had for its event ID, if there are any. */
void kap_eval_samples_continue(const struct kap_eval_samples_store *r, struct kap_eval_samples_series *s);

/* Returns the index in the ring of the i-th sample, counted from the oldest. */
static inline size_t kap_eval_samples_ring_index(const struct kap_eval_samples_series *s, size_t i)
{
    return (s->first + i) % s->cap;
}
/* These two return the i-th sample, counted from the oldest, and its row. */
static inline const struct kap_eval_sample *kap_eval_sample(const struct kap_eval_samples_series *s, size_t i)
{
    return &s->ring[kap_eval_samples_ring_index(s, i)];
}
static inline const float *kap_eval_samples_row(const struct kap_eval_samples_series *s, size_t i)
{
    return s->rows + (kap_eval_samples_ring_index(s, i) + 1) * s->width;
}

#endif
