/* Names that come one by one and count once each: of headers, tags and attributes in scripts and files. They are numbered from 0
 * on, so that what belongs to them can stand in an array. The thousandth takes no longer than the first.
 * Ownership: embedded by value, zero has none; copies and memory are the arena's. Threads: one at a time. */
#ifndef KAP_BASE_NAME_SET_H
#define KAP_BASE_NAME_SET_H

#include "base/arena.h"

struct kap_names {
    struct kap_str *v;
    size_t n;
    uint32_t *slots; /* hash table of numbers + 1; NULL: they are few */
    size_t nslots;
};

/* Its number; that is the old `n` when it has not been there. */
size_t kap_names_add(struct kap_names *names, struct kap_arena *arena, struct kap_str name);

/* Headers of a request. */
struct kap_headers {
    struct kap_names names;
    struct kap_str *values;
};
/* In place of one of that name, which may have other capitals. It is sent as Go programs do: "X-My-Key". */
void kap_headers_set(struct kap_headers *headers, struct kap_arena *arena, struct kap_str name, struct kap_str value);
const char **kap_headers_lines(const struct kap_headers *headers, struct kap_arena *arena); /* ends with NULL */

#endif
