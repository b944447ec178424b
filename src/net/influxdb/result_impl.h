/* The internals of struct kap_result, the streaming parser of InfluxQL responses (query.h). They are shared by
 * result.c, which reads JSON, and result_packed.c, which reads MessagePack. A response is a sequence of documents
 * ("chunks"). Its rows are collected in one block for each series, and a series may span several chunks. One thread at
 * a time uses a parser. */
#ifndef KAP_NET_INFLUXDB_RESULT_IMPL_H
#define KAP_NET_INFLUXDB_RESULT_IMPL_H

#include "base/data/json_split.h"
#include "net/influxdb/query.h"

#include <jansson.h>

struct kap_result {
    /* The blocks are grouped by measurement as well as by tags. */
    bool by_name;
    /* Whether the caller wants types, so that MessagePack is accepted, and whether integers in JSON stay integers
     * too. */
    bool keeps_types, keeps_json_types;
    /* Whether the first byte was examined, and whether it showed that the response is MessagePack. */
    bool is_format_known, is_msgpack;
    /* The response is MessagePack with arrays in place of maps, which we cannot read. */
    bool lacks_keys;
    /* Receives each complete series. */
    kap_result_fn fn;
    void *ctx;
    /* Cuts a JSON response into its documents. */
    struct kap_json_split split;
    /* MessagePack that was received and not parsed yet. */
    struct kap_buf unparsed;
    /* Size that `unparsed` must reach before the next attempt to parse it. */
    size_t parse_at_bytes;
    /* The block of points of the latest series, which may continue in the next chunk. NULL before the first one. */
    struct kap_block *open_series;
    /* ID of the statement that produced `open_series`. */
    int64_t statement;
};

/* The columns of one series. */
struct kap_result_columns {
    size_t n;
    const struct kap_sym **names; /* The name of each column. The entry of the time column is NULL. */
    struct kap_field *row;        /* Scratch space for the fields of one row. */
};

/* Allocates `n` columns. The caller then names each with kap_result_set_column(). */
void kap_result_columns_init(struct kap_result_columns *c, size_t n);
void kap_result_set_column(struct kap_result_columns *c, size_t i, struct kap_str name);
void kap_result_columns_done(struct kap_result_columns *c);

/* Makes `r->open_series` the block for the following rows. If statement, name and tags differ from those of the open
 * series, that one is passed to the callback and a new one begins. Returns the callback's failure. */
enum kap_status kap_result_select_series(struct kap_result *r, int64_t statement, struct kap_str name,
                                         const struct kap_tags *tags, struct kap_error *err);
/* Adds a row to a block. The caller has left out the null values, and a row without any field is skipped. */
void kap_result_add_row(struct kap_block *b, int64_t time_ns, const struct kap_field *row, size_t n);

/* The MessagePack variants of kap_result_feed() and kap_result_end(). The latter leaves the last series open. */
enum kap_status kap_result_feed_msgpack(struct kap_result *r, struct kap_str piece, struct kap_error *err);
enum kap_status kap_result_end_msgpack(struct kap_result *r, struct kap_error *err);
/* Returns the text of a MessagePack body {"error":".."} as a slice of it, or "" for any other body. */
struct kap_str kap_result_find_msgpack_error(struct kap_str body);

#endif
