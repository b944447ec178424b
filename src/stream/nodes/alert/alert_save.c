/* Saves and loads the snapshots of the alert node, which alert_impl.h explains.
 *
 * A snapshot has four kinds of records, and this file has a section with the writer and the reader of each:
 * - The *levels* of a group: the time of its newest point, the state of its current event ID, and the states of any
 *   other IDs.
 * - The *held message* of a group: a point or batch that waits until it is known whether the group continues the alert
 *   of another one (alert_succession.c).
 * - The *usable data* of a group's open alerts, if the task follows hosts: when and how often messages have arrived
 *   from which the node could determine a level (alert_silence.c).
 * - The *node-wide state*: the states of stateful expressions for ungrouped data (alert_lambda_states.h has those of
 *   groups), and the *warm-up*, which is the time in which the windows above the node are not full yet
 *   (alert_warmup.c).
 *
 * The second and third are supplements (stream/runtime/supplements.h). The three records of a group all reach
 * alert_load(), which distinguishes them by their version. */
#include "stream/nodes/alert/alert_impl.h"

#include "base/memory/mem.h"
#include "stream/nodes/alert/alert_lambda_states.h"
#include "stream/runtime/group_lifecycle/time_limits.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/services.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/supplements.h"

/* The levels and the node-wide state have one of two versions. The plain one has fewer fields. For the levels it is
 * only read. For the node-wide state it means that there is no warm-up. */
#define PLAIN_VERSION 1
#define SNAPSHOT_VERSION 2
/* The versions that mark a held message and usable data. */
#define HELD_VERSION 3
#define DATA_VERSION 4
/* The version that marks the time of the newest point. The rest of the levels, if any, follows it. */
#define NEWEST_VERSION 6
/* The version that marks usable data with their pauses. Release 0.7.0 cannot read it. */
#define PAUSES_VERSION 7

/* --- The levels of a group --- */

/* Writes the state of one event ID. A state that is not ALERTED is written as an equivalent one that is. */
static void save_state(struct kap_snap *w, const struct state *s, const struct group *g, bool with_id)
{
    KAP_AUTO_FREE struct alerted *temporary = g->kind == ALERTED ? NULL : alert_new_alerted(s, g);
    const struct alerted *a = temporary ? temporary : g->alerted;
    kap_snap_bytes(w, kap_strn((const char *)a->history, s->history_len));
    kap_snap_u64(w, a->newest);
    kap_snap_u64(w, a->has_event);
    kap_snap_u64(w, a->is_flapping);
    kap_snap_i64(w, a->first_ns);
    kap_snap_i64(w, a->last_ns);
    kap_snap_u64(w, !with_id ? 0 : a->id ? a->id : g->id);
    kap_snap_bytes(w, kap_str(a->id_text ? a->id_text : ""));
    kap_snap_i64(w, a->seen_ns);
    kap_snap_byte(w, g->event_level);
    /* The format has a second level: that of the latest event that a topic has received. */
    kap_snap_byte(w, g->event_level);
}

/* The context of count_other() and save_other(). */
struct save_context {
    struct kap_snap *w;
    const struct state *s;
    /* Number of the group's other event IDs. */
    uint64_t n;
};

static void count_other(void *ctx, const struct group *state)
{
    ((struct save_context *)ctx)->n++;
}

static void save_other(void *ctx, const struct group *state)
{
    const struct save_context *to = ctx;
    save_state(to->w, to->s, state, true);
}

/* Writes what decides on overtaken points (alert_run.c), for the current event ID. Release 0.7.0 cannot read it. */
static void save_newest(const struct state *s, const struct group *g, struct kap_buf *out)
{
    if (!g->certain_ns || kap_saving_has_older_reader())
        return;
    struct kap_snap w = kap_snap_writer(out, NEWEST_VERSION);
    kap_snap_i64(&w, g->certain_ns);
    kap_snap_byte(&w, g->peak_level);
    kap_snap_u64(&w, s->id_has_tags ? g->id : 0);
}

/* Reads what save_newest() wrote. */
static void load_newest(struct group *g, struct kap_snap *r)
{
    g->certain_ns = kap_snap_get_i64(r);
    g->peak_level = kap_snap_get_byte(r) & 3U;
    g->id = kap_snap_get_u64(r) & ID_BITS;
}

/* Writes the states of all event IDs of a group. A group that has always been OK writes nothing. The state of a group
 * with only one event ID is written without it. That ID may differ on another member, as it may contain the host name,
 * and the group must not then count as having two. */
static void save_levels(const struct state *s, const struct group *g, const struct kap_group *kg, struct kap_buf *out)
{
    /* With flapping, a group that only a backfill has opened is ALERTED, although it has had no message. */
    const bool is_unused = g->kind == ALERTED && !g->alerted->seen_ns && !g->alerted->has_event;
    if ((g->kind == ALWAYS_OK || is_unused) && !g->has_other_ids)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    struct save_context to = { .w = &w, .s = s };
    save_state(&w, s, g, s->id_has_tags || g->has_other_ids);
    alert_ids_each(s, g, kg, count_other, &to);
    kap_snap_byte(&w, g->has_other_ids);
    if (!g->has_other_ids)
        return;
    kap_snap_u64(&w, to.n);
    alert_ids_each(s, g, kg, save_other, &to);
    const struct alert_times *t = alert_ids_times(s, kg);
    const int64_t times[] = { t->latest_ns, t->ok_ns[0], t->ok_ns[1], t->checked_ns, t->are_shared };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        kap_snap_i64(&w, times[i]);
}

/* Reads what save_state() wrote into an empty state. */
static enum kap_status load_state(struct kap_node *n, const struct state *s, struct group *g, struct kap_snap *r,
                                  struct kap_error *err)
{
    const struct kap_str history = kap_snap_get_bytes(r);
    const uint64_t at = kap_snap_get_u64(r);
    bool bad = history.n != s->history_len || at >= s->history_len;
    for (size_t i = 0; i < history.n; i++)
        bad |= (uint8_t)history.p[i] >= LEVELS;
    if (r->bad || bad)
        return kap_fail(err, KAP_EINVAL, "snapshot of alert is damaged");
    struct alerted *a = alert_ensure_alerted(n, s, g);
    memcpy(a->history, history.p, history.n);
    a->newest = at;
    a->has_event = kap_snap_get_u64(r) != 0;
    a->is_flapping = kap_snap_get_u64(r) != 0;
    a->first_ns = kap_snap_get_i64(r);
    a->last_ns = kap_snap_get_i64(r);
    a->seen_ns = a->last_ns;
    g->is_restored = a->is_inherited = true;
    g->event_level = a->history[a->newest] & 3U;
    if (r->version != PLAIN_VERSION) {
        a->id = kap_snap_get_u64(r);
        const struct kap_str id = kap_snap_get_bytes(r);
        a->id_text = id.n ? kap_strndup(id.p, id.n) : NULL;
        a->seen_ns = kap_snap_get_i64(r);
        g->id = a->id & ID_BITS;
        /* The first level is not used. In old snapshots it may differ from the second. */
        (void)kap_snap_get_byte(r);
        g->event_level = kap_snap_get_byte(r) & 3U;
    }
    alert_shrink_if_recovered(n, s, g);
    return KAP_OK;
}

/* Reads the states of the group's other event IDs, and the data times of its messages. */
static enum kap_status load_others(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                                   struct kap_snap *r, struct kap_error *err)
{
    alert_ids_begin(n, s, g, kg);
    for (uint64_t left = kap_snap_get_u64(r); left && !r->bad; left--) {
        struct group state = { 0 };
        alert_state_open(n, s, &state);
        const enum kap_status status = load_state(n, s, &state, r, err);
        if (status != KAP_OK) {
            alert_state_close(n, s, &state);
            return status;
        }
        alert_ids_add(n, s, g, kg, &state);
    }
    struct alert_times *t = alert_ids_times(s, kg);
    int64_t *const times[] = { &t->latest_ns, &t->ok_ns[0], &t->ok_ns[1], &t->checked_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        *times[i] = kap_snap_get_i64(r);
    t->are_shared = kap_snap_get_i64(r) != 0;
    return KAP_OK;
}

/* Reads what save_levels() wrote. */
static enum kap_status load_levels(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                                   struct kap_snap *r, struct kap_error *err)
{
    KAP_TRY(load_state(n, s, g, r, err));
    const bool has_other_ids = r->version != PLAIN_VERSION && kap_snap_get_byte(r);
    return has_other_ids ? load_others(n, s, g, kg, r, err) : KAP_OK;
}

/* --- The held message of a group --- */

/* Writes the message and its level. */
static void save_held(struct kap_node *n, const struct held_message *held)
{
    if (!held)
        return;
    struct kap_snap w = kap_snap_writer(kap_saving_get_supplement(n, KAP_SUPPLEMENT_FIRST), HELD_VERSION);
    kap_snap_batch(&w, &held->batch);
    kap_snap_byte(&w, (uint8_t)held->level);
}

/* Reads what save_held() wrote. */
static void load_held(struct kap_node *n, struct state *s, const struct kap_group *kg, struct kap_snap *r)
{
    struct kap_batch batch;
    if (!kap_snap_get_batch(r, kap_node_groups(n), &batch))
        return;
    struct held_message *held = KAP_NEW(struct held_message);
    *held = (struct held_message){ batch, (enum kap_level)(kap_snap_get_byte(r) & 3U) };
    r->bad |= batch.begin.group != kg || batch.n == 0 || batch.points[0]->group != kg;
    kap_group_unref(kap_node_groups(n), batch.begin.group);
    alert_set_held(n, s, kg, held);
    if (r->bad)
        alert_set_held(n, s, kg, NULL);
}

/* --- The usable data of a group's open alerts --- */

/* The context of save_data_of_id(). */
struct data_writer {
    struct kap_snap snap;
    bool has_pauses;
};

/* Writes the struct usable_data of an open alert. */
static void save_data_of_id(void *ctx, const struct group *state)
{
    struct data_writer *w = ctx;
    if (state->kind != ALERTED || state->event_level == KAP_LEVEL_OK)
        return;
    const struct usable_data *d = &state->alerted->data;
    const int64_t times[] = { d->time_ns, d->interval_ns, d->outage_ns, d->returned_ns, d->arrival_s };
    kap_snap_u64(&w->snap, state->alerted->id);
    kap_snap_words(&w->snap, times, KAP_COUNT(times));
    kap_snap_byte(&w->snap, d->is_renewal_due);
    if (!w->has_pauses)
        return;
    kap_snap_i64(&w->snap, d->unusable_ns);
    kap_snap_i64(&w->snap, d->pause_ns);
    kap_snap_byte(&w->snap, (uint8_t)(d->began_without_ok | d->keeps_rhythm_of_ok << 1));
}

/* Writes the data of the current event ID first, if its alert is open, and then those of the other IDs. */
static void save_data(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg)
{
    if (!n->instance->tracker || !alert_has_open(s, g, kg))
        return;
    struct data_writer w = { .has_pauses = !kap_saving_has_older_reader() };
    w.snap = kap_snap_writer(kap_saving_get_supplement(n, KAP_SUPPLEMENT_SECOND),
                             w.has_pauses ? PAUSES_VERSION : DATA_VERSION);
    save_data_of_id(&w, g);
    alert_ids_each(s, g, kg, save_data_of_id, &w);
}

/* Adds an ALERTED state to the struct kap_table at `ctx`, under the hash of its event ID. */
static void index_state(void *ctx, const struct group *state)
{
    if (state->kind == ALERTED)
        kap_table_add(ctx, state->alerted->id, state->alerted);
}

/* Reads what save_data() wrote, after the levels of the group were loaded. */
static void load_data(const struct state *s, const struct group *g, const struct kap_group *kg, struct kap_snap *r)
{
    struct kap_table others = { 0 };
    alert_ids_each(s, g, kg, index_state, &others);
    for (bool is_current = g->kind == ALERTED && g->event_level != KAP_LEVEL_OK; r->in.n && !r->bad;
         is_current = false) {
        const uint64_t id = kap_snap_get_u64(r);
        struct usable_data d = { .time_ns = clamp_time(kap_snap_get_i64(r), TIME_MAX_NS) };
        d.interval_ns = clamp_time(kap_snap_get_i64(r), GAP_MAX_NS);
        d.outage_ns = clamp_time(kap_snap_get_i64(r), GAP_MAX_NS);
        d.returned_ns = clamp_time(kap_snap_get_i64(r), TIME_MAX_NS);
        d.arrival_s = (uint32_t)kap_snap_get_u64(r);
        d.is_renewal_due = kap_snap_get_byte(r) != 0;
        if (r->version == PAUSES_VERSION) {
            d.unusable_ns = clamp_time(kap_snap_get_i64(r), TIME_MAX_NS);
            d.pause_ns = clamp_time(kap_snap_get_i64(r), GAP_MAX_NS);
            const uint8_t flags = kap_snap_get_byte(r);
            d.began_without_ok = flags & 1;
            d.keeps_rhythm_of_ok = flags & 2;
        }
        struct alerted *a = is_current ? g->alerted : NULL;
        for (size_t at = 0; !is_current && (a = kap_table_match(&others, id, &at)) && a->id != id;)
            continue;
        if (a)
            a->data = d;
    }
    kap_table_done(&others);
}

/* --- The node-wide state --- */

/* Writes nothing if there is neither a warm-up nor a stateful expression. The plain version has no warm-up. */
static void save_node_state(const struct kap_node *n, const struct state *s, struct kap_buf *out)
{
    bool has_lambda_state = false;
    for (int l = KAP_LEVEL_INFO; l < LEVELS && s->compiled; l++)
        has_lambda_state = has_lambda_state || s->compiled->level_states[l] || s->compiled->reset_states[l];
    /* The warm-up of a new task without data needs no checkpoint, as it begins again at the next start. */
    const bool has_warmup = s->period_warmup.span_ns &&
                            (s->period_warmup.is_saved || kap_counter_get(&n->instance->activity_count) > 0);
    if (!has_lambda_state && !has_warmup)
        return;
    struct kap_snap w = kap_snap_writer(out, has_warmup ? SNAPSHOT_VERSION : PLAIN_VERSION);
    if (has_warmup) {
        kap_snap_i64(&w, s->period_warmup.span_ns);
        kap_snap_i64(&w, s->period_warmup.since_ns);
        kap_snap_byte(&w, s->period_warmup.is_after_change);
        kap_snap_byte(&w, has_lambda_state);
    }
    for (int l = KAP_LEVEL_INFO; l < LEVELS && has_lambda_state; l++) {
        kap_snap_lambda(&w, s->compiled->level_states[l]);
        kap_snap_lambda(&w, s->compiled->reset_states[l]);
    }
}

/* Reads what save_node_state() wrote. */
static enum kap_status load_node_state(struct kap_node *n, struct state *s, struct kap_str data, struct kap_error *err)
{
    if (!s->compiled)
        alert_compile(n, s);
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, PLAIN_VERSION, SNAPSHOT_VERSION, err));
    if (r.version != PLAIN_VERSION) {
        s->period_warmup.span_ns = kap_snap_get_i64(&r);
        s->period_warmup.since_ns = kap_snap_get_i64(&r);
        s->period_warmup.is_after_change = kap_snap_get_byte(&r) != 0;
        s->period_warmup.is_saved = true;
        r.bad |= s->period_warmup.span_ns <= 0;
        if (!kap_snap_get_byte(&r))
            return kap_snap_end(&r, err);
    }
    for (int l = KAP_LEVEL_INFO; l < LEVELS; l++) {
        KAP_TRY(kap_snap_get_lambda(&r, s->compiled->level_states[l], err));
        KAP_TRY(kap_snap_get_lambda(&r, s->compiled->reset_states[l], err));
    }
    return kap_snap_end(&r, err);
}

/* --- The node's callbacks --- */

void alert_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    struct state *s = state;
    if (!g) {
        save_node_state(n, s, out);
        return;
    }
    save_newest(s, gs, out);
    save_levels(s, gs, g, out);
    save_held(n, alert_find_held(s, g));
    save_data(n, s, gs, g);
    alert_save_lambda_states(n, s, g);
}

/* Reads one of the records of a group. */
static enum kap_status load_group(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                                  struct kap_str data, struct kap_error *err)
{
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, PLAIN_VERSION, PAUSES_VERSION, err));
    if (r.version == LAMBDA_STATES_VERSION)
        return alert_load_lambda_states(n, s, kg, &r, err);
    if (r.version == DATA_VERSION || r.version == PAUSES_VERSION) {
        load_data(s, g, kg, &r);
        return kap_snap_end(&r, err);
    }
    if (r.version == HELD_VERSION || r.version == NEWEST_VERSION) {
        if (r.version == HELD_VERSION)
            load_held(n, s, kg, &r);
        else
            load_newest(g, &r);
        if (r.bad || r.in.n == 0)
            return kap_snap_end(&r, err);
        /* The format allows the levels to follow either in the same record. */
        KAP_TRY(kap_snap_reader_since(&r, r.in, PLAIN_VERSION, SNAPSHOT_VERSION, err));
    }
    KAP_TRY(load_levels(n, s, g, kg, &r, err));
    return kap_snap_end(&r, err);
}

enum kap_status alert_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                           struct kap_error *err)
{
    if (!data.n)
        return KAP_OK;
    return g ? load_group(n, state, gs, g, data, err) : load_node_state(n, state, data, err);
}
