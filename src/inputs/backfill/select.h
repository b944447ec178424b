/* The queries for one source.
 *
 * A task sees every point, also one that has none of the fields that it reads. InfluxDB leaves such points out of a query
 * that names fields. So all fields are asked for, and those that nobody reads are dropped here. After many points that all
 * had a needed field, only these fields are asked for. InfluxDB's count of each field then has to equal the number of
 * points. If it does not, the range is read again, and all later ones, with all fields.
 * Ownership: embedded by value; the query and the source are borrowed. Threads: one at a time. */
#ifndef KAP_INPUTS_BACKFILL_SELECT_H
#define KAP_INPUTS_BACKFILL_SELECT_H

#include "inputs/backfill/schema.h"
#include "net/influxdb/query.h"

struct kap_past_select {
    const struct kap_past_query *q;
    const struct kap_past_source *source;
    struct kap_past_schema *schema;
    const struct kap_sym **fields; /* those that are needed and exist, sorted */
    size_t nfields;                /* 0: all */
    struct kap_buf condition;      /* on tags; empty: none */
    struct kap_buf key;            /* all that determines the points, for the cache */
    uint64_t ncomplete;            /* points that had a needed field */
    bool is_sparse;                /* points without one exist, or may exist */
};

/* Reads the schema. *ret needs kap_past_select_done() also after a failure. */
enum kap_status kap_past_select_open(const struct kap_past_query *q, const struct kap_past_source *source,
                                     struct kap_past_select *ret, struct kap_error *err);
void kap_past_select_done(struct kap_past_select *s);
/* Calls fn for each series. *again: points may be missing, so the caller discards them and repeats the call. */
enum kap_status kap_past_select_range(struct kap_past_select *s, int64_t from_ns, int64_t to_ns, kap_result_fn fn,
                                      void *ctx, bool *must_repeat, struct kap_error *err);
/* Calls fn for each series of a query with all fields that ends with `end`: "ORDER BY time DESC LIMIT 1". */
enum kap_status kap_past_select_with_clauses(struct kap_past_select *s, int64_t from_ns, int64_t to_ns, const char *end,
                                             kap_result_fn fn, void *ctx, struct kap_error *err);
/* Puts "InfluxDB main: d.autogen.cpu from TIME to TIME" before the message, and returns `st`. */
enum kap_status kap_past_select_wrap_error(const struct kap_past_select *s, int64_t from_ns, int64_t to_ns,
                                           enum kap_status st, struct kap_error *err);

#endif
