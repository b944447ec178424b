/* Internal header of the evaluation samples, the recent input of an alert node that GET /explain shows (see
 * eval_samples.h). eval_samples.c records the samples, eval_samples_series.c stores them, and eval_samples_explain.c
 * reads them.
 *
 * Each sample has a *row* of floats. All series of a node have the same *columns*: first the fields that the alert's
 * conditions read, and then outputs of the nodes above the alert. */
#ifndef KAP_STREAM_NODES_EVAL_SAMPLES_IMPL_H
#define KAP_STREAM_NODES_EVAL_SAMPLES_IMPL_H

#include "base/containers/table.h"
#include "stream/nodes/alert/eval_samples.h"
#include "stream/runtime/columns.h"

/* The limits for the fields that the conditions read, for all columns, and for the recorded nodes above the alert. */
enum { KAP_EVAL_SAMPLES_NAMES = 6, KAP_EVAL_SAMPLES_COLUMNS = 16, KAP_EVAL_SAMPLES_ABOVE = 8 };

enum { KAP_EVAL_SAMPLES_MAX = 128 }; /* The most samples of a series. */

/* A sample or a point in unpacked form. */
struct kap_eval_sample {
    int64_t time_ns;
    enum kap_level level;
    /* The values by column, with NAN for unknown ones. */
    float row[KAP_EVAL_SAMPLES_COLUMNS];
};

/* One group of the alert node. Its event ID and its packed samples follow in the same allocation. */
struct kap_eval_samples_series {
    const struct kap_group *group;
    /* The tags of the first point. A reference is held. */
    const struct kap_tags *tags;
    /* The times of the newest sample, and of the latest point, which need not have become a sample. */
    int64_t sample_ns, last_ns;
    /* The node numbers its series in order of creation. */
    uint32_t number;
    /* The offset of the packed samples from the start of the struct. */
    uint32_t entries_at;
    /* The bytes that they use, and that are allocated for them. */
    uint16_t used, cap;
    /* The number of samples, the length of `last`, and the level of the latest point. */
    uint8_t n, nnames, level;
    /* The latest point is the newest sample. */
    bool is_last_sample : 1;
    /* The event ID ends with the ID of the group, as it does by default. That part is not stored. */
    bool id_ends_with_group : 1;
    /* The fields of the latest point, with full precision. */
    double last[];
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
    /* Number of series that were ever created. */
    uint32_t created;
    /* The data time at which the present sampling period began. */
    int64_t period_start_ns;
    /* Number of points sampled in that period. */
    size_t points;
};

/* Returns true if the series of all nodes use more than KAP_EVAL_SAMPLES_BYTES. */
bool kap_eval_samples_is_memory_full(void);
/* Creates an empty series for the point's group, with space for `nnames` fields. */
struct kap_eval_samples_series *kap_eval_samples_series_new(const struct kap_point *p, struct kap_str id,
                                                            size_t nnames);
void kap_eval_samples_series_free(struct kap_eval_samples_series *s);
/* Replaces the contents of `buf` with the event ID of the series, and returns them. Its group must still exist. */
struct kap_str kap_eval_samples_get_id(const struct kap_eval_samples_series *s, struct kap_buf *buf);
/* Stores the first `width` columns of the latest point, and makes it a sample if one is due. That may replace the
 * oldest sample. Returns the series, which may have moved, also in `table`. */
struct kap_eval_samples_series *kap_eval_samples_series_add(struct kap_table *table, struct kap_eval_samples_series *s,
                                                            const struct kap_eval_sample *point, size_t width);
/* Fills `ret` with the `s->n` samples, oldest first, and then with the latest point. */
void kap_eval_samples_series_unpack(const struct kap_eval_samples_series *s,
                                    struct kap_eval_sample ret[KAP_EVAL_SAMPLES_MAX + 1]);

#endif
