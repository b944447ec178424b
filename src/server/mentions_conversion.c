/* Implements mentions_conversion.h, a one-time conversion of stored data. */
#include "server/mentions_conversion.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "config/definitions/overrides.h"
#include "protocol/catalog/catalog.h"
#include "protocol/catalog/hlc.h"
#include "storage/catalog_db.h"

#define MARK "origin-known"

/* The facts that the rows of the catalog show. */
struct catalog_scan {
    bool has_definitions;
    uint64_t latest_stamp;
};

static void note_row(void *ctx, const struct kap_catalog_row *row)
{
    struct catalog_scan *scan = ctx;
    scan->latest_stamp = KAP_MAX(scan->latest_stamp, row->stamp);
    scan->has_definitions |= !row->deleted && row->kind != KAP_CATALOG_MEMBER && row->kind != KAP_CATALOG_KEYRING;
}

static enum kap_status convert_catalog(struct kap_catalog_db *db, const char *server_id, struct kap_error *err)
{
    struct catalog_scan scan = { 0 };
    uint64_t watermark;
    KAP_TRY(kap_catalog_db_load(db, note_row, &scan, &watermark, err));
    if (scan.has_definitions) {
        struct kap_hlc clock = { .last = KAP_MAX(scan.latest_stamp, watermark) };
        const struct kap_catalog_row row = { .kind = KAP_CATALOG_CONFIG,
                                             .id = KAP_STR(KAP_NOTIFYING_MENTIONS_ID),
                                             .blob = KAP_STR(KAP_NOTIFYING_MENTIONS_JSON),
                                             .origin = kap_str(server_id),
                                             .stamp = kap_hlc_now(&clock, kap_clock_wall(&kap_clock_system)) };
        kap_catalog_db_put(db, &row, NULL, NULL, 0);
        kap_log(
            KAP_LOG_WARN, "store",
            "the definitions come from release 0.4.0 or older: mentions in data still notify, but the default texts "
            "change; if mail filters need \"ID is CRITICAL\", set [alert] default-texts = \"classic\"");
    }
    kap_catalog_db_set_mark(db, MARK);
    struct kap_error why;
    if (kap_catalog_db_flush(db, &why) != KAP_OK)
        kap_log(KAP_LOG_WARN, "store", "cannot store the default of [alert] mentions-in-data: set that key",
                kap_kv_s("err", why.msg));
    return KAP_OK;
}

enum kap_status kap_mentions_convert(const char *data_dir, const char *server_id, struct kap_error *err)
{
    struct kap_catalog_db *db;
    KAP_TRY(kap_catalog_db_open(data_dir, &db, err));
    const enum kap_status st = kap_catalog_db_has_mark(db, MARK) ? KAP_OK : convert_catalog(db, server_id, err);
    kap_catalog_db_close(db);
    return st;
}
