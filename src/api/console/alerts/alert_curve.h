/* The curve of a folded row: how many alerts of the row's task and tag value were open over time. It shows whether a
 * failure is spreading. A folded row (alert_fold.h) is one line of the alert list that stands for several related
 * alerts. alert_list.c adds the curve to its response.
 *
 * The curve is made in two steps. The current alerts, which are open or ended within the last hour, come from a
 * selection. Older ones come from the history on disk.
 *
 * Ownership: the caller provides the struct, which points into the selection's arena. Threads: use it only on HTTP
 * threads that may block. */
#ifndef KAP_API_CONSOLE_ALERT_CURVE_H
#define KAP_API_CONSOLE_ALERT_CURVE_H

#include "api/console/alerts/alert_select.h"

/* Number of evenly spaced points of a curve. The last one is the current time. */
enum { ALERT_CURVE_POINTS = 121 };

struct alert_curve {
    /* The task and the tag value whose alerts are counted. */
    struct alert_fold_key key;
    /* The current time, the time of the first point, and the distance between points. */
    int64_t now_ns, from_ns, step_ns;
    /* For each point, the change in the number of open alerts since the point before. The extra last element collects
     * changes after the end of the curve. */
    int64_t changes[ALERT_CURVE_POINTS + 1];
};

/* Initializes the curve for the row with this key, and counts the current alerts. Call it before alert_select_done().
 * Returns false if the key is invalid. */
bool alert_curve_begin(struct alert_curve *c, const struct alert_selection *s, struct kap_str key);
/* Adds the older alerts, and writes the curve as the member "open" of the current JSON object. Call it after
 * alert_select_done(), because reading the history may take long. */
void alert_curve_write(struct alert_curve *c, const struct kap_api *api, struct kap_json *j);

#endif
