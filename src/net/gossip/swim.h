/* The gossip core: finds out which members of the cluster are alive, and spreads their addresses and tags. It
 * implements the SWIM protocol with the Lifeguard extensions, in the dialect of HashiCorp's memberlist 0.2.2 and Serf
 * 0.9.4, and interoperates with Serf agents. Comments mark the rules that we have added as extensions.
 *
 * Each member probes another one every second. A member that does not respond is suspected, and is declared failed
 * unless it refutes the suspicion in time. It refutes by announcing a higher incarnation, a counter that only the
 * member itself increases. Changes spread as broadcasts in UDP datagrams. Now and then two members also exchange their
 * whole member tables over a stream (a TCP connection), which is called a push/pull.
 *
 * The core is a state machine without sockets, threads or clocks. Its driver (net.h, or a simulator in tests) passes in
 * datagrams, stream bytes, ticks and commands. While it handles an input, the core calls struct kap_swim_io to send
 * bytes and to report events. The same inputs and seed give the same outputs. `now_ns` is always monotonic time
 * (CLOCK_BOOTTIME) and must never decrease.
 *
 * Two mechanisms keep clusters separate: each has its own gossip key (seal.h), and each member carries the cluster ID
 * in its tag "cluster", which is checked whenever a member is learned. A process that passes both checks but was never
 * added to the cluster is an observer: it is in the member table, but does not count as a member elsewhere.
 *
 * The core is not thread-safe. Callbacks borrow their arguments until they return, and may call the core only for
 * look-ups. The results of look-ups are valid until the next input. Invalid input from peers is counted, and reported
 * as an event if an operator should know. Memory is bounded by `max_members` and the limits of the queues. */
#ifndef KAP_NET_GOSSIP_SWIM_H
#define KAP_NET_GOSSIP_SWIM_H

#include "net/gossip/seal.h"
#include "net/gossip/wire.h"

struct kap_swim;

/* An IP address in network byte order, and a port in host byte order. */
struct kap_swim_addr {
    uint8_t ip[16];
    uint8_t n; /* Length of `ip`: 4 for IPv4, 16 for IPv6, or 0 if there is no address. */
    uint16_t port;
};

/* Returns whether both the IP addresses and the ports are equal. */
bool kap_swim_addr_eq(const struct kap_swim_addr *a, const struct kap_swim_addr *b);
/* Buffer size for an address as text. */
enum { KAP_SWIM_ADDR_TEXT = 64 };

/* Formats the address as "127.0.0.1:9090" or "[::1]:9090", and returns `out`, which is NUL-terminated. */
const char *kap_swim_addr_text(const struct kap_swim_addr *a, char out[KAP_SWIM_ADDR_TEXT]);

enum kap_swim_status {
    KAP_SWIM_ALIVE,
    /* The member may have failed, but can still refute that. It counts as alive. */
    KAP_SWIM_SUSPECT,
    /* The member has announced a graceful leave. */
    KAP_SWIM_LEAVING,
    /* The member has left gracefully. */
    KAP_SWIM_LEFT,
    /* The member did not refute a suspicion in time. */
    KAP_SWIM_FAILED,
};

/* Returns "alive", "suspect", "leaving", "left" or "failed". */
const char *kap_swim_status_name(enum kap_swim_status status);

enum kap_swim_role {
    /* The process was added to the cluster. */
    KAP_SWIM_MEMBER,
    /* The process takes part in gossip, but was not added to the cluster. */
    KAP_SWIM_OBSERVER,
    /* The process is kept out of the member table. Occurs only as a result of kap_swim_io.admit. */
    KAP_SWIM_REFUSED,
};

/* An entry of the member table: a member or an observer. */
struct kap_swim_member {
    const char *name;
    struct kap_swim_addr addr;
    enum kap_swim_status status;
    enum kap_swim_role role;
    /* Time of the last change of `status`. */
    int64_t since_ns;
    /* Counter that the member increases to override older messages about itself. */
    uint32_t incarnation;
    const struct kap_wire_tag *tags;
    size_t n_tags;
    /* Number of consecutive probes to which it responded only through another member or over TCP. */
    unsigned indirect_acks;
};

/* Returns the value of the member's tag `key`. The result's `p` is NULL if there is no such tag. */
struct kap_str kap_swim_get_tag(const struct kap_swim_member *m, const char *key);

enum kap_swim_event_kind {
    /* A member is new, or has returned after it had failed or left. */
    KAP_SWIM_EV_ALIVE,
    /* A member's tags, address or role have changed. */
    KAP_SWIM_EV_UPDATED,
    /* A member is suspected. `text` names the member that suspects it. */
    KAP_SWIM_EV_SUSPECT,
    /* A suspected member has refuted the suspicion. */
    KAP_SWIM_EV_RECOVERED,
    /* A member has announced that it will leave. */
    KAP_SWIM_EV_LEAVING,
    /* A member has left gracefully. */
    KAP_SWIM_EV_LEFT,
    /* A member has failed. `text` names the member that declared the failure. */
    KAP_SWIM_EV_FAILED,
    /* A member is deleted from the table. Its entry is freed after this event. */
    KAP_SWIM_EV_REAPED,
    /* The process at `addr` was refused: it belongs to another cluster, has a wrong key or is not admitted. `text` has
     * the reason, and `member` is NULL. */
    KAP_SWIM_EV_REFUSED,
    /* The process at `addr` claims the name of `member`, which may be this member. */
    KAP_SWIM_EV_CONFLICT,
    /* A join with the process at `addr` has succeeded. */
    KAP_SWIM_EV_JOINED,
    /* A join with the process at `addr` has failed. `text` has the reason. */
    KAP_SWIM_EV_JOIN_FAILED,
    /* This member has refuted a suspicion against itself. `text` names the accuser. */
    KAP_SWIM_EV_REFUTED,
    /* The leave that kap_swim_leave() began is complete. */
    KAP_SWIM_EV_LEAVE_DONE,
    /* An older process at `addr` has our name and keeps it, so this process must stop using it. */
    KAP_SWIM_EV_NAME_LOST,
};

struct kap_swim_event {
    enum kap_swim_event_kind kind;
    /* The member concerned, or NULL if there is none. */
    const struct kap_swim_member *member;
    /* The member's address, unless the kind of event says otherwise. */
    struct kap_swim_addr addr;
    /* Details, depending on the kind. May be empty, but is never NULL. */
    const char *text;
};

/* The callbacks through which the core sends bytes and reports to its driver. */
struct kap_swim_io {
    /* Sends one datagram from the gossip port. */
    void (*send)(void *ctx, const struct kap_swim_addr *to, struct kap_str bytes);
    /* Opens a stream with the ID `stream`, writes `bytes` and reads the response. The driver reports each read with
     * kap_swim_handle_response(), and any error, including an expired deadline, with kap_swim_handle_stream_error(). */
    void (*dial)(void *ctx, uint64_t stream, const struct kap_swim_addr *to, struct kap_str bytes, int64_t deadline_ns);
    /* Writes the response on a stream that a peer opened. The driver closes the stream afterwards. */
    void (*reply)(void *ctx, uint64_t conn, struct kap_str bytes);
    /* Reports an event. May be NULL. */
    void (*event)(void *ctx, const struct kap_swim_event *ev);
    /* Decides the role of a process. Called whenever a process is announced as alive, and by kap_swim_recheck(). If the
     * callback is NULL, all processes of the cluster are members. */
    enum kap_swim_role (*admit)(void *ctx, struct kap_str name, const struct kap_wire_tag *tags, size_t n);
    void *ctx;
};

struct kap_swim_config {
    /* This member's ID, 1 to 128 bytes. */
    const char *name;
    /* The address that is advertised to other members. */
    struct kap_swim_addr addr;
    /* This member's tags. The core adds the tag "cluster". */
    const struct kap_wire_tag *tags;
    size_t n_tags;
    /* Seed for all random choices. */
    uint64_t seed;
    /* The last incarnation of this member before its restart, or 0 if it is not known. */
    uint32_t incarnation;
    /* The initial keys for encryption. */
    struct kap_seal seal;

    /* Timing, with defaults from kap_swim_config_init():
     * - `probe_interval_ns`: time between probes.
     * - `probe_timeout_ns`: wait for a direct response, after which a probe continues through other members.
     * - `gossip_interval_ns`: time between rounds of broadcasts.
     * - `gossip_to_dead_ns`: how long a failed member still gets broadcasts.
     * - `push_pull_interval_ns`: time between regular push/pulls. */
    int64_t probe_interval_ns, probe_timeout_ns, gossip_interval_ns, gossip_to_dead_ns, push_pull_interval_ns;
    /* Further timing:
     * - `stream_timeout_ns`: time limit of a push/pull.
     * - `reconnect_interval_ns`: time between push/pulls with a failed member.
     * - `heal_interval_ns`: time between extra pings to suspected and failed members.
     * - `reap_interval_ns`: time between deletions of old table entries.
     * - `keep_failed_ns`: how long a failed member stays in the table. */
    int64_t stream_timeout_ns, reconnect_interval_ns, heal_interval_ns, reap_interval_ns, keep_failed_ns;
    /* Timing of graceful leaves:
     * - `keep_left_ns`: how long a member that left stays in the table.
     * - `leave_timeout_ns`: time limit for each of the two broadcasts of our own leave.
     * - `leave_linger_ns`: how long we keep responding after those broadcasts. */
    int64_t keep_left_ns, leave_timeout_ns, leave_linger_ns;
    /* Counts and factors, as in memberlist:
     * - `indirect_probes`: number of members that are asked to ping a member that does not respond.
     * - `suspicion_mult`: shortest suspicion, in probe intervals. It is scaled by log10 of the cluster size.
     * - `suspicion_max_mult`: longest suspicion, as a multiple of the shortest.
     * - `retransmit_mult`: how often a broadcast is sent, also scaled by log10 of the cluster size.
     * - `gossip_nodes`: number of members that get a datagram in each round of broadcasts.
     * - `health_max`: exclusive upper limit of the health score (kap_swim_stats.health). */
    unsigned indirect_probes, suspicion_mult, suspicion_max_mult, retransmit_mult, gossip_nodes, health_max;
    bool compress_streams;
    /* Largest number of entries in the member table. Further processes are ignored. */
    size_t max_members;
    /* Switches that disable protocol rules, to show that the tests notice. */
    struct kap_swim_faults {
        bool no_refute, no_indirect, no_lifeguard;
    } faults;
};

/* Fills in the LAN defaults of memberlist and Serf, and 1 s for our extension `heal_interval_ns`. The caller must still
 * set `name` and `addr`. */
void kap_swim_config_init(struct kap_swim_config *c);

/* Creates a core, which is disabled at first. Copies what it needs from `c` and `io`. Returns KAP_EINVAL for a bad name
 * or address, and KAP_ELIMIT if the tags are too many or too long. */
enum kap_status kap_swim_new(const struct kap_swim_config *c, const struct kap_swim_io *io, struct kap_swim **ret,
                             struct kap_error *err);
void kap_swim_free(struct kap_swim *s);

/* Starts gossip, with only this member in the table. A core that is already enabled starts anew, and forgets the other
 * members, except those that have left the same cluster. Returns KAP_ELIMIT if our tags are too long with the cluster
 * tag.
 *
 * A server without a cluster stays disabled: it sends nothing, and ignores received bytes, ticks, joins and leaves.
 * With an empty `cluster_id` the core has no cluster tag, and refuses processes that have one. */
enum kap_status kap_swim_enable(struct kap_swim *s, const char *cluster_id, int64_t now_ns, struct kap_error *err);
/* Stops gossip and forgets all members, without notifying them. A leave in progress ends with
 * KAP_SWIM_EV_LEAVE_DONE. */
void kap_swim_disable(struct kap_swim *s);
bool kap_swim_is_enabled(const struct kap_swim *s);

/* Exchanges member tables with the process at `addr`. The result is KAP_SWIM_EV_JOINED or KAP_SWIM_EV_JOIN_FAILED.
 * While the core is disabled or leaving, it does nothing and emits no event. */
void kap_swim_join(struct kap_swim *s, const struct kap_swim_addr *addr, int64_t now_ns);
/* Announces a graceful leave. Keep driving the core until KAP_SWIM_EV_LEAVE_DONE, which takes at most about twice
 * `leave_timeout_ns` plus `leave_linger_ns`. If no other member is alive, the event is emitted during this call. While
 * the core is disabled, it does nothing and emits no event. */
void kap_swim_leave(struct kap_swim *s, int64_t now_ns);
/* Replaces our tags and broadcasts them. Returns KAP_ELIMIT and changes nothing if they are too many or too long. */
enum kap_status kap_swim_set_tags(struct kap_swim *s, const struct kap_wire_tag *tags, size_t n, int64_t now_ns,
                                  struct kap_error *err);
/* Changes our advertised address and announces it. */
void kap_swim_set_addr(struct kap_swim *s, const struct kap_swim_addr *addr, int64_t now_ns);
/* Calls kap_swim_io.admit again for every other process in the table, and deletes those that it refuses. Call this
 * after members were added to or removed from the cluster. */
void kap_swim_recheck(struct kap_swim *s, int64_t now_ns);
/* Reports that a connection outside gossip to this member has failed. The member is suspected at once, and has only the
 * shortest suspicion time to refute that. */
void kap_swim_report_unreachable(struct kap_swim *s, struct kap_str name, int64_t now_ns);
/* Deletes a removed member from our table, and asks Serf agents to do the same. Returns KAP_ENOTFOUND if the table has
 * no other member of that name. */
enum kap_status kap_swim_forget(struct kap_swim *s, const char *name, int64_t now_ns, struct kap_error *err);
/* Returns the core's key ring, which the caller may change with the functions of seal.h. */
struct kap_seal *kap_swim_get_seal(struct kap_swim *s);

/* Handles a datagram that arrived on the gossip port. */
void kap_swim_handle_datagram(struct kap_swim *s, const struct kap_swim_addr *from, struct kap_str bytes,
                              int64_t now_ns);

/* Whether the core needs more bytes of a stream, or has finished with it. */
enum kap_swim_stream_state { KAP_SWIM_STREAM_MORE, KAP_SWIM_STREAM_DONE };
/* Parser state that the driver keeps for each stream that a peer opened. Initialize it with KAP_SWIM_INBOUND_START. */
struct kap_swim_inbound {
    struct kap_wire_scan scan;
};
#define KAP_SWIM_INBOUND_START ((struct kap_swim_inbound){ .scan = KAP_WIRE_SCAN_START })
/* Handles a read on a stream that a peer opened. `bytes` is everything that has arrived on it so far. On
 * KAP_SWIM_STREAM_DONE the core has passed its response, if any, to kap_swim_io.reply with the ID `conn`. If there was
 * no response, the driver closes the stream. */
enum kap_swim_stream_state kap_swim_handle_request(struct kap_swim *s, struct kap_swim_inbound *in, uint64_t conn,
                                                   const struct kap_swim_addr *from, struct kap_str bytes,
                                                   int64_t now_ns);
/* Handles a read on a stream that the core opened. `bytes` is everything that has arrived on it so far. On
 * KAP_SWIM_STREAM_DONE the driver closes the stream and reports nothing more about it. */
enum kap_swim_stream_state kap_swim_handle_response(struct kap_swim *s, uint64_t stream, struct kap_str bytes,
                                                    int64_t now_ns);
/* Handles the failure or timeout of a stream that the core opened. */
void kap_swim_handle_stream_error(struct kap_swim *s, uint64_t stream, const char *why, int64_t now_ns);

/* Runs the timers that are due. Call it at kap_swim_deadline() or later. */
void kap_swim_tick(struct kap_swim *s, int64_t now_ns);
/* Returns when the next tick is due, or INT64_MAX for never. Every input may change the result. */
int64_t kap_swim_deadline(const struct kap_swim *s);

/* Returns this member's own entry, or NULL while the core is disabled. */
const struct kap_swim_member *kap_swim_self(const struct kap_swim *s);
/* Returns NULL if the table has no member or observer of that name. */
const struct kap_swim_member *kap_swim_find(const struct kap_swim *s, struct kap_str name);
/* Returns whether other members report that a member has left, which is not in the table because it did so before this
 * one joined. */
bool kap_swim_has_left_unseen(const struct kap_swim *s, struct kap_str name);
/* Iterates over all members and observers, including this member, in the order in which they were learned:
 *   size_t i = 0;
 *   while ((m = kap_swim_next(s, &i))) ... */
const struct kap_swim_member *kap_swim_next(const struct kap_swim *s, size_t *i);

struct kap_swim_stats {
    uint64_t datagrams_in, datagrams_out, bytes_in, bytes_out;
    /* Datagrams and streams that could not be decrypted or parsed. */
    uint64_t bad_datagrams, bad_streams;
    /* Those among them that could not be decrypted. */
    uint64_t unsealed;
    /* Refusals of processes that belong to another cluster or are not admitted. */
    uint64_t refused;
    /* Probes started and failed, requests for indirect pings, probes that succeeded only over TCP, and pings sent on
     * behalf of other members. */
    uint64_t probes, probes_failed, indirect_probes, tcp_probes_answered, relays;
    /* Suspicions raised by our own probes, suspicions started for any reason, refutations by this member, and failures
     * that it declared. */
    uint64_t suspicions, suspicions_started, refutations, failures;
    /* Rounds of broadcasts that had something to send, and the number of datagrams in them (`told`). */
    uint64_t rounds, told;
    /* Push/pulls started and served, push/pulls with failed members, name conflicts, and broadcasts dropped from a full
     * queue. */
    uint64_t push_pulls, push_pulls_served, reconnects, conflicts, queue_dropped;
    /* Number of broadcasts that are currently queued. */
    uint64_t queued;
    /* Lifeguard's health score, from 0 (healthy) to `health_max` - 1. It rises when this member itself seems to be
     * slow, and gives probed members more time. */
    unsigned health;
};
struct kap_swim_stats kap_swim_stats(const struct kap_swim *s);

#endif
