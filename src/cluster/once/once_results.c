#include "cluster/once/once_results.h"

#include "base/mem.h"

struct result {
    struct result *next;
    uint64_t key;
    int64_t until_ns;
    struct kap_buf data;
};

struct kap_once_results {
    struct result *first, **end; /* the oldest first */
    size_t bytes;
};

static void delete_first(struct kap_once_results *r)
{
    struct result *old = r->first;
    r->first = old->next;
    if (!r->first)
        r->end = &r->first;
    r->bytes -= old->data.cap;
    kap_buf_done(&old->data);
    kap_free(old);
}

void kap_once_results_expire(struct kap_once_results *r, int64_t now_ns)
{
    while (r->first && now_ns >= r->first->until_ns)
        delete_first(r);
}

void kap_once_results_put(struct kap_once_results *r, uint64_t key, struct kap_buf *data, int64_t now_ns)
{
    kap_once_results_expire(r, now_ns);
    while (r->first && r->bytes + data->cap > KAP_ONCE_BYTES)
        delete_first(r);
    struct result *fresh = KAP_NEW(struct result);
    *fresh = (struct result){ .key = key, .until_ns = now_ns + KAP_ONCE_KEPT_NS, .data = *data };
    *data = (struct kap_buf){ 0 };
    r->bytes += fresh->data.cap;
    *r->end = fresh;
    r->end = &fresh->next;
}

struct kap_str kap_once_results_read(const struct kap_once_results *r, uint64_t key, uint64_t offset, size_t max)
{
    const struct result *found = r->first;
    while (found && found->key != key)
        found = found->next;
    if (!found || offset >= found->data.n)
        return KAP_STR("");
    return kap_strn(found->data.p + offset, KAP_MIN(found->data.n - (size_t)offset, max));
}

struct kap_once_results *kap_once_results_new(void)
{
    struct kap_once_results *r = KAP_NEW(struct kap_once_results);
    r->end = &r->first;
    return r;
}

void kap_once_results_free(struct kap_once_results *r)
{
    if (!r)
        return;
    while (r->first)
        delete_first(r);
    kap_free(r);
}
