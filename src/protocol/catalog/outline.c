/* Writes and compares outlines, the summaries by which servers find conflicting definitions before they join
 * (outline.h). An outline is a sequence of items, one for each definition. An item has two big-endian 64-bit hashes, of
 * the definition's name and of its contents. A provisional definition is one that a server can create again from its
 * configuration (catalog.h). */
#include "protocol/catalog/outline.h"

#include "base/memory/mem.h"

#include <stdlib.h>

/* The number of conflicting definitions that kap_outline_compare() names. */
enum { NAMES_SHOWN = 3 };

/* The hashes of one definition in an outline. */
struct outline_item {
    uint64_t name, contents;
};

/* The state of one pass over all definitions. */
struct walk {
    const struct kap_outline_hasher *hasher;
    /* Receives the outline, or the names of the conflicting definitions. */
    struct kap_buf *out;
    /* Number of definitions counted so far. */
    size_t n;
    /* The items of the other server's outline, sorted by `name`. */
    const struct outline_item *others;
    size_t nothers;
};

/* Returns the hash of a definition's contents, or 0 if the definition is to be ignored. */
static uint64_t hash_contents(const struct walk *w, const struct kap_catalog_entry *e)
{
    return w->hasher->hash_contents ? w->hasher->hash_contents(w->hasher->ctx, e) : kap_str_hash(e->blob) | 1;
}

/* Returns the hash of a definition's kind and ID. */
static uint64_t hash_name(const struct kap_catalog_entry *e)
{
    enum { FACTOR = 10 }; /* Must not change, as members of different releases compare these hashes. */
    return kap_str_hash(e->id) * FACTOR + (uint64_t)e->kind;
}

static void visit_definitions(struct kap_catalog *c, bool (*fn)(void *ctx, const struct kap_catalog_entry *e),
                              struct walk *w)
{
    for (int kind = 0; kind < KAP_CATALOG_KINDS; kind++)
        if (kind != KAP_CATALOG_MEMBER && kind != KAP_CATALOG_KEYRING)
            kap_catalog_each(c, (enum kap_catalog_kind)kind, fn, w);
}

/* Counts a definition unless it is ignored. The pass over a kind ends as soon as one was found. */
static bool find_any(void *ctx, const struct kap_catalog_entry *e)
{
    struct walk *w = ctx;
    w->n += hash_contents(w, e) != 0;
    return w->n == 0;
}

bool kap_outline_is_empty(struct kap_catalog *c, const struct kap_outline_hasher *hasher)
{
    struct walk w = { .hasher = hasher };
    visit_definitions(c, find_any, &w);
    return w.n == 0;
}

static void put_number(struct kap_buf *out, uint64_t v)
{
    for (int shift = 56; shift >= 0; shift -= 8)
        kap_buf_addc(out, (char)(v >> shift));
}

static uint64_t get_number(const char *p)
{
    uint64_t v = 0;
    for (int i = 0; i < 8; i++)
        v = v << 8 | (unsigned char)p[i];
    return v;
}

static bool write_item(void *ctx, const struct kap_catalog_entry *e)
{
    struct walk *w = ctx;
    const uint64_t contents = kap_catalog_is_provisional(e) ? 0 : hash_contents(w, e);
    if (contents && w->n++ < KAP_OUTLINE_MAX) {
        put_number(w->out, hash_name(e));
        put_number(w->out, contents);
    }
    return w->n <= KAP_OUTLINE_MAX;
}

enum kap_status kap_outline_write(struct kap_catalog *c, const struct kap_outline_hasher *hasher, struct kap_buf *out,
                                  struct kap_error *err)
{
    struct walk w = { .hasher = hasher, .out = out };
    visit_definitions(c, write_item, &w);
    if (w.n > KAP_OUTLINE_MAX)
        return kap_fail(err, KAP_ELIMIT, "this server has more than %d definitions", KAP_OUTLINE_MAX);
    return KAP_OK;
}

static int compare_names(const void *a, const void *b)
{
    const uint64_t x = ((const struct outline_item *)a)->name, y = ((const struct outline_item *)b)->name;
    return x < y ? -1 : x > y;
}

/* Counts a definition if the other outline has it with different contents, and names the first few. */
static bool count_conflict(void *ctx, const struct kap_catalog_entry *e)
{
    struct walk *w = ctx;
    const struct outline_item wanted = { .name = hash_name(e) };
    const struct outline_item *other = w->nothers
                                           ? bsearch(&wanted, w->others, w->nothers, sizeof wanted, compare_names)
                                           : NULL;
    const uint64_t contents = other ? hash_contents(w, e) : 0;
    if (!contents || contents == other->contents)
        return true;
    if (w->n < NAMES_SHOWN)
        kap_buf_addf(w->out, "%s%s %.*s", w->n ? ", " : "", kap_catalog_kind_name(e->kind), KAP_STR_ARG(e->id));
    w->n++;
    return true;
}

/* Like find_any(), but skips provisional entries. */
static bool find_non_provisional(void *ctx, const struct kap_catalog_entry *e)
{
    return kap_catalog_is_provisional(e) || find_any(ctx, e);
}

size_t kap_outline_compare(struct kap_catalog *c, const struct kap_outline_hasher *hasher, struct kap_str other,
                           struct kap_buf *names)
{
    struct walk non_provisional = { .hasher = hasher };
    visit_definitions(c, find_non_provisional, &non_provisional);
    if (non_provisional.n == 0)
        /* Nothing but provisional entries exists here, as in a cluster that empty servers have just formed. */
        return 0;
    const size_t n = KAP_MIN(other.n / sizeof(struct outline_item), (size_t)KAP_OUTLINE_MAX);
    struct outline_item *items = KAP_ARRAY(struct outline_item, n + 1);
    for (size_t i = 0; i < n; i++)
        items[i] = (struct outline_item){ get_number(other.p + i * sizeof *items),
                                          get_number(other.p + i * sizeof *items + 8) };
    qsort(items, n, sizeof *items, compare_names);
    struct walk w = { .hasher = hasher, .out = names, .others = items, .nothers = n };
    visit_definitions(c, count_conflict, &w);
    if (w.n > NAMES_SHOWN)
        kap_buf_addf(names, " and %zu more", w.n - NAMES_SHOWN);
    kap_free(items);
    return w.n;
}
