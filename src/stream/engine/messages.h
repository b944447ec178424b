/* Additions to engine.h for input from a message queue that can be read again, such as a Kafka topic. The reader parses
 * many messages into one input, and attaches a *bookmark*, which says how far the queue has been read. The input log
 * stores the bookmark with the points, so reading continues at the right message after a restart. input.c implements
 * these functions.
 *
 * Threads: any except workers. */
#ifndef KAP_STREAM_ENGINE_MESSAGES_H
#define KAP_STREAM_ENGINE_MESSAGES_H

#include "stream/engine/engine.h"

/* Parses one message of line protocol into an input from kap_engine_parse_pieces(). Unlike with kap_input_add_piece(),
 * no line continues in the next message. Lines without a timestamp get `time_ns`. */
void kap_input_add_message(struct kap_input *in, struct kap_str text, int64_t time_ns);

/* --- Only for an input that was parsed with `kap_write.is_ordered` --- */

/* Attaches a bookmark (inputs/log/bookmarks.h), which is borrowed until the input is applied. */
void kap_input_set_bookmark(struct kap_input *in, struct kap_str bookmark);
/* Passes the input to the tasks of a server that has no other members, even if the queues are full. Takes ownership of
 * `in`. */
void kap_input_apply_alone(struct kap_input *in);

#endif
