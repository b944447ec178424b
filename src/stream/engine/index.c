/* An index that finds the *branches* (from() nodes of tasks) that may read a series. Each worker has one, and consults
 * it when it builds the route of a series. core.h declares the functions.
 *
 * Branches are listed under the measurement that they name, or under `any`. Within that, a branch that selects one
 * value of a tag is listed under that value. So a thousand tasks that each monitor one host cost a series only one
 * look-up. */
#include "stream/engine/core.h"

#include "base/memory/mem.h"

/* An unordered array of branches. */
struct list {
    struct kap_branch **v;
    uint32_t n, cap;
};

/* The branches that select some value of one tag. */
struct by_tag {
    const struct kap_sym *tag;
    /* Maps the tag value to a `list`. */
    struct kap_map *values;
    /* All of these branches. They are candidates for a series without the tag, as a field may have that name. */
    struct list all;
};

/* The branches of one measurement. */
struct bucket {
    /* Branches that select no tag value. */
    struct list plain;
    struct by_tag *tags;
    uint32_t ntags, cap_tags;
};

struct kap_index {
    /* Branches that name no measurement. */
    struct bucket any;
    /* Maps the address of a measurement's interned name to a `bucket`. */
    struct kap_map *by_name;
    /* The latest result of kap_index_candidates(). */
    struct list found;
};

struct kap_index *kap_index_new(void)
{
    struct kap_index *ix = KAP_NEW(struct kap_index);
    ix->by_name = kap_map_new();
    return ix;
}

static void bucket_done(struct bucket *b)
{
    for (uint32_t i = 0; i < b->ntags; i++) {
        size_t k = 0;
        void *value;
        while (kap_map_next(b->tags[i].values, &k, NULL, &value)) {
            kap_free((void *)((struct list *)value)->v);
            kap_free(value);
        }
        kap_map_free(b->tags[i].values);
        kap_free((void *)b->tags[i].all.v);
    }
    kap_free(b->tags);
    kap_free((void *)b->plain.v);
}

void kap_index_free(struct kap_index *ix)
{
    if (!ix)
        return;
    size_t i = 0;
    void *value;
    while (kap_map_next(ix->by_name, &i, NULL, &value)) {
        bucket_done((struct bucket *)value);
        kap_free(value);
    }
    bucket_done(&ix->any);
    kap_map_free(ix->by_name);
    kap_free((void *)ix->found.v);
    kap_free(ix);
}

static void list_add(struct list *l, struct kap_branch *b)
{
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n++] = b;
}

static void list_remove(struct list *l, const struct kap_branch *b)
{
    for (uint32_t i = 0; i < l->n; i++) {
        if (l->v[i] == b) {
            l->v[i] = l->v[--l->n];
            return;
        }
    }
}

static void list_append(struct list *to, const struct list *from)
{
    for (uint32_t i = 0; i < from->n; i++)
        list_add(to, from->v[i]);
}

/* Returns the bytes of the pointer `*y` as a map key. */
static struct kap_str pointer_key(const struct kap_sym *const *y)
{
    return kap_strn((const char *)y, sizeof *y);
}

/* Returns the bucket of a measurement, or `any` if `name` is NULL. A missing bucket is created with `may_create`;
 * otherwise the result is NULL. */
static struct bucket *find_bucket(struct kap_index *ix, const struct kap_sym *name, bool may_create)
{
    if (!name)
        return &ix->any;
    struct bucket *b = (struct bucket *)kap_map_get(ix->by_name, pointer_key(&name));
    if (!b && may_create) {
        b = KAP_NEW(struct bucket);
        kap_map_put(ix->by_name, pointer_key(&name), b);
    }
    return b;
}

static struct by_tag *find_tag(struct bucket *b, const struct kap_sym *tag, bool may_create)
{
    for (uint32_t i = 0; i < b->ntags; i++)
        if (b->tags[i].tag == tag)
            return &b->tags[i];
    if (!may_create)
        return NULL;
    KAP_GROW(b->tags, b->cap_tags, b->ntags + 1);
    struct by_tag *bt = &b->tags[b->ntags++];
    *bt = (struct by_tag){ .tag = tag, .values = kap_map_new() };
    return bt;
}

void kap_index_add(struct kap_index *ix, struct kap_branch *b)
{
    struct bucket *bucket = find_bucket(ix, b->key.name, true);
    if (!b->key.tag) {
        list_add(&bucket->plain, b);
        return;
    }
    struct by_tag *bt = find_tag(bucket, b->key.tag, true);
    list_add(&bt->all, b);
    struct list *l = (struct list *)kap_map_get(bt->values, b->key.tag_value);
    if (!l) {
        l = KAP_NEW(struct list);
        kap_map_put(bt->values, b->key.tag_value, l);
    }
    list_add(l, b);
}

void kap_index_remove(struct kap_index *ix, struct kap_branch *b)
{
    struct bucket *bucket = find_bucket(ix, b->key.name, false);
    if (!bucket)
        return;
    if (!b->key.tag) {
        list_remove(&bucket->plain, b);
        return;
    }
    struct by_tag *bt = find_tag(bucket, b->key.tag, false);
    struct list *l = bt ? (struct list *)kap_map_get(bt->values, b->key.tag_value) : NULL;
    if (!l)
        return;
    list_remove(&bt->all, b);
    list_remove(l, b);
    if (l->n == 0) {
        kap_map_del(bt->values, b->key.tag_value);
        kap_free((void *)l->v);
        kap_free(l);
    }
}

/* Appends the branches of the bucket that may read the series to `found`. */
static void collect_candidates(struct list *found, const struct bucket *b, const struct kap_series *s)
{
    list_append(found, &b->plain);
    for (uint32_t i = 0; i < b->ntags; i++) {
        const struct kap_str *value = kap_tags_get(kap_series_tags(s), b->tags[i].tag);
        const struct list *l = value ? (const struct list *)kap_map_get(b->tags[i].values, *value) : &b->tags[i].all;
        if (l)
            list_append(found, l);
    }
}

size_t kap_index_candidates(struct kap_index *ix, const struct kap_series *s, struct kap_branch ***ret)
{
    ix->found.n = 0;
    collect_candidates(&ix->found, &ix->any, s);
    const struct bucket *b = find_bucket(ix, s->family->name, false);
    if (b)
        collect_candidates(&ix->found, b, s);
    *ret = ix->found.v;
    return ix->found.n;
}
