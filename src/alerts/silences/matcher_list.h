/* Lists of label matchers in the syntax of alertmanager.yml, such as {severity=~"warning|info", team = db}. Inhibition
 * rules and the conversion of Alertmanager's routes use them. matcher.h explains a single matcher.
 *
 * Ownership: a zeroed list is empty. Its array and strings are in the arena, and it owns the regular expressions.
 * Threads: any thread may evaluate a list. */
#ifndef KAP_ALERTS_SILENCES_MATCHER_LIST_H
#define KAP_ALERTS_SILENCES_MATCHER_LIST_H

#include "alerts/silences/matcher.h"

struct kap_matcher_list {
    struct kap_matcher *v;
    size_t n;
};

/* Parses comma-separated matchers, with or without braces, and appends them. After a failure the list still needs
 * kap_matcher_list_done(). */
enum kap_status kap_matcher_list_parse(struct kap_matcher_list *list, struct kap_str text, struct kap_arena *arena,
                                       struct kap_error *err);
/* Appends a copy of `m`, and compiles its value if `is_regex` is set. */
enum kap_status kap_matcher_list_add(struct kap_matcher_list *list, const struct kap_matcher *m, bool is_regex,
                                     struct kap_arena *arena, struct kap_error *err);
void kap_matcher_list_done(struct kap_matcher_list *list);
/* Returns whether the event satisfies all matchers. */
bool kap_matcher_list_matches(const struct kap_matcher_list *list, const struct kap_event *ev);
/* Returns a JSON array with the text of each matcher, in a form that kap_matcher_list_parse() reads. The caller owns
 * the reference. */
json_t *kap_matcher_list_to_json(const struct kap_matcher_list *list);

#endif
