/* Splits and joins network addresses of the forms "host:port", "[::1]:port" and ":port".
 * Ownership: the parts point into the text. Threads: pure functions. */
#ifndef KAP_BASE_ADDRESS_H
#define KAP_BASE_ADDRESS_H

#include "base/str.h"

struct kap_address {
    struct kap_str host; /* as in the text */
    struct kap_str name; /* the host without brackets, for the resolver */
    struct kap_str port; /* without the colon; it may be any text */
    bool has_port;       /* also for "host:" */
};

/* The port follows the last colon outside of brackets, so ":::9092" has the host "::". */
struct kap_address kap_address_split(struct kap_str text);
/* For texts that need no port: an IPv6 address without brackets is a host as a whole. */
struct kap_address kap_address_split_optional(struct kap_str text);
/* The number of the port, 0 to 65535, or -1. */
int kap_address_read_port(struct kap_str text);
/* Is the host an IPv6 address without brackets? */
bool kap_host_needs_brackets(struct kap_str host);

/* Prints a host as it stands before ":port". */
#define KAP_HOST_ARG(host) \
    kap_host_needs_brackets(host) ? "[" : "", KAP_STR_ARG(host), kap_host_needs_brackets(host) ? "]" : ""
#define KAP_HOST_FORMAT "%s%.*s%s"

#endif
