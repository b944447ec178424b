/* Imitates InfluxDB's /query, as far as clients need it before they write. At their start, Telegraf and client
 * libraries create their database and retention policy, or check that those exist. This server accepts writes to any
 * database, so CREATE DATABASE and CREATE RETENTION POLICY succeed without any effect. SHOW DATABASES, MEASUREMENTS and
 * RETENTION POLICIES list the names for which points were received. Any other statement gets an error. */
#include "api/v1/resource.h"
#include "api/v1/write.h"

#include "base/encoding/json_member.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "api/compat/routes.h"

#include <strings.h>

static void skip_blanks(struct kap_str *s)
{
    while (s->n && strchr(" \t\r\n", *s->p))
        *s = kap_strn(s->p + 1, s->n - 1);
}

/* Consumes the keyword `word`, in any case, if it is next in `s`. Returns false and leaves `s` unchanged otherwise. */
static bool take_word(struct kap_str *s, const char *word)
{
    const size_t n = strlen(word);
    struct kap_str at = *s;
    skip_blanks(&at);
    if (at.n < n || strncasecmp(at.p, word, n) != 0 || (at.n > n && !strchr(" \t\r\n;", at.p[n])))
        return false;
    *s = kap_strn(at.p + n, at.n - n);
    return true;
}

/* Removes the first statement and its semicolon from `text`, and returns the statement. A semicolon inside quotes does
 * not end it. */
static struct kap_str take_statement(struct kap_str *text)
{
    char quote = 0;
    size_t n = 0;
    for (; n < text->n && (quote || text->p[n] != ';'); n++) {
        const char c = text->p[n];
        if (quote && c == '\\')
            n += n + 1 < text->n;
        else if (c == quote)
            quote = 0;
        else if (!quote && (c == '"' || c == '\''))
            quote = c;
    }
    const struct kap_str one = kap_strn(text->p, n);
    const size_t past = n + (n < text->n);
    *text = kap_strn(text->p + past, text->n - past);
    return one;
}

/* The state of a SHOW statement while it walks the engine's sorted counters of received points. */
struct listing {
    struct kap_json *j;
    /* The database whose measurements or retention policies are listed. For measurements, an empty one means all. */
    struct kap_str db;
    /* The default retention policy, which is listed first. */
    struct kap_str default_rp;
    /* The name that was written last, if `has_last` is set. It serves to skip duplicates. */
    struct kap_str last;
    bool has_last;
};

static void write_name(struct kap_json *j, struct kap_str name)
{
    kap_json_array(j);
    kap_json_str(j, name);
    kap_json_array_end(j);
}

/* Writes the name `db` as a row, unless it repeats the previous one. */
static void write_database(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement, int64_t points)
{
    struct listing *l = ctx;
    if (l->has_last && kap_str_eq(l->last, db))
        return;
    l->has_last = true;
    l->last = db;
    write_name(l->j, db);
}

static void write_measurement(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement,
                              int64_t points)
{
    const struct listing *l = ctx;
    if (l->db.n == 0 || kap_str_eq(l->db, db))
        write_database(ctx, measurement, rp, measurement, points);
}

static void begin_series(struct kap_json *j, const char *name, const char *const *columns, size_t n)
{
    kap_json_member_array(j, "series");
    kap_json_object(j);
    if (*name)
        kap_json_member_cstr(j, "name", name);
    kap_json_member_array(j, "columns");
    for (size_t i = 0; i < n; i++)
        kap_json_cstr(j, columns[i]);
    kap_json_array_end(j);
    kap_json_member_array(j, "values");
}

static void end_series(struct kap_json *j)
{
    kap_json_array_end(j);
    kap_json_object_end(j);
    kap_json_array_end(j);
}

/* Writes the series "databases" or "measurements", as `name` says, with those that have received points so far. */
static void write_names(const struct kap_api *api, struct kap_json *j, const char *name, struct kap_str db)
{
    static const char *const columns[] = { "name" };
    struct listing l = { .j = j, .db = db };
    const bool databases = strcmp(name, "databases") == 0;
    begin_series(j, name, columns, KAP_COUNT(columns));
    kap_engine_each_ingress(api->engine, databases ? write_database : write_measurement, &l);
    end_series(j);
}

/* Writes the row of a retention policy, with InfluxDB's default values. */
static void write_policy(struct kap_json *j, struct kap_str name, bool is_default)
{
    kap_json_array(j);
    kap_json_str(j, name);
    kap_json_cstr(j, "0s");
    kap_json_cstr(j, "168h0m0s");
    kap_json_i64(j, 1);
    kap_json_bool(j, is_default);
    kap_json_array_end(j);
}

/* Writes a retention policy of the listed database, unless it was written already. */
static void write_further_policy(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement,
                                 int64_t points)
{
    struct listing *l = ctx;
    if (!kap_str_eq(l->db, db) || rp.n == 0 || kap_str_eq(l->default_rp, rp) ||
        (l->has_last && kap_str_eq(l->last, rp)))
        return;
    l->has_last = true;
    l->last = rp;
    write_policy(l->j, rp, false);
}

static void write_policies(const struct kap_api *api, struct kap_json *j, struct kap_str db)
{
    static const char *const columns[] = { "name", "duration", "shardGroupDuration", "replicaN", "default" };
    struct listing l = { .j = j, .db = db, .default_rp = kap_write_policy(api, KAP_STR("")) };
    begin_series(j, "", columns, KAP_COUNT(columns));
    write_policy(j, l.default_rp, true);
    kap_engine_each_ingress(api->engine, write_further_policy, &l);
    end_series(j);
}

/* Returns the database that the rest of a statement names after ON, or else `db`, the parameter of the request. */
static struct kap_str find_database(struct kap_str statement, struct kap_str db)
{
    if (!take_word(&statement, "ON"))
        return db;
    statement = kap_str_trim(statement);
    const bool quoted = statement.n > 1 && statement.p[0] == '"';
    const char *end = quoted ? memchr(statement.p + 1, '"', statement.n - 1) : NULL;
    return end ? kap_strn(statement.p + 1, (size_t)(end - statement.p) - 1) : statement;
}

static bool is_create_statement(struct kap_str statement)
{
    return take_word(&statement, "CREATE") && (take_word(&statement, "DATABASE") || take_word(&statement, "RETENTION"));
}

/* Executes one statement, and writes its entry of "results". */
static void write_result(const struct kap_api *api, struct kap_json *j, struct kap_str statement, struct kap_str db,
                         int64_t id)
{
    kap_json_object(j);
    kap_json_member_i64(j, "statement_id", id);
    const bool is_create = is_create_statement(statement), is_show = take_word(&statement, "SHOW");
    if (is_show && take_word(&statement, "DATABASES")) {
        write_names(api, j, "databases", KAP_STR(""));
    } else if (is_show && take_word(&statement, "MEASUREMENTS")) {
        /* Grafana tests a data source with this statement. */
        write_names(api, j, "measurements", find_database(statement, db));
    } else if (is_show && take_word(&statement, "RETENTION") && take_word(&statement, "POLICIES")) {
        write_policies(api, j, find_database(statement, db));
    } else if (!is_create) {
        kap_json_member_cstr(
            j, "error",
            "Kapacitor makes and shows databases, retention policies and measurements: ask InfluxDB for "
            "all else");
    }
    kap_json_object_end(j);
}

static void serve_query(void *ctx, struct kap_request *rq)
{
    struct kap_str text = kap_request_form(rq, "q");
    struct kap_json j;
    int64_t id = 0;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "results");
    while (skip_blanks(&text), text.n)
        write_result(ctx, &j, take_statement(&text), kap_request_form(rq, "db"), id++);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    if (id)
        kap_reply_body(rq, 200, NULL);
    else
        kap_reply_error(rq, 400, "missing required parameter \"q\"");
}

#define PARAMETERS "q db"

const struct kap_route kap_routes_query[] = {
    { "GET", "//query", serve_query, KAP_FOR_WRITERS, 0, PARAMETERS },
    { "POST", "//query", serve_query, KAP_FOR_WRITERS, 0, PARAMETERS },
    { 0 },
};
