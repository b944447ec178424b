/* The write endpoints of InfluxDB 2 and 3, for Telegraf's outputs, client libraries and the replication of InfluxDB 2.
 * This file translates their parameters and error formats, and kap_api_write() does the write. The handlers run on the
 * connection's thread and must not block. Success is status 204.
 *
 * The replicator of InfluxDB 3 writes unsigned integers with the suffix "i", and repeats a refused line for ever. So
 * both endpoints clamp such a value instead of refusing it (`caps_integers`).
 *
 *    POST /api/v2/write?bucket=DB/RP&precision=ns|us|ms|s       errors: {"code":"invalid","message":".."}
 *    POST /api/v3/write_lp?db=DB&precision=auto|nanosecond|..   errors: {"error":"..","data":..} */
#include "api/v1/write.h"

#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "api/compat/routes.h"

#define FLAGS (KAP_FOR_WRITERS | KAP_ROUTE_INLINE | KAP_ROUTE_LARGE)

/* --- InfluxDB 2 --- */

static const char *get_v2_error_code(int status)
{
    return status == 400   ? "invalid"
           : status == 401 ? "unauthorized"
           : status == 413 ? "request too large"
           : status == 503 ? "unavailable"
                           : "internal error";
}

static void refuse_v2(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                      const char *why)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_str(&j, "code", kap_str(get_v2_error_code(status)));
    kap_json_member_str(&j, "message", kap_str(why));
    kap_json_object_end(&j);
    kap_reply_body(rq, status, NULL);
}

/* Sets the database and retention policy from a name like "telegraf/autogen". InfluxDB 1.8 maps buckets in this way,
 * and InfluxDB 3 gives such names to the databases of writes with a retention policy. */
static void set_bucket(const struct kap_api *api, struct kap_write *w, struct kap_str bucket)
{
    const char *slash = memchr(bucket.p, '/', bucket.n);
    w->db = slash ? kap_strn(bucket.p, (size_t)(slash - bucket.p)) : bucket;
    w->rp = kap_write_policy(api, slash ? kap_strn(slash + 1, bucket.n - w->db.n - 1) : KAP_STR(""));
}

/* Returns the time unit that a `precision` parameter means, or "" if it is invalid. These APIs have no minutes and
 * hours. */
static struct kap_str parse_precision(struct kap_str given)
{
    const struct kap_str unit = kap_write_precision(given);
    return kap_str_is(unit, "m") || kap_str_is(unit, "h") ? KAP_STR("") : unit;
}

/* Returns the write that a request describes. An empty `db` or `precision` means that the parameter is missing or
 * invalid. */
static struct kap_write read_v2_request(const struct kap_api *api, const struct kap_request *rq)
{
    struct kap_write w = { .precision = parse_precision(kap_request_query(rq, "precision")),
                           .body = kap_request_body(rq),
                           .caps_integers = true };
    set_bucket(api, &w, kap_request_query(rq, "bucket"));
    return w;
}

/* Responds to a write whose bad lines were left out, in the words of InfluxDB. */
static void respond_partial_v2(struct kap_request *rq, void *ctx, const char *why)
{
    refuse_v2(NULL, rq, NULL, 400, kap_arena_printf(kap_request_arena(rq), "partial write: %s dropped=0", why));
}

/* Confirms a replication's write whose bad lines were left out. After any other status than 204 the replication would
 * repeat the write for ever, and send nothing newer. So only the log can report these lines. */
static void respond_partial_replication(struct kap_request *rq, void *ctx, const char *why)
{
    kap_log_often(KAP_LOG_WARN, "http", "lines of a replication from InfluxDB 2 were left out",
                  kap_kv_n("bucket", kap_request_query(rq, "bucket")), kap_kv_s("err", why));
    kap_reply(rq, 204);
}

/* Refuses a replication's write, unless its lines are the cause, which no repetition would change. */
static void refuse_replication(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                               const char *why)
{
    if (status == 400)
        respond_partial_replication(rq, NULL, why);
    else
        refuse_v2(api, rq, w, status, why);
}

/* Begins to parse the body while it is still being received. Returns NULL if the body has to be buffered whole. */
static void *begin_v2(void *ctx, struct kap_request *rq)
{
    const struct kap_write w = read_v2_request(ctx, rq);
    return w.precision.n ? kap_write_intake_begin(ctx, rq, &w) : NULL;
}

static const struct kap_intake intake_v2 = { begin_v2, kap_write_intake_piece, kap_write_intake_done,
                                             kap_write_intake_bytes };

static void serve_v2(void *ctx, struct kap_request *rq)
{
    const struct kap_write w = read_v2_request(ctx, rq);
    if (w.db.n == 0)
        refuse_v2(ctx, rq, &w, 400, "bucket is required: DATABASE/RETENTION-POLICY");
    else if (w.precision.n == 0)
        refuse_v2(ctx, rq, &w, 400, "precision must be ns, us, ms or s");
    else if (kap_write_is_replication(rq))
        kap_api_write(ctx, rq, &w,
                      &(struct kap_write_responses){ .on_refused = refuse_replication,
                                                     .on_partly_accepted = respond_partial_replication });
    else
        kap_api_write(
            ctx, rq, &w,
            &(struct kap_write_responses){ .on_refused = refuse_v2, .on_partly_accepted = respond_partial_v2 });
}

/* --- InfluxDB 3 --- */

/* A line that could not be parsed. */
struct bad_line {
    size_t number;
    struct kap_str text;
    const char *why;
    struct bad_line *next;
};

/* How many bad lines a response lists, and how much of each it quotes. */
enum { REPORTED_MAX = 1000, SHOWN_BYTES = 100 };

/* The bad lines of one request. `n` counts all of them, also those beyond REPORTED_MAX. */
struct bad_lines {
    struct kap_arena *arena;
    /* The good lines are written even if there are bad ones. */
    bool accept_partial;
    size_t n;
    struct bad_line *first, **last;
};

static void note_bad_line(void *ctx, size_t number, struct kap_str line, const char *why)
{
    struct bad_lines *all = ctx;
    if (all->n++ < REPORTED_MAX) {
        struct bad_line *l = KAP_ARENA_NEW(all->arena, struct bad_line);
        l->number = number;
        l->text = kap_arena_str(all->arena, kap_strn(line.p, KAP_MIN(line.n, (size_t)SHOWN_BYTES)));
        l->why = kap_arena_strdup(all->arena, why);
        *all->last = l;
        all->last = &l->next;
    }
}

static void write_bad_line(struct kap_json *j, const struct bad_line *l)
{
    kap_json_object(j);
    kap_json_member_str(j, "original_line", l->text);
    kap_json_member_u64(j, "line_number", l->number);
    kap_json_member_cstr(j, "error_message", l->why);
    kap_json_object_end(j);
}

/* Responds to a partial write with status 400 and the list of the bad lines. See
 * https://docs.influxdata.com/influxdb3/core/write-data/http-api/v3-write-lp/. */
static void respond_partial_v3(struct kap_request *rq, void *ctx, const char *why)
{
    const struct bad_lines *bad = ctx;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "error", "partial write of line protocol occurred");
    kap_json_member_array(&j, "data");
    for (const struct bad_line *l = bad->first; l; l = l->next)
        write_bad_line(&j, l);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 400, NULL);
}

/* Responds to a failed write. If bad lines are the cause, it lists them, or without accept_partial only the first. */
static void refuse_v3(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                      const char *why)
{
    const struct bad_lines *bad = w->bad_line_ctx;
    struct kap_json j;
    if (status == 400 && bad->first && bad->accept_partial) {
        respond_partial_v3(rq, w->bad_line_ctx, why);
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_str(&j, "error", kap_str(why));
    if (bad->first && status == 400) {
        kap_json_key(&j, "data");
        write_bad_line(&j, bad->first);
    }
    kap_json_object_end(&j);
    kap_reply_body(rq, status, NULL);
}

static void serve_v3(void *ctx, struct kap_request *rq)
{
    const struct kap_str precision = kap_request_query(rq, "precision");
    struct bad_lines *bad = KAP_ARENA_NEW(kap_request_arena(rq), struct bad_lines);
    struct kap_write w = {
        .body = kap_request_body(rq), .bad_line = note_bad_line, .bad_line_ctx = bad, .caps_integers = true
    };
    *bad = (struct bad_lines){ .arena = kap_request_arena(rq),
                               .accept_partial = !kap_str_is(kap_request_query(rq, "accept_partial"), "false"),
                               .last = &bad->first };
    w.all_or_nothing = !bad->accept_partial;
    set_bucket(ctx, &w, kap_request_query(rq, "db"));
    w.precision = precision.n == 0 || kap_str_is_nocase(precision, "auto") ? KAP_STR("auto")
                                                                           : parse_precision(precision);
    if (w.precision.n == 0)
        refuse_v3(ctx, rq, &w, 400, "precision must be auto, nanosecond, microsecond, millisecond or second");
    else
        kap_api_write(ctx, rq, &w, &(struct kap_write_responses){ refuse_v3, NULL, respond_partial_v3, bad });
}

/* A path that begins with "//" is below the root, instead of below KAP_HTTP_BASE. */
const struct kap_route kap_routes_write_influxdb[] = {
    { "POST", "//api/v2/write", serve_v2, FLAGS, 0, "bucket org orgID precision", NULL, &intake_v2 },
    { "POST", "//api/v3/write_lp", serve_v3, FLAGS, 0, "db precision accept_partial no_sync" },
    { 0 },
};
