/* Implements posted.h, which keeps the firings of posted alerts. table_internal.h defines the terms row and source. */
#include "alerts/state/lifecycle/posted.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/repetitions.h"
#include "alerts/state/events/forwarded_event.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/table/clock_steps.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

#include <assert.h>

/* How much later than the first sender a second one may notice that a posted alert has ended. */
#define SENDER_LAG_NS (15 * KAP_S)
/* The clocks of two members differ by at most this much (cluster_clock.h), so a later time stems from a wrong clock. */
#define CLOCK_SKEW_MAX_NS KAP_MINUTE
/* A sender posts a resolution within this time after the end that it states. */
#define PROMPT_RESOLUTION_NS (5 * KAP_S)

enum { REMEMBERED_CLOSES_MAX = 10000 }; /* Further closes during one absence are not repeated after it. */

static bool is_clearly_before(int64_t a_ns, int64_t b_ns)
{
    return a_ns < b_ns && (uint64_t)b_ns - (uint64_t)a_ns > KAP_CLOCK_MARGIN_NS;
}

/* Returns when the row's latest post or its end has arrived. Returns 0 if a wrong clock has put that in the future, as
 * the row would otherwise take all statements for older ones until then. */
static int64_t get_latest_arrival(const struct kap_topics *ts, const struct kap_active_alert *o)
{
    return o->state->time_ns > kap_clock_wall(ts->opts.clock) + CLOCK_SKEW_MAX_NS ? 0 : o->state->time_ns;
}

int64_t kap_posted_read_stated_end(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    const int64_t ends_ns = kap_posted_event_get_end(ev, INT64_MAX);
    kap_event_unref(ev);
    return ends_ns;
}

/* Returns whether the row has ended at a time that has not come yet. The waits that began then must not last until the
 * corrected clock has caught up. */
static bool has_ended_by_wrong_clock(const struct kap_topics *ts, const struct kap_active_alert *o)
{
    return is_clearly_before(kap_clock_wall(ts->opts.clock), o->timestamps.reached_ns[KAP_LEVEL_OK]);
}

/* Returns the row's firing with this start time, or NULL. */
static struct kap_alert_source *find_firing(const struct kap_active_alert *o, int64_t starts_ns)
{
    for (size_t i = 0; i < o->nsources; i++)
        if (o->sources[i].expires_ns && o->sources[i].time_ns == starts_ns)
            return &o->sources[i];
    return NULL;
}

/* Key of a firing whose post has no `generatorURL`. */
enum { UNKNOWN_SENDER = 1 };

/* Identifies the sender of a post by its `generatorURL`. The hash is never 0 or UNKNOWN_SENDER. */
static uint64_t hash_sender(const struct kap_event *ev)
{
    for (size_t i = 0; i < ev->nfields; i++)
        if (kap_str_is(kap_sym_str(ev->fields[i].key), "generatorURL") && ev->fields[i].v.type == KAP_STRING)
            return kap_str_hash(ev->fields[i].v.s) | 2;
    return UNKNOWN_SENDER;
}

/* Drops the sender's open firings that began before `starts_ns`. A sender that has restarted gives its alerts new start
 * times, and never resolves the former ones. */
static void drop_replaced_firings(struct kap_topics *ts, struct kap_active_alert *o, uint64_t sender, int64_t starts_ns)
{
    for (size_t i = o->nsources; i-- > 0 && sender != UNKNOWN_SENDER;) {
        struct kap_alert_source *s = &o->sources[i];
        if (s->key == sender && s->level != KAP_LEVEL_OK && s->time_ns < starts_ns)
            kap_alert_source_drop(ts, o, s);
    }
}

/* Returns whether the leader's clock may be ahead: by that clock, a firing post has ended long ago. */
static bool is_leader_ahead_of(const struct kap_topics *ts, const struct kap_post *p)
{
    return p->ev->level != KAP_LEVEL_OK && p->ends_ns < kap_clock_wall(ts->opts.clock) - CLOCK_SKEW_MAX_NS;
}

/* Returns the expiry that a post gives an open firing. A post that is known to precede the latest one does not shorten
 * it. Around an absence any post may have waited in the network, so the sender keeps time to repeat the alert. But no
 * post has waited for longer than the absence has lasted. */
static int64_t get_new_expiry(const struct kap_topics *ts, const struct kap_active_alert *o,
                              const struct kap_alert_source *firing, const struct kap_post *p)
{
    if (p->ev->level != KAP_LEVEL_OK && is_clearly_before(p->ev->time_ns, get_latest_arrival(ts, o)))
        return KAP_MAX(p->ends_ns, firing->expires_ns);
    const int64_t now_ns = kap_clock_wall(ts->opts.clock);
    if (is_leader_ahead_of(ts, p))
        return KAP_MAX(p->ends_ns, KAP_MIN(firing->expires_ns, now_ns + KAP_REPOST_GRACE_NS));
    const int64_t held_ns = KAP_MIN(firing->expires_ns, kap_absence_get_grace_end(ts, o, firing));
    if (p->ends_ns >= held_ns)
        return p->ends_ns;
    const struct kap_absence *absence = &ts->table.absence;
    const int64_t absent_ns = KAP_MIN(absence->until_ns, now_ns) - absence->from_ns;
    return KAP_MIN(held_ns, p->ends_ns + KAP_MAX(absent_ns, 0));
}

/* Returns whether the post has begun after the stated end of all open firings, whose expiry an absence has delayed. The
 * sender then reports a new outage, which the old acknowledgement must not cover. That does not hold for a sender that
 * has repeated the alert without keeping a start time, as its posts in between may have gone to the absent member. */
static bool begins_after_all_firings(const struct kap_active_alert *o, const struct kap_post *p)
{
    const bool was_repeated = is_clearly_before(o->timestamps.began_ns, o->state->time_ns);
    /* A post without a start may follow one that is still on its way. An alert has begun by the arrival of its post,
     * whatever its sender's clock says. */
    const int64_t begins_ns = p->starts_ns ? KAP_MIN(p->starts_ns, p->ev->time_ns)
                                           : KAP_MAX(p->ev->time_ns, 0) - KAP_REPOST_GRACE_NS;
    for (size_t i = 0; i < o->nsources; i++) {
        const struct kap_alert_source *s = &o->sources[i];
        const bool has_kept_start = s->time_ns && s->time_ns < o->state->time_ns - SENDER_LAG_NS;
        if (s->level != KAP_LEVEL_OK &&
            !(s->expires_ns && (has_kept_start || !was_repeated) && is_clearly_before(s->expires_ns, begins_ns)))
            return false;
    }
    return o->nsources > 0;
}

/* Adds the post's firing to an open row or extends its expiry, without raising an event. `first` is the firing that
 * this post's own event has just created, or NULL if the row was open before. */
static void repeat_firing(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                          struct kap_alert_source *first, struct kap_effects *effects)
{
    struct kap_alert_source *s = first ? first : find_firing(o, p->starts_ns);
    const uint64_t sender = hash_sender(p->ev);
    const int64_t expires_ns = s && !first && s->level != KAP_LEVEL_OK ? get_new_expiry(ts, o, s, p)
                               : is_leader_ahead_of(ts, p) ? kap_clock_wall(ts->opts.clock) + KAP_REPOST_GRACE_NS
                                                           : p->ends_ns;
    if (!s)
        drop_replaced_firings(ts, o, sender, p->starts_ns);
    if (!s && o->nsources == KAP_SOURCES_MAX)
        kap_alert_source_drop(ts, o, o->sources);
    *(s ? s : kap_alert_source_add(o)) = (struct kap_alert_source){
        .rule = o->rule, .key = sender, .time_ns = p->starts_ns, .expires_ns = KAP_MAX(expires_ns, 1), .level = o->level
    };
    /* Stores the newer event, so that lists show the newest annotations. */
    if (!first && p->ev->time_ns > get_latest_arrival(ts, o) && !kap_row_has_task_source(o)) {
        p->ev->previous = o->level;
        if (p->starts_ns == 0 && __builtin_sub_overflow(p->ev->time_ns, o->open_ns, &p->ev->duration_ns))
            p->ev->duration_ns = 0;
        (void)kap_state_set(ts, o->topic, p->ev, o->state->sent_level, kap_clock_mono(ts->opts.clock));
    }
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, p->ends_ns);
}

/* Ends the firing with the post's start time. If there is none, the sender does not keep start times, so all firings
 * end that began before the post's end, or by a clock that was ahead. Returns true, and changes nothing, if that would
 * end all open sources: the caller then raises the row's recovery. The first pass counts the sources, and the second
 * changes them. */
static bool end_firing(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                       struct kap_effects *effects)
{
    const struct kap_alert_source *own = find_firing(o, p->starts_ns);
    size_t ending = 0, open = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < o->nsources; i++) {
            struct kap_alert_source *s = &o->sources[i];
            const bool ends = s->level != KAP_LEVEL_OK && !kap_alert_source_is_of_task(s) &&
                              (own ? s == own
                                   : s->time_ns <= p->ends_ns ||
                                         is_clearly_before(kap_clock_wall(ts->opts.clock), s->time_ns));
            ending += ends && pass == 0;
            open += s->level != KAP_LEVEL_OK && pass == 0;
            if (ends && pass == 1) {
                s->level = KAP_LEVEL_OK;
                /* The firing counts as expired and may open again, unless mark_resolved() follows. */
                s->expires_ns = 1;
            }
        }
        if (ending == 0 || ending == open)
            return ending > 0;
    }
    kap_effects_add_change(ts, effects, o);
    return false;
}

/* Raises the post's event at once, for which it releases the lock. Pointers to rows are invalid afterwards. */
static void raise_posted(struct kap_topics *ts, const struct kap_post *p, enum kap_level previous,
                         struct kap_effects *effects)
{
    struct kap_event *ev = kap_event_derive(p->ev, p->ev->topic);
    ev->previous = previous;
    ev->reports_all_changes = true;
    kap_effects_add(effects, KAP_EFFECT_RAISE, (struct kap_row_name){ ev->topic, ev->id })->ev = ev;
    kap_unlock(&ts->lock);
    kap_effects_run(ts, effects);
    kap_lock(&ts->lock);
}

/* Returns whether the post comes from a second sender that lags by some seconds, and still reports the episode that has
 * just ended. Such a post is ignored. If the sender keeps reporting it, a later post opens the alert. */
static bool is_from_lagging_sender(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    return o && p->starts_ns && p->starts_ns != o->open_ns && !has_ended_by_wrong_clock(ts, o) &&
           kap_clock_wall(ts->opts.clock) - o->timestamps.reached_ns[KAP_LEVEL_OK] < SENDER_LAG_NS &&
           p->starts_ns < KAP_MIN(o->ended_ns - SENDER_LAG_NS, kap_posted_read_stated_end(ts, o));
}

/* Returns whether the post's firing was resolved recently, so that the post must not open it again. */
static bool is_resolved(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const struct kap_alert_source *s = o ? find_firing(o, p->starts_ns) : NULL;
    return s && kap_alert_source_is_resolved(s, kap_clock_wall(ts->opts.clock)) && !has_ended_by_wrong_clock(ts, o);
}

/* Remembers that the post's firing is resolved. This expires, because a post that arrives after its `endsAt` looks like
 * a resolution, although its sender may continue to fire. */
static void mark_resolved(struct kap_topics *ts, const struct kap_post *p, int64_t expires_ns,
                          struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_row_find(ts, p->ev->topic, p->ev->id);
    struct kap_alert_source *s = o ? find_firing(o, p->starts_ns) : NULL;
    if (!o || (s ? s->level != KAP_LEVEL_OK : o->nsources == KAP_SOURCES_MAX))
        return;
    *(s ? s : kap_alert_source_add(o)) = (struct kap_alert_source){
        .rule = o->rule,
        .key = UNKNOWN_SENDER,
        .time_ns = p->starts_ns,
        .expires_ns = KAP_MAX(expires_ns, kap_clock_wall(ts->opts.clock) + KAP_POSTED_LIFETIME_NS)
    };
    kap_effects_add_change(ts, effects, o);
}

/* Handles a post that resolves a firing, and raises the recovery if it was the row's last open source. A firing whose
 * expiry precedes the stated end is not marked, because all of its posts that are still on their way have expired. */
static void resolve_posted(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                           struct kap_effects *effects)
{
    const struct kap_alert_source *own = find_firing(o, p->starts_ns);
    const bool is_newly_resolved = p->starts_ns && (own ? own->level != KAP_LEVEL_OK : p->starts_ns == o->open_ns);
    const int64_t expires_ns = own ? own->expires_ns : 0;
    if (o->level != KAP_LEVEL_OK && end_firing(ts, o, p, effects)) {
        if (__builtin_sub_overflow(p->ev->time_ns, o->open_ns, &p->ev->duration_ns) || p->ev->duration_ns < 0)
            p->ev->duration_ns = 0;
        raise_posted(ts, p, o->level, effects);
    }
    if (is_newly_resolved && (!own || p->ends_ns < expires_ns))
        mark_resolved(ts, p, expires_ns, effects);
}

/* Stores the time of an open-ended alert's repetition in its latest event, which keeps its texts. After a partition
 * that time shows whether the other side's close came before the repetition. */
static void note_repetition(struct kap_topics *ts, struct kap_active_alert *o, int64_t time_ns,
                            struct kap_effects *effects)
{
    if (time_ns <= get_latest_arrival(ts, o))
        return;
    struct kap_event *ev = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    ev->time_ns = time_ns;
    if (__builtin_sub_overflow(time_ns, o->open_ns, &ev->duration_ns) || ev->duration_ns < 0)
        ev->duration_ns = 0;
    (void)kap_state_set(ts, o->topic, ev, o->state->sent_level, kap_clock_mono(ts->opts.clock));
    kap_event_unref(ev);
    kap_effects_add_change(ts, effects, o);
}

/* A repeated post of an open-ended alert notifies nobody, unless it has a higher level or is a new outage. */
static void raise_level(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                        struct kap_effects *effects)
{
    if (p->ev->level <= o->level) {
        note_repetition(ts, o, p->ev->time_ns, effects);
        kap_repetitions_detect_new_outage(ts, o, p->ev, effects);
        return;
    }
    p->ev->duration_ns = KAP_MAX(p->ev->time_ns - o->open_ns, 0);
    raise_posted(ts, p, o->level, effects);
}

/* --- Posts that arrive after their end --- */

/* Returns the end that the sender has stated before this post. */
static int64_t get_previous_end(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const struct kap_alert_source *own = find_firing(o, p->starts_ns);
    if (o->level == KAP_LEVEL_OK || (own && own->level == KAP_LEVEL_OK))
        return INT64_MAX;
    return KAP_MIN(kap_posted_read_stated_end(ts, o), own ? own->expires_ns : INT64_MAX);
}

/* Returns whether a post whose end has passed by the receiver's clock still repeats the alert. A sender resolves an
 * alert by bringing its end forward, so a later end shows that one of the clocks is wrong. The exception is a prompt
 * resolution of an alert that has outlived its end, as after a downtime of the server. Posts to several members may
 * overtake each other, so a late one must bring the end forward clearly. */
static bool postpones_end(const struct kap_topics *ts, const struct kap_post *p, int64_t previous_ns)
{
    const bool is_prompt = (uint64_t)p->ev->time_ns - (uint64_t)p->ends_ns <= PROMPT_RESOLUTION_NS;
    if (!is_prompt)
        return !is_clearly_before(p->ends_ns, previous_ns);
    return p->ends_ns >= previous_ns && previous_ns > kap_clock_wall(ts->opts.clock);
}

/* Gives the sender time for its next post, and stores the new end, with which that post is compared. If the row has no
 * firing with the post's start time, all of its firings are extended. */
static void extend_firing(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                          struct kap_effects *effects)
{
    const struct kap_alert_source *own = find_firing(o, p->starts_ns);
    const int64_t expires_ns = KAP_MAX(p->ends_ns, kap_clock_wall(ts->opts.clock) + KAP_REPOST_GRACE_NS);
    for (struct kap_alert_source *s = o->sources; s < o->sources + o->nsources; s++)
        if (s->expires_ns && s->level != KAP_LEVEL_OK && (!own || s == own))
            s->expires_ns = KAP_MAX(s->expires_ns, expires_ns);
    struct kap_event *ev = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    if (kap_event_is_posted(ev) &&
        kap_posted_event_set_annotation(ev, KAP_STR("endsAt"), kap_labels_find_annotation(p->ev, "endsAt")))
        (void)kap_state_set(ts, o->topic, ev, o->state->sent_level, kap_clock_mono(ts->opts.clock));
    kap_event_unref(ev);
    kap_effects_add_change(ts, effects, o);
}

/* Returns whether a firing post with this end would have been sent long before the absence, judging by the lifetime of
 * the latest post. No post waits that long. The lifetime says nothing about another sender, and is unknown once that
 * post has lapsed, as extend_firing() may have replaced its end. */
static bool is_too_early_for_firing(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const int64_t stated_ns = kap_posted_read_stated_end(ts, o);
    int64_t lifetime_ns;
    return o->nsources == 1 && o->sources[0].key == hash_sender(p->ev) && stated_ns > kap_clock_wall(ts->opts.clock) &&
           !__builtin_sub_overflow(stated_ns, o->state->time_ns, &lifetime_ns) &&
           lifetime_ns > p->ends_ns - ts->table.absence.from_ns + SENDER_LAG_NS;
}

/* Returns whether a post whose end has passed may have been sent as a firing one, before or during an absence. It then
 * only shows that the alert has lasted until that end. While the absence lasts, this is assumed of an end that no
 * resolution would have: one before the latest post, or after the expiry. */
static bool may_be_lapsed_firing(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const struct kap_absence *absence = &ts->table.absence;
    const struct kap_alert_source *own = find_firing(o, p->starts_ns), none = { .expires_ns = INT64_MAX };
    if (!is_clearly_before(absence->from_ns, p->ends_ns) || p->ends_ns > absence->until_ns ||
        kap_absence_get_grace_end(ts, o, own ? own : &none) <= kap_clock_wall(ts->opts.clock) ||
        is_too_early_for_firing(ts, o, p))
        return false;
    return !kap_absence_lasts(absence) || is_clearly_before(p->ends_ns, o->state->time_ns) ||
           (own && p->ends_ns >= own->expires_ns);
}

/* Lets the post's firing expire unless its sender repeats it, in case the post is a resolution after all. */
static void await_repetition(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                             struct kap_effects *effects)
{
    struct kap_alert_source *own = find_firing(o, p->starts_ns);
    if (!own || own->level == KAP_LEVEL_OK)
        return;
    own->expires_ns = get_new_expiry(ts, o, own, p);
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, own->expires_ns);
}

/* Returns whether the row's latest post has arrived after this one. */
static bool is_overtaken(const struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const int64_t latest_ns = get_latest_arrival(ts, o);
    const bool has_waited = p->waited_ns || kap_absence_has_delayed(ts, p->ev->time_ns);
    return has_waited ? p->ev->time_ns < latest_ns : is_clearly_before(p->ev->time_ns, latest_ns);
}

/* Returns whether the row has other open firings than the post's, all of which have begun after the post's end. */
static bool ends_before_other_firings(const struct kap_active_alert *o, const struct kap_post *p)
{
    size_t nlater = 0;
    for (const struct kap_alert_source *s = o->sources; s < o->sources + o->nsources; s++) {
        if (s->level == KAP_LEVEL_OK || s->time_ns == p->starts_ns)
            continue;
        if (s->time_ns < p->ends_ns || kap_alert_source_is_of_task(s))
            return false;
        nlater++;
    }
    return nlater > 0;
}

/* Handles a post whose end has passed. A resolution without a start time names no episode, so it must not end one that
 * was posted after its arrival. */
static void apply_ended_post(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                             struct kap_effects *effects)
{
    const int64_t previous_ns = get_previous_end(ts, o, p);
    if (postpones_end(ts, p, previous_ns)) {
        if (p->ends_ns > previous_ns)
            extend_firing(ts, o, p, effects);
        return;
    }
    const bool is_old = is_overtaken(ts, o, p), may_be_firing = may_be_lapsed_firing(ts, o, p);
    if (is_old && o->level != KAP_LEVEL_OK && o->timestamps.began_ns < p->ev->time_ns &&
        (p->starts_ns ? ends_before_other_firings(o, p) : !may_be_firing))
        kap_repetitions_begin_new_outage(ts, o, effects);
    if (is_old && !p->starts_ns)
        return;
    if (may_be_firing)
        await_repetition(ts, o, p, effects);
    else
        resolve_posted(ts, o, p, effects);
}

/* --- Firing posts that have waited --- */

/* Returns whether the post has waited, and arrived before `time_ns`. Of the receiver's clock and the leader's, the one
 * counts that makes the post newer, so that a slow clock loses no page. */
static bool has_waited_since_before(const struct kap_topics *ts, const struct kap_post *p, int64_t time_ns)
{
    const int64_t now_ns = kap_clock_wall(ts->opts.clock);
    return time_ns <= now_ns && is_clearly_before(p->ev->time_ns, time_ns) &&
           (kap_absence_has_delayed(ts, p->ev->time_ns) || is_clearly_before(now_ns - p->waited_ns, time_ns));
}

/* Returns whether a firing post has waited while its alert was ended, so that it must not open the alert again. It
 * never counts once its own end has passed, and until then it counts against an expiry. A user's end has the time of
 * its execution and not of its arrival, so it counts only if it was executed while the post was out of reach. */
static bool precedes_end(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const int64_t ended_ns = o ? get_latest_arrival(ts, o) : 0;
    if (!o || !is_clearly_before(p->ev->time_ns, ended_ns))
        return false;
    if (p->ends_ns <= kap_clock_wall(ts->opts.clock))
        return true;
    struct kap_event *end = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    const bool has_expired = kap_event_has_expired(end), is_by_user = kap_event_is_closed(end);
    kap_event_unref(end);
    return !has_expired && has_waited_since_before(ts, p, KAP_MIN(ended_ns, o->timestamps.reached_ns[KAP_LEVEL_OK])) &&
           (!is_by_user || kap_absence_has_delayed(ts, ended_ns));
}

static void store_close(struct kap_topics *ts, struct kap_str id, int64_t closed_ns)
{
    struct kap_alert_table *table = &ts->table;
    if (table->closes && kap_map_len(table->closes) == REMEMBERED_CLOSES_MAX && !kap_absence_lasts(&table->absence))
        kap_posted_forget_closes(ts);
    if (!table->closes)
        table->closes = kap_map_new();
    int64_t *time_ns = kap_map_get(table->closes, id);
    if (!time_ns && kap_map_len(table->closes) < REMEMBERED_CLOSES_MAX) {
        time_ns = KAP_NEW(int64_t);
        (void)kap_map_put(table->closes, id, time_ns);
    }
    if (time_ns)
        *time_ns = KAP_MAX(*time_ns, closed_ns);
}

/* Callback for kap_sources_end() that ends each source, and keeps the alert's message. */
static const char *end_without_reason(void *ctx, const struct kap_alert_source *s)
{
    return "";
}

/* Executes a close or resolution that has overtaken the post which has just opened its alert. */
static void apply_remembered_close(struct kap_topics *ts, const struct kap_post *p, struct kap_effects *effects)
{
    const int64_t *closed_ns = ts->table.closes ? kap_map_get(ts->table.closes, p->ev->id) : NULL;
    struct kap_active_alert *o = closed_ns ? kap_row_find(ts, p->ev->topic, p->ev->id) : NULL;
    if (o && o->level != KAP_LEVEL_OK && has_waited_since_before(ts, p, *closed_ns))
        kap_sources_end_at(ts, o, *closed_ns, effects, end_without_reason, NULL);
}

/* --- Applying a post --- */

/* Returns whether the post's ID and topic are those of an open alert with another origin. The only such alerts that a
 * post shares are those of rules with labels, which Prometheus may evaluate too (evaluators.h). */
static bool is_of_other_origin(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const struct kap_alert_rule rule = kap_rule_read(o->rule);
    if (kap_str_is(rule.node, KAP_POSTED_RUN))
        return !kap_str_eq(rule.run, p->ev->run);
    struct kap_event *latest = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    const bool is_shared = latest->from_labels && !kap_event_is_forwarded(latest);
    kap_event_unref(latest);
    return !is_shared;
}

static void open_posted(struct kap_topics *ts, const struct kap_post *p, struct kap_effects *effects)
{
    raise_posted(ts, p, KAP_LEVEL_OK, effects);
    struct kap_active_alert *o = kap_row_find(ts, p->ev->topic, p->ev->id);
    if (o && o->nsources && o->sources[0].expires_ns && o->level != KAP_LEVEL_OK)
        repeat_firing(ts, o, p, &o->sources[0], effects);
}

void kap_posted_apply(struct kap_topics *ts, const struct kap_post *p, struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_row_find(ts, p->ev->topic, p->ev->id);
    const bool is_open = o && o->level != KAP_LEVEL_OK, ends = p->ev->level == KAP_LEVEL_OK;
    const bool fires = !ends && !is_resolved(ts, o, p), is_open_ended = kap_event_is_open_ended(p->ev);
    if (is_open && is_of_other_origin(ts, o, p)) {
        /* The server makes the IDs of open-ended alerts, so an alert that has taken one must not swallow the page. */
        if (fires && is_open_ended)
            raise_posted(ts, p, o->level, effects);
    } else if (fires && is_open && is_open_ended) {
        raise_level(ts, o, p, effects);
    } else if (fires && is_open) {
        const bool is_new_outage = begins_after_all_firings(o, p);
        repeat_firing(ts, o, p, NULL, effects);
        if (is_new_outage)
            kap_repetitions_begin_new_outage(ts, o, effects);
    } else if (fires && !is_from_lagging_sender(ts, o, p) && !precedes_end(ts, o, p)) {
        open_posted(ts, p, effects);
        apply_remembered_close(ts, p, effects);
    } else if (ends && !is_open && !(o && p->starts_ns)) {
        /* A firing post may still be waiting at another member. A row remembers the resolution of a start time itself.
         */
        store_close(ts, p->ev->id, KAP_MIN(p->ev->time_ns, kap_clock_wall(ts->opts.clock)));
    } else if (ends) {
        apply_ended_post(ts, o, p, effects);
    }
}

/* --- Finding and closing open-ended alerts, whose topics the sender does not repeat --- */

/* Returns the next open row with this event ID, or NULL at the end. Set `*at` to 0 first. */
static struct kap_active_alert *find_next_open_row(const struct kap_topics *ts, struct kap_str id, size_t *at)
{
    for (void *topic; kap_map_next(ts->topics, at, NULL, &topic);) {
        const struct kap_state *st = kap_state_find(topic, id);
        if (st && st->active_alert && st->active_alert->level != KAP_LEVEL_OK)
            return st->active_alert;
    }
    return NULL;
}

/* Makes an alert that was closed at `closed_ns` and posted again count as a new one. Its acknowledgement ends, and the
 * handlers that have not been notified since are sent it again. A recovery would be false by now, so none is sent. */
static void begin_anew(struct kap_topics *ts, struct kap_active_alert *o, int64_t closed_ns,
                       struct kap_effects *effects)
{
    o->timestamps.began_ns = KAP_MAX(kap_clock_wall(ts->opts.clock), kap_alert_timestamps_latest(&o->timestamps) + 1);
    for (struct kap_nflog_entry *r = o->nflog; r && r < o->nflog + o->nflog_count; r++)
        if (kap_nflog_is_open(r) && r->queued_ns < closed_ns && !kap_is_contact(kap_sym_str(r->handler)))
            kap_nflog_make_due_again(r);
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, 0);
}

static bool is_open_ended_row(const struct kap_active_alert *o)
{
    const struct kap_alert_rule rule = kap_rule_read(o->rule);
    return !o->is_published && kap_str_is(rule.node, KAP_POSTED_RUN) && !kap_str_is(rule.run, KAP_POSTED_RUN);
}

/* The recovery gets the time of the close's arrival, so that a later post still counts if it has waited too. */
void kap_posted_close(struct kap_topics *ts, const struct kap_close *c, struct kap_effects *effects)
{
    const bool has_waited = c->has_waited || kap_absence_has_delayed(ts, c->time_ns);
    const int64_t closed_ns = KAP_MIN(c->time_ns, kap_clock_wall(ts->opts.clock));
    bool was_open = false;
    struct kap_active_alert *o;
    for (size_t at = 0; (o = find_next_open_row(ts, c->id, &at));) {
        if (!is_open_ended_row(o))
            continue;
        was_open = true;
        if (!has_waited || get_latest_arrival(ts, o) <= closed_ns)
            kap_sources_end_at(ts, o, closed_ns, effects, end_without_reason, NULL);
        else if (o->timestamps.began_ns < closed_ns)
            begin_anew(ts, o, closed_ns, effects);
    }
    if (!was_open || kap_absence_lasts(&ts->table.absence))
        store_close(ts, c->id, closed_ns);
}

/* --- Remembered closes --- */

void kap_posted_remember_close(struct kap_topics *ts, const struct kap_close *c)
{
    if (kap_absence_lasts(&ts->table.absence))
        store_close(ts, c->id, c->time_ns);
}

void kap_posted_forget_closes(struct kap_topics *ts)
{
    void *time_ns;
    for (size_t i = 0; ts->table.closes && kap_map_next(ts->table.closes, &i, NULL, &time_ns);)
        kap_free(time_ns);
    kap_map_free(KAP_STEAL(ts->table.closes));
}

/* Only this thread uses the map. It is taken from the table, because a command may be executed at once. */
void kap_posted_repeat_closes(struct kap_topics *ts)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    struct kap_map *closes = KAP_STEAL(ts->table.closes);
    struct kap_str id;
    void *time_ns;
    assert(!kap_absence_lasts(&ts->table.absence));
    for (size_t i = 0; closes && kap_map_next(closes, &i, &id, &time_ns);) {
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        kap_command_close(&(struct kap_close){ id, *(const int64_t *)time_ns, .has_waited = true }, &command);
        if (d->command)
            d->command(d->ctx, kap_buf_str(&command));
        kap_free(time_ns);
    }
    kap_map_free(closes);
}

/* --- Queries --- */

const struct kap_sym *kap_topics_find_open_alert(struct kap_topics *ts, struct kap_str id)
{
    size_t at = 0;
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = find_next_open_row(ts, id, &at);
    const struct kap_sym *topic = o ? o->topic->name : NULL;
    kap_unlock(&ts->lock);
    return topic;
}

size_t kap_topics_count_open_rows(struct kap_topics *ts)
{
    kap_lock(&ts->lock);
    const size_t count = ts->table.nopen;
    kap_unlock(&ts->lock);
    return count;
}

size_t kap_topics_count_open_in_topic(struct kap_topics *ts, struct kap_str topic)
{
    size_t count = 0;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    for (int level = KAP_LEVEL_INFO; t && level <= KAP_LEVEL_CRITICAL; level++)
        count += t->by_level[level];
    kap_unlock(&ts->lock);
    return count;
}
