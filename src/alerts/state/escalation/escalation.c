/* Decides which people on call are notified of an open alert. The leader runs this when it reconciles a row of the
 * alert table, and table_internal.h declares the functions.
 *
 * An on-call *schedule* is a list of *steps*. Each step names people, and each person has *contacts*, which are
 * handlers such as a phone number. An open row has an *escalation* for each schedule that a handler of its topic sends
 * it to. A *round* is one pass through the steps. It begins when such a handler first matches, when the level exceeds
 * that of the round, when the row is no longer muted, and when `repeat` has passed. The next step follows after the
 * delay between the two steps, or at once if the present step has reached nobody. It waits for pages of the
 * present step that are still queued.
 *
 * Only a person's acknowledgement stops an escalation for good. A handover (handovers.h) pauses it for a limited time,
 * and one that runs out of steps is reported.
 *
 * contacts.c notifies each person, and due_recoveries.c sends the recoveries. active_alert.c keeps a round going
 * over brief recoveries. */
#include "alerts/state/table/table_internal.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/handovers.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/listing/row_filter.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

/* How long an escalation waits for the acknowledgement of its incident to be copied to it. */
#define ACK_COPY_WAIT_NS (5 * KAP_S)

/* --- Cached steps, which are not replicated --- */

void kap_escalation_forget_steps(struct kap_topics *ts)
{
    struct kap_str name;
    for (size_t i = 0; kap_map_next(ts->table.steps, &i, &name, NULL);)
        kap_steps_free(kap_map_del(ts->table.steps, name));
}

const struct kap_steps *kap_escalation_get_steps(struct kap_topics *ts, struct kap_str schedule, int64_t wall_ns)
{
    const struct kap_schedules *all = &ts->schedules;
    if (!all->steps)
        return NULL;
    const uint64_t revision = all->revision(all->ctx);
    if (revision != ts->table.steps_revision)
        kap_escalation_forget_steps(ts);
    ts->table.steps_revision = revision;
    struct kap_steps *steps = kap_map_get(ts->table.steps, schedule);
    if (steps && wall_ns < steps->until_ns)
        return steps;
    kap_steps_free(kap_map_del(ts->table.steps, schedule));
    steps = all->steps(all->ctx, schedule, wall_ns);
    if (!steps)
        return NULL;
    kap_steps_mark_repetitions(steps);
    (void)kap_map_put(ts->table.steps, schedule, steps);
    return steps;
}

/* --- Steps --- */

/* Returns the wall-clock time at which a step starts in the present round. */
static int64_t get_step_start(const struct kap_escalation *e, const struct kap_steps *steps, size_t step)
{
    return e->round_ns + (step ? e->steps_ms[step] * KAP_MS : steps->v[0].after_ns);
}

/* Returns whether the step names the next person on call, and the shift has changed since the step started. The person
 * whom it notified is on call now, so the step must not notify that person's successor. */
static bool is_step_obsolete(const struct kap_escalation *e, const struct kap_steps *steps, size_t i)
{
    return steps->v[i].selection == KAP_PEOPLE_NEXT && e->shift_ns > get_step_start(e, steps, i);
}

/* Returns the turn of the people of step `i`. A step that has new people may have been brought forward, so it skips
 * those who have just been notified in this round. A person who begins a shift gets the alert anew. */
static struct kap_turn get_turn(const struct kap_escalation *e, const struct kap_steps *steps, size_t i)
{
    const int64_t start_ns = get_step_start(e, steps, i);
    const int64_t since_ns = steps->v[i].repeats ? start_ns : KAP_MAX(e->round_ns, start_ns - KAP_RECENT_PAGE_NS);
    const int64_t shift_ns = e->shifted_steps >> i & 1 ? e->shift_ns : 0;
    return (struct kap_turn){ KAP_MAX(start_ns, shift_ns), KAP_MAX(since_ns, shift_ns) };
}

/* Notifies the people of step `i`, and returns the best reach among them. */
static enum kap_reach notify_step(struct kap_reconcile *v, const struct kap_escalation *e,
                                  const struct kap_steps *steps, size_t i)
{
    const struct kap_turn turn = get_turn(e, steps, i);
    if (is_step_obsolete(e, steps, i))
        return KAP_REACH_LIKELY;
    if (steps->v[i].repeats && turn.start_ns > v->now_ns) { /* take_steps() has passed over this step. */
        kap_reconcile_again(v, turn.start_ns);
        return KAP_REACH_NONE;
    }
    enum kap_reach best = KAP_REACH_NONE;
    for (size_t k = 0; k < steps->v[i].n; k++) {
        const enum kap_reach reach = kap_contacts_notify_person(v, &steps->v[i].v[k], turn);
        best = KAP_MAX(best, reach);
    }
    return best;
}

/* Advances to the next step, and records when it starts. */
static void take_step(struct kap_escalation *e, int64_t wall_ns)
{
    e->step++;
    e->steps_ms[e->step] = (uint32_t)KAP_MIN(KAP_MAX(wall_ns - e->round_ns, 0) / KAP_MS, (int64_t)UINT32_MAX);
}

/* Returns when the present step ends, which is later than `planned_ns` if its pages had to wait. */
static int64_t get_step_end(struct kap_reconcile *v, const struct kap_escalation *e, const struct kap_steps *steps,
                            int64_t planned_ns)
{
    const struct kap_step_people *step = &steps->v[e->step];
    const int64_t length_ns = step[1].after_ns - step->after_ns;
    /* An alert that follows the steps of its incident may have begun after the planned time. */
    const int64_t until_ns = e->has_returned ? planned_ns
                                             : KAP_MAX(planned_ns, v->alert->timestamps.began_ns + length_ns);
    int64_t end_ns = planned_ns;
    for (size_t k = 0; k < step->n && planned_ns <= v->now_ns; k++) {
        const int64_t deadline_ns = kap_contacts_get_answer_deadline(v, &step->v[k], length_ns, until_ns);
        end_ns = KAP_MAX(end_ns, deadline_ns);
    }
    return end_ns;
}

/* Returns when the last contact of the steps so far has its turn. */
static int64_t get_last_turn(const struct kap_escalation *e, const struct kap_steps *steps)
{
    int64_t last_ns = 0;
    for (size_t i = 0; i <= e->step; i++)
        for (size_t k = 0; k < steps->v[i].n; k++)
            for (size_t c = 0; c < steps->v[i].v[k].n; c++)
                last_ns = KAP_MAX(last_ns,
                                  get_turn(e, steps, i).start_ns + kap_step_get_contact_delay(&steps->v[i].v[k], c));
    return last_ns;
}

/* Notifies the contacts that are due in the steps so far, and takes the further steps whose time has come. A failure
 * brings only other people forward. A step without any keeps its time, or a few seconds without reception would use up
 * all calls. */
static void take_steps(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps)
{
    enum kap_reach present = KAP_REACH_NONE, best = KAP_REACH_NONE;
    for (size_t i = 0; i <= e->step; i++) {
        present = notify_step(v, e, steps, i);
        if (!is_step_obsolete(e, steps, i))
            best = KAP_MAX(best, present);
    }
    while ((size_t)e->step + 1 < steps->n) {
        const struct kap_step_people *step = &steps->v[e->step], *next = step + 1;
        const int64_t planned_ns = get_step_start(e, steps, e->step) + next->after_ns - step->after_ns;
        const bool hurries = present == KAP_REACH_NONE && kap_steps_have_new_people_after(steps, e->step);
        const int64_t end_ns = hurries ? 0 : get_step_end(v, e, steps, planned_ns);
        if (end_ns > v->now_ns) {
            kap_reconcile_again(v, end_ns);
            break;
        }
        take_step(e, next->repeats ? KAP_MAX(planned_ns, v->now_ns) : v->now_ns);
        present = notify_step(v, e, steps, e->step);
        best = KAP_MAX(best, present);
    }
    e->reached_nobody = best == KAP_REACH_NONE ||
                        (best == KAP_REACH_DOUBTFUL && !kap_steps_have_new_people_after(steps, e->step));
    e->is_complete = (size_t)e->step + 1 == steps->n && get_last_turn(e, steps) <= v->now_ns;
}

/* Returns whether the round is over, its people have had their time to answer, and no contact repeats by itself. */
static bool has_run_out(struct kap_reconcile *v, const struct kap_escalation *e, const struct kap_steps *steps)
{
    if (!e->is_complete)
        return false;
    for (size_t i = 0; i < steps->n; i++)
        for (size_t k = 0; k < steps->v[i].n; k++)
            if (kap_contacts_keep_repeating(v, &steps->v[i].v[k]))
                return false;
    const int64_t end_ns = get_last_turn(e, steps) + kap_steps_get_response_time(steps);
    if (end_ns > v->now_ns)
        kap_reconcile_again(v, end_ns);
    return end_ns <= v->now_ns;
}

/* --- Acknowledgements, handovers and incidents --- */

/* A copy of an acknowledgement or a handover, whose strings are in `arena`. */
struct acknowledgement {
    struct kap_arena *arena;
    struct kap_str by, note;
    int64_t created_ns, expires_ns;
    /* The acknowledgement's entry for this alert. Of its strings, only `sent_to` and `filter` may be used. */
    struct kap_silence_alert entry;
};

static void copy_acknowledgement(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct acknowledgement *ret = ctx;
    *ret = (struct acknowledgement){ ret->arena,
                                     kap_arena_str(ret->arena, s->author),
                                     kap_arena_str(ret->arena, s->comment),
                                     s->created_ns,
                                     s->expires_ns,
                                     *a };
    ret->entry.sent_to = kap_arena_str(ret->arena, a->sent_to);
    ret->entry.filter = kap_arena_str(ret->arena, a->filter);
}

/* Records the row's present acknowledgement or handover, and pauses the escalation for a new one. It also answers the
 * request for help that came before it. */
static void note_acknowledgement(struct kap_escalation *e, const struct acknowledgement *a, int64_t wall_ns)
{
    if (e->acknowledged_ns && e->ack_created_ns == a->created_ns)
        return;
    e->acknowledged_ns = wall_ns;
    e->ack_created_ns = a->created_ns;
    e->help_step = 0;
    e->is_paused = true;
}

bool kap_escalation_advance(struct kap_topics *ts, struct kap_active_alert *o, struct kap_escalation *e,
                            int64_t wall_ns)
{
    const struct kap_steps *steps = kap_escalation_get_steps(ts, kap_sym_str(e->schedule), wall_ns);
    if (!steps || (e->is_paused && !e->is_only_acknowledged) || (size_t)e->step + 1 >= steps->n)
        return false;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct acknowledgement a = { .arena = arena };
    if (e->round == 0 && e->step == 0) /* The alert was acknowledged before its first round. */
        e->round_ns = wall_ns;
    take_step(e, wall_ns);
    if (kap_due_find_acknowledgement(ts, o, wall_ns, copy_acknowledgement, &a)) {
        note_acknowledgement(e, &a, wall_ns);
        e->help_step = e->help_step ? e->help_step : e->step;
    } else if (kap_handover_find(ts, o, wall_ns, copy_acknowledgement, &a)) {
        note_acknowledgement(e, &a, wall_ns);
        e->is_paused = false; /* The user does not want to wait for the person to whom the alert was handed over. */
    }
    kap_row_set_timer(ts, o, 0);
    return true;
}

/* Informs those who have begun a shift since the acknowledgement. */
static void inform_new_shift(struct kap_reconcile *v, const struct kap_escalation *e, const struct kap_steps *steps)
{
    const struct kap_turn turn = { e->shift_ns, e->shift_ns, .is_acknowledged = true };
    for (size_t i = 0; i <= e->step && e->shift_ns >= e->acknowledged_ns; i++)
        for (size_t k = 0; k < steps->v[i].n && e->shifted_steps >> i & 1; k++)
            kap_contacts_inform_person(v, &steps->v[i].v[k], turn);
}

/* Notifies the people of the steps that a user has asked for, except the `owner` of the acknowledgement. It takes
 * further steps only while the last one reaches nobody. Returns whether a response may still come. */
static bool notify_helpers(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps,
                           struct kap_str owner)
{
    bool may_any_respond = false;
    for (size_t i = e->help_step; i <= e->step; i++) {
        const struct kap_turn turn = { get_step_start(e, steps, i), e->acknowledged_ns, .is_acknowledged = true };
        bool may_respond = is_step_obsolete(e, steps, i);
        for (size_t k = 0; k < steps->v[i].n && !is_step_obsolete(e, steps, i); k++)
            may_respond |= !kap_str_eq(steps->v[i].v[k].id, owner) &&
                           kap_contacts_notify_person(v, &steps->v[i].v[k], turn) != KAP_REACH_NONE;
        if (!may_respond && i == e->step && i + 1 < steps->n)
            take_step(e, v->now_ns);
        may_any_respond |= may_respond;
    }
    return may_any_respond;
}

/* Notifies the only people who get an acknowledged alert: a new shift, those who were asked for help, and the person of
 * an acknowledgement with `notifies` (alerts/silences/silence.h). */
static void reconcile_acknowledged(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct acknowledgement a = { .arena = arena };
    if (!kap_due_find_acknowledgement(v->ts, v->alert, v->now_ns, copy_acknowledgement, &a))
        return;
    note_acknowledgement(e, &a, v->now_ns);
    if (!e->is_only_acknowledged)
        return;
    inform_new_shift(v, e, steps);
    e->reached_nobody = a.entry.notifies && kap_handover_notify(v, a.by, e->acknowledged_ns) == KAP_REACH_NONE;
    e->reached_nobody |= e->help_step && !notify_helpers(v, e, steps, a.by);
}

/* Notifies the person to whom an unacknowledged alert was handed over, if `may_notify` allows it. Returns whether the
 * escalation still waits for that person. */
static bool reconcile_handover(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps,
                               bool may_notify)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct acknowledgement a = { .arena = arena };
    if (!kap_handover_find(v->ts, v->alert, v->now_ns, copy_acknowledgement, &a)) {
        e->acknowledged_ns = 0;
        return false;
    }
    if (!may_notify)
        return false;
    note_acknowledgement(e, &a, v->now_ns);
    const enum kap_reach reach = kap_handover_notify(v, a.by, e->acknowledged_ns);
    const int64_t end_ns = e->acknowledged_ns + kap_steps_get_response_time(steps);
    if (!e->is_paused || reach == KAP_REACH_NONE || end_ns <= v->now_ns)
        return false;
    e->is_only_acknowledged = true;
    kap_reconcile_again(v, end_ns);
    return true;
}

bool kap_escalation_needs_incident(const struct kap_active_alert *o, int64_t wall_ns)
{
    for (size_t i = 0; i < o->nescalations; i++) {
        const struct kap_escalation *e = &o->escalations[i];
        if (e->round == 1 && !e->is_paused && !e->ack_copied_ns && wall_ns - e->round_ns >= KAP_INCIDENT_WAIT_NS)
            return true;
    }
    return false;
}

/* Returns whether the alert concerns the receiver by whose link `earlier` was acknowledged. Otherwise one team would
 * stop the escalation of another. A person answers for the whole schedule, even before it is that person's turn. */
static bool concerns_receiver(const struct kap_reconcile *v, const struct kap_escalation *e,
                              const struct kap_active_alert *earlier, struct kap_str receiver)
{
    const struct kap_active_alert *row;
    for (size_t at = 0; kap_is_contact(receiver) && (row = kap_row_next_of_alert(v->ts, earlier, &at));)
        if (kap_escalation_find(row, kap_sym_str(e->schedule)))
            return true;
    return kap_row_was_sent_to(v->ts, v->alert, receiver);
}

static bool is_of_same_rule(struct kap_reconcile *v, const struct kap_active_alert *other)
{
    const struct kap_event *ours = kap_reconcile_get_representative(v);
    struct kap_event *theirs = kap_row_decode_event(other, kap_row_get_representative(v->ts, other));
    const bool ret = kap_events_have_same_rule(ours, theirs);
    kap_event_unref(theirs);
    return ret;
}

/* Asks the driver to acknowledge this alert too, if `earlier` has an acknowledgement for the whole incident that is
 * valid for this alert's level and start. Returns whether it did. Both must be of one rule: whoever has acknowledged
 * a high load on a host does not know that its database has failed since. */
static bool inherit_acknowledgement(struct kap_reconcile *v, struct kap_escalation *e,
                                    const struct kap_active_alert *earlier)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct acknowledgement a = { .arena = arena };
    if (!kap_due_find_acknowledgement(v->ts, earlier, v->now_ns, copy_acknowledgement, &a) ||
        !a.entry.covers_incident || a.entry.level < v->alert->level || v->alert->timestamps.began_ns < a.entry.seen_ns)
        return false;
    if (!is_of_same_rule(v, earlier) || (a.entry.sent_to.n && !concerns_receiver(v, e, earlier, a.entry.sent_to)))
        return false;
    if (!kap_row_passes_filter(v->ts, v->alert, a.entry.filter))
        return false;
    struct kap_effect *to = kap_effects_add(v->effects, KAP_EFFECT_COPY_ACK, kap_row_get_name(v->alert));
    to->by = kap_arena_str(v->effects->arena, a.by);
    to->note = kap_arena_str(v->effects->arena, a.note);
    to->handler = kap_arena_str(v->effects->arena, a.entry.sent_to);
    to->filter = kap_arena_str(v->effects->arena, a.entry.filter);
    to->time_ns = a.expires_ns;
    e->ack_copied_ns = v->now_ns;
    return true;
}

/* Returns whether an old alert would join the present step of `theirs` only after its planned end, as after a silence.
 * In that step the alert's first pages would count as repetitions, for which get_step_end() does not wait. So the next
 * person would be woken before the first could answer. */
static bool has_missed_step(const struct kap_reconcile *v, const struct kap_escalation *theirs,
                            const struct kap_steps *steps)
{
    if ((size_t)theirs->step + 1 >= steps->n)
        return false;
    const int64_t length_ns = steps->v[theirs->step + 1].after_ns - steps->v[theirs->step].after_ns;
    return KAP_MAX(get_step_start(theirs, steps, theirs->step), v->alert->timestamps.began_ns) + length_ns < v->now_ns;
}

/* Gives the escalation the progress of the earlier alert's escalation in the same schedule, if that is ahead and its
 * level is not lower. An alert that keeps coming back counts its own time. */
static void join_escalation(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps,
                            const struct kap_active_alert *earlier)
{
    const struct kap_escalation *theirs = kap_escalation_find(earlier, kap_sym_str(e->schedule));
    if (!theirs || e->has_returned || theirs->is_paused || earlier->level < v->alert->level ||
        theirs->round_ns >= e->round_ns || theirs->step < e->step || has_missed_step(v, theirs, steps))
        return;
    e->round_ns = theirs->round_ns;
    e->step = theirs->step;
    memcpy(e->steps_ms, theirs->steps_ms, sizeof e->steps_ms);
}

/* Makes an alert that has joined an incident follow the acknowledgement or the steps of the incident's earlier alerts.
 * This applies only in the first round, after the person on call was notified, which happens at once for each alert. */
static void follow_incident(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps)
{
    if (e->round != 1 || e->ack_copied_ns)
        return;
    if (v->now_ns - e->round_ns < KAP_INCIDENT_WAIT_NS && v->ts->opts.driver.find_earlier_alerts)
        kap_reconcile_again(v, e->round_ns + KAP_INCIDENT_WAIT_NS);
    for (size_t i = 0; i < v->nearlier_alerts; i++) {
        const struct kap_active_alert *other,
            *earlier = kap_row_find(v->ts, v->earlier_alerts[i].topic, v->earlier_alerts[i].id);
        if (!earlier || earlier->level == KAP_LEVEL_OK)
            continue;
        if (inherit_acknowledgement(v, e, earlier))
            return;
        for (size_t at = 0; (other = kap_row_next_of_alert(v->ts, earlier, &at));)
            if (other != v->alert)
                join_escalation(v, e, steps, other);
    }
}

/* --- Rounds --- */

/* The combined settings of the topic's handlers that send to one schedule. */
struct handler_settings {
    /* Whether a handler matches the alert, is within its hours, and ignores silences. */
    bool matches, is_on, ignores_silences;
    int64_t repeat_ns;
};

static void begin_round(struct kap_reconcile *v, struct kap_escalation *e)
{
    e->round++;
    e->round_ns = v->now_ns;
    e->step = 0;
    e->level = v->alert->level;
    e->is_paused = false;
}

static int64_t get_repeat(const struct kap_steps *steps, const struct handler_settings *s)
{
    return s->repeat_ns ? s->repeat_ns : steps->repeat_ns;
}

/* Notifies the contacts whose time in an earlier round falls into this one. A new round starts all delays again, so
 * such a contact would never have its turn. */
static void notify_contacts_of_earlier_rounds(struct kap_reconcile *v, const struct kap_escalation *e,
                                              const struct kap_steps *steps, int64_t repeat_ns)
{
    const int64_t length_ns = steps->v[steps->n - 1].after_ns + repeat_ns;
    for (size_t i = 0; i < steps->n; i++)
        for (const struct kap_step_person *p = steps->v[i].v; p && p < steps->v[i].v + steps->v[i].n; p++)
            for (size_t c = 0; c < p->n; c++) {
                const int64_t delay_ns = kap_step_get_contact_delay(p, c), offset_ns = steps->v[i].after_ns + delay_ns;
                const int64_t at_ns = e->round_ns + offset_ns % length_ns;
                const bool is_new_person = e->shifted_steps >> i & 1 && e->shift_ns + delay_ns > at_ns;
                if (offset_ns >= length_ns && offset_ns / length_ns < e->round && !is_new_person)
                    kap_contacts_notify_one(v, p->contacts[c].handler, (struct kap_turn){ at_ns, e->round_ns });
            }
}

/* Returns when the next round begins, or INT64_MAX if the last step is not reached or rounds do not repeat. */
static int64_t get_next_round_time(const struct kap_escalation *e, const struct kap_steps *steps,
                                   const struct handler_settings *s)
{
    const int64_t repeat_ns = get_repeat(steps, s);
    return repeat_ns && (size_t)e->step + 1 == steps->n ? get_step_start(e, steps, e->step) + repeat_ns : INT64_MAX;
}

/* Returns a non-zero hash of the people of step `i`, or 0 if the step does not name whoever is on call. */
static uint16_t hash_people_on_call(const struct kap_steps *steps, size_t i)
{
    uint64_t hash = 0;
    if (i >= steps->n || steps->v[i].selection != KAP_PEOPLE_ON_CALL)
        return 0;
    for (size_t k = 0; k < steps->v[i].n; k++)
        hash += kap_str_hash(steps->v[i].v[k].id);
    return (uint16_t)(hash % UINT16_MAX + 1);
}

/* Detects a change of shift, and records in which steps the people have changed. Only these steps are notified again,
 * so a handover in a second schedule does not disturb the person in the first one. */
static void detect_shift_change(struct kap_reconcile *v, struct kap_escalation *e, const struct kap_steps *steps)
{
    unsigned shifted = 0;
    for (size_t i = 0; i < KAP_SCHEDULE_STEPS; i++) {
        const uint16_t people = hash_people_on_call(steps, i);
        shifted |= (unsigned)(people && e->people_hashes[i] && people != e->people_hashes[i]) << i;
        e->people_hashes[i] = people;
    }
    if (shifted && (e->round || e->acknowledged_ns)) {
        e->shift_ns = v->now_ns;
        e->shifted_steps = (uint16_t)shifted;
    }
    e->step = (uint8_t)KAP_MIN((size_t)e->step, steps->n - 1);
    kap_reconcile_again(v, steps->until_ns);
}

/* Updates one escalation: pauses it, begins a round or takes steps. Returns true if it is running, so that people may
 * be notified now. */
static bool escalate(struct kap_reconcile *v, struct kap_escalation *e, const struct handler_settings *s)
{
    const unsigned mutes = kap_reconcile_get_mutes(v) & (s->ignores_silences ? ~(unsigned)KAP_MUTED_SILENCE : ~0U);
    const struct kap_steps *steps = kap_escalation_get_steps(v->ts, kap_sym_str(e->schedule), v->now_ns);
    const bool is_wanted = s->matches && !kap_rule_is_stopped(v->ts, v->alert->rule);
    if (steps)
        detect_shift_change(v, e, steps);
    e->is_paused |= mutes || !s->is_on;
    e->reached_nobody = !steps && is_wanted && !mutes && s->is_on;
    e->is_only_acknowledged = steps && is_wanted && s->is_on && mutes == KAP_MUTED_ACKNOWLEDGED;
    e->is_exhausted = false;
    if (mutes & KAP_MUTED_ACKNOWLEDGED) {
        reconcile_acknowledged(v, e, steps);
        return false;
    }
    const bool may_notify = steps && is_wanted && !mutes && s->is_on;
    if (reconcile_handover(v, e, steps, may_notify) || !may_notify)
        return false;
    if (e->is_paused || v->alert->level > e->level || get_next_round_time(e, steps, s) <= v->now_ns)
        begin_round(v, e);
    follow_incident(v, e, steps);
    if (e->ack_copied_ns && v->now_ns - e->ack_copied_ns < ACK_COPY_WAIT_NS && e->round == 1) {
        kap_reconcile_again(v, e->ack_copied_ns + ACK_COPY_WAIT_NS);
        return false;
    }
    e->step = (uint8_t)KAP_MIN((size_t)e->step, steps->n - 1);
    take_steps(v, e, steps);
    if (e->round > 1 && get_repeat(steps, s))
        notify_contacts_of_earlier_rounds(v, e, steps, get_repeat(steps, s));
    const int64_t next_round_ns = get_next_round_time(e, steps, s);
    e->is_exhausted = next_round_ns == INT64_MAX && has_run_out(v, e, steps);
    kap_reconcile_again(v, next_round_ns);
    return true;
}

struct kap_str kap_handler_get_schedule(const struct kap_handler *h)
{
    return h->type->escalates && !h->disabled ? *(const struct kap_str *)h->options : KAP_STR("");
}

/* The schedules that concern a row: those of its escalations, and as many further ones that a matching handler names.
 */
struct row_schedules {
    struct row_schedule {
        struct kap_str name;
        struct handler_settings settings;
    } v[2 * KAP_ESCALATIONS_MAX];
    size_t n, nnew;
};

/* Returns the settings of the schedule in `all`, and adds it if it concerns the row. Returns NULL if it does not. */
static struct handler_settings *find_or_add_schedule(struct row_schedules *all, const struct kap_active_alert *o,
                                                     struct kap_str name, bool matches)
{
    for (size_t i = 0; i < all->n; i++)
        if (kap_str_eq(all->v[i].name, name))
            return &all->v[i].settings;
    const bool is_new = !kap_escalation_find(o, name);
    if (is_new && (!matches || all->nnew == KAP_ESCALATIONS_MAX))
        return NULL;
    all->nnew += is_new;
    assert(all->n < KAP_COUNT(all->v));
    all->v[all->n] = (struct row_schedule){ .name = name };
    return &all->v[all->n++].settings;
}

/* Combines the settings of the topic's handlers for each schedule, in one pass over the handlers. Of several for one
 * schedule, it prefers one that matches and is within its hours. A schedule that stands in needs no handler. */
static void collect_schedules(struct kap_reconcile *v, struct row_schedules *ret)
{
    struct kap_handler *h;
    ret->n = ret->nnew = 0;
    for (size_t i = 0; i < v->alert->nescalations && kap_row_needs_stand_in(v->alert); i++)
        ret->v[ret->n++] = (struct row_schedule){ kap_sym_str(v->alert->escalations[i].schedule),
                                                  { .matches = true, .is_on = true } };
    for (size_t i = 0; (h = kap_topic_handler_at(v->alert->topic, i)); i++) {
        const struct kap_str name = kap_handler_get_schedule(h);
        if (name.n == 0 || kap_reconcile_get_latest(v)->is_internal_only)
            continue;
        const bool is_on = kap_due_check_hours(v, h), matches = kap_due_matches(v, h, v->alert->previous);
        struct handler_settings *s = find_or_add_schedule(ret, v->alert, name, matches);
        if (s && ((matches && is_on) || !s->matches))
            *s = (struct handler_settings){ matches, is_on || !matches, h->rules.ignores_silences, h->rules.repeat_ns };
    }
}

static bool has_handler(const struct kap_topic *t, const struct kap_sym *schedule)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++)
        if (kap_str_eq(kap_handler_get_schedule(h), kap_sym_str(schedule)))
            return true;
    return false;
}

void kap_escalation_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct row_schedules schedules;
    bool notifies = false;
    if (o->level == KAP_LEVEL_OK || !v->ts->schedules.steps)
        return;
    /* An escalation whose handler was removed is kept, and continues if the handler returns. */
    for (struct kap_escalation *e = o->escalations; e && e < o->escalations + o->nescalations; e++)
        if (!has_handler(o->topic, e->schedule) && !kap_row_needs_stand_in(o))
            e->reached_nobody = e->is_exhausted = false;
    collect_schedules(v, &schedules);
    for (const struct row_schedule *s = schedules.v; s < schedules.v + schedules.n; s++) {
        struct kap_escalation *e = kap_escalation_find(o, s->name);
        if (!e)
            e = kap_escalation_add(o, kap_sym(s->name));
        notifies |= e && escalate(v, e, &s->settings);
    }
    if (notifies)
        kap_contacts_send_updates(v);
}

/* --- Questions about recoveries --- */

int64_t kap_escalation_get_repeat(struct kap_reconcile *v)
{
    int64_t shortest_ns = 0;
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(v->alert->topic, i)); i++) {
        const struct kap_str schedule = kap_handler_get_schedule(h);
        const struct kap_steps *steps = schedule.n ? kap_escalation_get_steps(v->ts, schedule, v->now_ns) : NULL;
        const int64_t repeat_ns = !steps ? 0 : h->rules.repeat_ns ? h->rules.repeat_ns : steps->repeat_ns;
        if (repeat_ns && (!shortest_ns || repeat_ns < shortest_ns))
            shortest_ns = repeat_ns;
    }
    return shortest_ns;
}

static bool has_contact(const struct kap_step_people *step, const struct kap_sym *contact)
{
    for (size_t k = 0; k < step->n; k++)
        for (size_t c = 0; c < step->v[k].n; c++)
            if (step->v[k].contacts[c].handler->name == contact)
                return true;
    return false;
}

bool kap_escalation_has_reached(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_sym *contact,
                                int64_t wall_ns)
{
    for (size_t i = 0; i < o->nescalations; i++) {
        const struct kap_escalation *e = &o->escalations[i];
        const struct kap_steps *steps = kap_escalation_get_steps(ts, kap_sym_str(e->schedule), wall_ns);
        for (size_t k = 0; steps && k < steps->n && k <= e->step; k++)
            if (has_contact(&steps->v[k], contact))
                return true;
    }
    return false;
}
