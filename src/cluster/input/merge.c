/* A member that has joined a view lacks some input of that view, and may have input that the view lacks.
 *
 *  1. It gets the known points of a member that is in step, and the points of that one's input log since they parted.
 *  2. Its tasks that also run on such a member stop, and will take their state from there.
 *  3. Its other tasks get the points that they have missed. It still leaves out the points that it knows itself.
 *  4. From the position of that member's known points on it uses these, as all members of the view do.
 *  5. It proposes the points of its own input log that are not among them. Its own tasks do not get those again.
 *     Its newer writes have waited for that, if it was cut off.
 *  6. When they are committed, it is in step. */
#include "cluster/input/order_impl.h"

#include "base/data/binary.h"
#include "base/log.h"
#include "base/mem.h"
#include "inputs/log/feed.h"

#define MISSED_NS (30 * KAP_S) /* The tasks of a member that is away for longer have moved to others. */
#define AGAIN_NS (50 * KAP_MS)
#define NOBODY_NS (2 * KAP_S) /* after which a leader continues without a member that is in step */
enum { MISSED_BYTES = 64 << 20 };

/* ---- the input log ---- */

static void read_log(struct kap_order *o, int64_t after_ns, int64_t until_ns,
                     bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *b), void *ctx)
{
    if (o->opts.log && after_ns < until_ns)
        kap_input_log_read_span(o->opts.log, o->opts.engine, after_ns, until_ns, fn, ctx);
}

static bool recall(void *known, int64_t position_ns, struct kap_line_batch *b)
{
    kap_known_add(known, b, position_ns);
    return true;
}

void order_recall_points(struct kap_order *o, int64_t position_ns)
{
    const struct kap_input_log_stats log = o->opts.log ? kap_input_log_stats(o->opts.log)
                                                       : (struct kap_input_log_stats){ 0 };
    const int64_t last_ns = KAP_MIN(log.last_ns, position_ns);
    const int64_t since_ns = log.first_ns ? KAP_MAX(last_ns - KAP_KNOWN_NS, log.first_ns - 1) : position_ns;
    struct kap_known *known = kap_known_new(KAP_KNOWN_POINTS, since_ns);
    read_log(o, since_ns, position_ns, recall, known);
    kap_lock(&o->known_lock);
    kap_known_free(o->known);
    o->known = known;
    o->applied_ns = KAP_MAX(o->applied_ns, last_ns);
    kap_unlock(&o->known_lock);
}

/* ---- the member that is in step ----
 * Its answer has the position and time of its latest entry, the position at which both parted, its known points, and entries
 * with their positions. */

static void put_number(struct kap_buf *out, int64_t i)
{
    char bytes[KAP_U64_BYTES];
    kap_buf_addn(out, bytes, (size_t)(kap_put_i64(bytes, i) - bytes));
}

static void put_bytes(struct kap_buf *out, const struct kap_buf *bytes)
{
    char size[KAP_U64_BYTES];
    kap_buf_addn(out, size, (size_t)(kap_put_u64(size, bytes->n) - size));
    kap_buf_add(out, kap_buf_str(bytes));
}

static bool put_entry(void *out, int64_t position_ns, struct kap_line_batch *b)
{
    KAP_AUTO_BUF struct kap_buf entry = { 0 };
    order_put_points(&entry, b);
    put_number(out, position_ns);
    put_bytes(out, &entry);
    return ((const struct kap_buf *)out)->n < MISSED_BYTES;
}

enum kap_status order_give_input(void *order, struct kap_str to, int64_t apart_ns, struct kap_buf *out,
                                 struct kap_error *err)
{
    struct kap_order *o = order;
    KAP_AUTO_BUF struct kap_buf known = { 0 };
    KAP_AUTO_BUF struct kap_buf missed = { 0 };
    struct order_member member;
    kap_lock(&o->known_lock);
    const bool is_ready = o->known && order_is_in_step(o) && order_find_member(o, to, &member);
    const int64_t position_ns = o->applied_ns, clock_ns = o->clock_ns;
    if (is_ready)
        kap_known_write(o->known, &known);
    kap_unlock(&o->known_lock);
    if (!is_ready)
        return kap_fail(err, KAP_ESTATE, "this member is not in step with the caller");
    apart_ns = KAP_MIN(apart_ns, member.apart_ns);
    read_log(o, KAP_MAX(apart_ns, position_ns - MISSED_NS), position_ns, put_entry, &missed);
    put_number(out, position_ns);
    put_number(out, clock_ns);
    put_number(out, apart_ns);
    put_bytes(out, &known);
    kap_buf_add(out, kap_buf_str(&missed));
    return KAP_OK;
}

/* ---- the member that has joined ---- */

static bool ask_view(struct kap_order *o, int64_t position_ns, struct kap_buf *answer, bool *ret_leads)
{
    kap_uuid view[KAP_MEMBERS_MAX];
    const size_t n = order_copy_view(o, view);
    *ret_leads = n > 0 && strcmp(view[0], o->opts.self) == 0;
    for (size_t i = 0; i < n; i++) {
        struct order_member member;
        struct kap_error err;
        kap_buf_reset(answer);
        if (order_find_member(o, kap_str(view[i]), &member) && order_is_linked(o, view[i]) &&
            kap_handover_take_input(o->handover, view[i], position_ns, member.apart_ns, answer, &err) == KAP_OK)
            return true;
    }
    return false;
}

/* False: this member has left the view again, or no member of it is in step. */
static bool await_answer(struct kap_order *o, int64_t position_ns, struct kap_buf *answer)
{
    const int64_t until_ns = kap_clock_mono(o->opts.clock) + NOBODY_NS;
    bool leads;
    while (!ask_view(o, position_ns, answer, &leads))
        if ((leads && kap_clock_mono(o->opts.clock) > until_ns) || o->epoch != o->merge.epoch ||
            !order_pause(o, AGAIN_NS))
            return false;
    return true;
}

/* `behind_ns`: how far the cluster's clock is behind the positions. */
static void apply_missed(struct kap_order *o, struct kap_reader *in, const struct kap_entry_time *first,
                         int64_t behind_ns)
{
    const int64_t since_ns = kap_known_since(o->known);
    while (in->in.n) {
        const int64_t position_ns = kap_get_i64(in, "position");
        const struct kap_str bytes = kap_get_bytes(in, "entry");
        if (!in->bad && position_ns > since_ns && position_ns < first->position_ns)
            order_apply(o, bytes,
                        &(struct kap_entry_time){ position_ns, KAP_MIN(position_ns - behind_ns, first->clock_ns),
                                                  first->ahead_ns });
    }
}

void order_begin_merge(struct kap_order *o, const struct kap_entry_time *first)
{
    KAP_AUTO_BUF struct kap_buf answer = { 0 };
    struct order_merge *m = &o->merge;
    m->is_due = false;
    o->joins++;
    kap_known_free(KAP_STEAL(m->theirs));
    const bool is_answered = o->known && await_answer(o, first->position_ns, &answer);
    struct kap_reader in = { .in = kap_buf_str(&answer) };
    m->until_ns = kap_get_i64(&in, "position");
    const int64_t clock_ns = kap_get_i64(&in, "time");
    m->apart_ns = kap_get_i64(&in, "position");
    m->theirs = is_answered ? kap_known_read(kap_get_bytes(&in, "points")) : NULL;
    if (!m->theirs) {
        o->gaps++;
        order_sent_all_again(o);
        m->is_abandoned = o->epoch != m->epoch;
        if (!m->is_abandoned)
            kap_log(KAP_LOG_WARN, "cluster", "tasks may have missed points: no other member has all of them");
        order_end_merge(o);
        return;
    }
    kap_handover_stop_replicas(o->handover);
    apply_missed(o, &in, first, m->until_ns - clock_ns);
}

static void on_committed(void *order, enum kap_status status, const char *why)
{
    ((struct kap_order *)order)->merge.unanswered--;
}

static bool propose_unknown(void *order, int64_t position_ns, struct kap_line_batch *b)
{
    struct kap_order *o = order;
    kap_known_remove_from(o->known, b);
    if (b->n > 0) {
        o->merge.unanswered++;
        order_send_again(o, b, on_committed);
    }
    return true;
}

void order_drop_former(struct order_merge *m)
{
    while (m->nformer > 0)
        kap_known_free(m->former[--m->nformer]);
}

/* No other thread uses the known points while this member is not in step. */
static void use_theirs(struct kap_order *o)
{
    struct order_merge *m = &o->merge;
    if (m->nformer == ORDER_MERGES)
        order_drop_former(m);
    kap_lock(&o->known_lock);
    m->former[m->nformer++] = o->known;
    o->known = KAP_STEAL(m->theirs);
    kap_unlock(&o->known_lock);
    read_log(o, KAP_MAX(m->apart_ns, kap_known_since(o->known)), INT64_MAX, propose_unknown, o);
    order_sent_all_again(o);
}

void order_continue_merge(struct kap_order *o)
{
    struct order_merge *m = &o->merge;
    if (m->is_due)
        return;
    if (m->theirs && o->applied_ns >= m->until_ns)
        use_theirs(o);
    if (m->nformer == 0 || m->theirs || m->unanswered > 0)
        return;
    order_drop_former(m);
    order_end_merge(o);
}

void order_end_merge(struct kap_order *o)
{
    kap_known_free(KAP_STEAL(o->merge.theirs));
    o->merge.is_due = false;
    o->merged = o->merge.epoch;
    kap_handover_caught_up(o->handover);
}
