/* The InfluxQL functions: what they have in common. On batches a function reduces each batch; on a stream it reduces
 * the points of one identical time and emits when the time changes. Transformations (difference, elapsed, ..) give
 * one result per point instead.
 *
 * A function is a struct kap_reducer in a file of its own: an accumulator that is reset, fed and read (zeroed at first). The first usable
 * value fixes the type; values of another type are errors, and NaN is no value. Selectors (min, first, percentile, ..) keep the chosen
 * point's other fields and tags.
 * Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_REDUCE_H
#define KAP_STREAM_NODES_REDUCE_H

#include "stream/runtime/window_ring.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

struct kap_reducer;

struct kap_reduce_config {
    const struct kap_reducer *reducer;
    struct kap_str field, as;
    bool point_times;
    int64_t n;                            /* top, bottom, movingAverage: number of points */
    double percent;                       /* percentile */
    int64_t unit_ns;                      /* elapsed */
    bool has_batch_input;                 /* the same */
    int64_t horizon, season, interval_ns; /* holtWinters */
    bool with_fit;
    struct kap_strings fields_and_tags; /* top, bottom */
};

struct kap_reduce_result {
    struct kap_value v;
    bool has_time; /* the result has a time of its own */
    int64_t time_ns;
    const struct kap_tags *tags; /* borrowed; NULL: the group's */
};

/* Results of one emission; kept by the node and used again. */
struct kap_results {
    struct kap_reduce_result *v;
    size_t n, cap;
    size_t unused_points; /* points that a function of even steps has left out */
    const char *failure;  /* a constant that ends the task; NULL: none */
};
void kap_results_add(struct kap_results *r, struct kap_reduce_result v);

enum kap_reduce_choice { KAP_REDUCE_PASS, KAP_REDUCE_CHOOSE }; /* CHOOSE: a selector takes this point */

#define KAP_ACCEPT(type) (1U << (type))
#define KAP_ACCEPT_NUMBERS (KAP_ACCEPT(KAP_FLOAT) | KAP_ACCEPT(KAP_INT))
#define KAP_ACCEPT_ALL (KAP_ACCEPT_NUMBERS | KAP_ACCEPT(KAP_STRING) | KAP_ACCEPT(KAP_BOOL))

/* One field of a whole batch: every point has it, with one type that the function accepts. */
struct kap_reduce_column {
    const struct kap_ring *ring;
    const struct kap_sym *key;
    enum kap_type type;
};

struct kap_reducer {
    const char *name;
    unsigned accepts;
    bool has_empty_result; /* has a result over no values */
    bool has_typed_zero;   /* that result has the type of the field */
    bool ignores_values;   /* of the values only that they are there: also NaN */
    bool is_selector, is_transform;
    enum kap_rank rank; /* of a selector */
    bool reads_tags;    /* results carry the tags of points */
    /* a selector whose choice is known only at the end: points are kept in a ring, store_chosen_point() returns the one */
    bool keeps_points;
    bool keeps_own_times; /* results always have their own times */
    void (*reset)(void *acc, const struct kap_reduce_config *c, enum kap_type type);
    enum kap_reduce_choice (*add)(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                  const struct kap_point *p);
    /* What was added as integers is from now on a float: the field has both. NULL: it makes no difference. */
    void (*to_floats)(void *acc);
    void (*emit)(void *acc, const struct kap_reduce_config *c, struct kap_results *out);
    bool (*choose)(void *acc, const struct kap_reduce_config *c, size_t *ret); /* index of the chosen point */
    /* The same function over a whole column, with results that are equal to the last bit. It may keep data about a
     * window in the accumulator for the next one. NULL: point by point. `results` takes one result, or pick_column
     * returns the index of the chosen point (false: none). */
    void (*column)(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                   struct kap_results *out);
    bool (*pick_column)(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);
    unsigned column_accepts; /* types, of those accepted, that the two can read */
    void (*done)(void *acc); /* frees what the accumulator holds */
    /* For transformations of a stream: see struct kap_node_run. */
    void (*lookback)(const struct kap_reduce_config *c, struct kap_node_lookback *ret);
    int64_t (*latest_ns)(const void *acc);
    void (*save)(const void *acc, struct kap_snap *w);
    void (*load)(void *acc, struct kap_snap *r);
};

/* The node around a reducer; a group's state is the head below and the accumulator. */
struct kap_reduce_state {
    const struct kap_reduce_config *cfg;
    const struct kap_reducer *reducer;
    const struct kap_sym *field, *as;
    bool needs_type; /* see kap_zero_needs_type() */
    struct kap_columns keep;
    struct kap_results results;
    struct kap_field_buf fields;
};
struct kap_reduce_group {
    bool is_started;
    const struct kap_sym *name;
    int64_t time_ns;
    enum kap_type type;          /* MISSING: no usable value yet */
    enum kap_type previous_type; /* within a batch: `type` of the batch before */
    size_t batch_points;         /* of the batch */
    struct kap_field_buf chosen; /* of a selector, with its strings */
    struct kap_buf chosen_text;
    const struct kap_tags *chosen_tags;
    int64_t chosen_ns;
    struct kap_ring ring;
    _Alignas(8) char acc[];
};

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
/* Completes the columns of a window if its only child is a selector that passes other fields on. */
void kap_reduce_note_selector(const struct kap_graph_node *window, struct kap_columns *c);
void kap_reduce_needed_columns(const struct kap_graph_node *node, struct kap_columns *c);
void kap_reduce_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret);
int64_t kap_reduce_latest(const void *state, const void *gs);

void kap_reduce_init(void *config, const struct kap_reducer *r);
/* (field string) */
enum kap_status kap_reduce_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                const struct kap_arg *args, size_t nargs, struct kap_error *err);
/* The number of arguments must be `n`; the first is the field. */
enum kap_status kap_reduce_args_n(struct kap_reduce_config *c, struct kap_arena *arena, const struct kap_arg *args,
                                  size_t nargs, size_t n, struct kap_error *err);
extern const struct kap_prop kap_reduce_props[];

#define KAP_REDUCE_RUN(acc) \
    { \
        .wait_reason = "it takes what has the same time, and waits for a later one", \
        .state_size = sizeof(struct kap_reduce_state), .group_size = sizeof(struct kap_reduce_group) + sizeof(acc), \
        .open = kap_reduce_open, .close = kap_reduce_close, .group_close = kap_reduce_group_close, \
        .point = kap_reduce_point, .begin = kap_reduce_begin, .batch_point = kap_reduce_batch_point, \
        .end = kap_reduce_end, .batch_ring = kap_reduce_batch_ring, .ring_value = kap_reduce_ring_value, \
        .barrier = kap_reduce_barrier, .progress = kap_reduce_progress, .save = kap_reduce_save, \
        .load = kap_reduce_load, .needed_columns = kap_reduce_needed_columns, .lookback = kap_reduce_lookback, \
        .latest_ns = kap_reduce_latest, \
    }

/* Defines kap_node_IDENT from `reducer` and `struct acc` of the file. */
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

/* kap_reducer.lookback of those that need the value before. */
static inline void kap_lookback_one_point(const struct kap_reduce_config *c, struct kap_node_lookback *ret)
{
    ret->points = 1;
}

static inline struct kap_value kap_as_float(struct kap_value v)
{
    return v.type == KAP_INT ? kap_value_f((double)v.i) : v;
}

/* Values with their times, for functions that must see all of them. */
struct kap_sample {
    int64_t time_ns;
    union {
        double f;
        int64_t i;
    };
};
struct kap_samples {
    struct kap_sample *v;
    size_t n, cap;
    enum kap_type type;
};
void kap_samples_reset(void *samples, const struct kap_reduce_config *c, enum kap_type type);
enum kap_reduce_choice kap_samples_add(void *samples, const struct kap_reduce_config *c, struct kap_value v,
                                       const struct kap_point *p);
/* All values of a column; kap_samples_done() gives the memory back. */
void kap_samples_fill(struct kap_samples *s, const struct kap_reduce_column *col);
void kap_samples_to_floats(void *samples);
void kap_samples_done(void *samples);
void kap_samples_save(const void *samples, struct kap_snap *w);
void kap_samples_load(void *samples, struct kap_snap *r);
double kap_sample_f(const struct kap_samples *s, size_t i);
/* By value; equal values stay in the order of arrival. */
void kap_samples_sort(struct kap_samples *s);

/* The value as a double, for functions whose result is a float. */
static inline double kap_as_double(struct kap_value v)
{
    return v.type == KAP_INT ? (double)v.i : v.f;
}
/* Go's integers wrap around. */
static inline int64_t kap_add_wrap(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a + (uint64_t)b);
}
static inline int64_t kap_sub_wrap(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a - (uint64_t)b);
}

#endif
