/* Implements the record format of journals and the repair of their files (storage/journal_file.h). A file that only
 * ends within a record is truncated. A file with damage elsewhere is rewritten with its intact records. */
#include "storage/journal_file.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "storage/damage.h"

/* The header of a record: the length of its body, its checksum and its time. */
struct head {
    uint32_t n, hash;
    int64_t time_ns;
};
_Static_assert(sizeof(struct head) == JOURNAL_HEAD_BYTES, "it is written as it stands in memory");

static uint32_t compute_checksum(int64_t time_ns, struct kap_str record)
{
    return (uint32_t)(kap_str_hash(record) ^ (uint64_t)time_ns);
}

void journal_file_add(struct kap_buf *out, int64_t time_ns, struct kap_str bytes)
{
    const struct head h = { (uint32_t)bytes.n, compute_checksum(time_ns, bytes), time_ns };
    kap_buf_addn(out, &h, sizeof h);
    kap_buf_add(out, bytes);
}

/* Returns the size and time of a record from its header alone. */
static struct kap_segment_record describe_record(const char *head)
{
    struct head h;
    memcpy(&h, head, sizeof h);
    return (struct kap_segment_record){ { head, sizeof h + h.n }, h.time_ns, 1, h.n > JOURNAL_RECORD_MAX };
}

static bool is_intact(struct kap_str record)
{
    struct head h;
    memcpy(&h, record.p, sizeof h);
    return h.hash == compute_checksum(h.time_ns, kap_strn(record.p + sizeof h, record.n - sizeof h));
}

const struct kap_segment_format kap_journal_format = {
    .suffix = ".journal",
    .first_line = "kapacitor journal 1\n",
    .record_head_bytes = JOURNAL_HEAD_BYTES,
    .describe = describe_record,
    .is_intact = is_intact,
};

/* --- Repair --- */

/* Replaces the file with one that has only its intact records, and scans it again. Returns false if the file is
 * unchanged. */
static bool rewrite_file(const struct kap_seglog *log, struct kap_segment *s, const char *path,
                         struct kap_segment_reader *r)
{
    KAP_AUTO_BUF struct kap_buf intact = { 0 };
    if (!kap_seglog_read(log, s, 0, r))
        return false;
    kap_buf_adds(&intact, kap_journal_format.first_line);
    for (struct kap_segment_record record; kap_segment_next(r, &record);)
        kap_buf_add(&intact, record.bytes);
    if (r->has_failed || kap_file_replace(path, kap_buf_str(&intact), NULL) != KAP_OK)
        return false;
    s->bytes = intact.n;
    s->nindex = 0;
    if (kap_seglog_read(log, s, 0, r))
        kap_seglog_scan(log, s, r);
    return true;
}

/* The state of a file after loading: intact or repaired, damaged and not repairable now, without any intact record, or
 * unreadable or of another version. */
enum load_result { IS_INTACT, STAYS_DAMAGED, HAS_NO_RECORDS, IS_UNUSABLE };

/* Scans one file, reports any damage, and tries to repair it. */
static enum load_result load_file(const struct kap_seglog *log, struct kap_segment *s, bool reports_end,
                                  struct kap_segment_reader *r)
{
    KAP_AUTO_FREE char *path = kap_segment_path(&kap_journal_format, log->folder, s->number, false);
    kap_make_private(path);
    if (!kap_seglog_read(log, s, 0, r))
        return IS_UNUSABLE;
    const bool has_valid_start = r->has_first_line || r->end == KAP_SEGMENT_IS_TORN;
    kap_seglog_scan(log, s, r);
    if (r->has_failed || r->end == KAP_SEGMENT_IS_FOREIGN)
        return IS_UNUSABLE;
    const bool is_intact_so_far = has_valid_start && r->skipped == 0;
    if (is_intact_so_far && r->end == KAP_SEGMENT_ENDS)
        return IS_INTACT;
    const bool is_unwritten = r->end == KAP_SEGMENT_IS_UNWRITTEN && s == &log->v[log->n - 1];
    if (!is_intact_so_far || (r->end != KAP_SEGMENT_IS_TORN && !is_unwritten))
        kap_damage_copy(path, "the records in %zu of its %zu bytes are lost, %zu records were kept",
                        (size_t)(r->skipped + s->bytes - r->at), (size_t)s->bytes, (size_t)s->items);
    else if (reports_end && !is_unwritten && !kap_may_be_interrupted(s->bytes))
        kap_damage_copy(path, "it ends early: %zu records were kept, later ones are lost", (size_t)s->items);
    if (s->items == 0)
        return HAS_NO_RECORDS;
    return (is_intact_so_far && kap_seglog_cut(log, s, r->at)) || rewrite_file(log, s, path, r) ? IS_INTACT
                                                                                                : STAYS_DAMAGED;
}

void journal_files_load(struct kap_seglog *log, bool reports_end)
{
    struct kap_segment_reader r = { 0 };
    bool are_all_intact = true;
    for (size_t i = 0; i < log->n;) {
        /* A power failure leaves the newest file empty if it comes before that file's first sync. */
        const bool is_unwritten = i == log->n - 1 && log->v[i].bytes == 0;
        const enum load_result found = is_unwritten ? HAS_NO_RECORDS : load_file(log, &log->v[i], reports_end, &r);
        are_all_intact = are_all_intact && found != STAYS_DAMAGED;
        if (found == HAS_NO_RECORDS)
            kap_seglog_drop(log, i);
        else if (found == IS_UNUSABLE)
            kap_seglog_forget(log, i);
        else
            i++;
    }
    kap_segment_close(&r);
    if (are_all_intact)
        kap_seglog_continue(log);
}
