/* A member asks another one of its view for input that it lacks: the known points, and points of the input log.
 *
 *   request   kind, needs_all, after, position, until, selection
 *   response  position, time of that entry, position at which both parted, knows_all, complete_after, known points,
 *             and entries with positions */
#include "cluster/input/order_impl.h"

#include "base/data/packed.h"
#include "inputs/log/feed.h"

#define MISSED_NS (30 * KAP_S) /* The tasks of a member that is away for longer have moved to others. */
enum { ENTRIES_BYTES = 64 << 20 };

/* ---- the member that answers ---- */

struct entries { /* The input log has a large entry in several parts. A task must not stop between them. */
    struct kap_str selection;
    struct kap_buf all, last, part;
    struct kap_packed_copy copy; /* of `last` */
    const struct kap_source *source;
    int64_t last_ns;
    bool is_cut; /* The entries after `last_ns` are left out, as the response has ENTRIES_BYTES. */
};

static void end_entry(struct entries *e)
{
    if (e->copy.nseries > 0) {
        kap_add_i64(&e->all, e->last_ns);
        kap_add_str(&e->all, kap_buf_str(&e->last));
    }
    kap_buf_reset(&e->last);
    e->copy = (struct kap_packed_copy){ 0 };
}

static bool add_points(void *entries, int64_t position_ns, struct kap_line_batch *b)
{
    struct entries *e = entries;
    const struct kap_source *source = b->points[0].series->family->source;
    if (position_ns != e->last_ns ||
        source != e->source) { /* A converted journal may have several writes of one time. */
        end_entry(e);
        e->is_cut = e->all.n >= ENTRIES_BYTES;
        if (e->is_cut)
            return false;
        e->last_ns = position_ns;
        e->source = source;
        order_put_source(&e->last, source);
    }
    const struct kap_selector selector = kap_selector_of(e->selection, kap_sym_str(source->db));
    kap_buf_reset(&e->part);
    kap_packed_write(b, &e->part);
    (void)kap_packed_copy(&e->copy, &selector, kap_buf_str(&e->part), &e->last);
    return true;
}

static bool read_request(struct kap_str bytes, struct order_request *ret)
{
    struct kap_reader in = { .in = bytes };
    const uint64_t kind = kap_get_u64(&in, "kind");
    ret->kind = kind == ASK_MERGE ? ASK_MERGE : kind == ASK_KNOWN ? ASK_KNOWN : ASK_POINTS;
    ret->needs_all = kap_get_byte(&in, "needs_all");
    ret->after_ns = kap_get_i64(&in, "after");
    ret->position_ns = kap_get_i64(&in, "position");
    ret->until_ns = kap_get_i64(&in, "until");
    ret->selection = in.in;
    return !in.bad;
}

/* Under the lock of the known points. Completes the range of the request. KAP_ETIMEOUT: the caller is to ask again. */
static enum kap_status check_request(struct kap_order *o, struct kap_str from, struct order_request *r,
                                     struct order_response *ret, struct kap_error *err)
{
    struct order_member member;
    if (!o->known || !order_is_in_step(o) || !order_find_member(o, from, &member))
        return kap_fail(err, KAP_ESTATE, "this member is not in step with the caller");
    *ret = (struct order_response){ .position_ns = o->applied_ns,
                                    .clock_ns = o->clock_ns,
                                    .apart_ns = KAP_MIN(r->after_ns, member.apart_ns),
                                    .knows_all = o->selection.knows_all };
    if (r->kind == ASK_MERGE)
        r->after_ns = KAP_MAX(ret->apart_ns, ret->position_ns - MISSED_NS);
    if (!ret->knows_all) /* The caller must not bring these points: the states of tasks may have some that are not known here. */
        ret->apart_ns = KAP_MAX(ret->apart_ns, o->selection.partial_ns);
    if (r->needs_all && (!ret->knows_all || r->after_ns < o->selection.full_from_ns))
        return kap_fail(err, KAP_ESTATE, "this member has not had all measurements");
    /* Points that it has missed before it joined may have other positions in its log. */
    const bool lacks_entry = r->position_ns < o->joined_ns || r->position_ns == o->selection.fetching_ns;
    if (r->kind == ASK_POINTS && (!o->opts.log || lacks_entry))
        return kap_fail(err, KAP_ESTATE, "this member lacks these points too");
    if (ret->position_ns < r->position_ns)
        return kap_fail(err, KAP_ETIMEOUT, "this member is behind the caller");
    return KAP_OK;
}

/* The caller takes an entry that is missing for one with only known points. */
static enum kap_status check_log(struct kap_order *o, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    return kap_input_log_warning(o->opts.log, &why) ? kap_fail(err, KAP_ESTATE, "%s", why.p) : KAP_OK;
}

enum kap_status order_give_input(void *order, struct kap_str to, struct kap_str request, struct kap_buf *out,
                                 struct kap_error *err)
{
    struct kap_order *o = order;
    KAP_AUTO_BUF struct kap_buf known = { 0 };
    struct order_request r;
    struct order_response has = { 0 };
    if (!read_request(request, &r))
        return kap_fail(err, KAP_EINVAL, "the request for input cannot be read");
    kap_lock(&o->known_lock);
    const enum kap_status st = check_request(o, to, &r, &has, err);
    if (st == KAP_OK && r.kind != ASK_POINTS)
        kap_known_write(o->known, &known);
    kap_unlock(&o->known_lock);
    KAP_TRY(st);
    struct entries e = { .selection = r.selection };
    order_read_log(o, r.after_ns, KAP_MIN(r.until_ns, has.position_ns), add_points, &e);
    end_entry(&e);
    const int64_t logged_after_ns = o->opts.log && !e.is_cut ? kap_input_log_stats(o->opts.log).complete_after_ns
                                                             : INT64_MAX;
    kap_add_i64(out, e.is_cut && r.kind == ASK_POINTS ? e.last_ns : has.position_ns);
    kap_add_i64(out, has.clock_ns);
    kap_add_i64(out, has.apart_ns);
    kap_buf_addc(out, has.knows_all);
    kap_add_i64(out, KAP_MAX(logged_after_ns, r.after_ns));
    kap_add_str(out, kap_buf_str(&known));
    kap_buf_add(out, kap_buf_str(&e.all));
    kap_buf_done(&e.all);
    kap_buf_done(&e.last);
    kap_buf_done(&e.part);
    return r.kind == ASK_POINTS ? check_log(o, err) : KAP_OK;
}

/* ---- the member that asks ---- */

static enum kap_status ask_member(struct kap_order *o, const char *id, const struct order_request *r,
                                  struct order_response *ret)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    struct order_member member;
    struct kap_error err;
    if (!order_find_member(o, kap_str(id), &member) || !order_is_linked(o, id))
        return KAP_ESTATE;
    kap_add_u64(&request, r->kind);
    kap_buf_addc(&request, r->needs_all);
    kap_add_i64(&request, r->kind == ASK_MERGE ? member.apart_ns : r->after_ns);
    kap_add_i64(&request, r->position_ns);
    kap_add_i64(&request, r->until_ns);
    kap_buf_add(&request, r->selection);
    kap_buf_reset(&ret->bytes);
    /* A member that lacks the same points must say so at once, and not wait until it has passed their position. */
    KAP_TRY(kap_handover_take_input(o->handover, id, r->kind == ASK_POINTS ? 0 : r->position_ns, kap_buf_str(&request),
                                    &ret->bytes, &err));
    struct kap_reader in = { .in = kap_buf_str(&ret->bytes) };
    ret->position_ns = kap_get_i64(&in, "position");
    ret->clock_ns = kap_get_i64(&in, "time");
    ret->apart_ns = kap_get_i64(&in, "position");
    ret->knows_all = kap_get_byte(&in, "knows_all");
    ret->complete_after_ns = kap_get_i64(&in, "position");
    ret->known = kap_get_bytes(&in, "points");
    ret->entries = in;
    return in.bad ? KAP_EIO : KAP_OK;
}

/* A merge begins with the leader, which is ahead. Other requests begin with the members that always get all measurements. */
enum kap_status order_ask_view(struct kap_order *o, const struct order_request *r, struct order_response *ret)
{
    struct kap_placement view = { 0 };
    uint32_t rank[KAP_MEMBERS_MAX];
    bool some_lag = false;
    view.n = order_copy_view(o, view.members);
    kap_placement_rank_for_input(&view, rank);
    for (size_t i = 0; i < view.n; i++) {
        const enum kap_status st = ask_member(o, view.members[r->kind == ASK_MERGE ? i : rank[i]], r, ret);
        if (st == KAP_OK)
            return KAP_OK;
        some_lag |= st == KAP_ETIMEOUT;
    }
    order_response_done(ret);
    return some_lag ? KAP_ETIMEOUT : KAP_ESTATE;
}

bool order_next_entry(struct order_response *r, int64_t until_ns, int64_t *ret_position_ns, struct kap_str *ret)
{
    struct kap_reader in = r->entries;
    *ret_position_ns = kap_get_i64(&in, "position");
    *ret = kap_get_bytes(&in, "entry");
    if (in.bad || *ret_position_ns > until_ns)
        return false;
    r->entries = in;
    return true;
}

void order_response_done(struct order_response *r)
{
    kap_buf_done(&r->bytes);
    *r = (struct order_response){ 0 };
}
