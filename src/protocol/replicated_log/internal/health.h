/* Health: what happens when a member is running, but cannot do its work. ../health.h states the rules, and has the
 * functions for the driver. A member *stands back* when it knows of a majority, but cannot exchange the log with it. It
 * then stays outside of any view, sends no events and refuses writes.
 *
 * health.c owns the measurement of this member's health, and chooses the successor of an impaired leader.
 * standing_back.c owns the beacons (status messages that gossip carries when the log does not reach a peer), and the
 * decision to leave the work to other members. Neither changes the view itself: they call view.c, or are asked by
 * it. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_HEALTH_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_HEALTH_H

#include "base/containers/map.h"
#include "protocol/replicated_log/health.h"
#include "protocol/replicated_log/internal/messages.h"

/* Most series in one beacon, which has to fit into a tag of gossip. */
enum { BEACON_SERIES_MAX = 12 };

/* How fit a member is to lead (health.c). */
struct health_report {
    /* The member has reported its health. */
    bool is_known;
    /* Bits of enum kap_impairment. `impairments` are its present faults. `risks` adds those that could appear if it
     * led: the faults for which it has recently handed over, and slowness if it is already a little late. */
    unsigned impairments, risks;
};

/* This member's fitness to lead (health.c). */
struct health {
    /* The argument of kap_replog_set_impairments(). */
    unsigned driver_impairments;
    /* The share of the recent time in which ticks were overdue, from 0 to 1. */
    double late_share;
    /* The time of the latest tick at which this member was keeping up with its work, which means that `late_share` was
     * below PROMPT_SHARE. A slow leader hands over only to a follower that has confirmed a message from that time or
     * later. */
    int64_t prompt_at;
    /* `has_regular_ticks`: this member had peers at the previous tick. `is_slow`: it has KAP_IMPAIRED_SPEED. */
    bool has_regular_ticks, is_slow;
    /* The latest tick came a second or more after the one before it. */
    bool has_paused;
    /* Since when this leader has a healthier follower, or 0 if it has none. */
    int64_t healthier_since;
    /* The impairments at the latest hand-over, its time, and for how long after it they count as risks. */
    unsigned former_impairments;
    int64_t handed_over_at, risk_period_ns;
};

/* What a member announces by gossip while the log does not reach some peer (standing_back.c). */
struct beacon {
    /* Differs in each beacon of a member. */
    uint64_t serial;
    /* The number of responding members in the sender's view. It is given only if they are a majority, the sender is not
     * leaving, and it receives beacons from a member outside of that majority. Otherwise it is 0, and nobody stands
     * back because of this beacon. */
    uint64_t size;
    bool stands_back;
    /* Hashes of series. A member that stands back refuses writes, and lists some of their series here to ask whether
     * the majority gets them. A member of the majority confirms those that it receives by listing them too. If a series
     * stays unconfirmed, the first member resumes its work. */
    uint32_t series[BEACON_SERIES_MAX];
    size_t nseries;
};

/* What standing_back.c knows about a peer. */
struct peer_standing_back {
    /* The peer's latest beacon. */
    struct beacon beacon;
    /* When it began to send beacons, and when the latest one arrived. */
    int64_t first_at, received_at;
    /* The peer has sent beacons for long enough to act on them. */
    bool is_trusted;
};

/* Whether this member leaves the work to a view that it cannot join (standing_back.c). */
struct standing_back {
    /* This member has just been suspended, and does not begin to stand back before this time. */
    int64_t waits_until;
    /* This member stands back. It is then in no view. */
    bool is_active;
    /* Our encoded beacon, which is empty if none is needed, and when it was made. */
    struct kap_buf beacon;
    int64_t updated_at;
    /* The refused series that the majority has not confirmed yet, the oldest first. */
    struct refused_series {
        uint32_t series;
        int64_t refused_at;
    } refused[BEACON_SERIES_MAX];
    size_t nrefused;
    /* The set of the series that the majority has confirmed since `confirmed_since`. It is NULL unless `is_active` is
     * set. */
    struct kap_map *confirmed;
    int64_t confirmed_since;
    /* Some data reach only this member, so it does not stand back again until it has been in a majority. */
    bool is_needed;
};

/* --- health.c: when an impaired leader hands over --- */
/* Measures how late this member is, and looks for a healthier follower. */
void health_tick(struct kap_replog *replog);
/* Records that this member is a single server, so that the time until its next tick does not count as late. */
void health_note_alone(struct kap_replog *replog);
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
/* Discards the beacons of a peer that is listed anew. Those from before a removal would make this member stand back. */
void standing_back_forget_beacons(struct peer *p);
/* Returns whether beacons show a majority to which this member should leave the work. */
bool standing_back_defers_to_majority(const struct kap_replog *replog);
/* Returns whether the peer's beacons say that it stands back. */
bool standing_back_is_reported_by(const struct kap_replog *replog, const struct peer *p);
/* Returns whether beacons show that the peer is running, although it cannot share a view with this member. */
bool standing_back_is_separated_from(const struct kap_replog *replog, const struct peer *p);
/* Returns for how long a refused series has waited for the confirmation of the majority, or 0 if none waits. */
int64_t standing_back_get_unconfirmed_age(const struct kap_replog *replog);
/* Frees our beacon. */
void standing_back_done(struct kap_replog *replog);

#endif
