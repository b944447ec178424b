/* Loads the data of a backtest from a file with line protocol, as written by `influx_inspect export` or Telegraf's file
 * output. The lines may be in any order. Points are therefore collected by series and stored in a kap_past_points, from
 * which feed.c reads them in the order of time. */
#include "tasks/offline/backtest/internal.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/data/line.h"
#include "inputs/backfill/points.h"

#include <errno.h>
#include <zlib.h>

#define CHUNK_BYTES (1 << 20)
/* Number of points that are buffered before they are packed into their compact form. */
#define MAX_BUFFERED_POINTS 500000

/* The state of loading one file. */
struct line_loader {
    struct kap_feed *feed;
    /* The database and retention policy to which all points are assigned. */
    const struct kap_sym *db, *rp;
    struct kap_line_parser *parser;
    struct kap_series_cache *cache;
    struct kap_source source;
    struct kap_line_batch batch;
    /* Maps each series to a kap_block with its buffered points. */
    struct kap_map *blocks;
    /* Number of points in `blocks`. */
    size_t nbuffered;
    /* Text that was read and is not parsed yet. */
    struct kap_buf unparsed;
    /* Describes the first line that could not be parsed. */
    struct kap_error first_bad;
};

/* Moves all buffered points to the feed's `file_points`, which sorts and packs them. */
static void pack_blocks(struct line_loader *l)
{
    size_t i = 0;
    void *b;
    while (kap_map_next(l->blocks, &i, NULL, &b)) {
        kap_past_points_add(l->feed->file_points, l->db, l->rp, b);
        kap_block_free(b);
    }
    kap_map_free(l->blocks);
    l->blocks = kap_map_new();
    l->nbuffered = 0;
}

/* Appends a point to the block of its series, and keeps the feed's `start_ns` at the earliest time. */
static void buffer_point(struct line_loader *l, const struct kap_point *p)
{
    /* The two pointers identify the series, because both are interned while the cache has it. */
    const void *const key[] = { p->name, p->tags };
    const struct kap_str series = kap_strn((const char *)key, sizeof key);
    struct kap_block *b = kap_map_get(l->blocks, series);
    if (!b) {
        b = kap_block_new(p->name, p->tags, false);
        kap_map_put(l->blocks, series, b);
    }
    kap_block_add(b, p->time_ns, NULL, p->fields, p->nfields);
    l->feed->start_ns = l->feed->start_ns == NO_TIME ? p->time_ns : KAP_MIN(l->feed->start_ns, p->time_ns);
    l->nbuffered++;
}

static void on_bad_line(void *ctx, size_t number, struct kap_str line, const char *why)
{
    struct line_loader *l = ctx;
    if (kap_str_has_prefix(line, KAP_STR("CREATE DATABASE "))) /* An export of InfluxDB begins with such lines. */
        return;
    if (l->feed->bad_lines++ == 0)
        (void)kap_fail(&l->first_bad, KAP_EINVAL, "\"%.*s\": %s", (int)KAP_MIN(line.n, 200), line.p, why);
}

/* Parses complete lines and buffers their points. */
static void parse_lines(struct line_loader *l, struct kap_str text)
{
    struct kap_line_options options = { .bad_line = on_bad_line, .bad_line_ctx = l, .now_ns = l->feed->b->now_ns };
    struct kap_error ignored; /* Bad lines are counted by on_bad_line() and skipped. */
    (void)kap_line_parse(l->parser, l->cache, &l->source, text, &options, &l->batch, &ignored);
    for (size_t i = 0; i < l->batch.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&l->batch, i, &room, &p);
        buffer_point(l, &p);
    }
    if (l->nbuffered > MAX_BUFFERED_POINTS)
        pack_blocks(l);
    kap_line_batch_clear(&l->batch);
}

/* Parses the lines that a chunk of the file completes. The text after its last newline is kept for the next chunk. */
static void parse_chunk(struct line_loader *l, const char *p, size_t n)
{
    const char *end = memrchr(p, '\n', n);
    const size_t whole = end ? (size_t)(end - p) + 1 : 0;
    kap_buf_addn(&l->unparsed, p, whole);
    if (whole) {
        parse_lines(l, kap_buf_str(&l->unparsed));
        kap_buf_reset(&l->unparsed);
    }
    kap_buf_addn(&l->unparsed, p + whole, n - whole);
}

static enum kap_status read_file(struct line_loader *l, const char *path, struct kap_error *err)
{
    gzFile gz = gzopen(path, "rbe");
    if (!gz)
        return kap_fail(err, KAP_EIO, "%s", strerror(errno));
    KAP_AUTO_FREE char *chunk = kap_alloc(CHUNK_BYTES);
    int n;
    for (bool is_first = true; (n = gzread(gz, chunk, CHUNK_BYTES)) > 0; is_first = false) {
        const size_t bom_bytes = is_first ? kap_utf8_bom_length(kap_strn(chunk, (size_t)n)) : 0;
        parse_chunk(l, chunk + bom_bytes, (size_t)n - bom_bytes);
    }
    parse_lines(l, kap_buf_str(&l->unparsed));
    gzclose(gz);
    return n < 0 ? kap_fail(err, KAP_EIO, "the file cannot be read, or its gzip is damaged") : KAP_OK;
}

/* Assigns the points to the first database that the tested script reads, since line protocol does not name one. */
static void choose_database(struct line_loader *l)
{
    const struct kap_backtest *b = l->feed->b;
    l->db = l->rp = kap_sym_empty;
    if (b->ndbrps) {
        l->db = kap_sym(b->dbrps[0].db);
        l->rp = kap_sym(b->dbrps[0].rp);
    }
}

enum kap_status kap_feed_read_lines(struct kap_feed *f, struct kap_error *err)
{
    struct line_loader l = { .feed = f, .parser = kap_line_parser_new(), .blocks = kap_map_new() };
    l.cache = kap_series_cache_new(1 << 20, NULL);
    f->file_points = kap_past_points_new();
    f->start_ns = NO_TIME;
    choose_database(&l);
    l.source = (struct kap_source){ l.db, l.rp, 0 };
    enum kap_status st = read_file(&l, f->b->data, err);
    pack_blocks(&l);
    if (st == KAP_OK && f->start_ns == NO_TIME && f->bad_lines)
        st = kap_fail(err, KAP_EINVAL, "no line of it is line protocol: %s", l.first_bad.msg);
    kap_map_free(l.blocks);
    kap_line_batch_done(&l.batch);
    kap_series_cache_free(l.cache);
    kap_line_parser_free(l.parser);
    kap_buf_done(&l.unparsed);
    return st;
}
