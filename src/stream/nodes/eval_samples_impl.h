/* Private to the files that begin with "judged": the samples of an alert node. */
#ifndef KAP_STREAM_NODES_EVAL_SAMPLES_IMPL_H
#define KAP_STREAM_NODES_EVAL_SAMPLES_IMPL_H

#include "base/table.h"
#include "stream/nodes/eval_samples.h"
#include "stream/runtime/columns.h"

enum { KAP_EVAL_SAMPLES_NAMES = 6, KAP_EVAL_SAMPLES_COLUMNS = 16, KAP_EVAL_SAMPLES_ABOVE = 8 };

/* The samples of a series: a ring, and a row of values for each sample. Row 0 has the latest values. */
struct kap_eval_samples_series {
    const struct kap_group *group;
    struct kap_eval_samples_series *next, *prev; /* of the node, in order of creation */
    const struct kap_tags *tags;
    struct kap_eval_sample {
        int64_t time_ns;
        uint8_t level;
    } * ring;    /* grows */
    float *rows; /* `width` values each; NAN: unknown */
    size_t n, cap, first, width;
    int64_t last_ns;
    double last[KAP_EVAL_SAMPLES_NAMES]; /* with full precision */
    enum kap_level level;
    char id[];
};

struct kap_eval_samples_above { /* a node above the alert */
    const struct kap_graph_node *node;
    struct kap_columns reads; /* the fields of its output that are read below it */
    bool has_alert_fields;    /* its output has the same fields as the points that the alert evaluates */
};

struct kap_eval_samples_column {       /* of the rows */
    const struct kap_graph_node *node; /* whose output has the field; NULL: the input of the alert */
    const struct kap_sym *field;       /* NULL: the number of points in a batch */
    enum kap_explanation_kind kind;
};

struct kap_eval_samples_store {
    const struct kap_graph_node *alert;
    struct kap_lambda *const *levels;
    struct kap_eval_samples_column
        columns[KAP_EVAL_SAMPLES_COLUMNS]; /* first the `nnames` fields that the conditions read */
    size_t nnames, ncolumns;
    enum kap_type types[KAP_EVAL_SAMPLES_NAMES];
    struct kap_eval_samples_above above[KAP_EVAL_SAMPLES_ABOVE]; /* from the alert upwards */
    size_t nabove;
    struct kap_table series; /* by their group */
    struct kap_eval_samples_series *first, *last;
    int64_t period_start_ns; /* when it began */
    size_t points;           /* sampled since then */
    char *task, *node;       /* whose samples they are; NULL: they are not kept */
};

void kap_eval_samples_series_free(struct kap_eval_samples_series *s);
void kap_eval_samples_resize(struct kap_eval_samples_series *s, size_t cap, size_t width);

/* eval_samples_retained.c: takes the series of a node that is closed. */
void kap_eval_samples_retain(struct kap_eval_samples_store *r);
void kap_eval_samples_drop_retained(void); /* there is no memory left for them; cheap if there are none */
/* Gives a new series the samples that a node of the same task had of its event ID. */
void kap_eval_samples_continue(const struct kap_eval_samples_store *r, struct kap_eval_samples_series *s);

static inline size_t kap_eval_samples_ring_index(const struct kap_eval_samples_series *s, size_t i)
{
    return (s->first + i) % s->cap;
}
/* The i-th sample, the oldest first, and its row. */
static inline const struct kap_eval_sample *kap_eval_sample(const struct kap_eval_samples_series *s, size_t i)
{
    return &s->ring[kap_eval_samples_ring_index(s, i)];
}
static inline const float *kap_eval_samples_row(const struct kap_eval_samples_series *s, size_t i)
{
    return s->rows + (kap_eval_samples_ring_index(s, i) + 1) * s->width;
}

#endif
