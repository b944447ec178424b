/* Output IDs, by which the replicated log (replog.h) accepts each alert event once, although every replica of a task
 * raises it.
 *
 * A *source* is one series with one event ID, in one run of an alert node. The replicas get the same input, so they
 * raise the same events of a source in the same order, and each numbers them in the same way:
 *   data time of the event   10      20      20      15      30
 *   output ID                (10,1)  (20,1)  (20,2)  (20,3)  (30,1)
 *
 * The *source record* describes the latest event that the log has accepted. An event with a higher ID is new, from
 * whichever replica it comes. IDs are made of data times and not of log indexes. So they are also equal on both sides
 * of a partition, and for events that come from queries and UDFs. The functions use no state but their arguments.
 *
 * A *view* is a list of members that reach each other and share one log and leader. In a partition each side has its
 * own view. An *index* is the number of a log entry. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_OUTPUT_ID_H
#define KAP_PROTOCOL_REPLICATED_LOG_OUTPUT_ID_H

#include "protocol/replicated_log/replog.h"

/* An ID that increases with each event of a source, even if data times repeat or go back. */
struct output_id {
    int64_t time_ns; /* The highest data time of the source's events so far. */
    uint32_t n;      /* Counts the events since that time was reached, from 1. */
} __attribute__((packed, aligned(4)));

/* Returns whether `a` is lower than `b`. */
bool output_is_before(struct output_id a, struct output_id b);

/* The facts about an event by which the leader decides whether it is new. */
struct event_report {
    struct output_id output_id;
    /* Number of the event among the accepted ones of its source, from 1. It is 0 until the event is accepted. */
    uint32_t ordinal;
    /* Time of the point or batch that has caused the event. */
    int64_t message_ns;
    /* When the event was raised, by the clock that the cluster shares. */
    int64_t raised_ns;
    /* The new level and the previous one. The level 0 is OK. */
    int32_t level, previous;
    /* Whether each change of the source's level raises an event; whether the event is made from other events and not
     * from data; whether a batch has caused it. */
    bool reports_changes, is_derived, is_of_batch;
    /* The event was loaded from disk, so an earlier process has accepted it. */
    bool is_loaded;
};

/* The latest accepted event of a source. There may be hundreds of thousands, so it is kept small. Fields without a
 * comment are copied from the event's struct event_report. */
struct source_record {
    int64_t message_ns, raised_ns;
    /* Output ID of the event. */
    struct output_id newest_id;
    /* Lower 32 bits of the index of the log entry that last changed the record. record_index() returns the whole
     * number. */
    uint32_t index;
    /* Number of accepted events of the source. */
    uint32_t total;
    /* Number of the sweep in which the source was last used. A sweep is a periodic search for unused sources
     * (sources_expire()). */
    uint8_t used_sweep;
    int8_t level;
    /* An event has been accepted, so the record describes one. */
    bool has_event;
    bool is_of_batch : 1;
    /* The event was loaded from disk, so an earlier process has accepted it. */
    bool is_loaded : 1;
    /* An event of the source was sent to an external endpoint since this member's view last had all members of the
     * cluster. */
    bool was_sent_partitioned : 1;
};

/* Returns the index of the log entry that last changed the record. It restores the upper bits from `last`, the index of
 * the log's last entry. */
static inline uint64_t record_index(const struct source_record *r, uint64_t last)
{
    return last - ((uint32_t)last - r->index);
}

/* --- Numbering the events of this member's replica --- */

/* How far a replica's own output IDs can be trusted. */
enum counter_state {
    COUNTER_NEW,     /* As far as is known, the replica has raised all events of the source. */
    COUNTER_UNSURE,  /* It may have missed earlier events (after a restart or join), so its IDs may be too low. */
    COUNTER_IN_SYNC, /* It has raised the latest accepted event, or a later one. */
};

/* Numbers the events that this member's replica raises for one source. */
struct output_counter {
    /* ID of its latest event. `n` is 0 before the first one. */
    struct output_id last_id;
    /* That event's `replica` (struct kap_replog_event), a number that changes when the task restarts on this member. */
    uint16_t replica;
    /* An enum counter_state. */
    uint8_t state;
    /* Whose replica supplied the latest accepted event: an enum reporter of proposals.c. */
    uint8_t reporter;
};

/* The circumstances by which record_resume_id() decides whether an event is new. */
struct record_context {
    /* The event's input is from a log that this member has abandoned after a partition, or was taken from such a log
     * into the current one. */
    bool is_of_former_log;
    /* No other replica raises the event. */
    bool is_single;
    /* The record has not changed for longer than replicas usually lag behind each other. */
    bool is_idle;
    /* The current wall-clock time. */
    int64_t wall_ns;
};

/* Advances the counter for the replica's next event `ev`, and returns the event's ID. `r` is the record of its source,
 * by which the counter's `state` is updated. */
struct output_id record_next_id(const struct source_record *r, struct output_counter *counter,
                                const struct kap_replog_event *ev);
/* Corrects an ID that may be too low. Call it when record_next_id() has returned an ID that the record already covers,
 * and the replica is the only one or not in sync. Returns an ID above the record's if the event is new all the same,
 * and otherwise the unchanged ID. The counter continues from the returned ID. */
struct output_id record_resume_id(const struct source_record *r, struct output_counter *counter,
                                  const struct kap_replog_event *ev, const struct record_context *context);

/* --- Comparing events with the accepted ones --- */

/* Returns whether the event of `report` or a later one was accepted, by the output ID alone. */
bool record_has_event(const struct source_record *r, const struct event_report *report);
/* Returns whether the latest accepted event is that of `report`: both have the same output ID and level. */
bool record_is_of_event(const struct source_record *r, const struct event_report *report);
/* Returns whether record_has_event() is true, or the event has `reports_changes` set and changes to the level that the
 * record already has. The sides of a partition may see one change at different data times. Use it only for a replica's
 * oldest unaccepted event. */
bool record_is_old(const struct source_record *r, const struct event_report *report);
/* Does the same as record_is_old() for an event that was accepted in another view. The level counts only if that view
 * had not accepted more events than the record has. Otherwise the level may have changed and changed back there. */
bool record_covers(const struct source_record *r, const struct event_report *report);
/* Updates the record for an event that was accepted at the log entry `index`. */
void record_accept(struct source_record *r, const struct event_report *report, uint64_t index);
/* Returns whether `other`, the record of a member that has accepted events independently, has a higher output ID than
 * `r`, or the same ID and more accepted events. Also returns true if `r` has no event. */
bool record_is_behind(const struct source_record *r, const struct source_record *other);
/* Returns a number that distinguishes an event with the data time `time_ns` from earlier events of its source with that
 * time. It becomes the event's `nth`. It is 0 for the first event of that time, and 2^20 + `r->total` if the data time
 * has gone back. */
uint32_t record_nth(const struct source_record *r, const struct event_report *report, int64_t time_ns);

#endif
