/* Implements posted.h, which keeps the firings of posted alerts. table_internal.h defines the terms row and source. */
#include "alerts/state/lifecycle/posted.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* How much later than the first sender a second one may notice that a posted alert has ended. */
#define SENDER_LAG_NS (15 * KAP_S)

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

/* Adds the post's firing to an open row or extends its expiry, without raising an event. `first` is the firing that
 * this post's own event has just created, or NULL if the row was open before. */
static void repeat_firing(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                          struct kap_alert_source *first, struct kap_effects *effects)
{
    struct kap_alert_source *s = first ? first : find_firing(o, p->starts_ns);
    const uint64_t sender = hash_sender(p->ev);
    if (!s)
        drop_replaced_firings(ts, o, sender, p->starts_ns);
    if (!s && o->nsources == KAP_SOURCES_MAX)
        kap_alert_source_drop(ts, o, o->sources);
    *(s ? s : kap_alert_source_add(o)) = (struct kap_alert_source){
        .rule = o->rule, .key = sender, .time_ns = p->starts_ns, .expires_ns = KAP_MAX(p->ends_ns, 1), .level = o->level
    };
    /* Stores the newer event, so that lists show the newest annotations. */
    if (!first && p->ev->time_ns > o->state->time_ns && !kap_row_has_task_source(o)) {
        p->ev->previous = o->level;
        if (p->starts_ns == 0 && __builtin_sub_overflow(p->ev->time_ns, o->open_ns, &p->ev->duration_ns))
            p->ev->duration_ns = 0;
        (void)kap_state_set(ts, o->topic, p->ev, o->state->sent_level, kap_clock_mono(ts->opts.clock));
    }
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, p->ends_ns);
}

/* Ends the firing with the post's start time. If there is none, the sender does not keep start times, so all firings
 * end that began before the post's end. Returns true, and changes nothing, if that would end all open sources: the
 * caller then raises the row's recovery. The first pass counts the sources, and the second changes them. */
static bool end_firing(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_post *p,
                       struct kap_effects *effects)
{
    const struct kap_alert_source *own = find_firing(o, p->starts_ns);
    size_t ending = 0, open = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < o->nsources; i++) {
            struct kap_alert_source *s = &o->sources[i];
            const bool ends = s->level != KAP_LEVEL_OK && !kap_alert_source_is_of_task(s) &&
                              (own ? s == own : s->time_ns <= p->ends_ns);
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
    return o && p->starts_ns && p->starts_ns != o->open_ns && p->starts_ns < o->ended_ns - SENDER_LAG_NS &&
           kap_clock_wall(ts->opts.clock) - o->timestamps.reached_ns[KAP_LEVEL_OK] < SENDER_LAG_NS;
}

/* Returns whether the post's firing was resolved recently, so that the post must not open it again. */
static bool is_resolved(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p)
{
    const struct kap_alert_source *s = o ? find_firing(o, p->starts_ns) : NULL;
    return s && kap_alert_source_is_resolved(s, kap_clock_wall(ts->opts.clock));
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

/* Handles a post that resolves a firing, and raises the recovery if it was the row's last open source. */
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
    if (is_newly_resolved)
        mark_resolved(ts, p, expires_ns, effects);
}

/* A repeated post of an open-ended alert changes nothing, unless it has a higher level. */
static void raise_level(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_post *p,
                        struct kap_effects *effects)
{
    if (p->ev->level <= o->level)
        return;
    p->ev->duration_ns = KAP_MAX(p->ev->time_ns - o->open_ns, 0);
    raise_posted(ts, p, o->level, effects);
}

void kap_posted_apply(struct kap_topics *ts, const struct kap_post *p, struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_row_find(ts, p->ev->topic, p->ev->id);
    const bool is_open = o && o->level != KAP_LEVEL_OK, ends = p->ev->level == KAP_LEVEL_OK;
    const bool fires = !ends && !is_resolved(ts, o, p);
    if (fires && is_open && kap_event_get_origin(p->ev)) {
        raise_level(ts, o, p, effects);
    } else if (fires && is_open) {
        repeat_firing(ts, o, p, NULL, effects);
    } else if (fires && !is_from_lagging_sender(ts, o, p)) {
        raise_posted(ts, p, KAP_LEVEL_OK, effects);
        o = kap_row_find(ts, p->ev->topic, p->ev->id);
        if (o && o->nsources && o->sources[0].expires_ns && o->level != KAP_LEVEL_OK)
            repeat_firing(ts, o, p, &o->sources[0], effects);
    } else if (ends && o) {
        resolve_posted(ts, o, p, effects);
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

/* Callback for kap_sources_end() that ends each source, and keeps the alert's message. */
static const char *end_without_reason(void *ctx, const struct kap_alert_source *s)
{
    return "";
}

void kap_posted_close(struct kap_topics *ts, struct kap_str id, struct kap_effects *effects)
{
    struct kap_active_alert *o;
    for (size_t at = 0; (o = find_next_open_row(ts, id, &at));)
        if (!o->is_published && kap_str_is(kap_rule_read(o->rule).node, KAP_POSTED_RUN))
            kap_sources_end(ts, o, effects, end_without_reason, NULL);
}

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
