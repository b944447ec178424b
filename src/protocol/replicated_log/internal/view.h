/* Views: which members work together, and which of them leads.
 *
 * A view is a numbered list of members that reach each other. Its first member is the leader. There is no quorum, so
 * each side of a network partition has its own view. When two views meet, the members of the weaker one join the
 * stronger one (join.h).
 *
 * view.c owns this member's role, the list of members, and the leader's lease: the time until which it may send
 * events, because no follower can have taken over yet. weight.c owns the count of points by which views are
 * compared, and presence.c the count of absent members. A peer is called missing if it is outside of our view but may
 * be running. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_VIEW_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_VIEW_H

#include "protocol/replicated_log/internal/messages.h"

/* Has two uses in deciding which view wins a partition:
 * - A partition is long (`is_long` in struct weight) once it has lasted this many seconds.
 * - Each view counts the seconds in which it got points (`data_seconds` in input.h). A lead of at least this many
 *   suggests that it got more data. A failover alone can cause a smaller lead. */
enum { SIGNIFICANT_SECONDS = 10 };

/* The role of a member in its view. */
enum role {
    /* In no view. The member asks to join one, or begins its own. */
    ROLE_OUTSIDE,
    /* Applies the entries of the leader. */
    ROLE_FOLLOWER,
    /* The leader is gone. The member claims the lead, and collects the entries that it lacks from the others. */
    ROLE_CANDIDATE,
    /* Appends entries and starts deliveries. */
    ROLE_LEADER,
};

/* A member as a view lists it. After a restart it has another process, and has to join again. */
struct view_member {
    char id[KAP_REPLOG_ID];
    uint64_t process;
};

/* This member's view and its role in it (view.c). */
struct view {
    enum role role;
    /* The members in the order in which they joined, the leader first. */
    struct view_member members[KAP_MEMBERS_MAX];
    /* Number of members, which is 0 outside of a view. */
    size_t n;
    /* The number of the view, and the process that leads it or claims to. Outside of a view, `number` is that of the
     * latest view and `leader` is 0. */
    uint64_t number, leader;
    /* Number of the view in which this member began to lead. Requests that were sent in earlier views are ignored. */
    uint64_t leads_from;
    /* The leader named by the latest view entry. It differs from `leader` while this member follows a candidate, which
     * accepts no requests yet. */
    uint64_t confirmed_leader;
    /* When the view or the leader last changed. Timeouts count from here, so a suspension of this process advances it
     * too. */
    int64_t changed_at;
    /* Since when this member could have received messages from all members of the view: none was added, and this
     * process was not suspended. */
    int64_t observing_since;
    /* Since when this leader receives messages from a *rival*, a member of another view. It is 0 if there is none. */
    int64_t rival_since;
    /* Since when a stronger view is known, or 0 if none is. */
    int64_t stronger_since;
    /* The cluster's clock when this member last abandoned its view and log for a stronger view. */
    int64_t abandoned_ns;
    /* `is_leaving`: kap_replog_leave() was called, at `leaving_at`. `has_left`: the others have taken over, or there is
     * no member to wait for. */
    bool is_leaving, has_left;
    int64_t leaving_at;
    /* Since when this leader is handing over because it is impaired, or 0 if it is not. */
    int64_t handing_over_since;
};

/* What view.c knows about a peer. A *claim* is a candidate's request to follow it in a new view. */
struct peer_view {
    /* When a message last showed that the peer is in our view. */
    int64_t confirmed_at;
    /* Since when the peer is slow to confirm our messages, or 0 if it is not. */
    int64_t slow_since;
    /* View number of the latest claim that we have sent to the peer. */
    uint64_t sent_claim;
    /* View number of our latest claim that the peer has accepted, and its last log entry at that time. */
    uint64_t accepted_claim, accepted_index;
    /* View number of a claim of the peer that we have not processed yet (0 if there is none), and its last log
     * entry. */
    uint64_t received_claim, received_index;
};

/* How much data a view has received since it last had all members. It decides which view wins a partition. */
struct weight {
    /* Number of points in that time. */
    uint64_t points;
    /* The member has begun to count points. */
    bool is_known;
    /* Members have been absent for SIGNIFICANT_SECONDS, in which most clients write at least once. */
    bool is_long;
};

/* The count of points behind the weight of this view (weight.c). */
struct weight_count {
    /* The weight that our headers report. */
    struct weight reported;
    /* A ring with the number of points in each of the latest seconds. They are added to `reported` only when they leave
     * the ring: a member whose network returns gets its clients' backlog just before it meets the other view, and must
     * not win with points that its tasks lacked during the partition. */
    int64_t recent[4];
    /* Newest second in the ring, by the monotonic clock. */
    int64_t second;
    /* When the count last restarted. It does so while the view has all members, when a member is added to the cluster,
     * and while this member is in no view. */
    int64_t complete_at;
};

/* The state by which presence.c decides whether a peer is absent. */
struct peer_presence {
    /* The last time at which we knew where the peer was: in our view, in no view, leaving or down. Until this
     * process has heard the peer, it is the time of its listing, or the one that our leader had at our join. */
    int64_t accounted_for_at;
};

/* The latest count of the listed members (presence.c). Those that are down or leaving are in none of the numbers. */
struct presence {
    /* The members of our view that respond, including this one, and the members that respond from outside of any view.
     */
    size_t with_us, outside;
    /* The other members that this process has ever heard. They may be working in another view. */
    size_t absent;
    /* The other members whose absence has begun within KAP_CUT_OFF_NS, even if this process has never heard them. */
    size_t recently_absent;
};

/* --- view.c: views and leadership --- */
/* Returns whether the process is a member of our view. */
bool view_has(const struct kap_replog *replog, uint64_t process);
/* Returns the leader if this member follows one that accepts requests. Returns NULL on the leader itself, outside of a
 * view, and while a candidate is still collecting entries. */
struct peer *view_leader(struct kap_replog *replog);
/* Returns whether the peer responds slowly while another member does not. Commits do not wait for such a peer. */
bool view_is_peer_lagging(const struct kap_replog *replog, const struct peer *p);
/* Returns the end of the lease that the follower `p` grants us. Before that time it does not take the lead without our
 * consent. */
int64_t view_lease_until(const struct kap_replog *replog, const struct peer *p);
/* Returns whether this member leads and the peer is missing: outside of the view, but possibly running and
 * delivering. */
bool view_is_peer_missing(const struct kap_replog *replog, const struct peer *p);
/* Returns whether any peer is missing, whatever this member's role is. */
bool view_has_missing_peers(const struct kap_replog *replog);
/* Returns whether peers are missing and the view has at most half of the members, so that this side may be cut off. */
bool view_is_cut_off(const struct kap_replog *replog);
/* Updates `rival_since`, which shows whether this leader receives messages from another view. */
void view_check_rivals(struct kap_replog *replog);
/* Returns whether another view was discovered less than five seconds ago, so that one of the two is about to end. */
bool view_awaits_rival(const struct kap_replog *replog);
/* Returns whether this member starts no deliveries, because it is leaving or handing over the lead. */
bool view_is_draining(const struct kap_replog *replog);
/* Returns whether this member is draining and has a follower, to which it leaves new writes and decisions. */
bool view_is_passing_lead(const struct kap_replog *replog);
/* Returns whether this member is leaving and no longer needed, because the others have all that it knows. */
bool view_is_ready_to_leave(const struct kap_replog *replog);
/* Returns how long a delivery waits before it starts, in case a member of another view makes it. Returns INT64_MAX if
 * no delivery may start, because two views are about to merge. */
int64_t view_delivery_delay_ns(const struct kap_replog *replog);
/* Returns the number of members of the view that respond to the leader, including the leader. */
size_t view_size(const struct kap_replog *replog);
/* Detects failed members and stronger views, and advances claims, joins and leadership transfers. */
void view_tick(struct kap_replog *replog);
/* Returns when view_tick() is next due, which is at most 100 ms after the latest tick. Returns INT64_MAX on a single
 * server that leads. */
int64_t view_deadline(const struct kap_replog *replog);
/* Copies the members of the view except `id` to `ret`, and returns their number. */
size_t view_list_without(const struct kap_replog *replog, const char *id, struct view_member *ret);
/* On the leader: appends a view without the peer. It does nothing if the peer is not in the view. */
void view_remove(struct kap_replog *replog, const struct peer *p);
/* Takes this member out of its view, after which it joins or begins another one. `why` is for the server's log. */
void view_abandon(struct kap_replog *replog, const char *why);
/* Does the same as view_abandon() when another view has won against ours. */
void view_yield(struct kap_replog *replog, const char *why);
/* On the leader: appends the next view to the log, and applies it. */
void view_append(struct kap_replog *replog, const struct view_member *members, size_t n);
/* Applies the view that begins at the log entry `index`, and takes the role that this member has in it. */
void view_set(struct kap_replog *replog, uint64_t number, const struct view_member *members, size_t n, uint64_t index);
/* Handles PART_CLAIM: this member follows the candidate once its own leader is gone, unless the claim is outdated. */
void view_on_claim(struct kap_replog *replog, struct peer *from, struct reader *r);
/* Handles PART_CLAIM_ACCEPTED: notes that the peer follows this candidate, and where its log ends. */
void view_on_claim_accepted(struct kap_replog *replog, struct peer *from, struct reader *r);
/* Starts the timeouts of a new member, which is in no view yet. */
void view_init(struct kap_replog *replog);
/* Makes sure that the next view that this member begins or appends has a higher number than `number`. */
void view_raise_number(struct kap_replog *replog, uint64_t number);
/* Marks this member as leaving, for kap_replog_leave(). A leader withdraws the deliveries that were not sent yet. */
void view_begin_leaving(struct kap_replog *replog);
/* Undoes view_begin_leaving(). A leader schedules its pending deliveries again. */
void view_cancel_leaving(struct kap_replog *replog);
/* Notes that a message has just shown the peer to be in our view. */
void view_confirm(struct kap_replog *replog, struct peer *p);
void view_forget(struct peer *p); /* Forgets the claims and confirmations of a peer that has restarted. */

/* --- presence.c: how many members are absent --- */
/* Updates struct presence. input.c calls it in each tick, and for each write. */
void presence_count(struct kap_replog *replog);
/* Notes that a peer has been listed. It counts as absent from now on, until it responds. */
void presence_note_listed(const struct kap_replog *replog, struct peer *p);
/* On the leader: appends to PART_WELCOME for how long each peer has been absent. One that does not count as recently
 * absent gets KAP_CUT_OFF_NS. */
void presence_put_absences(const struct kap_replog *replog, struct kap_buf *b);
/* On a joining member: reads that list, and applies it to the peers that this process has never heard. */
void presence_take_absences(struct kap_replog *replog, struct reader *r);

/* --- weight.c: how much data a view has received --- */
/* On the leader: adds points of the log to the weight of our view. `arrived_at` is when they arrived, by the monotonic
 * clock. */
void weight_add(struct kap_replog *replog, uint32_t points, int64_t arrived_at);
/* Resets the weight while the view has all members. Otherwise updates it, or copies it from the leader. */
void weight_tick(struct kap_replog *replog);

#endif
