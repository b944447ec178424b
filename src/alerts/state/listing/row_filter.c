/* Implements row_filter.h. It describes the row as a listing would, with all that a filter can test. */
#include "alerts/state/listing/row_filter.h"

#include "alerts/state/listing/filter.h"
#include "base/memory/mem.h"

bool kap_row_passes_filter(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str text)
{
    struct kap_alert_filter *filter;
    struct kap_error err;
    if (text.n == 0)
        return true;
    if (kap_alert_filter_new(text, &filter, &err) != KAP_OK)
        return false;
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
    const struct kap_sym *topics[KAP_LISTED_TOPICS];
    struct kap_listed_alert a = { .task = ev->task, .node = ev->node, .level = o->level, .topics = topics };
    const struct kap_active_alert *row;
    kap_listed_alert_describe(&a, ev);
    for (size_t at = 0; a.ntopics < KAP_COUNT(topics) && (row = kap_row_next_of_alert(ts, o, &at));)
        topics[a.ntopics++] = row->topic->name;
    const bool passes = kap_alert_filter_matches(filter, &a);
    kap_event_unref(ev);
    kap_alert_filter_free(filter);
    return passes;
}
