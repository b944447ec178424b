/* Encodes and decodes the entries of the input log and the summaries of its segments. entries.h describes the format,
 * and base/data/logged.h that of the points. Each entry with points, and each summary, lists its measurements with
 * their time ranges (*spans*), so readers can skip what they do not need. */
#include "inputs/log/entries.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "inputs/log/bookmarks.h"

#include <isa-l/crc.h>
#include <limits.h>

/* --- Entries --- */

/* The head of an entry as it is stored. `n` is the size of the body. */
struct __attribute__((packed)) head {
    uint32_t checksum, n;
    uint64_t index, term;
    int64_t time_ns;
    uint8_t kind;
};
_Static_assert(sizeof(struct head) == KAP_ENTRY_HEAD_BYTES && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "it is written as it stands in memory");

/* Returns the CRC-32C of an entry without its checksum field. */
static uint32_t compute_checksum(struct kap_str entry)
{
    const size_t own = sizeof(uint32_t);
    return ~crc32_iscsi((unsigned char *)(uintptr_t)entry.p + own, (int)(entry.n - own), UINT32_MAX);
}

/* Callback of the segment format: returns the extent and time of the entry that begins with `head`. */
static struct kap_segment_record describe_entry(const char *head)
{
    struct head h;
    memcpy(&h, head, sizeof h);
    return (
        struct kap_segment_record){ { head, sizeof h + h.n }, h.time_ns, .begins_segment = h.kind == KAP_ENTRY_BEGIN };
}

static bool is_intact(struct kap_str entry)
{
    return entry.n <= INT_MAX && kap_le32_at(entry.p) == compute_checksum(entry);
}

const struct kap_segment_format kap_log_format = {
    .suffix = ".open",
    .sealed_suffix = ".log",
    .first_line = KAP_LOG_FIRST_LINE,
    .reads_earlier_versions = true,
    .is_ordered = true,
    .record_head_bytes = KAP_ENTRY_HEAD_BYTES,
    .describe = describe_entry,
    .is_intact = is_intact,
};

void kap_entry_put_head(struct kap_buf *out, const struct kap_entry *e)
{
    const struct head h = { 0, (uint32_t)e->body.n, e->index, e->term, e->time_ns, e->kind };
    kap_buf_addn(out, &h, sizeof h);
}

size_t kap_entry_finish(char *at)
{
    const struct kap_str entry = describe_entry(at).bytes;
    const uint32_t checksum = compute_checksum(entry);
    memcpy(at, &checksum, sizeof checksum);
    return entry.n;
}

struct kap_entry kap_entry_at(const char *at)
{
    struct head h;
    memcpy(&h, at, sizeof h);
    return (struct kap_entry){ h.index, h.term, h.time_ns, h.kind, kap_strn(at + sizeof h, h.n) };
}

bool kap_entry_next(struct kap_segment_reader *from, struct kap_entry *ret)
{
    struct kap_segment_record r;
    if (!kap_segment_next(from, &r))
        return false;
    *ret = kap_entry_at(r.bytes.p);
    return true;
}

/* --- Summaries --- */

/* Merges a span that was read from `in` into the summary. A measurement number of `family_limit` or more counts as
 * damage. Callers pass a size or offset of the segment for it, because naming a measurement takes at least one byte. */
static void add_span(struct kap_log_summary *s, struct kap_logged_span span, struct kap_reader *in,
                     uint64_t family_limit)
{
    if (span.family >= family_limit)
        kap_reader_fail(in, "family");
    if (in->bad)
        return;
    KAP_GROW(s->spans, s->spans_cap, (size_t)span.family + 1);
    for (; s->nspans <= span.family; s->nspans++)
        s->spans[s->nspans] = (struct kap_logged_span){ .family = (uint32_t)s->nspans };
    struct kap_logged_span *all = &s->spans[span.family];
    all->oldest_ns = all->points ? KAP_MIN(all->oldest_ns, span.oldest_ns) : span.oldest_ns;
    all->newest_ns = all->points ? KAP_MAX(all->newest_ns, span.newest_ns) : span.newest_ns;
    all->points += span.points;
}

/* Merges all spans of a block of points into the summary. */
static void add_spans(struct kap_log_summary *s, struct kap_reader *block, uint64_t family_limit)
{
    struct kap_logged_spans spans = kap_logged_begin_spans(block);
    for (struct kap_logged_span span; kap_logged_next_span(&spans, &span);)
        add_span(s, span, block, family_limit);
}

/* Records the file offset of a KAP_ENTRY_NAMES. */
static void add_names_offset(struct kap_log_summary *s, uint64_t at)
{
    KAP_GROW(s->names, s->names_cap, s->nnames + 1);
    s->names[s->nnames++] = at;
}

/* Stores the body of a KAP_ENTRY_TICK in the summary. */
static void set_tick(struct kap_log_summary *s, struct kap_reader *in)
{
    s->tick_ns = kap_get_i64(in, "time");
    kap_buf_reset(&s->unfinished_queries);
    kap_buf_add(&s->unfinished_queries, in->in);
}

/* Updates the summary's bookmarks with an entry. A KAP_ENTRY_NEXT_BOOKMARK takes effect only if points follow directly,
 * so a bookmark whose points were lost in a crash is ignored. */
static void follow_bookmarks(struct kap_log_summary *s, const struct kap_entry *e)
{
    if (s->next_bookmark.n && kap_entry_has_points(e))
        s->has_bookmarks |= kap_bookmarks_set(&s->bookmarks, kap_buf_str(&s->next_bookmark));
    kap_buf_reset(&s->next_bookmark);
    if (e->kind == KAP_ENTRY_NEXT_BOOKMARK) {
        kap_buf_add(&s->next_bookmark, e->body);
    } else if (e->kind == KAP_ENTRY_BOOKMARKS) {
        kap_buf_reset(&s->bookmarks);
        kap_buf_add(&s->bookmarks, e->body);
        s->has_bookmarks = true;
    }
}

void kap_log_summary_add(struct kap_log_summary *s, uint64_t at, const struct kap_entry *e)
{
    follow_bookmarks(s, e);
    s->last_index = e->index;
    s->first_ns = s->first_ns ? s->first_ns : e->time_ns;
    s->last_ns = KAP_MAX(s->last_ns, e->time_ns);
    if (e->kind == KAP_ENTRY_STOP)
        s->stop_ns = e->time_ns;
    else if (e->kind == KAP_ENTRY_TICK)
        set_tick(s, &(struct kap_reader){ .in = e->body });
    else if (e->kind == KAP_ENTRY_COMPLETE_AFTER)
        s->complete_after_ns = kap_get_i64(&(struct kap_reader){ .in = e->body }, "position");
    else if (e->kind == KAP_ENTRY_NAMES)
        add_names_offset(s, at);
    else if (kap_entry_has_points(e))
        add_spans(s, &(struct kap_reader){ .in = e->body }, at);
}

void kap_log_summary_put(const struct kap_log_summary *s, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    kap_add_u64(&body, s->last_index);
    kap_add_u64(&body, (uint64_t)s->first_ns);
    kap_add_u64(&body, (uint64_t)s->last_ns);
    kap_add_u64(&body, (uint64_t)s->stop_ns);
    kap_add_u64(&body, (uint64_t)s->tick_ns);
    kap_add_u64(&body, s->nspans);
    for (size_t i = 0; i < s->nspans; i++)
        kap_logged_put_span(&body, &s->spans[i]);
    kap_add_u64(&body, s->nnames);
    for (size_t i = 0; i < s->nnames; i++)
        kap_add_u64(&body, s->names[i] - (i ? s->names[i - 1] : 0));
    kap_buf_add(&body, kap_buf_str(&s->unfinished_queries));
    kap_add_le32(&body, (uint32_t)(body.n + sizeof(uint32_t)));
    const size_t at = out->n;
    kap_entry_put_head(out, &(struct kap_entry){ .kind = KAP_ENTRY_SUMMARY, .body.n = body.n });
    kap_buf_add(out, kap_buf_str(&body));
    (void)kap_entry_finish(out->p + at);
}

/* Sets `*ret` to the body of the stored summary without its trailing size, and rewinds to the first entry. Returns
 * false if there is no intact summary. */
static bool find_summary(struct kap_segment_reader *from, struct kap_str *ret)
{
    struct kap_entry e;
    const struct kap_str size = kap_segment_bytes(from, from->bytes - sizeof(uint32_t), sizeof(uint32_t));
    if (size.n < sizeof(uint32_t))
        return false;
    const uint32_t n = kap_le32_at(size.p);
    kap_segment_seek(from, from->bytes - n - KAP_ENTRY_HEAD_BYTES);
    const bool has = n >= size.n && kap_entry_next(from, &e) && e.kind == KAP_ENTRY_SUMMARY && e.body.n == n;
    if (has)
        *ret = kap_strn(e.body.p, n - size.n);
    kap_segment_seek(from, KAP_LOG_FIRST_LINE_BYTES);
    return has;
}

bool kap_log_summary_read(struct kap_segment_reader *from, struct kap_log_summary *ret)
{
    struct kap_reader in = { 0 };
    uint64_t at = 0;
    if (!find_summary(from, &in.in))
        return false;
    ret->last_index = kap_get_u64(&in, "index");
    ret->first_ns = (int64_t)kap_get_u64(&in, "time");
    ret->last_ns = (int64_t)kap_get_u64(&in, "time");
    ret->stop_ns = (int64_t)kap_get_u64(&in, "time");
    ret->tick_ns = (int64_t)kap_get_u64(&in, "time");
    for (size_t n = kap_get_count(&in, "spans"); n > 0; n--)
        add_span(ret, kap_logged_get_span(&in), &in, from->bytes);
    for (size_t n = kap_get_count(&in, "names"); n > 0; n--)
        add_names_offset(ret, at += kap_get_u64(&in, "names"));
    kap_buf_add(&ret->unfinished_queries, in.in);
    if (in.bad)
        kap_log_summary_done(ret);
    return !in.bad;
}

uint64_t kap_log_summary_scan(struct kap_segment_reader *from, struct kap_log_summary *ret)
{
    struct kap_entry e;
    uint64_t at = from->at;
    for (; kap_entry_next(from, &e) && e.kind != KAP_ENTRY_SUMMARY; at = from->at)
        kap_log_summary_add(ret, at, &e);
    return at;
}

void kap_log_summary_done(struct kap_log_summary *s)
{
    kap_free(s->spans);
    kap_free(s->names);
    kap_buf_done(&s->unfinished_queries);
    kap_buf_done(&s->bookmarks);
    kap_buf_done(&s->next_bookmark);
    *s = (struct kap_log_summary){ 0 };
}
