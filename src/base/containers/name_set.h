/* A set of distinct names, such as the headers, tags or attributes in a script or file, and a set of HTTP headers that
 * is built on it. Names are numbered from 0 in the order of insertion, so that the caller can keep related values in a
 * parallel array. Adding a name takes constant time on average, even in a large set.
 *
 * A zeroed struct is an empty set. All its memory, including copies of the names, is in the arena that is passed in.
 * Only one thread at a time may use a set. */
#ifndef KAP_BASE_NAME_SET_H
#define KAP_BASE_NAME_SET_H

#include "base/memory/arena.h"

struct kap_names {
    /* The `n` names in the order of insertion. */
    struct kap_str *v;
    size_t n;
    /* Hash table whose `nslots` slots hold an index into `v` plus 1, or 0 if empty. NULL while there are few names. */
    uint32_t *slots;
    size_t nslots;
};

/* Adds a name unless it is present, and returns its index. The name was new if the index equals the previous value of
 * `names->n`. */
size_t kap_names_add(struct kap_names *names, struct kap_arena *arena, struct kap_str name);

/* The headers of an HTTP request. */
struct kap_headers {
    struct kap_names names;
    /* The value for each name, at the same index. */
    struct kap_str *values;
};
/* Sets a header, replacing any whose name differs only in case. The name is capitalized as Go programs send it, as in
 * "X-My-Key". */
void kap_headers_set(struct kap_headers *headers, struct kap_arena *arena, struct kap_str name, struct kap_str value);
/* Returns the headers as "Name: value" lines, in a NULL-terminated array in the arena. */
const char **kap_headers_lines(const struct kap_headers *headers, struct kap_arena *arena);

#endif
