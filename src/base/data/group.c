/* Implements the table of a task's groups (base/data/group.h). The tags that a groupBy splits a stream by are its
 * dimensions, and each combination of their values is a group. One hash table interns the lists of dimensions. A second
 * one finds a group by its dimensions and their values.
 *
 * The last functions, which base/data/group_census.h declares, count the groups and find the tag that causes so many of
 * them. */
#include "base/data/group.h"

#include "base/containers/buf.h"
#include "base/data/group_census.h"
#include "base/data/group_tags.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/containers/table.h"

/* An interned list of dimensions. There is one for each distinct list, and for each measurement if that is a dimension.
 * Groups share these objects, so that dimensions can be compared by pointer. */
struct dims {
    uint64_t hash;
    struct kap_dims d;
    const struct kap_sym *names[];
};

struct kap_groups {
    /* Hash tables of struct kap_group and of struct dims. */
    struct kap_table groups, dims;
    /* Number of distinct indices assigned so far. */
    uint32_t limit;
    /* Stack of the indices of freed groups, for reuse. */
    uint32_t *free_indices;
    uint32_t nfree, cap_free;
};

struct kap_groups *kap_groups_new(void)
{
    return KAP_NEW(struct kap_groups);
}

static void free_group(struct kap_group *g)
{
    if (g->has_interned_tags)
        kap_group_tags_release(g->tags);
    else
        kap_tags_unref(g->tags);
    kap_small_free(g);
}

void kap_groups_free(struct kap_groups *gs)
{
    void *item;
    if (!gs)
        return;
    for (size_t i = 0; (item = kap_table_next(&gs->groups, &i));)
        free_group(item);
    for (size_t i = 0; (item = kap_table_next(&gs->dims, &i));)
        kap_free(item);
    kap_table_done(&gs->groups);
    kap_table_done(&gs->dims);
    kap_free(gs->free_indices);
    kap_free(gs);
}

/* Returns the shared copy of the dimensions, and creates it if necessary. */
static const struct dims *intern_dims(struct kap_groups *gs, const struct kap_dims *dims, const struct kap_sym *name)
{
    uint64_t hash = dims->by_name ? name->hash : 0;
    for (uint32_t i = 0; i < dims->n; i++)
        hash = hash * 31 + dims->names[i]->hash;
    struct dims *d;
    for (size_t at = 0; (d = kap_table_match(&gs->dims, hash, &at));)
        if (d->hash == hash && d->d.name == (dims->by_name ? name : NULL) && d->d.n == dims->n &&
            (dims->n == 0 ||
             memcmp((const void *)d->names, (const void *)dims->names, dims->n * sizeof *d->names) == 0))
            return d;
    d = (struct dims *)kap_alloc(sizeof *d + dims->n * sizeof *d->names);
    d->hash = hash;
    d->d = (struct kap_dims){ dims->by_name, dims->n, d->names, dims->by_name ? name : NULL };
    if (dims->n)
        memcpy((void *)d->names, (const void *)dims->names, dims->n * sizeof *d->names);
    kap_table_add(&gs->dims, hash, d);
    return d;
}

/* Returns the value of a tag, or "" if the set lacks it. */
static struct kap_str get_tag_value(const struct kap_tags *tags, const struct kap_sym *key)
{
    const struct kap_str *v = kap_tags_get(tags, key);
    return v ? *v : kap_strn("", 0);
}

static uint64_t hash_group(const struct dims *d, const struct kap_tags *tags)
{
    uint64_t h = d->hash;
    for (uint32_t i = 0; i < d->d.n; i++) {
        h ^= kap_str_hash(get_tag_value(tags, d->d.names[i]));
        h *= UINT64_C(0x9e3779b97f4a7c15);
        h ^= h >> 29;
    }
    return h;
}

/* Returns whether a point with these tags belongs to `g` when it is grouped by `d`. */
static bool matches_group(const struct kap_group *g, const struct dims *d, const struct kap_tags *tags)
{
    if (g->dims != &d->d)
        return false;
    for (uint32_t i = 0; i < d->d.n; i++)
        if (!kap_str_eq(get_tag_value(g->tags, d->d.names[i]), get_tag_value(tags, d->d.names[i])))
            return false;
    return true;
}

static void write_group_id(struct kap_buf *b, const struct kap_dims *d, const struct kap_tags *tags)
{
    if (d->by_name) {
        kap_buf_add(b, kap_sym_str(d->name));
        if (d->n)
            kap_buf_addc(b, '\n');
    } else if (d->n == 0) {
        kap_buf_adds(b, "nil");
    }
    for (uint32_t i = 0; i < d->n; i++) {
        if (i)
            kap_buf_addc(b, ',');
        kap_buf_add(b, kap_sym_str(d->names[i]));
        kap_buf_addc(b, '=');
        kap_buf_add(b, get_tag_value(tags, d->names[i]));
    }
}

/* Fills `v` with one tag for each dimension. The values point into the group's ID, which is at `text`. */
static void make_tags_from_id(const struct kap_dims *d, const struct kap_tags *tags, const char *text,
                              struct kap_tag *v)
{
    if (d->by_name)
        text += d->name->n + 1;
    for (uint32_t i = 0; i < d->n; i++) {
        text += (i > 0) + d->names[i]->n + 1;
        v[i] = (struct kap_tag){ d->names[i], kap_strn(text, get_tag_value(tags, d->names[i]).n) };
        text += v[i].val.n;
    }
}

/* Returns whether the tag keys are exactly the dimensions. The group can then share the point's tag set. */
static bool are_tags_the_dims(const struct kap_dims *d, const struct kap_tags *tags)
{
    if (d->n != tags->n)
        return false;
    for (uint32_t i = 0; i < d->n; i++)
        if (!kap_tags_get(tags, d->names[i]))
            return false;
    return true;
}

/* Returns the distance of `id` from the tag set if the text of that set contains it, or else 0. The values of a set are
 * usually parts of a series key, or of the ID of another task's group, and both read "dc=x,host=a". */
static uint32_t find_id_in_tags(const struct kap_tags *tags, struct kap_str id)
{
    const struct kap_tag *first = tags->v, *last = &tags->v[tags->n - 1];
    const uintptr_t from = (uintptr_t)first->val.p - first->key->n - 1, to = (uintptr_t)last->val.p + last->val.n;
    const bool is_in_text = from >= (uintptr_t)(last + 1) && to - from == id.n;
    return is_in_text && memcmp((const void *)from, id.p, id.n) == 0 ? (uint32_t)(from - (uintptr_t)tags) : 0;
}

/* Creates a group with one reference, which keeps `tags`. These must be exactly its dimensions. */
static struct kap_group *new_group_with_tags(const struct kap_dims *d, const struct kap_tags *tags, struct kap_str id)
{
    const uint32_t shared_id_offset = d->n > 0 ? find_id_in_tags(tags, id) : 0;
    const size_t own_id_bytes = shared_id_offset ? 0 : id.n;
    struct kap_group *g = kap_small_alloc(sizeof *g + own_id_bytes);
    *g = (struct kap_group){ .refs = 1, .dims = d, .tags = kap_tags_ref(tags), .nid = (uint32_t)id.n };
    g->shared_id_offset = shared_id_offset & INT32_MAX;
    if (own_id_bytes)
        memcpy(g->own_id, id.p, own_id_bytes);
    return g;
}

/* Creates a group with one reference, which shares its tags and ID with the equal groups of other tasks. */
static struct kap_group *new_group_with_interned_tags(const struct kap_dims *d, const struct kap_tags *tags,
                                                      struct kap_str id, uint64_t hash)
{
    struct kap_tag few[16];
    struct kap_tag *v = d->n <= KAP_COUNT(few) ? few : KAP_ARRAY(struct kap_tag, d->n);
    make_tags_from_id(d, tags, id.p, v);
    struct kap_group *g = kap_small_alloc(sizeof *g);
    *g = (struct kap_group){ .refs = 1, .dims = d, .nid = (uint32_t)id.n, .has_interned_tags = true };
    g->tags = kap_group_tags_acquire(hash, id, v, d->n);
    g->shared_id_offset = (uint32_t)(kap_group_tags_get_id(g->tags).p - (const char *)g->tags) & INT32_MAX;
    if (v != few)
        kap_free(v);
    return g;
}

static struct kap_group *new_group(const struct kap_dims *d, const struct kap_tags *tags, uint64_t hash,
                                   bool may_keep_tags)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    write_group_id(&id, d, tags);
    if (d->n == 0)
        return new_group_with_tags(d, kap_tags_empty, kap_buf_str(&id));
    if (may_keep_tags && are_tags_the_dims(d, tags))
        return new_group_with_tags(d, tags, kap_buf_str(&id));
    return new_group_with_interned_tags(d, tags, kap_buf_str(&id), hash);
}

static uint32_t allocate_index(struct kap_groups *gs)
{
    if (gs->nfree == 0)
        return gs->limit++;
    return gs->free_indices[--gs->nfree];
}

static struct kap_group *get_or_add_group(struct kap_groups *gs, const struct kap_dims *dims,
                                          const struct kap_sym *name, const struct kap_tags *tags, bool may_keep_tags)
{
    const struct dims *d = intern_dims(gs, dims, name);
    const uint64_t hash = hash_group(d, tags);
    struct kap_group *g;
    for (size_t at = 0; (g = kap_table_match(&gs->groups, hash, &at));)
        if (matches_group(g, d, tags))
            return kap_group_ref(g);
    g = new_group(&d->d, tags, hash, may_keep_tags);
    g->index = allocate_index(gs);
    kap_table_add(&gs->groups, hash, g);
    return g;
}

struct kap_group *kap_groups_get(struct kap_groups *gs, const struct kap_dims *dims, const struct kap_sym *name,
                                 const struct kap_tags *tags)
{
    return get_or_add_group(gs, dims, name, tags, true);
}

struct kap_group *kap_groups_restore(struct kap_groups *gs, const struct kap_dims *dims, const struct kap_sym *name,
                                     const struct kap_tags *tags)
{
    return get_or_add_group(gs, dims, name, tags, false);
}

struct kap_group *kap_group_ref(struct kap_group *g)
{
    g->refs++;
    return g;
}

void kap_group_unref(struct kap_groups *gs, struct kap_group *g)
{
    if (!g || --g->refs > 0)
        return;
    const struct dims *d = (const struct dims *)(const void *)((const char *)g->dims - offsetof(struct dims, d));
    kap_table_remove(&gs->groups, hash_group(d, g->tags), g);
    KAP_GROW(gs->free_indices, gs->cap_free, gs->nfree + 1);
    gs->free_indices[gs->nfree++] = g->index;
    free_group(g);
}

uint32_t kap_groups_limit(const struct kap_groups *gs)
{
    return gs->limit;
}

size_t kap_groups_count(const struct kap_groups *gs)
{
    return gs->groups.n;
}

static bool differs_in_tag(const struct kap_group *g, const struct kap_tag *tag)
{
    return !kap_str_eq(get_tag_value(g->tags, tag->key), tag->val);
}

/* Finds the tag in which `g` most often differs from the groups that are most like it. Each of the groups with the
 * fewest differences from `g` votes for the tags in which it differs. */
const struct kap_sym *kap_groups_find_varying_tag(const struct kap_groups *gs, const struct kap_group *g)
{
    const struct kap_tags *tags = g->tags;
    KAP_AUTO_FREE size_t *votes = KAP_ARRAY(size_t, tags->n + 1);
    uint32_t fewest = UINT32_MAX, best = 0;
    const struct kap_group *other;
    for (size_t at = 0; (other = kap_table_next(&gs->groups, &at));) {
        uint32_t differences = 0;
        for (uint32_t i = 0; i < tags->n && differences <= fewest; i++)
            differences += differs_in_tag(other, &tags->v[i]);
        if (other == g || differences > fewest)
            continue;
        if (differences < fewest)
            memset(votes, 0, tags->n * sizeof *votes);
        fewest = differences;
        for (uint32_t i = 0; i < tags->n; i++)
            votes[i] += differs_in_tag(other, &tags->v[i]);
    }
    for (uint32_t i = 1; i < tags->n; i++)
        best = votes[i] > votes[best] ? i : best;
    return tags->n && (fewest || !g->dims->by_name) ? tags->v[best].key : NULL;
}
