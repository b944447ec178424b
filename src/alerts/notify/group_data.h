/* Alertmanager's view of a notification: the data of its templates, which is also the body of its webhook.
 * Ownership: all is copied into the arena. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_GROUP_DATA_H
#define KAP_ALERTS_NOTIFY_GROUP_DATA_H

#include "alerts/state/event.h"
#include "lang/pipeline/handler.h"
#include "lang/template/template.h"

struct kap_group_data {
    const struct kap_tstruct *dot; /* .Receiver, .Status, .Alerts and so on */
    const struct kap_tmap *common_labels, *common_annotations;
    struct kap_str key;
    size_t nomitted;           /* alerts that did not fit into the message */
    struct kap_strings values; /* the different values of labels and annotations, which must not act as markup */
    /* Set by alerts/notify/group_texts.h, for services that show them apart. The message of a chat has both. */
    struct kap_str title, text;
};

/* `events`: the message of a group (alerts/state/group_event.h), or one or more alerts. */
struct kap_group_data *kap_group_data_new(const struct kap_event *const *events, size_t n,
                                          const struct kap_handler_env *env, struct kap_arena *arena);
/* The payload of version 4 with at most `most` alerts; 0: all. */
struct kap_str kap_group_data_write_webhook(const struct kap_group_data *data, size_t max, struct kap_arena *arena);

#endif
