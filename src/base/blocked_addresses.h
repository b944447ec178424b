/* Addresses that this program's HTTP requests must not reach, whatever name leads there: -blacklist-cidrs. The list is checked after
 * the name was looked up, right before the connection.
 * Threads: set once, before there are others; then all. */
#ifndef KAP_BASE_BLOCKED_ADDRESSES_H
#define KAP_BASE_BLOCKED_ADDRESSES_H

#include "base/error.h"
#include "base/str.h"

#include <curl/curl.h>
#include <sys/socket.h>

/* "10.0.0.0/8", "fd00::/8"; "private" stands for those of private networks, of this machine and of links. KAP_EINVAL names the bad one. */
enum kap_status kap_blocked_set(const struct kap_str *cidrs, size_t n, struct kap_error *err);
bool kap_blocked_has(const struct sockaddr *address);

/* Has a request keep to the list; before each one. */
void kap_blocked_guard(CURL *h);
/* Why a request of this thread that was guarded failed: `why` if it says something, else the code's text. */
const char *kap_blocked_error_text(CURLcode code, const char *why);
/* "ip '10.0.0.1' is blacklisted" */
void kap_blocked_explain(const struct sockaddr *address, char *ret, size_t size);

#endif
