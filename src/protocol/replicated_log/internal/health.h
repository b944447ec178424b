/* Health: what happens when a member is running, but cannot do its work. ../health.h states the rules, and has the
 * functions for the driver.
 *
 * health.c owns the measurement of this member's health, and chooses the successor of an impaired leader.
 * standing_back.c owns the beacons, and the decision to leave the work to other members. Neither changes the view
 * itself: they call view.c, or are asked by it. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_HEALTH_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_HEALTH_H

#include "protocol/replicated_log/health.h"
#include "protocol/replicated_log/internal/messages.h"

/* A member that refuses data accepts them again when they have kept coming for this long while the others got none. Its
 * clients then know no other member. Load balancers need some of this time to notice the refusals. */
#define SOLE_DATA_NS (15 * KAP_S)

/* How fit a member is to lead (health.c). */
struct health_report {
    /* The member reports its health, which Kapacitor 0.4.0 does not. */
    bool is_known;
    /* The faults that it has, and those that it may have as a leader. Both are bits of enum kap_impairment. */
    unsigned impairments, risks;
};

/* This member's fitness to lead (health.c). */
struct health {
    /* The argument of kap_replog_set_impairments(). */
    unsigned driver_impairments;
    /* The share of the recent time in which ticks were overdue, from 0 to 1. */
    double late_share;
    /* The latest tick before which that share was low, and the tick before that one. */
    int64_t prompt_at, late_since;
    /* `has_regular_ticks`: this member had peers at the previous tick. `is_slow`: it has KAP_IMPAIRED_SPEED. */
    bool has_regular_ticks, is_slow;
    /* The latest tick came a second or more after the one before it. */
    bool has_paused;
    /* `is_starved`: this member is so much slower than the leader that it refuses data. `is_needed`: it accepts them
     * all the same, as no other member gets any. */
    bool is_starved, is_needed;
    /* The leader's `data_seconds`, and since when this member has refused data without a change of that count. */
    uint64_t leader_data_seconds;
    int64_t sole_data_since;
    /* Since when this leader has a healthier follower, or 0 if it has none. */
    int64_t healthier_since;
    /* The impairments at the latest hand-over, its time, and for how long after it they count as risks. */
    unsigned former_impairments;
    int64_t handed_over_at, doubt_ns;
};

/* What a member announces by gossip while the log does not reach some peer (standing_back.c). */
struct beacon {
    /* Differs in each beacon of a member. */
    uint64_t serial;
    /* Number of members that respond in its view, or 0 if no other member should stand back for that view. */
    uint64_t size;
    /* The cluster's clock when the member began to lead, or INT64_MAX if it does not lead. */
    int64_t leads_since_ns;
    /* Number of seconds in which its log got points. */
    uint64_t data_seconds;
    bool stands_back;
};

/* What standing_back.c knows about a peer. */
struct peer_standing_back {
    /* The peer's latest beacon. */
    struct beacon beacon;
    /* When its current series of beacons began, and when the latest one arrived. */
    int64_t first_at, received_at;
    /* The series has lasted long enough to act on it. */
    bool is_trusted;
};

/* Whether this member leaves the work to a view that it cannot join (standing_back.c). */
struct standing_back {
    /* This member stands back. It is then in no view. */
    bool is_active;
    /* Our encoded beacon, which is empty if none is needed, and when it was made. */
    struct kap_buf beacon;
    int64_t updated_at;
    /* The value of the same name in our beacon, and the `leads_from` of the view for which it was set. */
    int64_t leads_since_ns;
    uint64_t leads_from;
    /* The counters of the same names in `stats` at the previous tick. */
    uint64_t delivered, failed;
    /* Since when all attempts to deliver have failed, or 0 if they have not. */
    int64_t failing_since;
    /* Since when clients write to this member while the other view gets no data, and from when on this member therefore
     * ignores that view. Each is 0 if it does not apply. */
    int64_t sole_data_since, needed_at;
};

/* --- health.c: when an impaired leader hands over --- */
/* Measures how late this member is, and looks for a healthier follower. */
void health_tick(struct kap_replog *replog);
/* Returns what our headers say about this member's health. */
struct health_report health_make_report(const struct kap_replog *replog);
/* Returns whether the peer reports that it is slow, while this member is prompt. */
bool health_is_peer_starved(const struct kap_replog *replog, const struct peer *p);
/* Returns the healthiest follower if this member leads and is less healthy. Otherwise returns NULL. */
const struct peer *health_find_successor(struct kap_replog *replog);
/* Returns whether there has been such a follower for long enough to hand over. */
bool health_should_hand_over(const struct kap_replog *replog);
/* Reports the hand-over to the driver, and keeps this member from getting the lead back soon. */
void health_note_hand_over(struct kap_replog *replog, const struct peer *successor);

/* --- standing_back.c: leaving the work to a view that cannot be joined --- */
/* Decides whether this member stands back, and updates its beacon. */
void standing_back_tick(struct kap_replog *replog);
/* Returns whether beacons show a working view that ranks above ours. Any view does if this member is in none. */
bool standing_back_knows_better_view(const struct kap_replog *replog);
/* Returns whether the peer's beacons say that it stands back. */
bool standing_back_is_reported_by(const struct kap_replog *replog, const struct peer *p);
/* Notes that data from outside have arrived at this member, whether or not it accepts them. */
void standing_back_note_data(struct kap_replog *replog);
/* Frees our beacon. */
void standing_back_done(struct kap_replog *replog);

#endif
