/* Implements stored_rows.h. The update of a state (storage/state_updates.h) is the post times of its row. */
#include "cluster/alerts/stored_rows.h"

#include "alerts/state/table/post_times.h"
#include "cluster/alerts/alerts.h"

void kap_stored_rows_put(struct kap_alert_db *db, struct kap_str topic, struct kap_str id, uint64_t stamp,
                         struct kap_str packed)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 }, times = { 0 };
    uint64_t shape;
    kap_alerts_wrap_row(packed, &state);
    if (kap_post_times_split(packed, &times, &shape))
        kap_alert_db_update_state(db, &(struct kap_state_version){ topic, id, stamp, kap_buf_str(&state) }, shape,
                                  kap_buf_str(&times));
    else
        kap_alert_db_put_state(db, topic, id, stamp, kap_buf_str(&state));
}

bool kap_stored_rows_apply_update(struct kap_str state, struct kap_str update, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    if (!kap_post_times_apply(kap_alerts_unwrap_row(state), update, &packed))
        return false;
    kap_alerts_wrap_row(kap_buf_str(&packed), out);
    return true;
}
