/* Input from a queue of messages that can be read again, such as a Kafka topic. Threads: any but a worker. */
#ifndef KAP_STREAM_ENGINE_MESSAGES_H
#define KAP_STREAM_ENGINE_MESSAGES_H

#include "stream/engine/engine.h"

/* In place of kap_input_add_piece(): see kap_line_read_message(). */
void kap_input_add_message(struct kap_input *in, struct kap_str text, int64_t time_ns);

/* The next two are for input that was parsed with kap_write.is_ordered. */

/* See inputs/log/bookmarks.h. The bookmark is borrowed until the input is applied. */
void kap_input_set_bookmark(struct kap_input *in, struct kap_str bookmark);
/* On a server without other members. Takes the input, whether or not there is room. */
void kap_input_apply_alone(struct kap_input *in);

#endif
