/* The values that sideload nodes look up: flat maps by path, from the .json, .yml and .yaml files below a folder, or
 * from one JSON document of maps behind a URL.
 * Ownership: counted; values are borrowed from their source. Threads: all, as a source never changes. */
#ifndef KAP_STREAM_NODES_SIDELOAD_SOURCE_H
#define KAP_STREAM_NODES_SIDELOAD_SOURCE_H

#include "base/error.h"
#include "base/data/value.h"
#include "stream/runtime/services.h"

struct kap_sideload_source;

/* `source`: file:///folder, http(s)://.. or the name of a [[httppost]] endpoint. Loads it. */
enum kap_status kap_sideload_source_new(const struct kap_services *services, struct kap_str source,
                                        struct kap_sideload_source **ret, struct kap_error *err);
struct kap_sideload_source *kap_sideload_source_ref(struct kap_sideload_source *s);
void kap_sideload_source_unref(struct kap_sideload_source *s); /* NULL is fine */
/* Loads the same folder or URL into a new source. The error does not contain the URL. */
enum kap_status kap_sideload_source_read_again(const struct kap_sideload_source *old,
                                               const struct kap_services *services, struct kap_sideload_source **ret,
                                               struct kap_error *err);
bool kap_sideload_source_uses_services(const struct kap_sideload_source *s, const struct kap_services *services);
struct kap_str
kap_sideload_source_get_key(const struct kap_sideload_source *s); /* equal for sources of the same values */
struct kap_str
kap_sideload_source_get_name(const struct kap_sideload_source *s); /* the folder, or the host of the URL */
/* `as_text`: numbers and booleans as they are written, such as 0100 or NO. NULL: there is none. */
const struct kap_value *kap_sideload_source_get(const struct kap_sideload_source *s, struct kap_str path,
                                                struct kap_str key, bool as_text);

#endif
