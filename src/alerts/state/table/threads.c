/* Implements threads.h, which finds the thread of a message in a chat or a mailbox. */
#include "alerts/state/table/threads.h"

#include "alerts/state/grouping/group_event.h"
#include "alerts/state/grouping/notified_alerts.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

/* --- Chats --- */

/* Returns the handler's entry, or NULL. It has several after a change of its channel, and then the newest counts. */
static struct kap_nflog_entry *find_entry(const struct kap_active_alert *o, struct kap_str handler, uint64_t group)
{
    if (!o)
        return NULL;
    return group ? kap_nflog_find(o, kap_sym(handler), group) : kap_nflog_find_latest(o, handler);
}

bool kap_thread_set(struct kap_active_alert *alert, struct kap_str handler, uint64_t group, uint64_t thread)
{
    struct kap_nflog_entry *r = find_entry(alert, handler, group);
    if (!r || r->thread)
        return false;
    r->thread = thread;
    return true;
}

struct search {
    struct kap_topics *ts;
    uint64_t thread;
    /* The alerts of a burst have different threads, or one has none. */
    bool differs;
};

static void compare_thread(void *ctx, const struct kap_notification_result *alert)
{
    struct search *s = ctx;
    const struct kap_nflog_entry *r = find_entry(kap_row_find(s->ts, alert->row.topic, alert->row.id), alert->handler,
                                                 alert->group);
    const uint64_t thread = r ? r->thread : 0;
    s->thread = s->thread ? s->thread : thread;
    s->differs |= !alert->group && (!thread || thread != s->thread);
}

uint64_t kap_thread_find(const struct kap_handler_env *env)
{
    struct search s = { .ts = env->topics };
    if (!s.ts)
        return 0;
    kap_lock(&s.ts->lock);
    for (size_t i = 0; i < env->links.nevents && !s.differs; i++)
        kap_event_spread_result(env->links.events[i], env->links.handler, KAP_RESULT_NONE, 0, compare_thread, &s);
    kap_unlock(&s.ts->lock);
    return s.differs ? 0 : s.thread;
}

/* --- Mail --- */

/* Returns the start of the event's episode. The table is asked first, because an event's duration is that of its own
 * source, and several sources may share the alert. */
static uint64_t find_start(struct kap_topics *ts, const struct kap_event *ev)
{
    uint64_t start_ns = (uint64_t)ev->time_ns - (uint64_t)ev->duration_ns;
    if (!ts)
        return start_ns;
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    if (o && o->open_ns <= ev->time_ns)
        start_ns = (uint64_t)o->open_ns;
    kap_unlock(&ts->lock);
    return start_ns;
}

static uint64_t hash_episode(struct kap_str topic, struct kap_str id, uint64_t start_ns)
{
    return mix_hash(mix_hash(kap_str_hash(topic), kap_str_hash(id)), start_ns);
}

size_t kap_thread_hash_episodes(const struct kap_handler_env *env, uint64_t *ret, size_t max)
{
    const struct kap_event *group = kap_notified_alerts_get_group(env);
    const size_t all = group ? group->nrows : env->links.nevents, n = KAP_MIN(all, max);
    for (size_t i = 0; i < n; i++) {
        if (group) {
            const struct kap_grouped_alert a = kap_group_get_alert(group, i);
            ret[i] = hash_episode(group->topic, a.id, (uint64_t)a.starts_ns);
        } else {
            const struct kap_event *ev = env->links.events[i];
            ret[i] = hash_episode(ev->topic, ev->id, find_start(env->topics, ev));
        }
    }
    return n;
}
