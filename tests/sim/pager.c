/* Checks the guarantees of docs/guides/oncall.md in random nights. Alerts of eight rules begin, change, flap and end,
 * singly and in storms. Rules are silenced, the shift changes, people acknowledge or sleep, and Twilio fails.
 * Longer nights have small teams that sleep deeply, handovers, edits of contacts, and senders that never close.
 * In others people are away, or one is removed.
 *
 * The oracle knows these inputs, what each phone has received, what each person has pressed, and whether the server
 * lists a problem. pager_server.h has the server. With KAP_SEEDS=1 the night is printed. */
#include "../unit/seeded.h"
#include "pager_server.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define START_NS (20000 * (24 * KAP_HOUR))
#define NIGHT_NS (15 * KAP_MINUTE)
#define LONG_NIGHT_NS (35 * KAP_MINUTE)
#define SMS_WAIT_NS (10 * KAP_S) /* The longest wait of a critical SMS in its queue. */
#define TICK_NS (250 * KAP_MS)

enum fault { NO_FAULT, UNAVAILABLE, RATE_LIMITED, UNAUTHORIZED, NO_RECEPTION, FAULTS };

/* What an alert does, or a person or Twilio does about a message, at a later time. */
struct action {
    int64_t at_ns;
    enum { RAISE, POST, SILENCE, HAND_OVER, DELETE_CONTACTS, REMOVE, PRESS, NO_ANSWER, UNDELIVERED, COMPLETED } kind;
    int alert;
    enum kap_level level;
    struct message *message; /* It is owned. */
};

struct alert {
    enum kap_level level;
    /* Since when the person on call has been owed this critical alert, or 0. */
    int64_t owed_ns;
    /* When the alert last ended, or 0. */
    int64_t ended_ns;
    /* The highest level that each phone has received since the alert began. */
    enum kap_level received[PEOPLE];
    /* Twilio has accepted a message with the alert for the person since it began, whether or not it has arrived. */
    bool was_sent[PEOPLE];
    /* Somebody has acknowledged the critical alert, and a problem has said why it is late. */
    bool is_acknowledged, is_explained;
    /* A handover or a late repetition has ended the acknowledgement, also one that the alert had from its incident. */
    bool is_reopened;
    /* Until when the person to whom it was handed over has time to answer. */
    int64_t handover_end_ns;
    /* Since when the alert has been critical and unanswered without a page or a problem, or 0. */
    int64_t quiet_ns;
    /* The person on call was called since the alert last needed an answer anew, and has missed any call about it. */
    bool is_ringing, was_missed;
    /* When that person missed the first call, or 0 if no further call is owed. */
    int64_t missed_ns;
};

struct night {
    struct kap_random *random;
    struct kap_clock clock;
    int64_t now_ns, end_ns;
    struct server_options options;
    struct server *server;
    /* The actions to come, with the earliest at the end. */
    struct action *actions;
    size_t nactions, actions_cap;
    /* People acknowledge each message within 25 s. Otherwise they answer one in `messages_per_answer`. */
    bool are_attentive;
    int messages_per_answer;
    enum fault fault;
    int64_t fault_ns, fault_end_ns;
    struct alert alerts[ALERTS];
    int64_t silenced_until_ns[RULES];
    /* Somebody has acknowledged an incident with critical alerts of this rule, and so its further hosts. */
    bool is_covered[RULES][SITES];
    int64_t called_ns[PEOPLE];
    /* When an SMS was deleted as the first contact, or 0. */
    int64_t edited_ns;
    /* Each person is away from the first of these times until the second. */
    int64_t away_ns[PEOPLE][2];
    /* When person 0 is removed, or 0. Person 1 is the successor. */
    int64_t removed_ns;
    /* Who is on call, and since when. */
    int on_call;
    int64_t on_call_ns;
    int ncalls;
    bool is_traced;
};

#define TRACE(n, format, ...) \
    ((n)->is_traced ? print_message("%8.2f " format "\n", (double)((n)->now_ns - START_NS) / KAP_S, __VA_ARGS__) \
                    : (void)0)

static int draw(struct night *n, int below)
{
    return (int)kap_random_below(n->random, (uint64_t)below);
}

static int64_t draw_time(struct night *n, int64_t below_ns)
{
    return (int64_t)kap_random_below(n->random, (uint64_t)below_ns);
}

static void plan(struct night *n, struct action action)
{
    KAP_GROW(n->actions, n->actions_cap, n->nactions + 1);
    size_t i = n->nactions++;
    for (; i > 0 && n->actions[i - 1].at_ns <= action.at_ns; i--)
        n->actions[i] = n->actions[i - 1];
    n->actions[i] = action;
}

/* --- The oracle --- */

static bool is_absent(const struct night *n, int person, int64_t time_ns)
{
    return (n->away_ns[person][0] <= time_ns && time_ns < n->away_ns[person][1]) ||
           (person == 0 && n->removed_ns && n->removed_ns <= time_ns);
}

static bool is_everybody_absent(const struct night *n, int64_t time_ns)
{
    return is_absent(n, 0, time_ns) && is_absent(n, 1, time_ns) && is_absent(n, 2, time_ns);
}

/* The next person stands in for an absent one. If everybody is away, it is the one whose shift it is. */
static int get_person_on_call(const struct night *n)
{
    const int planned = n->now_ns >= n->options.shift_ns || (n->removed_ns && n->now_ns >= n->removed_ns);
    for (int person = planned; person < PEOPLE; person++)
        if (!is_absent(n, person, n->now_ns))
            return person;
    return planned;
}

/* Fails if the person has been absent, and another one has not, for as long as a call can wait in its queue. Whoever
 * was paged before an absence still learns that the level has fallen. */
static void check_absence(const struct night *n, const struct message *m)
{
    const int person = m->person;
    bool is_page = false;
    for (int a = 0; a < ALERTS; a++)
        is_page |= m->levels[a] != KAP_LEVEL_OK && m->levels[a] >= n->alerts[a].received[person];
    if (!is_page)
        return;
    for (int64_t time_ns = n->now_ns - 90 * KAP_S; time_ns <= n->now_ns; time_ns += TICK_NS)
        if (!is_absent(n, person, time_ns) || is_everybody_absent(n, time_ns))
            return;
    fail_msg("person %d is paged while absent, although another one is there", person);
}

static bool is_silenced(const struct night *n, int alert)
{
    return n->now_ns < n->silenced_until_ns[get_rule(alert)];
}

static bool needs_answer(const struct night *n, int a)
{
    const struct alert *alert = &n->alerts[a];
    return alert->level == KAP_LEVEL_CRITICAL && !is_silenced(n, a) && !alert->is_acknowledged &&
           (alert->is_reopened || !n->is_covered[get_rule(a)][get_site(a)]);
}

/* Notes that Twilio has accepted a message. */
static void note_sent(struct night *n, const struct message *m)
{
    for (int a = 0; a < ALERTS; a++) {
        struct alert *alert = &n->alerts[a];
        if (m->levels[a] == KAP_LEVEL_OK || alert->level == KAP_LEVEL_OK)
            continue;
        alert->was_sent[m->person] = true;
        alert->quiet_ns = 0;
        if (m->person == get_person_on_call(n)) { /* An SMS means that the person's turn has begun again. */
            alert->is_ringing = m->is_call && m->levels[a] == KAP_LEVEL_CRITICAL;
            alert->missed_ns = 0;
        }
        if (m->is_call && get_person_on_call(n) == 0 && !n->on_call_ns && alert->is_acknowledged &&
            server_get_ack_time(n->server, a))
            fail_msg("somebody is called about the acknowledged alert %d", a);
    }
}

/* Notes that a call has ended. Whether it has rung out or a voicemail has taken it, only the key is an answer. */
static void note_end_of_call(struct night *n, const struct message *m)
{
    for (int a = 0; a < ALERTS; a++) {
        struct alert *alert = &n->alerts[a];
        if (m->levels[a] == KAP_LEVEL_OK || m->person != get_person_on_call(n))
            continue;
        if (alert->is_ringing && !alert->was_missed)
            alert->missed_ns = n->now_ns;
        alert->was_missed = true;
    }
}

/* Posts an alert. A repetition is a new outage if the acknowledgement is old enough, and otherwise must not end it. */
static void post_alert(struct night *n, int a)
{
    const int64_t ack_ns = server_get_ack_time(n->server, a);
    const bool is_new_outage = ack_ns && n->now_ns - ack_ns > n->options.new_outage_after_ns && !is_silenced(n, a);
    if (is_new_outage) {
        TRACE(n, "alert %d is a new outage", a);
        n->alerts[a] = (struct alert){ .is_reopened = true };
    }
    n->alerts[a].level = KAP_LEVEL_CRITICAL;
    server_post(n->server, a);
    if (!is_new_outage && server_get_ack_time(n->server, a) != ack_ns)
        fail_msg("an early repetition has ended the acknowledgement of the alert %d", a);
}

static void note_received(struct night *n, const struct message *m)
{
    for (int a = 0; a < ALERTS; a++) {
        if (m->levels[a] == KAP_LEVEL_OK)
            continue;
        TRACE(n, "    alert %d, %s", a, kap_level_name(m->levels[a]));
        /* An SMS that was only being gathered when its alert ended is still sent, or nobody would hear of a brief alert. */
        if (!m->is_call && n->alerts[a].level == KAP_LEVEL_OK && n->now_ns - n->alerts[a].ended_ns <= 3 * KAP_S)
            continue;
        if (n->alerts[a].level == KAP_LEVEL_OK || is_silenced(n, a))
            fail_msg("a phone gets the alert %d, which has ended or is silenced", a);
        if (n->are_attentive && n->fault == NO_FAULT && m->person > get_person_on_call(n))
            fail_msg("the next person is woken for the alert %d, although the first acknowledges everything", a);
        n->alerts[a].received[m->person] = KAP_MAX(n->alerts[a].received[m->person], m->levels[a]);
    }
}

/* A key acknowledges what the call has said. The page behind a link shows the present level of the alerts that were
 * sent to the person, even if their own message has not arrived. */
static void note_press(struct night *n, const struct message *m)
{
    for (int a = 0; a < ALERTS; a++) {
        struct alert *alert = &n->alerts[a];
        const bool is_known = m->is_call ? m->levels[a] == KAP_LEVEL_CRITICAL
                                         : m->levels[a] || (m->nalerts > 1 && alert->was_sent[m->person]);
        if (!is_known || alert->level != KAP_LEVEL_CRITICAL)
            continue;
        alert->is_acknowledged = true;
        n->is_covered[get_rule(a)][get_site(a)] |= m->nalerts > 1;
    }
}

static void note_level(struct night *n, int alert, enum kap_level level)
{
    bool has_open = false;
    if (level == KAP_LEVEL_OK)
        n->alerts[alert] = (struct alert){ .ended_ns = n->now_ns };
    n->alerts[alert].level = level;
    for (int a = get_rule(alert) * HOSTS; get_rule(a) == get_rule(alert); a++)
        has_open |= n->alerts[a].level != KAP_LEVEL_OK && get_site(a) == get_site(alert);
    n->is_covered[get_rule(alert)][get_site(alert)] &= has_open;
}

/* Checks a critical alert that the person on call has not received yet. */
static void check_owed_alert(struct night *n, int a)
{
    struct alert *alert = &n->alerts[a];
    const int64_t waited_ns = n->now_ns - alert->owed_ns;
    const bool has_only_calls = n->options.contacts == ONLY_CALL || n->options.contacts == TWO_CALLS;
    const bool was_just_called = has_only_calls && n->called_ns[get_person_on_call(n)] > alert->owed_ns - KAP_MINUTE;
    /* A message may fail while the alert is below CRITICAL or silenced, and is not sent again for that. */
    const bool has_met_fault = n->fault != NO_FAULT && n->now_ns >= n->fault_ns &&
                               (n->fault >= UNAUTHORIZED || alert->owed_ns < n->fault_end_ns + 30 * KAP_S);
    const int64_t limit_ns = (was_just_called ? 90 : 30) * KAP_S;
    if (waited_ns <= limit_ns)
        return;
    alert->is_explained = alert->is_explained || (has_met_fault && server_has_problem(n->server, get_rule(a)));
    if (!alert->is_explained)
        fail_msg("the critical alert %d has not reached the person on call in %d s, and no problem says why", a,
                 (int)(limit_ns / KAP_S));
    const bool is_permanent = n->fault == UNAUTHORIZED || (n->fault == NO_RECEPTION && n->options.contacts == ONLY_SMS);
    if (!is_permanent && n->now_ns > KAP_MAX(n->fault_end_ns, alert->owed_ns) + 4 * KAP_MINUTE)
        fail_msg("the person on call is not tried again for the alert %d after a temporary failure", a);
}

/* Returns the schedule's longest pause. In a team of one, also because of absences, the step `next` has nobody. */
static int64_t get_longest_pause(const struct night *n)
{
    const bool may_lack_next = n->options.team == 1 || n->options.has_real_schedule;
    return KAP_MAX(n->options.step_ns * (may_lack_next ? 2 : 1), n->options.repeat_ns);
}

/* Checks that an alert which needs an answer keeps paging, or that a problem says why it does not. */
static void check_next_page(struct night *n, int a)
{
    struct alert *alert = &n->alerts[a];
    const int64_t limit_ns = get_longest_pause(n) + 3 * KAP_MINUTE;
    const bool looks_at_status = n->now_ns / TICK_NS % 40 == 0 && n->now_ns - alert->quiet_ns > KAP_MINUTE;
    if (!alert->quiet_ns || (looks_at_status && server_has_problem(n->server, get_rule(a))))
        alert->quiet_ns = n->now_ns;
    if (n->now_ns - alert->quiet_ns > limit_ns)
        fail_msg("the unanswered alert %d has not paged for %d s, and no problem says why", a, (int)(limit_ns / KAP_S));
}

/* Checks that a first call without the key is made again after a minute, plus the time in the queue. */
static void check_second_call(struct night *n, int a)
{
    const int64_t missed_ns = n->alerts[a].missed_ns;
    const bool has_shift_changed = missed_ns - KAP_MINUTE < n->on_call_ns;
    if (missed_ns && n->fault == NO_FAULT && !has_shift_changed && n->now_ns - missed_ns > KAP_MINUTE + 90 * KAP_S)
        fail_msg("the person on call is not called again for the alert %d after a call without the key", a);
}

static void check_alerts(struct night *n)
{
    const int person = get_person_on_call(n);
    if (person != n->on_call)
        n->on_call_ns = n->now_ns;
    n->on_call = person;
    for (int a = 0; a < ALERTS; a++) {
        struct alert *alert = &n->alerts[a];
        const bool is_unanswered = needs_answer(n, a);
        if (is_unanswered)
            check_next_page(n, a);
        else
            alert->quiet_ns = 0;
        if (!is_unanswered || n->now_ns < alert->handover_end_ns) {
            alert->owed_ns = alert->missed_ns = 0;
            alert->is_ringing = false;
            continue;
        }
        check_second_call(n, a);
        if (alert->received[person] == KAP_LEVEL_CRITICAL) {
            alert->owed_ns = 0;
            continue;
        }
        if (!alert->owed_ns || alert->owed_ns < n->on_call_ns)
            alert->owed_ns = n->now_ns;
        check_owed_alert(n, a);
    }
}

/* --- Twilio and the people --- */

static void plan_response(struct night *n, const struct message *m, int kind, int64_t after_ns)
{
    plan(n, (struct action){ n->now_ns + after_ns, kind, .message = memcpy(KAP_NEW(struct message), m, sizeof *m) });
}

static int receive_request(void *ctx, const struct message *m)
{
    static const int statuses[FAULTS] = { 201, 503, 429, 401, 201 };
    struct night *n = ctx;
    const enum fault fault = n->now_ns >= n->fault_ns && n->now_ns < n->fault_end_ns ? n->fault : NO_FAULT;
    TRACE(n, "%s to person %d with %d alerts, fault %d", m->is_call ? "call" : "SMS", m->person, m->nalerts, fault);
    if (statuses[fault] != 201 || m->nalerts == 0)
        return statuses[fault];
    if (m->is_call) {
        /* An SMS that waits while its contact becomes a call is sent as one, outside the interval of the calls. */
        assert_true(n->now_ns - n->called_ns[m->person] >= KAP_MINUTE ||
                    (n->edited_ns && n->called_ns[m->person] < n->edited_ns + SMS_WAIT_NS));
        n->called_ns[m->person] = n->now_ns;
        n->ncalls++;
    }
    check_absence(n, m);
    note_sent(n, m);
    if (fault == NO_RECEPTION) {
        plan_response(n, m, UNDELIVERED, KAP_S);
        return 201;
    }
    note_received(n, m);
    const bool answers = n->are_attentive || draw(n, n->messages_per_answer) == 0;
    if (answers)
        plan_response(n, m, PRESS, 5 * KAP_S + draw_time(n, 20 * KAP_S));
    if (m->is_call) /* A voicemail completes a call just as a person does. */
        plan_response(n, m, answers || draw(n, 2) ? COMPLETED : NO_ANSWER, 30 * KAP_S);
    return 201;
}

/* Hands a critical alert over to anybody, whether or not it is acknowledged. */
static void hand_over(struct night *n, int a)
{
    struct alert *alert = &n->alerts[a];
    const int person = draw(n, PEOPLE);
    if (alert->level != KAP_LEVEL_CRITICAL || alert->received[get_person_on_call(n)] != KAP_LEVEL_CRITICAL)
        return;
    TRACE(n, "alert %d is handed over to person %d", a, person);
    alert->is_acknowledged = false;
    alert->is_reopened = true;
    alert->handover_end_ns = n->now_ns + n->options.step_ns;
    alert->quiet_ns = 0;
    server_hand_over(n->server, a, person);
}

static void perform(struct night *n, struct action a)
{
    if (a.kind == RAISE) {
        TRACE(n, "alert %d is %s", a.alert, kap_level_name(a.level));
        note_level(n, a.alert, a.level);
        server_raise(n->server, a.alert, a.level);
    } else if (a.kind == POST) {
        post_alert(n, a.alert);
    } else if (a.kind == HAND_OVER) {
        hand_over(n, a.alert);
    } else if (a.kind == DELETE_CONTACTS) {
        TRACE(n, "each person deletes the first of the contacts %d", n->options.contacts);
        n->edited_ns = n->options.contacts == SMS_THEN_CALL ? n->now_ns : 0;
        n->options.contacts = ONLY_CALL;
        for (int alert = 0; alert < ALERTS; alert++) /* The manual promises no repetition of a call in progress. */
            n->alerts[alert].is_ringing = false;
        server_delete_first_contacts(n->server);
    } else if (a.kind == REMOVE) {
        TRACE(n, "person %d is removed", 0);
        server_remove_person(n->server, 0, 1);
    } else if (a.kind == SILENCE) {
        const int seconds = 10 + draw(n, 200);
        TRACE(n, "rule %d is silenced for %d s", get_rule(a.alert), seconds);
        n->silenced_until_ns[get_rule(a.alert)] = n->now_ns + seconds * KAP_S;
        server_silence(n->server, get_rule(a.alert), seconds);
    } else if (a.kind == PRESS) {
        TRACE(n, "person %d acknowledges a message with %d alerts", a.message->person, a.message->nalerts);
        note_press(n, a.message);
        server_acknowledge(n->server, a.message);
    } else {
        const enum kap_miss miss = a.kind == COMPLETED     ? KAP_MISS_NO_KEY
                                   : a.kind == UNDELIVERED ? KAP_MISS_UNDELIVERABLE
                                                           : KAP_MISS_NO_ANSWER;
        TRACE(n, "person %d %s", a.message->person, a.kind == COMPLETED ? "or a voicemail hangs up" : "is not reached");
        if (a.message->is_call)
            note_end_of_call(n, a.message);
        server_report_outcome(n->server, a.message, miss);
    }
    kap_free(a.message);
}

/* --- Nights --- */

static int64_t read_clock(void *ctx)
{
    return ((const struct night *)ctx)->now_ns;
}

static void init_night(struct night *n, struct kap_random *random)
{
    *n = (struct night){ random,
                         { read_clock, read_clock, n },
                         START_NS,
                         START_NS + NIGHT_NS,
                         .are_attentive = true,
                         .messages_per_answer = 3 };
    n->is_traced = kap_str_is(kap_str(getenv("KAP_SEEDS")), "1");
    n->options = (struct server_options){ &n->clock, .shift_ns = INT64_MAX, .on_request = receive_request, .ctx = n };
    n->options.team = PEOPLE;
    n->options.seed = (uint64_t)draw(n, INT32_MAX);
    n->options.contacts = (enum contacts)draw(n, CONTACT_CHOICES);
    n->options.step_ns = (draw(n, 2) ? 5 : 1) * KAP_MINUTE;
    n->options.repeats_first_step = draw(n, 4) == 0;
}

static void play(struct night *n)
{
    TRACE(n, "contacts %d, steps of %d s, first one repeated: %d, shift at %lld, attentive: %d", n->options.contacts,
          (int)(n->options.step_ns / KAP_S), n->options.repeats_first_step,
          (long long)((n->options.shift_ns - START_NS) / KAP_S), n->are_attentive);
    TRACE(n, "team of %d, repeat after %d s", n->options.team, (int)(n->options.repeat_ns / KAP_S));
    n->server = server_new(&n->options);
    for (int person = 0; person < PEOPLE; person++)
        if (n->away_ns[person][1])
            server_add_absence(n->server, person, n->away_ns[person][0], n->away_ns[person][1]);
    for (; n->now_ns < n->end_ns; n->now_ns += TICK_NS) {
        for (; n->nactions && n->actions[n->nactions - 1].at_ns <= n->now_ns; n->now_ns += KAP_US)
            perform(n, n->actions[--n->nactions]);
        server_run(n->server);
        check_alerts(n);
    }
    server_free(n->server);
    while (n->nactions)
        kap_free(n->actions[--n->nactions].message);
    kap_free(n->actions);
}

/* Plans an alert that begins at the level, and then changes up to `changes` times at intervals below `pace_ns`. */
static void plan_alert(struct night *n, int alert, enum kap_level level, int64_t at_ns, int changes, int64_t pace_ns)
{
    static const enum kap_level levels[] = { KAP_LEVEL_OK, KAP_LEVEL_OK, KAP_LEVEL_WARNING, KAP_LEVEL_CRITICAL };
    for (int left = draw(n, changes + 1); left >= 0; left--) {
        plan(n, (struct action){ at_ns, RAISE, alert, level });
        level = levels[draw(n, KAP_COUNT(levels))];
        at_ns += draw_time(n, pace_ns);
    }
}

static void plan_outage(struct night *n)
{
    enum { ONE_ALERT, FLAPPING, ALL_RULES_OF_A_HOST, ALL_HOSTS_OF_A_RULE, MAINTENANCE, KINDS };
    const int kind = draw(n, KINDS), alert = draw(n, ALERTS);
    const enum kap_level level = draw(n, 2) ? KAP_LEVEL_CRITICAL : KAP_LEVEL_WARNING;
    const int64_t at_ns = START_NS + draw_time(n, NIGHT_NS * 2 / 3), spread_ns = draw(n, 2) ? KAP_S : KAP_MINUTE;
    if (kind == MAINTENANCE)
        plan(n, (struct action){ at_ns, SILENCE, alert });
    if (kind == FLAPPING)
        plan_alert(n, alert, level, at_ns, 12, 20 * KAP_S);
    for (int a = 0; a < ALERTS; a++)
        if ((kind == ONE_ALERT && a == alert) || (kind == ALL_RULES_OF_A_HOST && a % HOSTS == alert % HOSTS) ||
            (kind == ALL_HOSTS_OF_A_RULE && get_rule(a) == get_rule(alert)))
            plan_alert(n, a, level, at_ns + draw_time(n, spread_ns), 2, 5 * KAP_MINUTE);
}

static void play_random_night(struct kap_random *random)
{
    struct night n;
    init_night(&n, random);
    n.are_attentive = draw(&n, 2);
    if (draw(&n, 3) == 0)
        n.options.shift_ns = START_NS + draw_time(&n, NIGHT_NS);
    n.fault = draw(&n, 2) ? NO_FAULT : (enum fault)(1 + draw(&n, FAULTS - 1));
    n.fault_ns = START_NS + draw_time(&n, NIGHT_NS / 2);
    n.fault_end_ns = n.fault_ns + draw_time(&n, 3 * KAP_MINUTE);
    for (int outages = 2 + draw(&n, 10); outages > 0; outages--)
        plan_outage(&n);
    play(&n);
}

/* Plans a sender that never closes its alert, and repeats it each minute or only now and then. */
static void plan_sender(struct night *n, int alert, int64_t at_ns)
{
    const bool is_regular = draw(n, 2);
    for (; at_ns < n->end_ns; at_ns += is_regular ? KAP_MINUTE : KAP_S + draw_time(n, 15 * KAP_MINUTE))
        plan(n, (struct action){ at_ns, POST, alert });
}

/* Each alert has a rule of its own, so that the problem of another alert excuses nothing. */
static void play_long_night(struct kap_random *random)
{
    struct night n;
    init_night(&n, random);
    n.end_ns = START_NS + LONG_NIGHT_NS;
    n.are_attentive = false;
    n.messages_per_answer = draw(&n, 2) ? 4 : 40;
    n.options.team = 1 + draw(&n, PEOPLE);
    n.options.repeat_ns = draw(&n, 2) ? 5 * KAP_MINUTE : 0;
    n.options.new_outage_after_ns = 8 * KAP_MINUTE;
    if (n.options.team > 1 && draw(&n, 4) == 0)
        n.options.shift_ns = START_NS + draw_time(&n, LONG_NIGHT_NS);
    if ((n.options.contacts == SMS_THEN_CALL || n.options.contacts == TWO_CALLS) && draw(&n, 2))
        plan(&n, (struct action){ START_NS + draw_time(&n, NIGHT_NS), DELETE_CONTACTS });
    for (int rule = draw(&n, 4); rule >= 0; rule--) {
        const int alert = rule * HOSTS + draw(&n, HOSTS);
        const int64_t at_ns = START_NS + draw_time(&n, NIGHT_NS);
        if (draw(&n, 2))
            plan_sender(&n, alert, at_ns);
        else
            plan_alert(&n, alert, KAP_LEVEL_CRITICAL, at_ns, 1, LONG_NIGHT_NS);
        if (draw(&n, 2))
            plan(&n, (struct action){ at_ns + draw_time(&n, 10 * KAP_MINUTE), HAND_OVER, alert });
        if (draw(&n, 6) == 0)
            plan(&n, (struct action){ at_ns + draw_time(&n, NIGHT_NS), SILENCE, alert });
    }
    play(&n);
}

/* Each person may be away for the whole night, or from some time on, or until then. */
static void play_night_with_absences(struct kap_random *random)
{
    struct night n;
    init_night(&n, random);
    n.end_ns = START_NS + LONG_NIGHT_NS;
    n.are_attentive = false;
    n.messages_per_answer = draw(&n, 2) ? 4 : 40;
    n.options.has_real_schedule = true;
    n.options.repeat_ns = 5 * KAP_MINUTE;
    for (int person = 0; person < PEOPLE; person++) {
        const int64_t times_ns[] = { START_NS - KAP_HOUR, START_NS + draw_time(&n, LONG_NIGHT_NS),
                                     n.end_ns + KAP_HOUR };
        if (draw(&n, 3) == 0)
            continue;
        const int first = draw(&n, 2);
        n.away_ns[person][0] = times_ns[first];
        n.away_ns[person][1] = times_ns[first ? 2 : 1 + draw(&n, 2)];
        TRACE(&n, "person %d is away from %d to %d", person, (int)((n.away_ns[person][0] - START_NS) / KAP_S),
              (int)((n.away_ns[person][1] - START_NS) / KAP_S));
    }
    if (draw(&n, 3) == 0) {
        n.removed_ns = START_NS + draw_time(&n, LONG_NIGHT_NS);
        plan(&n, (struct action){ n.removed_ns, REMOVE });
    }
    for (int rule = draw(&n, 4); rule >= 0; rule--) {
        const int64_t at_ns = START_NS + draw_time(&n, LONG_NIGHT_NS * 2 / 3);
        plan_alert(&n, rule * HOSTS, KAP_LEVEL_CRITICAL, at_ns, 1, LONG_NIGHT_NS);
    }
    play(&n);
}

/* The second contact's call often waits for `call-interval` at the moment of the deletion. */
static void play_deletion_of_contacts(struct kap_random *random)
{
    struct night n;
    init_night(&n, random);
    n.are_attentive = false;
    n.messages_per_answer = 40;
    n.options.contacts = TWO_CALLS;
    const int64_t deleted_ns = START_NS + 2 * KAP_MINUTE + draw_time(&n, 30 * KAP_S);
    plan(&n, (struct action){ START_NS, RAISE, 0, KAP_LEVEL_CRITICAL });
    plan(&n, (struct action){ deleted_ns, DELETE_CONTACTS });
    plan(&n, (struct action){ deleted_ns + 10 * KAP_S, RAISE, HOSTS + 1, KAP_LEVEL_CRITICAL });
    play(&n);
}

static void play_storm(struct kap_random *random)
{
    struct night n;
    init_night(&n, random);
    n.options.contacts = ONLY_CALL;
    const int64_t spread_ns = 1 + draw_time(&n, 2 * KAP_MINUTE);
    for (int a = 0; a < ALERTS; a++)
        plan(&n, (struct action){ START_NS + draw_time(&n, spread_ns), RAISE, a, KAP_LEVEL_CRITICAL });
    play(&n);
    assert_in_range(n.ncalls, 1, 3);
}

/* While Twilio fails, the second step names the person on call again, and its page replaces the waiting one. */
static void play_repeated_step_during_outage(struct kap_random *random)
{
    struct night n;
    init_night(&n, random);
    n.options.contacts = SMS_THEN_CALL;
    n.options.step_ns = KAP_MINUTE;
    n.options.repeats_first_step = true;
    n.fault = UNAVAILABLE;
    n.fault_ns = START_NS;
    n.fault_end_ns = START_NS + 2 * KAP_MINUTE;
    plan(&n, (struct action){ START_NS, RAISE, 0, KAP_LEVEL_CRITICAL });
    plan(&n, (struct action){ START_NS + 30 * KAP_S + draw_time(&n, 5 * KAP_S), RAISE, HOSTS, KAP_LEVEL_CRITICAL });
    play(&n);
}

TEST(a_failing_contact_stays_a_problem_when_its_page_is_replaced)
{
    for_seeds(5, play_repeated_step_during_outage);
}

static void play_seed(uint64_t seed, void (*play_night)(struct kap_random *random))
{
    struct kap_random random;
    kap_random_seed(&random, seed);
    play_night(&random);
}

TEST(random_nights_reach_the_person_on_call_and_let_the_next_one_sleep)
{
    for_seeds(40, play_random_night);
}

/* In this night a silence ends while the step of the alert's incident is overdue, and waits for the answer to a call. */
TEST(the_end_of_a_silence_does_not_wake_the_next_person)
{
    play_seed(2701071818, play_random_night);
}

/* Two calls about the previous outage of the alert were unanswered. */
TEST(a_new_outage_is_called_again_after_a_minute)
{
    play_seed(2701072926, play_long_night);
}

/* The person has deleted a contact, which changes the name of the next one, and then misses a call about several alerts. */
TEST(a_missed_call_is_repeated_after_the_deletion_of_another_contact)
{
    play_seed(2701078124, play_long_night);
    play_seed(2701080564, play_long_night);
}

TEST(random_long_nights_keep_paging_until_a_person_answers)
{
    for_seeds(60, play_long_night);
}

TEST(random_absences_and_removals_lose_no_page_and_let_the_absent_sleep)
{
    for_seeds(30, play_night_with_absences);
}

TEST(the_waiting_call_of_a_deleted_contact_holds_no_other_one_back)
{
    for_seeds(5, play_deletion_of_contacts);
}

TEST(random_storms_of_200_alerts_in_eight_topics_are_at_most_three_calls)
{
    for_seeds(5, play_storm);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    kap_log_set_level(KAP_LOG_OFF);
    return run_all_tests(NULL, NULL);
}
