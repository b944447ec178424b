/* Implements base/network/blocked_addresses.h, which keeps HTTP requests away from forbidden networks. The check runs
 * in the callback with which libcurl opens its sockets. */
#include "base/network/blocked_addresses.h"

#include "base/memory/mem.h"
#include "base/network/cidr.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>

static struct kap_cidrs blocked_networks;

/* Why the latest request of this thread was blocked, or "" if it was not. */
static _Thread_local char block_reason[96];

enum kap_status kap_blocked_set(const struct kap_str *cidrs, size_t n, struct kap_error *err)
{
    kap_cidrs_done(&blocked_networks);
    for (size_t i = 0; i < n; i++)
        KAP_TRY(kap_cidrs_add(&blocked_networks, cidrs[i], err));
    return KAP_OK;
}

bool kap_blocked_has(const struct sockaddr *a)
{
    return kap_cidrs_have(&blocked_networks, a);
}

/* --- Guarding libcurl requests --- */

void kap_blocked_explain(const struct sockaddr *a, char *ret, size_t size)
{
    char ip[INET6_ADDRSTRLEN] = "";
    inet_ntop(a->sa_family,
              a->sa_family == AF_INET6 ? (const void *)&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr
                                       : (const void *)&((const struct sockaddr_in *)(const void *)a)->sin_addr,
              ip, sizeof ip);
    snprintf(ret, size, "ip '%s' is blacklisted", ip);
}

/* Opens a socket for libcurl (CURLOPT_OPENSOCKETFUNCTION), unless the resolved address is blocked. */
static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *a)
{
    if (!kap_blocked_has(&a->addr))
        return socket(a->family, a->socktype | SOCK_CLOEXEC, a->protocol);
    kap_blocked_explain(&a->addr, block_reason, sizeof block_reason);
    return CURL_SOCKET_BAD;
}

void kap_blocked_guard(CURL *h)
{
    block_reason[0] = '\0';
    if (blocked_networks.n)
        curl_easy_setopt(h, CURLOPT_OPENSOCKETFUNCTION, open_socket);
}

const char *kap_blocked_error_text(CURLcode code, const char *why)
{
    return code == CURLE_COULDNT_CONNECT && block_reason[0] ? block_reason
           : why && *why                                    ? why
                                                            : curl_easy_strerror(code);
}
