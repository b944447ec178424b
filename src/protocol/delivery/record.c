#include "protocol/delivery/record.h"

#include "base/duration.h"
#include "base/mem.h"

#define PRIMARY_NS (300 * KAP_MS) /* for a running primary, whose member may be slower than this one */

#define AHEAD_NS (10 * KAP_MINUTE) /* more than the usual difference between clocks */

#define TIMES_AGAIN (1U << 20) /* more than the events of one data time */

static int compare(struct place a, struct place b)
{
    if (a.time_ns != b.time_ns)
        return a.time_ns < b.time_ns ? -1 : 1;
    return a.n < b.n ? -1 : a.n > b.n;
}

bool place_is_before(struct place a, struct place b)
{
    return compare(a, b) < 0;
}

static bool is_far_behind(int64_t a_ns, int64_t b_ns)
{
    return a_ns < b_ns && (uint64_t)b_ns - (uint64_t)a_ns > AHEAD_NS;
}

bool record_is_ahead(const struct record *r, struct place at, const struct kap_clock *clock)
{
    if (!r->known || !is_far_behind(at.time_ns, r->newest.time_ns))
        return false;
    const int64_t now_ns = kap_clock_wall(clock);
    return is_far_behind(now_ns, r->newest.time_ns) && !is_far_behind(now_ns, at.time_ns);
}

struct place record_next(struct pace *own, int64_t time_ns)
{
    const struct pace next = { .time = (uint64_t)time_ns, .n = 1 };
    if (own->n && own->time == next.time)
        own->n++;
    else
        *own = next;
    return (struct place){ time_ns, own->n };
}

/* The pace of a replica is not part of a task's state. If several events of that time were accepted, this may be one of them. */
void record_resume(const struct record *r, struct pace *own, const struct kap_delivery_event *ev)
{
    if (!own->n && r->newest.n == 1 && ev->time_ns == r->newest.time_ns && ev->previous == r->level &&
        ev->level != r->level)
        *own = (struct pace){ .time = (uint64_t)ev->time_ns, .n = r->newest.n };
}

static bool record_repeats(const struct record *r, const struct report *report)
{
    return r->known && report->tells_changes && report->level == r->level;
}

bool record_may_be_ahead(const struct record *r, const struct report *report)
{
    return r->known && !record_repeats(r, report) && is_far_behind(report->at.time_ns, r->newest.time_ns);
}

bool record_has(const struct record *r, const struct report *report)
{
    const int order = compare(report->at, r->newest);
    return r->known && (report->corrects ? order == 0 : order <= 0);
}

bool record_is_old(const struct record *r, const struct report *report)
{
    return record_has(r, report) || (record_repeats(r, report) && report->previous != report->level);
}

bool record_knows(const struct record *r, const struct report *report)
{
    return r->is_mixed ? report->ordinal <= r->total && record_has(r, report)
                       : record_has(r, report) || (report->ordinal <= r->total && record_is_old(r, report));
}

bool record_knows_less(const struct record *r, const struct record *other)
{
    const int order = r->known ? compare(r->newest, other->newest) : -1;
    return order < 0 || (order == 0 && r->total < other->total);
}

int64_t record_wait_ns(const struct record *r, bool lives, int64_t delay_ns)
{
    return r->known && lives ? KAP_MIN(PRIMARY_NS, delay_ns) : 0;
}

void record_accept(struct record *r, const struct report *report, uint16_t primary, uint64_t index)
{
    r->in_order = !record_has(r, report);
    if (r->in_order)
        r->newest = report->at;
    r->is_mixed |= !r->in_order;
    r->latest = record_mark(report->at);
    r->reached = false;
    r->level = (int8_t)report->level;
    r->primary = primary;
    r->index = (uint32_t)index;
    r->known = true;
    r->total = KAP_MAX(r->total + 1, report->ordinal);
}

uint32_t record_nth(const struct record *r, const struct report *report)
{
    return record_has(r, report) ? TIMES_AGAIN + r->total : report->at.n - 1;
}

static uint32_t mark(struct pace at)
{
    const uint64_t parts = at.time ^ (uint64_t)at.n << 44;
    return (uint32_t)(parts * UINT64_C(0x9e3779b97f4a7c15) >> 32) | 1;
}

uint32_t record_mark(struct place at)
{
    return mark((struct pace){ .time = (uint64_t)at.time_ns, .n = at.n });
}

bool record_is_reached(const struct record *r, const struct pace *own)
{
    return own->n && r->latest == mark(*own);
}

bool record_is_latest(const struct record *r, const struct report *report)
{
    return r->known && r->latest == record_mark(report->at) && report->level == r->level;
}
