/* Implements evaluations.h with a map from the ID of a task to the monotonic time at which its evaluation expires. */
#include "alerts/state/lifecycle/evaluations.h"

#include "alerts/state/table/table_internal.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

/* How long the report of an expired evaluation counts, unless the member repeats it. */
#define REPORT_VALID_NS (5 * KAP_S)

static kap_mutex lock = KAP_MUTEX("state/evaluations");
static struct kap_map *expiries; /* It owns its int64_t values, and is NULL while it would be empty. */

void kap_evaluations_renew(struct kap_str task, int64_t valid_ns)
{
    int64_t *expires_ns = KAP_NEW(int64_t);
    *expires_ns = kap_clock_mono(&kap_clock_system) + valid_ns;
    kap_lock(&lock);
    if (!expiries)
        expiries = kap_map_new();
    kap_free(kap_map_put(expiries, task, expires_ns));
    kap_unlock(&lock);
}

void kap_evaluations_forget(struct kap_str task)
{
    kap_lock(&lock);
    if (expiries) {
        kap_free(kap_map_del(expiries, task));
        if (kap_map_len(expiries) == 0)
            kap_map_free(KAP_STEAL(expiries));
    }
    kap_unlock(&lock);
}

/* Returns whether the task's evaluation on this member has expired, or `if_unknown` if the task has none here. */
static bool has_expired_here(struct kap_str task, int64_t now_ns, bool if_unknown)
{
    kap_lock(&lock);
    const int64_t *expires_ns = expiries ? kap_map_get(expiries, task) : NULL;
    const bool has_expired = expires_ns ? *expires_ns < now_ns : if_unknown;
    kap_unlock(&lock);
    return has_expired;
}

void kap_evaluations_report_expired(struct kap_topics *ts)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    struct kap_str task;
    for (size_t i = 0; kap_map_next(ts->table.tasks, &i, &task, NULL);)
        if (has_expired_here(task, now_ns, false))
            kap_command_add_unevaluated(task, &command);
    if (command.n && d->command)
        d->command(d->ctx, kap_buf_str(&command));
}

void kap_evaluations_note_report(struct kap_topics *ts, struct kap_str task)
{
    struct kap_task_rules *t = kap_map_get(ts->table.tasks, task);
    if (t)
        t->unevaluated_until_ns = kap_clock_mono(&kap_clock_system) + REPORT_VALID_NS;
}

static bool has_expired(const struct kap_topics *ts, struct kap_str task)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const struct kap_task_rules *t = kap_task_rules_find(ts, task);
    return has_expired_here(task, now_ns, t && now_ns < t->unevaluated_until_ns);
}

bool kap_evaluations_have_expired(const struct kap_topics *ts, const struct kap_active_alert *o,
                                  const struct kap_event *ev)
{
    bool have_expired = kap_event_has_labels(ev) && o->nsources;
    for (size_t i = 0; i < o->nsources && have_expired; i++) {
        const struct kap_alert_source *s = &o->sources[i];
        const bool is_posted = s->expires_ns || (s->has_latest_event && kap_event_is_posted(ev));
        have_expired = s->level == KAP_LEVEL_OK || (!is_posted && has_expired(ts, kap_rule_read(s->rule).task));
    }
    return have_expired;
}
