/* The IP addresses that outgoing HTTP requests must not connect to. They are checked after the name lookup, right
 * before connecting, so neither a host name nor a redirect can bypass the check. For a request through a proxy, only
 * the proxy's address is checked. There are two rules:
 *
 * - No request reaches a network of the option blacklist-cidrs.
 * - A request reaches a link-local address only if the configuration has a URL with the same host and port. Clouds
 *   serve the machine's credentials at such addresses, which the author of a task or handler must not be able to read.
 *
 * kap_blocked_set() is called once at startup, before other threads exist. The other functions are thread-safe. */
#ifndef KAP_BASE_BLOCKED_ADDRESSES_H
#define KAP_BASE_BLOCKED_ADDRESSES_H

#include "base/error.h"
#include "base/text/str.h"

#include <curl/curl.h>
#include <sys/socket.h>

/* The size of a buffer for the reason why an address is blocked. */
enum { KAP_BLOCKED_REASON_BYTES = 192 };

/* Replaces the list with `n` networks, such as "10.0.0.0/8" or "fd00::/8". The word "private" stands for all private,
 * loopback and link-local networks. A network after "!" is exempt from both rules. Returns KAP_EINVAL with a message
 * that quotes an invalid entry. */
enum kap_status kap_blocked_set(const struct kap_str *cidrs, size_t n, struct kap_error *err);
/* Applies the rule for link-local addresses from now on, with the URLs that occur in `toml`, the text of the
 * configuration. A program that never calls this, such as a client, has no such rule. */
void kap_blocked_set_configured_urls(struct kap_str toml);
/* Returns whether blacklist-cidrs blocks the address. */
bool kap_blocked_has(const struct sockaddr *address);
/* Returns whether either rule forbids the request of `h` to connect to the address, and if so writes the reason, for
 * example "ip '10.0.0.1' is blacklisted". It is for libcurl's callback that opens a socket. If `h` is NULL, only
 * blacklist-cidrs counts. */
bool kap_blocked_refuses(CURL *h, const struct sockaddr *address, char ret_reason[KAP_BLOCKED_REASON_BYTES]);

/* Makes the libcurl handle refuse to connect to blocked addresses. Call it before each request. */
void kap_blocked_guard(CURL *h);
/* Lets the guarded handle reach link-local addresses. This is for URLs that the server builds from its configuration,
 * such as those of service discovery. */
void kap_blocked_allow_link_local(CURL *h);
/* Returns the error text for this thread's latest guarded request, which failed with `code`. The text names the blocked
 * address if that was the cause. Otherwise it is `why`, or libcurl's text for the code if `why` is NULL or empty. */
const char *kap_blocked_error_text(CURLcode code, const char *why);

#endif
