/* Changes a text of an open-ended alert (alerts/state/events/posted_event.h) while it is open, because its sender has
 * updated the message or the description, or has added a note. This notifies nobody. Lists and later notifications have
 * the new text. */
#ifndef KAP_ALERTS_STATE_ANNOTATIONS_H
#define KAP_ALERTS_STATE_ANNOTATIONS_H

#include "alerts/state/events/event.h"

struct kap_effects;
struct kap_topics;

/* The new value of one annotation of the alert with the event ID `id`. */
struct kap_annotation {
    struct kap_str id, name, text;
};

/* Appends the command that calls kap_annotation_apply() on the leader. */
void kap_command_annotate(const struct kap_annotation *a, struct kap_buf *out);
/* Sets the annotation in all topics in which the alert is open. The caller holds the lock of the topics. */
void kap_annotation_apply(struct kap_topics *ts, const struct kap_annotation *a, struct kap_effects *effects);

#endif
