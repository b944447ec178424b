/* The binary form of an occurrence. Levels and flags share numbers; the order of the members is that of the functions below.
 * Its version is that of the state (table.c). */
#include "alerts/state/active_alert.h"

#include "alerts/state/encoding.h"
#include "base/mem.h"

struct bits { /* small values in one number, the first one lowest */
    uint64_t v;
    unsigned at;
};

static void add_bits(struct bits *b, unsigned v, unsigned n)
{
    b->v |= (uint64_t)v << b->at;
    b->at += n;
}

static unsigned take_bits(uint64_t *v, unsigned n)
{
    const unsigned ret = (unsigned)(*v & ((1U << n) - 1));
    *v >>= n;
    return ret;
}

static enum kap_level take_level(uint64_t *v)
{
    return (enum kap_level)take_bits(v, 2);
}

static enum kap_send_result take_result(uint64_t *v)
{
    const unsigned result = take_bits(v, 3);
    return result <= KAP_RESULT_REFUSED ? (enum kap_send_result)result : KAP_RESULT_NONE;
}

static const struct kap_sym *get_name(struct kap_reader *r)
{
    const struct kap_sym *name = get_sym(r);
    return name ? name : kap_sym_empty;
}

/* --- what the leader decides --- */

static void encode_receipt(const struct kap_nflog_entry *c, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, c->level, 2);
    add_bits(&b, c->confirmed, 2);
    add_bits(&b, c->result, 3);
    add_bits(&b, c->shown, 3);
    const bool flags[] = { c->is_open, c->is_behind, c->is_unsure, c->is_late, c->is_former };
    for (size_t i = 0; i < KAP_COUNT(flags); i++)
        add_bits(&b, flags[i], 1);
    add_bits(&b, c->doubtful, 4); /* Earlier releases write 0, and ignore these bits. */
    add_bits(&b, c->is_acknowledged, 1);
    add_sym(out, c->handler);
    kap_add_le64(out, c->destination.address);
    add_sym(out, c->destination.options);
    kap_add_u64(out, b.v);
    add_time(out, c->queued_ns);
    kap_add_le64(out, (uint64_t)c->delivery << 32 | c->version);
    if (c->shown)
        add_time(out, c->shown_ns);
}

static void decode_receipt(struct kap_active_alert *o, struct kap_reader *r)
{
    const struct kap_sym *handler = get_name(r);
    const uint64_t address = kap_get_le64(r, "number");
    struct kap_nflog_entry *c = kap_nflog_add(o, handler, (struct kap_destination){ address, get_sym(r) });
    uint64_t v = kap_get_u64(r, "receipt");
    c->level = take_level(&v);
    c->confirmed = take_level(&v);
    c->result = take_result(&v);
    c->shown = take_result(&v);
    c->is_open = take_bits(&v, 1);
    c->is_behind = take_bits(&v, 1);
    c->is_unsure = take_bits(&v, 1);
    c->is_late = take_bits(&v, 1);
    c->is_former = take_bits(&v, 1);
    c->doubtful = take_bits(&v, 4) & 0xf;
    c->is_acknowledged = take_bits(&v, 1);
    c->queued_ns = get_wall_time(r);
    v = kap_get_le64(r, "number");
    c->delivery = (uint32_t)(v >> 32);
    c->version = (uint32_t)v;
    c->shown_ns = c->shown ? get_wall_time(r) : 0;
}

static void encode_escalation(const struct kap_escalation *e, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, e->step, 4);
    add_bits(&b, e->level, 2);
    add_bits(&b, e->is_paused, 1);
    add_bits(&b, e->reached_nobody, 1);
    add_sym(out, e->schedule);
    kap_add_u64(out, b.v);
    kap_add_u64(out, e->round);
    unsigned on_call = 0;
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++)
        on_call |= (e->people[i] != 0) << i;
    kap_add_u64(out, e->shifted);
    kap_add_u64(out, on_call);
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++)
        if (e->people[i])
            kap_add_u64(out, e->people[i]);
    const int64_t times[] = { e->round_ns, e->shift_ns, e->acknowledged_ns, e->handed_ns, e->covered_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        add_time(out, times[i]);
    for (size_t i = 1; i <= e->step; i++)
        kap_add_u64(out, e->steps_ms[i]);
}

static void decode_escalation(struct kap_active_alert *o, struct kap_reader *r)
{
    _Static_assert(KAP_SCHEDULE_STEPS == 1 << 4, "a step has four bits");
    struct kap_escalation *e = kap_escalation_add(o, get_name(r));
    if (!e) {
        kap_reader_fail(r, "escalations");
        return;
    }
    uint64_t v = kap_get_u64(r, "escalation");
    e->step = (uint8_t)take_bits(&v, 4);
    e->level = take_level(&v);
    e->is_paused = take_bits(&v, 1);
    e->reached_nobody = take_bits(&v, 1);
    e->round = (uint32_t)kap_get_u64(r, "round");
    e->shifted = (uint16_t)kap_get_u64(r, "shifts");
    const uint64_t on_call = kap_get_u64(r, "shifts");
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++)
        e->people[i] = on_call >> i & 1 ? (uint16_t)kap_get_u64(r, "people") : 0;
    int64_t *const times[] = { &e->round_ns, &e->shift_ns, &e->acknowledged_ns, &e->handed_ns, &e->covered_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        *times[i] = get_wall_time(r);
    for (size_t i = 1; i <= e->step; i++)
        e->steps_ms[i] = (uint32_t)kap_get_u64(r, "step");
}

void kap_decisions_encode(const struct kap_active_alert *o, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, o->is_assumed, 1);
    add_bits(&b, o->assumed, 2);
    add_bits(&b, o->acknowledged != NULL, 1);
    add_bits(&b, o->storm != 0, 1);
    kap_add_u64(out, b.v);
    if (o->acknowledged) {
        kap_add_str(out, o->acknowledged->by);
        kap_add_str(out, o->acknowledged->note);
        add_time(out, o->acknowledged->since_ns);
    }
    if (o->storm)
        kap_add_u64(out, o->storm);
    kap_add_u64(out, o->nflog_count);
    for (size_t i = 0; i < o->nflog_count; i++)
        encode_receipt(&o->nflog[i], out);
    kap_add_u64(out, o->nescalations);
    for (size_t i = 0; i < o->nescalations; i++)
        encode_escalation(&o->escalations[i], out);
}

void kap_decisions_decode(struct kap_active_alert *o, struct kap_reader *r)
{
    uint64_t v = kap_get_u64(r, "flags");
    o->is_assumed = take_bits(&v, 1);
    o->assumed = take_level(&v);
    kap_free(KAP_STEAL(o->acknowledged));
    if (take_bits(&v, 1)) {
        const struct kap_str by = kap_get_bytes(r, "author"), note = kap_get_bytes(r, "note");
        kap_active_alert_set_acknowledged(o, by, note, get_wall_time(r));
    }
    o->storm = take_bits(&v, 1) ? (uint32_t)kap_get_u64(r, "storm") : 0;
    o->nflog_count = o->nescalations = 0;
    for (size_t left = kap_get_count(r, "receipts"); left > 0 && !r->bad; left--)
        decode_receipt(o, r);
    for (size_t left = kap_get_count(r, "escalations"); left > 0 && !r->bad; left--)
        decode_escalation(o, r);
}

/* --- all of it --- */

/* Most sources have the rule of the row, which is not repeated. */
static void encode_source(const struct kap_active_alert *o, const struct kap_alert_source *s, struct kap_buf *out)
{
    add_sym(out, s->rule == o->rule ? NULL : s->rule);
    kap_add_u64(out, (unsigned)s->level | (unsigned)s->is_latest << 2);
    kap_add_le64(out, s->key);
    add_time(out, s->time_ns);
    kap_add_u64(out, (uint64_t)s->expires_ns);
    kap_add_str(out, kap_strn(s->event, s->nevent));
    kap_add_u64(out, s->ninhibits);
    for (size_t i = 0; i < s->ninhibits; i++)
        kap_add_le64(out, s->inhibits[i]);
}

static void decode_source(struct kap_active_alert *o, struct kap_reader *r)
{
    struct kap_alert_source *s = kap_alert_source_add(o);
    const struct kap_sym *rule = get_sym(r);
    uint64_t v = kap_get_u64(r, "source");
    s->rule = rule ? rule : o->rule;
    s->level = take_level(&v);
    s->is_latest = take_bits(&v, 1);
    s->key = kap_get_le64(r, "number");
    s->time_ns = (int64_t)kap_get_le64(r, "number");
    s->expires_ns = (int64_t)(kap_get_u64(r, "expiry") & INT64_MAX);
    const struct kap_str event = kap_get_bytes(r, "event");
    s->event = event.n ? memcpy(kap_alloc(event.n), event.p, event.n) : NULL;
    s->nevent = (uint32_t)event.n;
    s->ninhibits = (uint32_t)kap_get_count(r, "inhibitors");
    s->inhibits = s->ninhibits ? KAP_ARRAY(uint64_t, s->ninhibits) : NULL;
    for (size_t i = 0; i < s->ninhibits; i++)
        s->inhibits[i] = kap_get_le64(r, "number");
}

void kap_active_alert_encode(const struct kap_active_alert *o, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, o->level, 2);
    add_bits(&b, o->previous, 2);
    add_bits(&b, o->worst, 2);
    add_bits(&b, o->is_published, 1);
    add_bits(&b, o->has_category, 1);
    kap_add_u64(out, b.v);
    add_sym(out, o->rule);
    add_sym(out, o->former_topic);
    const int64_t times[] = { o->open_ns, o->level_ns, o->ended_ns, o->marks.began_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        add_time(out, times[i]);
    for (size_t i = 0; i < KAP_COUNT(o->marks.reached_ns); i++)
        kap_add_u64(out, (uint64_t)o->marks.reached_ns[i]);
    kap_add_u64(out, o->nsources);
    for (size_t i = 0; i < o->nsources; i++)
        encode_source(o, &o->sources[i], out);
    kap_decisions_encode(o, out);
}

static bool is_consistent(const struct kap_active_alert *o)
{
    enum kap_level highest = KAP_LEVEL_OK;
    for (size_t i = 0; i < o->nsources; i++)
        highest = KAP_MAX(highest, o->sources[i].level);
    return highest == o->level && o->nsources <= KAP_SOURCES_MAX;
}

struct kap_active_alert *kap_active_alert_decode(struct kap_str cells)
{
    struct kap_reader r = { .in = cells };
    struct kap_active_alert *o = kap_active_alert_new();
    uint64_t v = kap_get_u64(&r, "levels");
    o->level = take_level(&v);
    o->previous = take_level(&v);
    o->worst = take_level(&v);
    o->is_published = take_bits(&v, 1);
    o->has_category = take_bits(&v, 1);
    o->rule = get_name(&r);
    o->former_topic = get_sym(&r);
    int64_t *const times[] = { &o->open_ns, &o->level_ns, &o->ended_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        *times[i] = (int64_t)kap_get_le64(&r, "number");
    o->marks.began_ns = get_wall_time(&r);
    for (size_t i = 0; i < KAP_COUNT(o->marks.reached_ns); i++)
        o->marks.reached_ns[i] = (int64_t)(kap_get_u64(&r, "time") & (UINT64_MAX >> 2));
    for (size_t left = kap_get_count(&r, "sources"); left > 0 && !r.bad; left--)
        decode_source(o, &r);
    kap_decisions_decode(o, &r);
    if (r.bad || r.in.n || !is_consistent(o))
        kap_active_alert_free(KAP_STEAL(o));
    return o;
}
