/* Finds mistakes in the names of time zones that people have typed, such as "europe/berlin" or "EST". The readers of
 * definitions and the client use it, so that all of them give the same correction. It also translates the names
 * that Windows uses. Thread-safe. */
#ifndef KAP_BASE_ZONE_NAMES_H
#define KAP_BASE_ZONE_NAMES_H

#include "base/containers/buf.h"
#include "base/time/tz.h"

/* Loads a zone like kap_tz_new(). The error for an unknown name also has the zone that was probably meant. */
enum kap_status kap_zone_load_typed(struct kap_str name, struct kap_tz **ret, struct kap_error *err);
/* Returns true, and appends a sentence with the correction, if the name of a valid zone is an abbreviation such as
 * "EST". People mean a region by it, but that zone keeps its offset in summer. */
bool kap_zone_describe_abbreviation(struct kap_str name, struct kap_buf *out);
/* Appends the zone for a name of Windows, such as "W. Europe Standard Time". Returns false if the name is unknown. */
bool kap_zone_translate_windows_name(struct kap_str name, struct kap_buf *out);

#endif
