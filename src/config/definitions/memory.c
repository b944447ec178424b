/* A store of definitions in memory (struct kap_definition_store in config/definitions/definitions.h), which replaces
 * the cluster's catalog in tests, benchmarks and `kapacitord restore`. Each kind has a sorted array. Changes take
 * effect at once, on the calling thread. */
#include "config/definitions/definitions.h"

#include "base/memory/mem.h"
#include "base/threads/lock.h"

struct entry {
    char *id, *json;
};

struct memory {
    /* The registry that this store notifies of changes. */
    struct kap_definitions *definitions;
    /* Protects the fields below. */
    kap_mutex lock;
    /* For each kind, an array sorted by ID. */
    struct entry *entries[KAP_DEFINITION_KINDS];
    size_t n[KAP_DEFINITION_KINDS], cap[KAP_DEFINITION_KINDS];
};

/* Returns the index of the entry with this ID, or the index at which it would be inserted. The caller holds `lock`. */
static size_t find_index(const struct memory *m, enum kap_definition_kind kind, struct kap_str id, bool *ret_found)
{
    size_t low = 0, high = m->n[kind];
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (kap_str_cmp(kap_str(m->entries[kind][middle].id), id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_found = low < m->n[kind] && kap_str_is(id, m->entries[kind][low].id);
    return low;
}

static enum kap_status memory_put(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                                  struct kap_error *err)
{
    struct memory *m = ctx;
    bool found;
    kap_lock(&m->lock);
    const size_t at = find_index(m, kind, id, &found);
    if (found) {
        kap_free(m->entries[kind][at].json);
    } else {
        KAP_GROW(m->entries[kind], m->cap[kind], m->n[kind] + 1);
        memmove(&m->entries[kind][at + 1], &m->entries[kind][at], (m->n[kind] - at) * sizeof(struct entry));
        m->n[kind]++;
        m->entries[kind][at].id = kap_strndup(id.p, id.n);
    }
    m->entries[kind][at].json = kap_strndup(json.p, json.n);
    kap_unlock(&m->lock);
    kap_definitions_changed(m->definitions, kind, id, &json, KAP_CHANGED_HERE);
    return KAP_OK;
}

static enum kap_status memory_get(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_buf *ret,
                                  struct kap_error *err)
{
    struct memory *m = ctx;
    bool found;
    kap_lock(&m->lock);
    const size_t at = find_index(m, kind, id, &found);
    if (found)
        kap_buf_adds(ret, m->entries[kind][at].json);
    kap_unlock(&m->lock);
    return found ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "no definition '%.*s'", KAP_STR_ARG(id));
}

static enum kap_status memory_drop(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_error *err)
{
    struct memory *m = ctx;
    bool found;
    kap_lock(&m->lock);
    const size_t at = find_index(m, kind, id, &found);
    if (found) {
        kap_free(m->entries[kind][at].id);
        kap_free(m->entries[kind][at].json);
        m->n[kind]--;
        memmove(&m->entries[kind][at], &m->entries[kind][at + 1], (m->n[kind] - at) * sizeof(struct entry));
    }
    kap_unlock(&m->lock);
    if (found)
        kap_definitions_changed(m->definitions, kind, id, NULL, KAP_CHANGED_HERE);
    return KAP_OK;
}

/* Iterates over a copy of the entries, so that `fn` may change definitions. */
static enum kap_status memory_each(void *ctx, enum kap_definition_kind kind, kap_definition_each_fn fn, void *fn_ctx,
                                   struct kap_error *err)
{
    struct memory *m = ctx;
    kap_lock(&m->lock);
    const size_t n = m->n[kind];
    struct entry *copy = KAP_ARRAY(struct entry, n + 1);
    for (size_t i = 0; i < n; i++)
        copy[i] = (struct entry){ kap_strdup(m->entries[kind][i].id), kap_strdup(m->entries[kind][i].json) };
    kap_unlock(&m->lock);
    bool more = true;
    for (size_t i = 0; i < n; i++) {
        more = more && fn(fn_ctx, kap_str(copy[i].id), kap_str(copy[i].json));
        kap_free(copy[i].id);
        kap_free(copy[i].json);
    }
    kap_free(copy);
    return KAP_OK;
}

struct kap_definitions *kap_definitions_memory_new(void)
{
    struct memory *m = KAP_NEW(struct memory);
    kap_mutex_init(&m->lock, "definitions");
    m->definitions = kap_definitions_new(&(struct kap_definition_store){
        .ctx = m, .put = memory_put, .get = memory_get, .drop = memory_drop, .each = memory_each });
    return m->definitions;
}

void kap_definitions_memory_free(struct kap_definitions *d)
{
    if (d == NULL)
        return;
    struct memory *m = kap_definitions_store(d)->ctx;
    kap_definitions_free(d);
    for (size_t kind = 0; kind < KAP_DEFINITION_KINDS; kind++) {
        for (size_t i = 0; i < m->n[kind]; i++) {
            kap_free(m->entries[kind][i].id);
            kap_free(m->entries[kind][i].json);
        }
        kap_free(m->entries[kind]);
    }
    kap_mutex_destroy(&m->lock);
    kap_free(m);
}
