/* Counts the alerts of each task by day and in total (alert_counts.h). Each task has a ring of the last seven days. The
 * counts are saved in parts of a limited size; each part has a version, a flag that marks the first part, and the
 * counts of some tasks. */
#include "history/alert_counts.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"
#include "stream/runtime/snapshot.h"

#include <stdatomic.h>

#define DAY_NS (24 * KAP_HOUR)
/* An alert that recovers within this time counts as brief. */
#define BRIEF_NS (5 * KAP_MINUTE)
/* The oldest readable and the current version of the stored format, the days kept, the tasks in one stored part, and
 * the number of changes after which the counts are saved. */
enum { OLDEST_VERSION = 1, VERSION = 2, DAYS = KAP_HISTORY_DAYS, TASKS_PER_PART = 500, CHANGES_PER_SAVE = 20000 };

/* The counts of one task on one day. */
struct day {
    /* The day, counted from the epoch, or 0 if unused. */
    int64_t number;
    /* Numbers of changes to a level other than OK, of recoveries, of brief alerts among these, and of notifications to
     * people. */
    uint32_t alerts, ended, brief, messages;
};

/* The counts of one task. */
struct task_counts {
    /* Total number of changes to a level other than OK. */
    uint64_t alerts;
    /* Time of the latest such change. */
    int64_t last_ns;
    /* Indexed by the day's number modulo DAYS. */
    struct day days[DAYS];
};

struct kap_alert_counts {
    kap_mutex lock;
    /* Maps each task ID to its struct task_counts. */
    struct kap_map *tasks;
    /* Number of changes since the counts were last saved. It is read without the lock. */
    _Atomic size_t changes;
    /* Time of the last save, or of the first check for one. It is accessed without the lock. */
    _Atomic int64_t written_ns;
};

/* --- Counting --- */

/* Returns the counts of a task, and creates them if it has none. Needs the lock. */
static struct task_counts *find_or_add_task(struct kap_alert_counts *p, struct kap_str task)
{
    struct task_counts *t = kap_map_get(p->tasks, task);
    if (!t) {
        t = KAP_NEW(struct task_counts);
        (void)kap_map_put(p->tasks, task, t);
    }
    return t;
}

/* Returns the counts of the day `number`, reusing the slot of an older day. Returns NULL if a newer day has that slot.
 * Needs the lock. */
static struct day *get_day(struct task_counts *t, int64_t number)
{
    struct day *d = &t->days[number % DAYS];
    if (d->number < number)
        *d = (struct day){ .number = number };
    return d->number == number ? d : NULL;
}

void kap_alert_counts_add_change(struct kap_alert_counts *p, struct kap_str task, enum kap_level level, int64_t at_ns,
                                 int64_t open_ns)
{
    if (task.n == 0 || at_ns < 0)
        return;
    kap_lock(&p->lock);
    struct task_counts *t = find_or_add_task(p, task);
    struct day *d = get_day(t, at_ns / DAY_NS);
    const bool is_recovery = level == KAP_LEVEL_OK;
    atomic_store_explicit(&p->changes, p->changes + 1, memory_order_relaxed);
    t->alerts += !is_recovery;
    t->last_ns = is_recovery ? t->last_ns : KAP_MAX(t->last_ns, at_ns);
    if (d) {
        d->alerts += !is_recovery;
        d->ended += is_recovery;
        d->brief += is_recovery && open_ns < BRIEF_NS;
    }
    kap_unlock(&p->lock);
}

void kap_alert_counts_add_message(struct kap_alert_counts *p, struct kap_str task, int64_t at_ns)
{
    if (task.n == 0 || at_ns < 0)
        return;
    kap_lock(&p->lock);
    struct day *d = get_day(find_or_add_task(p, task), at_ns / DAY_NS);
    if (d)
        d->messages++;
    kap_unlock(&p->lock);
}

void kap_alert_counts_add_existing(struct kap_alert_counts *p, struct kap_str task, int64_t at_ns)
{
    if (task.n == 0)
        return;
    kap_lock(&p->lock);
    struct task_counts *t = find_or_add_task(p, task);
    t->alerts = KAP_MAX(t->alerts, (uint64_t)1);
    t->last_ns = KAP_MAX(t->last_ns, at_ns);
    kap_unlock(&p->lock);
}

/* --- Saving and loading --- */

bool kap_alert_counts_is_save_due(struct kap_alert_counts *p, int64_t now_ns)
{
    if (!p->written_ns)
        p->written_ns = now_ns;
    return p->changes >= CHANGES_PER_SAVE || now_ns - p->written_ns > DAY_NS;
}

static void write_task(struct kap_snap *w, struct kap_str task, const struct task_counts *t)
{
    kap_snap_bytes(w, task);
    kap_snap_u64(w, t->alerts);
    kap_snap_i64(w, t->last_ns);
    uint8_t n = 0;
    for (size_t i = 0; i < DAYS; i++)
        n += t->days[i].number != 0;
    kap_snap_byte(w, n);
    for (size_t i = 0; i < DAYS; i++) {
        const struct day *d = &t->days[i];
        if (!d->number)
            continue;
        kap_snap_i64(w, d->number);
        kap_snap_u64(w, d->alerts);
        kap_snap_u64(w, d->ended);
        kap_snap_u64(w, d->brief);
        kap_snap_u64(w, d->messages);
    }
}

void kap_alert_counts_write(struct kap_alert_counts *p, int64_t now_ns, void (*fn)(void *ctx, struct kap_str part),
                            void *ctx)
{
    KAP_AUTO_BUF struct kap_buf part = { 0 };
    struct kap_str task;
    void *value;
    size_t i = 0, n = 0;
    kap_lock(&p->lock);
    struct kap_snap w = kap_snap_writer(&part, VERSION);
    kap_snap_byte(&w, true); /* This flag marks the first part. */
    while (kap_map_next(p->tasks, &i, &task, &value)) {
        if (n == TASKS_PER_PART) {
            fn(ctx, kap_buf_str(&part));
            kap_buf_reset(&part);
            w = kap_snap_writer(&part, VERSION);
            kap_snap_byte(&w, false);
            n = 0;
        }
        write_task(&w, task, value);
        n++;
    }
    fn(ctx, kap_buf_str(&part));
    p->changes = 0;
    p->written_ns = now_ns;
    kap_unlock(&p->lock);
}

/* Reads the stored counts of one task, and adds them to those in memory. Version 1 has no count of notifications. Needs
 * the lock. */
static void read_task(struct kap_alert_counts *p, struct kap_snap *r)
{
    const struct kap_str task = kap_snap_get_bytes(r);
    const uint64_t alerts = kap_snap_get_u64(r);
    const int64_t last_ns = kap_snap_get_i64(r);
    if (r->bad)
        return;
    struct task_counts *t = find_or_add_task(p, task);
    t->alerts += alerts;
    t->last_ns = KAP_MAX(t->last_ns, last_ns);
    for (uint8_t n = kap_snap_get_byte(r); n > 0 && !r->bad; n--) {
        struct day old = { .number = kap_snap_get_i64(r) };
        old.alerts = (uint32_t)kap_snap_get_u64(r);
        old.ended = (uint32_t)kap_snap_get_u64(r);
        old.brief = (uint32_t)kap_snap_get_u64(r);
        old.messages = r->version > 1 ? (uint32_t)kap_snap_get_u64(r) : 0;
        struct day *d = old.number > 0 ? get_day(t, old.number) : NULL;
        if (!d)
            continue;
        d->alerts += old.alerts;
        d->ended += old.ended;
        d->brief += old.brief;
        d->messages += old.messages;
    }
}

bool kap_alert_counts_read(struct kap_alert_counts *p, struct kap_str part)
{
    struct kap_snap r;
    if (kap_snap_reader_since(&r, part, OLDEST_VERSION, VERSION, NULL) != KAP_OK)
        return true;
    const bool is_first = kap_snap_get_byte(&r);
    kap_lock(&p->lock);
    while (r.in.n && !r.bad)
        read_task(p, &r);
    kap_unlock(&p->lock);
    return !is_first;
}

/* --- Queries --- */

void kap_alert_counts_each(struct kap_alert_counts *p, void (*fn)(void *ctx, const struct kap_history_task *t),
                           void *ctx)
{
    size_t i = 0;
    void *value;
    struct kap_history_task out;
    kap_lock(&p->lock);
    while (kap_map_next(p->tasks, &i, &out.task, &value)) {
        const struct task_counts *t = value;
        out.alerts = t->alerts;
        out.last_ns = t->last_ns;
        for (size_t d = 0; d < DAYS; d++)
            out.days[d] = (struct kap_history_day){ t->days[d].number, t->days[d].alerts, t->days[d].ended,
                                                    t->days[d].brief, t->days[d].messages };
        fn(ctx, &out);
    }
    kap_unlock(&p->lock);
}

/* --- Creation and destruction --- */

struct kap_alert_counts *kap_alert_counts_new(void)
{
    struct kap_alert_counts *p = KAP_NEW(struct kap_alert_counts);
    kap_mutex_init(&p->lock, "history/alert_counts");
    p->tasks = kap_map_new();
    return p;
}

void kap_alert_counts_free(struct kap_alert_counts *p)
{
    size_t i = 0;
    void *value;
    if (!p)
        return;
    while (kap_map_next(p->tasks, &i, NULL, &value))
        kap_free(value);
    kap_map_free(p->tasks);
    kap_mutex_destroy(&p->lock);
    kap_free(p);
}
