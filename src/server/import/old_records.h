/* Records of Kapacitor 1.5 to 1.8, as its store has them, in the form in which this server stores them. Each fails with
 * KAP_EINVAL and what is wrong. Texts and JSON are appended to `out`. Threads: all. */
#ifndef KAP_SERVER_IMPORT_OLD_RECORDS_H
#define KAP_SERVER_IMPORT_OLD_RECORDS_H

#include "alerts/state/event.h"
#include "tasks/offline/replay/replay.h"

#include <jansson.h>

/* In gob encoding: definitions of config/definitions/definitions.h. */
enum kap_status kap_old_convert_task(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_template(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_user(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_recording(struct kap_str record, struct kap_arena *arena, struct kap_recording *ret,
                                          struct kap_error *err);
enum kap_status kap_old_convert_replay(struct kap_str record, struct kap_arena *arena, struct kap_replay *ret,
                                       struct kap_error *err);

/* {"version": N, "value": ..}: the value. Owned. */
enum kap_status kap_old_unwrap_value(struct kap_str record, json_t **ret, struct kap_error *err);
enum kap_status kap_old_convert_handler(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_override(struct kap_str record, struct kap_buf *out, struct kap_error *err);
/* What a topic knows of an event ID, as the latest event of that ID. Owned. */
enum kap_status kap_old_convert_state(struct kap_str topic, struct kap_str id, const json_t *state,
                                      struct kap_event **ret, struct kap_error *err);

#endif
