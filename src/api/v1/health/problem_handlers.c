/* The health check of alert handlers and on-call schedules (problem_checks.h). It raises a *problem*, which is a fault
 * that the server reports about itself, for those whose alerts reach nobody.
 *
 * Many handlers can fail for one cause, such as a mail server that is down. So failures are collected first, and a
 * large group with the same cause becomes one problem. A problem that lasts gets an alert in the topic
 * KAP_TASK_ALERTS_TOPIC; kap_problem_limit_delay() with 0 makes that alert due at once. */
#include "api/v1/health/problem_checks.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/lifecycle/forwarded.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/table/table.h"
#include "api/v1/validation.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "cluster/alerts/alerts.h"
#include "cluster/alerts/alerts_api.h"
#include "tasks/task.h"

/* A handler must have accepted nothing for this long before its problem gets an alert. */
#define ALERT_AFTER_NS (60 * KAP_S)
/* Up to this many handlers with the same cause get a problem each. More are combined into one. */
enum { SEPARATE_MAX = 3 };
/* The most handlers that are reported as unusable. One disabled service may affect thousands. */
enum { UNUSABLE_MAX = 10 };

/* One failing handler. */
struct failure {
    /* The subject of its problem ("TOPIC/HANDLER"), and the problem's text. */
    const char *subject, *text;
    /* The key for grouping: the error, or else the handler's name. For a handler in a script, the name shows its
     * kind. */
    const char *cause;
    /* `is_open` means that the handler already has a problem of its own. `needs_alert` means that the failure must be
     * alerted at once. */
    bool is_open, needs_alert;
};

/* The failures that one check has found. They and their strings are in `arena`. */
struct failures {
    const struct kap_api *api;
    struct kap_arena *arena;
    struct failure *v;
    size_t n;
    /* The number of handlers that the validation has found unable to send. */
    size_t nunusable;
    /* Whether anybody is sent the alerts about problems. */
    bool is_monitored;
};

static const char *make_subject(const struct failures *all, struct kap_str topic, struct kap_str name)
{
    return kap_arena_printf(all->arena, "%.*s/%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(name));
}

/* Adds a failing handler to `all`. A handler of the topic for the server's own problems is raised separately and
 * without an alert instead, because an alert about a handler of its own topic would keep itself open. */
static void add_failure(struct failures *all, struct kap_str topic, struct kap_str handler, struct failure f)
{
    f.subject = make_subject(all, topic, handler);
    if (kap_str_is(topic, KAP_TASK_ALERTS_TOPIC)) {
        kap_problem_raise(KAP_PROBLEM_HANDLER_FAILS, kap_str(f.subject), "%s", f.text);
        return;
    }
    f.text = kap_arena_strdup(all->arena, f.text);
    f.cause = kap_arena_str(all->arena, f.cause[0] ? kap_str(f.cause) : handler).p;
    f.is_open = kap_problem_is_open(KAP_PROBLEM_HANDLER_FAILS, kap_str(f.subject));
    all->v = KAP_ARENA_GROW(all->arena, all->v, all->n);
    all->v[all->n++] = f;
}

/* Adds a failure for a handler that has accepted no delivery for KAP_HANDLER_STUCK_NS. */
static void on_stuck_handler(void *ctx, const struct kap_stuck_handler *s)
{
    struct failures *all = ctx;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (s->for_ns < KAP_HANDLER_STUCK_NS)
        return;
    kap_buf_addf(&text, "handler %.*s of topic %.*s has taken no alerts from %.*s since ", KAP_STR_ARG(s->handler),
                 KAP_STR_ARG(s->topic), KAP_STR_ARG(all->api->hostname));
    kap_time_rfc3339nano(&text, (kap_clock_wall(all->api->clock) - s->for_ns) / KAP_S * KAP_S);
    if (s->waiting) /* If no events wait here, another member has taken over their delivery. */
        kap_buf_addf(&text, ", %zu wait there", s->waiting);
    if (s->error[0])
        kap_buf_addf(&text, ": %s", s->error);
    add_failure(all, s->topic, s->handler,
                (struct failure){ .text = text.p, .cause = s->error, .needs_alert = s->for_ns >= ALERT_AFTER_NS });
}

/* Handles open alerts that have not reached their recipients. Alerts that a handler's endpoint has refused count as a
 * failure of that handler. Other reasons, such as a missing schedule or no matching handler, are raised as a problem
 * directly. Alerts that the user's filters leave out, or that have run out of steps, are only a warning. */
static void on_unreached_alerts(void *ctx, const struct kap_unreached_alerts *u)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_unreached_write_text(u, &text);
    if (u->why == KAP_UNREACHED_REFUSED) {
        /* If other handlers have got the alerts, an alert about the problem is only of use if somebody is sent it.
         * If all contacts have failed, NobodyReached alerts already. */
        const struct failures *all = ctx;
        const bool needs_alert = u->has_reached_nobody ? !kap_is_contact(u->name) : all->is_monitored;
        add_failure(ctx, u->topic, u->name,
                    (struct failure){ .text = text.p, .cause = "", .needs_alert = needs_alert });
        return;
    }
    if (u->why == KAP_UNREACHED_FILTERED) {
        const struct failures *all = ctx;
        const char *subject = kap_arena_printf(all->arena, "routing of the topic %.*s", KAP_STR_ARG(u->topic));
        kap_problem_raise(KAP_PROBLEM_DEFINITION_SUSPECT, kap_str(subject), "%s", text.p);
        return;
    }
    const struct kap_str subject = kap_str(make_subject(ctx, u->topic, u->name));
    if (u->why == KAP_UNREACHED_EXHAUSTED) {
        kap_problem_raise(KAP_PROBLEM_NOBODY_ANSWERED, subject, "%s", text.p);
        return;
    }
    kap_problem_raise(KAP_PROBLEM_NOBODY_REACHED, subject, "%s", text.p);
    if (!kap_str_is(u->topic, KAP_TASK_ALERTS_TOPIC))
        kap_problem_limit_delay(KAP_PROBLEM_NOBODY_REACHED, subject, 0);
}

/* Orders failures by cause, then those with an open problem first, then by subject. */
static int compare_failures(const void *a, const void *b)
{
    const struct failure *x = a, *y = b;
    const int order = strcmp(x->cause, y->cause);
    return order ? order : x->is_open != y->is_open ? y->is_open - x->is_open : strcmp(x->subject, y->subject);
}

/* Raises the problems for `n` failures with the same cause. If there are many, the first one represents those that get
 * no problem of their own. Problems that are already open are kept, because ending them would send a false recovery. */
static void raise_failure_group(const struct failure *v, size_t n)
{
    size_t raised = n <= SEPARATE_MAX ? n : 1;
    while (raised < n && v[raised].is_open)
        raised++;
    for (size_t i = 0; i < raised; i++) {
        if (i == 0 && raised < n)
            kap_problem_raise(KAP_PROBLEM_HANDLER_FAILS, kap_str(v[i].subject),
                              "%s; %zu more handlers fail in the same way, such as %s", v[i].text, n - raised,
                              v[raised].subject);
        else
            kap_problem_raise(KAP_PROBLEM_HANDLER_FAILS, kap_str(v[i].subject), "%s", v[i].text);
    }
    for (size_t i = 0; i < n; i++)
        if (v[i].needs_alert)
            kap_problem_limit_delay(KAP_PROBLEM_HANDLER_FAILS, kap_str(v[i < raised ? i : 0].subject), 0);
}

static void raise_unusable_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *reason)
{
    struct failures *all = ctx;
    if (all->nunusable++ < UNUSABLE_MAX)
        kap_problem_raise(KAP_PROBLEM_DEFINITION_SUSPECT,
                          kap_str(kap_arena_printf(all->arena, "handler %s", make_subject(all, topic, id))),
                          "handler %.*s of topic %.*s cannot work: %s", KAP_STR_ARG(id), KAP_STR_ARG(topic), reason);
}

/* Appends the name and the topic of a heartbeat whose alert reaches nobody to the JSON array `ctx`. */
static void collect_unheard_heartbeat(void *ctx, struct kap_str name, struct kap_str topic, bool is_unheard)
{
    if (is_unheard)
        json_array_append_new(ctx, json_pack("[o, o]", kap_json_tree_str(name), kap_json_tree_str(topic)));
}

/* A task may have a topic without handlers on purpose, but a heartbeat exists only to notify somebody. */
static void check_heartbeats(struct failures *all)
{
    json_auto_t *unheard = json_array();
    kap_topics_each_heartbeat(all->api->topics, collect_unheard_heartbeat, unheard);
    for (size_t i = 0; i < json_array_size(unheard); i++) {
        const json_t *pair = json_array_get(unheard, i);
        const struct kap_str topic = kap_json_text(json_array_get(pair, 1));
        const struct kap_str subject = kap_str(make_subject(all, topic, KAP_STR("")));
        kap_problem_raise(KAP_PROBLEM_NOBODY_REACHED, subject,
                          "the heartbeat %s is overdue, but its topic %s has no handler and names no schedule",
                          json_string_value(json_array_get(pair, 0)), topic.p);
        kap_problem_limit_delay(KAP_PROBLEM_NOBODY_REACHED, subject, 0);
    }
}

static void raise_silent_cell(void *ctx, const struct kap_silent_cell *cell)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "cell %.*s no longer repeats the open alert %.*s", KAP_STR_ARG(cell->number),
                 KAP_STR_ARG(cell->id));
    if (cell->nalerts > 1)
        kap_buf_addf(&text, " and %zu more", cell->nalerts - 1);
    kap_buf_adds(&text, "; no data since ");
    kap_time_rfc3339nano(&text, cell->since_ns);
    kap_problem_raise(KAP_PROBLEM_CELL_SILENT, cell->number, "%s", text.p);
}

void kap_problems_check_handlers(const struct kap_api *api)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf stand_in = { 0 };
    struct failures all = { api, arena };
    all.is_monitored = kap_topics_has_handlers(api->topics, KAP_STR(KAP_TASK_ALERTS_TOPIC)) ||
                       kap_topics_describe_stand_in(api->topics, &stand_in);
    const struct kap_validation_site site = kap_api_get_validation_site(api);
    kap_validate_stored_handlers(&site, raise_unusable_handler, &all);
    kap_alerts_each_stuck_handler(api->alerts, on_stuck_handler, &all);
    kap_topics_each_unreached(api->topics, on_unreached_alerts, &all);
    check_heartbeats(&all);
    kap_topics_each_silent_cell(api->topics, raise_silent_cell, NULL);
    if (all.n)
        qsort(all.v, all.n, sizeof *all.v, compare_failures);
    for (size_t first = 0, end = 0; first < all.n; first = end) {
        while (end < all.n && strcmp(all.v[end].cause, all.v[first].cause) == 0)
            end++;
        raise_failure_group(all.v + first, end - first);
    }
    if (!all.is_monitored && (kap_tasks_count(api->tasks).enabled || kap_topics_count_heartbeats(api->topics)))
        kap_problem_raise(
            KAP_PROBLEM_NOT_MONITORED, KAP_STR(""),
            "topic " KAP_TASK_ALERTS_TOPIC
            " has no handler: nobody is notified when a task cannot run (see docs/operation/monitoring.md)");
}
