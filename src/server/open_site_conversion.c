/* Implements open_site_conversion.h. */
#include "server/open_site_conversion.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "config/definitions/users.h"
#include "protocol/catalog/catalog.h"
#include "protocol/catalog/hlc.h"
#include "storage/catalog_db.h"

#define MARK "access-known"

/* The facts that the rows of the catalog show. */
struct catalog_scan {
    bool has_definitions;
    /* A member that was upgraded earlier has created `anonymous`, which an admin may have deleted since. */
    bool has_anonymous;
    uint64_t latest_stamp;
};

static void note_row(void *ctx, const struct kap_catalog_row *row)
{
    struct catalog_scan *scan = ctx;
    scan->latest_stamp = KAP_MAX(scan->latest_stamp, row->stamp);
    scan->has_definitions |= !row->deleted && row->kind != KAP_CATALOG_MEMBER && row->kind != KAP_CATALOG_KEYRING;
    scan->has_anonymous |= row->kind == KAP_CATALOG_USER && kap_str_is(row->id, KAP_ANONYMOUS);
}

static bool has_required_logins(const struct kap_config *config)
{
    const struct kap_config_http *http = kap_config_section(config, "http");
    return http->auth_enabled && kap_config_has_key(config, "http", "auth-enabled");
}

static void add_anonymous(struct kap_catalog_db *db, const char *server_id, uint64_t latest_stamp)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    struct kap_hlc clock = { .last = latest_stamp };
    kap_users_encode_anonymous(KAP_PERMIT_SEND, &json);
    const struct kap_catalog_row row = { .kind = KAP_CATALOG_USER,
                                         .id = KAP_STR(KAP_ANONYMOUS),
                                         .blob = kap_buf_str(&json),
                                         .origin = kap_str(server_id),
                                         .stamp = kap_hlc_now(&clock, kap_clock_wall(&kap_clock_system)) };
    kap_catalog_db_put(db, &row, NULL, NULL, 0);
    kap_log(KAP_LOG_WARN, "store",
            "this site had no logins: everybody may still write points and post alerts, as the user anonymous; for "
            "anything else from other machines, run here: sudo kapacitor user add NAME -type admin");
}

static enum kap_status convert_catalog(struct kap_catalog_db *db, const struct kap_config *config,
                                       const char *server_id, bool *ret_is_unstored, struct kap_error *err)
{
    struct catalog_scan scan = { 0 };
    uint64_t watermark;
    KAP_TRY(kap_catalog_db_load(db, note_row, &scan, &watermark, err));
    const bool was_open = scan.has_definitions && !scan.has_anonymous && !has_required_logins(config);
    if (was_open)
        add_anonymous(db, server_id, KAP_MAX(scan.latest_stamp, watermark));
    kap_catalog_db_set_mark(db, MARK);
    *ret_is_unstored = kap_catalog_db_flush(db, NULL) != KAP_OK && was_open;
    return KAP_OK;
}

enum kap_status kap_open_site_convert(const struct kap_config *config, const char *data_dir, const char *server_id,
                                      bool *ret_is_unstored, struct kap_error *err)
{
    struct kap_catalog_db *db;
    KAP_TRY(kap_catalog_db_open(data_dir, &db, err));
    const enum kap_status st = kap_catalog_db_has_mark(db, MARK)
                                   ? KAP_OK
                                   : convert_catalog(db, config, server_id, ret_is_unstored, err);
    kap_catalog_db_close(db);
    return st;
}
