/* The addresses of members, for the state machine of member.h. This file checks the address that an operator gives to
 * `member add`, and explains why a call to it failed. It also searches for an address that reaches a member, because
 * the one that a member announces may be wrong for others ("localhost"). Such a search sends a WHO call (who are you?)
 * to several candidate addresses.
 *
 * member_impl.h describes the exported functions. The members_search_*() functions create a search, add its candidates,
 * start it and take in the responses. members_use_address() then puts the result into the member's entry. */
#include "protocol/members/member_impl.h"

#include "base/network/address.h"
#include "base/network/url.h"

#include <stdlib.h>

bool members_is_loopback(struct kap_str host)
{
    static const char *const names[] = { "localhost", "localhost.localdomain", "[::1]", "::1", "ip6-localhost" };
    for (size_t i = 0; i < KAP_COUNT(names); i++)
        if (kap_str_is(host, names[i]))
            return true;
    return host.n > 4 && memcmp(host.p, "127.", 4) == 0;
}

/* --- Addresses that operators type --- */

enum kap_status members_check_address(const struct kap_members *m, struct kap_str address, struct kap_error *err)
{
    const struct kap_str host = kap_address_split(address).host, port = kap_address_split(address).port,
                         usual = kap_address_split(m->self.rpc_address).port;
    if (kap_url_split(address).has_scheme)
        return kap_fail(err, KAP_EINVAL,
                        "'%.*s' is a URL: give the member's RPC address as host:port, e.g. serverB:%.*s",
                        KAP_STR_ARG(address), KAP_STR_ARG(usual));
    if (host.n == address.n || host.n == 0)
        return kap_fail(err, KAP_EINVAL, "'%.*s' is not an RPC address: give host:port, e.g. %.*s:%.*s",
                        KAP_STR_ARG(address), KAP_STR_ARG(host.n && host.p[0] != ':' ? host : KAP_STR("serverB")),
                        KAP_STR_ARG(usual));
    if (kap_host_needs_brackets(host))
        return kap_fail(err, KAP_EINVAL, "'%.*s': write an IPv6 address in brackets, e.g. [fd00::2]:%.*s",
                        KAP_STR_ARG(address), KAP_STR_ARG(usual));
    if (kap_address_read_port(address) < 1)
        return kap_fail(err, KAP_EINVAL,
                        "'%.*s' is not a port (1 to 65535): the RPC port is usually %.*s, as in %.*s:%.*s",
                        KAP_STR_ARG(port), KAP_STR_ARG(usual), KAP_STR_ARG(host), KAP_STR_ARG(usual));
    return KAP_OK;
}

enum kap_status members_explain_no_response(const struct kap_members *m, const char *address, enum kap_status status,
                                            struct kap_error *err)
{
    const struct kap_str typed = kap_str(address), host = kap_address_split(typed).host,
                         port = kap_address_split(typed).port;
    const struct kap_str usual = kap_address_split(m->self.rpc_address).port;
    const bool is_gossip = kap_str_eq(port, kap_address_split(m->self.gossip_address).port);
    const bool is_api = kap_str_eq(port, kap_address_split(m->self.api_address).port);
    const struct kap_error why = *err;
    if (strstr(why.msg, "cannot be resolved")) /* Advice about the port would not help. */
        return kap_fail(err, status, "%s: %s", address, why.msg);
    if ((is_gossip || is_api) && !kap_str_eq(port, usual))
        return kap_fail(err, status, "%s: %s; %.*s is the port of %s: members are added by their RPC port, %.*s:%.*s",
                        address, why.msg, KAP_STR_ARG(port), is_gossip ? "gossip" : "the HTTP API", KAP_STR_ARG(host),
                        KAP_STR_ARG(usual));
    if (!kap_str_eq(port, usual))
        return kap_fail(err, status, "%s: %s; is it the RPC port of a member? That is usually %.*s:%.*s", address,
                        why.msg, KAP_STR_ARG(host), KAP_STR_ARG(usual));
    return kap_fail(err, status, "%s: %s", address, why.msg);
}

/* --- Correcting the addresses of a member --- */

/* Replaces the host in an owned "host:port" string. */
static void replace_host(struct kap_str *address, struct kap_str host)
{
    char *text = kap_asprintf("%.*s:%.*s", KAP_STR_ARG(host), KAP_STR_ARG(kap_address_split(*address).port));
    free((void *)(uintptr_t)address->p);
    *address = kap_str(text);
}

void members_use_address(struct kap_member_info *info, struct kap_str rpc_address)
{
    const struct kap_str host = kap_address_split(rpc_address).host;
    const bool is_announced = kap_str_eq(rpc_address, info->rpc_address);
    struct {
        unsigned bit;
        struct kap_str *address;
    } others[] = { { KAP_FIXED_GOSSIP, &info->gossip_address }, { KAP_FIXED_API, &info->api_address } };
    for (size_t i = 0; i < KAP_COUNT(others); i++) {
        const bool is_wrong = !is_announced || (members_is_loopback(kap_address_split(*others[i].address).host) &&
                                                !members_is_loopback(host));
        if (is_wrong && !(info->fixed & others[i].bit))
            replace_host(others[i].address, host);
    }
    if (is_announced)
        return;
    free((void *)(uintptr_t)info->rpc_address.p);
    info->rpc_address = kap_strn(kap_strndup(rpc_address.p, rpc_address.n), rpc_address.n);
}

/* --- Searching for an address --- */

struct address_search *members_search_new(struct kap_members *m, const struct kap_member_info *whom,
                                          void (*done)(struct kap_members *m, struct address_search *r,
                                                       const char *address))
{
    struct address_search *r = KAP_NEW(struct address_search);
    members_info_copy(&r->info, whom);
    r->done = done;
    r->next = m->searches;
    m->searches = r;
    return r;
}

void members_search_free(struct address_search *r)
{
    for (size_t i = 0; i < r->n; i++) {
        kap_free(r->candidates[i].address);
        kap_free(r->candidates[i].why);
    }
    members_info_done(&r->info);
    if (r->prepare_call)
        members_pending_call_free(r->prepare_call);
    kap_free(r);
}

void members_search_add(struct address_search *r, struct kap_str host, struct kap_str port)
{
    if (host.n == 0 || r->n == KAP_COUNT(r->candidates))
        return;
    char *address = port.n ? kap_asprintf(KAP_HOST_FORMAT ":%.*s", KAP_HOST_ARG(host), KAP_STR_ARG(port))
                           : kap_strndup(host.p, host.n);
    for (size_t i = 0; i < r->n; i++)
        if (strcmp(r->candidates[i].address, address) == 0) {
            kap_free(address);
            return;
        }
    r->candidates[r->n++] = (struct address_candidate){ .address = address };
}

/* Ends and frees the search if its result is certain: a candidate has succeeded and all before it have failed, or all
 * have failed. */
static void finish_search_if_decided(struct kap_members *m, struct address_search *r)
{
    const char *found = NULL;
    for (size_t i = 0; i < r->n && !found; i++) {
        if (r->candidates[i].state == CANDIDATE_PENDING)
            return;
        if (r->candidates[i].state == CANDIDATE_FOUND)
            found = r->candidates[i].address;
    }
    struct address_search **at = &m->searches;
    while (*at != r)
        at = &(*at)->next;
    *at = r->next;
    for (struct pending_call *a = m->calls; a; a = a->next)
        if (a->search == r)
            a->search = NULL;
    r->done(m, r, found);
    members_search_free(r);
}

void members_search_start(struct kap_members *m, struct address_search *r)
{
    for (size_t i = 0; i < r->n; i++) {
        const struct call_target to = { .address = kap_str(r->candidates[i].address) };
        struct pending_call *a = members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__WHO, "");
        a->search = r;
        a->index = i;
    }
    if (r->n == 0)
        finish_search_if_decided(m, r);
}

void members_search_on_response(struct kap_members *m, const struct pending_call *a, const struct kap_member_info *info,
                                struct kap_str key, const struct kap_error *err)
{
    struct address_search *r = a->search;
    if (!r)
        return;
    const bool found = info && strcmp(info->id, r->info.id) == 0 &&
                       (m->self.key.n == 0 || kap_str_eq(r->info.key, key));
    r->candidates[a->index].state = found ? CANDIDATE_FOUND : CANDIDATE_FAILED;
    if (!found)
        r->candidates[a->index].why = kap_strdup(info  ? "another member answers there"
                                                 : err ? err->msg
                                                       : "no response");
    finish_search_if_decided(m, r);
}
