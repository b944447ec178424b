/* Implements socket_owner.h with Linux's sock_diag(7), which names the account of any socket in this network
 * namespace. */
#include "base/network/socket_owner.h"

#include "base/memory/mem.h"
#include "base/text/str.h"

#include <dirent.h>
#include <grp.h>
#include <netinet/in.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

/* One end of a connection. An IPv4 address is mapped into IPv6, so that both kinds of sockets compare equal. */
struct endpoint {
    struct in6_addr ip;
    in_port_t port;
};

/* Reads this end of the socket, or the other one if `of_peer` is set. Returns false unless it has an IP address. */
static bool read_endpoint(int fd, bool of_peer, struct endpoint *ret)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } a = { .v6 = { 0 } };
    socklen_t n = sizeof a;
    if ((of_peer ? getpeername(fd, &a.any, &n) : getsockname(fd, &a.any, &n)) != 0)
        return false;
    if (a.any.sa_family == AF_INET6) {
        *ret = (struct endpoint){ a.v6.sin6_addr, a.v6.sin6_port };
        return true;
    }
    *ret = (struct endpoint){ .ip.s6_addr32 = { 0, 0, htonl(0xffff), a.v4.sin_addr.s_addr }, .port = a.v4.sin_port };
    return a.any.sa_family == AF_INET;
}

static bool is_same_endpoint(const struct endpoint *a, const struct endpoint *b)
{
    return a->port == b->port && IN6_ARE_ADDR_EQUAL(&a->ip, &b->ip);
}

static bool is_loopback(const struct endpoint *e)
{
    return IN6_IS_ADDR_LOOPBACK(&e->ip) || (IN6_IS_ADDR_V4MAPPED(&e->ip) && e->ip.s6_addr[12] == IN_LOOPBACKNET);
}

/* Returns whether this process has the socket that is connected from `from` to `to`. */
static bool has_socket(const struct endpoint *from, const struct endpoint *to)
{
    DIR *files = opendir("/proc/self/fd");
    bool is_found = false;
    for (const struct dirent *file; files && !is_found && (file = readdir(files));) {
        struct endpoint own, peer;
        int64_t fd;
        is_found = kap_str_to_i64(kap_str(file->d_name), &fd) && read_endpoint((int)fd, false, &own) &&
                   is_same_endpoint(&own, from) && read_endpoint((int)fd, true, &peer) && is_same_endpoint(&peer, to);
    }
    if (files)
        closedir(files);
    return is_found;
}

/* Finds the account of the socket that is connected from `from` to `to`. Returns false if no process has one. */
static bool find_account(const struct endpoint *from, const struct endpoint *to, uid_t *ret)
{
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = { { .nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST },
                  { .sdiag_family = AF_INET6,
                    .sdiag_protocol = IPPROTO_TCP,
                    .idiag_states = ~0U,
                    .id = { from->port, to->port, .idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } } } };
    struct {
        struct nlmsghdr header;
        struct inet_diag_msg body;
    } response = { 0 };
    memcpy(request.body.id.idiag_src, &from->ip, sizeof from->ip);
    memcpy(request.body.id.idiag_dst, &to->ip, sizeof to->ip);
    if (IN6_IS_ADDR_V4MAPPED(&from->ip)) { /* The kernel may lack IPv6. */
        request.body.sdiag_family = AF_INET;
        request.body.id.idiag_src[0] = from->ip.s6_addr32[3];
        request.body.id.idiag_dst[0] = to->ip.s6_addr32[3];
    }
    const int diag = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (diag < 0)
        return false;
    const bool has_response = send(diag, &request, sizeof request, 0) == sizeof request &&
                              recv(diag, &response, sizeof response, MSG_DONTWAIT) == sizeof response &&
                              response.header.nlmsg_type == SOCK_DIAG_BY_FAMILY;
    close(diag);
    *ret = response.body.idiag_uid;
    /* The kernel also finds a socket that only listens on the port, whose other port is 0. One that has been closed has
     * no inode, and is reported as root's. */
    return has_response && response.body.id.idiag_dport == to->port && response.body.idiag_inode != 0;
}

/* Whether the kernel has sock_diag for TCP. That is tried once, with a socket of our own, so that neither a client's
 * behaviour nor a later lack of files makes it the owner. */
static bool can_find_accounts = true;

void kap_socket_probe_accounts(void)
{
    const struct sockaddr_in loopback = { AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct endpoint own;
    uid_t ignored;
    if (fd < 0)
        return;
    if (bind(fd, (const struct sockaddr *)&loopback, sizeof loopback) == 0 && listen(fd, 1) == 0 &&
        read_endpoint(fd, false, &own))
        can_find_accounts = find_account(&own, &(struct endpoint){ own.ip, 0 }, &ignored);
    close(fd);
}

static bool is_in_own_group(uid_t account)
{
    enum { TEXT_BYTES = 16384, GROUPS_MAX = 1024 };
    KAP_AUTO_FREE char *text = kap_alloc(TEXT_BYTES);
    struct passwd entry, *found = NULL;
    gid_t groups[GROUPS_MAX];
    int n = GROUPS_MAX;
    if (getpwuid_r(account, &entry, text, TEXT_BYTES, &found) != 0 || !found)
        return false;
    (void)getgrouplist(entry.pw_name, entry.pw_gid, groups, &n);
    for (int i = 0; i < KAP_MIN(n, (int)GROUPS_MAX); i++)
        if (groups[i] == getegid())
            return true;
    return false;
}

bool kap_socket_is_from_owner(int fd)
{
    struct endpoint own, peer;
    uid_t account;
    /* The search comes first: a socket that this process closes in between has no account any more. */
    if (!read_endpoint(fd, false, &own) || !read_endpoint(fd, true, &peer) || has_socket(&peer, &own))
        return false;
    if (!can_find_accounts)
        return is_loopback(&peer);
    return find_account(&peer, &own, &account) && (account == 0 || account == geteuid() || is_in_own_group(account));
}
