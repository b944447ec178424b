/* The events that members have to deliver. With real tasks, each replica runs the server's nodes, and so does an undisturbed
 * server that gets each point when it is made. Clients keep the order of one source only, so each node treats its groups
 * separately. */
#include "members_impl.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "lang/tick/tick.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/offline_runner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The event ID has the number of the alert, and then the digit of the host. */
#define ALERT(number, condition) \
    "|alert().topic('t').id('i" #number \
    "{{ index .Tags \"host\" }}').message('{{ index .Fields \"v\" }}').details('')" \
    ".crit(lambda: " condition ")"
#define CHANGES ".stateChangesOnly()"

static const char *const statements[] = {
    "var cpu = stream|from().measurement('cpu').groupBy('host')",
    "var mem = stream|from().measurement('mem').groupBy('host')",
    "cpu" ALERT(1, "\"v\" > 70") ".warn(lambda: \"v\" > 40)" CHANGES,
    "cpu" ALERT(2, "\"v\" > 70"),
    "cpu" ALERT(3, "\"v\" > 30") ".critReset(lambda: \"v\" < 15).stateChangesOnly(5s)",
    "cpu" ALERT(4, "\"v\" > 50") ".flapping(0.2, 0.4).history(8)" CHANGES,
    "cpu|window().period(10s).every(3s)|mean('v').as('v')" ALERT(5, "\"v\" > 50"),
    "cpu|join(mem).as('cpu', 'mem')|eval(lambda: \"cpu.v\" + \"mem.v\").as('v')" ALERT(6, "\"v\" > 100") CHANGES,
    "mem|derivative('v').nonNegative()" ALERT(7, "\"v\" > 30") CHANGES,
    "cpu|stateDuration(lambda: \"v\" > 30).as('d')" ALERT(8, "\"d\" >= 3") CHANGES,
    "cpu|eval(lambda: sigma(\"v\")).as('v')" ALERT(9, "\"v\" > 1.2") CHANGES,
    "cpu|movingAverage('v', 4).as('v')" ALERT(10, "\"v\" > 55"),
    /* The event of a batch has the time of its worst point, so these times repeat and go back. */
    "cpu|window().period(4s).every(1s)" ALERT(11, "\"v\" > 85") ".warn(lambda: \"v\" > 70)",
    "cpu|window().period(4s).every(1s)" ALERT(12, "\"v\" > 85") ".warn(lambda: \"v\" > 70)" CHANGES,
};

struct tasks {
    struct members *m;
    struct node *node; /* NULL: the undisturbed server */
    struct kap_runner *rig;
    int point;           /* that is being processed */
    int64_t position_ns; /* of its entry, which is the time of the nodes */
    struct kap_clock clock;
};

struct script {
    struct kap_graph *graph;
    struct tasks *undisturbed;
    struct kap_map *indexes; /* of the events, by their text */
    struct kap_arena *arena;
    int numbers[FILLED_FROM]; /* of the next event of each ID */
};

static void must(enum kap_status status, const struct kap_error *err)
{
    if (status == KAP_OK)
        return;
    fprintf(stderr, "%s\n", err->msg);
    abort();
}

static int add_event(struct members *m, const struct event *e)
{
    KAP_GROW(m->events, m->events_cap, m->nevents + 1);
    m->events[m->nevents] = *e;
    return (int)m->nevents++;
}

void members_raise_false(struct members *m, int member, int id)
{
    const struct event e = { .source = id, .number = -1, .time_ns = m->sim->now_ns, .level = 3, .is_false = true };
    node_raise(&m->nodes[member], add_event(m, &e), 0, 0);
    node_settle(&m->nodes[member]);
}

/* ---- alerts about missing points ---- */

/* The event IDs of these alerts begin here. */
enum { FIRST_WINDOW_ID = 128 };

/* Returns the index of the alert for a source and a second. All replicas that raise it share one event. */
static int get_window_event(struct members *m, int source, int64_t second)
{
    const struct event e = { .source = FIRST_WINDOW_ID + source,
                             .number = -1,
                             .time_ns = second * KAP_S,
                             .level = KAP_LEVEL_CRITICAL,
                             .is_false = true };
    for (size_t i = 0; i < m->nevents; i++)
        if (m->events[i].source == e.source && m->events[i].time_ns == e.time_ns)
            return (int)i;
    return add_event(m, &e);
}

static void raise_missing_points(struct node *n, const struct point_window *w, int64_t position_ns)
{
    struct members *m = n->m;
    for (int source = 0; source < m->options.watched_sources; source++) {
        if (__builtin_popcountll(w->missing[source] << (64 - WINDOW_SECONDS)) <= WINDOW_SECONDS / 2)
            continue;
        sim_trace(m->sim, "member %d lacks the points of source %d", n->number, source);
        const int event = get_window_event(m, source, w->second);
        m->events[event].raised_ns = position_ns;
        node_raise(n, event, 0, 0);
    }
}

void window_add_point(struct node *n, struct point_window *w, int point, int64_t position_ns)
{
    const struct point *p = &n->m->points[point];
    const int64_t second = p->made_at / KAP_S, before = w->second ? w->second : second;
    for (w->second = before; w->second < second; w->second++)
        for (size_t i = 0; i < KAP_COUNT(w->missing); i++)
            w->missing[i] = w->missing[i] << 1 | 1;
    if (p->source < n->m->options.watched_sources && w->second - second < WINDOW_SECONDS)
        w->missing[p->source] &= ~(UINT64_C(1) << (w->second - second));
    if (w->second / WINDOW_EVERY_SECONDS > before / WINDOW_EVERY_SECONDS)
        raise_missing_points(n, w, position_ns);
}

/* ---- what the alert nodes call ---- */

static int *index_new(const struct tasks *t, const struct kap_event *ev)
{
    struct script *s = t->m->script;
    const int id = id_number(ev->id);
    int *index = KAP_ARENA_ARRAY(s->arena, int, 1);
    *index = add_event(t->m, &(struct event){ .point = t->point,
                                              .source = id,
                                              .number = t->node ? -1 : s->numbers[id]++,
                                              .time_ns = ev->time_ns,
                                              .batch_ns = ev->batch_ns,
                                              .duration_ns = ev->duration_ns,
                                              .level = (int32_t)ev->level,
                                              .tells_changes = ev->reports_all_changes,
                                              .is_false = t->node != NULL });
    return index;
}

static void collect(void *tasks, struct kap_event *ev)
{
    const struct tasks *t = tasks;
    struct members *m = t->m;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "%.*s at point %d: %s after %s, time %" PRId64 ", duration %" PRId64 ", %.*s",
                 KAP_STR_ARG(ev->id), m->points[t->point].number, kap_level_name(ev->level),
                 kap_level_name(ev->previous), ev->time_ns, ev->duration_ns, KAP_STR_ARG(ev->message));
    int *index = kap_map_get(m->script->indexes, kap_buf_str(&text));
    if (!index) {
        index = index_new(t, ev);
        kap_map_put(m->script->indexes, kap_buf_str(&text), index);
        sim_trace(m->sim, "%d/%d is %s%.*s", m->events[*index].source, m->events[*index].number,
                  t->node ? "WRONG: " : "", KAP_STR_ARG(kap_buf_str(&text)));
    }
    if (!t->node)
        return;
    m->events[*index].raised_ns = (int64_t)ev->sequence;
    m->events[*index].is_of_entry = ev->is_of_entry;
    node_raise(t->node, *index, (int32_t)ev->previous, ev->after_ns);
}

static bool restore(void *tasks, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    const struct tasks *t = tasks;
    const struct event *e = t->node ? node_latest_event(t->node, id_number(who->id)) : NULL;
    if (e)
        *ret = (struct kap_event_state){ (enum kap_level)e->level, e->time_ns, e->duration_ns, .is_of_run = true,
                                         .raised_ns = e->raised_ns };
    return e;
}

static int64_t entry_time(void *tasks)
{
    return ((const struct tasks *)tasks)->position_ns;
}

/* ---- replicas ---- */

static struct tasks *open_tasks(struct members *m, struct kap_graph *graph, struct node *n)
{
    struct tasks *t = KAP_NEW(struct tasks);
    struct kap_services services = kap_services_none;
    struct kap_error err;
    *t = (struct tasks){ .m = m, .node = n, .position_ns = SIM_EPOCH_NS, .clock = { entry_time, entry_time, t } };
    services.clock = &t->clock;
    services.ctx = t;
    services.alert_collect = collect;
    services.alert_restore = restore;
    must(kap_runner_new(graph, &(struct kap_runner_options){ .services = &services, .now_ns = SIM_EPOCH_NS }, &t->rig,
                        &err),
         &err);
    return t;
}

struct tasks *tasks_new(struct node *n, struct kap_str state, bool is_taken)
{
    struct tasks *t = open_tasks(n->m, n->m->script->graph, n);
    struct kap_error err;
    if (state.n)
        must(kap_runner_load(t->rig, state, &err), &err);
    kap_runner_instance(t->rig)->has_replicas = true;
    kap_runner_instance(t->rig)->continues_replica = is_taken;
    return t;
}

void tasks_free(struct tasks *t)
{
    if (!t)
        return;
    kap_runner_free(t->rig);
    kap_free(t);
}

void tasks_feed(struct tasks *t, int point, int64_t position_ns, enum kap_recovery_phase phase, bool is_resubmitted)
{
    static const char *const measurements[] = { "cpu", "mem" };
    const struct point *p = &t->m->points[point];
    struct kap_random values;
    struct kap_error err;
    kap_random_seed(&values, t->m->sim->seed * POINTS + (uint64_t)point);
    t->point = point;
    t->position_ns = position_ns;
    kap_instance_set_recovery(kap_runner_instance(t->rig), phase, false);
    kap_pin_entry(position_ns, is_resubmitted);
    for (size_t i = 0; i < KAP_COUNT(measurements); i++) {
        char line[64];
        snprintf(line, sizeof line, "%s,host=%d v=%d %" PRId64, measurements[i], p->source,
                 (int)kap_random_below(&values, 100), p->time_ns);
        must(kap_runner_write(t->rig, "db", "rp", line, &err), &err);
    }
    must(kap_runner_flush_loopback(t->rig, &err), &err);
    kap_pin_entry(0, false);
}

struct kap_str tasks_state(struct tasks *t)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    kap_runner_save(t->rig, &state);
    return kap_arena_str(t->m->script->arena, kap_buf_str(&state));
}

/* ---- the undisturbed server ---- */

void expect_events(struct members *m, int point)
{
    struct point *p = &m->points[point];
    if (m->script)
        tasks_feed(m->script->undisturbed, point, SIM_EPOCH_NS + m->sim->now_ns, KAP_RECOVERY_NONE, false);
    else
        p->event = add_event(m, &(struct event){ .point = point,
                                                 .source = p->source,
                                                 .number = p->number,
                                                 .time_ns = p->time_ns,
                                                 .level = p->level,
                                                 .tells_changes = !m->options.shares_id });
}

struct script *script_new(struct members *m)
{
    static const struct kap_handler_type *const no_handlers[] = { NULL };
    static const struct kap_registry registry = { kap_node_types, no_handlers };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_tick_script *parsed;
    struct kap_error err;
    struct script *s = KAP_NEW(struct script);
    for (size_t i = 0; i < KAP_COUNT(statements); i++)
        kap_buf_addf(&text, "%s\n", statements[i]);
    must(kap_tick_parse(kap_buf_str(&text), &parsed, &err), &err);
    must(kap_tick_eval(parsed, &(struct kap_tick_options){ .registry = &registry, .type = KAP_TASK_STREAM }, &s->graph,
                       NULL, NULL, &err),
         &err);
    kap_tick_script_free(parsed);
    s->indexes = kap_map_new();
    s->arena = kap_arena_new();
    s->undisturbed = open_tasks(m, s->graph, NULL);
    return s;
}

void script_free(struct script *s)
{
    if (!s)
        return;
    tasks_free(s->undisturbed);
    kap_graph_unref(s->graph);
    kap_map_free(s->indexes);
    kap_arena_free(s->arena);
    kap_free(s);
}
