/* Types and functions shared by the files of the gossip core, which detects failed members with the SWIM protocol of
 * HashiCorp's memberlist and Serf. swim.h has the interface and the basic terms.
 *   swim.c         life cycle, timers, look-ups
 *   swim_table.c   member table, and the rules for alive, suspect and dead messages
 *   swim_probe.c   failure detector
 *   swim_packet.c  sending and receiving datagrams
 *   swim_stream.c  push/pulls (exchanges of whole member tables) and pings over TCP
 *   swim_serf.c    Serf's intents, user events and graceful leave
 *   swim_query.c   Serf's queries
 *
 * The protocol has two layers. The memberlist layer probes members, which it calls nodes, and classifies them as alive,
 * suspect, dead or left. An accusation is a suspect or dead message; the accused member refutes it with a higher
 * incarnation number. The Serf layer on top adds intents, which announce that a member joins or is about to leave. It
 * orders them by Lamport time (`ltime`), a logical clock. The member table has all known members, and the ring lists
 * those of the memberlist layer in the order in which they are probed.
 *
 * The core is not thread-safe. All functions take the time from `now_ns` of struct kap_swim, which the public entry
 * points set. A function named *_tick() does nothing until its timer is due. */
#ifndef KAP_NET_GOSSIP_SWIM_IMPL_H
#define KAP_NET_GOSSIP_SWIM_IMPL_H

#include "net/gossip/broadcast.h"
#include "net/gossip/swim.h"
#include "base/memory/arena.h"
#include "base/time/duration.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

enum {
    /* Maximum number of accusers that are counted for one suspicion, including the first. */
    SWIM_ACCUSERS = 8,
    /* Maximum number of suspected members that get an extra ping in each heal interval. */
    SWIM_HEAL_SUSPECTS = 8,
    /* Maximum number of outstanding pings that are not probes (struct swim_ping). */
    SWIM_PINGS = 256,
    /* Maximum number of outgoing streams at a time. */
    SWIM_STREAMS = 64,
    /* Number of refused names that are remembered, so that their pings are ignored. */
    SWIM_REFUSED = 32,
    /* Maximum number of intents that are kept for members that are not in the table yet. */
    SWIM_INTENTS = 256,
    /* Number of recent Lamport times for which user events and queries are remembered. */
    SWIM_LTIME_SLOTS = 512,
    /* Maximum number of tags of one member. */
    SWIM_TAGS = 64,
    /* Longest encoded tags that are accepted from others. We send at most KAP_WIRE_META_BYTES. */
    SWIM_META_BYTES = 1024,
    /* Deepest nesting of compound and compressed messages. */
    SWIM_NESTING = 8,
};

/* A member's status in the Serf layer. The numbers are those of Serf's wire format. */
enum serf_status { SERF_NONE, SERF_ALIVE, SERF_LEAVING, SERF_LEFT, SERF_FAILED };

/* The timer after which a suspected member is declared dead. Each further accuser shortens it. */
struct swim_suspicion {
    bool is_running;
    /* Number of further accusers that reduce the timeout to `min_ns`, and the number seen so far. */
    unsigned confirmations_needed, confirmations;
    /* Hashes of the accusers' names. */
    uint64_t accusers[SWIM_ACCUSERS];
    /* Start of the suspicion, its shortest and longest duration, and the time at which it expires. */
    int64_t start_ns, min_ns, max_ns, fire_ns;
};

/* An entry of the member table: a member, or an observer, which takes part in gossip but was not added to the
 * cluster. */
struct swim_node {
    /* The public part. It points to `name` and `tags`, which this struct owns. */
    struct kap_swim_member pub;
    char *name;
    struct kap_wire_tag *tags;
    /* The tags in encoded form. The strings of `tags` point into it. */
    char *meta;
    size_t meta_n;
    /* The protocol versions that the member supports. */
    struct kap_msgpack_vsn vsn;
    /* State in the memberlist layer. */
    enum kap_wire_state state;
    /* Time of the last change of `state`. */
    int64_t state_ns;
    /* The member is in the ring. Failed and left members drop out of it some time after `gossip_to_dead_ns`, but the
     * Serf layer keeps them in the table much longer. */
    bool is_in_ring;
    /* Index in the ring. */
    size_t ring_index;
    struct swim_suspicion suspicion;
    /* Status in the Serf layer. */
    enum serf_status serf;
    /* Lamport time of the latest intent about the member. */
    uint64_t status_ltime;
};

/* The current probe: a ping to one member, repeated through other members and over TCP if no ack arrives. */
struct swim_probe {
    /* `is_indirect` is set once other members were asked to ping the target, and `has_tcp_ack` once the target has
     * responded over TCP. */
    bool is_running, is_indirect, has_tcp_ack;
    struct swim_node *target;
    /* Sequence number of the ping, which the ack repeats. */
    uint32_t seq;
    /* Negative acks that those members should send if the target is down, and the number received. */
    unsigned nacks_expected, nacks;
    /* ID of the stream of the TCP ping, or 0. */
    uint64_t tcp_stream;
    /* The times at which the indirect phase begins, and at which the probe ends. */
    int64_t indirect_ns, end_ns;
};

/* An outstanding ping that is not a probe. A relay is sent on behalf of another member, and a heal ping checks whether
 * a failed member is back. */
struct swim_ping {
    enum { SWIM_PING_RELAY, SWIM_PING_HEAL } kind;
    uint32_t seq;
    /* For a relay, the sequence number of the requester's probe. */
    uint32_t requester_seq;
    /* The requester expects a negative ack if the target does not respond. */
    bool needs_nack;
    /* For a relay, the requester's address. For a heal ping, the target's address. */
    struct kap_swim_addr addr;
    int64_t deadline_ns;
};

/* A stream (TCP connection) that this member opened, and on which it awaits the response. */
struct swim_stream {
    enum { SWIM_STREAM_PING, SWIM_STREAM_PUSH_PULL } kind;
    uint64_t id;
    /* Sequence number of a ping. */
    uint32_t seq;
    /* `is_join` marks a push/pull as a join. With `reports_result`, its success or failure is emitted as an event. */
    bool is_join, reports_result;
    struct kap_swim_addr addr;
    /* Progress in finding the end of the response. */
    struct kap_wire_scan scan;
    int64_t deadline_ns;
};

/* The latest join or leave intent about a member that is not in the table yet. */
struct swim_intent {
    bool is_leave;
    /* A peer lists the member as left, so it has restarted if it appears. */
    bool has_left;
    uint64_t ltime;
    int64_t received_ns;
};

/* The user events (broadcasts of the command `serf event`) seen for one Lamport time, kept so that each is forwarded
 * only once. */
struct swim_event_slot {
    uint64_t ltime;
    struct kap_buf events; /* Concatenation of `n` encoded {Name, Payload} objects. */
    uint32_t n;
};

/* The IDs of the Serf queries seen for one Lamport time, kept so that each is handled only once. */
struct swim_query_slot {
    uint64_t ltime;
    uint32_t ids[8];
    unsigned n;
};

/* The broadcast queues, in order of priority. QUEUE_MEMBERS has the alive, suspect and dead messages. */
enum swim_queue { QUEUE_MEMBERS, QUEUE_INTENTS, QUEUE_QUERIES, QUEUE_EVENTS, N_QUEUES };

/* The steps of our graceful leave: broadcast the leave intent, broadcast our own dead message, then linger while both
 * spread. */
enum swim_leave { LEAVE_NO, LEAVE_INTENT, LEAVE_DEAD, LEAVE_LINGER, LEAVE_DONE };

struct kap_swim {
    struct kap_swim_config cfg;
    struct kap_swim_io io;
    struct kap_random random;
    /* Owns the strings of `own_tags`, which are our tags without the cluster tag. */
    struct kap_arena *own_tags_arena;
    struct kap_wire_tag own_tags[SWIM_TAGS];
    size_t n_own_tags;
    char *name;
    char *cluster_id;
    bool is_enabled;
    /* Time of the current input, and the time at which gossip was enabled. */
    int64_t now_ns, enabled_ns;

    /* The member table, which maps names to struct swim_node. */
    struct kap_map *nodes;
    struct swim_node *self;
    /* The members of the memberlist layer, in the order in which they are probed. `ring_next` is the index of the next
     * one. */
    struct swim_node **ring;
    size_t n_ring, cap_ring, ring_next;
    /* Our current incarnation, and the sequence number of our latest ping. */
    uint32_t incarnation, seq;
    /* Lifeguard's health score. 0 is healthy; more means that this member itself seems to be slow. */
    unsigned health;
    struct {
        /* Number of times that a rival, which is another process at a different address, has claimed our name. At most
         * one claim per second is counted. */
        unsigned claims;
        /* Times of the first and the latest counted claim. */
        int64_t first_ns, last_ns;
    } rival;

    /* The incarnation that our name had at another address, whose leave still has to be sent to observers, or 0. */
    uint32_t reclaimed_incarnation;
    struct {
        /* Hash of a name that was recently refused. The entry expires at `until_ns`. */
        uint64_t name_hash;
        int64_t until_ns;
    } refused[SWIM_REFUSED];
    /* Counter that selects the entry of `refused` to overwrite next. */
    size_t refused_next;

    struct kap_broadcasts queues[N_QUEUES];
    struct swim_probe probe;
    struct swim_ping pings[SWIM_PINGS];
    size_t n_pings;
    struct swim_stream streams[SWIM_STREAMS];
    size_t n_streams;
    /* ID of the latest outgoing stream. */
    uint64_t last_stream;

    /* The time at which each timer is due next. `suspicion_ns` is the earliest expiry of a suspicion. */
    int64_t probe_ns, gossip_ns, push_pull_ns, reconnect_ns, heal_ns, reap_ns, suspicion_ns, send_all_ns;
    /* Our alive message has to be sent directly to every member at `send_all_ns`. */
    bool is_send_all_due;
    /* Earliest time for the next event about bytes that could not be decrypted. */
    int64_t decrypt_event_ns;
    /* Earliest time for the next push/pull with an unknown process that has probed us. */
    int64_t stranger_sync_ns;
    enum swim_leave leave;
    /* Time of the next check of the leave, and how long its current step has lasted. */
    int64_t leave_ns, leave_waited_ns;
    /* ID of the broadcast that the current step of the leave waits for. */
    uint64_t leave_broadcast;

    /* Serf's Lamport clocks for intents, user events and queries. */
    uint64_t clock, event_clock, query_clock;
    /* Maps the names of members that are not in the table yet to struct swim_intent. */
    struct kap_map *intents;
    /* Recent user events and queries, indexed by Lamport time modulo SWIM_LTIME_SLOTS. */
    struct swim_event_slot events[SWIM_LTIME_SLOTS];
    struct swim_query_slot queries[SWIM_LTIME_SLOTS];
    /* Total size of the encoded events in `events`. */
    size_t event_bytes;

    /* The datagram that is being assembled. */
    struct kap_packet packet;
    /* Scratch buffers for a decrypted datagram, and for an outgoing one before and after encryption. */
    struct kap_buf open_buf, packet_buf, sealed_buf;
    struct kap_swim_stats stats;
};

/* Our protocol versions: minimum, maximum and current of memberlist, then the same of Serf. A maximum of 5 tells peers
 * that we support TCP pings, nacks and CRCs. */
extern const struct kap_msgpack_vsn swim_vsn;

/* --- swim.c --- */
/* Reports an event to the driver. `node` may be NULL. If `addr` is NULL, the member's address is reported. */
void swim_emit_event(struct kap_swim *s, enum kap_swim_event_kind kind, const struct swim_node *node,
                     const struct kap_swim_addr *addr, const char *text);
/* Returns how often a broadcast is sent in a cluster of `n` members. */
unsigned swim_retransmit_limit(const struct kap_swim *s, size_t n);
/* Picks up to `n` random members of the ring that satisfy `want`, never this member. Returns the number picked. */
size_t swim_pick_random(struct kap_swim *s, size_t n, struct swim_node **out,
                        bool (*want)(const struct kap_swim *s, const struct swim_node *node, const void *arg),
                        const void *arg);
/* Returns the number of table entries that satisfy `want`. */
size_t swim_count(const struct kap_swim *s, bool (*want)(const struct swim_node *node));
/* Returns whether the member's status in the Serf layer is SERF_FAILED. */
bool swim_has_failed(const struct swim_node *node);
/* Builds an address from raw IP bytes. Returns false unless there are 4 or 16 of them. */
bool swim_make_addr(struct kap_str ip, uint16_t port, struct kap_swim_addr *ret);
/* Returns the raw IP bytes, borrowed from `a`. */
struct kap_str swim_addr_ip(const struct kap_swim_addr *a);
struct kap_str swim_name(const struct swim_node *node);

/* --- swim_table.c --- */
/* Look up a member in the whole table, or only in the ring. Both return NULL if it is not there. */
struct swim_node *swim_find(const struct kap_swim *s, struct kap_str name);
struct swim_node *swim_find_in_ring(const struct kap_swim *s, struct kap_str name);
/* Adds an entry to the table and the ring. Its state is dead until an alive message is applied. */
struct swim_node *swim_node_new(struct kap_swim *s, struct kap_str name);
void swim_node_free(struct swim_node *node);
/* Deletes a member from the table and frees it. With `report` it emits KAP_SWIM_EV_REAPED first. */
void swim_erase(struct kap_swim *s, struct swim_node *node, bool report);
/* Removes a member from the ring, but keeps it in the table. */
void swim_remove_from_ring(struct kap_swim *s, struct swim_node *node);
/* Copies the encoded tags into the entry, and decodes them. */
void swim_set_meta(struct swim_node *node, struct kap_str meta);
/* Set the state of the memberlist layer or of the Serf layer, and update the public status. */
void swim_set_state(struct kap_swim *s, struct swim_node *node, enum kap_wire_state state);
void swim_set_serf_status(struct kap_swim *s, struct swim_node *node, enum serf_status serf);
/* Increases our incarnation and broadcasts our alive message. */
void swim_announce_self(struct kap_swim *s);
/* Queue an alive message, or a suspect or dead message. It replaces a queued one with the same key, which normally is
 * the member's name. */
void swim_broadcast_alive(struct kap_swim *s, const struct swim_node *node);
void swim_broadcast_accusation(struct kap_swim *s, enum kap_wire_type type, struct kap_str key,
                               const struct kap_wire_accusation *a);
/* Apply an alive, suspect or dead message to the table, and broadcast it if it is news. */
void swim_handle_alive(struct kap_swim *s, const struct kap_wire_alive *a);
void swim_handle_suspect(struct kap_swim *s, const struct kap_wire_accusation *a);
void swim_handle_dead(struct kap_swim *s, const struct kap_wire_accusation *a);
/* Declares the members dead whose suspicions have expired. */
void swim_fire_suspicions(struct kap_swim *s);
/* Checks a process by its cluster tag and by kap_swim_io.admit. Returns NULL and sets `*ret_role` if it is accepted,
 * otherwise a static text with the reason. */
const char *swim_check_admission(const struct kap_swim *s, struct kap_str name, struct kap_str meta,
                                 enum kap_swim_role *ret_role);
/* Remembers a refused name for a minute, and reports it unless it was remembered already. */
void swim_note_refused(struct kap_swim *s, struct kap_str name, const struct kap_swim_addr *addr, const char *why);
/* Counts bytes that could not be decrypted, and reports them at a limited rate. */
void swim_note_decrypt_error(struct kap_swim *s, const struct kap_swim_addr *from, const char *why);
/* Returns true if the name was refused within the last minute. */
bool swim_is_refused(const struct kap_swim *s, struct kap_str name);
/* Schedules our alive message to be sent directly to every member, which swim_send_all_tick() does. */
void swim_schedule_send_all(struct kap_swim *s);
void swim_send_all_tick(struct kap_swim *s);
/* Makes the others use our address for our name, which they have at another address with `old_incarnation`. */
void swim_reclaim_name(struct kap_swim *s, uint32_t old_incarnation);

/* --- swim_probe.c --- */
/* Advances the current probe, and starts the next one when it is due. */
void swim_probe_tick(struct kap_swim *s);
/* Expires relays and heal pings that got no ack, and sends the negative acks that were requested. */
void swim_pings_tick(struct kap_swim *s);
/* Pings some suspected members and one failed member. */
void swim_heal_tick(struct kap_swim *s);
/* Handle the datagrams of the failure detector. `body` is the message without its type byte. */
void swim_handle_ping(struct kap_swim *s, struct kap_str body, const struct kap_swim_addr *from);
void swim_handle_indirect_ping(struct kap_swim *s, struct kap_str body, const struct kap_swim_addr *from);
void swim_handle_ack(struct kap_swim *s, struct kap_str body, const struct kap_swim_addr *from);
void swim_handle_nack(struct kap_swim *s, struct kap_str body);
/* Records the result of a TCP ping, if it belongs to the current probe. */
void swim_finish_tcp_ping(struct kap_swim *s, uint64_t stream, bool answered);
/* Adds `delta` to the health score, within its limits. A positive value makes it worse. */
void swim_adjust_health(struct kap_swim *s, int delta);

/* --- swim_packet.c --- */
/* Sends queued broadcasts to a few random members. */
void swim_gossip_tick(struct kap_swim *s);
/* Queues a copy of `message` for broadcast. It replaces a queued message with the same non-empty `key`. */
void swim_queue_broadcast(struct kap_swim *s, enum swim_queue queue, struct kap_str key, struct kap_str message);
/* Returns whether any of the broadcast queues has a message. */
bool swim_has_broadcasts(const struct kap_swim *s);
/* Sends `message` in a datagram that is filled up with queued broadcasts. */
void swim_send_piggyback(struct kap_swim *s, const struct kap_swim_addr *to, struct kap_str message);
/* Sends `message` alone. Set `crc` only if the receiver is known to support CRCs. */
void swim_send_bare(struct kap_swim *s, const struct kap_swim_addr *to, struct kap_str message, bool crc);
/* Sends two messages in one datagram, with a CRC. */
void swim_send_pair(struct kap_swim *s, const struct kap_swim_addr *to, struct kap_str a, struct kap_str b);

/* --- swim_stream.c --- */
/* Starts an exchange of member tables with `to`. `join` marks it as a join, whose tables are checked more strictly. The
 * last argument requests KAP_SWIM_EV_JOINED or KAP_SWIM_EV_JOIN_FAILED. */
void swim_start_push_pull(struct kap_swim *s, const struct kap_swim_addr *to, bool join, bool reports_result);
/* Starts a ping over TCP. Returns the ID of the stream, or 0 if none can be opened. */
uint64_t swim_start_tcp_ping(struct kap_swim *s, const struct swim_node *node, uint32_t seq, int64_t deadline_ns);
/* Starts the regular push/pull with a random member. */
void swim_push_pull_tick(struct kap_swim *s);
/* Fails the outgoing streams whose deadlines have passed. */
void swim_streams_tick(struct kap_swim *s);

/* --- swim_serf.c --- */
/* Update the Serf status and emit an event when the memberlist layer finds a member alive again, or finds it dead or
 * left. `by` names the member that declared that. */
void swim_serf_on_alive(struct kap_swim *s, struct swim_node *node);
void swim_serf_on_dead(struct kap_swim *s, struct swim_node *node, const char *by);
/* Handles a Serf message, which begins with its Serf type byte. */
void swim_handle_serf_message(struct kap_swim *s, struct kap_str message, const struct kap_swim_addr *from);
/* Encode our Serf state for a push/pull, and merge that of a peer. */
void swim_serf_encode_state(struct kap_swim *s, struct kap_buf *b);
void swim_serf_merge_state(struct kap_swim *s, struct kap_str state);
/* Broadcasts a join intent for this member. */
void swim_serf_announce_join(struct kap_swim *s);
/* Broadcasts a leave intent for `name`. With `prune`, receivers also delete the member. */
void swim_serf_announce_leave(struct kap_swim *s, struct kap_str name, bool prune);
/* Deletes old intents about members that never appeared. */
void swim_serf_expire_intents(struct kap_swim *s);
/* Forgets all intents, user events and queries. The Lamport clocks keep their values. */
void swim_serf_reset(struct kap_swim *s);
/* Advances our graceful leave. */
void swim_leave_tick(struct kap_swim *s);
/* Ends the leave and emits KAP_SWIM_EV_LEAVE_DONE. */
void swim_finish_leave(struct kap_swim *s);

/* --- swim_query.c --- */
/* Handles a Serf query. `message` is `body` with its Serf type byte, for forwarding. */
void swim_handle_query(struct kap_swim *s, struct kap_str body, struct kap_str message);
/* Forwards a query response that another member has asked us to relay. */
void swim_handle_relay(struct kap_swim *s, struct kap_str body);

#endif
