/* Collects the messages of a join's parents in *sets*. A set holds at most one message of each parent, for one time and
 * group. It is emitted when it is complete, or when all parents have shown a later time or are idle. In that case an
 * inner join drops it, and an outer join, which has fill(), fills it. join_impl.h explains the terms and documents the
 * exported functions. */
#include "stream/nodes/join/join_impl.h"

/* An inner join keeps waiting for an idle parent as long as all waiting sets and messages use no more memory than
 * this. */
#define BUFFERED_BYTES_MAX (INT64_C(64) << 20)

static size_t set_bytes(const struct state *s)
{
    return sizeof(struct set) + s->nparents * sizeof(struct kap_message);
}

static struct set *take_spare_set(struct state *s)
{
    struct set *set = s->spares;
    s->spares = set->next;
    s->nspares--;
    return set;
}

/* Returns a zeroed set, and reuses a spare one if there is one. */
static struct set *new_set(struct kap_node *n, struct state *s)
{
    if (s->spares)
        return memset(take_spare_set(s), 0, set_bytes(s));
    kap_node_charge(n, (int64_t)set_bytes(s));
    return kap_calloc(1, set_bytes(s));
}

void join_trim_spare_sets(struct kap_node *n, struct state *s)
{
    while (s->nspares > s->ngroups) {
        kap_node_charge(n, -(int64_t)set_bytes(s));
        kap_free(take_spare_set(s));
    }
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
    set->next = s->spares;
    s->spares = set;
    if (++s->nspares > s->ngroups)
        join_trim_spare_sets(n, s);
}

/* --- The sets of a group --- */

void join_note_time(struct state *s, struct group *g, size_t src, int64_t time_ns)
{
    g->latest_ns[src] = join_round(s, time_ns);
    if (g->latest_exact_ns)
        g->latest_exact_ns[src] = time_ns;
}

int64_t join_find_latest_time(const struct state *s, const struct group *g)
{
    int64_t latest_ns = JOIN_NEVER;
    for (size_t i = 0; i < s->nparents; i++)
        if (g->latest_ns[i] != INT64_MAX)
            latest_ns = KAP_MAX(latest_ns, g->latest_ns[i]);
    return latest_ns;
}

bool join_skips_idle_parents(const struct state *s)
{
    return s->fill != FILL_NONE || s->buffered_bytes > BUFFERED_BYTES_MAX;
}

bool join_is_idle(const struct state *s, int64_t since_ns, int64_t latest_ns)
{
    int64_t ahead_ns;
    return latest_ns != JOIN_NEVER && !__builtin_sub_overflow(latest_ns, since_ns, &ahead_ns) && ahead_ns > s->idle_ns;
}

/* Returns true if the oldest set will get no more messages of its time, because all parents are past it or are no
 * longer waited for. */
static bool is_oldest_set_passed(const struct state *s, const struct group *g)
{
    const int64_t t_ns = g->first->time_ns;
    for (size_t i = 0; i < s->nparents; i++)
        if (g->latest_ns[i] <= t_ns && s->progress_ns[i] <= g->first->tick_ns &&
            !(join_skips_idle_parents(s) && join_is_idle(s, t_ns, join_find_latest_time(s, g))))
            return false;
    return true;
}

int64_t join_find_near_wait(const struct state *s, const struct group *g)
{
    return s->cfg->tolerance_ns && g->first && is_oldest_set_passed(s, g) ? g->first->time_ns : INT64_MAX;
}

/* Reports that an inner join drops the oldest set, by emitting its time as progress. It is also an error of the node if
 * a parent never reached that time, unless `waited` is false because the input or the group has ended. */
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
            if (g->first->size == 0) { /* An earlier set has taken all its messages, within the tolerance. */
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
    struct set *set = new_set(n, s);
    s->buffered_bytes += (int64_t)set_bytes(s);
    set->time_ns = set->tick_ns = t_ns;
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

void join_collect(struct kap_node *n, struct state *s, struct group *g, size_t src, int64_t t_ns, struct kap_message m)
{
    join_note_time(s, g, src, kap_message_time(&m));
    struct set *set = join_set_find(n, s, g, t_ns, src);
    set->tick_ns = KAP_MAX(set->tick_ns, join_get_tick(s, src, t_ns));
    join_set_put(s, set, src, m);
    join_release_sets(n, s, g, false);
}
