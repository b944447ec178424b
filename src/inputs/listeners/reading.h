/* What inputs in other formats share: a reading as a line of line protocol, and how bytes become such lines.
 * Threads: plain data and pure functions. */
#ifndef KAP_INPUTS_LISTENERS_READING_H
#define KAP_INPUTS_LISTENERS_READING_H

#include "base/buf.h"

struct kap_reading_tag {
    struct kap_str key, value; /* without a value: left out */
};

struct kap_reading {
    struct kap_str name;
    const struct kap_reading_tag *tags;
    size_t ntags;
    struct kap_str field;
    double value; /* finite */
    int64_t time_ns;
};

/* Names may hold anything; of tags with one name the last counts. */
void kap_reading_write(struct kap_buf *lines, const struct kap_reading *r);

/* What a protocol makes of the bytes that it got. */
struct kap_parsed_input {
    struct kap_buf lines;         /* line protocol, times in nanoseconds */
    struct kap_buf response;      /* for the sender, where there is a connection */
    size_t invalid;               /* readings that could not be understood */
    struct kap_error first_error; /* the first of them */
    bool should_close;
};

/* Takes as much of `in` as is complete and returns how many bytes that is; 0: more has to come. */
typedef size_t (*kap_parse_input_fn)(const void *protocol, struct kap_str in, int64_t now_ns,
                                     struct kap_parsed_input *ret);

#endif
