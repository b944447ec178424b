/* tolerance() of a join. Times that round to the same multiple of it are joined first. What is then left over is joined when
 * it is less apart than the tolerance, so that it does not matter where a multiple begins. */
#include "stream/nodes/join_impl.h"

/* The value is near to all that the set has, and to those that were found for it so far. */
static bool is_near_all(const struct state *s, const struct set *set, size_t nfound, int64_t time_ns)
{
    for (size_t i = 0; i < s->nparents; i++) {
        const struct set *from = set->v[i].kind != KAP_MESSAGE_NONE ? set : i < nfound ? s->near[i] : NULL;
        if (from && !kap_is_near(kap_message_time(&from->v[i]), time_ns, s->cfg->tolerance_ns))
            return false;
    }
    return true;
}

/* The next set that is incomplete and has such a value of this parent; NULL: none. */
static struct set *find_near(const struct state *s, const struct set *set, size_t src)
{
    const uint64_t tolerance_ns = (uint64_t)s->cfg->tolerance_ns;
    for (struct set *x = set->next; x && (uint64_t)x->time_ns - (uint64_t)set->time_ns <= tolerance_ns; x = x->next)
        if (x->time_ns != set->time_ns && x->size < s->nparents && x->v[src].kind != KAP_MESSAGE_NONE &&
            is_near_all(s, set, src, kap_message_time(&x->v[src])))
            return x;
    return NULL;
}

/* All parents that have nothing in the set are past its time. */
static bool is_left_over(const struct state *s, const struct group *g, const struct set *set)
{
    for (size_t i = 0; i < s->nparents; i++)
        if (set->v[i].kind == KAP_MESSAGE_NONE && KAP_MAX(g->latest_ns[i], s->progress_ns[i]) <= set->time_ns)
            return false;
    return true;
}

/* The next value of the parent, which does not round to the time of the set, may be near to what the set has. */
static bool may_near_arrive(const struct state *s, const struct group *g, const struct set *set, size_t src)
{
    const int64_t half_ns = s->cfg->tolerance_ns / 2;
    int64_t next_ns = g->latest_ns[src] == INT64_MAX ? INT64_MAX : g->latest_exact_ns[src];
    if (s->progress_ns[src] > INT64_MIN + half_ns) /* that is rounded */
        next_ns = KAP_MAX(next_ns, s->progress_ns[src] - half_ns);
    return is_near_all(s, set, 0, KAP_MAX(next_ns, set->time_ns + half_ns));
}

bool join_complete_near(const struct state *s, const struct group *g, struct set *set)
{
    const bool waits = g && !(join_skips_idle_parents(s) && join_is_idle(s, set->time_ns, join_find_latest_time(s, g)));
    size_t size = set->size;
    for (size_t i = 0; i < s->nparents; i++) {
        s->near[i] = NULL;
        if (set->v[i].kind != KAP_MESSAGE_NONE)
            continue;
        s->near[i] = find_near(s, set, i);
        if (waits && (s->near[i] ? !is_left_over(s, g, s->near[i]) : may_near_arrive(s, g, set, i)))
            return false;
        size += s->near[i] != NULL;
    }
    if (size < s->nparents && s->fill == FILL_NONE)
        return true; /* it is dropped in any case; others may need them */
    for (size_t i = 0; i < s->nparents; i++)
        if (s->near[i]) {
            set->v[i] = s->near[i]->v[i];
            set->size++;
            set->first = KAP_MIN(set->first, i);
            s->near[i]->v[i] = (struct kap_message){ 0 };
            s->near[i]->size--;
            while (s->near[i]->first < s->nparents && s->near[i]->v[s->near[i]->first].kind == KAP_MESSAGE_NONE)
                s->near[i]->first++;
        }
    return true;
}
