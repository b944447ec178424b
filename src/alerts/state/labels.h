/* The ID, level and texts of an alert that is known by its labels: see kap_event_has_labels(). A posted alert and the alert of a
 * rule get them here, so that equal labels give one row of the alert table.
 * The label `alertname` is the event's name, the other labels are its tags, and the annotations are its fields. Threads: all. */
#ifndef KAP_ALERTS_STATE_LABELS_H
#define KAP_ALERTS_STATE_LABELS_H

#include "alerts/state/event.h"

enum kap_level kap_labels_get_level(const struct kap_tags *tags); /* of a firing alert, by `severity` */
uint64_t kap_labels_get_fingerprint(const struct kap_tags *all);  /* Alertmanager's, of all labels with `alertname` */
/* Appends DiskFull{host="web1",severity="critical"}. A label `topic` that names the event's topic is left out. */
void kap_labels_write_id(struct kap_str name, const struct kap_tags *tags, struct kap_str topic, struct kap_buf *out);
/* Sets message and details. The event has its ID, level, name, tags and fields. */
void kap_labels_set_texts(struct kap_event *ev);

#endif
