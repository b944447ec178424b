/* Implements tolerance() of a join. Messages whose times round to the same multiple of the tolerance are joined first,
 * in one *set* (see join_impl.h). A set that stays incomplete then takes messages from the sets of the next multiple,
 * if they are *near*: less than the tolerance away from all its messages. So it does not matter where a multiple
 * begins. With a tolerance of 10s, for example, points at 4s and 6s are still joined. */
#include "stream/nodes/join/join_impl.h"

/* Returns true if `time_ns` is near to all messages of the set, and to those that `s->near` has for the parents below
 * `nfound`. */
static bool is_near_all(const struct state *s, const struct set *set, size_t nfound, int64_t time_ns)
{
    for (size_t i = 0; i < s->nparents; i++) {
        const struct set *from = set->v[i].kind != KAP_MESSAGE_NONE ? set : i < nfound ? s->near[i] : NULL;
        if (from && !kap_is_near(kap_message_time(&from->v[i]), time_ns, s->cfg->tolerance_ns))
            return false;
    }
    return true;
}

/* Returns the next incomplete set of a later time whose message of parent `src` is near to `set`, or NULL if there is
 * none. */
static struct set *find_near(const struct state *s, const struct set *set, size_t src)
{
    const uint64_t tolerance_ns = (uint64_t)s->cfg->tolerance_ns;
    for (struct set *x = set->next; x && (uint64_t)x->time_ns - (uint64_t)set->time_ns <= tolerance_ns; x = x->next)
        if (x->time_ns != set->time_ns && x->size < s->nparents && x->v[src].kind != KAP_MESSAGE_NONE &&
            is_near_all(s, set, src, kap_message_time(&x->v[src])))
            return x;
    return NULL;
}

/* Returns true if the set will stay incomplete, because all parents that it lacks are past its time. Only then may its
 * messages be taken. */
static bool is_left_over(const struct state *s, const struct group *g, const struct set *set)
{
    for (size_t i = 0; i < s->nparents; i++)
        if (set->v[i].kind == KAP_MESSAGE_NONE && KAP_MAX(g->latest_ns[i], s->progress_ns[i]) <= set->time_ns)
            return false;
    return true;
}

/* Returns true if parent `src` may still send a message that rounds to a later time than the set, and is near to it. */
static bool may_near_arrive(const struct state *s, const struct group *g, const struct set *set, size_t src)
{
    const int64_t half_ns = s->cfg->tolerance_ns / 2;
    int64_t next_ns = g->latest_ns[src] == INT64_MAX ? INT64_MAX : g->latest_exact_ns[src];
    /* The progress is rounded, so the real time may be half a tolerance earlier. */
    if (s->progress_ns[src] > INT64_MIN + half_ns)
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
        return true; /* An inner join drops the set in any case, so the messages stay where later sets may need them. */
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
