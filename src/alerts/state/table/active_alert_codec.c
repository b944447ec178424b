/* Encodes and decodes an active alert (active_alert.h) for the replicated log, the disk and joining members. The order
 * of the fields is that of the functions below, and levels and flags are packed together into numbers. The format has
 * no version of its own, but uses that of the packed row (packed_row.c). */
#include "alerts/state/table/active_alert.h"

#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"

/* Packs small values into one number, the first value in the lowest bits. */
struct bits {
    uint64_t v;
    /* Number of bits that are used. */
    unsigned at;
};

static void add_bits(struct bits *b, unsigned v, unsigned n)
{
    b->v |= (uint64_t)v << b->at;
    b->at += n;
}

/* Removes the lowest `n` bits from `*v`, and returns them. */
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

/* Takes the result of a delivery from `*v`. An unknown value becomes KAP_RESULT_NONE. */
static enum kap_send_result take_result(uint64_t *v)
{
    const unsigned result = take_bits(v, 3);
    return result <= KAP_RESULT_REFUSED ? (enum kap_send_result)result : KAP_RESULT_NONE;
}

/* Reads an interned name. Unlike get_sym(), it never returns NULL. */
static const struct kap_sym *get_name(struct kap_reader *r)
{
    const struct kap_sym *name = get_sym(r);
    return name ? name : kap_sym_empty;
}

/* --- The fields that the leader decides --- */

/* Positions in the upper half of the flags of an entry. */
enum { ANNOUNCED_SHIFT = 32, HAS_THREAD_SHIFT = 48, RESULT_DELAY_SHIFT = 49 };

/* The lower 27 bits have the meaning of release 0.7.0, whose members read them during a rolling upgrade. */
static void encode_nflog_entry(const struct kap_active_alert *alert, const struct kap_nflog_entry *entry,
                               struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, kap_nflog_get_handled_level(entry), 2);
    add_bits(&b, entry->confirmed_level, 2);
    add_bits(&b, entry->result, 3);
    add_bits(&b, entry->listed_result, 3);
    add_bits(&b, kap_nflog_is_open(entry), 1);
    add_bits(&b, kap_nflog_get_handled_level(entry) != alert->level || (!entry->is_skipped && !entry->queued_ns), 1);
    add_bits(&b, kap_nflog_is_uncertain(entry), 1);
    add_bits(&b, entry->cause != KAP_CAUSE_NEW_EVENT, 1);
    add_bits(&b, entry->cause == KAP_CAUSE_FORMER_DESTINATION, 1);
    add_bits(&b, entry->possible_levels, 4);
    add_bits(&b, entry->incident == KAP_INCIDENT_ACKNOWLEDGED, 1);
    add_bits(&b, entry->incident != KAP_INCIDENT_PAGING, 1);
    add_bits(&b, entry->is_unanswered, 1);
    add_bits(&b, entry->nunanswered, 3);
    add_bits(&b, entry->miss, 2);
    add_bits(&b, 1, 1); /* The following bits are valid. */
    add_bits(&b, entry->requested_level, 2);
    add_bits(&b, entry->is_skipped, 1);
    add_bits(&b, entry->is_due_again, 1);
    add_sym(out, entry->handler);
    kap_add_le64(out, entry->destination.address);
    add_sym(out, entry->destination.options);
    kap_add_u64(out, b.v | (uint64_t)entry->announced_by << ANNOUNCED_SHIFT |
                         (uint64_t)(entry->thread != 0) << HAS_THREAD_SHIFT |
                         (uint64_t)entry->result_delay << RESULT_DELAY_SHIFT);
    if (entry->thread)
        kap_add_u64(out, entry->thread);
    add_time(out, entry->queued_ns);
    kap_add_le64(out, (uint64_t)entry->tag << 32 | entry->handler_version);
    if (entry->listed_result)
        add_time(out, entry->listed_result_ns);
}

/* Completes an entry of an earlier release. That has recorded a level as soon as it was queued or skipped, which is in
 * `skipped_level` here, and has marked the entries that were behind. */
static struct kap_nflog_entry convert_nflog_entry(struct kap_nflog_entry old, enum kap_level row_level, bool is_open,
                                                  bool is_behind)
{
    const enum kap_level level = old.skipped_level;
    const bool is_pending = kap_nflog_is_pending(&old), is_refused = old.result == KAP_RESULT_REFUSED;
    old.requested_level = is_refused ? row_level : level;
    if (!is_pending && level != KAP_LEVEL_OK && is_open != (old.confirmed_level != KAP_LEVEL_OK))
        old.confirmed_level = is_open ? level : KAP_LEVEL_OK;
    old.is_skipped = !is_pending && !is_refused && !old.is_due_again &&
                     (kap_nflog_get_known_levels(&old) != 1U << level || (!old.queued_ns && !is_behind));
    return old;
}

static void decode_nflog_entry(struct kap_active_alert *alert, struct kap_reader *r)
{
    const struct kap_sym *handler = get_name(r);
    const uint64_t address = kap_get_le64(r, "number");
    struct kap_nflog_entry stored = { .handler = handler, .destination = { address, get_sym(r) } };
    uint64_t v = kap_get_u64(r, "receipt");
    stored.announced_by = (uint16_t)(v >> ANNOUNCED_SHIFT);
    stored.result_delay = (uint16_t)(v >> RESULT_DELAY_SHIFT);
    stored.thread = v >> HAS_THREAD_SHIFT & 1 ? kap_get_u64(r, "thread") : 0;
    stored.skipped_level = take_level(&v);
    stored.confirmed_level = take_level(&v);
    stored.result = take_result(&v);
    stored.listed_result = take_result(&v);
    const bool is_open = take_bits(&v, 1), is_behind = take_bits(&v, 1);
    stored.is_due_again = take_bits(&v, 1);
    const unsigned cause = take_bits(&v, 2);
    stored.cause = cause & 2 ? KAP_CAUSE_FORMER_DESTINATION : cause ? KAP_CAUSE_RECONCILE : KAP_CAUSE_NEW_EVENT;
    stored.possible_levels = take_bits(&v, 4) & 0xf;
    const unsigned incident = take_bits(&v, 2);
    stored.incident = incident & 1 ? KAP_INCIDENT_ACKNOWLEDGED : incident ? KAP_INCIDENT_STALE : KAP_INCIDENT_PAGING;
    stored.is_unanswered = take_bits(&v, 1);
    stored.nunanswered = take_bits(&v, 3) & 7;
    const unsigned miss = take_bits(&v, 2);
    stored.miss = (enum kap_miss)KAP_MIN(miss, (unsigned)KAP_MISS_NO_KEY);
    stored.queued_ns = get_wall_time(r);
    const uint64_t hashes = kap_get_le64(r, "number");
    stored.tag = (uint32_t)(hashes >> 32);
    stored.handler_version = (uint32_t)hashes;
    stored.listed_result_ns = stored.listed_result ? get_wall_time(r) : 0;
    if (take_bits(&v, 1)) {
        stored.requested_level = take_level(&v);
        stored.is_skipped = take_bits(&v, 1);
        stored.is_due_again = take_bits(&v, 1);
    } else {
        stored = convert_nflog_entry(stored, alert->level, is_open, is_behind);
    }
    kap_nflog_copy(kap_nflog_add(alert, handler, stored.destination), &stored);
}

static void encode_escalation(const struct kap_escalation *e, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, e->step, 4);
    add_bits(&b, e->level, 2);
    add_bits(&b, e->is_paused, 1);
    add_bits(&b, e->reached_nobody, 1);
    add_bits(&b, e->help_step, 4);
    add_bits(&b, e->is_only_acknowledged, 1);
    add_bits(&b, e->is_complete, 1);
    add_bits(&b, e->has_returned, 1);
    add_bits(&b, e->is_exhausted, 1);
    add_sym(out, e->schedule);
    kap_add_u64(out, b.v);
    kap_add_u64(out, e->round);
    unsigned on_call_steps = 0;
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++)
        on_call_steps |= (e->people_hashes[i] != 0) << i;
    kap_add_u64(out, e->shifted_steps);
    kap_add_u64(out, on_call_steps);
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++)
        if (e->people_hashes[i])
            kap_add_u64(out, e->people_hashes[i]);
    const int64_t times[] = { e->round_ns, e->shift_ns, e->acknowledged_ns, e->ack_created_ns, e->ack_copied_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        add_time(out, times[i]);
    for (size_t i = 1; i <= e->step; i++)
        kap_add_u64(out, e->steps_ms[i]);
}

static void decode_escalation(struct kap_active_alert *alert, struct kap_reader *r)
{
    _Static_assert(KAP_SCHEDULE_STEPS == 1 << 4, "a step has four bits");
    struct kap_escalation *e = kap_escalation_add(alert, get_name(r));
    if (!e) {
        kap_reader_fail(r, "escalations");
        return;
    }
    uint64_t v = kap_get_u64(r, "escalation");
    e->step = (uint8_t)take_bits(&v, 4);
    e->level = take_level(&v);
    e->is_paused = take_bits(&v, 1);
    e->reached_nobody = take_bits(&v, 1);
    e->help_step = (uint8_t)take_bits(&v, 4);
    e->is_only_acknowledged = take_bits(&v, 1);
    e->is_complete = take_bits(&v, 1);
    e->has_returned = take_bits(&v, 1);
    e->is_exhausted = take_bits(&v, 1);
    e->round = (uint32_t)kap_get_u64(r, "round");
    e->shifted_steps = (uint16_t)kap_get_u64(r, "shifts");
    const uint64_t on_call_steps = kap_get_u64(r, "shifts");
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++)
        e->people_hashes[i] = on_call_steps >> i & 1 ? (uint16_t)kap_get_u64(r, "people") : 0;
    int64_t *const times[] = { &e->round_ns, &e->shift_ns, &e->acknowledged_ns, &e->ack_created_ns, &e->ack_copied_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        *times[i] = get_wall_time(r);
    for (size_t i = 1; i <= e->step; i++)
        e->steps_ms[i] = (uint32_t)kap_get_u64(r, "step");
}

void kap_decisions_encode(const struct kap_active_alert *alert, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, alert->is_nflog_assumed, 1);
    add_bits(&b, alert->assumed_level, 2);
    add_bits(&b, alert->past_ack != NULL, 1);
    add_bits(&b, alert->storm_key != 0, 1);
    kap_add_u64(out, b.v);
    if (alert->past_ack) {
        kap_add_str(out, alert->past_ack->by);
        kap_add_str(out, alert->past_ack->note);
        add_time(out, alert->past_ack->since_ns);
    }
    if (alert->storm_key)
        kap_add_u64(out, alert->storm_key);
    kap_add_u64(out, alert->nflog_count);
    for (size_t i = 0; i < alert->nflog_count; i++)
        encode_nflog_entry(alert, &alert->nflog[i], out);
    kap_add_u64(out, alert->nescalations);
    for (size_t i = 0; i < alert->nescalations; i++)
        encode_escalation(&alert->escalations[i], out);
}

void kap_decisions_decode(struct kap_active_alert *alert, struct kap_reader *r)
{
    uint64_t v = kap_get_u64(r, "flags");
    alert->is_nflog_assumed = take_bits(&v, 1);
    alert->assumed_level = take_level(&v);
    kap_free(KAP_STEAL(alert->past_ack));
    if (take_bits(&v, 1)) {
        const struct kap_str by = kap_get_bytes(r, "author"), note = kap_get_bytes(r, "note");
        kap_active_alert_set_past_ack(alert, by, note, get_wall_time(r));
    }
    alert->storm_key = take_bits(&v, 1) ? (uint32_t)kap_get_u64(r, "storm") : 0;
    alert->nflog_count = alert->nescalations = 0;
    for (size_t left = kap_get_count(r, "receipts"); left > 0 && !r->bad; left--)
        decode_nflog_entry(alert, r);
    for (size_t left = kap_get_count(r, "escalations"); left > 0 && !r->bad; left--)
        decode_escalation(alert, r);
}

/* --- The whole active alert --- */

/* Encodes one source. Most sources have the rule of their row, which is then left out. */
static void encode_source(const struct kap_active_alert *alert, const struct kap_alert_source *s, struct kap_buf *out)
{
    add_sym(out, s->rule == alert->rule ? NULL : s->rule);
    const uint64_t status = s->status || s->expires_ns ? (unsigned)s->status | (uint64_t)s->status_s << 2 : 0;
    kap_add_u64(out, (unsigned)s->level | (unsigned)s->has_latest_event << 2 | status << 3);
    kap_add_le64(out, s->key);
    add_time(out, s->time_ns);
    kap_add_u64(out, (uint64_t)s->expires_ns);
    kap_add_str(out, kap_strn(s->event, s->event_bytes));
    kap_add_u64(out, s->ninhibits);
    for (size_t i = 0; i < s->ninhibits; i++)
        kap_add_le64(out, s->inhibit_hashes[i]);
}

static void decode_source(struct kap_active_alert *alert, struct kap_reader *r)
{
    struct kap_alert_source *s = kap_alert_source_add(alert);
    const struct kap_sym *rule = get_sym(r);
    uint64_t v = kap_get_u64(r, "source");
    s->rule = rule ? rule : alert->rule;
    s->level = take_level(&v);
    s->has_latest_event = take_bits(&v, 1);
    s->status = (enum kap_source_status)take_bits(&v, 2);
    s->status_s = (uint32_t)v;
    s->key = kap_get_le64(r, "number");
    s->time_ns = (int64_t)kap_get_le64(r, "number");
    s->expires_ns = (int64_t)(kap_get_u64(r, "expiry") & INT64_MAX);
    const struct kap_str event = kap_get_bytes(r, "event");
    s->event = event.n ? memcpy(kap_alloc(event.n), event.p, event.n) : NULL;
    s->event_bytes = (uint32_t)event.n;
    s->ninhibits = (uint32_t)kap_get_count(r, "inhibitors");
    s->inhibit_hashes = s->ninhibits ? KAP_ARRAY(uint64_t, s->ninhibits) : NULL;
    for (size_t i = 0; i < s->ninhibits; i++)
        s->inhibit_hashes[i] = kap_get_le64(r, "number");
}

void kap_active_alert_encode(const struct kap_active_alert *alert, struct kap_buf *out)
{
    struct bits b = { 0 };
    add_bits(&b, alert->level, 2);
    add_bits(&b, alert->previous, 2);
    add_bits(&b, alert->worst, 2);
    add_bits(&b, alert->is_published, 1);
    add_bits(&b, alert->has_category, 1);
    kap_add_u64(out, b.v);
    add_sym(out, alert->rule);
    add_sym(out, alert->former_topic);
    const int64_t times[] = { alert->open_ns, alert->level_ns, alert->ended_ns, alert->timestamps.began_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        add_time(out, times[i]);
    for (size_t i = 0; i < KAP_COUNT(alert->timestamps.reached_ns); i++)
        kap_add_u64(out, (uint64_t)alert->timestamps.reached_ns[i]);
    kap_add_u64(out, alert->nsources);
    for (size_t i = 0; i < alert->nsources; i++)
        encode_source(alert, &alert->sources[i], out);
    kap_decisions_encode(alert, out);
}

/* Returns whether a decoded alert has the highest level of its sources, and not too many of them. */
static bool is_consistent(const struct kap_active_alert *alert)
{
    enum kap_level highest = KAP_LEVEL_OK;
    for (size_t i = 0; i < alert->nsources; i++)
        highest = KAP_MAX(highest, alert->sources[i].level);
    return highest == alert->level && alert->nsources <= KAP_SOURCES_MAX;
}

struct kap_active_alert *kap_active_alert_decode(struct kap_str encoded)
{
    struct kap_reader r = { .in = encoded };
    struct kap_active_alert *alert = kap_active_alert_new();
    uint64_t v = kap_get_u64(&r, "levels");
    alert->level = take_level(&v);
    alert->previous = take_level(&v);
    alert->worst = take_level(&v);
    alert->is_published = take_bits(&v, 1);
    alert->has_category = take_bits(&v, 1);
    alert->rule = get_name(&r);
    alert->former_topic = get_sym(&r);
    int64_t *const times[] = { &alert->open_ns, &alert->level_ns, &alert->ended_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        *times[i] = (int64_t)kap_get_le64(&r, "number");
    alert->timestamps.began_ns = get_wall_time(&r);
    for (size_t i = 0; i < KAP_COUNT(alert->timestamps.reached_ns); i++)
        alert->timestamps.reached_ns[i] = (int64_t)(kap_get_u64(&r, "time") & (UINT64_MAX >> 2));
    for (size_t left = kap_get_count(&r, "sources"); left > 0 && !r.bad; left--)
        decode_source(alert, &r);
    kap_decisions_decode(alert, &r);
    if (r.bad || r.in.n || !is_consistent(alert))
        kap_active_alert_free(KAP_STEAL(alert));
    return alert;
}
