/* Reads the names and types of fields from InfluxDB with SHOW FIELD KEYS (schema.h). InfluxDB 3 needs another form of
 * that query than versions 1 and 2, so it is tried second if the first one is refused. */
#include "inputs/backfill/schema.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "net/influxdb/query.h"

struct field {
    const struct kap_sym *name;
    bool is_float, is_integer; /* Both are set if the type differs between the shards of InfluxDB 1 or 2. */
};

/* The fields of one measurement. */
struct measurement {
    struct field *v;
    size_t n, cap;
};

struct kap_past_schema {
    /* Maps a measurement's name to its struct measurement. */
    struct kap_map *measurements;
};

static struct field *find_field(const struct measurement *m, const struct kap_sym *name)
{
    for (size_t i = 0; i < m->n; i++)
        if (m->v[i].name == name)
            return &m->v[i];
    return NULL;
}

static void add_field(struct measurement *m, const struct kap_sym *name, struct kap_str type)
{
    struct field *f = find_field(m, name);
    if (!f) {
        KAP_GROW(m->v, m->cap, m->n + 1);
        f = &m->v[m->n++];
        *f = (struct field){ .name = name };
    }
    f->is_float |= kap_str_is(type, "float");
    f->is_integer |= kap_str_is(type, "integer") || kap_str_is(type, "unsigned");
}

/* Adds one series of the response to the schema `ctx`, and frees the block. It has one row for each field of a
 * measurement. */
static enum kap_status on_field_keys(void *ctx, struct kap_block *b, struct kap_error *err)
{
    const struct kap_past_schema *s = ctx;
    const struct kap_sym *key = kap_sym_c("fieldKey"), *type = kap_sym_c("fieldType");
    struct measurement *m = kap_map_get(s->measurements, kap_sym_str(b->name));
    if (!m) {
        m = KAP_NEW(struct measurement);
        kap_map_put(s->measurements, kap_sym_str(b->name), m);
    }
    for (size_t i = 0; i < b->n; i++) {
        const struct kap_value *name = kap_point_field(&b->points[i], key),
                               *field_type = kap_point_field(&b->points[i], type);
        if (name && name->type == KAP_STRING)
            add_field(m, kap_sym(name->s), field_type && field_type->type == KAP_STRING ? field_type->s : KAP_STR(""));
    }
    kap_block_free(b);
    return KAP_OK;
}

/* Appends `"db" FROM "rp".` for InfluxDB 1 and 2, which take the retention policy in the FROM clause. */
static void write_with_policy(const struct kap_past_source *s, struct kap_buf *b)
{
    kap_influxdb_quote(b, s->db);
    kap_buf_adds(b, " FROM ");
    if (s->rp.n) {
        kap_influxdb_quote(b, s->rp);
        kap_buf_addc(b, '.');
    }
}

/* Appends `"db/rp" FROM` for InfluxDB 3. It refuses a policy in the FROM clause, and has a database for each policy
 * other than the default one. */
static void write_with_database(const struct kap_past_source *s, struct kap_buf *b)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_buf_add(&name, s->db);
    if (!kap_str_is(s->rp, "autogen") && !kap_str_is(s->rp, "default"))
        kap_buf_addf(&name, "/%.*s", KAP_STR_ARG(s->rp));
    kap_influxdb_quote(b, kap_buf_str(&name));
    kap_buf_adds(b, " FROM ");
}

/* Runs SHOW FIELD KEYS and adds the result to `to`. write() appends the part of the query that differs between versions
 * of InfluxDB. */
static enum kap_status query_field_keys(struct kap_influxdb *influxdb, const struct kap_past_source *s,
                                        const _Atomic bool *cancel,
                                        void (*write)(const struct kap_past_source *s, struct kap_buf *b),
                                        struct kap_past_schema *to, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, "SHOW FIELD KEYS ON ");
    write(s, &text);
    if (s->measurement.n)
        kap_influxdb_quote(&text, s->measurement);
    else
        kap_buf_adds(&text, "/.*/");
    const struct kap_influxdb_query q = { .cluster = s->cluster, .text = kap_buf_str(&text), .cancel = cancel };
    return kap_influxdb_query(influxdb, &q, on_field_keys, to, err);
}

/* Returns whether the error is InfluxDB 3 refusing a policy in the FROM clause. */
static bool is_policy_refused(const struct kap_error *why)
{
    return strstr(why->msg, "retention policy in from clause") != NULL;
}

/* Returns whether the error says that the database does not exist. InfluxDB 3 checks that first, and may have only the
 * database "db/rp". */
static bool is_database_missing(const struct kap_error *why)
{
    return strstr(why->msg, "not found") || strstr(why->msg, "Cannot retrieve database");
}

enum kap_status kap_past_schema_read(struct kap_influxdb *influxdb, const struct kap_past_source *s,
                                     const _Atomic bool *cancel, struct kap_past_schema **ret, struct kap_error *err)
{
    struct kap_past_schema *schema = KAP_NEW(struct kap_past_schema);
    struct kap_error why = { 0 };
    schema->measurements = kap_map_new();
    enum kap_status st = query_field_keys(influxdb, s, cancel, write_with_policy, schema, &why);
    if (st != KAP_OK && s->rp.n && is_policy_refused(&why))
        st = query_field_keys(influxdb, s, cancel, write_with_database, schema, &why);
    else if (st != KAP_OK && s->rp.n && is_database_missing(&why) &&
             query_field_keys(influxdb, s, cancel, write_with_database, schema, NULL) == KAP_OK)
        st = KAP_OK;
    if (st != KAP_OK) {
        kap_past_schema_free(schema);
        return kap_fail(err, st, "%s", why.msg);
    }
    *ret = schema;
    return KAP_OK;
}

void kap_past_schema_free(struct kap_past_schema *s)
{
    void *m;
    if (!s)
        return;
    for (size_t i = 0; kap_map_next(s->measurements, &i, NULL, &m);) {
        kap_free(((struct measurement *)m)->v);
        kap_free(m);
    }
    kap_map_free(s->measurements);
    kap_free(s);
}

bool kap_past_schema_has(const struct kap_past_schema *s, struct kap_str field)
{
    const struct kap_sym *name = kap_sym(field);
    void *m;
    for (size_t i = 0; kap_map_next(s->measurements, &i, NULL, &m);)
        if (find_field(m, name))
            return true;
    return false;
}

/* Converts the integer values of one field to floats, in all points of a block. */
static void make_floats(struct kap_block *b, const struct kap_sym *name)
{
    for (size_t i = 0; i < b->n; i++) {
        /* The block owns its fields, so they may be changed. */
        struct kap_value *v = (struct kap_value *)(uintptr_t)kap_point_field(&b->points[i], name);
        if (v && v->type == KAP_INT)
            *v = kap_value_f((double)v->i);
    }
}

void kap_past_schema_apply(const struct kap_past_schema *s, struct kap_block *b)
{
    const struct measurement *m = kap_map_get(s->measurements, kap_sym_str(b->name));
    for (size_t i = 0; m && i < m->n; i++)
        if (m->v[i].is_float && !m->v[i].is_integer)
            make_floats(b, m->v[i].name);
}
