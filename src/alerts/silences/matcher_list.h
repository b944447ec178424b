/* Lists of matchers as alertmanager.yml has them: {severity=~"warning|info", team = db}.
 * Ownership: the array and its strings are in the arena; the list owns the regular expressions. Threads: all. */
#ifndef KAP_ALERTS_SILENCES_MATCHER_LIST_H
#define KAP_ALERTS_SILENCES_MATCHER_LIST_H

#include "alerts/silences/matcher.h"

struct kap_matcher_list {
    struct kap_matcher *v;
    size_t n;
};

/* These append. After a failure the list still needs kap_matcher_list_done(). */
enum kap_status kap_matcher_list_parse(struct kap_matcher_list *list, struct kap_str text, struct kap_arena *arena,
                                       struct kap_error *err);
enum kap_status kap_matcher_list_add(struct kap_matcher_list *list, const struct kap_matcher *m, bool is_regex,
                                     struct kap_arena *arena, struct kap_error *err);
void kap_matcher_list_done(struct kap_matcher_list *list);
bool kap_matcher_list_matches(const struct kap_matcher_list *list, const struct kap_event *ev);
/* An array with the text of each matcher, which kap_matcher_list_parse() reads back. The caller's. */
json_t *kap_matcher_list_to_json(const struct kap_matcher_list *list);

#endif
