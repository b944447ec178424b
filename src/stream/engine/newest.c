#include "stream/engine/newest.h"

#include "base/mem.h"

void kap_newest_done(struct kap_newest *t)
{
    kap_free(t->v);
    kap_free(t->slots);
    *t = (struct kap_newest){ 0 };
}

size_t kap_newest_bytes(const struct kap_newest *t)
{
    return t->cap * (sizeof *t->v + 2 * sizeof *t->slots);
}

/* The index of a stream, which is added if need be. */
static size_t find(struct kap_newest *t, uint32_t stream)
{
    const size_t nslots = 2 * t->cap;
    size_t i = (size_t)((uint64_t)stream * nslots >> 32);
    while (t->slots[i] && t->v[t->slots[i] - 1].stream != stream)
        i = i + 1 == nslots ? 0 : i + 1;
    if (!t->slots[i]) {
        t->v[t->n] = (struct kap_newest_entry){ .stream = stream, .time_ns = INT64_MIN };
        t->slots[i] = (uint32_t)++t->n;
    }
    return t->slots[i] - 1;
}

static bool is_kept(const struct kap_newest_entry *e, uint32_t oldest)
{
    return (int32_t)(e->number - oldest) >= 0;
}

void kap_newest_reserve(struct kap_newest *t, size_t more, uint32_t oldest)
{
    if (t->n + more <= t->cap)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < t->n; i++)
        kept += is_kept(&t->v[i], oldest);
    struct kap_newest old = *t;
    *t = (struct kap_newest){ .cap = (kept + more) * 3 / 2 };
    t->v = KAP_ARRAY(struct kap_newest_entry, t->cap);
    t->slots = KAP_ARRAY(uint32_t, 2 * t->cap);
    for (size_t i = 0; i < old.n; i++)
        if (is_kept(&old.v[i], oldest))
            t->v[find(t, old.v[i].stream)] = old.v[i];
    kap_newest_done(&old);
}

size_t kap_newest_advance(struct kap_newest *t, const struct kap_arrival *points, size_t n, uint32_t number)
{
    struct kap_newest_entry *const v = t->v;
    size_t i = 0, next = t->next;
    for (; i < n; i++) {
        if (next >= t->n || v[next].stream != points[i].stream)
            next = find(t, points[i].stream);
        struct kap_newest_entry *e = &v[next++];
        e->number = number + (uint32_t)i;
        if (points[i].time_ns <= e->time_ns)
            break;
        e->time_ns = points[i].time_ns;
    }
    t->next = next;
    return i;
}
