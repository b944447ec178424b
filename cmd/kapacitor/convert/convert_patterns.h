/* Proves that two label matchers of alertmanager.yml accept no common value, so that `kapacitor convert` need not
 * exclude one route from the other. It compares only the fixed text at both ends of each alternative, which is enough
 * for patterns such as "shop-.*", ".*-ams" and "db|cache". */
#ifndef KAP_CMD_KAPACITOR_CONVERT_PATTERNS_H
#define KAP_CMD_KAPACITOR_CONVERT_PATTERNS_H

#include "alerts/silences/matcher_list.h"

/* What all values of one alternative have in common. */
struct affixes {
    struct kap_str prefix, suffix;
    /* The alternative accepts only the text `prefix`. */
    bool is_exact;
    /* The next alternative of the same matcher. */
    const struct affixes *next;
};

/* Returns a list that covers every value that the matcher accepts. It is in `arena`, and borrows the matcher's
 * value. */
const struct affixes *convert_find_affixes(const struct kap_matcher *m, struct kap_arena *arena);
/* Returns true only if no value fits both lists. */
bool convert_are_disjoint(const struct affixes *a, const struct affixes *b);

#endif
