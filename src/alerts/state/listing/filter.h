/* Filters that select alerts in the console's lists and history, as users type them:
 *
 *     disk host=db-* team!=shop path=~/var.* level=critical "two words"
 *
 * All terms must match, and term_reader.h has the ways to write them. KEY=PATTERN matches a tag, or one of task, topic,
 * level and event. A tag with one of these names is written "tag.topic". '*' matches any text and '?' any character,
 * and the operators =~ and !~ take a regular expression. level>=warning selects that level and the higher ones. Any
 * other term is searched for in the ID, the message, the task and the tags. Case is ignored. no-data=true selects the
 * open alerts whose data have stopped, and no-data=24h those whose data stopped at least that long before the filter
 * was created. `alertname` and `severity` also match the labels that Alertmanager's API shows, and `team` the team to
 * which an alert is addressed (alerts/silences/matcher.h).
 *
 * Ownership: the caller owns a filter. Threads: a filter is read-only once it is created. */
#ifndef KAP_ALERTS_STATE_FILTER_H
#define KAP_ALERTS_STATE_FILTER_H

#include "alerts/state/listing/list.h"

/* Maximum number of terms in a filter. */
enum { KAP_FILTER_TERMS_MAX = 64 };

struct kap_alert_filter;

/* Parses the text of a filter. An error names the invalid term. */
enum kap_status kap_alert_filter_new(struct kap_str text, struct kap_alert_filter **ret, struct kap_error *err);
void kap_alert_filter_free(struct kap_alert_filter *f); /* Accepts NULL. */
/* Returns whether the alert matches all terms. */
bool kap_alert_filter_matches(const struct kap_alert_filter *f, const struct kap_listed_alert *a);
/* Converts the filter to the matchers of a silence for the same alerts, and appends them to the JSON array. Fails if a
 * term searches for a text, which a silence cannot do. */
enum kap_status kap_alert_filter_add_matchers(const struct kap_alert_filter *f, json_t *matchers,
                                              struct kap_error *err);
/* Returns whether the filter has terms, and each of them is about a tag and matches alerts that lack this tag, as
 * team!=shop does. A silence with such a filter would mute far more than its author expects. */
bool kap_alert_filter_matches_untagged(const struct kap_alert_filter *f);
/* Returns true, and appends a sentence with the correction, if the filter can match no alert
 * (alerts/silences/mistakes.h). */
bool kap_alert_filter_describe_mistake(const struct kap_alert_filter *f, struct kap_buf *out);
/* Replaces "filter" in the definition of a silence by matchers, which is how a silence is stored. Rejects a filter that
 * matches all alerts without its tags, unless the definition has another condition. */
enum kap_status kap_alert_filter_expand_in_silence(json_t *json, struct kap_error *err);

/* --- Filters that select the events of a handler. They have neither a text to search for nor no-data. --- */

/* Parses such a filter. It finds its tags even if no point has had them yet, so their names stay in memory. Its `team`
 * is only a tag and its `task` only a task, because stored definitions must keep their receivers. */
enum kap_status kap_alert_filter_new_for_match(struct kap_str text, struct kap_alert_filter **ret,
                                               struct kap_error *err);
/* Returns whether the event matches all terms. A field with a text stands in for a missing tag. With
 * `skips_missing_tags`, a term counts only if the event has one of the two. */
bool kap_alert_filter_matches_event(const struct kap_alert_filter *f, const struct kap_event *ev,
                                    bool skips_missing_tags);
/* Returns whether the terms about the task accept this one. */
bool kap_alert_filter_accepts_task(const struct kap_alert_filter *f, struct kap_str task);
/* Returns the condition of term number `i` among those about tags, and the tag in `*ret_tag`. Returns NULL if there are
 * no more. `alertname` and `severity` do not count, because an alert needs no tag for them. */
const struct kap_matcher *kap_alert_filter_get_tag_term(const struct kap_alert_filter *f, size_t i,
                                                        const struct kap_sym **ret_tag);

#endif
