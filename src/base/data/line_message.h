/* Line protocol in messages, of which many form one batch. */
#ifndef KAP_BASE_DATA_LINE_MESSAGE_H
#define KAP_BASE_DATA_LINE_MESSAGE_H

#include "base/data/line.h"

/* In place of kap_line_add_chunk(). No line continues in the next message. Lines without a time get `time_ns`, as if they had it. */
void kap_line_read_message(struct kap_line_parser *lp, struct kap_str text, int64_t time_ns);

#endif
