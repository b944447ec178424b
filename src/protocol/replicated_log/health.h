/* How the replicated log (replog.h) deals with a member that is alive, but cannot do its work. There are three rules:
 *
 * - An impaired leader *hands over* the lead to a healthier follower, and stays in the view (health.c).
 * - Two members whose link cannot carry the log work separately, as in a partition (congestion.c).
 * - A member that knows of a majority, but cannot exchange the log with it, *stands back*: it stays outside of any
 *   view, so it sends no events and commits no writes (standing_back.c). It learns of the majority from *beacons*,
 * short messages that the driver spreads by gossip instead of the connections of the log.
 *
 * The rules of replog.h for time, ownership and threads apply. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_HEALTH_H
#define KAP_PROTOCOL_REPLICATED_LOG_HEALTH_H

#include "protocol/replicated_log/replog.h"

/* The faults that make a member a bad leader. A worse fault has a higher bit, so of two sets of them the lower number
 * is the healthier one. The values are sent to other members. */
enum kap_impairment {
    /* The member's disk does not respond. */
    KAP_IMPAIRED_DISK = 1,
    /* The member does its work late most of the time, as when it lacks processor time. The log measures this itself. */
    KAP_IMPAIRED_SPEED = 2,
    /* The member cannot read an input that only the leader reads. A follower has this impairment until it has shown
     * that it can. */
    KAP_IMPAIRED_INPUT = 4,
};

/* Both sides forget after this time which series the majority receives, as its clients may have lost it since. */
#define KAP_REPLOG_SERIES_MEMORY_NS KAP_MINUTE

/* Sets the impairments that the driver has found, as bits of enum kap_impairment. */
void kap_replog_set_impairments(struct kap_replog *replog, unsigned impairments);
/* Returns the impairments that this member's leader reports, or 0 if this member is not a follower. */
unsigned kap_replog_get_leader_impairments(struct kap_replog *replog);

/* Returns the beacon that the other members should get, which is borrowed until the next tick. It changes twice a
 * second while a member is in contact only by gossip, and is otherwise empty. */
struct kap_str kap_replog_get_beacon(const struct kap_replog *replog);
/* Processes the beacon of another member. Beacons may be lost or repeated. An unreadable one is ignored. */
void kap_replog_receive_beacon(struct kap_replog *replog, struct kap_str member, struct kap_str bytes);
/* Returns whether this member stands back. The driver then refuses the data of its clients. */
bool kap_replog_stands_back(const struct kap_replog *replog);
/* Notes a series whose points this member does not process because it stands back. `series` is a hash that is equal on
 * all members. This member resumes its work unless the majority receives that series too. */
void kap_replog_note_refused_series(struct kap_replog *replog, uint32_t series);

/* Writes the members whose condition is not KAP_MEMBER_WELL to `ret`, and returns their number. This member may be
 * among them. The IDs are borrowed until the next call that changes the log. */
size_t kap_replog_list_unwell(const struct kap_replog *replog,
                              struct kap_unwell_member ret[static KAP_MEMBERS_MAX + 1]);

#endif
