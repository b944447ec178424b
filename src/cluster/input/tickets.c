/* Chooses the marks of a write's points, by their origin and the setting of their database. */
#include "cluster/input/order_impl.h"

#include "base/mem.h"
#include "stream/runtime/services.h"

static struct kap_mark choose_mark(const struct order_origin *from, enum kap_equal_points rule, bool is_dated)
{
    if (from->loop)
        return (struct kap_mark){ KAP_MARK_LOOPED, .origin = from->loop->node };
    if (from->is_server || (rule == KAP_EQUAL_POINTS_EACH && !from->messages))
        return (struct kap_mark){ KAP_MARK_UNIQUE };
    if (is_dated)
        return (struct kap_mark){ rule == KAP_EQUAL_POINTS_ONCE ? KAP_MARK_TIMELESS : KAP_MARK_DATED };
    return (struct kap_mark){ KAP_MARK_WRITTEN };
}

/* A point that the cluster has counted before the returned position is not the original of this one. */
static int64_t find_earliest_original(struct kap_order *o, const struct order_origin *from, const struct kap_mark *m)
{
    if (from->loop)
        return from->loop->cause_ns;
    return m->kind == KAP_MARK_TIMELESS ? order_read_clock(o) - ORDER_SPREAD_NS : o->recalled_ns;
}

/* The numbers of a process or node that has started late are too low. They continue from the cluster's count. */
static void continue_counts(struct kap_order *o, const struct order_origin *from, struct kap_ticket *t)
{
    kap_lock(&o->known_lock);
    for (size_t i = 0; i < t->n && o->known && order_is_in_step(o); i++) {
        const struct kap_tally had = kap_known_find(o->known, &t->keys[i]);
        if (had.count && had.position_ns < find_earliest_original(o, from, &t->marks[i]))
            t->marks[i].earlier = had.count;
    }
    kap_unlock(&o->known_lock);
}

static bool find_repeats(struct kap_order *o, const struct kap_ticket *t)
{
    kap_lock(&o->lock);
    const bool has_repeats = kap_arrivals_find_repeats(&o->arrivals, t);
    kap_unlock(&o->lock);
    return has_repeats;
}

void order_make_ticket(struct kap_order *o, const struct kap_line_batch *b, const struct order_origin *from,
                       struct order_ticket *ret)
{
    *ret = (struct order_ticket){ .messages = from->messages };
    if (b->n == 0 || from->is_subscription)
        return;
    const enum kap_equal_points rule = order_get_database(o, order_get_database_name(b)).equal_points;
    /* The repetition of a write that its client has given up may have arrived already. */
    ret->counts_once = rule == KAP_EQUAL_POINTS_ONCE || (from->has_left && from->has_left(from->ctx));
    if (ret->counts_once && choose_mark(from, rule, b->assigned_ns != 0).kind == KAP_MARK_WRITTEN)
        return;
    struct kap_ticket *t = &ret->points;
    *t = (struct kap_ticket){ kap_alloc(b->n * sizeof *t->keys), kap_alloc(b->n * sizeof *t->marks), b->n,
                              from->has_left, from->ctx };
    kap_hash_points(b, KAP_HASH_CURRENT, t->keys);
    bool has_own_keys = false;
    for (size_t i = 0; i < b->n; i++) {
        t->marks[i] = choose_mark(from, rule, b->assigned_ns && b->points[i].time_ns == b->assigned_ns);
        if (kap_mark_has_own_key(&t->marks[i])) {
            t->keys[i] = kap_hash_key(&t->keys[i], &t->marks[i]);
            has_own_keys = true;
        }
    }
    /* Messages that an earlier process has had may be read again, and are copies then. */
    if ((!from->loop && !from->messages && find_repeats(o, t)) || has_own_keys)
        continue_counts(o, from, t);
    for (size_t i = 0; from->loop && i < b->n; i++) /* A node that is opened again may replay its points. */
        t->keys[i].hash ^= from->loop->instance;
}

void order_number_ticket(struct kap_order *o, struct order_ticket *ticket)
{
    struct kap_ticket *t = &ticket->points;
    if (o->arrivals.table)
        kap_known_forget_before(o->arrivals.table, o->known_since_ns);
    kap_arrivals_number_points(&o->arrivals, t, KAP_MAX(order_read_clock(o), (int64_t)o->applied_ns));
    for (size_t i = 0; ticket->counts_once && i < t->n; i++)
        if (t->marks[i].kind == KAP_MARK_WRITTEN)
            t->marks[i].earlier = 0;
}
