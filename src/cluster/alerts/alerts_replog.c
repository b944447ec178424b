/* The callbacks of the replicated log (struct kap_replog_io in protocol/replicated_log/replog.h). That log is a state
 * machine without I/O, which treats events and states as opaque. These functions connect it to the alert table, the
 * dispatcher that sends notifications, and the outbox that keeps undelivered events on disk. They
 * run on the control loop. The exported functions (internal/replication.h) open the log, load it from the outbox, and
 * pass it events and the outcomes of deliveries.
 *
 * The log has an event in two forms: decoded, as a struct kap_event, and encoded, as bytes. What the log calls the
 * state of an event ID is a row of the alert table. A run of a task lasts from its enabling or a change to the next
 * change. The lease is the time until which the leader may send. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/lifecycle/statements.h"
#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "cluster/alerts/stored_rows.h"

/* --- Events and rows --- */

struct kap_replog_event alerts_replog_make_event(struct kap_event *ev)
{
    _Static_assert((int)KAP_EVENT_FORCED_END_BIT == (int)KAP_REPLOG_FORCED_END_BIT, "both mark an end in the same way");
    if (!ev->source[0])
        kap_event_hash_source(ev, ev->source);
    const bool derived = ev->publish_count > 0 || ev->task.n == 0;
    /* A published event has the `sequence` of the event from which it was made, so that is equal on all members too. */
    const bool is_of_entry = ev->is_of_entry || (ev->publish_count > 0 && ev->task.n > 0);
    /* A message that combines several alerts must not become a row, even when it is read from the disk. */
    const bool is_group = kap_event_is_group(ev);
    return (struct kap_replog_event){ .source = { ev->source[0], ev->source[1] },
                                      .topic = ev->topic,
                                      .id = ev->id,
                                      .time_ns = ev->time_ns,
                                      .batch_ns = ev->batch_ns,
                                      .after_ns = ev->after_ns,
                                      .raised_ns = (int64_t)ev->sequence,
                                      .is_of_entry = is_of_entry,
                                      .replica = derived ? 0 : ev->replica,
                                      .is_single = (ev->is_replayed && !derived) || ev->is_of_leader,
                                      .level = (int32_t)ev->level,
                                      .previous = (int32_t)ev->previous,
                                      .reports_changes = ev->reports_all_changes && ev->recoverable && !derived,
                                      .is_derived = derived,
                                      .is_repetition = is_group,
                                      .stays_due = is_group,
                                      .note = ev->rule ? kap_sym_str(ev->rule) : KAP_STR(""),
                                      .decoded = ev };
}

void alerts_replog_submit(struct kap_alerts *a, struct kap_event *ev)
{
    /* The state may end while the tasks of the former cluster still process their backlog. */
    if (alerts_is_removed(a) || (a->cluster && kap_cluster_is_disabling_tasks(a->cluster)))
        return;
    const struct kap_replog_event e = alerts_replog_make_event(kap_event_ref(ev));
    struct kap_error err;
    if (kap_replog_submit(a->replog, &e, &err) == KAP_OK)
        return;
    kap_log_often(KAP_LOG_ERROR, "alert", "an event was lost: too many are pending", kap_kv_n("topic", ev->topic),
                  kap_kv_n("id", ev->id), kap_kv_s("err", err.msg));
    kap_problem_raise(KAP_PROBLEM_ALERTS_REFUSED, KAP_STR("tasks"),
                      "events of tasks are dropped, because %s: repair the handler that kapacitor delivery list shows",
                      err.msg);
}

/* Copies the key that the log has assigned into the decoded event, and returns that event. */
static struct kap_event *copy_key(struct kap_event *ev, const struct kap_replog_event *e)
{
    ev->key[0] = e->key.hi;
    ev->key[1] = e->key.lo;
    ev->nth = e->nth;
    return ev;
}

static void encode_event(void *ctx, const struct kap_replog_event *e, struct kap_buf *ret)
{
    kap_event_encode(copy_key(e->decoded, e), ret);
}

/* Decodes an event. Returns a new reference, or NULL if the bytes are damaged. */
static void *decode_event(void *ctx, const struct kap_replog_event *e)
{
    struct kap_event *ev = NULL;
    struct kap_error err;
    if (kap_event_decode(e->encoded, &ev, &err) == KAP_OK)
        return copy_key(ev, e);
    kap_log(KAP_LOG_ERROR, "alert", "an event could not be read", kap_kv_n("topic", e->topic), kap_kv_n("id", e->id),
            kap_kv_s("err", err.msg));
    return NULL;
}

/* Decodes an event from the log of another member, and loads the handlers that delivering it needs. */
static void *decode_to_deliver(void *ctx, const struct kap_replog_event *e)
{
    struct kap_event *ev = decode_event(ctx, e);
    if (ev)
        alerts_ensure_script_handlers(ctx, ev);
    return ev;
}

struct kap_event *alerts_load_latest_event(const struct kap_alerts *a, struct kap_str topic, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_event *ev = NULL;
    struct kap_error err;
    if (!kap_topics_get_encoded_event(a->topics, topic, id, &state) ||
        kap_event_decode(kap_buf_str(&state), &ev, &err) != KAP_OK)
        return NULL;
    ev->topic = kap_arena_str(ev->arena, topic); /* The row may have been copied from another topic. */
    ev->id = kap_arena_str(ev->arena, id);
    return ev;
}

static struct kap_replog_event get_latest_event(void *ctx, struct kap_str topic, struct kap_str id)
{
    struct kap_event *ev = alerts_load_latest_event(ctx, topic, id);
    return (struct kap_replog_event){ .decoded = ev, .level = ev ? (int32_t)ev->level : 0 };
}

/* Compares two runs of a task, which are start times as decimal text. */
static bool is_earlier_run(struct kap_str run, struct kap_str other)
{
    int64_t run_ns, other_ns;
    return kap_str_to_i64(run, &run_ns) && kap_str_to_i64(other, &other_ns) && run_ns < other_ns;
}

/* Returns true if another run of the same task and group has raised the latest event of the ID, and is past this event.
 * Within one log that has to be a later run. For an event from the other side of a partition, any other run with a
 * later data time counts, and so does a later statement about a posted alert. */
static bool is_superseded(void *ctx, const struct kap_replog_event *e, bool is_of_other_log)
{
    const struct kap_alerts *a = ctx;
    struct kap_event *last = alerts_load_latest_event(a, e->topic, e->id);
    const bool is_earlier = last && last->time_ns >= e->time_ns;
    struct kap_event *ev = is_earlier || is_of_other_log ? decode_event(ctx, e) : NULL;
    bool is_past = ev && is_earlier && kap_str_eq(ev->task, last->task) && kap_str_eq(ev->group, last->group) &&
                   (is_of_other_log ? last->time_ns > e->time_ns && !kap_str_eq(ev->run, last->run)
                                    : is_earlier_run(ev->run, last->run));
    is_past |= ev && is_of_other_log && kap_statements_supersede(a->topics, ev);
    kap_event_unref(ev);
    kap_event_unref(last);
    return is_past;
}

/* Returns true if the event is a conclusion from silence, and the other side of a partition has received what this side
 * has missed. */
static bool is_refuted(void *ctx, const struct kap_replog_event *e)
{
    struct kap_event *ev = e->decoded ? kap_event_ref(e->decoded) : decode_event(ctx, e);
    const bool is_false = ev && kap_statements_refute(((const struct kap_alerts *)ctx)->topics, ev);
    kap_event_unref(ev);
    return is_false;
}

/* Returns true if the winner of a partition raises this event itself, so that the losing side may withdraw it. The
 * winner is the side whose log continues; the losing side joins it, and resubmits the points that only it has received.
 *
 * The winner has the runs of tasks that began before the partition, and gets the resubmitted points. Its `stats` nodes,
 * and so `deadman`, need no such points, and its `aggregate` handlers collect its own events. Posted alerts come from
 * other programs or from the server itself instead of a task. A member posts those about its own problems again while
 * they last, and the winner draws its own conclusions from the posts and pings of both sides. Other posted alerts, and
 * other OK events that the table has made, would be lost. */
static bool is_raised_by_winner(void *ctx, const struct kap_replog_event *e,
                                const struct kap_replog_partition_start *partition_start)
{
    struct kap_event *ev = e->decoded ? kap_event_ref(e->decoded) : decode_event(ctx, e);
    int64_t run_ns;
    bool is_raised = ev && !ev->is_replayed;
    if (is_raised && kap_event_is_posted(ev))
        is_raised = kap_str_is(ev->topic, KAP_TASK_ALERTS_TOPIC) || kap_event_is_conclusion(ev);
    else if (is_raised && ev->task.n)
        is_raised = ev->sequence && kap_str_to_i64(ev->run, &run_ns) && run_ns < partition_start->wall_ns &&
                    ((int64_t)ev->sequence > partition_start->resubmitted_after || kap_str_is(ev->name, "stats"));
    kap_event_unref(ev);
    return is_raised;
}

/* Returns true if the handler also succeeds on a machine without a network. */
static bool is_local_handler(void *ctx, struct kap_str topic, struct kap_str handler)
{
    struct kap_handler *h = kap_topics_find_handler(((const struct kap_alerts *)ctx)->topics, topic, handler);
    const bool works_offline = h && (strcmp(h->type->kind, "log") == 0 || strcmp(h->type->kind, "exec") == 0);
    kap_handler_unref(h);
    return works_offline;
}

static bool is_alert_open(void *ctx, struct kap_str topic, struct kap_str id)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_get_row_level(a->topics, (struct kap_row_name){ topic, id }) != KAP_LEVEL_OK;
}

static bool is_alert_held_back(void *ctx, struct kap_str topic, struct kap_str id)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_is_level_held_back(a->topics, (struct kap_row_name){ topic, id });
}

static bool may_have_arrived(void *ctx, struct kap_str topic, struct kap_str id)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_may_be_open_at_handler(a->topics, (struct kap_row_name){ topic, id }, KAP_STR(""));
}

static bool get_row(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_pack_row(a->topics, (struct kap_row_name){ topic, id }, ret);
}

/* Replaces a row, or deletes it if `encoded` is empty. */
static void set_row(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str encoded)
{
    const struct kap_alerts *a = ctx;
    kap_topics_load_row(a->topics, (struct kap_row_name){ topic, id }, encoded, !a->is_loaded);
    if (encoded.n == 0 && a->db)
        kap_alert_db_drop_state(a->db, topic, id);
}

/* Merges the row of a joining member into the leader's. Returns false if the row was ignored, as when both are
 * equal. */
static bool merge_row(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str encoded,
                      struct kap_replog_merge how)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_merge_row(
        a->topics, (struct kap_row_name){ topic, id }, encoded,
        (struct kap_row_merge){ how.is_newer, how.both_changed, how.has_member_sent, how.has_leader_sent });
}

static int compare_rows(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str encoded)
{
    const struct kap_alerts *a = ctx;
    return kap_statements_compare_rows(a->topics, (struct kap_row_name){ topic, id }, encoded);
}

/* Makes an event the row of its ID, without notifying any handler. */
static void set_row_from_event(void *ctx, const struct kap_replog_event *e)
{
    const struct kap_alerts *a = ctx;
    struct kap_event *ev = decode_event(ctx, e);
    if (!ev)
        return;
    if (!kap_event_is_group(ev))
        kap_topics_load_event(a->topics, e->topic, ev);
    kap_event_unref(ev);
}

/* Lists what internal handlers such as `aggregate` have collected, for a joining member. */
static void each_collected(void *ctx, void (*fn)(void *fn_ctx, struct kap_str item), void *fn_ctx)
{
    const struct kap_alerts *a = ctx;
    kap_topics_each_collected(a->topics, kap_clock_mono(a->opts.clock), fn, fn_ctx);
}

/* Adds one item of that list on the joining member. Returns false if it is damaged. */
static bool take_collected(void *ctx, struct kap_str item)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_load_collected(a->topics, item, kap_clock_mono(a->opts.clock));
}

static void release_event(void *ctx, void *decoded)
{
    kap_event_unref(decoded);
}

/* Announces the place of an event in the log's order to the dispatcher, for the handlers that get the events of all IDs
 * in order. */
static void announce_event(struct kap_alerts *a, const struct kap_event *ev, uint64_t order)
{
    for (size_t i = 0; i < a->decision.nin_order; i++) {
        KAP_GROW(a->announcements, a->announcements_cap, a->nannouncements + 1);
        struct kap_dispatch_position *p = &a->announcements[a->nannouncements++],
                                     *before = a->nannouncements > 1 ? p - 1 : NULL;
        const struct kap_str handler = a->decision.in_order[i];
        const bool is_same = before && kap_str_eq(before->handler, handler) && kap_str_eq(before->topic, ev->topic);
        *p = (struct kap_dispatch_position){ is_same ? before->topic : kap_arena_str(a->names, ev->topic),
                                             is_same ? before->handler : kap_arena_str(a->names, handler), order };
    }
}

/* Applies an event to the alert table, and adds the handlers that are to get it to `ret`. The leader also writes a
 * note, with which its followers apply the same decision. */
static void decide_handlers(struct kap_alerts *a, const struct kap_replog_event *e, struct kap_event *ev,
                            struct kap_replog_handlers *ret)
{
    struct kap_decision *d = &a->decision;
    d->note = kap_replog_note_buffer(ret);
    if (!ev->rule && e->note.n)
        ev->rule = kap_sym(e->note);
    if (e->is_repetition)
        kap_topics_repeat(a->topics, ev, d);
    else
        kap_topics_apply(a->topics, ev, kap_clock_mono(a->opts.clock), d);
    a->silenced += d->is_muted;
    if (d->is_muted)
        kap_replog_mark_muted(ret);
    for (size_t i = 0; i < d->n; i++)
        kap_replog_add_handler(ret, d->ids[i]);
    announce_event(a, ev, e->index);
}

/* Applies an event that the log has accepted, on every member. A follower uses the leader's decision if the entry has
 * one. Returns the decoded event, or NULL if it is damaged. */
static void *accept_event(void *ctx, const struct kap_replog_event *e, struct kap_replog_handlers *ret)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev = e->decoded ? copy_key(e->decoded, e) : decode_event(ctx, e);
    if (!ev)
        return NULL;
    ev->encoded = e->encoded;
    if (e->is_decided && ev->task.n == 0)
        kap_topics_note_published(a->topics, ev, kap_clock_mono(a->opts.clock));
    if (e->is_decided && e->note.n) {
        alerts_ensure_script_handlers(a, ev); /* This member may have to deliver the event. */
        kap_topics_apply_as_follower(a->topics, ev, e->note, true, kap_clock_mono(a->opts.clock));
        a->silenced += e->is_muted;
    } else {
        decide_handlers(a, e, ev, ret);
    }
    ev->encoded = KAP_STR("");
    return ev;
}

/* Writes the previous level that the table has determined into the encoded event. It differs from that of the alert
 * node after a silence, or in a topic that gets only some of the events. */
static void set_previous(void *ctx, const struct kap_replog_event *e, char *encoded)
{
    const struct kap_event *ev = e->decoded;
    if ((int32_t)ev->previous != e->previous)
        kap_encoded_event_set_previous(encoded, e->encoded.n, ev->previous);
}

/* Updates a follower's row when the leader notifies handlers of it without a new event. */
static void on_accepted_again(void *ctx, const struct kap_replog_event *e, const char *const *handlers, size_t n)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev = decode_event(ctx, e);
    if (ev && e->note.n)
        kap_topics_apply_as_follower(a->topics, ev, e->note, false, kap_clock_mono(a->opts.clock));
    kap_event_unref(ev);
}

/* The ID of a message that combines several alerts, and whose delivery has ended. */
struct ended_group {
    struct kap_alerts *a;
    struct kap_str id;
};

/* Records the result of a message that combines several alerts for one of them. */
static void note_grouped_result(void *ctx, const struct kap_notification_result *r)
{
    const struct ended_group *group = ctx;
    kap_replog_note_grouped(group->a->replog, r->row.topic, r->row.id, group->id);
    alerts_note_result(group->a, r);
}

/* Records the result of a message that combines several alerts for each of them. Returns false if the event is not such
 * a message. */
static bool note_group_result(struct kap_alerts *a, const struct kap_replog_event *e, struct kap_str handler,
                              enum kap_send_result result, int64_t wall_ns)
{
    if (!kap_str_has_prefix(e->id, KAP_STR(KAP_GROUP_ID_PREFIX)))
        return false;
    struct kap_event *ev = e->decoded ? kap_event_ref(e->decoded) : decode_event(a, e);
    const bool is_group = ev && kap_event_is_group(ev);
    if (is_group)
        kap_event_spread_result(ev, handler, result, wall_ns, note_grouped_result, &(struct ended_group){ a, e->id });
    kap_event_unref(ev);
    return is_group;
}

/* Deletes the dead letters that a successful delivery replaces. The log does not have the time of a group's message. */
static void delete_outdated_letters(struct kap_alerts *a, const struct kap_replog_event *e, struct kap_str handler)
{
    struct kap_event *ev = e->decoded ? kap_event_ref(e->decoded) : decode_event(a, e);
    if (ev)
        kap_dead_letters_delete_outdated(a->dead_letters, a->topics, ev, handler);
    kap_event_unref(ev);
}

/* Records the final result of a delivery in the alert table. It is called on every member. */
static void on_delivery_ended(void *ctx, const struct kap_replog_event *e, struct kap_str handler,
                              enum kap_delivery_verdict verdict, int64_t wall_ns)
{
    static const enum kap_send_result results[] = { [KAP_DELIVERY_SENT] = KAP_RESULT_SENT,
                                                    [KAP_DELIVERY_GAVE_UP] = KAP_RESULT_REFUSED,
                                                    [KAP_DELIVERY_DROPPED] = KAP_RESULT_NONE };
    const enum kap_level level = (enum kap_level)(e->level & 3);
    const struct kap_alerts *a = ctx;
    if (a->dispatch)
        kap_dispatch_note_ended(a->dispatch, e->topic, handler, e->id, false);
    if (a->dispatch && verdict == KAP_DELIVERY_SENT && kap_dead_letters_len(a->dead_letters))
        delete_outdated_letters(ctx, e, handler);
    if (note_group_result(ctx, e, handler, results[verdict], wall_ns))
        return;
    alerts_note_result(ctx, &(struct kap_notification_result){
                                { e->topic, e->id },
                                handler,
                                kap_notification_tag(e->time_ns, level, e->nth),
                                level,
                                results[verdict],
                                wall_ns,
                                .has_successor = kap_replog_has_pending_for(a->replog, e->topic, e->id, handler) });
}

/* Returns whether the latest event of the ID is that of one source, while another is open at a higher level. That event
 * must not replace the other's. */
static bool hides_worse_source(const struct kap_alerts *a, struct kap_str topic, struct kap_str id)
{
    struct kap_event_state latest;
    return kap_topics_get_state(a->topics, topic, id, &latest, NULL) && latest.level != KAP_LEVEL_OK &&
           latest.level < kap_topics_get_row_level(a->topics, (struct kap_row_name){ topic, id });
}

/* Returns which undelivered events of an ID a handler still gets when there is a newer one. */
static enum kap_delivery_keeps get_keep_rule(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str handler)
{
    static const enum kap_delivery_keeps rules[] = {
        [KAP_DELIVER_NEWEST] = KAP_DELIVERY_KEEPS_NEWEST, [KAP_DELIVER_INCIDENT] = KAP_DELIVERY_KEEPS_INCIDENT
    };
    const struct kap_alerts *a = ctx;
    struct kap_handler *h = kap_topics_find_handler(a->topics, topic, handler);
    const enum kap_deliver deliver = h && !kap_handler_forwards(h) ? h->rules.deliver : KAP_DELIVER_ALL;
    kap_handler_unref(h);
    if (deliver == KAP_DELIVER_NEWEST && hides_worse_source(a, topic, id))
        return KAP_DELIVERY_KEEPS_ALL;
    /* The log knows only the previous level within an event's own groupBy group, and several groups may share the ID.
     * So the table decides whether the handler was sent an open alert. */
    if (deliver == KAP_DELIVER_INCIDENT &&
        kap_topics_may_be_open_at_handler(a->topics, (struct kap_row_name){ topic, id }, handler))
        return KAP_DELIVERY_KEEPS_NEWEST;
    return deliver < KAP_DELIVER_NEWEST ? KAP_DELIVERY_KEEPS_ALL : rules[deliver];
}

/* The notice of an acknowledgement is no state of its alert, so it neither replaces an event nor is replaced. */
static bool is_replaceable_in_pause(void *ctx, const struct kap_replog_event *ev, const struct kap_replog_event *next,
                                    struct kap_str handler)
{
    const struct kap_alerts *a = ctx;
    return a->dispatch && ev->nth != KAP_NTH_ACKNOWLEDGEMENT && next->nth != KAP_NTH_ACKNOWLEDGEMENT &&
           kap_dispatch_is_paused(a->dispatch, ev->topic, handler, ev->id) &&
           !(next->level < ev->level && hides_worse_source(a, ev->topic, ev->id));
}

/* --- Deliveries --- */

/* Returns true if `handler` has the destination of the removed handler `former`. */
static bool is_successor(void *ctx, struct kap_str topic, struct kap_str handler, struct kap_str former)
{
    return kap_topics_is_successor(((const struct kap_alerts *)ctx)->topics, topic, handler, former);
}

/* Collects a delivery for the next call of alerts_dispatch_all(). */
static void queue_delivery(void *ctx, const struct kap_replog_event *e, struct kap_str handler)
{
    struct kap_alerts *a = ctx;
    KAP_GROW(a->deliveries, a->deliveries_cap, a->ndeliveries + 1);
    struct kap_event *ev = e->decoded;
    a->deliveries[a->ndeliveries++] = (struct kap_dispatch_delivery){ kap_event_ref(ev), handler,
                                                                      e->index,          e->failures,
                                                                      e->accepted_ns,    e->passes_on_refusal };
}

/* Cancels a delivery. Returns false if the dispatcher has no such delivery, or is already sending it. */
static bool cancel_delivery(void *ctx, const struct kap_replog_event *e, struct kap_str handler)
{
    struct kap_alerts *a = ctx;
    alerts_dispatch_all(a);
    return a->dispatch && kap_dispatch_cancel(a->dispatch, e->decoded, handler);
}

static void on_delivery_discarded(void *ctx, const struct kap_replog_event *e, struct kap_str handler)
{
    const struct kap_alerts *a = ctx;
    if (a->dispatch)
        kap_dispatch_note_ended(a->dispatch, e->topic, handler, e->id, true);
}

void alerts_update_lease(struct kap_alerts *a)
{
    const struct kap_replog_lease lease = kap_replog_lease(a->replog);
    const struct kap_reachability_rule rule = { lease.reachable_ns, lease.since_ns };
    kap_dispatch_set_lease(a->dispatch, lease.until_ns, &rule);
}

void alerts_replog_report_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    static const enum kap_delivery_verdict verdicts[] = {
        [KAP_SENT] = KAP_DELIVERY_SENT,
        [KAP_RETRY] = KAP_DELIVERY_FAILED,
        [KAP_GIVE_UP] = KAP_DELIVERY_GAVE_UP,
    };
    const struct kap_replog_key key = { o->ev->key[0], o->ev->key[1] };
    /* A late attempt may have arrived after newer events from other members. It is noted whatever its verdict, as even
     * a failed one may have arrived. */
    if (o->is_late)
        kap_replog_note_late(a->replog, o->ev->topic, o->ev->id);
    if (kap_replog_report_outcome(a->replog, key, o->handler,
                                  o->is_dropped     ? KAP_DELIVERY_DROPPED
                                  : o->is_unreached ? KAP_DELIVERY_UNREACHED
                                                    : verdicts[o->verdict]))
        return;
    kap_dispatch_cancel(a->dispatch, o->ev, o->handler);
    kap_dispatch_note_ended(a->dispatch, o->ev->topic, o->handler, o->ev->id, true);
    if (o->verdict != KAP_SENT || o->is_dropped)
        return;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_arrived_late(o->ev, o->handler, &command);
    (void)kap_replog_send_command(a->replog, kap_buf_str(&command));
}

/* --- The outbox on disk --- */

/* Queues one change for the outbox. */
static void store_change(void *ctx, const struct kap_replog_store *op)
{
    struct kap_alerts *a = ctx;
    const struct kap_alert_key key = { op->key.hi, op->key.lo };
    if (!a->db)
        return; /* The server is shutting down. */
    switch (op->kind) {
    case KAP_REPLOG_STORE_EVENT:
        kap_alert_db_put_event(a->db, key, op->meta, op->blob, op->handlers, op->nhandlers, NULL, NULL, 0);
        break;
    case KAP_REPLOG_STORE_DONE:
        kap_alert_db_mark_done(a->db, key, op->handler, kap_clock_wall(a->opts.clock), NULL, NULL, 0);
        break;
    case KAP_REPLOG_STORE_DROP: kap_alert_db_drop(a->db, key, op->is_marked); break;
    case KAP_REPLOG_STORE_STATE: kap_stored_rows_put(a->db, op->topic, op->id, op->index, op->blob); break;
    case KAP_REPLOG_STORE_TOPIC: kap_alert_db_drop_topic(a->db, op->topic); break;
    /* Topics always have a name, so the position of the log (how far this member has got in it) is stored under an
     * empty one. It is then read before all states when the server next starts. */
    case KAP_REPLOG_STORE_POSITION: kap_alert_db_put_state(a->db, KAP_STR(""), KAP_STR(""), 0, op->blob); break;
    }
}

static void load_event(void *ctx, struct kap_alert_key key, struct kap_str meta, struct kap_str encoded,
                       const struct kap_str *handlers, size_t nhandlers)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev;
    struct kap_error err;
    if (kap_event_decode(encoded, &ev, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "store", "a pending event could not be read", kap_kv_s("err", err.msg));
        return;
    }
    alerts_note_pending(a, encoded);
    struct kap_replog_event e = alerts_replog_make_event(ev);
    e.key = (struct kap_replog_key){ key.hi, key.lo };
    e.nth = ev->nth;
    e.encoded = encoded;
    kap_replog_load_event(a->replog, &e, meta, handlers, nhandlers);
}

/* Loads a stored state, which is the position of the log, a record for alerts_upgrade.c, or a row. */
static void load_state(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp, struct kap_str encoded)
{
    struct kap_alerts *a = ctx;
    if (topic.n == 0) {
        kap_replog_load_position(a->replog, encoded);
        return;
    }
    struct kap_event *ev;
    struct kap_str event;
    struct kap_error err;
    if (alerts_note_old_record(a, topic, id, encoded))
        return;
    encoded = kap_alerts_unwrap_row(encoded);
    if (!kap_packed_row_get_event(encoded, &event) || kap_event_decode(event, &ev, &err) != KAP_OK)
        return;
    struct kap_replog_event latest = alerts_replog_make_event(ev);
    /* An OK event that the table has made has the time of the clock instead of the data, which would make later points
     * look old. */
    latest.is_derived |= !ev->sequence;
    latest.topic = topic;
    latest.id = id;
    kap_replog_load_state(a->replog, &latest, stamp, encoded);
    kap_event_unref(ev);
}

static void load_dead_letter(void *ctx, const struct kap_alert_dead *letter)
{
    struct kap_alerts *a = ctx;
    kap_dead_letters_load(a->dead_letters, letter);
}

enum kap_status alerts_replog_load(struct kap_alerts *a, struct kap_error *err)
{
    const struct kap_alert_db_loader loader = { .event = load_event,
                                                .state = load_state,
                                                .apply_update = kap_stored_rows_apply_update,
                                                .dead = load_dead_letter,
                                                .ctx = a };
    const enum kap_status status = kap_alert_db_load(a->db, &loader, err);
    a->is_loaded = status == KAP_OK;
    if (a->is_loaded)
        kap_replog_finish_loading(a->replog);
    alerts_convert_old(a);
    return status;
}

/* --- Opening the log --- */

void alerts_replog_new(struct kap_alerts *a)
{
    const struct kap_replog_io io = { .encode = encode_event,
                                      .decode = decode_to_deliver,
                                      .accept = accept_event,
                                      .set_previous = set_previous,
                                      .latest_event = get_latest_event,
                                      .is_open = is_alert_open,
                                      .is_held_back = is_alert_held_back,
                                      .is_superseded = is_superseded,
                                      .is_recomputed = is_raised_by_winner,
                                      .is_refuted = is_refuted,
                                      .may_have_arrived = may_have_arrived,
                                      .note_running_attempt = alerts_note_running_attempt,
                                      .is_local = is_local_handler,
                                      .accept_repetition = on_accepted_again,
                                      .keep_policy = get_keep_rule,
                                      .is_replaceable_in_pause = is_replaceable_in_pause,
                                      .is_successor = is_successor,
                                      .release = release_event,
                                      .deliver = queue_delivery,
                                      .withdraw = cancel_delivery,
                                      .state_get = get_row,
                                      .state_set = set_row,
                                      .state_merge = merge_row,
                                      .state_compare = compare_rows,
                                      .delivery_ended = on_delivery_ended,
                                      .delivery_discarded = on_delivery_discarded,
                                      .commands_executed = alerts_on_executed,
                                      .each_collected = each_collected,
                                      .receive_collected = take_collected,
                                      .state_from_event = set_row_from_event,
                                      .topic_drop = alerts_topic_drop,
                                      .store = store_change,
                                      .ctx = a };
    /* The inbox is processed before a message, as a member that has loaded a state also needs the events from before
     * it. */
    const struct kap_replog_hooks hooks = { .before_message = alerts_read_inbox,
                                            .after_run = alerts_run_due_work,
                                            .ctx = a };
    a->replog = kap_replog_driver_open(a->opts.replog_driver, &io, &hooks);
}
