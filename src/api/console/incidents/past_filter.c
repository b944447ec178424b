/* Implements past_filter.h with an array of episodes that is sorted by event ID and beginning. It also has those that
 * do not match, because another alert or a later episode may have the same event ID. */
#include "api/console/incidents/past_filter.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/history.h"

#include <stdlib.h>

/* The most episodes that are read, and how many with the same event ID are searched for the right topic. */
enum { EPISODES_MAX = 200000, LOOK_BACK = 64 };

/* An episode of an alert in one of its topics. */
struct episode {
    struct kap_str id;
    const struct kap_sym *topic;
    int64_t begun_ns;
    bool is_match;
};

struct past_filter {
    struct kap_arena *arena;
    struct episode **v;
    size_t n, cap;
};

/* The state while the episodes are collected. */
struct collector {
    struct past_filter *f;
    const struct kap_alert_filter *filter;
    int64_t to_ns;
    /* Maps the topic, the beginning and the event ID to the episode. */
    struct kap_map *known;
    struct kap_buf key;
};

static struct episode *ensure_episode(struct collector *c, const struct kap_listed_alert *a,
                                      const struct kap_sym *topic)
{
    kap_buf_reset(&c->key);
    kap_buf_addn(&c->key, &topic->id, sizeof topic->id);
    kap_buf_addn(&c->key, &a->open_ns, sizeof a->open_ns);
    kap_buf_add(&c->key, a->id);
    struct episode *e = kap_map_get(c->known, kap_buf_str(&c->key));
    if (e)
        return e;
    e = KAP_ARENA_NEW(c->f->arena, struct episode);
    *e = (struct episode){ kap_arena_str(c->f->arena, a->id), topic, a->open_ns, false };
    (void)kap_map_put(c->known, kap_buf_str(&c->key), e);
    KAP_GROW(c->f->v, c->f->cap, c->f->n + 1);
    c->f->v[c->f->n++] = e;
    return e;
}

/* Notes one state of an alert. It counts with the highest level that the alert has had, so that level=critical also
 * finds an alert of which only the recovery is in the range. */
static void note_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct collector *c = ctx;
    if (a->open_ns >= c->to_ns)
        return;
    struct kap_listed_alert at_worst = *a;
    at_worst.level = KAP_MAX(a->level, a->worst);
    const bool is_match = kap_alert_filter_matches(c->filter, &at_worst);
    for (size_t i = 0; i < a->ntopics; i++)
        ensure_episode(c, a, a->topics[i])->is_match |= is_match;
}

static bool note_change(void *ctx, const struct kap_recorded_change *change)
{
    note_alert(ctx, &change->alert);
    return past_filter_is_complete(((const struct collector *)ctx)->f);
}

static int compare_to(const struct episode *e, struct kap_str id, int64_t time_ns)
{
    const int order = kap_str_cmp(e->id, id);
    return order ? order : (e->begun_ns > time_ns) - (e->begun_ns < time_ns);
}

static int compare_episodes(const void *left, const void *right)
{
    const struct episode *b = *(struct episode *const *)right;
    return compare_to(*(struct episode *const *)left, b->id, b->begun_ns);
}

struct past_filter *past_filter_new(const struct kap_api *api, const struct kap_alert_filter *filter, int64_t from_ns,
                                    int64_t to_ns)
{
    /* A recovery may be delivered some time after it was recorded. An episode that spans the whole range has only
     * later changes. */
    const struct kap_history_query q = { .from_ns = from_ns - KAP_HOUR, .to_ns = INT64_MAX };
    struct past_filter *f = KAP_NEW(struct past_filter);
    struct collector c = { .f = f, .filter = filter, .to_ns = to_ns, .known = kap_map_new() };
    f->arena = kap_arena_new();
    struct kap_listing *listing = kap_listing_new(api->topics);
    kap_listing_each(listing, note_alert, &c);
    kap_listing_free(listing);
    kap_history_read(api->history, &q, &c, note_change, NULL);
    kap_map_free(c.known);
    kap_buf_done(&c.key);
    if (f->n)
        qsort(f->v, f->n, sizeof *f->v, compare_episodes);
    return f;
}

void past_filter_free(struct past_filter *f)
{
    if (!f)
        return;
    kap_arena_free(f->arena);
    kap_free(f->v);
    kap_free(f);
}

bool past_filter_matches(const struct past_filter *f, const struct kap_sym *topic, struct kap_str id, int64_t time_ns)
{
    if (!f)
        return true;
    size_t end = 0;
    for (size_t high = f->n; end < high;) {
        const size_t middle = end + (high - end) / 2;
        if (compare_to(f->v[middle], id, time_ns) <= 0)
            end = middle + 1;
        else
            high = middle;
    }
    for (size_t i = end; i > 0 && end - i < LOOK_BACK && kap_str_eq(f->v[i - 1]->id, id); i--)
        if (f->v[i - 1]->topic == topic)
            return f->v[i - 1]->is_match;
    /* The history does not know the topics to which a handler has published the alert. */
    return end > 0 && kap_str_eq(f->v[end - 1]->id, id) && f->v[end - 1]->is_match;
}

bool past_filter_is_complete(const struct past_filter *f)
{
    return !f || f->n < EPISODES_MAX;
}
