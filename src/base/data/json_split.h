/* Splits a stream of JSON documents into single documents, wherever the chunks of the stream are cut. It is used for
 * InfluxDB's chunked responses and for batch recordings (.brpl files). The splitter only tracks brackets and strings;
 * the callback parses and validates each document.
 *
 * Initialize the struct with zeros, and release it with kap_json_split_done(). One thread at a time uses it. */
#ifndef KAP_BASE_DATA_JSON_SPLIT_H
#define KAP_BASE_DATA_JSON_SPLIT_H

#include "base/containers/buf.h"

struct kap_json_split {
    /* Size limit of one document, or 0 for no limit. */
    size_t max_bytes;
    /* The part of the current document that has arrived. */
    struct kap_buf text;
    /* Number of open brackets and braces. */
    int depth;
    /* Whether the scan is inside a string, and directly after a backslash in it. */
    bool in_string, escaped;
};

/* Receives a complete document, which is valid only during the call. If it returns an error, splitting stops with that
 * error. */
typedef enum kap_status (*kap_json_split_fn)(void *ctx, struct kap_str document, struct kap_error *err);

/* Processes the next chunk, and calls `fn` for each document that it completes. Only a closing bracket or brace
 * completes a document, so bare numbers or strings are not split from what follows them. Returns KAP_ELIMIT if a
 * document is larger than `max_bytes`, and KAP_EINVAL at a closing bracket that was never opened. */
enum kap_status kap_json_split_feed(struct kap_json_split *s, struct kap_str piece, kap_json_split_fn fn, void *ctx,
                                    struct kap_error *err);
/* Ends the stream, and passes any remaining text to `fn` as a last document, such as a bare number. Returns KAP_EINVAL
 * if the stream ends inside an object, array or string. */
enum kap_status kap_json_split_end(struct kap_json_split *s, kap_json_split_fn fn, void *ctx, struct kap_error *err);
/* Frees the buffered text, without passing it to a callback. */
void kap_json_split_done(struct kap_json_split *s);

#endif
