/* Queries to InfluxDB 1.x: one InfluxQL text by POST /query, chunked, and a reader for the answer as it arrives:
 * {"results":[{"series":[{"name":..,"tags":{..},"columns":["time",..],"values":[[..],..]}]}]}
 *
 * Each series is a block: all consecutive rows with the same name and tags, in however many chunks they arrive.
 * Numbers are floats, as the reference reads them, unless types are requested. Only the MessagePack of InfluxDB 1 and
 * 2 has types. InfluxDB 3 is asked for JSON, where since 3.7 the float 5.0 is written as 5: see
 * kap_influxdb_sends_types(). Nulls are missing fields, and rows of nulls are left out. The block's time is that of its
 * latest point. Memory: one series and one chunk.
 * Threads: kap_influxdb_query() from any; a kap_result belongs to one at a time. */
#ifndef KAP_NET_INFLUXDB_QUERY_H
#define KAP_NET_INFLUXDB_QUERY_H

#include "base/error.h"
#include "base/data/block.h"
#include "net/influxdb/influxdb.h"

#define KAP_RESULT_CHUNK_BYTES (256 << 20)

/* Takes the block. A failure ends the query and is its result. */
typedef enum kap_status (*kap_result_fn)(void *ctx, struct kap_block *block, struct kap_error *err);

struct kap_influxdb_query {
    struct kap_str cluster; /* "": the default */
    struct kap_str text;
    bool by_name;               /* blocks are grouped by measurement too */
    bool keep_types;            /* integers stay integers; else all numbers are floats, as live batch tasks get them */
    bool has_schema;            /* the caller corrects types, so what any JSON writes as an integer stays one */
    const _Atomic bool *cancel; /* ends the query when it becomes true; NULL: nothing does */
    struct kap_buf *response_copy; /* gets the text of the answer, without keep_types; may be NULL */
    /* Of a scheduled query; else 0. Without a `timeout` a query fails after a minute of silence, or after this time if it is longer.
     * A scheduled one also fails when it has taken five times as long in all. */
    int64_t interval_ns;
    bool *is_unavailable; /* gets whether the connection, the server or the login has failed; may be NULL */
};

/* Waits for the answer. KAP_ENOTFOUND: "no such InfluxDB config NAME". Other texts are InfluxDB's own. Series
 * that were over before a failure were handed to fn. */
enum kap_status kap_influxdb_query(struct kap_influxdb *db, const struct kap_influxdb_query *q, kap_result_fn fn,
                                   void *ctx, struct kap_error *err);

/* False: it has refused MessagePack, so queries with keep_types get JSON, where an integer may stand for a float. */
bool kap_influxdb_sends_types(struct kap_influxdb *db, struct kap_str cluster);

/* --- Flux, by POST /api/v2/query of InfluxDB 2 (and 1.8), answered with annotated CSV; see flux.h --- */

struct kap_influxdb_flux {
    struct kap_str cluster; /* "": the default */
    struct kap_str text;
    struct kap_str org, org_id; /* "": not sent */
    int64_t now_ns;             /* what the query calls now() */
    const _Atomic bool *cancel;
    struct kap_buf *response_copy;
    int64_t interval_ns;
    bool *is_unavailable;
};
/* Waits. Each table is a block, grouped by its tags; those without a time column have none. */
enum kap_status kap_influxdb_query_flux(struct kap_influxdb *db, const struct kap_influxdb_flux *q, kap_result_fn fn,
                                        void *ctx, struct kap_error *err);

/* --- the reading alone --- */
struct kap_result;

struct kap_result *kap_result_new(bool by_name, kap_result_fn fn, void *ctx);
void kap_result_free(struct kap_result *r); /* NULL is fine */
/* Before the first piece: MessagePack is accepted, and its integers stay integers. `in_json`: those of JSON do too. */
void kap_result_keep_types(struct kap_result *r, bool in_json);
/* It is the MessagePack of InfluxDB 3.7 and later, which has arrays in place of maps. That is not read. */
bool kap_result_lacks_keys(const struct kap_result *r);
enum kap_status kap_result_feed(struct kap_result *r, struct kap_str piece, struct kap_error *err);
enum kap_status kap_result_end(struct kap_result *r, struct kap_error *err);
/* An answer that is there as a whole: does it hold an error? */
enum kap_status kap_result_check(struct kap_str response, struct kap_error *err);
/* The error of an answer with a status other than 200: its own text, from JSON, MessagePack or plain text; else "invalid response: code 502". */
enum kap_status kap_result_read_error(long status, struct kap_str body, struct kap_error *err);

#endif
