/* The inbox of the alert service, by which other threads pass work to the control loop: events from alert nodes,
 * commands for the leader's alert table (such as to end an alert), and the outcomes of deliveries from the dispatcher,
 * which sends the notifications. The loop takes the whole inbox at once, and passes its content to the replicated log.
 * Events and commands keep their order, except for events that are delayed for an inhibition.
 *
 * The exported functions add to the inbox, read it on the loop, or wait until the leader has what was added. alerts.h,
 * alerts_api.h and internal/inbox.h document them. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/state/grouping/group_event.h"
#include "alerts/state/events/rule.h"
#include "base/daemon/problems.h"
#include "base/time/duration.h"
#include "base/memory/prefetch.h"
#include "base/memory/mem.h"

/* Tasks wait once the inbox has this many events. The loop processes them within milliseconds. */
#define INBOX_EVENTS_MAX 128
#define BUNDLE_EVENTS 128          /* Maximum number of events that a worker passes on at a time. */
#define LEADER_WAIT_NS (5 * KAP_S) /* How long a caller waits for the leader. */

/* Makes the loop read the inbox, unless that is scheduled already. The caller holds `lock`. */
static void post_inbox(struct kap_alerts *a)
{
    if (a->inbox.is_posted)
        return;
    a->inbox.is_posted = true;
    kap_loop_post(a->opts.loop, alerts_read_inbox, a);
}

/* --- Outcomes from the dispatcher --- */

static void note_failure(void *a, const struct kap_notification_result *r)
{
    alerts_note_result(a, r);
}

/* Records the outcome of an ordinary delivery attempt, and reports it to the replicated log. */
static void report_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    if (o->is_passed_on) {
        kap_replog_pass_on_refusal(a->replog, (struct kap_replog_key){ o->ev->key[0], o->ev->key[1] }, o->handler);
        return;
    }
    if (o->verdict == KAP_GIVE_UP) {
        kap_dead_letters_delete_outdated(a->dead_letters, a->topics, o->ev, o->handler);
        kap_dead_letters_add(a->dead_letters, o->ev, o->handler, o->error, kap_clock_wall(a->opts.clock));
    }
    /* Only a failed attempt is recorded in the alert table here. Final results come from the replicated log. */
    if (o->verdict == KAP_RETRY && kap_replog_may_decide(a->replog))
        kap_event_spread_result(o->ev, o->handler, KAP_RESULT_RETRYING, kap_clock_wall(a->opts.clock), note_failure, a);
    alerts_replog_report_outcome(a, o);
}

/* Handles an outcome, and keeps it until it is confirmed to the dispatcher. The replicated log does not know the replay
 * of a dead letter (a delivery that was given up), so the success of a replay is sent to the leader as a command. */
static void process_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    alerts_note_thread(a, o);
    alerts_note_possible_arrival(a, o);
    if (a->dispatch && !kap_dead_letters_outcome(a->dead_letters, o->ev, o->handler, o->verdict, o->error)) {
        report_outcome(a, o);
    } else if (a->dispatch && o->verdict == KAP_SENT && !o->is_dropped) {
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        kap_command_replayed(o->ev, o->handler, &command);
        (void)kap_replog_send_command(a->replog, kap_buf_str(&command));
    }
    KAP_GROW(a->processed, a->processed_cap, a->nprocessed + 1);
    a->processed[a->nprocessed++] = *o;
}

void alerts_on_outcomes(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n)
{
    struct kap_alerts *a = ctx;
    for (size_t i = 0; i < n; i++) /* This is done before taking the lock, for which other threads wait. */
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

/* Processes the outcomes, and frees the array. */
static void process_outcomes(struct kap_alerts *a, struct kap_dispatch_outcome *outcomes, size_t n)
{
    kap_clock_freeze();
    for (size_t i = 0; i < n; i++) {
        if (i + 1 < n)
            kap_prefetch_for_write(outcomes[i + 1].ev);
        process_outcome(a, &outcomes[i]);
    }
    kap_clock_unfreeze();
    kap_free(outcomes);
    if (n && !a->is_closed)
        kap_replog_tick(a->replog); /* This starts the deliveries that have waited for these outcomes. */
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

/* --- Events and commands, on the control loop --- */

/* Appends an event to a list, and takes a reference to it. */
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
    if (!a->is_closed)
        alerts_replog_submit(a, ev);
    kap_event_unref(ev);
}

int64_t alerts_submit_delayed(struct kap_alerts *a, int64_t now_ns)
{
    const struct delayed *d = &a->delayed;
    while (d->events.n && d->due_ns[d->first] <= now_ns)
        submit_first_delayed(a);
    return d->events.n ? d->due_ns[d->first] : INT64_MAX;
}

/* Submits an event to the replicated log, or delays it if another alert may inhibit it.
 *
 * The task of an inhibiting alert and the tasks that it inhibits run in parallel on the same data. So an event with a
 * category waits briefly, and an inhibiting event with the same or an earlier data time overtakes it. */
static void submit_or_delay(struct kap_alerts *a, struct kap_event *ev)
{
    struct delayed *d = &a->delayed;
    const bool inhibits = (d->events.n || ev->category.n) && ev->rule && kap_rule_read(ev->rule).inhibits.n;
    if (ev->category.n && !inhibits && !ev->publish_count && !ev->is_replayed && !a->on_drained) {
        KAP_GROW(d->due_ns, d->cap, d->first + d->events.n + 1);
        d->due_ns[d->first + d->events.n] = kap_clock_mono(a->opts.clock) + KAP_INHIBITOR_WAIT_NS;
        events_add(&d->events, ev);
        return;
    }
    while (inhibits && d->events.n && d->events.first->time_ns < ev->time_ns)
        submit_first_delayed(a);
    alerts_replog_submit(a, ev);
}

/* Passes a command to the replicated log. If the log refuses it, callers that wait for the command time out. */
static void pass_command(struct kap_alerts *a, const struct command *c)
{
    if (c->is_of_node)
        (void)alerts_submit_delayed(a, INT64_MAX);
    const uint64_t number = kap_replog_send_command(a->replog, kap_strn(c->bytes, c->n));
    if (number == 0) {
        kap_log_often(KAP_LOG_ERROR, "alert", "a posted alert or a request was lost: too many wait for the leader");
        kap_problem_raise(KAP_PROBLEM_ALERTS_REFUSED, KAP_STR("senders"),
                          "posted alerts and requests are refused, because too many wait for a leader: restore the "
                          "connections between the members");
    }
    a->last_sent_command = number ? number : UINT64_MAX;
    if (a->is_started)
        alerts_execute_commands(a);
}

/* Processes a list of events and a list of commands in the order of their arrival, and releases both. */
static void process_events(struct kap_alerts *a, struct kap_event *ev, struct command *c)
{
    kap_clock_freeze();
    for (size_t i = 0; ev || c; i++) {
        while (c && c->after == i) {
            struct command *next = c->next;
            if (!a->is_closed)
                pass_command(a, c);
            kap_free(c);
            c = next;
        }
        struct kap_event *next = ev ? ev->next : NULL;
        if (next)
            kap_event_prefetch(next);
        if (ev && !a->is_closed)
            submit_or_delay(a, ev);
        kap_event_unref(ev);
        ev = next;
    }
    kap_clock_unfreeze();
}

void alerts_read_inbox(void *arg)
{
    struct kap_alerts *a = arg;
    kap_lock(&a->lock);
    const struct inbox in = a->inbox;
    a->inbox = (struct inbox){ 0 };
    if (in.events.n >= INBOX_EVENTS_MAX)
        pthread_cond_broadcast(&a->progress);
    kap_unlock(&a->lock);
    /* Outcomes are handled before events, so that handlers continue while the events are processed. */
    process_outcomes(a, in.outcomes, in.noutcomes);
    process_events(a, in.events.first, in.commands);
    kap_alerts_schedule_work(a);
}

void alerts_read_all(void *alerts)
{
    alerts_read_inbox(alerts);
    (void)alerts_submit_delayed(alerts, INT64_MAX);
}

/* --- Events from alert nodes --- */

/* Moves all events of a list to the inbox. With `may_wait`, it first waits while the inbox is full or tasks are
 * blocked. */
static void queue_events(struct kap_alerts *a, struct events *from, bool may_wait)
{
    kap_lock(&a->lock);
    struct events *to = &a->inbox.events;
    while (may_wait && (to->n >= INBOX_EVENTS_MAX || a->blocks_tasks) && !a->is_closed)
        kap_cond_wait(&a->progress, &a->lock);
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

/* The events that this worker has collected while it processes one message. They are passed on together to save
 * locking. */
static _Thread_local struct bundle {
    bool is_open;
    struct events events;
} bundle;

void kap_alerts_collect(struct kap_alerts *a, struct kap_event *ev)
{
    events_add(&bundle.events, ev);
    if (!bundle.is_open || bundle.events.n >= BUNDLE_EVENTS)
        queue_events(a, &bundle.events, true);
}

void kap_alerts_set_bundling(struct kap_alerts *a, bool open)
{
    bundle.is_open = open;
    if (!open && bundle.events.n)
        queue_events(a, &bundle.events, true);
}

/* Queues the copy of an event that a `publish` handler passes to another topic. Every member creates this copy, and the
 * leader accepts it once. */
void alerts_publish(void *ctx, struct kap_str topic, struct kap_event *ev)
{
    struct events one = { 0 };
    struct kap_event *derived = kap_event_derive(ev, topic);
    events_add(&one, derived);
    queue_events(ctx, &one, false); /* This must not wait, as it runs on the loop, which empties the inbox. */
    kap_event_unref(derived);
}

void kap_alerts_await_submitted(struct kap_alerts *a)
{
    kap_loop_call(a->opts.loop, alerts_read_all, a);
}

/* --- Commands --- */

/* Adds a copy of a command to the inbox, after the events that this thread has collected. */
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

void kap_alerts_send_node_command(struct kap_alerts *a, struct kap_str command)
{
    queue_command(a, command, true);
}

void alerts_on_executed(void *ctx, uint64_t number)
{
    struct kap_alerts *a = ctx;
    kap_lock(&a->lock);
    a->last_executed_command = number;
    pthread_cond_broadcast(&a->progress);
    kap_unlock(&a->lock);
}

/* The number of the command for whose execution a thread waits. One of the next two functions sets it on the control
 * loop. */
struct awaited {
    struct kap_alerts *a;
    uint64_t number;
};

/* Selects the number of the last command that this member has sent so far. */
static void select_last_command(void *arg)
{
    struct awaited *w = arg;
    alerts_read_inbox(w->a);
    w->number = w->a->last_sent_command;
}

/* Selects a command number that counts as executed once the replicated log has all events so far. */
static void select_event_flush(void *arg)
{
    struct awaited *w = arg;
    alerts_read_inbox(w->a);
    if (!w->a->is_closed)
        w->number = kap_replog_flush(w->a->replog);
    kap_alerts_schedule_work(w->a);
}

/* Waits until the leader has executed the command that `set_number` selects. Returns false on a timeout, or if the
 * service is closed. */
static bool await_leader(struct kap_alerts *a, void (*set_number)(void *awaited))
{
    struct awaited w = { a, UINT64_MAX };
    const int64_t until_ns = kap_clock_mono(a->opts.clock) + LEADER_WAIT_NS;
    if (!kap_loop_call(a->opts.loop, set_number, &w))
        return false;
    kap_lock(&a->lock);
    for (int64_t left_ns = LEADER_WAIT_NS; a->last_executed_command < w.number && !a->is_closed && left_ns > 0;
         left_ns = until_ns - kap_clock_mono(a->opts.clock))
        (void)kap_cond_wait_for(&a->progress, &a->lock, left_ns);
    const bool are_executed = a->last_executed_command >= w.number;
    kap_unlock(&a->lock);
    return are_executed;
}

/* A removed server discards its commands, which also ends the wait. */
bool kap_alerts_await_commands(struct kap_alerts *a)
{
    return await_leader(a, select_last_command) && !alerts_is_removed(a);
}

bool kap_alerts_await_logged(struct kap_alerts *a)
{
    return await_leader(a, select_event_flush);
}

void kap_alerts_send_command(struct kap_alerts *a, struct kap_str command)
{
    queue_command(a, command, false);
}
