/* Determines whether a site comes from a release before 0.4.0, whose notifications had the classic texts of Kapacitor
 * 1.5.7. Mail rules and ticket systems may depend on those texts, so such a site keeps them unless [alert]
 * default-texts says otherwise. The result is an entry of the catalog (KAP_CLASSIC_TEXTS_ID), which therefore reaches
 * all present and later members, and backups. The import of Kapacitor's data (import/import.h) writes the same
 * entry. A site that comes from 0.4.0 keeps the texts of that release by the entry KAP_SINGLE_REPORT_ID. */
#ifndef KAP_SERVER_SITE_ORIGIN_H
#define KAP_SERVER_SITE_ORIGIN_H

#include "base/error.h"

struct kap_history; /* Defined in history/history.h. */

/* Examines the data directory and the history, and stores the result. It does nothing if the catalog was examined
 * before. Call it at the start, before the catalog is loaded and before any checkpoint is written. A failure to store
 * the result is only logged, so that a server with a full disk still starts. */
enum kap_status kap_site_origin_examine(const char *data_dir, const char *server_id, struct kap_history *history,
                                        struct kap_error *err);

#endif
