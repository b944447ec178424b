/* Keeps the network addresses of the cluster up to date. It announces this member's addresses by RPC and gossip,
 * corrects them when the machine gets another IP address, and remembers the IP addresses of the others. It also
 * keeps a table of all members' API addresses, in which any thread may look up an address. cluster_impl.h and cluster.h
 * document the exported functions. */
#include "cluster/membership/cluster_impl.h"

#include "base/memory/mem.h"
#include "base/network/address.h"
#include "cluster/membership/member_file.h"
#include "net/gossip/addr.h"

#include <strings.h>

unsigned kap_cluster_fixed_addresses(const struct kap_cluster *c)
{
    const struct kap_config_cluster *cluster = kap_config_section(c->opts.config, "cluster");
    const struct kap_config_rpc *rpc = kap_config_section(c->opts.config, "rpc");
    const struct kap_config_http *http = kap_config_section(c->opts.config, "http");
    return (cluster->advertise_address.n ? KAP_FIXED_GOSSIP : 0U) | (rpc->advertise_address.n ? KAP_FIXED_RPC : 0U) |
           (http->advertise_address.n ? KAP_FIXED_API : 0U);
}

/* Copies `from` to `to`, and returns true if that changed it. */
static bool update_address(struct kap_buf *to, struct kap_str from)
{
    if (kap_str_eq(kap_buf_str(to), from))
        return false;
    kap_buf_reset(to);
    kap_buf_add(to, from);
    return true;
}

void kap_cluster_announce_addresses(struct kap_cluster *c)
{
    const struct kap_member_info *self = kap_members_at(c->members, 0);
    if (!self)
        return;
    update_address(&c->gossip_address, self->gossip_address);
    const bool has_rpc_changed = update_address(&c->rpc_address, self->rpc_address);
    const bool has_api_changed = update_address(&c->api_address, self->api_address);
    if (!has_rpc_changed && !has_api_changed)
        return;
    kap_log(KAP_LOG_INFO, "cluster", "others reach this member at", kap_kv_n("rpc", self->rpc_address),
            kap_kv_n("api", self->api_address));
    kap_rpc_net_set_advertise(c->rpc, self->rpc_address);
    kap_cluster_announce_tags(c);
}

/* Returns true if the host of our listed RPC address is an IP address that this machine no longer has. */
static bool is_outdated(struct kap_str rpc_address)
{
    char host[KAP_GOSSIP_HOST_BYTES], port[KAP_GOSSIP_PORT_BYTES];
    struct kap_swim_addr listed;
    KAP_AUTO_FREE char *text = kap_strndup(rpc_address.p, rpc_address.n);
    return kap_gossip_addr_split(text, host, port) && kap_gossip_addr_parse_ip(host, &listed) &&
           !kap_gossip_addr_is_local(&listed);
}

void kap_cluster_learn_own_address(struct kap_cluster *c, struct kap_str member)
{
    char ip[KAP_IP_BYTES];
    struct kap_swim_addr seen;
    const struct kap_member_info *self = kap_members_at(c->members, 0);
    if (!self || !kap_rpc_net_get_own_ip(c->rpc, member, ip) || !kap_gossip_addr_parse_ip(ip, &seen))
        return;
    kap_gossip_report_own_ip(c->gossip, ip);
    if (!kap_gossip_addr_is_loopback(&seen) && kap_gossip_addr_is_local(&seen) && is_outdated(self->rpc_address))
        kap_members_set_own_ip(c->members, kap_str(ip));
}

/* Writes a member's last IP address with the port of its `listed` address. Returns false if either is unknown. */
static bool format_last_address(const struct kap_cluster_link *link, struct kap_str listed,
                                char ret[KAP_SWIM_ADDR_TEXT])
{
    struct kap_swim_addr address = link->last_ip;
    const int port = kap_address_read_port(listed);
    if (address.n == 0 || port < 1)
        return false;
    address.port = (uint16_t)port;
    kap_swim_addr_text(&address, ret);
    return true;
}

static void pass_ip_to_rpc(struct kap_cluster *c, const struct kap_cluster_link *link)
{
    const struct kap_member_info *m = kap_members_find(c->members, kap_str(link->id));
    char address[KAP_SWIM_ADDR_TEXT];
    if (m && format_last_address(link, m->rpc_address, address))
        kap_rpc_net_hint_address(c->rpc, kap_str(link->id), address);
}

void kap_cluster_note_member_ip(struct kap_cluster *c, const struct kap_swim_member *seen)
{
    struct kap_cluster_link *link = kap_cluster_find_link(c, kap_str(seen->name));
    struct kap_swim_addr ip = seen->addr;
    ip.port = 0;
    if (!link || kap_swim_addr_eq(&link->last_ip, &ip))
        return;
    link->last_ip = ip;
    pass_ip_to_rpc(c, link);
    c->member_file_dirty = true;
    kap_cluster_schedule_update(c);
}

static void load_ips(struct kap_cluster *c)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_member_file file = kap_member_file_read(c->opts.data_dir, arena);
    for (size_t i = 0; i < file.nips; i++) {
        struct kap_cluster_link *link = kap_cluster_find_link(c, file.ips[i].member);
        if (link)
            link->last_ip = file.ips[i].ip;
    }
    c->has_loaded_ips = true;
}

void kap_cluster_pass_addresses(struct kap_cluster *c)
{
    const struct kap_config_cluster *config = kap_config_section(c->opts.config, "cluster");
    struct kap_gossip_seed seeds[2 * KAP_MEMBERS_MAX + KAP_CLUSTER_OBSERVERS_MAX];
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    size_t n = 0;
    if (!c->has_loaded_ips)
        load_ips(c);
    for (const struct kap_cluster_link *link = c->links; link < c->links + c->nlinks; link++) {
        const struct kap_str listed = kap_members_find(c->members, kap_str(link->id))->gossip_address;
        char last[KAP_SWIM_ADDR_TEXT];
        if (format_last_address(link, listed, last) && !kap_str_is(listed, last))
            seeds[n++] = (struct kap_gossip_seed){ link->id, kap_arena_str(arena, kap_str(last)).p };
        seeds[n++] = (struct kap_gossip_seed){ link->id, kap_arena_str(arena, listed).p };
        pass_ip_to_rpc(c, link);
    }
    for (size_t i = 0; i < config->gossip_join.n && i < KAP_CLUSTER_OBSERVERS_MAX; i++)
        seeds[n++] = (struct kap_gossip_seed){ NULL, kap_arena_str(arena, config->gossip_join.v[i]).p };
    kap_gossip_set_seeds(c->gossip, seeds, n);
}

void kap_cluster_save_member_file(struct kap_cluster *c)
{
    struct kap_member_ip ips[KAP_MEMBERS_MAX];
    size_t n = 0;
    for (const struct kap_cluster_link *link = c->links; link < c->links + c->nlinks; link++)
        if (link->last_ip.n)
            ips[n++] = (struct kap_member_ip){ kap_str(link->id), link->last_ip };
    kap_member_file_write(c->opts.data_dir, c->catalog, ips, n);
}

/* Returns true unless the member with this index in the list is dead or presumed dead. The caller holds the lock. */
static bool is_running(const struct kap_cluster *c, size_t member)
{
    return member == 0 || member > c->nothers ||
           (c->others[member - 1].is_alive && !c->others[member - 1].is_presumed_dead);
}

/* Rebuilds the table of API addresses. The caller holds the lock. People may open the web console by any name of a
 * machine, so the API port is also listed with the hosts of the RPC and gossip addresses. */
void kap_cluster_note_api_addresses(struct kap_cluster *c)
{
    kap_buf_reset(&c->api_addresses);
    for (size_t i = 0; i < kap_members_count(c->members); i++) {
        const struct kap_member_info *m = kap_members_at(c->members, i);
        if (!m || m->api_address.n == 0)
            continue;
        const struct kap_str all[] = { m->api_address, m->rpc_address, m->gossip_address };
        const size_t port_offset = kap_address_split(m->api_address).host.n;
        for (size_t k = 0; k < KAP_COUNT(all); k++)
            kap_buf_addf(&c->api_addresses, "%c%.*s%.*s ", is_running(c, i) ? '+' : '-',
                         KAP_STR_ARG(kap_address_split(all[k]).host), (int)(m->api_address.n - port_offset),
                         m->api_address.p + port_offset);
    }
}

/* Looks up "host:port" or a host in the table of API addresses. Returns '+' if it belongs to a running member, '-' if
 * only to members that do not run, and '\0' if to none. */
static char look_up_api_address(struct kap_cluster *c, struct kap_str address)
{
    char found = '\0';
    kap_lock(&c->lock);
    for (struct kap_str rest = kap_buf_str(&c->api_addresses); rest.n && found != '+';) {
        const size_t n = (size_t)((const char *)memchr(rest.p, ' ', rest.n) - rest.p);
        const struct kap_str known = kap_strn(rest.p + 1, n - 1);
        if ((address.n == known.n || address.n == kap_address_split(known).host.n) &&
            strncasecmp(address.p, known.p, address.n) == 0)
            found = rest.p[0];
        rest = kap_strn(rest.p + n + 1, rest.n - n - 1);
    }
    kap_unlock(&c->lock);
    return found;
}

bool kap_cluster_has_api_address(void *cluster, struct kap_str address)
{
    return look_up_api_address(cluster, address) != '\0';
}

bool kap_cluster_is_down_at(struct kap_cluster *c, struct kap_str address)
{
    return look_up_api_address(c, address) == '-';
}
