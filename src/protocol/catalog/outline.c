#include "protocol/catalog/outline.h"

#include "base/mem.h"

#include <stdlib.h>

enum { NAMED = 3 };

struct line {
    uint64_t name, contents;
};

struct walk {
    const struct kap_outline_form *form;
    struct kap_buf *out;
    size_t n;
    const struct line *others; /* sorted by name */
    size_t nothers;
};

static uint64_t contents_of(const struct walk *w, const struct kap_catalog_entry *e)
{
    return w->form->contents ? w->form->contents(w->form->ctx, e) : kap_str_hash(e->blob) | 1;
}

static uint64_t name_of(const struct kap_catalog_entry *e)
{
    enum { FACTOR = 10 }; /* Members of different releases compare these names. */
    return kap_str_hash(e->id) * FACTOR + (uint64_t)e->kind;
}

static void each(struct kap_catalog *c, bool (*fn)(void *ctx, const struct kap_catalog_entry *e), struct walk *w)
{
    for (int kind = 0; kind < KAP_CATALOG_KINDS; kind++)
        if (kind != KAP_CATALOG_MEMBER && kind != KAP_CATALOG_KEYRING)
            kap_catalog_each(c, (enum kap_catalog_kind)kind, fn, w);
}

static bool count_one(void *ctx, const struct kap_catalog_entry *e)
{
    struct walk *w = ctx;
    w->n += contents_of(w, e) != 0;
    return w->n == 0;
}

bool kap_outline_is_empty(struct kap_catalog *c, const struct kap_outline_form *form)
{
    struct walk w = { .form = form };
    each(c, count_one, &w);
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

static bool write_one(void *ctx, const struct kap_catalog_entry *e)
{
    struct walk *w = ctx;
    const uint64_t contents = kap_catalog_is_provisional(e) ? 0 : contents_of(w, e);
    if (contents && w->n++ < KAP_OUTLINE_MAX) {
        put_number(w->out, name_of(e));
        put_number(w->out, contents);
    }
    return w->n <= KAP_OUTLINE_MAX;
}

enum kap_status kap_outline_write(struct kap_catalog *c, const struct kap_outline_form *form, struct kap_buf *out,
                                  struct kap_error *err)
{
    struct walk w = { .form = form, .out = out };
    each(c, write_one, &w);
    if (w.n > KAP_OUTLINE_MAX)
        return kap_fail(err, KAP_ELIMIT, "this server has more than %d definitions", KAP_OUTLINE_MAX);
    return KAP_OK;
}

static int by_name(const void *a, const void *b)
{
    const uint64_t x = ((const struct line *)a)->name, y = ((const struct line *)b)->name;
    return x < y ? -1 : x > y;
}

static bool compare_one(void *ctx, const struct kap_catalog_entry *e)
{
    struct walk *w = ctx;
    const struct line wanted = { .name = name_of(e) };
    const struct line *other = w->nothers ? bsearch(&wanted, w->others, w->nothers, sizeof wanted, by_name) : NULL;
    const uint64_t contents = other ? contents_of(w, e) : 0;
    if (!contents || contents == other->contents)
        return true;
    if (w->n < NAMED)
        kap_buf_addf(w->out, "%s%s %.*s", w->n ? ", " : "", kap_catalog_kind_name(e->kind), KAP_STR_ARG(e->id));
    w->n++;
    return true;
}

static bool count_final(void *ctx, const struct kap_catalog_entry *e)
{
    return kap_catalog_is_provisional(e) || count_one(ctx, e);
}

size_t kap_outline_compare(struct kap_catalog *c, const struct kap_outline_form *form, struct kap_str other,
                           struct kap_buf *names)
{
    struct walk final = { .form = form };
    each(c, count_final, &final);
    if (final.n == 0)
        return 0; /* nobody has defined anything here, as in a cluster that empty servers have just formed */
    const size_t n = KAP_MIN(other.n / sizeof(struct line), (size_t)KAP_OUTLINE_MAX);
    struct line *lines = KAP_ARRAY(struct line, n + 1);
    for (size_t i = 0; i < n; i++)
        lines[i] = (struct line){ get_number(other.p + i * sizeof *lines),
                                  get_number(other.p + i * sizeof *lines + 8) };
    qsort(lines, n, sizeof *lines, by_name);
    struct walk w = { .form = form, .out = names, .others = lines, .nothers = n };
    each(c, compare_one, &w);
    if (w.n > NAMED)
        kap_buf_addf(names, " and %zu more", w.n - NAMED);
    kap_free(lines);
    return w.n;
}
