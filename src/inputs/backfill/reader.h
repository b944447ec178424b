/* Reads the past points of some measurements, in the order of time. Backfills use it to build the state of a task
 * before it starts, and backtests to run a task on old data.
 *
 * The points come first from the input log on the local disk, which has them as tasks received them. InfluxDB (1, 2 or
 * 3, through InfluxQL) adds the points of a series at times at which the log has none. It is queried for the whole
 * range, because the log lacks what was written while this server was down or only to other members, and nothing in the
 * log shows such gaps.
 *
 * The first query covers one hour. Later ones cover as many hours as have about half a million points, or less if
 * InfluxDB refuses that much. After an empty response the reader asks for the time of the next point. Only the current
 * hours are in memory, in packed form, so memory use does not depend on the range. Hours that have points and ended at
 * least two hours ago can be cached on disk (hour_cache.h).
 *
 * Arguments are borrowed for the call. The functions block while they wait for InfluxDB, and can be called on any
 * thread that may block. */
#ifndef KAP_INPUTS_BACKFILL_READER_H
#define KAP_INPUTS_BACKFILL_READER_H

#include "net/influxdb/influxdb.h"
#include "inputs/backfill/points.h"

struct kap_expr; /* lang/lambda/expr.h */

struct kap_past_filter { /* The where() condition of a from() node. */
    const struct kap_expr *where;
    bool advances_time; /* Points that the condition drops still advance the time of the nodes below. */
};

/* A measurement to read, with the fields and series that are needed of it. */
struct kap_past_source {
    /* The name of the InfluxDB ("" for the default one), the database and the retention policy. */
    struct kap_str cluster, db, rp;
    /* "" selects all measurements. */
    struct kap_str measurement;
    /* The needed fields. Names of tags among them do no harm. */
    const struct kap_sym *const *fields;
    /* If 0, all fields are needed. */
    size_t nfields;
    /* A series is needed if any of these may accept it. */
    struct kap_past_filter *filters;
    /* If 0, all series are needed. */
    size_t nfilters;
    /* The points are read only from the input log, even if the query has an InfluxDB. */
    bool is_log_only;
};

/* What to read, and from where. */
struct kap_past_query {
    /* The folder of the input log, or NULL if it is not read. */
    const char *log;
    /* Points that arrived in the log after this time are left out, unless it is 0. */
    int64_t log_until_ns;
    /* The InfluxDB client, or NULL if InfluxDB is not read. */
    struct kap_influxdb *influxdb;
    const struct kap_past_source *sources;
    size_t nsources;
    /* The range of time, which excludes `to_ns`. */
    int64_t from_ns, to_ns;
    /* The present time, which determines the hours that are old enough to be cached. */
    int64_t now_ns;
    /* Limit for the number of points, or 0 for none. */
    uint64_t max_points;
    /* If the limit is exceeded, this receives a later `from_ns` with which the range should fit. May be NULL. */
    int64_t *fitting_from_ns;
    /* How many points are read with all fields before queries name only the needed ones (select.h). The default, for 0,
     * is 100,000. */
    uint64_t sample_points;
    /* The folder of the cache, or NULL for no cache. */
    const char *cache_folder;
    /* Size limit of the cache. */
    uint64_t cache_bytes;
    /* Query cached hours again, and replace them. */
    bool refresh;
    /* Another thread sets this flag to stop the read. May be NULL. */
    const _Atomic bool *cancel;
    /* Called after each hour, with the time up to which points were passed on and their number so far. May be NULL. */
    void (*progress)(void *ctx, int64_t done_ns, uint64_t points);
    void *ctx;
};

/* Calls fn() with `ctx` for each point. Returns KAP_ELIMIT if the range has more than `max_points`, which may be
 * estimated from the first hours. An error from InfluxDB names the server, the measurement and the range of the failed
 * query. */
enum kap_status kap_past_read(const struct kap_past_query *q, kap_past_fn fn, void *ctx, struct kap_error *err);

/* Sets *ret to the longest time between the latest two points of any series in the range, or to 0 if no series has
 * two. */
enum kap_status kap_past_interval(const struct kap_past_query *q, int64_t *ret, struct kap_error *err);

/* Sets *ret to whether the range has any point. If InfluxDB refuses to search that much, the result is true. */
enum kap_status kap_past_has_points(const struct kap_past_query *q, bool *ret, struct kap_error *err);

#endif
