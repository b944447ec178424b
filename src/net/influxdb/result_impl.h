/* What the readers of answers share: result.c of JSON, result_packed.c of MessagePack. */
#ifndef KAP_NET_INFLUXDB_RESULT_IMPL_H
#define KAP_NET_INFLUXDB_RESULT_IMPL_H

#include "base/data/json_split.h"
#include "net/influxdb/query.h"

#include <jansson.h>

struct kap_result {
    bool by_name;
    bool keeps_types, keeps_json_types; /* see kap_result_keep_types() */
    bool is_format_known, is_msgpack;   /* is_packed: the answer is MessagePack */
    bool lacks_keys;                    /* it is MessagePack with arrays in place of maps */
    kap_result_fn fn;
    void *ctx;
    struct kap_json_split split;
    struct kap_buf unparsed;       /* MessagePack that was not read yet */
    size_t parse_at_bytes;         /* bytes of it with which the next attempt is made */
    struct kap_block *open_series; /* the latest series: it may continue in the next chunk */
    int64_t statement;             /* that it belongs to */
};

struct kap_result_columns {
    size_t n;
    const struct kap_sym **names; /* NULL: the time */
    struct kap_field *row;        /* room for one */
};
void kap_result_columns_init(struct kap_result_columns *c, size_t n);
void kap_result_set_column(struct kap_result_columns *c, size_t i, struct kap_str name);
void kap_result_columns_done(struct kap_result_columns *c);

/* Later rows are added to r->open: the open series if it continues, else a new one. */
enum kap_status kap_result_select_series(struct kap_result *r, int64_t statement, struct kap_str name,
                                         const struct kap_tags *tags, struct kap_error *err);
/* Without nulls; a row of nulls alone is left out. */
void kap_result_add_row(struct kap_block *b, int64_t time_ns, const struct kap_field *row, size_t n);

enum kap_status kap_result_feed_msgpack(struct kap_result *r, struct kap_str piece, struct kap_error *err);
enum kap_status kap_result_end_msgpack(struct kap_result *r, struct kap_error *err);
/* The text of {"error":".."}; "": the body is something else. */
struct kap_str kap_result_find_msgpack_error(struct kap_str body);

#endif
