/* Finds out which labels may decide who is paged, so that an alert with too many keeps these. They are the labels that
 * the server itself reads, and those whose name occurs in a handler, an on-call definition, an inhibition or a
 * heartbeat. Silences do not count: they come and go, and the labels that are kept identify a posted alert. */
#ifndef KAP_API_V1_USED_LABELS_H
#define KAP_API_V1_USED_LABELS_H

#include "base/text/str.h"

/* One request has one such struct. Set only `definitions`, which is borrowed and may be NULL. */
struct kap_used_labels {
    struct kap_definitions *definitions;
    /* The words of the definitions. They are read at the first question, which most requests never ask. */
    struct kap_map *words;
};

/* Returns whether a label or annotation of this name is used. It may also return true for an unused one. */
bool kap_used_labels_have(struct kap_used_labels *used, struct kap_str name);
void kap_used_labels_done(struct kap_used_labels *used);

#endif
