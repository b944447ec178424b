/* What is written, into the engine: line protocol at /write, and whatever else api/v1/write.h is called with. Parsed on the
 * connection's thread; when the engine has no room the connection is suspended until it has, so that no thread waits. A client
 * that gets no answer sends its points again, so a write that waits too long, or whose client has left, is refused as a whole. */
#include "api/v1/write.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config.h"

#define FLAGS (KAP_FOR_WRITERS | KAP_ROUTE_INLINE | KAP_ROUTE_TEXT_ERRORS | KAP_ROUTE_LARGE)

enum { FORWARDED_BYTES = 24 << 20 }; /* what a call between members can hold, and room for its head */

/* Telegraf waits 5 s for an answer. Other members may take 1.6 s more for a write that is forwarded. */
#define WAIT_NS (4 * KAP_S)
#define FORWARDED_WAIT_NS (3 * KAP_S)
#define LEAST_WAIT_NS (2 * KAP_S) /* after a body that took long to arrive */

#define NO_ROOM "the tasks are behind, and no point of this write was taken: try again"
#define NOT_IN_STEP "this member does not reach the others, or has just started: try another one"

struct pending {
    const struct kap_api *api;
    struct kap_input *input;
    struct kap_request *rq;
    struct kap_write write; /* while it is forwarded, with the packed points as its body */
    size_t points;
    const char *bad_lines; /* what was left out; NULL: nothing */
    struct kap_write_answers answers;
    bool goes_to_others; /* it is still to be forwarded */
    /* It is never refused for its wait: the client does not repeat writes, or other members have the points. */
    _Atomic bool must_be_taken;
    int64_t until_ns; /* the age of the request at which it is refused */
};

static void accepted(const struct pending *p)
{
    kap_httpd_stats(kap_request_server(p->rq))->points_ok += p->points;
    if (p->bad_lines)
        p->answers.taken_partly(p->rq, p->answers.ctx, p->bad_lines);
    else if (p->answers.taken)
        p->answers.taken(p->rq, p->answers.ctx);
    else
        kap_reply(p->rq, 204);
}

/* --- waiting for room, and for the members that a database is forwarded to --- */

static void refuse_waiting(struct pending *p, const char *why)
{
    kap_input_free(p->input);
    p->answers.refused(p->api, p->rq, &p->write, 503, why);
    kap_request_resume(p->rq);
}

static void give_up(struct pending *p)
{
    kap_log_often(KAP_LOG_WARN, "http", "a write was refused with 503, as the tasks are behind",
                  kap_kv_n("db", p->write.db), kap_kv_i("points", (int64_t)p->points));
    refuse_waiting(p, NO_ROOM);
}

static void try_again(void *ctx, struct kap_request *rq);

/* On a worker of the engine, which must not be called from here. */
static void there_is_room(void *arg)
{
    struct pending *p = arg;
    kap_request_later(p->rq, try_again);
}

static void refuse_not_in_step(void *ctx, struct kap_request *rq)
{
    refuse_waiting(kap_request_data(rq), NOT_IN_STEP);
}

static void on_forwarded(void *ctx, bool taken)
{
    struct pending *p = ctx;
    kap_request_later(p->rq, taken ? try_again : refuse_not_in_step);
}

/* Once the engine has been given there_is_room(), another thread may have the request. */
static void go_on(struct pending *p)
{
    const struct kap_api *api = p->api;
    if (!p->goes_to_others) {
        if (!kap_engine_submit(api->engine, p->input, there_is_room, p))
            return;
        accepted(p);
        kap_request_resume(p->rq);
    } else if (kap_engine_has_room(api->engine, p->input, there_is_room, p)) {
        p->goes_to_others = false;
        p->must_be_taken = true;
        api->forwarding->send(api->forwarding->ctx, &p->write, on_forwarded, p);
    }
}

static bool is_given_up(const struct pending *p)
{
    return !p->must_be_taken && (kap_request_age_ns(p->rq) > p->until_ns || kap_request_client_left(p->rq));
}

static void try_again(void *ctx, struct kap_request *rq)
{
    struct pending *p = kap_request_data(rq);
    const struct kap_forwarding_service *forwarding = p->api->forwarding;
    if (!p->must_be_taken && kap_request_client_left(rq))
        give_up(p);
    else if (p->goes_to_others && !forwarding->ready(forwarding->ctx))
        refuse_waiting(p, NOT_IN_STEP);
    else
        go_on(p);
}

/* On the connection's thread. The request is its own only once the wait is cancelled; it may have been forwarded just before. */
static void watch(void *ctx)
{
    struct pending *p = ctx;
    if (!is_given_up(p) || !kap_engine_cancel_wait(p->api->engine, p))
        return;
    if (p->must_be_taken)
        there_is_room(p);
    else
        give_up(p);
}

/* A subscription of InfluxDB 1 never repeats a write. */
static bool is_subscription(const struct kap_request *rq)
{
    const char *agent = kap_request_header(rq, "User-Agent");
    return agent && strcmp(agent, "InfluxDBClient") == 0;
}

static void suspend(const struct pending *now)
{
    struct pending *p = KAP_ARENA_NEW(kap_request_arena(now->rq), struct pending);
    *p = *now;
    p->must_be_taken = is_subscription(p->rq);
    p->until_ns = KAP_MAX(p->goes_to_others ? FORWARDED_WAIT_NS : WAIT_NS, kap_request_age_ns(p->rq) + LEAST_WAIT_NS);
    kap_request_set_data(p->rq, p);
    kap_request_watch(p->rq, watch, p);
    kap_request_suspend(p->rq);
    go_on(p);
}

static void submit(const struct pending *now)
{
    if (kap_engine_submit(now->api->engine, now->input, NULL, NULL))
        accepted(now);
    else
        suspend(now);
}

static void forward(struct pending *now, size_t bytes)
{
    struct kap_write packed = {
        .db = now->write.db, .rp = now->write.rp, .packed = true, .bad_line_ctx = now->write.bad_line_ctx
    };
    if (!kap_input_pack(now->input, &packed.body)) { /* forwarding was enabled while the body was received */
        kap_input_free(now->input);
        now->answers.refused(now->api, now->rq, &now->write, 503,
                             "writes to this database go to other members from now on: try again");
        return;
    }
    if (KAP_MAX(bytes, packed.body.n) > FORWARDED_BYTES) {
        kap_input_free(now->input);
        kap_reply_text(now->rq, 413, "a write to a database that is forwarded may have %d bytes at most",
                       FORWARDED_BYTES);
        return;
    }
    now->write = packed;
    now->goes_to_others = true;
    suspend(now);
}

static bool is_forwarded(const struct kap_api *api, struct kap_str db)
{
    return api->forwarding && api->forwarding->wants(api->forwarding->ctx, db);
}

static bool is_wide(struct kap_str s)
{
    return s.n > 2 && (memcmp(s.p, "\xff\xfe", 2) == 0 || memcmp(s.p, "\xfe\xff", 2) == 0);
}

/* --- while a body is received --- */

enum { MARK_BYTES = 3 }; /* that may say what encoding a text has */

struct intake {
    struct kap_input *input; /* NULL: it has gone on */
    size_t bytes;
    char start[MARK_BYTES];
    bool is_wide;
};

static bool is_traced(const struct kap_api *api)
{
    const struct kap_config_http *http = api->config ? kap_config_section(api->config, "http") : NULL;
    return http && http->write_tracing;
}

void *kap_write_intake(const struct kap_api *api, struct kap_request *rq, const struct kap_write *given)
{
    struct kap_write w = *given;
    if (is_traced(api)) /* the log needs the whole text */
        return NULL;
    w.rp = w.rp.n ? w.rp : api->default_rp;
    w.is_forwarded = is_forwarded(api, w.db);
    if (w.db.n == 0 || !kap_request_may_write(rq, w.db))
        return NULL;
    const char *length = kap_request_header(rq, "Content-Length");
    int64_t n;
    if (length && kap_str_to_i64(kap_str(length), &n) && n > 0)
        w.expected = (size_t)n;
    struct kap_input *input = kap_engine_parse_pieces(api->engine, &w);
    if (!input)
        return NULL;
    struct intake *i = KAP_ARENA_NEW(kap_request_arena(rq), struct intake);
    i->input = input;
    return i;
}

/* The first characters, without a byte-order mark: they wait until there are enough to recognise the format, or no
 * more arrive. */
static void look_at_start(struct intake *i)
{
    const struct kap_str start = kap_strn(i->start, KAP_MIN(i->bytes, (size_t)MARK_BYTES));
    const size_t mark = kap_utf8_mark(start);
    i->is_wide = is_wide(start);
    if (!i->is_wide)
        kap_input_piece(i->input, kap_strn(start.p + mark, start.n - mark));
}

void kap_write_intake_piece(void *intake, struct kap_str text)
{
    struct intake *i = intake;
    for (; text.n && i->bytes < MARK_BYTES; text = kap_strn(text.p + 1, text.n - 1)) {
        i->start[i->bytes++] = *text.p;
        if (i->bytes == MARK_BYTES)
            look_at_start(i);
    }
    i->bytes += text.n;
    if (!i->is_wide)
        kap_input_piece(i->input, text);
}

size_t kap_write_intake_held(void *intake)
{
    const struct intake *i = intake;
    return i->input ? kap_input_held(i->input) : 0;
}

void kap_write_intake_done(void *intake)
{
    struct intake *i = intake;
    kap_input_free(i->input);
}

void kap_api_write(const struct kap_api *api, struct kap_request *rq, const struct kap_write *given,
                   const struct kap_write_answers *answers)
{
    struct kap_httpd_stats *st = kap_httpd_stats(kap_request_server(rq));
    struct kap_write w = *given;
    const size_t mark = kap_utf8_mark(w.body); /* of a file that an editor saved */
    w.body = kap_strn(w.body.p + mark, w.body.n - mark);
    w.rp = w.rp.n ? w.rp : api->default_rp;
    w.now_ns = kap_clock_wall(api->clock);
    w.is_forwarded = is_forwarded(api, w.db);
    struct intake *intake = kap_request_intake(rq);
    st->write_requests++;
    const size_t bytes = intake ? intake->bytes : w.body.n;
    st->write_bytes += bytes;
    if (!kap_request_may_write(rq, w.db)) {
        answers->refused(api, rq, &w, 401,
                         kap_arena_printf(kap_request_arena(rq),
                                          "\"%.*s\" user is not authorized to write to database \"%.*s\"",
                                          KAP_STR_ARG(kap_request_user(rq)), KAP_STR_ARG(w.db)));
        return;
    }
    KAP_AUTO_BUF struct kap_buf outside = { 0 };
    if (api->waits && api->waits(api->waits_ctx, true, &outside)) {
        answers->refused(api, rq, &w, 503, outside.p);
        return;
    }
    if (api->forwarding && api->forwarding->away(api->forwarding->ctx)) {
        answers->refused(api, rq, &w, 503, "this member was suspended and takes missed data from others: try again");
        return;
    }
    if (is_traced(api) && !w.remote_write)
        kap_log(KAP_LOG_DEBUG, "http", "write body received", kap_kv_n("db", w.db), kap_kv_n("rp", w.rp),
                kap_kv_n("body", w.body));
    if (is_wide(w.body) || (intake && intake->is_wide)) {
        answers->refused(api, rq, &w, 400, "the text is UTF-16, as Windows saves it: line protocol is UTF-8");
        return;
    }
    struct kap_input *input;
    size_t points;
    struct kap_error err;
    enum kap_status parsed;
    if (intake) {
        if (intake->bytes < MARK_BYTES)
            look_at_start(intake);
        input = KAP_STEAL(intake->input);
        parsed = kap_input_end(&input, &points, &err);
    } else {
        parsed = kap_engine_parse(api->engine, &w, &input, &points, &err);
    }
    if (!input) {
        answers->refused(api, rq, &w, parsed == KAP_EINVAL ? 400 : 500, err.msg);
    } else if (!kap_request_hold(rq, kap_input_held(input))) {
        kap_input_free(input);
        answers->refused(api, rq, &w, 503, KAP_HTTP_NO_ROOM);
    } else if (w.db.n == 0) {
        kap_input_free(input);
        answers->refused(api, rq, &w, 400, "database is required");
    } else if (points > 0 && w.is_forwarded && !api->forwarding->ready(api->forwarding->ctx)) {
        kap_input_free(input);
        answers->refused(api, rq, &w, 503, NOT_IN_STEP);
    } else {
        const char *bad_lines = parsed == KAP_OK ? NULL : kap_arena_strdup(kap_request_arena(rq), err.msg);
        struct pending p = { api, input, rq, w, points, bad_lines, *answers };
        if (points > 0 && w.is_forwarded)
            forward(&p, bytes);
        else
            submit(&p);
    }
}

static void refuse_as_text(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                           const char *why)
{
    kap_reply_text(rq, status, "%s", why);
}

/* As InfluxDB 1.8, by whose words Telegraf knows that it must not repeat the write. */
static void answer_partly(struct kap_request *rq, void *ctx, const char *why)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_key(&j, "error");
    kap_json_cstr(&j, kap_arena_printf(kap_request_arena(rq), "partial write: %s dropped=0", why));
    kap_json_object_end(&j);
    kap_reply_body(rq, 400, NULL);
}

static bool write_of(const struct kap_request *rq, struct kap_write *ret)
{
    *ret = (struct kap_write){ .db = kap_request_query(rq, "db"),
                               .rp = kap_request_query(rq, "rp"),
                               .precision = kap_write_precision(kap_request_query(rq, "precision")),
                               .body = kap_request_body(rq) };
    return ret->precision.n > 0;
}

static void serve_write(void *ctx, struct kap_request *rq)
{
    struct kap_write w;
    if (!write_of(rq, &w)) {
        const struct kap_str given = kap_request_query(rq, "precision");
        kap_reply_text(rq, 400, "invalid precision \"%.*s\" (use n, u, ms, s, m or h)", KAP_STR_ARG(given));
        return;
    }
    kap_api_write(ctx, rq, &w, &(struct kap_write_answers){ .refused = refuse_as_text, .taken_partly = answer_partly });
}

static void *begin_write(void *ctx, struct kap_request *rq)
{
    struct kap_write w;
    return write_of(rq, &w) ? kap_write_intake(ctx, rq, &w) : NULL;
}

static const struct kap_intake intake_of_write = { begin_write, kap_write_intake_piece, kap_write_intake_done,
                                                   kap_write_intake_held };

const struct kap_route kap_routes_write[] = {
    { "POST", "/write", serve_write, FLAGS, 0, "db rp precision consistency", NULL, &intake_of_write },
    { "POST", "//write", serve_write, FLAGS, 0, "db rp precision consistency", NULL, &intake_of_write },
    { 0 },
};
