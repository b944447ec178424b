/* Private to the files that begin with "judged": the samples of an alert node. */
#ifndef KAP_STREAM_NODES_JUDGED_IMPL_H
#define KAP_STREAM_NODES_JUDGED_IMPL_H

#include "base/table.h"
#include "stream/nodes/judged.h"
#include "stream/runtime/columns.h"

enum { KAP_JUDGED_NAMES = 6, KAP_JUDGED_COLUMNS = 16, KAP_JUDGED_ABOVE = 8 };

/* The samples of a series: a ring, and a row of values for each sample. Row 0 has the latest values. */
struct kap_judged_series {
    const struct kap_group *group;
    struct kap_judged_series *next, *prev; /* of the node, in order of creation */
    const struct kap_tags *tags;
    struct kap_judged_sample {
        int64_t time_ns;
        uint8_t level;
    } * ring;    /* grows */
    float *rows; /* `width` values each; NAN: unknown */
    size_t n, cap, first, width;
    int64_t last_ns;
    double last[KAP_JUDGED_NAMES]; /* with full precision */
    enum kap_level level;
    char id[];
};

struct kap_judged_above { /* a node above the alert */
    const struct kap_graph_node *node;
    struct kap_columns reads; /* the fields of its output that are read below it */
    bool passes_it;           /* its output has the same fields as the points that the alert evaluates */
};

struct kap_judged_column {             /* of the rows */
    const struct kap_graph_node *node; /* whose output has the field; NULL: the input of the alert */
    const struct kap_sym *field;       /* NULL: the number of points in a batch */
    enum kap_why_kind kind;
};

struct kap_judged_rest {
    const struct kap_graph_node *alert;
    struct kap_lambda *const *levels;
    struct kap_judged_column columns[KAP_JUDGED_COLUMNS]; /* first the `nnames` fields that the conditions read */
    size_t nnames, ncolumns;
    enum kap_type types[KAP_JUDGED_NAMES];
    struct kap_judged_above above[KAP_JUDGED_ABOVE]; /* from the alert upwards */
    size_t nabove;
    struct kap_table series; /* by their group */
    struct kap_judged_series *first, *last;
    int64_t period_ns; /* when it began */
    size_t points;     /* sampled since then */
    char *task, *node; /* whose samples they are; NULL: they are not kept */
};

void kap_judged_series_free(struct kap_judged_series *s);
void kap_judged_resize(struct kap_judged_series *s, size_t cap, size_t width);

/* judged_kept.c: takes the series of a node that is closed. */
void kap_judged_keep(struct kap_judged_rest *r);
void kap_judged_drop_kept(void); /* there is no memory left for them; cheap if there are none */
/* Gives a new series the samples that a node of the same task had of its event ID. */
void kap_judged_continue(const struct kap_judged_rest *r, struct kap_judged_series *s);

static inline size_t kap_judged_place(const struct kap_judged_series *s, size_t i)
{
    return (s->first + i) % s->cap;
}
/* The i-th sample, the oldest first, and its row. */
static inline const struct kap_judged_sample *kap_judged_sample(const struct kap_judged_series *s, size_t i)
{
    return &s->ring[kap_judged_place(s, i)];
}
static inline const float *kap_judged_row(const struct kap_judged_series *s, size_t i)
{
    return s->rows + (kap_judged_place(s, i) + 1) * s->width;
}

#endif
