/* Implements group_tags.h with one hash table for the process. It has a reference to each set that a group uses. */
#include "base/data/group_tags.h"

#include "base/containers/table.h"
#include "base/data/tags_private.h"
#include "base/memory/small_alloc.h"
#include "base/threads/lock.h"

#include <assert.h>

/* The data that follow an interned tag set in its allocation. */
struct trailer {
    /* The number of groups that use the set. `lock` protects it. */
    uint32_t groups;
    /* The set's hash in `sets`. */
    uint32_t hash;
    /* The ID of the groups, into which the values of the set point. It is not terminated. */
    uint32_t nid;
    char id[];
};

static kap_mutex lock = KAP_MUTEX("data/group_tags");
static struct kap_table sets;

static struct trailer *get_trailer(const struct kap_tags *tags)
{
    return (struct trailer *)(uintptr_t)(tags->v + tags->n);
}

struct kap_str kap_group_tags_get_id(const struct kap_tags *tags)
{
    return kap_strn(get_trailer(tags)->id, get_trailer(tags)->nid);
}

static const struct kap_tags *find_set(uint64_t hash, struct kap_str id, const struct kap_tag *v, size_t n)
{
    const struct kap_tags *tags;
    for (size_t at = 0; (tags = kap_table_match(&sets, hash, &at));)
        if (kap_tags_are(tags, v, n) && kap_str_eq(kap_group_tags_get_id(tags), id))
            return tags;
    return NULL;
}

static const struct kap_tags *add_set(uint64_t hash, struct kap_str id, struct kap_tag *v, size_t n)
{
    char *memory = kap_small_alloc(kap_tags_base_bytes(n) + sizeof(struct trailer) + id.n);
    struct trailer *t = (struct trailer *)(void *)(memory + kap_tags_base_bytes(n));
    *t = (struct trailer){ .hash = (uint32_t)hash, .nid = (uint32_t)id.n };
    memcpy(t->id, id.p, id.n);
    for (size_t i = 0; i < n; i++)
        v[i].val.p = t->id + (v[i].val.p - id.p);
    kap_table_add(&sets, hash, memory);
    return kap_tags_init_in_place(memory, v, n);
}

const struct kap_tags *kap_group_tags_acquire(uint64_t hash, struct kap_str id, struct kap_tag *v, size_t n)
{
    kap_lock(&lock);
    const struct kap_tags *tags = find_set(hash, id, v, n);
    if (!tags)
        tags = add_set(hash, id, v, n);
    get_trailer(tags)->groups++;
    kap_unlock(&lock);
    return tags;
}

void kap_group_tags_release(const struct kap_tags *tags)
{
    struct trailer *t = get_trailer(tags);
    kap_lock(&lock);
    assert(t->groups > 0);
    const bool is_unused = --t->groups == 0;
    if (is_unused) {
        kap_table_remove(&sets, t->hash, tags);
        kap_table_fit(&sets);
    }
    kap_unlock(&lock);
    if (is_unused)
        kap_tags_unref(tags);
}
