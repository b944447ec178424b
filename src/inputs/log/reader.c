/* Reads the segment files of the input log; reader.h describes readers and cursors, and entries.h the format. Segments
 * and entries list the number and time range of their points for each measurement (*spans*), so those without matching
 * points are skipped without decoding them. */
#include "inputs/log/reader.h"

#include "base/threads/activity.h"
#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "inputs/log/entries.h"

/* A segment file as it was when the reader was opened. Nothing after `bytes` is read as points. */
struct segment {
    uint64_t number, bytes;
    struct kap_log_summary summary;
};

struct kap_log_reader {
    char *folder;
    struct segment *v; /* The oldest is first. */
    size_t n;
};

/* --- Opening and closing a reader --- */

struct kap_log_reader *kap_log_reader_open(const char *folder)
{
    size_t n;
    KAP_AUTO_FREE uint64_t *numbers = kap_segment_list(&kap_log_format, folder, &n);
    struct kap_log_reader *r = KAP_NEW(struct kap_log_reader);
    *r = (struct kap_log_reader){ .folder = kap_strdup(folder), .v = KAP_ARRAY(struct segment, n + 1) };
    for (size_t i = 0; i < n; i++) {
        struct kap_segment_reader file;
        if (!kap_segment_open(&kap_log_format, folder, numbers[i], &file))
            continue;
        struct segment *s = &r->v[r->n++];
        *s = (struct segment){ .number = numbers[i], .bytes = file.bytes };
        if (!file.is_sealed || !kap_log_summary_read(&file, &s->summary))
            s->bytes = kap_log_summary_scan(&file, &s->summary);
        kap_segment_close(&file);
    }
    return r;
}

void kap_log_reader_close(struct kap_log_reader *r)
{
    if (!r)
        return;
    for (size_t i = 0; i < r->n; i++)
        kap_log_summary_done(&r->v[i].summary);
    kap_free(r->v);
    kap_free(r->folder);
    kap_free(r);
}

int64_t kap_log_reader_last_stop(const struct kap_log_reader *r)
{
    int64_t stop_ns = 0;
    for (size_t i = 0; i < r->n; i++)
        stop_ns = KAP_MAX(stop_ns, r->v[i].summary.stop_ns);
    return stop_ns;
}

/* --- Selecting segments and entries --- */

/* Returns true if the span has points in the query's time range, and its measurement is selected. If `names` is NULL,
 * any measurement counts. */
static bool is_wanted(const struct kap_log_query *q, const struct kap_logged_names *names,
                      const struct kap_logged_span *s)
{
    return s->points && s->newest_ns >= q->from_ns && s->oldest_ns <= q->to_ns &&
           (!names || (s->family < names->nfamilies && names->families[s->family].source));
}

/* Returns true if the segment may have points for the query. `names` may be NULL, as for is_wanted(). */
static bool has_wanted_points(const struct kap_log_query *q, const struct kap_logged_names *names,
                              const struct segment *s)
{
    for (size_t i = 0; i < s->summary.nspans && s->summary.last_ns > q->after_ns; i++)
        if (is_wanted(q, names, &s->summary.spans[i]))
            return true;
    return false;
}

static bool is_entry_wanted(const struct kap_log_query *q, const struct kap_logged_names *names,
                            const struct kap_entry *e)
{
    struct kap_reader in = { .in = e->body };
    if (!kap_entry_has_points(e) || e->time_ns <= q->after_ns || (q->until_ns && e->time_ns > q->until_ns))
        return false;
    struct kap_logged_spans spans = kap_logged_begin_spans(&in);
    for (struct kap_logged_span span; kap_logged_next_span(&spans, &span);)
        if (is_wanted(q, names, &span))
            return true;
    return false;
}

/* Returns the index of the oldest segment that the query's `most_bytes` allows. */
static size_t find_first_segment(const struct kap_log_reader *r, const struct kap_log_query *q)
{
    size_t first = r->n;
    for (uint64_t bytes = 0; first > 0 && (!q->most_bytes || bytes < q->most_bytes);)
        bytes += r->v[--first].bytes;
    return first;
}

/* --- Reading segments --- */

/* Opens a segment, reads its dictionary of names into `ret`, and asks the query which measurements it selects. Returns
 * false if the segment is gone, or has no matching points. */
static bool begin_segment(const struct kap_log_reader *r, const struct kap_log_query *q, const struct segment *s,
                          struct kap_segment_reader *file, struct kap_logged_names *ret)
{
    if (!has_wanted_points(q, NULL, s) || !kap_segment_open(&kap_log_format, r->folder, s->number, file))
        return false;
    struct kap_entry e;
    for (size_t i = 0; i < s->summary.nnames; i++) {
        kap_segment_seek(file, s->summary.names[i]);
        if (!kap_entry_next(file, &e) || e.kind != KAP_ENTRY_NAMES || !kap_logged_read_names(ret, e.body))
            break;
    }
    for (size_t i = 0; i < ret->nfamilies; i++)
        ret->families[i].source = q->source_of(q->ctx, &ret->families[i]);
    kap_progress_made();
    return has_wanted_points(q, ret, s);
}

/* Passes the matching entries of a segment to `fn`, and returns false if `fn` did. Entries that were added after the
 * reader was opened are not read, because they may need names that the summary does not list. */
static bool read_points(const struct kap_log_query *q, const struct segment *s, struct kap_segment_reader *file,
                        struct kap_logged_names *names,
                        bool (*fn)(void *ctx, int64_t arrived_ns, struct kap_line_batch *points))
{
    struct kap_line_batch batch = { 0 };
    struct kap_entry e;
    bool should_continue = true;
    kap_segment_seek(file, KAP_LOG_FIRST_LINE_BYTES);
    while (should_continue && file->at < s->bytes && kap_entry_next(file, &e))
        if (is_entry_wanted(q, names, &e) && kap_logged_read_points(names, e.body, &batch))
            should_continue = batch.n == 0 || fn(q->ctx, e.time_ns, &batch);
    kap_line_batch_done(&batch);
    return should_continue;
}

void kap_log_reader_each_batch(const struct kap_log_reader *r, const struct kap_log_query *q,
                               bool (*fn)(void *ctx, int64_t arrived_ns, struct kap_line_batch *points))
{
    bool should_continue = true;
    for (const struct segment *s = r->v + find_first_segment(r, q); should_continue && s < r->v + r->n; s++) {
        struct kap_logged_names names = { .cache = q->cache };
        struct kap_segment_reader file = { 0 };
        if (begin_segment(r, q, s, &file, &names))
            should_continue = read_points(q, s, &file, &names, fn);
        kap_logged_names_done(&names);
        kap_segment_close(&file);
    }
}

void kap_log_reader_each_segment(const struct kap_log_reader *r, const struct kap_log_query *q,
                                 bool (*fn)(void *ctx, struct kap_logged_names *names,
                                            const struct kap_logged_span *spans, size_t nspans))
{
    bool should_continue = true;
    for (size_t i = r->n, first = find_first_segment(r, q); should_continue && i-- > first;) {
        const struct segment *s = &r->v[i];
        struct kap_logged_names names = { .cache = q->cache };
        struct kap_segment_reader file = { 0 };
        if (begin_segment(r, q, s, &file, &names))
            should_continue = fn(q->ctx, &names, s->summary.spans, KAP_MIN(s->summary.nspans, names.nfamilies));
        kap_logged_names_done(&names);
        kap_segment_close(&file);
    }
}

/* --- Cursors --- */

struct kap_log_cursor {
    const char *folder;
    struct kap_log_query query;
    /* The current segment. While it is closed, its `number` still says after which segment to continue. */
    struct kap_segment_reader file;
    /* The dictionary of the current segment, as far as it has been read. */
    struct kap_logged_names names;
    struct kap_log_entry_info info;
};

/* Returns true if the segment is sealed and has no entry later than `time_ns`. */
static bool ends_by(const char *folder, uint64_t number, int64_t time_ns)
{
    struct kap_segment_reader file;
    struct kap_log_summary summary = { 0 };
    const bool ends = kap_segment_open(&kap_log_format, folder, number, &file) && file.is_sealed &&
                      kap_log_summary_read(&file, &summary) && summary.last_ns <= time_ns;
    kap_log_summary_done(&summary);
    kap_segment_close(&file);
    return ends;
}

struct kap_log_cursor *kap_log_cursor_open(const char *folder, const struct kap_log_query *q)
{
    size_t n;
    KAP_AUTO_FREE uint64_t *numbers = kap_segment_list(&kap_log_format, folder, &n);
    struct kap_log_cursor *c = KAP_NEW(struct kap_log_cursor);
    while (n > 0 && !ends_by(folder, numbers[n - 1], q->after_ns))
        n--;
    *c = (struct kap_log_cursor){ folder, *q, .file.number = n ? numbers[n - 1] : 0, .names.cache = q->cache };
    c->query.until_ns = 0;
    c->names.skips_fields = q->skips_fields;
    c->names.source_of = q->source_of;
    c->names.ctx = q->ctx;
    c->names.shared_shapes = kap_arena_new_small();
    return c;
}

void kap_log_cursor_close(struct kap_log_cursor *c)
{
    kap_logged_names_done(&c->names);
    kap_arena_free(c->names.shared_shapes);
    kap_segment_close(&c->file);
    kap_free(c);
}

/* Records a gap at the cursor's current position. */
static void note_damage(struct kap_log_cursor *c)
{
    c->info.gap_ns = KAP_MAX(c->info.arrived_ns, c->query.after_ns);
}

/* Called at the known end of a segment. Checks whether the segment has grown, and otherwise opens the next one. Returns
 * false if the log ends here for now. The folder is listed before that check, because a segment is certain to be
 * complete only once a later one exists. */
static bool find_more_entries(struct kap_log_cursor *c)
{
    size_t n, next = 0;
    KAP_AUTO_FREE uint64_t *numbers = kap_segment_list(&kap_log_format, c->folder, &n);
    if (c->file.format && (c->file.has_failed || c->file.end == KAP_SEGMENT_IS_DAMAGED))
        note_damage(c);
    else if (c->file.format && kap_segment_follow(&c->file))
        return true;
    while (next < n && numbers[next] <= c->file.number)
        next++;
    if (next == n)
        return false;
    kap_logged_names_done(&c->names);
    kap_segment_close(&c->file);
    (void)kap_segment_open(&kap_log_format, c->folder, numbers[next], &c->file);
    /* The newest segment is just being created, and has no entries yet. */
    if (!c->file.has_first_line && next + 1 == n) {
        kap_segment_close(&c->file);
        c->file.number--;
        return false;
    }
    if (!c->file.has_first_line)
        note_damage(c);
    return true;
}

/* Processes one entry: records gaps, extends the dictionary, or decodes points. Returns true if `points` has received
 * matching points. */
static bool decode_entry(struct kap_log_cursor *c, const struct kap_entry *e, struct kap_line_batch *points)
{
    if (e->kind == KAP_ENTRY_LEFT_OUT)
        c->info.gap_ns = e->time_ns;
    if (e->kind == KAP_ENTRY_WAITED)
        c->info.waited_ns = e->time_ns;
    if (e->kind == KAP_ENTRY_NAMES && !kap_logged_read_names(&c->names, e->body))
        note_damage(c);
    if (!is_entry_wanted(&c->query, &c->names, e))
        return false;
    c->info.arrived_ns = e->time_ns;
    c->info.is_read = e->kind != KAP_ENTRY_UNREAD;
    if (!kap_logged_read_points(&c->names, e->body, points))
        note_damage(c);
    return points->n > 0;
}

bool kap_log_cursor_read(struct kap_log_cursor *c, int64_t until_ns, struct kap_line_batch *points,
                         struct kap_log_entry_info *ret)
{
    bool is_found = false;
    for (bool has_more = true; has_more && !is_found;) {
        const uint64_t at = c->file.at;
        struct kap_entry e;
        if (!c->file.format || !kap_entry_next(&c->file, &e)) {
            has_more = find_more_entries(c);
        } else if (kap_entry_has_points(&e) && e.time_ns > until_ns) {
            kap_segment_seek(&c->file, at);
            has_more = false;
        } else {
            is_found = decode_entry(c, &e, points);
        }
    }
    *ret = c->info;
    return is_found;
}

/* --- Responses --- */

/* Appends the segment's responses after `after_ns` to `all`, whose capacity is `*cap`, and sets `all->from_ns` if the
 * segment records it. */
static void read_responses(struct kap_segment_reader *file, int64_t after_ns, struct kap_logged_responses *all,
                           size_t *cap)
{
    for (struct kap_entry e; kap_entry_next(file, &e);) {
        struct kap_reader in = { .in = e.body };
        if (e.kind == KAP_ENTRY_RESPONSES_FROM)
            all->from_ns = kap_get_i64(&in, "position");
        if (e.kind != KAP_ENTRY_RESPONSE || e.time_ns <= after_ns)
            continue;
        const uint64_t key = kap_get_le64(&in, "key");
        KAP_GROW(all->v, *cap, all->n + 1);
        all->v[all->n++] = (struct kap_logged_response){ key, kap_get_i64(&in, "status"), e.time_ns };
    }
}

struct kap_logged_responses kap_log_reader_responses(const struct kap_log_reader *r, const struct kap_log_query *q,
                                                     size_t max_count)
{
    struct kap_logged_responses all = { 0 };
    int64_t left_out_ns = q->after_ns; /* The responses that are not returned are for points up to this position. */
    size_t cap = 0;
    const struct segment *first = r->v + find_first_segment(r, q);
    for (const struct segment *s = r->v; s < r->v + r->n; s++) {
        struct kap_segment_reader file = { 0 };
        all.from_ns = 0;
        if (s >= first && s->summary.last_ns > q->after_ns &&
            kap_segment_open(&kap_log_format, r->folder, s->number, &file))
            read_responses(&file, q->after_ns, &all, &cap);
        else
            left_out_ns = KAP_MAX(left_out_ns, s->summary.last_ns);
        kap_segment_close(&file);
        kap_progress_made();
    }
    if (all.n > max_count) {
        left_out_ns = KAP_MAX(left_out_ns, all.v[all.n - max_count - 1].after_ns);
        memmove(all.v, all.v + all.n - max_count, max_count * sizeof *all.v);
        all.n = max_count;
    }
    all.from_ns = all.from_ns ? KAP_MAX(all.from_ns, left_out_ns + 1) : 0;
    return all;
}
