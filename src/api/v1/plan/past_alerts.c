/* Implements past_alerts.h. The open alerts come from a listing, which locks the alert table only briefly at a time. */
#include "api/v1/plan/past_alerts.h"

#include "alerts/state/listing/listed_event.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/history.h"

#define SEARCHED_NS (28 * 24 * KAP_HOUR)
/* The search of the history ends at this many distinct alerts, or after this many changes of level. */
enum { ALERTS_MAX = 50000, CHANGES_MAX = 2000000 };

struct collector {
    struct kap_past_alerts *all;
    /* The set of the alerts so far, by level, topic and event ID. `key` is a buffer for such a key. */
    struct kap_map *seen;
    struct kap_buf key;
    size_t nchanges;
};

static struct kap_field *copy_fields(const struct kap_listed_alert *a, struct kap_arena *arena)
{
    struct kap_field *fields = KAP_ARENA_ARRAY(arena, struct kap_field, a->nfields + 1);
    for (size_t i = 0; i < a->nfields; i++) {
        fields[i] = a->fields[i];
        if (fields[i].v.type == KAP_STRING)
            fields[i].v.s = kap_arena_str(arena, fields[i].v.s);
    }
    return fields;
}

static void add_alert(struct collector *c, const struct kap_listed_alert *a, const struct kap_sym *topic)
{
    struct kap_arena *arena = c->all->arena;
    c->key.n = 0;
    kap_buf_addc(&c->key, (char)a->level);
    kap_buf_add(&c->key, kap_strn((const char *)&topic->id, sizeof topic->id));
    kap_buf_add(&c->key, a->id);
    if (a->level == KAP_LEVEL_OK || kap_map_put(c->seen, kap_buf_str(&c->key), c))
        return;
    struct kap_event ev = kap_listed_alert_as_event(a);
    ev.topic = kap_sym_str(topic);
    ev.task = kap_arena_str(arena, a->task);
    ev.node = kap_arena_str(arena, a->node);
    ev.id = kap_arena_str(arena, a->id);
    ev.name = kap_arena_str(arena, a->name);
    ev.message = ev.details = ev.group = ev.category = KAP_STR("");
    ev.tags = a->tags ? kap_tags_ref(a->tags) : kap_tags_new(NULL, 0);
    ev.fields = copy_fields(a, arena);
    ev.previous = KAP_LEVEL_OK;
    ev.duration_ns = SEARCHED_NS; /* A handler that waits for alertDuration() pages in the end. */
    KAP_GROW(c->all->v, c->all->cap, c->all->n + 1);
    c->all->v[c->all->n++] = ev;
}

/* The further topics of an alert are those that it was published to, unless it has several parts. */
static void add_open_alert(void *ctx, const struct kap_listed_alert *a)
{
    for (size_t i = 0; i < a->ntopics && i < KAP_MAX(a->nworst_parts, (size_t)1); i++)
        add_alert(ctx, a, a->topics[i]);
}

static bool add_change(void *ctx, const struct kap_recorded_change *change)
{
    struct collector *c = ctx;
    c->all->is_cut = c->all->n - c->all->nopen >= ALERTS_MAX || ++c->nchanges > CHANGES_MAX;
    if (c->all->is_cut)
        c->all->since_ns = change->at_ns;
    else
        add_alert(c, &change->alert, change->alert.topics[0]);
    return !c->all->is_cut;
}

void kap_past_alerts_collect(const struct kap_api *api, struct kap_past_alerts *ret)
{
    *ret = (struct kap_past_alerts){ .since_ns = kap_clock_wall(api->clock) - SEARCHED_NS, .arena = kap_arena_new() };
    struct collector c = { ret, kap_map_new() };
    struct kap_listing *listing = kap_listing_new(api->topics);
    kap_listing_each(listing, add_open_alert, &c);
    kap_listing_free(listing);
    ret->nopen = ret->n;
    const struct kap_history_query query = { .from_ns = ret->since_ns, .to_ns = INT64_MAX };
    kap_history_read(api->history, &query, &c, add_change, NULL);
    kap_map_free(c.seen);
    kap_buf_done(&c.key);
}

void kap_past_alerts_done(struct kap_past_alerts *all)
{
    for (size_t i = 0; i < all->n; i++)
        kap_tags_unref(all->v[i].tags);
    kap_free(all->v);
    kap_arena_free(all->arena);
}
