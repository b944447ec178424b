/* Reads a `match` that is written as the terms of a filter (alerts/state/listing/filter.h), such as
 *
 *     team=db host=db-* level>=warning
 *
 * Unlike a filter of a list, a match cannot search for a word or test no-data. The functions are thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_MATCH_TERMS_H
#define KAP_ALERTS_NOTIFY_MATCH_TERMS_H

#include "alerts/silences/matcher_list.h"
#include "alerts/state/listing/filter.h"

/* Returns whether a handler's match begins like a term. No valid lambda expression does, because it has the names of
 * tags in quotes. */
bool kap_match_is_terms(struct kap_str text);
/* Parses the terms. The caller frees the filter, which also finds tags that no point has had yet. */
enum kap_status kap_match_parse_terms(struct kap_str text, struct kap_alert_filter **ret, struct kap_error *err);

/* Returns whether the text is terms that Alertmanager's syntax for matchers cannot express. That would take the second
 * term of `team=db level=critical` for a part of the first one's value, and has no `level>=warning`. */
bool kap_match_is_only_terms(struct kap_str text);
/* Appends the conditions of a heartbeat or an inhibition. The text is terms if kap_match_is_only_terms() says so, and
 * otherwise matchers (kap_matcher_list_parse()). */
enum kap_status kap_match_parse_into_matchers(struct kap_matcher_list *list, struct kap_str text,
                                              struct kap_arena *arena, struct kap_error *err);

#endif
