/* Stores the latest JSON result of each httpOut node, by task and endpoint. The nodes publish their results here, and
 * the HTTP API reads them. All texts are copied. The functions are thread-safe. */
#ifndef KAP_STREAM_ENGINE_OUTPUTS_H
#define KAP_STREAM_ENGINE_OUTPUTS_H

#include "base/containers/buf.h"

struct kap_engine;
struct kap_outputs;

struct kap_outputs *kap_outputs_new(void);
void kap_outputs_free(struct kap_outputs *o); /* Accepts NULL. */
/* Replaces the result of an endpoint. `is_valid` is false if the result has no JSON form because it contains a NaN;
 * kap_outputs_get() then fails. */
void kap_outputs_publish(struct kap_outputs *o, struct kap_str task, struct kap_str endpoint, struct kap_str json,
                         bool is_valid);
/* Makes the task's httpOut nodes publish their results for all input so far. Waits for the task's worker for at most a
 * second; after that, readers get an older result. Does nothing if the task is not executing. */
void kap_outputs_refresh(struct kap_engine *e, struct kap_str task);
/* Deletes the result of an endpoint, if there is one. */
void kap_outputs_unpublish(struct kap_outputs *o, struct kap_str task, struct kap_str endpoint);
/* Appends the endpoint's JSON to `out`. Returns KAP_ENOTFOUND if nothing is published there, and KAP_EINTERNAL ("json:
 * unsupported value: NaN") if the result has no JSON form. */
enum kap_status kap_outputs_get(struct kap_outputs *o, struct kap_str task, struct kap_str endpoint,
                                struct kap_buf *out, struct kap_error *err);

#endif
