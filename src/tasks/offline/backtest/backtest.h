/* Backtests: what a rule would have sent on data of the past, beside another rule and beside itself with other values of a var.
 *
 * Each rule runs on a rig of its own (stream/runtime/offline_runner.h), all on the same points. Nothing leaves the process: handlers are counted,
 * writes, posts and files of handlers are not made. See docs/guides/backtest.md.
 *
 * Ownership: all is borrowed for the call. Threads: one backtest at a time in the process, as it listens to the log. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_BACKTEST_H
#define KAP_TASKS_OFFLINE_BACKTEST_BACKTEST_H

#include "lang/pipeline/graph.h"

#include <jansson.h>

struct kap_influxdb;    /* net/influxdb/influxdb.h */
struct kap_handler_env; /* lang/pipeline/handler.h */
struct kap_tz;          /* base/tz.h */

#define KAP_BACKTEST_POINTS 50000000 /* read at most: a longer range is shortened */
#define KAP_BACKTEST_LISTED 10000

struct kap_backtest_script {
    struct kap_str name, text;
    const json_t *vars; /* as in the definition of a task; NULL: none */
};

struct kap_backtest_raised { /* an alert that a server has raised */
    struct kap_str id;
    int64_t time_ns;
};

struct kap_backtest {
    const struct kap_registry *registry;
    const struct kap_backtest_script
        *scripts; /* the rule; behind it, if there is one, the rule that it is compared with */
    size_t nscripts;
    /* The names under which they run. Without one: that of the other, else the name of the first script without ".tick". */
    struct kap_str tasks[2];
    struct kap_str hostname;      /* of the server; "": "localhost" */
    const struct kap_dbrp *dbrps; /* of scripts that name none */
    size_t ndbrps;
    struct kap_str values;      /* "warn=78,80": others of a var; "": some around the first limit; "none" */
    int64_t long_ns;            /* alerts that last as long count as long ones */
    bool curve;                 /* the result has the values that the rule compares with its limits */
    struct kap_str curve_group; /* only those of this group; p is NULL: those of all */
    /* Definitions of topic handlers, an array; NULL: none. */
    const json_t *handlers;
    /* The configuration of handlers, for those that are `global`; NULL: there is none. */
    void (*env)(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret);
    void *env_ctx;
    unsigned single_messages; /* [alert] single-messages */
    bool lists_notifications; /* the result lists the first KAP_BACKTEST_LISTED notifications of the rule */
    bool has_silences;        /* the server has some; they are not applied */

    /* What the server has raised in that time by one of the scripts, to see how much of it is found again. */
    const struct kap_backtest_raised *raised;
    size_t nraised, raised_by;

    const char *data;              /* a recording, or line protocol; NULL: the next two are read */
    const char *input_log;         /* the folder of the input log; NULL: there is none */
    struct kap_influxdb *influxdb; /* NULL with `data`. It only reads from then on */
    struct kap_str cluster;        /* which one; "": the default. Queries of batch rules name their own */
    const char *cache_folder;      /* see inputs/backfill/reader.h; NULL: nothing is kept */
    uint64_t cache_bytes;          /* that the folder may take */
    bool refresh;                  /* what it has is read again */
    uint64_t max_points;           /* 0: KAP_BACKTEST_POINTS */
    const struct kap_tz *zone;     /* of cron schedules */
    int64_t from_ns, to_ns;        /* INT64_MIN: with `data` all that there is */
    int64_t now_ns;
    const _Atomic bool *cancel; /* NULL: nothing ends it */
    /* Now and then: how far it is in time, and the points that were read. May be NULL. */
    void (*progress)(void *ctx, int64_t done_ns, uint64_t points);
    void *ctx;
};

/* *ret: the result, as `POST /backtests` answers it; the caller's. Failures name the script and its line.
 * A rule that fails for each point is a failure. */
enum kap_status kap_backtest_run(const struct kap_backtest *b, json_t **ret, struct kap_error *err);

#endif
