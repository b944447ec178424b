/* The core of the line protocol parser: batches of points, units of time, error messages, and the loop that passes each
 * line to the fast path (line_fast_path.c) or else to the slow path (line_slow_path.c).
 *
 * base/data/line.h declares the public functions. The main one is kap_line_parse(), which turns a body of lines into a
 * batch. base/data/line_private.h declares its steps, which other parsers use too: kap_line_begin() clears the batch
 * and locks the series cache, kap_line_read() parses lines, kap_line_reject() records a bad one, and kap_line_finish()
 * unlocks the cache and returns the errors.
 *
 * A parsed point takes 32 bytes, and a cell of 8 bytes for each value. Points with the same fields share one shape,
 * which lists the field names and types. A batch's pin keeps the cache from freeing the series of its points. */
#include "base/data/cell.h"
#include "base/data/line_private.h"

#include "base/memory/mem.h"

#include <stdio.h>

enum {
    /* Bytes of a bad line that an error message quotes. */
    SHOWN_LINE_MAX = 1700,
    /* Space that the message reserves for "and N more". */
    SUFFIX_BYTES = 32,
    /* Assumed length of a line, for estimating the number of points in a body. */
    SHORT_LINE_BYTES = 48,
    /* Limit on the announced size of a body for preallocation, since less may arrive. */
    EXPECTED_BYTES_MAX = 1 << 20,
};

/* --- Batches --- */

void kap_line_batch_clear(struct kap_line_batch *b)
{
    if (b->pin)
        kap_series_unpin(b->cache, b->pin);
    b->pin = NULL;
    b->n = b->ncells = 0;
    b->clamped_field = NULL;
    b->assigned_ns = 0;
    if (b->arena)
        kap_arena_reset(b->arena);
}

void kap_line_batch_done(struct kap_line_batch *b)
{
    kap_line_batch_clear(b);
    kap_free(b->points);
    kap_free(b->cells);
    kap_arena_free(b->arena);
    *b = (struct kap_line_batch){ 0 };
}

size_t kap_line_batch_bytes(const struct kap_line_batch *b)
{
    return b->cap * sizeof *b->points + b->cap_cells * sizeof *b->cells + (b->arena ? kap_arena_bytes(b->arena) : 0);
}

size_t kap_line_batch_used(const struct kap_line_batch *b)
{
    return b->n * sizeof *b->points + b->ncells * sizeof *b->cells + (b->arena ? kap_arena_bytes(b->arena) : 0);
}

void kap_line_batch_point(const struct kap_line_batch *b, size_t i, struct kap_line_field_buf *field_buf,
                          struct kap_point *ret)
{
    const struct kap_line_point *p = &b->points[i];
    const struct kap_series *s = p->series;
    const struct kap_line_shape *shape = p->shape;
    *ret = (struct kap_point){
        .time_ns = p->time_ns,
        .db = s->family->source->db,
        .rp = s->family->source->rp,
        .name = s->family->name,
        .tags = kap_series_tags(s),
        .nfields = shape->n,
        .fields = shape->has_values ? shape->fields : field_buf->fields,
    };
    if (shape->has_values)
        return;
    const union kap_cell *cells = b->cells + p->first_cell;
    for (uint32_t k = 0, n = shape->n; k < n; k++) {
        field_buf->fields[k].key = shape->fields[k].key;
        kap_cell_get(shape->fields[k].v.type, cells[k], &field_buf->fields[k].v);
    }
}

static struct kap_arena *get_arena(struct kap_line_batch *b)
{
    if (!b->arena)
        b->arena = kap_arena_new();
    return b->arena;
}

struct kap_str kap_line_copy_text(struct kap_line_batch *b, struct kap_str s)
{
    return kap_arena_str(get_arena(b), s);
}

const struct kap_str *kap_line_box_string(struct kap_line_batch *b, struct kap_str s)
{
    struct kap_str *own = KAP_ARENA_NEW(get_arena(b), struct kap_str);
    *own = s;
    return own;
}

const struct kap_line_shape kap_line_no_fields = { .has_values = true };

struct kap_line_shape *kap_line_shape_new(struct kap_line_batch *b, size_t n)
{
    struct kap_line_shape *shape = kap_arena_alloc(get_arena(b), sizeof *shape + n * sizeof *shape->fields);
    shape->n = (uint32_t)n;
    return shape;
}

void kap_line_push_own_shape(struct kap_line_parser *lp, struct kap_series *s, int64_t time_ns,
                             const struct kap_field *fields, size_t n)
{
    struct kap_line_batch *b = lp->out;
    const struct kap_line_shape *shape = &kap_line_no_fields;
    if (n && !lp->opts->discard) {
        struct kap_line_shape *own = kap_line_shape_new(b, n);
        own->has_values = true;
        memcpy(own->fields, fields, n * sizeof *fields);
        shape = own;
    }
    KAP_GROW(b->points, b->cap, b->n + 1);
    b->points[b->n++] = (struct kap_line_point){ s, time_ns, shape, 0, s->id };
}

/* --- Series --- */

enum kap_status kap_line_get_series(struct kap_line_parser *lp, struct kap_str key, struct kap_series **ret,
                                    struct kap_error *err)
{
    const uint64_t hash = kap_series_hash(lp->source, key);
    struct kap_series *s = kap_series_find(lp->cache, lp->source, key, hash);
    if (!s)
        KAP_TRY(kap_series_add(lp->cache, lp->source, key, hash, &s, err));
    kap_line_learn_series(lp, s);
    *ret = s;
    return KAP_OK;
}

/* --- Parsing a body --- */

struct kap_line_parser *kap_line_parser_new(void)
{
    return KAP_NEW(struct kap_line_parser);
}

void kap_line_parser_free(struct kap_line_parser *lp)
{
    if (!lp)
        return;
    kap_buf_done(&lp->scratch);
    kap_free(lp->fields.v);
    kap_free(lp->field_slots);
    kap_line_chunks_free(lp->chunks);
    for (size_t i = 0; i < KAP_COUNT(lp->layouts); i++)
        kap_free(lp->layouts[i]);
    kap_free(lp);
}

/* The names of the units of timestamps. The first name of each unit is the one that InfluxDB 1 uses. */
static const struct {
    const char *name;
    int64_t ns;
} units[] = {
    { "n", 1 },
    { "ns", 1 },
    { "", 1 },
    { "nanosecond", 1 },
    { "nanoseconds", 1 },
    { "u", 1000 },
    { "us", 1000 },
    { "\xc2\xb5", 1000 }, /* The micro sign. */
    { "\xc2\xb5s", 1000 },
    { "\xce\xbc", 1000 }, /* The Greek letter mu. */
    { "\xce\xbcs", 1000 },
    { "microsecond", 1000 },
    { "microseconds", 1000 },
    { "ms", 1000000 },
    { "millisecond", 1000000 },
    { "milliseconds", 1000000 },
    { "s", 1000000000 },
    { "sec", 1000000000 },
    { "second", 1000000000 },
    { "seconds", 1000000000 },
    { "m", 60000000000 },
    { "min", 60000000000 },
    { "minute", 60000000000 },
    { "minutes", 60000000000 },
    { "h", 3600000000000 },
    { "hour", 3600000000000 },
    { "hours", 3600000000000 },
};

int64_t kap_line_precision(struct kap_str precision)
{
    for (size_t i = 0; i < KAP_COUNT(units); i++)
        if (kap_str_is_nocase(precision, units[i].name))
            return units[i].ns;
    return 0;
}

const char *kap_line_precision_name(int64_t unit_ns)
{
    size_t i = 0;
    while (i + 1 < KAP_COUNT(units) && units[i].ns != unit_ns)
        i++;
    return units[i].name;
}

static int64_t round_down_to_unit(int64_t t_ns, int64_t unit_ns)
{
    const int64_t rest = t_ns % unit_ns;
    return t_ns - (rest < 0 ? rest + unit_ns : rest);
}

/* Sets `err` to InfluxDB's message for a bad line. */
static enum kap_status format_line_error(struct kap_str line, const struct kap_error *why, struct kap_error *err)
{
    const struct kap_str shown = kap_strn(line.p, KAP_MIN(line.n, (size_t)SHOWN_LINE_MAX));
    return kap_fail(err, why->status, "unable to parse '%.*s%s': %.*s", KAP_STR_ARG(shown),
                    shown.n < line.n ? "..." : "", KAP_ERROR_BYTES - SHOWN_LINE_MAX - 40, why->msg);
}

/* Appends a bad line to the error message. Once one does not fit, no later one is added either. */
static void append_line_error(struct kap_line_failures *f, struct kap_str line, const struct kap_error *why)
{
    struct kap_error line_err;
    f->st = format_line_error(line, why, &line_err);
    if (!f->err || f->nquoted + 1 < f->n)
        return;
    const size_t used = f->nquoted ? strlen(f->err->msg) : 0, n = strlen(line_err.msg);
    if (f->nquoted && used + 1 + n + SUFFIX_BYTES > sizeof f->err->msg)
        return;
    snprintf(f->err->msg + used, sizeof f->err->msg - used, "%s%s", f->nquoted ? "\n" : "", line_err.msg);
    f->err->status = f->st;
    f->err->field[0] = '\0';
    f->nquoted++;
}

void kap_line_reject(struct kap_line_parser *lp, struct kap_str text, const struct kap_error *why)
{
    const struct kap_line_options *o = lp->opts;
    struct kap_line_failures *f = &lp->failures;
    f->n++;
    if (why->status == KAP_ELIMIT)
        f->name_loss = KAP_LOST_POINTS;
    append_line_error(f, text, why);
    if (o->bad_line)
        o->bad_line(o->bad_line_ctx, lp->out->n + f->n, text, why->msg);
}

enum kap_name_loss kap_line_get_name_loss(const struct kap_line_parser *lp)
{
    return lp->failures.name_loss;
}

/* Parses one line with the slow path, and records its error if it has one. Empty lines and comments are skipped. */
static void parse_line_slowly(struct kap_line_parser *lp, struct kap_str line)
{
    struct kap_error why;
    line.n -= line.n > 0 && line.p[line.n - 1] == '\r'; /* Drop the CR of a Windows line ending. */
    if (line.n && line.p[0] != '#' && kap_line_parse_slow(lp, line, &why) != KAP_OK)
        kap_line_reject(lp, line, &why);
}

const char *kap_line_read(struct kap_line_parser *lp, struct kap_str text, bool more)
{
    const char *p = text.p, *end = text.p + text.n;
    kap_line_begin_fast_path(lp, text);
    for (; p < end; p++) {
        if (!lp->opts->slow_path_only && (p = kap_line_parse_fast(lp, p)) >= end)
            break;
        const char *start = p;
        while (p < end && (*p == ' ' || *p == '\t' || *p == '\0'))
            p++;
        if (p == end || *p == '\n')
            continue;
        const char *next = kap_line_find_end(start, end, more);
        if (more && next == end)
            return start;
        parse_line_slowly(lp, kap_strn(p, (size_t)(KAP_MAX(next, p) - p)));
        p = next;
    }
    return end;
}

/* Sizes the arrays of a new batch for the expected body. Growing them step by step would copy them and touch memory in
 * vain. Allocating too much is cheap, because the kernel provides a page only when it is first touched. */
static void preallocate_batch(struct kap_line_batch *b, size_t body_bytes)
{
    const size_t lines = KAP_MIN(body_bytes, (size_t)EXPECTED_BYTES_MAX) / SHORT_LINE_BYTES;
    if (b->cap || lines < 64)
        return;
    KAP_GROW(b->points, b->cap, lines);
    KAP_GROW(b->cells, b->cap_cells, 2 * lines);
}

void kap_line_begin(struct kap_line_parser *lp, struct kap_series_cache *cache, const struct kap_source *source,
                    const struct kap_line_options *opts, struct kap_line_batch *out)
{
    kap_line_batch_clear(out);
    out->cache = cache;
    out->pin = kap_series_pin(cache);
    lp->cache = cache;
    lp->source = source;
    lp->opts = opts;
    lp->out = out;
    lp->ids = kap_series_ids(cache);
    lp->last = lp->next = NULL;
    lp->family = NULL;
    lp->nbatches++;
    lp->max_timestamp = KAP_LINE_TIME_MAX / KAP_MAX(opts->unit_ns, 1);
    lp->default_ns = round_down_to_unit(opts->now_ns, KAP_MAX(opts->unit_ns, 1));
    lp->failures = (struct kap_line_failures){ 0 };
    preallocate_batch(out, opts->expected_bytes);
    kap_series_lock(cache);
}

enum kap_status kap_line_finish(struct kap_line_parser *lp)
{
    const struct kap_line_failures *f = &lp->failures;
    kap_series_unlock(lp->cache);
    if (f->err && f->nquoted < f->n) {
        const size_t used = strlen(f->err->msg);
        snprintf(f->err->msg + used, sizeof f->err->msg - used, "\nand %zu more", f->n - f->nquoted);
    }
    return f->st;
}

enum kap_status kap_line_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                               const struct kap_source *source, struct kap_str body,
                               const struct kap_line_options *opts, struct kap_line_batch *out, struct kap_error *err)
{
    kap_line_begin(lp, cache, source, opts, out);
    lp->failures.err = err;
    (void)kap_line_read(lp, body, false);
    return kap_line_finish(lp);
}
