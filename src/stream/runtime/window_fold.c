/* Implements window_fold.h, which keeps one partial result for each interval of an aligned window. */
#include "stream/runtime/window_fold.h"

#include "base/memory/mem.h"
#include "stream/runtime/point_counts.h"

#include <assert.h>
#include <math.h>

/* --- Folding --- */

/* The ways to handle a point that continues the run of the last entry. */
enum outcome { BEGINS_ENTRY, IS_ABSORBED, REPLACES_ENTRY };

/* Adds `v` to the sum, unless that would overflow or is no finite number. */
static enum outcome add_to_sum(union kap_ring_cell *sum, const struct kap_value *v)
{
    int64_t i;
    if (v->type == KAP_FLOAT && isfinite(sum->f + v->f))
        sum->f += v->f;
    else if (v->type == KAP_INT && !__builtin_add_overflow(sum->i, v->i, &i))
        sum->i = i;
    else
        return BEGINS_ENTRY;
    return IS_ABSORBED;
}

/* Of equal values, min() and max() select the one with the earliest time. */
static enum outcome compare_with_best(const struct kap_ring *r, union kap_ring_cell best, const struct kap_value *v,
                                      int64_t time_ns, bool is_max)
{
    if (v->type != KAP_INT && (v->type != KAP_FLOAT || isunordered(v->f, best.f)))
        return BEGINS_ENTRY;
    /* Large integers that differ may be equal once a float in the window makes the function convert them. */
    if (v->type == KAP_INT && v->i != best.i && (double)v->i == (double)best.i)
        return BEGINS_ENTRY;
    const int order = v->type == KAP_INT ? (v->i > best.i) - (v->i < best.i) : (v->f > best.f) - (v->f < best.f);
    const bool is_better = order ? (order > 0) == is_max : time_ns < kap_ring_get_last_entry_time(r);
    return is_better ? REPLACES_ENTRY : IS_ABSORBED;
}

static enum outcome fold_value(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep)
{
    const struct kap_value *v = kap_point_field(p, keep->folded);
    union kap_ring_cell *last = v ? kap_ring_find_last_cell(r, keep->folded, v->type) : NULL;
    if (!last || (r->counts && r->counts->v[r->counts->to - 1] == UINT16_MAX))
        return BEGINS_ENTRY;
    if (keep->fold == KAP_FOLD_COUNT)
        return IS_ABSORBED;
    if (keep->fold == KAP_FOLD_SUM)
        return add_to_sum(last, v);
    return compare_with_best(r, *last, v, p->time_ns, keep->fold == KAP_FOLD_MAX);
}

/* Gives the ring counts, in which each entry has one point. */
static void begin_counts(struct kap_ring *r, bool has_sums)
{
    r->counts = kap_point_counts_new(r->n, kap_ring_last_time(r), kap_ring_newest_time(r));
    r->counts->has_sums = has_sums;
    r->bytes += kap_point_counts_get_bytes(r->counts);
}

void kap_fold_point(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep)
{
    assert(r->n > 0 && keep->fold != KAP_FOLD_NONE);
    const enum outcome outcome = fold_value(r, p, keep);
    if (outcome == BEGINS_ENTRY) {
        kap_ring_push(r, p, keep);
        return;
    }
    if (!r->counts)
        begin_counts(r, keep->fold == KAP_FOLD_SUM);
    if (outcome == REPLACES_ENTRY)
        kap_ring_replace_last(r, p, keep);
    kap_point_counts_add(r->counts, p->time_ns);
}

size_t kap_fold_count_points(const struct kap_ring *r, size_t index)
{
    assert(index <= r->n);
    if (!r->counts)
        return r->n - index;
    size_t points = r->counts->total;
    for (size_t i = 0; i < index; i++)
        points -= r->counts->v[r->counts->from + i];
    return points;
}

bool kap_fold_has_step_back(const struct kap_ring *r)
{
    return r->counts && r->counts->ahead_ns > INT64_MIN && r->counts->ahead_ns >= kap_ring_first_time(r);
}

/* --- Unfolding --- */

struct kap_unfolding kap_unfold_begin(const struct kap_ring *r)
{
    return (struct kap_unfolding){ .ring = r, .it = kap_ring_begin(r) };
}

/* Sets the share of the entry's further points, and leaves the rest in `sum` for its first point. */
static void split_sum(struct kap_unfolding *u, struct kap_value *sum)
{
    u->share = *sum;
    if (sum->type == KAP_FLOAT) {
        u->share.f = u->spreads_sums ? sum->f / (double)(u->left + 1) : 0;
        sum->f -= u->share.f * (double)u->left;
    } else if (sum->type == KAP_INT) {
        u->share.i = u->spreads_sums ? sum->i / (int64_t)(u->left + 1) : 0;
        sum->i -= u->share.i * (int64_t)u->left;
    }
}

bool kap_unfold_next(struct kap_unfolding *u, struct kap_field_buf *fields, struct kap_point *p)
{
    const struct kap_point_counts *c = u->ring->counts;
    if (u->left == 0) {
        if (!kap_ring_next(u->ring, &u->it, fields, p))
            return false;
        u->left = c ? c->v[c->from + u->index++] - 1U : 0;
        if (u->left && c->has_sums && fields->n) /* A ring with sums has no other field. */
            split_sum(u, &fields->v[0].v);
        return true;
    }
    if (c->has_sums && fields->n)
        fields->v[0].v = u->share;
    if (--u->left == 0 && u->index == u->ring->n)
        p->time_ns = KAP_MAX(p->time_ns, c->last_ns);
    return true;
}

/* --- Snapshots --- */

enum { SAVED_NO_COUNTS, SAVED_COUNTS, SAVED_COUNTS_OF_SUMS };

void kap_fold_save(const struct kap_ring *r, struct kap_snap *w)
{
    const struct kap_point_counts *c = r->counts;
    kap_snap_byte(w, !c ? SAVED_NO_COUNTS : c->has_sums ? SAVED_COUNTS_OF_SUMS : SAVED_COUNTS);
    if (!c)
        return;
    kap_snap_i64(w, c->last_ns);
    kap_snap_i64(w, c->newest_ns);
    kap_snap_i64(w, c->ahead_ns);
    for (uint32_t i = c->from; i < c->to; i++) {
        kap_snap_byte(w, (uint8_t)c->v[i]);
        kap_snap_byte(w, (uint8_t)(c->v[i] >> 8));
    }
}

void kap_fold_load(struct kap_ring *r, struct kap_snap *in)
{
    const uint8_t form = kap_snap_get_byte(in);
    in->bad |= form > SAVED_COUNTS_OF_SUMS || (form != SAVED_NO_COUNTS && r->n == 0);
    if (in->bad || form == SAVED_NO_COUNTS)
        return;
    begin_counts(r, form == SAVED_COUNTS_OF_SUMS);
    struct kap_point_counts *c = r->counts;
    c->last_ns = kap_snap_get_i64(in);
    c->newest_ns = kap_snap_get_i64(in);
    c->ahead_ns = kap_snap_get_i64(in);
    for (size_t i = 0; i < r->n; i++) {
        const uint8_t low = kap_snap_get_byte(in);
        const uint16_t count = (uint16_t)(kap_snap_get_byte(in) << 8 | low);
        in->bad |= count == 0;
        c->v[i] = KAP_MAX(count, (uint16_t)1);
        c->total += c->v[i] - 1U;
    }
}
