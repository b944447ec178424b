/* Implements same_time.h, which collects the points that count as simultaneous within a tolerance. A *bucket* is the
 * set of points whose times round to the same multiple of the tolerance. A second bucket is buffered only while one of
 * its points might be paired with a point of the first. */
#include "stream/nodes/join/same_time.h"

#include "base/memory/mem.h"
#include "base/time/gotime.h"

bool kap_is_near(int64_t a_ns, int64_t b_ns, int64_t tolerance_ns)
{
    const uint64_t distance = a_ns < b_ns ? (uint64_t)b_ns - (uint64_t)a_ns : (uint64_t)a_ns - (uint64_t)b_ns;
    return distance < (uint64_t)tolerance_ns;
}

/* Returns the rounded time of the buffered point `i`. */
static int64_t get_rounded_time(const struct kap_same_time *s, size_t i, int64_t tolerance_ns)
{
    return kap_time_round(s->v[i].point->time_ns, tolerance_ns);
}

/* Emits and removes the first `count` points as one set. The remaining points become the earlier bucket. */
static void emit_points(struct kap_same_time *s, struct kap_node *n, size_t count, int64_t time_ns,
                        const struct kap_same_time_fns *fns)
{
    fns->emit(fns->ctx, s->v, count, time_ns);
    for (size_t i = 0; i < count; i++)
        kap_message_done(n, &s->v[i]);
    s->n -= count;
    memmove(s->v, s->v + count, s->n * sizeof *s->v);
    s->nearlier = s->n;
}

/* Returns whether two points of neighbouring buckets may be paired: they are near in time and of different series. They
 * are paired only if each turns out to be alone in its bucket. */
static bool can_pair(const struct kap_point *a, const struct kap_point *b, int64_t tolerance_ns,
                     const struct kap_same_time_fns *fns)
{
    return kap_is_near(a->time_ns, b->time_ns, tolerance_ns) && fns->differ(fns->ctx, a, b);
}

/* Emits the earlier bucket, once no more points can join the later one. If both have just one point and these can be
 * paired, emits the two together. */
static void emit_earlier_bucket(struct kap_same_time *s, struct kap_node *n, int64_t tolerance_ns,
                                const struct kap_same_time_fns *fns)
{
    const bool is_pair = s->n == 2 && s->nearlier == 1 && can_pair(s->v[0].point, s->v[1].point, tolerance_ns, fns);
    emit_points(s, n, is_pair ? 2 : s->nearlier, get_rounded_time(s, 0, tolerance_ns), fns);
}

/* Returns whether only one bucket is buffered, and `p`, a point of another bucket, can be paired with one of its
 * points. The bucket must then wait until it is known whether both points are alone. */
static bool has_pair_candidate(const struct kap_same_time *s, const struct kap_point *p, int64_t tolerance_ns,
                               const struct kap_same_time_fns *fns)
{
    for (size_t i = 0; s->nearlier == s->n && i < s->n; i++)
        if (can_pair(s->v[i].point, p, tolerance_ns, fns))
            return true;
    return false;
}

void kap_same_time_add(struct kap_same_time *s, struct kap_node *n, const struct kap_point *p, int64_t tolerance_ns,
                       const struct kap_same_time_fns *fns)
{
    const int64_t t_ns = kap_time_round(p->time_ns, tolerance_ns);
    while (s->n && t_ns != get_rounded_time(s, 0, tolerance_ns) &&
           t_ns != get_rounded_time(s, s->n - 1, tolerance_ns) && !has_pair_candidate(s, p, tolerance_ns, fns))
        emit_earlier_bucket(s, n, tolerance_ns, fns);
    KAP_GROW(s->v, s->cap, s->n + 1);
    size_t at = s->n;
    if (s->n == 0 || t_ns <= get_rounded_time(s, 0, tolerance_ns)) {
        at = s->n && t_ns == get_rounded_time(s, 0, tolerance_ns) ? s->nearlier : 0;
        s->nearlier = at + 1;
    }
    memmove(s->v + at + 1, s->v + at, (s->n++ - at) * sizeof *s->v);
    s->v[at] = kap_message_point(n, p);
}

void kap_same_time_advance(struct kap_same_time *s, struct kap_node *n, int64_t time_ns, int64_t tolerance_ns,
                           const struct kap_same_time_fns *fns)
{
    const int64_t t_ns = time_ns == INT64_MAX ? INT64_MAX : kap_time_round(time_ns, tolerance_ns);
    while (s->n && t_ns > get_rounded_time(s, s->n - 1, tolerance_ns) &&
           (s->nearlier < s->n || time_ns == INT64_MAX || !kap_is_near(s->v[0].point->time_ns, time_ns, tolerance_ns)))
        emit_earlier_bucket(s, n, tolerance_ns, fns);
}

int64_t kap_same_time_output_progress(const struct kap_same_time *s, int64_t time_ns, int64_t tolerance_ns)
{
    if (time_ns != INT64_MAX)
        time_ns = KAP_MIN(time_ns, kap_time_round(time_ns, tolerance_ns));
    return s && s->n ? KAP_MIN(time_ns, get_rounded_time(s, 0, tolerance_ns)) : time_ns;
}

void kap_same_time_load(struct kap_same_time *s, struct kap_node *n, const struct kap_point *p, int64_t tolerance_ns)
{
    KAP_GROW(s->v, s->cap, s->n + 1);
    s->v[s->n++] = kap_message_point(n, p);
    s->nearlier += get_rounded_time(s, s->n - 1, tolerance_ns) == get_rounded_time(s, 0, tolerance_ns);
}

void kap_same_time_done(struct kap_same_time *s, struct kap_node *n)
{
    for (size_t i = 0; i < s->n; i++)
        kap_message_done(n, &s->v[i]);
    kap_free(s->v);
    *s = (struct kap_same_time){ 0 };
}
