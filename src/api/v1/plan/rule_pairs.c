/* Implements rule_pairs.h, with one pass over the rules for each set of properties that two versions can share. */
#include "api/v1/plan/rule_pairs.h"

#include "alerts/state/table/encoding.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

/* A higher sum means that two versions are more likely the same rule. The name and the labels count most, because they
 * identify its alerts. */
enum { SAME_TASK = 1, SAME_EXPRESSION = 2, SAME_LABELS = 4, SAME_NAME = 8, SAME_IN_ALL = 15 };

uint64_t kap_rule_hash_labels(const struct kap_rule_config *rule)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < rule->labels.n; i++) {
        const struct kap_tag *label = &rule->labels.v[i];
        /* Without the second round, two labels could swap their values unnoticed. */
        sum += mix_hash(mix_hash(kap_str_hash(kap_sym_str(label->key)), kap_str_hash(label->val)), 0);
    }
    return sum;
}

/* Returns a key that is equal for the versions that share the properties in `likeness`. It points into `buffer`. */
static struct kap_str make_key(const struct kap_rule_version *v, unsigned likeness, struct kap_buf *buffer)
{
    const uint64_t hashes[] = { likeness & SAME_TASK ? kap_str_hash(v->task) : 0,
                                likeness & SAME_EXPRESSION ? kap_str_hash(v->expression) : 0,
                                likeness & SAME_LABELS ? kap_rule_hash_labels(v->config) : 0,
                                likeness & SAME_NAME ? kap_str_hash(v->config->name) : 0 };
    buffer->n = 0;
    kap_buf_add(buffer, kap_strn((const char *)hashes, sizeof hashes));
    return kap_buf_str(buffer);
}

void kap_rule_versions_pair(struct kap_rule_version *before, size_t nbefore, struct kap_rule_version *after,
                            size_t nafter)
{
    KAP_AUTO_BUF struct kap_buf buffer = { 0 };
    /* The free versions after the change form one list for each key. This array has the links. */
    KAP_AUTO_FREE void **next = KAP_ARRAY(void *, nafter + 1);
    for (unsigned likeness = SAME_IN_ALL; likeness > 0; likeness--) {
        if (likeness == SAME_LABELS)
            continue;
        struct kap_map *lists = kap_map_new();
        for (size_t i = nafter; i-- > 0;)
            if (!after[i].partner)
                next[i] = kap_map_put(lists, make_key(&after[i], likeness, &buffer), &after[i]);
        for (size_t i = 0; i < nbefore; i++) {
            struct kap_rule_version *found = before[i].partner
                                                 ? NULL
                                                 : kap_map_del(lists, make_key(&before[i], likeness, &buffer));
            if (!found)
                continue;
            before[i].partner = found;
            found->partner = &before[i];
            if (next[found - after])
                kap_map_put(lists, kap_buf_str(&buffer), next[found - after]);
        }
        kap_map_free(lists);
    }
}
