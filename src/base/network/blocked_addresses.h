/* The list of IP addresses that outgoing HTTP requests must not connect to (the option -blacklist-cidrs). The list is
 * checked after the name lookup, right before connecting, so no host name can bypass it. For a request through a proxy,
 * only the proxy's address is checked.
 *
 * The list is set once at startup, before other threads exist. After that, all functions are thread-safe. */
#ifndef KAP_BASE_BLOCKED_ADDRESSES_H
#define KAP_BASE_BLOCKED_ADDRESSES_H

#include "base/error.h"
#include "base/text/str.h"

#include <curl/curl.h>
#include <sys/socket.h>

/* Replaces the list with `n` networks, such as "10.0.0.0/8" or "fd00::/8". The word "private" stands for all private,
 * loopback and link-local networks. Returns KAP_EINVAL with a message that quotes an invalid entry. */
enum kap_status kap_blocked_set(const struct kap_str *cidrs, size_t n, struct kap_error *err);
/* Returns whether the address is in a blocked network. */
bool kap_blocked_has(const struct sockaddr *address);

/* Makes the libcurl handle refuse to connect to blocked addresses. Call it before each request. */
void kap_blocked_guard(CURL *h);
/* Returns the error text for this thread's latest guarded request, which failed with `code`. The text names the blocked
 * address if that was the cause. Otherwise it is `why`, or libcurl's text for the code if `why` is NULL or empty. */
const char *kap_blocked_error_text(CURLcode code, const char *why);
/* Writes the error text for a blocked address into `ret`, for example "ip '10.0.0.1' is blacklisted". */
void kap_blocked_explain(const struct sockaddr *address, char *ret, size_t size);

#endif
