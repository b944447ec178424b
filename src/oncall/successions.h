/* Removes a person without losing a page. A *successor* takes the person's place in all rotations, steps and overrides.
 * But calendars, senders and heartbeats may go on naming the removed person. So a *succession* is stored, which leads
 * that person's names and personal schedule to the successor:
 *     {"id": "ann", "successor": "ben", "names": ["Ann Miller", "ann@example.org"]}
 * It lasts until it is deleted, or a person with its ID is defined. It gives no login any right.
 *
 * The functions are thread-safe, and may block on storage. */
#ifndef KAP_ONCALL_SUCCESSIONS_H
#define KAP_ONCALL_SUCCESSIONS_H

#include "oncall/oncall.h"

/* Returns what depends on the person with exactly this ID, or NULL if there is none. The caller owns the result:
 *     {"schedules": [{"id", "zone", "shifts": [{"from", "to"}]}], "predecessors": ["eva"]}
 * "shifts" has the person's next few shifts, and "predecessors" the removed people whose pages the person gets. */
json_t *kap_oncall_describe_duties(struct kap_oncall *o, struct kap_str id);
/* Prepares the deletion of the person `id`: puts `successor`, who must exist, in that person's place, and deletes the
 * person's absences. Without a successor it does only the latter. A call that has failed can be repeated. */
enum kap_status kap_oncall_pass_duties(struct kap_oncall *o, struct kap_str id, struct kap_str successor,
                                       struct kap_error *err);

#endif
