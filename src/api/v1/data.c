/* GET /data: shows which data is available to tasks. Without parameters it lists the measurements that were written to
 * this server. With `db` and `measurement` it queries InfluxDB for the fields and tags of that measurement. */
#include "api/v1/resource.h"

#include "base/data/block.h"
#include "base/encoding/json_member.h"
#include "stream/engine/engine.h"
#include "net/influxdb/query.h"

static void write_measurement(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement,
                              int64_t points)
{
    struct kap_json *j = ctx;
    kap_json_object(j);
    kap_json_member_str(j, "db", db);
    kap_json_member_str(j, "rp", rp);
    kap_json_member_str(j, "measurement", measurement);
    kap_json_object_end(j);
}

/* Writes the rows of a query result as JSON, and frees the block. A row of SHOW FIELD KEYS becomes {"name", "type"},
 * and a row of SHOW TAG KEYS becomes a string. */
static enum kap_status write_keys(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct kap_json *j = ctx;
    const struct kap_sym *const field = kap_sym_c("fieldKey"), *const type = kap_sym_c("fieldType");
    const struct kap_sym *const tag = kap_sym_c("tagKey");
    for (size_t i = 0; i < b->n; i++) {
        const struct kap_value *name = kap_point_field(&b->points[i], field),
                               *kind = kap_point_field(&b->points[i], type), *key = kap_point_field(&b->points[i], tag);
        if (name && name->type == KAP_STRING) {
            kap_json_object(j);
            kap_json_member_str(j, "name", name->s);
            kap_json_member_str(j, "type", kind && kind->type == KAP_STRING ? kind->s : KAP_STR(""));
            kap_json_object_end(j);
        } else if (key && key->type == KAP_STRING) {
            kap_json_str(j, key->s);
        }
    }
    kap_block_free(b);
    return KAP_OK;
}

/* Queries InfluxDB for the keys of a measurement, and writes them as a JSON array. `what` is "FIELD" or "TAG". */
static enum kap_status list_keys(const struct kap_api *api, const char *what, struct kap_str db,
                                 struct kap_str measurement, struct kap_json *j, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "SHOW %s KEYS ON ", what);
    kap_influxdb_quote(&text, db);
    kap_buf_adds(&text, " FROM ");
    kap_influxdb_quote(&text, measurement);
    const struct kap_influxdb_query q = { .text = kap_buf_str(&text) };
    kap_json_array(j);
    const enum kap_status st = kap_influxdb_query(api->influxdb, &q, write_keys, j, err);
    kap_json_array_end(j);
    return st;
}

static void show_data(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str db = kap_request_query(rq, "db"), measurement = kap_request_query(rq, "measurement");
    struct kap_json j;
    struct kap_error err;
    enum kap_status st = KAP_OK;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    if (db.n && measurement.n) {
        kap_json_key(&j, "fields");
        st = list_keys(api, "FIELD", db, measurement, &j, &err);
        kap_json_key(&j, "tags");
        if (st == KAP_OK)
            st = list_keys(api, "TAG", db, measurement, &j, &err);
    } else {
        kap_json_member_array(&j, "measurements");
        kap_engine_each_ingress(api->engine, write_measurement, &j);
        kap_json_array_end(&j);
    }
    if (st != KAP_OK) {
        kap_buf_reset(kap_request_out(rq));
        kap_reply_failure(rq, st, &err);
        return;
    }
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_data[] = {
    { "GET", "/data", show_data, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "db measurement" },
    { 0 },
};
