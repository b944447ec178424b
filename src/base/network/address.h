/* Splits and prints network addresses of the forms "host:port", "[::1]:port" and ":port". Nothing is resolved or
 * validated. All functions are thread-safe. */
#ifndef KAP_BASE_ADDRESS_H
#define KAP_BASE_ADDRESS_H

#include "base/text/str.h"

/* The parts of an address. They point into the text that was split. */
struct kap_address {
    struct kap_str host; /* The host as written, with any brackets. */
    struct kap_str name; /* The host without brackets, for the resolver. */
    struct kap_str port; /* The text after the colon, which need not be a number. */
    bool has_port;       /* The text has the colon of a port, even if nothing follows it ("host:"). */
};

/* Splits an address at the last colon outside of brackets, so ":::9092" has the host "::". */
struct kap_address kap_address_split(struct kap_str text);
/* Splits an address whose port is optional. Unlike in kap_address_split(), an IPv6 address without brackets is taken as
 * a host without a port. */
struct kap_address kap_address_split_optional(struct kap_str text);
/* Returns the port number of an address (0 to 65535), or -1 if it has no valid one. */
int kap_address_read_port(struct kap_str text);
/* Returns whether the host is an IPv6 address without brackets. */
bool kap_host_needs_brackets(struct kap_str host);

/* The printf() arguments for KAP_HOST_FORMAT. Together they print a host with the brackets that it needs before
 * ":port". */
#define KAP_HOST_ARG(host) \
    kap_host_needs_brackets(host) ? "[" : "", KAP_STR_ARG(host), kap_host_needs_brackets(host) ? "]" : ""
#define KAP_HOST_FORMAT "%s%.*s%s"

#endif
