/* Implements retirements.h, the set of hosts that were switched off on purpose. */
#include "alerts/state/lifecycle/retirements.h"

#include "base/containers/map.h"
#include "base/containers/table.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"

struct kap_retirements {
    _Atomic size_t count;
    /* Protects the following fields. */
    kap_mutex lock;
    /* Maps each ID to its struct kap_retirement. */
    struct kap_map *by_id;
    /* The same retirements by hash_retirement(). */
    struct kap_table by_value;
    /* The latest argument and result of kap_retirements_find_next_time(), which all tasks call at the same time. */
    int64_t cached_after_ns, cached_next_ns;
};

static const struct kap_str *find_host(const struct kap_tags *tags)
{
    const struct kap_str *host = kap_tags_get(tags, kap_sym_c(KAP_HOST_TAG));
    return host && host->n ? host : NULL;
}

/* Returns the hash of a tag value that all groups of the retirement have. */
static uint64_t hash_retirement(const struct kap_retirement *r)
{
    const struct kap_str *host = find_host(r->tags);
    return kap_str_hash(host ? *host : r->tags->v[0].val);
}

static bool match_tags(const struct kap_tags *tags, const struct kap_tags *wanted, bool may_lack_tags)
{
    for (uint32_t i = 0; i < wanted->n; i++) {
        const struct kap_str *value = kap_tags_get(tags, wanted->v[i].key);
        if (value ? !kap_str_eq(*value, wanted->v[i].val) : !may_lack_tags)
            return false;
    }
    return true;
}

bool kap_retirement_has_all_tags(const struct kap_tags *tags, const struct kap_tags *wanted)
{
    return match_tags(tags, wanted, false);
}

static bool applies_to(const struct kap_retirement *r, struct kap_str task, const struct kap_tags *tags)
{
    return match_tags(tags, r->tags, r->covers_host && find_host(r->tags) && find_host(tags)) &&
           (r->task->n == 0 || kap_str_eq(kap_sym_str(r->task), task));
}

void kap_retirement_free(struct kap_retirement *r)
{
    if (r)
        kap_tags_unref(r->tags);
    kap_free(r);
}

struct kap_retirements *kap_retirements_new(void)
{
    struct kap_retirements *all = KAP_NEW(struct kap_retirements);
    kap_mutex_init(&all->lock, "state/retirements");
    all->by_id = kap_map_new();
    return all;
}

void kap_retirements_free(struct kap_retirements *all)
{
    void *r;
    if (!all)
        return;
    for (size_t i = 0; kap_map_next(all->by_id, &i, NULL, &r);)
        kap_retirement_free(r);
    kap_map_free(all->by_id);
    kap_table_done(&all->by_value);
    kap_mutex_destroy(&all->lock);
    kap_free(all);
}

void kap_retirements_set(struct kap_retirements *all, struct kap_str id, struct kap_retirement *r)
{
    kap_lock(&all->lock);
    struct kap_retirement *former = r ? kap_map_put(all->by_id, id, r) : kap_map_del(all->by_id, id);
    if (former)
        kap_table_remove(&all->by_value, hash_retirement(former), former);
    if (r)
        kap_table_add(&all->by_value, hash_retirement(r), r);
    all->count = kap_map_len(all->by_id);
    all->cached_after_ns = all->cached_next_ns = 0;
    kap_unlock(&all->lock);
    kap_retirement_free(former);
}

bool kap_retirements_is_empty(const struct kap_retirements *all)
{
    return !all || all->count == 0;
}

bool kap_retirements_find(struct kap_retirements *all, struct kap_str task, const struct kap_sym *database,
                          const struct kap_tags *tags, struct kap_retirement_terms *ret)
{
    const struct kap_retirement *r, *latest = NULL;
    if (kap_retirements_is_empty(all))
        return false;
    kap_lock(&all->lock);
    for (uint32_t i = 0; i < tags->n; i++)
        for (size_t at = 0; (r = kap_table_match(&all->by_value, kap_str_hash(tags->v[i].val), &at));)
            if (applies_to(r, task, tags) && (!r->moved_database || r->moved_database == database) &&
                (!latest || r->terms.until_ns > latest->terms.until_ns))
                latest = r;
    const bool is_found = latest != NULL;
    if (is_found)
        *ret = latest->terms;
    kap_unlock(&all->lock);
    return is_found;
}

int64_t kap_retirements_find_next_time(struct kap_retirements *all, int64_t after_ns)
{
    if (kap_retirements_is_empty(all))
        return INT64_MAX;
    kap_lock(&all->lock);
    if (after_ns < all->cached_after_ns || after_ns >= all->cached_next_ns) {
        const struct kap_retirement *r;
        all->cached_after_ns = after_ns;
        all->cached_next_ns = INT64_MAX;
        for (size_t i = 0; (r = kap_table_next(&all->by_value, &i));) {
            const int64_t at_ns = r->terms.start_ns > after_ns ? r->terms.start_ns
                                                               : (r->terms.until_ns / KAP_S + 1) * KAP_S;
            if (at_ns > after_ns)
                all->cached_next_ns = KAP_MIN(all->cached_next_ns, at_ns);
        }
    }
    const int64_t next_ns = all->cached_next_ns;
    kap_unlock(&all->lock);
    return next_ns;
}
