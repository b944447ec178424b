/* A one-time conversion of stored data. Up to release 0.7.0, and in InfluxData's Kapacitor, a site without
 * [http] auth-enabled = true accepted data from everybody. Its senders have no credentials, so its catalog gets the
 * user `anonymous`, who may write points and post alerts. Every later release marks the catalog at its first start. */
#ifndef KAP_SERVER_OPEN_SITE_CONVERSION_H
#define KAP_SERVER_OPEN_SITE_CONVERSION_H

#include "config/config.h"

/* Converts and marks the catalog, unless it has the mark. Call it after an import, and before the catalog is loaded.
 * Sets `*ret_is_unstored` if the result cannot be stored, as on a full disk. The next start then tries again. */
enum kap_status kap_open_site_convert(const struct kap_config *config, const char *data_dir, const char *server_id,
                                      bool *ret_is_unstored, struct kap_error *err);

#endif
