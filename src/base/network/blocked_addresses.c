/* Implements base/network/blocked_addresses.h, which keeps HTTP requests away from forbidden networks. The check runs
 * in the callback with which libcurl opens its sockets. */
#include "base/network/blocked_addresses.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/network/cidr.h"
#include "base/threads/lock.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

static struct kap_cidrs blocked_networks, exempt_networks, link_local_networks;

static kap_mutex lock = KAP_MUTEX("network/blocked_addresses");
/* The hosts and ports of the configuration's URLs, as " HOST:PORT HOST:PORT ". It is NULL until they are set. `lock`
 * protects it. */
static char *configured_endpoints;

/* Why the latest request of this thread was blocked, or "" if it was not. */
static _Thread_local char block_reason[KAP_BLOCKED_REASON_BYTES];

enum kap_status kap_blocked_set(const struct kap_str *cidrs, size_t n, struct kap_error *err)
{
    /* The last one is the IPv6 address of EC2's metadata service, which is not link-local by its form. */
    static const char *const link_local[] = { "169.254.0.0/16", "fe80::/10", "fd00:ec2::254/128" };
    kap_cidrs_done(&blocked_networks);
    kap_cidrs_done(&exempt_networks);
    kap_cidrs_done(&link_local_networks);
    for (size_t i = 0; i < KAP_COUNT(link_local); i++)
        KAP_TRY(kap_cidrs_add(&link_local_networks, kap_str(link_local[i]), err));
    for (size_t i = 0; i < n; i++) {
        if (kap_str_has_prefix(cidrs[i], KAP_STR("!")))
            KAP_TRY(kap_cidrs_add(&exempt_networks, kap_strn(cidrs[i].p + 1, cidrs[i].n - 1), err));
        else
            KAP_TRY(kap_cidrs_add(&blocked_networks, cidrs[i], err));
    }
    return KAP_OK;
}

bool kap_blocked_has(const struct sockaddr *a)
{
    return kap_cidrs_have(&blocked_networks, a) && !kap_cidrs_have(&exempt_networks, a);
}

/* --- Link-local addresses --- */

/* Appends "HOST:PORT " of the URL, as libcurl reads it, and returns the port. Returns -1 if the URL is invalid. */
static long append_endpoint(struct kap_buf *out, const char *url)
{
    char *host = NULL, *port = NULL;
    CURLU *parts = curl_url();
    const bool is_valid = parts && url && curl_url_set(parts, CURLUPART_URL, url, CURLU_GUESS_SCHEME) == CURLUE_OK &&
                          curl_url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
                          curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK;
    const long number = is_valid ? strtol(port, NULL, 10) : -1;
    if (is_valid)
        kap_buf_addf(out, "%s:%ld ", host, number);
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(parts);
    return number;
}

void kap_blocked_set_configured_urls(struct kap_str toml)
{
    KAP_AUTO_FREE char *text = kap_strndup(toml.p, toml.n);
    KAP_AUTO_BUF struct kap_buf endpoints = { 0 };
    kap_buf_addc(&endpoints, ' ');
    for (const char *at = text; (at = strcasestr(at, "http")) != NULL; at++) {
        const char *slashes = at + strlen("http") + (at[strlen("http")] == 's' || at[strlen("http")] == 'S');
        if (strncmp(slashes, "://", strlen("://")) != 0)
            continue;
        const char *address = slashes + strlen("://");
        KAP_AUTO_FREE char *url = kap_strndup(at, (size_t)(address - at) + strcspn(address, "/?#\"\\ \n"));
        (void)append_endpoint(&endpoints, url);
    }
    kap_lock(&lock);
    kap_free(configured_endpoints);
    configured_endpoints = kap_strdup(endpoints.p);
    kap_unlock(&lock);
}

static long get_port(const struct sockaddr *a)
{
    return ntohs(a->sa_family == AF_INET6 ? ((const struct sockaddr_in6 *)(const void *)a)->sin6_port
                                          : ((const struct sockaddr_in *)(const void *)a)->sin_port);
}

/* Returns whether the configuration has chosen the link-local address to which the request of `h` is connecting. After
 * a redirect, the new URL counts. A connection to another port than the URL's is one to the environment's proxy. */
static bool is_configured(CURL *h, const struct sockaddr *a)
{
    KAP_AUTO_BUF struct kap_buf endpoint = { 0 };
    char *url = NULL;
    curl_easy_getinfo(h, CURLINFO_EFFECTIVE_URL, &url);
    kap_buf_addc(&endpoint, ' ');
    const long port = append_endpoint(&endpoint, url);
    kap_lock(&lock);
    const bool is_allowed = !configured_endpoints ||
                            (port >= 0 && (port != get_port(a) || strcasestr(configured_endpoints, endpoint.p)));
    kap_unlock(&lock);
    return is_allowed;
}

/* --- Guarding libcurl requests --- */

bool kap_blocked_refuses(CURL *h, const struct sockaddr *a, char ret_reason[KAP_BLOCKED_REASON_BYTES])
{
    const bool is_blacklisted = kap_blocked_has(a), is_v6 = a->sa_family == AF_INET6;
    if (!is_blacklisted &&
        (!h || !kap_cidrs_have(&link_local_networks, a) || kap_cidrs_have(&exempt_networks, a) || is_configured(h, a)))
        return false;
    char ip[INET6_ADDRSTRLEN] = "";
    inet_ntop(a->sa_family,
              is_v6 ? (const void *)&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr
                    : (const void *)&((const struct sockaddr_in *)(const void *)a)->sin_addr,
              ip, sizeof ip);
    if (is_blacklisted)
        snprintf(ret_reason, KAP_BLOCKED_REASON_BYTES, "ip '%s' is blacklisted", ip);
    else
        snprintf(ret_reason, KAP_BLOCKED_REASON_BYTES,
                 "ip '%s' is link-local: to allow it, add \"!%s/%d\" to blacklist-cidrs", ip, ip, is_v6 ? 128 : 32);
    return true;
}

/* Opens a socket for libcurl (CURLOPT_OPENSOCKETFUNCTION), unless the resolved address is blocked. `handle` is NULL if
 * the request may reach link-local addresses. */
static curl_socket_t open_socket(void *handle, curlsocktype purpose, struct curl_sockaddr *a)
{
    return kap_blocked_refuses(handle, &a->addr, block_reason)
               ? CURL_SOCKET_BAD
               : socket(a->family, a->socktype | SOCK_CLOEXEC, a->protocol);
}

void kap_blocked_guard(CURL *h)
{
    block_reason[0] = '\0';
    curl_easy_setopt(h, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(h, CURLOPT_OPENSOCKETDATA, h);
}

void kap_blocked_allow_link_local(CURL *h)
{
    curl_easy_setopt(h, CURLOPT_OPENSOCKETDATA, NULL);
}

const char *kap_blocked_error_text(CURLcode code, const char *why)
{
    return code == CURLE_COULDNT_CONNECT && block_reason[0] ? block_reason
           : why && *why                                    ? why
                                                            : curl_easy_strerror(code);
}
