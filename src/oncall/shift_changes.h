/* Covers or swaps shifts, ends covers, and finds the shifts that have begun. A *shift change* is one override that
 * covers a shift, two that swap shifts, or those that cover an absence. They are stored together, and described in a
 * sentence for the people concerned. A shift is *open* if all its people are away. Thread-safe; it may block on
 * storage. */
#ifndef KAP_ONCALL_SHIFT_CHANGES_H
#define KAP_ONCALL_SHIFT_CHANGES_H

#include "oncall/oncall.h"

/* The most overrides of a swap and of an absence's cover, and the most people whom a change lists. */
enum { KAP_SHIFT_CHANGE_OVERRIDES = 2, KAP_COVER_OVERRIDES = 100, KAP_SHIFT_CHANGE_PEOPLE = 8 };

/* The result of a change. Its strings belong to the arena that was passed. */
struct kap_shift_change {
    /* The IDs of the overrides. */
    struct kap_str ids[KAP_COVER_OVERRIDES];
    size_t nids;
    /* The IDs of the people who take over or are replaced. */
    struct kap_str people[KAP_SHIFT_CHANGE_PEOPLE];
    size_t npeople;
    /* A text such as "On call for db: ben instead of ann from Mon 4 Jan 09:00 CET to Mon 11 Jan 09:00 CET". It has only
     * IDs and times, so it needs no escaping in any markup. */
    struct kap_str text;
};

/* Stores all overrides of the array, or none. Each is {"person", "from", "to", "away"}, and gets `schedule` and the
 * author `by`. The IDs of the overrides derive from `id`, or are new if that is empty. */
enum kap_status kap_oncall_change_shifts(struct kap_oncall *o, struct kap_str schedule, struct kap_str by,
                                         const char *id, const json_t *overrides, struct kap_arena *arena,
                                         struct kap_shift_change *ret, struct kap_error *err);
/* Deletes an override. An absence that it has covered stays. Returns KAP_ENOTFOUND if there is no such override. */
enum kap_status kap_oncall_end_override(struct kap_oncall *o, struct kap_str id, struct kap_arena *arena,
                                        struct kap_shift_change *ret, struct kap_error *err);

/* Appends {"schedule", "zone", "from", "to"} to the array `shifts` for each coming shift that an absence leaves open.
 * Returns KAP_ENOTFOUND if there is no such absence. */
enum kap_status kap_oncall_list_open_shifts(struct kap_oncall *o, struct kap_str absence, json_t *shifts,
                                            struct kap_error *err);
/* Puts `person` on call for all these shifts, or for none. Fails if that person is away during one of them. */
enum kap_status kap_oncall_cover_absence(struct kap_oncall *o, struct kap_str absence, struct kap_str person,
                                         struct kap_str by, struct kap_arena *arena, struct kap_shift_change *ret,
                                         struct kap_error *err);

/* The beginning of a shift in a schedule that has the key "announce". */
struct kap_shift_start {
    struct kap_str schedule;
    /* Names this change in the same way on all members. */
    struct kap_str key;
    /* The IDs of the new people on call, if they are to be told. */
    struct kap_str *people;
    size_t npeople;
    /* The handler "TOPIC/ID" that is to be told, or an empty string. */
    struct kap_str handler;
    /* A text such as "On call for db: ben. The next shift begins Mon 11 Jan 09:00 CET". */
    struct kap_str text;
};
/* Finds the schedules to announce, because their people on call have changed after `from_ns` and up to `to_ns`. Sets
 * `*ret` to the latest change of each, in the arena, and returns their number. The caller keeps the object `seen`
 * between calls. It shows changes that have no time of their own, such as the deletion of an override. */
size_t kap_oncall_list_shift_starts(struct kap_oncall *o, int64_t from_ns, int64_t to_ns, json_t *seen,
                                    struct kap_arena *arena, struct kap_shift_start **ret);
/* Returns a new reference to the handler "TOPIC/ID", or NULL if there is none, or it would pass a message on or page
 * with it. */
struct kap_handler *kap_oncall_find_announcing_handler(struct kap_oncall *o, struct kap_str name);
/* Returns whether a handler suits a message that is not urgent: it makes no call and opens no incident. */
bool kap_oncall_takes_notices(const struct kap_handler *h);

#endif
