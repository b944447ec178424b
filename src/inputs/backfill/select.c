/* Builds and runs the InfluxQL queries for the past points of one measurement. select.h explains when all fields are
 * queried and when only the needed ones. */
#include "inputs/backfill/select.h"

#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "inputs/backfill/condition.h"

/* By default, this many points must all have had a needed field before queries name only those fields. */
#define SAMPLE_POINTS 100000

/* --- Opening, closing and errors --- */

static int compare_names(const void *a, const void *b)
{
    return kap_sym_cmp(*(const struct kap_sym *const *)a, *(const struct kap_sym *const *)b);
}

/* Sets `fields` to the needed names that are fields in InfluxDB, sorted. */
static void choose_fields(struct kap_past_select *s)
{
    s->fields = KAP_ARRAY(const struct kap_sym *, s->source->nfields + 1);
    for (size_t i = 0; i < s->source->nfields; i++)
        if (kap_past_schema_has(s->schema, kap_sym_str(s->source->fields[i])))
            s->fields[s->nfields++] = s->source->fields[i];
    qsort((void *)s->fields, s->nfields, sizeof *s->fields, compare_names);
}

/* Builds the key for the cache from the server, the measurement, the condition and the fields. */
static void write_key(struct kap_past_select *s)
{
    const struct kap_past_source *source = s->source;
    const struct kap_str parts[] = { source->db, source->rp, source->measurement, kap_buf_str(&s->condition) };
    kap_influxdb_add_identity(s->q->influxdb, source->cluster, &s->key);
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        kap_buf_addf(&s->key, "\n%zu %.*s", parts[i].n, KAP_STR_ARG(parts[i]));
    for (size_t i = 0; i < s->nfields; i++)
        kap_buf_addf(&s->key, "\n%u %s", s->fields[i]->n, s->fields[i]->s);
}

enum kap_status kap_past_select_open(const struct kap_past_query *q, const struct kap_past_source *source,
                                     struct kap_past_select *ret, struct kap_error *err)
{
    *ret = (struct kap_past_select){ .q = q, .source = source };
    KAP_TRY(kap_past_schema_read(q->influxdb, source, q->cancel, &ret->schema, err));
    choose_fields(ret);
    kap_past_condition(source, ret->schema, &ret->condition);
    write_key(ret);
    return KAP_OK;
}

void kap_past_select_done(struct kap_past_select *s)
{
    kap_past_schema_free(s->schema);
    kap_free((void *)s->fields);
    kap_buf_done(&s->condition);
    kap_buf_done(&s->key);
}

enum kap_status kap_past_select_wrap_error(const struct kap_past_select *s, int64_t from_ns, int64_t to_ns,
                                           enum kap_status st, struct kap_error *err)
{
    const struct kap_past_source *source = s->source;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (!kap_influxdb_resolve_name(s->q->influxdb, source->cluster, &text))
        return st; /* The message already says that there is no such InfluxDB. */
    kap_buf_addf(&text, ": %.*s.%.*s.%.*s from ", KAP_STR_ARG(source->db), KAP_STR_ARG(source->rp),
                 KAP_STR_ARG(source->measurement.n ? source->measurement : KAP_STR("*")));
    kap_time_format(&text, from_ns, KAP_STR("2006-01-02T15:04:05Z"));
    kap_buf_adds(&text, " to ");
    kap_time_format(&text, to_ns, KAP_STR("2006-01-02T15:04:05Z"));
    (void)kap_wrap(err, "InfluxDB %s", text.p);
    return st;
}

/* --- Queries --- */

/* Runs "SELECT columns FROM source WHERE range AND condition end", and passes each series of the response to fn(). */
static enum kap_status run_query(const struct kap_past_select *s, const char *columns, int64_t from_ns, int64_t to_ns,
                                 const char *end, kap_result_fn fn, void *ctx, struct kap_error *err)
{
    const struct kap_past_source *source = s->source;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "SELECT %s FROM ", columns);
    kap_influxdb_quote(&b, source->db);
    kap_buf_addc(&b, '.');
    if (source->rp.n)
        kap_influxdb_quote(&b, source->rp);
    kap_buf_addc(&b, '.');
    if (source->measurement.n)
        kap_influxdb_quote(&b, source->measurement);
    else
        kap_buf_adds(&b, "/.*/");
    kap_buf_addf(&b, " WHERE time >= %lld AND time < %lld", (long long)from_ns, (long long)to_ns);
    if (s->condition.n)
        kap_buf_addf(&b, " AND %s", s->condition.p);
    kap_buf_addf(&b, "%s%s", *end ? " " : "", end);
    const struct kap_influxdb_query q = { .cluster = source->cluster,
                                          .text = kap_buf_str(&b),
                                          .keep_types = true,
                                          .has_schema = true,
                                          .cancel = s->q->cancel };
    return kap_influxdb_query(s->q->influxdb, &q, fn, ctx, err);
}

enum kap_status kap_past_select_with_clauses(struct kap_past_select *s, int64_t from_ns, int64_t to_ns, const char *end,
                                             kap_result_fn fn, void *ctx, struct kap_error *err)
{
    return run_query(s, "*", from_ns, to_ns, end, fn, ctx, err);
}

/* The state of one call of kap_past_select_range(), with the caller's callback. */
struct range_query {
    struct kap_past_select *s;
    kap_result_fn fn;
    void *ctx;
    /* Number of points received. */
    uint64_t points;
    /* InfluxDB's count of some field differs from `points`, so points may be missing. */
    bool has_count_mismatch;
};

static bool is_field_needed(const struct kap_past_select *s, const struct kap_sym *name)
{
    for (size_t i = 0; i < s->nfields; i++)
        if (s->fields[i] == name)
            return true;
    return false;
}

/* Removes the unneeded fields from a point, and records whether it had a needed one. If not, it keeps its first field,
 * because every point must have one. */
static void drop_fields(struct kap_past_select *s, struct kap_point *p)
{
    /* The block owns its fields, so they may be changed. */
    struct kap_field *fields = (struct kap_field *)(uintptr_t)p->fields;
    uint32_t n = 0;
    for (uint32_t i = 0; i < p->nfields; i++)
        if (is_field_needed(s, fields[i].key))
            fields[n++] = fields[i];
    s->is_sparse |= n == 0;
    s->ncomplete += n > 0;
    p->nfields = KAP_MAX(n, 1U);
}

/* Passes one series on to the caller, with only the needed fields and with their proper types. */
static enum kap_status on_series(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct range_query *t = ctx;
    for (size_t i = 0; t->s->nfields && i < b->n; i++)
        drop_fields(t->s, &b->points[i]);
    kap_past_schema_apply(t->s->schema, b);
    t->points += b->n;
    return t->fn(t->ctx, b, err);
}

/* Compares the response to count(*), which has one count per field, with the number of points received. Counts of 0 are
 * ignored. */
static enum kap_status on_counts(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct range_query *t = ctx;
    for (size_t i = 0; i < b->n; i++) {
        for (uint32_t k = 0; k < b->points[i].nfields; k++) {
            const struct kap_value *v = &b->points[i].fields[k].v;
            t->has_count_mismatch |= v->type != KAP_INT || (v->i != 0 && (uint64_t)v->i != t->points);
        }
    }
    kap_block_free(b);
    return KAP_OK;
}

enum kap_status kap_past_select_range(struct kap_past_select *s, int64_t from_ns, int64_t to_ns, kap_result_fn fn,
                                      void *ctx, bool *must_repeat, struct kap_error *err)
{
    struct range_query t = { .s = s, .fn = fn, .ctx = ctx };
    const uint64_t sample = s->q->sample_points ? s->q->sample_points : SAMPLE_POINTS;
    *must_repeat = false;
    if (s->is_sparse || s->ncomplete < sample || s->source->measurement.n == 0)
        return run_query(s, "*", from_ns, to_ns, "GROUP BY *", on_series, &t, err);
    KAP_AUTO_BUF struct kap_buf columns = { 0 };
    for (size_t i = 0; i < s->nfields; i++) {
        kap_buf_adds(&columns, i ? "," : "");
        kap_influxdb_quote(&columns, kap_sym_str(s->fields[i]));
        kap_buf_adds(&columns, "::field");
    }
    KAP_TRY(run_query(s, columns.p, from_ns, to_ns, "GROUP BY *", on_series, &t, err));
    KAP_TRY(run_query(s, "count(*)", from_ns, to_ns, "", on_counts, &t, err));
    *must_repeat = s->is_sparse = t.has_count_mismatch;
    return KAP_OK;
}
