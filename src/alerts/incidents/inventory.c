/* Finds the locations of hosts, which are tag values such as site=ams (see inventory.h). During a survey of all series
 * it counts the tags of each host's series. At the end it keeps those that are consistent for the host, and that enough
 * hosts share. */
#include "alerts/incidents/inventory.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The most tags that name hosts, the most candidate tags of one host, the most hosts, and the fewest hosts that make a
 * location. */
enum { HOST_TAGS_MAX = 4, CANDIDATES_MAX = 16, HOSTS_MAX = 50000, MIN_HOSTS = 3 };

/* How long a host without series is remembered. */
#define KEPT_NS (7 * 24 * KAP_HOUR)

/* A tag of a host's series that may be a location. */
struct candidate {
    struct kap_tag tag;
    /* Number of the host's series that have the tag. */
    uint32_t series;
    /* The value is not the same in all of them. */
    bool differs;
};

struct host {
    /* The locations from the latest survey that found the host. NULL until the first one ends. */
    const struct kap_tags *tags;
    /* When that survey ended. */
    int64_t seen_ns;
    /* The candidates of the running survey. */
    struct candidate *candidates;
    /* Number of the host's series in the running survey, and the length and capacity of `candidates`. */
    uint32_t series, n, cap;
};

struct kap_inventory {
    /* The tags whose values name hosts. */
    const struct kap_sym *tags[HOST_TAGS_MAX];
    size_t ntags;
    /* Maps such a tag and its value to the struct host. */
    struct kap_map *hosts;
    /* Scratch buffer for make_key(). */
    struct kap_buf key;
};

static struct kap_str make_key(struct kap_buf *b, const struct kap_sym *tag, struct kap_str value)
{
    kap_buf_reset(b);
    kap_buf_add(b, value);
    kap_buf_addn(b, &tag->id, sizeof tag->id);
    return kap_buf_str(b);
}

struct kap_inventory *kap_inventory_new(void)
{
    struct kap_inventory *v = KAP_NEW(struct kap_inventory);
    v->hosts = kap_map_new();
    v->tags[v->ntags++] = kap_sym_c("host");
    return v;
}

static void free_host(struct host *h)
{
    kap_tags_unref(h->tags);
    kap_free(h->candidates);
    kap_free(h);
}

void kap_inventory_free(struct kap_inventory *v)
{
    size_t i = 0;
    void *h;
    if (!v)
        return;
    while (kap_map_next(v->hosts, &i, NULL, &h))
        free_host(h);
    kap_map_free(v->hosts);
    kap_buf_done(&v->key);
    kap_free(v);
}

bool kap_inventory_add_tag(struct kap_inventory *v, const struct kap_sym *tag)
{
    for (size_t i = 0; i < v->ntags; i++)
        if (v->tags[i] == tag)
            return false;
    if (v->ntags == HOST_TAGS_MAX)
        return false;
    v->tags[v->ntags++] = tag;
    return true;
}

/* --- Surveys --- */

void kap_inventory_begin(struct kap_inventory *v)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(v->hosts, &i, NULL, &value)) {
        struct host *h = value;
        h->series = h->n = 0;
    }
}

static void count_candidate(struct host *h, const struct kap_tag *t)
{
    uint32_t i = 0;
    while (i < h->n && h->candidates[i].tag.key != t->key)
        i++;
    if (i == CANDIDATES_MAX)
        return;
    if (i == h->n) {
        KAP_GROW(h->candidates, h->cap, h->n + 1);
        h->candidates[h->n++] = (struct candidate){ .tag = *t };
    }
    h->candidates[i].series++;
    h->candidates[i].differs |= !kap_str_eq(h->candidates[i].tag.val, t->val);
}

void kap_inventory_add(struct kap_inventory *v, const struct kap_tags *series)
{
    for (size_t i = 0; i < v->ntags; i++) {
        const struct kap_str *name = kap_tags_get(series, v->tags[i]);
        if (!name || name->n == 0)
            continue;
        struct host *h = kap_map_get(v->hosts, make_key(&v->key, v->tags[i], *name));
        if (!h && kap_map_len(v->hosts) >= HOSTS_MAX)
            continue;
        if (!h) {
            h = KAP_NEW(struct host);
            (void)kap_map_put(v->hosts, kap_buf_str(&v->key), h);
        }
        h->series++;
        for (uint32_t t = 0; t < series->n; t++)
            if (series->v[t].key != v->tags[i])
                count_candidate(h, &series->v[t]);
    }
}

/* Returns whether a tag is a location of the host: most of its series have it, and none has another value. Some may
 * lack it, because they come from another program. */
static bool is_location(const struct host *h, const struct candidate *c)
{
    return !c->differs && 2 * (uint64_t)c->series > h->series && c->tag.val.n;
}

/* Counts one more host with this tag value. */
static void count_value(struct kap_inventory *v, struct kap_map *values, const struct kap_tag *t)
{
    const struct kap_str key = make_key(&v->key, t->key, t->val);
    (void)kap_map_put(values, key, (void *)((uintptr_t)kap_map_get(values, key) + 1));
}

/* Returns an equal set of tags from `sets` if there is one, and otherwise adds this one. That saves memory, because the
 * hosts of a rack have equal locations. Takes over the reference `tags`, and the caller owns the result. */
static const struct kap_tags *intern_tags(struct kap_map *sets, const struct kap_tags *tags)
{
    const struct kap_str key = kap_strn((const char *)&tags->hash, sizeof tags->hash);
    const struct kap_tags *existing = kap_map_get(sets, key);
    if (!existing || !kap_tags_eq(existing, tags)) {
        (void)kap_map_put(sets, key, (void *)(uintptr_t)tags);
        return tags;
    }
    kap_tags_unref(tags);
    return kap_tags_ref(existing);
}

/* Replaces the host's locations by those of its candidates that enough hosts share. */
static void update_locations(struct kap_inventory *v, struct host *h, const struct kap_map *values,
                             struct kap_map *sets)
{
    struct kap_tag tags[CANDIDATES_MAX];
    size_t n = 0;
    for (uint32_t i = 0; i < h->n; i++) {
        const struct kap_tag *t = &h->candidates[i].tag;
        if (is_location(h, &h->candidates[i]) &&
            (uintptr_t)kap_map_get(values, make_key(&v->key, t->key, t->val)) >= MIN_HOSTS)
            tags[n++] = *t;
    }
    kap_tags_unref(h->tags);
    h->tags = intern_tags(sets, kap_tags_new(tags, n));
}

void kap_inventory_end(struct kap_inventory *v, int64_t now_ns)
{
    struct kap_map *values = kap_map_new(); /* Maps a tag value to its number of hosts, cast to a pointer. */
    struct kap_map *sets = kap_map_new();   /* The distinct sets of locations. The hosts hold the references. */
    size_t i = 0;
    struct kap_str key;
    void *value;
    while (kap_map_next(v->hosts, &i, NULL, &value)) {
        const struct host *h = value;
        for (uint32_t k = 0; k < h->n; k++)
            if (is_location(h, &h->candidates[k]))
                count_value(v, values, &h->candidates[k].tag);
        for (uint32_t k = 0; h->series == 0 && h->tags && k < h->tags->n; k++)
            count_value(v, values, &h->tags->v[k]);
    }
    for (i = 0; kap_map_next(v->hosts, &i, &key, &value);) {
        struct host *h = value;
        if (h->series) {
            update_locations(v, h, values, sets);
            h->seen_ns = now_ns;
        }
        kap_free(h->candidates);
        h->candidates = NULL;
        h->n = h->cap = 0;
        if (now_ns - h->seen_ns > KEPT_NS) {
            (void)kap_map_del(v->hosts, key);
            free_host(h);
        }
    }
    kap_map_free(sets);
    kap_map_free(values);
}

const struct kap_tags *kap_inventory_find(const struct kap_inventory *v, const struct kap_sym *tag, struct kap_str host)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    const struct host *h = kap_map_get(v->hosts, make_key(&key, tag, host));
    return h ? h->tags : NULL;
}
