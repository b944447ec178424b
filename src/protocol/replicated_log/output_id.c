#include "protocol/replicated_log/output_id.h"

#include "base/duration.h"
#include "base/mem.h"

#define AHEAD_NS (10 * KAP_MINUTE) /* more than the usual difference between clocks */

#define TIMES_AGAIN (1U << 20) /* more than the events of one data time */

static int compare(struct output_id a, struct output_id b)
{
    if (a.time_ns != b.time_ns)
        return a.time_ns < b.time_ns ? -1 : 1;
    return a.n < b.n ? -1 : a.n > b.n;
}

bool output_is_before(struct output_id a, struct output_id b)
{
    return compare(a, b) < 0;
}

/* ---- the replica of this member ----
 * The ID is not part of a task's state. A replica that has taken a state has the IDs of the others from the first event on
 * whose data time is the highest one. That is usually its first event. */

struct output_id record_next(const struct record *r, struct pace *own, const struct kap_replog_event *ev)
{
    if (own->replica != ev->replica) {
        if (own->at.n || ev->after_ns)
            own->state = PACE_UNSURE;
        own->replica = ev->replica;
        own->at.n = 0;
    }
    if (own->at.n && ev->time_ns <= own->at.time_ns)
        own->at.n++;
    else
        own->at = (struct output_id){ ev->time_ns, 1 };
    if (!r->known || output_is_before(r->newest, own->at))
        own->state = PACE_IN_STEP;
    return own->at;
}

static bool is_of_later_entry(const struct record *r, const struct kap_replog_event *ev)
{
    return ev->is_of_entry && r->raised_ns && ev->raised_ns > r->raised_ns;
}

/* Whether the event comes after the latest accepted one. */
static bool follows(const struct record *r, const struct kap_replog_event *ev, bool is_quiet)
{
    if (r->is_of_batch && ev->batch_ns && ev->batch_ns != r->message_ns)
        return ev->batch_ns > r->message_ns;
    if (!ev->after_ns || ev->after_ns != r->message_ns || ev->previous != r->level)
        return is_of_later_entry(r, ev) ? ev->time_ns >= r->message_ns : is_quiet && ev->time_ns > r->message_ns;
    /* Its previous event looks like the latest accepted one. Of several events with one time, it may be an earlier one. */
    return ev->time_ns != ev->after_ns || is_of_later_entry(r, ev) || (r->newest.n == 1 && is_quiet);
}

/* The recovery of a batch has the time at which the next batch begins. */
static bool changes_at_the_same_time(const struct record *r, const struct kap_replog_event *ev)
{
    return r->newest.n == 1 && ev->time_ns == r->newest.time_ns && ev->previous == r->level && ev->level != r->level;
}

/* A wrong clock has dated an earlier event, so no data would reach the highest time again. */
static bool is_out_of_reach(const struct record *r, const struct kap_replog_event *ev, int64_t wall_ns)
{
    const int64_t ahead_ns = wall_ns + AHEAD_NS;
    return r->newest.time_ns > ahead_ns && ev->time_ns <= ahead_ns &&
           (ev->time_ns > r->message_ns || r->message_ns > ahead_ns);
}

struct output_id record_resume(const struct record *r, struct pace *own, const struct kap_replog_event *ev,
                               const struct record_context *context)
{
    /* A log has each point once, but two logs may have the same one. */
    const bool has_new_point = is_of_later_entry(r, ev) && !context->is_of_former_log;
    if (context->is_single || has_new_point || changes_at_the_same_time(r, ev) ||
        (own->state == PACE_UNSURE && follows(r, ev, context->is_quiet)) ||
        (context->is_quiet && is_out_of_reach(r, ev, context->wall_ns)))
        own->at = (struct output_id){ r->newest.time_ns, r->newest.n + 1 };
    if (!output_is_before(own->at, r->newest))
        own->state = PACE_IN_STEP;
    return own->at;
}

/* ---- the log ---- */

bool record_has(const struct record *r, const struct report *report)
{
    return r->known && !output_is_before(r->newest, report->at);
}

bool record_is_old(const struct record *r, const struct report *report)
{
    return record_has(r, report) ||
           (r->known && report->tells_changes && report->level == r->level && report->previous != report->level);
}

bool record_knows(const struct record *r, const struct report *report)
{
    return report->ordinal <= r->total ? record_is_old(r, report) : record_has(r, report);
}

void record_accept(struct record *r, const struct report *report, uint64_t index)
{
    r->newest = report->at;
    r->message_ns = report->message_ns;
    r->raised_ns = report->raised_ns;
    r->is_of_batch = report->is_of_batch;
    r->is_loaded = report->is_loaded;
    r->level = (int8_t)report->level;
    r->index = (uint32_t)index;
    r->known = true;
    r->total = KAP_MAX(r->total + 1, report->ordinal);
}

bool record_knows_less(const struct record *r, const struct record *other)
{
    const int order = r->known ? compare(r->newest, other->newest) : -1;
    return order < 0 || (order == 0 && r->total < other->total);
}

uint32_t record_nth(const struct record *r, const struct report *report, int64_t time_ns)
{
    return time_ns == report->at.time_ns ? report->at.n - 1 : TIMES_AGAIN + r->total;
}
