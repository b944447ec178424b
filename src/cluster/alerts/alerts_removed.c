/* Ends alerts whose task was removed while they were open, and sends the end to their handlers. If the task is defined
 * again within five minutes, it continues with its alerts. */
#include "cluster/alerts/alerts_impl.h"

#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"
#include "tasks/task.h"

#define LOOK_NS (20 * KAP_S)
#define REMOVED_NS (5 * KAP_MINUTE) /* delay between the removal of the task and the end of its alerts */

struct missing { /* a task with open alerts */
    int64_t since_ns;
    bool is_there; /* it still has open alerts */
};

/* Notes a task with open alerts. Called with the registry's lock held, so it must not call the registry. */
static void note_task(void *ctx, struct kap_str packed)
{
    struct kap_map *tasks = ctx;
    struct kap_str task;
    if (kap_event_packed_task(packed, &task) && task.n)
        kap_map_put(tasks, task, tasks);
}

struct look {
    struct kap_alerts *a;
    int64_t now_ns;
    struct kap_event **ended;
    size_t n, cap;
};

static void take_ended(void *ctx, struct kap_str packed)
{
    struct look *l = ctx;
    struct kap_str task;
    struct kap_event *ev;
    const struct missing *m = kap_event_packed_task(packed, &task) ? kap_map_get(l->a->missing, task) : NULL;
    if (!m || l->now_ns - m->since_ns < REMOVED_NS || kap_event_decode(packed, &ev, NULL) != KAP_OK)
        return;
    KAP_GROW(l->ended, l->cap, l->n + 1);
    l->ended[l->n++] = ev;
}

/* Finds removed tasks with open alerts. True: the delay of some has ended. */
static bool find_missing(struct kap_alerts *a, int64_t now_ns)
{
    struct kap_map *tasks = kap_map_new();
    struct kap_str task;
    size_t i = 0;
    bool any = false;
    kap_topics_each_event(a->topics, KAP_LEVEL_INFO, note_task, tasks);
    while (kap_map_next(tasks, &i, &task, NULL)) {
        if (kap_task_exists(a->tasks, task))
            continue;
        struct missing *m = kap_map_get(a->missing, task);
        if (!m) {
            m = KAP_NEW(struct missing);
            m->since_ns = now_ns;
            kap_map_put(a->missing, task, m);
        }
        m->is_there = true;
        any |= now_ns - m->since_ns >= REMOVED_NS;
    }
    kap_map_free(tasks);
    return any;
}

/* Raises the latest event again, with the level OK. */
static void end(struct kap_alerts *a, struct kap_event *ev)
{
    if (kap_event_is_posted(ev))
        return; /* it is not of a task */
    ev->previous = ev->level;
    ev->level = KAP_LEVEL_OK;
    ev->time_ns = KAP_MAX(kap_clock_wall(a->opts.clock), ev->time_ns + 1);
    ev->message = kap_str(
        kap_arena_printf(ev->arena, "%.*s: the task %.*s was removed", KAP_STR_ARG(ev->id), KAP_STR_ARG(ev->task)));
    ev->quiet = false;
    ev->published = KAP_MAX(ev->published, 1); /* it is derived from data that all members have */
    kap_alerts_raise(a, ev);
}

/* Removes tasks that exist again, and those without open alerts. */
static void forget_others(struct kap_alerts *a)
{
    size_t i = 0;
    struct kap_str task;
    void *value;
    while (kap_map_next(a->missing, &i, &task, &value)) {
        struct missing *m = value;
        const bool is_there = m->is_there;
        m->is_there = false;
        if (is_there)
            continue;
        if (!kap_task_exists(a->tasks, task))
            kap_topics_forget_task(a->topics, task, INT64_MAX);
        kap_map_del(a->missing, task);
        kap_free(m);
    }
}

int64_t alerts_end_removed(struct kap_alerts *a, bool leads, int64_t now_ns)
{
    if (!a->tasks || now_ns < a->removed_at)
        return a->tasks ? a->removed_at : INT64_MAX;
    struct look l = { .a = a, .now_ns = now_ns };
    a->removed_at = now_ns + LOOK_NS;
    if (!a->missing)
        a->missing = kap_map_new();
    if (find_missing(a, now_ns) && leads)
        kap_topics_each_event(a->topics, KAP_LEVEL_INFO, take_ended, &l);
    forget_others(a);
    for (size_t i = 0; i < l.n; i++) {
        end(a, l.ended[i]);
        kap_event_unref(l.ended[i]);
    }
    kap_free((void *)l.ended);
    return a->removed_at;
}

void alerts_removed_done(struct kap_alerts *a)
{
    size_t i = 0;
    void *m;
    while (a->missing && kap_map_next(a->missing, &i, NULL, &m))
        kap_free(m);
    kap_map_free(a->missing);
}
