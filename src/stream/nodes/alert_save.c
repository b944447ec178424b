/* Snapshots: the states of event IDs, and that of the expressions. */
#include "stream/nodes/alert_impl.h"

#include "base/mem.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/services.h"
#include "stream/runtime/snapshot.h"

#define SNAPSHOT_VERSION 2
/* The format that members with earlier releases read. It is used for a group that always has the same event ID, and
 * whose latest event has the present level, and for the node as a whole unless it waits for windows. */
#define PLAIN_VERSION 1

static void save_state(struct kap_snap *w, const struct state *s, const struct group *of)
{
    KAP_AUTO_FREE struct alerted *over = of->is == ALERTED ? NULL : alert_new_alerted(s, of);
    const struct alerted *g = over ? over : of->alerted;
    kap_snap_bytes(w, kap_strn((const char *)g->history, s->history));
    kap_snap_u64(w, g->at);
    kap_snap_u64(w, g->triggered);
    kap_snap_u64(w, g->flapping);
    kap_snap_i64(w, g->first_ns);
    kap_snap_i64(w, g->last_ns);
    if (w->version == PLAIN_VERSION)
        return;
    kap_snap_u64(w, g->id ? g->id : of->id);
    kap_snap_bytes(w, kap_str(g->id_text ? g->id_text : ""));
    kap_snap_i64(w, g->seen_ns);
    kap_snap_byte(w, of->event_level);
    kap_snap_byte(w, of->event_level); /* the level of the latest event that a topic has got */
}

struct saving {
    struct kap_snap *w;
    const struct state *s;
    uint64_t n;
};

static void count_other(void *ctx, const struct group *state)
{
    ((struct saving *)ctx)->n++;
}

static void save_other(void *ctx, const struct group *state)
{
    const struct saving *to = ctx;
    save_state(to->w, to->s, state);
}

static void save_group(const struct state *s, const struct group *of, const struct kap_group *kg, struct kap_buf *out)
{
    if (of->is == FINE && !of->has_others)
        return;
    const enum kap_level level = alert_current_level(of);
    const bool is_plain = !s->id_has_tags && !of->has_others && of->event_level == level;
    struct kap_snap w = kap_snap_writer(out, is_plain ? PLAIN_VERSION : SNAPSHOT_VERSION);
    struct saving to = { .w = &w, .s = s };
    save_state(&w, s, of);
    if (is_plain)
        return;
    alert_ids_each(s, of, kg, count_other, &to);
    kap_snap_byte(&w, of->has_others);
    if (!of->has_others)
        return;
    kap_snap_u64(&w, to.n);
    alert_ids_each(s, of, kg, save_other, &to);
    const struct alert_times *t = alert_ids_times(s, kg);
    const int64_t times[] = { t->latest_ns, t->ok_ns[0], t->ok_ns[1], t->checked_ns, t->are_shared };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        kap_snap_i64(&w, times[i]);
}

/* Reads into an empty state. */
static enum kap_status load_state(struct kap_node *n, const struct state *s, struct group *of, struct kap_snap *r,
                                  struct kap_error *err)
{
    const struct kap_str history = kap_snap_get_bytes(r);
    const uint64_t at = kap_snap_get_u64(r);
    bool bad = history.n != s->history || at >= s->history;
    for (size_t i = 0; i < history.n; i++)
        bad |= (uint8_t)history.p[i] >= LEVELS;
    if (r->bad || bad)
        return kap_fail(err, KAP_EINVAL, "snapshot of alert is damaged");
    struct alerted *g = alert_alerted_of(n, s, of);
    memcpy(g->history, history.p, history.n);
    g->at = at;
    g->triggered = kap_snap_get_u64(r) != 0;
    g->flapping = kap_snap_get_u64(r) != 0;
    g->first_ns = kap_snap_get_i64(r);
    g->last_ns = kap_snap_get_i64(r);
    g->seen_ns = g->last_ns;
    of->restored = g->is_inherited = true;
    of->event_level = g->history[g->at] & 3U;
    if (r->version != PLAIN_VERSION) {
        g->id = kap_snap_get_u64(r);
        const struct kap_str id = kap_snap_get_bytes(r);
        g->id_text = id.n ? kap_strndup(id.p, id.n) : NULL;
        g->seen_ns = kap_snap_get_i64(r);
        of->id = g->id & ID_BITS;
        (void)kap_snap_get_byte(r); /* it differs from the next one if release 0.2.0 has inhibited the event */
        of->event_level = kap_snap_get_byte(r) & 3U;
    }
    alert_forget_if_over(n, s, of);
    return KAP_OK;
}

static enum kap_status load_others(struct kap_node *n, struct state *s, struct group *of, const struct kap_group *kg,
                                   struct kap_snap *r, struct kap_error *err)
{
    alert_ids_begin(n, s, of, kg);
    for (uint64_t left = kap_snap_get_u64(r); left && !r->bad; left--) {
        struct group state = { 0 };
        alert_state_open(n, s, &state);
        const enum kap_status status = load_state(n, s, &state, r, err);
        if (status != KAP_OK) {
            alert_state_close(n, s, &state);
            return status;
        }
        alert_ids_add(n, s, of, kg, &state);
    }
    struct alert_times *t = alert_ids_times(s, kg);
    int64_t *const times[] = { &t->latest_ns, &t->ok_ns[0], &t->ok_ns[1], &t->checked_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        *times[i] = kap_snap_get_i64(r);
    t->are_shared = kap_snap_get_i64(r) != 0;
    return KAP_OK;
}

static enum kap_status load_group(struct kap_node *n, struct state *s, struct group *of, const struct kap_group *kg,
                                  struct kap_str data, struct kap_error *err)
{
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, PLAIN_VERSION, SNAPSHOT_VERSION, err));
    KAP_TRY(load_state(n, s, of, &r, err));
    if (r.version != PLAIN_VERSION && kap_snap_get_byte(&r))
        KAP_TRY(load_others(n, s, of, kg, &r, err));
    return kap_snap_end(&r, err);
}

void alert_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    bool any = false;
    if (g)
        save_group(s, gs, g, out);
    for (int l = KAP_LEVEL_INFO; l < LEVELS && s->compiled; l++)
        any = any || s->compiled->level_states[l] || s->compiled->reset_states[l];
    /* A new task without data needs no checkpoint, as it begins to wait again at its next start. */
    const bool waits = s->partial.span_ns && (s->partial.is_saved || kap_counter_get(&n->instance->moves) > 0);
    if (g || !(any || waits))
        return;
    struct kap_snap w = kap_snap_writer(out, waits ? SNAPSHOT_VERSION : PLAIN_VERSION);
    if (waits) {
        kap_snap_i64(&w, s->partial.span_ns);
        kap_snap_i64(&w, s->partial.since_ns);
        kap_snap_byte(&w, s->partial.by_change);
        kap_snap_byte(&w, any);
    }
    for (int l = KAP_LEVEL_INFO; l < LEVELS && any; l++) {
        kap_snap_lambda(&w, s->compiled->level_states[l]);
        kap_snap_lambda(&w, s->compiled->reset_states[l]);
    }
}

enum kap_status alert_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                           struct kap_error *err)
{
    struct state *s = state;
    if (!data.n)
        return KAP_OK;
    if (g)
        return load_group(n, s, gs, g, data, err);
    if (!s->compiled)
        alert_make_ready(n, s);
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, PLAIN_VERSION, SNAPSHOT_VERSION, err));
    if (r.version != PLAIN_VERSION) {
        s->partial.span_ns = kap_snap_get_i64(&r);
        s->partial.since_ns = kap_snap_get_i64(&r);
        s->partial.by_change = kap_snap_get_byte(&r) != 0;
        s->partial.is_saved = true;
        r.bad |= s->partial.span_ns <= 0;
        if (!kap_snap_get_byte(&r))
            return kap_snap_end(&r, err);
    }
    for (int l = KAP_LEVEL_INFO; l < LEVELS; l++) {
        KAP_TRY(kap_snap_get_lambda(&r, s->compiled->level_states[l], err));
        KAP_TRY(kap_snap_get_lambda(&r, s->compiled->reset_states[l], err));
    }
    return kap_snap_end(&r, err);
}
