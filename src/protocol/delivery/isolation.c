/* A member that was cut off receives the data of that time late and in no order. Its replicas then miss alerts, or
 * raise them in the wrong order, so events of other members' replicas come first:
 *  - While no other member is heard, its events wait. When data have arrived without a gap for long enough to hear
 *    the others, they are accepted.
 *  - When another member is heard again, its events wait until the log has what the others raised meanwhile. If this
 *    member leads then, they wait until the joining member has sent its changes.
 *  - After a restart its events wait a moment for the others: if all were restarted, one of them may have delivered the
 *    events of the missed data.
 *  - As long as late data may arrive, each event waits a moment for the same one of another member.
 * A member whose data never stopped was not cut off: the others were, or are down. */
#include "protocol/delivery/impl.h"

#define GAP_NS (250 * KAP_MS)     /* between two events of our replicas */
#define REACHED_NS (4 * KAP_S)    /* after data arrive again, the others are heard within this time */
#define CATCH_UP_NS KAP_S         /* after this time the others' events are in the log */
#define LATE_DATA_NS (30 * KAP_S) /* InfluxDB retries a write for this long */

static bool others_may_live(const struct kap_delivery *d, const struct peer *except)
{
    for (size_t i = 0; i < d->npeers; i++) {
        const struct peer *p = &d->peers[i];
        if (p != except && p->listed && p->contact.process && liveness(d, p) != KAP_DOWN && !p->contact.status.leaves)
            return true;
    }
    return false;
}

/* The other members are silent, and not all of them are known to be down. `except` is ignored; may be NULL. */
static bool is_silent(const struct kap_delivery *d, const struct peer *except)
{
    const int64_t silence_ns = d->now - d->isolation.heard_at;
    return d->isolation.heard_at && silence_ns > KAP_SILENCE_NS && silence_ns < KAP_DOWN_NS &&
           has_rule(d, KAP_DELIVERY_LATE_DATA) && others_may_live(d, except);
}

/* Events wait once after data arrive again. Later events do not extend the wait, or each of them would delay all. */
void isolation_note_event(struct kap_delivery *d)
{
    const bool continues = d->isolation.fed_since > d->isolation.heard_at + KAP_SILENCE_NS &&
                           d->now - d->isolation.fed_at < REACHED_NS;
    if (d->now - d->isolation.fed_at > GAP_NS && !continues)
        d->isolation.fed_since = d->now;
    d->isolation.fed_at = d->now;
}

void isolation_note_sent(struct kap_delivery *d)
{
    if (d->isolation.sent_at <= d->isolation.heard_at && is_silent(d, NULL))
        d->isolation.sent_at = d->now;
}

/* This member reached an endpoint, and heard no other member for long enough after that: the others are down. */
static bool is_connected(const struct kap_delivery *d)
{
    return d->isolation.sent_at > d->isolation.heard_at && d->now - d->isolation.sent_at >= REACHED_NS;
}

void isolation_heard(struct kap_delivery *d, const struct peer *restarted)
{
    const bool was_silent = is_silent(d, restarted),
               has_gap = d->isolation.fed_since > d->isolation.heard_at || d->now - d->isolation.fed_at > GAP_NS;
    d->isolation.heard_at = d->now;
    if (was_silent && has_gap) {
        delivery_new_replica(d);
        d->isolation.late_until = d->now + LATE_DATA_NS;
        d->isolation.catches_up_until = d->now + CATCH_UP_NS;
    } else if (was_silent) {
        d->isolation.late_until = 0; /* the others have late data */
    }
}

void isolation_restarted(struct kap_delivery *d)
{
    d->isolation.catches_up_until = kap_clock_mono(d->config.clock) + CATCH_UP_NS;
}

void isolation_view_changed(struct kap_delivery *d)
{
    if (isolation_has_late_data(d))
        d->isolation.catches_up_until = d->now + CATCH_UP_NS;
}

bool isolation_has_late_data(const struct kap_delivery *d)
{
    return d->now < d->isolation.late_until;
}

/* Members of two views that hear each other: one of the views ends soon. */
static bool is_between_views(const struct kap_delivery *d)
{
    return isolation_has_late_data(d) && view_wait_ns(d) == INT64_MAX;
}

bool isolation_is_unsure(const struct kap_delivery *d)
{
    const bool begins = d->isolation.fed_since > d->isolation.heard_at &&
                        d->now - d->isolation.fed_since < REACHED_NS && !is_connected(d);
    return d->now < d->isolation.catches_up_until || (begins && is_silent(d, NULL)) || is_between_views(d) ||
           (isolation_has_late_data(d) && join_is_receiving(d));
}
