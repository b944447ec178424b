/* Reads what an InfluxDB (1, 2 or 3, by InfluxQL) has of some measurements in a range of the past, in the order of time.
 *
 * It asks for an hour first, then for as many hours at a time as have half a million points, and for less where InfluxDB refuses so
 * much. What an hour has is held packed until it is handed out, so memory does not depend on the range. With a folder, hours that
 * ended two hours ago are kept there (inputs/backfill/kept.h) and not asked for again.
 * Ownership: all is borrowed for the call. Threads: any; it waits for answers. */
#ifndef KAP_INPUTS_BACKFILL_READER_H
#define KAP_INPUTS_BACKFILL_READER_H

#include "net/influxdb/influxdb.h"
#include "inputs/backfill/points.h"

struct kap_past_source {
    struct kap_str cluster, db, rp;      /* cluster "": the default InfluxDB */
    struct kap_str measurement;          /* "": all */
    const struct kap_sym *const *fields; /* names of tags among them do no harm */
    size_t nfields;                      /* 0: all fields */
};

struct kap_past_query {
    struct kap_influxdb *influxdb;
    const struct kap_past_source *sources;
    size_t nsources;
    int64_t from_ns, to_ns; /* without the end */
    int64_t now_ns;
    uint64_t max_points;        /* 0: no limit */
    const char *folder;         /* of hours that are kept; NULL: none is */
    const _Atomic bool *cancel; /* NULL: nothing ends it */
    /* After each hour: the end of what was handed out. May be NULL. */
    void (*progress)(void *ctx, int64_t done_ns, uint64_t points);
    void *ctx;
};

/* Calls fn(ctx) for each point. KAP_ELIMIT: there are more than max_points, which may be known after the first
 * hours. Errors of InfluxDB have its texts. */
enum kap_status kap_past_read(const struct kap_past_query *q, kap_past_fn fn, void *ctx, struct kap_error *err);

/* The longest time between the latest two points of any series in the range; 0: no series has two. */
enum kap_status kap_past_interval(const struct kap_past_query *q, int64_t *ret, struct kap_error *err);

#endif
