/* Filters for lists of alerts, as users type them:
 *     disk host=db-* team!=shop path=~/var.* level=critical "two words"
 * Terms are separated by spaces, and all of them must match. KEY=PATTERN matches a tag, or one of task, topic, level
 * and event. A tag with one of these names is written "tag.topic". '*' matches any text and '?' any character. Any
 * other term is searched for in the ID, the message, the task and the tags. Case is ignored.
 * Ownership: the caller's. Threads: read-only once made. */
#ifndef KAP_ALERTS_STATE_FILTER_H
#define KAP_ALERTS_STATE_FILTER_H

#include "alerts/state/list.h"

enum { KAP_FILTER_TERMS_MAX = 64 };

struct kap_alert_filter;

/* Errors name the invalid term. */
enum kap_status kap_alert_filter_new(struct kap_str text, struct kap_alert_filter **ret, struct kap_error *err);
void kap_alert_filter_free(struct kap_alert_filter *f); /* NULL is fine */
bool kap_alert_filter_matches(const struct kap_alert_filter *f, const struct kap_listed_alert *a);
/* Appends the matchers of a silence for the same alerts. A term that searches for a text is an error. */
enum kap_status kap_alert_filter_add_matchers(const struct kap_alert_filter *f, json_t *matchers,
                                              struct kap_error *err);
/* Whether it has terms, and all of them match each alert that lacks their tag. */
bool kap_alert_filter_matches_untagged(const struct kap_alert_filter *f);

#endif
