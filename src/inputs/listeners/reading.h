/* Shared types for inputs that do not receive line protocol, such as Graphite, collectd and OpenTSDB. Their parsers
 * decode readings, which are points with a single float field, and convert them to line protocol for the engine. This
 * header also defines how the TCP and UDP listeners call such a parser. The module keeps no state. */
#ifndef KAP_INPUTS_LISTENERS_READING_H
#define KAP_INPUTS_LISTENERS_READING_H

#include "base/containers/buf.h"

struct kap_reading_tag {
    struct kap_str key, value; /* A tag with an empty key or value is omitted. */
};

struct kap_reading {
    /* The measurement. */
    struct kap_str name;
    const struct kap_reading_tag *tags;
    size_t ntags;
    struct kap_str field;
    /* The field's value, which must be finite. */
    double value;
    int64_t time_ns;
};

/* Appends a reading as one line of line protocol. Names may contain any characters. If several tags have the same key,
 * the last one is used. Writes nothing if the measurement or the field has no name. */
void kap_reading_write(struct kap_buf *lines, const struct kap_reading *r);

/* The output of a protocol's parser. The caller passes it in zeroed, and frees the two buffers. */
struct kap_parsed_input {
    /* The readings as line protocol, with times in nanoseconds. */
    struct kap_buf lines;
    /* Bytes to send back, if the input came over a connection. */
    struct kap_buf response;
    /* Number of invalid readings. */
    size_t invalid;
    /* The error of the first invalid reading. */
    struct kap_error first_error;
    /* The connection is to be closed. */
    bool should_close;
};

/* Parses the complete messages at the start of `in`, and returns the number of bytes consumed, or 0 if more input is
 * needed. `protocol` is the parser object, and `now_ns` is the time for readings without a timestamp. */
typedef size_t (*kap_parse_input_fn)(const void *protocol, struct kap_str in, int64_t now_ns,
                                     struct kap_parsed_input *ret);

#endif
