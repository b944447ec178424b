/* Sets of a join: the values of its parents with the same time, in one group. A set is emitted when it is complete,
 * or when all parents have shown a later time: then an inner join drops it, and an outer one fills it. */
#include "stream/nodes/join_impl.h"

/* Sets that lack a side from which nothing comes are kept for it, beyond the time that an idle side is waited for, as long as
 * all that waits is less than this. */
#define BUFFERED_BYTES_MAX (INT64_C(64) << 20)

static size_t set_bytes(const struct state *s)
{
    return sizeof(struct set) + s->nparents * sizeof(struct kap_message);
}

static struct set *new_set(struct kap_node *n, const struct state *s, struct group *g)
{
    struct set *set = g->spare;
    g->spare = NULL;
    if (set)
        return memset(set, 0, set_bytes(s));
    kap_node_charge(n, (int64_t)set_bytes(s));
    return kap_calloc(1, set_bytes(s));
}

void join_set_free(struct kap_node *n, const struct state *s, struct set *set)
{
    if (!set)
        return;
    kap_node_charge(n, -(int64_t)set_bytes(s));
    kap_free(set);
}

void join_set_pop(struct kap_node *n, struct state *s, struct group *g)
{
    struct set *set = g->first;
    g->first = set->next;
    if (g->first)
        g->first->prev = NULL;
    else
        g->last = NULL;
    for (size_t i = 0; i < s->nparents; i++)
        if (set->v[i].kind != KAP_MESSAGE_NONE) {
            s->buffered_bytes -= (int64_t)set->v[i].bytes;
            kap_message_done(n, &set->v[i]);
        }
    s->buffered_bytes -= (int64_t)set_bytes(s);
    join_set_free(n, s, g->spare);
    g->spare = set;
}

/* ---- sets of a group ---- */

/* Something of this time has come from a parent. */
void join_note_time(struct state *s, struct group *g, size_t src, int64_t time_ns)
{
    g->latest_ns[src] = join_round(s, time_ns);
    if (g->latest_exact_ns)
        g->latest_exact_ns[src] = time_ns;
}

/* The latest time of any side in the group. */
int64_t join_find_latest_time(const struct state *s, const struct group *g)
{
    int64_t latest_ns = JOIN_NEVER;
    for (size_t i = 0; i < s->nparents; i++)
        if (g->latest_ns[i] != INT64_MAX)
            latest_ns = KAP_MAX(latest_ns, g->latest_ns[i]);
    return latest_ns;
}

/* An outer join continues without a side that is idle. An inner one has no output without it, and waits longer:
 * history may be written one measurement after the other. */
bool join_skips_idle_parents(const struct state *s)
{
    return s->fill != FILL_NONE || s->buffered_bytes > BUFFERED_BYTES_MAX;
}

bool join_is_idle(const struct state *s, int64_t since_ns, int64_t latest_ns)
{
    int64_t ahead_ns;
    return latest_ns != JOIN_NEVER && !__builtin_sub_overflow(latest_ns, since_ns, &ahead_ns) && ahead_ns > s->idle_ns;
}

/* The oldest set will get nothing more: all parents are past it, or idle. */
static bool is_oldest_set_passed(const struct state *s, const struct group *g)
{
    const int64_t t_ns = g->first->time_ns;
    for (size_t i = 0; i < s->nparents; i++)
        if (g->latest_ns[i] <= t_ns && s->progress_ns[i] <= t_ns &&
            !(join_skips_idle_parents(s) && join_is_idle(s, t_ns, join_find_latest_time(s, g))))
            return false;
    return true;
}

/* The time of the oldest set when it only waits for values that may be near to it; INT64_MAX: none does. */
int64_t join_find_near_wait(const struct state *s, const struct group *g)
{
    return s->cfg->tolerance_ns && g->first && is_oldest_set_passed(s, g) ? g->first->time_ns : INT64_MAX;
}

/* A set that an inner join drops; `waited`: not as the data or the group have ended. */
static void report_dropped(struct kap_node *n, const struct state *s, const struct group *g, bool waited)
{
    const struct set *set = g->first;
    struct kap_group *group = kap_message_group(&set->v[set->first]);
    const struct kap_progress p = { set->time_ns, kap_group_renamed(n, group, s->stream_name) };
    for (size_t i = 0; waited && i < s->nparents; i++)
        if (set->v[i].kind == KAP_MESSAGE_NONE && g->latest_ns[i] <= set->time_ns && s->progress_ns[i] <= set->time_ns)
            kap_node_error(n, group, "dropped what has waited too long for %s, from which nothing comes",
                           kap_node_graph(n)->parents[i]->name);
    kap_emit_progress(n, &p);
    kap_group_unref(kap_node_groups(n), p.group);
}

void join_release_sets(struct kap_node *n, struct state *s, struct group *g, bool all)
{
    while (g->first) {
        const bool incomplete_too = all || is_oldest_set_passed(s, g);
        const int64_t oldest_ns = g->first->time_ns;
        while (g->first && g->first->time_ns == oldest_ns) {
            if (g->first->size == 0) { /* its values went to the one before it */
                join_set_pop(n, s, g);
                continue;
            }
            if (g->first->size < s->nparents && !incomplete_too)
                break;
            if (g->first->size < s->nparents && s->cfg->tolerance_ns &&
                !join_complete_near(s, all ? NULL : g, g->first))
                return;
            if (g->first->size < s->nparents && s->fill == FILL_NONE)
                report_dropped(n, s, g, !all);
            join_set_emit(n, s, g, g->first);
            join_set_pop(n, s, g);
        }
        if (!incomplete_too)
            return;
    }
}

/* The first set of that time which lacks this parent; a new one after those when there is none. */
struct set *join_set_find(struct kap_node *n, struct state *s, struct group *g, int64_t t_ns, size_t src)
{
    struct set *after = g->last;
    while (after && after->time_ns > t_ns)
        after = after->prev;
    struct set *lacking = NULL;
    for (struct set *x = after; x && x->time_ns == t_ns; x = x->prev)
        if (x->v[src].kind == KAP_MESSAGE_NONE)
            lacking = x;
    if (lacking)
        return lacking;
    struct set *set = new_set(n, s, g);
    s->buffered_bytes += (int64_t)set_bytes(s);
    set->time_ns = t_ns;
    set->first = s->nparents;
    set->prev = after;
    set->next = after ? after->next : g->first;
    if (set->prev)
        set->prev->next = set;
    else
        g->first = set;
    if (set->next)
        set->next->prev = set;
    else
        g->last = set;
    return set;
}

void join_set_put(struct state *s, struct set *set, size_t src, struct kap_message m)
{
    s->buffered_bytes += (int64_t)m.bytes;
    set->first = KAP_MIN(set->first, src);
    set->v[src] = m;
    set->size++;
}

/* Takes the message, which belongs to the set of t_ns. */
void join_collect(struct kap_node *n, struct state *s, struct group *g, size_t src, int64_t t_ns, struct kap_message m)
{
    join_note_time(s, g, src, kap_message_time(&m));
    join_set_put(s, join_set_find(n, s, g, t_ns, src), src, m);
    join_release_sets(n, s, g, false);
}
