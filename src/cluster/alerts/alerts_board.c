/* Connects the board of alerts with silences, the console and the topics. */
#include "cluster/alerts/alerts_impl.h"

#include "base/mem.h"
#include "alerts/incidents/incidents.h"

struct acknowledgement {
    struct kap_arena *arena;
    struct kap_board_taken *ret;
};

static void note_acknowledgement(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    const struct acknowledgement *t = ctx;
    *t->ret = (struct kap_board_taken){ .by = kap_arena_str(t->arena, s->author),
                                        .note = kap_arena_str(t->arena, s->comment),
                                        .since_ns = s->created_ns };
}

static bool find_acknowledgement(void *ctx, struct kap_str topic, struct kap_str id, struct kap_arena *arena,
                                 struct kap_board_taken *ret)
{
    const struct kap_alerts *a = ctx;
    return kap_silences_taken(a->silences, topic, id, 0, note_acknowledgement, &(struct acknowledgement){ arena, ret });
}

static void changed(void *ctx, const struct kap_board_alert *alert, bool silenced, bool stored)
{
    const struct kap_alerts *a = ctx;
    kap_console_changed(a->opts.console, alert, silenced, stored);
    for (size_t i = 0; i < alert->ntopics; i++) { /* also from other members */
        const struct kap_str topic = kap_sym_str(alert->topics[i]);
        if (alert->level == KAP_LEVEL_OK)
            kap_silences_end(a->silences, topic, alert->id, kap_clock_wall(a->opts.clock));
        else
            kap_silences_level(a->silences, topic, alert->id, alert->level, alert->changed_ns);
    }
}

static void notified(void *ctx, const struct kap_board_alert *alert, const struct kap_board_told *t)
{
    kap_console_told(((struct kap_alerts *)ctx)->opts.console, alert, t);
}

static void past(void *ctx, const struct kap_event *ev)
{
    kap_console_past_alert(((struct kap_alerts *)ctx)->opts.console, ev);
}

/* 0: never */
static int64_t earlier(int64_t a, int64_t b)
{
    return a && b ? KAP_MIN(a, b) : a + b;
}

/* Called on the board's thread. It waits for the loop, so the loop must not take stored_lock while it runs. */
static int64_t settled(void *ctx)
{
    struct kap_alerts *a = ctx;
    const int64_t history_ms = kap_console_settled(a->opts.console);
    int64_t again_ms = 0, keys_ms = 0;
    kap_lock(&a->stored_lock);
    if (a->stored && a->sweeps) {
        again_ms = kap_stored_silences_sweep(a->stored, kap_clock_wall(a->opts.clock));
        keys_ms = alerts_links_store(a);
    }
    kap_unlock(&a->stored_lock);
    return earlier(history_ms, earlier(again_ms, keys_ms));
}

struct kap_board *alerts_board_new(struct kap_alerts *a)
{
    kap_mutex_init(&a->stored_lock, "alerts/alerts_board:stored");
    return kap_board_new(&(struct kap_board_options){ .clock = a->opts.clock,
                                                      .ctx = a,
                                                      .taken = find_acknowledgement,
                                                      .changed = changed,
                                                      .told = notified,
                                                      .past = past,
                                                      .settled = settled });
}

/* Called on a thread of the dispatcher. */
void alerts_tried(void *ctx, const struct kap_dispatch_try *t)
{
    static const enum kap_told results[] = {
        [KAP_SENT] = KAP_TOLD_SENT, [KAP_RETRY] = KAP_TOLD_RETRYING, [KAP_GIVE_UP] = KAP_TOLD_GIVEN_UP
    };
    struct kap_alerts *a = ctx;
    kap_clock_hold();
    kap_board_bundle(a->board, true);
    for (size_t i = 0; i < t->n; i++)
        kap_board_told(a->board, t->outcomes[i].ev, t->outcomes[i].handler, results[t->outcomes[i].verdict]);
    kap_board_bundle(a->board, false);
    kap_clock_let_go();
    kap_console_tried(a->opts.console, t);
}

/* Called on a thread of the dispatcher. */
void alerts_describe(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out)
{
    const struct kap_alerts *a = ctx;
    kap_incidents_name_of(kap_console_incidents(a->opts.console), events, n, out);
}

/* --- silences that end with their alerts --- */

/* Applies the stored states to a silence: its alerts may have become OK, or worse, before the start. */
static void apply_states(void *ctx, const struct kap_silence *s)
{
    struct kap_alerts *a = ctx;
    struct kap_event_state st;
    for (size_t i = 0; i < s->nalerts && s->until_ok; i++) {
        const struct kap_silence_alert *one = &s->alerts[i];
        if (!kap_topics_state(a->topics, one->topic, one->event, &st, NULL))
            continue;
        if (st.level == KAP_LEVEL_OK)
            kap_silences_end(a->silences, one->topic, one->event, 0);
        else
            kap_silences_level(a->silences, one->topic, one->event, st.level, st.time_ns);
    }
}

/* Definitions are changed through the loop, so removal starts when the loop runs. */
static void begin_to_sweep(void *ctx)
{
    struct kap_alerts *a = ctx;
    a->sweeps = true;
}

void kap_alerts_store_silences(struct kap_alerts *a, struct kap_stored_silences *stored)
{
    kap_lock(&a->stored_lock);
    a->stored = stored;
    kap_unlock(&a->stored_lock);
    if (!stored)
        return;
    kap_silences_each(a->silences, apply_states, a);
    kap_loop_post(a->opts.loop, begin_to_sweep, a);
}
