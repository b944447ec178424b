/* Presents alerts in the form of Prometheus Alertmanager's notifications. This is the data for the `title` and `text`
 * templates of a handler, and the body of an Alertmanager-compatible webhook. It describes a group of one or more
 * alerts that are sent in one message.
 *
 * Ownership: everything is copied into the arena. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_GROUP_DATA_H
#define KAP_ALERTS_NOTIFY_GROUP_DATA_H

#include "alerts/state/events/event.h"
#include "base/text/marked_text.h"
#include "lang/pipeline/handler.h"
#include "lang/template/template.h"

/* The field of a group's event that says why it is sent. Templates get it as .NotificationReason. */
#define KAP_GROUP_REASON "reason"

struct kap_group_data {
    /* The root object of templates, with .Receiver, .Status, .Alerts and so on. */
    const struct kap_tstruct *dot;
    /* The labels and the annotations that all alerts have in common. */
    const struct kap_tmap *common_labels, *common_annotations;
    /* Identifies the group. It is the webhook's "groupKey". */
    struct kap_str key;
    /* Number of alerts that did not fit into the message. */
    size_t nomitted;
    /* For a chat, tells the data from their authors' markup in the texts of the alerts, in `title` and `text`, and in
     * the event's message. kap_handler_apply_texts() sets it. */
    struct kap_marked_texts marks;
    /* The rendered texts, for services that show them separately. kap_handler_apply_texts() sets them. For a chat, the
     * event's message contains both. */
    struct kap_str title, text;
    /* The title or the text is the result of a template of the handler, or has its error. No report replaces it. */
    bool has_own_title, has_own_text;
};

/* Builds the data. `events` is either the one event that stands for a group (alerts/state/grouping/group_event.h), or
 * one or more ordinary alerts. */
struct kap_group_data *kap_group_data_new(const struct kap_event *const *events, size_t n,
                                          const struct kap_handler_env *env, struct kap_arena *arena);
/* Returns the JSON body of a webhook, in Alertmanager's version 4, with at most `max` alerts. 0 means all. */
struct kap_str kap_group_data_write_webhook(const struct kap_group_data *data, size_t max, struct kap_arena *arena);

#endif
