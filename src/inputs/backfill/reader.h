/* Reads the points of some measurements in a range of the past, in the order of time. Backtests and filling both use it.
 *
 * The first source is the input log, which has the points as tasks got them. An InfluxDB (1, 2 or 3, by InfluxQL) adds the
 * points of a series at times at which the log has none. It is asked for the whole range: the log lacks what was written
 * while this server was down, or only to other members, and nothing in the log shows that.
 *
 * It asks for an hour first, then for as many hours at a time as have half a million points, and for less where InfluxDB
 * refuses so much. After an empty response it asks for the time of the next point. The points of an hour are held packed
 * until they are handed out, so memory does not depend on the range. With a folder, hours that have points and ended two
 * hours ago are cached there (inputs/backfill/hour_cache.h).
 * Ownership: all is borrowed for the call. Threads: any; it waits for responses. */
#ifndef KAP_INPUTS_BACKFILL_READER_H
#define KAP_INPUTS_BACKFILL_READER_H

#include "net/influxdb/influxdb.h"
#include "inputs/backfill/points.h"

struct kap_expr; /* lang/lambda/expr.h */

struct kap_past_filter { /* the condition of a from() node */
    const struct kap_expr *where;
    bool advances_time; /* points that it drops advance the time of nodes below */
};

struct kap_past_source {
    struct kap_str cluster, db, rp;      /* cluster "": the default InfluxDB */
    struct kap_str measurement;          /* "": all */
    const struct kap_sym *const *fields; /* that are needed; names of tags among them do no harm */
    size_t nfields;                      /* 0: all fields */
    struct kap_past_filter *filters;     /* a series is needed if one of them may accept it */
    size_t nfilters;                     /* 0: all series */
};

struct kap_past_query {
    const char *log;               /* the folder of the input log; NULL: it is not read */
    int64_t log_until_ns;          /* points that arrived there later are left out; 0: none are */
    struct kap_influxdb *influxdb; /* NULL: it is not read */
    const struct kap_past_source *sources;
    size_t nsources;
    int64_t from_ns, to_ns; /* without the end */
    int64_t now_ns;
    uint64_t max_points;        /* 0: no limit */
    int64_t *fitting_from_ns;   /* gets a beginning with which the range should have fewer points; may be NULL */
    uint64_t sample_points;     /* read with all fields at least (inputs/backfill/select.h); 0: 100,000 */
    const char *cache_folder;   /* of the cache; NULL: there is none */
    uint64_t cache_bytes;       /* its limit */
    bool refresh;               /* cached hours are read again */
    const _Atomic bool *cancel; /* NULL: nothing ends it */
    /* After each hour: the end of what was handed out. May be NULL. */
    void (*progress)(void *ctx, int64_t done_ns, uint64_t points);
    void *ctx;
};

/* Calls fn(ctx) for each point. KAP_ELIMIT: there are more than max_points, which may be known after the first hours.
 * Errors of InfluxDB name it, the measurement and the range of the query. */
enum kap_status kap_past_read(const struct kap_past_query *q, kap_past_fn fn, void *ctx, struct kap_error *err);

/* The longest time between the latest two points of any series in the range; 0: no series has two. */
enum kap_status kap_past_interval(const struct kap_past_query *q, int64_t *ret, struct kap_error *err);

/* Whether the range has a point. If InfluxDB refuses to search it, the result is true. */
enum kap_status kap_past_has_points(const struct kap_past_query *q, bool *ret, struct kap_error *err);

#endif
