/* The IDs of outputs. The replicas of a task get the same input, so they raise the same events of a source in the same order.
 * Each replica numbers them in the same way, and the log takes an event from whichever replica reports it first. Pure functions.
 *
 * An ID is made of data times, and not of positions in the log. So it is also equal on both sides of a partition, and for the
 * outputs of queries and UDFs. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_OUTPUT_ID_H
#define KAP_PROTOCOL_REPLICATED_LOG_OUTPUT_ID_H

#include "protocol/replicated_log/replog.h"

/* It increases with each event of a source, also if data times repeat or go back. */
struct output_id {
    int64_t time_ns; /* the highest data time so far */
    uint32_t n;      /* 1 for the event that has reached this time, 2 for the next one, and so on */
} __attribute__((packed, aligned(4)));

bool output_is_before(struct output_id a, struct output_id b);

/* What a replica reports about an event. */
struct event_report {
    struct output_id output_id;
    uint32_t ordinal;   /* number of this event among the accepted ones of its source, from 1; 0: not accepted yet */
    int64_t message_ns; /* the time of the point or batch that has caused it */
    int64_t raised_ns;  /* see struct kap_replog_event */
    int32_t level, previous;
    bool reports_changes, is_derived, is_of_batch;
    bool is_loaded; /* see struct source_record */
};

/* The latest accepted event of a source. There may be hundreds of thousands. */
struct source_record {
    int64_t message_ns, raised_ns;
    struct output_id newest_id;
    uint32_t index;     /* the log entry of the latest change: see record_index() */
    uint32_t total;     /* number of accepted events */
    uint8_t used_sweep; /* when it was last used: see sources_expire() */
    int8_t level;
    bool has_event; /* an event was accepted */
    bool is_of_batch : 1;
    bool is_loaded : 1;            /* from the disk: an earlier process has accepted the event */
    bool was_sent_partitioned : 1; /* see struct chain */
};

/* The number of the log entry. The record contains its lower half, and the log ends at `last`. */
static inline uint64_t record_index(const struct source_record *r, uint64_t last)
{
    return last - ((uint32_t)last - r->index);
}

/* ---- the replica of this member ---- */

enum counter_state {
    COUNTER_NEW,     /* as far as it knows, it has raised all events of the source */
    COUNTER_UNSURE,  /* it has not raised the earlier events, so its IDs may be too low */
    COUNTER_IN_SYNC, /* it has raised the latest accepted event, or a later one */
};

struct output_counter {
    struct output_id last_id; /* of its latest event; n is 0 before the first one */
    uint16_t replica;         /* see struct kap_replog_event */
    uint8_t state;            /* enum counter_state */
    uint8_t reporter;         /* enum reporter of proposals.c: who has reported the latest accepted event */
};

struct record_context {
    bool is_of_former_log; /* The event's entry is in a log that this member has given up, or was brought from one. */
    bool is_single;        /* no other replica raises the event */
    bool is_idle;          /* the record has not changed for longer than replicas usually lag */
    int64_t wall_ns;
};

/* Numbers the replica's next event. */
struct output_id record_next_id(const struct source_record *r, struct output_counter *counter,
                                const struct kap_replog_event *ev);
/* After record_next_id() has returned an ID that the record has, to a replica that is single or not in step. Raises the ID if the
 * event is new all the same. */
struct output_id record_resume_id(const struct source_record *r, struct output_counter *counter,
                                  const struct kap_replog_event *ev, const struct record_context *context);

/* ---- the log ---- */

bool record_has_event(const struct source_record *r,
                      const struct event_report *report); /* this event or a later one was accepted */
/* It is also old if it is a change to the level that is known: the sides of a partition may see one change at different data
 * times. Only for the first event of a replica that is not accepted yet. */
bool record_is_old(const struct source_record *r, const struct event_report *report);
/* For an event that was accepted in another view. Between two equal reports, others may have been accepted and delivered
 * there. */
bool record_covers(const struct source_record *r, const struct event_report *report);
void record_accept(struct source_record *r, const struct event_report *report, uint64_t index);
/* Does the record of another member, which accepted events independently, contain more? */
bool record_is_behind(const struct source_record *r, const struct source_record *other);
/* A number that distinguishes an event with this data time from otherwise equal ones. */
uint32_t record_nth(const struct source_record *r, const struct event_report *report, int64_t time_ns);

#endif
