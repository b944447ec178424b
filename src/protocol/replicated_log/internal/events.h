/* Alert events before they are in the log, and how duplicates are recognized.
 *
 * Each replica of a task raises the same events. A source is one series with one event ID, in one run of an alert
 * node. All replicas give an event of a source the same output ID (../output_id.h), and the record of the source has
 * the latest accepted one. An event is a proposal until the leader accepts it into the log. deliveries.h continues
 * from there.
 *
 * sources.c owns the table of sources, and proposals.c owns the proposals. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_EVENTS_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_EVENTS_H

#include "base/containers/table.h"
#include "base/memory/free_list.h"
#include "protocol/replicated_log/output_id.h"

/* How long a follower waits before it offers an event to the leader. Another replica has usually got the same event
 * into the log by then. */
#define OFFER_AFTER_NS (50 * KAP_MS)

/* An event that a replica on this member has raised, and that the leader has not accepted yet. */
struct proposal {
    /* Next proposal of the same source. */
    struct proposal *next;
    /* Last proposal of the source. Valid only in its first proposal. */
    struct proposal *last;
    /* Neighbours in the list of the proposals of all sources. */
    struct proposal *older, *newer;
    struct source *source;
    /* The event. Its `topic` and `id` point into its decoded event. */
    struct kap_replog_event ev;
    /* The output ID and the other facts by which duplicates are recognized. */
    struct event_report report;
    int64_t submitted_at;
    /* Number of its offer to the current leader, or 0 if it was not offered. */
    uint64_t serial;
};

/* One series with one event ID, in one run of an alert node. There may be hundreds of thousands. */
struct source {
    struct kap_replog_key key;
    /* Oldest proposal of the source, or NULL. */
    struct proposal *first;
    /* Numbers the events of this member's replica. */
    struct output_counter counter;
    /* The latest accepted event. */
    struct source_record record;
};

/* The table of all sources (sources.c). */
struct sources {
    struct kap_table by_key;
    int64_t sweep_at; /* When the table is next searched for unused sources. */
    uint8_t sweeps;   /* Number of these searches, modulo 256. It is the coarse clock by which sources age. */
};

/* All proposals of this member (proposals.c). */
struct proposals {
    /* The list of proposals, the oldest first. */
    struct proposal *first, *last;
    /* First proposal that was not offered to the leader, or NULL. */
    struct proposal *unsent;
    /* Number of the latest offer. */
    uint64_t serial;
    /* When all proposals are next checked. */
    int64_t check_at;
    /* When the log last got an event from another replica that was waiting here as a proposal, and when that proposal
     * had been submitted. Together they show whether the other replica is making progress. */
    int64_t matched_at, matched_submitted_at;
    struct kap_free_list free_list;
};

/* --- sources.c: the table of sources --- */
/* Schedules the first search for unused sources. */
void sources_init(struct kap_replog *replog);
/* Frees all sources and their table. */
void sources_done(struct kap_replog *replog);
/* Returns whether an event is a duplicate or out of date, by its output ID or because the source already has its level.
 * Use it only for the oldest event of a replica that is not accepted yet. */
bool source_is_event_old(const struct kap_replog *replog, const struct source *s, const struct kap_replog_event *ev,
                         const struct event_report *report);
/* Returns the source with this key, which is created if necessary, and marks it as used. */
struct source *source_get(struct kap_replog *replog, struct kap_replog_key key);
/* Is called for each accepted event, whose log entry is `index`. If the event is a recovery (an OK event) which the
 * driver has raised on behalf of a source, resets the level in the record of that source. */
void sources_note_recovery(struct kap_replog *replog, const struct kap_replog_event *ev,
                           const struct event_report *report, uint64_t index);
/* Periodically deletes the sources that are OK and have had no event for the configured time. Also frees the idle alert
 * queues of grouped notifications, which are messages that combine several alerts. */
void sources_expire(struct kap_replog *replog);
/* Assigns the output ID to the next event of this member's replica. Returns the event's *report*, which has that ID,
 * its levels, and the other facts by which the leader decides whether the event is new. */
struct event_report source_make_report(const struct kap_replog *replog, struct source *s,
                                       const struct kap_replog_event *ev);
/* Replaces the record of a source by one from another member or from the disk, as of the log entry `index`. Our replica
 * may have missed events that the new record includes, so its next output IDs may be too low. Its counter is therefore
 * marked as unsure, which lets the record correct them. */
void source_set_record(struct source *s, const struct source_record *record, uint64_t index);

/* --- proposals.c: events that are not accepted yet --- */
/* Takes an event of this member's replica, with its decoded event. The event is dropped if it is *old* (the log has it
 * or a later one) or *retracted* (this member has lost a partition, and the winner will raise the event itself; see
 * join.h). Otherwise the leader accepts it, and any other member keeps it as a proposal. */
void proposal_new(struct kap_replog *replog, struct source *s, const struct kap_replog_event *ev,
                  const struct event_report *report);
/* Is called after the record of a source has changed. Drops its proposals that have become old. Accepts the others if
 * this member leads, and otherwise offers them if they are due. */
void proposals_resolve(struct kap_replog *replog, struct source *s);
/* Offers all proposals again after a change of the leader, or accepts them if this member is the new one. */
void proposals_offer_again(struct kap_replog *replog);
/* Periodically drops the proposals that are old or retracted. The leader accepts the remaining ones, and any other
 * member offers those that have waited long enough. */
void proposals_tick(struct kap_replog *replog);
/* Offers all proposals that were not offered yet, without the usual wait. */
void proposals_flush(struct kap_replog *replog);
/* Returns when the proposals are next checked. */
int64_t proposals_deadline(const struct kap_replog *replog);
/* Removes the proposal whose offer `serial` the leader has accepted or rejected. */
void proposals_remove_offered(struct kap_replog *replog, const struct source *s, uint64_t serial);
/* Removes a proposal from its lists, and frees it together with its decoded event. */
void proposal_free(struct kap_replog *replog, struct proposal *p);
/* Removes the proposal that equals an event in the log, and returns its decoded event, which the caller owns. Returns
 * NULL if there is no such proposal. `from` is the process that has offered the event, or 0 for the leader's own
 * replica. */
void *proposals_take(struct kap_replog *replog, struct source *s, const struct event_report *report, uint64_t from);

#endif
