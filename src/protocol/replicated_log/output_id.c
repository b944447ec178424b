/* Implements output_id.h, which explains output IDs, sources and their records. The first half numbers the events of
 * this member's replica, and the second compares an event with the latest accepted one of its source.
 *
 * A *source* is one series with one event ID, in one run of an alert node. All replicas of a task give an event of a
 * source the same *output ID*: the highest data time so far, and a count of the events since. The source's *record*
 * describes the latest event that the replicated log has accepted, so an event with a higher ID is new. */
#include "protocol/replicated_log/output_id.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* A data time further in the future than this comes from a wrong clock. It is more than the usual difference between
 * clocks. */
#define MAX_AHEAD_NS (10 * KAP_MINUTE)

/* Base of the numbers of events whose data time has gone back. It is more than the number of events with one data
 * time. */
#define LATE_NTH_BASE (1U << 20)

static int compare_ids(struct output_id a, struct output_id b)
{
    if (a.time_ns != b.time_ns)
        return a.time_ns < b.time_ns ? -1 : 1;
    return a.n < b.n ? -1 : a.n > b.n;
}

bool output_is_before(struct output_id a, struct output_id b)
{
    return compare_ids(a, b) < 0;
}

/* --- Numbering the events of this member's replica ---
 *
 * The counter is not part of a task's state. A replica that has started from a transferred state therefore gets the
 * same IDs as the others only from its first event with a new highest data time, which is usually its very first.
 * Before that its IDs may be too low, and record_resume_id() raises them for events that are certainly new. */

struct output_id record_next_id(const struct source_record *r, struct output_counter *counter,
                                const struct kap_replog_event *ev)
{
    if (counter->replica != ev->replica) {
        if (counter->last_id.n || ev->after_ns)
            counter->state = COUNTER_UNSURE;
        counter->replica = ev->replica;
        counter->last_id.n = 0;
    }
    if (counter->last_id.n && ev->time_ns <= counter->last_id.time_ns)
        counter->last_id.n++;
    else
        counter->last_id = (struct output_id){ ev->time_ns, 1 };
    if (!r->has_event || output_is_before(r->newest_id, counter->last_id))
        counter->state = COUNTER_IN_SYNC;
    return counter->last_id;
}

/* Returns whether the event was caused by a later input entry of the log than the latest accepted event. */
static bool is_of_later_entry(const struct source_record *r, const struct kap_replog_event *ev)
{
    return ev->is_of_entry && r->raised_ns && ev->raised_ns > r->raised_ns;
}

/* Returns whether the event comes after the latest accepted one, judging by its batch, its predecessor and its time.
 * Weak evidence is enough if the record `is_idle`, as a replica that only lags would have caught up by then. */
static bool is_after_record(const struct source_record *r, const struct kap_replog_event *ev, bool is_idle)
{
    if (r->is_of_batch && ev->batch_ns && ev->batch_ns != r->message_ns)
        return ev->batch_ns > r->message_ns;
    if (!ev->after_ns || ev->after_ns != r->message_ns || ev->previous != r->level)
        return is_of_later_entry(r, ev) ? ev->time_ns >= r->message_ns : is_idle && ev->time_ns > r->message_ns;
    /* The event's predecessor looks like the latest accepted event. But if several events share that time, it may be an
     * earlier one. */
    return ev->time_ns != ev->after_ns || is_of_later_entry(r, ev) || (r->newest_id.n == 1 && is_idle);
}

/* Returns whether the event changes the level of the latest accepted event, at the same data time. This happens because
 * the recovery of a batch has the time at which the next batch begins. */
static bool changes_at_the_same_time(const struct source_record *r, const struct kap_replog_event *ev)
{
    return r->newest_id.n == 1 && ev->time_ns == r->newest_id.time_ns && ev->previous == r->level &&
           ev->level != r->level;
}

/* Returns whether a wrong clock has dated an earlier event far into the future, while this one has a plausible time. No
 * data would reach the highest time again, so all events would count as old. */
static bool is_record_in_future(const struct source_record *r, const struct kap_replog_event *ev, int64_t wall_ns)
{
    const int64_t ahead_ns = wall_ns + MAX_AHEAD_NS;
    return r->newest_id.time_ns > ahead_ns && ev->time_ns <= ahead_ns &&
           (ev->time_ns > r->message_ns || r->message_ns > ahead_ns);
}

struct output_id record_resume_id(const struct source_record *r, struct output_counter *counter,
                                  const struct kap_replog_event *ev, const struct record_context *context)
{
    /* A later entry has new points, as one log has each point once. But the logs of two sides of a partition may have
     * the same one. */
    const bool has_new_point = is_of_later_entry(r, ev) && !context->is_of_former_log;
    if (context->is_single || has_new_point || changes_at_the_same_time(r, ev) ||
        (counter->state == COUNTER_UNSURE && is_after_record(r, ev, context->is_idle)) ||
        (context->is_idle && is_record_in_future(r, ev, context->wall_ns)))
        counter->last_id = (struct output_id){ r->newest_id.time_ns, r->newest_id.n + 1 };
    if (!output_is_before(counter->last_id, r->newest_id))
        counter->state = COUNTER_IN_SYNC;
    return counter->last_id;
}

/* --- Comparing events with the accepted ones --- */

bool record_has_event(const struct source_record *r, const struct event_report *report)
{
    return r->has_event && !output_is_before(r->newest_id, report->output_id);
}

bool record_is_of_event(const struct source_record *r, const struct event_report *report)
{
    return r->has_event && compare_ids(r->newest_id, report->output_id) == 0 && r->level == report->level;
}

bool record_is_old(const struct source_record *r, const struct event_report *report)
{
    return record_has_event(r, report) ||
           (r->has_event && report->reports_changes && report->level == r->level && report->previous != report->level);
}

bool record_covers(const struct source_record *r, const struct event_report *report)
{
    return report->ordinal <= r->total ? record_is_old(r, report) : record_has_event(r, report);
}

void record_accept(struct source_record *r, const struct event_report *report, uint64_t index)
{
    r->newest_id = report->output_id;
    r->message_ns = report->message_ns;
    r->raised_ns = report->raised_ns;
    r->is_of_batch = report->is_of_batch;
    r->is_loaded = report->is_loaded;
    r->level = (int8_t)report->level;
    r->index = (uint32_t)index;
    r->has_event = true;
    r->total = KAP_MAX(r->total + 1, report->ordinal);
}

bool record_is_behind(const struct source_record *r, const struct source_record *other)
{
    const int order = r->has_event ? compare_ids(r->newest_id, other->newest_id) : -1;
    return order < 0 || (order == 0 && r->total < other->total);
}

uint32_t record_nth(const struct source_record *r, const struct event_report *report, int64_t time_ns)
{
    return time_ns == report->output_id.time_ns ? report->output_id.n - 1 : LATE_NTH_BASE + r->total;
}
