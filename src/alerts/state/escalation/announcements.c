/* Implements announcements.h. The notification log records whose acknowledgement a destination was told, so a new
 * leader does not repeat it, and a person who takes the alert over is announced again. */
#include "alerts/state/escalation/announcements.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/announcement_event.h"
#include "alerts/state/escalation/handovers.h"

/* Calls `fn` with the row's acknowledgement, or else with its handover. Returns false if it has neither. */
static bool find_response(const struct kap_reconcile *v, const struct kap_active_alert *o, kap_silence_alert_fn fn,
                          void *ctx)
{
    return kap_due_find_acknowledgement(v->ts, o, v->now_ns, fn, ctx) ||
           kap_handover_find(v->ts, o, v->now_ns, fn, ctx);
}

/* A handover has another hash than its person's acknowledgement, so that the latter is announced too. */
static void hash_author(void *ret, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    *(uint16_t *)ret = (uint16_t)((kap_str_hash(s->author) + (a->handed_by.n > 0)) % UINT16_MAX + 1);
}

/* Returns a hash of the person who has acknowledged the open row or was handed it, or 0 if there is none. */
static uint16_t find_author(const struct kap_reconcile *v, const struct kap_active_alert *o)
{
    uint16_t author = 0;
    if (o->level != KAP_LEVEL_OK)
        (void)find_response(v, o, hash_author, &author);
    return author;
}

/* A copy of an acknowledgement, with the IDs of all its alerts. */
struct acknowledgement {
    struct kap_arena *arena;
    struct kap_announcement announcement;
    struct kap_strings ids;
};

static void copy_acknowledgement(void *ret, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct acknowledgement *ack = ret;
    ack->announcement.by = kap_arena_str(ack->arena, s->author);
    ack->announcement.note = kap_arena_str(ack->arena, s->comment);
    ack->announcement.is_handover = a->notifies;
    ack->ids = (struct kap_strings){ KAP_ARENA_ARRAY(ack->arena, struct kap_str, s->nalerts + 1), s->nalerts };
    for (size_t i = 0; i < s->nalerts; i++)
        ack->ids.v[i] = kap_arena_str(ack->arena, s->alerts[i].event);
}

/* Marks the other alerts that went to the same channel and thread as announced with `r`, and returns their number. */
static size_t include_others(struct kap_reconcile *v, const struct kap_nflog_entry *r, struct kap_strings ids)
{
    size_t n = 0;
    for (size_t i = 0; i < ids.n; i++) {
        struct kap_active_alert *o = kap_row_find(v->ts, kap_row_get_name(v->alert).topic, ids.v[i]);
        struct kap_nflog_entry *other = o ? kap_nflog_find(o, r->handler, r->destination.address) : NULL;
        if (!other || !kap_nflog_is_open(other) || other->thread != r->thread ||
            other->announced_by == r->announced_by || find_author(v, o) != r->announced_by)
            continue;
        other->announced_by = r->announced_by;
        kap_effects_add_change(v->ts, v->effects, o);
        n++;
    }
    return n;
}

static void send_announcement(struct kap_reconcile *v, const struct kap_handler *h, struct kap_nflog_entry *r,
                              uint16_t author)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct acknowledgement ack = { .arena = arena };
    if (!find_response(v, v->alert, copy_acknowledgement, &ack))
        return;
    r->announced_by = author;
    struct kap_event *alert = kap_reconcile_get_representative(v);
    /* With templates in its options, a handler may have sent each alert to another channel. */
    if (!h->has_option_templates || kap_handler_has_groups(h))
        ack.announcement.nmore = include_others(v, r, ack.ids);
    struct kap_event *ev = kap_announcement_make_event(alert, &ack.announcement);
    ev->level = ev->previous = ev->level_before = r->confirmed_level;
    kap_effects_add_notification(v->effects, ev, kap_sym_str(r->handler), NULL);
}

static void reconcile_entry(struct kap_reconcile *v, struct kap_nflog_entry *r, uint16_t author)
{
    const struct kap_str id = kap_sym_str(r->handler);
    const bool is_contact = kap_is_contact(id);
    struct kap_handler *h = is_contact ? kap_topics_find_contact(v->ts, id)
                                       : kap_topic_find_handler(v->alert->topic, r->handler);
    const bool is_wanted = h && h->rules.announces_acknowledgements && !h->disabled &&
                           (kap_handler_has_groups(h) || kap_due_has_destination(v, h, r)) && kap_due_check_hours(v, h);
    if (is_wanted && !kap_nflog_is_pending(r) && r->confirmed_level != KAP_LEVEL_OK) /* The notice would replace it. */
        send_announcement(v, h, r, author);
    if (is_contact)
        kap_handler_unref(h);
}

void kap_announcements_reconcile(struct kap_reconcile *v)
{
    const uint16_t author = find_author(v, v->alert);
    for (size_t i = 0; i < v->alert->nflog_count; i++) {
        struct kap_nflog_entry *r = &v->alert->nflog[i];
        if (!author)
            r->announced_by = 0;
        else if (kap_nflog_is_open(r) && r->announced_by != author)
            reconcile_entry(v, r, author);
    }
}
