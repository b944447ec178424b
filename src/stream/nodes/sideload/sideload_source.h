/* Loads the values that sideload() nodes add to points. A *source* has a flat map of keys and values for each *path*.
 * It comes either from the .json, .yml and .yaml files below a folder, with their relative names as paths, or from a
 * URL that returns one JSON object with a member for each path.
 *
 * A source is reference-counted and never changes, so any thread may use it. Values are borrowed from their source. */
#ifndef KAP_STREAM_NODES_SIDELOAD_SOURCE_H
#define KAP_STREAM_NODES_SIDELOAD_SOURCE_H

#include "base/error.h"
#include "base/data/value.h"
#include "stream/runtime/services.h"

struct kap_sideload_source;

/* Loads a source, and blocks while it reads. `source` is file:///folder, an HTTP or HTTPS URL, or the name of a
 * [[httppost]] endpoint. On success the caller owns one reference to `*ret`. */
enum kap_status kap_sideload_source_new(const struct kap_services *services, struct kap_str source,
                                        struct kap_sideload_source **ret, struct kap_error *err);
struct kap_sideload_source *kap_sideload_source_ref(struct kap_sideload_source *s);
void kap_sideload_source_unref(struct kap_sideload_source *s); /* Accepts NULL. */
/* Loads the folder or URL of `old` into a new source, and blocks while it reads. The error text does not contain the
 * URL. */
enum kap_status kap_sideload_source_read_again(const struct kap_sideload_source *old,
                                               const struct kap_services *services, struct kap_sideload_source **ret,
                                               struct kap_error *err);
/* Returns whether the source was loaded with the http() function of `services`. Task tests have their own. */
bool kap_sideload_source_uses_services(const struct kap_sideload_source *s, const struct kap_services *services);
/* Returns a binary key that is equal for sources with the same folder, or the same URL and credentials. */
struct kap_str kap_sideload_source_get_key(const struct kap_sideload_source *s);
/* Returns a name for messages: the folder, or the host of the URL. */
struct kap_str kap_sideload_source_get_name(const struct kap_sideload_source *s);
/* Returns the value of `key` in `path`, or NULL if there is none. With `as_text`, numbers and booleans are returned as
 * strings in their original spelling, such as 0100 or NO. */
const struct kap_value *kap_sideload_source_get(const struct kap_sideload_source *s, struct kap_str path,
                                                struct kap_str key, bool as_text);

/* Returns the path of the folder in the location file:///folder, or an empty string for other locations. */
struct kap_str kap_sideload_find_folder(struct kap_str location);
/* Returns a hash of the values that is equal on all machines, whatever the order, comments and encoding in the files.
 * It is 0 only if `s` is NULL. */
uint64_t kap_sideload_source_get_hash(const struct kap_sideload_source *s);
/* Appends the values as JSON, for another member. */
void kap_sideload_source_encode(const struct kap_sideload_source *s, struct kap_buf *out);
/* Creates a source for the folder at `location` with the values that another member has encoded. On success the caller
 * owns one reference to `*ret`. */
enum kap_status kap_sideload_source_decode(const struct kap_services *services, struct kap_str location,
                                           struct kap_str encoded, struct kap_sideload_source **ret,
                                           struct kap_error *err);

#endif
