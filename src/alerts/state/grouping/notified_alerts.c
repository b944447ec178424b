/* Implements notified_alerts.h, which lists the alerts of one notification as ordinary events. */
#include "alerts/state/grouping/notified_alerts.h"

#include "alerts/state/events/labels.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

/* Returns the alert's event from the table, which the caller owns, or NULL if its level or message has changed. */
static struct kap_event *read_event(struct kap_topics *ts, struct kap_str topic, const struct kap_grouped_alert *a)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, topic, a->id);
    struct kap_event *ev = o ? kap_row_decode_event(o, kap_row_get_representative(ts, o)) : NULL;
    kap_unlock(&ts->lock);
    if (ev && (ev->level != a->level || !kap_str_eq(ev->message, a->message)))
        kap_event_unref(KAP_STEAL(ev));
    return ev;
}

/* Returns a new event with what the group event says about the alert. It borrows the texts of the group event. */
static struct kap_event *rebuild_event(struct kap_str topic, const struct kap_grouped_alert *a)
{
    struct kap_event *ev = kap_event_new();
    const struct kap_sym *alertname = kap_sym_c("alertname"), *id = kap_sym_c("id"), *topic_label = kap_sym_c("topic");
    const struct kap_str *name = kap_tags_get(a->labels, alertname);
    const bool is_scripted = kap_tags_get(a->labels, id) && kap_tags_get(a->labels, topic_label);
    struct kap_tag *tags = KAP_ARENA_ARRAY(ev->arena, struct kap_tag, a->labels->n + 1);
    size_t ntags = 0;
    for (const struct kap_tag *l = a->labels->v; l < a->labels->v + a->labels->n; l++)
        if (l->key != alertname && l->key != topic_label && !(is_scripted && l->key == id))
            tags[ntags++] = *l;
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(tags, ntags);
    ev->topic = topic;
    ev->id = a->id;
    ev->task = ev->name = name ? *name : a->task;
    ev->node = KAP_STR(KAP_POSTED_RUN);
    ev->level = a->level;
    ev->time_ns = a->time_ns;
    if (__builtin_sub_overflow(a->time_ns, a->starts_ns, &ev->duration_ns))
        ev->duration_ns = 0;
    ev->nfields = is_scripted ? 0 : a->nannotations; /* The description of a script's alert is HTML. */
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, ev->nfields + 1);
    for (size_t i = 0; i < ev->nfields; i++)
        ev->fields[i] = (struct kap_field){ kap_sym(a->names[i]), a->values[i] };
    kap_labels_set_texts(ev);
    ev->message = a->message;
    return ev;
}

const struct kap_event *kap_notified_alerts_get_group(const struct kap_handler_env *env)
{
    return env->links.nevents == 1 && kap_event_is_group(env->links.events[0]) ? env->links.events[0] : NULL;
}

struct kap_notified_alerts kap_notified_alerts_list(const struct kap_handler_env *env)
{
    const struct kap_event *group = kap_notified_alerts_get_group(env);
    const size_t n = group ? group->nrows : env->links.nevents;
    struct kap_event **v = KAP_ARRAY(struct kap_event *, n + 1);
    for (size_t i = 0; i < n; i++) {
        if (!group) {
            v[i] = kap_event_ref(env->links.events[i]);
            continue;
        }
        const struct kap_grouped_alert a = kap_group_get_alert(group, i);
        v[i] = env->topics ? read_event(env->topics, group->topic, &a) : NULL;
        if (!v[i])
            v[i] = rebuild_event(group->topic, &a);
    }
    return (struct kap_notified_alerts){ v, n, group ? kap_group_count_omitted(group) : 0 };
}

void kap_notified_alerts_done(struct kap_notified_alerts *all)
{
    for (size_t i = 0; i < all->n; i++)
        kap_event_unref(all->v[i]);
    kap_free((void *)all->v);
}
