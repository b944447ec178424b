/* Loads the handlers that are defined in the script of a task that does not run here. This member may have to deliver
 * the task's events nevertheless: the task or its replay runs on other members, or it was disabled while events were
 * pending.
 *
 * Such handlers belong to the anonymous topic that each alert node has for them. alerts_ensure_script_handlers() loads
 * them at the first event of that topic. When the server starts, alerts_note_pending() collects the topics of the
 * undelivered events on disk, and kap_alerts_set_tasks() loads their handlers. internal/notifications.h and alerts.h
 * declare these functions. */
#include "cluster/alerts/alerts_impl.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "tasks/task.h"

void alerts_note_pending(struct kap_alerts *a, struct kap_str packed)
{
    struct kap_str topic;
    if (!kap_encoded_event_get_topic(packed, &topic) || !kap_topic_is_anonymous(topic))
        return;
    if (!a->pending_topics)
        a->pending_topics = kap_map_new();
    kap_map_put(a->pending_topics, topic, a);
}

/* The name of the topic is "main:TASK:NODE", or "REPLAY:TASK:NODE" with the ID of a replay. */
enum kap_status alerts_load_script_handlers(struct kap_alerts *a, struct kap_str topic, struct kap_error *err)
{
    const char *task = (const char *)memchr(topic.p, ':', topic.n) + 1, *end = topic.p + topic.n;
    const char *colon = memchr(task, ':', (size_t)(end - task));
    const struct kap_str node = kap_strn(colon + 1, (size_t)(end - colon - 1));
    struct kap_task_copy copy;
    KAP_TRY(kap_task_copy(a->tasks, kap_strn(task, (size_t)(colon - task)), &copy, err));
    enum kap_status status = KAP_OK;
    for (size_t i = 0; i < copy.graph->n && status == KAP_OK; i++)
        if (kap_str_is(node, copy.graph->nodes[i]->name))
            status = kap_topics_load_inlines(a->topics, topic, copy.graph->nodes[i], copy.run_ns, err);
    kap_task_copy_done(&copy);
    return status;
}

void alerts_ensure_script_handlers(struct kap_alerts *a, const struct kap_event *ev)
{
    struct kap_error err;
    /* The failure is not logged for an OK event, as the alerts of a task are ended after its deletion. */
    if (a->tasks && kap_topics_lacks_inlines(a->topics, ev) &&
        alerts_load_script_handlers(a, ev->topic, &err) != KAP_OK && ev->level != KAP_LEVEL_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "received an alert of an unknown task", kap_kv_n("topic", ev->topic),
                      kap_kv_s("err", err.msg));
}

void kap_alerts_set_tasks(struct kap_alerts *a, struct kap_tasks *tasks)
{
    size_t i = 0;
    struct kap_str topic;
    struct kap_error err;
    a->tasks = tasks;
    while (a->pending_topics && kap_map_next(a->pending_topics, &i, &topic, NULL))
        if (alerts_load_script_handlers(a, topic, &err) != KAP_OK)
            kap_log(KAP_LOG_WARN, "alert", "alerts of a deleted task are pending", kap_kv_n("topic", topic),
                    kap_kv_s("err", err.msg));
    kap_map_free(a->pending_topics);
    a->pending_topics = NULL;
}
