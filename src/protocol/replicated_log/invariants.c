/* What holds after each tick. Builds with assertions check it; release builds do not. */
#include "protocol/replicated_log/impl.h"

#include <assert.h>

#ifndef NDEBUG
enum { MANY = 500 }; /* pending events: checking all of them would slow down long tests */

static void check_view(const struct kap_replog *d)
{
    const bool is_first = d->view.n > 0 && d->view.members[0].process == d->process;
    switch (d->view.role) {
    case OUTSIDE: assert(d->view.n == 0 && d->view.leader == 0); break;
    case FOLLOWS: assert(view_has(d, d->process) && d->view.leader != d->process); break;
    case CLAIMS: assert(view_has(d, d->process) && d->view.leader == d->process); break;
    case LEADS: assert(is_first && d->view.leader == d->process); break;
    }
}

/* Two logs with the same term have the same entries in it, so terms must never go backwards. */
static void check_log(const struct kap_replog *d)
{
    for (size_t i = 1; i < d->log.nterms; i++)
        assert(d->log.terms[i].from >= d->log.terms[i - 1].from);
    if (d->view.role == LEADS)
        assert(d->lead.committed <= d->log.last && d->lead.stable <= d->log.last);
}

/* Every pending event has at least one delivery that has not ended. */
static void check_pending(const struct kap_replog *d)
{
    size_t n = 0, under_way = 0;
    for (const struct pending *e = d->pending.oldest; e; e = e->next) {
        size_t left = 0;
        for (size_t i = 0; i < e->ntargets; i++) {
            left += e->targets[i].state != DONE;
            under_way += e->targets[i].state == UNDER_WAY;
        }
        assert(left > 0 && left == e->left);
        assert(e->chain->queues && e->chain->queues->npending > 0);
        n++;
    }
    assert(n == d->stats.pending && under_way == d->pending.under_way);
}
#endif

void delivery_check(const struct kap_replog *d)
{
#ifndef NDEBUG
    check_view(d);
    check_log(d);
    if (d->stats.pending <= MANY)
        check_pending(d);
#endif
}
