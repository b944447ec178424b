/* Runs gossip, by which members detect each other's failures, on real sockets. This is the driver of the gossip core
 * (swim.h), a state machine without I/O. It owns the core, serves UDP and TCP on the gossip port, and runs the core's
 * timers. cluster/membership uses it. All calls and callbacks happen on the thread of the libuv loop.
 *
 * Host names are resolved in the background. Our own advertised name is resolved again every minute, so that a changed
 * address is announced; addr.h explains how the address is chosen.
 *
 * Seeds are the addresses of members that should be present. A seed that is not alive is resolved and joined again and
 * again, which brings a restarted member back even if addresses have changed.
 *
 * At most 128 incoming TCP connections are served at a time, each limited to 10 s and 4 MiB. Network errors after the
 * start show only in counters and events. */
#ifndef KAP_NET_GOSSIP_NET_H
#define KAP_NET_GOSSIP_NET_H

#include "net/gossip/swim.h"
#include "base/time/clock.h"
#include <uv.h>

struct kap_gossip_net;

struct kap_gossip_seed {
    /* The member's ID. If it is NULL, the address is tried until a member responds, and again whenever no other member
     * is alive. */
    const char *name;
    /* "host:port" */
    const char *addr;
};

struct kap_gossip_config {
    /* Address to listen on: "host:port", or ":9090" for all interfaces. */
    const char *bind;
    /* Address to advertise, as "host:port". Port 0 stands for the bound port. */
    const char *advertise;
    /* The operator has set `advertise`, so it is used as it resolves. Otherwise a better address may be chosen
     * (addr.h). */
    bool is_advertise_fixed;
    /* JSON body of the response to an HTTP GET request on the gossip port, or NULL for no response. */
    const char *http_response;
    /* Settings of the core. Its `addr` is ignored, because the driver determines the address. */
    struct kap_swim_config swim;
    const struct kap_clock *clock;
    /* The callbacks of the same names in struct kap_swim_io: report an event, and decide whether a process is a member.
     * They run inside the core, so they may look up members but must not change anything. Both may be NULL. */
    void (*event)(void *ctx, const struct kap_swim_event *ev);
    enum kap_swim_role (*admit)(void *ctx, struct kap_str name, const struct kap_wire_tag *tags, size_t n);
    void *ctx;
};

/* Binds the port and listens. Gossip begins only after kap_gossip_enable(). On failure, such as a port in use, the
 * message names the address, and the loop must still run once more to close the handles. */
enum kap_status kap_gossip_start(uv_loop_t *loop, const struct kap_gossip_config *config, struct kap_gossip_net **ret,
                                 struct kap_error *err);
/* Closes all sockets, then frees `net` and calls `stopped` (may be NULL) from the loop. The other members are not
 * notified. For a graceful leave, first call kap_gossip_leave() and wait for KAP_SWIM_EV_LEAVE_DONE. */
void kap_gossip_stop(struct kap_gossip_net *net, void (*stopped)(void *ctx), void *ctx);

/* Returns the core, for look-ups. Changes must go through the functions below, which also update the timer. */
const struct kap_swim *kap_gossip_core(const struct kap_gossip_net *net);
uint16_t kap_gossip_port(const struct kap_gossip_net *net); /* Returns the bound port. */

/* Starts gossip in the given cluster, as soon as the address to advertise is known. If gossip runs already, it starts
 * anew and forgets the other members. */
enum kap_status kap_gossip_enable(struct kap_gossip_net *net, const char *cluster_id, struct kap_error *err);
/* Stops gossip and forgets all members, without notifying them. */
void kap_gossip_disable(struct kap_gossip_net *net);
/* Resolves `addr` and makes one attempt to join the process there. The result is the event KAP_SWIM_EV_JOINED or
 * KAP_SWIM_EV_JOIN_FAILED, except during a leave or stop. Returns KAP_EINVAL if `addr` is not "host:port".
 * Attempts to join seeds cause the same events, and a failed look-up of our own name
 * causes KAP_SWIM_EV_JOIN_FAILED too. */
enum kap_status kap_gossip_join(struct kap_gossip_net *net, const char *addr, struct kap_error *err);
/* Replaces the list of seeds, in which the addresses of one member follow each other. The strings are copied. */
void kap_gossip_set_seeds(struct kap_gossip_net *net, const struct kap_gossip_seed *seeds, size_t n);
/* Reports that another member has reached this machine at `ip`, which may change the advertised address. An invalid or
 * loopback address is ignored. */
void kap_gossip_report_own_ip(struct kap_gossip_net *net, const char *ip);
/* Begins a graceful leave, which ends with KAP_SWIM_EV_LEAVE_DONE. There is no such event if gossip is not running.
 * This is final: kap_gossip_enable() has no effect afterwards. */
void kap_gossip_leave(struct kap_gossip_net *net);
/* Replaces this member's tags and broadcasts them. Returns KAP_ELIMIT if they are too long. */
enum kap_status kap_gossip_set_tags(struct kap_gossip_net *net, const struct kap_wire_tag *tags, size_t n,
                                    struct kap_error *err);
/* Calls `admit` again for all other processes. Use it after members were added or removed. */
void kap_gossip_recheck(struct kap_gossip_net *net);
/* Reports that a connection outside gossip to this member has failed, so it is suspected at once. */
void kap_gossip_report_unreachable(struct kap_gossip_net *net, struct kap_str name);
/* Returns the ring of encryption keys, which the caller may change. Changes apply from the next datagram on. */
struct kap_seal *kap_gossip_get_seal(struct kap_gossip_net *net);

/* Counters of the driver. A stream is a TCP connection, which carries one request and its response. */
struct kap_gossip_stats {
    uint64_t send_errors, streams_accepted, streams_refused, streams_dialled, stream_timeouts, resolve_errors;
};
struct kap_gossip_stats kap_gossip_stats(const struct kap_gossip_net *net);

#endif
