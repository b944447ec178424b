/* Queries to InfluxDB in InfluxQL and Flux, for batch tasks, backfills, backtests and recordings. A "cluster" is the
 * name of an [[influxdb]] section. The response is parsed as it arrives, so only one series and one chunk of it are in
 * memory. InfluxQL is sent by POST /query, and each chunk looks like this:
 *
 *      {"results":[{"series":[{"name":..,"tags":{..},"columns":["time",..],"values":[[..],..]}]}]}
 *
 * Each series becomes one block of points: all consecutive rows with the same name and tags, in however many chunks
 * they arrive. The time of the block is that of its latest point. A null is a missing field, and a row of only nulls is
 * left out.
 *
 * All numbers are floats, as in Kapacitor 1.5.7, unless the query asks for types. Only the MessagePack of InfluxDB 1
 * and 2 has reliable types. InfluxDB 3 is queried in JSON, where version 3.7 and later write the float 5.0 as 5;
 * kap_influxdb_sends_types() detects that case.
 *
 * The query functions block, and any thread may call them. One thread at a time may use a struct kap_result. */
#ifndef KAP_NET_INFLUXDB_QUERY_H
#define KAP_NET_INFLUXDB_QUERY_H

#include "base/error.h"
#include "base/data/block.h"
#include "net/influxdb/influxdb.h"

/* Size limit of one chunk of a response. */
#define KAP_RESULT_CHUNK_BYTES (256 << 20)

/* Receives one series as a block of points (base/data/block.h), and takes ownership of the block. A failure aborts the
 * query, which then returns that failure. */
typedef enum kap_status (*kap_result_fn)(void *ctx, struct kap_block *block, struct kap_error *err);

struct kap_influxdb_query {
    /* Name of the InfluxDB, or "" for the default one. */
    struct kap_str cluster;
    struct kap_str text;
    /* The blocks are grouped by measurement as well as by tags. */
    bool by_name;
    /* Integers stay integers. Otherwise all numbers are floats, as live batch tasks get them. */
    bool keep_types;
    /* The caller knows the types of the fields and corrects them itself, so every number that JSON writes as an integer
     * stays one. Needs `keep_types`. */
    bool has_schema;
    /* Aborts the query when it becomes true. May be NULL. */
    const _Atomic bool *cancel;
    /* Receives the raw text of the response. May be NULL, and is not for use with `keep_types`. */
    struct kap_buf *response_copy;
    /* The interval of a query that a batch task repeats on a schedule, or 0 for any other. Unless the cluster has a
     * `timeout_ns`, a query fails when it has received nothing for a minute, or for this interval if that is longer (at
     * most a day). A scheduled query also fails when it has taken five times that long in total. */
    int64_t interval_ns;
    /* Is set to whether the connection, the server or the login failed, as opposed to the query itself. May be NULL. */
    bool *is_unavailable;
};

/* Runs an InfluxQL query, passes each series to `fn`, and returns when the response has ended. Series that were
 * complete before a failure have been passed on already. Errors of InfluxDB keep their own text. Among the results are:
 * - KAP_ENOTFOUND: the cluster is unknown ("no such InfluxDB config NAME").
 * - KAP_ETIMEOUT: the server cannot be reached, is silent for too long, or responds with status 429, 502, 503 or 504.
 * - KAP_ESTATE: only reading is allowed, and the query may write (read_only.h). */
enum kap_status kap_influxdb_query(struct kap_influxdb *db, const struct kap_influxdb_query *q, kap_result_fn fn,
                                   void *ctx, struct kap_error *err);

/* Returns false for an unknown cluster, and once the cluster has refused MessagePack. Queries with `keep_types` then
 * get JSON, where an integer may stand for a float. */
bool kap_influxdb_sends_types(struct kap_influxdb *db, struct kap_str cluster);

/* --- Flux: POST /api/v2/query of InfluxDB 2 and 1.8, parsed by flux.h --- */

/* A Flux query. The fields without a comment mean the same as in struct kap_influxdb_query. */
struct kap_influxdb_flux {
    struct kap_str cluster;
    struct kap_str text;
    struct kap_str org, org_id; /* Name and ID of the organization. An empty one is not sent. */
    int64_t now_ns;             /* The value of now() in the query. */
    const _Atomic bool *cancel;
    struct kap_buf *response_copy;
    int64_t interval_ns;
    bool *is_unavailable;
};
/* Runs a Flux query and waits for its end. Passes each table to `fn` as a block that is grouped by its tags. The block
 * of a table without a time column has no time. */
enum kap_status kap_influxdb_query_flux(struct kap_influxdb *db, const struct kap_influxdb_flux *q, kap_result_fn fn,
                                        void *ctx, struct kap_error *err);

/* --- Parsing InfluxQL responses, without the network --- */
struct kap_result;

/* Creates a streaming parser that passes each series to `fn`. With `by_name`, the blocks are grouped by measurement
 * too. */
struct kap_result *kap_result_new(bool by_name, kap_result_fn fn, void *ctx);
void kap_result_free(struct kap_result *r); /* Accepts NULL. */
/* Makes the parser accept MessagePack and keep its integers as integers. With `in_json`, it keeps those of JSON too.
 * Call it before the first piece. */
void kap_result_keep_types(struct kap_result *r, bool in_json);
/* Returns true if the response is the MessagePack of InfluxDB 3.7 and later, which has arrays in place of maps and is
 * not supported. */
bool kap_result_lacks_keys(const struct kap_result *r);
/* Parses the next piece of the response, which may end anywhere. */
enum kap_status kap_result_feed(struct kap_result *r, struct kap_str piece, struct kap_error *err);
/* Ends the input and passes on the last series. Fails if the response is cut short. */
enum kap_status kap_result_end(struct kap_result *r, struct kap_error *err);
/* Checks a complete JSON response, and fails if it is invalid or contains an error. */
enum kap_status kap_result_check(struct kap_str response, struct kap_error *err);
/* Fails with the error text of a response whose status is not 200. The body may be JSON, MessagePack or plain text.
 * Without a usable text, the message is like "invalid response: code 502". */
enum kap_status kap_result_read_error(long status, struct kap_str body, struct kap_error *err);

#endif
