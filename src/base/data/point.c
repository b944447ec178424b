/* Implements copies of points and batches (base/data/point.h). A copy is one allocation: the point, then its fields,
 * then the text of its strings. */
#include "base/data/point.h"

#include "base/memory/mem.h"

const struct kap_value *kap_point_field(const struct kap_point *p, const struct kap_sym *key)
{
    for (uint32_t i = 0; i < p->nfields; i++)
        if (p->fields[i].key == key)
            return &p->fields[i].v;
    return NULL;
}

size_t kap_point_bytes(const struct kap_point *p)
{
    size_t n = sizeof *p + p->nfields * sizeof *p->fields;
    for (uint32_t i = 0; i < p->nfields; i++)
        if (p->fields[i].v.type == KAP_STRING)
            n += p->fields[i].v.s.n;
    return n;
}

/* Copies `p` with its fields and strings into `c`, which has kap_point_bytes() of space. The caller takes the
 * references to the tags and the group. */
static void fill_copy(struct kap_point *c, const struct kap_point *p)
{
    struct kap_field *fields = (struct kap_field *)(c + 1);
    char *text = (char *)(fields + p->nfields);
    *c = *p;
    c->fields = fields;
    for (uint32_t i = 0; i < p->nfields; i++) {
        fields[i].key = p->fields[i].key;
        kap_value_set(&fields[i].v, &p->fields[i].v);
        if (fields[i].v.type != KAP_STRING)
            continue;
        struct kap_str *s = &fields[i].v.s;
        if (s->n)
            memcpy(text, s->p, s->n);
        s->p = text;
        text += s->n;
    }
}

static void ref_tags_and_group(const struct kap_point *p)
{
    kap_tags_ref(p->tags);
    if (p->group)
        kap_group_ref(p->group);
}

static void unref_tags_and_group(struct kap_groups *gs, const struct kap_tags *tags, struct kap_group *group)
{
    kap_tags_unref(tags);
    if (group)
        kap_group_unref(gs, group);
}

static struct kap_point *new_copy(const struct kap_point *p, size_t bytes)
{
    struct kap_point *c = (struct kap_point *)kap_alloc(bytes);
    fill_copy(c, p);
    ref_tags_and_group(c);
    return c;
}

struct kap_point *kap_point_copy(const struct kap_point *p)
{
    return new_copy(p, kap_point_bytes(p));
}

struct kap_point *kap_point_replace(struct kap_groups *gs, struct kap_point *old, size_t *bytes,
                                    const struct kap_point *p)
{
    const size_t old_bytes = *bytes;
    *bytes = kap_point_bytes(p);
    if (!old || old_bytes != *bytes) {
        /* Copy first, as `old` may hold the last reference to the group of `p`. */
        struct kap_point *c = new_copy(p, *bytes);
        kap_point_free(gs, old);
        return c;
    }
    const struct kap_tags *tags = old->tags;
    struct kap_group *group = old->group;
    fill_copy(old, p);
    /* Skip the reference counts if possible, as changing that of the tags is slow while other workers read them. */
    if (old->tags != tags || old->group != group) {
        ref_tags_and_group(old);
        unref_tags_and_group(gs, tags, group);
    }
    return old;
}

void kap_point_free(struct kap_groups *gs, struct kap_point *p)
{
    if (!p)
        return;
    unref_tags_and_group(gs, p->tags, p->group);
    kap_free(p);
}

void kap_batch_add(struct kap_batch *b, const struct kap_point *p)
{
    KAP_GROW(b->points, b->cap, b->n + 1);
    b->points[b->n++] = kap_point_copy(p);
}

void kap_batch_clear(struct kap_groups *gs, struct kap_batch *b)
{
    for (size_t i = 0; i < b->n; i++)
        kap_point_free(gs, b->points[i]);
    kap_free((void *)b->points);
    b->points = NULL;
    b->n = b->cap = 0;
}
