#include "inputs/backfill/fields.h"

#include "net/influxdb/query.h"

struct listing {
    void (*fn)(void *ctx, struct kap_str field);
    void *ctx;
    const struct kap_sym *key;
};

static enum kap_status take(void *ctx, struct kap_block *b, struct kap_error *err)
{
    const struct listing *l = ctx;
    for (size_t i = 0; i < b->n; i++) {
        const struct kap_value *v = kap_point_field(&b->points[i], l->key);
        if (v && v->type == KAP_STRING)
            l->fn(l->ctx, v->s);
    }
    kap_block_free(b);
    return KAP_OK;
}

enum kap_status kap_past_fields(struct kap_influxdb *influxdb, struct kap_str cluster, struct kap_str db,
                                struct kap_str measurement, void (*fn)(void *ctx, struct kap_str field), void *ctx,
                                struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, "SHOW FIELD KEYS ON ");
    kap_influxdb_quote(&text, db);
    kap_buf_adds(&text, " FROM ");
    kap_influxdb_quote(&text, measurement);
    const struct kap_influxdb_query q = { .cluster = cluster, .text = kap_buf_str(&text) };
    struct listing l = { fn, ctx, kap_sym_c("fieldKey") };
    return kap_influxdb_query(influxdb, &q, take, &l, err);
}
