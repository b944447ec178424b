/* Connects src/protocol/replicated_log with topics, the dispatcher, the disk and the cluster. On the loop's thread. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/notify/destination.h"
#include "alerts/state/group_event.h"
#include "base/mem.h"

/* --- events --- */

struct kap_replog_event alerts_delivery_event(struct kap_event *ev)
{
    _Static_assert((int)KAP_EVENT_END_OF == (int)KAP_REPLOG_END_OF, "both mark an end in the same way");
    if (!ev->source[0])
        kap_event_source(ev, ev->source);
    const bool derived = ev->published > 0 || ev->task.n == 0;
    /* A published event has the `sequence` of its origin in the log, so that is equal on all members too. */
    const bool is_of_entry = ev->is_of_entry || (ev->published > 0 && ev->task.n > 0);
    const bool is_group = kap_event_is_group(ev); /* It must not become a state, also when it is read from the disk. */
    return (struct kap_replog_event){ .source = { ev->source[0], ev->source[1] },
                                      .topic = ev->topic,
                                      .id = ev->id,
                                      .time_ns = ev->time_ns,
                                      .batch_ns = ev->batch_ns,
                                      .after_ns = ev->after_ns,
                                      .raised_ns = (int64_t)ev->sequence,
                                      .is_of_entry = is_of_entry,
                                      .replica = derived ? 0 : ev->replica,
                                      .is_single = (ev->replayed && !derived) || ev->is_of_leader,
                                      .level = (int32_t)ev->level,
                                      .previous = (int32_t)ev->previous,
                                      .tells_changes = ev->tells_changes && ev->recoverable && !derived,
                                      .derived = derived,
                                      .again = is_group,
                                      .is_owed = is_group,
                                      .note = ev->rule ? kap_sym_str(ev->rule) : KAP_STR(""),
                                      .form = ev };
}

void alerts_delivery_submit(struct kap_alerts *a, struct kap_event *ev)
{
    if (a->standing == ALERTS_REMOVED)
        return;
    a->standing = ALERTS_OWN;
    const struct kap_replog_event e = alerts_delivery_event(kap_event_ref(ev));
    struct kap_error err;
    if (kap_replog_submit(a->delivery, &e, &err) != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "alert", "an event was lost: too many are pending", kap_kv_n("topic", ev->topic),
                      kap_kv_n("id", ev->id), kap_kv_s("err", err.msg));
}

static struct kap_event *with_key(struct kap_event *ev, const struct kap_replog_event *e)
{
    ev->key[0] = e->key.hi;
    ev->key[1] = e->key.lo;
    ev->nth = e->nth;
    return ev;
}

static void encode(void *ctx, const struct kap_replog_event *e, struct kap_buf *ret)
{
    kap_event_encode(with_key(e->form, e), ret);
}

static void *decode(void *ctx, const struct kap_replog_event *e)
{
    struct kap_event *ev = NULL;
    struct kap_error err;
    if (kap_event_decode(e->blob, &ev, &err) == KAP_OK)
        return with_key(ev, e);
    kap_log(KAP_LOG_ERROR, "alert", "an event could not be read", kap_kv_n("topic", e->topic), kap_kv_n("id", e->id),
            kap_kv_s("err", err.msg));
    return NULL;
}

/* Called for an event from the log of another member. */
static void *decode_to_deliver(void *ctx, const struct kap_replog_event *e)
{
    struct kap_event *ev = decode(ctx, e);
    if (ev)
        alerts_recall_script(ctx, ev);
    return ev;
}

static void *latest(void *ctx, struct kap_str topic, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_event *ev = NULL;
    struct kap_error err;
    if (!kap_topics_pack(((struct kap_alerts *)ctx)->topics, topic, id, &state) ||
        kap_event_decode(kap_buf_str(&state), &ev, &err) != KAP_OK)
        return NULL;
    ev->topic = kap_arena_str(ev->arena, topic); /* the state may have been copied from another topic */
    ev->id = kap_arena_str(ev->arena, id);
    return ev;
}

static bool is_earlier_run(struct kap_str run, struct kap_str other)
{
    int64_t run_ns, other_ns;
    return kap_str_to_i64(run, &run_ns) && kap_str_to_i64(other, &other_ns) && run_ns < other_ns;
}

static bool is_superseded(void *ctx, const struct kap_replog_event *e, bool is_of_other_log)
{
    struct kap_event *last = latest(ctx, e->topic, e->id);
    struct kap_event *ev = last && last->time_ns >= e->time_ns ? decode(ctx, e) : NULL;
    const bool is = ev && kap_str_eq(ev->task, last->task) && kap_str_eq(ev->group, last->group) &&
                    (is_of_other_log ? last->time_ns > e->time_ns && !kap_str_eq(ev->run, last->run)
                                     : is_earlier_run(ev->run, last->run));
    kap_event_unref(ev);
    kap_event_unref(last);
    return is;
}

/* The winner has the runs of tasks that began before the partition. Its `stats` nodes, and so `deadman`, need no brought points, and
 * its `aggregate` handlers collect its own events. A member posts its own problems again while they last. Other posted alerts, and
 * ends by the table, would be lost. */
static bool is_judged_again(void *ctx, const struct kap_replog_event *e, const struct kap_replog_parting *parting)
{
    struct kap_event *ev = e->form ? kap_event_ref(e->form) : decode(ctx, e);
    int64_t run_ns;
    bool is_judged = ev && !ev->replayed;
    if (is_judged && kap_event_is_posted(ev))
        is_judged = kap_str_is(ev->topic, KAP_TASK_ALERTS_TOPIC);
    else if (is_judged && ev->task.n)
        is_judged = ev->sequence && kap_str_to_i64(ev->run, &run_ns) && run_ns < parting->wall_ns &&
                    ((int64_t)ev->sequence > parting->resubmitted_after_ns || kap_str_is(ev->name, "stats"));
    kap_event_unref(ev);
    return is_judged;
}

static bool is_local(void *ctx, struct kap_str topic, struct kap_str handler)
{
    struct kap_handler *h = kap_topics_handler(((const struct kap_alerts *)ctx)->topics, topic, handler);
    const bool is = h && (strcmp(h->type->kind, "log") == 0 || strcmp(h->type->kind, "exec") == 0);
    kap_handler_unref(h);
    return is;
}

static bool is_open(void *ctx, struct kap_str topic, struct kap_str id)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_level(a->topics, (struct kap_row_name){ topic, id }) != KAP_LEVEL_OK;
}

static bool state_get(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_pack_row(a->topics, (struct kap_row_name){ topic, id }, ret);
}

static void state_set(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob)
{
    const struct kap_alerts *a = ctx;
    kap_topics_load_row(a->topics, (struct kap_row_name){ topic, id }, blob, !a->loaded);
    if (blob.n == 0 && a->db)
        kap_alert_db_drop_state(a->db, topic, id);
}

static bool state_merge(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob,
                        struct kap_replog_merge how)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_merge_row(a->topics, (struct kap_row_name){ topic, id }, blob,
                                (struct kap_row_merge){ how.is_newer, how.both_changed, how.has_delivered });
}

static void state_from_event(void *ctx, const struct kap_replog_event *e)
{
    const struct kap_alerts *a = ctx;
    struct kap_event *ev = decode(ctx, e);
    if (!ev)
        return;
    if (!kap_event_is_group(ev))
        kap_topics_load(a->topics, e->topic, ev);
    kap_event_unref(ev);
}

static void each_collected(void *ctx, void (*fn)(void *fn_ctx, struct kap_str item), void *fn_ctx)
{
    const struct kap_alerts *a = ctx;
    kap_topics_each_collected(a->topics, kap_clock_mono(a->opts.clock), fn, fn_ctx);
}

static bool take_collected(void *ctx, struct kap_str item)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_take_collected(a->topics, item, kap_clock_mono(a->opts.clock));
}

static void release(void *ctx, void *form)
{
    kap_event_unref(form);
}

/* Announces the event to the dispatcher, for the handlers that get all events in order. */
static void announce(struct kap_alerts *a, const struct kap_event *ev, uint64_t order)
{
    for (size_t i = 0; i < a->decision.nin_order; i++) {
        KAP_GROW(a->places, a->places_cap, a->nplaces + 1);
        struct kap_dispatch_place *p = &a->places[a->nplaces++], *before = a->nplaces > 1 ? p - 1 : NULL;
        const struct kap_str handler = a->decision.in_order[i];
        const bool is_same = before && kap_str_eq(before->handler, handler) && kap_str_eq(before->topic, ev->topic);
        *p = (struct kap_dispatch_place){ is_same ? before->topic : kap_arena_str(a->names, ev->topic),
                                          is_same ? before->handler : kap_arena_str(a->names, handler), order };
    }
}

static void decide(struct kap_alerts *a, const struct kap_replog_event *e, struct kap_event *ev,
                   struct kap_replog_handlers *ret)
{
    struct kap_decision *d = &a->decision;
    d->note = kap_replog_note(ret);
    if (!ev->rule && e->note.n)
        ev->rule = kap_sym(e->note);
    if (e->again)
        kap_topics_repeat(a->topics, ev, d);
    else
        kap_topics_apply(a->topics, ev, kap_clock_mono(a->opts.clock), d);
    a->silenced += d->is_held;
    if (d->is_held)
        kap_replog_hold_back(ret);
    for (size_t i = 0; i < d->n; i++)
        kap_replog_add_handler(ret, d->ids[i]);
    announce(a, ev, e->index);
}

static void *accept_event(void *ctx, const struct kap_replog_event *e, struct kap_replog_handlers *ret)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev = e->form ? with_key(e->form, e) : decode(ctx, e);
    if (!ev)
        return NULL;
    ev->packed = e->blob;
    if (e->is_decided && ev->task.n == 0)
        kap_topics_published(a->topics, ev, kap_clock_mono(a->opts.clock));
    if (e->is_decided && e->note.n) {
        alerts_recall_script(a, ev); /* this member may have to deliver it */
        kap_topics_follow(a->topics, ev, e->note, true, kap_clock_mono(a->opts.clock));
        a->silenced += e->held_back;
    } else {
        decide(a, e, ev, ret);
    }
    ev->packed = KAP_STR("");
    return ev;
}

/* The table decides the previous level. It differs from that of the alert node after a silence, or in a topic that gets only some
 * of the events. */
static void set_previous(void *ctx, const struct kap_replog_event *e, char *blob)
{
    const struct kap_event *ev = e->form;
    if ((int32_t)ev->previous != e->previous)
        kap_event_packed_set_previous(blob, e->blob.n, ev->previous);
}

/* Called on followers when the leader sends a state to handlers without a new event. */
static void accepted_again(void *ctx, const struct kap_replog_event *e, const char *const *handlers, size_t n)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev = decode(ctx, e);
    if (ev && e->note.n)
        kap_topics_follow(a->topics, ev, e->note, false, kap_clock_mono(a->opts.clock));
    kap_event_unref(ev);
}

struct ended_group {
    struct kap_alerts *a;
    struct kap_str id;
};

static void note_grouped_result(void *ctx, const struct kap_notification_result *r)
{
    const struct ended_group *group = ctx;
    kap_replog_note_carried(group->a->delivery, r->row.topic, r->row.id, group->id);
    alerts_note_result(group->a, r);
}

/* False: the event is not the message of a group. */
static bool note_group_result(struct kap_alerts *a, const struct kap_replog_event *e, struct kap_str handler,
                              enum kap_send_result result, int64_t wall_ns)
{
    if (!kap_str_has_prefix(e->id, KAP_STR(KAP_GROUP_ID_PREFIX)))
        return false;
    struct kap_event *ev = e->form ? kap_event_ref(e->form) : decode(a, e);
    const bool is_group = ev && kap_event_is_group(ev);
    if (is_group)
        kap_event_spread_result(ev, handler, result, wall_ns, note_grouped_result, &(struct ended_group){ a, e->id });
    kap_event_unref(ev);
    return is_group;
}

static void ended(void *ctx, const struct kap_replog_event *e, struct kap_str handler,
                  enum kap_delivery_verdict verdict, int64_t wall_ns)
{
    static const enum kap_send_result results[] = { [KAP_DELIVERY_SENT] = KAP_RESULT_SENT,
                                                    [KAP_DELIVERY_GAVE_UP] = KAP_RESULT_REFUSED,
                                                    [KAP_DELIVERY_DROPPED] = KAP_RESULT_NONE };
    const enum kap_level level = (enum kap_level)(e->level & 3);
    const struct kap_alerts *a = ctx;
    if (a->dispatch)
        kap_dispatch_ended(a->dispatch, e->topic, handler, e->id);
    if (note_group_result(ctx, e, handler, results[verdict], wall_ns))
        return;
    alerts_note_result(ctx, &(struct kap_notification_result){ { e->topic, e->id },
                                                               handler,
                                                               kap_notification_tag(e->time_ns, level, e->nth),
                                                               level,
                                                               results[verdict],
                                                               wall_ns });
}

static enum kap_delivery_keeps keeps(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str handler)
{
    static const enum kap_delivery_keeps rules[] = {
        [KAP_DELIVER_NEWEST] = KAP_DELIVERY_KEEPS_NEWEST, [KAP_DELIVER_INCIDENT] = KAP_DELIVERY_KEEPS_INCIDENT
    };
    const struct kap_alerts *a = ctx;
    struct kap_handler *h = kap_topics_handler(a->topics, topic, handler);
    const enum kap_deliver deliver = h ? h->rules.deliver : KAP_DELIVER_ALL;
    kap_handler_unref(h);
    /* The protocol knows only the previous level of an event's own group, and groups may share the ID. */
    if (deliver == KAP_DELIVER_INCIDENT &&
        kap_topics_has_sent_problem(a->topics, (struct kap_row_name){ topic, id }, handler))
        return KAP_DELIVERY_KEEPS_NEWEST;
    return deliver < KAP_DELIVER_NEWEST ? KAP_DELIVERY_KEEPS_ALL : rules[deliver];
}

/* --- deliveries --- */

static bool succeeds(void *ctx, struct kap_str topic, struct kap_str handler, struct kap_str former)
{
    return kap_topics_succeeds(((const struct kap_alerts *)ctx)->topics, topic, handler, former);
}

static void deliver(void *ctx, const struct kap_replog_event *e, struct kap_str handler)
{
    struct kap_alerts *a = ctx;
    KAP_GROW(a->deliveries, a->deliveries_cap, a->ndeliveries + 1);
    struct kap_event *ev = e->form;
    a->deliveries[a->ndeliveries++] = (struct kap_dispatch_delivery){ kap_event_ref(ev), handler, e->index, e->failed,
                                                                      e->since_ns };
}

static bool withdraw(void *ctx, const struct kap_replog_event *e, struct kap_str handler)
{
    struct kap_alerts *a = ctx;
    alerts_dispatch_all(a);
    return a->dispatch && kap_dispatch_cancel(a->dispatch, e->form, handler);
}

void alerts_lease(struct kap_alerts *a)
{
    const struct kap_replog_lease lease = kap_replog_lease(a->delivery);
    const struct kap_reachability_rule caution = { lease.careful_ns, lease.since_ns };
    kap_dispatch_lease(a->dispatch, lease.until_ns, &caution);
}

void alerts_delivery_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    static const enum kap_delivery_verdict verdicts[] = {
        [KAP_SENT] = KAP_DELIVERY_SENT,
        [KAP_RETRY] = KAP_DELIVERY_FAILED,
        [KAP_GIVE_UP] = KAP_DELIVERY_GAVE_UP,
    };
    const struct kap_replog_key key = { o->ev->key[0], o->ev->key[1] };
    if (o->is_late) /* An attempt that has failed may have arrived too. */
        kap_replog_note_late(a->delivery, o->ev->topic, o->ev->id);
    if (kap_replog_outcome(a->delivery, key, o->handler,
                           o->is_unreached ? KAP_DELIVERY_UNREACHED : verdicts[o->verdict]))
        return;
    kap_dispatch_cancel(a->dispatch, o->ev, o->handler);
    kap_failing_end(a->failing, o->ev->key, o->handler);
    if (o->verdict != KAP_SENT)
        return;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_arrived_late(o->ev, o->handler, &command);
    (void)kap_replog_command(a->delivery, kap_buf_str(&command));
}

/* --- the disk --- */

static void store_state(struct kap_alerts *a, const struct kap_replog_store *op)
{
    kap_buf_reset(&a->blob);
    kap_alerts_wrap_row(op->blob, &a->blob);
    kap_alert_db_put_state(a->db, op->topic, op->id, op->index, kap_buf_str(&a->blob));
}

static void store(void *ctx, const struct kap_replog_store *op)
{
    struct kap_alerts *a = ctx;
    const struct kap_alert_key key = { op->key.hi, op->key.lo };
    if (!a->db)
        return; /* the server is shutting down */
    if (op->kind == KAP_REPLOG_STORE_DONE || op->kind == KAP_REPLOG_STORE_DROP)
        kap_failing_end(a->failing, (const uint64_t[]){ op->key.hi, op->key.lo },
                        op->kind == KAP_REPLOG_STORE_DONE ? op->handler : KAP_STR(""));
    switch (op->kind) {
    case KAP_REPLOG_STORE_EVENT:
        kap_alert_db_put_event(a->db, key, op->meta, op->blob, op->handlers, op->nhandlers, NULL, NULL, 0);
        break;
    case KAP_REPLOG_STORE_DONE:
        kap_alert_db_done(a->db, key, op->handler, kap_clock_wall(a->opts.clock), NULL, NULL, 0);
        break;
    case KAP_REPLOG_STORE_DROP: kap_alert_db_drop(a->db, key, op->is_marked); break;
    case KAP_REPLOG_STORE_STATE: store_state(a, op); break;
    case KAP_REPLOG_STORE_TOPIC: kap_alert_db_drop_topic(a->db, op->topic); break;
    /* Topics always have a name, so the position is stored under an empty one. It is then read first at the next
     * start. */
    case KAP_REPLOG_STORE_POSITION: kap_alert_db_put_state(a->db, KAP_STR(""), KAP_STR(""), 0, op->blob); break;
    }
}

static void load_event(void *ctx, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                       const struct kap_str *handlers, size_t nhandlers)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev;
    struct kap_error err;
    if (kap_event_decode(blob, &ev, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "store", "a pending event could not be read", kap_kv_s("err", err.msg));
        return;
    }
    alerts_note_pending(a, blob);
    struct kap_replog_event e = alerts_delivery_event(ev);
    e.key = (struct kap_replog_key){ key.hi, key.lo };
    e.nth = ev->nth;
    e.blob = blob;
    kap_replog_load_event(a->delivery, &e, meta, handlers, nhandlers);
}

static void load_state(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp, struct kap_str blob)
{
    struct kap_alerts *a = ctx;
    if (topic.n == 0) {
        kap_replog_load_position(a->delivery, blob);
        return;
    }
    struct kap_event *ev;
    struct kap_str event;
    struct kap_error err;
    if (alerts_note_old_record(a, topic, id, blob))
        return;
    blob = kap_alerts_unwrap_row(blob);
    if (!kap_packed_row_event(blob, &event) || kap_event_decode(event, &ev, &err) != KAP_OK)
        return;
    struct kap_replog_event latest = alerts_delivery_event(ev);
    latest.derived |=
        !ev->sequence; /* An end by the table has the time of the clock, which would make later points old. */
    latest.topic = topic;
    latest.id = id;
    kap_replog_load_state(a->delivery, &latest, stamp, blob);
    kap_event_unref(ev);
}

static void load_dead(void *ctx, const struct kap_alert_dead *letter)
{
    struct kap_alerts *a = ctx;
    kap_dead_letters_load(a->dead_letters, letter);
}

enum kap_status alerts_delivery_load(struct kap_alerts *a, struct kap_error *err)
{
    const struct kap_alert_db_loader loader = { .event = load_event, .state = load_state, .dead = load_dead, .ctx = a };
    const enum kap_status status = kap_alert_db_load(a->db, &loader, err);
    a->loaded = status == KAP_OK;
    if (a->loaded)
        kap_replog_loaded(a->delivery);
    alerts_convert_old(a);
    return status;
}

/* --- the cluster --- */

static void send_to(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct kap_alerts *a = ctx;
    if (a->cluster)
        kap_cluster_send(a->cluster, member, bytes);
}

static void notice(void *ctx, const struct kap_replog_notice *n)
{
    static const struct {
        enum kap_log_level level;
        const char *text;
    } texts[] = {
        [KAP_REPLOG_LEADS] = { KAP_LOG_INFO, "this member delivers the cluster's alerts" },
        [KAP_REPLOG_FOLLOWS] = { KAP_LOG_INFO, "another member delivers the cluster's alerts" },
        [KAP_REPLOG_LEFT_OUT] = { KAP_LOG_INFO, "this member joins the alert delivery again" },
        [KAP_REPLOG_BAD_MESSAGE] = { KAP_LOG_WARN, "invalid message about alert events" },
    };
    static struct kap_log_limit limits[KAP_COUNT(texts)];
    kap_log_limited(&limits[n->kind], texts[n->kind].level, "alert", texts[n->kind].text, kap_kv_n("member", n->member),
                    kap_kv_s("detail", n->text));
}

void alerts_delivery_new(struct kap_alerts *a)
{
    const struct kap_config_alert *alert = kap_config_section(a->opts.config, "alert");
    const struct kap_replog_config config = { .self = kap_str(a->opts.identity->server_id),
                                              .clock = a->opts.clock,
                                              .seed = kap_random_system_seed(),
                                              .redundancy = alert->redundancy > 0 ? (size_t)alert->redundancy : 0,
                                              .delay_ns = alert->delay_per_member_ns,
                                              .forget_ns = alert->forget_after_ns,
                                              .persist_states = alert->persist_topics };
    const struct kap_replog_io io = { .send = send_to,
                                      .encode = encode,
                                      .decode = decode_to_deliver,
                                      .accept = accept_event,
                                      .set_previous = set_previous,
                                      .latest = latest,
                                      .is_open = is_open,
                                      .is_superseded = is_superseded,
                                      .is_judged_again = is_judged_again,
                                      .is_local = is_local,
                                      .accepted_again = accepted_again,
                                      .keeps = keeps,
                                      .succeeds = succeeds,
                                      .release = release,
                                      .deliver = deliver,
                                      .withdraw = withdraw,
                                      .state_get = state_get,
                                      .state_set = state_set,
                                      .state_merge = state_merge,
                                      .ended = ended,
                                      .executed = alerts_executed,
                                      .each_collected = each_collected,
                                      .take_collected = take_collected,
                                      .state_from_event = state_from_event,
                                      .topic_drop = alerts_topic_drop,
                                      .store = store,
                                      .notice = notice,
                                      .ctx = a };
    a->delivery = kap_replog_new(&config, &io);
}
