/* Links: reliable, ordered messages between two members.
 *
 * link.c owns the queue of packets for each peer (struct link), and what the peer's messages have shown about it
 * (struct contact). relay.c sends messages through a third member when the direct connection fails. congestion.c finds
 * the links that cannot carry the log. Other files queue their requests with link_add_part(), and read struct
 * contact. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_LINK_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_LINK_H

#include "protocol/replicated_log/internal/health.h"
#include "protocol/replicated_log/internal/view.h"

/* A packet is closed when its parts reach this size. */
enum { PACKET_BYTES = 64 << 10 };

/* A numbered batch of *parts*, which are the single requests and responses of the protocol (enum part), for one peer.
 * It is kept until the peer acknowledges it. */
struct packet {
    struct packet *next;
    uint64_t number;
    int64_t queued_at;
    size_t n;
    char bytes[];
};

/* The reliable channel to one peer. A message has a header and at most one packet. Each packet arrives once and in
 * order, even if the connection breaks in between. */
struct link {
    /* Parts that are collected for the next packet. */
    struct kap_buf out;
    /* Queue of the packets that are not acknowledged. */
    struct packet *first, **last;
    /* First packet that was never sent, or NULL if all were sent. */
    struct packet *unsent;
    /* Bytes of the queued packets that were sent, and of all queued packets. */
    size_t in_flight_bytes, unacked_bytes;
    /* The outgoing stream, and the number of its latest packet. A reset drops all packets and begins a new stream. */
    uint64_t stream, number;
    /* The peer's stream, and the number of the last packet that was read from it. */
    uint64_t in_stream, in_number;
    /* `resent_at` is the start of the current wait for an acknowledgement, and `sent_at` the time of the latest
     * message. */
    int64_t resent_at, sent_at;
    /* When the latest message with a packet was sent. */
    int64_t packet_sent_at;
    /* When a packet was last acknowledged, and when packets were last found to be lost. */
    int64_t acknowledged_at, lost_at;
    /* When link_tick() last ran. New packets take this time as their `queued_at`. */
    int64_t ticked_at;
    /* A message has to be sent, even if it has only a header. */
    bool is_header_due;
};

/* What the messages of a peer show about it. Each header carries the sender's clock, and *echoes* the latest clock
 * value that the sender has received from the other side. */
struct contact {
    /* When its latest message arrived, and when its latest message arrived that no third member had relayed. */
    int64_t received_at, direct_at;
    /* Our latest clock value that the peer has echoed while it was in our view or joining it. Leases count from this
     * time. */
    int64_t echoed_at;
    /* Shortest and latest round-trip time. Both are 0 until one is measured. */
    int64_t min_rtt_ns, last_rtt_ns;
    /* The peer's latest clock value, which our headers echo. */
    uint64_t clock;
    /* Its current process, and the one before its latest restart. Each is 0 if it is not known. */
    uint64_t process, former_process;
    /* The peer's own state, from the header of its latest message. */
    struct status {
        /* A header has arrived that was addressed to our current process. Until then all fields are zero. */
        bool is_known;
        enum role role;
        /* The number of its view, the process of its leader, and its last log entry. */
        uint64_t view_number, leader, last_index;
        /* Number of members of its view that respond to their leader, including that leader. */
        size_t view_size;
        /* Number of seconds in which its log got points. */
        uint64_t data_seconds;
        /* Position of its latest points while it is in no view, and otherwise 0. */
        kap_position points_position;
        /* How much data its view has received. */
        struct weight weight;
        struct health_report health;
        /* `is_ready_to_leave`: the peer is leaving, and has passed on what the others need. `is_incomplete`: its log
         * may lack events or points. */
        bool is_ready_to_leave, is_incomplete;
        /* `awaits_commit`: the peer has writes that are not committed. `is_full`: too many input entries wait for its
         * tasks. */
        bool awaits_commit, is_full;
        /* The peer has points from another view that our log still lacks. */
        bool is_resubmitting;
        /* The peer finds its link to this member congested or stuck (congestion.c). */
        bool finds_link_unusable;
    } status;
    /* The peer left its view in an orderly way before its restart, and has delivered nothing since. */
    bool has_left_cleanly;
};

/* What congestion.c knows about the link to a peer. */
struct peer_congestion {
    /* For how long data have been late, which means that they have waited for the link for over LATE_NS (congestion.c).
     * It slowly falls again while no data are late. */
    int64_t late_ns;
    /* When the first message of the peer arrived since the data became late, or 0. */
    int64_t responds_since;
    /* `late_ns` has reached its limit, and has not fallen to 0 since. */
    bool is_congested;
};

/* What relay.c knows about a peer. */
struct peer_relay {
    /* The members that this peer reaches directly, with one bit for each index of our array `peers`. */
    unsigned __int128 reached_peers;
    /* When the direct connection last seemed to stall, or 0 if it never has. */
    int64_t stalled_at;
};

/* --- link.c: reliable messages --- */
struct peer *peer_by_id(struct kap_replog *replog,
                        struct kap_str id); /* Returns the peer with this member ID, or NULL. */
/* Returns the peer that currently runs as this process, or NULL. This member is not a peer. */
struct peer *peer_by_process(struct kap_replog *replog, uint64_t process);
/* Queues a copy of `bytes` as a part for the peer. It is sent by link_flush(). */
void link_add_part(struct peer *p, enum part part, struct kap_str bytes);
void link_reset(struct link *l); /* Drops all queued packets, and begins a new stream. It also initializes a link. */
/* Frees the packets and the buffer of a link, but not the struct itself. */
void link_free(struct link *l);
/* Makes the next tick send the peer a message with our status, even if no part is queued. */
void link_schedule_header(struct peer *p);
/* Sends the queued parts and scheduled headers to all listed peers, as far as flow control allows. */
void link_flush(struct kap_replog *replog);
/* Relays overdue packets, and schedules heartbeats. */
void link_tick(struct kap_replog *replog);
/* Returns for how long the oldest packet has waited for its acknowledgement, or 0 if there is none. */
int64_t link_get_delay(const struct kap_replog *replog, const struct peer *p);
/* Returns whether so few bytes are unacknowledged that bulk data may be added. */
bool link_has_capacity(const struct peer *p);
/* Returns whether a peer that has sent a message in the last second has not acknowledged all parts yet. */
bool link_is_busy(const struct kap_replog *replog);
/* Returns when a message, a heartbeat or a resend through a relay is next due. */
int64_t link_deadline(const struct kap_replog *replog);
/* Processes a message of a peer: its header, and then its parts. `direct` is false if it came through a relay. */
void link_receive(struct kap_replog *replog, struct peer *p, struct kap_str bytes, bool direct);

/* --- congestion.c: links that cannot carry the log --- */
/* Measures how late the data on each link are. Call it after link_flush(). */
void congestion_tick(struct kap_replog *replog);
/* Is called when the peer acknowledges a packet. Marks the link as congested if it delivers, but too late. */
void congestion_note_acknowledgement(struct kap_replog *replog, struct peer *p);
/* Returns whether the peer stays so far behind that this member goes on without it. */
bool congestion_excludes_peer(const struct kap_replog *replog, const struct peer *p);
/* Returns whether our link to the peer is unusable: congested, or stuck because a packet has been unacknowledged for
 * over KAP_TAKEOVER_NS. If the peer is a follower in another view, our link to it is idle and would show no fault, so
 * this also returns true if our link to its leader is unusable. Our headers report the result to the peer. */
bool congestion_is_found_here(const struct kap_replog *replog, const struct peer *p);
/* Returns whether we or the peer find the link stuck or congested. Neither member then tries to join the other. */
bool congestion_blocks_link(const struct kap_replog *replog, const struct peer *p);
/* Returns whether the peer should get the next log entry as a probe (PART_PROBE): a copy that it ignores, and that only
 * tests whether a congested or stuck link has recovered. */
bool congestion_wants_probes(const struct kap_replog *replog, const struct peer *p);

/* --- relay.c: forwarding through a third member --- */
/* Sends a message to a peer, and a copy through a third member if the direct connection is down or stalls. With
 * `was_sent`, the packet has been sent directly before and is overdue, so only the copy is sent. */
void relay_send(struct kap_replog *replog, struct peer *to, struct kap_str bytes, bool was_sent);
/* Appends to a header the list of the peers that this member reaches directly. */
void relay_put_reached(const struct kap_replog *replog, struct kap_buf *b);
/* Reads that list from the header of a peer. */
void relay_get_reached(struct kap_replog *replog, struct peer *p, struct reader *r);
/* Processes a message of the type MESSAGE_RELAYED: reads it if it is for this member, and otherwise forwards it. */
void relay_receive(struct kap_replog *replog, struct kap_str bytes);
/* Notes that the direct connection to the peer stalls, so that messages are relayed for a while. */
void relay_note_stall(struct kap_replog *replog, struct peer *p);

#endif
