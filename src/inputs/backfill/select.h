/* Builds and runs the InfluxQL queries that read the past points of one source (a measurement) for reader.c.
 *
 * A task must see every point, even one that has none of the fields that the task reads. InfluxDB leaves such points
 * out if a query names fields. So at first all fields are queried, and the unneeded ones are dropped here. After many
 * points that all had a needed field, only the needed fields are queried, and a second query verifies that InfluxDB's
 * count of each field equals the number of points. If it does not, that range is read again with all fields, and so are
 * all later ones.
 *
 * One thread at a time may use a struct kap_past_select. */
#ifndef KAP_INPUTS_BACKFILL_SELECT_H
#define KAP_INPUTS_BACKFILL_SELECT_H

#include "inputs/backfill/schema.h"
#include "net/influxdb/query.h"

/* The state of the queries for one source. It is embedded by value, and borrows `q` and `source`. */
struct kap_past_select {
    const struct kap_past_query *q;
    const struct kap_past_source *source;
    struct kap_past_schema *schema;
    const struct kap_sym **fields; /* The needed fields that exist in InfluxDB, sorted by name. */
    size_t nfields;                /* If 0, all fields are kept. */
    struct kap_buf condition;      /* An InfluxQL condition on tags, or empty. */
    struct kap_buf key;            /* The key for the cache: everything that determines which points are returned. */
    uint64_t ncomplete;            /* Number of points so far that had a needed field. */
    bool is_sparse; /* Points without a needed field exist or may exist, so all fields must be queried. */
};

/* Prepares the queries for a source, and reads its schema from InfluxDB. Call kap_past_select_done() even after a
 * failure. */
enum kap_status kap_past_select_open(const struct kap_past_query *q, const struct kap_past_source *source,
                                     struct kap_past_select *ret, struct kap_error *err);
void kap_past_select_done(struct kap_past_select *s);
/* Queries the points from `from_ns` to just before `to_ns`, and passes each series to fn(). Sets *must_repeat if points
 * may be missing. The caller must then discard the result and repeat the call. */
enum kap_status kap_past_select_range(struct kap_past_select *s, int64_t from_ns, int64_t to_ns, kap_result_fn fn,
                                      void *ctx, bool *must_repeat, struct kap_error *err);
/* Runs a query for all fields in the range, and passes each series to fn(). `end` has the final clauses, such as "ORDER
 * BY time DESC LIMIT 1". */
enum kap_status kap_past_select_with_clauses(struct kap_past_select *s, int64_t from_ns, int64_t to_ns, const char *end,
                                             kap_result_fn fn, void *ctx, struct kap_error *err);
/* Prefixes the error's message with the source and range, as in "InfluxDB main: d.autogen.cpu from TIME to TIME", and
 * returns `st`. */
enum kap_status kap_past_select_wrap_error(const struct kap_past_select *s, int64_t from_ns, int64_t to_ns,
                                           enum kap_status st, struct kap_error *err);

#endif
