/* Derives the event ID, level and texts of an alert that is described by labels and annotations, as in Prometheus. Such
 * alerts are posted by other programs, or raised by tasks that evaluate Prometheus rules. Both use these functions, so
 * that equal labels give the same row of the alert table.
 *
 * In the event, the label `alertname` is the name, the other labels are the tags, and the annotations are the fields.
 * The functions are thread-safe. */
#ifndef KAP_ALERTS_STATE_LABELS_H
#define KAP_ALERTS_STATE_LABELS_H

#include "alerts/state/events/event.h"

/* Returns the level that a value of the label `severity` stands for. It is CRITICAL for an unknown value. */
enum kap_level kap_severity_get_level(struct kap_str severity);
/* Returns the level of a firing alert from its label `severity`. It is CRITICAL if that is missing or unknown. */
enum kap_level kap_labels_get_level(const struct kap_tags *tags);
/* Returns the fingerprint that Alertmanager computes for the alert. `all` must include the label `alertname`. */
uint64_t kap_labels_get_fingerprint(const struct kap_tags *all);
/* Appends the event ID, such as DiskFull{host="web1",severity="critical"}. A label `topic` is left out if it names the
 * event's topic. */
void kap_labels_write_id(struct kap_str name, const struct kap_tags *tags, struct kap_str topic, struct kap_buf *out);
/* Returns the event's annotation with this name, or an empty string. The result points into the event. */
struct kap_str kap_labels_find_annotation(const struct kap_event *ev, const char *name);
/* Sets the event's message and details from its annotations. Its ID, level, name, tags and fields must be set
 * already. */
void kap_labels_set_texts(struct kap_event *ev);
/* Returns whether the fields of a posted alert show that a cell has forwarded it (base/daemon/cell_identity.h). */
bool kap_labels_are_from_cell(const struct kap_tags *tags, const struct kap_field *fields, size_t nfields);
/* Returns the user who has ended the alert `id` according to the message of its recovery, or an empty string. */
struct kap_str kap_labels_find_ending_user(struct kap_str id, struct kap_str message);

#endif
