/* Encodes bookmarks. A *bookmark* says how far an input that can be read again, such as a Kafka topic, has been read.
 * It travels with the points that were read, and the input log stores both or neither, so reading continues at the
 * right message after a crash. The name identifies the input, and only that input interprets the value.
 *
 *     bookmark   name, value (each preceded by its size)
 *     list       bookmark...
 *
 * The functions have no shared state. */
#ifndef KAP_INPUTS_LOG_BOOKMARKS_H
#define KAP_INPUTS_LOG_BOOKMARKS_H

#include "base/containers/buf.h"

/* Appends an encoded bookmark to `out`. */
void kap_bookmark_write(struct kap_buf *out, struct kap_str name, struct kap_str value);
/* Returns the value of the named bookmark, borrowed from `list`, or "" if there is none. */
struct kap_str kap_bookmarks_find(struct kap_str list, struct kap_str name);
/* Adds an encoded bookmark to the list, in place of any with the same name. Returns false, and changes nothing, if the
 * list already has that value or the bookmark is damaged. */
bool kap_bookmarks_set(struct kap_buf *list, struct kap_str bookmark);

#endif
