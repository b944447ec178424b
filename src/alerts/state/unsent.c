/* States that were not sent because of a silence. Handlers were sent another level before, and are sent the present one
 * when the silence ends. There may be hundreds of thousands of states, and usually none of this kind, so these are in a
 * list. */
#include "alerts/state/topics_internal.h"

#include "base/duration.h"
#include "base/mem.h"

void kap_unsent_add(struct kap_topics *ts, const struct kap_topic *t, struct kap_state *st)
{
    struct kap_unsent *u = &ts->unsent;
    const struct kap_str id = kap_state_id(st);
    if (st->is_listed)
        return;
    st->is_listed = true;
    KAP_GROW(u->v, u->cap, u->n + 1);
    u->v[u->n++] = (struct kap_unsent_state){ kap_strdup(t->name), kap_strndup(id.p, id.n) };
}

static void drop(struct kap_unsent_state *one)
{
    kap_free(one->topic);
    kap_free(one->id);
}

void kap_unsent_done(struct kap_unsent *u)
{
    for (size_t i = 0; i < u->n; i++)
        drop(&u->v[i]);
    kap_free(u->v);
}

/* NULL: the state was deleted or sent. */
static const struct kap_state *state_of(struct kap_topics *ts, const struct kap_unsent_state *one, struct kap_topic **t)
{
    *t = kap_topics_find(ts, kap_str(one->topic));
    struct kap_state *st = *t ? kap_state_find(*t, kap_str(one->id)) : NULL;
    if (st && !st->is_unsent)
        st->is_listed = false;
    return st && st->is_unsent ? st : NULL;
}

bool kap_topics_any_unsent(struct kap_topics *ts)
{
    kap_lock(&ts->lock);
    const bool any = ts->unsent.n > 0;
    kap_unlock(&ts->lock);
    return any;
}

struct kap_event **kap_topics_unsent(struct kap_topics *ts, size_t *n)
{
    struct kap_unsent *u = &ts->unsent;
    size_t left = 0;
    *n = 0;
    kap_lock(&ts->lock);
    struct kap_event **ret = KAP_ARRAY(struct kap_event *, u->n + 1);
    for (size_t i = 0; i < u->n; i++) {
        struct kap_topic *t;
        const struct kap_state *st = state_of(ts, &u->v[i], &t);
        if (!st) {
            drop(&u->v[i]);
            continue;
        }
        u->v[left++] = u->v[i];
        if (kap_event_decode(kap_state_event(ts, t, st), &ret[*n], NULL) != KAP_OK)
            continue;
        ret[*n]->topic = kap_arena_str(ret[*n]->arena,
                                       kap_str(u->v[i].topic)); /* the state may have been copied from another topic */
        ret[*n]->id = kap_arena_str(ret[*n]->arena, kap_str(u->v[i].id));
        ++*n;
    }
    u->n = left;
    kap_unlock(&ts->lock);
    return ret;
}

bool kap_unsent_settle(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev)
{
    const struct kap_state *st = t ? kap_state_find(t, ev->id) : NULL;
    struct kap_event *latest;
    if (!st || !st->is_unsent || st->time_ns != ev->time_ns || st->level != ev->level ||
        kap_event_decode(kap_state_event(ts, t, st), &latest, NULL) != KAP_OK)
        return false;
    latest->quiet = false;
    kap_buf_reset(&ts->packed);
    kap_event_encode(latest, &ts->packed);
    (void)kap_state_set(ts, t, latest, kap_buf_str(&ts->packed), KAP_LEVEL_OK, latest->level, st->at_s * KAP_S);
    kap_event_unref(latest);
    return true;
}

void kap_topics_hold_back(struct kap_topics *ts, const struct kap_event *ev)
{
    struct kap_event *latest;
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    const struct kap_state *st = t ? kap_state_find(t, ev->id) : NULL;
    if (st && !st->is_unsent && kap_event_decode(kap_state_event(ts, t, st), &latest, NULL) == KAP_OK) {
        latest->quiet = true;
        latest->previous = latest->level == KAP_LEVEL_OK ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK;
        kap_buf_reset(&ts->packed);
        kap_event_encode(latest, &ts->packed);
        (void)kap_state_set(ts, t, latest, kap_buf_str(&ts->packed), KAP_LEVEL_OK, latest->previous, st->at_s * KAP_S);
        kap_event_unref(latest);
    }
    kap_unlock(&ts->lock);
}
