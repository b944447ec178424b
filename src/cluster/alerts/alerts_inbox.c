/* How events, commands and the outcomes of deliveries get from other threads to the loop. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/state/group_event.h"
#include "alerts/state/rule.h"
#include "base/duration.h"
#include "base/prefetch.h"
#include "base/mem.h"

#define ON_THE_WAY_MAX 128     /* most events queued for the loop, which processes them within milliseconds */
#define BUNDLE 128             /* events that a worker passes on at a time */
#define COMMAND_NS (5 * KAP_S) /* how long a request waits for the leader */

/* With the lock held. */
static void post_inbox(struct kap_alerts *a)
{
    if (a->inbox.posted)
        return;
    a->inbox.posted = true;
    kap_loop_post(a->opts.loop, alerts_read_inbox, a);
}

/* --- outcomes from the dispatcher --- */

static void note_failure(void *a, const struct kap_notification_result *r)
{
    alerts_note_result(a, r);
}

static void report_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    if (o->verdict == KAP_RETRY)
        kap_failing_add(a->failing, o->ev, o->handler, kap_clock_wall(a->opts.clock));
    if (o->verdict == KAP_GIVE_UP)
        kap_dead_letters_add(a->dead_letters, o->ev, o->handler, o->error, kap_clock_wall(a->opts.clock));
    if (o->verdict == KAP_RETRY && kap_replog_decides(a->delivery)) /* other results come from the log */
        kap_event_spread_result(o->ev, o->handler, KAP_RESULT_RETRYING, kap_clock_wall(a->opts.clock), note_failure, a);
    alerts_delivery_outcome(a, o);
}

static void process_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    if (a->dispatch && !kap_dead_letters_outcome(a->dead_letters, o->ev, o->handler, o->verdict, o->error)) {
        report_outcome(a, o);
    } else if (a->dispatch && o->verdict == KAP_SENT) {
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        kap_command_replayed(o->ev, o->handler, &command);
        (void)kap_replog_command(a->delivery, kap_buf_str(&command));
    }
    KAP_GROW(a->answered, a->answered_cap, a->nanswered + 1);
    a->answered[a->nanswered++] = *o;
}

/* Called on a thread of the dispatcher. */
void alerts_on_outcomes(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n)
{
    struct kap_alerts *a = ctx;
    for (size_t i = 0; i < n; i++) /* before taking the lock, on which others wait */
        kap_event_ref(outcomes[i].ev);
    kap_lock(&a->lock);
    struct inbox *in = &a->inbox;
    KAP_GROW(in->outcomes, in->outcomes_cap, in->noutcomes + n);
    for (size_t i = 0; i < n; i++) {
        struct kap_dispatch_outcome *o = &in->outcomes[in->noutcomes++];
        *o = outcomes[i];
        o->error = o->error ? kap_strdup(o->error) : NULL;
    }
    post_inbox(a);
    kap_unlock(&a->lock);
}

/* Processes and frees the outcomes. */
static void process_outcomes(struct kap_alerts *a, struct kap_dispatch_outcome *outcomes, size_t n)
{
    kap_clock_hold();
    for (size_t i = 0; i < n; i++) {
        if (i + 1 < n)
            kap_prefetch_for_write(outcomes[i + 1].ev);
        process_outcome(a, &outcomes[i]);
    }
    kap_clock_let_go();
    kap_free(outcomes);
    if (n && !a->closed)
        kap_replog_tick(a->delivery); /* starts deliveries that waited for these outcomes */
    alerts_dispatch_all(a);
}

/* Outcomes are sent to the other members before anything else is processed. If this member fails before that, the
 * events are delivered twice. */
void alerts_read_outcomes(struct kap_alerts *a)
{
    kap_lock(&a->lock);
    struct inbox *in = &a->inbox;
    struct kap_dispatch_outcome *outcomes = KAP_STEAL(in->outcomes);
    const size_t n = in->noutcomes;
    in->noutcomes = 0;
    in->outcomes_cap = 0;
    kap_unlock(&a->lock);
    if (n)
        process_outcomes(a, outcomes, n);
    else
        kap_free(outcomes);
}

/* --- on the loop --- */

/* Adds an event, and a reference to it. */
static void events_add(struct events *to, struct kap_event *ev)
{
    ev->next = NULL;
    if (to->n++)
        to->last->next = ev;
    else
        to->first = ev;
    to->last = kap_event_ref(ev);
}

static void submit_first_delayed(struct kap_alerts *a)
{
    struct delayed *d = &a->delayed;
    struct kap_event *ev = d->events.first;
    d->events.first = ev->next;
    d->events.n--;
    if (++d->first > d->events.n) {
        memmove(d->due_ns, d->due_ns + d->first, d->events.n * sizeof *d->due_ns);
        d->first = 0;
    }
    if (!a->closed)
        alerts_delivery_submit(a, ev);
    kap_event_unref(ev);
}

int64_t alerts_submit_delayed(struct kap_alerts *a, int64_t now_ns)
{
    const struct delayed *d = &a->delayed;
    while (d->events.n && d->due_ns[d->first] <= now_ns)
        submit_first_delayed(a);
    return d->events.n ? d->due_ns[d->first] : INT64_MAX;
}

/* The tasks of an inhibitor and of the alerts that it inhibits run side by side, on the same data. So events with a category
 * wait for a moment, in which an inhibitor of the same or an earlier data time overtakes them. */
static void submit(struct kap_alerts *a, struct kap_event *ev)
{
    struct delayed *d = &a->delayed;
    const bool inhibits = (d->events.n || ev->category.n) && ev->rule && kap_rule_read(ev->rule).inhibits.n;
    if (ev->category.n && !inhibits && !ev->published && !ev->replayed && !a->drained) {
        KAP_GROW(d->due_ns, d->cap, d->first + d->events.n + 1);
        d->due_ns[d->first + d->events.n] = kap_clock_mono(a->opts.clock) + KAP_INHIBITOR_NS;
        events_add(&d->events, ev);
        return;
    }
    while (inhibits && d->events.n && d->events.first->time_ns < ev->time_ns)
        submit_first_delayed(a);
    alerts_delivery_submit(a, ev);
}

static void pass_command(struct kap_alerts *a, const struct command *c)
{
    if (c->is_of_node)
        (void)alerts_submit_delayed(a, INT64_MAX);
    const uint64_t number = kap_replog_command(a->delivery, kap_strn(c->bytes, c->n));
    if (number == 0)
        kap_log_often(KAP_LOG_ERROR, "alert", "a posted alert or a request was lost: too many wait for the leader");
    a->commanded = number ? number : UINT64_MAX;
    if (a->started)
        alerts_execute(a);
}

/* Processes both in their order, and frees them. */
static void process_events(struct kap_alerts *a, struct kap_event *ev, struct command *c)
{
    kap_clock_hold();
    for (size_t i = 0; ev || c; i++) {
        while (c && c->after == i) {
            struct command *next = c->next;
            if (!a->closed)
                pass_command(a, c);
            kap_free(c);
            c = next;
        }
        struct kap_event *next = ev ? ev->next : NULL;
        if (next)
            kap_event_expect(next);
        if (ev && !a->closed)
            submit(a, ev);
        kap_event_unref(ev);
        ev = next;
    }
    kap_clock_let_go();
}

void alerts_read_inbox(void *arg)
{
    struct kap_alerts *a = arg;
    kap_lock(&a->lock);
    const struct inbox in = a->inbox;
    a->inbox = (struct inbox){ 0 };
    if (in.events.n >= ON_THE_WAY_MAX)
        pthread_cond_broadcast(&a->room);
    kap_unlock(&a->lock);
    process_outcomes(a, in.outcomes, in.noutcomes); /* so that handlers continue while the events are processed */
    process_events(a, in.events.first, in.commands);
    kap_alerts_touch(a);
}

void alerts_read_all(void *alerts)
{
    alerts_read_inbox(alerts);
    (void)alerts_submit_delayed(alerts, INT64_MAX);
}

/* --- from nodes --- */

/* Moves all events to the inbox. */
static void queue_events(struct kap_alerts *a, struct events *from, bool may_wait)
{
    kap_lock(&a->lock);
    struct events *to = &a->inbox.events;
    while (may_wait && (to->n >= ON_THE_WAY_MAX || a->blocks_tasks) && !a->closed)
        kap_cond_wait(&a->room, &a->lock);
    if (to->n)
        to->last->next = from->first;
    else
        to->first = from->first;
    to->last = from->last;
    to->n += from->n;
    post_inbox(a);
    kap_unlock(&a->lock);
    *from = (struct events){ 0 };
}

/* Events that this worker has collected while it processes one message. */
static _Thread_local struct bundle {
    bool open;
    struct events events;
} bundle;

void kap_alerts_collect(struct kap_alerts *a, struct kap_event *ev)
{
    events_add(&bundle.events, ev);
    if (!bundle.open || bundle.events.n >= BUNDLE)
        queue_events(a, &bundle.events, true);
}

void kap_alerts_bundle(struct kap_alerts *a, bool open)
{
    bundle.open = open;
    if (!open && bundle.events.n)
        queue_events(a, &bundle.events, true);
}

/* A publish handler sends an event to another topic. Every member creates this event, and it is accepted once. On the
 * loop's thread. */
void alerts_publish(void *ctx, struct kap_str topic, struct kap_event *ev)
{
    struct events one = { 0 };
    struct kap_event *derived = kap_event_derive(ev, topic);
    events_add(&one, derived);
    queue_events(ctx, &one, false); /* without blocking, as the loop itself empties the queue */
    kap_event_unref(derived);
}

void kap_alerts_catch_up(struct kap_alerts *a)
{
    kap_loop_call(a->opts.loop, alerts_read_all, a);
}

/* --- commands --- */

static void queue_command(struct kap_alerts *a, struct kap_str command, bool is_of_node)
{
    struct command *c = kap_alloc(sizeof *c + command.n);
    *c = (struct command){ .is_of_node = is_of_node, .n = command.n };
    memcpy(c->bytes, command.p, command.n);
    if (bundle.events.n)
        queue_events(a, &bundle.events, false);
    kap_lock(&a->lock);
    struct inbox *in = &a->inbox;
    c->after = in->events.n;
    *(in->last_command ? &in->last_command->next : &in->commands) = c;
    in->last_command = c;
    post_inbox(a);
    kap_unlock(&a->lock);
}

void kap_alerts_command(struct kap_alerts *a, struct kap_str command)
{
    queue_command(a, command, true);
}

void alerts_executed(void *ctx, uint64_t number)
{
    struct kap_alerts *a = ctx;
    kap_lock(&a->lock);
    a->executed = number;
    pthread_cond_broadcast(&a->room);
    kap_unlock(&a->lock);
}

struct awaited {
    struct kap_alerts *a;
    uint64_t number;
};

static void number_commands(void *arg)
{
    struct awaited *w = arg;
    alerts_read_inbox(w->a);
    w->number = w->a->commanded;
}

static void number_events(void *arg)
{
    struct awaited *w = arg;
    alerts_read_inbox(w->a);
    if (!w->a->closed)
        w->number = kap_replog_flush(w->a->delivery);
    kap_alerts_touch(w->a);
}

static bool await_leader(struct kap_alerts *a, void (*set_number)(void *awaited))
{
    struct awaited w = { a, UINT64_MAX };
    const int64_t until_ns = kap_clock_mono(a->opts.clock) + COMMAND_NS;
    if (!kap_loop_call(a->opts.loop, set_number, &w))
        return false;
    kap_lock(&a->lock);
    for (int64_t left_ns = COMMAND_NS; a->executed < w.number && !a->closed && left_ns > 0;
         left_ns = until_ns - kap_clock_mono(a->opts.clock))
        (void)kap_cond_wait_for(&a->room, &a->lock, left_ns);
    const bool are_executed = a->executed >= w.number;
    kap_unlock(&a->lock);
    return are_executed;
}

bool kap_alerts_await_commands(struct kap_alerts *a)
{
    return await_leader(a, number_commands);
}

bool kap_alerts_await_logged(struct kap_alerts *a)
{
    return await_leader(a, number_events);
}

void kap_alerts_send_command(struct kap_alerts *a, struct kap_str command)
{
    queue_command(a, command, false);
}
