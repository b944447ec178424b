/* Implements site_origin.h. Releases up to 0.4.0 do not record their version in the catalog, and 0.3.0 and 0.4.0 have
 * the same schema. So a catalog with definitions counts as older than 0.4.0 unless the data directory has something
 * that only 0.4.0 or a later release writes. */
#include "server/site_origin.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "config/definitions/overrides.h"
#include "history/history.h"
#include "protocol/catalog/catalog.h"
#include "protocol/catalog/hlc.h"
#include "storage/catalog_db.h"

#include <dirent.h>
#include <jansson.h>
#include <stdio.h>

/* Returns whether the header of a checkpoint (tasks/checkpoints/checkpoint.h) names 0.4.0 or a later release as its
 * writer. */
static bool is_recent_checkpoint(const char *path)
{
    json_auto_t *header = json_load_file(path, JSON_DISABLE_EOF_CHECK, NULL);
    const char *version = json_string_value(json_object_get(header, "version"));
    return version && strverscmp(version, "0.4") >= 0;
}

static bool has_recent_checkpoint(const char *folder)
{
    DIR *dir = opendir(folder);
    bool is_found = false;
    if (!dir)
        return false;
    for (const struct dirent *entry; !is_found && (entry = readdir(dir));) {
        const char *suffix = strrchr(entry->d_name, '.');
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, entry->d_name);
        is_found = suffix && strcmp(suffix, ".checkpoint") == 0 && is_recent_checkpoint(path);
    }
    (void)closedir(dir);
    return is_found;
}

/* Sets the bool at `ctx` and stops at the log line about a new leader, which the history has kept since 0.4.0. */
static bool find_recent_note(void *ctx, const struct kap_history_note *note)
{
    bool *is_found = ctx;
    *is_found = kap_str_is(note->text, "this member delivers the cluster's alerts");
    return !*is_found;
}

/* Returns whether 0.4.0 or a later release has left traces in the data directory. Checkpoints alone do not show that,
 * because a single server has none until a task gets data. */
static bool has_recent_files(const char *data_dir, struct kap_history *history)
{
    KAP_AUTO_FREE char *checkpoints = kap_asprintf("%s/checkpoints", data_dir);
    bool is_found = has_recent_checkpoint(data_dir) || has_recent_checkpoint(checkpoints);
    if (!is_found)
        kap_history_read_notes(history, find_recent_note, &is_found);
    return is_found;
}

/* Returns whether the definition is of a kind, or has a field, that came with 0.4.0. */
static bool is_recent_definition(const struct kap_catalog_row *row)
{
    if (row->kind != KAP_CATALOG_TASK)
        return row->kind >= KAP_CATALOG_INHIBITION;
    json_auto_t *task = json_loadb(row->blob.p, row->blob.n, 0, NULL);
    return json_object_get(task, "file") || json_object_get(task, "spread");
}

/* What the rows of the catalog show. */
struct catalog_scan {
    bool has_definitions, has_recent_definition;
    /* Gives a new entry a stamp that is later than all in the catalog. */
    struct kap_hlc clock;
};

static void note_row(void *ctx, const struct kap_catalog_row *row)
{
    struct catalog_scan *scan = ctx;
    scan->clock.last = KAP_MAX(scan->clock.last, row->stamp);
    if (row->deleted || row->kind == KAP_CATALOG_MEMBER || row->kind == KAP_CATALOG_KEYRING)
        return;
    scan->has_definitions = true;
    scan->has_recent_definition = scan->has_recent_definition || is_recent_definition(row);
}

static enum kap_status examine_catalog(struct kap_catalog_db *db, const char *data_dir, const char *server_id,
                                       struct kap_history *history, struct kap_error *err)
{
    struct catalog_scan scan = { 0 };
    uint64_t watermark;
    KAP_TRY(kap_catalog_db_load(db, note_row, &scan, &watermark, err));
    if (scan.has_definitions) {
        const bool is_classic = !scan.has_recent_definition && !has_recent_files(data_dir, history);
        scan.clock.last = KAP_MAX(scan.clock.last, watermark);
        const struct kap_catalog_row row = { .kind = KAP_CATALOG_CONFIG,
                                             .id = kap_str(is_classic ? KAP_CLASSIC_TEXTS_ID : KAP_SINGLE_REPORT_ID),
                                             .blob = kap_str(is_classic ? KAP_CLASSIC_TEXTS_JSON
                                                                        : KAP_SINGLE_REPORT_JSON),
                                             .origin = kap_str(server_id),
                                             .stamp = kap_hlc_now(&scan.clock, kap_clock_wall(&kap_clock_system)) };
        kap_catalog_db_put(db, &row, NULL, NULL, 0);
        kap_log(KAP_LOG_INFO, "store", "the definitions come from an earlier release, whose texts stay the default",
                kap_kv_s("default-texts", is_classic ? "classic" : "single-report"));
    }
    kap_catalog_db_set_origin_known(db);
    struct kap_error why;
    if (kap_catalog_db_flush(db, &why) != KAP_OK)
        kap_log(KAP_LOG_WARN, "store", "cannot store the default of [alert] default-texts: set that key",
                kap_kv_s("err", why.msg));
    return KAP_OK;
}

enum kap_status kap_site_origin_examine(const char *data_dir, const char *server_id, struct kap_history *history,
                                        struct kap_error *err)
{
    struct kap_catalog_db *db;
    KAP_TRY(kap_catalog_db_open(data_dir, &db, err));
    const enum kap_status st = kap_catalog_db_is_origin_known(db)
                                   ? KAP_OK
                                   : examine_catalog(db, data_dir, server_id, history, err);
    kap_catalog_db_close(db);
    return st;
}
