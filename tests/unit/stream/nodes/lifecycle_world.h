/* A task with a real alert table on a simulated clock, for tests of the life cycle of groups. */
#ifndef KAP_TESTS_NODES_LIFECYCLE_WORLD_H
#define KAP_TESTS_NODES_LIFECYCLE_WORLD_H

#include "stream/nodes/script.h"

#include "alerts/state/lifecycle/retirements.h"
#include "alerts/state/lifecycle/succession.h"
#include "alerts/state/topics/topics.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

#define START_NS (INT64_C(1800000000) * KAP_S) /* 2027-01-15T08:00:00Z */
#define FROM(by) "stream|from().measurement('m').groupBy(" by ")"
#define TAIL(id) ".id('" id "').message('-').stateChangesOnly().topic('ops')"
#define LIMIT "|alert().crit(lambda: \"v\" > 90)"

static struct world {
    struct kap_runner *runner;
    struct kap_services services;
    struct kap_topics *topics;
    const char *script;
    char run[24];
    struct kap_buf events;
    struct kap_silences *silences;
    /* Is called for each event, unless it is NULL. */
    void (*on_event)(const struct kap_event *ev);
} w;

static int64_t read_clock(void *ctx)
{
    return w.runner ? kap_runner_now(w.runner) : START_NS;
}

static void collect(void *ctx, struct kap_event *ev)
{
    struct kap_decision decision = { 0 };
    kap_buf_addf(&w.events, "%s %.*s;", kap_level_name(ev->level), KAP_STR_ARG(ev->is_forced ? ev->message : ev->id));
    if (w.on_event)
        w.on_event(ev);
    kap_topics_apply(w.topics, ev, read_clock(NULL), &decision);
    kap_decision_done(&decision);
}

static bool restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    bool continues;
    return kap_topics_restore_group(w.topics, who, ret, &continues);
}

static void execute(void *ctx, struct kap_str command)
{
    kap_topics_execute(w.topics, command);
}

static void end_group(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (last_ns == INT64_MIN)
        last_ns = kap_topics_get_earlier_run_time(w.topics, who);
    kap_command_end_group(who, last_ns, reason, &command);
    execute(ctx, kap_buf_str(&command));
}

static void each_inheritable(void *ctx, const struct kap_alert_lookup *who,
                             void (*fn)(void *arg, const struct kap_event *ev), void *arg)
{
    kap_topics_each_inheritable(w.topics, who, fn, arg);
}

static struct kap_group_alerts find_group(void *ctx, struct kap_str task, struct kap_str group)
{
    return kap_topics_find_group_alerts(w.topics, task, group);
}

/* Starts the script with the state of the running one. */
static void define(const char *script)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    const int64_t now_ns = read_clock(NULL);
    const bool is_changed = script != w.script;
    if (w.runner)
        kap_runner_save(w.runner, &state);
    kap_runner_free(KAP_STEAL(w.runner));
    if (is_changed)
        snprintf(w.run, sizeof w.run, "%lld", (long long)now_ns);
    w.script = script;
    struct kap_runner *compiled = script_rig(script);
    const struct kap_runner_options options = { .services = &w.services, .now_ns = now_ns, .run = kap_str(w.run) };
    assert_int_equal(kap_runner_new(kap_runner_instance(compiled)->graph, &options, &w.runner, NULL), KAP_OK);
    kap_runner_free(compiled);
    if (state.n)
        assert_int_equal(kap_instance_load(kap_runner_instance(w.runner), kap_buf_str(&state), is_changed, NULL),
                         KAP_OK);
    kap_lifecycle_schedule_check(kap_runner_instance(w.runner));
}

static void free_world(void)
{
    kap_runner_free(KAP_STEAL(w.runner));
    if (w.topics)
        kap_topics_free(w.topics);
    if (w.silences)
        kap_silences_free(w.silences);
    kap_retirements_free(w.services.retirements);
    kap_buf_done(&w.events);
    w = (struct world){ 0 };
}

static void begin_with(const char *script, int64_t forget_ns)
{
    static const struct kap_clock clock = { read_clock, read_clock, NULL };
    free_world();
    script_registry.defaults = (struct kap_node_defaults){ .forget_groups_ns = forget_ns };
    w.silences = kap_silences_new();
    w.topics = kap_topics_new(
        &(struct kap_topics_options){ .silences = w.silences, .clock = &clock, .driver.raise = collect });
    w.services = kap_services_none;
    w.services.alert_collect = collect;
    w.services.alert_restore = restore;
    w.services.alert_command = execute;
    w.services.alert_end_group = end_group;
    w.services.alert_each_inheritable = each_inheritable;
    w.services.alert_find_group = find_group;
    w.services.alert_end_count = kap_topics_get_end_counter(w.topics);
    w.services.retirements = kap_retirements_new();
    define(script);
}

static enum kap_level get_level(const char *id)
{
    return kap_topics_get_row_level(w.topics, (struct kap_row_name){ KAP_STR("ops"), kap_str(id) });
}

#endif
