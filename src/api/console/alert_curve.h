/* How many alerts of a task were open in the place of a folded row: whether it gets worse. The board has those that are open or ended within
 * the hour, the history those before.
 * Ownership: plain data; the arena of the selection has what it points to. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_ALERT_CURVE_H
#define KAP_API_CONSOLE_ALERT_CURVE_H

#include "api/console/alert_select.h"

enum { ALERT_CURVE_POINTS = 121 };

struct alert_curve {
    struct alert_fold_key key;
    int64_t now_ns, from_ns, step_ns;
    int64_t changes[ALERT_CURVE_POINTS +
                    1]; /* of the number from one point to the next; the last one has what comes later */
};

/* While the board is locked. False: the key is none. */
bool alert_curve_begin(struct alert_curve *c, const struct alert_selection *s, struct kap_str key);
/* Once it is not, as the history may be long: the member "open" of an answer. */
void alert_curve_write(struct alert_curve *c, const struct kap_api *api, struct kap_json *j);

#endif
