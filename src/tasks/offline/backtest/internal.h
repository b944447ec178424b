/* Declarations shared by the files of the backtest module. A backtest runs TICKscripts on past data and counts the
 * notifications that they would have sent (backtest.h). All of it runs on the caller's thread.
 *
 * - A rule is one script with one set of values for its vars, running on its own offline runner (a task instance
 *   without threads, whose clock follows the data). Rule 0 is the script under test. It is followed by the script that
 *   it is compared with, if any, and then by copies of rule 0 in which one var has an alternative value.
 * - The feed reads the data once and passes it to all rules.
 * - The range is the tested period. Data from before the range only builds up the state of the nodes, and is not
 *   counted. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_INTERNAL_H
#define KAP_TASKS_OFFLINE_BACKTEST_INTERNAL_H

#include "alerts/state/events/event.h"
#include "tasks/offline/backtest/backtest.h"
#include "base/data/block.h"
#include "lang/tick/tick.h"

/* Stands for a time that is not set. */
#define NO_TIME INT64_MIN

/* --- Handler types that cannot send (muted_handlers.c) --- */

/* A copy of a registry whose handler types cannot send anything. Scripts are compiled against it. */
struct kap_muted_registry {
    struct kap_registry registry;
    /* Copies of the handler types, without their functions for sending. */
    struct kap_handler_type *types;
    /* NULL-terminated pointers to `types`; this is `registry.handlers`. */
    const struct kap_handler_type **list;
};

/* Makes `q` a muted copy of `from`, which must outlive it. */
void kap_muted_registry_init(struct kap_muted_registry *q, const struct kap_registry *from);
void kap_muted_registry_done(struct kap_muted_registry *q);

/* --- One rule on its offline runner (rule.c) --- */

/* An alert of a rule. It lasts from the first event that is not OK to the next OK event with the same ID. */
struct kap_rule_alert {
    /* The event ID, and the message of the first event with the highest level. */
    struct kap_str id, message;
    struct kap_str group;
    /* While the alert is open, `end_ns` is the latest time at which it is known to be open. */
    int64_t begin_ns, end_ns;
    /* The highest level that the alert reached. */
    enum kap_level level;
    /* The alert has not recovered. */
    bool is_open;
    /* Number of times that one of its events reached a handler. */
    uint64_t notifications;
};

/* A handler that the events of a rule can reach. */
struct kap_rule_handler {
    struct kap_str name;
    uint64_t notifications; /* Number of messages that it would have sent. One message may combine several events. */
    bool is_oncall;         /* The handler notifies the people of an on-call schedule. */
};

struct kap_rule_notification { /* One event that reached one handler. */
    struct kap_str handler, id, message;
    int64_t time_ns, duration_ns;
    enum kap_level level;
};

struct kap_rule_curve; /* curve.h */
struct kap_rule;
/* What a rule did within the range. The pointers and strings are borrowed from the rule. */
struct kap_rule_result {
    /* Numbers of messages of all handlers, of alert events, and of errors of nodes. */
    uint64_t notifications, events, errors;
    /* The first error that a node logged, or "". */
    struct kap_str error;
    /* A node that had an error for every message that it received, or NULL. */
    const struct kap_graph_node *failing_node;
    /* The first node that has received data, has passed nothing on and has dropped points, or NULL, and its reason. */
    const struct kap_graph_node *dropping_node;
    const char *drop_reason;
    /* True if `dropping_node` is a join that has matched some rows, although most of its batches are empty. */
    bool has_passed_some;
    const struct kap_rule_alert *alerts;
    size_t nalerts;
    const struct kap_rule_handler *handlers;
    size_t nhandlers;
    /* The first notifications one by one, if kap_backtest.lists_notifications is set. */
    const struct kap_rule_notification *listed;
    size_t nlisted;
    /* The values for a plot, or NULL if none were recorded. */
    const struct kap_rule_curve *curve;
};

/* Starts `graph` on a new offline runner, under the task ID `task` and with its clock at `start_ns`. Takes its own
 * reference to the graph. The caller owns *ret. */
enum kap_status kap_rule_new(const struct kap_backtest *b, const struct kap_muted_registry *q, struct kap_graph *graph,
                             struct kap_str task, int64_t start_ns, struct kap_rule **ret, struct kap_error *err);
void kap_rule_free(struct kap_rule *r); /* Accepts NULL. */
/* Makes the rule record the values that it compares with its thresholds. Call it before the first point. */
void kap_rule_record_curve(struct kap_rule *r);
/* Advances the rule's clock to `clock_ns` and passes a point to the rule. Like the functions below, it fails if a node
 * has ended the task with an error. */
enum kap_status kap_rule_feed_point(struct kap_rule *r, const struct kap_point *p, int64_t clock_ns,
                                    struct kap_error *err);
/* Advances the rule's clock to the time of `b`, which is one batch of a query response, and passes it to the query node
 * `node`. */
enum kap_status kap_rule_feed_block(struct kap_rule *r, const char *node, const struct kap_block *b,
                                    struct kap_error *err);
/* Reports that the query of `node` that was scheduled at `time_ns` has returned all its batches, whose time is
 * `batch_ns`. */
enum kap_status kap_rule_end_response(struct kap_rule *r, const char *node, int64_t time_ns, int64_t batch_ns,
                                      struct kap_error *err);
/* Begins the range at `time_ns`. Resets all counts and discards the alerts that have ended. Open alerts are kept. */
enum kap_status kap_rule_count_from(struct kap_rule *r, int64_t time_ns, struct kap_error *err);
/* Ends the input at `end_ns` and completes the result. */
enum kap_status kap_rule_finish(struct kap_rule *r, int64_t end_ns, struct kap_error *err);
/* Fills *ret with the result, which is complete after kap_rule_finish(). */
void kap_rule_get_result(const struct kap_rule *r, struct kap_rule_result *ret);

/* --- The feed (feed.c) --- */

struct kap_past_points; /* inputs/backfill/points.h */

/* Reads the data of a backtest and passes it to the rules, which it owns. */
struct kap_feed {
    /* The options. The feed may shorten their range and clear a data source that it does not use. */
    struct kap_backtest *b;
    const struct kap_muted_registry *muted;
    /* The graph of each of the `n` rules; borrowed. */
    struct kap_graph **graphs;
    size_t n;
    /* One rule for each graph, or NULL before kap_feed_start_rules(). */
    struct kap_rule **rules;
    /* The range has begun, so that data is counted. */
    bool is_in_range;
    /* The points of the data file if it is line protocol, otherwise NULL. */
    struct kap_past_points *file_points;
    /* Time of the first point of the data file. */
    int64_t start_ns;
    /* Database and retention policy of the latest point. */
    const struct kap_sym *db, *rp;
    /* For each rule, whether it reads `db` and `rp`. */
    bool *rule_reads_dbrp;
    /* Numbers of points within the range, and of lines of the data file that could not be parsed. */
    uint64_t points, bad_lines;
    /* The measurements have points in the range, although the conditions of from() excluded all of them. */
    bool has_data;
    /* Earliest and latest time of the data within the range, or NO_TIME if there was none. */
    int64_t first_ns, last_ns;
    /* Describes the origin of the data for the result, such as "telegraf.autogen.cpu from InfluxDB". */
    struct kap_buf source;
    /* Array of remarks on what the backtest did not cover; the "left-out" of the result. */
    json_t *left_out;
};
/* Initializes a feed for `n` graphs. All arguments are borrowed until kap_feed_done(). */
void kap_feed_init(struct kap_feed *f, struct kap_backtest *b, const struct kap_muted_registry *muted,
                   struct kap_graph **graphs, size_t n);
/* Runs the rules on all data up to the end of the range, and finishes them. Returns KAP_ENOTFOUND if the range has no
 * data. */
enum kap_status kap_feed_run(struct kap_feed *f, struct kap_error *err);
void kap_feed_done(struct kap_feed *f);
/* Starts the rules with their clocks at `start_ns`, unless they are running already. The readers below call it before
 * they pass on any data. */
enum kap_status kap_feed_start_rules(struct kap_feed *f, int64_t start_ns, struct kap_error *err);
/* Discards the rules and the counts, so that reading can start again. */
void kap_feed_reset(struct kap_feed *f);
/* Begins the range in all rules: data that follows is counted. Further calls do nothing. */
enum kap_status kap_feed_begin_range(struct kap_feed *f, struct kap_error *err);
/* Passes a point to the rules that read its database, at the clock time `clock_ns`. Begins the range when the clock
 * reaches it, and ignores a point after its end. Fails if the backtest was cancelled. */
enum kap_status kap_feed_point(struct kap_feed *f, const struct kap_point *p, int64_t clock_ns, struct kap_error *err);
/* Counts `points` points of the time `time_ns` if the range has begun, and reports the progress now and then. */
void kap_feed_count(struct kap_feed *f, int64_t time_ns, uint64_t points);
/* Adds a remark to `left_out`. `line` is the line of the script that it concerns, or 0. `subject` names a type of node
 * or a feature. */
void kap_feed_add_remark(const struct kap_feed *f, int line, const char *subject, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Loads the data file, which is line protocol (plain or gzip), into `file_points`, and sets `start_ns` (lines.c). The
 * points are assigned to the database that the first rule reads. */
enum kap_status kap_feed_read_lines(struct kap_feed *f, struct kap_error *err);
/* Feeds batch rules: sends each of their scheduled queries and passes on the responses (queries.c). */
enum kap_status kap_feed_queries(struct kap_feed *f, struct kap_error *err);
/* Feeds stream rules with the measurements that they read, from the input log and InfluxDB (measurements.c). */
enum kap_status kap_feed_measurements(struct kap_feed *f, struct kap_error *err);

/* --- Alternative values of a var (values.c) --- */

/* The values with which the first script is tried for its var named `var`. */
struct kap_values {
    struct kap_str var;
    /* The `n` values. Their `name` is not set. */
    struct kap_tick_var *v;
    size_t n;
    /* Index of the value that the script itself has, or SIZE_MAX if it is not among them. */
    size_t current_index;
    /* For each value, the index of the rule that runs with it. The caller of kap_values_find() fills it. */
    size_t *rule_index;
};
/* Determines the values to try, as kap_backtest.values asks, and allocates them in `arena`. `declared` has the vars of
 * the first script with their values. ret->n is 0 if no values were requested or no suitable var was found. */
enum kap_status kap_values_find(const struct kap_backtest *b, const struct kap_tick_vars *declared,
                                struct kap_arena *arena, struct kap_values *ret, struct kap_error *err);
/* Sets to[key] to the value of a numeric or duration var. */
void kap_values_put_json(json_t *to, const char *key, const struct kap_tick_var *v);

/* --- Compiling scripts (scripts.c) --- */

/* A compiled script. */
struct kap_script_graph {
    struct kap_graph *graph;
    /* The script's vars. Numbers and durations have the values that apply in this rule. */
    struct kap_tick_vars declared;
};
/* Compiles the script `s`. `changed` overrides the value of one var, and may be NULL. Refuses a script that cannot run
 * on past data, such as one with a user-defined function. Release *ret with kap_script_graph_done(). */
enum kap_status kap_script_graph_make(const struct kap_backtest *b, const struct kap_muted_registry *q,
                                      const struct kap_backtest_script *s, const struct kap_tick_var *changed,
                                      struct kap_script_graph *ret, struct kap_error *err);
void kap_script_graph_done(struct kap_script_graph *s);

/* --- The result as JSON (result.c) --- */

/* The parts of a finished backtest from which its result is built. */
struct kap_outcome {
    const struct kap_backtest *b;
    const struct kap_feed *feed;
    const struct kap_values *values;
    struct kap_rule **rules;   /* The rules of the scripts, followed by those of the alternative values. */
    int64_t requested_from_ns; /* The start of the range before it was shortened. */
};

/* Returns the result of the backtest as JSON, which the caller owns. */
json_t *kap_outcome_json(const struct kap_outcome *o);

/* --- Comparing two rules (compare.c) --- */

/* Finds the alerts of `a` that `b` lacks. Sets missing[i] to true if `b` has no alert that has the same ID as the i-th
 * alert of `a`, overlaps it in time and reaches its level. compare.c says what replaces the ID if the rules group by
 * different tags. */
void kap_compare_alerts(const struct kap_rule_result *a, const struct kap_rule_result *b, bool *missing);

#endif
