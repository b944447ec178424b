/* Discovers scrape targets in DNS records, and defines the [[dns]] section of the configuration (see discovery.h for
 * the interface). An SRV record gives host and port; an A or AAAA record gives an address, and the port is configured.
 * Queries use the system's resolver, with the servers and search domains of /etc/resolv.conf. */
#include "inputs/scraping/discovery.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>

#define RESPONSE_BYTES 65535
#define RETRY_S 2 /* Seconds to wait for a name server. Each one is tried twice. */

/* One [[dns]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_strings record_names;
    struct kap_str type;
    int64_t port;
};

/* Returns the record type with that name, or 0 if it is not supported. */
static int parse_record_type(struct kap_str name)
{
    static const struct {
        const char *name;
        int type;
    } types[] = { { "SRV", ns_t_srv }, { "A", ns_t_a }, { "AAAA", ns_t_aaaa } };
    for (size_t i = 0; i < KAP_COUNT(types); i++)
        if (kap_str_is_nocase(name, types[i].name))
            return types[i].type;
    return 0;
}

/* Adds the target of an SRV record. Its data is a priority, a weight and a port of 16 bits each, and then the host (RFC
 * 2782). */
static void add_srv(const ns_msg *response, const ns_rr *record, struct kap_found *ret)
{
    char host[NS_MAXDNAME];
    const unsigned char *data = ns_rr_rdata(*record);
    if (ns_rr_rdlen(*record) < 7 ||
        dn_expand(ns_msg_base(*response), ns_msg_end(*response), data + 6, host, sizeof host) < 0)
        return;
    kap_found_add_port(ret, kap_str(host), ns_get16(data + 4));
}

static void add_address(const ns_rr *record, int family, size_t length, int64_t port, struct kap_found *ret)
{
    char text[INET6_ADDRSTRLEN];
    if (ns_rr_rdlen(*record) == length && inet_ntop(family, ns_rr_rdata(*record), text, sizeof text))
        kap_found_add_port(ret, kap_str(text), port);
}

/* Adds a target for each record of `type` in a DNS response. */
static enum kap_status parse_response(const unsigned char *bytes, int n, int type, int64_t port, struct kap_found *ret,
                                      struct kap_error *err)
{
    ns_msg response;
    ns_rr record;
    if (ns_initparse(bytes, n, &response) < 0)
        return kap_fail(err, KAP_EINVAL, "the response is damaged");
    for (int i = 0; i < ns_msg_count(response, ns_s_an); i++) {
        if (ns_parserr(&response, ns_s_an, i, &record) < 0)
            return kap_fail(err, KAP_EINVAL, "the response is damaged");
        if ((int)ns_rr_type(record) != type)
            continue; /* Skip other records, such as a CNAME that led to the result. */
        if (type == ns_t_srv)
            add_srv(&response, &record, ret);
        else
            add_address(&record, type == ns_t_a ? AF_INET : AF_INET6, type == ns_t_a ? 4 : 16, port, ret);
    }
    return KAP_OK;
}

static enum kap_status resolve_name(struct __res_state *resolver, const char *name, int type, int64_t port,
                                    struct kap_found *ret, struct kap_error *err)
{
    KAP_AUTO_FREE unsigned char *response = kap_alloc(RESPONSE_BYTES);
    const int n = res_nsearch(resolver, name, ns_c_in, type, response, RESPONSE_BYTES);
    if (n < 0 && (resolver->res_h_errno == HOST_NOT_FOUND || resolver->res_h_errno == NO_DATA))
        return KAP_OK; /* A name without records has no targets. */
    if (n < 0)
        return kap_fail(err, KAP_EIO, "cannot resolve %s: %s", name, hstrerror(resolver->res_h_errno));
    return parse_response(response, KAP_MIN(n, RESPONSE_BYTES), type, port, ret, err);
}

/* Resolves each configured name separately. A name whose query fails keeps its previous targets. */
static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct discovery *d = config;
    struct __res_state resolver = { 0 };
    enum kap_status st = KAP_OK;
    if (res_ninit(&resolver) != 0)
        return kap_fail(err, KAP_EIO, "the resolver cannot be set up");
    resolver.retrans = RETRY_S;
    resolver.retry = 2;
    for (size_t i = 0; i < d->record_names.n && !atomic_load(cancel); i++) {
        ret->source = d->record_names.v[i];
        const enum kap_status resolved = resolve_name(&resolver, ret->source.p, parse_record_type(d->type), d->port,
                                                      ret, err);
        if (resolved == KAP_OK)
            continue;
        kap_found_keep_previous(ret);
        st = resolved;
    }
    ret->is_usable_on_error = true;
    res_nclose(&resolver);
    return st;
}

static void set_defaults(void *config)
{
    *(struct discovery *)config = (struct discovery){ .head = { .id = KAP_STR(""), .refresh_ns = 30 * KAP_S },
                                                      .type = KAP_STR("SRV") };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct discovery *d = config;
    const int type = parse_record_type(d->type);
    if (!d->head.enabled)
        return KAP_OK;
    KAP_TRY(kap_discovery_check_id("dns discovery", &d->head, err));
    if (type == 0)
        return kap_fail(err, KAP_EINVAL, "invalid dns discovery records type %.*s", KAP_STR_ARG(d->type));
    if (type != ns_t_srv && (d->port < 1 || d->port > 65535))
        return kap_fail(err, KAP_EINVAL, "Port required for dns discovery type %.*s", KAP_STR_ARG(d->type));
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(STRINGS, struct discovery, record_names, NULL, "record-names",
                "Names to look up: \"_metrics._tcp.example.com\"."),
    KAP_PROP_AT(STRING, struct discovery, type, NULL, "type", "SRV, A or AAAA."),
    KAP_PROP_AT(INT, struct discovery, port, NULL, "port", "Port of the targets, for A and AAAA."),
    KAP_REFRESH_PROP(struct discovery),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_dns = { .section = { .name = "dns",
                                                                .doc = "Targets of scrapers, from DNS records.",
                                                                .size = sizeof(struct discovery),
                                                                .init = set_defaults,
                                                                .props = props,
                                                                .is_repeatable = true,
                                                                .element_key = "id",
                                                                .is_overridable = true,
                                                                .check = check_section },
                                                   .find_targets = find_targets };
