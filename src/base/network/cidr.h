/* Lists of IP networks in CIDR notation, such as "10.0.0.0/8" and "fd00::/8", against which addresses are matched. An
 * IPv4 network also matches the IPv4-mapped IPv6 form of its addresses (::ffff:10.0.0.1).
 *
 * A list has no lock. Several threads may search it as long as none changes it. */
#ifndef KAP_BASE_CIDR_H
#define KAP_BASE_CIDR_H

#include "base/error.h"
#include "base/text/str.h"

#include <sys/socket.h>

struct kap_cidr;
/* An array of `n` networks. A zeroed struct is an empty list, and kap_cidrs_done() frees the array. */
struct kap_cidrs {
    struct kap_cidr *v;
    size_t n;
};

/* Adds the network in `text` to the list. The word "private" adds all private, loopback and link-local networks.
 * Returns KAP_EINVAL with a message that quotes the text if it is invalid. */
enum kap_status kap_cidrs_add(struct kap_cidrs *c, struct kap_str text, struct kap_error *err);
/* Returns whether the address is in any network of the list. */
bool kap_cidrs_have(const struct kap_cidrs *c, const struct sockaddr *address);
void kap_cidrs_done(struct kap_cidrs *c);

#endif
