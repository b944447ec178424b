/* A one-time conversion of stored data. Releases up to 0.4.0 let @name in a tag notify that person, and had no key for
 * it. A catalog that such a release has used last gets the entry KAP_NOTIFYING_MENTIONS_ID
 * (config/definitions/overrides.h), so that these people are still notified. Every later release marks the catalog at
 * its first start. */
#ifndef KAP_SERVER_MENTIONS_CONVERSION_H
#define KAP_SERVER_MENTIONS_CONVERSION_H

#include "base/error.h"

/* Converts and marks the catalog, unless it has the mark. Call it before the catalog is loaded. A failure to store the
 * result is only logged, so that a server with a full disk still starts. */
enum kap_status kap_mentions_convert(const char *data_dir, const char *server_id, struct kap_error *err);

#endif
