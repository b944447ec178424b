/* The commands that report what has become of a notification, or ask for the next one. */
#include "alerts/state/commands/commands.h"

#include "alerts/state/escalation/contacts.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/table/threads.h"

/* --- Advancing an escalation --- */

void kap_command_escalate(struct kap_str id, const struct kap_listed_escalation *from, struct kap_buf *out)
{
    kap_add_u64(out, ESCALATE);
    add_sym(out, from->topic);
    kap_add_str(out, id);
    add_sym(out, from->schedule);
    kap_add_u64(out, from->round);
    kap_add_u64(out, from->step);
}

void kap_command_execute_escalate(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_command_read_row(ts, r);
    const struct kap_str schedule = kap_get_bytes(r, "schedule");
    const uint64_t round = kap_get_u64(r, "round"), step = kap_get_u64(r, "step");
    struct kap_escalation *e = o && !r->bad ? kap_escalation_find(o, schedule) : NULL;
    if (!e || e->round != round || e->step != step || !kap_escalation_advance(ts, o, e, kap_clock_wall(ts->opts.clock)))
        return;
    kap_effects_add_change(ts, effects, o);
}

/* --- Calls that nobody has answered --- */

void kap_command_unanswered(struct kap_row_name row, struct kap_str handler, int64_t sent_ns, enum kap_miss miss,
                            struct kap_buf *out)
{
    kap_add_u64(out, miss == KAP_MISS_NO_KEY ? CALL_WITHOUT_KEY : UNANSWERED);
    kap_add_str(out, row.topic);
    kap_add_str(out, row.id);
    kap_add_str(out, handler);
    add_time(out, sent_ns);
    kap_add_u64(out, miss == KAP_MISS_UNDELIVERABLE);
}

void kap_command_execute_miss(struct kap_topics *ts, struct kap_reader *r, enum kap_miss miss,
                              struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_command_read_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const int64_t sent_ns = get_wall_time(r);
    if (kap_get_u64(r, "flags"))
        miss = KAP_MISS_UNDELIVERABLE;
    if (o && !r->bad && o->level != KAP_LEVEL_OK && kap_contacts_note_unanswered(ts, o, handler, sent_ns, miss))
        kap_effects_add_change(ts, effects, o);
}

/* --- Replayed dead letters --- */

/* Appends one alert of the replayed notification. A grouped message has several. */
static void add_replayed(void *out, const struct kap_notification_result *n)
{
    kap_add_str(out, n->row.topic);
    kap_add_str(out, n->row.id);
    kap_add_str(out, n->handler);
    kap_add_u64(out, n->tag);
    kap_add_u64(out, n->level);
}

void kap_command_replayed(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out)
{
    kap_add_u64(out, REPLAYED);
    kap_event_spread_result(ev, handler, KAP_RESULT_SENT, 0, add_replayed, out);
}

/* Records that the destination has accepted a notification that it had refused. If the row has another level by now,
 * the destination is then sent the present state. */
void kap_command_execute_replayed(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_command_read_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const uint64_t tag = kap_get_u64(r, "tag");
    const enum kap_level level = (enum kap_level)(kap_get_u64(r, "level") & 3);
    for (size_t i = 0; o && !r->bad && i < o->nflog_count; i++) {
        struct kap_nflog_entry *entry = &o->nflog[i];
        if (entry->result != KAP_RESULT_REFUSED || entry->tag != tag ||
            !kap_str_eq(kap_sym_str(entry->handler), handler))
            continue;
        const struct kap_notification_result n = {
            .tag = entry->tag, .level = level, .result = KAP_RESULT_SENT, .wall_ns = kap_clock_wall(ts->opts.clock)
        };
        (void)kap_nflog_note_listed_result(entry, &n, o->level);
        kap_nflog_note_result(entry, &n);
        kap_effects_add_change(ts, effects, o);
        kap_row_set_timer(ts, o, 0);
    }
}

/* --- Threads in chats --- */

static void add_threaded_alert(void *out, const struct kap_notification_result *n)
{
    kap_add_str(out, n->row.topic);
    kap_add_str(out, n->row.id);
    kap_add_u64(out, n->group);
}

void kap_command_set_thread(const struct kap_event *ev, struct kap_str handler, uint64_t thread, struct kap_buf *out)
{
    kap_add_u64(out, SET_THREAD);
    kap_add_str(out, handler);
    kap_add_u64(out, thread);
    kap_event_spread_result(ev, handler, KAP_RESULT_SENT, 0, add_threaded_alert, out);
}

void kap_command_execute_set_thread(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const uint64_t thread = kap_get_u64(r, "thread");
    while (r->in.n && !r->bad) {
        struct kap_active_alert *o = kap_command_read_row(ts, r);
        const uint64_t group = kap_get_u64(r, "group");
        if (o && !r->bad && kap_thread_set(o, handler, group, thread))
            kap_effects_add_change(ts, effects, o);
    }
}

/* --- Attempts with an unknown outcome --- */

struct failed_attempt {
    const struct kap_event *ev;
    unsigned levels;
    struct kap_buf *out;
};

static void add_possible_arrival(void *attempt, const struct kap_notification_result *n)
{
    const struct failed_attempt *a = attempt;
    const unsigned own = 1U << a->ev->level;
    kap_add_str(a->out, n->row.topic);
    kap_add_str(a->out, n->row.id);
    kap_add_str(a->out, n->handler);
    kap_add_u64(a->out, (a->levels & ~own) | (a->levels & own ? 1U << n->level : 0));
}

void kap_command_may_have_arrived(const struct kap_event *ev, struct kap_str handler, unsigned levels,
                                  struct kap_buf *out)
{
    kap_add_u64(out, MAY_HAVE_ARRIVED);
    kap_event_spread_result(ev, handler, KAP_RESULT_RETRYING, 0, add_possible_arrival,
                            &(struct failed_attempt){ ev, levels, out });
}

void kap_command_execute_may_have_arrived(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_command_read_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const unsigned levels = (unsigned)kap_get_u64(r, "levels");
    struct kap_nflog_entry *entry = o && !r->bad ? kap_nflog_find_latest(o, handler) : NULL;
    if (!entry || (levels & ~kap_nflog_get_known_levels(entry)) == 0)
        return;
    kap_nflog_note_possible_levels(entry, levels);
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, 0);
}

/* --- Notifications of a former leader --- */

static void add_arrived_late(void *out, const struct kap_notification_result *n)
{
    kap_add_str(out, n->row.topic);
    kap_add_str(out, n->row.id);
    kap_add_str(out, n->handler);
    kap_add_u64(out, n->level);
}

void kap_command_arrived_late(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out)
{
    kap_add_u64(out, ARRIVED_LATE);
    kap_event_spread_result(ev, handler, KAP_RESULT_SENT, 0, add_arrived_late, out);
}

/* Records that a former leader's notification has arrived. It may have arrived after one with another level, so the
 * destination is sent the present state again. That is not needed if a notification is pending, as this will arrive
 * later in any case. */
void kap_command_execute_arrived_late(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = kap_command_read_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const enum kap_level level = (enum kap_level)(kap_get_u64(r, "level") & 3);
    for (size_t i = 0; o && !r->bad && i < o->nflog_count; i++) {
        struct kap_nflog_entry *entry = &o->nflog[i];
        if (kap_nflog_get_expected_level(entry) == level || !kap_str_eq(kap_sym_str(entry->handler), handler))
            continue;
        kap_nflog_note_possible_levels(entry, 1U << level);
        kap_effects_add_change(ts, effects, o);
        if (!kap_nflog_is_pending(entry))
            kap_row_set_timer(ts, o, 0);
    }
}
