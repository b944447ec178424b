/* Presents a listed or a past alert as an event, so that silences, filters and the identity of alerts
 * (alerts/state/events/identity.h) treat it as they treat its events. Threads: any. */
#ifndef KAP_ALERTS_STATE_LISTED_EVENT_H
#define KAP_ALERTS_STATE_LISTED_EVENT_H

#include "alerts/state/listing/list.h"

/* Returns an event for the alert in its main topic. It borrows from `a`, and must not be passed to kap_event_ref(). */
static inline struct kap_event kap_listed_alert_as_event(const struct kap_listed_alert *a)
{
    /* The history does not record `from_labels`, but an ID such as DiskFull{host="a"} shows it. */
    const bool has_labels_in_id = a->name.n && a->id.n > a->name.n && kap_str_has_prefix(a->id, a->name) &&
                                  a->id.p[a->name.n] == '{' && kap_str_has_suffix(a->id, KAP_STR("\"}"));
    return (struct kap_event){
        .topic = a->ntopics ? kap_sym_str(a->topics[0]) : KAP_STR(""),
        .task = a->task,
        .node = a->node,
        .run = kap_str(a->origin ? a->origin : ""),
        .id = a->id,
        .time_ns = a->time_ns,
        .level = a->level,
        .previous = a->previous,
        .message = a->message,
        .from_labels = a->from_labels || (has_labels_in_id && !kap_str_is(a->node, KAP_POSTED_RUN)),
        .name = a->name,
        .tags = a->tags,
        .fields = a->fields,
        .nfields = a->nfields,
    };
}

#endif
