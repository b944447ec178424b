/* The layout of a packed row, for the files of the alert table that take one apart. packed_row.c describes the format,
 * and table.h has the functions for other modules. */
#ifndef KAP_ALERTS_STATE_PACKED_ROW_H
#define KAP_ALERTS_STATE_PACKED_ROW_H

#include "alerts/state/events/event.h"

struct kap_active_alert;

/* The parts of a packed row. The strings point into it. */
struct kap_row_parts {
    /* The row is complete. Otherwise its active alert has to be rebuilt from the event. */
    bool is_complete;
    enum kap_level sent_level;
    /* The encoded active alert, which is empty if the row has none, and the encoded event. */
    struct kap_str active_alert, event;
};

/* Splits a packed row into its parts. Returns false if it is damaged or has an unknown version. */
bool kap_packed_row_split(struct kap_str packed, struct kap_row_parts *ret);
/* Appends all of a packed row that precedes its encoded event. `o` may be NULL. */
void kap_packed_row_begin(const struct kap_active_alert *o, enum kap_level sent_level, struct kap_buf *out);

#endif
