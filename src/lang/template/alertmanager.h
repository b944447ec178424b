/* The values that have methods in Alertmanager's templates (KAP_TEMPLATE_ALERTMANAGER). The structs around them are ordinary ones.
 * Ownership: values live in the arena, and borrow their texts. Threads: no state. */
#ifndef KAP_LANG_TEMPLATE_ALERTMANAGER_H
#define KAP_LANG_TEMPLATE_ALERTMANAGER_H

#include "lang/template/template.h"

/* Labels or annotations, with .SortedPairs, .Names, .Values and .Remove. The values are strings. The pairs are copied and sorted;
 * of equal keys the last counts. */
struct kap_tvalue kap_t_kv(struct kap_arena *a, const struct kap_tpair *v, size_t n);
/* A copy of a list of structs that have the field Status, with .Firing and .Resolved. */
struct kap_tvalue kap_t_alerts(struct kap_arena *a, const struct kap_tvalue *alerts, size_t n);

#endif
