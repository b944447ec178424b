/* What the files of this module share. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_INTERNAL_H
#define KAP_TASKS_OFFLINE_BACKTEST_INTERNAL_H

#include "alerts/state/event.h"
#include "tasks/offline/backtest/backtest.h"
#include "base/data/block.h"
#include "lang/tick/tick.h"

#define NO_TIME INT64_MIN

/* --- handler types that cannot send (compaction.c) --- */

struct kap_muted_registry {
    struct kap_registry registry;
    struct kap_handler_type *types; /* copies */
    const struct kap_handler_type **list;
};
void kap_muted_registry_init(struct kap_muted_registry *q, const struct kap_registry *from);
void kap_muted_registry_done(struct kap_muted_registry *q);

/* --- one rule on its rig (rule.c) --- */

struct kap_rule_alert {         /* from the first event that is not OK to the next one that is */
    struct kap_str id, message; /* of the highest level */
    struct kap_str group;
    int64_t begin_ns, end_ns; /* end_ns: so far */
    enum kap_level level;     /* the highest */
    bool is_open;             /* it has not ended */
    uint64_t notifications;
};

struct kap_rule_handler {
    struct kap_str name;
    uint64_t notifications; /* messages */
    bool is_oncall;         /* it notifies the people of a schedule */
};

struct kap_rule_notification { /* an event that reaches a handler */
    struct kap_str handler, id, message;
    int64_t time_ns, duration_ns;
    enum kap_level level;
};

struct kap_rule_curve; /* curve.h */
struct kap_rule;
struct kap_rule_result {
    uint64_t notifications, events, errors;
    struct kap_str error;                      /* the first one; "": none */
    const struct kap_graph_node *failing_node; /* a node that had an error for each of its messages; NULL: none */
    const struct kap_rule_alert *alerts;
    size_t nalerts;
    const struct kap_rule_handler *handlers;
    size_t nhandlers;
    const struct kap_rule_notification *listed; /* see kap_backtest.lists_notifications */
    size_t nlisted;
    const struct kap_rule_curve *curve; /* NULL: there is none */
};

/* Takes a reference of the graph. */
enum kap_status kap_rule_new(const struct kap_backtest *b, const struct kap_muted_registry *q, struct kap_graph *graph,
                             struct kap_str task, int64_t start_ns, struct kap_rule **ret, struct kap_error *err);
void kap_rule_free(struct kap_rule *r); /* NULL is fine */
/* Records the values that the rule compares with its limits. Called before the first point. */
void kap_rule_record_curve(struct kap_rule *r);
enum kap_status kap_rule_feed_point(struct kap_rule *r, const struct kap_point *p, int64_t clock_ns,
                                    struct kap_error *err);
/* The answer for a query node, at the time of its tick. */
enum kap_status kap_rule_feed_block(struct kap_rule *r, const char *node, const struct kap_block *b,
                                    struct kap_error *err);
enum kap_status kap_rule_end_response(struct kap_rule *r, const char *node, int64_t time_ns, int64_t batch_ns,
                                      struct kap_error *err);
/* The range begins at that time. What came before has only filled the nodes, and is not counted; alerts that are open stay. */
enum kap_status kap_rule_count_from(struct kap_rule *r, int64_t time_ns, struct kap_error *err);
/* The data have ended at that time. */
enum kap_status kap_rule_finish(struct kap_rule *r, int64_t end_ns, struct kap_error *err);
void kap_rule_get_result(const struct kap_rule *r, struct kap_rule_result *ret);

/* --- data --- */

struct kap_past_points; /* inputs/backfill/points.h */

struct kap_feed {
    struct kap_backtest *b; /* its range may be shortened */
    const struct kap_muted_registry *muted;
    struct kap_graph **graphs;
    size_t n;
    struct kap_rule **rules;             /* one for each graph; NULL before kap_feed_start_rules() */
    bool is_in_range;                    /* the range has begun */
    struct kap_past_points *file_points; /* of line protocol */
    int64_t start_ns;                    /* of the first point of a file */
    const struct kap_sym *db, *rp;       /* of the latest point, */
    bool *rule_reads_dbrp;               /* and for each rule whether it reads them */
    /* What came within the range: */
    uint64_t points, bad_lines;
    bool has_data;             /* though conditions may have left no point */
    int64_t first_ns, last_ns; /* NO_TIME: nothing did */
    struct kap_buf source;     /* "telegraf.autogen.cpu from InfluxDB" */
    json_t *left_out;          /* see kap_feed_add_remark() */
};
/* feed.c */
void kap_feed_init(struct kap_feed *f, struct kap_backtest *b, const struct kap_muted_registry *muted,
                   struct kap_graph **graphs, size_t n);
/* Runs the rules on all data, to the end of the range. */
enum kap_status kap_feed_run(struct kap_feed *f, struct kap_error *err);
void kap_feed_done(struct kap_feed *f);
/* For those who bring data. Starts the rules with their clocks at that time, unless they run. */
enum kap_status kap_feed_start_rules(struct kap_feed *f, int64_t start_ns, struct kap_error *err);
/* Discards the rules and what was counted, for another attempt. */
void kap_feed_reset(struct kap_feed *f);
/* What follows is within the range. Further calls do nothing. */
enum kap_status kap_feed_begin_range(struct kap_feed *f, struct kap_error *err);
/* Hands a point to the rules. One before the range only fills them. */
enum kap_status kap_feed_point(struct kap_feed *f, const struct kap_point *p, int64_t clock_ns, struct kap_error *err);
void kap_feed_count(struct kap_feed *f, int64_t time_ns, uint64_t points);
/* Adds a remark on what the result leaves out. `line`: of the script; 0: none. */
void kap_feed_add_remark(const struct kap_feed *f, int line, const char *subject, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* lines.c: line protocol, plain or in gzip, of the database that the first rule reads. */
enum kap_status kap_feed_read_lines(struct kap_feed *f, struct kap_error *err);
/* queries.c: what query nodes ask, at each of their times. */
enum kap_status kap_feed_queries(struct kap_feed *f, struct kap_error *err);
/* measurements.c: what stream rules read, from InfluxDB. */
enum kap_status kap_feed_measurements(struct kap_feed *f, struct kap_error *err);

/* --- other values of a var (values.c) --- */

struct kap_values {
    struct kap_str var;
    struct kap_tick_var *v; /* without names */
    size_t n;
    size_t current_index; /* the one that the script has, SIZE_MAX: none is */
    size_t *rule_index;   /* that runs with each of them: its number */
};
/* `declared`: the vars of the script with their values. Nothing may be asked for, or be found: n is 0 then. */
enum kap_status kap_values_find(const struct kap_backtest *b, const struct kap_tick_vars *declared,
                                struct kap_arena *arena, struct kap_values *ret, struct kap_error *err);
void kap_values_put_json(json_t *to, const char *key, const struct kap_tick_var *v);

/* --- scripts (scripts.c) --- */

struct kap_script_graph {
    struct kap_graph *graph;
    struct kap_tick_vars declared; /* with the values that they have in this rule */
};
/* `changed`: a var with another value; NULL: none. Refused: what cannot be run on the past. */
enum kap_status kap_script_graph_make(const struct kap_backtest *b, const struct kap_muted_registry *q,
                                      const struct kap_backtest_script *s, const struct kap_tick_var *changed,
                                      struct kap_script_graph *ret, struct kap_error *err);
void kap_script_graph_done(struct kap_script_graph *s);

/* --- the result as JSON (result.c) --- */

struct kap_outcome {
    const struct kap_backtest *b;
    const struct kap_feed *feed;
    const struct kap_values *values;
    struct kap_rule **rules;   /* of the scripts, then of other values */
    int64_t requested_from_ns; /* before the range was shortened */
};
json_t *kap_outcome_json(const struct kap_outcome *o);

/* --- comparing (compare.c) --- */

/* missing[i]: the i-th alert of `a` has none in `b` with the same ID at any moment of it that reaches its level. */
void kap_compare_alerts(const struct kap_rule_result *a, const struct kap_rule_result *b, bool *missing);

#endif
