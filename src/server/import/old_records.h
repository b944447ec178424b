/* Converts single records from the BoltDB file of Kapacitor 1.5 to 1.8 to the forms in which this server stores them,
 * for the import (import.h). For an invalid record, each function returns KAP_EINVAL with the reason. Thread-safe. */
#ifndef KAP_SERVER_IMPORT_OLD_RECORDS_H
#define KAP_SERVER_IMPORT_OLD_RECORDS_H

#include "alerts/state/events/event.h"
#include "tasks/offline/replay/replay.h"

#include <jansson.h>

/* These three decode a record in Go's gob encoding, and append the JSON of a definition
 * (config/definitions/definitions.h) to `out`. */
enum kap_status kap_old_convert_task(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_template(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_user(struct kap_str record, struct kap_buf *out, struct kap_error *err);
/* These two decode the gob-encoded description of a recording or replay. The strings of *ret are allocated in
 * `arena`. */
enum kap_status kap_old_convert_recording(struct kap_str record, struct kap_arena *arena, struct kap_recording *ret,
                                          struct kap_error *err);
enum kap_status kap_old_convert_replay(struct kap_str record, struct kap_arena *arena, struct kap_replay *ret,
                                       struct kap_error *err);

/* Parses a JSON record of the form {"version": N, "value": {..}}, and returns its value. The caller owns *ret. */
enum kap_status kap_old_unwrap_value(struct kap_str record, json_t **ret, struct kap_error *err);
/* These two convert the JSON record of a topic handler or a configuration override, and append the JSON of its
 * definition to `out`. */
enum kap_status kap_old_convert_handler(struct kap_str record, struct kap_buf *out, struct kap_error *err);
enum kap_status kap_old_convert_override(struct kap_str record, struct kap_buf *out, struct kap_error *err);
/* Converts the state that a topic has stored for an event ID to an event, which stands for the latest one of that ID.
 * The caller owns *ret. */
enum kap_status kap_old_convert_state(struct kap_str topic, struct kap_str id, const json_t *state,
                                      struct kap_event **ret, struct kap_error *err);

#endif
