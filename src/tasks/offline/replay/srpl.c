/* Writes and reads stream recordings (.srpl): gzip files in which each point is a record of three lines, namely the
 * database, the retention policy and the point in line protocol. recording.h describes the functions. */
#include "tasks/offline/replay/recording.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/data/line.h"
#include "stream/runtime/offline_runner.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#define GZ_BUFFER_BYTES (256 << 10)
#define CHUNK_BYTES (64 << 10)
#define RUN_RECORDS 512 /* Maximum number of records in a run, which are parsed together. */

/* --- Writing --- */

struct kap_srpl_writer {
    gzFile gz;
    char *path;
    /* Scratch buffer for one record. */
    struct kap_buf text;
    /* Scratch array of `cap` elements for the fields of a point, sorted by key. */
    struct kap_field *fields;
    size_t cap;
};

enum kap_status kap_srpl_create(const char *path, struct kap_srpl_writer **ret, struct kap_error *err)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    gzFile gz = fd < 0 ? NULL : gzdopen(fd, "wb");
    if (!gz && fd >= 0)
        close(fd);
    if (!gz)
        return kap_fail(err, KAP_EIO, "failed to create recording file: %s: %s", path, strerror(errno));
    gzbuffer(gz, GZ_BUFFER_BYTES);
    struct kap_srpl_writer *w = KAP_NEW(struct kap_srpl_writer);
    w->gz = gz;
    w->path = kap_strdup(path);
    *ret = w;
    return KAP_OK;
}

static int compare_field_keys(const void *a, const void *b)
{
    return kap_sym_cmp(((const struct kap_field *)a)->key, ((const struct kap_field *)b)->key);
}

enum kap_status kap_srpl_write(struct kap_srpl_writer *w, const struct kap_point *p, struct kap_error *err)
{
    struct kap_point sorted = *p;
    KAP_GROW(w->fields, w->cap, p->nfields);
    for (uint32_t i = 0; i < p->nfields; i++)
        w->fields[i] = p->fields[i];
    if (p->nfields > 1)
        qsort(w->fields, p->nfields, sizeof *w->fields, compare_field_keys);
    sorted.fields = w->fields;
    kap_buf_reset(&w->text);
    kap_buf_addf(&w->text, "%s\n%s\n", p->db->s, p->rp->s);
    const size_t before = w->text.n;
    kap_line_write(&w->text, &sorted, 1);
    if (w->text.n == before)
        return KAP_OK;
    if (gzwrite(w->gz, w->text.p, (unsigned)w->text.n) != (int)w->text.n)
        return kap_fail(err, KAP_EIO, "cannot write %s: %s", w->path, strerror(errno));
    return KAP_OK;
}

enum kap_status kap_srpl_finish(struct kap_srpl_writer *w, struct kap_error *err)
{
    if (!w)
        return KAP_OK;
    enum kap_status st = KAP_OK;
    if (gzclose(w->gz) != Z_OK)
        st = kap_fail(err, KAP_EIO, "cannot write %s", w->path);
    kap_buf_done(&w->text);
    kap_free(w->fields);
    kap_free(w->path);
    kap_free(w);
    return st;
}

/* --- Reading --- */

/* The reader collects a run, which is a sequence of records with the same database and retention policy, and parses its
 * lines together. If that fails, it parses them one by one, so that it can return the points before the damaged record
 * and name that record in the error. */
struct kap_srpl_reader {
    gzFile gz;
    char *path;
    /* Decompressed input. The part from `offset` on is not split into lines yet. */
    struct kap_buf bytes;
    size_t offset;
    /* The file was read to its end. */
    bool is_at_eof;
    /* `db`, `rp` and `lines` are the database, the retention policy and the line protocol of the current run. */
    struct kap_buf db, rp, next_db, next_rp, lines;
    /* The first two lines of the next record are already in `next_db` and `next_rp`. */
    bool has_next_header;
    /* Number of complete records read from the file. */
    uint64_t records;
    /* Number of records in `lines`. When they are parsed one by one, it counts those that are left. */
    size_t run_records;
    /* Offset of the next record in `lines` when they are parsed one by one. */
    size_t line_offset;
    bool parses_one_by_one;
    /* The error that has ended the reading, or the status KAP_OK. It is returned after the records before it. */
    struct kap_error read_error;
    struct kap_line_parser *parser;
    struct kap_series_cache *cache;
    /* Maps "DB\nRP" to the struct kap_source that the parser needs. */
    struct kap_map *sources;
    uint32_t nsources;
    /* The parsed points. */
    struct kap_line_batch batch;
    /* Storage for the point that was returned last. */
    struct kap_line_field_buf point_storage;
    /* Number of points of `batch` that were returned. */
    size_t nreturned;
};

enum kap_status kap_srpl_open(const char *path, struct kap_srpl_reader **ret, struct kap_error *err)
{
    gzFile gz = gzopen(path, "rbe");
    if (!gz)
        return kap_fail(err, KAP_EIO, "open %s: %s", path, errno ? strerror(errno) : "out of memory");
    gzbuffer(gz, GZ_BUFFER_BYTES);
    struct kap_srpl_reader *r = KAP_NEW(struct kap_srpl_reader);
    r->gz = gz;
    r->path = kap_strdup(path);
    r->parser = kap_line_parser_new();
    r->cache = kap_series_cache_new(1 << 20, NULL);
    r->sources = kap_map_new();
    *ret = r;
    return KAP_OK;
}

void kap_srpl_close(struct kap_srpl_reader *r)
{
    if (!r)
        return;
    gzclose(r->gz);
    kap_line_batch_done(&r->batch);
    kap_line_parser_free(r->parser);
    kap_series_cache_free(r->cache);
    void *source;
    for (size_t i = 0; kap_map_next(r->sources, &i, NULL, &source);)
        kap_free(source);
    kap_map_free(r->sources);
    struct kap_buf *const bufs[] = { &r->bytes, &r->db, &r->rp, &r->next_db, &r->next_rp, &r->lines };
    for (size_t i = 0; i < KAP_COUNT(bufs); i++)
        kap_buf_done(bufs[i]);
    kap_free(r->path);
    kap_free(r);
}

/* Discards the consumed part of r->bytes, and appends the next chunk of the file. */
static enum kap_status read_chunk(struct kap_srpl_reader *r, struct kap_error *err)
{
    if (r->offset) {
        memmove(r->bytes.p, r->bytes.p + r->offset, r->bytes.n - r->offset);
        r->bytes.n -= r->offset;
        r->offset = 0;
    }
    if (r->bytes.n > KAP_RECORDING_LINE_BYTES)
        return kap_fail(err, KAP_ELIMIT, "record %llu: a line has more than %d bytes",
                        (unsigned long long)r->records + 1, KAP_RECORDING_LINE_BYTES);
    char *p = kap_buf_reserve(&r->bytes, CHUNK_BYTES);
    const int got = gzread(r->gz, p, CHUNK_BYTES);
    int code = Z_OK;
    const char *why = gzerror(r->gz, &code);
    if (got < 0 || (got == 0 && code != Z_OK && code != Z_STREAM_END))
        return kap_fail(err, KAP_EIO, "record %llu: read replay file failed: %s", (unsigned long long)r->records + 1,
                        code == Z_ERRNO ? strerror(errno) : why);
    r->bytes.n += (size_t)got;
    r->is_at_eof = got == 0;
    return KAP_OK;
}

/* Returns the next line without its line ending; it is valid until the next call. Sets *has_line to false at the end of
 * the file. */
static enum kap_status next_line(struct kap_srpl_reader *r, struct kap_str *ret, bool *has_line, struct kap_error *err)
{
    const char *end = NULL;
    while (!(end = r->bytes.n > r->offset ? memchr(r->bytes.p + r->offset, '\n', r->bytes.n - r->offset) : NULL) &&
           !r->is_at_eof)
        KAP_TRY(read_chunk(r, err));
    const char *start = r->bytes.p + r->offset;
    *has_line = end || r->bytes.n > r->offset;
    if (!*has_line)
        return KAP_OK;
    size_t n = end ? (size_t)(end - start) : r->bytes.n - r->offset;
    r->offset += n + (end != NULL);
    if (n && start[n - 1] == '\r')
        n--;
    *ret = kap_strn(start, n);
    return KAP_OK;
}

static void set_buf(struct kap_buf *b, struct kap_str s)
{
    kap_buf_reset(b);
    kap_buf_add(b, s);
}

static enum kap_status fail_truncated(const struct kap_srpl_reader *r, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "record %llu: invalid replay file format, expected another line",
                    (unsigned long long)r->records + 1);
}

/* Reads the database and retention policy of the next record. Leaves `has_next_header` false at the end of the file. */
static enum kap_status read_header(struct kap_srpl_reader *r, struct kap_error *err)
{
    struct kap_str line;
    bool has_line;
    KAP_TRY(next_line(r, &line, &has_line, err));
    if (!has_line)
        return KAP_OK;
    set_buf(&r->next_db, line);
    KAP_TRY(next_line(r, &line, &has_line, err));
    if (!has_line)
        return fail_truncated(r, err);
    set_buf(&r->next_rp, line);
    r->has_next_header = true;
    return KAP_OK;
}

/* Reads the next run into r->lines. After an error, r->lines has the complete records before it. */
static enum kap_status read_run(struct kap_srpl_reader *r, struct kap_error *err)
{
    kap_buf_reset(&r->lines);
    r->run_records = 0;
    while (r->run_records < RUN_RECORDS) {
        if (!r->has_next_header)
            KAP_TRY(read_header(r, err));
        if (!r->has_next_header)
            break;
        if (r->run_records == 0) {
            set_buf(&r->db, kap_buf_str(&r->next_db));
            set_buf(&r->rp, kap_buf_str(&r->next_rp));
        } else if (!kap_str_eq(kap_buf_str(&r->db), kap_buf_str(&r->next_db)) ||
                   !kap_str_eq(kap_buf_str(&r->rp), kap_buf_str(&r->next_rp))) {
            break;
        }
        struct kap_str line;
        bool has_line;
        KAP_TRY(next_line(r, &line, &has_line, err));
        if (!has_line)
            return fail_truncated(r, err);
        kap_buf_add(&r->lines, line);
        kap_buf_addc(&r->lines, '\n');
        r->has_next_header = false;
        r->run_records++;
        r->records++;
    }
    return KAP_OK;
}

/* Returns the source for the database and retention policy of the current run, and creates it if it is new. */
static const struct kap_source *get_source(struct kap_srpl_reader *r)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_add(&key, kap_buf_str(&r->db));
    kap_buf_addc(&key, '\n');
    kap_buf_add(&key, kap_buf_str(&r->rp));
    struct kap_source *s = kap_map_get(r->sources, kap_buf_str(&key));
    if (s)
        return s;
    s = KAP_NEW(struct kap_source);
    *s = (struct kap_source){ kap_sym(kap_buf_str(&r->db)), kap_sym(kap_buf_str(&r->rp)), r->nsources++ };
    kap_map_put(r->sources, kap_buf_str(&key), s);
    return s;
}

/* Replaces r->batch with the points of `lines`. */
static enum kap_status parse_lines(struct kap_srpl_reader *r, struct kap_str lines, struct kap_error *err)
{
    const struct kap_line_options opts = { .unit_ns = 1 };
    r->nreturned = 0;
    kap_line_batch_clear(&r->batch);
    return kap_line_parse(r->parser, r->cache, get_source(r), lines, &opts, &r->batch, err);
}

/* Parses the next record of the run by itself. An error names the record's number in the file. */
static enum kap_status parse_one(struct kap_srpl_reader *r, struct kap_error *err)
{
    const struct kap_str rest = kap_strn(r->lines.p + r->line_offset, r->lines.n - r->line_offset);
    const char *end = memchr(rest.p, '\n', rest.n);
    const size_t n = end ? (size_t)(end - rest.p) : rest.n;
    if (parse_lines(r, kap_strn(rest.p, n), err) != KAP_OK) {
        const uint64_t number = r->records - r->run_records + 1;
        return kap_wrap(err, "record %llu", (unsigned long long)number);
    }
    r->line_offset += n + (end != NULL);
    r->run_records--;
    return KAP_OK;
}

/* Parses the next run, or the next single record, into r->batch. The batch may be empty afterwards. Sets *more to false
 * at the end of the file. */
static enum kap_status parse_more(struct kap_srpl_reader *r, bool *more, struct kap_error *err)
{
    struct kap_error local = { 0 };
    if (r->parses_one_by_one && r->run_records > 0) {
        *more = true;
        return parse_one(r, err ? err : &local);
    }
    r->parses_one_by_one = false;
    const enum kap_status st = r->read_error.status == KAP_OK ? read_run(r, &r->read_error) : r->read_error.status;
    if (st != KAP_OK && r->run_records == 0) {
        if (err)
            *err = r->read_error;
        return st;
    }
    *more = r->run_records > 0;
    if (!*more || (st == KAP_OK && parse_lines(r, kap_buf_str(&r->lines), NULL) == KAP_OK))
        return KAP_OK;
    /* Return the records before the damage first. */
    r->parses_one_by_one = true;
    r->line_offset = 0;
    r->nreturned = 0;
    kap_line_batch_clear(&r->batch);
    return KAP_OK;
}

enum kap_status kap_srpl_next(struct kap_srpl_reader *r, struct kap_point *ret, bool *more, struct kap_error *err)
{
    *more = true;
    while (r->nreturned >= r->batch.n) {
        KAP_TRY(parse_more(r, more, err));
        if (!*more)
            return KAP_OK;
    }
    kap_line_batch_point(&r->batch, r->nreturned++, &r->point_storage, ret);
    return KAP_OK;
}

/* Returns the time for a simulated clock at `p`, the point that kap_srpl_next() returned last. It looks at the next
 * parsed point, so that the clock does not follow a point that is dated far ahead. */
static int64_t get_clock_time(const struct kap_srpl_reader *r, const struct kap_point *p)
{
    struct kap_line_field_buf storage;
    struct kap_point next = *p;
    if (r->nreturned < r->batch.n)
        kap_line_batch_point(&r->batch, r->nreturned, &storage, &next);
    return kap_runner_clock_at(p->time_ns, next.time_ns);
}

enum kap_status kap_srpl_each(const char *path, kap_srpl_fn fn, void *ctx, struct kap_error *err)
{
    struct kap_srpl_reader *r;
    struct kap_point p;
    bool more = true;
    enum kap_status st = KAP_OK;
    KAP_TRY(kap_srpl_open(path, &r, err));
    while (st == KAP_OK && (st = kap_srpl_next(r, &p, &more, err)) == KAP_OK && more)
        st = fn(ctx, &p, get_clock_time(r, &p), err);
    kap_srpl_close(r);
    return st;
}

enum kap_status kap_srpl_read_start_time(const char *path, int64_t *ret_ns, struct kap_error *err)
{
    struct kap_srpl_reader *r;
    struct kap_point p;
    bool more = false;
    KAP_TRY(kap_srpl_open(path, &r, err));
    const enum kap_status st = kap_srpl_next(r, &p, &more, err);
    if (st == KAP_OK && more)
        *ret_ns = get_clock_time(r, &p);
    kap_srpl_close(r);
    return st;
}
