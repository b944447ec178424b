/* Which replica's reports of an event are accepted. The replicas of a task on several members raise the same
 * events, each at its own pace. One of them is the primary for a source; the reports of the others are accepted
 * only if they are new. Pure functions.
 *
 *  1. All events of the primary are accepted in its order, whatever their data times, as on a single server.
 *  2. The report of another replica is old if an event with the same or a later data time was accepted. It is also
 *     old if it reports a change to the level that is already known: replicas may see one change at different data
 *     times.
 *  3. A report that is not old waits for that of the primary. After this time it is accepted, and its replica
 *     becomes the primary.
 *  4. A replica that raised the latest accepted event is as far as the primary: its later events are new, whatever
 *     their data times. If this is the leader's replica, it becomes the primary, because its events need not be
 *     sent.
 *  5. An event that was dated far ahead of the clock does not make later ones old. Clocks of members differ, so the
 *     leader decides this and writes it to the log.
 *
 * A replica belongs to a process: after a restart a member is not primary, so data that are sent to it again change
 * nothing. */
#ifndef KAP_PROTOCOL_DELIVERY_RECORD_H
#define KAP_PROTOCOL_DELIVERY_RECORD_H

#include "protocol/delivery/delivery.h"

/* The position of an event in its source: data time, and number among the events of that time, from 1. */
struct place {
    int64_t time_ns;
    uint32_t n;
} __attribute__((packed, aligned(4)));

struct record {          /* there may be hundreds of thousands */
    struct place newest; /* the accepted event with the latest data time */
    uint32_t index;      /* the log entry of the latest change: see record_index() */
    uint32_t total;      /* number of accepted events */
    uint32_t latest;     /* the latest accepted event, as record_mark() returns it; 0: not known */
    uint16_t primary;    /* the replica, by its number in struct kap_delivery; 0: none */
    uint8_t used;        /* when it was last used: see sources_forget() */
    int8_t level : 4;    /* of the latest accepted event */
    bool known : 1;      /* an event was accepted */
    bool in_order : 1;   /* the event with the latest data time was accepted last */
    bool is_mixed : 1;   /* data times went backwards at some time: they do not say which events were accepted */
    bool reached : 1;    /* this member's replica has raised the latest accepted event */
};

/* The progress of this member's replica in a source: the latest data time and the number of its events. The lower
 * bits of the time suffice to tell it from the next one (times in whole milliseconds repeat after years). */
struct pace {
    uint64_t time : 44, n : 20;
};

/* The number of the log entry. The record contains its lower half, and the log ends at `last`. */
static inline uint64_t record_index(const struct record *r, uint64_t last)
{
    return last - ((uint32_t)last - r->index);
}

bool place_is_before(struct place a, struct place b);

/* What a replica reports about an event. */
struct report {
    struct place at;
    int32_t level, previous;
    bool tells_changes, derived;
    bool corrects;    /* the newest position was dated by a wrong clock and does not make this event old */
    uint32_t ordinal; /* number of this event among the accepted ones of its source, from 1; 0: not accepted yet */
};

/* Before the first event of a replica: it may follow the latest accepted one at the same data time. */
void record_resume(const struct record *r, struct pace *own, const struct kap_delivery_event *ev);
/* The position of the replica's next event, which has this data time. */
struct place record_next(struct pace *own, int64_t time_ns);
/* Is the latest event of this replica the latest accepted one? */
bool record_is_reached(const struct record *r, const struct pace *own);
/* For report.corrects, before an event is judged or accepted: what the leader finds.. */
bool record_is_ahead(const struct record *r, struct place at, const struct kap_clock *clock);
/* ..and whether another member has to leave the decision to the leader. */
bool record_may_be_ahead(const struct record *r, const struct report *report);
/* an event of that position or a later one was accepted */
bool record_has(const struct record *r, const struct report *report);
/* For the first event of a replica that is not accepted yet. */
bool record_is_old(const struct record *r, const struct report *report);
/* How long an event that is not old waits for the primary. `lives`: the primary's member is in the view. */
int64_t record_wait_ns(const struct record *r, bool lives, int64_t delay_ns);
void record_accept(struct record *r, const struct report *report, uint16_t primary, uint64_t index);
/* Does the record of another member, which accepted events independently, contain more? */
bool record_knows_less(const struct record *r, const struct record *other);
/* For an event that was accepted elsewhere. Between two equal reports, others may have been accepted and delivered
 * there. */
bool record_knows(const struct record *r, const struct report *report);
/* A number that distinguishes an event from otherwise equal ones, also when data times repeat. */
uint32_t record_nth(const struct record *r, const struct report *report);
uint32_t record_mark(struct place at);
/* Is a replica that reports this event as far as the primary? */
bool record_is_latest(const struct record *r, const struct report *report);

#endif
