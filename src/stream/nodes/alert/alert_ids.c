/* Keeps the states of an alert node's groups whose messages have several event IDs, for example because the ID contains
 * a tag that is not in groupBy(). alert_impl.h explains the node.
 *
 * Each ID has its own state. The group itself holds the *current* state, which is that of the ID of its latest message.
 * The states of its *other* IDs are stored here, in a hash table and in one list for each group. States that have
 * always been OK are not stored. Of the recovered states only the latest are stored, because the topic may not have
 * their last event yet.
 *
 * In some scripts the ID contains the kind of failure:
 *     .groupBy('host').id('{{ index .Tags "host" }} {{ index .Tags "result" }}')
 * Such an ID never gets an OK message of its own. Its alert is *superseded*, and is ended, when the group gets an OK
 * message with another ID at a later data time, and no message with this ID. */
#include "stream/nodes/alert/alert_impl.h"

#include "base/memory/mem.h"

/* The most recovered states that a node stores. Beyond that the oldest is removed. */
enum { RECOVERED_MAX = 1024 };

/* The stored state of one of a group's other IDs, or the head of the group's list. */
struct other_state {
    struct group state;
    const struct kap_group *group;
    struct other_state *next, *prev;   /* Links in the list of the group. Only the head has no `prev`. */
    struct other_state *newer, *older; /* Links in the node's list of recovered states. */
    bool is_in_recovered_list;         /* The entry is in the list of recovered states. */
    struct alert_times *times; /* Data times of the group's messages. Only the head of the list has them. Owned. */
};

/* The names in the list have the same value for a whole group or task. Any other dot in the template may begin a use of
 * tags. */
bool alert_id_has_tags(struct kap_str text)
{
    static const char *const names[] = {
        ".Name", ".TaskName", ".Group", ".ServerInfo.Hostname", ".ServerInfo.ClusterID", ".ServerInfo.ServerID"
    };
    for (size_t i = 0; i < text.n;) {
        size_t skipped = text.p[i] == '.' ? 0 : 1;
        for (size_t k = 0; k < KAP_COUNT(names) && !skipped; k++)
            if (kap_str_has_prefix(kap_strn(text.p + i, text.n - i), kap_str(names[k])))
                skipped = strlen(names[k]);
        if (!skipped)
            return true;
        i += skipped;
    }
    return false;
}

/* Returns the hash of the state's event ID: all of it if that is known, and otherwise the bits in ID_BITS. */
static uint64_t get_id_hash(const struct group *g)
{
    return g->kind == ALERTED && g->alerted->id ? g->alerted->id : g->id;
}

/* Returns true if the state belongs to the event ID with this hash. States that are OK store only the lowest bits of
 * the hash. It does no harm if two IDs of a group have the same bits. */
static bool has_id_hash(const struct group *g, uint64_t id)
{
    const uint64_t own = get_id_hash(g);
    return own == id || (own == g->id && (id & ID_BITS) == own);
}

/* Returns the hash under which the table stores the state of this group and event ID. */
static uint64_t make_table_hash(const struct kap_group *kg, uint64_t id)
{
    return (id & ID_BITS) * UINT64_C(0x9e3779b97f4a7c15) ^ (uintptr_t)kg >> 4;
}

/* Returns the head of the group's list, or NULL. The head is stored under the ID 0, and has no state of its own. */
static struct other_state *find_head(const struct state *s, const struct kap_group *kg)
{
    struct other_state *a;
    for (size_t at = 0; (a = kap_table_match(&s->other_ids.states, make_table_hash(kg, 0), &at));)
        if (a->group == kg && !a->prev)
            return a;
    return NULL;
}

/* Creates an entry with a copy of `state`, and adds it to the table but to no list. */
static struct other_state *add_entry(struct kap_node *n, struct state *s, const struct kap_group *kg,
                                     const struct group *state)
{
    struct other_state *a = KAP_NEW(struct other_state);
    *a = (struct other_state){ .state = *state, .group = kg };
    kap_table_add(&s->other_ids.states, make_table_hash(kg, get_id_hash(state)), a);
    kap_node_charge(n, (int64_t)sizeof *a);
    return a;
}

static void unlink_recovered(struct other_ids *all, struct other_state *a)
{
    if (!a->is_in_recovered_list)
        return;
    *(a->older ? &a->older->newer : &all->first) = a->newer;
    *(a->newer ? &a->newer->older : &all->last) = a->older;
    all->nrecovered--;
}

/* Unlinks and frees the entry. The caller takes over the memory that its state points to. */
static void remove_entry(struct kap_node *n, struct state *s, struct other_state *a)
{
    kap_table_remove(&s->other_ids.states, make_table_hash(a->group, get_id_hash(&a->state)), a);
    unlink_recovered(&s->other_ids, a);
    if (a->prev)
        a->prev->next = a->next;
    if (a->next)
        a->next->prev = a->prev;
    kap_free(a->times);
    kap_free(a);
    kap_node_charge(n, -(int64_t)sizeof *a);
}

/* Appends the entry to the list of recovered states, and removes the oldest one if the list is too long. */
static void link_recovered(struct kap_node *n, struct state *s, struct other_state *a)
{
    struct other_ids *all = &s->other_ids;
    a->is_in_recovered_list = true;
    a->older = all->last;
    *(all->last ? &all->last->newer : &all->first) = a;
    all->last = a;
    if (++all->nrecovered > RECOVERED_MAX)
        remove_entry(n, s, all->first);
}

void alert_ids_begin(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    struct other_state *head = add_entry(n, s, kg, &(struct group){ 0 });
    head->times = KAP_NEW(struct alert_times);
    *head->times = (struct alert_times){ g->kind == ALERTED ? g->alerted->seen_ns : INT64_MIN,
                                         { INT64_MIN, INT64_MIN },
                                         INT64_MIN };
    g->has_other_ids = true;
}

void alert_ids_add(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                   const struct group *state)
{
    if (!g->has_other_ids)
        alert_ids_begin(n, s, g, kg);
    struct other_state *head = find_head(s, kg), *a = add_entry(n, s, kg, state);
    a->state.has_other_ids = false;
    a->prev = head;
    a->next = head->next;
    if (a->next)
        a->next->prev = a;
    head->next = a;
    if (state->kind == RECOVERED)
        link_recovered(n, s, a);
}

/* Returns true if the state equals a new one: all known levels are OK, and all events were sent. */
static bool is_as_new(const struct state *s, const struct group *g)
{
    if (g->kind != ALERTED)
        return g->kind == ALWAYS_OK;
    bool is_new = !g->alerted->is_flapping && g->event_level == KAP_LEVEL_OK;
    for (size_t i = 0; i < s->history_len && is_new; i++)
        is_new = g->alerted->history[i] == KAP_LEVEL_OK;
    return is_new;
}

/* Stores the group's current state among the others, or frees it if it equals a new one. */
static void store_current_state(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    if (is_as_new(s, g))
        alert_state_close(n, s, g);
    else
        alert_ids_add(n, s, g, kg, g);
}

static struct other_state *find_entry(const struct state *s, const struct kap_group *kg, uint64_t id)
{
    struct other_state *a;
    for (size_t at = 0; (a = kap_table_match(&s->other_ids.states, make_table_hash(kg, id), &at));)
        if (a->group == kg && a->prev && has_id_hash(&a->state, id))
            return a;
    return NULL;
}

/* Stores the group's current state, and replaces it by the stored state of `id`, or by a new one. */
static void swap_current_state(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                               uint64_t id)
{
    store_current_state(n, s, g, kg);
    const bool has_others = g->has_other_ids;
    struct other_state *stored = has_others ? find_entry(s, kg, id) : NULL;
    if (stored) {
        *g = stored->state;
        remove_entry(n, s, stored);
    } else {
        *g = (struct group){ 0 };
        alert_state_open(n, s, g);
    }
    g->has_other_ids = has_others;
}

void alert_ids_note(const struct state *s, const struct kap_group *kg, int64_t time_ns, enum kap_level level)
{
    struct alert_times *t = find_head(s, kg)->times;
    t->are_shared |= time_ns == t->latest_ns;
    t->latest_ns = KAP_MAX(t->latest_ns, time_ns);
    if (level != KAP_LEVEL_OK || time_ns <= t->ok_ns[0])
        return;
    t->ok_ns[1] = t->ok_ns[0];
    t->ok_ns[0] = time_ns;
}

/* Returns true if the state has an open alert whose latest message is older than the group's OK message at `ok_ns`. */
static bool is_superseded(const struct group *g, int64_t ok_ns)
{
    return g->kind == ALERTED && g->event_level != KAP_LEVEL_OK && g->alerted->id_text && g->alerted->seen_ns < ok_ns;
}

/* Without groupBy() the IDs belong to different objects, whose points have independent times, so nothing is ended. If
 * several messages of the group share a data time, more with the present time may follow, so an OK of that time is not
 * used yet. */
bool alert_ids_take_superseded(struct kap_node *n, struct state *s, const struct kap_group *kg, int64_t time_ns,
                               struct group *ret)
{
    const struct other_state *head = kg->tags->n ? find_head(s, kg) : NULL;
    if (!head)
        return false;
    struct alert_times *t = head->times;
    const int64_t ok_ns = t->ok_ns[t->are_shared && t->ok_ns[0] >= time_ns];
    if (ok_ns <= t->checked_ns)
        return false;
    struct other_state *first = NULL; /* The lowest ID is taken first, so that all replicas use the same order. */
    for (struct other_state *a = head->next; a; a = a->next)
        if (is_superseded(&a->state, ok_ns) && (!first || a->state.alerted->id < first->state.alerted->id))
            first = a;
    if (!first) {
        t->checked_ns = ok_ns;
        return false;
    }
    *ret = first->state;
    remove_entry(n, s, first);
    return true;
}

void alert_switch_to_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                        struct kap_str id, int64_t time_ns)
{
    const uint64_t hash = kap_str_hash(id);
    /* A state without an ID, as a snapshot may have it, is used for the first ID that arrives. */
    const bool has_id = g->subject_hash || g->id;
    bool is_new = !g->subject_hash;
    if (has_id && !has_id_hash(g, hash)) {
        swap_current_state(n, s, g, kg, hash);
        is_new = g->is_restored || !g->id;
    }
    g->id = hash & ID_BITS;
    g->is_restored = is_new && !alert_sync_with_topic(n, s, g, kg, id, time_ns);
    if (g->kind == ALERTED)
        g->alerted->id = hash;
}

struct alert_times *alert_ids_times(const struct state *s, const struct kap_group *kg)
{
    return find_head(s, kg)->times;
}

void alert_ids_each(const struct state *s, const struct group *g, const struct kap_group *kg,
                    void (*fn)(void *ctx, const struct group *state), void *ctx)
{
    for (const struct other_state *a = g->has_other_ids ? find_head(s, kg)->next : NULL; a; a = a->next)
        fn(ctx, &a->state);
}

void alert_ids_close(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    if (!g->has_other_ids)
        return;
    struct other_state *head = find_head(s, kg);
    while (head->next) {
        struct group state = head->next->state;
        remove_entry(n, s, head->next);
        alert_state_close(n, s, &state);
    }
    remove_entry(n, s, head);
}

void alert_ids_done(struct state *s)
{
    kap_table_done(&s->other_ids.states);
}
