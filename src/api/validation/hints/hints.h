/* The files of this folder give *hints* about a rule that is valid, but probably does not do what its
 * author means. Some hints follow from the script alone, and the others from a survey of the recent input
 * (inputs/log/survey.h).
 *
 * The rule is not run, because most rules need minutes of data and some have side effects. Instead, each node gets a
 * *flow*, which describes its output: the series that contribute to it, and its fields and tags, together called
 * *columns*. A node whose effect is not modelled has an unknown flow, and nothing below it is compared with data. */
#ifndef KAP_API_VALIDATION_HINTS_HINTS_H
#define KAP_API_VALIDATION_HINTS_HINTS_H

#include "api/validation/internal.h"
#include "inputs/log/survey.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"
#include "stream/runtime/util.h"

/* The probable meaning of the numbers in a column. */
enum quantity { QUANTITY_OTHER, QUANTITY_PERCENT, QUANTITY_FRACTION, QUANTITY_COUNTER };

struct column {
    struct kap_str name;
    /* The type of the values, or KAP_MISSING if it is unknown or varies. */
    enum kap_type type;
    bool is_tag;
    /* The values are those of the surveyed series, and no node has changed them. */
    bool is_original;
    /* All recent values lie between `min` and `max`. */
    bool has_range;
    double min, max;
    enum quantity quantity;
};

struct flow {
    /* If this is false, only `grouping` is valid. */
    bool is_known;
    /* The survey lacks some of the series, so the absence of a name or value proves little. */
    bool is_partial;
    /* Each point still belongs to one series, because no node has combined those of a group. */
    bool has_single_series;
    /* The script says with from().rare() that it may select nothing for a long time. */
    bool is_rare;
    const struct kap_surveyed_series **series;
    size_t nseries;
    struct column *columns;
    size_t ncolumns;
    /* The latest condition that selects points by their fields, or NULL if there is none. */
    const struct kap_expr *value_filter;
    /* The tags by which the points are grouped, or NULL if they are unknown. */
    const struct kap_group_by *grouping;
};

/* The review of one task. */
struct review {
    struct validation *v;
    /* Memory that lasts until the end of the review. */
    struct kap_arena *arena;
    /* The node that is being reviewed. */
    const struct kap_graph_node *node;
    /* The output of each node so far, by the node's index. */
    struct flow *flows;
    /* The index in `v->findings` of the task's first hint. */
    size_t first_hint;
};

/* A condition such as "used" > 90. */
struct threshold {
    const struct kap_expr *value;
    double limit;
    /* The condition is true above the limit, instead of below it. */
    bool is_upper;
};

/* --- hints.c --- */

/* Adds a hint about the expression `at`, or about the current node if that is NULL. */
void review_add_hint(struct review *r, const struct kap_expr *at, const char *check, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Both functions return the value as a script would write it, allocated in the review's arena. */
const char *review_format_expression(struct review *r, const struct kap_expr *e);
const char *review_format_duration(struct review *r, int64_t ns);
/* Returns the address of the current node's property `name`, which must exist. */
const void *review_get_property(const struct review *r, const char *name);
/* Returns the value of a node's property `name`, which must be a duration or an integer. */
int64_t review_get_number(const struct kap_graph_node *node, const char *name);
/* Returns whether a node of this type feeds the node, or gets its output. */
bool review_has_above(struct review *r, const struct kap_graph_node *node, const struct kap_node_type *type);
bool review_has_below(struct review *r, const struct kap_graph_node *node, const struct kap_node_type *type);
/* Returns the first call of a property, or the call that created the node if `name` is NULL. Returns NULL if there is
 * no such call. */
const struct kap_graph_call *review_find_call(const struct kap_graph_node *node, const char *name);

/* --- flow.c --- */

/* Returns NULL if the flow has no such column. */
struct column *flow_find_column(const struct flow *f, struct kap_str name);
/* Adds a column, or replaces the one of the same name. */
void flow_set_column(struct review *r, struct flow *f, struct column column);
/* Turns `f` from the input of the current node into its output, and checks the names and expressions of the node. */
void flow_apply_node(struct review *r, struct flow *f);

/* --- selection.c --- */

/* Fills `f` with the series that the current from() node reads, before its condition. */
void flow_select_source(struct review *r, struct flow *f);
/* Removes the series that cannot fulfil a condition. */
void flow_filter_series(struct review *r, struct flow *f, const struct kap_expr *condition);

/* --- expressions.c --- */

/* Returns the column that the script reads as a `role`, such as "tag". If there is none, it gives a hint, and makes the
 * flow unknown so that the mistake causes no further hints. */
const struct column *review_require_column(struct review *r, struct flow *f, const struct kap_expr *at,
                                           const char *role, struct kap_str name);
/* Checks the names, types and compared texts of an expression, and describes its result. */
struct column review_check_expression(struct review *r, struct flow *f, const struct kap_expr *e);
/* Returns up to `max` distinct texts of an original column. They are NUL-terminated. */
struct kap_strings flow_list_values(struct review *r, const struct flow *f, struct kap_str name, size_t max);

/* --- limits.c --- */

/* Returns false if `e` is NULL or is not a comparison with a number. */
bool review_read_threshold(const struct kap_expr *e, struct threshold *ret);
/* Estimates the range and the quantity of an expression. */
struct column flow_estimate_value(const struct flow *f, const struct kap_expr *e);
/* Compares the limits of a condition with the recent values. `is_level` says that the condition raises an alert. */
void review_check_limits(struct review *r, const struct flow *f, const struct kap_expr *e, bool is_level);
/* Gives hints for parts of an expression that are always true or always false. It needs no data. */
void review_check_logic(struct review *r, const struct kap_expr *e);

/* --- groups.c --- */

bool flow_is_grouped_by(const struct flow *f, struct kap_str tag);
/* Looks for two series that arrive side by side and agree in the tags of `by`. Returns a tag in which they differ, or
 * NULL if there are no such series. If `among` is not NULL, only a difference in its tags counts. */
const char *flow_find_separating_tag(const struct flow *f, const struct kap_group_by *by,
                                     const struct kap_group_by *among);
/* Returns the usual time between two points of a series, or 0 if it is not known. */
int64_t flow_get_interval(const struct flow *f);
/* Checks that the groups and intervals of the current node suit its input. */
void review_check_groups(struct review *r, const struct flow *input);

/* --- queries.c --- */

/* Describes the rows of an InfluxQL query, as far as the script determines them. */
struct query_rows {
    const struct kap_query *config;
    struct kap_influxql_summary summary;
    /* The measurement, or an empty string if the query reads several. */
    struct kap_str measurement;
    /* The length of the intervals of groupBy(time()), or 0. */
    int64_t bucket_ns;
    /* The most rows that a series has in one response, or 0 if that is unknown. */
    int64_t max_rows;
};

/* Returns false if the node is not a valid InfluxQL query. */
bool review_read_query(struct review *r, const struct kap_graph_node *node, struct query_rows *ret);
/* Checks the current node if it is a query, or a join or deadman of queries. It needs no data. */
void review_check_queries(struct review *r);

/* --- windows.c --- */

/* Checks that the batches above the current node can give it what it waits for. It needs no data. */
void review_check_batches(struct review *r);

/* --- alerts.c --- */

/* Checks the levels, the templates and the recipients of the current alert node. */
void review_check_alert(struct review *r, const struct flow *input);

#endif
