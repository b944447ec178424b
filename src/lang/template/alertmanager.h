/* Builds the two types of template data that have methods in the templates of Prometheus' Alertmanager (flag
 * KAP_TEMPLATE_ALERTMANAGER in template.h): sets of labels, and lists of alerts. Notifications about groups of alerts
 * use them, so that existing Alertmanager templates work. The rest of that data consists of ordinary structs.
 *
 * The results are allocated in the arena and borrow their strings. The functions are thread-safe. */
#ifndef KAP_LANG_TEMPLATE_ALERTMANAGER_H
#define KAP_LANG_TEMPLATE_ALERTMANAGER_H

#include "lang/template/template.h"

/* Returns labels or annotations as Alertmanager's type KV: a map with the methods .SortedPairs, .Names, .Values and
 * .Remove. All values must be strings. The pairs are copied and sorted, and among equal keys the last one wins. */
struct kap_tvalue kap_t_kv(struct kap_arena *a, const struct kap_tpair *v, size_t n);
/* Returns a copy of `alerts` as a list with the methods .Firing and .Resolved. Each alert must be a struct with the
 * field Status. */
struct kap_tvalue kap_t_alerts(struct kap_arena *a, const struct kap_tvalue *alerts, size_t n);

#endif
