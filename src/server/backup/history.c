/* Implements server/backup/history.h. It treats the backup like another member, with which records are exchanged in
 * pages (history/record_pages.h). */
#include "server/backup/history.h"

#include "base/daemon/shadow.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "history/history.h"
#include "storage/backup_history.h"

static const enum kap_record_kind saved_kinds[] = { KAP_RECORDS_CHANGES, KAP_RECORDS_DELIVERIES };
static const struct record_range all_times = { 0, INT64_MAX };

/* --- Saving --- */

struct page_source {
    struct kap_record_set sets[KAP_RECORD_KINDS];
    /* Counts the journals that were read. Each saved kind has two: that of the own records, and that of the copies. */
    size_t journal;
    struct kap_journal_position position;
};

static bool read_next_page(void *ctx, int *ret_kind, struct kap_buf *page)
{
    struct page_source *s = ctx;
    if (s->journal == 2 * KAP_COUNT(saved_kinds))
        return false;
    *ret_kind = (int)saved_kinds[s->journal / 2];
    const struct kap_record_set *set = &s->sets[*ret_kind];
    if (!set->own || record_page_read(set, s->journal % 2 == 0, all_times, &s->position, page)) {
        s->journal++;
        s->position = (struct kap_journal_position){ 0 };
    }
    return true;
}

enum kap_status kap_backup_add_history(const char *path, struct kap_history *history, struct kap_error *err)
{
    struct page_source source = { .journal = 0 };
    kap_history_get_record_sets(history, source.sets);
    const struct kap_record_set *changes = &source.sets[KAP_RECORDS_CHANGES];
    if (changes->own) {
        changes->write_pending(changes->ctx);
        (void)kap_journal_flush(changes->own, NULL);
    }
    return kap_backup_history_write(path, read_next_page, &source, err);
}

/* --- Restoring --- */

struct page_target {
    const struct kap_backup_restore_options *options;
    /* The server's history, or NULL until the first page. */
    struct kap_history *history;
    struct kap_record_set sets[KAP_RECORD_KINDS];
    /* The keys of the records that the history has. */
    struct record_keys keys[KAP_RECORD_KINDS];
};

/* The listener is never called, because no alert changes while this history is open. */
static void open_history(struct page_target *t)
{
    t->history = kap_history_new(t->options->config, &kap_clock_system, t->options->data_dir, t->options->server_id,
                                 &(struct kap_history_listener){ 0 });
    kap_history_get_record_sets(t->history, t->sets);
    for (size_t i = 0; i < KAP_COUNT(saved_kinds); i++)
        if (t->sets[saved_kinds[i]].own)
            record_make_digest(&t->sets[saved_kinds[i]], all_times, NULL, &t->keys[saved_kinds[i]]);
}

static void store_page(void *ctx, int kind, struct kap_str page)
{
    struct page_target *t = ctx;
    if (!t->history)
        open_history(t);
    if (kind >= 0 && kind < KAP_RECORD_KINDS && t->sets[kind].own)
        record_page_store(&t->sets[kind], page, &t->keys[kind]);
}

void kap_backup_restore_history(const char *path, const struct kap_backup_restore_options *r)
{
    struct page_target target = { .options = r };
    struct kap_error err;
    /* The history of a shadow must have only its own alerts, which are compared with those of production. */
    if (!kap_is_shadow() && kap_backup_history_read(path, store_page, &target, &err) != KAP_OK)
        kap_log(KAP_LOG_WARN, "store", "cannot restore the history of alerts", kap_kv_s("err", err.msg));
    kap_history_free(target.history);
    for (size_t i = 0; i < KAP_RECORD_KINDS; i++)
        record_keys_done(&target.keys[i]);
    kap_backup_history_drop(path);
}
