/* The common implementation of the nodes for InfluxQL functions: mean(), max(), difference() and so on. Each function
 * is a *reducer* (struct kap_reducer) in a file of its own, and KAP_REDUCE_NODE builds a node type around it. A reducer
 * keeps its intermediate result for one group in an *accumulator*, which starts zeroed and is then reset, given values
 * and read.
 *
 * There are three kinds of functions:
 * - An aggregate (mean, sum) reduces each batch. On a stream it reduces the points with one identical time, and emits
 *   when the time changes.
 * - A *selector* (min, first, percentile) works likewise, but emits one of the points, with its other fields and tags.
 * - A *transformation* (difference, elapsed) gives a result for each point.
 *
 * The first usable value fixes the type. Integers and floats may mix, other changes of type are errors, and NaN is
 * skipped. A window stores its points in columns (stream/runtime/window_ring.h), and a reducer may process a whole
 * column at once. All callbacks run on the task's worker thread. */
#ifndef KAP_STREAM_NODES_REDUCE_H
#define KAP_STREAM_NODES_REDUCE_H

#include "stream/runtime/window_ring.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

struct kap_reducer;

/* The arguments and properties of a node. Each function uses only some of the fields. */
struct kap_reduce_config {
    const struct kap_reducer *reducer;
    /* The names of the input field and of the result field. */
    struct kap_str field, as;
    /* The property usePointTimes(): a result keeps the time of its point instead of the batch's. */
    bool point_times;
    /* For top, bottom and movingAverage: the number of points. */
    int64_t n;
    /* For percentile: the percentile, from 0 to 100. */
    double percent;
    /* For elapsed: the unit of the result. */
    int64_t unit_ns;
    /* For elapsed: the input consists of batches, not a stream. */
    bool has_batch_input;
    /* For holtWinters: the number of steps to forecast, the number of steps in a season, and the length of a step. */
    int64_t horizon, season, interval_ns;
    /* For holtWintersWithFit: the fitted values are emitted too. */
    bool with_fit;
    /* For top and bottom: the further fields and tags that the script names. */
    struct kap_strings fields_and_tags;
};

/* One result of a function. */
struct kap_reduce_result {
    struct kap_value v;
    bool has_time; /* The result has a time of its own, `time_ns`. */
    int64_t time_ns;
    const struct kap_tags *tags; /* The tags of the result; borrowed. If NULL, it gets those of the group. */
};

/* The results that a reducer returns from one call. The node reuses the array. */
struct kap_results {
    struct kap_reduce_result *v;
    size_t n, cap;
    size_t unused_points; /* Number of input points that holtWinters could not use for its evenly spaced series. */
    const char *failure;  /* A constant error text with which the task fails, or NULL. */
};

/* Appends a result. */
void kap_results_add(struct kap_results *r, struct kap_reduce_result v);

/* The result of add_value(). With KAP_REDUCE_CHOOSE a selector makes this point its choice so far, and the node copies
 * it. */
enum kap_reduce_choice { KAP_REDUCE_PASS, KAP_REDUCE_CHOOSE };

/* Bit masks of value types, for `accepts` and `column_accepts`. */
#define KAP_ACCEPT(type) (1U << (type))
#define KAP_ACCEPT_NUMBERS (KAP_ACCEPT(KAP_FLOAT) | KAP_ACCEPT(KAP_INT))
#define KAP_ACCEPT_ALL (KAP_ACCEPT_NUMBERS | KAP_ACCEPT(KAP_STRING) | KAP_ACCEPT(KAP_BOOL))

/* The values of the field `key` in a whole window. Every point has that field, with the same `type`, which the function
 * accepts. */
struct kap_reduce_column {
    const struct kap_ring *ring;
    const struct kap_sym *key;
    enum kap_type type;
};

/* Describes a function. In the callbacks, `acc` is the accumulator of one group. */
struct kap_reducer {
    /* The function's name, which is also the default name of the result field. */
    const char *name;
    /* The value types that the function accepts, as KAP_ACCEPT() bits. */
    unsigned accepts;
    /* An empty batch has a result too, such as a count of 0. */
    bool has_empty_result;
    /* The result of an empty batch has the type of the field. */
    bool has_typed_zero;
    /* Only the presence of a value matters, so NaN counts too. */
    bool ignores_values;
    /* The kind of the function. If neither is set, it is an aggregate. */
    bool is_selector, is_transform;
    /* Which points a selector prefers. A window uses this to discard the other fields of points that cannot be
     * selected. */
    enum kap_rank rank;
    /* The partial result from which the function can be computed, if an aligned window may keep only that. */
    enum kap_fold fold;
    /* Results carry the tags of their points, so a window above must keep tags. */
    bool reads_tags;
    /* The selector can choose only at the end. The node keeps all points, and then calls store_chosen_point(). */
    bool keeps_points;
    /* Results keep their own times even without usePointTimes(). */
    bool keeps_own_times;
    /* Prepares the accumulator for a new sequence of values of this type. */
    void (*reset)(void *acc, const struct kap_reduce_config *c, enum kap_type type);
    /* Adds `v`, the value of the field in the point `p`. */
    enum kap_reduce_choice (*add)(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                  const struct kap_point *p);
    /* Converts the integers added so far to floats, because a float follows. May be NULL if the type makes no
     * difference. */
    void (*to_floats)(void *acc);
    /* Adds the results for the values so far to `out`. Selectors do not have this callback. */
    void (*emit)(void *acc, const struct kap_reduce_config *c, struct kap_results *out);
    /* With `keeps_points`: sets `*ret` to the index of the chosen point. Returns false if there is none. */
    bool (*choose)(void *acc, const struct kap_reduce_config *c, size_t *ret);
    /* Optional fast paths for a whole column, whose results must equal those of adding point by point to the last bit.
     * They may cache data in the accumulator for the next window. column() adds one result to `out`. pick_column() is
     * for selectors: it sets `*ret` to the index of the chosen point, or returns false if there is none. */
    void (*column)(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                   struct kap_results *out);
    bool (*pick_column)(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);
    /* The subset of `accepts` that the two fast paths can read. */
    unsigned column_accepts;
    /* Frees the memory that the accumulator owns. May be NULL. */
    void (*done)(void *acc);
    /* For transformations of a stream: how much past data the state depends on, and the time of the latest point in it.
     * They implement the callbacks of the same names in struct kap_node_run, and may be NULL. */
    void (*lookback)(const struct kap_reduce_config *c, struct kap_node_lookback *ret);
    int64_t (*latest_ns)(const void *acc);
    /* Write the accumulator to a snapshot, and read it back. The node calls reset_group() before load(). */
    void (*save)(const void *acc, struct kap_snap *w);
    void (*load)(void *acc, struct kap_snap *r);
};

/* The node-wide state of a running node. */
struct kap_reduce_state {
    const struct kap_reduce_config *cfg;
    const struct kap_reducer *reducer;
    /* The interned names of the input field and of the result field. */
    const struct kap_sym *field, *as;
    /* An empty batch gives no result while the field's type is unknown, because InfluxDB would keep a guessed type
     * (empty_sum.h). */
    bool needs_type;
    /* For selectors: the fields that have to be kept of stored points. */
    struct kap_columns keep;
    /* Reused buffers for the results, and for the fields of the point that is being emitted. */
    struct kap_results results;
    struct kap_field_buf fields;
};

/* The state of one group, followed by the reducer's accumulator. */
struct kap_reduce_group {
    /* The measurement of the results. */
    const struct kap_sym *name;
    /* The time of the current batch, or of the stream's points that are being reduced. */
    int64_t time_ns;
    /* The type of the values; KAP_MISSING until the first usable one. */
    enum kap_type type;
    /* During a batch: the `type` of the previous batch. */
    enum kap_type previous_type : 8;
    /* The group has received a point or a batch. */
    bool is_started;
    /* A point of the current batch was passed on for adding. */
    bool has_batch_points;
    /* Is NULL until a selector gets single points instead of a column. */
    struct kap_reduce_selection *selection;
    _Alignas(8) char acc[];
};

/* The callbacks of struct kap_node_run (stream/runtime/node.h) that all these nodes share. */
enum kap_status kap_reduce_open(struct kap_node *n, void *state, struct kap_error *err);
void kap_reduce_close(struct kap_node *n, void *state);
void kap_reduce_group_close(struct kap_node *n, void *state, void *gs, struct kap_group *g);
void kap_reduce_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
void kap_reduce_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
void kap_reduce_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
void kap_reduce_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
bool kap_reduce_batch_ring(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                           const struct kap_ring *ring, int in);
bool kap_reduce_ring_value(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                           const struct kap_ring *ring, struct kap_ring_value *ret);
void kap_reduce_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in);
void kap_reduce_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
void kap_reduce_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
enum kap_status kap_reduce_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                struct kap_error *err);
/* If the only child of `window` is a selector that passes all fields on, records in `c` which field it selects by and
 * which points it prefers. The window can then discard the other fields of points that cannot be selected. */
void kap_reduce_note_selector(const struct kap_graph_node *window, struct kap_columns *c);
/* Records in `c` the partial result that is enough for all children of `window`, if there is one. */
void kap_reduce_note_fold(const struct kap_graph_node *window, struct kap_columns *c);
/* Returns whether the node, which may be of any type, reduces batches with usePointTimes(). The state of its groups is
 * then a struct kap_reduce_group. */
bool kap_reduce_replaces_batch_time(const struct kap_graph_node *node);
/* Further callbacks of struct kap_node_run: the fields that are read, the past data that the state depends on, and the
 * time of a group's latest point. */
void kap_reduce_needed_columns(const struct kap_graph_node *node, struct kap_columns *c);
void kap_reduce_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret);
int64_t kap_reduce_latest(const void *state, const void *gs);

/* Initializes a struct kap_reduce_config for the reducer. */
void kap_reduce_init(void *config, const struct kap_reducer *r);
/* Parses the arguments of a function whose only argument is the name of the field. */
enum kap_status kap_reduce_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                const struct kap_arg *args, size_t nargs, struct kap_error *err);
/* Checks that there are `n` arguments, and stores the first one as the name of the field. */
enum kap_status kap_reduce_args_n(struct kap_reduce_config *c, struct kap_arena *arena, const struct kap_arg *args,
                                  size_t nargs, size_t n, struct kap_error *err);
/* The properties that all these nodes have: as() and usePointTimes(). */
extern const struct kap_prop kap_reduce_props[];

/* The initializer of a struct kap_node_run for a reducer whose accumulator has the type `acc`. */
#define KAP_REDUCE_RUN(acc) \
    { \
        .wait_reason = "it takes what has the same time, and waits for a later one", \
        .state_size = sizeof(struct kap_reduce_state), .group_size = sizeof(struct kap_reduce_group) + sizeof(acc), \
        .open = kap_reduce_open, .close = kap_reduce_close, .group_close = kap_reduce_group_close, \
        .point = kap_reduce_point, .begin = kap_reduce_begin, .batch_point = kap_reduce_batch_point, \
        .end = kap_reduce_end, .batch_ring = kap_reduce_batch_ring, .ring_value = kap_reduce_ring_value, \
        .barrier = kap_reduce_barrier, .progress = kap_reduce_progress, .save = kap_reduce_save, \
        .load = kap_reduce_load, .needed_columns = kap_reduce_needed_columns, .lookback = kap_reduce_lookback, \
        .latest_ns = kap_reduce_latest, .needs_field = true, \
    }

/* Defines the node type kap_node_IDENT from the variable `reducer` and the `struct acc` of the calling file. The other
 * parameters are the TICKscript method, the kind of output edge, the signature, the argument parser and the
 * documentation. */
#define KAP_REDUCE_NODE(ident, method, edge, sig, args_fn, text) \
    static void init_##ident(void *config) \
    { \
        kap_reduce_init(config, &reducer); \
    } \
    static const struct kap_node_run run_##ident = KAP_REDUCE_RUN(struct acc); \
    const struct kap_node_type kap_node_##ident = { \
        .name = (method), \
        .kind = (method), \
        .shown = "InfluxQLNode", \
        .doc = (text), \
        .signature = (sig), \
        .wants = KAP_EDGE_ANY, \
        .provides = (edge), \
        .config_size = sizeof(struct kap_reduce_config), \
        .init = init_##ident, \
        .args = (args_fn), \
        .props = kap_reduce_props, \
        .run = &run_##ident, \
    }

/* The lookback callback of reducers that need only the previous value. */
static inline void kap_lookback_one_point(const struct kap_reduce_config *c, struct kap_node_lookback *ret)
{
    ret->points = 1;
}

/* Converts an integer value to a float value, and returns others unchanged. */
static inline struct kap_value kap_as_float(struct kap_value v)
{
    return v.type == KAP_INT ? kap_value_f((double)v.i) : v;
}

/* A number with its time. Functions that need all values at once, such as median(), collect them in a struct
 * kap_samples. */
struct kap_sample {
    int64_t time_ns;
    union {
        double f;
        int64_t i;
    };
};

/* A growing array of samples, all KAP_INT or all KAP_FLOAT. The functions below that take a `void *` are reducer
 * callbacks for an accumulator that begins with this struct. */
struct kap_samples {
    struct kap_sample *v;
    size_t n, cap;
    enum kap_type type;
};
void kap_samples_reset(void *samples, const struct kap_reduce_config *c, enum kap_type type);
enum kap_reduce_choice kap_samples_add(void *samples, const struct kap_reduce_config *c, struct kap_value v,
                                       const struct kap_point *p);
/* Replaces the samples by all values of the column. kap_samples_done() frees the memory. */
void kap_samples_fill(struct kap_samples *s, const struct kap_reduce_column *col);
/* Converts the samples, which must be integers, to floats. */
void kap_samples_to_floats(void *samples);
void kap_samples_done(void *samples);
/* These two write the samples to a snapshot, and append those read from one. Their type is not saved. */
void kap_samples_save(const void *samples, struct kap_snap *w);
void kap_samples_load(void *samples, struct kap_snap *r);
/* Returns the value of sample `i` as a double. */
double kap_sample_f(const struct kap_samples *s, size_t i);
/* Sorts the samples by value. Equal values stay in the order of arrival. */
void kap_samples_sort(struct kap_samples *s);

/* Returns an integer or float value as a double. */
static inline double kap_as_double(struct kap_value v)
{
    return v.type == KAP_INT ? (double)v.i : v.f;
}
/* These add and subtract with wraparound on overflow, as Go's integers do in Kapacitor 1.5.7. */
static inline int64_t kap_add_wrap(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a + (uint64_t)b);
}
static inline int64_t kap_sub_wrap(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a - (uint64_t)b);
}

#endif
