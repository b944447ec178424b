/* Helpers that several node types (stream/nodes) share: changing the fields and tags of a point, checking the arguments
 * of TICKscript methods, computing the groups that groupBy() defines, and detecting timestamps far in the future.
 *
 * Threads: the helpers have no global state. Those that take a struct kap_node run on the worker of its task. */
#ifndef KAP_STREAM_RUNTIME_UTIL_H
#define KAP_STREAM_RUNTIME_UTIL_H

#include "base/containers/name_set.h"
#include "base/error.h"
#include "base/time/gotime.h"
#include "lang/lambda/lambda.h"
#include "stream/runtime/node.h"

/* A reusable list of fields, in which a node builds the fields of each output point without allocating per point. It is
 * embedded in its owner, and starts zeroed. String values are borrowed, not copied. */
struct kap_field_buf {
    struct kap_field *v;
    uint32_t n, cap;
};
void kap_field_buf_done(struct kap_field_buf *b);
/* Replaces the contents with the `n` fields of `v`. */
void kap_field_buf_copy(struct kap_field_buf *b, const struct kap_field *v, uint32_t n);
/* Replaces the value of `key`, or appends the field if it is missing. */
void kap_field_buf_set(struct kap_field_buf *b, const struct kap_sym *key, struct kap_value v);
/* Appends a field. The list must not contain `key` yet. */
void kap_field_buf_add(struct kap_field_buf *b, const struct kap_sym *key, struct kap_value v);
/* Removes a field. Returns false if the list does not contain it. */
bool kap_field_buf_del(struct kap_field_buf *b, const struct kap_sym *key);
/* Returns the value of a field, or NULL if the list does not contain it. */
const struct kap_value *kap_field_buf_get(const struct kap_field_buf *b, const struct kap_sym *key);
/* Returns a shallow copy of `p` that has the fields of `b`. */
static inline struct kap_point kap_point_with(const struct kap_point *p, const struct kap_field_buf *b)
{
    struct kap_point q = *p;
    q.fields = b->v;
    q.nfields = b->n;
    return q;
}

/* A reusable list of tags. It works like struct kap_field_buf. */
struct kap_tag_buf {
    struct kap_tag *v;
    uint32_t n, cap;
};
void kap_tag_buf_done(struct kap_tag_buf *b);
/* Replaces the contents with the tags `t`, whose values are borrowed. */
void kap_tag_buf_copy(struct kap_tag_buf *b, const struct kap_tags *t);
/* Replaces the value of `key`, or appends the tag if it is missing. `v` is borrowed. */
void kap_tag_buf_set(struct kap_tag_buf *b, const struct kap_sym *key, struct kap_str v);
/* Removes a tag. Returns false if the list does not contain it. */
bool kap_tag_buf_del(struct kap_tag_buf *b, const struct kap_sym *key);
/* Returns a new tag set with the tags of the list. The caller owns the reference. */
const struct kap_tags *kap_tag_buf_tags(const struct kap_tag_buf *b);

/* Returns whether `key` is among the `n` symbols of `v`. */
bool kap_syms_has(const struct kap_sym *const *v, size_t n, const struct kap_sym *key);

/* A name with its value, as a script sets it with a property such as .field('x', 1.0) or .tag('k', 'v'). */
struct kap_keyed_value {
    const struct kap_sym *key;
    struct kap_value v;
    const char *type_name; /* The Go name of the type that the script passed, for error messages. */
};

/* Such values in the order in which the script sets them. They are allocated in an arena. */
struct kap_keyed_values {
    struct kap_keyed_value *v;
    size_t n;
    /* Finds the index in `v` of a name. */
    struct kap_names names;
};
/* Sets `name` to `v`, replacing an earlier value, and returns its element. A string is copied into the arena. */
struct kap_keyed_value *kap_keyed_set(struct kap_keyed_values *p, struct kap_arena *arena, struct kap_str name,
                                      struct kap_value v);
/* Sets a value from the arguments of a property, which must be two strings: the name and the value. `method` is the
 * property's name, for error messages. */
enum kap_status kap_keyed_set_string(struct kap_keyed_values *p, struct kap_arena *arena, const struct kap_arg *args,
                                     size_t nargs, const char *method, struct kap_error *err);
/* Fails unless every value has a type that a field can have: float, integer, string or boolean. */
enum kap_status kap_keyed_check_fields(const struct kap_keyed_values *p, struct kap_error *err);
/* Like kap_keyed_set_string(), but the value may have any type. */
enum kap_status kap_keyed_set_any(struct kap_keyed_values *p, struct kap_arena *arena, const struct kap_arg *args,
                                  size_t nargs, const char *method, struct kap_error *err);

/* The arguments of a groupBy() as written in the script: tag names, or * for all tags. The tags by which points are
 * grouped are called *dimensions*. */
struct kap_group_by {
    struct kap_strings names;
    /* The type of the first argument that is neither a string nor *, at which `names` ends. Is NULL if there is no such
     * argument. */
    const char *invalid_type;
    /* Whether the arguments include *, and whether points are also grouped by measurement. */
    bool has_star, by_name;
    /* Number of arguments. */
    size_t nargs;
    /* Tags that * leaves out. */
    struct kap_strings exclude;
};
/* Stores the arguments of groupBy() in `g`. Invalid ones are only reported by kap_group_by_check(). */
enum kap_status kap_group_by_set(struct kap_group_by *g, struct kap_arena *arena, const struct kap_arg *args,
                                 size_t nargs, struct kap_error *err);
/* Fails if the arguments are invalid, or contradict each other. */
enum kap_status kap_group_by_check(const struct kap_group_by *g, struct kap_error *err);

/* The run-time form of a struct kap_group_by, which determines the dimensions for each point. */
struct kap_grouper {
    /* The named dimensions, sorted. Only its `by_name` is used if `has_star` is set. */
    struct kap_dims dims;
    const struct kap_sym **exclude;
    uint32_t nexclude;
    bool has_star;
    /* Buffer for the dimensions of one point if `has_star` is set, with capacity `cap`. */
    const struct kap_sym **scratch;
    uint32_t cap;
};
/* Initializes `g` from `by`, without excluded or repeated names. kap_grouper_close() frees its memory. */
void kap_grouper_open(struct kap_grouper *g, const struct kap_group_by *by);
void kap_grouper_close(struct kap_grouper *g);
/* Returns the dimensions for a point with these tags. They are valid until the next call. */
struct kap_dims kap_grouper_dims(struct kap_grouper *g, const struct kap_tags *tags);

/* Returns the new group of a point of group `g` whose tags were changed. It has the dimensions of `g`. The caller owns
 * the reference. */
struct kap_group *kap_regroup(struct kap_node *n, const struct kap_group *g, const struct kap_sym *name,
                              const struct kap_tags *tags);
/* Returns the new group of a batch of group `g` whose tags were changed. All of `tags` become dimensions. The caller
 * owns the reference. */
struct kap_group *kap_batch_regroup(struct kap_node *n, const struct kap_group *g, const struct kap_sym *name,
                                    const struct kap_tags *tags);

/* Returns the group that replaces `g` when its measurement is renamed to `name`. That is `g` itself unless points are
 * grouped by measurement. The caller owns the reference. */
struct kap_group *kap_group_renamed(struct kap_node *n, struct kap_group *g, const struct kap_sym *name);

/* Evaluates the boolean lambda `l` for a point, and stores the result in `*ret`. */
enum kap_status kap_node_predicate(struct kap_node *n, struct kap_lambda *l, struct kap_lambda_state *s,
                                   const struct kap_point *p, bool *ret, struct kap_error *err);
/* Copies the arguments of a variadic method into `out`, allocated in the arena. Fails unless all of them are
 * strings. */
enum kap_status kap_args_strings(struct kap_strings *out, struct kap_arena *arena, const struct kap_arg *args,
                                 size_t nargs, const char *method, struct kap_error *err);
/* Fails unless argument `i` exists and is a value of this type. `method` is used in the error message. */
enum kap_status kap_arg_check(const struct kap_arg *args, size_t nargs, size_t i, enum kap_type type,
                              const char *method, struct kap_error *err);
/* Returns the name of a type in Go, such as "float64" or "<nil>", for error messages that match those of Kapacitor
 * 1.5.7. */
const char *kap_go_type(enum kap_type t);
/* Returns the Go type name for any argument in a script, such as "*ast.LambdaNode". The name may be allocated in the
 * arena. */
const char *kap_arg_go_type(struct kap_arena *arena, const struct kap_arg *a);

/* Sorts like qsort(), but keeps equal items in their order, so that results do not depend on the C library. */
void kap_sort_stable(void *v, size_t n, size_t size, int (*cmp)(const void *a, const void *b));

/* Returns the value of an "Authorization" header for basic authentication. The caller frees it. */
char *kap_basic_auth(struct kap_str user, struct kap_str password);

/* A timestamp that is ahead of the clock by more than this (ten minutes) is taken to come from a host with a wrong
 * clock. Such hosts may date points years ahead, and nodes must not stay at that time. */
#define KAP_AHEAD_NS INT64_C(600000000000)
/* Returns whether `time_ns` is ahead of the node's clock by more than KAP_AHEAD_NS. */
bool kap_node_is_far_ahead(const struct kap_node *n, int64_t time_ns);
/* Returns whether the node should go back from `seen_ns`, the latest time that it has seen, to `time_ns`, the time of a
 * later message. That is so if `seen_ns` is ahead of both the clock and `time_ns` by more than KAP_AHEAD_NS. */
static inline bool kap_was_far_ahead(const struct kap_node *n, int64_t seen_ns, int64_t time_ns)
{
    return seen_ns > time_ns && (uint64_t)seen_ns - (uint64_t)time_ns > KAP_AHEAD_NS &&
           kap_node_is_far_ahead(n, seen_ns);
}

/* Helps to implement kap_node_run.progress. Calls `pass_time` for the group of `p` if that has a state, or for all
 * groups of the node if `p` names none. */
void kap_progress_groups(struct kap_node *n, void *state, void *gs, const struct kap_progress *p,
                         void (*pass_time)(struct kap_node *n, void *state, void *gs, struct kap_group *g,
                                           int64_t time_ns));

/* Sorts the points of a batch by time. Points with equal times keep their order. */
void kap_batch_sort(struct kap_batch *b);

/* Returns whether the tag `name` is one of the group's dimensions. A node that changes such a tag moves points into
 * other groups, and so does not pass on the barriers of this group. */
static inline bool kap_group_has_dim(const struct kap_group *g, const struct kap_sym *name)
{
    return kap_syms_has(g->dims->names, g->dims->n, name);
}

/* The kap_node_run.group_size for a node that stores nothing per group, but whose groups are counted in the
 * statistics. */
#define KAP_GROUPED_WITHOUT_STATE 1

#endif
