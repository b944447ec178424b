/* Implements evaluations.h with a map from the ID of a task to the monotonic time at which its evaluation expires. */
#include "alerts/state/evaluations.h"

#include "alerts/state/active_alert.h"
#include "alerts/state/rule.h"
#include "base/clock.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"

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

/* Returns whether the evaluation of the task has expired. The lock must be held, and the map must exist. */
static bool has_expired(struct kap_str task, int64_t now_ns)
{
    void *expires_ns = kap_map_get(expiries, task);
    if (expires_ns)
        return *(const int64_t *)expires_ns < now_ns;
    for (size_t i = 0; kap_map_next(expiries, &i, NULL, &expires_ns);)
        if (*(const int64_t *)expires_ns >= now_ns)
            return false;
    return true;
}

bool kap_evaluations_have_expired(const struct kap_active_alert *o, const struct kap_event *ev)
{
    if (!kap_event_has_labels(ev))
        return false;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    kap_lock(&lock);
    bool have_expired = expiries && o->nsources;
    for (size_t i = 0; i < o->nsources && have_expired; i++) {
        const struct kap_alert_source *s = &o->sources[i];
        const bool is_posted = s->expires_ns || (s->has_latest_event && kap_event_is_posted(ev));
        have_expired = s->level == KAP_LEVEL_OK || (!is_posted && has_expired(kap_rule_read(s->rule).task, now_ns));
    }
    kap_unlock(&lock);
    return have_expired;
}
