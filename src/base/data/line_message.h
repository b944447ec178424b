/* Parses many separate messages of InfluxDB line protocol, such as Kafka messages, into one batch of points. Call
 * kap_line_begin_chunks() (base/data/line.h), then kap_line_read_message() for each message, then
 * kap_line_end_chunks(). Implemented in line_chunks.c. A parser is used by one thread at a time. */
#ifndef KAP_BASE_DATA_LINE_MESSAGE_H
#define KAP_BASE_DATA_LINE_MESSAGE_H

#include "base/data/line.h"

/* Adds the points of one message to the parser's batch. Unlike with kap_line_add_chunk(), the last line ends with the
 * message. Lines without a timestamp get `time_ns`, which then counts as their own time: the batch's `assigned_ns`
 * stays 0. */
void kap_line_read_message(struct kap_line_parser *lp, struct kap_str text, int64_t time_ns);

#endif
