/* Groups whose messages have several event IDs, for example if the ID contains a tag that is not in groupBy(). Each ID
 * has its own state. The group holds the state of its latest message, and the states of its other IDs are stored here.
 * States that have always been OK are not stored. Of recovered states only the latest ones are stored, as the topic may
 * not have their last event yet.
 *
 * In some scripts the ID contains the kind of the problem, as in .groupBy('host').id('{{ index .Tags "host" }} {{ index
 * .Tags "result" }}'). Such a problem is over when the group gets an OK message with another ID at a later data time,
 * and no message with its own ID. */
#include "stream/nodes/alert_impl.h"

#include "base/mem.h"

enum { FINE_KEPT = 1024 };

struct aside_state {
    struct group state;
    const struct kap_group *group;
    struct aside_state *next, *before; /* of the group */
    struct aside_state *newer, *older; /* in the list of states that are OK */
    bool is_fine;                      /* it is in that list */
    struct alert_times *times;         /* in the head of the list only */
};

/* Whether the ID may differ between points of a group. The names below have the same value for the whole group or
 * task. */
bool alert_id_has_tags(struct kap_str text)
{
    static const char *const names[] = {
        ".Name", ".TaskName", ".Group", ".ServerInfo.Hostname", ".ServerInfo.ClusterID", ".ServerInfo.ServerID"
    };
    for (size_t i = 0; i < text.n;) {
        size_t known = text.p[i] == '.' ? 0 : 1;
        for (size_t k = 0; k < KAP_COUNT(names) && !known; k++)
            if (kap_str_has_prefix(kap_strn(text.p + i, text.n - i), kap_str(names[k])))
                known = strlen(names[k]);
        if (!known)
            return true;
        i += known;
    }
    return false;
}

static uint64_t id_of(const struct group *g)
{
    return g->is == ALERTED && g->alerted->id ? g->alerted->id : g->id;
}

/* For states that are OK only some bits of the ID are stored. It does no harm if two IDs of a group have the same
 * bits. */
static bool is_of(const struct group *g, uint64_t id)
{
    const uint64_t own = id_of(g);
    return own == id || (own == g->id && (id & ID_BITS) == own);
}

static uint64_t place_of(const struct kap_group *kg, uint64_t id)
{
    return (id & ID_BITS) * UINT64_C(0x9e3779b97f4a7c15) ^ (uintptr_t)kg >> 4;
}

/* The head of a group's list is stored under the ID 0. It has no state of its own. */
static struct aside_state *head_of(const struct state *s, const struct kap_group *kg)
{
    struct aside_state *a;
    for (size_t at = 0; (a = kap_table_match(&s->aside.states, place_of(kg, 0), &at));)
        if (a->group == kg && !a->before)
            return a;
    return NULL;
}

static struct aside_state *add(struct kap_node *n, struct state *s, const struct kap_group *kg,
                               const struct group *state)
{
    struct aside_state *a = KAP_NEW(struct aside_state);
    *a = (struct aside_state){ .state = *state, .group = kg };
    kap_table_add(&s->aside.states, place_of(kg, id_of(state)), a);
    kap_node_charge(n, (int64_t)sizeof *a);
    return a;
}

static void leave_fine(struct aside *all, struct aside_state *a)
{
    if (!a->is_fine)
        return;
    *(a->older ? &a->older->newer : &all->first) = a->newer;
    *(a->newer ? &a->newer->older : &all->last) = a->older;
    all->nfine--;
}

/* Frees the entry; the caller takes over its state. */
static void drop(struct kap_node *n, struct state *s, struct aside_state *a)
{
    kap_table_remove(&s->aside.states, place_of(a->group, id_of(&a->state)), a);
    leave_fine(&s->aside, a);
    if (a->before)
        a->before->next = a->next;
    if (a->next)
        a->next->before = a->before;
    kap_free(a->times);
    kap_free(a);
    kap_node_charge(n, -(int64_t)sizeof *a);
}

static void note_fine(struct kap_node *n, struct state *s, struct aside_state *a)
{
    struct aside *all = &s->aside;
    a->is_fine = true;
    a->older = all->last;
    *(all->last ? &all->last->newer : &all->first) = a;
    all->last = a;
    if (++all->nfine > FINE_KEPT)
        drop(n, s, all->first);
}

void alert_ids_begin(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    struct aside_state *head = add(n, s, kg, &(struct group){ 0 });
    head->times = KAP_NEW(struct alert_times);
    *head->times = (struct alert_times){ g->is == ALERTED ? g->alerted->seen_ns : INT64_MIN,
                                         { INT64_MIN, INT64_MIN },
                                         INT64_MIN };
    g->has_others = true;
}

void alert_ids_add(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                   const struct group *state)
{
    if (!g->has_others)
        alert_ids_begin(n, s, g, kg);
    struct aside_state *head = head_of(s, kg), *a = add(n, s, kg, state);
    a->state.has_others = false;
    a->before = head;
    a->next = head->next;
    if (a->next)
        a->next->before = a;
    head->next = a;
    if (state->is == RECOVERED)
        note_fine(n, s, a);
}

/* Whether the state equals a new one: all known levels are OK, and all events were sent. */
static bool is_as_new(const struct state *s, const struct group *g)
{
    if (g->is != ALERTED)
        return g->is == FINE;
    bool is_new = !g->alerted->flapping && g->event_level == KAP_LEVEL_OK;
    for (size_t i = 0; i < s->history && is_new; i++)
        is_new = g->alerted->history[i] == KAP_LEVEL_OK;
    return is_new;
}

static void set_aside(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    if (is_as_new(s, g))
        alert_state_close(n, s, g);
    else
        alert_ids_add(n, s, g, kg, g);
}

static struct aside_state *find(const struct state *s, const struct kap_group *kg, uint64_t id)
{
    struct aside_state *a;
    for (size_t at = 0; (a = kap_table_match(&s->aside.states, place_of(kg, id), &at));)
        if (a->group == kg && a->before && is_of(&a->state, id))
            return a;
    return NULL;
}

/* Stores the group's state and replaces it by that of another ID. */
static void exchange(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg, uint64_t id)
{
    set_aside(n, s, g, kg);
    const bool has_others = g->has_others;
    struct aside_state *known = has_others ? find(s, kg, id) : NULL;
    if (known) {
        *g = known->state;
        drop(n, s, known);
    } else {
        *g = (struct group){ 0 };
        alert_state_open(n, s, g);
    }
    g->has_others = has_others;
}

void alert_ids_note(const struct state *s, const struct kap_group *kg, int64_t time_ns, enum kap_level level)
{
    struct alert_times *t = head_of(s, kg)->times;
    t->are_shared |= time_ns == t->latest_ns;
    t->latest_ns = KAP_MAX(t->latest_ns, time_ns);
    if (level != KAP_LEVEL_OK || time_ns <= t->ok_ns[0])
        return;
    t->ok_ns[1] = t->ok_ns[0];
    t->ok_ns[0] = time_ns;
}

static bool is_over(const struct group *g, int64_t ok_ns)
{
    return g->is == ALERTED && g->event_level != KAP_LEVEL_OK && g->alerted->id_text && g->alerted->seen_ns < ok_ns;
}

/* Without groupBy() the IDs belong to different objects, whose points have independent times, so nothing is ended. If
 * several messages have the same data time, further ones with the present time may follow, so an OK of that time is not
 * used yet. */
bool alert_ids_take_over(struct kap_node *n, struct state *s, const struct kap_group *kg, int64_t time_ns,
                         struct group *ret)
{
    const struct aside_state *head = kg->tags->n ? head_of(s, kg) : NULL;
    if (!head)
        return false;
    struct alert_times *t = head->times;
    const int64_t ok_ns = t->ok_ns[t->are_shared && t->ok_ns[0] >= time_ns];
    if (ok_ns <= t->checked_ns)
        return false;
    struct aside_state *first = NULL; /* lowest ID first, so that all replicas use the same order */
    for (struct aside_state *a = head->next; a; a = a->next)
        if (is_over(&a->state, ok_ns) && (!first || a->state.alerted->id < first->state.alerted->id))
            first = a;
    if (!first) {
        t->checked_ns = ok_ns;
        return false;
    }
    *ret = first->state;
    drop(n, s, first);
    return true;
}

void alert_turn_to(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg, struct kap_str id,
                   int64_t time_ns)
{
    const uint64_t hash = kap_str_hash(id);
    const bool is_named = g->subject || g->id; /* otherwise its state is used for the first ID */
    bool is_new = !g->subject;
    if (is_named && !is_of(g, hash)) {
        exchange(n, s, g, kg, hash);
        is_new = g->restored || !g->id;
    }
    g->id = hash & ID_BITS;
    g->restored = is_new && !alert_start(n, s, g, kg, id, time_ns);
    if (g->is == ALERTED)
        g->alerted->id = hash;
}

struct alert_times *alert_ids_times(const struct state *s, const struct kap_group *kg)
{
    return head_of(s, kg)->times;
}

void alert_ids_each(const struct state *s, const struct group *g, const struct kap_group *kg,
                    void (*fn)(void *ctx, const struct group *state), void *ctx)
{
    for (const struct aside_state *a = g->has_others ? head_of(s, kg)->next : NULL; a; a = a->next)
        fn(ctx, &a->state);
}

void alert_ids_close(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    if (!g->has_others)
        return;
    struct aside_state *head = head_of(s, kg);
    while (head->next) {
        struct group state = head->next->state;
        drop(n, s, head->next);
        alert_state_close(n, s, &state);
    }
    drop(n, s, head);
}

void alert_ids_done(struct state *s)
{
    kap_table_done(&s->aside.states);
}
