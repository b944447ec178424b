#include "alerts/state/active_alert.h"

#include "alerts/notify/destination.h"
#include "base/mem.h"
#include "base/small_alloc.h"

struct kap_active_alert *kap_active_alert_new(void)
{
    return kap_small_calloc(sizeof(struct kap_active_alert));
}

void kap_active_alert_free(struct kap_active_alert *o)
{
    if (!o)
        return;
    while (o->nsources)
        kap_alert_source_remove(o, &o->sources[o->nsources - 1]);
    kap_small_free(o->sources);
    kap_small_free(o->nflog);
    kap_small_free(o->escalations);
    kap_free(o->acknowledged);
    kap_small_free(o);
}

bool kap_active_alert_owes(const struct kap_active_alert *o)
{
    for (const struct kap_nflog_entry *r = o->nflog; r && r < o->nflog + o->nflog_count; r++) {
        const bool lacks_end = r->destination.options ? r->is_open : r->is_behind && r->level != KAP_LEVEL_OK;
        if ((r->result != KAP_RESULT_REFUSED && (lacks_end || r->is_unsure)) || (r->is_late && kap_nflog_is_pending(r)))
            return true;
    }
    return o->is_assumed && o->assumed != KAP_LEVEL_OK;
}

/* Nothing of an earlier occurrence counts, except what a destination still has to be sent. */
static void begin(struct kap_active_alert *o, int64_t mark_ns)
{
    for (size_t i = o->nflog_count; i-- > 0;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const bool is_pending = kap_nflog_is_pending(r);
        if (r->level != KAP_LEVEL_OK || r->is_open || r->is_unsure || (r->is_late && is_pending))
            continue;
        const unsigned unended = is_pending && r->destination.options ? kap_nflog_get_levels(r) : 0;
        if (unended && !kap_is_contact(kap_sym_str(r->handler)))
            *r = (struct kap_nflog_entry){ r->handler, r->destination, .doubtful = unended & 0xf };
        else
            kap_nflog_remove(o, r);
    }
    kap_free(KAP_STEAL(o->acknowledged));
    o->marks = (struct kap_alert_timestamps){ .began_ns = mark_ns };
    o->former_topic = NULL;
    o->worst = KAP_LEVEL_OK;
    o->ended_ns = 0;
}

void kap_active_alert_set_level(struct kap_active_alert *o, enum kap_level level, int64_t time_ns, int64_t wall_ns)
{
    const int64_t mark_ns = KAP_MAX(wall_ns, kap_alert_timestamps_latest(&o->marks) + 1);
    if (o->level == KAP_LEVEL_OK)
        begin(o, mark_ns);
    o->previous = o->level;
    o->level = level;
    o->worst = level > o->worst ? level : o->worst;
    o->level_ns = time_ns;
    o->marks.reached_ns[level] = mark_ns;
    for (size_t i = 0; i < o->nflog_count; i++)
        o->nflog[i].shown = KAP_RESULT_NONE;
    if (level != KAP_LEVEL_OK)
        return;
    o->ended_ns = KAP_MAX(time_ns, o->open_ns);
    kap_small_free(KAP_STEAL(o->escalations));
    o->nescalations = 0;
    if (o->nsources == 0) /* it stays in the list for an hour */
        kap_small_free(KAP_STEAL(o->sources));
}

void kap_active_alert_set_acknowledged(struct kap_active_alert *o, struct kap_str by, struct kap_str note,
                                       int64_t since_ns)
{
    struct kap_past_acknowledgement *a = kap_alloc(sizeof *a + by.n + note.n + 1);
    *a = (struct kap_past_acknowledgement){ kap_strn(a->text, by.n), kap_strn(a->text + by.n, note.n), since_ns };
    (void)kap_put_bytes(kap_put_bytes(a->text, by.p, by.n), note.p, note.n);
    kap_free(o->acknowledged);
    o->acknowledged = a;
}

/* Most rows have one element in each array. They outlast the events of a burst, so from malloc they would keep its pages in use. */
static void *with_room(void *v, size_t n, size_t size)
{
    if (v && (n == 0 || (n & (n - 1)) != 0))
        return v;
    void *larger = kap_small_alloc(KAP_MAX(2 * n, (size_t)1) * size);
    if (v)
        memcpy(larger, v, n * size);
    kap_small_free(v);
    return larger;
}

struct kap_alert_source *kap_alert_source_add(struct kap_active_alert *o)
{
    o->sources = with_room(o->sources, o->nsources, sizeof *o->sources);
    o->sources[o->nsources] = (struct kap_alert_source){ 0 };
    return &o->sources[o->nsources++];
}

void kap_alert_source_remove(struct kap_active_alert *o, struct kap_alert_source *s)
{
    kap_free(s->event);
    kap_free(s->inhibits);
    o->nsources--;
    memmove(s, s + 1, (size_t)(o->sources + o->nsources - s) * sizeof *s);
}

struct kap_nflog_entry *kap_nflog_add(struct kap_active_alert *o, const struct kap_sym *handler,
                                      struct kap_destination to)
{
    if (o->nflog_count == KAP_NFLOG_MAX)
        kap_nflog_remove(o, o->nflog);
    o->nflog = with_room(o->nflog, o->nflog_count, sizeof *o->nflog);
    o->nflog[o->nflog_count] = (struct kap_nflog_entry){ .handler = handler, .destination = to };
    return &o->nflog[o->nflog_count++];
}

void kap_nflog_remove(struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    o->nflog_count--;
    memmove(r, r + 1, (size_t)(o->nflog + o->nflog_count - r) * sizeof *r);
}

struct kap_nflog_entry *kap_nflog_find(const struct kap_active_alert *o, const struct kap_sym *handler,
                                       uint64_t address)
{
    for (size_t i = 0; i < o->nflog_count; i++)
        if (o->nflog[i].handler == handler && o->nflog[i].destination.address == address)
            return &o->nflog[i];
    return NULL;
}

struct kap_escalation *kap_escalation_add(struct kap_active_alert *o, const struct kap_sym *schedule)
{
    if (o->nescalations == KAP_ESCALATIONS_MAX)
        return NULL;
    o->escalations = with_room(o->escalations, o->nescalations, sizeof *o->escalations);
    o->escalations[o->nescalations] = (struct kap_escalation){ .schedule = schedule, .is_paused = true };
    return &o->escalations[o->nescalations++];
}

struct kap_escalation *kap_escalation_find(const struct kap_active_alert *o, struct kap_str schedule)
{
    for (size_t i = 0; i < o->nescalations; i++)
        if (kap_str_eq(kap_sym_str(o->escalations[i].schedule), schedule))
            return &o->escalations[i];
    return NULL;
}
