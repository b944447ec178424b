/* A bookmark says how far an input that can be read again, such as a Kafka topic, has been read. It travels with the points that were
 * read, and the input log stores both or neither. Only its input interprets the value.
 *
 *     bookmark   name, value (both with their sizes)
 *     list       bookmark...
 *
 * Pure functions. */
#ifndef KAP_INPUTS_LOG_BOOKMARKS_H
#define KAP_INPUTS_LOG_BOOKMARKS_H

#include "base/buf.h"

void kap_bookmark_write(struct kap_buf *out, struct kap_str name, struct kap_str value);
struct kap_str kap_bookmarks_find(struct kap_str list, struct kap_str name); /* its value; "": there is none */
/* Replaces the bookmark of that name. False: the list has it already, or it is damaged. */
bool kap_bookmarks_set(struct kap_buf *list, struct kap_str bookmark);

#endif
