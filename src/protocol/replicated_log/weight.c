/* The weight of a view: the points that its log has got since it last had all members. When two views meet, the one with clearly
 * more points continues (view.c). The leader counts, and its followers copy the result.
 *
 * The latest seconds do not count yet. A member whose network returns gets the backlog of its clients before it hears the others,
 * but its tasks have run without these points. */
#include "protocol/replicated_log/impl.h"

static bool hears_all(const struct kap_replog *d)
{
    size_t heard = 0;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++)
        heard += p->listed && view_has(d, p->contact.process) && d->now - p->view.fits_at < KAP_SILENCE_NS;
    return heard == d->nlisted;
}

/* A server without members has no regular ticks, so its latest count may be old. */
static bool has_new_member(const struct kap_replog *d)
{
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++)
        if (p->listed && p->listed_at > d->weight.whole_at)
            return true;
    return false;
}

static int64_t *find_recent(struct kap_replog *d, int64_t second)
{
    return &d->weight.recent[(uint64_t)second % KAP_COUNT(d->weight.recent)];
}

void weight_add(struct kap_replog *d, uint32_t points, int64_t arrived_at)
{
    const int64_t second = KAP_MIN(arrived_at / KAP_S, d->weight.second);
    if (d->view.role != LEADS || d->view.rival_at)
        return;
    if (d->weight.second - second < (int64_t)KAP_COUNT(d->weight.recent))
        *find_recent(d, second) += points;
    else
        d->weight.shown.points += points;
}

void weight_tick(struct kap_replog *d)
{
    const struct peer *leader = view_leader(d);
    const int64_t second = d->now / KAP_S;
    if (hears_all(d) || has_new_member(d) || d->view.role == OUTSIDE) {
        d->weight = (struct weight_count){ .shown.is_known = true, .whole_at = d->now, .second = second };
    } else if (leader && leader->contact.status.role == LEADS) {
        d->weight.shown = leader->contact.status.weight;
    } else if (d->view.role == LEADS && !d->view.rival_at) { /* The weight stands still while views are compared. */
        for (size_t i = 0; i < KAP_COUNT(d->weight.recent) && d->weight.second < second; i++) {
            int64_t *oldest = find_recent(d, ++d->weight.second);
            d->weight.shown.points += (uint64_t)*oldest;
            *oldest = 0;
        }
        d->weight.shown.is_known = true;
        d->weight.shown.is_long = second - d->weight.whole_at / KAP_S >= FED_SECONDS;
    }
    d->weight.second = second;
}
