/* Connects src/protocol/delivery with topics, the dispatcher, the disk and the cluster. On the loop's thread. */
#include "cluster/alerts/alerts_impl.h"

#include "base/mem.h"

/* --- events --- */

/* Describes an event for src/protocol/delivery; takes the reference. */
static struct kap_delivery_event describe(struct kap_event *ev)
{
    if (!ev->source[0])
        kap_event_source(ev, ev->source);
    const bool derived = ev->published > 0 || ev->task.n == 0;
    return (struct kap_delivery_event){ .source = { ev->source[0], ev->source[1] },
                                        .topic = ev->topic,
                                        .id = ev->id,
                                        .time_ns = ev->time_ns,
                                        .level = (int32_t)ev->level,
                                        .previous = (int32_t)ev->previous,
                                        .tells_changes = ev->tells_changes && ev->recoverable && !derived,
                                        .derived = derived,
                                        .form = ev };
}

void alerts_delivery_submit(struct kap_alerts *a, struct kap_event *ev)
{
    const struct kap_delivery_event e = describe(kap_event_ref(ev));
    struct kap_error err;
    if (kap_delivery_submit(a->delivery, &e, &err) != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "alert", "an event was lost: too many are pending", kap_kv_n("topic", ev->topic),
                      kap_kv_n("id", ev->id), kap_kv_s("err", err.msg));
}

static struct kap_event *with_key(struct kap_event *ev, const struct kap_delivery_event *e)
{
    ev->key[0] = e->key.hi;
    ev->key[1] = e->key.lo;
    ev->nth = e->nth;
    return ev;
}

static void encode(void *ctx, const struct kap_delivery_event *e, struct kap_buf *ret)
{
    kap_event_encode(with_key(e->form, e), ret);
}

static void *decode(void *ctx, const struct kap_delivery_event *e)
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
static void *decode_to_deliver(void *ctx, const struct kap_delivery_event *e)
{
    struct kap_event *ev = decode(ctx, e);
    if (ev)
        (void)alerts_recall_script(ctx, ev);
    return ev;
}

static void *latest(void *ctx, struct kap_str topic, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_event *ev = NULL;
    struct kap_error err;
    if (!alerts_state_get(ctx, topic, id, &state) ||
        kap_event_decode(kap_strn(state.p + 1, state.n - 1), &ev, &err) != KAP_OK)
        return NULL;
    ev->topic = kap_arena_str(ev->arena, topic); /* the state may have been copied from another topic */
    ev->id = kap_arena_str(ev->arena, id);
    ev->is_late = true;
    return ev;
}

static void state_from_event(void *ctx, const struct kap_delivery_event *e)
{
    const struct kap_alerts *a = ctx;
    struct kap_event *ev = decode(ctx, e);
    if (!ev)
        return;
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

static bool is_held_back(struct kap_alerts *a, const struct kap_delivery_event *e, const struct kap_event *ev)
{
    return e->is_decided ? e->held_back : alerts_is_silenced(a, ev);
}

/* Updates the topic, and sets a->matches to the handlers that the event is sent to. */
static void apply(struct kap_alerts *a, struct kap_event *ev, bool silenced)
{
    const int64_t now_ns = kap_clock_mono(a->opts.clock);
    if (a->only.n) {
        kap_topics_send_state(a->topics, ev, a->only, silenced, &a->matches);
        return;
    }
    a->silenced += silenced;
    if (silenced && ev->is_late)
        kap_topics_hold_back(a->topics, ev);
    if (silenced)
        kap_topics_apply_silenced(a->topics, ev, now_ns, &a->matches);
    else if (!ev->is_late || !kap_topics_release(a->topics, ev, now_ns, &a->matches))
        kap_topics_apply(a->topics, ev, now_ns, &a->matches);
    if (!silenced && a->matches.lacks_script && alerts_recall_script(a, ev))
        kap_topics_match(a->topics, ev, &a->matches);
}

static void *accept_event(void *ctx, const struct kap_delivery_event *e, struct kap_delivery_handlers *ret)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev = e->form ? with_key(e->form, e) : decode(ctx, e);
    if (!ev)
        return NULL;
    ev->packed = e->blob;
    const bool silenced = is_held_back(a, e, ev);
    if (silenced)
        kap_delivery_hold_back(ret);
    apply(a, ev, silenced);
    ev->packed = KAP_STR("");
    for (size_t i = 0; i < a->matches.n; i++)
        kap_delivery_add_handler(ret, a->matches.ids[i]);
    alerts_announce(a, ev, e->index);
    return ev;
}

/* Called on followers when a state is sent again: topics note what was sent, and run internal handlers. */
static void accepted_again(void *ctx, const struct kap_delivery_event *e, const char *const *handlers, size_t n)
{
    struct kap_alerts *a = ctx;
    struct kap_event *ev = decode(ctx, e);
    if (!ev)
        return;
    ev->is_late = true;
    if (n == 0 && is_held_back(a, e, ev))
        kap_topics_hold_back(a->topics, ev);
    else if (!kap_topics_release(a->topics, ev, kap_clock_mono(a->opts.clock), &a->matches))
        for (size_t i = 0; i < n; i++)
            kap_topics_was_sent(a->topics, ev, kap_str(handlers[i]));
    kap_event_unref(ev);
}

static enum kap_delivery_keeps keeps(void *ctx, struct kap_str topic, struct kap_str handler)
{
    static const enum kap_delivery_keeps rules[] = {
        [KAP_DELIVER_NEWEST] = KAP_DELIVERY_KEEPS_NEWEST, [KAP_DELIVER_INCIDENT] = KAP_DELIVERY_KEEPS_INCIDENT
    };
    const struct kap_alerts *a = ctx;
    struct kap_handler *h = kap_topics_handler(a->topics, topic, handler);
    const enum kap_deliver deliver = h ? h->rules.deliver : KAP_DELIVER_ALL;
    kap_handler_unref(h);
    return deliver < KAP_DELIVER_NEWEST ? KAP_DELIVERY_KEEPS_ALL : rules[deliver];
}

/* --- deliveries --- */

static void deliver(void *ctx, const struct kap_delivery_event *e, struct kap_str handler)
{
    struct kap_alerts *a = ctx;
    KAP_GROW(a->deliveries, a->deliveries_cap, a->ndeliveries + 1);
    struct kap_event *ev = e->form;
    a->deliveries[a->ndeliveries++] = (struct kap_dispatch_delivery){ kap_event_ref(ev), handler, e->index, e->failed,
                                                                      e->since_ns };
}

static bool withdraw(void *ctx, const struct kap_delivery_event *e, struct kap_str handler)
{
    struct kap_alerts *a = ctx;
    alerts_dispatch_all(a);
    return a->dispatch && kap_dispatch_cancel(a->dispatch, e->form, handler);
}

void alerts_lease(struct kap_alerts *a)
{
    const struct kap_delivery_lease lease = kap_delivery_lease(a->delivery);
    const struct kap_caution caution = { lease.careful_ns, lease.since_ns };
    kap_dispatch_lease(a->dispatch, lease.until_ns, &caution);
}

void alerts_delivery_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    static const enum kap_delivery_verdict verdicts[] = {
        [KAP_SENT] = KAP_DELIVERY_SENT,
        [KAP_RETRY] = KAP_DELIVERY_FAILED,
        [KAP_GIVE_UP] = KAP_DELIVERY_GAVE_UP,
    };
    const struct kap_delivery_key key = { o->ev->key[0], o->ev->key[1] };
    if (kap_delivery_outcome(a->delivery, key, o->handler, verdicts[o->verdict]))
        return;
    kap_dispatch_cancel(a->dispatch, o->ev, o->handler);
    kap_failing_end(a->failing, o->ev->key, o->handler);
}

/* --- the disk --- */

/* A stored state begins with a hash, by which earlier versions compared states. */
static void store_state(struct kap_alerts *a, const struct kap_delivery_store *op)
{
    const uint64_t version = kap_str_hash(op->blob);
    kap_buf_reset(&a->blob);
    kap_buf_addn(&a->blob, &version, sizeof version);
    kap_buf_add(&a->blob, op->blob);
    kap_alert_db_put_state(a->db, op->topic, op->id, op->index, kap_buf_str(&a->blob));
}

static void store(void *ctx, const struct kap_delivery_store *op)
{
    struct kap_alerts *a = ctx;
    const struct kap_alert_key key = { op->key.hi, op->key.lo };
    if (!a->db)
        return; /* the server is shutting down */
    if (op->kind == KAP_DELIVERY_STORE_DONE || op->kind == KAP_DELIVERY_STORE_DROP)
        kap_failing_end(a->failing, (const uint64_t[]){ op->key.hi, op->key.lo },
                        op->kind == KAP_DELIVERY_STORE_DONE ? op->handler : KAP_STR(""));
    switch (op->kind) {
    case KAP_DELIVERY_STORE_EVENT:
        kap_alert_db_put_event(a->db, key, op->meta, op->blob, op->handlers, op->nhandlers, NULL, NULL, 0);
        break;
    case KAP_DELIVERY_STORE_DONE:
        kap_alert_db_done(a->db, key, op->handler, kap_clock_wall(a->opts.clock), NULL, NULL, 0);
        break;
    case KAP_DELIVERY_STORE_DROP: kap_alert_db_drop(a->db, key, op->is_marked); break;
    case KAP_DELIVERY_STORE_STATE: store_state(a, op); break;
    case KAP_DELIVERY_STORE_TOPIC: kap_alert_db_drop_topic(a->db, op->topic); break;
    /* Topics always have a name, so the position is stored under an empty one. It is then read first at the next
     * start. */
    case KAP_DELIVERY_STORE_POSITION: kap_alert_db_put_state(a->db, KAP_STR(""), KAP_STR(""), 0, op->blob); break;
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
    struct kap_delivery_event e = describe(ev);
    e.key = (struct kap_delivery_key){ key.hi, key.lo };
    e.nth = ev->nth;
    e.blob = blob;
    kap_delivery_load_event(a->delivery, &e, meta, handlers, nhandlers);
}

static void load_state(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp, struct kap_str blob)
{
    struct kap_alerts *a = ctx;
    if (topic.n == 0) {
        kap_delivery_load_position(a->delivery, blob);
        return;
    }
    if (kap_str_is(topic, ALERTS_NOTIFIED)) {
        alerts_load_notified(a, id, blob);
        return;
    }
    struct kap_event *ev;
    struct kap_error err;
    if (blob.n <= sizeof(uint64_t))
        return;
    blob = kap_strn(blob.p + sizeof(uint64_t), blob.n - sizeof(uint64_t));
    if (kap_event_decode(kap_strn(blob.p + 1, blob.n - 1), &ev, &err) != KAP_OK)
        return;
    struct kap_delivery_event latest = describe(ev);
    latest.topic = topic;
    latest.id = id;
    kap_delivery_load_state(a->delivery, &latest, stamp, blob);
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
    KAP_TRY(kap_alert_db_load(a->db, &loader, err));
    kap_delivery_loaded(a->delivery);
    return KAP_OK;
}

/* --- the cluster --- */

static void send_to(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct kap_alerts *a = ctx;
    if (a->cluster)
        kap_cluster_send(a->cluster, member, bytes);
}

static void notice(void *ctx, const struct kap_delivery_notice *n)
{
    static const struct {
        enum kap_log_level level;
        const char *text;
    } texts[] = {
        [KAP_DELIVERY_LEADS] = { KAP_LOG_INFO, "this member delivers the cluster's alerts" },
        [KAP_DELIVERY_FOLLOWS] = { KAP_LOG_INFO, "another member delivers the cluster's alerts" },
        [KAP_DELIVERY_LEFT_OUT] = { KAP_LOG_INFO, "this member joins the alert delivery again" },
        [KAP_DELIVERY_BAD_MESSAGE] = { KAP_LOG_WARN, "invalid message about alert events" },
    };
    static struct kap_log_limit limits[KAP_COUNT(texts)];
    kap_log_limited(&limits[n->kind], texts[n->kind].level, "alert", texts[n->kind].text, kap_kv_n("member", n->member),
                    kap_kv_s("detail", n->text));
}

void alerts_delivery_new(struct kap_alerts *a)
{
    const struct kap_config_alert *alert = kap_config_section(a->opts.config, "alert");
    const struct kap_delivery_config config = { .self = kap_str(a->opts.identity->server_id),
                                                .clock = a->opts.clock,
                                                .seed = kap_random_system_seed(),
                                                .redundancy = alert->redundancy > 0 ? (size_t)alert->redundancy : 0,
                                                .delay_ns = alert->delay_per_member_ns,
                                                .forget_ns = alert->forget_after_ns,
                                                .persist_states = alert->persist_topics };
    const struct kap_delivery_io io = { .send = send_to,
                                        .encode = encode,
                                        .decode = decode_to_deliver,
                                        .accept = accept_event,
                                        .latest = latest,
                                        .accepted_again = accepted_again,
                                        .keeps = keeps,
                                        .release = release,
                                        .deliver = deliver,
                                        .withdraw = withdraw,
                                        .state_get = alerts_state_get,
                                        .state_set = alerts_state_set,
                                        .each_collected = each_collected,
                                        .take_collected = take_collected,
                                        .state_from_event = state_from_event,
                                        .topic_drop = alerts_topic_drop,
                                        .store = store,
                                        .notice = notice,
                                        .ctx = a };
    a->delivery = kap_delivery_new(&config, &io);
}
