#include "engine/newest.h"

#include "base/mem.h"

void kap_newest_done(struct kap_newest *t)
{
    kap_free(t->v);
    *t = (struct kap_newest){ 0 };
}

static bool is_kept(const struct kap_newest_entry *e, uint32_t oldest)
{
    return e->stream && (int32_t)(e->number - oldest) >= 0;
}

void kap_newest_reserve(struct kap_newest *t, size_t more, uint32_t oldest)
{
    if (4 * (t->used + more) < 3 * t->slots)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < t->slots; i++)
        kept += is_kept(&t->v[i], oldest);
    struct kap_newest old = *t;
    *t = (struct kap_newest){ .slots = 2 * (kept + more) + 1 };
    t->v = KAP_ARRAY(struct kap_newest_entry, t->slots);
    for (size_t i = 0; i < old.slots; i++)
        if (is_kept(&old.v[i], oldest))
            (void)kap_newest_advance(t, old.v[i].stream, old.v[i].number, old.v[i].time_ns);
    kap_newest_done(&old);
}
