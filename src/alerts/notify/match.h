/* Match expressions of topic handlers: a lambda over the event's tags and fields, with changed(), level(), name(),
 * taskName() and alertDuration(), and the constants OK INFO WARNING CRITICAL. If a tag and a field have the same name,
 * the tag is used. A missing value is an empty string; of its comparisons with a number only `!=` is true. Ownership:
 * owned by whoever made it. Threads: one at a time. */
#ifndef KAP_ALERTS_NOTIFY_MATCH_H
#define KAP_ALERTS_NOTIFY_MATCH_H

#include "alerts/state/event.h"

struct kap_match;

/* Fails with "invalid match expression: ..". */
enum kap_status kap_match_new(struct kap_str text, struct kap_match **ret, struct kap_error *err);
void kap_match_free(struct kap_match *m); /* NULL is fine */
/* The i-th name of a tag or field that it reads; NULL: there are no more. */
const struct kap_sym *kap_match_name(const struct kap_match *m, size_t i);
/* *ret is false if it fails. */
enum kap_status kap_match_eval(struct kap_match *m, const struct kap_event *ev, bool *ret, struct kap_error *err);
/* The same without reading or changing the state of functions such as count(). */
bool kap_match_try_event(struct kap_match *m, const struct kap_event *ev);
/* Appends what it reads of the event: "; team is 'web'; the alert has no tag site". */
void kap_match_write_values(const struct kap_match *m, const struct kap_event *ev, struct kap_buf *out);
/* Why a part of it fails for every event; NULL: none does. */
const char *kap_match_get_type_error(const struct kap_match *m);

#endif
