/* The types of everything that the replicated log sends to other members.
 *
 * A message has a header and at most one packet. A packet is a series of parts, each of which is one request or
 * response. One type of part carries a log entry. wire.h has the functions that encode and decode their fields. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_MESSAGES_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_MESSAGES_H

#include "protocol/replicated_log/wire.h"

/* The sender or receiver of a message. impl.h defines it. */
struct peer;

/* The first byte of a message: it comes from its sender, or is wrapped for a third member to forward. */
enum message { MESSAGE_DIRECT = 1, MESSAGE_RELAYED };

/* The types of the parts of a packet. The values are sent to other members, so their order must not change. */
enum part {
    /* A log entry, from the leader, or from a follower to a candidate. */
    PART_LOG_ENTRY = 1,
    /* A follower offers an event to the leader. */
    PART_OFFER,
    /* Response to PART_OFFER: the event is a duplicate or out of date. */
    PART_OFFER_REJECTED,
    /* A candidate asks a member to follow it. */
    PART_CLAIM,
    /* Response to PART_CLAIM: the member follows, and this is the index of its last entry. */
    PART_CLAIM_ACCEPTED,
    /* A member asks the leader to let it join. */
    PART_JOIN,
    /* Response to PART_JOIN: asks for the changes since the last entry that both have. */
    PART_SEND_CHANGES,
    /* Keys of events up to that entry that are still pending at the joining member. */
    PART_PENDING,
    /* In a join: a pending event that the other side may lack. */
    PART_EVENT,
    /* In a join: a source record. */
    PART_RECORD,
    /* In a join: the state of an alert. */
    PART_STATE,
    /* The joining member has sent all of its changes. */
    PART_CHANGES_SENT,
    /* Response to PART_CHANGES_SENT: the leader begins to send its own changes. */
    PART_WELCOME,
    /* To a joining member: a topic was deleted. */
    PART_TOPIC,
    /* To the leader: a delivery has ended on this member. */
    PART_DELIVERED,
    /* The leader delegates a delivery to a follower. */
    PART_DELIVER,
    /* Response to PART_DELIVER: the attempt has failed. */
    PART_DELIVERY_FAILED,
    /* To a joining member: an event that an internal handler of the leader, such as `aggregate`, has collected. */
    PART_COLLECTED,
    /* A command for the driver of the leader. */
    PART_COMMAND,
    /* A write of points, for the leader to append. */
    PART_WRITE,
    /* Response to PART_WRITE: the log already has an equal write. */
    PART_WRITE_IN_LOG,
    /* Response to PART_COMMAND. It follows the log entries that the command has caused. */
    PART_EXECUTED,
    /* Asks the leader to assign a shared call to the sender. */
    PART_CALL,
    /* The logged response of a shared call, after PART_CALL or in a join. */
    PART_RESPONSE,
    /* To the leader: the sender has made a call, and this is the response. */
    PART_CALL_MADE,
    /* To the leader: the sender releases a call that it could not make. */
    PART_CALL_FAILED,
    /* Asks the member that has made a call for a chunk of its large response. */
    PART_READ,
    /* Response to PART_READ: the chunk. */
    PART_DATA,
    /* The entry with which a leader has passed on the lead, forwarded between the next leader and its followers. */
    PART_LEADER_TRANSFER,
    /* A log entry that only tests whether a congested link has recovered. The receiver ignores it. */
    PART_PROBE,
    /* A joining member withdraws its changes of an alert, and needs the leader's state of it. */
    PART_RETRACTED,
};

/* The types of log entries. The values are sent to other members, so their order must not change. */
enum log_kind {
    /* An accepted event, with the handlers that get it. */
    LOG_EVENT = 1,
    /* A delivery has ended. */
    LOG_DELIVERED,
    /* A new view with its members. */
    LOG_VIEW,
    /* A topic was deleted. */
    LOG_TOPIC,
    /* The state of an alert has changed without an event. */
    LOG_STATE,
    /* A source record that the leader has taken from a joining member. */
    LOG_RECORD,
    /* A write of points, or an empty one that only advances time. */
    LOG_INPUT,
    /* A shared call is assigned to a member, or released. */
    LOG_CALL,
    /* The response of a shared call. */
    LOG_RESPONSE,
};

/* Returns the bytes of a key, for use in a map or a message. */
static inline struct kap_str key_as_str(const struct kap_replog_key *key)
{
    return kap_strn((const char *)key, sizeof *key);
}

#endif
