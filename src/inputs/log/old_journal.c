/* Reads and deletes the input journal of version 0.2.0, which the input log converts at the start. old_journal.h
 * describes its format. */
#include "inputs/log/old_journal.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "base/data/packed.h"
#include "inputs/log/own_series.h"
#include "storage/journal.h"
#include "storage/journal_file.h"

/* The state of kap_old_journal_read(), for read_record(). */
struct reading {
    struct kap_own_series series;
    struct kap_line_parser *parser;
    struct kap_line_batch batch;
    void (*fn)(void *ctx, int64_t time_ns, const struct kap_line_batch *points);
    void *ctx;
};

/* Returns the number of the journal's files, and deletes them if `should_remove` is set. */
static size_t count_or_remove_files(const char *folder, bool should_remove)
{
    size_t n;
    KAP_AUTO_FREE uint64_t *numbers = kap_segment_list(&kap_journal_format, folder, &n);
    for (size_t i = 0; should_remove && i < n; i++)
        kap_segment_remove(&kap_journal_format, folder, numbers[i]);
    return n;
}

/* Decodes one record, and passes its points to the callback. A record whose database or retention policy cannot be read
 * is skipped. */
static bool read_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct reading *r = ctx;
    struct kap_reader in = { .in = record };
    const struct kap_str db = kap_get_bytes(&in, "database"), rp = kap_get_bytes(&in, "retention policy");
    if (in.bad)
        return true;
    (void)kap_packed_parse(r->parser, r->series.cache, kap_own_series_source(&r->series, db, rp), in.in,
                           &(struct kap_line_options){ .unit_ns = 1 }, &r->batch, NULL);
    r->fn(r->ctx, time_ns, &r->batch);
    return true;
}

bool kap_old_journal_read(const char *folder, int64_t after_ns,
                          void (*fn)(void *ctx, int64_t time_ns, const struct kap_line_batch *points), void *ctx)
{
    const struct kap_journal_options options = { .folder = folder, .max_bytes = UINT64_MAX };
    struct kap_journal *journal;
    struct kap_error ignored; /* After an error the files stay for the next start. */
    if (count_or_remove_files(folder, false) == 0 || kap_journal_open(&options, &journal, &ignored) != KAP_OK)
        return false;
    struct reading r = { .parser = kap_line_parser_new(), .fn = fn, .ctx = ctx };
    kap_own_series_init(&r.series);
    (void)kap_journal_read_after(journal, &(struct kap_journal_position){ 0 }, after_ns + 1, INT64_MAX, read_record,
                                 &r);
    kap_line_batch_done(&r.batch);
    kap_line_parser_free(r.parser);
    kap_own_series_done(&r.series);
    kap_journal_close(journal);
    return true;
}

void kap_old_journal_remove(const char *folder)
{
    (void)count_or_remove_files(folder, true);
}
