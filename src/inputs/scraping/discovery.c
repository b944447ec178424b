/* Helpers that all kinds of service discovery share: building the list of scrape targets (struct kap_found), and
 * checking the ID of a configuration section. See discovery.h. */
#include "inputs/scraping/discovery.h"

#include "base/memory/mem.h"
#include "base/network/address.h"

void kap_found_init(struct kap_found *f)
{
    *f = (struct kap_found){ .arena = kap_arena_new_small() };
}

void kap_found_done(struct kap_found *f)
{
    if (f->arena)
        kap_arena_free(f->arena);
    kap_free(f->v);
    *f = (struct kap_found){ 0 };
}

void kap_found_add(struct kap_found *f, struct kap_str address, const struct kap_reading_tag *labels, size_t nlabels)
{
    if (address.n == 0)
        return;
    KAP_GROW(f->v, f->cap, f->n + 1);
    struct kap_found_target *t = &f->v[f->n++];
    *t = (struct kap_found_target){ kap_arena_str(f->arena, address),
                                    KAP_ARENA_ARRAY(f->arena, struct kap_reading_tag, nlabels + 1), nlabels,
                                    kap_arena_str(f->arena, f->source) };
    for (size_t i = 0; i < nlabels; i++)
        t->labels[i] = (struct kap_reading_tag){ kap_arena_str(f->arena, labels[i].key),
                                                 kap_arena_str(f->arena, labels[i].value) };
}

void kap_found_keep_previous(struct kap_found *f)
{
    for (size_t i = 0; f->previous && i < f->previous->n; i++) {
        const struct kap_found_target *t = &f->previous->v[i];
        if (kap_str_eq(t->source, f->source))
            kap_found_add(f, t->address, t->labels, t->nlabels);
    }
}

void kap_found_add_port(struct kap_found *f, struct kap_str host, int64_t port)
{
    if (host.n == 0)
        return;
    const char *address = kap_arena_printf(f->arena, KAP_HOST_FORMAT ":%lld", KAP_HOST_ARG(host), (long long)port);
    kap_found_add(f, kap_str(address), NULL, 0);
}

enum kap_status kap_discovery_check_id(const char *kind, const struct kap_discovery *d, struct kap_error *err)
{
    return d->id.n || !d->enabled ? KAP_OK : kap_fail(err, KAP_EINVAL, "%s must be given an ID", kind);
}
