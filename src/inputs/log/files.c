/* Writes the segment files of the input log, and checks and repairs them at the start; files.h describes the interface.
 * Callbacks of the segmented log build the summary of a segment while it is written, and append it when the segment is
 * sealed. */
#include "inputs/log/files.h"

#include "base/memory/mem.h"
#include "storage/damage.h"

/* A start checks every entry in this many of the newest bytes. Of older segments it reads only the summaries. */
#define CHECKED_BYTES (64u << 20)
/* The largest nominal size of a segment. */
#define SEGMENT_BYTES (32u << 20)
enum { MIN_SEGMENTS = 32 }; /* The limits of size and age are divided among at least this many segments. */

/* --- Writing --- */

/* Callback for each entry that has been written. The first entry of a segment resets the summary. */
static void add_to_summary(void *files, uint64_t offset, struct kap_str record)
{
    struct kap_log_files *f = files;
    const struct kap_entry e = kap_entry_at(record.p);
    if (e.kind == KAP_ENTRY_BEGIN)
        kap_log_summary_done(&f->summary);
    kap_log_summary_add(&f->summary, offset, &e);
    f->last_index = e.index;
}

/* Callback that appends the summary to a segment that is being sealed. */
static void put_summary(void *files, struct kap_buf *end)
{
    kap_log_summary_put(&((struct kap_log_files *)files)->summary, end);
}

enum kap_status kap_log_files_write(struct kap_log_files *f, struct kap_error *err)
{
    for (size_t at = 0; at < f->log.writing.n;)
        at += kap_entry_finish(f->log.writing.p + at);
    const enum kap_status st = kap_seglog_write(&f->log, err);
    if (st != KAP_OK)
        kap_seglog_end_segment(&f->log);
    kap_buf_reset(&f->log.writing);
    return st;
}

/* --- Checking at the start --- */

/* Loads the summary of segment `i` into `f->summary`. If the segment has no stored summary, or with `checks_entries`,
 * the summary is built from the entries. An open or damaged segment is cut after its last intact entry. Returns false
 * if the segment was removed from the list because it is unreadable, foreign or empty. */
static bool load_segment(struct kap_log_files *f, size_t i, bool checks_entries, struct kap_segment_reader *r)
{
    struct kap_segment *s = &f->log.v[i];
    kap_log_summary_done(&f->summary);
    if (!kap_seglog_read(&f->log, s, 0, r) || r->end == KAP_SEGMENT_IS_FOREIGN) {
        kap_seglog_forget(&f->log, i);
        return false;
    }
    const bool has_summary = r->is_sealed && kap_log_summary_read(r, &f->summary);
    if (has_summary && !checks_entries)
        return true;
    kap_log_summary_done(&f->summary);
    const uint64_t end = kap_log_summary_scan(r, &f->summary);
    if (has_summary && r->end == KAP_SEGMENT_CONTINUES)
        return true;
    KAP_AUTO_FREE char *path = kap_segment_path(&kap_log_format, f->log.folder, s->number, r->is_sealed);
    if (r->is_sealed || r->has_failed || r->end == KAP_SEGMENT_IS_DAMAGED) {
        kap_damage_copy(path, "the points after byte %llu of its %llu are lost", (unsigned long long)end,
                        (unsigned long long)s->bytes);
        f->complete_after_ns = INT64_MAX;
    }
    if (f->summary.last_index)
        (void)kap_seglog_cut(&f->log, s, end);
    else
        kap_seglog_drop(&f->log, i);
    return f->summary.last_index != 0;
}

/* Checks all segments, the newest first, and sets the fields of `f` that describe what the previous process has
 * left. */
static void load_segments(struct kap_log_files *f)
{
    struct kap_segment_reader r = { 0 };
    uint64_t bytes = 0;
    for (size_t i = f->log.n; i-- > 0;) {
        if (!load_segment(f, i, bytes < CHECKED_BYTES, &r))
            continue;
        bytes += f->log.v[i].bytes;
        f->log.v[i].oldest_ns = f->summary.first_ns;
        f->log.v[i].newest_ns = f->summary.last_ns;
        f->last_index = KAP_MAX(f->last_index, f->summary.last_index);
        f->last_ns = KAP_MAX(f->last_ns, f->summary.last_ns);
        if (!f->complete_after_ns)
            f->complete_after_ns = f->summary.complete_after_ns ? f->summary.complete_after_ns : INT64_MAX;
        if (!f->has_bookmarks)
            kap_buf_add(&f->bookmarks, kap_buf_str(&f->summary.bookmarks));
        f->has_bookmarks |= f->summary.has_bookmarks;
        if (!f->tick_ns) {
            f->tick_ns = f->summary.tick_ns;
            kap_buf_add(&f->unfinished_queries, kap_buf_str(&f->summary.unfinished_queries));
        }
    }
    kap_segment_close(&r);
}

enum kap_status kap_log_files_open(const char *folder, uint64_t most_bytes, int64_t age_ns, struct kap_log_files *ret,
                                   struct kap_error *err)
{
    const struct kap_seglog_options opts = {
        .format = &kap_log_format,
        .max_bytes = most_bytes,
        .segment_bytes = KAP_MIN(most_bytes / MIN_SEGMENTS, (uint64_t)SEGMENT_BYTES),
        .span_ns = age_ns / MIN_SEGMENTS,
        .reserves_disk_space = true, /* Definitions and alerts need the disk more than this log does. */
        .on_written = add_to_summary,
        .write_trailer = put_summary,
        .ctx = ret,
    };
    *ret = (struct kap_log_files){ 0 };
    kap_seglog_init(&ret->log, folder, &opts);
    KAP_TRY(kap_seglog_make_folder(&ret->log, err));
    if (kap_seglog_list(&ret->log, NULL) == KAP_OK)
        load_segments(ret);
    return KAP_OK;
}

void kap_log_files_close(struct kap_log_files *f)
{
    kap_seglog_done(&f->log);
    kap_buf_done(&f->unfinished_queries);
    kap_buf_done(&f->bookmarks);
    kap_log_summary_done(&f->summary);
}
