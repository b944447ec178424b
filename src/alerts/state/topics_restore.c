/* Initial states of alert nodes, after a start of the server or a change of their task. */
#include "alerts/state/topics_internal.h"

#include "base/mem.h"

enum { NODES = 64 }; /* highest number of a node of the task that is checked */

struct place {
    struct kap_topic *topic;
    struct kap_state *state;
};

static struct place find_in(struct kap_topics *ts, struct kap_str topic, const struct kap_alert_of *who)
{
    struct kap_topic *t = topic.n ? kap_topics_find(ts, topic) : NULL;
    struct kap_state *st = t ? kap_state_find(t, who->id) : NULL;
    return st && kap_event_packed_is_of(kap_state_event(ts, t, st), who) ? (struct place){ t, st }
                                                                         : (struct place){ 0 };
}

/* "main:TASK:alert" of "main:TASK:alert3" */
static struct kap_str without_number(struct kap_str anonymous)
{
    while (anonymous.n && anonymous.p[anonymous.n - 1] >= '0' && anonymous.p[anonymous.n - 1] <= '9')
        anonymous.n--;
    return anonymous;
}

void kap_topic_find_siblings(struct kap_topics *ts, struct kap_topic *t)
{
    const struct kap_str prefix = without_number(kap_str(t->name));
    t->nsiblings = 0;
    for (int i = 0; i < NODES && t->nsiblings < KAP_COUNT(t->siblings); i++) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        kap_buf_addf(&name, "%.*s%d", KAP_STR_ARG(prefix), i);
        if (!kap_str_is(kap_buf_str(&name), t->name) && kap_topics_find(ts, kap_buf_str(&name)))
            t->siblings[t->nsiblings++] = kap_sym(kap_buf_str(&name));
    }
}

/* Searches the topics of other alert nodes of the task, as the number of this one changes if a node is inserted above
 * it. States of the present run belong to other nodes. */
static struct place find_in_siblings(struct kap_topics *ts, const struct kap_alert_of *who)
{
    const struct kap_topic *t = who->anonymous.n ? kap_topics_find(ts, who->anonymous) : NULL;
    for (size_t i = 0; t && i < t->nsiblings; i++) {
        const struct place found = find_in(ts, kap_sym_str(t->siblings[i]), who);
        struct kap_str run;
        if (found.state && found.state->level != KAP_LEVEL_OK &&
            kap_event_packed_run(kap_state_event(ts, found.topic, found.state), &run) && !kap_str_eq(run, who->run))
            return found;
    }
    return (struct place){ 0 };
}

static int64_t duration_of(struct kap_topics *ts, struct place at)
{
    struct kap_event *ev;
    if (kap_event_decode(kap_state_event(ts, at.topic, at.state), &ev, NULL) != KAP_OK)
        return 0;
    const int64_t duration_ns = ev->duration_ns;
    kap_event_unref(ev);
    return duration_ns;
}

bool kap_topics_restore(struct kap_topics *ts, const struct kap_alert_of *who, struct kap_event_state *ret)
{
    kap_lock(&ts->lock);
    const struct place own = find_in(ts, who->anonymous, who);
    struct place found = own.state ? own : find_in(ts, who->named, who);
    if (!found.state)
        found = find_in_siblings(ts, who);
    if (found.state)
        *ret = kap_state_view(found.state, NULL);
    if (found.state && ret->level != KAP_LEVEL_OK)
        ret->duration_ns = duration_of(ts, found);
    if (found.state && !own.state && who->anonymous.n)
        kap_state_put(kap_topics_make(ts, who->anonymous), kap_state_copy(ts, found.topic, found.state));
    kap_unlock(&ts->lock);
    return found.state;
}
