/* Covers or swaps shifts. A *shift change* is one override that covers a shift, or two that swap shifts. They are
 * stored together, and described in a sentence for the people concerned. Thread-safe; it may block on storage. */
#ifndef KAP_ONCALL_SHIFT_CHANGES_H
#define KAP_ONCALL_SHIFT_CHANGES_H

#include "oncall/oncall.h"

/* The most overrides of a change, and the most people whom it lists. */
enum { KAP_SHIFT_CHANGE_OVERRIDES = 2, KAP_SHIFT_CHANGE_PEOPLE = 8 };

struct kap_shift_change {
    /* The IDs of the new overrides. */
    struct kap_str ids[KAP_SHIFT_CHANGE_OVERRIDES];
    size_t nids;
    /* The IDs of the people who take over or are replaced. */
    struct kap_str people[KAP_SHIFT_CHANGE_PEOPLE];
    size_t npeople;
    /* A text such as "On call for db: ben instead of ann from Mon 4 Jan 09:00 CET to Mon 11 Jan 09:00 CET". It has only
     * IDs and times, so it needs no escaping in any markup. */
    struct kap_str text;
};

/* Stores all overrides of the array, or none. Each is {"person", "from", "to", "away"}, and gets `schedule` and the
 * author `by`. The strings of `*ret` belong to `arena`. The IDs of the overrides derive from `id`, or are new if that
 * is empty. */
enum kap_status kap_oncall_change_shifts(struct kap_oncall *o, struct kap_str schedule, struct kap_str by,
                                         const char *id, const json_t *overrides, struct kap_arena *arena,
                                         struct kap_shift_change *ret, struct kap_error *err);

#endif
