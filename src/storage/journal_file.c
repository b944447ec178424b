#include "storage/journal_file.h"

#include "base/files.h"
#include "base/mem.h"
#include "storage/damage.h"

struct head {
    uint32_t n, hash;
    int64_t time_ns;
};
_Static_assert(sizeof(struct head) == JOURNAL_HEAD_BYTES, "it is written as it stands in memory");

static uint32_t hash_of(int64_t time_ns, struct kap_str record)
{
    return (uint32_t)(kap_str_hash(record) ^ (uint64_t)time_ns);
}

void journal_file_add(struct kap_buf *out, int64_t time_ns, struct kap_str bytes)
{
    const struct head h = { (uint32_t)bytes.n, hash_of(time_ns, bytes), time_ns };
    kap_buf_addn(out, &h, sizeof h);
    kap_buf_add(out, bytes);
}

static struct kap_segment_record describe(const char *head)
{
    struct head h;
    memcpy(&h, head, sizeof h);
    return (struct kap_segment_record){ { head, sizeof h + h.n }, h.time_ns, 1, h.n > JOURNAL_RECORD_MAX };
}

static bool is_intact(struct kap_str record)
{
    struct head h;
    memcpy(&h, record.p, sizeof h);
    return h.hash == hash_of(h.time_ns, kap_strn(record.p + sizeof h, record.n - sizeof h));
}

const struct kap_segment_format kap_journal_format = {
    .suffix = ".journal",
    .first_line = "kapacitor journal 1\n",
    .record_head_bytes = JOURNAL_HEAD_BYTES,
    .describe = describe,
    .is_intact = is_intact,
};

/* --- repair --- */

/* Replaces the file by its intact records. */
static bool rewrite(const struct kap_seglog *log, struct kap_segment *s, const char *path, struct kap_segment_reader *r)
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
    s->nmarks = 0;
    if (kap_seglog_read(log, s, 0, r))
        kap_seglog_scan(log, s, r);
    return true;
}

enum finding { IS_WHOLE, STAYS_DAMAGED, HAS_NO_RECORDS, IS_NOT_OURS };

static enum finding load(const struct kap_seglog *log, struct kap_segment *s, bool reports_end,
                         struct kap_segment_reader *r)
{
    KAP_AUTO_FREE char *path = kap_segment_path(&kap_journal_format, log->folder, s->number, false);
    kap_make_private(path);
    if (!kap_seglog_read(log, s, 0, r))
        return IS_NOT_OURS;
    const bool begins_well = r->has_first_line || r->end == KAP_SEGMENT_IS_TORN;
    kap_seglog_scan(log, s, r);
    if (r->has_failed || r->end == KAP_SEGMENT_IS_FOREIGN)
        return IS_NOT_OURS;
    const bool is_whole_so_far = begins_well && r->skipped == 0;
    if (is_whole_so_far && r->end == KAP_SEGMENT_ENDS)
        return IS_WHOLE;
    if (!is_whole_so_far || r->end != KAP_SEGMENT_IS_TORN)
        kap_damage_copy(path, "the records in %zu of its %zu bytes are lost, %zu records were kept",
                        (size_t)(r->skipped + s->bytes - r->at), (size_t)s->bytes, (size_t)s->items);
    else if (reports_end && !kap_may_be_interrupted(s->bytes))
        kap_damage_copy(path, "it ends early: %zu records were kept, later ones are lost", (size_t)s->items);
    if (s->items == 0)
        return HAS_NO_RECORDS;
    return (is_whole_so_far && kap_seglog_cut(log, s, r->at)) || rewrite(log, s, path, r) ? IS_WHOLE : STAYS_DAMAGED;
}

void journal_files_load(struct kap_seglog *log, bool reports_end)
{
    struct kap_segment_reader r = { 0 };
    bool are_whole = true;
    for (size_t i = 0; i < log->n;) {
        const enum finding found = load(log, &log->v[i], reports_end, &r);
        are_whole = are_whole && found != STAYS_DAMAGED;
        if (found == HAS_NO_RECORDS)
            kap_seglog_drop(log, i);
        else if (found == IS_NOT_OURS)
            kap_seglog_forget(log, i);
        else
            i++;
    }
    kap_segment_close(&r);
    if (are_whole)
        kap_seglog_continue(log);
}
